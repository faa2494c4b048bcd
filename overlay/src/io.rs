//! A peer's inputs and outputs. It does no other IO.

pub use crate::message::{Class, Refusal};

use crate::{
    base::{digest::Equivocation, identity::PeerId, time::Time, wire::Frame},
    cluster::{Agreed, Step, card::Card, command::ClusterCommand},
    message::Channel,
    network::{
        evidence::{Evidence, Kind},
        roster::Roster,
        view::{SegmentNumber, StreamNumber},
    },
};
use bytes::Bytes;
use hamlet_consensus::{check::Verdict, reconfiguration::Tag};
use std::{fmt, sync::Arc, time::Duration};

/// An event for a peer to handle.
#[derive(Clone, Debug)]
pub enum Input {
    /// The time for which the peer asked to be woken.
    Wake,
    /// Frames to and from this peer pass now.
    Connected(PeerId),
    /// The same, but a third peer relays the connection. Between viewers it carries no shards: the relay could send
    /// them itself at the same cost. Both ends have to be told so.
    Relayed(PeerId),
    /// An uninvited peer has connected. It is sent away unless a link to it becomes wanted.
    Visitor(PeerId),
    /// Frames to this peer are lost from now on.
    Disconnected(PeerId),
    /// A frame from a connected peer, whose key the transport has checked.
    Frame {
        /// The sender.
        from: PeerId,
        /// The frame.
        frame: Frame,
    },
    /// Publish the next segment of this peer's own stream, cut now.
    Publish(Cut),
    /// Receive a stream, decode its segments and hand them out.
    Subscribe(StreamNumber),
    /// Only relay a stream from now on.
    Unsubscribe(StreamNumber),
    /// Propose this command to the peer's cluster.
    Propose(ClusterCommand),
    /// Send this to a connected peer, after everything else. The peer itself does not look
    /// into it.
    Learning(PeerId, Bytes),
    /// Send this to those of these peers that are connected.
    Channel(Channel, Vec<PeerId>, Bytes),
    /// This peer can be reached at these addresses from now on, the best first: 1 to
    /// [`MAX_ADDRESSES`](crate::network::card::MAX_ADDRESSES).
    Addresses {
        /// The time, in milliseconds since 1970: greater than any before.
        unix_ms: u64,
        /// The addresses, in the driver's own notation.
        addresses: Vec<String>,
    },
    /// A peer that may know the way into the network. A link to it is wanted from now on.
    Contact(PeerId),
    /// Evidence that was [kept](Step::Keep) before this peer started.
    Evidence {
        /// The evidence.
        evidence: Box<Evidence>,
        /// Its age.
        age: Duration,
    },
    /// Leave the network. [`Agreed::PutOut`] tells when the cluster has let this peer
    /// go.
    Leave,
    /// The verdict of the [`Step::Check`] with this name.
    Checked(Option<Tag>, Verdict),
}

/// A piece of a stream that its source cut: the payload of one segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The bytes, opaque to everybody but source and player.
    pub payload: Bytes,
    /// Whether a decoder can start with it.
    pub random_access: bool,
    /// The source's wall clock at the cut, in milliseconds since 1970: to show the delay, never to decide anything.
    pub cut_unix_ms: u64,
}

/// An action that a peer wants carried out.
#[derive(Clone, Debug)]
pub enum Output {
    /// The address card of a peer that is no founder.
    Card(Box<Card>),
    /// Keep a connection to this peer from now on.
    Connect(PeerId),
    /// The connection with this peer is not needed any more.
    Release(PeerId),
    /// Send a frame to each of these peers.
    Send {
        /// The receivers, all of them connected.
        to: Vec<PeerId>,
        /// The frame.
        frame: Frame,
        /// Its purpose: its priority and the account that its bytes go to.
        class: Class,
        /// The stream that it belongs to, if any.
        stream: Option<StreamNumber>,
        /// The segment it belongs to; a full queue drops the oldest segment of a stream first.
        segment: SegmentNumber,
    },
    /// Give [`Input::Wake`] at this time; replaces the wake-up asked for before.
    WakeAt(Time),
    /// A stream's next segment, verified and in order.
    Deliver(Segment),
    /// A step of the cluster's agreement. Carry such steps out in order.
    Agreement(Step),
    /// A peer can be reached at these addresses now, the best first.
    Addresses(PeerId, Vec<String>),
    /// A connected peer sent this about learning.
    Learning(PeerId, Bytes),
    /// A connected peer sent this over a channel.
    Channel(Channel, PeerId, Bytes),
    /// News for people and tests.
    Event(Event),
}

