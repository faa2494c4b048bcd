//! Writing and reading topics.

use bytes::Bytes;
use hamlet_base::error::{Failure as Error, Kind};
use hamlet_broker::{TopicError, Topics, View};
use hamlet_overlay::topic::{Action, Append, Conditions, Policy, Refusal};
use hamlet_topics::{batch, topic_log::TopicLog};
use std::{fmt, ops::Range, time::Duration};
use tokio::time::{Instant, sleep};

/// How long a call waits for a node that has just started to reach its cluster, and how often it looks.
const START_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(20);
/// About the most bytes of records that one read returns.
const PAGE_BYTES: usize = 2 << 20;

/// The settings of a topic to [create](crate::Node::create_topic).
#[derive(Clone, Debug)]
#[must_use]
pub struct NewTopic(Policy);

impl NewTopic {
    /// A log that keeps all records, unless it is given a retention.
    pub fn log() -> NewTopic {
        NewTopic(Policy::default())
    }

    /// A compacted topic, which keeps the newest record of each key. It can have no retention.
    pub fn table() -> NewTopic {
        NewTopic(Policy {
            table: true,
            ..Policy::default()
        })
    }

    /// Lets records expire after this time.
    pub fn retention(mut self, time: Duration) -> NewTopic {
        self.0.keep_ms = Some(time.as_millis().try_into().unwrap_or(u64::MAX));
        self
    }

    /// Lets the oldest records expire beyond this size.
    pub fn retention_bytes(mut self, bytes: u64) -> NewTopic {
        self.0.keep_bytes = Some(bytes);
        self
    }
}

/// A record of a topic. Key and value together may have 1,024,000 bytes, the key 8 KiB.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// Its place in the topic; ignored when it is appended.
    pub offset: u64,
    /// Its key, which a table needs.
    pub key: Option<Bytes>,
    /// Its value. In a table, `None` deletes the key.
    pub value: Option<Bytes>,
}

impl Record {
    /// A record without a key.
    pub fn new(value: impl Into<Bytes>) -> Record {
        Record {
            offset: 0,
            key: None,
            value: Some(value.into()),
        }
    }

    /// A record with a key.
    pub fn keyed(key: impl Into<Bytes>, value: impl Into<Bytes>) -> Record {
        Record {
            key: Some(key.into()),
            ..Record::new(value)
        }
    }

    /// A record that deletes a key from a table.
    pub fn tombstone(key: impl Into<Bytes>) -> Record {
        Record {
            offset: 0,
            key: Some(key.into()),
            value: None,
        }
    }

    fn stored((offset, batch::Record { key, value, .. }): (u64, batch::Record)) -> Record {
        Record { offset, key, value }
    }
}

/// A Byzantine fault-tolerant log that all members of a cluster replicate.
///
/// Reads are answered by this node's replica, which may be a moment behind the others. It always has this node's own appends.
#[derive(Clone)]
pub struct Topic {
    topics: Topics,
    name: String,
    /// Tells it from a later topic of the same name.
    id: u64,
    is_table: bool,
}

/// Waits until a node that has just started can write. If it still cannot, the call that follows says why.
async fn wait_for_quorum(topics: &Topics) {
    let deadline = Instant::now() + START_TIMEOUT;
    let is_ready = |view: &View| {
        view.check_current().is_ok() && view.standing.as_ref().is_some_and(|it| it.has_quorum())
    };
    while Instant::now() < deadline {
        match topics.view() {
            Ok(view) if is_ready(&view) => return,
            Err(failure) if failure.kind != Kind::Unreachable => return,
            _ => sleep(POLL_EVERY).await,
        }
    }
}

impl Topic {
    pub(super) async fn create(
        topics: &Topics,
        name: &str,
        NewTopic(policy): NewTopic,
    ) -> Result<Topic, Error> {
        if policy.table && policy.keep_ms.or(policy.keep_bytes).is_some() {
            return Err(Error::new(
                Kind::Input,
                "a table keeps every key, so it can have no retention",
            ));
        }
        wait_for_quorum(topics).await;
        let create = Action::Create(name.to_owned(), Box::new(policy.clone()));
        match topics.write(vec![create]).await {
            Err(TopicError::Refused(Refusal::Exists)) => {
                if topics
                    .view()?
                    .agreed(name)
                    .is_some_and(|it| it.policy != policy)
                {
                    return Err(Error::new(
                        Kind::Refused,
                        format!("topic {name} exists with other settings"),
                    ));
                }
            }
            written => drop(written.map_err(TopicError::into_failure)?),
        }
        Topic::open(topics, name).await
    }

