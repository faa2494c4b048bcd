//! A breakdown of control traffic: bytes by kind of message, and by kind of command.

use hamlet_consensus::{
    self as agreement, beacon::Contribution, command::Command, reconfiguration::Transfer,
    vote::Vote,
};
use hamlet_overlay::{
    base::wire::Frame,
    cluster::command::{ClusterCommand, LogEntry},
    io::Class,
    message::Message,
    network::view::StreamNumber,
};
use std::collections::BTreeMap;

/// A kind of control traffic.
pub type Kind = &'static str;

/// A connection that is made.
pub const HANDSHAKE: Kind = "handshake";
/// Headers, acknowledgements and retransmissions, in a world with packets.
pub(crate) const TRANSPORT: Kind = "transport";

/// The class that a frame counts as: data with which members catch up in agreement is no part of a stream.
pub(crate) fn account_of(class: Class, stream: Option<StreamNumber>) -> Class {
    match (class, stream) {
        (Class::Backlog, None) => Class::Control,
        _ => class,
    }
}

/// Bytes by kind, and how many votes there were.
#[derive(Clone, Debug, Default)]
pub struct Control {
    /// The bytes of each kind.
    pub by_kind: BTreeMap<Kind, u64>,
    /// How many votes were sent, each counted once however many got it; those that were sent again, again.
    pub votes: u64,
}

impl Control {
    /// Counts bytes of a kind.
    pub fn count(&mut self, kind: Kind, bytes: u64) {
        *self.by_kind.entry(kind).or_default() += bytes;
    }

    /// Counts a frame that takes this many bytes on the wire, for each of its receivers.
    pub fn sent(&mut self, frame: &Frame, bytes: u64, receivers: u64) {
        let mut rest = bytes;
        let kind = kind(frame, &mut |kind, bytes| {
            rest -= bytes;
            self.count(kind, bytes * receivers);
        });
        self.count(kind, rest * receivers);
        self.votes += u64::from(matches!(kind, "vote" | "seal"));
    }

    /// Adds what others counted.
    pub fn add(&mut self, other: &Control) {
        for (kind, bytes) in &other.by_kind {
            self.count(kind, *bytes);
        }
        self.votes += other.votes;
    }
}

/// The kind of a frame, but for the commands in it, which are told apart.
fn kind(frame: &Frame, of_commands: &mut dyn FnMut(Kind, u64)) -> Kind {
    let Ok((message, body)) = Message::decode(frame) else {
        return "malformed";
    };
    match message {
        Message::Agreement { .. } => match agreement::Message::decode(&body) {
            Ok(message) => of_agreement(&message, of_commands),
            Err(_) => "malformed",
        },
        Message::Transfer => match Transfer::decode(&body) {
            Ok(Transfer::Transitions(_) | Transfer::Leap(..)) => "handover",
            Ok(Transfer::Follow(_)) => "follow",
            Ok(Transfer::Established(..)) => "established",
            Ok(_) => "state",
            Err(_) => "malformed",
        },
        Message::SubmitForMe | Message::Visit { .. } => "petition",
        Message::EpochAnnounce { .. } | Message::EpochRequest { .. } => "herald",
        Message::EpochProof => "progress",
        Message::Walks { .. } | Message::Batch => "batch",
        Message::Offer { .. } => "offer",
        Message::Lineage => "lineage",
        Message::Learning => "learning",
        Message::Channel(_) => "channel",
        Message::Addresses => "addresses",
        Message::Hello { .. }
        | Message::FindPeers { .. }
        | Message::Referral
        | Message::Relayed(_)
        | Message::Ping(_)
        | Message::Pong { .. }
        | Message::Padding => "mesh",
        Message::Evidence(_) | Message::Proofs(_) | Message::Prove(_) => "evidence",
        Message::RollCall(_) | Message::Answers { .. } => "roll_call",
        Message::Term(_) | Message::RosterRequest { .. } | Message::Roster => "roster",
        Message::Location { .. } => "tenure",
        Message::Shard { .. }
        | Message::Digest { .. }
        | Message::Subscribe(_)
        | Message::ShardOffer(_)
        | Message::Notices(_)
        | Message::WantReceiverReport(_)
        | Message::WantHead { .. }
        | Message::Pause { .. }
        | Message::End { .. }
        | Message::Receipt { .. }
        | Message::WantAny { .. }
        | Message::Roots { .. }
        | Message::RootReport { .. }
        | Message::Shortage { .. }
        | Message::ReceiverReport { .. } => "push",
    }
}

