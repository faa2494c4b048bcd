//! Counts how long a peer takes to decode segments, and notes when it last published or skipped one, and when it
//! became a member.

use crate::driver::PeerHandle;
use hamlet_overlay::{cluster::Agreed, io::Event, network::view::StreamNumber};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::{Duration, Instant},
};
use tokio::sync::broadcast::error::RecvError;

/// A segment decoded later than this after the peer first heard of it is late.
pub(crate) const LATE: Duration = Duration::from_millis(1_500);
/// The newest segments, over which the median is taken: 16 s of them, as a rule.
const NEWEST: usize = 64;

/// The counts of a peer, by stream.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    streams: Arc<Mutex<BTreeMap<StreamNumber, Counted>>>,
    first_epoch: Arc<OnceLock<Instant>>,
}

#[derive(Debug, Default)]
struct Counted {
    late: u64,
    newest: VecDeque<Duration>,
    published: Option<Instant>,
    skipped: Option<Instant>,
}

impl Tally {
    /// Follows a peer until it stops.
    pub fn follow(handle: &PeerHandle) -> Tally {
        let tally = Tally::default();
        let (mut events, filled) = (handle.events(), tally.clone());
        hamlet_base::tasks::spawn_vital("the tally", async move {
            loop {
                match events.recv().await {
                    Ok((_, Event::Decoded { stream, after, .. })) => filled.note(stream, after),
                    Ok((_, Event::Published { stream, .. })) => {
                        filled.lock().entry(stream).or_default().published = Some(Instant::now());
                    }
                    Ok((_, Event::Skipped { stream, .. })) => {
                        filled.lock().entry(stream).or_default().skipped = Some(Instant::now());
                    }
                    Ok((_, Event::Agreed(Agreed::Began(_)))) => {
                        filled.first_epoch.get_or_init(Instant::now);
                    }
                    // Missed events are missing samples, no more.
                    Ok(_) | Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return,
                }
            }
        });
        tally
    }

    /// Segments of a stream that were decoded late.
    pub fn late(&self, stream: StreamNumber) -> u64 {
        self.lock().get(&stream).map_or(0, |counted| counted.late)
    }

    /// The median of the time from hearing of a segment until it was decoded, over the newest segments of
    /// a stream.
    pub fn median(&self, stream: StreamNumber) -> Option<Duration> {
        let mut newest: Vec<Duration> = self.lock().get(&stream)?.newest.iter().copied().collect();
        newest.sort_unstable();
        newest.get(newest.len() / 2).copied()
    }

    /// When the newest segment of a stream was published here, if one was.
    pub fn published(&self, stream: StreamNumber) -> Option<Instant> {
        self.lock().get(&stream)?.published
    }

    /// When a segment of a stream was last skipped because it did not come in time.
    pub fn skipped(&self, stream: StreamNumber) -> Option<Instant> {
        self.lock().get(&stream)?.skipped
    }

    /// When the peer first began an epoch as a member, if it has since it was started.
    pub fn first_epoch(&self) -> Option<Instant> {
        self.first_epoch.get().copied()
    }

    fn note(&self, stream: StreamNumber, after: Duration) {
        let mut streams = self.lock();
        let counted = streams.entry(stream).or_default();
        counted.late += u64::from(after > LATE);
        counted.newest.push_back(after);
        if counted.newest.len() > NEWEST {
            counted.newest.pop_front();
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<StreamNumber, Counted>> {
        // A panic cannot leave a count half changed.
        self.streams.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_late_are_counted_and_the_median_follows_the_newest() {
        let tally = Tally::default();
        let ms = Duration::from_millis;
        assert_eq!((tally.late(0), tally.median(0)), (0, None));
        for after in [1_501, 1_500, 20] {
            tally.note(0, ms(after));
        }
        assert_eq!((tally.late(0), tally.median(0)), (1, Some(ms(1_500))));
        (0..NEWEST).for_each(|_| tally.note(0, ms(30)));
        assert_eq!((tally.late(0), tally.median(0)), (1, Some(ms(30))));
        assert_eq!(tally.late(1), 0);
    }
}
