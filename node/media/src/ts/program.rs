//! The program of a transport stream that is played: its tables, its clock, and the points where a decoder can start.

use super::packet::{PCR_HZ, PCR_WRAP, PTS_HZ, Packet, difference};
use mpeg2ts_reader::{
    StreamType,
    descriptor::CoreDescriptors,
    mpegts_crc::sum32,
    psi::{
        pat::{PatSection, ProgramDescriptor},
        pmt::{PmtSection, StreamInfo},
    },
};
use std::time::Duration;
use tracing::info;

/// The PID of the program association table.
pub const PAT_PID: u16 = 0;
/// The longest section, in bytes, with the three before its length counts (ISO/IEC 13818-1, 2.4.4).
const SECTION_MAX: usize = 1024;
/// Bytes of a section before its body, and of the checksum after it.
const HEADER: usize = 8;
const CHECKSUM: usize = 4;

/// The tables of the program that is played: the first one with video, or the first one if none has any.
///
/// Receivers record one program of many and leave the association table as it was, so a program is there only when its
/// own table has come.
#[derive(Clone, Debug, Default)]
pub struct Tables {
    pat: Table,
    transport_stream_id: u16,
    /// In the order of the association table.
    programs: Vec<Listed>,
    /// The place of the one that is played.
    played: usize,
}

/// One of the programs that the association table lists.
#[derive(Clone, Debug, Default)]
struct Listed {
    number: u16,
    pid: u16,
    pmt: Table,
    clock_pid: Option<u16>,
    main: Option<(u16, StreamType)>,
    streams: Vec<Elementary>,
}

/// One of a program's streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elementary {
    /// The PID of its packets.
    pub pid: u16,
    /// Its type.
    pub stream_type: StreamType,
    /// The registration of a private stream (ISO/IEC 13818-1, 2.6.8).
    pub registration: Option<[u8; 4]>,
}

impl Tables {
    /// Reads a packet, if it belongs to a table.
    pub fn observe(&mut self, packet: &Packet) {
        let pid = packet.pid();
        if pid == PAT_PID {
            if let Some((section, packets)) = self.pat.observe(packet) {
                self.read_pat(&section, packets);
            }
            return;
        }
        let mut read = false;
        for program in self.programs.iter_mut().filter(|one| one.pid == pid) {
            if let Some((section, packets)) = program.pmt.observe(packet) {
                read |= program.read(&section, packets);
            }
        }
        if read {
            self.choose();
        }
    }

    fn read_pat(&mut self, section: &Section, packets: Vec<Packet>) {
        let listed: Vec<(u16, u16)> = PatSection::new(section.body())
            .programs()
            .filter_map(|program| match program {
                ProgramDescriptor::Program {
                    program_number,
                    pid,
                } => Some((program_number, pid.into())),
                ProgramDescriptor::Network { .. } => None,
            })
            .collect();
        if section.id() != 0x00 || listed.is_empty() {
            return;
        }
        self.pat.known = packets;
        self.transport_stream_id = section.number();
        let known = self.programs.iter().map(|one| (one.number, one.pid));
        if known.eq(listed.iter().copied()) {
            return;
        }
        let mut before = std::mem::take(&mut self.programs);
        self.programs = listed
            .into_iter()
            .map(|(number, pid)| {
                let same = |one: &Listed| (one.number, one.pid) == (number, pid);
                let stays = before.iter().position(same);
                stays.map_or_else(
                    || Listed {
                        number,
                        pid,
                        ..Listed::default()
                    },
                    |at| before.swap_remove(at),
                )
            })
            .collect();
        self.choose();
    }

    fn choose(&mut self) {
        let there = self.programs.iter().enumerate();
        let there = there.filter(|(_, program)| !program.pmt.known.is_empty());
        let best = there.min_by_key(|(place, program)| {
            (!program.streams.iter().any(Elementary::is_video), *place)
        });
        self.played = best.map_or(0, |(place, _)| place);
    }

    fn program(&self) -> Option<&Listed> {
        self.programs.get(self.played)
    }

    /// The number by which the association table names the whole stream.
    pub fn transport_stream_id(&self) -> u16 {
        self.transport_stream_id
    }

