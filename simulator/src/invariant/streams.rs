//! A peer plays only what the source signed, in order and once, no more than allowed, and nothing after proof that the source
//! contradicted itself. Meanwhile it holds no more than its bounds allow.

use super::{Invariant, Step};
use crate::ground_truth::Truth;
use hamlet_overlay::{
    base::time::Time,
    network::view::{SegmentNumber, StreamNumber},
    peer::Sizes,
};
use std::collections::{BTreeMap, BTreeSet};

/// Compares every byte that is handed out with what the source said under its number.
pub struct SignedContent;

impl Invariant for SignedContent {
    fn check(&mut self, truth: &Truth, _now: Time, _peer: usize, step: Step) -> Result<(), String> {
        let Step::Delivered(segment) = step else {
            return Ok(());
        };
        let number = segment.number;
        let Some((_, published)) = truth.published(segment.stream, number) else {
            return Err(format!("segment {number} was never published"));
        };
        let Some(version) = published.version(segment) else {
            return Err(format!("segment {number} is not what the source cut"));
        };
        if segment.random_access != version.random_access {
            return Err(format!(
                "segment {number} is marked wrongly as a place to start"
            ));
        }
        Ok(())
    }
}

/// Remembers what each peer handed out last of each stream.
#[derive(Default)]
pub struct InOrderOnce {
    last: BTreeMap<(usize, StreamNumber), SegmentNumber>,
}

impl Invariant for InOrderOnce {
    fn check(&mut self, _truth: &Truth, _now: Time, peer: usize, step: Step) -> Result<(), String> {
        let Step::Delivered(segment) = step else {
            return Ok(());
        };
        let number = segment.number;
        match self.last.insert((peer, segment.stream), number) {
            Some(last) if number <= last => Err(format!("segment {number} came after {last}")),
            Some(last) if number > last + 1 && !segment.discontinuity => Err(format!(
                "segment {number} follows {last} without being marked as a discontinuity"
            )),
            _ => Ok(()),
        }
    }

    fn restarted(&mut self, peer: usize, _now: Time) {
        self.last.retain(|&(of, _), _| of != peer);
    }
}

/// Remembers who ended which stream.
#[derive(Default)]
pub struct NothingAfterwards {
    ended: BTreeSet<(usize, StreamNumber)>,
}

impl Invariant for NothingAfterwards {
    fn check(&mut self, truth: &Truth, _now: Time, peer: usize, step: Step) -> Result<(), String> {
        match step {
            Step::Stopped(stream) => {
                self.ended.insert((peer, stream));
                let may = truth.may_contradict.get(usize::from(stream));
                match may {
                    Some(true) => Ok(()),
                    _ => Err(format!(
                        "stream {stream} was stopped, and its source is honest"
                    )),
                }
            }
            Step::Delivered(segment) if self.ended.contains(&(peer, segment.stream)) => {
                let (number, stream) = (segment.number, segment.stream);
                Err(format!(
                    "segment {number} was played after stream {stream} was stopped"
                ))
            }
            _ => Ok(()),
        }
    }

    fn restarted(&mut self, peer: usize, _now: Time) {
        self.ended.retain(|&(of, _)| of != peer);
    }
}

/// How many segments' worth of the certified rate relays let through at once.
const BURST_SEGMENTS: u32 = 40;

/// Counts what each peer was handed of each stream.
#[derive(Default)]
pub struct WithinRate {
    /// Per peer and stream, in bytes.
    played: BTreeMap<(usize, StreamNumber), u64>,
    /// Those who did not start with the world.
    started: BTreeMap<usize, Time>,
}

impl Invariant for WithinRate {
    fn check(&mut self, truth: &Truth, now: Time, peer: usize, step: Step) -> Result<(), String> {
        let Step::Delivered(segment) = step else {
            return Ok(());
        };
        let genesis = truth.network.genesis();
        let Some(publisher) = genesis.publishers.get(usize::from(segment.stream)) else {
            return Err(format!("stream {} has no certificate", segment.stream));
        };
        let played = self.played.entry((peer, segment.stream)).or_insert(0);
        *played += segment.len() as u64;
        let since = self.started.get(&peer).copied().unwrap_or(Time::ZERO);
        let rate = publisher.max_bits_per_s as f64 / 8.0;
        let burst = genesis.parameters.segment() * BURST_SEGMENTS;
        let most = rate * (burst.as_secs_f64() + 1.1 * now.since(since).as_secs_f64());
        match *played as f64 <= most {
            true => Ok(()),
            false => Err(format!(
                "{played} bytes of stream {}, and by now {most:.0} may have been",
                segment.stream
            )),
        }
    }

    fn restarted(&mut self, peer: usize, now: Time) {
        self.played.retain(|&(of, _), _| of != peer);
        self.started.insert(peer, now);
    }
}

/// Compares what a peer holds with its own bounds.
pub struct WithinBounds;

impl Invariant for WithinBounds {
    fn check(
        &mut self,
        _truth: &Truth,
        _now: Time,
        _peer: usize,
        step: Step,
    ) -> Result<(), String> {
        let Step::Holds(sizes) = step else {
            return Ok(());
        };
        let Sizes {
            segments,
            segments_max,
        } = sizes;
        if segments > segments_max {
            return Err(format!("{segments} segments in a window of {segments_max}"));
        }
        Ok(())
    }
}
