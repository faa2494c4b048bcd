//! The way back into agreement after the journal failed: the disk was full, or hung, or had an error.
//!
//! A member must never contradict what it said, so what it says is on disk first. When the journal fails,
//!
//! 1. the thread that writes it sends nothing that was to follow the failed write;
//! 2. the driver drops the member's whole state, and with it all votes that were cast and not stored: nothing is built on them,
//!    and nobody here is told of a decision that rests on them;
//! 3. the peer comes back with only the content of the journal, opened and checked anew, as after a crash of the process. That
//!    is [all that was ever synced](crate::storage::data::database), and so all that was ever said.
//!
//! The whole peer begins anew, with its links, since its knowledge of clusters and neighbours follows from agreement. Its
//! streams go on from their current positions.

use super::{JournalPath, Opened, open};
use crate::storage::journal::{Journal, JournalError, Worker};
use hamlet_base::tasks::blocking;
use std::time::Duration;
use tokio::{task::JoinSet, time::sleep};

/// How often opening the journal is tried.
const AGAIN: Duration = Duration::from_secs(5);
/// The first pause if it failed again soon, since every return costs the peer its links for a moment.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The time without a journal.
pub(super) struct Outage {
    /// Why there is none.
    pub why: String,
    path: JournalPath,
    attempt: JoinSet<Result<Opened, JournalError>>,
}

impl Outage {
    /// Begins now; `soon` says that the one before has just ended.
    pub fn begin(why: String, path: JournalPath, soon: bool) -> Outage {
        let mut outage = Outage {
            why,
            path,
            attempt: JoinSet::new(),
        };
        outage.try_in(if soon { TIMEOUT } else { AGAIN });
        outage
    }

    /// Begins one that lasts only until a copied journal is closed, and opened again to be trusted.
    pub fn to_trust(path: JournalPath, worker: Worker) -> Outage {
        let (mut attempt, copy) = (JoinSet::new(), path.clone());
        attempt.spawn(async move {
            worker.close().await;
            blocking(move || {
                let mut journal = Journal::open(&copy.file, &copy.unused)?;
                journal.trust_copy()?;
                let content = journal.load()?;
                Ok((journal, content))
            })
            .await
        });
        Outage {
            why: "the journal is being opened again".to_owned(),
            path,
            attempt,
        }
    }

    fn try_in(&mut self, pause: Duration) {
        let path = self.path.clone();
        self.attempt.spawn(async move {
            sleep(pause).await;
            let opening = move || {
                Journal::check_room(&path.file)?;
                open(&path)
            };
            // It panics only in tests.
            let opened = tokio::task::spawn_blocking(opening).await;
            opened.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
        });
    }

    /// Waits until the journal can be used again.
    pub async fn end(&mut self) -> Opened {
        loop {
            match self.attempt.join_next().await {
                Some(Ok(Ok(opened))) => return opened,
                Some(Ok(Err(error))) => {
                    let why = error.to_string();
                    if why != self.why {
                        tracing::warn!("this peer cannot take part in agreement again yet: {why}");
                        self.why = why;
                    }
                }
                Some(Err(_)) | None => {}
            }
            self.try_in(AGAIN);
        }
    }
}
