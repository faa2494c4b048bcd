//! One link: a bounded queue, the tasks that write it to one-way streams, and those that read what the other side sends.
//!
//! On a stream, four bytes of length (little-endian) go before each frame.

use crate::{
    Lane, LinkShape, Parcel, TransportEvent,
    cap::Bucket,
    counters::{Counters, add},
};
use bytes::Bytes;
use futures::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use hamlet_congestion::queue::{self, Queued, SendQueue};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        wire::{Frame, MAX_FRAME_BYTES},
    },
    io::Class,
    network::view::{SegmentNumber, StreamNumber},
};
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};
use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use tokio::{
    sync::{Notify, Semaphore, mpsc},
    time::{Instant, sleep_until},
};

impl Queued for Parcel {
    fn class(&self) -> Class {
        self.class
    }

    fn stream(&self) -> Option<StreamNumber> {
        self.stream
    }

    fn segment(&self) -> SegmentNumber {
        self.segment
    }

    fn bytes(&self) -> usize {
        self.len()
    }
}

/// Frames that wait for one link: a [`SendQueue`] whose drops are counted.
#[derive(Debug, Default)]
pub struct Queue {
    waiting: SendQueue<Parcel, Instant>,
}

impl Queue {
    /// Takes a parcel that may leave at `due`, and drops others if there is no room for all.
    pub fn push(&mut self, parcel: Parcel, due: Instant, counters: &Counters) {
        if parcel.frame.len() > MAX_FRAME_BYTES {
            counters.dropped(parcel.class, 1);
            return;
        }
        self.waiting
            .push(parcel, due, |class| counters.dropped(class, 1));
    }

    /// Moves parcels of a lane that may leave now into `batch`: about `max_bytes`, and at least one if there is any. Returns
    /// when the next one of the lane is due, if nothing could be taken.
    pub fn take(
        &mut self,
        lane: Lane,
        now: Instant,
        max_bytes: usize,
        batch: &mut Vec<Parcel>,
        counters: &Counters,
    ) -> Option<Instant> {
        let dropped = |class| counters.dropped(class, 1);
        self.waiting
            .take(lane == Lane::Repair, now, max_bytes, batch, dropped)
    }

    /// Whether nothing waits on a lane.
    pub fn is_empty(&self, lane: Lane) -> bool {
        self.waiting.is_empty(lane == Lane::Repair)
    }

    /// Forgets all that waits.
    pub fn clear(&mut self) {
        *self = Queue::default();
    }
}

/// The queue of one link. The driver fills it, the link's writers empty it.
#[derive(Debug, Default)]
pub struct Outbox {
    queue: Mutex<Queue>,
    filled: [Notify; Lane::ALL.len()],
}

impl Outbox {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a parcel that may leave at `due`.
    pub fn push(&self, parcel: Parcel, due: Instant, counters: &Counters) {
        self.queue().push(parcel, due, counters);
    }

    /// Wakes the writer of a lane.
    pub fn notify(&self, lane: Lane) {
        self.filled[lane as usize].notify_one();
    }

    /// Drops everything: it was meant for a connection that is gone.
    pub fn clear(&self) {
        self.queue().clear();
    }

    /// Whether all urgent frames have left.
    pub fn is_empty(&self) -> bool {
        self.queue().is_empty(Lane::Live)
    }
}

/// Limits for the writers of a link.
#[derive(Clone, Debug)]
pub struct Gates {
    /// The cap over all links of the peer.
    pub cap: Option<Arc<Bucket>>,
    /// The rate of this link.
    pub link: Option<Arc<Bucket>>,
    /// The share of the frames that get lost.
    pub loss: f64,
}

impl Gates {
    /// The gates of one more link under a cap and a shape.
    pub fn new(cap: Option<Arc<Bucket>>, shape: &LinkShape) -> Gates {
        Gates {
            cap,
            link: shape.bits_per_s.map(|rate| Arc::new(Bucket::new(rate))),
            loss: shape.loss.clamp(0.0, 1.0),
        }
    }
}