    /// The number of each program, the PID of its table, and its streams.
    pub fn programs(&self) -> impl Iterator<Item = (u16, u16, &[Elementary])> {
        let programs = self.programs.iter();
        programs.map(|one| (one.number, one.pid, &one.streams[..]))
    }

    /// The program's streams, in the order of its table; none until it is known.
    pub fn streams(&self) -> &[Elementary] {
        self.program().map_or(&[], |program| &program.streams)
    }

    /// Whether packets of this PID are one of the two tables.
    pub fn contains(&self, pid: u16) -> bool {
        pid == PAT_PID || self.pmt_pid() == Some(pid)
    }

    /// The PID of the program's own table.
    pub fn pmt_pid(&self) -> Option<u16> {
        self.program().map(|program| program.pid)
    }

    /// The PID that carries the program's clock.
    pub fn clock_pid(&self) -> Option<u16> {
        self.program()?.clock_pid
    }

    /// The PID of the video, or, in a program without any, of its first stream.
    pub fn main_pid(&self) -> Option<u16> {
        Some(self.program()?.main?.0)
    }

    /// The packets of the two tables, the association table first; `None` until both are known.
    pub fn packets(&self) -> Option<impl Iterator<Item = &Packet>> {
        let (pat, pmt) = (&self.pat.known, &self.program()?.pmt.known);
        (!pat.is_empty() && !pmt.is_empty()).then(|| pat.iter().chain(pmt))
    }

    /// Whether a decoder can start with this packet, once it has the tables: a key frame begins, or, in a
    /// program without video, anything does.
    pub fn random_access(&self, packet: &Packet) -> bool {
        let Some((pid, stream_type)) = self.program().and_then(|program| program.main) else {
            return false;
        };
        packet.pid() == pid
            && packet.starts_unit()
            && (!is_video(stream_type)
                || packet.random_access()
                || packet
                    .pes_payload()
                    .is_some_and(|payload| holds_key_frame(stream_type, payload)))
    }
}

impl Listed {
    /// Takes its table from a section; whether it is one.
    fn read(&mut self, section: &Section, packets: Vec<Packet>) -> bool {
        // Several programs may have their tables under one PID.
        if section.id() != 0x02 || section.number() != self.number {
            return false;
        }
        let Ok(pmt) = PmtSection::from_bytes(section.body()) else {
            return false;
        };
        self.clock_pid = Some(pmt.pcr_pid().into());
        self.streams = pmt
            .streams()
            .map(|stream| Elementary {
                pid: stream.elementary_pid().into(),
                stream_type: stream.stream_type(),
                registration: registration(&stream),
            })
            .collect();
        let main = self.streams.iter().find(|stream| stream.is_video());
        self.main = main
            .or(self.streams.first())
            .map(|stream| (stream.pid, stream.stream_type));
        self.pmt.known = packets;
        true
    }
}

impl Elementary {
    /// One of this type, without a registration.
    pub fn new(pid: u16, stream_type: StreamType) -> Elementary {
        Elementary {
            pid,
            stream_type,
            registration: None,
        }
    }

    /// Whether it is video, as far as its type tells.
    pub fn is_video(&self) -> bool {
        is_video(self.stream_type)
    }

    /// Whether it is video of any kind.
    pub fn is_any_video(&self) -> bool {
        self.is_video() || self.registration.as_ref() == Some(b"AV01")
    }

    /// Whether it is sound, as far as its type tells.
    pub fn is_sound(&self) -> bool {
        !self.is_any_video() && self.sound_name().is_some()
    }

    /// The name of its codec, for people.
    pub fn name(&self) -> String {
        let known = match u8::from(self.stream_type) {
            0x06 if self.is_any_video() => Some("AV1"),
            0x01 => Some("MPEG-1 video"),
            0x02 => Some("MPEG-2 video"),
            0x10 => Some("MPEG-4 part 2 video"),
            0x1b => Some("H.264"),
            0x24 => Some("H.265 (HEVC)"),
            0x33 => Some("H.266 (VVC)"),
            0xd1 => Some("Dirac"),
            0xea => Some("VC-1"),
            _ => self.sound_name(),
        };
        known.map_or_else(
            || format!("stream type {:#04x}", u8::from(self.stream_type)),
            str::to_owned,
        )
    }

