//! A whole stream encoded anew, in one rendition or as [qualities](crate::quality). Times are in 90 kHz ticks.

use super::{
    Format, Input,
    encoder::{Encoder, Purpose, Rendition, Settings, Tuning, Video},
    ffmpeg::Ffmpeg,
    senders,
};
use crate::quality::{AUDIO, TRANSPORT_STREAM_ID};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use hamlet_base::diagnosis::Diagnoses;
use hamlet_media::{
    encoding::{Frame, Shape, Source},
    ts::{
        muxer::Muxer,
        packet::{Framer, Item, SECOND},
        program::Elementary,
    },
};
use hamlet_peer::config::Rate;
use mpeg2ts_reader::StreamType;
use std::{collections::BTreeMap, io, time::Duration};
use tokio::time::{Instant, sleep_until};

/// Many viewers' lines carry no more.
const MOST_BITS_PER_S: u64 = 6_000_000;
/// The rate of an audio track with its packets, in one rendition and in qualities, and at least.
const AUDIO_BITS_PER_S: u64 = 160_000;
pub(super) const SHARED_AUDIO_BITS_PER_S: u64 = 120_000;
const LEAST_AUDIO_BITS_PER_S: u64 = 30_000;
const VIDEO_PID: u16 = 0x100;
const AUDIO_PID: u16 = 0x110;
/// How often the encoders' frames are collected.
const TICK: Duration = Duration::from_millis(80);
/// No more of the input is read while an encoder has this much to do.
const BACKLOG: i64 = 2 * SECOND;
/// How long the beginning waits for a track that the tables list, and how long anything may wait for an encoder.
const TRACK_WAIT: i64 = SECOND;
const LONGEST_WAIT: i64 = 20 * SECOND;
/// The tables of a stream have to come within this many bytes.
const TABLES_WITHIN: u64 = 4 << 20;

/// How streams are encoded anew.
#[derive(Clone, Debug)]
pub struct Transcoder {
    pub ffmpeg: Ffmpeg,
    pub diagnoses: Diagnoses,
    /// The best first.
    renditions: Vec<Rendition>,
    has_qualities: bool,
    /// The timestamps of all its streams count from here.
    began: Instant,
}

impl Transcoder {
    /// One that keeps the size of the video, within the rate that is `allowed`.
    pub fn new(ffmpeg: Ffmpeg, allowed: Option<Rate>, diagnoses: Diagnoses) -> Transcoder {
        let rendition = Rendition {
            height: u16::MAX,
            bits_per_s: allowed.map_or(MOST_BITS_PER_S, |it| {
                MOST_BITS_PER_S.min(it.bits_per_s / 10 * 9)
            }),
        };
        Transcoder {
            ffmpeg,
            diagnoses,
            renditions: vec![rendition],
            has_qualities: false,
            began: Instant::now(),
        }
    }

    pub(super) fn with_qualities(self, renditions: Vec<Rendition>) -> Transcoder {
        Transcoder {
            renditions,
            has_qualities: true,
            ..self
        }
    }

    /// The settings for video and for each audio track, of which there are so many.
    fn settings(&self, audio_tracks: usize) -> [Settings; 2] {
        let lowest = self
            .renditions
            .iter()
            .map(|it| it.bits_per_s)
            .min()
            .unwrap_or_default();
        let usual = if self.has_qualities {
            SHARED_AUDIO_BITS_PER_S
        } else {
            AUDIO_BITS_PER_S
        };
        let bits_per_s =
            (lowest / 3 / audio_tracks.max(1) as u64).clamp(LEAST_AUDIO_BITS_PER_S, usual);
        let video = Video {
            renditions: self.renditions.clone(),
            beside_bits_per_s: bits_per_s * audio_tracks as u64,
            tuning: Tuning::Source,
        };
        [Settings::Video(video), Settings::Audio { bits_per_s }]
    }

    /// The options of an ffmpeg that reads a container itself. It encodes the video and the audio anew where `converts` says so.
    pub(super) fn options(&self, converts: [bool; 2], shape: &Shape) -> String {
        let copies = ["-map 0:V:0? -c:v copy", "-map 0:a? -c:a copy"];
        let settings = self.settings(1);
        let options = [0, 1].map(|it| match converts[it] {
            true => settings[it].for_container(&self.ffmpeg, shape),
            false => copies[it].to_owned(),
        });
        options.join(" ")
    }