/// Writes one lane of a link.
pub struct Writer {
    /// The queue of the peer.
    pub outbox: Arc<Outbox>,
    /// The lane that it writes.
    pub lane: Lane,
    /// Its limits.
    pub gates: Gates,
    pub counters: Arc<Counters>,
    /// Decides which frames get lost.
    pub seed: [u8; 32],
}

impl Writer {
    /// Writes until the stream breaks, and says why it did.
    pub async fn run<S: AsyncWrite + Unpin>(self, mut stream: S) -> io::Error {
        let mut random = ChaCha12Rng::from_seed(self.seed);
        let mut batch = Vec::new();
        let mut buffer = Vec::new();
        loop {
            self.fill(&mut batch).await;
            for parcel in batch.drain(..) {
                self.counters.sent(parcel.class, parcel.len() as u64);
                if self.gates.loss > 0.0 && unit(&mut random) < self.gates.loss {
                    add(&self.counters.lost_frames, 1);
                } else {
                    append(&mut buffer, &parcel.frame);
                }
            }
            let written = async {
                stream.write_all(&buffer).await?;
                stream.flush().await
            };
            if let Err(error) = written.await {
                return error;
            }
            buffer.clear();
            buffer.shrink_to(8 * queue::batch_bytes(None));
        }
    }

    /// Waits until there is something to send and it may be sent.
    async fn fill(&self, batch: &mut Vec<Parcel>) {
        let Gates { cap, link, .. } = &self.gates;
        while batch.is_empty() {
            let rate = cap.iter().chain(link).filter_map(|one| one.rate()).min();
            let max_bytes = queue::batch_bytes(rate);
            let link_turn = self.turn(link).await;
            let cap_turn = self.turn(cap).await;
            let next = self.outbox.queue().take(
                self.lane,
                Instant::now(),
                max_bytes,
                batch,
                &self.counters,
            );
            let bytes = batch.iter().map(Parcel::len).sum();
            for turn in [cap_turn, link_turn].into_iter().flatten() {
                turn.spend(bytes);
            }
            if batch.is_empty() {
                self.wait(next).await;
            }
        }
    }

    async fn turn<'a>(&self, bucket: &'a Option<Arc<Bucket>>) -> Option<super::cap::Turn<'a>> {
        match bucket.as_ref().filter(|bucket| bucket.rate().is_some()) {
            Some(bucket) => Some(bucket.turn(self.lane).await),
            None => None,
        }
    }

    async fn wait(&self, next: Option<Instant>) {
        let filled = self.outbox.filled[self.lane as usize].notified();
        match next {
            Some(due) => tokio::select! {
                () = filled => {}
                () = sleep_until(due) => {}
            },
            None => filled.await,
        }
    }
}

/// A number between 0 and 1.
fn unit(random: &mut impl Rng) -> f64 {
    (random.next_u64() >> 11) as f64 / (1u64 << 53) as f64
}

/// Takes the frames of all links.
#[derive(Clone, Debug)]
pub struct Inbox {
    /// Events for the driver.
    pub events: mpsc::Sender<TransportEvent>,
    /// The memory for frames that wait for it, in bytes.
    pub room: Arc<Semaphore>,
    pub counters: Arc<Counters>,
}

