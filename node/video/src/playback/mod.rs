//! From the network to players: what was received last, and readers that never hold anybody up.
//!
//! | module | for whom |
//! | --- | --- |
//! | `player` | the newest segments, and ordinary players: the transport stream as it was published |
//! | `arrivals`, `expiry` | all of them: which segments are withdrawn, and when those of a finished show are |
//! | `adaptive` | a source's own tabs, browsers and playlists: the video at a lower rate, while that is needed |
//! | [`browser`] | browsers: the same video and sound as fragmented MP4 |
//! | `proven` | tabs that verify and relay: signed headers, and shards with their Merkle paths |
//! | `qualities` | these and playlists: the qualities of a stream |
//! | [`hls`], [`playlist`], `master_playlist` | phones and television sets: a playlist of transport streams |

pub mod adaptive;
mod arrivals;
pub mod browser;
mod expiry;
pub mod hls;
pub mod master_playlist;
mod meter;
mod player;
pub mod playlist;
mod proven;
mod qualities;
mod wanted;

pub use player::{Played, Player, bytes};
pub use {proven::Proven, qualities::Offered};

use crate::{
    quality::Quality,
    show::{Marks, Phase, Succession},
};
use adaptive::Adaptive;
use arrivals::Arrivals;
use browser::Browser;
use expiry::Expiry;
use hamlet_media::{format::Format, ts::trailer::About};
use hamlet_overlay::{base::digest::SegmentNumber, io::Segment, network::view::StreamNumber};
use hamlet_peer::driver::{PeerHandle, Stopped};
use hamlet_tabs::stream::Rendition;
use hls::Hls;
use meter::{Meter, Reading};
use player::{Channel, Window};
use qualities::Qualities;
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, PoisonError},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};
use tokio::{
    sync::{
        Mutex,
        broadcast::{self, error::RecvError},
    },
    time::{MissedTickBehavior, interval, sleep_until},
};
use tracing::debug;
use wanted::Wanted;

/// How long a stream that nobody plays any more is received.
pub const UNWATCHED: Duration = Duration::from_secs(30);

/// The streams that are being received on this peer.
#[derive(Debug)]
pub struct Playback {
    handle: PeerHandle,
    unwatched: Duration,
    streams: Arc<Streams>,
    /// They outlast the reception of a stream, since other peers may send its last segments again.
    arrivals: std::sync::Mutex<BTreeMap<StreamNumber, Arrivals>>,
}

type Streams = Mutex<BTreeMap<StreamNumber, Arc<Stream>>>;

/// A stream that is being received, in all shapes that somebody has asked for.
#[derive(Debug)]
struct Stream {
    segments: Channel<Segment>,
    heard: std::sync::Mutex<Heard>,
    arrivals: Arrivals,
    wanted: Wanted,
    meter: std::sync::Mutex<Meter>,
    adaptive: OnceLock<Arc<Adaptive>>,
    browser: OnceLock<Arc<Browser>>,
    /// By rendition.
    hls: [OnceLock<Arc<Hls>>; 2],
    show: std::sync::Mutex<Show>,
}

/// A stream for its recorder, who counts as no viewer.
pub struct Recording {
    pub player: Player,
    pub live: Live,
}

/// What players get of a stream.
#[derive(Clone)]
pub struct Live(Arc<Stream>);

impl Live {
    /// Serves no segment any more that came up to this time, in any shape.
    pub fn withdraw(&self, until: Instant) {
        let Live(stream) = self;
        stream.arrivals.withdraw(until);
        stream.segments.send_modify(|it| it.withdraw(until));
        for rendition in stream.adaptive.get().iter().flat_map(|it| &it.segments) {
            rendition.send_modify(|it| it.withdraw(until));
        }
        stream.browser.get().inspect(|it| it.withdraw(until));
        for hls in stream.hls.iter().filter_map(OnceLock::get) {
            hls.withdraw(until);
        }
        for proven in stream.show().proven.values() {
            proven.send_modify(|it| it.withdraw(until));
        }
    }

    fn withdraw_expired(&self) {
        let expired = self.0.show().expiry.take(Instant::now());
        if let Some(until) = expired {
            self.withdraw(until);
        }
    }

    /// Withdraws all segments, unless the show is live.
    pub fn withdraw_if_stopped(&self) {
        let last = self.0.heard().last;
        if last.is_some_and(|it| Phase::after(it.elapsed()) != Phase::Live) {
            self.withdraw(Instant::now());
        }
    }
}

