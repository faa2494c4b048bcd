//! Commands that can no longer change the state. Members drop them, so that nobody proposes a block for them.

use super::{ClusterState, Shared};
use crate::{
    base::identity::PeerId,
    cluster::command::{ClusterCommand, LogEntry},
    network::lineage::ProtocolVersion,
};
use hamlet_consensus::wire::decode_front;
use serde::Deserialize;

/// The first fields of a command. A dealing has points that take long to decode, and most are never looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum Front {
    Said {
        by: PeerId,
        epoch: u64,
        number: u64,
        log_entry: LogEntryFront,
    },
    Other,
}

/// The first fields of a [`LogEntry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum LogEntryFront {
    Note,
    Wants,
    EndEpoch,
    Key,
    Beacon(ContributionFront),
    Leave,
    Silent,
    Given,
    Lost,
    Weak,
    Executes(ProtocolVersion),
    Topics,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum ContributionFront {
    Dealing,
    Share,
}

impl ClusterState {
    /// Whether a command would change nothing any more, as far as its first fields tell.
    pub(super) fn is_no_op(&self, command: &[u8]) -> bool {
        match decode_front(command) {
            Ok(Front::Said {
                by,
                epoch,
                number,
                log_entry,
            }) if log_entry != LogEntryFront::Key => {
                self.is_old(epoch, log_entry) || self.is_heard(by, number, log_entry)
            }
            // A member's first key is news, and its point need not be decoded to see that.
            Ok(Front::Said { by, .. }) if !self.shared.keys.contains_key(&by) => false,
            // Bytes that are not a valid command never change anything.
            _ => ClusterCommand::decode(command, self.rules())
                .is_none_or(|command| self.is_known(&command)),
        }
    }

    /// Whether a statement is from an epoch that no longer counts.
    fn is_old(&self, said: u64, log_entry: LogEntryFront) -> bool {
        use LogEntryFront::{Beacon, EndEpoch, Given, Lost};
        let one_epoch = matches!(log_entry, EndEpoch | Beacon(_) | Given | Lost);
        let last = said.saturating_add(u64::from(!one_epoch));
        last < self.shared.epoch
    }

    fn is_heard(&self, by: PeerId, number: u64, log_entry: LogEntryFront) -> bool {
        let round = self.shared.beacon_round.as_ref();
        let due = |contribution| {
            round.is_none_or(|round| match contribution {
                ContributionFront::Dealing => round.awaits_dealing(by),
                ContributionFront::Share => round.awaits_share(by),
            })
        };
        self.shared.statement_numbers.includes(by, number)
            || match log_entry {
                LogEntryFront::EndEpoch => self.has_said_epoch_end(by),
                LogEntryFront::Beacon(contribution) => !due(contribution),
                LogEntryFront::Topics => self.ledger().is_none(),
                LogEntryFront::Weak => self.is_weak(by),
                LogEntryFront::Executes(rules) => {
                    self.constants.numbers.rules == 0 || rules <= self.executable_by(by)
                }
                _ => false,
            }
    }

    fn is_known(&self, command: &ClusterCommand) -> bool {
        let Shared {
            neighbours, walks, ..
        } = &self.shared;
        match command {
            ClusterCommand::Neighbour(proof) => {
                let next = proof.transition.successors.first();
                let known = self.followed(proof.cluster);
                next.zip(known)
                    .is_some_and(|(next, known)| next.number <= known.config().number)
            }
            ClusterCommand::Walks(batch) => {
                let mut from = neighbours.iter();
                let from = from.find(|neighbour| neighbour.cluster() == batch.from);
                from.is_some_and(|from| {
                    let is_named = from.config().number >= batch.epoch;
                    is_named && from.owed().epochs().all(|epoch| epoch != batch.epoch)
                })
            }
            ClusterCommand::Ask(ask) => {
                let peer = ask.card.peer;
                let mut here = walks.here.iter();
                let is_here = here.any(|waiting| waiting.walk.card.peer == peer);
                is_here || self.has_asked(peer) && self.has_walks()
            }
            ClusterCommand::Claim(claim) => self.shared.joining.contains_key(&claim.peer),
            ClusterCommand::Location(claim) => {
                !self.awaits_location(claim.peer) && !self.is_news(claim)
            }
            ClusterCommand::Said(said) => match &said.entry {
                LogEntry::Key(key) => self.shared.keys.get(&said.by) == Some(&key.shown()),
                _ => false,
            },
            ClusterCommand::Evidence(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        base::{
            hash::Hash,
            identity::{Signer, SimulatedAuthority},
            wire::encode,
        },
        cluster::command::{Motion, Said},
        topic::TopicCommand,
    };
    use hamlet_consensus::beacon::{Contribution, Round, SecretKey};

    /// The front is decoded by the order of the variants alone.
    #[test]
    fn fronts_match_the_statements_of_members() {
        let network = Hash([1; 32]);
        let signer = SimulatedAuthority::new([9; 32]).signer(PeerId([2; 32]));
        let secret = SecretKey::derive(&[2; 32], network);
        let key = secret.register(network, signer.id());
        let round = Round::new(network, vec![secret.key()], 0);
        let mut round = round.expect("one member, none of them faulty");
        let dealing = round.contribution(0, &secret).expect("nobody has dealt");
        round.take(0, &dealing).expect("it is sound");
        let share = round.contribution(0, &secret).expect("nobody has shown");
        assert!(matches!(share, Contribution::Share(_)));
        let note = LogEntry::Note {
            text: "a".into(),
            written_unix_ms: 1,
        };
        let turn = LogEntry::EndEpoch {
            heads: Vec::new(),
            unix_ms: 1,
        };
        let beacon = |what| LogEntry::Beacon(Box::new(what));
        let log_entries = [
            (note, LogEntryFront::Note),
            (
                LogEntry::Wants(Motion::Remove(signer.id())),
                LogEntryFront::Wants,
            ),
            (turn, LogEntryFront::EndEpoch),
            (LogEntry::Key(key), LogEntryFront::Key),
            (
                beacon(dealing),
                LogEntryFront::Beacon(ContributionFront::Dealing),
            ),
            (
                beacon(share),
                LogEntryFront::Beacon(ContributionFront::Share),
            ),
            (LogEntry::Leave, LogEntryFront::Leave),
            (LogEntry::Silent(vec![signer.id()]), LogEntryFront::Silent),
            (LogEntry::Given(vec![1]), LogEntryFront::Given),
            (LogEntry::Lost { nonce: [3; 16] }, LogEntryFront::Lost),
            (LogEntry::Weak, LogEntryFront::Weak),
            (
                LogEntry::Topics(Box::new(TopicCommand::Release(signer.id()))),
                LogEntryFront::Topics,
            ),
            (LogEntry::Executes(2), LogEntryFront::Executes(2)),
        ];
        for (log_entry, expected) in log_entries {
            let said = Said::sign(network, &signer, 0, 5, 6, log_entry);
            let front = decode_front(&encode(&ClusterCommand::Said(Box::new(said))));
            let expected = Front::Said {
                by: signer.id(),
                epoch: 5,
                number: 6,
                log_entry: expected,
            };
            assert_eq!(front, Ok(expected));
        }
    }
}
