//! Packets of a transport stream: finding them in bytes, reading them, and changing them in place.
//!
//! The sync byte may also occur inside a packet, so bytes count as packets when `RUN` sync bytes follow each other at
//! the right distance. At the beginning the search gives up after [`SEARCH_BYTES`]; once packets have come, it never
//! does, since recordings have holes.

use bytes::{Buf, BytesMut};
use mpeg2ts_reader::{
    packet as reader,
    pes::{PesContents, PesHeader, PtsDts, Timestamp},
};

/// The length of a packet, in bytes.
pub const PACKET_BYTES: usize = 188;
/// The PID of packets that carry nothing.
pub const NULL_PID: u16 = 0x1fff;
/// Ticks per second of the 27 MHz clock that a PCR counts.
pub const PCR_HZ: u64 = 27_000_000;
/// Ticks per second of the 90 kHz clock that a PTS and a DTS count.
pub const PTS_HZ: u64 = 90_000;
/// The same as a signed length of time.
pub const SECOND: i64 = PTS_HZ as i64;
/// PTS, DTS and the base of a PCR wrap here: 33 bits.
pub const PTS_WRAP: u64 = 1 << 33;
/// A PCR in 27 MHz ticks wraps here.
pub const PCR_WRAP: u64 = PTS_WRAP * 300;

const SYNC_BYTE: u8 = 0x47;
/// The place of the flags of an adaptation field.
const FLAGS: usize = 5;
/// The place of a PCR, if there is one.
const PCR: usize = 6;

/// From `from` to `to`, the short way round, in 90 kHz ticks.
pub fn difference(to: u64, from: u64) -> i64 {
    let forward = ((to + PTS_WRAP - from % PTS_WRAP) % PTS_WRAP) as i64;
    match forward > PTS_WRAP as i64 / 2 {
        true => forward - PTS_WRAP as i64,
        false => forward,
    }
}

/// The timestamp of a time in 90 kHz ticks.
pub fn wrap(ticks: i64) -> u64 {
    ticks.rem_euclid(PTS_WRAP as i64) as u64
}

/// The packets of a segment.
pub fn packets(payload: &[u8]) -> impl Iterator<Item = Packet> {
    let all = payload.as_chunks().0.iter();
    all.filter_map(|bytes| Packet::new(*bytes))
}

/// A packet: 188 bytes that begin with the sync byte.
#[derive(Clone, PartialEq, Eq)]
pub struct Packet([u8; PACKET_BYTES]);

/// A PES header that goes on in the next packet, so that its timestamps cannot be changed in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a PES header is split over two packets")]
pub struct SplitHeader;

/// The timestamps of a PES packet, in 90 kHz ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timestamps {
    /// When to show it.
    pub pts: u64,
    /// When to decode it; the same as `pts` unless frames are reordered.
    pub dts: u64,
}

impl Packet {
    /// The packet in these bytes, if they begin with the sync byte.
    pub fn new(bytes: [u8; PACKET_BYTES]) -> Option<Packet> {
        (bytes[0] == SYNC_BYTE).then_some(Packet(bytes))
    }

    /// A packet that carries nothing.
    pub fn null() -> Packet {
        let mut bytes = [0xff; PACKET_BYTES];
        bytes[..4].copy_from_slice(&[SYNC_BYTE, (NULL_PID >> 8) as u8, NULL_PID as u8, 0x10]);
        Packet(bytes)
    }

    /// A packet without payload that tells a decoder that something is missing from this PID; `continuity`
    /// is the counter of the packet that follows.
    pub fn discontinuity(pid: u16, continuity: u8) -> Packet {
        let mut bytes = [0xff; PACKET_BYTES];
        bytes[..6].copy_from_slice(&[
            SYNC_BYTE,
            (pid >> 8) as u8 & 0x1f,
            pid as u8,
            // An adaptation field only: such a packet repeats the counter before it.
            0x20 | (continuity.wrapping_sub(1) & 0x0f),
            (PACKET_BYTES - FLAGS) as u8,
            0x80,
        ]);
        Packet(bytes)
    }

    /// The bytes.
    pub fn bytes(&self) -> &[u8; PACKET_BYTES] {
        &self.0
    }

