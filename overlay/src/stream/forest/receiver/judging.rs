//! How a receiver judges its parents.
//!
//! * **failure**: a parent sends nothing while others do → it is avoided for a time that doubles with each failure.

use super::{DEADLINE, Feed, KNOWN, Receiver, Shared, UNUSED};
use crate::base::{
    set::SlotSet,
    time::{Duration, Time},
};

/// A parent fails that sends nothing of this many of eight segments. One may be packet loss.
const MISSES: u32 = 2;
/// A shard that does not come counts as if it had taken this long.
const NEVER_CAME: Duration = Duration::from_millis(1_500);
/// A new subscription takes this long to reach its parent.
const SUBSCRIBING: Duration = Duration::from_millis(250);
/// A parent that has sent the last segment's shard may be this much later with the next.
const SLACK: Duration = Duration::from_millis(500);
/// How many failures silence counts as: where the receiver has no choice or is to blame itself; of a parent that has delivered
/// lately; and of one that has not.
const WEIGHTS: [u8; 3] = [1, 2, 3];
/// A feed that is always too late is given up after this many segments.
const TRIED: u8 = 2 * KNOWN;

impl Receiver {
    /// Notes when the shards of recent segments came.
    pub(super) fn measure(&mut self, shared: &Shared) {
        for (_, segment) in shared
            .window
            .range(self.unjudged..)
            .filter(|(_, it)| it.digest.is_some())
        {
            let came = |link, shard| {
                segment
                    .arrivals
                    .came
                    .iter()
                    .find(|it| (it.0, it.1) == (link, shard))
                    .map(|it| it.2)
            };
            let expected = || {
                segment
                    .arrivals
                    .expected
                    .iter()
                    .flat_map(|&(link, shards)| shards.iter().map(move |it| (link, it)))
            };
            if shared.now() < segment.first_seen + shared.stretched(DEADLINE)
                && expected().any(|(link, shard)| came(link, shard).is_none())
            {
                break;
            }
            self.unjudged = segment.number + 1;
            if segment.backlog || shared.is_downlink_short {
                continue;
            }
            for (link, shard) in expected() {
                // A parent that lacks one slot for a moment still sends the others.
                let is_missing = segment.have.len() * 2 > shared.k
                    && segment.arrivals.came.iter().all(|it| it.0 != link);
                let feed = self
                    .parents
                    .get_mut(&link)
                    .and_then(|it| it.feeds.get_mut(&segment.rotation.slot(shard)));
                let delay = came(link, shard).map_or(shared.stretched(NEVER_CAME), |at| {
                    at.since(segment.first_seen)
                });
                if let Some(feed) = feed {
                    feed.sample(delay.as_millis() as i32);
                    feed.missed = feed.missed << 1 | u8::from(is_missing);
                }
            }
        }
    }

    /// Gives up parents that send nothing, and feeds that are always too late.
    pub(super) fn drop_silent(&mut self, shared: &mut Shared) {
        let (now, interval) = (shared.now(), shared.rate.interval());
        let (deadline, slack) = (shared.stretched(DEADLINE), shared.stretched(SLACK));
        let is_cut_off = shared.rate.last().is_none_or(|at| at + deadline <= now)
            && self.offers(now).any(|it| it.1.is_ahead);
        let has_few_offers = self.has_few_offers(now);
        for (&link, parent) in &mut self.parents {
            let Some(since) = parent.feeds.values().map(|it| it.since).min() else {
                continue;
            };
            parent.used = now;
            let state = &mut shared.links[link];
            let heard = state.delivered.unwrap_or_default().max(since + SUBSCRIBING);
            // It is silent only once others have brought a segment: the source may have paused.
            let next = shared
                .window
                .values()
                .find(|it| it.first_seen > heard && !it.have.is_empty());
            let due = match next.map(|it| it.first_seen) {
                _ if shared.is_downlink_short => heard + UNUSED,
                Some(at) if at <= heard + interval => heard + interval + slack,
                Some(at) => at + deadline,
                None if is_cut_off => heard + deadline,
                None => Time::NEVER,
            };
            if due <= now
                || parent
                    .feeds
                    .values()
                    .any(|it| it.missed.count_ones() >= MISSES)
            {
                parent.keep(SlotSet::EMPTY);
                let [excused, lapsed, silent] = WEIGHTS;
                let weight = match state.gives(now) {
                    true if has_few_offers || is_cut_off => excused,
                    true => lapsed,
                    false => silent,
                };
                (0..weight).for_each(|_| state.fail(now));
            }
            let is_of_use =
                |feed: &Feed| feed.samples < TRIED || feed.delay < deadline.as_millis() as i32;
            parent.keep(
                parent
                    .feeds
                    .iter()
                    .filter(|it| is_of_use(it.1))
                    .map(|it| *it.0)
                    .collect(),
            );
        }
    }
}
