//! From which peers a receiver wants offers.
//!
//! * **choice**: it wants offers from [`PARENTS`] connected peers, partners first. While it lacks slots, it tries all peers in turn.
//! * **replacement**: a parent is of no use, or is no partner while one has not been tried in this term → another takes its place.

use super::{PARENTS, Parent, Receiver, Root, Shared, UNUSED};
use crate::{base::time::Duration, context::links::LinkId, network::draw::Partnership};

/// A peer without a player only wants to hear whether the stream is live.
const IDLE_PARENTS: usize = 5;
/// A parent that offers nothing is kept for this long.
const USELESS: Duration = Duration::from_millis(1_500);
/// How often it looks for parents to replace: a new one needs a round trip to make an offer.
const REPLACE_EVERY: Duration = Duration::from_millis(500);
/// With less than one in this many of the parents that it wants, it asks the source too.
const FEW_PART: usize = 3;
/// The most parents that it replaces at once.
const AT_ONCE: usize = 4;

fn is_drawn(shared: &Shared, link: LinkId) -> bool {
    shared
        .partnership(link)
        .is_some_and(|it| it != Partnership::LastTerm)
}

impl Receiver {
    /// Wants offers from further peers while there is room, and in place of useless ones.
    pub(super) fn choose_parents(&mut self, shared: &mut Shared, root: &Root) {
        let (now, links, partners) = (
            shared.now(),
            &shared.context.links,
            &shared.context.partners,
        );
        let is_short = self.is_short(now);
        self.wanted_parents = match is_short {
            true => PARENTS,
            false => partners.members().count().clamp(PARENTS / 2, PARENTS),
        };
        let least = if shared.receives {
            self.wanted_parents
        } else {
            IDLE_PARENTS
        };
        if now < self.replace_at && self.parents.len() >= least {
            return;
        }
        self.replace_at = now + REPLACE_EVERY;
        let has_few = self.parents.len() < least / FEW_PART;
        let is_fixed = |link: LinkId| match shared.leads_to_source(link) {
            true => is_short || has_few || !root.slots.is_empty(),
            false => root.all.contains(&links.peer(link)),
        };
        let others = (0..links.len()).filter(|it| {
            shared.is_usable(*it) && !links.only_watches(*it) && !self.has_parent(*it)
        });
        let (mut chosen, others): (Vec<_>, Vec<_>) = others.partition(|it| is_fixed(*it));
        let mut others = in_order(shared, others, is_short);

        let most = least + root.all.len() / 2;
        let idle = self
            .parents
            .iter()
            .filter(|(link, it)| it.feeds.is_empty() && !is_fixed(**link));
        let useless = idle
            .clone()
            .filter(|(link, it)| self.is_useless(shared, **link, it));
        let spare = (self.parents.len() + others.len()).saturating_sub(most);
        let useless = useless.take(spare.min(if is_short { AT_ONCE } else { 1 }));
        let drawn = others.iter().filter(|it| is_drawn(shared, **it));
        let untried = drawn
            .clone()
            .filter(|it| shared.links[**it].tried < Some(partners.since));
        let undrawn = idle.filter(|it| !is_short && !is_drawn(shared, *it.0));
        let undrawn = undrawn.take(untried.count().min(AT_ONCE));
        for link in useless.chain(undrawn).map(|it| *it.0).collect::<Vec<_>>() {
            self.parents.remove(&link);
        }

        // Those that still serve it after a new draw must not keep partners out.
        let leaving = self
            .parents
            .iter()
            .filter(|(link, it)| !it.feeds.is_empty() && !is_drawn(shared, **link));
        let most = most + leaving.count().min(drawn.count()).min(PARENTS / 2);
        others.truncate(most.saturating_sub(self.parents.len() + chosen.len()));
        chosen.extend(others);
        for link in chosen {
            shared.links[link].tried = Some(now);
            let parent = self.parents.entry(link).or_default();
            parent.used = now;
            parent.tell(shared, link);
        }
    }

    /// Whether a parent without slots has had its time.
    fn is_useless(&self, shared: &Shared, link: LinkId, parent: &Parent) -> bool {
        let now = shared.now();
        let goes_on = self.goes_on(shared);
        let offers = parent
            .offer(now)
            .is_some_and(|it| it.spare > 0 || !self.is_short(now))
            && !shared.avoids(link);
        parent.used + if offers || !goes_on { UNUSED } else { USELESS } <= now
    }
}

/// Those of these links that may be parents, in the order in which they are tried.
fn in_order(shared: &Shared, mut candidates: Vec<LinkId>, is_short: bool) -> Vec<LinkId> {
    let (now, links) = (shared.now(), &shared.context.links);
    candidates.retain(|it| {
        links.connected(*it) && !shared.leads_to_source(*it) && shared.links[*it].avoid_until <= now
    });
    candidates.sort_unstable_by_key(|&it| {
        let state = &shared.links[it];
        (
            state.has_failed_probes(),
            !is_short && !is_drawn(shared, it),
            state.tried,
            !state.gives(now),
            links.peer(it).0[0] ^ shared.context.me.0[0],
            it,
        )
    });
    candidates
}
