//! Rules that must hold at every step of every world: values that one lists.

mod grants;
mod streams;
#[cfg(test)]
mod tests;

use crate::ground_truth::Truth;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time, wire::Frame},
    io::{Class, Segment},
    network::view::StreamNumber,
    peer::Sizes,
};
use std::fmt;

/// Something that an honest peer did, or that came to it.
#[derive(Clone, Copy, Debug)]
pub enum Step<'a> {
    /// It sent a frame.
    Sent {
        /// To whom.
        to: &'a [PeerId],
        /// What.
        frame: &'a Frame,
        /// Its purpose.
        class: Class,
    },
    /// A frame came to it.
    Received {
        /// From whom, by index.
        from: usize,
        /// What.
        frame: &'a Frame,
        /// Its purpose.
        class: Class,
    },
    /// It handed out a segment to be played.
    Delivered(&'a Segment),
    /// It ended a stream for good, since its source is proved to have misbehaved.
    Stopped(StreamNumber),
    /// It took an input and holds this much now.
    Holds(Sizes),
}

/// A kind of [`Step`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A frame went out.
    Sent,
    /// A frame without a body came.
    Received,
    /// A frame with a body came: most of all steps.
    ReceivedBody,
    /// A segment was handed out.
    Delivered,
    /// A stream was ended.
    Stopped,
    /// An input was taken.
    Holds,
}

/// How many kinds there are.
const KINDS: usize = Kind::Holds as usize + 1;

impl Step<'_> {
    /// The kind of this step.
    pub fn kind(&self) -> Kind {
        match self {
            Step::Sent { .. } => Kind::Sent,
            Step::Received { frame, .. } if frame.body.is_empty() => Kind::Received,
            Step::Received { .. } => Kind::ReceivedBody,
            Step::Delivered(_) => Kind::Delivered,
            Step::Stopped(_) => Kind::Stopped,
            Step::Holds(_) => Kind::Holds,
        }
    }
}

/// A rule that no honest peer may ever break.
pub trait Invariant: Send {
    /// Checks a step that the honest peer with index `peer` made now; an error says what is wrong.
    fn check(&mut self, truth: &Truth, now: Time, peer: usize, step: Step) -> Result<(), String>;

    /// The peer has started again and knows nothing of what it did before.
    fn restarted(&mut self, _peer: usize, _now: Time) {}
}

/// Rules, by the kind of steps that they look at.
pub struct Invariants {
    /// Each with its name.
    all: Vec<(&'static str, Box<dyn Invariant>)>,
    /// Per kind, the places of those among them.
    by_kind: [Vec<usize>; KINDS],
}

impl Invariants {
    /// All rules.
    pub fn all() -> Invariants {
        let mut rules = Invariants {
            all: Vec::new(),
            by_kind: Default::default(),
        };
        rules.add(
            "nothing is played that the source did not sign",
            &[Kind::Delivered],
            streams::SignedContent,
        );
        rules.add(
            "a stream ends where its source is proved to lie, and nowhere else",
            &[Kind::Delivered, Kind::Stopped],
            streams::NothingAfterwards::default(),
        );
        rules.add(
            "no more is played of a stream than its certificate allows",
            &[Kind::Delivered],
            streams::WithinRate::default(),
        );
        rules.add(
            "segments are handed out in order, each once",
            &[Kind::Delivered],
            streams::InOrderOnce::default(),
        );
        rules.add(
            "nobody sends a shard beyond what it has granted or been asked for",
            &[Kind::Sent, Kind::Received],
            grants::GrantedOnly::default(),
        );
        rules.add(
            "no queue or window exceeds its bound",
            &[Kind::Holds],
            streams::WithinBounds,
        );
        rules
    }

    /// Adds a rule that is shown steps of these kinds only.
    fn add(&mut self, name: &'static str, kinds: &[Kind], rule: impl Invariant + 'static) {
        for &kind in kinds {
            self.by_kind[kind as usize].push(self.all.len());
        }
        self.all.push((name, Box::new(rule)));
    }

    /// Whether any looks at steps of a kind.
    pub fn look_at(&self, kind: Kind) -> bool {
        !self.by_kind[kind as usize].is_empty()
    }

    /// Shows a step to the invariants that look at its kind; returns the faults found, each with its invariant's name.
    pub fn check(
        &mut self,
        truth: &Truth,
        now: Time,
        peer: usize,
        step: Step,
    ) -> Vec<(&'static str, String)> {
        let mut broken = Vec::new();
        for &place in &self.by_kind[step.kind() as usize] {
            let (name, rule) = &mut self.all[place];
            if let Err(detail) = rule.check(truth, now, peer, step) {
                broken.push((*name, detail));
            }
        }
        broken
    }

    /// The peer has started again and knows nothing of what it did before.
    pub fn restarted(&mut self, peer: usize, now: Time) {
        let rules = self.all.iter_mut();
        rules.for_each(|(_, rule)| rule.restarted(peer, now));
    }
}

/// A rule that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The seed of the world.
    pub seed: u64,
    /// When.
    pub time: Time,
    /// By whom.
    pub peer: PeerId,
    /// Which rule.
    pub invariant: &'static str,
    /// The fault.
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            seed,
            time,
            peer,
            invariant,
            detail,
        } = self;
        let seconds = time.as_micros() as f64 / 1e6;
        write!(
            f,
            "seed {seed}, at {seconds:.6} s, peer {peer}: broke `{invariant}`: {detail}"
        )
    }
}
