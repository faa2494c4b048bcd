//! The source's side of the [draw](crate::network::draw) of roots.
//!
//! * **order**: candidates are the members of the source's cluster and of the neighbouring ones, in an order that the
//!   cluster's beacon fixes. What a peer says of its uplink plays no part. Other peers follow, for lack of members that
//!   deliver.
//! * **number**: there are so many that the honest ones nearly always suffice for decoding, and fewer if the uplink is short. One or
//!   two viewers get `k` each, and need nobody else.

use super::{Root, Roots, Shared, TRIAL};
use crate::{
    base::{identity::PeerId, time::Duration},
    context::links::LinkId,
    network::draw::order_of_roots,
};
use std::cmp::Reverse;

/// If this share of the peers is Byzantine, they hold too many roots in at most that share of the draws.
const BYZANTINE: f64 = 0.3;
const RISK: f64 = 0.01;
/// It adds roots up to the first of these percentages of its uplink, and drops them beyond the second. The measured rate varies all the time.
const PERCENTS: [u64; 2] = [70, 90];
/// A peer that is no member is a candidate for this long after it was heard. One that wants offers of the source is heard each second.
const HEARD: Duration = Duration::from_millis(1_125);

/// The fewest roots, up to `n`, of which fewer than `k` are honest only with the probability [`RISK`].
fn enough(k: usize, n: usize) -> usize {
    // The probability of each number of honest roots below `k`.
    let mut honest = vec![0.0; k];
    honest[0] = 1.0;
    let suffices = |_: &usize| {
        for count in (0..k).rev() {
            let one_less = count.checked_sub(1).map_or(0.0, |it| honest[it]);
            honest[count] = honest[count] * BYZANTINE + one_less * (1.0 - BYZANTINE);
        }
        honest.iter().sum::<f64>() < RISK
    };
    (1..n).find(suffices).unwrap_or(n)
}

/// The links that may be roots: members of the clusters around, and other peers that relay and were just heard.
fn eligible(shared: &Shared) -> impl Iterator<Item = LinkId> {
    let (epoch, links) = (shared.context.view.newest(), &shared.context.links);
    let is_there = move |link: LinkId| {
        epoch.cluster_of(links.peer(link)).is_some()
            || shared.now() < links.heard_over(link) + HEARD && !links.only_watches(link)
    };
    (0..links.len()).filter(move |&it| shared.is_usable(it) && is_there(it))
}

/// Whether a link was probed, and has returned nothing.
fn is_silent(shared: &Shared, link: LinkId) -> bool {
    let state = &shared.links[link];
    state.delivered.is_none() && (state.tried.is_some() || state.has_failed_probes())
}

fn is_cut_off(shared: &Shared, link: LinkId) -> bool {
    shared.context.partners.cut_off.contains_key(&link)
}

impl Roots {
    /// How many slots to give out.
    pub(super) fn wanted(&self, shared: &Shared) -> usize {
        let (k, upload) = (usize::from(shared.k), &shared.context.upload);
        // A show has yet to fill the uplink, so what the last show or the speed test has shown is a first guess.
        let guess = upload
            .remembered
            .filter(|_| shared.now() < self.drawn + TRIAL);
        let line = upload.ceiling().into_iter().chain(guess).min();
        let [least, most] = PERCENTS.map(|percent| {
            line.map_or(usize::MAX, |it| {
                (it / 100 * percent / shared.slot_bits_per_s()) as usize
            })
        });
        let count = self.all.len().clamp(least, most);
        // A source that has to drop segments spends nothing on parity.
        let is_short = upload.ceiling().is_some_and(|it| it < upload.streams);
        let fewest = k + if is_short { 0 } else { shared.share().into() };
        let useful = match eligible(shared).count() {
            peers @ ..=2 => (k * peers).min(shared.n.into()),
            _ => enough(k, shared.n.into()),
        };
        count.max(fewest).min(useful)
    }

