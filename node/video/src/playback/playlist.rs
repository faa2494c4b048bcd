//! A media playlist of HLS (RFC 8216), and how that of one player goes on when the node moves it to another rendition.
//!
//! Players do not choose among the renditions themselves. A master playlist declares each rate once, while these change, and a player
//! whose downloads are paced would take any line for a slow one.

use hamlet_tabs::stream::Rendition::{self, Low, Top};
use std::{
    collections::VecDeque,
    fmt::Write as _,
    time::{Duration, Instant},
};

/// The target duration, always the same: no media segment may last longer once rounded to seconds.
const TARGET: Duration = Duration::from_secs(2);
/// The length of a playlist: a little more than players need, for slow ones.
pub(super) const LISTED: Duration = Duration::from_secs(10);
/// The name of a media segment of the low rendition begins with this.
const OF_LOW: &str = "low-";

/// The rendition and the number of the media segment with this name.
pub fn media_named(name: &str) -> Option<(Rendition, u64)> {
    let name = name.strip_suffix(".ts")?;
    let (rendition, number) = name
        .strip_prefix(OF_LOW)
        .map_or((Top, name), |it| (Low, it));
    Some((rendition, number.parse().ok()?))
}

/// The last move of a player.
#[derive(Clone, Copy, Debug)]
pub struct Move {
    pub to: Rendition,
    pub at: Instant,
}

/// A media segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub rendition: Rendition,
    /// Its number in that rendition.
    pub sequence: u64,
    pub came: Instant,
    pub duration: Duration,
    pub begins_with_keyframe: bool,
    pub discontinuity: bool,
}

#[derive(Debug, Default)]
pub(super) struct Playlist {
    /// The number of the first media segment, and that of the discontinuities before it.
    pub first: u64,
    pub discontinuities: u64,
    /// Where a new player is to begin.
    pub start: Option<Duration>,
    pub entries: VecDeque<Entry>,
    pub has_ended: bool,
    /// Whether it has left the playlist that all players have in common.
    pub is_own: bool,
}

impl Playlist {
    /// Makes a player's last playlist its next one. As 6.2.1 demands, entries are only removed from its front and added to its end.
    ///
    /// After a move it goes on with the first keyframe of the new rendition. Until then it gets more of the low one, but nothing more of
    /// the top one, which its line does not carry.
    pub fn go_on(&mut self, mut common: Playlist, low: &[Entry], moved: Option<Move>) {
        let to = moved.map_or(Top, |it| it.to);
        let is_own = !self.has_ended && (self.is_own || to == Low);
        let Some(&(mut last)) = self.entries.back().filter(|_| is_own) else {
            *self = common;
            return;
        };
        let renditions = [&*common.entries.make_contiguous(), low];
        let since = moved.map_or(last.came, |it| it.at.max(last.came));
        let begins = |it: &Entry| it.begins_with_keyframe && it.came >= since;
        let goes_on = |it: &Entry| it.sequence > last.sequence;
        let from = |rendition: Rendition, is_next: &dyn Fn(&Entry) -> bool| {
            let entries = renditions[rendition as usize];
            Some(&entries[entries.iter().position(is_next)?..])
        };
        let new = match (last.rendition, to) {
            (Top, Low) => from(Low, &begins),
            (Low, Top) => from(Top, &begins).or(from(Low, &goes_on)),
            _ => from(to, &goes_on),
        };
        for mut entry in new.unwrap_or_default().iter().copied() {
            entry.discontinuity |=
                (entry.rendition, entry.sequence) != (last.rendition, last.sequence + 1);
            self.entries.push_back(entry);
            last = entry;
        }
        while self
            .entries
            .iter()
            .skip(1)
            .map(|it| it.duration)
            .sum::<Duration>()
            >= LISTED
            && let Some(old) = self.entries.pop_front()
        {
            self.first += 1;
            self.discontinuities += u64::from(old.discontinuity);
        }
        (self.start, self.has_ended, self.is_own) = (None, common.has_ended, true);
    }

