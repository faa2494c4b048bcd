//! Inputs and outputs of a peer's part in agreement.

use super::{
    card::Card,
    command::Nonce,
    entry::{Entry, Void},
};
use crate::{
    base::{identity::PeerId, time::Time, wire::Frame},
    io::Class,
    network::{
        admission::Credential,
        evidence::Evidence,
        lineage::{Lineage, ProtocolVersion},
    },
};
use bytes::Bytes;
use hamlet_consensus::{
    Model, Settings,
    beacon::SecretKey,
    check::Check,
    epoch::Height,
    io::Refusal as CommandRefusal,
    reconfiguration::{Stored, Tag, Write},
    replica::StartError,
};
use std::{collections::BTreeMap, sync::Arc};

/// Values that only the driver knows.
#[derive(Clone)]
pub struct Start {
    /// The peer's secret for beacons.
    pub beacon: SecretKey,
    /// The driver's choices.
    pub settings: Settings,
    /// The records that earlier [`Step`]s had stored.
    pub stored: Stored,
    /// The clusters that this peer has left, and the newest epoch of each that it may have taken part in.
    pub left: BTreeMap<u64, u64>,
    /// The wall clock at the driver's [`Time::ZERO`], in milliseconds since 1970.
    pub unix_ms: u64,
    /// The card and credential that the peer shows when it asks for a walk. Without them, it never asks.
    pub papers: Option<Papers>,
    /// A random number, drawn when the driver finds that the store was lost. Keep it until the first [`Write::Open`]
    /// after that; if none is kept, use that of the last loss.
    pub nonce: Nonce,
    /// Whether the peer ever lost its store, and with it the field `left`. If so, it takes part in any cluster only from
    /// epochs that began after it reported the loss there.
    pub forgetful: bool,
    /// The newest protocol version that members of this program execute: [`NEWEST_PROTOCOL`](crate::network::lineage::NEWEST_PROTOCOL).
    pub executes: ProtocolVersion,
}

/// Card and credential, which a peer shows when it asks for a walk.
#[derive(Clone, Debug)]
pub struct Papers {
    /// Where it can be reached.
    pub card: Card,
    /// Its proof that the network admits it.
    pub credential: Credential,
    /// Whether it only wants to watch, and no place.
    pub watches: bool,
}

/// A task for the driver. Carry out steps in order; nothing else has to wait for them.
#[derive(Clone, Debug)]
pub enum Step {
    /// The next steps are about another cluster, in which this peer has or wants its place from now on. The store of
    /// the old cluster is no longer needed.
    Settle {
        /// The cluster, to be started with.
        cluster: u64,
        /// Its lineage, to be started with as well.
        lineage: Lineage,
        /// The new value of [`Start::left`].
        left: BTreeMap<u64, u64>,
    },
    /// The cluster has split, and this peer is in the new one. Its store stays valid, and so do the next steps.
    Part {
        /// The cluster, to be started with.
        cluster: u64,
        /// Its lineage, to be started with as well.
        lineage: Lineage,
        /// The new value of [`Start::left`].
        left: BTreeMap<u64, u64>,
    },
    /// Change what is stored of agreement. After a [`Write::Open`] the peer's store no longer counts as lost.
    Write(Write),
    /// Store this evidence, outside of the epochs' stores.
    Keep(Arc<Evidence>),
    /// Send a frame to those of these peers that are connected.
    Send {
        /// The receivers.
        to: Vec<PeerId>,
        /// The frame.
        frame: Frame,
        /// How urgent it is: frames with which members catch up give way to streams.
        class: Class,
    },
    /// Check these signatures, on any thread, and hand back [`Input::Checked`](crate::io::Input::Checked) with the same
    /// name.
    Check(Option<Tag>, Check),
    /// A term begins: in one transaction, store its roster and forget all clusters, those that were left included. Start
    /// again with the network [in this term](crate::network::genesis::Network::in_term).
    Term {
        /// The [encoded](crate::network::roster::Roster::encode) roster.
        roster: Bytes,
        /// Whether the peer's store counts as lost, as after [`Step::Settle`]. If not, it does not any more.
        lost: bool,
    },
}

/// News of the cluster and of this peer's part in it.
#[derive(Clone, Debug, PartialEq)]
pub enum Agreed {
    /// The cluster's log has this new entry. After a restart, entries since the last snapshot are reported again.
    Entry(Entry),
    /// The command with this id had no effect.
    Void(crate::base::hash::Hash, Void),
    /// The state was restored from a certified snapshot of this height.
    Restored(Height),
    /// A command that this member submitted was rejected, or expired before it was decided.
    Rejected(CommandRefusal),
    /// This peer takes part in the epoch of this number from now on.
    Began(u64),
    /// This peer lost its membership with the epoch of this number.
    PutOut(u64),
    /// A walk of this peer ended in the cluster of this number, and the peer moves there.
    Moved(u64),
    /// This peer is a member of an epoch, but cannot begin it.
    Failed(u64, StartError),
    /// Two signatures of a member contradict each other.
    Proved(PeerId),
    /// Under synchrony: more members than may be faulty did not answer within the bound on delays. While that lasts,
    /// decisions may not hold (*When Δ does not hold* in `docs/protocol.md`).
    Asynchrony {
        /// The view of agreement in which it was noticed.
        view: u64,
        /// The members that did not answer.
        absent: Vec<PeerId>,
    },
    /// More members are faulty than the fault model allows: the cluster's log is no longer reliable.
    Forked,
    /// The cluster's new protocol version is newer than this program can execute: the peer takes no part any more.
    Outdated(ProtocolVersion),
}

/// The status of a cluster's agreement, as one peer sees it.
#[derive(Clone, Debug)]
pub struct AgreementStatus {
    /// The cluster's number.
    pub cluster: u64,
    /// The number of the newest epoch that is known.
    pub epoch: u64,
    /// The last height of the log that this member has executed.
    pub height: Height,
    /// The view that this member is in.
    pub view: u64,
    /// The leader of that view.
    pub leader: PeerId,
    /// How many members may be faulty.
    pub faults: usize,
    /// How many votes make a decision.
    pub quorum: usize,
    /// The fault model.
    pub model: Model,
    /// When this member last found that more members than may be faulty did not answer within the bound on delays.
    pub asynchrony: Option<Time>,
    /// The members, and when this one last heard of each.
    pub members: Vec<(PeerId, Option<Time>)>,
    /// This peer's part in that epoch.
    pub part: Part,
}

/// A peer's part in the newest epoch that it knows of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// It is a member.
    Member,
    /// It is a member, but still fetches the state with which the epoch begins.
    Joining,
    /// It lost its store, and takes part again from the next epoch on.
    Waiting,
    /// It is no member.
    Outside,
}
