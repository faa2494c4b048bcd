//! What is known of the stream's own video, and its segments since the last keyframe. Times are in 90 kHz ticks.

use crate::media::{
    quality::TRANSPORT_STREAM_ID,
    ts::{
        packet::{NULL_PID, PACKET_BYTES, PTS_HZ, PTS_WRAP, Packet},
        program::Tables,
    },
};
use hamlet_overlay::io::Segment;
use mpeg2ts_reader::StreamType;
use std::{collections::VecDeque, sync::Arc};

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
    /// The segments since the last one with a keyframe.
    pub group: Vec<Arc<Segment>>,
    /// When the last frames are decoded, and the bytes of audio and tables that have come before each.
    frames: VecDeque<(u64, usize)>,
    other_bytes: usize,
}

impl Original {
    /// Takes the next segment. Returns whether the video goes on in it as before.
    pub fn follows_with(&mut self, segment: &Arc<Segment>) -> bool {
        let (mut follows, mut is_one_piece, mut has_frames) = (true, true, false);
        for packet in packets(&segment.payload.concat()) {
            self.tables.observe(&packet);
            let mut breaks = self.tables.contains(packet.pid()) && self.choose_video();
            if Some(packet.pid()) != self.video {
                self.other_bytes += usize::from(packet.pid() != NULL_PID) * PACKET_BYTES;
            } else if let Some(at) = packet.timestamps() {
                let step = self.newest().map(|it| later(at.dts, it));
                breaks |= step.is_some_and(|it| !(0..=LONGEST_STEP).contains(&it));
                self.frames.truncate(if breaks { 0 } else { FRAMES - 1 });
                self.frames.push_front((at.dts, self.other_bytes));
                is_one_piece &= !(breaks && has_frames);
                has_frames = true;
            }
            follows &= !breaks;
        }
        let bytes: usize = self.group.iter().map(|it| it.len()).sum();
        if segment.random_access
            || !follows
            || self.group.len() == GROUP_SEGMENTS
            || bytes > GROUP_BYTES
        {
            self.group.clear();
        }
        if segment.random_access && is_one_piece || !self.group.is_empty() {
            self.group.push(segment.clone());
        }
        follows
    }

    /// Returns whether that has changed.
    fn choose_video(&mut self) -> bool {
        let has_qualities = self.tables.transport_stream_id() == TRANSPORT_STREAM_ID;
        let video = self.tables.streams().iter().find(|it| it.is_pictures());
        let video = video.filter(|it| it.stream_type == StreamType::H264 && !has_qualities);
        let pid = video.map(|it| it.pid);
        std::mem::replace(&mut self.video, pid) != pid
    }

    /// When its newest frame is decoded.
    pub fn newest(&self) -> Option<u64> {
        Some(self.frames.front()?.0)
    }

    /// Its frames in a second, and the bits per second of all but its video.
    pub fn rates(&self) -> Option<(f64, f64)> {
        let (new, old) = self.frames.front().zip(self.frames.back())?;
        let seconds = Some(later(new.0, old.0)).filter(|it| *it > 0)? as f64 / SECOND as f64;
        Some((
            (self.frames.len() - 1) as f64 / seconds,
            8.0 * (new.1 - old.1) as f64 / seconds,
        ))
    }
}
