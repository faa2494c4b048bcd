//! The segments of a stream that are at hand, in the order of their numbers.
//!
//! Only the newest few are busy. The due times of the others are kept beside their numbers, so that looking at these does not
//! touch the segments: with many peers in one process they are far away in memory.

use super::segment::Segment;
use crate::{base::time::Time, network::view::SegmentNumber};
use std::ops::{RangeFrom, RangeTo};

/// The segments of a stream that are at hand.
#[derive(Default)]
pub(crate) struct Window {
    /// In ascending order of their numbers.
    entries: Vec<Entry>,
    /// The numbers of segments that were lent out for changes since they were last noted.
    changed: Vec<SegmentNumber>,
    /// No other segment is due before this time.
    due: Time,
}

struct Entry {
    number: SegmentNumber,
    segment: Box<Segment>,
    /// When it is due; `None` once it was lent out for changes.
    due: Option<Time>,
}

impl Window {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn clear(&mut self) {
        *self = Window::default();
    }

    pub fn get(&self, number: &SegmentNumber) -> Option<&Segment> {
        let place = self.place(*number).ok()?;
        Some(&self.entries[place].segment)
    }

    pub fn get_mut(&mut self, number: &SegmentNumber) -> Option<&mut Segment> {
        let place = self.place(*number).ok()?;
        Some(self.at_mut(place))
    }

    /// The segment at a place.
    pub fn at_mut(&mut self, place: usize) -> &mut Segment {
        let entry = &mut self.entries[place];
        if entry.due.take().is_some() {
            self.changed.push(entry.number);
        }
        &mut entry.segment
    }

    /// Inserts a segment where its number belongs.
    pub fn insert(&mut self, place: usize, segment: Segment) {
        let number = segment.number;
        self.changed.push(number);
        self.entries.insert(
            place,
            Entry {
                number,
                segment: Box::new(segment),
                due: None,
            },
        );
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &SegmentNumber> + Clone {
        self.entries.iter().map(|entry| &entry.number)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &Segment> {
        self.entries.iter().map(|entry| &*entry.segment)
    }

    /// The segments from a number on.
    pub fn range(
        &self,
        numbers: RangeFrom<SegmentNumber>,
    ) -> impl Iterator<Item = (&SegmentNumber, &Segment)> {
        let (Ok(place) | Err(place)) = self.place(numbers.start);
        let entries = self.entries[place..].iter();
        entries.map(|entry| (&entry.number, &*entry.segment))
    }

    /// The segments before a number, for changes.
    pub fn range_mut(
        &mut self,
        numbers: RangeTo<SegmentNumber>,
    ) -> impl Iterator<Item = (&SegmentNumber, &mut Segment)> {
        let (Ok(end) | Err(end)) = self.place(numbers.end);
        for place in 0..end {
            self.at_mut(place);
        }
        let entries = self.entries[..end].iter_mut();
        entries.map(|entry| (&entry.number, &mut *entry.segment))
    }

    /// Drops the segments before a number.
    pub fn forget(&mut self, numbers: RangeTo<SegmentNumber>) {
        let (Ok(place) | Err(place)) = self.place(numbers.end);
        self.entries.drain(..place);
        self.changed.retain(|&number| number >= numbers.end);
    }

    /// The segments to look at now: those that are due and those that may have changed; and when the first of the
    /// others is due.
    pub fn due(&mut self, now: Time) -> (Vec<SegmentNumber>, Time) {
        let mut due = self.changed.clone();
        if self.due <= now {
            let entries = self.entries.iter();
            let noted = entries.filter_map(|entry| Some((entry.number, entry.due?)));
            due.extend(
                noted
                    .clone()
                    .filter(|(_, at)| *at <= now)
                    .map(|(number, _)| number),
            );
            let others = noted.map(|(_, at)| at).filter(|&at| at > now);
            self.due = others.min().unwrap_or(Time::NEVER);
        }
        due.sort_unstable();
        (due, self.due)
    }

    /// Notes when a segment that was just looked at is due next.
    pub fn note(&mut self, number: SegmentNumber) {
        if let Ok(place) = self.place(number) {
            let entry = &mut self.entries[place];
            let due = entry.segment.due();
            if entry.due.replace(due).is_none() {
                self.changed.retain(|&changed| changed != number);
            }
            self.due = self.due.min(due);
        }
    }

    /// The place of a segment, or where it would be. The search starts with the newest.
    pub fn place(&self, number: SegmentNumber) -> Result<usize, usize> {
        let before = self
            .entries
            .iter()
            .rposition(|entry| entry.number <= number);
        match before {
            Some(place) if self.entries[place].number == number => Ok(place),
            Some(place) => Err(place + 1),
            None => Err(0),
        }
    }
}
