//! The chain of epochs that a peer knows. **Past-epoch redirect**: it shows others the way from any of them.

use super::{
    message::MAX_TRANSITIONS,
    transition::{EpochTransition, Leap, Tag, tag, vouches},
};
use crate::{
    epoch::{Epoch, EpochConfig, EpochStart},
    hash::Hash,
    identity::{PeerId, Verifier},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// How many epochs a peer remembers: the newer half whole, and of older ones those that leaps need.
pub const MAX_CHAIN: usize = 1024;

/// An epoch, and how it ended.
#[derive(Clone, Debug)]
struct Link {
    epoch: Arc<Epoch>,
    /// How it ended, if that is known.
    end: Option<EpochTransition>,
    /// Whether epochs are missing between this one and the next, so that only a leap leads on.
    leaps: bool,
}

impl Link {
    fn new(epoch: Arc<Epoch>) -> Link {
        Link {
            epoch,
            end: None,
            leaps: false,
        }
    }

    /// Whether a peer that trusts this older epoch can leap here.
    fn vouched_by(&self, trusted: &Epoch) -> bool {
        let same = self.epoch.config().cluster == trusted.config().cluster;
        same && (self.end.as_ref()).is_some_and(|end| vouches(trusted, &self.epoch, end))
    }
}

/// The epochs that lead to the newest, each proved by the one before.
#[derive(Clone, Debug)]
pub struct Chain {
    links: VecDeque<Link>,
    /// The clusters that the chain still has to change to, each split from the one before.
    ahead: VecDeque<Hash>,
    /// Clusters that the peer has left, each with its last epoch that may still name the peer.
    left: BTreeMap<Hash, u64>,
    /// How many forgotten epochs are still stored.
    forgotten: usize,
}

impl Chain {
    /// A chain that begins with a trusted epoch.
    pub fn new(trusted: Arc<Epoch>) -> Chain {
        Chain::toward(trusted, &[], &BTreeMap::new())
    }

    /// The same on the way to another cluster. `lineage` names the clusters up to that, each split from the one before.
    /// `left` names clusters that the peer has left, each with the last epoch that may still name the peer.
    pub fn toward(trusted: Arc<Epoch>, lineage: &[Hash], left: &BTreeMap<Hash, u64>) -> Chain {
        Chain {
            links: VecDeque::from([Link::new(trusted)]),
            ahead: lineage.iter().copied().collect(),
            left: left.clone(),
            forgotten: 0,
        }
    }

    /// The newest epoch.
    pub fn newest(&self) -> &Arc<Epoch> {
        // There is always one.
        &self.links[self.links.len() - 1].epoch
    }

    /// Goes on from the newest epoch by its end. Of the epochs that follow it takes that of the next cluster in the
    /// lineage, if there is one; else the one that names `me`, unless `me` has left it since; else that of the same
    /// cluster. Returns all that follow, or nothing if this is not how the epoch ended. The seal's signatures were
    /// checked before.
    pub fn follow(&mut self, me: PeerId, transition: &EpochTransition) -> Option<Vec<Arc<Epoch>>> {
        let epochs = transition.epochs(self.newest())?;
        self.last()?.end = Some(transition.clone());
        let next = match self.ahead.front() {
            Some(name) => epochs.iter().find(|epoch| epoch.config().cluster == *name),
            None => epochs.iter().find(|epoch| self.is_in(me, epoch)),
        };
        if let Some(next) = next.or(epochs.first()).cloned() {
            if self.ahead.front() == Some(&next.config().cluster) {
                self.ahead.pop_front();
            }
            self.push(next);
        }
        Some(epochs)
    }

    /// Whether an epoch names `me`, and not only because it has not heard that `me` left.
    fn is_in(&self, me: PeerId, epoch: &Epoch) -> bool {
        let left = self.left.get(&epoch.config().cluster);
        epoch.position(me).is_some() && left.is_none_or(|left| *left < epoch.number())
    }

    fn last(&mut self) -> Option<&mut Link> {
        self.links.back_mut()
    }

    /// Leaps to an epoch that members of the newest one vouch for. Its end was checked. Whether the leap leads where
    /// this chain goes.
    pub(super) fn leap(&mut self, leap: &Leap) -> bool {
        let epoch = self.leads_to(leap).then(|| leap.epoch(self.newest()));
        let Some(epoch) = epoch.flatten() else {
            return false;
        };
        if let Some(last) = self.last() {
            last.leaps = true;
        }
        self.push(epoch);
        true
    }

    /// Whether a leap cannot lead past the split where the next cluster begins.
    pub(super) fn leads_to(&self, leap: &Leap) -> bool {
        self.ahead.back().is_none_or(|last| *last == leap.toward)
    }

    /// The longest leap from this epoch, unless the transitions to there fit into one message.
    pub(super) fn furthest(&self, name: Tag) -> Option<Leap> {
        let from = self.place(name)?;
        let Link { epoch, leaps, .. } = &self.links[from];
        let spared = if *leaps { 0 } else { MAX_TRANSITIONS };
        let mut far = self.links.iter().skip(from + 1 + spared).rev();
        let to = far.find(|to| to.vouched_by(epoch))?;
        let toward = self.newest().config().cluster;
        Some(Leap::to(&to.epoch, to.end.clone()?, toward))
    }

    fn push(&mut self, epoch: Arc<Epoch>) {
        self.links.push_back(Link::new(epoch));
        if self.links.len() > MAX_CHAIN {
            self.thin();
        }
    }

    /// Forgets all epochs after this one. Whether it is in the chain.
    pub(super) fn go_back(&mut self, name: Tag) -> bool {
        let Some(place) = self.place(name) else {
            return false;
        };
        self.links.truncate(place + 1);
        if let Some(last) = self.last() {
            last.end = None;
            last.leaps = false;
        }
        true
    }

    /// An epoch's place in the chain.
    pub(super) fn place(&self, name: Tag) -> Option<usize> {
        (self.links.iter()).position(|link| tag(&link.epoch) == name)
    }

    /// The epoch of this name, if it is in the chain.
    pub fn epoch(&self, name: Tag) -> Option<&Arc<Epoch>> {
        Some(&self.links[self.place(name)?].epoch)
    }

    /// Whether an epoch of this name is in the chain.
    pub fn knows(&self, name: Tag) -> bool {
        self.place(name).is_some()
    }

    /// The newest of these epochs that is in the chain.
    pub(super) fn latest(&self, names: impl Iterator<Item = Tag>) -> Option<Tag> {
        let newest = names.filter_map(|name| self.place(name)).max()?;
        Some(tag(&self.links[newest].epoch))
    }

    /// Whether the end of an epoch is known.
    pub fn has_ended(&self, name: Tag) -> bool {
        let mut links = self.links.iter();
        links.any(|link| link.end.is_some() && tag(&link.epoch) == name)
    }

    /// The first `count` transitions from this epoch on. `None` if it is not in the chain.
    pub fn after(&self, name: Tag, count: usize) -> Option<Vec<EpochTransition>> {
        let links = self.links.iter().skip(self.place(name)?);
        let in_a_row = links.take_while(|link| !link.leaps);
        let transitions = in_a_row.filter_map(|link| link.end.as_ref()).take(count);
        Some(transitions.cloned().collect())
    }

    /// The end of an epoch and the epochs that follow, if that is known.
    pub(super) fn end_of(&self, name: Tag) -> Option<(EpochTransition, Vec<Arc<Epoch>>)> {
        let Link { epoch, end, .. } = &self.links[self.place(name)?];
        let end = end.clone()?;
        let next = end.epochs(epoch)?;
        Some((end, next))
    }

    /// The ends and leaps that lead from the oldest epoch to the newest.
    pub fn way(&self) -> Vec<Way> {
        let toward = self.newest().config().cluster;
        let pairs = self.links.iter().zip(self.links.iter().skip(1));
        let step = |(link, next): (&Link, &Link)| match link.leaps {
            true => Some(Way::Leap(Leap::to(&next.epoch, next.end.clone()?, toward))),
            false => link.end.clone().map(Way::End),
        };
        pairs.map_while(step).collect()
    }

    /// The definitions of the epochs, oldest first.
    pub fn configs(&self) -> impl Iterator<Item = &EpochConfig> {
        self.links.iter().map(|link| link.epoch.config())
    }

    /// The epoch right after this one, and its end if that is known.
    pub(super) fn next(&self, name: Tag) -> Option<(Tag, Option<&EpochTransition>)> {
        let place = self.place(name).filter(|place| !self.links[*place].leaps)?;
        let next = self.links.get(place + 1)?;
        Some((tag(&next.epoch), next.end.as_ref()))
    }

    /// The epoch before the newest, and its end.
    pub fn last_transition(&self) -> Option<(&Arc<Epoch>, &EpochTransition)> {
        let link = self.links.get(self.links.len().checked_sub(2)?)?;
        Some((&link.epoch, link.end.as_ref()?))
    }
}

/// A step of the chain, as [`Write::Link`](crate::reconfiguration::Write::Link) stores it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Way {
    /// The newest epoch ended.
    End(EpochTransition),
    /// A leap to a later epoch.
    Leap(Leap),
    /// Forget all before: the chain begins with this epoch.
    Begin(Known),
    /// The next epoch after that.
    Known(Known),
}

