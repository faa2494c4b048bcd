//! A stored show as the media segments of a playlist, which are called *parts* here, on one rising clock. Times are in 90 kHz ticks.
//!
//! Most chunks are one part, which lasts until the next chunk's first timestamp; of those only the beginning is read. A chunk is read
//! whole if it is the last or long, if the next has another format, or if its timestamps disagree with the source's clock. It is then
//! split where they jump, and where the format changes.

use super::chunk::{Chunk, Reader};
use hamlet_media::{
    format::{LONGEST_STEP, Scanner},
    ts::packet::{PACKET_BYTES, Packet, SECOND, difference, wrap},
};
use hamlet_overlay::base::digest::SegmentNumber;
use std::{
    collections::{BTreeMap, VecDeque},
    path::Path,
};

const LONGEST: i64 = 12 * SECOND;
/// No part lasts longer.
pub const LONGEST_PART: i64 = LONGEST + LONGEST_STEP;
/// How much timestamps and the source's clock may disagree over a chunk.
const JITTER: i64 = SECOND * 3 / 2;
/// After a jump the clock goes on this much later, since audio and reordered frames reach beyond a part.
const MARGIN: i64 = SECOND / 4;
/// How much of a chunk is searched for its first timestamp.
const BEGINNING_BYTES: u64 = 16 << 10;

/// The segments of a chunk that are one media segment of HLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Part {
    pub first: SegmentNumber,
    pub last: SegmentNumber,
    /// Its first timestamp, and how long it lasts.
    begins: u64,
    pub lasts: i64,
    /// Whether the next part has another format, or timestamps that do not continue its own.
    pub jumps_after: bool,
    /// The parts before it, and the jumps between these and it.
    pub place: u64,
    pub jumps: u64,
    /// What is added to its timestamps.
    shift: u64,
}

impl Part {
    fn after(self, before: &Part) -> Part {
        let back = difference(wrap(before.begins as i64 + before.lasts), self.begins);
        Part {
            place: before.place + 1,
            jumps: before.jumps + u64::from(before.jumps_after),
            shift: wrap(before.shift as i64 + back + MARGIN * i64::from(back != 0)),
            ..self
        }
    }

    /// Puts the payload of one of its segments on the show's clock.
    pub fn restamp(&self, payload: &[u8]) -> Vec<u8> {
        let mut payload = payload.to_vec();
        for bytes in payload.as_chunks_mut::<PACKET_BYTES>().0 {
            if let Some(mut packet) = Packet::new(*bytes).filter(|_| self.shift > 0)
                && packet.delay(self.shift).is_ok()
            {
                *bytes = *packet.bytes();
            }
        }
        payload
    }
}

/// The length that a chunk had when it was read, and the first segment of the next one.
type Basis = (u64, Option<SegmentNumber>);

/// What has been read of a show's chunks.
#[derive(Debug, Default)]
pub(super) struct Outline {
    /// By their first segments.
    chunks: BTreeMap<SegmentNumber, (Basis, Vec<Part>)>,
    /// The last part of those that were deleted. Players that have had it count on from there.
    deleted: Option<Part>,
}

impl Outline {
    /// The parts of these chunks. One is read only if it or the next has changed.
    pub fn parts(&mut self, folder: &Path, chunks: &VecDeque<Chunk>) -> Vec<Part> {
        let is_deleted = |first: &SegmentNumber| chunks.front().is_some_and(|it| *first < it.first);
        let deleted = self.chunks.extract_if(.., |first, _| is_deleted(first));
        self.deleted = in_a_row(self.deleted, deleted.flat_map(|it| it.1.1))
            .last()
            .or(self.deleted);
        let parts = chunks.iter().enumerate().flat_map(|(place, chunk)| {
            let next = chunks.get(place + 1);
            let basis = (chunk.bytes, next.map(|it| it.first));
            if let Some((_, parts)) = self.chunks.get(&chunk.first).filter(|it| it.0 == basis) {
                return parts.clone();
            }
            let parts = outline(folder, chunk, next);
            // This chunk may have been unreadable for a moment, or the next one empty.
            if !parts.is_empty() && next.is_none_or(|it| it.bytes > 0) {
                self.chunks.insert(chunk.first, (basis, parts.clone()));
            }
            parts
        });
        in_a_row(self.deleted, parts).collect()
    }
}

