//! How Byzantine peers behave: values that stand between a real peer and the world.
//!
//! A Byzantine peer runs the same [`Peer`](hamlet_overlay::peer::Peer) as an honest one, with its own key
//! only. Its behaviour sees every input before the peer does and every output before the world does, and may
//! change, drop or add any. Behaviours compose by [`Chain`].

mod attack;
mod claims;
mod collusion;
mod custom;
mod equivocate;
mod everywhere;
mod flood;
mod giving;
mod outsider;
mod satiate;
mod schedule;
mod spec;
#[cfg(test)]
mod tests;

pub use attack::Attack;
pub use claims::{Beg, Slander};
pub use collusion::Collusion;
pub use custom::Custom;
pub use equivocate::{Equivocate, contradiction};
pub use flood::{Flood, Replay};
pub use giving::{Late, Mute, Pollute, Withhold};
pub use satiate::Satiate;
pub use schedule::{Rhythm, Schedule, Scheduled};
pub use spec::{AdversarySpec, Kind, ParseSpecError};

use flood::Heard;
use giving::gives;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    io::{Input, Output},
    network::view::{Change, View},
};

/// A behaviour's knowledge of its place.
pub struct Place<'a> {
    /// The time.
    pub now: Time,
    /// The Byzantine peer itself.
    pub me: PeerId,
    /// Its peer's knowledge of the network.
    pub view: &'a View,
    /// The knowledge that it shares with the other adversaries.
    pub collusion: &'a Collusion,
}

/// The ways in which a Byzantine peer differs; in all others it acts as an honest peer.
pub trait Behaviour: Send {
    /// Sees an input; returns what the real peer gets to see of it. Everything that it adds to `outputs` goes out.
    fn input(&mut self, _at: &Place, input: Input, _outputs: &mut Vec<Output>) -> Option<Input> {
        Some(input)
    }

    /// Sees an output of the real peer, and puts into `outputs` what goes out in its stead.
    fn output(&mut self, _at: &Place, output: Output, outputs: &mut Vec<Output>) {
        outputs.push(output);
    }

    /// Sees that the next epoch of the neighbourhood begins. Everything that it adds to `outputs` goes out.
    fn begin_epoch(&mut self, _at: &Place, _next: &Change, _outputs: &mut Vec<Output>) {}

    /// When it wants to see [`Input::Wake`] at the latest.
    fn wake(&self) -> Time {
        Time::NEVER
    }
}

/// Several behaviours at once: the first stands next to the real peer, the last next to the world.
pub struct Chain(pub Vec<Box<dyn Behaviour>>);

impl Behaviour for Chain {
    fn input(&mut self, at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        let mut input = Some(input);
        for place in (0..self.0.len()).rev() {
            let mut added = Vec::new();
            input = self.0[place].input(at, input?, &mut added);
            for output in added {
                self.outward(place + 1, at, output, outputs);
            }
        }
        input
    }

    fn output(&mut self, at: &Place, output: Output, outputs: &mut Vec<Output>) {
        self.outward(0, at, output, outputs);
    }

    fn begin_epoch(&mut self, at: &Place, next: &Change, outputs: &mut Vec<Output>) {
        for place in 0..self.0.len() {
            let mut added = Vec::new();
            self.0[place].begin_epoch(at, next, &mut added);
            for output in added {
                self.outward(place + 1, at, output, outputs);
            }
        }
    }

    fn wake(&self) -> Time {
        let wakes = self.0.iter().map(|behaviour| behaviour.wake());
        wakes.min().unwrap_or(Time::NEVER)
    }
}

impl Chain {
    /// Takes an output past the behaviours from `place` on.
    fn outward(&mut self, place: usize, at: &Place, output: Output, outputs: &mut Vec<Output>) {
        let first = outputs.len();
        outputs.push(output);
        for behaviour in &mut self.0[place..] {
            // Each takes the outputs of the one before from the front, and adds its own at the end.
            for _ in first..outputs.len() {
                let output = outputs.remove(first);
                behaviour.output(at, output, outputs);
            }
        }
    }
}
