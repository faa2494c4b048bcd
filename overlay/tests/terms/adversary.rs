//! What Byzantine peers send beside the messages of an honest program.

use crate::show::{OWNER, Show, signer};
use hamlet_consensus::{
    block::BlockId,
    evidence::Evidence as TwoVotes,
    test_kit::Dice,
    vote::{SignedVote, Vote},
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{PeerId, Signer},
        wire::{Frame, encode},
    },
    cluster::command::ClusterCommand,
    io::Input,
    message::Message,
    network::{
        evidence::{Evidence, Votes},
        roster::{Transfer, roll::Status},
    },
};

/// What a Byzantine peer does.
#[derive(Clone, Copy, Debug)]
pub enum Tactic {
    /// It answers the roll, and sends neither votes nor shards.
    Mute,
    /// It passes on calls first, drops the answers of others, and claims this status.
    Answer(Status),
    /// It repeats and damages frames and commands of all terms.
    Replay,
    /// It offers earlier rosters, and forges rosters and calls.
    Forge,
}

impl Tactic {
    pub const ALL: [Tactic; 6] = [
        Tactic::Mute,
        Tactic::Answer(Status::Member),
        Tactic::Answer(Status::Guest),
        Tactic::Answer(Status::Stalled),
        Tactic::Replay,
        Tactic::Forge,
    ];

    /// A peer follows it for a moment. `commands` are those that honest peers have signed.
    pub fn follow(self, show: &mut Show, id: PeerId, commands: &[ClusterCommand], dice: &mut Dice) {
        let mut links = show.linked(id);
        links.retain(|to| show.course.apart.contains(to) == show.course.apart.contains(&id));
        let Some(victim) = dice.pick(&links) else {
            return;
        };
        match self {
            Tactic::Mute => show.course.mute.extend([id]),
            Tactic::Answer(status) => {
                show.course.dropping.insert(id);
                if let Some(call) = show.course.call {
                    let answer = [show.answer(call, id, status)];
                    links
                        .iter()
                        .for_each(|to| show.bring(id, *to, call, &answer));
                }
            }
            Tactic::Replay => {
                for frame in replayed(show, dice) {
                    show.inject(id, victim, frame);
                }
                if let Some(command) = any(commands, dice) {
                    show.input(id, Input::Propose(command.clone()));
                }
            }
            Tactic::Forge => {
                let roster = match any(&show.course.oracle.signed, dice) {
                    Some((_, roster)) if dice.chance(700) => (**roster).clone(),
                    _ => show.roster_by(id, &[OWNER, id]),
                };
                let body = encode(&Transfer::of(&roster, None)).into();
                show.inject(id, victim, Message::Term(roster.term()).frame());
                show.inject(id, victim, Message::Roster.frame_with(body));
                let call = show.call_by(id);
                show.inject(id, victim, Message::RollCall(call).frame());
            }
        }
    }
}

fn any<'a, T>(all: &'a [T], dice: &mut Dice) -> Option<&'a T> {
    all.get(dice.below(all.len() as u64) as usize)
}

/// A frame of each class and a message about terms; one in eight is damaged.
fn replayed(show: &Show, dice: &mut Dice) -> Vec<Frame> {
    let overheard = show.course.overheard.values();
    let mut frames: Vec<Frame> = overheard
        .filter_map(|(kept, _)| any(kept, dice).cloned())
        .collect();
    frames.extend(
        any(&show.course.sent, dice).map(|sent| sent.message.frame_with(sent.body.clone())),
    );
    let damaged = |frame: Frame| {
        let mut bytes = [&frame.head[..], &frame.body[..]].concat();
        let place = dice.below(bytes.len() as u64) as usize;
        bytes[place] ^= u8::from(dice.chance(125));
        Frame::received(bytes.into())
    };
    frames.into_iter().map(damaged).collect()
}

/// A peer signs two conflicting votes, and shows them to its links.
pub fn equivocate(show: &mut Show, id: PeerId) {
    let epoch = Hash([4; 32]);
    let signed = |hash| {
        let vote = Vote::Notarize(BlockId {
            view: 1,
            height: 1,
            hash: Hash([hash; 32]),
        });
        let signature = signer(id).sign(vote.text_in(show.network.id(), epoch).statement());
        SignedVote { vote, signature }
    };
    let votes = TwoVotes {
        culprit: id,
        first: signed(1),
        second: signed(2),
    };
    let evidence = Evidence::Votes(Box::new(Votes {
        epoch,
        votes,
        credential: show.credential(id),
    }));
    for to in show.linked(id) {
        show.inject(
            id,
            to,
            Message::Evidence(Box::new(evidence.clone())).frame(),
        );
    }
}
