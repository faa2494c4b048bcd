//! The rules by which video is deleted, the oldest first. Ages are by this node's clock, not the source's.
//!
//! * **pins**: a pinned show is never deleted, and counts towards no limit.
//! * **count**: the parts of a show that was split count once. Sound checks are counted apart, and so are looped files.
//! * **age**: no show expires during a sound check.
//! * **looped files** displace nothing but looped files, and are the first to make room.
//! * **full disk**: the window of `--keep` rolls, unless `--keep-shows` is set.

use super::show::{SPLIT_MS, Show};
use hamlet_peer::config::keep::Keep;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub struct Retention {
    pub limits: Vec<Keep>,
    pub shows: Option<u16>,
}

/// All take the shows, of which the last is being recorded. Most return the place of one whose first chunk is to go.
impl Retention {
    /// Whether there is any limit, which turns recording on.
    pub fn is_set(&self) -> bool {
        !self.limits.is_empty() || self.shows.is_some()
    }

    /// Without limits no show is deleted, not even on a full disk.
    pub(super) fn or_unlimited(self) -> Retention {
        let shows = if self.is_set() {
            self.shows
        } else {
            Some(u16::MAX)
        };
        Retention { shows, ..self }
    }

    /// How far these shows, with so many more bytes, are over the limits on size.
    pub(super) fn excess(&self, shows: &[Show], more: u64) -> u64 {
        let bytes = more + unpinned(shows).map(|(_, it)| it.bytes).sum::<u64>();
        let excess = |limit: &Keep| match *limit {
            Keep::Bytes(most) => bytes.saturating_sub(most),
            Keep::Time(_) => 0,
        };
        self.limits.iter().map(excess).max().unwrap_or(0)
    }

    /// One to delete for an excess of so many bytes, if deleting can make up for it.
    pub(super) fn oversized(shows: &[Show], excess: u64) -> Option<usize> {
        let deletable: u64 = displaceable(shows).map(|(_, it)| it.bytes).sum();
        let first = displaceable(shows).min_by_key(|(_, it)| !it.marks.is_loop());
        Some(first.filter(|_| deletable >= excess)?.0)
    }

    /// One that is too many.
    pub(super) fn surplus(&self, shows: &[Show]) -> Option<usize> {
        let most = usize::from(self.shows?);
        let kinds = kinds(shows);
        let kind = |show: &Show| kinds[&show.whole()];
        let mut wholes = BTreeMap::<_, BTreeSet<u64>>::new();
        for (_, show) in unpinned(shows) {
            wholes.entry(kind(show)).or_default().insert(show.whole());
        }
        let is_surplus = |show: &Show| {
            let alike = &wholes[&kind(show)];
            alike.len() > most && alike.first() == Some(&show.whole())
        };
        Some(displaceable(shows).find(|(_, it)| is_surplus(it))?.0)
    }

    /// One whose first chunk is too old.
    pub(super) fn expired(&self, shows: &[Show], now_unix_ms: u64) -> Option<usize> {
        let is_sound_check = shows.last()?.is_sound_check();
        let kinds = kinds(shows);
        let may_expire = |show: &Show| !is_sound_check || kinds[&show.whole()].1;
        let (place, show) = displaceable(shows).find(|(_, it)| may_expire(it))?;
        // A chunk ends where the next begins, unless its show has ended.
        let next = show.chunks.get(1).map_or(u64::MAX, |it| it.stored_unix_ms);
        let ended = next.min(show.chunks.front()?.stored_unix_ms.saturating_add(SPLIT_MS));
        let age_ms = u128::from(now_unix_ms.saturating_sub(ended));
        let is_over = |it: &Keep| matches!(it, Keep::Time(time) if age_ms > time.as_millis());
        self.limits.iter().any(is_over).then_some(place)
    }

    /// One that makes room on a full disk. The chunk that is being written does not.
    pub(super) fn rolling(&self, shows: &[Show]) -> Option<usize> {
        let is_loop = shows.last()?.marks.is_loop();
        let may_roll = |(place, show): &(usize, &Show)| {
            (self.shows.is_none() || show.marks.is_loop() && !is_loop)
                && (place + 1 < shows.len() || show.chunks.len() > 1)
        };
        Some(
            displaceable(shows)
                .filter(may_roll)
                .min_by_key(|(_, it)| !it.marks.is_loop())?
                .0,
        )
    }
}

/// Whether each whole show is a looped file, and whether it is a sound check. Its last part has the length of all.
fn kinds(shows: &[Show]) -> BTreeMap<u64, (bool, bool)> {
    shows
        .iter()
        .map(|it| (it.whole(), (it.marks.is_loop(), it.is_sound_check())))
        .collect()
}

/// The shows that count towards limits, with their places; the oldest first.
fn unpinned(shows: &[Show]) -> impl Iterator<Item = (usize, &Show)> {
    shows
        .iter()
        .enumerate()
        .filter(|(_, it)| !it.pinned && !it.chunks.is_empty())
}

/// Those of them that the last show may displace.
fn displaceable(shows: &[Show]) -> impl Iterator<Item = (usize, &Show)> {
    let is_loop = shows.last().is_some_and(|it| it.marks.is_loop());
    unpinned(shows).filter(move |(_, it)| !is_loop || it.marks.is_loop())
}