    /// `query` follows the name of every media segment.
    pub fn text(&self, query: &str) -> String {
        let mut text = format!(
            "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-TARGETDURATION:{}\n#EXT-X-MEDIA-SEQUENCE:{}\n#EXT-X-DISCONTINUITY-SEQUENCE:{}\n",
            TARGET.as_secs(),
            self.first,
            self.discontinuities,
        );
        if let Some(start) = self.start {
            // A little into it, since the durations before it are rounded. Writing to a string does not fail.
            let _ = writeln!(
                text,
                "#EXT-X-START:TIME-OFFSET={:.3}",
                start.as_secs_f64() + 0.05
            );
        }
        for entry in &self.entries {
            if entry.discontinuity {
                text.push_str("#EXT-X-DISCONTINUITY\n");
            }
            let (seconds, number) = (entry.duration.as_secs_f64(), entry.sequence);
            let prefix = if entry.rendition == Low { OF_LOW } else { "" };
            let _ = writeln!(text, "#EXTINF:{seconds:.3},\n{prefix}{number}.ts{query}");
        }
        if self.has_ended {
            text.push_str("#EXT-X-ENDLIST\n");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    /// The newest five media segments that are complete at this second. Those of the low rendition begin a second later, and every
    /// third one of the top rendition begins with a keyframe.
    fn listed(rendition: Rendition, begun: Instant, second: u64) -> Vec<Entry> {
        let later = rendition as u64;
        let complete = (second - later) / 2;
        let entry = |number| Entry {
            rendition,
            sequence: 1000 * later + number,
            came: begun + Duration::from_secs(2 * number + later),
            duration: TARGET,
            begins_with_keyframe: rendition == Low || number % 3 == 0,
            discontinuity: false,
        };
        (complete - 5..complete).map(entry).collect()
    }

    /// What a player is given that asks at these seconds and is moved at those, with `|` for a discontinuity. Each number has to keep
    /// its media segment and its count of discontinuities.
    fn played(asks: impl Iterator<Item = u64>, moves: &[(u64, Rendition)]) -> String {
        let (begun, mut own, mut given) = (Instant::now(), Playlist::default(), BTreeMap::new());
        for second in asks {
            let top = listed(Top, begun, second);
            let common = Playlist {
                first: top[0].sequence,
                entries: top.into(),
                ..Playlist::default()
            };
            let moved = moves
                .iter()
                .rfind(|it| it.0 <= second)
                .map(|&(at, to)| Move {
                    to,
                    at: begun + Duration::from_secs(at),
                });
            own.go_on(common, &listed(Low, begun, second), moved);
            assert_eq!(own.entries.len(), 5);
            let (mut number, mut discontinuities, mut mark) = (own.first, own.discontinuities, "");
            for line in own.text("").lines() {
                if line == "#EXT-X-DISCONTINUITY" {
                    (discontinuities, mark) = (discontinuities + 1, "|");
                } else if let Some(media) = media_named(line) {
                    let entry = (media, discontinuities, std::mem::take(&mut mark));
                    assert_eq!(*given.entry(number).or_insert(entry), entry);
                    number += 1;
                }
            }
        }
        let names = given.into_values().map(|((rendition, number), _, mark)| {
            assert_eq!(rendition == Low, number >= 1000);
            format!("{mark}{number}")
        });
        names.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_player_changes_its_rendition_at_the_first_keyframe_after_each_move() {
        assert_eq!(played(12..16, &[]), "1 2 3 4 5 6");
        assert_eq!(
            played(12..33, &[(14, Low), (20, Top)]),
            "1 2 3 4 5 |1007 1008 1009 1010 1011 |12 13 14 15"
        );
    }

    #[test]
    fn a_move_that_is_taken_back_at_once_loses_nothing() {
        assert_eq!(played(12..21, &[(14, Low), (16, Top)]), "1 2 3 4 5 6 7 8 9");
    }

    #[test]
    fn a_player_that_seldom_asks_skips_what_it_has_missed() {
        assert_eq!(
            played([12, 19, 40].into_iter(), &[(14, Low)]),
            "1 2 3 4 5 |1007 1008 |1014 1015 1016 1017 1018"
        );
    }
}
