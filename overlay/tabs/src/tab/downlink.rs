//! What a tab's line carries, while that is too little.
//!
//! Each segment comes from the node and from several relays. One of them may be late, but if even the first comes later and later,
//! the queue is on a line that all share: the tab's downlink, or the node's uplink. The node tells these apart.

use hamlet_overlay::base::time::{Duration, Time};

/// A segment that is this late, in milliseconds, has waited in a queue. One that is later by that much shows that the queue grows.
const QUEUE_MS: i64 = 200;
const GROWTH_MS: i64 = 150;
/// A rate is that of this time at least, which is longer than a keyframe takes on a line that keeps up.
const LASTS: Duration = Duration::from_millis(900);
/// The least delay rises by this much with each segment, since clocks drift and a tab's place in the trees changes.
const DRIFT_MS: i64 = 5;

#[derive(Default)]
pub(super) struct Downlink {
    /// The least delay of a segment. It includes the offset between the clocks.
    base_ms: Option<i64>,
    /// When the queue was at its shortest, how long it was then, and the bytes of video since.
    queue: Option<(Time, i64, u64)>,
}

impl Downlink {
    pub fn count(&mut self, bytes: usize) {
        if let Some((.., count)) = &mut self.queue {
            *count += bytes as u64;
        }
    }

    /// Padding makes a queue on purpose.
    pub fn note_padding(&mut self) {
        self.queue = None;
    }

    /// The first message of a segment has come. Returns the line's rate in bits per second, if its queue has grown for a while.
    pub fn take_header(&mut self, now: Time, cut_unix_ms: u64) -> Option<u64> {
        let delay_ms = (now.as_micros() / 1000) as i64 - cut_unix_ms.min(1 << 48) as i64;
        let base_ms = self
            .base_ms
            .map_or(delay_ms, |it| delay_ms.min(it + DRIFT_MS));
        let (queue_ms, before) = (delay_ms - base_ms, self.queue.take());
        self.base_ms = Some(base_ms);
        self.queue = (queue_ms > QUEUE_MS).then_some((now, queue_ms, 0));
        let (since, least_ms, bytes) = before.filter(|it| it.1 < queue_ms)?;
        if now < since + LASTS || queue_ms < least_ms + GROWTH_MS {
            self.queue = before;
            return None;
        }
        Some((8.0 * bytes as f64 / now.since(since).as_secs_f64()) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::at;

    /// The first report of a tab whose segments of 250 ms and 100 KB come after these times.
    fn report(after_ms: impl Fn(u64) -> u64, is_padded: bool) -> Option<u64> {
        let (mut downlink, mut now_ms) = (Downlink::default(), 0);
        (0..80).find_map(|number| {
            now_ms = (now_ms + after_ms(number)).max(250 * number);
            let report = downlink.take_header(at(now_ms), 250 * number);
            downlink.count(100_000);
            if is_padded {
                downlink.note_padding();
            }
            report
        })
    }

    #[test]
    fn only_a_queue_that_grows_is_reported() {
        assert_eq!(report(|_| 400, false), Some(2_000_000));
        assert_eq!(report(|_| 400, true), None);
        let with_keyframes = |number| if number % 8 == 1 { 700 } else { 180 };
        assert_eq!(report(with_keyframes, false), None);
        assert_eq!(report(|it| if it == 20 { 3000 } else { 100 }, false), None);
    }
}