    fn reader(&self) -> reader::Packet<'_> {
        reader::Packet::new(&self.0)
    }

    /// Its PID.
    pub fn pid(&self) -> u16 {
        self.reader().pid().into()
    }

    /// Whether a PES packet or a section starts in it.
    pub fn starts_unit(&self) -> bool {
        self.reader().payload_unit_start_indicator()
    }

    /// What follows its header and adaptation field.
    pub fn payload(&self) -> Option<&[u8]> {
        self.reader().payload()
    }

    /// Whether it carries something, so that its continuity counter is one up from the one before.
    pub fn counts(&self) -> bool {
        self.reader().adaptation_control().has_payload()
    }

    /// Whether its muxer says that a decoder can start here.
    pub fn random_access(&self) -> bool {
        self.reader()
            .adaptation_field()
            .is_some_and(|field| field.random_access_indicator())
    }

    /// Whether its muxer says that clock or counters jump here.
    pub fn is_discontinuity(&self) -> bool {
        self.reader()
            .adaptation_field()
            .is_some_and(|field| field.discontinuity_indicator())
    }

    /// The four bits that count the packets of a PID.
    pub fn continuity(&self) -> u8 {
        self.0[3] & 0x0f
    }

    /// Sets the continuity counter.
    pub fn set_continuity(&mut self, counter: u8) {
        self.0[3] = (self.0[3] & 0xf0) | (counter & 0x0f);
    }

    /// The program's clock, in 27 MHz ticks below [`PCR_WRAP`].
    pub fn pcr(&self) -> Option<u64> {
        let pcr = self.reader().adaptation_field()?.pcr().ok()?;
        // Nine bits can say up to 511, but count to 300.
        Some((pcr.base() * 300 + u64::from(pcr.extension())) % PCR_WRAP)
    }

    /// The timestamps of the PES packet that starts here, if one with timestamps does.
    pub fn timestamps(&self) -> Option<Timestamps> {
        let (pts, dts) = match self.pes_timestamps()? {
            PtsDts::PtsOnly(pts) => (pts.ok()?, None),
            PtsDts::Both { pts, dts } => (pts.ok()?, Some(dts.ok()?)),
            PtsDts::None | PtsDts::Invalid => return None,
        };
        Some(Timestamps {
            pts: pts.value(),
            dts: dts.unwrap_or(pts).value(),
        })
    }

    fn pes_timestamps(&self) -> Option<PtsDts> {
        if !self.starts_unit() {
            return None;
        }
        match PesHeader::from_bytes(self.payload()?)?.contents() {
            PesContents::Parsed(Some(header)) => header.pts_dts().ok(),
            _ => None,
        }
    }

    /// The elementary stream's bytes in a packet in which a PES packet starts.
    pub fn pes_payload(&self) -> Option<&[u8]> {
        if !self.starts_unit() {
            return None;
        }
        match PesHeader::from_bytes(self.payload()?)?.contents() {
            PesContents::Parsed(header) => Some(header?.payload()),
            PesContents::Payload(payload) => Some(payload),
        }
    }

    /// Moves PCR, PTS and DTS later by `ticks` of the 90 kHz clock, round the wrap.
    pub fn delay(&mut self, ticks: u64) -> Result<(), SplitHeader> {
        let ticks = ticks % PTS_WRAP;
        if let Some(pcr) = self.pcr() {
            self.set_pcr((pcr + ticks * 300) % PCR_WRAP);
        }
        if let Some(at) = self.timestamp_offsets()? {
            for at in at.into_iter().flatten() {
                let Ok(old) = Timestamp::from_bytes(&self.0[at..at + 5]) else {
                    continue;
                };
                self.set_timestamp(at, (old.value() + ticks) % PTS_WRAP);
            }
        }
        Ok(())
    }

    fn set_pcr(&mut self, pcr: u64) {
        let (base, extension) = (pcr / 300, pcr % 300);
        self.0[PCR..PCR + 6].copy_from_slice(&[
            (base >> 25) as u8,
            (base >> 17) as u8,
            (base >> 9) as u8,
            (base >> 1) as u8,
            ((base << 7) as u8 & 0x80) | 0x7e | (extension >> 8) as u8,
            extension as u8,
        ]);
    }

    /// The places of PTS and DTS in the packet; `None` if it has none.
    fn timestamp_offsets(&self) -> Result<Option<[Option<usize>; 2]>, SplitHeader> {
        let Some(payload) = self.payload().filter(|_| self.starts_unit()) else {
            return Ok(None);
        };
        let start = PACKET_BYTES - payload.len();
        let prefix = payload.len().min(3);
        if payload[..prefix] != [0, 0, 1][..prefix] {
            return Ok(None);
        }
        let Some(&[stream_id, _, _, _, flags]) = payload.get(3..8) else {
            return Err(SplitHeader);
        };
        // Table 2-21: these have no header beyond their length.
        let bare = matches!(stream_id, 0xbc | 0xbe | 0xbf | 0xf0..=0xf2 | 0xf8 | 0xff);
        let count = match flags >> 6 {
            0b10 => 1,
            0b11 => 2,
            _ => 0,
        };
        if bare || count == 0 {
            return Ok(None);
        }
        if payload.len() < 9 + 5 * count {
            return Err(SplitHeader);
        }
        Ok(Some([Some(start + 9), (count == 2).then_some(start + 14)]))
    }

    fn set_timestamp(&mut self, at: usize, ticks: u64) {
        let bytes = &mut self.0[at..at + 5];
        // The four bits before it and the marker bits between its parts stay.
        bytes[0] = (bytes[0] & 0xf1) | ((ticks >> 29) as u8 & 0x0e);
        bytes[1] = (ticks >> 22) as u8;
        bytes[2] = (bytes[2] & 0x01) | ((ticks >> 14) as u8 & 0xfe);
        bytes[3] = (ticks >> 7) as u8;
        bytes[4] = (bytes[4] & 0x01) | ((ticks << 1) as u8 & 0xfe);
    }
}

