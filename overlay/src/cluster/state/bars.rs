//! Bars: keys that lose their places because evidence convicts them.
//!
//! - **evidence bar**: evidence is in the cluster's log → its culprit loses its place here with the next epoch, and can
//!   neither walk, arrive nor be added for the genesis's term. The last member stays.

use super::ClusterState;
use crate::{
    base::{hash::Hash, identity::PeerId},
    cluster::entry::{Act, Answer, Reason, Void},
    network::{
        admission::Credential,
        evidence::{Evidence, Kind, Laws},
    },
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most pieces of evidence that a cluster remembers. To make room it forgets the one whose term ended first or, if
/// none has ended, lifts the bar that ends first.
pub const MAX_BARS: usize = 512;

/// Evidence that a cluster remembers, by its id. It stays after its term while there is room, so that it bars nobody
/// twice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Bars {
    bars: BTreeMap<Hash, Bar>,
    /// The credentials of members and of peers on their way, where the key alone does not admit them.
    credentials: BTreeMap<PeerId, Credential>,
}

/// A key is barred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bar {
    /// The key.
    pub culprit: PeerId,
    /// The kind of evidence.
    pub kind: Kind,
    /// The end of the term by the cluster's clock, in milliseconds since 1970. It is set when the next epoch begins:
    /// while the cluster had nothing to decide, its clock may have stood still.
    pub until_unix_ms: Option<u64>,
}

impl Bar {
    fn holds(&self, now: u64) -> bool {
        self.until_unix_ms.is_none_or(|until| until > now)
    }
}

impl Bars {
    fn holding(&self, now: u64) -> impl Iterator<Item = &Bar> {
        self.bars.values().filter(move |bar| bar.holds(now))
    }

    fn insert(&mut self, id: Hash, bar: Bar, now: u64) {
        if self.bars.len() >= MAX_BARS {
            let first = self
                .bars
                .iter()
                .min_by_key(|(_, bar)| (bar.holds(now), bar.until_unix_ms.unwrap_or(u64::MAX)));
            let first = first.map(|(id, _)| *id);
            first.map(|first| self.bars.remove(&first));
        }
        self.bars.insert(id, bar);
    }
}

impl ClusterState {
    /// All bars in force, by the ids of the evidence.
    pub fn bars(&self) -> impl Iterator<Item = (Hash, &Bar)> {
        let now = self.clock();
        let bars = self.shared.bars.bars.iter();
        let bars = bars.filter(move |(_, bar)| bar.holds(now));
        bars.map(|(id, bar)| (*id, bar))
    }

    /// Whether a key is barred: by the log, or by the roster of the term.
    pub fn is_barred(&self, peer: PeerId) -> bool {
        let roster = self.constants.roster.as_ref();
        self.bars().any(|(_, bar)| bar.culprit == peer)
            || roster.is_some_and(|roster| roster.excludes(peer))
    }

    /// Whether evidence would change nothing: it is known, or its culprit is barred.
    pub fn has_judged(&self, id: Hash, culprit: PeerId) -> bool {
        self.shared.bars.bars.contains_key(&id) || self.is_barred(culprit)
    }

    /// The credential of a member or of a peer on its way.
    pub fn credential_of(&self, peer: PeerId) -> Credential {
        let credentials = &self.shared.bars.credentials;
        credentials.get(&peer).copied().unwrap_or_default()
    }

    /// A peer has shown its credential.
    pub(super) fn note_credential(&mut self, peer: PeerId, credential: Credential) {
        if credential != Credential::Key {
            (self.shared.bars.credentials).insert(peer, credential);
        }
    }

    /// Evidence arrives in the log: bar its culprit, if it holds.
    pub(super) fn convict(&mut self, height: Height, evidence: &Evidence) -> Result<Answer, Void> {
        let constants = self.constants.clone();
        let laws = Laws {
            network: constants.network,
            publishers: &constants.publishers,
            admitted: &constants.admitted,
            verifier: &*constants.verifier,
        };
        let culprit = evidence.culprit(laws.publishers).ok_or(Void::Unproved)?;
        let id = evidence.id();
        if self.has_judged(id, culprit) {
            return Err(Void::Already);
        }
        // Otherwise anybody could fill the memory of all clusters with keys that it makes.
        if !self.is_member(culprit) && !evidence.shows_admission(laws) {
            return Err(Void::NotAdmitted);
        }
        if !evidence.proves(laws) {
            return Err(Void::Unproved);
        }
        let kind = evidence.kind();
        let bar = Bar {
            culprit,
            kind,
            until_unix_ms: None,
        };
        let now = self.clock();
        self.shared.bars.insert(id, bar, now);
        let answer = self.enter(
            height,
            Act::Barred {
                peer: culprit,
                why: kind,
                evidence: id,
            },
        );
        self.evict_barred(height);
        Ok(answer)
    }

    /// Whether a bar waits for the next epoch.
    pub(super) fn has_new_bars(&self) -> bool {
        let mut bars = self.shared.bars.bars.values();
        bars.any(|bar| bar.until_unix_ms.is_none())
    }

    /// When the next term ends.
    pub(super) fn next_term(&self) -> Option<u64> {
        let bars = self.shared.bars.holding(self.clock());
        bars.filter_map(|bar| bar.until_unix_ms).min()
    }

    /// Evicts barred members with the next epoch, except the last member, and cancels offers to barred peers and their
    /// walks.
    pub(super) fn evict_barred(&mut self, height: Height) {
        // Otherwise whoever orders the log could choose the members by their next slots.
        if self.is_fixed() {
            return;
        }
        let barred: Vec<PeerId> = self.bars().map(|(_, bar)| bar.culprit).collect();
        for peer in barred {
            self.shared.joining.remove(&peer);
            self.forget_walks(peer);
            if self.is_member(peer) {
                self.evict(height, [peer], Reason::Barred, 1);
            }
        }
    }

    /// An epoch begins: start the terms of new bars, and report those that are over. `before` is the cluster's clock at
    /// the beginning of the last epoch.
    pub(super) fn begin_terms(&mut self, height: Height, before: u64) {
        let now = self.clock();
        let term = u64::from(self.constants.parameters.bar_ms);
        let mut over = Vec::new();
        for bar in self.shared.bars.bars.values_mut() {
            match bar.until_unix_ms {
                None if now > 0 => bar.until_unix_ms = Some(now.saturating_add(term)),
                Some(until) if before < until && until <= now => over.push(bar.culprit),
                _ => {}
            }
        }
        for peer in over {
            if !self.is_barred(peer) {
                self.enter(height, Act::Served { peer });
            }
        }
        let Self { shared, .. } = self;
        let (members, offered) = (&shared.members, &shared.walks.offered);
        (shared.bars.credentials)
            .retain(|peer, _| members.binary_search(peer).is_ok() || offered.contains_key(peer));
    }
}
