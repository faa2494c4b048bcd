//! A stream as a playlist (HTTP Live Streaming, RFC 8216), for Safari, phones and television sets.
//!
//! 1. A media segment holds whole segments of ours, as they were published, from one with which a decoder can
//!    start up to another such one. Where these are farther apart than the target duration it ends between them, so that
//!    none is longer (4.3.3.1).
//! 2. It lasts as long as its own timestamps say. Where they jump, or the format changes, a discontinuity
//!    begins; the time that the source was away belongs to no media segment.
//! 3. The first media segment has the number of the first of our segments in it, and each further one the next
//!    number. None holds less than one of ours, so the numbers only grow, whenever and wherever a playlist is
//!    begun anew: by a node that was restarted, or after a while in which nobody watched. The first is taken
//!    modulo 2^31, so once in 25 days a new playlist begins lower.
//! 4. Players begin three target durations before the end (6.3.3), so a playlist is as long before it is shown.
//!    It begins with a keyframe, and names the last one up to there as its start. Chromium and ffmpeg begin three
//!    media segments before the end whatever it names, so a new player's first playlist ends that soon after it.
//! 5. All qualities share one playlist, and so its numbers (6.2.4). They are cut out of a media segment at the
//!    first request.
//! 6. The playlist ends when its show is over. The next show's playlist has nothing of this one.
//! 7. A player that the node has moved to another rendition has a playlist of its own from then on.

use super::{
    player::{self, Channel, Played, Player},
    playlist::{Entry, LISTED, Move, Playlist},
};
use crate::{
    quality::{Quality, Rendition},
    show::OVER,
};
use bytes::Bytes;
use hamlet_media::{
    format::{LONGEST_STEP, Scanner},
    ts::packet::{PTS_HZ, PTS_WRAP},
};
use hamlet_overlay::io::Segment;
use hamlet_tabs::stream::Rendition::{Low, Top};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// The longest media segment. Rounded it has to be the target duration, whatever a last frame adds.
const MEDIA_MAX: Duration = Duration::from_millis(2_400);
/// Keyframes that keep coming sooner than this do not each begin one.
const MEDIA_MIN: Duration = Duration::from_millis(900);
/// How long the last frame lasts where no other one shows it.
const FRAME: u64 = PTS_HZ / 25;
/// How long a playlist is before the first player sees it.
const BEGINNING: Duration = Duration::from_secs(6);
/// How long players wait for that: a source that has ended or pauses may never get there.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A playlist reaches back to a keyframe, up to this length.
const LONGEST_LISTED: Duration = Duration::from_secs(24);
/// How much is kept beyond twice its length: players may ask for everything in a playlist that has just been replaced (6.2.2).
const KEPT: Duration = Duration::from_secs(4);

/// Players begin this many media segments before the end, if they go by their number.
const BEGINNING_SEGMENTS: usize = 3;
/// The most players that are remembered, and for how long.
const PLAYERS: usize = 4096;
const REMEMBERED: Duration = Duration::from_secs(60);

/// The most bytes kept, and the most in one media segment: a source need never send a key frame.
const BYTES: usize = 48 << 20;
/// Some players keep the numbers of media segments and of discontinuities in 31 bits. Ours begin at the clock's milliseconds.
const NUMBER_WRAP: u64 = 1 << 31;

/// A stream as a playlist.
#[derive(Debug, Default)]
pub struct Hls {
    window: Mutex<Window>,
    changes: watch::Sender<()>,
}

impl Hls {
    pub(super) fn begin(segments: &Channel<Segment>) -> Arc<Hls> {
        let hls = Arc::new(Hls::default());
        let (filled, mut player) = (hls.clone(), Player::new(segments, Duration::MAX, None));
        hamlet_base::tasks::spawn_vital("HLS", async move {
            while let Some(played) = player.next_decodable().await {
                let has_ended = player.is_anew() && filled.window().end_show();
                if filled.window().push(&played) | has_ended {
                    filled.changes.send_replace(());
                }
            }
        });
        hls
    }

