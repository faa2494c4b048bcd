//! The last messages of a chat. Tabs and nodes are sent the difference to what they have, so a slow one needs no queue.

use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The most messages that are kept, and their most bytes: every new reader gets them all.
pub(super) const LENGTH: usize = 100;
const ALL_BYTES: usize = 16_000;
/// No source sends a longer message, or a longer site.
const MAX_BYTES: usize = 4096;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// When it was written, in milliseconds since 1970, or just later than the one before.
    pub id: u64,
    pub name: String,
    /// Tells authors of one name apart.
    pub tag: u16,
    pub text: String,
    /// Only in the streamer's: `[id, name, text]` in JSON, [signed](hamlet_tabs::chat) and in Base64.
    pub signed: Option<String>,
}

impl Message {
    /// About how long it is in JSON.
    pub fn bytes(&self) -> usize {
        70 + self.name.len() + self.text.len() + self.signed.as_ref().map_or(0, String::len)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    /// Where to post.
    pub site: String,
    /// The least time between two messages of a viewer in slow mode, or 0.
    pub slow_s: u16,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct History {
    /// `None` while the chat is closed.
    pub(super) rules: Option<Rules>,
    pub(super) messages: BTreeMap<u64, Arc<Message>>,
}

/// The ids of the messages that a reader has.
pub type Cursor = BTreeSet<u64>;

#[derive(Debug, Serialize, Deserialize)]
pub struct Update {
    pub rules: Option<Rules>,
    pub removed: Vec<u64>,
    pub added: Vec<Arc<Message>>,
}

impl History {
    pub fn is_open(&self) -> bool {
        self.rules.is_some()
    }

    pub fn cursor(&self) -> Cursor {
        self.messages.keys().copied().collect()
    }

    /// Brings a reader up to date.
    pub fn update(&self, cursor: &mut Cursor) -> Update {
        Update {
            rules: self.rules.clone(),
            removed: cursor
                .extract_if(.., |id| !self.messages.contains_key(id))
                .collect(),
            added: self
                .messages
                .values()
                .filter(|it| cursor.insert(it.id))
                .cloned()
                .collect(),
        }
    }

    /// Takes an update from the source. Returns whether anything may have changed.
    pub fn apply(
        &mut self,
        Update {
            rules,
            removed,
            added,
        }: Update,
    ) -> bool {
        let has_changed = self.rules != rules || !removed.is_empty() || !added.is_empty();
        self.rules = rules.filter(|it| it.site.len() <= MAX_BYTES);
        self.messages.retain(|id, _| !removed.contains(id));
        added
            .into_iter()
            .filter(|it| it.bytes() <= MAX_BYTES)
            .for_each(|it| self.push(it));
        has_changed
    }

    pub(super) fn push(&mut self, message: Arc<Message>) {
        self.messages.insert(message.id, message);
        while self.messages.len() > LENGTH
            || self.messages.values().map(|it| it.bytes()).sum::<usize>() > ALL_BYTES
        {
            self.messages.pop_first();
        }
    }
}