    fn sound_name(&self) -> Option<&'static str> {
        match (u8::from(self.stream_type), self.registration.as_ref()) {
            (0x03 | 0x04, _) => Some("MPEG audio (MP2 or MP3)"),
            (0x0f, _) => Some("AAC"),
            (0x11, _) => Some("AAC in LATM"),
            (0x81, _) | (_, Some(b"AC-3")) => Some("AC-3 (Dolby Digital)"),
            (0x87, _) | (_, Some(b"EAC3")) => Some("E-AC-3 (Dolby Digital Plus)"),
            (_, Some(b"Opus")) => Some("Opus"),
            (_, Some(b"BSSD")) => Some("SMPTE 302M"),
            _ => None,
        }
    }
}

fn registration(stream: &StreamInfo) -> Option<[u8; 4]> {
    stream
        .descriptors::<CoreDescriptors>()
        .find_map(|descriptor| match descriptor {
            Ok(CoreDescriptors::Registration(found)) => Some(found.format_identifier().0.0),
            _ => None,
        })
}

/// One table: its last whole version as packets, and what is coming in.
#[derive(Clone, Debug, Default)]
struct Table {
    known: Vec<Packet>,
    coming: Vec<Packet>,
    bytes: Vec<u8>,
}

impl Table {
    /// Takes a packet of the table. Returns the section that it completes, if its checksum is right, and the packets that hold it.
    /// Bytes after a section are left out until the next one begins.
    fn observe(&mut self, packet: &Packet) -> Option<(Section, Vec<Packet>)> {
        let payload = packet.payload().filter(|payload| !payload.is_empty())?;
        if packet.starts_unit() {
            let (&pointer, rest) = payload.split_first()?;
            self.coming.clear();
            self.bytes.clear();
            self.bytes
                .extend_from_slice(rest.get(usize::from(pointer)..)?);
        } else if self.coming.is_empty() {
            return None;
        } else {
            self.bytes.extend_from_slice(payload);
        }
        self.coming.push(packet.clone());
        let length =
            usize::from(u16::from_be_bytes([*self.bytes.get(1)?, *self.bytes.get(2)?]) & 0x0fff)
                + 3;
        if !(HEADER + CHECKSUM..=SECTION_MAX).contains(&length) {
            self.coming.clear();
            return None;
        }
        // The checksum of a section with its checksum is zero.
        let section = self
            .bytes
            .get(..length)
            .map(|bytes| Section(bytes.to_vec()))?;
        let packets = std::mem::take(&mut self.coming);
        (section.is_valid_now() && sum32(&section.0) == 0).then_some((section, packets))
    }
}

/// A whole section whose checksum is right.
struct Section(Vec<u8>);

impl Section {
    /// The kind of its table.
    fn id(&self) -> u8 {
        self.0[0]
    }

    /// Whether it is in force, and not only announced.
    fn is_valid_now(&self) -> bool {
        self.0[5] & 1 == 1
    }

    /// The stream or program that it is about.
    fn number(&self) -> u16 {
        u16::from_be_bytes([self.0[3], self.0[4]])
    }

    fn body(&self) -> &[u8] {
        &self.0[HEADER..self.0.len() - CHECKSUM]
    }
}

/// Whether the elementary stream of this type begins with what a decoder needs to start, for muxers that do not set the
/// random access indicator.
///
/// Looks for parameter sets or intra pictures: H.264 NAL units 5 and 7 (H.264, table 7-1), H.265 NAL units
/// 16 to 23 and 32 to 34 (H.265, table 7-1), and the sequence header of MPEG-1 and MPEG-2 video.
fn holds_key_frame(stream_type: StreamType, payload: &[u8]) -> bool {
    let starts = |wanted: fn(u8) -> bool| {
        payload
            .windows(4)
            .any(|bytes| bytes[..3] == [0, 0, 1] && wanted(bytes[3]))
    };
    match stream_type {
        StreamType::H264 => starts(|unit| matches!(unit & 0x1f, 5 | 7)),
        StreamType::H265 => starts(|unit| matches!(unit >> 1 & 0x3f, 16..=23 | 32..=34)),
        StreamType::ISO_11172_VIDEO | StreamType::H262 => starts(|code| code == 0xb3),
        _ => false,
    }
}

