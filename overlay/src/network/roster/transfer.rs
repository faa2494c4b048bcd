//! A roster on the wire. Most members stay from one term to the next, so it travels as the difference from the roster
//! before, if the receiver has that.
use super::{Head, Member, Roster, Term};
use crate::base::{
    hash::Hash,
    wire::{MAX_FRAME_BYTES, Malformed},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// bincode counts each integer at its full width, so its limit is above that of the bytes.
const DECODED_BYTES: usize = 2 * MAX_FRAME_BYTES;

/// A roster as its difference from another one, or from none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    term: Term,
    head: Head,
    seed: Hash,
    /// A bit for each member of the other roster: whether it stays unchanged. Empty for a whole roster.
    kept: Vec<u8>,
    added: Vec<Member>,
}

impl Transfer {
    /// The difference of a roster from `base`.
    pub fn of(roster: &Roster, base: Option<&Roster>) -> Transfer {
        let stays = |member: &Member| roster.member(member.id) == Some(member);
        let bits = |eight: &[Member]| {
            let bits = (0..).zip(eight);
            bits.fold(0u8, |all, (bit, member)| {
                all | u8::from(stays(member)) << bit
            })
        };
        let is_new =
            |member: &&Member| base.and_then(|base| base.member(member.id)) != Some(*member);
        let before = base.map_or(&[][..], |base| &base.members);
        Transfer {
            term: roster.term,
            head: roster.head.clone(),
            seed: roster.seed,
            kept: before.chunks(8).map(bits).collect(),
            added: roster.members.iter().filter(is_new).cloned().collect(),
        }
    }

    /// Decodes the body of a [`Message::Roster`](crate::message::Message::Roster).
    ///
    /// # Errors
    /// If these are not the bytes of a transfer.
    pub fn decode(bytes: &[u8]) -> Result<Transfer, Malformed> {
        decode(bytes)
    }

    pub(crate) fn term(&self) -> Term {
        self.term
    }

    /// The roster, unchecked. Its hash is wrong if the difference is from another roster than `base`.
    pub fn apply(self, base: Option<&Roster>) -> Roster {
        let before = base.map_or(&[][..], |base| &base.members);
        let stays = |place: usize| {
            self.kept
                .get(place / 8)
                .is_some_and(|bits| bits >> (place % 8) & 1 == 1)
        };
        let kept = before.iter().enumerate().filter(|(place, _)| stays(*place));
        let mut members: Vec<Member> = kept.map(|(_, member)| member.clone()).collect();
        members.extend(self.added);
        members.sort_by_key(|member| member.id);
        Roster {
            term: self.term,
            head: self.head,
            members,
            seed: self.seed,
        }
    }
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Malformed> {
    if bytes.len() > MAX_FRAME_BYTES {
        return Err(Malformed);
    }
    let config = bincode::config::standard().with_limit::<DECODED_BYTES>();
    match bincode::serde::decode_from_slice(bytes, config) {
        Ok((value, used)) if used == bytes.len() => Ok(value),
        _ => Err(Malformed),
    }
}
