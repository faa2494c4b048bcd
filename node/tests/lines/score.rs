//! Compares what a viewer played with what the source did. Lists of frames are ordered by time.

use super::film::{FRAMES_PER_S, SECONDS};
use crate::support::{benchmark::target, wall_clock::Window};
use std::fmt;

/// A frame is on time if it is decoded at most this long after the source's own player decoded it.
pub const ON_TIME_S: f64 = 1.5;
/// A tab is live while it shows frames of at most this age.
pub const LIVE_S: f64 = 3.0;
/// A longer time between two frames on the screen is a stall.
const STALL_S: f64 = 0.3;

#[derive(Clone, Copy)]
pub struct Frame {
    /// Its place in the film.
    pub number: usize,
    /// When it was decoded or shown.
    pub at: f64,
}

impl Frame {
    /// Its index among others, in the same pass through the looping film.
    fn find_in(&self, frames: &[Frame]) -> Option<usize> {
        let half = SECONDS as f64 / 2.0;
        let [first, end] =
            [-half, half].map(|by| frames.partition_point(|it| it.at < self.at + by));
        (first..end).find(|&index| frames[index].number == self.number)
    }
}

/// The most seconds of the film that have played in order without a missing frame.
pub fn longest_run_s(frames: &[Frame]) -> f64 {
    let follows =
        |it: &Frame, next: &Frame| next.number == (it.number + 1) % (SECONDS * FRAMES_PER_S);
    duration_s(frames.chunk_by(follows).map(<[_]>::len).max().unwrap_or(0))
}

/// For each frame that the source played in a window, the seconds until a viewer did; infinite if it has not.
#[derive(Default)]
pub struct Delays(Vec<f64>);

impl Delays {
    pub fn new(source: &[Frame], viewer: &[Frame], window: &Window) -> Delays {
        let delay = |frame: &Frame| {
            frame
                .find_in(viewer)
                .map_or(f64::INFINITY, |it| viewer[it].at - frame.at)
        };
        let owed = source.iter().filter(|it| window.contains(&it.at));
        Delays(owed.map(delay).collect())
    }

    /// The frames that the source has not played are owed to nobody, so the other figures hold only beside this target.
    pub fn check_source(&self, window: &Window) {
        let (played_s, length_s) = (duration_s(self.0.len()), window.end - window.start);
        let figure = format!("the source plays {played_s:.1} s of {length_s:.1} s");
        target(window, played_s >= 0.99 * length_s - 1.0, figure);
    }

    pub fn extend(&mut self, other: Delays) {
        self.0.extend(other.0);
    }

    pub fn share_within(&self, seconds: f64) -> f64 {
        self.0.iter().filter(|&&it| it <= seconds).count() as f64 / self.0.len() as f64
    }

    pub fn on_time(&self) -> f64 {
        self.share_within(ON_TIME_S)
    }

    pub fn received(&self) -> f64 {
        self.share_within(f64::MAX)
    }
}

impl fmt::Display for Delays {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let (on_time, received) = (self.on_time(), self.received());
        write!(
            f,
            "on time {on_time:.4}, received {received:.4}; delay {}",
            percentiles(&self.0)
        )
    }
}

/// What a tab showed in a window.
pub struct Screen {
    /// The share of the time in which video moved.
    pub moving: f64,
    /// The share of the time in which it moved within [`LIVE_S`] of live.
    pub live: f64,
    ages: Vec<f64>,
}

impl Screen {
    pub fn new(source: &[Frame], shown: &[Frame], window: &Window) -> Screen {
        let (mut moving, mut live, mut ages) = (0.0, 0.0, Vec::new());
        for [before, frame] in shown.array_windows() {
            let overlap = frame.at.min(window.end) - before.at.max(window.start);
            if overlap <= 0.0 || frame.at - before.at > STALL_S || frame.number == before.number {
                continue;
            }
            let share = overlap / (window.end - window.start);
            let age = frame
                .find_in(source)
                .map_or(f64::INFINITY, |it| frame.at - captured_at(&source[it..]));
            moving += share;
            if age <= LIVE_S {
                live += share;
            }
            ages.push(age);
        }
        Screen { moving, live, ages }
    }
}

impl fmt::Display for Screen {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Screen { moving, live, ages } = self;
        write!(
            f,
            "moves {moving:.3}, live {live:.3}; behind live {}",
            percentiles(ages)
        )
    }
}

/// When the first of these frames of the source was live. It waited for the end of its segment; a later frame did not.
fn captured_at(frames: &[Frame]) -> f64 {
    let next = frames.iter().take(FRAMES_PER_S).enumerate();
    next.map(|(later, it)| it.at - duration_s(later))
        .fold(f64::INFINITY, f64::min)
}

fn duration_s(frames: usize) -> f64 {
    frames as f64 / FRAMES_PER_S as f64
}

fn percentiles(seconds: &[f64]) -> String {
    let mut sorted = seconds.to_vec();
    sorted.sort_by(f64::total_cmp);
    let [median, p99] = [50, 99].map(|it| {
        sorted
            .get(sorted.len() * it / 100)
            .unwrap_or(&f64::INFINITY)
    });
    format!("median {median:.2} s, 99 % {p99:.2} s")
}

mod tests {
    use super::*;

    /// Two passes through the film, with a delay for each second or without it.
    fn played(delay: impl Fn(usize) -> Option<f64>) -> Vec<Frame> {
        let length = SECONDS * FRAMES_PER_S;
        let frame = |index| {
            Some(Frame {
                number: index % length,
                at: duration_s(index) + delay(index / FRAMES_PER_S)?,
            })
        };
        (0..2 * length).filter_map(frame).collect()
    }

    #[test]
    fn late_and_missing_frames_count_although_an_earlier_pass_had_them() {
        let source = played(|_| Some(0.0));
        let viewer = played(|second| match second {
            ..110 => Some(1.0),
            110..115 => None,
            115.. => Some(4.0),
        });
        let delays = Delays::new(&source, &viewer, &(100.0..120.0));
        assert_eq!((delays.on_time(), delays.received()), (0.5, 0.75));
        assert_eq!(longest_run_s(&viewer), 110.0);
        let screen = Screen::new(&source, &viewer, &(101.0..121.0));
        assert!((screen.moving - 0.6).abs() < 0.01, "{screen}");
        assert!((screen.live - 0.5).abs() < 0.01, "{screen}");
    }
}
