//! The state that the parts of a replica share during one step, and the step's outputs.

use crate::{
    batch::{MAX_RECORD_BYTES, SMALL_RECORD_BYTES},
    message::Message,
    store::Store,
    topic_log::TopicLog,
};
use bytes::Bytes;
use hamlet_overlay::{
    base::{
        identity::{PeerId, Signer, Verifier},
        time::Time,
        wire::encode,
    },
    topic::{Offsets, Refusal, Report, Standing, TopicCommand},
};
use std::collections::BTreeMap;

/// The most bytes of records in a change, and in a write.
pub const MAX_WRITE_BYTES: usize = 8 << 20;

/// Something for the driver to do, once the store is on the disk.
#[derive(Clone, Debug)]
pub enum Output {
    /// Send this over the channel of topics.
    Send(Vec<PeerId>, Bytes),
    /// Have the peer say this to its cluster.
    Say(TopicCommand),
    /// The answer to the change of this number: the offsets of its appends.
    Done(u64, Result<Vec<Offsets>, WriteError>),
    /// These records of the topic with this name are damaged on the disk, and will be fetched again.
    Damaged(String, Offsets),
}

/// Why a change is not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The cluster refused it.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// A record has so many bytes.
    #[error("a record has {} bytes, {}", .0, record_limit(*.0))]
    Record(usize),
    /// It does not fit a write.
    #[error("one change holds at most 8 MiB of records, in a few dozen appends; split it")]
    TooLarge,
    /// It was not ordered, and will not be.
    #[error(
        "nothing was written: this peer is not a member, or too few members are up (see `hamlet cluster show`)"
    )]
    NoQuorum,
    /// It may still count.
    #[error(
        "the cluster has not decided, and may still do so: too few members may be up (see `hamlet cluster show`)"
    )]
    Undecided,
}

/// Why a record of this size is refused.
fn record_limit(bytes: usize) -> String {
    match bytes > MAX_RECORD_BYTES {
        true => format!("and may have {MAX_RECORD_BYTES} with key and headers; split it"),
        false => format!(
            "and may have {SMALL_RECORD_BYTES} until all members are up with a Hamlet that knows protocol version 3; upgrade them"
        ),
    }
}

pub(super) struct Context<'a> {
    pub now: Time,
    pub me: PeerId,
    /// What this member can say of itself now.
    pub report: Report,
    pub signer: &'a dyn Signer,
    pub verifier: &'a dyn Verifier,
    pub standing: &'a Standing,
    pub store: &'a mut dyn Store,
    pub topic_logs: &'a mut BTreeMap<u64, TopicLog>,
    pub outputs: &'a mut Vec<Output>,
}

impl Context<'_> {
    pub fn send(&mut self, to: impl IntoIterator<Item = PeerId>, message: &Message) {
        let to: Vec<PeerId> = to.into_iter().filter(|peer| *peer != self.me).collect();
        if !to.is_empty() {
            self.outputs.push(Output::Send(to, encode(message).into()));
        }
    }

    /// The members that have not signed.
    pub fn others<T>(&self, signed: &BTreeMap<PeerId, T>) -> Vec<PeerId> {
        let members = self.standing.replicas.members.iter().copied();
        members
            .filter(|member| !signed.contains_key(member))
            .collect()
    }
}
