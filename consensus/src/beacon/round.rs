//! One round of the beacon: members' contributions in the order of the log.

use super::{
    dealing::{Dealing, Share},
    group::{Point, Transcript, weights},
    key::{Key, SecretKey},
};
use crate::{
    hash::Hash,
    member::{MAX_MEMBERS, Member, MemberSet},
    wire::{self, Malformed},
};
use curve25519_dalek::{ristretto::RistrettoPoint, traits::VartimeMultiscalarMul};
use serde::{Deserialize, Serialize};

/// The longest contribution: a dealing to 64 members.
pub const MAX_CONTRIBUTION_BYTES: usize = MAX_MEMBERS * 2 * 33 + 64;

/// An entry in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Contribution {
    /// A shared secret.
    Dealing(Dealing),
    /// A share of the sum of all dealings.
    Share(Share),
}

impl Contribution {
    /// Its bytes in the log.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(self)
    }

    /// Decodes it. Every point and number in it is valid then.
    ///
    /// # Errors
    /// If the bytes are no contribution, or too many.
    pub fn decode(bytes: &[u8]) -> Result<Contribution, Malformed> {
        if bytes.len() > MAX_CONTRIBUTION_BYTES {
            return Err(Malformed);
        }
        wire::decode(bytes)
    }
}

/// Too few or too many members for a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a beacon needs 1 to 64 members, fewer than half of them faulty")]
pub struct Impossible;

/// Why a contribution does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// There is no such member.
    #[error("its sender is not a member of this round")]
    NotAMember,
    /// The dealings are fixed, or the value is known.
    #[error("it comes too late")]
    TooLate,
    /// The dealings are not fixed.
    #[error("it comes too early: the dealings are not fixed yet")]
    TooEarly,
    /// This member has contributed that already.
    #[error("its sender has contributed that already")]
    Again,
    /// It proves nothing.
    #[error("its proof is invalid")]
    Unproved,
}

/// One beacon, the same at every member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    id: Hash,
    keys: Vec<Key>,
    faults: usize,
    dealers: MemberSet,
    /// Members whose contribution was invalid. They are ignored, or each could have the others check proofs without
    /// end.
    refused: MemberSet,
    /// The sum of the shares dealt to each member, encrypted.
    encrypted: Vec<Point>,
    /// The shares of the sum so far.
    shares: Vec<(Member, Point)>,
    value: Option<Hash>,
}

impl Round {
    /// The round of this name among members with these keys, of whom `faults` may be Byzantine. The name must be
    /// unique: network, cluster, epoch, purpose.
    ///
    /// # Errors
    /// If there are too few or too many members.
    pub fn new(name: Hash, keys: Vec<Key>, faults: usize) -> Result<Round, Impossible> {
        if keys.len() > MAX_MEMBERS || keys.len() <= 2 * faults {
            return Err(Impossible);
        }
        let id = Transcript::new(b"round")
            .with(&name.0)
            .with_number(faults as u64)
            .with_points(keys.iter().map(|key| &key.0))
            .hash();
        Ok(Round {
            id,
            keys,
            faults,
            dealers: MemberSet::EMPTY,
            refused: MemberSet::EMPTY,
            encrypted: Vec::new(),
            shares: Vec::new(),
            value: None,
        })
    }

    /// The id that proofs name this round by.
    #[cfg(test)]
    pub(super) fn id(&self) -> Hash {
        self.id
    }

    /// The contribution that a member has to log now, if any. It stays the same until the round accepts another one.
    pub fn contribution(&self, me: Member, secret: &SecretKey) -> Option<Contribution> {
        let key = *self.keys.get(usize::from(me))?;
        if self.value.is_some() || key != secret.key() {
            return None;
        }
        if self.is_fixed() {
            let encrypted = *self.encrypted.get(usize::from(me))?;
            return self
                .awaits_share(me)
                .then(|| Contribution::Share(Share::new(self.id, encrypted, secret)));
        }
        (!self.dealers.contains(me)).then(|| {
            let dealing = Dealing::new(self.id, &self.keys, self.faults, me, secret);
            Contribution::Dealing(dealing)
        })
    }