impl std::fmt::Debug for Packet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Packet")
            .field("pid", &self.pid())
            .field("continuity", &self.continuity())
            .field("starts_unit", &self.starts_unit())
            .field("pcr", &self.pcr())
            .finish_non_exhaustive()
    }
}

/// How many sync bytes in a row show where packets are.
const RUN: usize = 5;
/// How far the first packet is searched for.
pub const SEARCH_BYTES: usize = 64 * 1024;
/// Distances from one packet to the next: plain, with a time code before each (Blu-ray, AVCHD, some receivers), and with
/// parity after it.
const STEPS: [usize; 3] = [PACKET_BYTES, 192, 204];

/// A finding of a [`Framer`].
#[derive(Debug, PartialEq, Eq)]
pub enum Item {
    /// A packet.
    Packet(Packet),
    /// Bytes that belong to no packet; they are left out.
    Skipped {
        /// Their place in the input.
        offset: u64,
        /// How many.
        bytes: u64,
    },
    /// The input ended inside a packet, which is left out.
    Truncated {
        /// The packet's place in the input.
        offset: u64,
        /// How many of its bytes there are.
        bytes: u64,
    },
}

/// There are no packets where they should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FramingError {
    /// Nothing like packets.
    #[error("no MPEG-TS packets in the {searched} bytes from offset {offset}")]
    NotTs {
        /// The place where the search began.
        offset: u64,
        /// How far it went.
        searched: usize,
    },
    /// The input is empty.
    #[error("the input is empty")]
    Empty,
}

/// Cuts bytes into packets.
#[derive(Default)]
pub struct Framer {
    buffer: BytesMut,
    /// The buffer's place in the input.
    offset: u64,
    /// From this packet to the next, while they follow each other.
    step: Option<usize>,
    /// Whether the search never gives up.
    unbounded: bool,
    ended: bool,
}

impl Framer {
    /// A framer that never gives up the search for the first packet.
    pub fn unbounded() -> Framer {
        Framer {
            unbounded: true,
            ..Framer::default()
        }
    }

    /// Takes the next bytes of the input.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// How many bytes of the input have been accounted for.
    pub fn position(&self) -> u64 {
        self.offset
    }

    /// Marks the end of the input.
    pub fn end(&mut self) {
        self.ended = true;
    }

    /// The next thing found; `None` when more bytes are needed, or at the end.
    pub fn next_item(&mut self) -> Result<Option<Item>, FramingError> {
        if self.ended && self.offset == 0 && self.buffer.is_empty() && !self.unbounded {
            return Err(FramingError::Empty);
        }
        let Some(step) = self.step else {
            return self.search();
        };
        let there = self.buffer.len() >= step || self.ended;
        match self.buffer.first_chunk::<PACKET_BYTES>() {
            Some(bytes) if there => match Packet::new(*bytes) {
                Some(packet) => {
                    self.skip(step.min(self.buffer.len()));
                    Ok(Some(Item::Packet(packet)))
                }
                None => {
                    self.step = None;
                    self.search()
                }
            },
            _ => Ok(self.rest()),
        }
    }

