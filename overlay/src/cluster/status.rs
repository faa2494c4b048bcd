//! The state of a peer's cluster, and its own part there.

use super::{Agreement, AgreementStatus, Part, state::ClusterState};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    network::lineage::Lineage,
    topic::Standing,
};
use hamlet_consensus::reconfiguration::{self, Tag, Way};

/// A member counts as up for three heartbeat intervals after it was last heard.
const HEARD: Duration = Duration::from_secs(3);

impl Agreement {
    /// The replicated state, while this peer is a member.
    pub fn state(&self) -> Option<&ClusterState> {
        self.epochs.replica().map(|replica| replica.application())
    }

    /// What this member knows of its cluster's topics, if that can have any.
    pub fn topics(&self) -> Option<Standing> {
        let replica = self.epochs.replica()?;
        let state = replica.application();
        let (ledger, replicas) = (state.ledger()?.clone(), state.replicas());
        let is_heard = |place| {
            replica
                .last_heard(place)
                .is_some_and(|at| self.now.since(at) < HEARD)
        };
        let heard = (0..)
            .zip(&replicas.members)
            .filter(|(place, peer)| **peer != self.me && is_heard(*place));
        let heard = heard.map(|(_, peer)| *peer).collect();
        Some(Standing {
            ledger,
            replicas,
            heard,
        })
    }

    /// The steps that lead from the founding to the newest epoch.
    pub fn way(&self) -> Vec<Way> {
        self.epochs.chain().way()
    }

    /// The cluster's lineage.
    pub fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    /// The cluster's number.
    pub fn cluster(&self) -> u64 {
        self.cluster
    }

    /// The number of the newest epoch that is known.
    pub fn epoch(&self) -> u64 {
        self.epochs.newest().number()
    }

    /// That epoch's tag.
    pub fn newest(&self) -> Tag {
        reconfiguration::tag(self.epochs.newest())
    }

    /// The members of the newest epoch that is known.
    pub fn members(&self) -> &[PeerId] {
        self.epochs.newest().members()
    }

    /// The number of these members.
    pub fn size(&self) -> usize {
        self.epochs.newest().size()
    }

    /// Whether this peer is one of them.
    pub fn is_member(&self) -> bool {
        self.epochs.newest().position(self.me).is_some()
    }

    /// Whether it was a member in the epoch before.
    pub fn was_member(&self) -> bool {
        let before = self.epochs.chain().last_transition();
        before.is_some_and(|(before, _)| before.position(self.me).is_some())
    }

    /// This peer's part in the newest epoch.
    pub fn part(&self) -> Part {
        let newest = self.epochs.newest().id();
        let replica = self.epochs.replica();
        match replica.filter(|replica| replica.epoch().id() == newest) {
            Some(_) => Part::Member,
            None if !self.is_member() => Part::Outside,
            None if self.epochs.abstains() => Part::Waiting,
            None => Part::Joining,
        }
    }

    /// Whether an epoch is this cluster's, or a peer is a member in its newest one.
    pub fn concerns(&self, epoch: Tag, peer: PeerId) -> bool {
        self.knows(epoch) || self.epochs.newest().position(peer).is_some()
    }

    /// Whether an epoch is this cluster's.
    pub fn knows(&self, epoch: Tag) -> bool {
        self.epochs.chain().knows(epoch)
    }

    /// Whether this peer has followed the epochs to its cluster, and not only to one from which that split.
    pub fn has_arrived(&self) -> bool {
        self.has_arrived
    }

    /// Whether it has, and the newest epoch there has this peer as a member.
    pub fn names_me(&self) -> bool {
        self.has_arrived && self.is_member()
    }

    /// When the engine has to be woken.
    pub fn follows_at(&self) -> Time {
        self.wake_at
    }

    /// This peer may know which epochs followed the newest one known here.
    pub fn guide(&mut self, now: Time, peer: PeerId) {
        self.handle(now, reconfiguration::Input::Guide(peer));
    }

    /// The height up to which this member has executed the log.
    pub(super) fn log_height(&self) -> u64 {
        let replica = self.epochs.replica();
        replica.map_or(0, |replica| replica.height())
    }

    /// The status of this cluster's agreement, as this peer sees it.
    pub fn status(&self) -> AgreementStatus {
        let epoch = self.epochs.newest();
        let replica = self.epochs.replica();
        let replica = replica.filter(|replica| replica.epoch().id() == epoch.id());
        let view = replica.map_or(0, |replica| replica.view());
        let heard = |place| replica.and_then(|replica| replica.last_heard(place));
        let members = (0..).zip(epoch.members());
        AgreementStatus {
            cluster: self.cluster,
            epoch: epoch.number(),
            height: replica.map_or(epoch.start().height, |replica| replica.height()),
            view,
            leader: epoch.members()[usize::from(epoch.leader(view))],
            faults: epoch.faults(),
            quorum: epoch.quorum(),
            model: epoch.terms().model,
            asynchrony: self.asynchrony,
            members: members.map(|(place, &peer)| (peer, heard(place))).collect(),
            part: self.part(),
        }
    }
}
