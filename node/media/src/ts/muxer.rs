//! Writes a transport stream (ISO/IEC 13818-1, 2.4) of frames, and of packets that another muxer has written.

use super::{
    packet::{PACKET_BYTES, PTS_WRAP, Packet, SECOND, Timestamps, difference, wrap},
    program::{Elementary, PAT_PID, Tables},
};
use mpeg2ts_reader::mpegts_crc::sum32;
use std::collections::BTreeMap;

const FIRST_PMT_PID: u16 = 0x1000;
const BODY_BYTES: usize = PACKET_BYTES - 4;
/// The flags of an adaptation field.
const DISCONTINUITY: u8 = 0x80;
const RANDOM_ACCESS: u8 = 0x40;
const HAS_PCR: u8 = 0x10;

/// Times are in 90 kHz ticks.
const TABLES_EVERY: i64 = SECOND / 2;
/// If the track with a program's clock pauses for this long, the other tracks move that clock on.
const CLOCK_EVERY: i64 = SECOND * 7 / 100;
/// Tracks are never this far apart, so a longer step back is a jump.
const JUMP: i64 = 6 * SECOND;

/// Adds the tables and clocks of its programs, and keeps the continuity counters unbroken.
#[derive(Default)]
pub struct Muxer {
    /// Frames are due this long after the clock, since tracks are not exactly interleaved.
    delay: i64,
    /// How far the track with a clock may be behind the others without counting as paused.
    lag: i64,
    tables: Vec<Packet>,
    tables_at: Option<u64>,
    streams: Vec<Elementary>,
    /// The last clock of each PID that carries one.
    clocks: BTreeMap<u16, Option<u64>>,
    /// The last counter of each PID and, while its packets are another muxer's, what is added to theirs.
    counters: BTreeMap<u16, (u8, Option<u8>)>,
    packets: Vec<u8>,
}

impl Muxer {
    /// One whose frames are due `delay` after the clock, and whose video may `lag` behind its audio.
    pub fn new(delay: i64, lag: i64) -> Muxer {
        Muxer {
            delay,
            lag,
            ..Muxer::default()
        }
    }

    /// Lists these programs from now on, by their numbers. The first stream of each carries its clock.
    pub fn list(&mut self, transport_stream_id: u16, programs: &[(u16, Vec<Elementary>)]) {
        let pid = |pid: u16| (0xe000 | pid).to_be_bytes();
        let (mut association, mut tables) = (Vec::new(), Vec::new());
        for (table_pid, (number, streams)) in (FIRST_PMT_PID..).zip(programs) {
            association.extend([number.to_be_bytes(), pid(table_pid)].concat());
            let mut body = [pid(streams[0].pid), [0xf0, 0]].concat();
            for stream in streams {
                body.push(stream.stream_type.into());
                body.extend([pid(stream.pid), [0xf0, 0]].concat());
            }
            // The next encoder's table has another version only if it differs.
            let version = streams.iter().map(|it| 1 + u8::from(!it.is_video())).sum();
            tables.extend(section(table_pid, 0x02, *number, version, &body));
        }
        let version = programs.len() as u8 - 1;
        let association = section(PAT_PID, 0x00, transport_stream_id, version, &association);
        self.tables = association.into_iter().chain(tables).collect();
        self.streams = programs.iter().flat_map(|it| it.1.clone()).collect();
        self.keep_clocks(programs.iter().map(|it| it.1[0].pid));
    }

    /// Lists the program of another stream from now on.
    pub fn adopt(&mut self, tables: &Tables) {
        self.tables = tables.packets().into_iter().flatten().cloned().collect();
        self.streams = tables.streams().to_vec();
        // A clock with a PID of its own comes as packets.
        let is_track = |pid: &u16| tables.streams().iter().any(|it| it.pid == *pid);
        self.keep_clocks(tables.clock_pid().filter(is_track).into_iter());
    }

    fn keep_clocks(&mut self, pids: impl Iterator<Item = u16>) {
        let clocks = pids.map(|pid| (pid, self.clocks.get(&pid).copied().flatten()));
        self.clocks = clocks.collect();
    }

