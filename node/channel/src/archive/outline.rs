//! A stored show as the media segments of a playlist, which are called *parts* here.
//!
//! Most chunks are one part, which lasts until the next chunk's first timestamp; of those only the beginning is read. A chunk is read
//! whole if it is the last or long, or if its timestamps disagree with the source's clock. It is then split where they jump.

use super::{
    Archive,
    chunk::{Chunk, Reader},
    show::{Outlined, Part, Show},
};
use bytes::Bytes;
use hamlet_media::ts::{
    packet::{PTS_HZ, PTS_WRAP, Packet},
    program::Tables,
};
use hamlet_overlay::base::digest::{Claim, SegmentNumber};
use std::{path::Path, sync::PoisonError, time::Duration};

const LONGEST: Duration = Duration::from_secs(12);
/// How much timestamps and the source's clock may disagree over a chunk.
const JITTER: Duration = Duration::from_millis(1_500);
/// A longer step from one frame to the next, or one back, is a jump.
const LONGEST_STEP: Duration = Duration::from_secs(2);
/// How much of a chunk is searched for its first timestamp.
const BEGINNING_BYTES: u64 = 16 << 10;

impl Archive {
    /// The parts of a show that viewers get. It blocks.
    pub fn parts(&self, number: u64) -> Option<Vec<Part>> {
        let show = self.offered_show(number)?;
        let parts = (0..show.chunks.len()).flat_map(|place| self.parts_of(&show, place));
        Some(parts.collect())
    }

    /// The undamaged segments of the part that begins with this one, if viewers get it. It blocks.
    pub fn read_part(&self, number: u64, first: SegmentNumber) -> Option<Vec<(Claim, Bytes)>> {
        let show = self.offered_show(number)?;
        let place = show.chunks.iter().rposition(|it| it.first <= first)?;
        let parts = self.parts_of(&show, place);
        let wanted = first..=parts.iter().find(|it| it.first == first)?.last;
        let mut reader = Reader::open(&show.chunks[place].path(&self.folder)).ok()?;
        let segments = (0..reader.segments.len()).filter_map(|place| {
            let segment = reader.segments[place].0.signed.header.segment;
            wanted.contains(&segment).then(|| reader.read(place))?
        });
        Some(segments.collect())
    }

    fn offered_show(&self, number: u64) -> Option<Show> {
        let index = self.index();
        let (_, show) = self.offered_in(&index).find(|it| it.1.number == number)?;
        Some(show.clone())
    }

    /// Those of one chunk, which is read only if it or the next has changed.
    fn parts_of(&self, show: &Show, place: usize) -> Vec<Part> {
        let (chunk, next) = (&show.chunks[place], show.chunks.get(place + 1));
        let basis = (chunk.bytes, next.map(|it| it.first));
        let mut known = show.outline.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some(deleted) = known
            .first_entry()
            .filter(|it| *it.key() < show.chunks[0].first)
        {
            deleted.remove();
        }
        if let Some(outlined) = known.get(&chunk.first).filter(|it| it.basis == basis) {
            return outlined.parts.clone();
        }
        let parts = outline(&self.folder, chunk, next);
        // This chunk may have been unreadable for a moment, or the next one empty.
        if !parts.is_empty() && next.is_none_or(|it| it.bytes > 0) {
            let parts = parts.clone();
            known.insert(chunk.first, Outlined { basis, parts });
        }
        parts
    }
}

fn outline(folder: &Path, chunk: &Chunk, next: Option<&Chunk>) -> Vec<Part> {
    let begins = |chunk: &Chunk| {
        let beginning = chunk.beginning(folder, BEGINNING_BYTES).ok()?;
        timestamps(&mut Tables::default(), &beginning)
            .first()
            .copied()
    };
    let end = next.and_then(begins);
    let whole = || {
        let (next, duration) = (next?, between(begins(chunk)?, end?));
        let by_clock = Duration::from_millis(next.cut_unix_ms.checked_sub(chunk.cut_unix_ms)?);
        (duration <= LONGEST && duration.abs_diff(by_clock) <= JITTER).then_some(Part {
            first: chunk.first,
            last: next.first - 1,
            duration,
            jumps_after: false,
        })
    };
    match whole() {
        Some(part) => vec![part],
        None => Reader::open(&chunk.path(folder)).map_or(Vec::new(), |it| split(it, end)),
    }
}

/// The parts of a chunk after which comes a frame with this timestamp.
fn split(mut reader: Reader, end: Option<u64>) -> Vec<Part> {
    let (mut parts, mut tables, mut run) = (Vec::new(), Tables::default(), None::<Run>);
    for place in 0..reader.segments.len() {
        let Some((claim, payload)) = reader.read(place) else {
            continue;
        };
        let (number, times) = (
            claim.signed.header.segment,
            timestamps(&mut tables, &payload),
        );
        if let Some(ended) = run.take_if(|it| !it.goes_on_with(&times)) {
            parts.extend(ended.until(times.first().copied()));
        }
        let run = run.get_or_insert(Run {
            first: number,
            last: number,
            times: Vec::new(),
        });
        run.last = number;
        run.times.extend(times);
    }
    parts.extend(run.and_then(|it| it.until(end)));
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
                between(own[own.len() - 1], next[0]) <= LONGEST_STEP
                    && between(own[0], next[next.len() - 1]) < LONGEST
            }
        }
    }

    /// As a part, after which comes a frame with this timestamp.
    fn until(self, next: Option<u64>) -> Option<Part> {
        let (from, to) = (*self.times.first()?, *self.times.last()?);
        let step = next
            .map(|it| between(to, it))
            .filter(|it| *it <= LONGEST_STEP);
        let frames = between(from, to);
        let usual_step = frames / (self.times.len() as u32 - 1).max(1);
        Some(Part {
            first: self.first,
            last: self.last,
            duration: (frames + step.unwrap_or(usual_step)).min(LONGEST + LONGEST_STEP),
            jumps_after: step.is_none(),
        })
    }
}

/// When the frames that begin in these packets are decoded; those of the audio, if there is no video.
fn timestamps(tables: &mut Tables, bytes: &[u8]) -> Vec<u64> {
    let packets = bytes.as_chunks().0.iter().filter_map(|it| Packet::new(*it));
    let times = packets.filter_map(|packet| {
        tables.observe(&packet);
        let is_main = tables.main_pid() == Some(packet.pid());
        is_main.then(|| packet.timestamps())?.map(|it| it.dts)
    });
    times.collect()
}

/// The time from one timestamp to another, over the wrap if need be.
fn between(from: u64, to: u64) -> Duration {
    Duration::from_micros((to + PTS_WRAP - from) % PTS_WRAP * 1_000_000 / PTS_HZ)
}