impl Inbox {
    /// Reads a stream that `from` opened until it ends. A driver that cannot keep up makes the sender wait,
    /// never the memory grow.
    ///
    /// # Errors
    /// If the framing is wrong, or the stream breaks within a frame.
    pub async fn read<S: AsyncRead + Unpin>(
        &self,
        from: PeerId,
        stream: S,
    ) -> Result<(), FramingError> {
        let mut frames = FrameReader::new(stream);
        while let Some(bytes) = frames.next().await? {
            add(
                &self.counters.received_bytes,
                (bytes.len() + LENGTH_BYTES) as u64,
            );
            // The framing has bounded the length, far below what the semaphore holds.
            let Ok(room) = self
                .room
                .clone()
                .acquire_many_owned(bytes.len() as u32)
                .await
            else {
                return Ok(());
            };
            let event = TransportEvent::Frame {
                from,
                frame: Frame::received(bytes),
                room,
            };
            if self.events.send(event).await.is_err() {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// The length before every frame, in bytes.
pub(crate) const LENGTH_BYTES: usize = 4;

/// Small frames are read together; a large one goes past this buffer into its own memory.
const READ_BUFFER_BYTES: usize = 4096;

/// Why no more can be read from a stream.
#[derive(Debug, thiserror::Error)]
pub enum FramingError {
    /// No frame has this length, so what follows cannot be read.
    #[error("a frame of {0} bytes was announced; frames have between 1 and {MAX_FRAME_BYTES}")]
    Length(usize),
    /// The stream ended within a frame, or broke.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Appends a frame and its length to a buffer.
pub fn append(buffer: &mut Vec<u8>, frame: &Frame) {
    // A frame is at most MAX_FRAME_BYTES long; the queue takes no other.
    buffer.extend_from_slice(&(frame.len() as u32).to_le_bytes());
    buffer.extend_from_slice(&frame.head);
    buffer.extend_from_slice(&frame.body);
}

/// Reads frames from a stream.
pub struct FrameReader<R> {
    input: BufReader<R>,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    /// Reads the frames of this stream.
    pub fn new(stream: R) -> FrameReader<R> {
        FrameReader {
            input: BufReader::with_capacity(READ_BUFFER_BYTES, stream),
        }
    }

    /// The next frame; `None` when the stream has ended between two frames.
    pub async fn next(&mut self) -> Result<Option<Bytes>, FramingError> {
        let mut length = [0; LENGTH_BYTES];
        let first = self.input.read(&mut length[..1]).await?;
        if first == 0 {
            return Ok(None);
        }
        self.input.read_exact(&mut length[1..]).await?;
        let length = u32::from_le_bytes(length) as usize;
        if length == 0 || length > MAX_FRAME_BYTES {
            return Err(FramingError::Length(length));
        }
        let mut frame = vec![0; length];
        self.input.read_exact(&mut frame).await?;
        Ok(Some(Bytes::from(frame)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_congestion::queue::{MAX_BYTES, MAX_FRAMES, MAX_WAIT};
    use proptest::prelude::*;
    use std::time::Duration;

    fn parcel(class: Class, segment: u64, len: usize) -> Parcel {
        Parcel {
            frame: Frame::received(Bytes::from(vec![0; len])),
            class,
            stream: Some(0),
            segment,
        }
    }

    fn empty() -> (Instant, Counters, Queue) {
        (Instant::now(), Counters::default(), Queue::default())
    }

    fn take_all(queue: &mut Queue, lane: Lane, now: Instant) -> Vec<(Class, u64)> {
        let mut batch = Vec::new();
        queue.take(lane, now, usize::MAX, &mut batch, &Counters::default());
        batch
            .iter()
            .map(|parcel| (parcel.class, parcel.segment))
            .collect()
    }

    #[test]
    fn urgent_classes_leave_first_and_repairs_on_their_own_lane() {
        let (now, counters, mut queue) = empty();
        for class in Class::ALL.into_iter().rev() {
            queue.push(parcel(class, 7, 10), now, &counters);
        }
        assert_eq!(
            take_all(&mut queue, Lane::Live, now),
            [Class::Control, Class::Notice, Class::Digest, Class::Live].map(|class| (class, 7))
        );
        assert_eq!(
            take_all(&mut queue, Lane::Repair, now),
            [Class::Pull, Class::Backlog, Class::Learning, Class::Records].map(|class| (class, 7))
        );
    }

    #[test]
    fn a_full_queue_drops_the_oldest_segment_of_the_least_urgent_class() {
        let (now, counters, mut queue) = empty();
        let half = MAX_FRAME_BYTES / 2;
        for segment in [5, 3, 4] {
            queue.push(parcel(Class::Pull, segment, half), now, &counters);
        }
        for segment in 10..16 {
            queue.push(parcel(Class::Live, segment, half), now, &counters);
        }
        // Eight halves and their lengths do not fit: two frames had to go.
        assert_eq!(take_all(&mut queue, Lane::Repair, now), [(Class::Pull, 5)]);
        assert_eq!(take_all(&mut queue, Lane::Live, now).len(), 6);
        let dropped = counters.report(0).dropped_frames;
        assert_eq!((dropped[&Class::Pull], dropped[&Class::Live]), (2, 0));
    }

    #[test]
    fn a_stream_makes_room_for_itself_and_not_others_for_it() {
        let (now, counters, mut queue) = empty();
        // Stream 1 began long after stream 0, so its numbers are lower.
        for (stream, segment) in [(1, 3), (0, 900), (0, 901), (0, 902), (0, 903)] {
            let stream = Some(stream);
            let parcel = parcel(Class::Live, segment, MAX_BYTES / 5);
            queue.push(Parcel { stream, ..parcel }, now, &counters);
        }
        let left = take_all(&mut queue, Lane::Live, now);
        assert_eq!(
            left,
            [3, 901, 902, 903].map(|segment| (Class::Live, segment))
        );
    }

    #[test]
    fn frames_that_waited_too_long_are_dropped() {
        let (now, counters, mut queue) = empty();
        queue.push(parcel(Class::Live, 1, 10), now, &counters);
        queue.push(parcel(Class::Live, 2, 10), now + MAX_WAIT, &counters);
        let later = now + MAX_WAIT + Duration::from_millis(1);
        let mut batch = Vec::new();
        queue.take(Lane::Live, later, usize::MAX, &mut batch, &counters);
        assert_eq!(batch.len(), 1);
        assert_eq!(batch[0].segment, 2);
        assert_eq!(counters.report(0).dropped_frames[&Class::Live], 1);
    }

    #[test]
    fn stale_shards_make_way_for_a_newer_segment() {
        let (now, counters, mut queue) = empty();
        for (class, segment) in [(Class::Live, 1), (Class::Control, 1), (Class::Live, 2)] {
            queue.push(parcel(class, segment, 10), now, &counters);
        }
        let left = take_all(&mut queue, Lane::Live, now + Duration::from_millis(1500));
        assert_eq!(left, [(Class::Control, 1), (Class::Live, 2)]);
    }

    #[test]
    fn a_segment_that_has_begun_is_finished() {
        let (now, counters, mut queue) = empty();
        for segment in [1, 1, 2, 3] {
            queue.push(parcel(Class::Live, segment, 10), now, &counters);
        }
        queue.take(Lane::Live, now, 1, &mut Vec::new(), &counters);
        let left = take_all(&mut queue, Lane::Live, now + Duration::from_millis(1500));
        assert_eq!(left, [(Class::Live, 1), (Class::Live, 3)]);
    }

    #[test]
    fn a_backlog_waits_for_live_shards() {
        let (now, counters, mut queue) = empty();
        for class in [Class::Backlog, Class::Pull, Class::Live] {
            queue.push(parcel(class, 1, 10), now, &counters);
        }
        assert_eq!(take_all(&mut queue, Lane::Repair, now), [(Class::Pull, 1)]);
        let again = queue.take(Lane::Repair, now, usize::MAX, &mut Vec::new(), &counters);
        assert_eq!(again, Some(now + Duration::from_millis(10)));
        take_all(&mut queue, Lane::Live, now);
        assert_eq!(
            take_all(&mut queue, Lane::Repair, now),
            [(Class::Backlog, 1)]
        );
    }

    #[test]
    fn a_roster_does_not_wait_for_live_shards() {
        let (now, counters, mut queue) = empty();
        let mut roster = parcel(Class::Backlog, 0, 10);
        roster.stream = None;
        queue.push(parcel(Class::Live, 1, 10), now, &counters);
        queue.push(roster, now, &counters);
        assert_eq!(take_all(&mut queue, Lane::Repair, now).len(), 1);
    }

    #[test]
    fn nothing_leaves_before_it_is_due() {
        let now = Instant::now();
        let due = now + Duration::from_millis(50);
        let counters = Counters::default();
        let mut queue = Queue::default();
        queue.push(parcel(Class::Live, 1, 10), due, &counters);
        let mut batch = Vec::new();
        let next = queue.take(Lane::Live, now, usize::MAX, &mut batch, &counters);
        assert_eq!((batch.len(), next), (0, Some(due)));
        queue.take(Lane::Live, due, usize::MAX, &mut batch, &counters);
        assert_eq!(batch.len(), 1);
    }

    proptest! {
        #[test]
        fn the_bounds_hold_and_every_frame_is_accounted_for(
            pushes in prop::collection::vec((0usize..6, 0u64..9, 1usize..MAX_FRAME_BYTES), 1..60),
        ) {
            let now = Instant::now();
            let counters = Counters::default();
            let mut queue = Queue::default();
            for &(class, segment, len) in &pushes {
                queue.push(parcel(Class::ALL[class], segment, len), now, &counters);
                let (bytes, frames) = queue.waiting.size();
                prop_assert!(bytes <= MAX_BYTES && frames <= MAX_FRAMES);
            }
            let left = take_all(&mut queue, Lane::Live, now).len() + take_all(&mut queue, Lane::Repair, now).len();
            let dropped: u64 = counters.report(0).dropped_frames.values().sum();
            prop_assert_eq!(left as u64 + dropped, pushes.len() as u64);
            prop_assert_eq!(queue.waiting.size(), (0, 0));
        }
    }

    fn read_all(bytes: &[u8]) -> (Vec<Bytes>, Option<FramingError>) {
        futures::executor::block_on(async {
            let mut reader = FrameReader::new(bytes);
            let mut frames = Vec::new();
            loop {
                match reader.next().await {
                    Ok(Some(frame)) => frames.push(frame),
                    Ok(None) => return (frames, None),
                    Err(error) => return (frames, Some(error)),
                }
            }
        })
    }

    proptest! {
        #[test]
        fn written_frames_are_read(frames in prop::collection::vec((prop::collection::vec(any::<u8>(), 1..40), prop::collection::vec(any::<u8>(), 0..9000)), 0..8)) {
            let mut buffer = Vec::new();
            for (head, body) in &frames {
                append(&mut buffer, &Frame { head: head.clone().into(), body: body.clone().into() });
            }
            let (read, error) = read_all(&buffer);
            prop_assert!(error.is_none());
            let written: Vec<Vec<u8>> = frames.into_iter().map(|(head, body)| [head, body].concat()).collect();
            prop_assert_eq!(read, written);
        }

        #[test]
        fn random_bytes_are_refused_or_read_without_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let (frames, _) = read_all(&bytes);
            prop_assert!(frames.iter().map(|frame| frame.len() + LENGTH_BYTES).sum::<usize>() <= bytes.len());
        }
    }

    #[test]
    fn lengths_that_no_frame_has_are_refused() {
        for length in [0, MAX_FRAME_BYTES as u32 + 1, u32::MAX] {
            let (frames, error) = read_all(&length.to_le_bytes());
            assert!(frames.is_empty());
            assert!(matches!(error, Some(FramingError::Length(found)) if found == length as usize));
        }
    }

    #[test]
    fn a_stream_that_ends_within_a_frame_is_an_error() {
        let mut buffer = Vec::new();
        append(&mut buffer, &Frame::received(Bytes::from_static(b"whole")));
        append(&mut buffer, &Frame::received(Bytes::from_static(b"cut")));
        for cut in 1..LENGTH_BYTES + 3 {
            let (frames, error) = read_all(&buffer[..buffer.len() - cut]);
            assert_eq!(frames, [Bytes::from_static(b"whole")]);
            assert!(matches!(error, Some(FramingError::Io(_))));
        }
    }
}
