//! Reports the shards that pass a running peer.
//!
//! One segment in [`EVERY`] is traced, with every shard of it that is sent or received. While nobody reads the trace, nothing
//! is decoded.

use hamlet_overlay::{
    base::{identity::PeerId, time::Time, wire::Frame},
    io::Class,
    message::Message,
    network::view::{SegmentNumber, StreamNumber},
};
use hamlet_transport::Parcel;
use tokio::sync::broadcast;

/// One segment in this many is traced.
pub const EVERY: SegmentNumber = 8;
/// Events that a slow reader may be behind.
const BEHIND: usize = 8192;

/// A shard that passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardEvent {
    /// When, by the peer's clock.
    pub at: Time,
    /// Its direction.
    pub way: Way,
    pub stream: StreamNumber,
    pub segment: SegmentNumber,
    /// The shard's number.
    pub shard: u8,
}

/// The direction of a shard, and the peer at the other end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// It was queued for this peer.
    To {
        /// The receiver.
        peer: PeerId,
        /// Whether it had been asked for.
        asked: bool,
    },
    /// It came from this peer.
    From {
        /// The sender.
        peer: PeerId,
    },
}

/// Sends the events to their readers.
#[derive(Clone, Debug)]
pub(super) struct ShardTrace(broadcast::Sender<ShardEvent>);

impl ShardTrace {
    pub(super) fn new() -> ShardTrace {
        ShardTrace(broadcast::channel(BEHIND).0)
    }

    pub(super) fn weak(&self) -> broadcast::WeakSender<ShardEvent> {
        self.0.downgrade()
    }

    /// A frame came.
    pub(super) fn received(&self, at: Time, from: PeerId, frame: &Frame) {
        if self.0.receiver_count() > 0
            && let Some(shard) = Shard::of(frame)
        {
            self.tell(at, shard, Way::From { peer: from });
        }
    }

    /// A frame was queued for these peers.
    pub(super) fn sent(&self, at: Time, to: &[PeerId], parcel: &Parcel) {
        let asked = match parcel.class {
            Class::Live => false,
            Class::Pull | Class::Backlog => true,
            Class::Control | Class::Notice | Class::Digest | Class::Learning | Class::Records => {
                return;
            }
        };
        if self.0.receiver_count() == 0 || !parcel.segment.is_multiple_of(EVERY) {
            return;
        }
        if let Some(shard) = Shard::of(&parcel.frame) {
            for &peer in to {
                self.tell(at, shard, Way::To { peer, asked });
            }
        }
    }

    fn tell(&self, at: Time, shard: Shard, way: Way) {
        let event = ShardEvent {
            at,
            way,
            stream: shard.stream,
            segment: shard.segment,
            shard: shard.shard,
        };
        // The last reader may just have gone.
        let _ = self.0.send(event);
    }
}

/// A shard of a segment that is traced.
#[derive(Clone, Copy)]
struct Shard {
    stream: StreamNumber,
    segment: SegmentNumber,
    shard: u8,
}

impl Shard {
    fn of(frame: &Frame) -> Option<Shard> {
        let (message, _) = Message::decode(frame).ok()?;
        let shard = match message {
            Message::Shard { signed, shard, .. } => Shard {
                stream: signed.header.stream,
                segment: signed.header.segment,
                shard,
            },
            _ => return None,
        };
        shard.segment.is_multiple_of(EVERY).then_some(shard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn parcel(segment: SegmentNumber, class: Class) -> Parcel {
        let message = hamlet_overlay::test_kit::shard(segment, 5);
        Parcel {
            frame: message.frame_with(Bytes::from_static(b"shard")),
            class,
            stream: Some(0),
            segment,
        }
    }

    #[test]
    fn one_segment_in_some_is_told_with_every_receiver() {
        let tap = ShardTrace::new();
        let mut shard_events = tap.weak().upgrade().unwrap().subscribe();
        let peers = [PeerId([1; 32]), PeerId([2; 32])];
        tap.sent(Time::ZERO, &peers, &parcel(EVERY, Class::Pull));
        tap.sent(Time::ZERO, &peers, &parcel(EVERY + 1, Class::Live));
        tap.sent(Time::ZERO, &peers, &parcel(EVERY, Class::Digest));
        tap.received(Time::ZERO, peers[1], &parcel(EVERY, Class::Live).frame);
        tap.received(Time::ZERO, peers[1], &parcel(EVERY + 1, Class::Live).frame);
        let ways: Vec<Way> = std::iter::from_fn(|| shard_events.try_recv().ok())
            .map(|event| {
                assert_eq!((event.segment, event.shard), (EVERY, 5));
                event.way
            })
            .collect();
        let to = |peer| Way::To { peer, asked: true };
        assert_eq!(
            ways,
            [to(peers[0]), to(peers[1]), Way::From { peer: peers[1] }]
        );
    }

    #[test]
    fn other_frames_are_left_out() {
        let tap = ShardTrace::new();
        let mut shard_events = tap.weak().upgrade().unwrap().subscribe();
        let noise = Frame::received(Bytes::from_static(&[255; 40]));
        tap.received(Time::ZERO, PeerId([1; 32]), &noise);
        assert!(shard_events.try_recv().is_err());
    }
}
