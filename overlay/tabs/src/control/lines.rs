//! The downlinks of viewers, which decide the rendition or quality of each. Rates are in bytes per second.
//!
//! * **report**: a tab says what its line carries or a player lags, and the uplink is not in doubt for a moment → that is the line's capacity.
//! * **stranded**: a tab still starves after the time to find relays → its line counts as too slow.
//! * **qualities**: no rate falls if all lag, so a report counts at once.
//! * **probing**: one line after the other gets padding from what the uplink has to spare, until it has a queue or carries enough.
//! * **expiry**: no report, probe or slow download of a player has confirmed a line's limit for minutes → it is forgotten, and kept
//!   twice as long the next time.

use super::{backoff::Backoff, estimate::Estimate, path::Path, uplink::PROBE_QUEUE};
use crate::{planner::TabId, stream::Rendition::Low};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::BTreeMap;

/// A rendition needs this multiple of its rate, for parity, repairs and keyframes.
pub(super) const HEADROOM: f64 = 1.6;
/// A line that lags lacks that, whatever repairs have made it carry.
const MOST_REPORTED: f64 = 1.3;
/// A report waits this long. If all lag, the rate falls in that time, and pairs survive.
const WAIT: Duration = Duration::from_secs(1);
/// Reports within this time from over two thirds of the viewers show the uplink, and no line.
const TOGETHER: Duration = Duration::from_secs(8);
const RESTS: Backoff = Backoff::new(8, 60);
/// Qualities are far apart, so a tab loses more while it waits for a better one.
const RESTS_AMONG_QUALITIES: Backoff = Backoff::new(4, 8);
/// A limit that is forgotten wrongly stalls its viewer for some seconds.
const KEPT: Backoff = Backoff::new(45, 900);
/// A probe that has shown nothing in this time gives way to the next.
const TURN: Duration = Duration::from_secs(15);

struct Line {
    /// The report that waits, and since when.
    report: Option<(Time, f64)>,
    reported_at: Time,
    estimate: Estimate,
    confirmed_at: Time,
    kept: Backoff,
}

impl Line {
    fn of(path: &Path) -> Line {
        Line {
            report: None,
            reported_at: Time::ZERO,
            estimate: Estimate::unknown(path.rendition.map_or(RESTS_AMONG_QUALITIES, |_| RESTS)),
            confirmed_at: Time::ZERO,
            kept: KEPT,
        }
    }

    /// A report counts after this wait, or not at all.
    fn update(&mut self, now: Time, report: Option<f64>, wait: Option<Duration>) {
        let since = self.report.map_or(now, |it| it.0);
        if let Some(rate) = report {
            (self.report, self.reported_at) = (Some((since, rate)), now);
        }
        self.report.take_if(|_| wait.is_none());
        if let Some((_, rate)) = self.report.take_if(|_| Some(now.since(since)) >= wait) {
            if self.estimate.rate().is_none() {
                self.kept.double();
            }
            self.estimate.limit(now, rate);
            self.confirmed_at = now;
        } else if self.confirmed_at + self.kept.rest <= now {
            self.estimate.assume(None);
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Viewer {
    Tab(TabId),
    Player(u64),
}

#[derive(Default)]
pub(super) struct Lines {
    lines: BTreeMap<Viewer, Line>,
    /// The tab that is being probed, and since when.
    probed: Option<(TabId, Time)>,
}

impl Lines {
    /// Takes the reports, and gives each path its line.
    pub fn measure(&mut self, now: Time, paths: &mut [Path], is_uplink_in_doubt: bool) {
        let mut before = std::mem::take(&mut self.lines);
        let reporting = before.values().filter(|it| now < it.reported_at + TOGETHER);
        let is_common = 3 * reporting.count() > 2 * paths.len().max(2);
        for path in paths.iter_mut() {
            let id = path
                .tab
                .map(Viewer::Tab)
                .or(path.player.map(Viewer::Player));
            let Some(id) = id else { continue };
            let is_stranded = path.starves() && !path.is_pairing(now);
            let stranded = (is_stranded && path.rendition != Some(Low)).then_some(path.stream);
            let most = MOST_REPORTED * path.stream;
            let report = path.report.map(|it| it.min(most)).or(stranded);
            let report = report.filter(|_| path.stream > 0.0 && path.best.is_some());
            if let Some(mut line) = before.remove(&id).or(report.map(|_| Line::of(path))) {
                let wait = match path.rendition {
                    Some(_) => (!is_uplink_in_doubt && !is_common).then_some(WAIT),
                    None => Some(Duration::ZERO),
                };
                if path.fetches_slowly {
                    line.confirmed_at = now;
                }
                line.update(now, report, wait);
                path.place.line = line.estimate.rate();
                self.lines.insert(id, line);
            }
        }
    }

    /// Gives one line padding, up to `spare`, unless all carry the best that there is.
    pub fn probe(&mut self, now: Time, paths: &mut [Path], spare: f64) -> Option<()> {
        let probed = self.probed.take();
        let is_due = |path: &&mut Path| {
            let id = path.tab.filter(|id| probed.is_none_or(|it| it.0 == *id));
            let estimate = id.and_then(|it| Some(self.lines.get(&Viewer::Tab(it))?.estimate));
            let rate = estimate.and_then(|mut it| it.probe(now, 1));
            let is_affordable = rate.is_some_and(|it| it - path.stream <= spare);
            is_affordable
                && path.takes_padding
                && path.place.line < path.best.map(|it| HEADROOM * it)
        };
        let path = paths.iter_mut().find(is_due)?;
        let (id, since) = (path.tab?, probed.map_or(now, |it| it.1));
        let line = self.lines.get_mut(&Viewer::Tab(id))?;
        let rate = line.estimate.probe(now, 1)?;
        if path.reading.is_some_and(|it| it.queue > PROBE_QUEUE) || since + TURN <= now {
            line.estimate.end_probe(now);
            line.confirmed_at = now;
            return None;
        }
        let relayed = path.stream * (1.0 - path.served_share) * f64::from(path.is_carried);
        let carried = path.reading.map_or(0.0, |it| it.bytes_per_s + relayed);
        line.estimate.note_carried(carried);
        (path.place.padding, self.probed) = ((rate - path.stream).max(0.0), Some((id, since)));
        Some(())
    }
}
