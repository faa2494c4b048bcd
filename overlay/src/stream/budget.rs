//! The source's budget: what it sends when its uplink does not carry the shards of all roots.
//!
//! * **frame dropping**: the roots' shards are more than [`BACKLOG`] behind → nothing is sent up to the next keyframe. Viewers get
//!   whole segments instead of too few shards of all. If the uplink does not even carry the stream, dropped segments are not
//!   repaired, so that its queue drains.

use crate::{
    base::time::{Duration, Time},
    context::PeerContext,
};

const BACKLOG: Duration = Duration::from_millis(650);

/// The source's account of its uplink.
#[derive(Default)]
pub(super) struct Budget {
    /// When the roots' shards so far will have left.
    busy_until: Time,
    is_dropping: bool,
}

impl Budget {
    /// How many shards of the next segment to send, if they are this long; `None` to drop it.
    pub fn shards(
        &mut self,
        context: &PeerContext,
        bytes: usize,
        is_keyframe: bool,
    ) -> Option<usize> {
        let (upload, k) = (&context.upload, context.view.parameters.k);
        let Some(ceiling) = upload.ceiling() else {
            *self = Budget::default();
            return Some(usize::MAX);
        };
        let longest = context.view.parameters.stretched(BACKLOG);
        let backlog = self.busy_until.since(context.now);
        self.is_dropping = backlog > longest || self.is_dropping && !is_keyframe;
        if self.is_dropping {
            return None;
        }
        let least = usize::from(k + k / 8).min(upload.shards_in(ceiling / 8 * 7, k));
        // A segment may be many times as long as the mean.
        let room = (ceiling / 8_000).saturating_mul((longest - backlog).as_millis() as u64);
        let in_time = usize::try_from(room / bytes.max(1) as u64).unwrap_or(usize::MAX);
        // A third of the uplink is left for repairs, and lets each segment leave well before the next.
        let planned = upload.shards_in(ceiling / 3 * 2, k);
        Some(planned.min(in_time).max(least))
    }

    /// The roots are sent this many bytes.
    pub fn spend(&mut self, context: &PeerContext, bytes: usize) {
        let ceiling = context.upload.ceiling().unwrap_or(u64::MAX).max(1);
        let takes = Duration::from_micros(bytes as u64 * 8_000_000 / ceiling);
        self.busy_until = self.busy_until.max(context.now) + takes;
    }
}