/// A verified segment of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The stream.
    pub stream: StreamNumber,
    /// The segment's number.
    pub number: SegmentNumber,
    /// The payload, in pieces that follow one another.
    pub payload: Vec<Bytes>,
    /// Whether a decoder can start with it.
    pub random_access: bool,
    /// Whether segments were skipped since the last one that was handed out.
    pub discontinuity: bool,
    /// The source's wall clock at the cut, in milliseconds since 1970.
    pub cut_unix_ms: u64,
}

impl Segment {
    /// The length of the payload in bytes.
    pub fn len(&self) -> usize {
        self.payload.iter().map(Bytes::len).sum()
    }

    /// Whether there is nothing in it.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// News for people and tests.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A segment was published under this number.
    Published {
        /// The stream.
        stream: StreamNumber,
        /// The segment.
        segment: SegmentNumber,
    },
    /// This peer, as the source, did not publish a segment.
    NotPublished(PublishError),
    /// A segment was decoded and verified, possibly out of order.
    Decoded {
        /// The stream.
        stream: StreamNumber,
        /// The segment.
        segment: SegmentNumber,
        /// The time since this peer first heard of the segment.
        after: Duration,
        /// Whether shards had to be requested.
        repaired: bool,
    },
    /// A segment was too late and was skipped.
    Skipped {
        /// The stream.
        stream: StreamNumber,
        /// The segment.
        segment: SegmentNumber,
    },
    /// A message was refused.
    Refused {
        /// The sender.
        from: PeerId,
        /// The reason.
        why: Refusal,
    },
    /// A stream ended for good.
    Stopped {
        /// The stream.
        stream: StreamNumber,
        /// The reason.
        why: StopReason,
    },
    /// Evidence against a key was found.
    Convicted {
        /// The key.
        culprit: PeerId,
        /// Its offence.
        kind: Kind,
    },
    /// News from the agreement of the peer's cluster.
    Agreed(Agreed),
    /// This peer has taken up the term of this roster.
    Term(Arc<Roster>),
    /// This peer, as the owner, leaves a member out of its next rosters for withholding.
    Withholder(PeerId),
}

/// The reason why a stream ended for good.
#[derive(Clone, Debug, PartialEq)]
pub enum StopReason {
    /// Its source signed two digests for one segment.
    Equivocation(Box<Equivocation>),
    /// Its source signed a digest that its own shards contradict.
    BadCoding(SegmentNumber),
}

impl fmt::Display for StopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StopReason::Equivocation(proof) => write!(
                f,
                "its source signed two contradictory digests, of segments {} and {}",
                proof.first.signed.header.segment, proof.second.signed.header.segment
            ),
            StopReason::BadCoding(segment) => {
                write!(
                    f,
                    "its source signed a digest of segment {segment} that its shards contradict"
                )
            }
        }
    }
}

/// The reason why a segment was not published.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// The genesis or the roster does not list this peer.
    #[error(
        "this peer has no publisher's certificate; the genesis must list its key under publishers. An owner adds a key, also one that it has removed, with `hamlet network publisher add`"
    )]
    NotAPublisher,
    /// The stream exceeds its certified rate.
    #[error(
        "the stream exceeds its certified rate of {max_bits_per_s} bits/s; the segment is dropped"
    )]
    OverRate {
        /// The certified rate.
        max_bits_per_s: u64,
    },
    /// The payload is empty or too large.
    #[error("a segment holds between 1 and {limit} bytes")]
    Size {
        /// The largest payload, in bytes.
        limit: usize,
    },
    /// The stream was stopped before.
    #[error("this stream was stopped: its source is proved to have misbehaved")]
    Stopped,
}