    /// The playlist, once it is long enough to begin with or has been waited for; `query` follows the name of
    /// every media segment. A player that has been moved comes with the low rendition.
    pub async fn playlist(
        &self,
        player: Option<u64>,
        moved: Option<(Move, &Hls)>,
        query: &str,
    ) -> String {
        let is_new = player.is_some_and(|it| self.window().is_new(it));
        let common = self.common(is_new).await;
        let low = moved.map_or_default(|(_, low)| {
            let mut low = low.window();
            low.expire(Instant::now().into_std());
            low.media.iter().map(|it| it.entry(Low)).collect::<Vec<_>>()
        });
        let mut window = self.window();
        match player.and_then(|it| window.players.get_mut(&it)) {
            Some((_, own)) => {
                own.go_on(common, &low, moved.map(|it| it.0));
                own.text(query)
            }
            None => common.text(query),
        }
    }

    async fn common(&self, is_new: bool) -> Playlist {
        let mut changes = self.changes.subscribe();
        let deadline = Instant::now() + TIMEOUT;
        loop {
            changes.mark_unchanged();
            let late = Instant::now() >= deadline;
            self.window().expire(Instant::now().into_std());
            if let Some(playlist) = self.window().playlist(late, is_new) {
                return playlist;
            }
            match late {
                // The sender lives as long as this.
                true => drop(changes.changed().await),
                false => drop(timeout_at(deadline, changes.changed()).await),
            }
        }
    }

    /// The bytes of a media segment that is still kept, in one quality if it has that, and how long it plays.
    pub fn media_in(
        &self,
        sequence: u64,
        quality: Option<Quality>,
    ) -> Option<(Vec<Bytes>, Duration)> {
        let mut window = self.window();
        let media = window.media.iter_mut().find(|it| it.sequence == sequence)?;
        let rendition = quality.and_then(|quality| media.rendition(quality));
        let bytes = rendition.map_or_else(|| media.bytes.clone(), |it| vec![it]);
        Some((bytes, media.duration))
    }

    pub(super) fn withdraw(&self, until: std::time::Instant) {
        self.window().withdraw(until);
    }

    fn window(&self) -> MutexGuard<'_, Window> {
        // Nothing that holds the lock can leave the playlist's state half changed.
        self.window.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The newest media segments, and the one that is being filled.
#[derive(Debug, Default)]
struct Window {
    media: VecDeque<Media>,
    filling: Option<Filling>,
    scanner: Scanner,
    /// Whether the format has changed since the last keyframe.
    has_changed: bool,
    /// The number of the next media segment, once there was one.
    sequence: Option<u64>,
    /// Discontinuities before the oldest media segment that is kept.
    discontinuities: u64,
    /// Whether the next media segment begins with one.
    discontinuity: bool,
    /// Whether the playlist has been shown.
    shown: bool,
    /// When the last segment came.
    came: Option<std::time::Instant>,
    has_ended: bool,
    /// When the last keyframe is decoded, and whether that is soon after the one before.
    keyframe: Option<(u64, bool)>,
    /// When each player has last asked for the playlist, and what it got.
    players: BTreeMap<u64, (Instant, Playlist)>,
}

#[derive(Debug)]
struct Media {
    sequence: u64,
    /// When the first of our segments in it came.
    came: std::time::Instant,
    duration: Duration,
    bytes: Vec<Bytes>,
    begins_with_keyframe: bool,
    /// Whether clock, counters or codecs change before it.
    discontinuity: bool,
    /// Its qualities, once a player has asked for one.
    renditions: Option<BTreeMap<Quality, Bytes>>,
}

impl Media {
    fn entry(&self, rendition: hamlet_tabs::stream::Rendition) -> Entry {
        Entry {
            rendition,
            sequence: self.sequence,
            came: self.came,
            duration: self.duration,
            begins_with_keyframe: self.begins_with_keyframe,
            discontinuity: self.discontinuity,
        }
    }

