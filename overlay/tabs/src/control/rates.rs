//! The rates of a source's two renditions, and who gets which. Rates are in bits per second.
//!
//! * **top**: the encoder's own stream, or the highest step that the supply fits, with room for one more viewer.
//! * **low**: the highest step that its slowest line carries, within what the top one leaves. It runs while anybody needs it.

use super::{Encoder, budget::Budget, demand::Demand, ladder::Ladder, lines::HEADROOM, path::Path};
use crate::stream::Rendition::{Low, Top};
use hamlet_overlay::base::time::{Duration, Time};

/// The encoder's own stream returns with room for this share of a viewer, since it would never have been given up at that supply.
const ROOM_FOR_OWN: f64 = 0.1;
/// A new rate expects so many more for each further newcomer of a crowd, since every further step takes seconds.
const CROWD_GROWS: f64 = 6.0;
/// The uplink is probed only if this multiple of the budget would carry the next step. Otherwise it is relays that lack.
const WITHIN_REACH: f64 = 3.0;
/// A page has about so many bytes. Those of a crowd are to leave within this time, and may take this share of the budget.
const PAGE_BYTES: f64 = 3e5;
const PAGES_WITHIN_S: f64 = 3.0;
const MOST_FOR_PAGES: f64 = 0.6;
/// The top rate gives way to the low rendition for this share of the budget at most, whatever tabs report.
const MOST_FOR_LOW: f64 = 0.25;
/// A line needs this multiple of the low rate. It is less than for the top one, since a step down costs no move.
const LOW_HEADROOM: f64 = 1.35;
/// Whoever chooses the low rendition wants to save data, and gets this rate at most.
const PINNED_LOW: f64 = 1e6;
/// Its encoder runs for this long after its last viewer.
const LINGERS: Duration = Duration::from_secs(30);
/// Newcomers wait this long at most for the first lower rate.
const FALLS_WITHIN: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Rates {
    pub top: Ladder,
    pub low: Ladder,
    low_until: Time,
    pub falls_until: Time,
    /// Whether more upload would bring a higher top rate.
    pub lacks_upload: bool,
    /// Whether it is lowered while a crowd arrives.
    pub has_crowd: bool,
    pub viewers: f64,
}

impl Rates {
    /// Chooses them for these viewers and so many that load the page.
    pub fn choose(
        &mut self,
        now: Time,
        paths: &mut [Path],
        loading: usize,
        encoder: &Encoder,
        budget: &Budget,
    ) {
        let (own, before) = (encoder.own_bits_per_s, self.top.rate);
        let slowest = self.place(paths, encoder);
        let top = Demand::of(now, paths, Top, loading);
        let low = Demand::of(now, paths, Low, 0);
        let others = paths.iter().filter(|it| it.rendition.is_none());
        let all = budget.for_rates() - others.map(Path::cost).sum::<f64>();

        let for_low = low.at_present(encoder.floor_bits_per_s);
        let left = all - for_low.min(MOST_FOR_LOW * all);
        let pages = f64::from(top.has_crowd()) * loading as f64 * PAGE_BYTES / PAGES_WITHIN_S;
        let for_video = (left - pages).max((1.0 - MOST_FOR_PAGES) * left);
        let room = |rate| match top.has_crowd() {
            _ if rate == own => ROOM_FOR_OWN,
            true => CROWD_GROWS * (top.coming - 1.0),
            // The limit of a single viewer may be its own line, where no newcomer needs room.
            false => (top.viewers - 1.0).clamp(0.0, 1.0),
        };
        let fits = |rate| top.viewers == 0.0 || top.planned(rate, room(rate)) <= for_video;
        let is_pressing = top.starves || top.has_crowd() || budget.is_exceeded(now);
        let is_too_high = is_pressing && top.at_present(before.unwrap_or(own)) > left;
        self.top.update(now, encoder.steps(own), fits, is_too_high);
        self.viewers = top.viewers + low.viewers;
        if self.viewers == 0.0 {
            self.top = Ladder::default();
        }
        self.has_crowd = top.has_crowd() && self.top.rate.is_some();
        let is_within_reach = |it| top.planned(it + it / 3, 0.0) < WITHIN_REACH * left;
        // The stream itself returns as soon as it just fits, so the search goes on until it has room to spare.
        let tried = before.or(self.top.is_on_trial(now).then_some(own));
        let has_room = top.planned(own, 1.0) <= for_video;
        self.lacks_upload = tried.is_some_and(is_within_reach) && !has_room && !self.has_crowd;
        self.falls_until = match (before, self.top.rate, encoder.top_bits_per_s) {
            (None, Some(_), None) => now + FALLS_WITHIN,
            (_, Some(_), None) => self.falls_until,
            _ => Time::ZERO,
        };

        let above = self.top.rate.unwrap_or(own);
        let left = ((1.0 - MOST_FOR_LOW) * all - top.at_present(above)).max(MOST_FOR_LOW * all);
        if let Some(line) = slowest {
            let is_carried = |rate| rate < above && LOW_HEADROOM * rate as f64 <= line;
            let fits = |rate, more| is_carried(rate) && low.planned(rate, more) <= left;
            let is_too_high = self.low.rate.is_none_or(|it| !fits(it, 0.0));
            let steps = encoder.steps(above);
            self.low.update(now, steps, |it| fits(it, 1.0), is_too_high);
            self.low_until = now + LINGERS;
        } else if self.low_until <= now {
            self.low = Ladder::default();
        }
    }

    /// Places the viewers. Returns the slowest line of those that need the low rendition, if anybody does.
    fn place(&self, paths: &mut [Path], encoder: &Encoder) -> Option<f64> {
        let wanted = self.top.rate.unwrap_or(encoder.own_bits_per_s);
        let has_lower = encoder.has_step_below(wanted);
        let needs = |path: &mut Path| {
            let line = path.place.line.map_or(f64::INFINITY, |it| 8.0 * it);
            let top = wanted.max(encoder.top() * u64::from(path.rendition? == Low));
            let needs = match path.pinned {
                Some(pinned) => (pinned == Low).then_some(line.min(LOW_HEADROOM * PINNED_LOW)),
                None => (line < HEADROOM * top as f64).then_some(line),
            };
            let needs = needs.filter(|_| has_lower && !path.is_helper);
            let is_low = path.is_helper || needs.and(encoder.low_bits_per_s).is_some();
            path.place.rendition = Some(if is_low { Low } else { Top });
            needs
        };
        paths.iter_mut().filter_map(needs).reduce(f64::min)
    }
}