    /// Writes a frame, unless its track is not listed.
    pub fn write(&mut self, pid: u16, at: Timestamps, is_keyframe: bool, frame: &[u8]) {
        let Some(stream) = self.streams.iter().find(|it| it.pid == pid) else {
            return;
        };
        let pes = pes(stream.is_any_video(), at, frame);
        self.begin_frame(pid, at.dts, is_keyframe);
        let time = wrap(at.dts as i64 - self.delay);
        let clock = self.clocks.get_mut(&pid).map(|clock| {
            let is_ahead = |last: &u64| (-JUMP..0).contains(&difference(time, *last));
            *clock.insert(clock.filter(is_ahead).unwrap_or(time))
        });
        let mut rest = self.packet(
            pid,
            true,
            u8::from(is_keyframe) * RANDOM_ACCESS,
            clock,
            &pes,
        );
        while !rest.is_empty() {
            rest = self.packet(pid, false, 0, None, rest);
        }
    }

    /// Writes what is due before a frame: the tables, and the clocks that other tracks carry.
    pub fn begin_frame(&mut self, pid: u16, dts: u64, is_keyframe: bool) {
        let is_due = |time, last, every| !(-JUMP..every).contains(&difference(time, last));
        if is_keyframe || (self.tables_at).is_none_or(|last| is_due(dts, last, TABLES_EVERY)) {
            self.tables_at = Some(dts);
            for packet in self.tables.clone() {
                (self.counters.entry(packet.pid())).and_modify(|it| it.1 = None);
                self.pass(packet);
            }
        }
        let time = wrap(dts as i64 - self.delay - self.lag);
        for (other, clock) in self.clocks.clone() {
            if other != pid && clock.is_none_or(|last| is_due(time, last, CLOCK_EVERY)) {
                self.clocks.insert(other, Some(time));
                if clock.is_some() {
                    self.packet(other, false, 0, Some(time), &[]);
                }
            }
        }
    }

    /// Writes a packet of another muxer, whose clock it follows. A gap in the continuity counters of such packets stays.
    pub fn pass(&mut self, mut packet: Packet) {
        if let Some((clock, pcr)) = self.clocks.get_mut(&packet.pid()).zip(packet.pcr()) {
            *clock = Some(pcr / 300);
            self.delay =
                (packet.timestamps()).map_or(self.delay, |it| difference(it.dts, pcr / 300));
        }
        let (last, offset) = self.counters.entry(packet.pid()).or_insert((0, Some(0)));
        let next = last.wrapping_add(packet.counts().into());
        let offset = *offset.get_or_insert(next.wrapping_sub(packet.continuity()));
        *last = packet.continuity().wrapping_add(offset) & 0x0f;
        packet.set_continuity(*last);
        self.packets.extend_from_slice(packet.bytes());
    }

    /// The packets since the last call.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.packets)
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
        let (counter, offset) = self.counters.entry(pid).or_insert_with(|| {
            flags |= DISCONTINUITY;
            (0x0f, None)
        });
        let has_payload = u8::from(!payload.is_empty());
        (*counter, *offset) = ((*counter + has_payload) & 0x0f, None);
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

/// A table of the transport stream or program with this number; `None` if it needs more than one packet.
fn section(pid: u16, table: u8, number: u16, version: u8, body: &[u8]) -> Option<Packet> {
    let (length, version) = (u8::try_from(body.len() + 9).ok()?, 0xc1 | version << 1);
    let section = [
        &[table, 0xb0, length],
        &number.to_be_bytes()[..],
        &[version, 0, 0],
        body,
    ]
    .concat();
    let [high, low] = (0x4000 | pid).to_be_bytes();
    let mut bytes = [
        &[0x47, high, low, 0x10, 0],
        &section[..],
        &sum32(&section).to_be_bytes(),
    ]
    .concat();
    bytes.resize(bytes.len().max(PACKET_BYTES), 0xff);
    Packet::new(bytes.try_into().ok()?)
}

fn pes(is_video: bool, at: Timestamps, frame: &[u8]) -> Vec<u8> {
    let stamp = |prefix: u64, ticks: u64| {
        let ticks = ticks % PTS_WRAP;
        let parts = (ticks >> 30) << 33 | (ticks >> 15 & 0x7fff) << 17 | (ticks & 0x7fff) << 1;
        (prefix << 36 | parts | 0x1_0001_0001).to_be_bytes()[3..].to_vec()
    };
    let (flags, stamps) = match at.pts == at.dts {
        true => (0x80, stamp(2, at.pts)),
        false => (0xc0, [stamp(3, at.pts), stamp(1, at.dts)].concat()),
    };
    let id = if is_video { 0xe0 } else { 0xc0 };
    // Video may leave its length open.
    let [high, low] = u16::try_from(3 + stamps.len() + frame.len())
        .unwrap_or(0)
        .to_be_bytes();
    let head = [0, 0, 1, id, high, low, 0x80, flags, stamps.len() as u8];
    [&head, &stamps[..], frame].concat()
}