    fn rendition(&mut self, quality: Quality) -> Option<Bytes> {
        let renditions = self.renditions.get_or_insert_with(|| {
            let whole = self.bytes.concat();
            let programs = Rendition::all(&whole).into_iter().map(|it| it.program);
            programs
                .map(|it| (it.quality, it.rendition(&whole)))
                .collect()
        });
        renditions.get(&quality).cloned()
    }
}

/// A media segment that may go on.
#[derive(Debug)]
struct Filling {
    /// The number of the first of our segments in it.
    number: u64,
    came: std::time::Instant,
    bytes: Vec<Bytes>,
    times: Times,
    begins_with_keyframe: bool,
}

/// When the frames of a piece are decoded, in 90 kHz ticks; of the sound, while there is no video.
#[derive(Clone, Copy, Debug)]
struct Times {
    first: u64,
    last: u64,
    /// From the last but one to the last.
    step: u64,
}

impl Times {
    /// Whether these come next by the same clock.
    fn lead_to(self, next: Times) -> bool {
        ticks(self.last, next.first) <= LONGEST_STEP as u64
    }

    /// With those that come next.
    fn and(self, next: Times) -> Times {
        let between = ticks(self.last, next.first);
        Times {
            first: self.first,
            last: next.last,
            step: if next.step > 0 { next.step } else { between },
        }
    }

    /// When the next frame is due.
    fn end(self) -> u64 {
        self.last + if self.step > 0 { self.step } else { FRAME }
    }

    /// How long it is from the first frame until then.
    fn until(self, end: u64) -> Duration {
        duration(self.first, end)
    }
}

fn duration(from: u64, to: u64) -> Duration {
    Duration::from_micros(ticks(from, to) * 1_000_000 / PTS_HZ)
}

/// From `from` to `to`, over the wrap if need be.
fn ticks(from: u64, to: u64) -> u64 {
    (to + PTS_WRAP - from) % PTS_WRAP
}

impl Window {
    /// A player asks for the playlist. Returns whether it does so for the first time.
    fn is_new(&mut self, player: u64) -> bool {
        let now = Instant::now();
        if let Some((asked, _)) = self.players.get_mut(&player) {
            *asked = now;
            return false;
        }
        self.players.retain(|_, (at, _)| at.elapsed() < REMEMBERED);
        self.players.len() < PLAYERS
            && self
                .players
                .insert(player, (now, Playlist::default()))
                .is_none()
    }

    /// A keyframe is decoded at this time. Returns whether it is the second in a row that comes soon.
    fn note_keyframe(&mut self, at: u64) -> bool {
        let is_soon = self
            .keyframe
            .is_some_and(|it| duration(it.0, at) < MEDIA_MIN);
        self.keyframe.replace((at, is_soon)).is_some_and(|it| it.1) && is_soon
    }

    /// Ends the playlist if its show has ended by this time.
    fn expire(&mut self, now: std::time::Instant) {
        if self.came.take_if(|came| now > *came + OVER).is_some() {
            self.end_show();
            (self.has_ended, self.shown) = (true, true);
        }
    }

    /// Lets no media segment have parts of two shows. Returns whether that completes one.
    fn end_show(&mut self) -> bool {
        let completed = self.filling.take().map(|it| self.complete(it, None));
        self.discontinuity = true;
        completed.is_some()
    }

    /// Drops what has segments that came up to this time.
    fn withdraw(&mut self, until: std::time::Instant) {
        while let Some(old) = self.media.pop_front_if(|it| it.came <= until) {
            self.discontinuities += u64::from(old.discontinuity);
        }
        self.discontinuity |= self.filling.take_if(|it| it.came <= until).is_some();
    }

