//! Measures a stream, and chooses the settings of its tracks for a lower rate. Rates are in bits per second, and count whole packets.

use crate::{
    ingest::encoder::{Rendition, Settings, Tuning, Video},
    quality::TRANSPORT_STREAM_ID,
};
use hamlet_media::{
    encoding::Source,
    ts::packet::{NULL_PID, PACKET_BYTES, Packet, SECOND},
};
use mpeg2ts_reader::StreamType;
use std::collections::{BTreeMap, VecDeque};

/// The shorter side of the frames, by the least rate of the video that is good for it. More lines would take more than one core.
/// Slides get the most at any rate, since small text survives no scaling.
const HEIGHTS: [(u64, u16); 4] = [(1_600_000, 720), (750_000, 540), (330_000, 360), (0, 270)];
/// The rate of an audio track that is encoded anew, at most.
const AUDIO_BITS_PER_S: u64 = 80_000;
/// Rates are those of this much of the stream, in 90 kHz ticks. With half of that, a keyframe changes little.
const WINDOW: i64 = 4 * SECOND;
const WINDOW_SEGMENTS: usize = 256;
/// A peak loses one part in this many with each segment, so that it outlasts a still or silent scene.
const PEAK_FADES: u64 = 200;

/// The kinds of packets that are counted: all, those of AAC, and those that a lowered stream keeps in any case.
const ALL: usize = 0;
const AAC: usize = 1;
const OTHER: usize = 2;

#[derive(Default)]
pub(super) struct Plan {
    counts: [u64; 3],
    /// The time and the counts after each of the last segments, the newest first.
    recent: VecDeque<(i64, [u64; 3])>,
    peaks: [u64; 3],
    is_settled: bool,
    encodes_audio: bool,
    beside: u64,
}

/// The rate that is sent with these settings.
pub(super) fn rate(settings: &Settings) -> u64 {
    match settings {
        Settings::Video(video) => video.renditions[0].bits_per_s,
        Settings::Audio { bits_per_s } => *bits_per_s,
    }
}

impl Plan {
    /// The PID of a stream's video, if that is H.264 in a single quality.
    pub fn video(source: &Source) -> Option<u16> {
        let has_qualities = source.tables().transport_stream_id() == TRANSPORT_STREAM_ID;
        let video = source.tracks().next().filter(|_| !has_qualities)?;
        (video.stream_type == StreamType::H264).then_some(video.pid)
    }

    pub fn count(&mut self, packet: &Packet, source: &Source) {
        let (pid, tables) = (packet.pid(), source.tables());
        self.counts[ALL] += 1;
        match tables
            .streams()
            .iter()
            .find(|it| it.pid == pid)
            .map(|it| it.stream_type)
        {
            Some(StreamType::H264) => {}
            Some(StreamType::ADTS) => self.counts[AAC] += 1,
            _ => self.counts[OTHER] += u64::from(pid != NULL_PID && !tables.contains(pid)),
        }
    }

    /// The recent peak of the stream's own rate, if it can be lowered.
    pub fn own_bits_per_s(&self) -> Option<u64> {
        self.is_settled.then_some(self.peaks[ALL])
    }

    /// A segment has ended. Returns the tracks that can be encoded anew, and the settings of those that are to be.
    pub fn update(
        &mut self,
        source: &Source,
        wanted: Option<u64>,
    ) -> BTreeMap<u16, Option<Settings>> {
        let Some(pid) = Plan::video(source) else {
            *self = Plan::default();
            return BTreeMap::new();
        };
        self.measure(source.now());
        let audio: Vec<u16> = source
            .tracks()
            .filter(|it| it.stream_type == StreamType::ADTS)
            .map(|it| it.pid)
            .collect();
        let (rate, tracks) = (wanted.unwrap_or(u64::MAX), audio.len().max(1) as u64);
        // Neither choice is taken back for a small change, since each takes another ffmpeg.
        self.encodes_audio = self.peaks[AAC] > rate / if self.encodes_audio { 4 } else { 3 };
        let bits_per_s = AUDIO_BITS_PER_S.min(rate / 4 / tracks);
        let beside = self.peaks[OTHER]
            + if self.encodes_audio {
                tracks * bits_per_s
            } else {
                self.peaks[AAC]
            };
        if wanted.is_none() || beside > self.beside + rate / 50 || beside + rate / 10 < self.beside
        {
            self.beside = beside;
        }
        let fitting = HEIGHTS
            .into_iter()
            .find(|it| it.0 <= rate.saturating_sub(self.beside) || source.is_still());
        let video = Video {
            renditions: Vec::from_iter(fitting.map(|(_, height)| Rendition {
                height,
                bits_per_s: rate,
            })),
            beside_bits_per_s: self.beside,
            tuning: if source.is_still() {
                Tuning::Slides
            } else {
                Tuning::Motion
            },
        };
        let audio = audio.into_iter().map(|it| {
            (
                it,
                self.encodes_audio.then_some(Settings::Audio { bits_per_s }),
            )
        });
        audio
            .chain([(pid, wanted.map(|_| Settings::Video(video)))])
            .collect()
    }

    fn measure(&mut self, now: i64) {
        self.recent.truncate(WINDOW_SEGMENTS);
        let is_known = self
            .recent
            .back()
            .is_some_and(|it| it.0 + WINDOW / 2 <= now);
        if let Some(&(then, before)) = self.recent.back().filter(|it| it.0 < now) {
            for kind in [ALL, AAC, OTHER] {
                let bits = (self.counts[kind] - before[kind]) * 8 * PACKET_BYTES as u64;
                let faded =
                    u64::from(self.is_settled) * (self.peaks[kind] - self.peaks[kind] / PEAK_FADES);
                self.peaks[kind] = faded.max(bits * SECOND as u64 / (now - then) as u64);
            }
        }
        self.is_settled |= is_known;
        self.recent.retain(|it| now < it.0 + WINDOW);
        self.recent.push_front((now, self.counts));
    }
}