impl Way {
    /// The epoch of the same cluster to which this step leads from a trusted one, if its signatures prove that.
    pub fn verify(&self, trusted: &Epoch, verifier: &dyn Verifier) -> Option<Arc<Epoch>> {
        match self {
            Way::End(end) => end.verify(trusted, verifier)?.into_iter().next(),
            Way::Leap(leap) => leap
                .epoch(trusted)
                .filter(|epoch| leap.end.verify(epoch, verifier).is_some()),
            Way::Begin(_) | Way::Known(_) => None,
        }
    }
}

/// How many forgotten epochs may still be stored.
const MAX_SURPLUS: usize = 256;

impl Chain {
    /// Forgets epochs of the older half that leaps lead over.
    fn thin(&mut self) {
        let old = self.links.len() / 2;
        let mut kept: Vec<Link> = Vec::new();
        let mut old: VecDeque<Link> = self.links.drain(..old).collect();
        let all = old.len();
        while let Some(mut link) = old.pop_front() {
            let furthest = old.iter().rposition(|to| to.vouched_by(&link.epoch));
            let between = furthest.unwrap_or(0);
            old.drain(..between);
            link.leaps |= between > 0;
            let to = link.leaps.then(|| old.pop_front()).flatten();
            kept.push(link);
            // A peer that leaps there goes on by its end, and leaps from the epoch that follows.
            kept.extend(to);
        }
        if kept.len() == all {
            // Members changed so fast that there is nothing to leap over.
            kept.remove(0);
        }
        self.forgotten += all - kept.len();
        for link in kept.into_iter().rev() {
            self.links.push_front(link);
        }
    }