    fn search(&mut self) -> Result<Option<Item>, FramingError> {
        if !self.ended && self.buffer.len() < RUN * PACKET_BYTES {
            return Ok(None);
        }
        let limit = self.buffer.len().min(SEARCH_BYTES);
        let found = STEPS.iter().find_map(|&step| {
            let start = (0..limit).find(|&start| self.run(start, step))?;
            Some((start, step))
        });
        if let Some((start, step)) = found {
            self.step = Some(step);
            self.unbounded = true;
            // A time code before the first packet.
            if start == 0 || start == step - PACKET_BYTES {
                self.skip(start);
                return self.next_item();
            }
            return Ok(Some(self.skipped(start)));
        }
        if !self.ended && self.buffer.len() < SEARCH_BYTES + RUN * STEPS[2] {
            return Ok(None);
        }
        if self.unbounded {
            return Ok(match self.ended {
                true => self.rest(),
                false => Some(self.skipped(limit)),
            });
        }
        Err(FramingError::NotTs {
            offset: self.offset,
            searched: limit,
        })
    }

    /// Whether packets with this distance seem to begin at `start`: [`RUN`] of them, or, near the end of the
    /// input, all that there are.
    fn run(&self, start: usize, step: usize) -> bool {
        let there = (self.buffer.len().saturating_sub(start) + step - PACKET_BYTES) / step;
        let wanted = match self.ended && start < step {
            true => there.min(RUN),
            false => RUN,
        };
        wanted > 0
            && there >= wanted
            && (0..wanted).all(|packet| self.buffer.get(start + packet * step) == Some(&0x47))
    }

    fn rest(&mut self) -> Option<Item> {
        if !self.ended || self.buffer.is_empty() {
            return None;
        }
        let (offset, bytes) = (self.offset, self.buffer.len() as u64);
        let cut = self.step.is_some() && bytes < PACKET_BYTES as u64 && self.buffer[0] == 0x47;
        self.skip(self.buffer.len());
        Some(match cut {
            true => Item::Truncated { offset, bytes },
            false => Item::Skipped { offset, bytes },
        })
    }

    fn skipped(&mut self, bytes: usize) -> Item {
        let offset = self.offset;
        self.skip(bytes);
        Item::Skipped {
            offset,
            bytes: bytes as u64,
        }
    }

