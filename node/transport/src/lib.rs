//! Frames between peers that know each other's keys.
//!
//! The driver sees this trait and nothing of what carries it. A transport keeps up a link with every peer that it was told
//! to connect, with backoff, and takes connections from nobody else. Sending never waits: every link has a bounded queue
//! that sends the urgent classes first. When it is full, it drops the oldest segments of the least urgent class and the
//! busiest stream. Lost frames are counted, never repeated: the protocol above repairs the loss.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`link`] | one link: its queue, and the tasks that write and read its streams |
//! | [`cap`] | the upload cap over all links, and a link's own rate |
//! | [`counters`] | what passed, what was dropped, what was refused |
//! | [`swarm`] | libp2p: QUIC, and TCP with Noise and Yamux |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

pub mod cap;
pub mod counters;
pub mod link;
pub mod swarm;

use counters::TransportReport;
use hamlet_base::error::{Kind, kinds};
use hamlet_overlay::{
    base::{identity::PeerId, wire::Frame},
    io::Class,
    network::view::{SegmentNumber, StreamNumber},
};
use serde::{Deserialize, Serialize};
use std::{future::Future, io, time::Duration};
use tokio::sync::OwnedSemaphorePermit;

/// A frame on its way to one or more peers.
#[derive(Clone, Debug)]
pub struct Parcel {
    pub frame: Frame,
    /// Its priority, and how its bytes are counted.
    pub class: Class,
    /// The stream it is about, if it is about one.
    pub stream: Option<StreamNumber>,
    /// The segment it belongs to.
    pub segment: SegmentNumber,
}

impl Parcel {
    /// The bytes that it takes on a stream: the frame and the length before it.
    pub fn len(&self) -> usize {
        self.frame.len() + link::LENGTH_BYTES
    }

    /// Never: there is always a length.
    pub fn is_empty(&self) -> bool {
        false
    }
}

/// The streams of a link: repairs never hold up live data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Control, notices, digests and shards that are owed.
    Live,
    /// Shards that were asked for.
    Repair,
}

impl Lane {
    /// Both.
    pub const ALL: [Lane; 2] = [Lane::Live, Lane::Repair];

    /// The lane on which frames of this class travel.
    pub fn of(class: Class) -> Lane {
        match hamlet_congestion::queue::is_repair(class) {
            false => Lane::Live,
            true => Lane::Repair,
        }
    }
}

/// An event for the driver.
#[derive(Debug)]
pub enum TransportEvent {
    /// Frames to and from this peer pass from now on. No earlier frame comes any more, and the other side begins anew as well.
    Connected(PeerId),
    /// Frames to this peer are lost from now on.
    Disconnected(PeerId),
    /// Others see this peer at these addresses now.
    Seen(Vec<String>),
    /// The router forwards these addresses to this peer now.
    Forwarded(Vec<String>),
    /// The uplink carries this many bits per second without a queue; `None` if it carries all that is sent.
    Uplink(Option<u64>),
    /// The link with this peer, which is about to begin, was made so.
    Made(PeerId, Route),
    /// A peer has connected that the driver did not ask for. It is announced a few more times, and then disconnected
    /// unless the driver does.
    Visitor(PeerId),
    /// A frame came.
    Frame {
        /// The sender, whose key was checked when the connection was made.
        from: PeerId,
        frame: Frame,
        /// A share of the memory for frames that wait for the driver, given back when it is dropped.
        room: OwnedSemaphorePermit,
    },
}

/// How a link was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// In which way.
    pub way: Way,
    /// The address at the other end, as a multiaddress.
    pub address: String,
    /// The peer that brought the two together or forwards between them, in hexadecimal.
    pub through: Option<String>,
}

/// In which way a link was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Way {
    /// This peer dialled the other one.
    Dialled,
    /// The other one dialled this peer.
    Accepted,
    /// Both dialled at one moment and so opened the NATs in between.
    Punched,
    /// A third peer forwards between them.
    Relayed,
}

/// Which protocol is tried first towards a peer that has addresses for both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TransportKind {
    /// QUIC over UDP.
    #[default]
    Quic,
    /// TCP with Noise and Yamux.
    Tcp,
}

