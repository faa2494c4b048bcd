//! Peers that receive but do not relay as they should: not at all, selectively, late, or with corrupt data.

use super::{Behaviour, Place};
use hamlet_consensus::{Message as LogEntry, wire};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::Step,
    io::{Class, Input, Output},
    message::Message,
    network::{roster::roll::Answer, view::SegmentNumber},
};
use std::collections::VecDeque;

/// Whether a message of this class gives the receiver a part of a stream.
pub(super) fn gives(class: Class) -> bool {
    match class {
        Class::Digest | Class::Live | Class::Pull | Class::Backlog => true,
        Class::Control | Class::Notice | Class::Learning | Class::Records => false,
    }
}

/// Gives neither shards nor digests, except to some.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withhold {
    /// To nobody.
    FromAll,
    /// To other adversaries only.
    FromOthers,
    /// To members of its own cluster only, who alone can report it.
    FromNeighbours,
    /// To all but this percentage of the others, the same for all adversaries.
    FromVictims(u8),
    /// To all, but only one segment in this many, the same for all adversaries.
    BetweenEvery(u8),
}

impl Withhold {
    fn gives(self, at: &Place, to: PeerId, segment: SegmentNumber) -> bool {
        match self {
            Withhold::FromAll => false,
            Withhold::FromOthers => at.collusion.is_one_of_us(to),
            Withhold::FromNeighbours => at.view.newest().own.place(to).is_some(),
            Withhold::FromVictims(percent) => !at.collusion.is_victim(to, percent),
            Withhold::BetweenEvery(segments) => segment.is_multiple_of(segments.into()),
        }
    }
}

impl Behaviour for Withhold {
    fn output(&mut self, at: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        if let Output::Send {
            to, class, segment, ..
        } = &mut output
            && gives(*class)
        {
            to.retain(|&receiver| self.gives(at, receiver, *segment));
            if to.is_empty() {
                return;
            }
        }
        outputs.push(output);
    }
}

/// Holds back for a while whatever it gives.
pub struct Late {
    delay: Duration,
    /// In the order in which it was held back, which is that of when it is due.
    held: VecDeque<(Time, Output)>,
}

impl Late {
    /// Holds everything back for this long.
    pub fn new(delay: Duration) -> Late {
        Late {
            delay,
            held: VecDeque::new(),
        }
    }
}

impl Behaviour for Late {
    fn input(&mut self, at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        while let Some((_, output)) = self.held.pop_front_if(|(due, _)| *due <= at.now) {
            outputs.push(output);
        }
        Some(input)
    }

    fn output(&mut self, at: &Place, output: Output, outputs: &mut Vec<Output>) {
        match &output {
            Output::Send { class, .. } if gives(*class) => {
                self.held.push_back((at.now + self.delay, output));
            }
            _ => outputs.push(output),
        }
    }

    fn wake(&self) -> Time {
        self.held.front().map_or(Time::NEVER, |(due, _)| *due)
    }
}

/// Changes a bit of every shard and of every list of leaves that it gives.
pub struct Pollute;

impl Behaviour for Pollute {
    fn output(&mut self, _at: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        if let Output::Send { frame, class, .. } = &mut output
            && gives(*class)
        {
            *frame = spoil(frame);
        }
        outputs.push(output);
    }
}

/// The same message with one bit of its content changed.
fn spoil(frame: &Frame) -> Frame {
    let Ok((mut message, body)) = Message::decode(frame) else {
        return frame.clone();
    };
    let mut body = body.to_vec();
    if let Some(first) = body.first_mut() {
        *first ^= 1;
    }
    if let Message::Digest { leaves, .. } = &mut message {
        let mut list = leaves.to_vec();
        if let Some(last) = list.last_mut() {
            last[0] ^= 1;
        }
        *leaves = list.into_iter().collect();
    }
    message.frame_with(body.into())
}

/// Votes for nothing, proposes nothing and helps nobody in agreement; but beats and asks, so that nobody puts it out. In a
/// roll call it drops the answers of honest peers, and it sends nobody a roster.
#[derive(Clone, Copy, Debug)]
pub struct Mute;

impl Behaviour for Mute {
    fn output(&mut self, at: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        if let Output::Send {
            frame,
            stream: None,
            class: Class::Control | Class::Backlog,
            ..
        } = &mut output
        {
            match Message::decode(frame) {
                Ok((Message::Roster, _)) => return,
                Ok((message @ Message::Answers { .. }, body)) => {
                    let mut answers: Vec<Answer> = wire::decode(&body).unwrap_or_default();
                    answers.retain(|answer| at.collusion.is_one_of_us(answer.peer()));
                    *frame = message.frame_with(wire::encode(&answers).into());
                }
                _ => {}
            }
        }
        if let Output::Agreement(Step::Send { frame, .. }) = &output
            && let Ok((Message::Agreement { .. }, body)) = Message::decode(frame)
            && !LogEntry::decode(&body).is_ok_and(|log_entry| asks(&log_entry))
        {
            return;
        }
        outputs.push(output);
    }
}

/// Whether a message is of use to whoever sends it.
fn asks(log_entry: &LogEntry) -> bool {
    matches!(
        log_entry,
        LogEntry::Status(_)
            | LogEntry::RequestSeal(_)
            | LogEntry::Fetch(_)
            | LogEntry::FetchPiece { .. }
            | LogEntry::Greeting
    )
}
