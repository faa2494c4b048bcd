//! A snapshot of a node's topics. Readers block nobody.

use crate::{disk::Content, error::TopicError};
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::topic::{Offsets, Refusal, Standing, Topic};
use hamlet_topics::{
    replica::Packed,
    store::{Read, StoreError, Stored},
    topic_log::TopicLog,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::{SystemTime, UNIX_EPOCH},
};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

/// The wall clock, in milliseconds since 1970.
pub fn unix_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis() as u64)
}

/// The topics of a node as of one moment.
pub struct View {
    /// The topic logs, by the topic's name.
    pub topic_logs: BTreeMap<String, TopicLog>,
    /// What its cluster has agreed on, while the peer is a member.
    pub standing: Option<Standing>,
    /// Readers wait for it while the file is compacted.
    pub(super) content: Arc<OnceLock<Stored<Content>>>,
    /// Whether the member has caught up with the log, and hears a quorum.
    pub(super) is_current: bool,
    pub(super) is_full: bool,
    /// Where readers tell of damage.
    pub(super) damage: mpsc::WeakSender<Request>,
}

/// Where the answer to a change goes, and the room that it takes until then.
pub(super) type Waiter = (
    oneshot::Sender<Result<Vec<Offsets>, TopicError>>,
    OwnedSemaphorePermit,
);

/// What the thread that makes views is asked for.
pub(super) enum Request {
    Change(Packed, Waiter),
    Certify(u64),
    Repair(u64),
}

impl View {
    /// What is on the disk of a topic, unless its life is over.
    pub fn topic_log(&self, name: &str) -> Result<&TopicLog, TopicError> {
        let lives = self
            .agreed(name)
            .and_then(Topic::ends_unix_ms)
            .is_none_or(|end| end > unix_ms());
        match self.topic_logs.get(name) {
            Some(topic_log) if lives => Ok(topic_log),
            Some(_) => Err(Refusal::Unknown.into()),
            None => Err(self
                .check_current()
                .map_or_else(TopicError::from, |()| Refusal::Unknown.into())),
        }
    }

    /// Fails if the cluster may have agreed on more than this member knows.
    pub fn check_current(&self) -> Result<(), Failure> {
        let text = "this peer cannot tell what its cluster has now: it is not a member, hears too few members, or is catching up (see `hamlet cluster show`)";
        match self.is_current && self.standing.is_some() {
            true => Ok(()),
            false => Err(Failure::new(Kind::Unreachable, text)),
        }
    }

    /// Whether the store lacks nothing before its ends, and has room.
    pub(crate) fn is_sound(&self) -> bool {
        !self.is_full && self.topic_logs.values().all(TopicLog::is_whole)
    }

    /// Whether the cluster takes large records, and commits with metadata.
    pub(crate) fn has_raised_limits(&self) -> bool {
        (self.standing.as_ref()).is_some_and(|standing| standing.ledger.has_raised_limits)
    }

    /// What the cluster has agreed on about a topic.
    pub fn agreed(&self, name: &str) -> Option<&Topic> {
        Some(self.standing.as_ref()?.ledger.topics.get(name)?)
    }

    /// The offset after a topic's last record, whether that is here yet or not.
    pub fn end(&self, topic_log: &TopicLog) -> u64 {
        self.agreed(&topic_log.name)
            .map_or(topic_log.offsets.next, |topic| topic.next)
    }

    /// Reads a topic from the disk, on a thread that may wait for it.
    pub async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        name: &str,
        with: impl FnOnce(&TopicLog, &dyn Read) -> Stored<T> + Send + 'static,
    ) -> Result<T, TopicError> {
        let (view, name) = (self.clone(), name.to_owned());
        let read = move || {
            let (topic_log, content) = (view.topic_log(&name)?, view.content.wait());
            match content
                .as_ref()
                .map_err(StoreError::clone)
                .and_then(|content| with(topic_log, content))
            {
                Err(StoreError::Damaged) => {
                    // If the thread is too busy, the next reader tells it.
                    drop(
                        view.damage
                            .upgrade()
                            .map(|thread| thread.try_send(Request::Repair(topic_log.id))),
                    );
                    let text = format!(
                        "records of {name} are damaged on this member's disk, and are being fetched from others; try again, or see the node's log"
                    );
                    Err(Failure::new(Kind::Unreachable, text).into())
                }
                read => Ok(read.map_err(crate::failure_of_store)?),
            }
        };
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| Failure::new(Kind::Failed, error))?
    }
}