fn of_agreement(message: &agreement::Message, of_commands: &mut dyn FnMut(Kind, u64)) -> Kind {
    use agreement::Message as Said;
    match message {
        Said::Proposal(proposal) => {
            for command in &proposal.block.commands {
                let (_, submitted) = of_command(command);
                of_commands(submitted, command.payload.len() as u64);
            }
            "proposal"
        }
        Said::Commands(commands) => {
            for command in commands {
                let (spread, _) = of_command(command);
                of_commands(spread, command.payload.len() as u64);
            }
            "commands"
        }
        Said::Vote(signed) => match signed.vote {
            Vote::Seal(_) => "seal",
            _ => "vote",
        },
        Said::Certificates(_) => "certificate",
        Said::Status(_) => "status",
        Said::RequestSeal(_) => "seal",
        Said::Greeting | Said::Welcome(_) => "greeting",
        Said::Evidence(_) => "evidence",
        Said::Fetch(_)
        | Said::Block(_)
        | Said::Tail(_)
        | Said::Snapshot(_)
        | Said::FetchPiece { .. }
        | Said::Piece { .. } => "catch_up",
    }
}

/// The two kinds of a command: where members tell each other of it, and where it stands in a block.
fn of_command(command: &Command) -> (Kind, Kind) {
    let Ok(command) = hamlet_consensus::wire::decode(&command.payload) else {
        return ("command_malformed", "block_malformed");
    };
    let said = match command {
        ClusterCommand::Said(said) => said.entry,
        ClusterCommand::Neighbour(_) => return ("command_neighbour", "block_neighbour"),
        ClusterCommand::Ask(_) => return ("command_ask", "block_ask"),
        ClusterCommand::Walks(_) => return ("command_walks", "block_walks"),
        ClusterCommand::Claim(_) => return ("command_claim", "block_claim"),
        ClusterCommand::Evidence(_) => return ("command_evidence", "block_evidence"),
        ClusterCommand::Location(_) => return ("command_tenure", "block_tenure"),
    };
    match said {
        LogEntry::EndEpoch { .. } => ("command_turn", "block_turn"),
        LogEntry::Beacon(what) => match *what {
            Contribution::Dealing(_) => ("command_dealing", "block_dealing"),
            Contribution::Share(_) => ("command_share", "block_share"),
        },
        LogEntry::Key(_) => ("command_key", "block_key"),
        LogEntry::Silent(_) => ("command_silent", "block_silent"),
        LogEntry::Given(_) => ("command_given", "block_given"),
        LogEntry::Note { .. }
        | LogEntry::Wants(_)
        | LogEntry::Leave
        | LogEntry::Lost { .. }
        | LogEntry::Weak
        | LogEntry::Topics(_)
        | LogEntry::Executes(_) => ("command_other", "block_other"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use hamlet_consensus::reconfiguration::Tag;

    #[test]
    fn commands_are_told_apart_from_what_carries_them() {
        let command = Command {
            expires: 9,
            payload: Bytes::from_static(b"no order"),
        };
        let message = agreement::Message::Commands(vec![command; 3]);
        let head = Message::Agreement {
            epoch: Tag::default(),
        };
        let frame = head.frame_with(message.encode().into());
        let bytes = frame.len() as u64 + 4;
        let mut control = Control::default();
        control.sent(&frame, bytes, 5);
        control.count(HANDSHAKE, 7);
        let expected = [
            ("command_malformed", 3 * 8 * 5),
            ("commands", (bytes - 3 * 8) * 5),
            (HANDSHAKE, 7),
        ];
        assert_eq!(control.by_kind, BTreeMap::from(expected));
        let mut twice = control.clone();
        twice.add(&control);
        assert_eq!(twice.by_kind[HANDSHAKE], 14);
    }
}
