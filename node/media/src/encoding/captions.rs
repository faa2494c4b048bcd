//! Closed captions in H.264 (ATSC A/53, part 4). An encoder would lose those of the frames that it drops, so they go around it.

use super::Frame;
use crate::ts::packet::SECOND;
use h264_reader::{
    nal::{
        Nal, RefNal, UnitType,
        sei::{HeaderType, SeiReader},
    },
    rbsp::ByteWriter,
};
use std::{collections::VecDeque, io::Write};

const USER_DATA: u8 = 4;
const A53: &[u8] = b"\xb5\0\x31GA94";
/// They are kept for longer than an encoder may be late, and up to this many.
const KEPT: i64 = 30 * SECOND;
const MOST: usize = 4096;

/// The NAL units with captions, and when each is shown, in that order.
#[derive(Default)]
pub(super) struct Captions(VecDeque<(i64, Vec<u8>)>);

impl Captions {
    /// Keeps those in a NAL unit of a frame that is shown at this time. Returns whether there are any.
    pub fn take(&mut self, nal: &[u8], pts: i64) -> bool {
        if nal[0] & 0x1f != UnitType::SEI.id() {
            return false;
        }
        let (unit, mut scratch, mut messages) =
            (RefNal::new(nal, &[], true), Vec::new(), Vec::new());
        let mut reader = SeiReader::from_rbsp_bytes(unit.rbsp_bytes(), &mut scratch);
        while let Ok(Some(message)) = reader.next() {
            if message.payload_type == HeaderType::UserDataRegisteredItuTT35
                && message.payload.starts_with(A53)
                && let Ok(length @ ..=0xfe) = u8::try_from(message.payload.len())
            {
                messages.extend([&[USER_DATA, length], message.payload].concat());
            }
        }
        let mut unit = ByteWriter::new(vec![0, 0, 0, 1, UnitType::SEI.id()]);
        if messages.is_empty() || unit.write_all(&[&messages[..], &[0x80]].concat()).is_err() {
            return false;
        }
        while self.0.len() >= MOST || self.0.front().is_some_and(|it| it.0 < pts - KEPT) {
            self.0.pop_front();
        }
        self.0.insert(
            self.0.partition_point(|it| it.0 <= pts),
            (pts, unit.into_writer()),
        );
        true
    }

    /// Gives an encoded frame those since the time of the frame before it.
    pub fn add_to(&self, frame: &mut Frame, since: i64) {
        let due = self
            .0
            .iter()
            .filter(|(at, _)| since < *at && *at <= frame.pts);
        let units: Vec<u8> = due.flat_map(|it| it.1.iter().copied()).collect();
        let is_slice = |it: &[u8]| it[..3] == [0, 0, 1] && matches!(it[3] & 0x1f, 1..=5);
        if let Some(start_code) = frame.payload.windows(4).position(is_slice) {
            frame.payload.splice(start_code..start_code, units);
        }
    }
}