    pub(super) async fn open(topics: &Topics, name: &str) -> Result<Topic, Error> {
        wait_for_quorum(topics).await;
        if topics.view()?.topic_log(name).is_err() {
            // Another member may have created it a moment ago.
            topics.read_barrier().await.map_err(|error| {
                let text = format!(
                    "this node has no topic {name}, and its cluster does not answer: too few members are up, or this peer is none"
                );
                Error::new(error.into_failure().kind, text)
            })?;
        }
        let view = topics.view()?;
        let topic_log = view.topic_log(name).map_err(|error| {
            let failure = error.into_failure();
            Error::new(failure.kind, format!("{name}: {failure}"))
        })?;
        Ok(Topic {
            topics: topics.clone(),
            name: name.to_owned(),
            id: topic_log.id,
            is_table: topic_log.policy.table,
        })
    }

    /// What this node holds of it.
    fn topic_log<'a>(&self, view: &'a View) -> Result<&'a TopicLog, Error> {
        let name = &self.name;
        let topic_log = view.topic_log(name).map_err(TopicError::into_failure)?;
        if topic_log.id != self.id {
            let text = format!("topic {name} was deleted and created again; open the new one");
            return Err(Error::new(Kind::Refused, text));
        }
        Ok(topic_log)
    }

    /// Appends records, all or none, and returns their offsets once a quorum has them on disk.
    ///
    /// # Errors
    /// If a record is too large or lacks the key that a table needs, the records have more than 8 MiB together, the topic was
    /// deleted, or the cluster has no quorum. After an error of kind [`Unreachable`](Kind::Unreachable) they may still
    /// be appended.
    pub async fn append(
        &self,
        records: impl IntoIterator<Item = Record>,
    ) -> Result<Range<u64>, Error> {
        let stored = |Record { key, value, .. }| batch::Record {
            key,
            value,
            ..Default::default()
        };
        let items: Vec<_> = records.into_iter().map(stored).collect();
        if self.is_table && items.iter().any(|record| record.key.is_none()) {
            return Err(Error::new(Kind::Input, "the records of a table need a key"));
        }
        self.topic_log(&*self.topics.view()?)?;
        let append = Action::Append(Append {
            topic: self.name.clone(),
            items,
            conditions: Conditions::default(),
            closes: false,
        });
        let offsets = self
            .topics
            .write(vec![append])
            .await
            .map_err(TopicError::into_failure)?;
        Ok(offsets.first().map_or(0..0, |it| it.first..it.next))
    }

    /// The offsets of the records that this node holds now. A table has gaps among them.
    ///
    /// # Errors
    /// If the topic was deleted, or the node has stopped.
    pub fn offsets(&self) -> Result<Range<u64>, Error> {
        let offsets = self.topic_log(&*self.topics.view()?)?.offsets;
        Ok(offsets.first..offsets.next)
    }

    /// The next records from this offset on, about 2 MiB at most. Waits until there is one, and returns none only at the end of a
    /// topic that a Durable Streams client has closed. Cancel-safe.
    ///
    /// # Errors
    /// If the record at this offset has expired, the topic was deleted, or the node has stopped.
    pub async fn read(&self, mut offset: u64) -> Result<Vec<Record>, Error> {
        let name = &self.name;
        loop {
            let has_more = |topic_log: &TopicLog| {
                topic_log.id != self.id
                    || topic_log.is_whole() && (topic_log.closed || topic_log.offsets.next > offset)
            };
            let view = self.topics.wait_for(name, START_TIMEOUT, has_more).await?;
            let topic_log = self.topic_log(&view)?;
            let first = topic_log.offsets.first;
            if offset < first {
                let text = format!(
                    "offset {offset} of {name} has expired; the first that is kept is {first}"
                );
                return Err(Error::new(Kind::Refused, text));
            }
            let read = move |topic_log: &TopicLog, store: &dyn hamlet_topics::store::Read| {
                topic_log.read(store, offset, usize::MAX, PAGE_BYTES)
            };
            let page = view
                .read(name, read)
                .await
                .map_err(TopicError::into_failure)?;
            if !page.records.is_empty() || topic_log.closed && page.next >= view.end(topic_log) {
                return Ok(page.records.into_iter().map(Record::stored).collect());
            }
            if page.next == offset {
                sleep(POLL_EVERY).await;
            }
            offset = page.next;
        }
    }

    /// The newest value of a key in a table.
    ///
    /// # Errors
    /// If the topic is no table or was deleted, or the node has stopped.
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        let (key, view) = (
            key.into(),
            self.topics
                .table(&self.name)
                .await
                .map_err(TopicError::into_failure)?,
        );
        self.topic_log(&view)?;
        let found = view.read(&self.name, move |topic_log, store| {
            topic_log.get(store, &key)
        });
        Ok(found
            .await
            .map_err(TopicError::into_failure)?
            .and_then(|(_, record)| record.value))
    }
}

impl fmt::Debug for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Topic").field(&self.name).finish()
    }
}
