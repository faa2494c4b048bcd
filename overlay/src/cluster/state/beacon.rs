//! The beacon that deals the next epoch's slots.
//!
//! - **slot deal**: an epoch begins → its members share out a random value, which deals the next epoch's slots. The
//!   next members are fixed before anybody knows it, so nobody can choose who gets which slot.

use super::{ClusterState, Shared};
use crate::{
    base::{
        hash::{Domain, Hash},
        identity::PeerId,
    },
    cluster::entry::{Answer, Void},
};
use hamlet_consensus::{
    beacon::{Contribution, Key, Refused, Registration, Round, SecretKey},
    member::Member,
};
use serde::{Deserialize, Serialize};

/// A round of the beacon, and its members in order: those of the cluster whose keys were known when it began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BeaconRound {
    members: Vec<PeerId>,
    round: Round,
}

/// A member's turn to contribute to the beacon.
pub(crate) struct Turn {
    /// How many members contribute before it, after those that do so at once.
    pub after: usize,
    /// Whether the dealings are fixed.
    pub is_fixed: bool,
}

impl ClusterState {
    /// Whether the key of a member is known.
    pub fn is_registered(&self, member: PeerId) -> bool {
        self.shared.keys.contains_key(&member)
    }

    /// A member registers its key.
    pub(super) fn register(&mut self, by: PeerId, shown: &Registration) -> Result<Answer, Void> {
        let key = shown
            .verify(self.constants.network, by)
            .ok_or(Void::Unproved)?;
        if self.shared.keys.insert(by, key) == Some(key) {
            return Err(Void::Already);
        }
        let all = self
            .shared
            .members
            .iter()
            .all(|member| self.is_registered(*member));
        if all && self.shared.beacon_round.is_none() {
            self.begin_beacon_round();
        }
        Ok(Answer::Noted)
    }

    /// Begins the round whose value deals the next epoch's slots, if enough keys are known.
    ///
    /// Honest members had an epoch's time to register theirs, and newcomers bring them on their cards. So of the known
    /// keys fewer than half are faulty, and no more than among all members.
    pub(super) fn begin_beacon_round(&mut self) {
        let Shared {
            cluster,
            epoch,
            members,
            keys,
            ..
        } = &self.shared;
        let known = |member: &PeerId| Some((*member, *keys.get(member)?));
        let (known, keys): (Vec<PeerId>, Vec<Key>) = members.iter().filter_map(known).unzip();
        let faults = self.faults(members.len());
        let enough = known.len() + faults >= members.len();
        let faults = faults.min(known.len().saturating_sub(1) / 2);
        let name = Domain::Beacon.hash(&[
            &self.constants.scope.0,
            &cluster.to_le_bytes(),
            &epoch.to_le_bytes(),
        ]);
        let round = Round::new(name, keys, faults).ok().filter(|_| enough);
        self.shared.beacon_round = round.map(|round| BeaconRound {
            members: known,
            round,
        });
    }

    /// A member contributes to the round.
    pub(super) fn contribute(&mut self, by: PeerId, what: &Contribution) -> Result<Answer, Void> {
        let beacon = self.shared.beacon_round.as_mut().ok_or(Void::NoReason)?;
        let place = beacon.place(by).ok_or(Void::Stranger)?;
        match beacon.round.take(place, what) {
            Ok(()) => Ok(Answer::Noted),
            Err(Refused::NotAMember) => Err(Void::Stranger),
            Err(Refused::TooLate | Refused::Again) => Err(Void::Already),
            Err(Refused::TooEarly) => Err(Void::NoReason),
            Err(Refused::Unproved) => Err(Void::Unproved),
        }
    }

    /// A member's turn to contribute; `None` while there is no reason to end the epoch.
    pub(crate) fn beacon_turn(&self, me: PeerId) -> Option<Turn> {
        let beacon = self.shared.beacon_round.as_ref()?;
        let place = beacon.place(me).filter(|_| self.has_reason_to_end())?;
        let first = self.faults(beacon.members.len());
        let is_fixed = beacon.round.is_fixed();
        // Some members may be gone, and shares are small: let a few more reveal theirs at once than are needed.
        let at_once = match is_fixed {
            true => first + first.div_ceil(4),
            false => first,
        };
        Some(Turn {
            after: beacon.round.rank(place).saturating_sub(at_once),
            is_fixed,
        })
    }

    /// The contribution that a member has to submit now, if any. It takes milliseconds to make.
    pub(crate) fn contribution(&self, me: PeerId, secret: &SecretKey) -> Option<Contribution> {
        let beacon = self.shared.beacon_round.as_ref()?;
        beacon.round.contribution(beacon.place(me)?, secret)
    }

    /// Whether the next epoch's beacon is fixed, though perhaps not known yet. From then on its members are fixed too.
    pub(super) fn is_fixed(&self) -> bool {
        let beacon = self.shared.beacon_round.as_ref();
        beacon.is_some_and(|beacon| beacon.round.is_fixed())
    }

    /// Whether the next epoch's slots can be dealt.
    pub(super) fn can_deal(&self) -> bool {
        let beacon = self.shared.beacon_round.as_ref();
        beacon.is_none_or(|beacon| beacon.round.value().is_some())
    }

    /// The beacon of the next epoch, here or in a cluster that splits off: from the round's value, or without a round
    /// from the beacon of this epoch.
    pub(super) fn next_beacon(&self, cluster: u64) -> Hash {
        let beacon = self.shared.beacon_round.as_ref();
        let value = beacon.and_then(|beacon| beacon.round.value());
        Domain::Beacon.hash(&[
            &value.unwrap_or(self.shared.beacon).0,
            &cluster.to_le_bytes(),
            &self.shared.epoch.saturating_add(1).to_le_bytes(),
        ])
    }
}

impl BeaconRound {
    /// Whether a dealing of this peer would still count.
    pub fn awaits_dealing(&self, peer: PeerId) -> bool {
        let place = self.place(peer);
        place.is_some_and(|place| self.round.awaits_dealing(place))
    }

    /// Whether a share of this peer counts, or will.
    pub fn awaits_share(&self, peer: PeerId) -> bool {
        let place = self.place(peer);
        place.is_some_and(|place| self.round.awaits_share(place))
    }

    fn place(&self, peer: PeerId) -> Option<Member> {
        let place = self.members.iter().position(|member| *member == peer)?;
        Member::try_from(place).ok()
    }
}
