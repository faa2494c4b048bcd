//! Encodes a stream in several [qualities](crate::quality), with ffmpeg.

use super::{
    Format, Input,
    ffmpeg::{self, AAC, FrameRate, H264, Words},
    senders::{self, senders},
    transcoder::{Layout, transcode},
};
use crate::quality::{AUDIO, MAX_QUALITIES, Quality, TRANSPORT_STREAM_ID};
use futures::StreamExt;
use hamlet_base::{
    diagnosis::Diagnoses,
    error::{Failure, Kind},
};
use hamlet_media::ts::program::Elementary;
use hamlet_peer::config::Rate;
use std::{cmp::Reverse, ops::RangeInclusive, path::Path, str::FromStr, time::Duration};

/// Players are told one level of H.264 for all qualities, which ends at 1080 lines.
const HEIGHTS: RangeInclusive<Quality> = 144..=1080;
const AUDIO_BITS_PER_S: u64 = 96_000;
const LEAST_BITS_PER_S: u64 = 10_000;

/// The qualities to encode, the best first: the height of each, and the highest rate of its video.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ladder(Vec<(Quality, u64)>);

impl FromStr for Ladder {
    type Err = String;

    fn from_str(text: &str) -> Result<Ladder, String> {
        let words = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        let mut rungs = words.map(rung).collect::<Result<Vec<_>, _>>()?;
        rungs.sort_by_key(|(height, _)| Reverse(*height));
        let repeats = rungs.windows(2).any(|two| two[0].0 == two[1].0);
        match (1..MAX_QUALITIES).contains(&rungs.len()) && !repeats {
            true => Ok(Ladder(rungs)),
            false => Err("name one to four different heights, for example 720p,360p".to_owned()),
        }
    }
}

fn rung(text: &str) -> Result<(Quality, u64), String> {
    let (height, rate) = text
        .split_once('=')
        .map_or((text, None), |(a, b)| (a, Some(b)));
    let height = height.trim().trim_end_matches(['p', 'P']).parse().ok();
    let height = height.filter(|it| HEIGHTS.contains(it) && it % 2 == 0).ok_or_else(|| {
        format!("invalid quality {text:?}: expected an even height from 144p to 1080p, or also its rate, as in 720p=2Mbit")
    })?;
    let rate = rate.map(str::parse::<Rate>).transpose();
    let usual = 5 * u64::from(height).pow(2);
    match rate
        .map_err(|it| it.to_string())?
        .map_or(usual, |it| it.bits_per_s)
    {
        ..LEAST_BITS_PER_S => Err(format!(
            "{text:?} is too low a rate for video; write its unit, as in 720p=2Mbit"
        )),
        rate => Ok((height, rate)),
    }
}

impl Ladder {
    /// The rate that all qualities take together.
    pub fn rate(&self) -> Rate {
        let rates = self.0.iter().map(|(_, rate)| *rate);
        let bits_per_s = rates.fold(2 * AUDIO_BITS_PER_S, u64::saturating_add) / 85;
        Rate {
            bits_per_s: bits_per_s.saturating_mul(100),
        }
    }

    /// Checks that ffmpeg is there, and that all qualities together stay within the rate that is `allowed`.
    pub async fn check(&self, program: &Path, allowed: Option<Rate>) -> Result<(), Failure> {
        let needed = self.rate().bits_per_s;
        if let Some(allowed) = allowed.filter(|it| it.bits_per_s < needed) {
            let needed = needed as f64 / 1e6;
            let text = format!(
                "these qualities take {needed:.1} Mbit/s together, and this peer may publish {allowed}; choose lower ones, or set their rates, as in 720p=1.5Mbit"
            );
            return Err(Failure::new(Kind::Input, text));
        }
        let checked = ffmpeg::check(program, "--qualities").await;
        checked
            .map(drop)
            .map_err(|error| Failure::new(Kind::Configuration, error))
    }

    /// A transport stream in all qualities. Each sender of a live source gets an ffmpeg of its own.
    pub fn encode(
        &self,
        program: &Path,
        input: Input,
        format: Format,
        diagnoses: &Diagnoses,
    ) -> Input {
        let (ladder, program, raised) = (self.clone(), program.to_owned(), diagnoses.clone());
        let encode =
            move |input| ladder.encode_one(&program, input, format, FrameRate::Constant, &raised);
        match format {
            Format::LiveTs => senders::join(senders(input).map(encode), diagnoses.clone()),
            _ => encode(input),
        }
    }

    /// The stream of one sender in all qualities.
    pub fn encode_one(
        &self,
        program: &Path,
        input: Input,
        format: Format,
        frame_rate: FrameRate,
        diagnoses: &Diagnoses,
    ) -> Input {
        let ladder = self.clone();
        transcode(
            program,
            input,
            format,
            frame_rate,
            Duration::ZERO,
            diagnoses,
            move |layout| ladder.output(layout),
        )
    }

    fn output(&self, layout: &Layout) -> Words {
        let has_video = layout.streams.iter().any(Elementary::is_any_video);
        let has_audio = layout.streams.iter().any(Elementary::is_sound) && !layout.is_mute;
        let mut words = Words::default();
        words.add(&format!("{AAC} {AUDIO_BITS_PER_S}"));
        if !has_video {
            return words;
        }
        // With HRD parameters the video declares its peak rate, which every node's playlist needs.
        words.add(&format!("{H264} -profile:v high -level 4.2 -nal-hrd vbr"));
        let audio = has_audio.then(|| format!(":st={}", self.0.len()));
        for (place, (height, rate)) in self.0.iter().enumerate() {
            // The number is that of the shorter side. A smaller source is not scaled up.
            let side = format!("min({height},trunc(min(iw,ih)/2)*2)");
            let scale = format!("scale='if(lt(iw,ih),{side},-2)':'if(lt(iw,ih),-2,{side})'");
            words.add(&format!(
                "-map 0:V:0 -filter:v:{place} {},{scale}",
                layout.frame_rate.filter()
            ));
            words.add(&format!(
                "-maxrate:v:{place} {rate} -bufsize:v:{place} {}",
                rate / 2
            ));
            let audio = audio.as_deref().unwrap_or_default();
            words.add(&format!("-program program_num={height}:st={place}{audio}"));
        }
        if let Some(audio) = audio {
            words.add(&format!("-map 0:a:0 -program program_num={AUDIO}{audio}"));
        }
        words.add(&format!(
            "-mpegts_transport_stream_id {TRANSPORT_STREAM_ID}"
        ));
        words
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualities_are_read_as_people_write_them() {
        let usual = Ladder(vec![(720, 2_592_000), (360, 648_000)]);
        for text in ["720p,360p", "360, 720", " 720P ,360p,"] {
            assert_eq!(text.parse(), Ok(usual.clone()), "{text}");
        }
        assert_eq!("480p=1Mbit".parse(), Ok(Ladder(vec![(480, 1_000_000)])));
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
