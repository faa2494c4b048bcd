//! Which tabs a node serves within its budget. A tab costs the stripes that it gets from the node, and its repairs.
//!
//! * **waiting**: a tab that does not fit gets relays, and from the node only the stripes of which it is a root. So it costs less
//!   and less, until it fits. It *starves* until it has enough relays to play by their repairs.
//! * **admission**: the cheapest first, and of those the one that came first. One tab is always served.
//! * **eviction**: only while the uplink is overloaded, and in the opposite order, so that the fewest have to wait.
//! * **pages**: while newcomers wait for their pages, nobody is admitted, and in a large audience tabs that others carry yield.
//!   A lowered rate has left room for pages.
//! * **low rendition**: its tabs cost little and find few relays. While one starves, tabs that others carry yield as well.
//! * **falling rate**: nobody is admitted, and newcomers wait unless their paths are free of queues.
//! * **offices**: tabs at an address that many share come last, since what they get from the node crosses their common line.

use super::{
    budget::Budget,
    path::{FLUENT, Path, neighbours},
};
use crate::stream::Rendition;
use hamlet_overlay::base::time::{Duration, Time};

/// So many tabs at one address are an office.
const OFFICE: f64 = 16.0;
/// A tab is a newcomer for this long.
pub(crate) const NEWCOMER: Duration = Duration::from_secs(4);

/// Decides who waits. Returns the upload that newcomers may take until the next time.
pub(super) fn admit(now: Time, paths: &mut [Path], budget: &mut Budget, is_falling: bool) -> f64 {
    let neighbours = neighbours(paths.iter().map(|it| it.address).collect());
    let mut tabs: Vec<&mut Path> = paths.iter_mut().filter(|it| it.tab.is_some()).collect();
    let is_in_office = |it: &Path| neighbours(it) >= OFFICE;
    tabs.sort_by(|a, b| {
        is_in_office(a)
            .cmp(&is_in_office(b))
            .then(a.extra().total_cmp(&b.extra()))
    });
    let mut load: f64 = tabs.iter().map(|it| it.cost()).sum();
    let plays = |it: &Path| !it.place.waits || it.is_carried && it.is_among_many;
    let mut served = tabs.iter().filter(|it| plays(it)).count();
    let (most, is_overloaded) = (
        budget.for_tabs().unwrap_or(f64::INFINITY),
        budget.is_overloaded(load),
    );
    for tab in tabs.iter_mut().rev() {
        if !tab.place.waits && is_overloaded && load > most && tab.extra() > 0.0 && served > 1 {
            (tab.place.waits, load, served) = (true, load - tab.extra(), served - 1);
        }
    }
    let (is_short, downloads_wait) = (budget.is_short(now), budget.downloads_wait(now));
    let is_closed = is_overloaded || downloads_wait && !budget.has_room_for_pages || is_falling;
    let is_low = |it: &Path| it.rendition == Some(Rendition::Low);
    let others_wait = downloads_wait || tabs.iter().any(|it| is_low(it) && it.starves());
    for tab in tabs {
        let cost = tab.extra();
        // While the uplink is short, one that others carry would otherwise take a share unasked whenever a relay leaves.
        let stays_aside = is_short && tab.is_carried && tab.is_among_many;
        tab.place.yields = is_falling
            && now < tab.joined + NEWCOMER
            && tab.reading.is_none_or(|it| it.queue >= FLUENT);
        let fits = match cost > 0.0 {
            true if is_low(tab) && tab.starves() => load + cost <= most && !is_overloaded,
            true => load + cost <= most && !is_closed && !(stays_aside && others_wait),
            false => !stays_aside,
        };
        if !tab.place.waits && (tab.place.yields || stays_aside && (cost == 0.0 || others_wait)) {
            (tab.place.waits, load) = (true, load - cost);
        } else if tab.place.waits && (fits || served == 0 && !is_falling) {
            (tab.place.waits, load, served) = (false, load + cost, served + 1);
        }
        if tab.place.waits && cost > 0.0 {
            budget.note_shortage(now);
        }
    }
    budget.load = load;
    match served {
        0 if !is_falling => f64::INFINITY,
        _ if is_closed => -1.0,
        _ => most - load,
    }
}