/// What the trailers of a stream say, and the shapes that end when its qualities change.
#[derive(Debug, Default)]
struct Show {
    about: Option<About>,
    succession: Succession,
    expiry: Expiry,
    qualities: Qualities,
    format: Format,
    proven: BTreeMap<Option<Quality>, Channel<Proven>>,
}

impl Show {
    /// Takes the next segment. Returns whether another show begins with it; only a channel has shows.
    fn note(&mut self, segment: &Segment, came: Instant) -> bool {
        let payload = segment.payload.concat();
        self.about = About::of(&payload);
        let marks = Marks::of(&payload, segment.random_access);
        let begins = self.succession.next(marks, segment.cut_unix_ms, came) && self.about.is_some();
        match self.about {
            Some(_) => self.expiry.note(came, begins),
            None => self.expiry = Expiry::default(),
        }
        if segment.random_access {
            self.format = Format::of(&payload);
        }
        let qualities = &mut self.qualities;
        qualities.note(segment.cut_unix_ms, &payload);
        self.proven.retain(|it, _| {
            let quality = it.filter(|_| Rendition::of(*it).is_none());
            qualities.choose(quality) == quality
        });
        begins
    }
}

impl Stream {
    /// The segments for browsers and playlists.
    fn for_viewers(&self) -> &Channel<Segment> {
        self.adaptive
            .get()
            .map_or(&self.segments, |it| &it.segments[Rendition::Top as usize])
    }

    /// The segments for tabs, in a quality or rendition.
    fn proven(&self, quality: Option<Quality>, handle: &PeerHandle) -> Channel<Proven> {
        let begin = || match self.adaptive.get().zip(Rendition::of(quality)) {
            Some((adaptive, it)) => proven::begin_adaptive(adaptive.clone(), it, handle),
            None => proven::begin(&self.segments, handle.clone(), quality),
        };
        self.show()
            .proven
            .entry(quality)
            .or_insert_with(begin)
            .clone()
    }