    /// Takes the next segment; whether it completes a media segment.
    fn push(&mut self, played: &Played) -> bool {
        self.expire(played.came);
        self.came = Some(played.came);
        if std::mem::take(&mut self.has_ended) {
            self.discontinuities +=
                self.media.drain(..).filter(|it| it.discontinuity).count() as u64;
            self.shown = false;
        }
        let starts = played.piece.random_access;
        let (times, mut jumps) = self.read(&played.piece);
        let (mut due, has_changed) = (false, self.has_changed && starts);
        self.has_changed &= !starts;
        let is_frequent = times
            .filter(|_| starts)
            .is_some_and(|it| self.note_keyframe(it.first));
        if let Some(filling) = &self.filling {
            if let Some(next) = times {
                jumps = !filling.times.lead_to(next) || starts && played.gap || has_changed;
                due = (starts && (!is_frequent || filling.times.until(next.first) >= MEDIA_MIN))
                    || filling.times.until(next.end()) > MEDIA_MAX;
            } else {
                jumps |= total(&filling.bytes) > BYTES;
            }
        }
        if let Some(filling) = self.filling.as_mut().filter(|_| !jumps && !due) {
            filling.bytes.push(player::pieces(played).concat().into());
            if let Some(next) = times {
                filling.times = filling.times.and(next);
            }
            return false;
        }
        let ended = self.filling.take();
        let completes = ended.is_some();
        if let Some(filling) = ended {
            let end = times.filter(|_| !jumps).map(|next| next.first);
            self.complete(filling, end);
            self.discontinuity |= jumps;
        }
        if let Some(times) = times
            && (starts || (completes && !jumps))
        {
            self.filling = Some(Filling {
                number: played.piece.number,
                came: played.came,
                bytes: vec![player::pieces(played).concat().into()],
                times,
                begins_with_keyframe: starts,
            });
        }
        completes
    }

    /// Ends a media segment where the next one begins, by the same clock; or, where none does, with its last
    /// frame.
    fn complete(&mut self, filling: Filling, end: Option<u64>) {
        let sequence = *self.sequence.get_or_insert_with(|| {
            self.discontinuities = filling.number % NUMBER_WRAP;
            self.discontinuities
        });
        self.sequence = Some(sequence + 1);
        let lasts = filling.times.until(end.unwrap_or(filling.times.end()));
        self.media.push_back(Media {
            sequence,
            // One of our segments alone may be a frame longer.
            duration: lasts.min(MEDIA_MAX),
            came: filling.came,
            bytes: filling.bytes,
            begins_with_keyframe: filling.begins_with_keyframe,
            renditions: None,
            discontinuity: std::mem::take(&mut self.discontinuity),
        });
        let kept = 2 * self.lasts(self.keyframe(LISTED)) + KEPT;
        while self.media.len() > 1 && (self.lasts(1) >= kept || self.bytes() > BYTES) {
            let old = self.media.pop_front();
            self.discontinuities += u64::from(old.is_some_and(|old| old.discontinuity));
        }
    }

    /// How long the media segments from this one on last.
    fn lasts(&self, from: usize) -> Duration {
        self.media.range(from..).map(|media| media.duration).sum()
    }

    /// The last media segment from which on they last this long: one that begins with a keyframe, if that is not too long ago.
    fn keyframe(&self, lasts: Duration) -> usize {
        let mut early = (0..self.media.len())
            .rev()
            .filter(|&it| self.lasts(it) >= lasts || it == 0);
        let last = early.clone().next().unwrap_or_default();
        let found = early.find(|&it| self.media[it].begins_with_keyframe);
        found
            .filter(|&it| self.lasts(it) <= LONGEST_LISTED)
            .unwrap_or(last)
    }

    fn bytes(&self) -> usize {
        self.media.iter().map(|media| total(&media.bytes)).sum()
    }