fn in_a_row(before: Option<Part>, parts: impl Iterator<Item = Part>) -> impl Iterator<Item = Part> {
    parts.scan(before, |before, part| {
        Some(*before.insert(before.map_or(part, |it| part.after(&it))))
    })
}

fn outline(folder: &Path, chunk: &Chunk, next: Option<&Chunk>) -> Vec<Part> {
    let beginning = |chunk: &Chunk| {
        let mut scanner = Scanner::default();
        let times = scanner.read(&chunk.beginning(folder, BEGINNING_BYTES).ok()?);
        Some((*times.first()?, scanner.format))
    };
    let end = next.and_then(beginning);
    let whole = || {
        let (next, (begins, format), (ends, then)) = (next?, beginning(chunk)?, end.as_ref()?);
        let by_clock =
            next.cut_unix_ms.checked_sub(chunk.cut_unix_ms)?.min(60_000) as i64 * SECOND / 1000;
        let lasts = difference(*ends, begins);
        let is_even = (0..=LONGEST).contains(&lasts) && (lasts - by_clock).abs() <= JITTER;
        (is_even && !format.changes_to(then)).then_some(Part {
            first: chunk.first,
            last: next.first - 1,
            begins,
            lasts,
            ..Part::default()
        })
    };
    if let Some(part) = whole() {
        return vec![part];
    }
    let Ok(mut reader) = Reader::open(&chunk.path(folder)) else {
        return Vec::new();
    };
    let (mut parts, mut scanner, mut run) = (Vec::new(), Scanner::default(), None::<Run>);
    for (claim, payload) in (0..reader.segments.len()).filter_map(|it| reader.read(it)) {
        let (number, before) = (claim.signed.header.segment, scanner.format.clone());
        let (times, changes) = (scanner.read(&payload), before.changes_to(&scanner.format));
        if let Some(ended) = run.take_if(|it| changes || !it.goes_on_with(&times)) {
            parts.extend(ended.until(times.first().copied(), changes));
        }
        let run = run.get_or_insert(Run {
            first: number,
            last: number,
            times: Vec::new(),
        });
        run.last = number;
        run.times.extend(times);
    }
    let changes = end
        .as_ref()
        .is_some_and(|it| scanner.format.changes_to(&it.1));
    parts.extend(run.and_then(|it| it.until(end.map(|it| it.0), changes)));
    parts
}

/// Segments in a row, and the timestamps of their frames.
struct Run {
    first: SegmentNumber,
    last: SegmentNumber,
    times: Vec<u64>,
}

impl Run {
    fn goes_on_with(&self, next: &[u64]) -> bool {
        match (&self.times[..], next) {
            ([], _) | (_, []) => true,
            (own, next) => {
                (0..=LONGEST_STEP).contains(&difference(next[0], own[own.len() - 1]))
                    && (0..LONGEST).contains(&difference(next[next.len() - 1], own[0]))
            }
        }
    }

    /// As a part, after which comes a frame with this timestamp, and perhaps another format.
    fn until(self, next: Option<u64>, changes: bool) -> Option<Part> {
        let (from, to) = (*self.times.first()?, *self.times.last()?);
        let step = next
            .map(|it| difference(it, to))
            .filter(|it| (0..=LONGEST_STEP).contains(it));
        let frames = difference(to, from);
        let usual_step = frames / (self.times.len() as i64 - 1).max(1);
        Some(Part {
            first: self.first,
            last: self.last,
            begins: from,
            lasts: (frames + step.unwrap_or(usual_step)).clamp(0, LONGEST_PART),
            jumps_after: changes || step.is_none(),
            ..Part::default()
        })
    }
}
