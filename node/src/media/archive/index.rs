//! The shows of an archive. `shows.json` says where each begins; the names of the chunks say the rest.
//!
//! Releases up to 0.1.0 do not write that file, and list only their last show. So their earlier shows are hidden.

use super::{
    chunk::{Chunk, Reader},
    show::{Kept, Show},
};
use crate::{media::ts::trailer::About, text::read_text};
use hamlet_overlay::base::digest::SegmentNumber;
use serde::{Deserialize, Serialize};
use std::{fs, io, path::Path};

pub(super) const FILE: &str = "shows.json";

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Index {
    /// How many shows there have been: no number is used twice.
    count: u64,
    /// The oldest first.
    pub shows: Vec<Show>,
    #[serde(skip)]
    pub newest: Option<SegmentNumber>,
}

impl Index {
    /// Writes nothing, so a node may be recording meanwhile.
    pub fn read(folder: &Path) -> io::Result<Index> {
        // A show is listed before its first chunk is created, so this order finds no chunk without its show.
        let mut chunks = Vec::new();
        for entry in fs::read_dir(folder)? {
            chunks.extend(Chunk::of(&entry?));
        }
        chunks.sort_by_key(|chunk| chunk.first);
        let mut index: Index = match read_text(&folder.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Index::default(),
            text => serde_json::from_str(&text?).map_err(|error| {
                io::Error::other(format!("{FILE} is damaged: {error}; if you delete it, no show is pinned and only the last is public"))
            })?,
        };
        let known = index.count;
        index.assign(chunks);
        for show in &mut index.shows {
            show.measure(folder);
            let last = |chunk: &Chunk| Reader::open(&chunk.path(folder)).ok()?.last();
            if let Some((claim, payload)) = show.chunks.iter().rev().find_map(last) {
                (show.to_unix_ms, index.newest) = (
                    claim.signed.header.cut_unix_ms,
                    Some(claim.signed.header.segment),
                );
                show.title = About::of(&payload).unwrap_or_default().title;
            }
        }
        for show in index
            .shows
            .iter_mut()
            .rev()
            .skip(1)
            .filter(|it| it.number > known)
        {
            show.public = Some(false);
        }
        Ok(index)
    }

    /// Gives each of these ascending chunks to its show, and forgets the shows that get none.
    fn assign(&mut self, chunks: Vec<Chunk>) {
        let mut listed = std::mem::take(&mut self.shows).into_iter().peekable();
        for chunk in chunks {
            if let Some(mut show) =
                std::iter::from_fn(|| listed.next_if(|it| it.first <= chunk.first)).last()
            {
                show.to_unix_ms = chunk.cut_unix_ms;
                self.shows.push(show);
            }
            self.show_for(&chunk).push(chunk);
        }
    }

    /// The show that goes on with a chunk, or a new one.
    pub fn show_for(&mut self, chunk: &Chunk) -> &mut Show {
        if !self.goes_on_at(chunk.cut_unix_ms) {
            self.shows.retain(|it| !it.chunks.is_empty());
            self.count += 1;
            self.shows.push(Show::new(self.count, chunk));
        }
        let last = self.shows.len() - 1;
        &mut self.shows[last]
    }

    pub fn goes_on_at(&self, cut_unix_ms: u64) -> bool {
        self.shows
            .last()
            .is_some_and(|it| it.goes_on_at(cut_unix_ms))
    }

    /// The shows, the oldest first. Unless somebody has decided otherwise, a sound check is public only if it is the newest, and
    /// may still go on or is all that there is.
    pub fn kept(&self, now_unix_ms: u64) -> impl DoubleEndedIterator<Item = (Kept, &Show)> {
        let is_listed = |show: &Show| show.public.unwrap_or(!show.is_sound_check());
        let stand_in = self.shows.last().filter(|it| {
            it.public.is_none() && (it.is_recent(now_unix_ms) || !self.shows.iter().any(is_listed))
        });
        self.shows.iter().filter_map(move |show| {
            let is_public = is_listed(show) || stand_in.is_some_and(|it| it.number == show.number);
            Some((show.kept(is_public)?, show))
        })
    }

    /// Takes the oldest chunk of the show at this place out. The newest show stays listed without any, since it may go on.
    pub fn pop(&mut self, place: usize) -> Option<Chunk> {
        let show = self.shows.get_mut(place)?;
        let chunk = show.chunks.pop_front()?;
        show.bytes -= chunk.bytes;
        if show.chunks.is_empty() && place + 1 < self.shows.len() {
            self.shows.remove(place);
        }
        Some(chunk)
    }
}