    /// The playlist, if it is long enough or the player has waited long (`late`).
    fn playlist(&mut self, late: bool, is_new: bool) -> Option<Playlist> {
        let listed = self.keyframe(LISTED);
        // One that has ended says so even if all of it was withdrawn.
        let first = self.media.get(listed).map(|it| it.sequence);
        let first = first.or(self.sequence.filter(|_| self.has_ended))?;
        self.shown |= late || self.lasts(listed) >= BEGINNING;
        if !self.shown {
            return None;
        }
        let unlisted = self.media.range(..listed);
        let discontinuities = unlisted.filter(|media| media.discontinuity).count();
        let start = self.keyframe(BEGINNING).max(listed);
        let names_start =
            !self.has_ended && self.media.range(start..).any(|it| !it.begins_with_keyframe);
        let end = match names_start && is_new {
            true => self.media.len().min(start + BEGINNING_SEGMENTS),
            false => self.media.len(),
        };
        Some(Playlist {
            first,
            discontinuities: self.discontinuities + discontinuities as u64,
            start: names_start.then(|| self.lasts(listed) - self.lasts(start)),
            entries: self
                .media
                .range(listed..end)
                .map(|it| it.entry(Top))
                .collect(),
            has_ended: self.has_ended,
            is_own: false,
        })
    }

