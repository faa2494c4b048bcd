//! Counters of a transport since it began.
//!
//! *Frame bytes* are what the peer's messages take on the streams, with the length before each. *Wire
//! bytes* are what the sockets sent and received: the payload of UDP datagrams, or what was written to
//! and read from TCP sockets, so encryption, acknowledgements, repetitions (QUIC) and handshakes are in
//! it and the headers of IP, UDP and TCP are not.

use hamlet_overlay::{base::identity::PeerId, io::Class};
use serde::Serialize;
use std::{
    collections::BTreeMap,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
};

/// Counters that the tasks of a transport share.
#[derive(Debug, Default)]
pub struct Counters {
    sent_bytes: [AtomicU64; Class::ALL.len()],
    dropped_frames: [AtomicU64; Class::ALL.len()],
    /// Frames that link shaping lost on purpose.
    pub lost_frames: AtomicU64,
    /// Frame bytes received.
    pub received_bytes: AtomicU64,
    /// Bytes that the sockets sent.
    pub wire_sent_bytes: AtomicU64,
    /// Bytes that the sockets received.
    pub wire_received_bytes: AtomicU64,
    /// Bytes forwarded between peers that cannot reach each other.
    pub relayed_bytes: AtomicU64,
    /// Connections made, by either side.
    pub connections_made: AtomicU64,
    /// Connections lost or closed.
    pub connections_closed: AtomicU64,
    /// Dials that failed.
    pub dials_failed: AtomicU64,
    /// Connections refused because nobody asked for that peer.
    pub strangers_refused: AtomicU64,
    /// Streams closed because of wrong framing.
    pub broken_streams: AtomicU64,
    /// Connections closed because the peer sent an invalid message.
    pub punished: AtomicU64,
    /// See [`Transport::is_line_congested`](super::Transport::is_line_congested).
    pub(super) is_line_congested: AtomicBool,
    twin: Mutex<Option<String>>,
    other_versions: Mutex<Vec<OtherVersion>>,
}

/// Adds to a counter.
pub fn add(counter: &AtomicU64, amount: u64) {
    counter.fetch_add(amount, Relaxed);
}

impl Counters {
    /// Counts a frame handed to a stream.
    pub fn sent(&self, class: Class, bytes: u64) {
        add(&self.sent_bytes[class as usize], bytes);
    }

    /// Counts frames that a queue dropped.
    pub fn dropped(&self, class: Class, frames: u64) {
        add(&self.dropped_frames[class as usize], frames);
    }

    /// Sets the address of another process with this peer's key, or that there is none. Returns whether one has come or gone.
    pub fn set_twin(&self, address: Option<String>) -> bool {
        let mut twin = self.twin.lock().unwrap_or_else(PoisonError::into_inner);
        let is_news = twin.is_some() != address.is_some();
        *twin = address;
        is_news
    }

    pub(super) fn set_other_versions(&self, peers: Vec<OtherVersion>) {
        *(self.other_versions.lock()).unwrap_or_else(PoisonError::into_inner) = peers;
    }

    /// The current values.
    pub fn report(&self, connections: usize) -> TransportReport {
        let by_class = |counters: &[AtomicU64; Class::ALL.len()]| {
            Class::ALL
                .into_iter()
                .map(|class| (class, counters[class as usize].load(Relaxed)))
                .collect()
        };
        TransportReport {
            connections,
            sent_bytes: by_class(&self.sent_bytes),
            received_bytes: self.received_bytes.load(Relaxed),
            wire_sent_bytes: self.wire_sent_bytes.load(Relaxed),
            wire_received_bytes: self.wire_received_bytes.load(Relaxed),
            dropped_frames: by_class(&self.dropped_frames),
            lost_frames: self.lost_frames.load(Relaxed),
            relayed_bytes: self.relayed_bytes.load(Relaxed),
            connections_made: self.connections_made.load(Relaxed),
            connections_closed: self.connections_closed.load(Relaxed),
            dials_failed: self.dials_failed.load(Relaxed),
            strangers_refused: self.strangers_refused.load(Relaxed),
            broken_streams: self.broken_streams.load(Relaxed),
            punished: self.punished.load(Relaxed),
            twin: (self.twin.lock())
                .unwrap_or_else(PoisonError::into_inner)
                .clone(),
            other_versions: (self.other_versions.lock())
                .unwrap_or_else(PoisonError::into_inner)
                .clone(),
        }
    }
}

/// Counters of a transport since it began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TransportReport {
    /// Connected peers.
    pub connections: usize,
    /// Frame bytes handed to the transport, by class.
    pub sent_bytes: BTreeMap<Class, u64>,
    /// Frame bytes received.
    pub received_bytes: u64,
    /// Bytes that the sockets sent.
    pub wire_sent_bytes: u64,
    /// Bytes that the sockets received.
    pub wire_received_bytes: u64,
    /// Frames dropped because a queue was full or they had waited too long, by class.
    pub dropped_frames: BTreeMap<Class, u64>,
    /// Frames that link shaping lost on purpose.
    pub lost_frames: u64,
    /// Bytes forwarded between peers that cannot reach each other.
    pub relayed_bytes: u64,
    /// Connections made, by either side.
    pub connections_made: u64,
    /// Connections lost or closed.
    pub connections_closed: u64,
    /// Dials that failed.
    pub dials_failed: u64,
    /// Connections refused because nobody asked for that peer.
    pub strangers_refused: u64,
    /// Streams closed because of wrong framing.
    pub broken_streams: u64,
    /// Connections closed because the peer sent an invalid message.
    pub punished: u64,
    /// The address of another process with this peer's key, if one runs.
    pub twin: Option<String>,
    /// Some of the peers that run another version of Hamlet, and were connected in the last two minutes.
    #[serde(skip)]
    pub other_versions: Vec<OtherVersion>,
}

/// A peer of this network with which no frames pass, because it runs another version of Hamlet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OtherVersion {
    /// Its key.
    pub peer: PeerId,
    /// Whether its version is the newer one.
    pub is_newer: bool,
    /// Whether the driver has asked for it. Otherwise it is a visitor, which anybody can be.
    pub is_wanted: bool,
}

impl TransportReport {
    /// Frame bytes handed to the transport, over all classes.
    pub fn sent_bytes_total(&self) -> u64 {
        self.sent_bytes.values().sum()
    }
}
