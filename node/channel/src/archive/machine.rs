//! What an archive needs of its machine besides files.

use super::report::Report;
use hamlet_base::os::{clock, disk};
use std::{fmt::Debug, io, path::Path, time::Instant};

#[derive(Clone, Copy, Debug)]
pub(super) struct Moment {
    pub steady: Instant,
    pub unix_ms: u64,
}

pub(super) trait Machine: Debug + Send + Sync {
    fn now(&self) -> Moment;

    fn free_bytes(&self, folder: &Path) -> io::Result<u64>;

    fn report(&self, report: Report);
}

#[derive(Debug)]
pub(super) struct This;

impl Machine for This {
    fn now(&self) -> Moment {
        Moment {
            steady: Instant::now(),
            unix_ms: clock::now_unix_ms(),
        }
    }

    fn free_bytes(&self, folder: &Path) -> io::Result<u64> {
        Ok(disk::space(folder)?.available_space())
    }

    fn report(&self, report: Report) {
        match report {
            Report::Hole { .. } => tracing::warn!("{report}"),
            _ => tracing::info!("{report}"),
        }
    }
}
