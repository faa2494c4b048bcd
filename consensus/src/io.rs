//! Inputs and outputs of a replica. It does no other IO.

use crate::{
    allowance::Allowance,
    certificate::Certificate,
    check::{Check, Verdict},
    command::{Command, CommandId},
    epoch::{Height, View},
    evidence::Evidence,
    identity::PeerId,
    member::{Member, MemberSet},
    message::{MAX_PIECES, Message, PIECE_BYTES},
    outcome::{Outcome, OutcomeProof},
    time::Time,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};

/// Settings that each driver chooses for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// How long a message between members usually takes at most. Time-outs begin with three times this.
    pub delay: Duration,
    /// The longest time-out of a view.
    pub timeout_max: Duration,
    /// The time between two beats.
    pub beat: Duration,
    /// How long a leader waits after a block before it proposes commands, so that more of them share the next block's
    /// votes; and a quarter of that after the first command came. If more members sent commands than may be faulty, it
    /// waits a quarter as long.
    #[serde(rename = "pace")]
    pub block_interval: Duration,
    /// How many bytes of new commands a replica accepts from each other member. Commands beyond that arrive in a block, or
    /// are sent again later.
    pub intake: Allowance,
    /// How many bytes it sends to each peer that is behind.
    pub aid: Allowance,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            delay: Duration::from_millis(150),
            timeout_max: Duration::from_secs(20),
            beat: Duration::from_secs(1),
            block_interval: Duration::ZERO,
            intake: Allowance {
                at_once: 32 << 10,
                per_second: 16 << 10,
            },
            // The size of the largest snapshot.
            aid: Allowance {
                at_once: (MAX_PIECES * PIECE_BYTES) as u32,
                per_second: 128 << 10,
            },
        }
    }
}

/// Something that happened to a replica.
#[derive(Clone, Debug)]
pub enum Input {
    /// The wake-up that the replica asked for has come.
    Wake,
    /// A message arrived from another member. The transport has authenticated the sender.
    Message {
        /// The sender.
        from: Member,
        /// The message, from [`Message::decode`].
        message: Arc<Message>,
    },
    /// A [`Check`] was carried out.
    Checked(Verdict),
    /// Commands that this member itself submits.
    Submit(Vec<Bytes>),
    /// This member's own commands that the epoch before did not execute.
    Carry(Vec<Command>),
    /// A peer outside submits a command, and wants a certificate of its outcome.
    Client {
        /// The peer, as the transport has checked.
        client: PeerId,
        /// The command.
        command: Command,
    },
}

/// An action for the driver, which must carry out outputs in order.
#[derive(Clone, Debug)]
pub enum Output {
    /// Append this record. [`storage`](crate::storage) says what a crash may do to it.
    Record(Vec<u8>),
    /// Wait until all records survive a crash. If that fails, stop driving the replica.
    Sync,
    /// Replace all records by these, completely or not at all, and sync.
    Rewrite(Vec<Vec<u8>>),
    /// Send a message to each of these members.
    Send {
        /// The receivers.
        to: MemberSet,
        /// The message.
        message: Arc<Message>,
    },
    /// Check these signatures, on any thread, and return [`Input::Checked`].
    Check(Check),
    /// Give [`Input::Wake`] at this time. Replaces the last wake-up asked for.
    WakeAt(Time),
    /// A command was executed. These come in the order of the log, and again after a restart, from the last
    /// [`Output::Restored`] on.
    Executed(Outcome),
    /// The state was replaced by a certified snapshot of this height; the commands up to it were not executed here.
    Restored(Height),
    /// A command that this member submitted was refused, or expired before it was executed.
    Rejected {
        /// The command.
        command: CommandId,
        /// The reason.
        why: Refusal,
    },
    /// Answer a client.
    Reply {
        /// The client.
        client: PeerId,
        /// The answer.
        reply: Reply,
    },
    /// Proof that a member is Byzantine.
    Evidence(Box<Evidence>),
    /// Under synchrony: more members than may be faulty did not answer within the bound on delays. Either the bound is
    /// too short for this network, or somebody holds messages up, or too many members are faulty. Meanwhile agreement
    /// is only as safe as [`synchrony`](crate::replica::synchrony) says (*When Δ does not hold*).
    Asynchrony {
        /// The view in which it showed.
        view: View,
        /// The members that did not answer.
        absent: MemberSet,
    },
    /// This certificate commits another block than the one that this member executed. More members are faulty than the
    /// fault model allows, or members run different programs. Do not rely on this cluster any more.
    Forked(Box<Certificate>),
}

/// An answer to a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command was executed; here is the proof.
    Outcome(Box<OutcomeProof>),
    /// The command was refused.
    Refused {
        /// The command.
        command: CommandId,
        /// The reason.
        why: Refusal,
        /// The height of this member, from which a client sets the expiry of its next command.
        height: Height,
    },
}

/// Why a command was refused.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    thiserror::Error,
)]
pub enum Refusal {
    /// Longer than a command may be.
    #[error("a command has at most 16 KiB")]
    TooLong,
    /// Its height has passed: it will not be executed, if it was not before.
    #[error("the command has expired; submit it with a later expiry")]
    Expired,
    /// It expires too far ahead.
    #[error("a command may expire at most 256 heights ahead")]
    TooFarAhead,
    /// It was executed, but this member cannot prove its outcome.
    #[error("the command was executed, but this member cannot prove its outcome; ask another")]
    Unproved,
    /// The epoch is over.
    #[error("the epoch is over; submit the command in the next")]
    EpochOver,
    /// It would change nothing any more.
    #[error("the command would have no effect any more")]
    Moot,
    /// Too many commands wait already.
    #[error("too many commands wait; submit it later or to another member")]
    Full,
}