    /// The steps to store instead of all before, once these have become much more than is remembered.
    pub(super) fn take_shortened(&mut self) -> Option<Vec<Way>> {
        if self.forgotten < MAX_SURPLUS {
            return None;
        }
        self.forgotten = 0;
        let known = self.links.iter().map(|link| Known {
            config: link.epoch.config().clone(),
            start: link.epoch.start(),
            end: link.end.clone(),
            leaps: link.leaps,
        });
        let begin = |(place, known)| match place {
            0 => Way::Begin(known),
            _ => Way::Known(known),
        };
        Some((0..).zip(known).map(begin).collect())
    }

    /// Repeats a stored step. One that was stored twice does not fit the newest epoch any more, and changes nothing.
    pub(super) fn recall(&mut self, me: PeerId, way: Way) {
        match way {
            Way::End(transition) => {
                self.follow(me, &transition);
            }
            Way::Leap(leap) => {
                self.leap(&leap);
            }
            Way::Begin(known) => self.remember(known, true),
            Way::Known(known) => self.remember(known, false),
        }
    }

    fn remember(&mut self, known: Known, first: bool) {
        let newest = self.newest();
        let Ok(mut epoch) = known.config.found(newest.network(), known.start) else {
            return;
        };
        epoch.mutants = newest.mutants;
        if first {
            self.links.clear();
        }
        let mut ahead = self.ahead.iter();
        if let Some(place) = ahead.position(|name| *name == epoch.config().cluster) {
            self.ahead.drain(..=place);
        }
        self.links.push_back(Link {
            epoch: Arc::new(epoch),
            end: known.end,
            leaps: known.leaps,
        });
    }
}

/// A remembered epoch, and its end if that is known.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Known {
    config: EpochConfig,
    start: EpochStart,
    end: Option<EpochTransition>,
    leaps: bool,
}

#[cfg(test)]
mod tests;