/// Whether streams of this type are video.
fn is_video(stream_type: StreamType) -> bool {
    // 0x10 MPEG-4 part 2, 0x33 H.266, 0xd1 Dirac, 0xea VC-1
    matches!(
        stream_type,
        StreamType::ISO_11172_VIDEO | StreamType::H262 | StreamType::H264 | StreamType::H265
    ) || matches!(u8::from(stream_type), 0x10 | 0x33 | 0xd1 | 0xea)
}

/// The next PCR is due after this long (ISO/IEC 13818-1, 2.7.2). But ffmpeg writes them only with frames of video, of which slides have few.
const PCR_DUE: u64 = PCR_HZ / 10;
/// A larger step to a PCR is a jump, not time that passed. Players' timelines have the same limit.
const STEP_MAX: u64 = 10 * PCR_HZ;
/// A frame that is farther ahead of the clock has another one.
const FRAME_STEP_MAX: u64 = 2 * PCR_HZ;

/// How the clock has moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// This much time has passed.
    Passed(Duration),
    /// The clock jumped, or this is its first PCR.
    Jump,
}

/// The time that has passed in a stream, by its PCRs, and by its frames while a PCR is overdue.
#[derive(Clone, Debug, Default)]
pub struct Clock {
    last: Option<u64>,
    /// How far frames have moved it beyond the last PCR.
    ahead_ticks: u64,
    elapsed_ticks: u64,
}

impl Clock {
    /// Takes a PCR in 27 MHz ticks; `discontinuity` says that its muxer announced a jump.
    pub fn observe(&mut self, pcr: u64, discontinuity: bool) -> Step {
        let pcr = pcr % PCR_WRAP;
        let step = self
            .last
            .replace(pcr)
            .map(|last| (pcr + PCR_WRAP - last) % PCR_WRAP)
            .filter(|&step| !discontinuity && step <= self.ahead_ticks + STEP_MAX);
        let ahead = std::mem::take(&mut self.ahead_ticks);
        let Some(step) = step else {
            return Step::Jump;
        };
        self.ahead_ticks = ahead.saturating_sub(step);
        self.pass(step.saturating_sub(ahead))
    }

    /// Takes a frame that is decoded this long after the one with the last PCR, in 27 MHz ticks.
    fn follow(&mut self, ticks: u64) -> Option<Step> {
        let step = ticks.saturating_sub(PCR_DUE + self.ahead_ticks);
        (1..=FRAME_STEP_MAX).contains(&step).then(|| {
            self.ahead_ticks += step;
            self.pass(step)
        })
    }

    fn pass(&mut self, ticks: u64) -> Step {
        self.elapsed_ticks += ticks;
        Step::Passed(duration(ticks))
    }

    /// Forgets the last PCR: the next one comes from another program's clock.
    pub fn restart(&mut self) {
        self.last = None;
    }

    /// How much time has passed in the stream, jumps left out.
    pub fn elapsed(&self) -> Duration {
        duration(self.elapsed_ticks)
    }
}

fn duration(ticks: u64) -> Duration {
    let seconds = Duration::from_secs(ticks / PCR_HZ);
    seconds + Duration::from_nanos((ticks % PCR_HZ) * 1000 / 27)
}

/// The tables of a program, and its clock.
#[derive(Default)]
pub struct Program {
    tables: Tables,
    clock: Clock,
    clock_pid: Option<u16>,
    /// When the frame that came with the last PCR is decoded.
    clock_dts: Option<u64>,
}

impl Program {
    /// Takes the stream's next packet; returns the step of time if it moves the program's clock.
    pub fn observe(&mut self, packet: &Packet) -> Option<Step> {
        self.tables.observe(packet);
        let wanted = self.tables.clock_pid().or(self.clock_pid);
        let has_clock = wanted.is_none_or(|wanted| wanted == packet.pid());
        let Some(pcr) = packet.pcr().filter(|_| has_clock) else {
            return self.follow(packet);
        };
        self.clock_dts = packet.timestamps().map(|it| it.dts);
        if self.clock_pid.replace(packet.pid()) != Some(packet.pid()) {
            self.clock.restart();
        }
        let first = self.clock.elapsed() == Duration::ZERO;
        let step = self.clock.observe(pcr, packet.is_discontinuity());
        if step == Step::Jump && !first {
            info!(
                "the input's clock jumps after {:?}; the stream goes on",
                self.clock.elapsed()
            );
        }
        Some(step)
    }

