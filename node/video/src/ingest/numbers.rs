//! A source's segment numbers, reserved on disk in the background and, a minute after the start, hours ahead. So a disk that hangs or is full does not stop a show.

use futures::FutureExt;
use hamlet_base::{os::clock::now_unix_ms, tasks::blocking};
use hamlet_overlay::{base::hash::Hash, network::view::SegmentNumber};
use hamlet_peer::storage::data::{Reservation, Store, StoreError};
use std::{sync::Arc, time::Duration};
use tokio::{task::JoinHandle, time::Instant};

/// How many are reserved: over four hours of a stream. More are when a quarter is used.
const AHEAD: u64 = 1 << 16;
/// A source whose store is lost or a backup goes on at the time in milliseconds. So it reserves only this many beyond that.
const AHEAD_OF_CLOCK: u64 = 256;
const RETRY_AFTER: Duration = Duration::from_secs(4);

pub(super) struct Numbers {
    store: Arc<Store>,
    network: Hash,
    next: SegmentNumber,
    /// The end of what is reserved.
    end: SegmentNumber,
    /// Yields the next end.
    writing: Option<JoinHandle<Result<SegmentNumber, StoreError>>>,
    due: Instant,
}

impl Numbers {
    pub fn new(reservation: Reservation) -> Numbers {
        let next = reservation.next();
        let (store, network, end) = reservation.into_parts();
        Numbers {
            store: store.into(),
            network,
            next,
            end,
            writing: None,
            due: Instant::now(),
        }
    }

    /// Takes the next number; that it may have been used is on disk. It waits for the disk only if none is left.
    pub async fn take(&mut self) -> Result<SegmentNumber, StoreError> {
        // The store has reported a failure.
        let _ = self.finish().now_or_never();
        self.reserve();
        if self.next == self.end {
            self.finish().await?;
        }
        self.next += 1;
        Ok(self.next - 1)
    }

    /// Reserves more while no source takes any, if that is due.
    pub fn prepare(&mut self) {
        let _ = self.finish().now_or_never();
        if self.due <= Instant::now() {
            self.reserve();
        }
    }

    /// Begins to reserve more, if that is due.
    fn reserve(&mut self) {
        let left = self.end - self.next;
        if self.writing.is_none()
            && (left == 0 || left < AHEAD / 4 * 3 && self.due <= Instant::now())
        {
            let most = now_unix_ms().max(self.next.saturating_add(AHEAD_OF_CLOCK));
            self.write(self.next.saturating_add(AHEAD).min(most).max(self.end));
        }
    }

    /// Gives back what was reserved and not used, at a clean end.
    pub async fn release(&mut self) -> Result<(), StoreError> {
        self.finish().await?;
        if self.next < std::mem::replace(&mut self.end, self.next) {
            self.write(self.next);
        }
        self.finish().await
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    fn write(&mut self, end: SegmentNumber) {
        let (store, network) = (self.store.clone(), self.network);
        self.due = Instant::now() + RETRY_AFTER;
        self.writing = Some(tokio::spawn(blocking(move || {
            store.set_publish_from(network, end).map(|()| end)
        })));
    }

    /// Waits for the write that is under way. It is cancel safe.
    async fn finish(&mut self) -> Result<(), StoreError> {
        let Some(writing) = &mut self.writing else {
            return Ok(());
        };
        let written = writing.await;
        self.writing = None;
        self.end = written.unwrap_or_else(|error| std::panic::resume_unwind(Box::new(error)))?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn every_number_is_reserved_before_it_is_taken_and_none_far_beyond_the_clock() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(&folder.path().join("state.redb")).unwrap();
        let network = Hash([3; 32]);
        let mut numbers = Numbers::new(Reservation::begin(store, network).unwrap());
        let store = numbers.store.clone();
        let stored = || store.publish_from(network).unwrap().unwrap();
        for _ in 0..1_000 {
            let (number, stored) = (numbers.take().await.unwrap(), stored());
            assert!(number < stored && stored <= now_unix_ms().max(number + AHEAD_OF_CLOCK));
        }
        numbers.release().await.unwrap();
        assert_eq!(stored(), numbers.next);

        // A node that has run for a day.
        numbers.next -= 86_400_000;
        numbers.end = numbers.next;
        for count in 0..AHEAD + 9 {
            let (number, stored) = (numbers.take().await.unwrap(), stored());
            assert!(number < stored && (count > 0 || stored == number + AHEAD));
        }
    }
}
