//! Which tracks of a file have to be encoded anew, and whether ffmpeg keeps up with that.

use super::{
    Input,
    encoder::{Failure, Purpose},
    ffmpeg::{Feed, Ffmpeg, Origin},
    preview::Preview,
};
use futures::{StreamExt, stream};
use hamlet_base::diagnosis::Diagnoses;
use hamlet_media::{
    encoding::{Shape, Source},
    format::LONGEST_STEP,
    ts::{
        packet::{Framer, Item, Packet, SECOND, Timestamps, difference},
        program::{Elementary, Program},
    },
};
use mpeg2ts_reader::StreamType;
use std::{path::Path, time::Duration};
use tokio::time::Instant;

/// The most of a file that is examined, in bytes.
const EXAMINED: usize = 64 << 20;
/// The frames of video whose times are examined, unless they take longer than this.
const TIMED_FRAMES: usize = 8;
const TIMED: Duration = Duration::from_secs(120);
/// The most frames that ffmpeg's decoder and filters hold back.
const HELD_FRAMES: i64 = 20;
/// How long ffmpeg lets one track wait for another by default, in 90 kHz ticks.
const USUAL_WAIT: i64 = 10 * SECOND;
/// ffmpeg's speed is judged over this much time, and a longer wait for it may be the reader's, who has paused.
const JUDGED: Duration = Duration::from_secs(8);
const LONGEST_WAIT: Duration = Duration::from_secs(2);
const LEAST_SPEED: f64 = 0.95;

/// When a source is encoded anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// If MPEG-TS cannot carry it.
    ForTransport,
    /// Also if it is a file that browsers cannot play.
    ForBrowsers,
    Always,
}

/// What is known of the tracks of a file.
#[derive(Default)]
pub(super) struct Tracks {
    /// For its video and its audio, what has to be encoded anew, for people.
    pub unfit: [Option<String>; 2],
    pub shape: Shape,
    /// The times of the first frames of its video.
    times: Vec<Timestamps>,
}

impl Tracks {
    /// Examines the beginning of a file. ffmpeg has to unpack it if it is no MPEG-TS.
    pub async fn of_file(
        ffmpeg: &Ffmpeg,
        path: &Path,
        file: Input,
        is_packed: bool,
        conversion: Conversion,
    ) -> Tracks {
        let copy = "-map 0:V:0? -map 0:a? -c copy";
        let opened = match is_packed {
            true => Feed::start(
                ffmpeg,
                "-loglevel error",
                Origin::File(path.to_owned()),
                copy,
            )
            .map(Feed::input),
            false => Ok(file),
        };
        let mut input = opened.unwrap_or_else(|_| Box::pin(stream::empty()));
        let (mut reader, mut source, mut preview) =
            (Reader::default(), Source::default(), Preview::of_video());
        let (mut is_playable, mut examined) = (true, 0);
        let (mut times, mut is_timed) = (Vec::new(), false);
        while !(preview.is_done() && is_timed)
            && examined < EXAMINED
            && let Some(Ok(bytes)) = input.next().await
        {
            examined += bytes.len();
            reader.read(&bytes, |packet, program| {
                source.push(packet);
                is_playable &= preview.observe(packet, program).is_none();
                let video = source.tracks().find(Elementary::is_any_video);
                if video.is_some_and(|it| it.pid == packet.pid()) && times.len() < TIMED_FRAMES {
                    times.extend(packet.timestamps());
                }
                is_timed =
                    video.is_none() || times.len() == TIMED_FRAMES || program.elapsed() > TIMED;
            });
        }
        let streams = source.tables().streams();
        let video = streams.iter().find(|it| it.is_any_video());
        let mut tracks = Tracks {
            shape: video.map(|it| source.shape(it.pid)).unwrap_or_default(),
            times,
            ..Tracks::default()
        };
        let is_unknown = |it: &Elementary| !it.is_any_video() && !it.is_sound();
        if is_packed && (streams.is_empty() || video.is_none() && streams.iter().any(is_unknown)) {
            tracks.convert_all("a codec that MPEG-TS cannot carry");
        } else if is_packed && streams.iter().any(is_unknown) {
            tracks.unfit[1] = Some("audio that MPEG-TS cannot carry".to_owned());
        }
        if conversion == Conversion::ForBrowsers {
            let is_common = is_playable && tracks.shape.sps.is_none_or(|it| it.is_common);
            let video = video.filter(|it| it.stream_type != StreamType::H264 || !is_common);
            let has_aac = streams.iter().any(|it| it.stream_type == StreamType::ADTS);
            let audio = streams.iter().find(|it| it.is_sound() && !has_aac);
            for (unfit, track) in tracks.unfit.iter_mut().zip([video, audio]) {
                let named = track
                    .map(|it| format!("this file's {}, which browsers cannot play,", it.name()));
                *unfit = unfit.take().or(named);
            }
            // Players bridge long steps between frames only by audio, and only if the frames come in their order.
            let is_late = |it: &Timestamps| difference(it.pts, it.dts) > LONGEST_STEP;
            let is_mute = !streams.iter().any(Elementary::is_sound);
            if tracks.times.iter().any(is_late) || is_mute && tracks.step() > LONGEST_STEP {
                let slides = "a video with so few frames, which browsers cannot play,";
                tracks.unfit[0].get_or_insert_with(|| slides.to_owned());
            }
        }
        tracks
    }

    /// The median step from one frame of its video to the next, in 90 kHz ticks.
    fn step(&self) -> i64 {
        let pairs = self.times.array_windows();
        let mut steps: Vec<_> = pairs.map(|[a, b]| difference(b.dts, a.dts)).collect();
        steps.sort_unstable();
        steps.get(steps.len() / 2).map_or(0, |it| 0.max(*it))
    }

    /// The option with which ffmpeg lets the audio wait for the frames that it holds back, which is long for slides.
    pub fn interleaving(&self) -> String {
        let wait = USUAL_WAIT.max(HELD_FRAMES * self.step());
        format!("-max_interleave_delta {}", wait * 1_000_000 / SECOND)
    }

    pub fn convert_all(&mut self, what: &str) {
        self.unfit.fill(Some(what.to_owned()));
    }
}

#[derive(Default)]
struct Reader {
    framer: Framer,
    program: Program,
}

impl Reader {
    fn read(&mut self, bytes: &[u8], mut take: impl FnMut(&Packet, &Program)) {
        self.framer.push(bytes);
        while let Ok(Some(item)) = self.framer.next_item() {
            if let Item::Packet(packet) = item {
                self.program.observe(&packet);
                take(&packet, &self.program);
            }
        }
    }
}

/// Passes on the output of an ffmpeg that reads a file, and compares how long that is waited for with how long it plays.
pub(super) fn warn_if_slow(output: Input, diagnoses: Diagnoses) -> Input {
    let state = (output, diagnoses, Reader::default(), [Duration::ZERO; 2]);
    Box::pin(stream::unfold(state, async |mut state| {
        let ((output, diagnoses, reader, [waited, since]), begun) = (&mut state, Instant::now());
        let piece = output.next().await?;
        reader.read(piece.as_deref().unwrap_or_default(), |_, _| {});
        *waited += LONGEST_WAIT.min(begun.elapsed());
        let plays = reader.program.elapsed() - *since;
        if plays.max(*waited) >= JUDGED {
            if plays.div_duration_f64(*waited) < LEAST_SPEED {
                diagnoses.raise_for(2 * JUDGED, Purpose::Transcoding.diagnosis(Failure::Slow));
            }
            (*waited, *since) = (Duration::ZERO, reader.program.elapsed());
        }
        Some((piece, state))
    }))
}
