//! The packets of a segment. The stream's own keep its clock, and a gap in their continuity counters; no other gap arises.

use hamlet_media::ts::{
    packet::{PACKET_BYTES, Packet},
    program::{PAT_PID, Tables},
};
use std::{collections::BTreeMap, ops::Range};

/// The adaptation field (ISO/IEC 13818-1, 2.4.3.4): the place of its flags, the one for a PCR, and the place of that.
const FLAGS: usize = 5;
const HAS_PCR: u8 = 0x10;
const PCR: Range<usize> = 6..12;

enum Item {
    Kept(Packet),
    Added(Packet),
    /// One with payload and of this PID.
    Dropped(u16),
}

#[derive(Default)]
pub(super) struct Output {
    items: Vec<Item>,
    has_video: bool,
    /// Whether its video begins with a keyframe.
    pub random_access: bool,
}

/// For each PID the last counter, and what is added to those of the stream.
#[derive(Default)]
pub(super) struct Counters(BTreeMap<u16, (u8, u8)>);

impl Output {
    /// A frame is to begin. Returns false for a keyframe that has to wait for the next segment, so that a player can begin there.
    pub fn begin_frame(&mut self, is_keyframe: bool) -> bool {
        self.random_access |= is_keyframe && !self.has_video;
        self.random_access || !is_keyframe
    }

    pub fn keep(&mut self, packet: Packet, is_video: bool) {
        self.has_video |= is_video && packet.counts();
        self.items.push(Item::Kept(packet));
    }

    /// Leaves a packet of the stream's video out, but for its clock.
    pub fn leave_out(&mut self, packet: &Packet) {
        if packet.counts() {
            self.items.push(Item::Dropped(packet.pid()));
        }
        if packet.pcr().is_some() {
            let mut bytes = *Packet::discontinuity(packet.pid(), 0).bytes();
            bytes[FLAGS] = HAS_PCR | (bytes[FLAGS] * u8::from(packet.is_discontinuity()));
            bytes[PCR].copy_from_slice(&packet.bytes()[PCR]);
            self.items.extend(Packet::new(bytes).map(Item::Added));
        }
    }

    /// Adds a packet of an encoder to the video with this PID, without its clock.
    pub fn add(&mut self, packet: &Packet, pid: u16) {
        let (mut bytes, [high, low]) = (*packet.bytes(), pid.to_be_bytes());
        (bytes[1], bytes[2]) = (bytes[1] & 0xe0 | high, low);
        if packet.pcr().is_some() {
            bytes[FLAGS] &= !HAS_PCR;
            bytes[PCR].fill(0xff);
        }
        self.has_video = true;
        self.items.extend(Packet::new(bytes).map(Item::Added));
    }

    /// Its bytes. They begin with these tables if a player can begin with them.
    pub fn finish(self, tables: &Tables, counters: &mut Counters) -> Vec<u8> {
        let has_tables = matches!(self.items.first(), Some(Item::Kept(it)) if it.pid() == PAT_PID);
        let tables = tables
            .packets()
            .filter(|_| self.random_access && !has_tables);
        let mut bytes = Vec::with_capacity(self.items.len() * PACKET_BYTES);
        for item in tables
            .into_iter()
            .flatten()
            .cloned()
            .map(Item::Added)
            .chain(self.items)
        {
            if let Some(packet) = counters.number(item) {
                bytes.extend_from_slice(packet.bytes());
            }
        }
        bytes
    }
}

impl Counters {
    /// Whether the stream's packets would leave as they are.
    pub fn are_the_streams(&self) -> bool {
        self.0.values().all(|(_, offset)| *offset == 0)
    }

    /// One of them has left so.
    pub fn note(&mut self, packet: &Packet) {
        self.0.insert(packet.pid(), (packet.continuity(), 0));
    }

    fn number(&mut self, item: Item) -> Option<Packet> {
        let (mut packet, is_added) = match item {
            Item::Kept(packet) => (packet, false),
            Item::Added(packet) => (packet, true),
            Item::Dropped(pid) => {
                let (_, offset) = self.0.entry(pid).or_default();
                *offset = offset.wrapping_sub(1);
                return None;
            }
        };
        let (last, offset) = self.0.entry(packet.pid()).or_default();
        let step = u8::from(packet.counts());
        (*last, *offset) = match is_added {
            true => (last.wrapping_add(step), offset.wrapping_add(step)),
            false => (packet.continuity().wrapping_add(*offset), *offset),
        };
        packet.set_continuity(*last);
        Some(packet)
    }
}
