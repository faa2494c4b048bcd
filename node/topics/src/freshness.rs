//! Whether this member knows what its cluster has agreed on. Hearing a quorum is not enough: after a restart or a partition it
//! may still be catching up with the log. It has caught up once it finds there a report that it made afterwards.

use crate::view::unix_ms;
use hamlet_overlay::{base::identity::PeerId, topic::Standing};
use std::time::{Duration, Instant};

/// Nobody is heard for a moment when an epoch begins.
const GRACE: Duration = Duration::from_millis(1500);
const REPORT_AGAIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Freshness {
    /// Since when it has heard no quorum.
    alone_since: Option<Instant>,
    state: State,
}

#[derive(Clone, Copy, Default)]
enum State {
    #[default]
    Stale,
    /// It first reported at this time by its clock, and last at that instant.
    Reported(u64, Instant),
    Current,
}

impl Freshness {
    pub fn is_current(&self) -> bool {
        matches!(self.state, State::Current)
    }

    /// Takes what the member knows now. Returns whether it has to report.
    pub fn follow(&mut self, standing: Option<&Standing>, me: PeerId) -> bool {
        let Some(standing) = standing.filter(|standing| standing.has_quorum()) else {
            if self.alone_since.get_or_insert_with(Instant::now).elapsed() > GRACE {
                self.state = State::Stale;
            }
            return false;
        };
        self.alone_since = None;
        let first = match self.state {
            State::Stale => unix_ms(),
            State::Reported(first, _) if standing.ledger.report_of(me).unix_ms >= first => {
                self.state = State::Current;
                return false;
            }
            // The clock may have been set back.
            State::Reported(first, at) if at.elapsed() > REPORT_AGAIN => first.min(unix_ms()),
            State::Reported(..) | State::Current => return false,
        };
        self.state = State::Reported(first, Instant::now());
        true
    }
}
