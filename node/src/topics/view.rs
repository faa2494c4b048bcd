//! The topics of a node as of one moment. Readers hold up nobody by looking.

use super::{disk::Content, error::TopicError};
use crate::failure::{Failure, Kind};
use hamlet_overlay::topic::{Refusal, Standing, Topic};
use hamlet_topics::{
    shelf::Shelf,
    store::{Read, Stored},
};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

/// The wall clock, in milliseconds since 1970.
pub fn unix_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis() as u64)
}

/// The topics of a node as of one moment.
pub struct View {
    /// What is on its disk, by name.
    pub shelves: BTreeMap<String, Shelf>,
    /// What its cluster has agreed on, while the peer is a member.
    pub standing: Option<Standing>,
    pub(super) content: Content,
}

impl View {
    /// What is on the disk of a topic, unless its life is over.
    pub fn shelf(&self, name: &str) -> Result<&Shelf, TopicError> {
        let lives = self
            .agreed(name)
            .and_then(Topic::ends_unix_ms)
            .is_none_or(|end| end > unix_ms());
        self.shelves
            .get(name)
            .filter(|_| lives)
            .ok_or(Refusal::Unknown.into())
    }

    /// What the cluster has agreed on about a topic.
    pub fn agreed(&self, name: &str) -> Option<&Topic> {
        Some(self.standing.as_ref()?.ledger.topics.get(name)?)
    }

    /// The offset after a topic's last record, whether that is here yet or not.
    pub fn end(&self, shelf: &Shelf) -> u64 {
        self.agreed(&shelf.name)
            .map_or(shelf.offsets.next, |topic| topic.next)
    }

    /// Reads a topic from the disk, on a thread that may wait for it.
    pub async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        name: &str,
        with: impl FnOnce(&Shelf, &dyn Read) -> Stored<T> + Send + 'static,
    ) -> Result<T, TopicError> {
        let (view, name) = (self.clone(), name.to_owned());
        let read = move || Ok(with(view.shelf(&name)?, &view.content).map_err(Failure::from)?);
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| Failure::new(Kind::Failed, error))?
    }
}
