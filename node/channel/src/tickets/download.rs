//! A media segment of HLS on its way to an admitted player.
//!
//! It goes out at the pace of the session: at the full rate of the uplink it would delay the shards of others.
//!
//! A player that is moved to the low rendition still has to fetch what its playlist has listed of the top one. On its line that could
//! take a minute, so these media segments end after one of our segments.

use super::{Tickets, Viewer};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use hamlet_overlay::base::time::Time;
use hamlet_tabs::{control::Progress, stream::Rendition};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep_until;

const PIECE_BYTES: usize = 16 << 10;

/// It counts as running until this is dropped.
pub(crate) struct Download {
    tickets: Arc<Tickets>,
    viewer: Viewer,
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
        let download = Download {
            tickets,
            viewer,
            bytes_per_s: total(&parts) as f64 / plays.as_secs_f64(),
            parts,
        };
        if is_on_host {
            download
                .tickets
                .state()
                .sessions
                .keep(viewer, Instant::now())
                .map(Option::take);
        }
        download.with(Progress::begin);
        download
    }

    pub fn bytes(&self) -> usize {
        total(&self.parts)
    }

    /// `rendition` is that of the media segment.
    pub fn send(mut self, rendition: Rendition) -> impl Stream<Item = Bytes> {
        let (tickets, viewer) = (self.tickets.clone(), self.viewer);
        let is_too_large = move || {
            tickets
                .last_move(viewer)
                .is_some_and(|it| it.to > rendition)
        };
        let parts = std::mem::take(&mut self.parts).into_iter().enumerate();
        let parts = parts.take_while(move |(at, _)| *at == 0 || !is_too_large());
        let pieces = parts.flat_map(|(_, part)| {
            let starts = (0..part.len()).step_by(PIECE_BYTES);
            starts.map(move |at| part.slice(at..part.len().min(at + PIECE_BYTES)))
        });
        let paced = stream::iter(pieces).map(move |piece| (self.count(piece.len()), piece));
        paced.then(async |(due, piece)| {
            if let Some(due) = due {
                sleep_until(due.into()).await;
            }
            piece
        })
    }

    /// Returns when these bytes are due, if the player is paced.
    fn count(&self, bytes: usize) -> Option<Instant> {
        let plays = Duration::from_secs_f64(bytes as f64 / self.bytes_per_s);
        self.with(|it, now| it.count(now, bytes, plays));
        self.tickets.pace(self.viewer, bytes, Instant::now())
    }

    fn with<T>(&self, work: impl FnOnce(&mut Progress, Time) -> T) -> Option<T> {
        let mut state = self.tickets.state();
        Some(work(
            state.sessions.keep(self.viewer, Instant::now())?.as_mut()?,
            self.tickets.clock.now(),
        ))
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
