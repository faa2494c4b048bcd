//! The committed offsets of a group: cursors in the log. While one write is under way the next commits merge, so that a
//! commit after every message costs no more than the cluster can do.

use super::errors::{Code, Refused};
use crate::{Topics, json::new_mark};
use futures::future::join_all;
use hamlet_overlay::topic::{Action, Cursor, Move};
use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

const LOADING: Code = Code::CoordinatorLoadInProgress;

/// The longest metadata of a commit, as Kafka's `offset.metadata.max.bytes`.
pub(crate) const METADATA_BYTES_MAX: usize = 4_096;

/// An offset, and the metadata that came with it.
pub type Commit = (u64, String);
/// What came of the last write for each topic.
pub type Outcomes = BTreeMap<String, Result<(), Refused>>;

pub struct Offsets {
    /// The name of the group's cursors.
    cursor: String,
    /// The newest commit for each topic that is not being written yet.
    waiting: Mutex<BTreeMap<String, Commit>>,
    /// Held during a write.
    outcomes: tokio::sync::Mutex<Outcomes>,
}

impl Offsets {
    pub fn new(cursor: String) -> Offsets {
        Offsets {
            cursor,
            waiting: Mutex::default(),
            outcomes: Default::default(),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<String, Commit>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has the next [`Offsets::flush`] write this commit, or a newer one.
    pub fn commit(&self, topic: &str, commit: Commit) {
        self.waiting().insert(topic.to_owned(), commit);
    }

    /// Writes all that waits.
    pub async fn flush(&self, topics: &Topics) -> Outcomes {
        let mut outcomes = self.outcomes.lock().await;
        let waiting = std::mem::take(&mut *self.waiting());
        // This stands if the connection ends meanwhile, and with it this future.
        outcomes.extend(
            waiting
                .keys()
                .map(|topic| (topic.clone(), Err(LOADING.into()))),
        );
        let writes = waiting.into_iter().map(async |(topic, commit)| {
            let outcome = self.write(topics, &topic, commit).await;
            (topic, outcome)
        });
        outcomes.extend(join_all(writes).await);
        outcomes.clone()
    }

    async fn write(&self, topics: &Topics, topic: &str, commit: Commit) -> Result<(), Refused> {
        if self.committed(topics)?.get(topic) == Some(&commit) {
            return Ok(());
        }
        let (offset, metadata) = commit;
        let to = Cursor {
            offset,
            mark: new_mark().map_err(|error| LOADING.unless_final(error))?,
        };
        let wish = Move {
            topic: topic.to_owned(),
            name: self.cursor.clone(),
            from: None,
            to,
        };
        let action = match topics.view().is_ok_and(|view| view.has_raised_limits()) {
            true => Action::Commit(wish, metadata),
            false => Action::Move(wish),
        };
        let written = topics.write(vec![action]).await;
        written
            .map(drop)
            .map_err(|error| LOADING.unless_final(error))
    }

    /// The commits that are written, by topic.
    pub fn committed(&self, topics: &Topics) -> Result<BTreeMap<String, Commit>, Refused> {
        let view = topics.view().map_err(|error| LOADING.unless_final(error))?;
        let all = view.standing.as_ref().ok_or(LOADING)?.ledger.topics.iter();
        Ok(all
            .filter_map(|(name, topic)| {
                let offset = topic.cursors.get(&self.cursor)?.offset;
                let metadata = topic.metadata(&self.cursor).unwrap_or_default();
                Some((name.clone(), (offset, metadata.to_owned())))
            })
            .collect())
    }
}
