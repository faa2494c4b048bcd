//! The [qualities](crate::quality) that `--qualities` names.

use super::{
    encoder::Rendition,
    transcoder::{SHARED_AUDIO_BITS_PER_S, Transcoder},
};
use crate::quality::{MAX_QUALITIES, Quality};
use hamlet_base::error::{Failure, Kind};
use hamlet_peer::config::Rate;
use std::{cmp::Reverse, ops::RangeInclusive, str::FromStr};

const HEIGHTS: RangeInclusive<Quality> = 144..=1080;
/// What a quality takes beside its video, unless its rate is named.
const BESIDE_BITS_PER_S: u64 = SHARED_AUDIO_BITS_PER_S + 60_000;
const LEAST_BITS_PER_S: u64 = 10_000;

/// The qualities to encode, the best first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ladder(Vec<Rendition>);

impl FromStr for Ladder {
    type Err = String;

    fn from_str(text: &str) -> Result<Ladder, String> {
        let words = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        let mut rungs = words.map(rung).collect::<Result<Vec<_>, _>>()?;
        rungs.sort_by_key(|it| Reverse(it.height));
        let repeats = rungs.windows(2).any(|two| two[0].height == two[1].height);
        match (1..MAX_QUALITIES).contains(&rungs.len()) && !repeats {
            true => Ok(Ladder(rungs)),
            false => Err("name one to four different heights, for example 720p,360p".to_owned()),
        }
    }
}

fn rung(text: &str) -> Result<Rendition, String> {
    let (height, rate) = text
        .split_once('=')
        .map_or((text, None), |(a, b)| (a, Some(b)));
    let height = height.trim().trim_end_matches(['p', 'P']).parse().ok();
    let height = height.filter(|it| HEIGHTS.contains(it) && it % 2 == 0).ok_or_else(|| {
        format!("invalid quality {text:?}: expected an even height from 144p to 1080p, or also its rate, as in 720p=2Mbit")
    })?;
    let rate = rate.map(str::parse::<Rate>).transpose();
    let usual = 5 * u64::from(height).pow(2) + BESIDE_BITS_PER_S;
    match rate
        .map_err(|it| it.to_string())?
        .map_or(usual, |it| it.bits_per_s)
    {
        ..LEAST_BITS_PER_S => Err(format!(
            "{text:?} is too low a rate for video; write its unit, as in 720p=2Mbit"
        )),
        bits_per_s => Ok(Rendition { height, bits_per_s }),
    }
}

impl Ladder {
    /// The rate that all qualities take together, with room for their peaks.
    pub fn rate(&self) -> Rate {
        let rates = self.0.iter().map(|it| it.bits_per_s);
        let bits_per_s = rates.fold(0, u64::saturating_add) / 90;
        Rate {
            bits_per_s: bits_per_s.saturating_mul(100),
        }
    }

    /// A transcoder for these qualities, if together they stay within the rate that is `allowed` and its ffmpeg can encode them.
    pub async fn transcoder(
        &self,
        transcoder: Transcoder,
        allowed: Option<Rate>,
    ) -> Result<Transcoder, Failure> {
        let needed = self.rate().bits_per_s;
        if let Some(allowed) = allowed.filter(|it| it.bits_per_s < needed) {
            let needed = needed as f64 / 1e6;
            let text = format!(
                "these qualities take {needed:.1} Mbit/s together, and this peer may publish {allowed}; choose lower ones, or set their rates, as in 720p=1.5Mbit"
            );
            return Err(Failure::new(Kind::Input, text));
        }
        let probed = transcoder.ffmpeg.probe("--qualities").await;
        probed.map_err(|error| Failure::new(Kind::Configuration, error))?;
        Ok(transcoder.with_qualities(self.0.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualities_are_read_as_people_write_them() {
        let rung = |height, bits_per_s| Rendition { height, bits_per_s };
        let usual = Ladder(vec![rung(720, 2_772_000), rung(360, 828_000)]);
        for text in ["720p,360p", "360, 720", " 720P ,360p,"] {
            assert_eq!(text.parse(), Ok(usual.clone()), "{text}");
        }
        assert_eq!("480p=1Mbit".parse(), Ok(Ladder(vec![rung(480, 1_000_000)])));
        for wrong in [
            "",
            "720p,720p",
            "2160p",
            "hd",
            "720p=",
            "720p=2500",
            "720p;360p",
            "144,240,360,480,720",
        ] {
            assert!(wrong.parse::<Ladder>().is_err(), "{wrong}");
        }
    }
}
