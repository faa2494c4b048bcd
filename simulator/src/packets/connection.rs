//! One end of a connection: a send queue, and a stream in each direction for live data and for repairs.

use super::{
    DATAGRAM_BYTES, OUTER_BYTES,
    recovery::{Ack, Acknowledger, Recovery},
    stream::{Chunk, Receiver, Sender},
};
use crate::uplink::Parcel;
use hamlet_congestion::queue::{SendQueue, low_water};
use hamlet_overlay::base::time::{Duration, Time};

/// The lane of repairs. That of live data is 0.
pub(super) const REPAIRS: usize = 1;

/// The sizes of QUIC's short header with its authentication tag, of an ACK frame, and of a STREAM frame's header.
const HEADER_BYTES: u32 = 27;
const ACK_BYTES: u32 = 12;
const STREAM_BYTES: u32 = 8;
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// A window is paced over this share of a round trip, in bursts of at least this many packets or this time (RFC 9002, 7.7).
const PACED_OVER: f64 = 0.8;
const BURST_PACKETS: u32 = 10;
const BURST: Duration = Duration::from_millis(2);

/// A datagram.
pub(crate) struct Packet<M> {
    /// When its sender's end opened, and the receiver's as far as the sender knows. These serve as connection IDs.
    ends: (Time, Option<Time>),
    /// `None` if it only acknowledges.
    number: Option<u64>,
    is_probe: bool,
    ack: Option<Ack>,
    chunk: Option<Chunk<M>>,
    pub(super) bytes: u32,
    /// The bytes of frames that are sent for the first time.
    pub(super) new_bytes: u32,
}

impl<M> Packet<M> {
    pub fn wire_bytes(&self) -> u64 {
        (self.bytes + OUTER_BYTES).into()
    }
}

pub(super) struct Lane<M> {
    sender: Sender<M>,
    receiver: Receiver<M>,
    /// The size of the last batch, which a node's writer holds until those before it have nearly left.
    batch_bytes: u64,
    /// Until when the queue has nothing for it.
    resume_at: Time,
    pub awaits_turn: bool,
}

pub(super) struct Connection<M> {
    opened: Time,
    remote_opened: Option<Time>,
    heard: Time,
    pub queue: SendQueue<Parcel<M>, Time>,
    pub lanes: [Lane<M>; 2],
    /// The lane of the last packet; they alternate.
    last_lane: usize,
    acknowledger: Acknowledger,
    pub recovery: Recovery<M>,
    /// The probes to send at once, whatever the window.
    probes: u8,
    /// When all that was sent would have left at the paced rate, and until when it pauses after a burst.
    paced_until: Time,
    paused_until: Time,
    /// The time of its timer at the host, and the arrival of its last packet.
    pub armed: Time,
    pub last_arrival: Time,
}

impl<M: Clone> Connection<M> {
    pub fn new(now: Time, round_trip: Duration) -> Connection<M> {
        Connection {
            opened: now,
            remote_opened: None,
            heard: now,
            queue: SendQueue::default(),
            lanes: [0, REPAIRS].map(|lane| Lane {
                sender: Sender::new(lane),
                receiver: Receiver::new(),
                batch_bytes: 0,
                resume_at: now,
                awaits_turn: false,
            }),
            last_lane: REPAIRS,
            acknowledger: Acknowledger::default(),
            recovery: Recovery::new(round_trip),
            probes: 0,
            paced_until: now,
            paused_until: now,
            armed: Time::NEVER,
            last_arrival: now,
        }
    }

    pub fn receive(&mut self, now: Time, packet: Packet<M>, deliver: impl FnMut(M)) {
        let (theirs, mine) = packet.ends;
        if mine.is_some_and(|it| it != self.opened) || Some(theirs) < self.remote_opened {
            // It belongs to an earlier connection. The answer tells of this one.
            self.probes = self.probes.max(self.remote_opened.is_none().into());
            return;
        }
        if self.remote_opened.is_some_and(|it| it < theirs) {
            *self = Connection {
                last_arrival: self.last_arrival,
                ..Connection::new(self.opened, self.recovery.smoothed)
            };
        }
        (self.remote_opened, self.heard) = (Some(theirs), now);
        if let Some(ack) = packet.ack {
            let is_app_limited = !self.has_data();
            self.recovery.on_ack(now, ack, is_app_limited, |chunk| {
                self.lanes[chunk.lane].sender.on_loss(chunk)
            });
        }
        if let Some(number) = packet.number {
            self.acknowledger.on_packet(now, number, packet.is_probe);
        }
        if let Some(chunk) = packet.chunk {
            self.lanes[chunk.lane].receiver.receive(chunk, deliver);
        }
    }