    /// Draws all roots. One that is drawn again keeps its slot, and so its tree. Returns the former ones.
    pub(super) fn draw_anew(&mut self, shared: &Shared) -> Vec<PeerId> {
        let before: Vec<PeerId> = self.peers().collect();
        self.drawn = shared.now();
        let wanted = self.wanted(shared);
        self.all.clear();
        while self.all.len() < wanted
            && let Some(root) = self.next_root(shared)
        {
            self.all.push(root);
        }
        for (slot, peer) in before.iter().enumerate().take(self.all.len()) {
            let is_elsewhere =
                |it: &usize| self.all[*it].peer == *peer && before.get(*it) != Some(peer);
            if self.all[slot].peer != *peer
                && let Some(other) = (0..self.all.len()).find(is_elsewhere)
            {
                self.all.swap(slot, other);
            }
        }
        before
    }

    pub(super) fn next_root(&self, shared: &Shared) -> Option<Root> {
        let link = *self.candidates(shared).first()?;
        Some(Root {
            peer: shared.context.links.peer(link),
            since: shared.now(),
            is_new: true,
            reported: shared.now(),
            report: None,
            shortage: None,
        })
    }

    /// A slot that the next candidate should have, if that has not failed.
    pub(super) fn surplus(&self, shared: &Shared) -> Option<usize> {
        let k = usize::from(shared.k);
        let holders = (self.all.iter().zip(0..)).map(|(it, slot)| (self.held_by(it.peer), slot));
        let holders = Vec::from_iter(holders);
        // Drawing takes time, and among many peers each root has one slot.
        holders.iter().find(|it| it.0 > 1)?;
        let link = *self.candidates(shared).first()?;
        let peer = shared.context.links.peer(link);
        let own = self.held_by(peer);
        let slot = if is_cut_off(shared, link) {
            // While the uplink has room, they get the rest by subscription.
            shared.context.upload.ceiling()?;
            let others = holders.iter().filter(|it| self.all[it.1].peer != peer);
            others.min().filter(|it| it.0 <= own && own < k)?.1
        } else {
            let is_served =
                |slot: usize| (self.all[slot].report).is_some_and(|it| !it.served.is_empty());
            // A root with a whole stream may have no other way to get it.
            let givers = holders.iter().filter(|it| it.0 != k || is_served(it.1));
            givers.max().filter(|it| own + 2 <= it.0)?.1
        };
        // One that is cut off is drawn first even if it has failed, so nobody would get a whole stream.
        let has_failed = self.replaced.contains_key(&peer) && !is_cut_off(shared, link);
        (!is_silent(shared, link) && !has_failed).then_some(slot)
    }

    pub(super) fn held_by(&self, peer: PeerId) -> usize {
        self.peers().filter(|it| *it == peer).count()
    }

    /// The candidates in the order of the draw: first those that have not failed, that others can reach, and that hold the fewest slots.
    fn candidates(&self, shared: &Shared) -> Vec<LinkId> {
        let (epoch, links) = (shared.context.view.newest(), &shared.context.links);
        let is_member = |link: LinkId| epoch.cluster_of(links.peer(link)).is_some();
        let place = order_of_roots(&shared.context.view, shared.source);
        let mut all: Vec<_> = eligible(shared).collect();
        all.sort_by_cached_key(|&link| {
            let peer = links.peer(link);
            let held = self.held_by(peer);
            (
                is_silent(shared, link),
                // Those that reach nobody else need a whole stream each, one after the other.
                is_cut_off(shared, link)
                    .then_some((held >= shared.k.into(), Reverse(held.min(shared.k.into())))),
                held / usize::from(shared.share()),
                self.replaced.get(&peer),
                !is_member(link),
                held,
                place(&peer),
            )
        });
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{
        hash::Domain,
        random::{below, generator},
    };

    #[test]
    fn thirty_percent_hold_too_many_roots_in_under_one_percent_of_the_draws() {
        const DRAWS: usize = 100_000;
        let mut random = generator(Domain::Slots, &[]);
        for k in [1, 4, 16, 32] {
            let mut lost = |roots| {
                let mut honest = || (0..roots).filter(|_| below(&mut random, 10) >= 3).count();
                (0..DRAWS).filter(|_| honest() < k).count()
            };
            let roots = enough(k, 128);
            assert!(lost(roots) < DRAWS / 100, "{k}: {roots}");
            assert!(lost(roots - 1) > DRAWS / 100, "{k}: {roots}");
        }
        assert_eq!([enough(16, 40), enough(16, 24)], [31, 24]);
    }
}