    /// The time since it was made, by which the timestamps of one sender follow those of the last.
    pub(super) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// One live source of these senders' streams, each encoded anew.
    pub fn encode_each(&self, senders: impl Stream<Item = Input> + Send + 'static) -> Input {
        let transcoder = self.clone();
        let encoded = senders.map(move |it| transcoder.encode(it, Format::LiveTs));
        senders::join(encoded, self.diagnoses.clone())
    }

    /// The transport stream of one sender, encoded anew. Its audio waits for its video only if it is not live.
    pub fn encode(&self, input: Input, format: Format) -> Input {
        let transcoding = Transcoding {
            transcoder: self.clone(),
            is_live: format == Format::LiveTs,
            offset: self.elapsed().as_millis() as i64 * (SECOND / 1000),
            input: Some(input),
            framer: Framer::unbounded(),
            source: Source::default(),
            begun: None,
            encoders: BTreeMap::new(),
            waiting: Vec::new(),
            muxer: Muxer::new(SECOND / 2, SECOND * 3 / 10),
            has_video: false,
        };
        Box::pin(stream::try_unfold(transcoding, async |mut it| {
            Ok(it.next().await?.map(|bytes| (bytes, it)))
        }))
    }
}

struct Transcoding {
    transcoder: Transcoder,
    is_live: bool,
    offset: i64,
    /// `None` once it has ended.
    input: Option<Input>,
    framer: Framer,
    source: Source,
    /// The time of the source's first frame.
    begun: Option<i64>,
    /// Those of the tracks that have had a frame, by their PIDs in the source.
    encoders: BTreeMap<u16, Encoder>,
    waiting: Vec<Frame>,
    muxer: Muxer,
    /// Whether a frame of video has been written.
    has_video: bool,
}

