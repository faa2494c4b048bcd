//! The shows of an archive. `shows.json` says where each begins; the names of the chunks say the rest.
//!
//! Releases up to 0.1.0 do not write that file, and list only their last show. So their earlier shows are hidden. If the file of a later
//! release is lost, all are. What viewers got of an earlier release stays offered: see [`Format`].

use super::{
    chunk::Chunk,
    machine::Moment,
    show::{SPLIT_MS, Show},
};
use hamlet_base::text::read_text;
use hamlet_overlay::base::digest::{Header, SegmentNumber};
use hamlet_video::show::{Marks, Phase};
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::Path,
    time::{Duration, Instant},
};

pub(super) const FILE: &str = "shows.json";
const SPLIT: Duration = Duration::from_millis(SPLIT_MS);

/// How the file says which shows are offered. Earlier releases offered all that nobody had hidden, but while they did not record only pinned ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Format {
    /// An earlier release has written it.
    #[default]
    OfferedUnlessHidden,
    /// What that offered while it recorded is [offered](Show::offered), until a node [settles](Index::settle) whether it records.
    OfferedIfRecording,
    HiddenUnlessOffered,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Index {
    #[serde(default)]
    format: Format,
    /// How many shows there have been: no number is used twice.
    count: u64,
    /// The oldest first.
    pub shows: Vec<Show>,
    #[serde(skip)]
    pub newest: Option<SegmentNumber>,
    /// Whether the file says all this.
    #[serde(skip)]
    pub is_saved: bool,
    /// When the last segment came of the shows that were removed, or dropped while they were hidden.
    #[serde(skip)]
    pub withdrawn: Option<Instant>,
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
                io::Error::other(format!("{FILE} is damaged: {error}; if you delete it, no show is pinned, shows within two minutes merge, and `hamlet shows` says which are public"))
            })?,
        };
        let known = index.count;
        index.assign(chunks);
        for show in &mut index.shows {
            index.newest = show.inspect(folder).map(|it| it.segment).or(index.newest);
        }
        for (age, show) in index.shows.iter_mut().rev().enumerate() {
            if show.number > known && (age > 0 || show.marks.has_origin()) {
                show.public = Some(false);
            }
        }
        if index.format == Format::OfferedUnlessHidden {
            index.migrate();
        }
        Ok(index)
    }

    /// Offers what an earlier release would: no sound check, unless it is the newest and all that there is.
    fn migrate(&mut self) {
        let is_listed = |show: &Show| show.public.unwrap_or(!show.is_sound_check());
        let stand_in = (!self.shows.iter().any(is_listed)).then_some(self.count);
        for show in self.shows.iter_mut().filter(|it| it.public.is_none()) {
            show.offered = is_listed(show) || stand_in == Some(show.number);
            show.public = (show.offered && show.pinned).then_some(true);
        }
        self.format = Format::OfferedIfRecording;
    }

    /// Ends the migration, since a node starts that records or does not. Returns whether the file has to be written.
    pub fn settle(&mut self, is_recording: bool) -> bool {
        if self.format == Format::HiddenUnlessOffered {
            return false;
        }
        self.format = Format::HiddenUnlessOffered;
        for show in &mut self.shows {
            show.offered &= is_recording;
        }
        !self.shows.is_empty()
    }

    /// Gives each of these ascending chunks to its show, and forgets the shows that get none.
    fn assign(&mut self, chunks: Vec<Chunk>) {
        let mut listed = std::mem::take(&mut self.shows).into_iter().peekable();
        for chunk in chunks {
            self.shows
                .extend(std::iter::from_fn(|| listed.next_if(|it| it.first <= chunk.first)).last());
            if !self.shows.last().is_some_and(|it| it.owns(&chunk)) {
                self.count += 1;
                self.shows
                    .push(Show::new(self.count, chunk.first, chunk.cut_unix_ms));
            }
            self.current().push(chunk);
        }
    }

    /// The show of the last segment. There has to be one.
    pub fn current(&mut self) -> &mut Show {
        let last = self.shows.len() - 1;
        &mut self.shows[last]
    }

    /// Whether the last show goes on with a segment.
    pub fn goes_on(&self, header: &Header, marks: &Marks, came: Instant) -> bool {
        self.shows.last().is_some_and(|show| {
            let pauses = show.pauses(header.cut_unix_ms, came);
            pauses.is_some_and(|[pause, wall]| show.marks.go_on_with(marks, pause, wall))
        })
    }

    /// Begins a show with a segment. It inherits from those that it was split from, but a looped file is not pinned with a show.
    pub fn begin(&mut self, header: &Header, marks: &Marks, now: Moment) {
        self.count += 1;
        let mut show = Show::new(self.count, header.segment, header.cut_unix_ms);
        let pause = |it: &Show| Some(it.pauses(header.cut_unix_ms, now.steady)?[0]);
        let last_of = |is_loop| self.shows.iter().rfind(|it| it.marks.is_loop() == is_loop);
        for earlier in [true, false].into_iter().filter_map(last_of) {
            let (is_split, is_alike) = (
                pause(earlier).is_some_and(|it| it < SPLIT),
                earlier.marks.is_loop() == marks.is_loop(),
            );
            // In doubt it stays hidden: the clock has gone back, or the last segments were not stored.
            let touched = earlier.chunks.back().map(|it| it.stored_unix_ms);
            let has_gone_back = earlier.came.is_none() && touched > Some(now.unix_ms);
            if earlier.public == Some(false)
                && (is_split
                    || pause(earlier).is_none()
                    || has_gone_back
                    || earlier.untouched(now) < SPLIT)
            {
                show.public = Some(false);
            }
            show.pinned |= is_split && earlier.pinned && (is_alike || !marks.is_loop());
            if is_split && is_alike {
                show.split_from(earlier);
            }
        }
        // A migrated sound check stands in only until there is another show.
        if let Some(last) = self.shows.last_mut() {
            last.offered &= !last.is_sound_check();
        }
        // A show without video is needed for as long as another can inherit from it.
        let is_done = |it: &mut Show| {
            it.chunks.is_empty() && (it.idle(now) >= SPLIT || it.marks.is_loop() == marks.is_loop())
        };
        let hidden = self
            .shows
            .extract_if(.., is_done)
            .filter(|it| it.public == Some(false));
        self.withdrawn = hidden.filter_map(|it| it.came).max().max(self.withdrawn);
        self.shows.push(show);
        self.is_saved = false;
    }

    /// The number of the show that is not over. After a restart there is none until video comes.
    pub fn running(&self, now: Moment) -> Option<u64> {
        let last = self.shows.last()?;
        let is_running = last.came.is_some() && Phase::after(last.idle(now)) != Phase::Over;
        // The show before a removed one does not run again.
        (is_running && last.came > self.withdrawn).then_some(last.number)
    }
}