    fn skip(&mut self, bytes: usize) {
        self.buffer.advance(bytes);
        self.offset += bytes as u64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ts::fixtures;
    use proptest::prelude::*;

    #[test]
    fn a_discontinuity_packet_says_so_and_nothing_else() {
        let packet = Packet::discontinuity(0x101, 0);
        assert_eq!(packet.pid(), 0x101);
        assert!(packet.is_discontinuity());
        assert!(!packet.random_access() && !packet.counts());
        assert_eq!((packet.pcr(), packet.payload()), (None, None));
        assert_eq!(packet.continuity(), 15);
    }

    #[test]
    fn a_split_pes_header_is_noticed() {
        let mut packet = fixtures::video(0, Some(1), Timestamps { pts: 9, dts: 5 }, true);
        packet.delay(1).unwrap();
        // The adaptation field grows until 12 bytes are left: the PTS is cut through.
        let mut bytes = *packet.bytes();
        bytes[4] = 171;
        bytes[176..].copy_from_slice(&[0, 0, 1, 0xe0, 0, 0, 0x80, 0xc0, 10, 0x31, 0, 1]);
        let mut packet = Packet::new(bytes).unwrap();
        assert_eq!(packet.delay(1), Err(SplitHeader));
    }

    proptest! {
        #[test]
        fn delay_moves_all_three_clocks_round_the_wrap(
            pcr in 0..PCR_WRAP, pts in 0..PTS_WRAP, dts in 0..PTS_WRAP, by in 0..PTS_WRAP,
        ) {
            let mut packet = fixtures::video(3, Some(pcr), Timestamps { pts, dts }, true);
            packet.delay(by).unwrap();
            prop_assert_eq!(packet.pcr(), Some((pcr + by * 300) % PCR_WRAP));
            let moved = Timestamps { pts: (pts + by) % PTS_WRAP, dts: (dts + by) % PTS_WRAP };
            prop_assert_eq!(packet.timestamps(), Some(moved));
            packet.delay(PTS_WRAP - by).unwrap();
            prop_assert_eq!(packet, fixtures::video(3, Some(pcr), Timestamps { pts, dts }, true));
        }

        #[test]
        fn any_bytes_can_be_read_and_changed(mut bytes in prop::collection::vec(any::<u8>(), PACKET_BYTES)) {
            bytes[0] = SYNC_BYTE;
            let mut packet = Packet::new(bytes.try_into().unwrap()).unwrap();
            let _ = (packet.timestamps(), packet.pes_payload().map(<[u8]>::len), packet.random_access());
            let pid = packet.pid();
            let _ = packet.delay(90_000);
            packet.set_continuity(7);
            prop_assert_eq!((packet.pid(), packet.continuity()), (pid, 7));
        }
    }

    fn frame(pieces: &[&[u8]]) -> Result<Vec<Item>, FramingError> {
        let mut framer = Framer::default();
        let mut items = Vec::new();
        for piece in pieces {
            framer.push(piece);
            while let Some(item) = framer.next_item()? {
                items.push(item);
            }
        }
        framer.end();
        while let Some(item) = framer.next_item()? {
            items.push(item);
        }
        Ok(items)
    }

    fn stream(packets: u8) -> Vec<u8> {
        (0..packets)
            .flat_map(|place| *fixtures::middle(0x100, place & 15).bytes())
            .collect()
    }

    #[test]
    fn bytes_before_the_first_packet_are_skipped() {
        let bytes = stream(8);
        let items = frame(&[&bytes[100..]]).unwrap();
        let first = Item::Skipped {
            offset: 0,
            bytes: 88,
        };
        assert_eq!(items[0], first);
        assert_eq!(items.len(), 8);
    }

    #[test]
    fn damage_is_left_out_and_named() {
        let mut bytes = stream(20);
        bytes.drain(5 * 188 + 50..5 * 188 + 60);
        let items = frame(&[&bytes]).unwrap();
        let packets = items.iter().filter(|item| matches!(item, Item::Packet(_)));
        // The damaged packet goes out with the head of the next one, whose rest is left out.
        assert_eq!(packets.count(), 19);
        assert!(items.contains(&Item::Skipped {
            offset: 6 * 188,
            bytes: 178,
        }));
    }

    #[test]
    fn an_end_in_mid_packet_is_named() {
        let bytes = stream(3);
        let items = frame(&[&bytes[..3 * 188 - 10]]).unwrap();
        assert_eq!(items.len(), 3);
        let last = Item::Truncated {
            offset: 2 * 188,
            bytes: 178,
        };
        assert_eq!(items[2], last);
    }

    #[test]
    fn other_inputs_are_refused() {
        assert_eq!(frame(&[]), Err(FramingError::Empty));
        let text = b"#EXTM3U and what follows ".repeat(10_000);
        assert!(matches!(
            frame(&[&text]),
            Err(FramingError::NotTs { offset: 0, .. })
        ));
        let mut unbounded = Framer::unbounded();
        unbounded.push(&text);
        assert!(matches!(
            unbounded.next_item(),
            Ok(Some(Item::Skipped { offset: 0, .. }))
        ));
    }

    #[test]
    fn longer_packets_are_cut_to_size() {
        let bytes = stream(250);
        for (before, after) in [(4, 0), (0, 16)] {
            let longer: Vec<u8> = bytes
                .chunks(188)
                .flat_map(|packet| [&vec![1; before], packet, &vec![2; after]].concat())
                .collect();
            let items = frame(&longer.chunks(1000).collect::<Vec<_>>()).unwrap();
            let packets = items.iter().map(|item| match item {
                Item::Packet(packet) => packet.bytes().to_vec(),
                other => panic!("{other:?}"),
            });
            assert!(packets.flatten().eq(bytes.iter().copied()));
        }
    }

    #[test]
    fn a_hole_in_a_recording_is_passed_over() {
        let bytes = [stream(10), vec![0; 300_000], stream(10)].concat();
        let items = frame(&bytes.chunks(60_000).collect::<Vec<_>>()).unwrap();
        let packets = items.iter().filter(|item| matches!(item, Item::Packet(_)));
        assert_eq!(packets.count(), 20);
    }

    proptest! {
        #[test]
        fn pieces_do_not_matter(cuts in prop::collection::vec(0usize..1880, 0..20)) {
            let bytes = stream(10);
            let mut cuts = cuts;
            cuts.extend([0, bytes.len()]);
            cuts.sort_unstable();
            let pieces: Vec<&[u8]> = cuts.windows(2).map(|at| &bytes[at[0]..at[1]]).collect();
            let items = frame(&pieces).unwrap();
            let out: Vec<u8> = items.iter().flat_map(|item| match item {
                Item::Packet(packet) => packet.bytes().to_vec(),
                _ => Vec::new(),
            }).collect();
            prop_assert_eq!(out, bytes);
        }

        #[test]
        fn every_byte_is_accounted_for(bytes in prop::collection::vec(prop_oneof![Just(0x47u8), any::<u8>()], 1..4000)) {
            let mut framer = Framer::default();
            framer.push(&bytes);
            framer.end();
            let mut items = std::iter::from_fn(|| framer.next_item().transpose());
            if items.all(|item| item.is_ok()) {
                prop_assert_eq!(framer.position(), bytes.len() as u64);
            }
        }
    }
}
