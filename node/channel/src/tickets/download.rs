//! A media segment of HLS on its way to an admitted player.
//!
//! It goes out at the pace of the session: at the full rate of the uplink it would delay the shards of others. A player that is about
//! to stall gets only the beginning of a segment that predates a step down of the bit rate, and so reaches the lower rate in seconds.

use super::{Tickets, Viewer, progress::Progress};
use bytes::Bytes;
use futures::{Stream, StreamExt, future::ready, stream};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep_until;

const PIECE_BYTES: usize = 16 << 10;
/// A segment predates a step down if it has over this multiple of the lowered rate.
const OBSOLETE: f64 = 1.5;

/// It counts as running until this is dropped.
pub(crate) struct Download {
    tickets: Arc<Tickets>,
    viewer: Viewer,
    /// It can end after any of these.
    parts: Vec<Bytes>,
    bytes_per_s: f64,
}

impl Download {
    /// Begins to download these parts, which together play for this long.
    pub fn begin(
        tickets: Arc<Tickets>,
        viewer: Viewer,
        is_on_host: bool,
        parts: Vec<Bytes>,
        plays: Duration,
    ) -> Download {
        let mut download = Download {
            tickets,
            viewer,
            bytes_per_s: total(&parts) as f64 / plays.as_secs_f64(),
            parts,
        };
        download.with(|it, now| {
            it.is_on_host = is_on_host;
            it.begin(now);
        });
        if download.is_obsolete() {
            download.parts.truncate(1);
        }
        download
    }

    /// The most that it will send.
    pub fn bytes(&self) -> usize {
        total(&self.parts)
    }

    pub fn send(mut self) -> impl Stream<Item = Bytes> {
        let parts = std::mem::take(&mut self.parts);
        let pieces = parts.into_iter().enumerate().flat_map(|(index, part)| {
            (0..part.len()).step_by(PIECE_BYTES).map(move |at| {
                let piece = part.slice(at..part.len().min(at + PIECE_BYTES));
                (index > 0 && at == 0, piece)
            })
        });
        let paced = stream::iter(pieces).scan(self, |download, (may_end, piece)| {
            let ends = may_end && download.is_obsolete();
            ready((!ends).then(|| (download.count(piece.len()), piece)))
        });
        paced.then(async |(due, piece)| {
            if let Some(due) = due {
                sleep_until(due.into()).await;
            }
            piece
        })
    }

    fn is_obsolete(&self) -> bool {
        let ((stream, _), _) = self.viewer;
        let lowered = self.tickets.state().rates.lowered(stream);
        lowered.is_some_and(|it| 8.0 * self.bytes_per_s > OBSOLETE * it as f64)
            && self.with(|it, _| it.is_behind()) == Some(true)
    }

    /// Returns when these bytes are due, if the player is paced.
    fn count(&self, bytes: usize) -> Option<Instant> {
        let plays = Duration::from_secs_f64(bytes as f64 / self.bytes_per_s);
        self.with(|it, now| it.count(now, bytes, plays));
        self.tickets.pace(self.viewer, bytes, Instant::now())
    }

    fn with<T>(&self, work: impl FnOnce(&mut Progress, Instant) -> T) -> Option<T> {
        let (mut state, now) = (self.tickets.state(), Instant::now());
        Some(work(state.sessions.keep(self.viewer, now)?, now))
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        self.with(Progress::end);
    }
}

fn total(parts: &[Bytes]) -> usize {
    parts.iter().map(Bytes::len).sum()
}
