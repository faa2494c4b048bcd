//! The frames that wait for one connection.

use hamlet_overlay::{
    base::wire::MAX_FRAME_BYTES,
    io::Class,
    network::view::{SegmentNumber, StreamNumber},
};
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Add,
    time::Duration,
};

/// The most frames that wait.
pub const MAX_FRAMES: usize = 4096;
/// The most bytes that wait.
pub const MAX_BYTES: usize = 4 * MAX_FRAME_BYTES;
/// How long a frame may wait: after that, its segment is too late for live players.
pub const MAX_WAIT: Duration = Duration::from_secs(2);
/// How long a shard may wait ahead of those of a newer segment, unless others of its own have left.
const STALE: Duration = Duration::from_secs(1);
/// The lanes share a connection equally, so a newcomer's backlog waits this long whenever live shards do.
const YIELD: Duration = Duration::from_millis(10);

/// Whether a class travels on the lane for repairs, a stream of its own that never holds up live data.
pub fn is_repair(class: Class) -> bool {
    match class {
        Class::Control | Class::Notice | Class::Digest | Class::Live => false,
        Class::Pull | Class::Backlog | Class::Learning | Class::Records => true,
    }
}

fn lane(repairs: bool) -> impl Iterator<Item = Class> {
    Class::ALL
        .into_iter()
        .filter(move |&class| is_repair(class) == repairs)
}

/// How much to take at once at this rate: about 10 ms of sending, since urgent frames wait behind it.
pub fn batch_bytes(bits_per_s: Option<u64>) -> usize {
    (bits_per_s.unwrap_or(u64::MAX) / 800).min(16 << 10) as usize
}

/// How much the transport may hold unsent when it is given the next batch: a quarter of the congestion window, within bounds.
pub fn low_water(window: u64) -> u64 {
    (window / 4).clamp(2 << 10, 64 << 10)
}

/// What a queue knows of a frame.
pub trait Queued {
    /// Its priority.
    fn class(&self) -> Class;
    /// The stream that it is about, if any.
    fn stream(&self) -> Option<StreamNumber>;
    /// The segment that it belongs to.
    fn segment(&self) -> SegmentNumber;
    /// Its size, with the length before it.
    fn bytes(&self) -> usize;
}

/// Frames `F` that wait for one connection, each with the time `T` from which it may leave.
///
/// Within a class frames leave in the order in which they came, and earlier classes go first. A queue that would exceed its
/// bound drops frames of its least urgent class: of the stream that fills most of it, so that no stream crowds out another,
/// the oldest segment, since a live stream is better served by new ones. Frames that have waited too long are dropped too:
/// nobody could play them any more.
#[derive(Debug)]
pub struct SendQueue<F, T> {
    classes: [VecDeque<(F, T)>; Class::ALL.len()],
    /// The segment of the last live shard that has left. A part of a segment is of little use.
    begun: Option<SegmentNumber>,
    frames: usize,
    bytes: usize,
}

impl<F, T> Default for SendQueue<F, T> {
    fn default() -> Self {
        SendQueue {
            classes: Default::default(),
            begun: None,
            frames: 0,
            bytes: 0,
        }
    }
}

impl<F: Queued, T: Copy + Ord + Add<Duration, Output = T>> SendQueue<F, T> {
    /// Takes a frame that may leave at `due`, and drops others if there is no room for all.
    pub fn push(&mut self, frame: F, due: T, dropped: impl Fn(Class)) {
        self.frames += 1;
        self.bytes += frame.bytes();
        self.classes[frame.class() as usize].push_back((frame, due));
        while (self.frames > MAX_FRAMES || self.bytes > MAX_BYTES)
            && let Some(frame) = self.drop_one()
        {
            dropped(frame.class());
        }
    }

    /// Moves frames of a lane that may leave now into `batch`: about `max_bytes`, and at least one if there is any. Returns
    /// when the next one of the lane is due, if nothing could be taken.
    pub fn take(
        &mut self,
        repairs: bool,
        now: T,
        max_bytes: usize,
        batch: &mut Vec<F>,
        dropped: impl Fn(Class),
    ) -> Option<T> {
        let (mut taken, mut next) = (0, None);
        for class in lane(repairs) {
            if class == Class::Backlog && self.backlog_yields(now) {
                next = next.into_iter().chain([now + YIELD]).min();
                continue;
            }
            while let Some((first, due)) = self.classes[class as usize].front() {
                if *due > now {
                    next = next.into_iter().chain([*due]).min();
                    break;
                }
                if taken > 0 && taken + first.bytes() > max_bytes {
                    return None;
                }
                let is_late = now > *due + self.longest_wait(first);
                let frame = self.remove(class, 0)?;
                if is_late {
                    dropped(class);
                    continue;
                }
                if class == Class::Live {
                    self.begun = Some(frame.segment());
                }
                taken += frame.bytes();
                batch.push(frame);
            }
        }
        next.filter(|_| taken == 0)
    }

    /// Whether nothing waits on a lane.
    pub fn is_empty(&self, repairs: bool) -> bool {
        self.frames == 0 || lane(repairs).all(|class| self.classes[class as usize].is_empty())
    }

    /// The bytes and the frames that wait.
    pub fn size(&self) -> (usize, usize) {
        (self.bytes, self.frames)
    }

    fn longest_wait(&self, frame: &F) -> Duration {
        let is_newer = |(last, _): &(F, T)| {
            frame.stream() != last.stream() || frame.segment() < last.segment()
        };
        let is_superseded = matches!(frame.class(), Class::Live | Class::Pull)
            && self.begun != Some(frame.segment())
            && self.classes[frame.class() as usize]
                .back()
                .is_some_and(is_newer);
        if is_superseded { STALE } else { MAX_WAIT }
    }

    /// Rosters and the state of a cluster travel in that class too, and do not wait.
    fn backlog_yields(&self, now: T) -> bool {
        let [live, backlog] = [Class::Live, Class::Backlog].map(|it| &self.classes[it as usize]);
        live.front().is_some_and(|(_, due)| *due <= now)
            && !backlog.is_empty()
            && backlog.iter().all(|(it, _)| it.stream().is_some())
    }

    fn drop_one(&mut self) -> Option<F> {
        let waiting = self.classes.iter().rfind(|it| !it.is_empty())?;
        let mut held = BTreeMap::<_, usize>::new();
        for (frame, _) in waiting {
            *held.entry(frame.stream()).or_default() += frame.bytes();
        }
        let (stream, _) = held.into_iter().max_by_key(|&(_, bytes)| bytes)?;
        let of_stream = waiting
            .iter()
            .enumerate()
            .filter(|(_, (it, _))| it.stream() == stream);
        let (oldest, (frame, _)) = of_stream.min_by_key(|(_, (it, _))| it.segment())?;
        self.remove(frame.class(), oldest)
    }

    fn remove(&mut self, class: Class, place: usize) -> Option<F> {
        let (frame, _) = self.classes[class as usize].remove(place)?;
        self.frames -= 1;
        self.bytes -= frame.bytes();
        Some(frame)
    }
}