    /// A member's turn. Those with a rank up to `f` deal at once, the others if that takes too long, so that clusters
    /// do not deal more than they need. Likewise for shares.
    pub fn rank(&self, member: Member) -> usize {
        let first = u64::from_le_bytes(self.id.0[..8].try_into().unwrap_or_default());
        let count = self.keys.len() as u64;
        ((u64::from(member) + count - first % count) % count) as usize
    }

    /// Whether a dealing of this member would still count.
    pub fn awaits_dealing(&self, from: Member) -> bool {
        !self.is_fixed() && !self.dealers.contains(from)
    }

    /// Whether a share of this member counts, or will once the dealings are fixed.
    pub fn awaits_share(&self, from: Member) -> bool {
        let shown = self.shares.iter().any(|(member, _)| *member == from);
        self.value.is_none() && !shown
    }

    /// Applies the next contribution of the log. The caller has checked that `from` signed it.
    ///
    /// # Errors
    /// If it does not count. Then nothing changes, except that a member with an invalid proof is ignored from now on.
    pub fn take(&mut self, from: Member, contribution: &Contribution) -> Result<(), Refused> {
        let Some(key) = self.keys.get(usize::from(from)).copied() else {
            return Err(Refused::NotAMember);
        };
        if self.refused.contains(from) {
            return Err(Refused::Again);
        }
        let taken = match contribution {
            Contribution::Dealing(dealing) => self.take_dealing(from, dealing),
            Contribution::Share(share) => self.take_share(from, key, share),
        };
        if taken == Err(Refused::Unproved) {
            self.refused.insert(from);
        }
        taken
    }

    /// **Dealing cutoff**: the first `f + 1` valid dealings count.
    fn take_dealing(&mut self, from: Member, dealing: &Dealing) -> Result<(), Refused> {
        if self.is_fixed() {
            return Err(Refused::TooLate);
        }
        if self.dealers.contains(from) {
            return Err(Refused::Again);
        }
        if !dealing.verify(self.id, &self.keys, self.faults, from) {
            return Err(Refused::Unproved);
        }
        self.dealers.insert(from);
        if self.encrypted.is_empty() {
            self.encrypted.clone_from(&dealing.shares);
        } else {
            for (sum, share) in self.encrypted.iter_mut().zip(&dealing.shares) {
                sum.0 += share.0;
            }
        }
        Ok(())
    }

    /// **Share reveal** and **beacon reconstruction**: the first `f + 1` valid shares give the value. Any others give
    /// the same.
    fn take_share(&mut self, from: Member, key: Key, share: &Share) -> Result<(), Refused> {
        if !self.is_fixed() {
            return Err(Refused::TooEarly);
        }
        if self.value.is_some() {
            return Err(Refused::TooLate);
        }
        if !self.awaits_share(from) {
            return Err(Refused::Again);
        }
        let encrypted = self.encrypted.get(usize::from(from)).copied();
        if !encrypted.is_some_and(|encrypted| share.verify(self.id, encrypted, key)) {
            return Err(Refused::Unproved);
        }
        self.shares.push((from, share.point));
        if self.shares.len() > self.faults {
            let places: Vec<usize> = (self.shares.iter())
                .map(|(member, _)| usize::from(*member))
                .collect();
            let points = self.shares.iter().map(|(_, point)| point.0);
            let secret = RistrettoPoint::vartime_multiscalar_mul(weights(&places), points);
            let value = Transcript::new(b"value")
                .with(&self.id.0)
                .with_points([&Point(secret)]);
            self.value = Some(value.hash());
        }
        Ok(())
    }

    /// Whether the dealings are fixed.
    pub fn is_fixed(&self) -> bool {
        self.dealers.len() > self.faults
    }

    /// Members whose dealings count.
    pub fn dealers(&self) -> MemberSet {
        self.dealers
    }

    /// The beacon's value, once `f + 1` shares are in the log.
    pub fn value(&self) -> Option<Hash> {
        self.value
    }
}
