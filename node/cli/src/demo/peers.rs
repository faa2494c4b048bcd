//! The table of peers that the page shows.

use axum::Router;
use hamlet_overlay::{base::identity::PeerId, network::genesis::Network};
use hamlet_peer::driver::Clock;
use hamlet_runtime::{
    parts::Parts,
    peer_numbers::{PeerNumber, PeerNumbers},
    running::Node,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    sync::{Arc, RwLock, RwLockReadGuard},
};
use tokio::sync::{oneshot, watch};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// It publishes.
    Source,
    /// It relays its share.
    Honest,
    /// It receives but relays nothing.
    Silent,
    /// It was killed.
    Dead,
}

/// An action on a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Act {
    Silence,
    /// Ends `Silence`.
    Speak,
    Kill,
    /// Starts a killed peer again, with its key.
    Revive,
}

/// A request of a person.
pub struct ControlRequest {
    pub peer: PeerNumber,
    pub act: Act,
    /// Says why it could not be done, if it could not.
    pub answer: oneshot::Sender<Result<(), String>>,
}

#[derive(Clone)]
pub struct Entry {
    pub state: State,
    /// `None` if it is dead.
    pub running: Option<Running>,
}

/// A running peer.
#[derive(Clone)]
pub struct Running {
    pub parts: Arc<Parts>,
    pub routes: Router,
    /// The URL of the routes.
    pub base: String,
    /// Tells a restarted peer from what it was before.
    pub serial: u64,
}

pub struct PeerTable {
    numbers: Arc<PeerNumbers>,
    clock: Clock,
    base: String,
    entries: RwLock<BTreeMap<PeerNumber, Entry>>,
    /// Counts changes.
    changes: watch::Sender<u64>,
}

impl PeerTable {
    /// An empty table for a network with the URL `base`.
    pub fn new(network: Arc<Network>, clock: Clock, base: String) -> PeerTable {
        PeerTable {
            numbers: Arc::new(PeerNumbers::new(network)),
            clock,
            base,
            entries: RwLock::default(),
            changes: watch::Sender::new(0),
        }
    }

    pub fn numbers(&self) -> &Arc<PeerNumbers> {
        &self.numbers
    }

    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// The number of a peer, which gets one if it has none.
    pub fn number(&self, peer: PeerId) -> PeerNumber {
        self.numbers.meet([peer]);
        self.numbers.number(peer).unwrap_or_default()
    }

    pub fn insert(&self, node: &Node, state: State) {
        let parts = node.parts().clone();
        let number = self.number(parts.handle().id());
        let base = format!("{}/peers/{number}", self.base);
        let running = Running {
            routes: hamlet_runtime::routes::routes(parts.clone(), base.clone(), None),
            parts,
            base,
            serial: *self.changes.borrow(),
        };
        let running = Some(running);
        self.change(|entries| drop(entries.insert(number, Entry { state, running })));
    }

    pub fn set_state(&self, peer: PeerNumber, state: State) {
        self.change(|entries| {
            if let Some(entry) = entries.get_mut(&peer) {
                entry.state = state;
                if state == State::Dead {
                    entry.running = None;
                }
            }
        });
    }

    pub fn remove(&self, peer: PeerNumber) {
        self.change(|entries| drop(entries.remove(&peer)));
    }

    pub fn clear(&self) {
        self.change(BTreeMap::clear);
    }

    pub fn all(&self) -> BTreeMap<PeerNumber, Entry> {
        self.read().clone()
    }

    pub fn running(&self, peer: PeerNumber) -> Option<Running> {
        self.read().get(&peer)?.running.clone()
    }

    /// Signals every change.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn change(&self, change: impl FnOnce(&mut BTreeMap<PeerNumber, Entry>)) {
        // A panic cannot leave the entries half changed.
        let mut entries = self
            .entries
            .write()
            .unwrap_or_else(|broken| broken.into_inner());
        change(&mut entries);
        self.changes.send_modify(|count| *count += 1);
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<PeerNumber, Entry>> {
        self.entries
            .read()
            .unwrap_or_else(|broken| broken.into_inner())
    }
}