    /// Lets a frame of its video or audio move the clock.
    fn follow(&mut self, packet: &Packet) -> Option<Step> {
        let since = difference(packet.timestamps()?.dts, self.clock_dts?);
        let mut streams = self.tables.streams().iter();
        streams.find(|it| it.pid == packet.pid() && (it.is_any_video() || it.is_sound()))?;
        self.clock
            .follow(u64::try_from(since).ok()? * (PCR_HZ / PTS_HZ))
    }

    /// Its tables.
    pub fn tables(&self) -> &Tables {
        &self.tables
    }

    /// Whether it has a clock.
    pub fn has_clock(&self) -> bool {
        self.clock_pid.is_some()
    }

    /// How much time has passed in the stream.
    pub fn elapsed(&self) -> Duration {
        self.clock.elapsed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ts::{fixtures, packet::Timestamps};
    use proptest::prelude::*;

    const AT: Timestamps = Timestamps { pts: 0, dts: 0 };

    fn known() -> Tables {
        let mut tables = Tables::default();
        tables.observe(&fixtures::pat(0));
        tables.observe(&fixtures::pmt(0));
        tables
    }

    #[test]
    fn tables_tell_video_and_clock() {
        let tables = known();
        assert_eq!(tables.clock_pid(), Some(fixtures::VIDEO_PID));
        assert_eq!(tables.pmt_pid(), Some(fixtures::PMT_PID));
        assert_eq!(tables.packets().unwrap().count(), 2);
        assert!(tables.random_access(&fixtures::video(0, None, AT, true)));
        assert!(!tables.random_access(&fixtures::video(0, None, AT, false)));
        assert!(!tables.random_access(&fixtures::middle(fixtures::VIDEO_PID, 0)));
    }

    #[test]
    fn a_broken_table_does_not_replace_a_good_one() {
        let mut tables = known();
        let mut bytes = *fixtures::pat(1).bytes();
        bytes[17] ^= 1;
        tables.observe(&Packet::new(bytes).unwrap());
        assert_eq!(tables.pmt_pid(), Some(fixtures::PMT_PID));
        assert_eq!(tables.packets().unwrap().count(), 2);
    }

    #[test]
    fn packets_after_a_refused_table_are_not_kept() {
        let mut tables = known();
        // A sound section, but no association table.
        tables.observe(&fixtures::section(PAT_PID, 1, 1, &[0, 1, 0xf0, 0]));
        for _ in 0..100 {
            tables.observe(&fixtures::middle(PAT_PID, 0));
        }
        assert_eq!(tables.pat.coming.len(), 0);
        assert_eq!(tables.packets().unwrap().count(), 2);
    }

    /// A table of programs with these numbers, each with its own table under the PID that is 0x1000 above.
    fn pat_of(numbers: &[u16]) -> Packet {
        let list = numbers.iter().flat_map(|number| {
            let [high, low] = number.to_be_bytes();
            [high, low, 0xf0, low]
        });
        fixtures::section(PAT_PID, 0, 0, &list.collect::<Vec<u8>>())
    }

    /// The table of the program with this number, with one stream.
    fn pmt_of(number: u8, stream_type: u8) -> Packet {
        let body = [0xe1, number, 0xf0, 0, stream_type, 0xe1, number, 0xf0, 0];
        fixtures::section_of(0x1000 | u16::from(number), 0, 2, number.into(), &body)
    }

    #[test]
    fn the_first_program_that_is_there_and_has_video_is_played() {
        let mut tables = Tables::default();
        tables.observe(&pat_of(&[1, 2, 3, 4]));
        assert!(tables.packets().is_none());
        // The first program was not recorded, and the second is a radio.
        for (number, stream_type) in [(2, 0x03), (4, 0x1b), (3, 0x1b)] {
            tables.observe(&pmt_of(number, stream_type));
            let played = [None, None, Some(0x102), Some(0x103), Some(0x104)];
            assert_eq!(tables.main_pid(), played[usize::from(number)]);
        }
        assert_eq!(tables.pmt_pid(), Some(0x1003));
        tables.observe(&pat_of(&[1, 2, 4]));
        assert_eq!(tables.main_pid(), Some(0x104));
    }

    #[test]
    fn tables_that_are_not_yet_valid_are_left_out() {
        let mut tables = known();
        let next = fixtures::not_yet_valid(fixtures::pmt_of(1, 0x24, 0x0f));
        tables.observe(&next);
        assert_eq!(tables.streams()[0].stream_type, StreamType::H264);
        tables.observe(&fixtures::pmt_of(1, 0x24, 0x0f));
        assert_eq!(tables.streams()[0].stream_type, StreamType::H265);
    }

    proptest! {
        #[test]
        fn any_packets_can_be_observed(
            packets in prop::collection::vec(
                (0u8..3, any::<bool>(), prop::collection::vec(any::<u8>(), 184)), 0..40,
            ),
        ) {
            let mut tables = known();
            for (pid, start, body) in packets {
                let pid = [PAT_PID, fixtures::PMT_PID, fixtures::VIDEO_PID][usize::from(pid)];
                let mut bytes = vec![0x47, (pid >> 8) as u8 | u8::from(start) << 6, pid as u8, 0x10];
                bytes.extend_from_slice(&body);
                let packet = Packet::new(bytes.try_into().unwrap()).unwrap();
                tables.observe(&packet);
                tables.random_access(&packet);
            }
            // The checksum of 2^-32 chance aside, noise changes nothing.
            prop_assert_eq!(tables.packets().unwrap().count(), 2);
        }
    }

    #[test]
    fn streams_have_names() {
        let stream = |stream_type, registration| Elementary {
            pid: 0x100,
            stream_type: StreamType::from(stream_type),
            registration,
        };
        assert_eq!(stream(0x24, None).name(), "H.265 (HEVC)");
        assert_eq!(stream(0x06, Some(*b"Opus")).name(), "Opus");
        assert_eq!(stream(0x06, Some(*b"AV01")).name(), "AV1");
        assert_eq!(stream(0x99, None).name(), "stream type 0x99");
        assert!(stream(0x06, Some(*b"AC-3")).is_sound());
        // Subtitles and the like need not be played.
        assert!(!stream(0x06, None).is_sound());
    }

    #[test]
    fn parameter_sets_and_intra_pictures_start_a_decoder() {
        let h264 =
            |unit| holds_key_frame(StreamType::H264, &[0, 0, 0, 1, 9, 0xf0, 0, 0, 1, unit, 1]);
        assert!(h264(0x67) && h264(0x65));
        assert!(!h264(0x41) && !h264(0x06));
        let h265 = |unit: u8| holds_key_frame(StreamType::H265, &[0, 0, 1, unit << 1, 1]);
        assert!(h265(19) && h265(33) && !h265(1));
        assert!(holds_key_frame(StreamType::H262, &[0, 0, 1, 0xb3]));
        assert!(!holds_key_frame(StreamType::H262, &[0, 0, 1, 0x00]));
    }

    #[test]
    fn the_clock_runs_on_over_the_wrap() {
        let mut clock = Clock::default();
        assert_eq!(clock.observe(PCR_WRAP - 13_500_000, false), Step::Jump);
        let second = Step::Passed(Duration::from_secs(1));
        assert_eq!(clock.observe(13_500_000, false), second);
        assert_eq!(clock.elapsed(), Duration::from_secs(1));
    }

    #[test]
    fn jumps_do_not_count_as_time() {
        let mut clock = Clock::default();
        clock.observe(100 * PCR_HZ, false);
        assert_eq!(clock.observe(99 * PCR_HZ, false), Step::Jump);
        assert_eq!(clock.observe(110 * PCR_HZ, false), Step::Jump);
        assert_eq!(clock.observe(110 * PCR_HZ + 1, true), Step::Jump);
        assert_eq!(clock.elapsed(), Duration::ZERO);
    }

    proptest! {
        #[test]
        fn small_steps_add_up_from_anywhere(
            start in 0..PCR_WRAP, steps in prop::collection::vec(0..=STEP_MAX, 1..50),
        ) {
            let mut clock = Clock::default();
            let mut pcr = start;
            clock.observe(pcr, false);
            for step in &steps {
                pcr = (pcr + step) % PCR_WRAP;
                clock.observe(pcr, false);
            }
            prop_assert_eq!(clock.elapsed(), duration(steps.iter().sum()));
        }
    }
}