    fn show(&self) -> std::sync::MutexGuard<'_, Show> {
        self.show.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn meter(&self) -> std::sync::MutexGuard<'_, Meter> {
        self.meter.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn heard(&self) -> std::sync::MutexGuard<'_, Heard> {
        // Nothing that holds the lock can leave it half changed.
        self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Playback {
    /// The playback of the peer with this handle, which receives nothing yet. It stops receiving a stream that nobody has
    /// played for as long as `unwatched` ([`UNWATCHED`] for people).
    pub fn new(handle: PeerHandle, unwatched: Duration) -> Playback {
        Playback {
            handle,
            unwatched,
            streams: Arc::default(),
            arrivals: Default::default(),
        }
    }

    /// A player of this stream, which is received from now on.
    pub async fn play(&self, stream: StreamNumber) -> Result<Player, Stopped> {
        let stream = self.stream(stream).await?;
        let viewer = Some(stream.wanted.viewers.enter());
        Ok(Player::new(&stream.segments, Duration::ZERO, viewer))
    }

    /// This stream for browsers.
    pub async fn browser(&self, stream: StreamNumber) -> Result<Arc<Browser>, Stopped> {
        let stream = self.stream(stream).await?;
        let begin = || Browser::begin(stream.for_viewers(), &stream.wanted.viewers);
        Ok(stream.browser.get_or_init(begin).clone())
    }

    /// A player for a tab that verifies this stream and plays this far `behind` the newest segment, and the quality that it gets.
    pub async fn proven(
        &self,
        stream: StreamNumber,
        wanted: Option<Quality>,
        behind: Duration,
    ) -> Result<(Player<Proven>, Option<Quality>), Stopped> {
        let stream = self.stream(stream).await?;
        let rendition = stream.adaptive.get().map(|_| Rendition::Top.quality());
        let quality = stream.show().qualities.choose(wanted).or(rendition);
        let viewer = Some(stream.wanted.viewers.enter());
        let proven = stream.proven(quality, &self.handle);
        Ok((Player::new(&proven, behind, viewer), quality))
    }

    /// A reader of a quality or rendition after this segment, if the stream has that. It counts as no viewer.
    pub async fn quality(
        &self,
        stream: StreamNumber,
        quality: Quality,
        after: SegmentNumber,
    ) -> Option<Player<Proven>> {
        let (stream, quality) = (self.stream(stream).await.ok()?, Some(quality));
        let is_there = match Rendition::of(quality) {
            Some(_) => stream.adaptive.get().is_some(),
            None => stream.show().qualities.choose(quality) == quality,
        };
        is_there.then(|| Player::after(&stream.proven(quality, &self.handle), after))
    }

    /// Receives the peer's own stream for good, and lets its rate for viewers be lowered.
    pub async fn adapt(
        &self,
        stream: StreamNumber,
        settings: adaptive::Settings,
    ) -> Result<Arc<Adaptive>, Stopped> {
        let stream = self.stream(stream).await?;
        stream.wanted.always();
        let begin = || Adaptive::begin(&stream.segments, settings);
        Ok(stream.adaptive.get_or_init(begin).clone())
    }

    /// A stream for its recorder. It is received for good.
    pub async fn record(&self, stream: StreamNumber) -> Result<Recording, Stopped> {
        let stream = self.stream(stream).await?;
        stream.wanted.always();
        let player = Player::new(&stream.segments, Duration::MAX, None);
        Ok(Recording {
            player,
            live: Live(stream),
        })
    }

    /// What players get of a stream, if it is received.
    pub async fn live(&self, stream: StreamNumber) -> Option<Live> {
        self.streams.lock().await.get(&stream).cloned().map(Live)
    }

    /// The last segment of a stream that is served no more.
    pub fn withdrawn(&self, stream: StreamNumber) -> Option<SegmentNumber> {
        self.arrivals(stream).withdrawn()
    }

    /// Serves no segment up to this one any more, whether it has come yet or not.
    pub async fn withdraw_through(&self, stream: StreamNumber, number: SegmentNumber) {
        if let Some(until) = self.arrivals(stream).withdraw_through(number)
            && let Some(live) = self.live(stream).await
        {
            live.withdraw(until);
        }
    }

    fn arrivals(&self, stream: StreamNumber) -> Arrivals {
        let mut all = self.arrivals.lock().unwrap_or_else(PoisonError::into_inner);
        all.entry(stream).or_default().clone()
    }

    /// Receives this stream, and waits until it has had a keyframe.
    pub async fn begun(&self, stream: StreamNumber) -> Result<(), Stopped> {
        let stream = self.stream(stream).await?;
        let mut window = stream.segments.subscribe();
        window
            .wait_for(|_| stream.heard().playable)
            .await
            .map(drop)
            .map_err(|_| Stopped)
    }

    /// What the newest segment of a received stream says of its show, and its qualities.
    pub async fn show(&self, stream: StreamNumber) -> (Option<About>, Vec<Offered>) {
        let streams = self.streams.lock().await;
        let show = streams.get(&stream).map(|stream| stream.show());
        show.map_or_else(Default::default, |it| {
            (it.about.clone(), it.qualities.offered())
        })
    }

    /// The format of a received stream at its newest keyframe.
    pub async fn format(&self, stream: StreamNumber) -> Format {
        let streams = self.streams.lock().await;
        streams
            .get(&stream)
            .map_or_else(Format::default, |it| it.show().format.clone())
    }

    /// This stream as a playlist. A player with a number counts as a viewer.
    pub async fn hls_of(
        &self,
        number: StreamNumber,
        player: Option<u64>,
    ) -> Result<Arc<Hls>, Stopped> {
        self.visits(number, player).await?();
        self.hls(number).await
    }

    /// What counts a player with a number as a viewer of this stream, for a while after each call.
    pub async fn visits(
        &self,
        number: StreamNumber,
        player: Option<u64>,
    ) -> Result<impl Fn() + use<>, Stopped> {
        let viewers = self.stream(number).await?.wanted.viewers.clone();
        Ok(move || {
            if let Some(player) = player {
                viewers.visit(player, Instant::now());
            }
        })
    }

    /// This stream as a playlist.
    pub async fn hls(&self, stream: StreamNumber) -> Result<Arc<Hls>, Stopped> {
        let stream = self.stream(stream).await?;
        let begin = || Hls::begin(stream.for_viewers());
        Ok(stream.hls[Rendition::Top as usize]
            .get_or_init(begin)
            .clone())
    }

    /// The media segments of a stream's low rendition, if it has one.
    pub async fn low_hls(&self, stream: StreamNumber) -> Option<Arc<Hls>> {
        let (stream, low) = (self.stream(stream).await.ok()?, Rendition::Low as usize);
        let segments = &stream.adaptive.get()?.segments[low];
        Some(stream.hls[low].get_or_init(|| Hls::begin(segments)).clone())
    }

    /// Receives this stream from now on, even if nobody plays it.
    pub async fn receive(&self, stream: StreamNumber) -> Result<(), Stopped> {
        self.stream(stream).await?.wanted.always();
        Ok(())
    }

    /// The state of each stream that is received. Players of a playlist are counted only if they have a number.
    pub async fn heard(&self) -> BTreeMap<StreamNumber, Heard> {
        let streams = self.streams.lock().await;
        let heard = streams.iter().map(|(&number, stream)| {
            let players = stream.wanted.viewers.count(Instant::now());
            let heard = *stream.heard();
            (number, Heard { players, ..heard })
        });
        heard.collect()
    }

    /// How long and at what rate a stream is received, if it is.
    pub async fn reading(&self, stream: StreamNumber) -> Option<Reading> {
        Some(self.streams.lock().await.get(&stream)?.meter().read())
    }

    async fn stream(&self, number: StreamNumber) -> Result<Arc<Stream>, Stopped> {
        let mut streams = self.streams.lock().await;
        if let Some(stream) = streams.get(&number) {
            stream.wanted.again(Instant::now());
            return Ok(stream.clone());
        }
        let segments = self.handle.subscribe(number).await?;
        let stream = Arc::new(Stream {
            segments: Channel::default(),
            heard: Default::default(),
            arrivals: self.arrivals(number),
            wanted: Wanted::new(Instant::now()),
            meter: Meter::start().into(),
            adaptive: OnceLock::new(),
            browser: OnceLock::new(),
            hls: Default::default(),
            show: Default::default(),
        });
        streams.insert(number, stream.clone());
        let filling = fill(
            number,
            stream.clone(),
            segments,
            self.streams.clone(),
            self.unwatched,
        );
        hamlet_base::tasks::spawn_vital("playback", filling);
        Ok(stream)
    }
}

/// Keeps the segments of a stream until it ends or nobody wants it. The peer notices that nobody takes its segments, and
/// stops receiving them.
async fn fill(
    number: StreamNumber,
    stream: Arc<Stream>,
    mut segments: broadcast::Receiver<Arc<Segment>>,
    streams: Arc<Streams>,
    unwatched: Duration,
) {
    let mut looks = interval(unwatched / 4);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (live, mut has_lagged) = (Live(stream.clone()), false);
    loop {
        let due = stream.show().expiry.due();
        tokio::select! {
            () = sleep_until(due.unwrap_or_else(Instant::now).into()), if due.is_some() => live.withdraw_expired(),
            segment = segments.recv() => match segment {
                Ok(mut segment) => {
                    if std::mem::take(&mut has_lagged) {
                        Arc::make_mut(&mut segment).discontinuity = true;
                    }
                    let came = Instant::now();
                    if !stream.arrivals.admit(segment.number, came) {
                        continue;
                    }
                    if stream.show().note(&segment, came) {
                        stream.segments.send_modify(Window::end_show);
                        live.withdraw_expired();
                    }
                    stream.heard().note(&segment);
                    stream.meter().note(segment.cut_unix_ms, segment.random_access, &segment.payload);
                    stream.segments.send_modify(|window| window.push(segment, came));
                }
                Err(RecvError::Lagged(missed)) => {
                    debug!(number, missed, "playback lags");
                    has_lagged = true;
                }
                Err(RecvError::Closed) => break,
            },
            _ = looks.tick() => {
                // A request that comes now waits for the lock, and begins the stream anew.
                let mut streams = streams.lock().await;
                if stream.wanted.is_over(Instant::now(), unwatched) {
                    debug!(number, "nobody plays it any more");
                    streams.remove(&number);
                    break;
                }
            }
        }
    }
    stream.segments.send_modify(Window::end);
}

/// The state of a stream that is received.
#[derive(Clone, Copy, Debug, Default)]
pub struct Heard {
    /// Players that play it.
    pub players: usize,
    /// Whether a decoder could start with one of the segments.
    pub playable: bool,
    /// When the newest segment came.
    pub last: Option<Instant>,
    /// How long before that its source had cut it, by the clocks of both hosts; `None` if it came before it was cut by these
    /// clocks.
    pub delay: Option<Duration>,
}

impl Heard {
    /// Takes note of a segment that has just come.
    fn note(&mut self, segment: &Segment) {
        self.playable |= segment.random_access;
        self.last = Some(Instant::now());
        self.delay = since(segment.cut_unix_ms);
    }
}

/// The time since this moment, in milliseconds since 1970, by this host's clock; `None` if that is still to come.
fn since(unix_ms: u64) -> Option<Duration> {
    let then = UNIX_EPOCH.checked_add(Duration::from_millis(unix_ms))?;
    SystemTime::now().duration_since(then).ok()
}
