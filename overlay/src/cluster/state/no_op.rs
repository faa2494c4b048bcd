//! Orders that would change nothing any more. Members forget these, so that nobody proposes a block for them.

use super::{ClusterState, Shared};
use crate::{
    base::identity::PeerId,
    cluster::order::{Order, Saying},
    network::lineage::Rules,
};
use hamlet_consensus::wire::decode_front;
use serde::Deserialize;

/// The first fields of an order. A dealing has points that take long to decode, and most are never looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum Front {
    Said {
        by: PeerId,
        epoch: u64,
        number: u64,
        saying: SayingFront,
    },
    Other,
}

/// The first fields of a [`Saying`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum SayingFront {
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
    Executes(Rules),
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
                saying,
            }) if saying != SayingFront::Key => {
                self.is_old(epoch, saying) || self.is_heard(by, number, saying)
            }
            // A member's first key is news, and its point need not be decoded to see that.
            Ok(Front::Said { by, .. }) if !self.shared.keys.contains_key(&by) => false,
            // Bytes that are no order never change anything.
            _ => Order::decode(command, self.rules()).is_none_or(|order| self.is_known(&order)),
        }
    }

    /// Whether a statement is from an epoch that no longer counts.
    fn is_old(&self, said: u64, saying: SayingFront) -> bool {
        use SayingFront::{Beacon, EndEpoch, Given, Lost};
        let one_epoch = matches!(saying, EndEpoch | Beacon(_) | Given | Lost);
        let last = said.saturating_add(u64::from(!one_epoch));
        last < self.shared.epoch
    }

    fn is_heard(&self, by: PeerId, number: u64, saying: SayingFront) -> bool {
        let round = self.shared.beacon_round.as_ref();
        let due = |contribution| {
            round.is_none_or(|round| match contribution {
                ContributionFront::Dealing => round.awaits_dealing(by),
                ContributionFront::Share => round.awaits_share(by),
            })
        };
        self.shared.statement_numbers.includes(by, number)
            || match saying {
                SayingFront::EndEpoch => self.has_said_epoch_end(by),
                SayingFront::Beacon(contribution) => !due(contribution),
                SayingFront::Topics => self.ledger().is_none(),
                SayingFront::Weak => self.is_weak(by),
                SayingFront::Executes(rules) => {
                    self.constants.numbers.rules == 0 || rules <= self.executable_by(by)
                }
                _ => false,
            }
    }

    fn is_known(&self, order: &Order) -> bool {
        let Shared {
            neighbours, walks, ..
        } = &self.shared;
        match order {
            Order::Neighbour(proof) => {
                let next = proof.transition.successors.first();
                let known = self.followed(proof.cluster);
                next.zip(known)
                    .is_some_and(|(next, known)| next.number <= known.config().number)
            }
            Order::Walks(batch) => {
                let mut from = neighbours.iter();
                let from = from.find(|neighbour| neighbour.cluster() == batch.from);
                from.is_some_and(|from| {
                    let is_named = from.config().number >= batch.epoch;
                    is_named && from.owed().epochs().all(|epoch| epoch != batch.epoch)
                })
            }
            Order::Ask(ask) => {
                let peer = ask.card.peer;
                let mut here = walks.here.iter();
                let is_here = here.any(|waiting| waiting.walk.card.peer == peer);
                is_here || self.has_asked(peer) && self.has_walks()
            }
            Order::Claim(claim) => self.shared.joining.contains_key(&claim.peer),
            Order::Location(claim) => !self.awaits_location(claim.peer) && !self.is_news(claim),
            Order::Said(said) => match &said.saying {
                Saying::Key(key) => self.shared.keys.get(&said.by) == Some(&key.shown()),
                _ => false,
            },
            Order::Evidence(_) => false,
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
        cluster::order::{Motion, Said},
        topic::TopicOrder,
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
        let note = Saying::Note {
            text: "a".into(),
            written_unix_ms: 1,
        };
        let turn = Saying::EndEpoch {
            heads: Vec::new(),
            unix_ms: 1,
        };
        let beacon = |what| Saying::Beacon(Box::new(what));
        let sayings = [
            (note, SayingFront::Note),
            (
                Saying::Wants(Motion::Remove(signer.id())),
                SayingFront::Wants,
            ),
            (turn, SayingFront::EndEpoch),
            (Saying::Key(key), SayingFront::Key),
            (
                beacon(dealing),
                SayingFront::Beacon(ContributionFront::Dealing),
            ),
            (beacon(share), SayingFront::Beacon(ContributionFront::Share)),
            (Saying::Leave, SayingFront::Leave),
            (Saying::Silent(vec![signer.id()]), SayingFront::Silent),
            (Saying::Given(vec![1]), SayingFront::Given),
            (Saying::Lost { nonce: [3; 16] }, SayingFront::Lost),
            (Saying::Weak, SayingFront::Weak),
            (
                Saying::Topics(Box::new(TopicOrder::Release(signer.id()))),
                SayingFront::Topics,
            ),
            (Saying::Executes(2), SayingFront::Executes(2)),
        ];
        for (saying, expected) in sayings {
            let said = Said::sign(network, &signer, 0, 5, 6, saying);
            let front = decode_front(&encode(&Order::Said(Box::new(said))));
            let expected = Front::Said {
                by: signer.id(),
                epoch: 5,
                number: 6,
                saying: expected,
            };
            assert_eq!(front, Ok(expected));
        }
    }
}
