//! From the newest segments to players, of which each reads at its own pace.
//!
//! The newest pieces of a stream are kept within bounds. A reader that falls behind them goes on at the next piece with
//! which a decoder can start, so a slow player costs nothing but its own video. [`bytes`] makes a transport stream of
//! segments again, and announces gaps.

use super::wanted::Viewer;
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt, stream};
use hamlet_media::{
    mp4::Fragment,
    ts::packet::{NULL_PID, PACKET_BYTES, Packet},
};
use hamlet_overlay::io::Segment;
use std::{
    collections::{BTreeMap, VecDeque},
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// The most pieces kept: 16 s of them, as a rule.
const PIECES: usize = 64;
/// The most bytes kept; the newest piece is kept in any case.
const BYTES: usize = 16 << 20;

/// A part of a stream, in one of the shapes in which players read it.
pub trait Piece {
    /// Its place in the stream.
    fn number(&self) -> u64;

    /// Its length in bytes.
    fn len(&self) -> usize;

    /// Whether a decoder can start with it.
    fn random_access(&self) -> bool;

    /// Whether something is missing before it, whatever its number says.
    fn discontinuity(&self) -> bool;
}

impl Piece for Segment {
    fn number(&self) -> u64 {
        self.number
    }

    fn len(&self) -> usize {
        Segment::len(self)
    }

    fn random_access(&self) -> bool {
        self.random_access
    }

    fn discontinuity(&self) -> bool {
        self.discontinuity
    }
}

impl Piece for Fragment {
    fn number(&self) -> u64 {
        self.number
    }

    fn len(&self) -> usize {
        self.bytes.len()
    }

    fn random_access(&self) -> bool {
        self.random_access
    }

    fn discontinuity(&self) -> bool {
        false
    }
}

/// Holds the newest pieces of a stream for any number of readers.
pub(super) type Channel<T> = watch::Sender<Window<T>>;

/// The newest pieces of a stream, in ascending order of their numbers.
#[derive(Debug)]
pub(super) struct Window<T> {
    pieces: VecDeque<Kept<T>>,
    bytes: usize,
    /// The newest piece that is no longer kept.
    dropped: Option<u64>,
    /// The newest piece that is withdrawn, or of an earlier show.
    past: Option<u64>,
    /// No piece is kept that came up to this time.
    withdrawn: Option<Instant>,
    ended: bool,
}

/// A piece, and when it came.
#[derive(Debug)]
struct Kept<T> {
    piece: Arc<T>,
    came: Instant,
}

/// The result of a search for a reader.
#[derive(Debug)]
enum Found<T> {
    /// Its next piece, and when that came.
    Piece(Arc<T>, Instant),
    /// Nothing yet.
    Wait,
    /// The end of the stream.
    End,
}

impl<T> Default for Window<T> {
    fn default() -> Window<T> {
        Window {
            pieces: VecDeque::new(),
            bytes: 0,
            dropped: None,
            past: None,
            withdrawn: None,
            ended: false,
        }
    }
}

impl<T: Piece> Window<T> {
    /// Takes the next piece. One that does not come after the last one is left out, and so is one that was withdrawn on its way here.
    pub(super) fn push(&mut self, piece: Arc<T>, came: Instant) {
        let last = self.pieces.back().map(|kept| kept.piece.number());
        if last.is_some_and(|last| piece.number() <= last) || Some(came) <= self.withdrawn {
            return;
        }
        self.bytes += piece.len();
        self.pieces.push_back(Kept { piece, came });
        while self.pieces.len() > PIECES || (self.bytes > BYTES && self.pieces.len() > 1) {
            if let Some(old) = self.pieces.pop_front() {
                self.bytes -= old.piece.len();
                self.dropped = Some(old.piece.number());
            }
        }
    }

    /// Drops the pieces that came up to this time.
    pub(super) fn withdraw(&mut self, until: Instant) {
        self.withdrawn = self.withdrawn.max(Some(until));
        while let Some(old) = self.pieces.pop_front_if(|it| it.came <= until) {
            self.bytes -= old.piece.len();
            self.dropped = Some(old.piece.number());
            self.past = self.past.max(self.dropped);
        }
    }

    /// Says that the pieces so far are those of an earlier show.
    pub(super) fn end_show(&mut self) {
        self.past = self
            .past
            .max(self.pieces.back().map(|it| it.piece.number()));
    }

    /// Marks the end of the stream.
    pub(super) fn end(&mut self) {
        self.ended = true;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// Whether a decoder can start with one of the pieces.
    pub(super) fn has_start(&self) -> bool {
        self.pieces.iter().any(|kept| kept.piece.random_access())
    }

    /// The piece with this number, if it is kept.
    pub(super) fn get(&self, number: u64) -> Option<&Arc<T>> {
        let mut pieces = self.pieces.iter().map(|kept| &kept.piece);
        pieces.find(|piece| piece.number() == number)
    }

    /// The first piece for a newcomer that plays this far behind the newest: of those with which a decoder can start, the
    /// last one that is old enough, or else the first.
    fn start(&self, behind: Duration) -> Found<T> {
        let starts = || self.pieces.iter().filter(|kept| kept.piece.random_access());
        let old = starts().rfind(|kept| kept.came.elapsed() >= behind);
        self.found(old.or_else(|| starts().next()))
    }

    /// The piece after number `last`. If the reader is so late that this is no longer kept, the oldest one with which a
    /// decoder can start.
    fn after(&self, last: u64) -> Found<T> {
        let late = self.dropped.is_some_and(|dropped| dropped > last);
        let next = self
            .pieces
            .partition_point(|kept| kept.piece.number() <= last);
        let mut rest = self.pieces.range(next..);
        self.found(match late {
            true => rest.find(|kept| kept.piece.random_access()),
            false => rest.next(),
        })
    }

    fn found(&self, kept: Option<&Kept<T>>) -> Found<T> {
        match kept {
            Some(kept) => Found::Piece(kept.piece.clone(), kept.came),
            None if self.ended => Found::End,
            None => Found::Wait,
        }
    }
}

/// A reader of one stream, from a point where a decoder can start.
#[derive(Debug)]
pub struct Player<T = Segment> {
    window: watch::Receiver<Window<T>>,
    /// How far behind the newest piece it begins.
    behind: Duration,
    last: Option<u64>,
    is_anew: bool,
    /// Counts the reader as a viewer, if it is one.
    _viewer: Option<Viewer>,
}

/// A piece as a player gets it.
#[derive(Clone, Debug, PartialEq)]
pub struct Played<T = Segment> {
    pub piece: Arc<T>,
    /// Whether something is missing between the piece before and this one.
    pub gap: bool,
    /// When it came.
    pub came: Instant,
}

impl<T: Piece> Player<T> {
    pub(super) fn new(channel: &Channel<T>, behind: Duration, viewer: Option<Viewer>) -> Self {
        Player {
            window: channel.subscribe(),
            behind,
            last: None,
            is_anew: false,
            _viewer: viewer,
        }
    }

    /// A reader that has had everything up to this piece.
    pub(super) fn after(channel: &Channel<T>, last: u64) -> Self {
        Player {
            last: Some(last),
            ..Player::new(channel, Duration::ZERO, None)
        }
    }

    /// Goes on where another reader is, and still counts as the same viewer.
    pub fn continue_as(&mut self, other: Self) {
        (self.window, self.last) = (other.window, other.last);
    }

    /// The same new reader, if it may get no piece that is older than this. It begins later if it has to, and with the next piece
    /// that comes if a decoder can start with none of these.
    pub fn within(self, age: Duration) -> Self {
        let window = self.window.borrow();
        let is_too_old =
            |behind| matches!(window.start(behind), Found::Piece(_, came) if came.elapsed() > age);
        let (behind, last) = match [self.behind, Duration::ZERO].map(is_too_old) {
            [false, _] => (self.behind, None),
            [true, false] => (Duration::ZERO, None),
            [true, true] => (
                self.behind,
                window.pieces.back().map(|it| it.piece.number()),
            ),
        };
        drop(window);
        Player {
            behind,
            last,
            ..self
        }
    }

    /// Whether what it got before its last piece is withdrawn, or of another show. Whatever still holds a part of that has to drop it.
    pub(super) fn is_anew(&self) -> bool {
        self.is_anew
    }

    /// Like [`Player::next`], but after a gap it goes on where a decoder can start.
    pub(super) async fn next_decodable(&mut self) -> Option<Played<T>> {
        let mut played = self.next().await?;
        while played.gap && !played.piece.random_access() {
            let was_anew = self.is_anew;
            played = self.next().await?;
            (played.gap, self.is_anew) = (true, self.is_anew || was_anew);
        }
        Some(played)
    }

    /// The next piece, once it is there; `None` when the stream has ended.
    pub async fn next(&mut self) -> Option<Played<T>> {
        loop {
            let (found, past) = {
                let window = self.window.borrow_and_update();
                let found = match self.last {
                    None => window.start(self.behind),
                    Some(last) => window.after(last),
                };
                (found, window.past)
            };
            match found {
                Found::Piece(piece, came) => {
                    let last = self.last.replace(piece.number());
                    let gap = last
                        .is_some_and(|last| piece.discontinuity() || piece.number() != last + 1);
                    self.is_anew = last.is_some() && last <= past && past < self.last;
                    return Some(Played { piece, gap, came });
                }
                Found::End => return None,
                Found::Wait => self.window.changed().await.ok()?,
            }
        }
    }
}

impl Player {
    /// Like [`Player::next`], but only segments that were missed are a gap, and not the numbers that a restarted source has passed over.
    pub async fn next_exact(&mut self) -> Option<Played> {
        let last = self.last;
        let mut played = self.next().await?;
        played.gap &= played.piece.discontinuity || self.window.borrow().dropped > last;
        Some(played)
    }
}

/// The bytes of a stream from a point where a decoder can start.
pub fn bytes(player: Player) -> impl Stream<Item = Result<Bytes, Infallible>> {
    let segments = stream::unfold(player, |mut player| async {
        let pieces = pieces(&player.next_decodable().await?);
        Some((stream::iter(pieces).map(Ok), player))
    });
    segments.flatten()
}

/// The bytes of a segment; after a gap in a transport stream, packets before it that announce the gap.
pub(super) fn pieces(played: &Played) -> Vec<Bytes> {
    let mut pieces = Vec::with_capacity(played.piece.payload.len() + 1);
    if played.gap {
        pieces.push(announcement(&played.piece));
    }
    pieces.extend(played.piece.payload.iter().cloned());
    pieces.retain(|piece| !piece.is_empty());
    pieces
}

/// For each PID of the segment, a packet that announces a gap; nothing if the segment is not MPEG-TS.
fn announcement(segment: &Segment) -> Bytes {
    let mut first = BTreeMap::new();
    let bytes = segment.payload.concat();
    let (packets, rest) = bytes.as_chunks::<PACKET_BYTES>();
    if !rest.is_empty() {
        return Bytes::new();
    }
    for bytes in packets {
        let Some(packet) = Packet::new(*bytes) else {
            return Bytes::new();
        };
        // The counter that goes before the first packet that counts.
        first
            .entry(packet.pid())
            .or_insert_with(|| packet.continuity().wrapping_add((!packet.counts()).into()) & 0x0f);
    }
    first.remove(&NULL_PID);
    let mut announced = BytesMut::with_capacity(first.len() * PACKET_BYTES);
    for (pid, continuity) in first {
        announced.extend_from_slice(Packet::discontinuity(pid, continuity).bytes());
    }
    announced.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingest::CLIP;
    use hamlet_media::ts::fixtures;
    use proptest::prelude::*;

    fn segment(number: u64, payload: Vec<Bytes>, discontinuity: bool) -> Arc<Segment> {
        Arc::new(Segment {
            stream: 0,
            number,
            payload,
            random_access: number.is_multiple_of(4),
            discontinuity,
            cut_unix_ms: 0,
        })
    }

    fn push(channel: &Channel<Segment>, number: u64, discontinuity: bool) {
        let segment = segment(number, vec![Bytes::from_static(b"content")], discontinuity);
        channel.send_modify(|window| window.push(segment, Instant::now()));
    }

    #[tokio::test]
    async fn a_player_waits_reads_and_ends() {
        let channel = Channel::default();
        push(&channel, 3, false);
        let mut player = Player::new(&channel, Duration::ZERO, None);
        let reading = tokio::spawn(async move {
            let mut read = Vec::new();
            while let Some(played) = player.next().await {
                read.push((played.piece.number, played.gap));
            }
            read
        });
        tokio::task::yield_now().await;
        for (number, discontinuity) in [(4, true), (5, false), (7, true)] {
            push(&channel, number, discontinuity);
            tokio::task::yield_now().await;
        }
        channel.send_modify(Window::end);
        // A hole before its first segment is no gap for a player.
        assert_eq!(reading.await.unwrap(), [(4, false), (5, false), (7, true)]);
    }

    #[tokio::test]
    async fn a_reader_learns_that_its_last_piece_is_past_and_no_withdrawn_one_comes_late() {
        let channel = Channel::<Segment>::default();
        let mut player = Player::new(&channel, Duration::ZERO, None);
        let mut read = async || (player.next().await.unwrap().piece.number, player.is_anew());
        (4..6).for_each(|it| push(&channel, it, false));
        assert_eq!(read().await, (4, false));
        channel.send_modify(Window::end_show);
        (6..8).for_each(|it| push(&channel, it, false));
        assert_eq!(
            [read().await, read().await, read().await],
            [(5, false), (6, true), (7, false)]
        );
        let until = Instant::now();
        channel.send_modify(|it| it.withdraw(until));
        for (number, came) in [(8, until), (9, until + Duration::from_secs(1))] {
            channel.send_modify(|it| it.push(segment(number, Vec::new(), false), came));
        }
        assert_eq!(read().await, (9, true));
    }

    #[tokio::test]
    async fn a_newcomer_begins_no_earlier_than_it_may() {
        for (age_s, first) in [(60, 4), (3, 8), (1, 10)] {
            let (channel, now) = (Channel::default(), Instant::now());
            for number in 4..10 {
                let came = now - Duration::from_secs(10 - number);
                channel.send_modify(|window| window.push(segment(number, Vec::new(), false), came));
            }
            let player = Player::new(&channel, Duration::from_secs(4), None);
            let mut player = player.within(Duration::from_secs(age_s));
            push(&channel, 10, false);
            assert_eq!(player.next().await.unwrap().piece.number, first);
        }
    }

    #[tokio::test]
    async fn after_a_gap_a_decoder_gets_nothing_before_the_next_keyframe() {
        let channel = Channel::default();
        for number in [4, 6, 7, 8, 9] {
            push(&channel, number, false);
        }
        channel.send_modify(Window::end);
        let (mut player, mut read) = (Player::after(&channel, 3), Vec::new());
        while let Some(played) = player.next_decodable().await {
            read.push((played.piece.number, played.gap));
        }
        assert_eq!(read, [(4, false), (8, true), (9, false)]);
    }

    #[tokio::test]
    async fn a_player_that_does_not_read_holds_nobody_up_and_skips() {
        let channel = Channel::default();
        (0..8).for_each(|number| push(&channel, number, false));
        let mut slow = Player::new(&channel, Duration::ZERO, None);
        assert_eq!(slow.next().await.unwrap().piece.number, 4);
        (8..1000).for_each(|number| push(&channel, number, false));
        let next = slow.next().await.unwrap();
        assert!(next.gap && next.piece.random_access);
        assert!(next.piece.number > 900);
    }

    fn keep(window: &mut Window<Segment>, number: u64, bytes: usize) {
        let payload = vec![Bytes::from(vec![0; bytes])];
        window.push(segment(number, payload, false), Instant::now());
    }

    fn number(found: Found<Segment>) -> Option<u64> {
        match found {
            Found::Piece(piece, _) => Some(piece.number),
            Found::Wait | Found::End => None,
        }
    }

    #[test]
    fn newcomers_begin_where_a_decoder_can_start() {
        let mut window = Window::default();
        assert!(matches!(window.start(Duration::ZERO), Found::Wait));
        (0..7).for_each(|number| keep(&mut window, number, 1));
        assert_eq!(number(window.start(Duration::ZERO)), Some(4));
        assert_eq!(number(window.start(Duration::from_secs(60))), Some(0));
        assert_eq!(number(window.after(4)), Some(5));
        assert!(matches!(window.after(6), Found::Wait));
        window.end();
        assert!(matches!(window.after(6), Found::End));
    }

    #[test]
    fn a_late_reader_goes_on_where_a_decoder_can_start() {
        let mut window = Window::default();
        (0..200).for_each(|number| keep(&mut window, number, 1));
        assert_eq!(number(window.after(50)), Some(136));
        assert_eq!(number(window.after(135)), Some(136));
        assert_eq!(number(window.after(137)), Some(138));
    }

    #[test]
    fn numbers_that_the_stream_left_out_make_nobody_late() {
        let mut window = Window::default();
        keep(&mut window, 3, 1);
        keep(&mut window, 257, 1);
        assert_eq!(number(window.after(3)), Some(257));
    }

    proptest! {
        #[test]
        fn memory_is_bounded_and_order_kept(sizes in prop::collection::vec(1usize..4_000_000, 1..100)) {
            let mut window = Window::default();
            for (number, bytes) in sizes.iter().enumerate() {
                keep(&mut window, number as u64 * 3 % 50, *bytes);
                let kept: usize = window.pieces.iter().map(|kept| kept.piece.len()).sum();
                prop_assert!(kept == window.bytes && (kept <= BYTES || window.pieces.len() == 1));
                prop_assert!(window.pieces.len() <= PIECES);
                prop_assert!(window.pieces.iter().is_sorted_by(|a, b| a.piece.number < b.piece.number));
            }
        }
    }

    fn played(payload: Vec<Bytes>, gap: bool) -> Played {
        Played {
            piece: segment(9, payload, gap),
            gap,
            came: Instant::now(),
        }
    }

    #[test]
    fn a_gap_in_a_transport_stream_is_announced_on_every_pid() {
        // Pieces need not end where packets do.
        let content = CLIP[..188 * 200]
            .chunks(1000)
            .map(Bytes::copy_from_slice)
            .collect();
        let bytes = pieces(&played(content, true)).concat();
        assert_eq!(bytes[bytes.len() - 188 * 200..], CLIP[..188 * 200]);
        let announced: Vec<Packet> = bytes[..bytes.len() - 188 * 200]
            .chunks(PACKET_BYTES)
            .map(|packet| Packet::new(packet.try_into().unwrap()).unwrap())
            .collect();
        let pids: Vec<u16> = announced.iter().map(Packet::pid).collect();
        assert_eq!(
            pids,
            [
                0,
                0x11,
                fixtures::VIDEO_PID,
                fixtures::AUDIO_PID,
                fixtures::PMT_PID
            ]
        );
        assert!(announced.iter().all(Packet::is_discontinuity));
    }

    #[test]
    fn other_content_and_streams_without_gap_pass_unchanged() {
        let text = || vec![Bytes::from_static(b"any bytes")];
        assert_eq!(pieces(&played(text(), true)), text());
        let packet = || vec![Bytes::copy_from_slice(&CLIP[..188])];
        assert_eq!(pieces(&played(packet(), false)), packet());
    }
}
