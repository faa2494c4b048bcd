//! Converts the runs that were saved without a format number to format 1. **This module is frozen**: before you change
//! a type that it names, copy that type here.
//!
//! Such a run has these parts, one after another:
//!
//! | part | written by |
//! | --- | --- |
//! | `HAMLEARN` and [`Description`] | the command line |
//! | [`Peers`] and [`Curve`] | all |
//! | [`Seconds`] | the command line |
//! | [`Supplement`] | 7cd4bc3 and later |
//! | [`Addendum`] | 62e47f5 and later |
//! | [`Sequel`] | 6d23ded |
//!
//! Format 1 always has the last three, and has them right behind the peers.

use super::{
    Arena, Coverage, Settings, Traffic, churn::Sessions, crossings::Crossings, elapsed::Time,
    flight::Flight, plane::Plane, tally::Tally, timeline::Timeline,
};
use crate::{
    attack::Knowledge, data::Encoder, protocol::Limits, robust::Record, sampler::Sampler,
    span::Span,
};
use bincode::{config::Config, error::DecodeError};
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;

const MAGIC: &[u8] = b"HAMLEARN";

type Description = (
    String,
    u64,
    Option<Encoder>,
    Vec<String>,
    Vec<String>,
    Vec<u32>,
);
type Peers = (
    (Settings, Limits, u32, Span, u32, Vec<Plane>, Sampler),
    (Vec<Record>, Option<Sessions>, Vec<u32>, Vec<bool>),
    (Vec<Knowledge>, Flight, Traffic),
);
type Curve = Vec<(u32, [f64; 10], Option<f64>, [u64; 3])>;
type Seconds = (f64, f64);
type Supplement = (Tally, BTreeMap<(u32, usize), Vec<f32>>);
type Addendum = (Vec<Coverage>, usize, u64);
type Sequel = (Vec<Crossings>, Time, Timeline);

/// Whether a run has no format number. Those of Python begin with the kind of their model, which is no letter.
pub(crate) fn has_written(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC) || !bytes.starts_with(b"H")
}

/// Rearranges the bytes in place, since they may be gigabytes, and returns the run in format 1.
pub(crate) fn convert(bytes: &mut Vec<u8>, layout: impl Config) -> Result<&[u8], DecodeError> {
    let is_file = bytes.starts_with(MAGIC);
    let start = if is_file { MAGIC.len() } else { 0 };
    let mut parts = Parts {
        bytes,
        at: start,
        layout,
    };
    if is_file {
        parts.skip::<Description>()?;
    }
    parts.skip::<Peers>()?;
    let behind_peers = parts.at;
    parts.skip::<Curve>()?;
    if is_file {
        parts.skip::<Seconds>()?;
    }
    let between = parts.at - behind_peers;
    parts.skip_or_add::<Supplement>()?;
    parts.skip_or_add::<Addendum>()?;
    parts.skip_or_add::<Sequel>()?;
    let end = parts.at;
    bytes[behind_peers..end].rotate_left(between);
    Ok(&bytes[start..])
}

struct Parts<'a, C> {
    bytes: &'a mut Vec<u8>,
    at: usize,
    layout: C,
}

impl<C: Config> Parts<'_, C> {
    fn skip<T: DeserializeOwned>(&mut self) -> Result<(), DecodeError> {
        self.at +=
            bincode::serde::decode_from_slice::<T, C>(&self.bytes[self.at..], self.layout)?.1;
        Ok(())
    }

    /// The same, after adding an empty part if the run ends here.
    fn skip_or_add<T: Default + Serialize + DeserializeOwned>(
        &mut self,
    ) -> Result<(), DecodeError> {
        if self.at == self.bytes.len() {
            let empty = bincode::serde::encode_to_vec(T::default(), self.layout);
            self.bytes.extend(empty.expect("memory takes any bytes"));
        }
        self.skip::<T>()
    }
}

impl Arena {
    /// Sets the clock of a run from the Python package of 62e47f5, which saved the seconds beside it.
    pub fn set_seconds(&mut self, seconds: f64) {
        self.time.ended_s = seconds;
    }
}
