//! Which slots a receiver takes from which parent.
//!
//! * **choice**: it takes the earliest offers until it has `k` slots and a reserve, and at most a quarter of them from one parent
//!   while it has a choice. Partners that have delivered go first, and the source last.
//! * **improvement**: an offer is clearly earlier than its latest slot → it subscribes there too, and gives up whichever proves
//!   to be later. What it keeps cannot depend on what it gives up, so no loop starves it.

use super::{KNOWN, LATE, RESERVE_PART, Receiver, Shared};
use crate::{
    base::{set::SlotSet, time::Duration},
    context::links::LinkId,
    network::draw::Partnership,
};

/// An offer counts as this many milliseconds later while its parent has not delivered.
pub(in super::super) const UNPROVEN: i32 = 150;
/// An offer counts as this much later for each recent failure of its parent.
const PER_FAILURE: i32 = 150;
/// A parent that is no partner counts as this much later. One of the last term gets there by that much a second.
const UNDRAWN: i32 = 120;
const PER_SECOND: i32 = 5;
/// The source's offers count as this much later, which puts them after all others.
const AT_SOURCE: i32 = 4 * LATE;
/// An offer is tried if it is earlier by this much and by one part in that many: less would be noise.
const EARLIER: i32 = 50;
const EARLIER_PART: i32 = 4;
/// The most offers that are tried at once while feeds are late. Each costs a slot of upload.
const MAX_TRIALS: usize = 6;
/// How often it tries offers: while no feed is late, and while one is.
const IMPROVE_EVERY: [Duration; 2] = [Duration::from_secs(1), Duration::from_millis(250)];
/// The reserve makes up for this many late feeds. With more it also asks parents that have nothing to spare.
const FEW_LATE: usize = 2;

/// How many milliseconds later a parent counts because it is no partner of this term.
pub(super) fn handicap(shared: &Shared, link: LinkId) -> i32 {
    let age = shared.now().since(shared.context.partners.since);
    match shared.partnership(link) {
        _ if shared.leads_to_source(link) => 0,
        None => UNDRAWN,
        Some(Partnership::LastTerm) => UNDRAWN.min(age.as_secs() as i32 * PER_SECOND),
        Some(_) => 0,
    }
}

impl Receiver {
    /// Gives up the latest of the known feeds, if they are more than it needs.
    pub(super) fn trim(&mut self, shared: &Shared, open: SlotSet, wanted: u8) {
        let mut kept = SlotSet::EMPTY;
        for (_, link, slot) in self
            .feeds(shared)
            .into_iter()
            .filter(|it| it.0.samples >= KNOWN || shared.is_downlink_short)
        {
            let stays = open.contains(slot) && kept.len() < wanted && kept.insert(slot);
            if let Some(parent) = self.parents.get_mut(&link).filter(|_| !stays) {
                parent.keep(parent.slots().without(SlotSet::one(slot)));
            }
        }
    }

    /// The offers of these slots with their delays, the earliest first.
    pub(in super::super) fn choices(
        &self,
        shared: &Shared,
        slots: SlotSet,
        unproven: i32,
    ) -> Vec<(i32, LinkId, u8)> {
        let (now, mut choices) = (shared.now(), Vec::new());
        for (link, offer) in self.offers(now).filter(|(it, _)| !shared.avoids(*it)) {
            let more = match shared.leads_to_source(link) {
                true => AT_SOURCE,
                false if shared.gives(link) => {
                    PER_FAILURE * i32::from(shared.links[link].recent_failures(now))
                }
                false => unproven,
            };
            let handicap = handicap(shared, link);
            choices.extend(
                offer
                    .slots(slots)
                    .map(|(delay, slot)| (delay + more + handicap, link, slot)),
            );
        }
        // Peers take different ones of equal slots, so that together they have them all.
        choices.sort_unstable_by_key(|&(delay, link, slot)| {
            (delay, link, slot ^ shared.context.me.0[0])
        });
        choices
    }

    /// Subscribes to the slots that are missing.
    pub(super) fn fill(&mut self, shared: &Shared, open: SlotSet, wanted: u8) {
        let (now, mut taken) = (shared.now(), self.slots().intersection(open));
        if taken.len() < wanted {
            let (choices, is_short) = (
                self.choices(shared, open.without(taken), UNPROVEN),
                self.is_short(now),
            );
            let has_few = self.has_few_offers(now);
            let has_choice = self.offers(now).count() > 1;
            let (share, loan) = (shared.share(), shared.loan());
            // What parents have to spare, and last what they may take from children that have more.
            for (most, is_spare) in [
                (shared.half_share(), true),
                (share, true),
                (if is_short || has_few { shared.k } else { 0 }, true),
                (if is_short { share } else { 0 }, false),
            ] {
                for &(delay, link, slot) in &choices {
                    let Some(parent) = self.parents.get_mut(&link) else {
                        continue;
                    };
                    let has_room = match is_spare {
                        true => parent.offer(now).is_some_and(|it| it.spare > 0),
                        false => parent.granted == parent.slots(),
                    };
                    let is_last_resort = shared.leads_to_source(link)
                        && (most < shared.k || !is_short && has_choice);
                    let may = has_room
                        && parent.full_until <= now
                        && parent.feeds.len()
                            < if shared.gives(link) {
                                most
                            } else {
                                most.min(loan)
                            }
                            .into()
                        && !is_last_resort;
                    if may && taken.len() < wanted && taken.insert(slot) {
                        parent.add(now, slot, (delay - handicap(shared, link)).min(LATE));
                    }
                }
            }
        }
        self.short_since = self
            .short_since
            .or(Some(now))
            .filter(|_| self.granted().len() + shared.k / RESERVE_PART[0] < wanted);
    }

    /// Tries offers that are clearly earlier than its latest feeds.
    pub(super) fn improve(&mut self, shared: &Shared, open: SlotSet, wanted: u8) {
        let now = shared.now();
        if now < self.improve_at || shared.is_downlink_short {
            return;
        }
        let mut feeds = self.feeds(shared);
        let late = feeds.iter().filter(|it| it.0.delay > LATE).count();
        let mut room =
            (usize::from(wanted) + late.clamp(1, MAX_TRIALS)).saturating_sub(feeds.len());
        feeds.retain(|it| it.0.samples >= KNOWN);
        self.improve_at = now + IMPROVE_EVERY[usize::from(late > 0)];
        let mut taken = self.slots();
        for (delay, link, slot) in self.choices(shared, open, if late > 0 { UNPROVEN } else { 0 }) {
            // It would replace the same slot elsewhere, or else the latest.
            let place = match taken.contains(slot) {
                true => feeds.iter().position(|it| it.2 == slot),
                false => feeds.len().checked_sub(1),
            };
            let (Some(place), Some(parent)) = (place, self.parents.get_mut(&link)) else {
                continue;
            };
            let is_earlier =
                delay + EARLIER + feeds[place].0.delay / EARLIER_PART <= feeds[place].0.delay;
            let has_room = parent
                .offer(now)
                .is_some_and(|it| it.spare > 0 || late > FEW_LATE)
                && parent.full_until <= now
                && parent.feeds.len() < shared.share().into();
            if room > 0
                && is_earlier
                && has_room
                && place * 2 >= feeds.len()
                && !parent.slots().contains(slot)
            {
                parent.add(now, slot, delay - handicap(shared, link));
                taken.insert(slot);
                feeds.remove(place);
                room -= 1;
            }
        }
    }
}
