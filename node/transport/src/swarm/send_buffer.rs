//! Keeps the unsent data of a QUIC connection small, as `TCP_NOTSENT_LOWAT` does for TCP.
//!
//! What quinn has taken can neither be dropped nor overtaken, and it takes more than a megabyte. So a stream writes a chunk
//! only when its last one has nearly left. Quinn does not say how much is unsent: that is estimated from the packets that
//! it sends, a little too high, and corrected whenever it has run out of data.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
};

/// The least that a stream may write at once.
const CHUNK_BYTES: usize = 16 << 10;
/// A little more than a packet's headers take.
const HEADER_BYTES: u64 = 48;

/// How much all streams of a connection had written when one of them last wrote.
#[derive(Clone, Copy, Default)]
pub(super) struct Mark(u64);

/// The unsent data of one connection.
#[derive(Default)]
pub(super) struct SendBuffer(Mutex<Level>);

#[derive(Default)]
struct Level {
    written: u64,
    /// How much of that has left, and was not lost.
    sent: u64,
    low_water: u64,
    is_closed: bool,
    waiting: Vec<(Mark, Waker)>,
}

impl Level {
    /// The last mark that has nearly left.
    fn passed(&self) -> u64 {
        match self.is_closed {
            true => u64::MAX,
            false => self.sent + self.low_water,
        }
    }

    fn wake(&mut self) {
        let passed = self.passed();
        for (_, waker) in self.waiting.extract_if(.., |(mark, _)| mark.0 <= passed) {
            waker.wake();
        }
    }
}

impl SendBuffer {
    /// Waits until what was written up to a mark has nearly left. Returns how much may be written then.
    pub fn poll_room(&self, mark: Mark, cx: &mut Context<'_>) -> Poll<usize> {
        let mut level = self.level();
        if mark.0 <= level.passed() {
            return Poll::Ready(CHUNK_BYTES.max(level.low_water as usize));
        }
        level.waiting.retain(|(other, _)| other.0 != mark.0);
        level.waiting.push((mark, cx.waker().clone()));
        Poll::Pending
    }

    /// A stream is about to write this much, more than nothing. It is counted first, since it may leave at once.
    pub fn on_write(&self, bytes: usize) -> Mark {
        let mut level = self.level();
        level.written += bytes as u64;
        Mark(level.written)
    }

    /// Quinn did not take this much of it.
    pub fn on_refused(&self, bytes: usize) {
        let mut level = self.level();
        level.sent = level.written.min(level.sent + bytes as u64);
        level.wake();
    }

    /// Packets have left, under this congestion window.
    pub fn on_sent(&self, bytes: u64, mtu: u16, window: u64) {
        let data = bytes.saturating_sub(HEADER_BYTES * bytes.div_ceil(mtu.into()));
        let mut level = self.level();
        level.sent = level.written.min(level.sent + data);
        level.low_water = hamlet_congestion::queue::low_water(window);
        level.wake();
    }

    /// Packets were lost, so that their data has to leave again.
    pub fn on_loss(&self, bytes: u64) {
        let mut level = self.level();
        level.sent = level.sent.saturating_sub(bytes);
    }

    /// The connection has had nothing to send.
    pub fn on_empty(&self) {
        let mut level = self.level();
        level.sent = level.written;
        level.wake();
    }

    /// Nothing waits any more, so that writers learn that the connection is gone.
    pub fn close(&self) {
        let mut level = self.level();
        level.is_closed = true;
        level.wake();
    }

    fn level(&self) -> MutexGuard<'_, Level> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_waits_for_its_own_data_only() {
        let buffer = SendBuffer::default();
        let mut cx = Context::from_waker(Waker::noop());
        let mut has_room = |mark| buffer.poll_room(mark, &mut cx).is_ready();
        let (vote, shard) = (buffer.on_write(200), buffer.on_write(12_000));
        buffer.on_sent(6_000, 1_200, 6_000);
        assert!(has_room(vote) && !has_room(shard));
        buffer.on_loss(2_400);
        buffer.on_sent(6_000, 1_200, 6_000);
        assert!(!has_room(shard));
        buffer.on_sent(2_400, 1_200, 6_000);
        assert!(has_room(shard));

        for release in [SendBuffer::on_empty, SendBuffer::close] {
            let next = buffer.on_write(12_000);
            assert!(!has_room(next));
            release(&buffer);
            assert!(has_room(next));
        }
    }
}
