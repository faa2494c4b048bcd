//! Counts the viewers of a stream, and decides how long it is still received without any.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// How long after its last request a viewer that asks piece by piece counts as gone.
const VISIT: Duration = Duration::from_secs(3);
/// The most such viewers that are counted.
const VISITS_MAX: usize = 1024;

/// The viewers of a stream.
#[derive(Clone, Debug, Default)]
pub(super) struct Viewers(Arc<Visits>);

/// The last request of each viewer that asks piece by piece.
type Visits = Mutex<BTreeMap<u64, Instant>>;

/// Counts as a viewer as long as it lives.
#[derive(Debug)]
pub(super) struct Viewer {
    _among: Weak<Visits>,
}

impl Viewers {
    /// Counts one more viewer.
    pub(super) fn enter(&self) -> Viewer {
        Viewer {
            _among: Arc::downgrade(&self.0),
        }
    }

    /// The viewer with this number asks for the next piece.
    pub(super) fn visit(&self, number: u64, now: Instant) {
        let mut visits = self.visits();
        if visits.len() < VISITS_MAX || visits.contains_key(&number) {
            visits.insert(number, now);
        }
    }

    pub(super) fn count(&self, now: Instant) -> usize {
        let mut visits = self.visits();
        visits.retain(|_, last| now.saturating_duration_since(*last) < VISIT);
        Arc::weak_count(&self.0) + visits.len()
    }

    fn visits(&self) -> MutexGuard<'_, BTreeMap<u64, Instant>> {
        // Nothing that holds the lock can leave it half changed.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a stream is wanted.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) viewers: Viewers,
    always: AtomicBool,
    /// When it was last asked for or played. Players of a playlist ask again and again.
    last: Mutex<Instant>,
}

impl Wanted {
    /// A stream that somebody requests.
    pub(super) fn new(now: Instant) -> Wanted {
        Wanted {
            viewers: Viewers::default(),
            always: AtomicBool::new(false),
            last: Mutex::new(now),
        }
    }

    /// Takes note of another request.
    pub(super) fn again(&self, now: Instant) {
        *self.last() = now;
    }

    /// Keeps it even if nobody plays it.
    pub(super) fn always(&self) {
        self.always.store(true, Ordering::Relaxed);
    }

    /// Whether nobody has wanted it for this long.
    pub(super) fn is_over(&self, now: Instant, timeout: Duration) -> bool {
        if self.viewers.count(now) > 0 {
            self.again(now);
        }
        !self.always.load(Ordering::Relaxed)
            && now.saturating_duration_since(*self.last()) >= timeout
    }

    fn last(&self) -> MutexGuard<'_, Instant> {
        // Nothing that holds the lock can leave it half changed.
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(30);

    #[test]
    fn a_stream_is_wanted_while_it_is_played_and_some_time_longer() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let wanted = Wanted::new(begun);
        assert!(!wanted.is_over(at(29), TIMEOUT));
        assert!(wanted.is_over(at(30), TIMEOUT));
        wanted.again(at(30));
        assert!(!wanted.is_over(at(59), TIMEOUT));
        let viewer = wanted.viewers.enter();
        assert!(!wanted.is_over(at(3600), TIMEOUT));
        drop(viewer);
        assert!(!wanted.is_over(at(3629), TIMEOUT));
        assert!(wanted.is_over(at(3630), TIMEOUT));
    }

    #[test]
    fn a_viewer_that_asks_piece_by_piece_counts_until_it_stops() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let viewers = Viewers::default();
        for second in 0..3 {
            viewers.visit(7, at(second));
            viewers.visit(8, at(0));
        }
        let _viewer = viewers.enter();
        assert_eq!(viewers.count(at(2)), 3);
        assert_eq!(viewers.count(at(4)), 2);
        assert_eq!(viewers.count(at(5)), 1);
    }

    #[test]
    fn a_stream_that_is_always_wanted_never_ends() {
        let begun = Instant::now();
        let wanted = Wanted::new(begun);
        wanted.always();
        assert!(!wanted.is_over(begun + 100 * TIMEOUT, TIMEOUT));
    }
}