    /// Whether a lane would take a batch from the queue.
    pub fn wants_batch(&self, now: Time, lane: usize, floor: Option<u64>) -> bool {
        let Lane {
            sender,
            batch_bytes,
            resume_at,
            ..
        } = &self.lanes[lane];
        !self.queue.is_empty(lane == REPAIRS)
            && *resume_at <= now
            && sender.pending_bytes <= batch_bytes + low_water(self.recovery.window(floor))
    }

    /// Moves a batch from the queue to a stream, from which it can no longer be dropped.
    pub fn take_batch(
        &mut self,
        now: Time,
        lane: usize,
        max_bytes: usize,
        mut taken: impl FnMut(&Parcel<M>),
    ) {
        let mut batch = Vec::new();
        let next = self
            .queue
            .take(lane == REPAIRS, now, max_bytes, &mut batch, drop);
        let lane = &mut self.lanes[lane];
        (lane.resume_at, lane.batch_bytes) = (next.unwrap_or(now), 0);
        for parcel in batch {
            taken(&parcel);
            lane.batch_bytes += u64::from(parcel.bytes);
            lane.sender.write(parcel.message, parcel.bytes);
        }
    }

    /// The next packet that may leave now.
    pub fn transmit(&mut self, now: Time, floor: Option<u64>) -> Option<Packet<M>> {
        if self.probe_at() <= now {
            let is_timeout = self.recovery.in_flight_bytes > 0;
            self.recovery.timeouts += u32::from(is_timeout);
            self.probes = 1 + u8::from(is_timeout);
        }
        let is_probe = self.probes > 0;
        self.probes -= u8::from(is_probe);
        let has_room = || {
            self.recovery.in_flight_bytes + u64::from(DATAGRAM_BYTES) <= self.recovery.window(floor)
        };
        let elicits_ack = is_probe || self.has_data() && self.paused_until <= now && has_room();
        if !elicits_ack && self.acknowledger.due.is_none_or(|at| now < at) {
            return None;
        }
        let ack = self.acknowledger.take(now);
        let mut bytes = HEADER_BYTES + ack.map_or(0, |_| ACK_BYTES);
        let (chunk, new_bytes) = elicits_ack
            .then(|| self.next_chunk(DATAGRAM_BYTES - bytes - STREAM_BYTES))
            .flatten()
            .unzip();
        bytes += chunk.as_ref().map_or(0, |it| STREAM_BYTES + it.bytes);
        let number = elicits_ack.then(|| {
            self.pace(now, bytes, floor);
            self.recovery.on_sent(now, bytes, chunk.clone())
        });
        Some(Packet {
            ends: (self.opened, self.remote_opened),
            number,
            is_probe,
            ack,
            chunk,
            bytes,
            new_bytes: new_bytes.unwrap_or(0),
        })
    }

    /// When it may next have something to do, after all that was due has been transmitted.
    pub fn timer(&self, now: Time) -> Time {
        let pauses = [self.paused_until, self.lanes[REPAIRS].resume_at]
            .into_iter()
            .filter(|it| *it > now);
        pauses
            .chain(self.acknowledger.due)
            .fold(self.probe_at(), Time::min)
    }

    fn probe_at(&self) -> Time {
        self.recovery.probe_at().unwrap_or(self.heard + KEEP_ALIVE)
    }

    fn has_data(&self) -> bool {
        self.lanes.iter().any(|it| it.sender.pending_bytes > 0)
    }

    fn next_chunk(&mut self, room: u32) -> Option<(Chunk<M>, u32)> {
        (0..self.lanes.len()).find_map(|_| {
            self.last_lane ^= 1;
            self.lanes[self.last_lane].sender.take(room)
        })
    }

    fn pace(&mut self, now: Time, bytes: u32, floor: Option<u64>) {
        let micros_per_byte = PACED_OVER * self.recovery.smoothed.as_micros() as f64
            / self.recovery.window(floor) as f64;
        let time = |bytes: u32| Duration::from_micros((f64::from(bytes) * micros_per_byte) as u64);
        self.paced_until = self.paced_until.max(now) + time(bytes);
        if self.paced_until > now + BURST.max(time((BURST_PACKETS - 1) * DATAGRAM_BYTES)) {
            self.paused_until = self.paced_until;
        }
    }
}
