//! The results of handled inputs: steps for a member's links and disk, and news of the cluster.

use super::{Agreed, Agreement, Step, entry::Answer};
use crate::{base::identity::PeerId, io::Class, message::Message, network::evidence::Votes};
use bytes::Bytes;
use hamlet_consensus::{
    self as consensus,
    reconfiguration::{Output, Parcel, Transfer},
};

/// A result of a handled input.
pub(crate) enum Outcome {
    Step(Step),
    Event(Agreed),
    /// Two votes of a member contradict each other.
    Evidence(Box<Votes>),
    /// A message for those of these peers that are linked.
    Tell(Vec<PeerId>, Message, Bytes),
    /// A message for the links in neighbouring clusters, and for visitors.
    Announce(Message),
}

impl Agreement {
    /// Sends a message to these peers.
    pub(super) fn tell(&mut self, to: Vec<PeerId>, message: Message, body: Bytes) {
        self.outbox.push_back(Outcome::Tell(to, message, body));
    }

    /// Sends these peers what rests on decisions of the log. A cluster of one member decides with its own vote alone, so
    /// that vote has to be on its disk before anybody hears what came of it.
    pub(super) fn tell_decided(&mut self, to: Vec<PeerId>, message: &Message, body: Bytes) {
        self.decided.push_back(Step::Send {
            to,
            frame: message.frame_with(body),
            class: Class::Control,
        });
    }

    /// The results of all inputs, in order.
    pub fn poll(&mut self) -> Option<Outcome> {
        if let Some(told) = self.outbox.pop_front() {
            return Some(told);
        }
        loop {
            let Some(output) = self.epochs.poll() else {
                return self.decided.pop_front().map(Outcome::Step);
            };
            let outcome = match output {
                Output::Write(write) => Outcome::Step(Step::Write(write)),
                Output::Check(name, check) => Outcome::Step(Step::Check(name, check)),
                Output::Send(to, parcel) => {
                    let is_for_outsiders = self.are_outsiders(&to);
                    Outcome::Step(send(to, &parcel, is_for_outsiders))
                }
                Output::WakeAt(time) => {
                    self.wake_at = time;
                    continue;
                }
                Output::Executed(_, outcome) => match self.executed(&outcome.answer) {
                    Some(agreed) => Outcome::Event(agreed),
                    None => continue,
                },
                Output::Restored(_, height) => {
                    self.log_went_on();
                    Outcome::Event(Agreed::Restored(height))
                }
                Output::Rejected { why, .. } => Outcome::Event(Agreed::Rejected(why)),
                Output::Began(epoch) => {
                    self.begin_epoch();
                    Outcome::Event(Agreed::Began(epoch.number()))
                }
                Output::PutOut(epoch) => {
                    self.changed = true;
                    Outcome::Event(Agreed::PutOut(epoch.number()))
                }
                Output::Failed(epoch, error) => {
                    Outcome::Event(Agreed::Failed(epoch.number(), error))
                }
                Output::Evidence(epoch, evidence) => {
                    let credential = self
                        .state()
                        .map(|state| state.credential_of(evidence.culprit));
                    Outcome::Evidence(Box::new(Votes {
                        epoch: epoch.id(),
                        votes: *evidence,
                        credential: credential.unwrap_or_default(),
                    }))
                }
                Output::Asynchrony {
                    epoch,
                    view,
                    absent,
                } => {
                    self.asynchrony = Some(self.now);
                    let absent = absent.iter().filter_map(|member| epoch.peer(member));
                    let absent = absent.collect();
                    Outcome::Event(Agreed::Asynchrony { view, absent })
                }
                Output::Forked(..) => Outcome::Event(Agreed::Forked),
                // No client uses these links.
                Output::Reply { .. } => continue,
            };
            return Some(outcome);
        }
    }

    /// Whether none of these peers is a member in the newest epoch or the one before.
    fn are_outsiders(&self, peers: &[PeerId]) -> bool {
        let before = self.epochs.chain().last_transition();
        let was_member = |peer| before.is_some_and(|(before, _)| before.position(peer).is_some());
        let is_known = |&peer: &PeerId| self.members().contains(&peer) || was_member(peer);
        !peers.iter().any(is_known)
    }

    fn log_went_on(&mut self) {
        self.changed = true;
        self.beacon.look();
        self.look_for_reason();
        self.look_for_batches();
        self.look_for_offered();
    }

    /// Reports an executed command. An epoch's last entries are reported when the next has begun: its state holds them
    /// too.
    fn executed(&mut self, answer: &[u8]) -> Option<Agreed> {
        self.log_went_on();
        match Answer::decode(answer)? {
            Answer::Entered(number) => self.state()?.entry(number).cloned().map(Agreed::Entry),
            Answer::Noted => None,
            Answer::Void(command, why) => Some(Agreed::Void(command, why)),
        }
    }
}

fn send(to: Vec<PeerId>, parcel: &Parcel, is_for_outsiders: bool) -> Step {
    use consensus::Message::{Block, Piece, Snapshot, Tail};
    let (message, body, backlog) = match parcel {
        Parcel::Agreement(epoch, message) => {
            let backlog = matches!(&**message, Block(_) | Tail(_) | Snapshot(_) | Piece { .. });
            (
                Message::Agreement { epoch: *epoch },
                message.encode(),
                backlog,
            )
        }
        Parcel::Transfer(transfer) => {
            let backlog = match transfer {
                Transfer::Pieces(..) | Transfer::Piece(..) => true,
                // Any fresh key may ask for all epochs since the founding, and must not hold up streams with that.
                Transfer::Transitions(_) | Transfer::Leap(..) => is_for_outsiders,
                _ => false,
            };
            (Message::Transfer, transfer.encode(), backlog)
        }
    };
    Step::Send {
        to,
        frame: message.frame_with(body.into()),
        class: if backlog {
            Class::Backlog
        } else {
            Class::Control
        },
    }
}