/// Why a transport could not start.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// An address is not one that we can listen on or dial.
    #[error(
        "invalid address {address:?}: expected for example /ip4/0.0.0.0/udp/4711/quic-v1 or /ip4/0.0.0.0/tcp/4711"
    )]
    Address {
        /// The address as it was given.
        address: String,
    },
    /// A listener could not be opened.
    #[error("cannot listen on {address}: {why}")]
    Listen {
        address: String,
        /// The system's error, and the remedy.
        why: String,
    },
    /// The process may not open enough files.
    #[error(
        "this process may open {allowed} files, and {links} links need {needed}; raise the limit, for example with `ulimit -n {needed}` or LimitNOFILE={needed} in a systemd unit"
    )]
    FileLimit {
        /// The system's limit.
        allowed: u64,
        /// The number that is needed.
        needed: u64,
        /// How many links there are.
        links: usize,
    },
    /// The system refused something else.
    #[error("the network cannot be used: {0}")]
    Io(#[from] io::Error),
}

/// Carries frames between peers.
pub trait Transport: Send + 'static {
    /// This peer can be reached at these addresses.
    fn learn(&mut self, peer: PeerId, addresses: &[String]);

    /// Keeps up a link with this peer from now on.
    fn connect(&mut self, peer: PeerId);

    /// Like [`connect`](Self::connect), for a peer that does not know of this one and so will not dial it.
    fn visit(&mut self, peer: PeerId) {
        self.connect(peer);
    }

    /// The link with this peer is not wanted any more.
    fn release(&mut self, peer: PeerId);

    /// Closes the connection with a peer that sent something that no honest peer sends; it may come back later.
    fn punish(&mut self, peer: PeerId);

    /// Queues a frame for these peers. Never waits; nothing is sent before [`flush`](Self::flush).
    fn send(&mut self, to: &[PeerId], parcel: Parcel);

    /// Sends slower from now on when the uplink's queue grows, but defends this many bits per second as long as the line
    /// carries them; with `None` it does neither.
    fn pace(&mut self, _floor: Option<u64>) {}

    /// Tells what the peer expects its uplink to carry, in bits per second.
    fn expect_uplink(&mut self, _bits_per_s: Option<u64>) {}

    /// Tells whether this peer publishes a stream. One that only relays gives up the defended rate sooner.
    fn set_publishing(&mut self, _is_source: bool) {}

    /// Whether most connections have shared a queue in the last seconds, as they do if this host's own line is full. With
    /// TCP alone that is assumed.
    fn is_line_congested(&self) -> bool {
        false
    }

    /// Sends the queued frames.
    fn flush(&mut self);

    /// The next event; `None` when the transport has ended.
    fn next(&mut self) -> impl Future<Output = Option<TransportEvent>> + Send;

    /// The next event, if there is one already.
    fn try_next(&mut self) -> Option<TransportEvent>;

    /// The counters so far.
    fn report(&self) -> TransportReport;

    /// Ends at once without a word to anybody, as if the process had been killed.
    fn vanish(self);

    /// Sends urgent frames, says farewell and closes all connections.
    fn close(self) -> impl Future<Output = ()> + Send;
}

/// Makes every link from this peer worse, so that a demonstration on one machine meets what the Internet does. Applied
/// where frames leave the queue: a lost frame costs its sender the upload, and frames wait while the link is busy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct LinkShape {
    /// How long a frame is under way, one way.
    pub delay: Duration,
    /// The share of the frames that never arrive, between 0 and 1.
    pub loss: f64,
    /// The most that one link carries, in bits per second.
    pub bits_per_s: Option<u64>,
}

/// Files that a process has open besides its links: logs, the data folder, players, the runtime's own.
const OTHERS: u64 = 128;
/// Files that one link can take: over TCP a socket, twice while both sides dial at once.
const PER_LINK: u64 = 2;

/// Raises the limit on open files as far as the system allows, and checks that it suffices for this number of links in
/// this process.
///
/// # Errors
/// If it does not; the message says what to do.
pub fn require_files_for(links: usize) -> Result<(), TransportError> {
    let needed = OTHERS + PER_LINK * links as u64;
    let allowed = hamlet_base::os::usage::raise_file_limit()?;
    if allowed < needed {
        return Err(TransportError::FileLimit {
            allowed,
            needed,
            links,
        });
    }
    Ok(())
}

impl TransportError {
    /// What kind of failure it is.
    pub fn kind(&self) -> Kind {
        match self {
            TransportError::Listen { .. } => Kind::InUse,
            TransportError::Address { .. } => Kind::Configuration,
            TransportError::FileLimit { .. } | TransportError::Io(_) => Kind::Failed,
        }
    }
}

kinds! {
    TransportError => TransportError::kind,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_links_are_an_error_that_names_the_remedy() {
        assert!(require_files_for(1).is_ok());
        let error = require_files_for(usize::MAX / 4).unwrap_err().to_string();
        assert!(error.contains("ulimit -n"), "{error}");
    }
}