impl Transcoding {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            let tick = Instant::now() + TICK;
            while Instant::now() < tick {
                let has_room = self.encoders.values().all(|it| it.backlog() < BACKLOG);
                match self.input.as_mut().filter(|_| has_room) {
                    Some(input) => tokio::select! {
                        piece = input.try_next() => self.take(piece?)?,
                        () = sleep_until(tick) => {}
                    },
                    None => sleep_until(tick).await,
                }
            }
            let frames = self.source.flush(false);
            self.feed(&frames);
            let bytes = self.write();
            if !bytes.is_empty() {
                return Ok(Some(bytes.into()));
            }
            if self.input.is_none() && !self.encoders.values().any(Encoder::is_running) {
                return Ok(None);
            }
        }
    }

    /// Takes a piece of the input, or its end.
    fn take(&mut self, piece: Option<Bytes>) -> io::Result<()> {
        match &piece {
            Some(bytes) => self.framer.push(bytes),
            None => self.framer.end(),
        }
        while let Some(item) = self.framer.next_item().map_err(io::Error::other)? {
            if let Item::Packet(packet) = item {
                let frames = self.source.push(&packet).0;
                self.feed(&frames);
            }
        }
        let within = piece.as_ref().map_or(0, |_| TABLES_WITHIN);
        if self.source.tables().streams().is_empty() && self.framer.position() > within {
            return Err(io::Error::other("it is not MPEG-TS with a program"));
        }
        if piece.is_none() {
            let frames = self.source.flush(true);
            self.feed(&frames);
            self.encoders
                .values_mut()
                .for_each(|it| it.end_at(i64::MAX - 1));
            self.input = None;
        }
        Ok(())
    }

    /// The source's tracks that are encoded, each with the PID of its first rendition. Qualities share one audio track.
    fn tracks(&self) -> Vec<(Elementary, u16)> {
        let (video, audio): (Vec<_>, Vec<_>) =
            self.source.tracks().partition(Elementary::is_any_video);
        let most = if self.transcoder.has_qualities { 1 } else { 16 };
        let audio = audio.into_iter().take(most).zip(AUDIO_PID..);
        video.into_iter().zip([VIDEO_PID]).chain(audio).collect()
    }

    fn feed(&mut self, frames: &[Frame]) {
        for frame in frames {
            let (tracks, transcoder) = (self.tracks(), &self.transcoder);
            self.encoders
                .retain(|pid, _| tracks.iter().any(|it| it.0.pid == *pid));
            let Some((track, _)) = tracks.iter().find(|it| it.0.pid == frame.pid) else {
                continue;
            };
            self.begun.get_or_insert(frame.dts);
            let [video, audio] =
                transcoder.settings(tracks.iter().filter(|it| it.0.is_sound()).count());
            let (ffmpeg, diagnoses) = (transcoder.ffmpeg.clone(), transcoder.diagnoses.clone());
            let new = || Encoder::new(ffmpeg, frame.pid, Purpose::Transcoding, diagnoses);
            let encoder = self.encoders.entry(frame.pid).or_insert_with(new);
            encoder.want(
                Some(if track.is_sound() { audio } else { video }),
                &self.source,
            );
            encoder.feed(frame, &self.source);
        }
    }

    /// The packets of the frames that have been encoded, and need not wait for those of another track.
    fn write(&mut self) -> Vec<u8> {
        let (tracks, now) = (self.tracks(), self.source.now());
        let is_beginning =
            self.input.is_some() && self.begun.is_none_or(|it| now < it + TRACK_WAIT);
        let mut horizon = i64::MAX;
        for (track, pid) in &tracks {
            let encoder = self.encoders.get_mut(&track.pid);
            let (newest, is_running) = encoder.map_or((None, false), |encoder| {
                let frames = encoder.collect(&self.source).into_iter();
                self.waiting.extend(frames.map(|it| Frame {
                    pid: pid + it.pid,
                    ..it
                }));
                (encoder.newest(), encoder.is_running())
            });
            horizon = horizon.min(match newest {
                None if is_running || is_beginning => i64::MIN,
                Some(newest) if is_running && !self.is_live => newest,
                _ => i64::MAX,
            });
        }
        // Players and recordings begin at a keyframe, so audio that begins just before the first one is written after it.
        let keyframes = self.waiting.iter().filter(|it| it.is_keyframe);
        let first = keyframes.map(|it| it.dts).min().filter(|_| !self.has_video);
        let turn = |frame: &Frame| match first {
            Some(first) if (first - TRACK_WAIT..first).contains(&frame.dts) => first,
            _ => frame.dts,
        };
        self.waiting.sort_by_key(|it| (turn(it), it.pid));
        let due = self
            .waiting
            .partition_point(|it| turn(it) <= horizon.max(now - LONGEST_WAIT));
        for frame in self.waiting.drain(..due).collect::<Vec<_>>() {
            // Players start anew when the tables change. So a new track is listed only at a keyframe.
            if !self.has_video || frame.is_keyframe && frame.pid == VIDEO_PID {
                self.list(&tracks);
            }
            self.has_video =
                frame.is_keyframe || self.has_video && tracks.iter().any(|it| it.1 == VIDEO_PID);
            let at = frame.timestamps(self.offset);
            self.muxer
                .write(frame.pid, at, frame.is_keyframe, &frame.payload);
        }
        self.muxer.take()
    }

    /// Lists the video, and the audio of which something has come.
    fn list(&mut self, tracks: &[(Elementary, u16)]) {
        let heard = tracks
            .iter()
            .filter(|it| it.0.is_sound() && self.encoders.contains_key(&it.0.pid));
        let audio: Vec<_> = heard
            .map(|it| Elementary::new(it.1, StreamType::ADTS))
            .collect();
        let has_video = tracks.iter().any(|it| it.1 == VIDEO_PID);
        let renditions = self
            .transcoder
            .renditions
            .iter()
            .filter(|_| has_video)
            .zip(VIDEO_PID..);
        let with_audio = |pid| [&[Elementary::new(pid, StreamType::H264)], &audio[..]].concat();
        let mut programs: Vec<_> = renditions
            .map(|(it, pid)| (it.height, with_audio(pid)))
            .collect();
        programs.extend((!audio.is_empty()).then_some((AUDIO, audio)));
        if self.transcoder.has_qualities && has_video {
            self.muxer.list(TRANSPORT_STREAM_ID, &programs);
        } else if let Some((_, streams)) = programs.into_iter().next() {
            self.muxer.list(1, &[(1, streams)]);
        }
    }
}
