//! What is known of the stream's own video, and its segments since the last keyframe. Times are in 90 kHz ticks.

use crate::quality::TRANSPORT_STREAM_ID;
use bytes::Bytes;
use hamlet_media::ts::{
    packet::{NULL_PID, PACKET_BYTES, PTS_HZ, PTS_WRAP, Packet},
    program::Tables,
};
use mpeg2ts_reader::StreamType;
use std::collections::VecDeque;

pub(super) const SECOND: i64 = PTS_HZ as i64;
/// A longer step between two frames, or one back, is a jump of the source's clock.
pub(super) const LONGEST_STEP: i64 = 2 * SECOND;
/// Rates are those of this many frames.
const FRAMES: usize = 128;
/// With more segments or bytes since a keyframe, an encoder would not catch up in time, and so waits for the next.
const GROUP_SEGMENTS: usize = 64;
const GROUP_BYTES: usize = 32 << 20;

/// How much later one timestamp is than another, the short way round.
pub(super) fn later(one: u64, other: u64) -> i64 {
    ((one + PTS_WRAP + PTS_WRAP / 2 - other) % PTS_WRAP) as i64 - (PTS_WRAP / 2) as i64
}

pub(super) fn packets(payload: &[u8]) -> impl Iterator<Item = Packet> {
    let all = payload.as_chunks().0.iter();
    all.filter_map(|bytes| Packet::new(*bytes))
}

#[derive(Default)]
pub(super) struct Original {
    pub tables: Tables,
    /// The PID of its video, if that is H.264 in a single quality.
    pub video: Option<u16>,
    /// The payloads of the segments since the last one with a keyframe.
    pub group: Vec<Bytes>,
    /// When the last frames are decoded, and what has come before each.
    frames: VecDeque<(u64, Counts)>,
    counts: Counts,
}

/// The packets of all kinds, and those of audio and tables.
#[derive(Clone, Copy, Default)]
struct Counts {
    all: u64,
    other: u64,
}

pub(super) struct Rates {
    pub frames_per_s: f64,
    pub bits_per_s: f64,
    /// Those of audio and tables.
    pub other_bits_per_s: f64,
}

impl Original {
    /// Takes the next segment's payload. Returns whether the video goes on in it as before.
    pub fn follows_with(&mut self, payload: &Bytes, random_access: bool) -> bool {
        let (mut follows, mut is_one_piece, mut has_frames) = (true, true, false);
        for packet in packets(payload) {
            self.counts.all += 1;
            self.tables.observe(&packet);
            let mut breaks = self.tables.contains(packet.pid()) && self.choose_video();
            if Some(packet.pid()) != self.video {
                self.counts.other += u64::from(packet.pid() != NULL_PID);
            } else if let Some(at) = packet.timestamps() {
                let step = self.newest().map(|it| later(at.dts, it));
                breaks |= step.is_some_and(|it| !(0..=LONGEST_STEP).contains(&it));
                self.frames.truncate(if breaks { 0 } else { FRAMES - 1 });
                self.frames.push_front((at.dts, self.counts));
                is_one_piece &= !(breaks && has_frames);
                has_frames = true;
            }
            follows &= !breaks;
        }
        let bytes: usize = self.group.iter().map(Bytes::len).sum();
        if random_access || !follows || self.group.len() == GROUP_SEGMENTS || bytes > GROUP_BYTES {
            self.group.clear();
        }
        if random_access && is_one_piece || !self.group.is_empty() {
            self.group.push(payload.clone());
        }
        follows
    }

    /// Returns whether that has changed.
    fn choose_video(&mut self) -> bool {
        let has_qualities = self.tables.transport_stream_id() == TRANSPORT_STREAM_ID;
        let video = self.tables.streams().iter().find(|it| it.is_any_video());
        let video = video.filter(|it| it.stream_type == StreamType::H264 && !has_qualities);
        let pid = video.map(|it| it.pid);
        std::mem::replace(&mut self.video, pid) != pid
    }

    /// Whether its rates are those of enough frames that a keyframe among them changes little.
    pub fn is_settled(&self) -> bool {
        2 * self.frames.len() >= FRAMES
    }

    /// When its newest frame is decoded.
    pub fn newest(&self) -> Option<u64> {
        Some(self.frames.front()?.0)
    }

    pub fn rates(&self) -> Option<Rates> {
        let (new, old) = self.frames.front().zip(self.frames.back())?;
        let seconds = Some(later(new.0, old.0)).filter(|it| *it > 0)? as f64 / SECOND as f64;
        let rate = |packets: u64| (8 * PACKET_BYTES) as f64 * packets as f64 / seconds;
        Some(Rates {
            frames_per_s: (self.frames.len() - 1) as f64 / seconds,
            bits_per_s: rate(new.1.all - old.1.all),
            other_bits_per_s: rate(new.1.other - old.1.other),
        })
    }
}
