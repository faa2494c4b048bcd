//! Writes a transport stream of one program with H.264 and AAC (ISO/IEC 13818-1, 2.4).
//!
//! Players start anew when the program's table changes. So once there is video, a new track is listed only at a keyframe.

use crate::ts::{
    packet::{PACKET_BYTES, PTS_HZ, PTS_WRAP, Timestamps},
    program::PAT_PID,
};
use mpeg2ts_reader::mpegts_crc::sum32;
use std::collections::{BTreeMap, BTreeSet};

const PMT_PID: u16 = 0x1000;
const BODY_BYTES: usize = PACKET_BYTES - 4;
/// The flags of an adaptation field.
const DISCONTINUITY: u8 = 0x80;
const RANDOM_ACCESS: u8 = 0x40;
const HAS_PCR: u8 = 0x10;

/// Frames are due this long after the clock, since tracks are not exactly interleaved. Times are in 90 kHz ticks.
const DELAY: u64 = PTS_HZ / 5;
const TABLES_EVERY: u64 = PTS_HZ / 2;
/// If video pauses for this long, audio moves the clock on.
const CLOCK_EVERY: u64 = PTS_HZ * 7 / 100;

/// Each is its PID. The first one that is listed carries the clock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Track {
    Video = 0x100,
    Audio = 0x101,
}

#[derive(Default)]
pub(super) struct Muxer {
    added: BTreeSet<Track>,
    listed: BTreeSet<Track>,
    clock: Option<u64>,
    tables_at: Option<u64>,
    /// The last continuity counter of each PID.
    counters: BTreeMap<u16, u8>,
    packets: Vec<u8>,
}

impl Muxer {
    pub fn add(&mut self, track: Track) {
        self.added.insert(track);
    }

    /// The packets of a frame; none if its track is not listed yet.
    pub fn write(
        &mut self,
        track: Track,
        at: Timestamps,
        is_keyframe: bool,
        frame: &[u8],
    ) -> Vec<u8> {
        if is_keyframe || self.listed.is_empty() {
            self.listed.clone_from(&self.added);
        }
        let Some(&leader) = self.listed.first().filter(|_| self.listed.contains(&track)) else {
            return Vec::new();
        };
        let before = self.clock.unwrap_or(at.dts);
        let ahead = Some(between(before, at.dts)).filter(|it| *it < PTS_WRAP / 2);
        let ticks = track == leader || ahead >= Some(CLOCK_EVERY);
        let clock = *self.clock.insert(if ticks && ahead.is_some() {
            at.dts
        } else {
            before
        });
        if is_keyframe
            || self
                .tables_at
                .is_none_or(|last| between(last, clock) >= TABLES_EVERY)
        {
            self.tables_at = Some(clock);
            self.tables(leader);
        }
        if ticks && track != leader {
            self.packet(leader as u16, false, 0, Some(clock), &[]);
        }
        let flags = u8::from(is_keyframe) * RANDOM_ACCESS;
        let pes = pes(track, at, frame);
        let mut rest = self.packet(
            track as u16,
            true,
            flags,
            (track == leader).then_some(clock),
            &pes,
        );
        while !rest.is_empty() {
            rest = self.packet(track as u16, false, 0, None, rest);
        }
        std::mem::take(&mut self.packets)
    }

    fn tables(&mut self, leader: Track) {
        let pid = |pid: u16| (0xe000 | pid).to_be_bytes();
        self.section(PAT_PID, 0x00, 0, &[[0, 1], pid(PMT_PID)].concat());
        let (mut program, mut version) = ([pid(leader as u16), [0xf0, 0]].concat(), 0);
        for &track in &self.listed {
            let (stream_type, bit) = if track == Track::Video {
                (0x1b, 1)
            } else {
                (0x0f, 2)
            };
            program.push(stream_type);
            program.extend([pid(track as u16), [0xf0, 0]].concat());
            // The next encoder's table has another version only if it differs.
            version |= bit;
        }
        self.section(PMT_PID, 0x02, version, &program);
    }

    /// Writes a table of transport stream 1, or of its program 1.
    fn section(&mut self, pid: u16, table: u8, version: u8, body: &[u8]) {
        let head = [
            table,
            0xb0,
            body.len() as u8 + 9,
            0,
            1,
            0xc1 | version << 1,
            0,
            0,
        ];
        let section = [&head, body].concat();
        let mut payload = [&[0], &section[..], &sum32(&section).to_be_bytes()].concat();
        payload.resize(BODY_BYTES, 0xff);
        self.packet(pid, true, 0, None, &payload);
    }

    /// Writes one packet, and returns the part of the payload that did not fit.
    fn packet<'a>(
        &mut self,
        pid: u16,
        starts: bool,
        mut flags: u8,
        pcr: Option<u64>,
        payload: &'a [u8],
    ) -> &'a [u8] {
        let counter = self.counters.entry(pid).or_insert_with(|| {
            flags |= DISCONTINUITY;
            0x0f
        });
        let has_payload = u8::from(!payload.is_empty());
        *counter = (*counter + has_payload) & 0x0f;
        let mut field = vec![0, flags];
        if let Some(base) = pcr {
            field[1] |= HAS_PCR;
            field.extend(&(base << 15 | 0x7e00).to_be_bytes()[2..]);
        }
        let room = BODY_BYTES - if field[1] == 0 { 0 } else { field.len() };
        let (payload, rest) = payload.split_at(payload.len().min(room));
        field[0] = (BODY_BYTES - payload.len()).saturating_sub(1) as u8;
        field.resize(BODY_BYTES - payload.len(), 0xff);
        let [high, low] = pid.to_be_bytes();
        let control = u8::from(!field.is_empty()) << 5 | has_payload << 4 | *counter;
        self.packets
            .extend([0x47, u8::from(starts) << 6 | high, low, control]);
        self.packets.extend(field);
        self.packets.extend_from_slice(payload);
        rest
    }
}

fn between(from: u64, to: u64) -> u64 {
    to.wrapping_sub(from) % PTS_WRAP
}

fn pes(track: Track, at: Timestamps, frame: &[u8]) -> Vec<u8> {
    let stamp = |prefix: u64, ticks: u64| {
        let ticks = (ticks + DELAY) % PTS_WRAP;
        let parts = (ticks >> 30) << 33 | (ticks >> 15 & 0x7fff) << 17 | (ticks & 0x7fff) << 1;
        (prefix << 36 | parts | 0x1_0001_0001).to_be_bytes()[3..].to_vec()
    };
    let (flags, stamps) = match at.pts == at.dts {
        true => (0x80, stamp(2, at.pts)),
        false => (0xc0, [stamp(3, at.pts), stamp(1, at.dts)].concat()),
    };
    let id = if track == Track::Video { 0xe0 } else { 0xc0 };
    // Video may leave its length open.
    let [high, low] = u16::try_from(3 + stamps.len() + frame.len())
        .unwrap_or(0)
        .to_be_bytes();
    let head = [0, 0, 1, id, high, low, 0x80, flags, stamps.len() as u8];
    [&head, &stamps[..], frame].concat()
}
