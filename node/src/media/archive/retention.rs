//! What is deleted to make room. Ages are by this node's clock, not the source's.
//!
//! * **limits**: the oldest video goes when any limit is exceeded, or the disk is full.
//! * **pins**: a pinned show is never deleted, and counts towards no limit.
//! * **sound checks** are counted apart from shows, and no show expires during one.

use super::show::{PAUSE_MS, Show};
use crate::config::keep::Keep;

#[derive(Clone, Debug, Default)]
pub(crate) struct Retention {
    pub limits: Vec<Keep>,
    pub shows: Option<u16>,
}

impl Retention {
    /// Whether video is stored at all.
    pub fn is_set(&self) -> bool {
        !self.limits.is_empty() || self.shows.is_some()
    }

    /// Whether these shows, with so many more bytes, are within the limits on size.
    pub(super) fn fits(&self, shows: &[Show], more: u64) -> bool {
        let bytes = more + deletable(shows).map(|(_, it)| it.bytes).sum::<u64>();
        !self
            .limits
            .iter()
            .any(|it| matches!(*it, Keep::Bytes(most) if bytes > most))
    }

    /// The place of a show that is one too many.
    pub(super) fn surplus(&self, shows: &[Show]) -> Option<usize> {
        let most = usize::from(self.shows?);
        [false, true].into_iter().find_map(|kind| {
            let alike = deletable(shows).filter(|(_, it)| it.is_sound_check() == kind);
            Some(alike.rev().nth(most)?.0)
        })
    }

    /// The place of a show whose first chunk is too old. The last show is being recorded.
    pub(super) fn expired(&self, shows: &[Show], now_unix_ms: u64) -> Option<usize> {
        let is_sound_check = shows.last()?.is_sound_check();
        let (place, show) =
            deletable(shows).find(|(_, it)| !is_sound_check || it.is_sound_check())?;
        // A chunk ends where the next begins, unless its show has ended.
        let next = show.chunks.get(1).map_or(u64::MAX, |it| it.stored_unix_ms);
        let ended = next.min(show.chunks.front()?.stored_unix_ms.saturating_add(PAUSE_MS));
        let age_ms = u128::from(now_unix_ms.saturating_sub(ended));
        let is_over = |it: &Keep| matches!(it, Keep::Time(time) if age_ms > time.as_millis());
        self.limits.iter().any(is_over).then_some(place)
    }
}

/// The shows that may lose video, with their places; the oldest first.
pub(super) fn deletable(shows: &[Show]) -> impl DoubleEndedIterator<Item = (usize, &Show)> {
    shows
        .iter()
        .enumerate()
        .filter(|(_, it)| !it.pinned && !it.chunks.is_empty())
}
