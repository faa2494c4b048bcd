//! Room on the disk: when the file of topics is compacted, and when it takes no further records.
//!
//! Agreement and expiry write too. So records stop while some room is left: members go on voting, old records expire, and
//! compaction gives their space back.

use hamlet_base::os::disk;
use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// The room that is left to everything else; a quarter of a small disk.
const RESERVE_BYTES: u64 = 32 << 20;
/// Less unused space than this is not worth a compaction, unless the disk is full.
const WORTH_BYTES: u64 = 3 << 20;
/// New records may use the space soon. Members wait for different times, since one that compacts attests nothing.
const WAIT: Duration = Duration::from_secs(2);
const STAGGER: Duration = Duration::from_millis(25);

pub(super) struct Space {
    path: PathBuf,
    wait: Duration,
    /// What may have been unused in the file when it was opened.
    inherited: u64,
    /// Since when a compaction is worth it.
    since: Option<Instant>,
}

fn used_bytes(path: &Path) -> u64 {
    path.metadata()
        .map_or(0, |file| disk::allocated_bytes(&file))
}

impl Space {
    /// For the file at `path`, which holds records of this size. `turn` differs between members.
    pub fn new(path: &Path, record_bytes: u64, turn: u8) -> Space {
        Space {
            path: path.to_owned(),
            wait: WAIT + STAGGER * turn.into(),
            inherited: used_bytes(path).saturating_sub(2 * record_bytes),
            since: None,
        }
    }

    pub fn is_full(&self) -> bool {
        disk::space(&self.path)
            .is_ok_and(|disk| disk.available_space() < RESERVE_BYTES.min(disk.total_space() / 4))
    }

    /// Whether it is time to compact the file, in which so many bytes were freed.
    pub fn is_due(&mut self, garbage: u64, is_full: bool) -> bool {
        let garbage = garbage + self.inherited;
        let is_worth = match is_full {
            true => garbage > WORTH_BYTES / 4,
            false => garbage > WORTH_BYTES && garbage > used_bytes(&self.path) / 4,
        };
        self.since = self
            .since
            .or_else(|| Some(Instant::now()))
            .filter(|_| is_worth);
        self.since
            .take_if(|since| since.elapsed() >= self.wait)
            .is_some()
    }

    pub fn compacted(&mut self) {
        self.inherited = 0;
    }
}
