//! What a show is, for the page, the playlist and the archive alike.
//!
//! A show is **live** while its segments come, **interrupted** after [`SILENT`] without one, and **over** after `OVER`. A new one also
//! begins with another kind of source, with another codec, and when the source returns under another title.

use hamlet_media::ts::{
    packet::packets,
    program::{Elementary, Tables},
    trailer::{self, ABOUT_PID, About},
};
use mpeg2ts_reader::StreamType;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// Longer than any segment.
pub const SILENT: Duration = Duration::from_secs(3);
/// Long enough for a service to restart and an encoder to reconnect.
pub(crate) const OVER: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    Live,
    Interrupted,
    Over,
}

impl Phase {
    /// That of a show whose last segment came this long ago.
    pub fn after(pause: Duration) -> Phase {
        match pause {
            _ if pause < SILENT => Phase::Live,
            _ if pause < OVER => Phase::Interrupted,
            _ => Phase::Over,
        }
    }
}

/// The kinds of a channel's sources. Their numbers are in signed segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A file or a pipe, once.
    Input = 1,
    Loop = 2,
    Encoder = 3,
    Browser = 4,
}

/// Which source a channel's segment is from. It is a second entry of [`ABOUT_PID`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    kind: u8,
    /// Changes whenever a source goes on the air.
    session: u32,
}

impl Origin {
    pub fn new(source: Source, session: u32) -> Origin {
        let kind = source as u8;
        Origin { kind, session }
    }

    pub fn packet(self, continuity: u8) -> Vec<u8> {
        let entry = [&[self.kind][..], &self.session.to_be_bytes()].concat();
        trailer::packet(ABOUT_PID, continuity, &entry)
    }

    fn of(payload: &[u8]) -> Option<Origin> {
        let (&kind, rest) = trailer::entries(payload, ABOUT_PID).nth(1)?.split_first()?;
        let session = u32::from_be_bytes(*rest.first_chunk()?);
        Some(Origin { kind, session })
    }
}

/// What segments say of their show.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    pub title: String,
    origin: Option<Origin>,
    /// Of video and audio; only segments with a keyframe name them.
    codecs: [Option<StreamType>; 2],
}

impl Marks {
    pub fn of(payload: &[u8], has_keyframe: bool) -> Marks {
        let mut tables = Tables::default();
        for packet in packets(payload).take_while(|_| has_keyframe) {
            tables.observe(&packet);
            if !tables.streams().is_empty() {
                break;
            }
        }
        let codec = |is_kind: fn(&Elementary) -> bool| {
            Some(tables.streams().iter().find(|it| is_kind(it))?.stream_type)
        };
        Marks {
            title: About::of(payload).unwrap_or_default().title,
            origin: Origin::of(payload),
            codecs: [codec(Elementary::is_any_video), codec(Elementary::is_sound)],
        }
    }

    /// Whether they are of a channel that tells its shows apart, which earlier releases did not.
    pub fn has_origin(&self) -> bool {
        self.origin.is_some()
    }

    pub fn is_loop(&self) -> bool {
        self.origin.is_some_and(|it| it.kind == Source::Loop as u8)
    }

    /// Takes those of the show's next segment.
    pub fn update(&mut self, next: Marks) {
        let codecs = [0, 1].map(|track| next.codecs[track].or(self.codecs[track]));
        *self = Marks { codecs, ..next };
    }

    /// Whether a segment with the `next` marks is of the same show, after a pause by this node's monotonic clock and by the source's
    /// wall clock. The latter counts only for a source that returns: the former stands still while a machine sleeps.
    pub fn go_on_with(&self, next: &Marks, pause: Duration, wall_pause: Duration) -> bool {
        let origins = self.origin.zip(next.origin);
        let has_returned = origins.is_some_and(|(last, next)| last.session != next.session);
        let mut codecs = self.codecs.iter().zip(next.codecs);
        Phase::after(pause) != Phase::Over
            && origins.is_none_or(|(last, next)| last.kind == next.kind)
            && codecs.all(|(last, next)| last.zip(next).is_none_or(|(last, next)| last == next))
            && !(has_returned
                && (self.title != next.title || Phase::after(wall_pause) == Phase::Over))
    }
}

/// Follows a stream from one show to the next.
#[derive(Debug, Default)]
pub(crate) struct Succession {
    marks: Marks,
    /// When the last segment came, and when it was cut.
    last: Option<(Instant, u64)>,
}

impl Succession {
    /// Takes the next segment. Returns whether another show begins with it.
    pub fn next(&mut self, marks: Marks, cut_unix_ms: u64, came: Instant) -> bool {
        let last = self.last.replace((came, cut_unix_ms));
        let begins = last.is_some_and(|(last, last_unix_ms)| {
            let wall_pause = Duration::from_millis(cut_unix_ms.saturating_sub(last_unix_ms));
            !self.marks.go_on_with(&marks, came - last, wall_pause)
        });
        match begins {
            true => self.marks = marks,
            false => self.marks.update(marks),
        }
        begins
    }
}

/// A segment of such a show, for tests.
#[cfg(any(test, feature = "test-kit"))]
pub fn payload(origin: Origin, title: &str, audio: u8) -> Vec<u8> {
    use hamlet_media::ts::fixtures;
    let tables = [fixtures::pat(0), fixtures::pmt_of(0, 0x1b, audio)].map(|it| it.bytes().to_vec());
    [
        tables.concat(),
        origin.packet(0),
        About {
            title: title.into(),
            audience: 7,
        }
        .packet(1),
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_show_goes_on_unless_its_source_or_codec_changes_or_it_is_over() {
        use Source::*;
        let marks = |source, session, title, audio| {
            Marks::of(&payload(Origin::new(source, session), title, audio), true)
        };
        let (show, s) = (marks(Encoder, 1, "Friday", 0x0f), Duration::from_secs);
        assert_eq!(show.title, "Friday");
        for (next, pause, wall_pause, goes_on) in [
            (marks(Encoder, 1, "Part two", 0x0f), 0, 86_400, true),
            (marks(Encoder, 2, "Friday", 0x0f), 29, 29, true),
            (Marks::default(), 29, 29, true),
            (marks(Encoder, 1, "Friday", 0x0f), 30, 0, false),
            (marks(Encoder, 2, "Friday", 0x0f), 1, 86_400, false),
            (marks(Encoder, 2, "Part two", 0x0f), 0, 0, false),
            (marks(Encoder, 2, "Friday", 0x03), 0, 0, false),
            (marks(Browser, 2, "Friday", 0x0f), 0, 0, false),
        ] {
            assert_eq!(
                show.go_on_with(&next, s(pause), s(wall_pause)),
                goes_on,
                "{next:?} {pause}"
            );
        }
    }
}
