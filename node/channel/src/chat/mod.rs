//! The chat of a channel. Viewers post to the source's node, which moderates and orders their messages. They read at any node
//! that serves the channel.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `history` | the last messages, and what a reader lacks of them |
//! | `readers` | how many may read at a node |
//! | `room` | the source's part: who may write, and how often |

mod history;
mod readers;
mod room;
#[cfg(test)]
pub(crate) mod tests;

#[cfg(test)]
pub(crate) use room::Post;
pub use {
    history::{Cursor, History, Update},
    room::{Moderation, Refusal, Room, UPDATE_BYTES},
};

use hamlet_overlay::network::view::StreamNumber;
use readers::Readers;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};
use tokio::sync::watch;

/// The chats that can be read at a node.
#[derive(Debug, Default)]
pub struct Chats {
    histories: Mutex<BTreeMap<StreamNumber, watch::Sender<History>>>,
    pub readers: Arc<Readers>,
}

impl Chats {
    /// That of a stream, which is closed if there is none.
    pub fn of(&self, stream: StreamNumber) -> watch::Sender<History> {
        let mut all = self
            .histories
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        all.entry(stream).or_default().clone()
    }
}