    /// When the frames that begin in a segment are decoded, and whether the clock jumps between them.
    fn read(&mut self, segment: &Segment) -> (Option<Times>, bool) {
        let (before, mut times) = (self.scanner.format.clone(), None::<Times>);
        let stamps = self.scanner.read(&segment.payload.concat());
        self.has_changed |= before.changes_to(&self.scanner.format);
        for dts in stamps {
            let next = Times {
                first: dts,
                last: dts,
                step: 0,
            };
            times = match times {
                Some(times) if !times.lead_to(next) => return (None, true),
                Some(times) => Some(times.and(next)),
                None => Some(next),
            };
        }
        (times, false)
    }
}

fn total(pieces: &[Bytes]) -> usize {
    pieces.iter().map(Bytes::len).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_media::ts::{
        fixtures,
        packet::{Packet, Timestamps},
    };

    impl Window {
        fn text(&mut self, late: bool, is_new: bool, query: &str) -> Option<String> {
            Some(self.playlist(late, is_new)?.text(query))
        }
    }

    /// A segment of a quarter second with two frames.
    fn played(number: u64, dts: u64, random_access: bool, gap: bool) -> Played {
        played_as(fixtures::pmt(0), number, dts, random_access, gap)
    }

    /// The same with another table of streams.
    fn played_as(pmt: Packet, number: u64, dts: u64, random_access: bool, gap: bool) -> Played {
        let frame = |continuity, dts| {
            let at = Timestamps { pts: dts, dts };
            fixtures::video(continuity, None, at, random_access)
        };
        let packets = [fixtures::pat(0), pmt, frame(0, dts), frame(1, dts + 11_250)];
        let payload: Vec<u8> = packets.iter().flat_map(|packet| *packet.bytes()).collect();
        let piece = Arc::new(Segment {
            stream: 0,
            number,
            payload: vec![payload.into()],
            random_access,
            discontinuity: gap,
            cut_unix_ms: 0,
        });
        Played {
            piece,
            gap,
            came: std::time::Instant::now(),
        }
    }

    /// Segments of a quarter second with these numbers; one in `apart` has a key frame.
    fn fill(window: &mut Window, numbers: std::ops::Range<u64>, apart: u64) {
        for number in numbers {
            let starts = number.is_multiple_of(apart);
            window.push(&played(number, number * 22_500, starts, false));
        }
    }

    fn window(segments: u64) -> Window {
        let mut window = Window::default();
        fill(&mut window, 0..segments, 4);
        window
    }

    /// The number after a tag.
    fn value(playlist: &str, tag: &str) -> u64 {
        let mut lines = playlist.lines();
        let value = lines.find_map(|line| line.strip_prefix(tag)?.strip_prefix(':'));
        value.unwrap().parse().unwrap()
    }

    fn durations(playlist: &str) -> Vec<f64> {
        let lines = playlist.lines();
        let values = lines.filter_map(|line| line.strip_prefix("#EXTINF:")?.strip_suffix(','));
        values.map(|value| value.parse().unwrap()).collect()
    }

    #[test]
    fn media_segments_go_from_key_frame_to_key_frame() {
        let playlist = window(9).text(true, false, "?stream=7").unwrap();
        let expected = "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-DISCONTINUITY-SEQUENCE:0\n#EXTINF:1.000,\n0.ts?stream=7\n#EXTINF:1.000,\n1.ts?stream=7\n";
        assert_eq!(playlist, expected);
    }

    #[test]
    fn a_playlist_is_three_target_durations_long_before_it_is_shown() {
        assert_eq!(window(4 * 6).text(false, false, ""), None);
        let mut window = window(4 * 6 + 1);
        assert_eq!(durations(&window.text(false, false, "").unwrap()), [1.0; 6]);
        // A player that has waited long gets what there is, and so do all after it.
        let mut short = self::window(5);
        assert!(short.text(true, false, "").is_some() && short.text(false, false, "").is_some());
        assert_eq!(self::window(4).text(true, false, ""), None);
    }

    #[test]
    fn old_media_segments_leave_the_list_before_they_are_gone() {
        let mut window = window(4 * 60 + 1);
        let playlist = window.text(false, false, "").unwrap();
        assert_eq!(value(&playlist, "#EXT-X-MEDIA-SEQUENCE"), 50);
        assert_eq!(durations(&playlist), [1.0; 10]);
        assert_eq!(window.media[0].sequence, 36);
    }

    #[test]
    fn every_media_segment_keeps_to_the_target_duration() {
        for apart in 1..50 {
            let mut window = Window::default();
            fill(&mut window, 0..200, apart);
            let playlist = window.text(false, false, "").unwrap();
            assert_eq!(value(&playlist, "#EXT-X-TARGETDURATION"), 2);
            let durations = durations(&playlist);
            assert!(
                durations.iter().all(|lasts| lasts.round() <= 2.0),
                "{playlist}"
            );
            assert!(durations.iter().sum::<f64>() >= 6.0, "{playlist}");
        }
    }

    #[test]
    fn a_playlist_and_its_start_begin_at_keyframes_that_are_far_apart() {
        let mut window = Window::default();
        fill(&mut window, 0..40, 33);
        for number in 40..200 {
            fill(&mut window, number..number + 1, 33);
            let playlist = window.text(false, false, "").unwrap();
            let (durations, named) = (durations(&playlist), playlist.split_once("TIME-OFFSET="));
            let all: f64 = durations.iter().sum();
            let start = named.map_or(all - 6.0, |it| {
                it.1.lines().next().unwrap().parse().unwrap()
            });
            let before =
                (0..durations.len()).rfind(|it| durations[..*it].iter().sum::<f64>() <= start);
            let first = value(&playlist, "#EXT-X-MEDIA-SEQUENCE");
            let shortened = super::tests::durations(&window.text(false, true, "").unwrap());
            let third_last = shortened.len().saturating_sub(3) as u64;
            for sequence in [first, first + before.unwrap() as u64, first + third_last] {
                let media = window.media.iter().find(|it| it.sequence == sequence);
                assert!(
                    media.unwrap().begins_with_keyframe && all - start > 5.9,
                    "{playlist}"
                );
            }
        }
    }

    #[test]
    fn an_early_keyframe_does_not_move_media_segments_off_the_later_ones() {
        let mut window = Window::default();
        for number in 0..60 {
            let starts = number % 8 == if number < 17 { 0 } else { 2 };
            window.push(&played(number, number * 22_500, starts, false));
        }
        assert!(window.media.len() > 6 && window.media.iter().all(|it| it.begins_with_keyframe));
    }

    #[test]
    fn numbers_never_go_back_when_the_playlist_is_begun_anew() {
        let mut last = 0;
        for begins in [0, 41, 400, 1_700_000_000_000] {
            let mut window = Window::default();
            fill(&mut window, begins..begins + 41, 4);
            let playlist = window.text(false, false, "").unwrap();
            let first = value(&playlist, "#EXT-X-MEDIA-SEQUENCE");
            assert!(first >= last, "{playlist}");
            last = window.media.back().unwrap().sequence;
            assert!(first.max(value(&playlist, "#EXT-X-DISCONTINUITY-SEQUENCE")) < 1 << 31);
        }
    }

    #[test]
    fn a_hole_and_a_new_clock_are_discontinuities_and_last_no_time() {
        let mut window = window(8);
        // Half a minute later by the same clock.
        window.push(&played(128, 128 * 22_500, true, true));
        // The source begins again, first without a key frame.
        window.push(&played(129, 100, false, false));
        window.push(&played(130, 22_600, true, false));
        let playlist = window.text(true, false, "").unwrap();
        assert_eq!(durations(&playlist), [1.0, 1.0, 0.25]);
        assert_eq!(playlist.matches("#EXT-X-DISCONTINUITY\n").count(), 1);
        for number in 1..40 {
            window.push(&played(130 + number, 22_600 + number * 90_000, true, false));
        }
        let playlist = window.text(false, false, "").unwrap();
        assert_eq!(value(&playlist, "#EXT-X-DISCONTINUITY-SEQUENCE"), 2);
    }

    #[test]
    fn a_playlist_ends_with_its_show_and_the_next_show_has_its_own() {
        let (mut window, now) = (window(10), std::time::Instant::now());
        window.expire(now + OVER / 2);
        assert!(window.text(true, false, "").unwrap().ends_with("\n1.ts\n"));
        window.expire(now + OVER * 2);
        assert!(
            window
                .text(false, false, "")
                .unwrap()
                .ends_with("\n2.ts\n#EXT-X-ENDLIST\n")
        );
        fill(&mut window, 12..17, 4);
        let playlist = window.text(true, false, "").unwrap();
        assert_eq!(value(&playlist, "#EXT-X-MEDIA-SEQUENCE"), 3);
        assert!(playlist.ends_with("\n3.ts\n"));
    }

    #[test]
    fn what_is_withdrawn_is_neither_listed_nor_kept() {
        let (mut window, now) = (window(10), std::time::Instant::now());
        window.withdraw(now);
        assert_eq!(window.text(true, false, ""), None);
        window.expire(now + OVER * 2);
        let playlist = window.text(true, false, "").unwrap();
        assert!(
            playlist.ends_with("SEQUENCE:0\n#EXT-X-ENDLIST\n") && window.media.is_empty(),
            "{playlist}"
        );
    }

    #[test]
    fn other_codecs_are_a_discontinuity() {
        let mut window = window(8);
        let hevc = fixtures::pmt_of(0, 0x24, 0x0f);
        window.push(&played_as(hevc.clone(), 8, 8 * 22_500, true, false));
        window.push(&played_as(hevc, 12, 12 * 22_500, true, false));
        let playlist = window.text(true, false, "").unwrap();
        assert_eq!(
            playlist.matches("#EXT-X-DISCONTINUITY\n").count(),
            1,
            "{playlist}"
        );
    }

    #[test]
    fn a_media_segment_that_does_not_end_is_given_up() {
        let mut window = window(9);
        let large = Bytes::from(vec![0; 1 << 20]);
        for number in 9..109 {
            let mut next = played(number, 0, false, false);
            // Sound alone, perhaps: nothing that tells the time.
            Arc::get_mut(&mut next.piece).unwrap().payload = vec![large.clone()];
            window.push(&next);
            let filling = window.filling.as_ref();
            assert!(filling.is_none_or(|filling| total(&filling.bytes) <= BYTES + large.len()));
        }
        assert!(window.filling.is_none() && window.discontinuity);
    }
}
