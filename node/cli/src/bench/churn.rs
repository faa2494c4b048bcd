//! Plays a video in a network of processes while some are killed and others join. A viewer at each peer's node compares the
//! stream with the published one, as a player would see it.

mod on_time;

use crate::{
    client::Client,
    demo::{free_addresses, parse_share},
};
use clap::Args;
use futures::{StreamExt, TryStreamExt};
use hamlet_base::error::{Failure, Kind};
use hamlet_channel::routes::segments::{Decoder, Head, Part};
use hamlet_overlay::base::duration;
use hamlet_peer::{
    config::uri::StreamUri,
    storage::data::{Contact, Folder, SecretKey},
};
use hamlet_runtime::routes::cluster;
use hamlet_transport::TransportKind;
use hamlet_video::ingest::{Format, Input, source};
use on_time::{Arrivals, Cuts, OnTime};
use serde::Serialize;
use std::{
    collections::BTreeMap,
    env, fmt,
    fs::File,
    net::{TcpListener, UdpSocket},
    path::PathBuf,
    pin::pin,
    process::Stdio,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};
use tokio::{
    process::{Child, Command},
    task::JoinSet,
    time::{sleep, sleep_until},
};
use tracing::{info, warn};

/// How long the network may take to come up.
const TIMEOUT: Duration = Duration::from_secs(120);
/// How long after its start a newcomer gets every segment.
const SETTLING: Duration = Duration::from_secs(10);
/// How long the last newcomer may take to get a place.
const PLACING: Duration = Duration::from_secs(90);
/// The longest pause that does not count as a stall.
const STALL: Duration = Duration::from_secs(1);
/// How many addresses a newcomer knows.
const CONTACTS: usize = 3;
/// The first port that is tried. The system itself hands out higher ones.
const FIRST_PORT: u16 = 12_000;

/// The options.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// How many processes run a peer
    #[arg(long, default_value_t = 40, value_name = "N", value_parser = clap::value_parser!(u16).range(8..=500))]
    pub peers: u16,
    /// How many of them are killed, one after the other, and replaced
    #[arg(long, default_value_t = 15, value_name = "N")]
    pub kill: u16,
    /// How many of those who replace them join at the same moment
    #[arg(long, default_value_t = 5, value_name = "N")]
    pub together: u16,
    /// Over how long, in seconds
    #[arg(long, default_value_t = 120, value_name = "SECONDS", value_parser = duration::seconds::<u64>(5..=86_400))]
    pub seconds: u64,
    /// How long an epoch of a cluster lasts at least, in milliseconds: newcomers walk a step with each
    #[arg(long, default_value_t = 4_000, value_name = "MS", value_parser = duration::milliseconds::<u32>(1_000..=60_000))]
    pub epoch_ms: u32,
    /// Use the parameters of `hamlet network init`: all viewers join by the source's address
    #[arg(long, conflicts_with = "epoch_ms")]
    pub init: bool,
    /// Let this share of the peers neither relay nor vote, for example 0.3; they are replaced by their like, and are not measured
    #[arg(long, default_value_t = 0.0, value_name = "SHARE", value_parser = parse_share)]
    pub mute: f64,
    /// Succeed if this share of the segments is on time and every byte is as published, whatever the other figures are
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub on_time: Option<f64>,
}

impl Options {
    /// Whether the peer that is started in this place at first is mute. Those that are lie evenly between the others.
    fn is_mute(&self, place: u16) -> bool {
        let viewers = usize::from(self.peers - 1);
        let mute = ((self.mute * f64::from(self.peers)).round() as usize).min(viewers - 1);
        let before = |place: u16| usize::from(place) * mute / viewers;
        place > 0 && before(place) > before(place - 1)
    }
}

/// The results. *Survivors* are all honest peers that run at the end but the source; segments count from ten seconds after a peer's start.
#[derive(Clone, Debug, Serialize)]
pub struct Figures {
    /// Processes that ran at a time.
    pub peers: u16,
    /// How many of them were mute.
    pub mute: usize,
    /// Peers that were killed, and as many joined.
    pub killed: usize,
    /// How long the video played, in seconds.
    pub seconds: f64,
    /// Honest peers that run at the end, without the source.
    pub survivors: usize,
    /// How many of them have a place in a cluster.
    pub placed: usize,
    /// Whether every byte that any of them played was as published.
    pub identical: bool,
    /// Segments that they played.
    pub segments: u64,
    /// Segments that they missed.
    pub missing: u64,
    /// The longest time that any of them was without video, in milliseconds.
    pub longest_stall_ms: u64,
    /// How many of them were without one for more than a second.
    pub stalled: usize,
    /// From starting a peer that joined until its first segment, the longest, in milliseconds.
    pub first_segment_ms: Option<u64>,
    /// The segments that were delivered in order within 1.5 s of their cut, at all honest viewers, killed ones included.
    #[serde(flatten)]
    pub on_time: OnTime,
    /// The number of the source's term at the end.
    pub terms: u64,
}

impl Figures {
    /// Whether the video played on everywhere.
    pub fn passed(&self, options: &Options) -> bool {
        if let Some(least) = options.on_time {
            return self.identical && self.on_time.on_time_ratio >= least;
        }
        let whole = self.identical && self.missing == 0 && self.stalled == 0;
        whole && self.segments > 0 && self.placed == self.survivors
    }
}

/// A process that runs a peer, and somebody who watches there. Both end when it is dropped.
struct NodeProcess {
    folder: Folder,
    address: String,
    joined: bool,
    mute: bool,
    child: Child,
    view: Arc<Mutex<View>>,
    _viewer: JoinSet<Result<(), Failure>>,
}

/// All of them.
struct Crowd {
    program: PathBuf,
    root: tempfile::TempDir,
    uri: StreamUri,
    original: Original,
    nodes: Vec<NodeProcess>,
    /// What honest peers had seen when they were killed, and when that was in milliseconds since 1970.
    killed: Vec<(View, u64)>,
    started: usize,
}

/// Measures.
pub async fn measure(options: &Options) -> Result<Figures, Failure> {
    let mut crowd = Crowd::found(options).await?;
    crowd.wait_for_links().await?;
    info!(peers = options.peers, "all are linked; the video begins");
    let source = Client::of(&crowd.nodes[0].folder).await?;
    let clip = crowd.original.keep(source::clip());
    let mut publishing = JoinSet::new();
    publishing.spawn(async move { source.publish(clip, Format::Ts, None).await.map(drop) });
    let begin = Instant::now();
    for node in &crowd.nodes {
        *lock(&node.view) = View::new(SETTLING);
    }
    sleep(SETTLING).await;
    crowd.come_and_go(options).await?;
    let on_time = crowd.on_time();
    let placed = crowd.wait_for_places().await;
    let terms = Client::of(&crowd.nodes[0].folder)
        .await?
        .cluster()
        .await?
        .term;
    if let Some(ended) = publishing.try_join_next() {
        let why = ended.map_err(|error| Failure::new(Kind::Failed, error))?;
        return Err(why
            .err()
            .unwrap_or_else(|| Failure::new(Kind::Failed, "the source ended")));
    }
    Ok(crowd.figures(options, begin, placed, on_time, terms))
}

impl Crowd {
    async fn found(options: &Options) -> Result<Crowd, Failure> {
        let root = tempfile::Builder::new().prefix("hamlet-churn-").tempdir();
        let root = root.map_err(failed)?;
        let program = env::current_exe().map_err(failed)?;
        let town = root.path().join("town");
        let port = free_ports(options.peers)?;
        let g_max = options.peers.div_ceil(4).clamp(4, 24);
        let own_parameters = [
            format!("--peers={}", options.peers),
            format!("--cluster-max={g_max}"),
            format!("--cluster-min={}", g_max / 2),
            // Slots are left for those who come.
            format!("--shards={}", g_max * 2),
            format!("--data-shards={}", g_max * 4 / 5),
            format!("--epoch-ms={}", options.epoch_ms),
            // Slow is not dead: at least twice an epoch.
            format!(
                "--silence-seconds={}",
                options.epoch_ms.saturating_mul(2).div_ceil(1000).max(6)
            ),
        ];
        let (how, words) = match options.init {
            true => ("init", &[][..]),
            false => ("new", &own_parameters[..]),
        };
        let made = Command::new(&program)
            .args(["network", how, "--admit=open", &format!("--port={port}")])
            .arg(&town)
            .args(words)
            .output();
        let made = made.await.map_err(failed)?;
        if !made.status.success() {
            return Err(failed(String::from_utf8_lossy(&made.stderr)));
        }
        let network = Folder::at(&town).network()?;
        let uri = StreamUri::of(&network, 0).ok_or_else(|| failed("there is no stream"))?;
        let mut crowd = Crowd {
            program,
            root,
            uri,
            original: Original::default(),
            nodes: Vec::new(),
            killed: Vec::new(),
            started: 0,
        };
        let digits = (options.peers - 1).max(1).ilog10() as usize + 1;
        for number in 0..options.peers {
            let (folder, contacts) = match (options.init, number) {
                (true, 0) => (town.clone(), Vec::new()),
                (true, _) => (
                    crowd.root.path().join(format!("viewer-{number}")),
                    crowd.contacts(options),
                ),
                (false, _) => (town.join(format!("peer-{number:0digits$}")), Vec::new()),
            };
            let address = format!("/ip4/127.0.0.1/udp/{}/quic-v1", port + number);
            crowd.start_node(
                Folder::at(folder),
                address,
                &contacts,
                options.is_mute(number),
            )?;
        }
        Ok(crowd)
    }

    /// Starts a peer, which joins if there are contacts.
    fn start_node(
        &mut self,
        folder: Folder,
        address: String,
        contacts: &[String],
        mute: bool,
    ) -> Result<(), Failure> {
        let log = self.root.path().join(format!("{}.log", self.started));
        let log = File::create(log).map_err(failed)?;
        let mut command = Command::new(&self.program);
        command
            .args([
                "node",
                "--http=127.0.0.1:0",
                "--no-upnp",
                "--log=warn",
                "--play",
            ])
            .arg(self.uri.to_string())
            .arg("--folder")
            .arg(folder.path())
            .args(mute.then_some("--mute"));
        for contact in contacts {
            command.args(["--join", contact]);
        }
        if !contacts.is_empty() {
            command.args(["--listen", &address]);
        }
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .kill_on_drop(true);
        let view = Arc::new(Mutex::new(View::new(SETTLING)));
        let mut viewer = JoinSet::new();
        // The viewer at the source sees when each segment is cut.
        if !mute {
            let original = self.original.clone();
            viewer.spawn(watch(folder.clone(), self.uri, original, view.clone()));
        }
        self.started += 1;
        self.nodes.push(NodeProcess {
            folder,
            address,
            joined: !contacts.is_empty(),
            mute,
            child: command.spawn().map_err(failed)?,
            view,
            _viewer: viewer,
        });
        Ok(())
    }

    async fn wait_for_links(&self) -> Result<(), Failure> {
        let begun = Instant::now();
        for node in &self.nodes {
            while !is_linked(&node.folder).await {
                if begun.elapsed() > TIMEOUT {
                    return Err(failed("its peers do not find each other"));
                }
                sleep(Duration::from_millis(200)).await;
            }
        }
        Ok(())
    }

    /// Peers are killed one after the other, and replaced; some of those who replace them join together.
    async fn come_and_go(&mut self, options: &Options) -> Result<(), Failure> {
        let begin = tokio::time::Instant::now();
        let every = Duration::from_secs(options.seconds) / u32::from(options.kill.max(1));
        let together = options.kill.saturating_sub(options.together) / 2;
        let together = together..together + options.together;
        // For each peer that is still to be replaced, whether it was mute.
        let mut owed = Vec::new();
        for number in 0..options.kill {
            sleep_until(begin + every * u32::from(number)).await;
            // Each one in its turn, the oldest first, but never the source.
            let place = 1 + usize::from(number) * 7 % (self.nodes.len() - 1);
            let mut gone = self.nodes.remove(place);
            // It ends at once, without a word.
            let at = unix_ms();
            gone.child.kill().await.map_err(failed)?;
            if !gone.mute {
                self.killed.push((lock(&gone.view).clone(), at));
            }
            owed.push(gone.mute);
            if together.contains(&number) && number + 1 < together.end {
                continue;
            }
            info!(
                killed = number + 1,
                joining = owed.len(),
                "peers are replaced"
            );
            for mute in std::mem::take(&mut owed) {
                self.join(options, mute)?;
            }
        }
        sleep_until(begin + Duration::from_secs(options.seconds)).await;
        Ok(())
    }

    /// The addresses that the next newcomer knows: the source's, or those of some peers that are there.
    fn contacts(&self, options: &Options) -> Vec<String> {
        let (step, count) = match options.init {
            true => (0, 1),
            false => (self.started * 5 % self.nodes.len(), CONTACTS),
        };
        let around = self.nodes[step..].iter().chain(&self.nodes[..step]);
        let known = around.filter_map(|node| {
            let contact = Contact {
                network: Some(self.uri.network),
                peer: SecretKey::read(&node.folder.key()).ok()?.id(),
                address: node.address.clone(),
            };
            Some(contact.to_string())
        });
        known.take(count).collect()
    }

    /// Somebody joins who knows nothing of the network but its contacts.
    fn join(&mut self, options: &Options, mute: bool) -> Result<(), Failure> {
        let address = free_addresses(1, TransportKind::Quic)?.remove(0);
        let folder = self.root.path().join(format!("newcomer-{}", self.started));
        self.start_node(Folder::at(folder), address, &self.contacts(options), mute)
    }

    /// The honest peers that run, without the source.
    fn viewers(&self) -> impl Iterator<Item = &NodeProcess> {
        self.nodes[1..].iter().filter(|node| !node.mute)
    }

    /// The segments that were on time until now.
    fn on_time(&self) -> OnTime {
        let now = unix_ms();
        let running = self.viewers().map(|node| (lock(&node.view).clone(), now));
        let views: Vec<(View, u64)> = self.killed.iter().cloned().chain(running).collect();
        let (mut all, cuts) = (OnTime::default(), lock(&self.original.0).cuts.clone());
        for (view, until) in views {
            let late = all.add(&cuts, &view.arrivals, view.settled_unix_ms, until);
            if late > 0 {
                let seconds = until.saturating_sub(view.settled_unix_ms) / 1_000;
                warn!(late, seconds, first = ?view.first, "a viewer got segments late, or never");
            }
        }
        all
    }

    /// Waits until everybody has a place in a cluster, or some have had enough time. How many have.
    async fn wait_for_places(&self) -> usize {
        let begun = Instant::now();
        loop {
            let mut placed = 0;
            for node in self.viewers() {
                placed += usize::from(has_place(&node.folder).await);
            }
            if placed == self.viewers().count() || begun.elapsed() > PLACING {
                return placed;
            }
            sleep(Duration::from_millis(500)).await;
        }
    }

    fn figures(
        &self,
        options: &Options,
        begin: Instant,
        placed: usize,
        on_time: OnTime,
        terms: u64,
    ) -> Figures {
        let now = Instant::now();
        let views = self.viewers().map(|node| (node, lock(&node.view)));
        let views: Vec<(&NodeProcess, View)> =
            views.map(|(node, view)| (node, view.clone())).collect();
        let stalls = views.iter().map(|(_, view)| view.longest_stall(now));
        let stalls: Vec<Duration> = stalls.collect();
        for ((node, view), stall) in views.iter().zip(&stalls) {
            if *stall > STALL || view.missing > 0 || !view.identical {
                let folder = node.folder.path().display();
                warn!(%folder, joined = node.joined, ?stall, view.missing, view.identical, "this one did not play on");
            }
        }
        let joined = views.iter().filter(|(node, _)| node.joined);
        let first = joined.filter_map(|(_, view)| view.first).max();
        Figures {
            peers: options.peers,
            mute: self.nodes.iter().filter(|node| node.mute).count(),
            on_time,
            terms,
            killed: options.kill.into(),
            seconds: begin.elapsed().as_secs_f64(),
            survivors: views.len(),
            placed,
            identical: views.iter().all(|(_, view)| view.identical)
                && self.killed.iter().all(|(view, _)| view.identical),
            segments: views.iter().map(|(_, view)| view.segments).sum(),
            missing: views.iter().map(|(_, view)| view.missing).sum(),
            longest_stall_ms: stalls
                .iter()
                .max()
                .map_or(0, |stall| stall.as_millis() as u64),
            stalled: stalls.iter().filter(|stall| **stall > STALL).count(),
            first_segment_ms: first.map(|first| first.as_millis() as u64),
        }
    }
}

async fn is_linked(folder: &Folder) -> bool {
    let Ok(client) = Client::of(folder).await else {
        return false;
    };
    let status = client.status().await;
    status.is_ok_and(|status| status.links_connected >= status.links_wanted)
}

async fn has_place(folder: &Folder) -> bool {
    let Ok(client) = Client::of(folder).await else {
        return false;
    };
    let found = client.cluster().await;
    found.is_ok_and(|found| found.part == cluster::Part::Member)
}

/// The first of `count` successive ports that are free for both UDP and TCP.
fn free_ports(count: u16) -> Result<u16, Failure> {
    let is_free = |port: &u16| {
        let address = ("127.0.0.1", *port);
        UdpSocket::bind(address).is_ok() && TcpListener::bind(address).is_ok()
    };
    let begin = FIRST_PORT + (std::process::id() % 64) as u16 * 256;
    let mut first = (begin..30_000).step_by(usize::from(count));
    let found = first.find(|first| (*first..first + count).all(|port| is_free(&port)));
    found.ok_or_else(|| failed("there are not enough free ports"))
}

fn failed(error: impl fmt::Display) -> Failure {
    let text = format!("the processes cannot run: {error}");
    Failure::new(Kind::Failed, text)
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} processes, {} of them mute, {} killed and replaced, {:.0} s of video, {} terms",
            self.peers, self.mute, self.killed, self.seconds, self.terms
        )?;
        writeln!(
            f,
            "on time    {:.4}: {} of {} segments within 1.5 s",
            self.on_time.on_time_ratio, self.on_time.on_time_segments, self.on_time.due_segments
        )?;
        writeln!(
            f,
            "places     {} of {} survivors have one",
            self.placed, self.survivors
        )?;
        writeln!(
            f,
            "video      {} segments played, {} missed, {}",
            self.segments,
            self.missing,
            match self.identical {
                true => "every byte as published",
                false => "NOT every byte as published",
            }
        )?;
        writeln!(
            f,
            "stalls     {} ms at most; {} of them over a second",
            self.longest_stall_ms, self.stalled
        )?;
        match self.first_segment_ms {
            Some(ms) => writeln!(f, "newcomers  the first segment came after {ms} ms at most"),
            None => Ok(()),
        }
    }
}

/// The playout delay, as in the page.
const DELAY: Duration = Duration::from_millis(1_500);
/// How often a node that does not run yet is looked for.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// The published stream.
#[derive(Clone, Default)]
struct Original(Arc<Mutex<Published>>);

#[derive(Default)]
struct Published {
    bytes: Vec<u8>,
    /// The places of the segments in it, as far as any viewer has seen them.
    places: BTreeMap<u64, (usize, usize)>,
    cuts: Cuts,
}

impl Original {
    /// Keeps what is read of a source.
    pub fn keep(&self, input: Input) -> Input {
        let original = self.clone();
        Box::pin(input.inspect_ok(move |bytes| lock(&original.0).bytes.extend_from_slice(bytes)))
    }

    /// Whether a segment is a piece of it, in its place after the segment before.
    pub fn includes(&self, segment: u64, payload: &[u8]) -> bool {
        let mut published = lock(&self.0);
        let Published { bytes, places, .. } = &mut *published;
        if let Some((begin, end)) = places.get(&segment) {
            return bytes[*begin..*end] == *payload;
        }
        let before = segment.checked_sub(1).and_then(|last| places.get(&last));
        let begin = match before {
            Some((_, end)) => bytes[*end..].starts_with(payload).then_some(*end),
            None => (bytes.windows(payload.len().max(1))).position(|piece| piece == payload),
        };
        if let Some(begin) = begin {
            places.insert(segment, (begin, begin + payload.len()));
        }
        begin.is_some()
    }
}

/// A viewer's experience.
#[derive(Clone, Debug)]
struct View {
    /// When its peer was started, and when it should get every segment.
    started: Instant,
    settled: Instant,
    settled_unix_ms: u64,
    arrivals: Arrivals,
    /// When the first segment came.
    pub first: Option<Duration>,
    /// Segments that came and that were missing once it should get all.
    pub segments: u64,
    pub missing: u64,
    /// Whether all bytes were as published.
    pub identical: bool,
    /// The longest time without video, once it should get every segment.
    stall: Duration,
    /// When the first segment that counts was shown, and its time; later after each stall.
    clock: Option<(Instant, u64)>,
    last: Option<Head>,
}

impl View {
    /// The view at a peer that is started now, and gets every segment after `settles_in`.
    pub fn new(settles_in: Duration) -> View {
        let started = Instant::now();
        View {
            started,
            settled: started + settles_in,
            settled_unix_ms: unix_ms() + settles_in.as_millis() as u64,
            arrivals: Arrivals::default(),
            first: None,
            segments: 0,
            missing: 0,
            identical: true,
            stall: Duration::ZERO,
            clock: None,
            last: None,
        }
    }

    /// The longest time without video until now.
    pub fn longest_stall(&self, now: Instant) -> Duration {
        let Some((head, (shown, at))) = self.last.zip(self.clock) else {
            return now.saturating_duration_since(self.settled);
        };
        // Half a second is more than a segment takes to be shown.
        let next = shown + since(at, head.cut_unix_ms) + Duration::from_millis(500);
        self.stall.max(now.saturating_duration_since(next))
    }

    fn saw(&mut self, head: Head, is_original: bool) {
        let now = Instant::now();
        self.identical &= is_original;
        self.arrivals.add(head.segment, head.cut_unix_ms, unix_ms());
        self.first.get_or_insert(now - self.started);
        let before = self.last.replace(head);
        if now < self.settled {
            return;
        }
        let (shown, at) = *self.clock.get_or_insert((now + DELAY, head.cut_unix_ms));
        if self.segments > 0
            && let Some(before) = before
        {
            let missing = (head.segment - before.segment).saturating_sub(1);
            self.missing += missing;
            if missing > 0 {
                let hole = since(before.cut_unix_ms, head.cut_unix_ms);
                self.stall = self.stall.max(hole);
            }
        }
        self.segments += 1;
        let late = now.saturating_duration_since(shown + since(at, head.cut_unix_ms));
        self.stall = self.stall.max(late);
        self.clock = Some((shown + late, at));
    }
}

fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as u64)
}

fn since(earlier_unix_ms: u64, later_unix_ms: u64) -> Duration {
    Duration::from_millis(later_unix_ms.saturating_sub(earlier_unix_ms))
}

/// Watches a stream through the node of this folder, as soon as that runs, until it ends.
async fn watch(
    folder: Folder,
    uri: StreamUri,
    original: Original,
    view: Arc<Mutex<View>>,
) -> Result<(), Failure> {
    let client = loop {
        match Client::of(&folder).await {
            Ok(client) => break client,
            Err(failure) if failure.kind == Kind::Unreachable => {
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            Err(failure) => return Err(failure),
        }
    };
    let mut bytes = pin!(client.segments(Some(uri)).await?);
    let mut decoder = Decoder::default();
    let mut coming: Option<(Head, Vec<u8>)> = None;
    while let Some(bytes) = bytes.next().await {
        decoder.push(&bytes?);
        loop {
            let part = decoder.part();
            match part.map_err(|error| Failure::new(Kind::Failed, error))? {
                Some(Part::Head(head)) => coming = Some((head, Vec::with_capacity(head.bytes))),
                Some(Part::Payload(piece)) => {
                    let Some((_, payload)) = &mut coming else {
                        continue;
                    };
                    payload.extend_from_slice(&piece);
                }
                None => break,
            }
            if let Some((head, payload)) = coming.take_if(|(head, there)| there.len() == head.bytes)
            {
                let is_original = original.includes(head.segment, &payload);
                lock(&original.0)
                    .cuts
                    .insert(head.segment, head.cut_unix_ms);
                lock(&view).saw(head, is_original);
            }
        }
    }
    Ok(())
}

/// Locks a mutex. Nothing that holds one can leave its content half changed.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|broken| broken.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_compared_in_their_places() {
        let original = Original::default();
        lock(&original.0).bytes = b"to be or not to be".to_vec();
        assert!(original.includes(7, b"be or"));
        assert!(original.includes(8, b" not "));
        assert!(original.includes(7, b"be or"));
        assert!(!original.includes(8, b" or n"));
        assert!(!original.includes(9, b"be"));
        assert!(original.includes(9, b"to be"));
        assert!(!original.includes(20, b"question"));
    }

    #[test]
    fn a_hole_and_a_late_segment_are_stalls() {
        let head = |segment: u64| Head {
            segment,
            bytes: 0,
            random_access: true,
            gap: false,
            cut_unix_ms: 250 * segment,
        };
        let mut view = View::new(Duration::ZERO);
        view.saw(head(0), true);
        view.saw(head(1), true);
        assert_eq!((view.missing, view.stall), (0, Duration::ZERO));
        view.saw(head(6), true);
        assert_eq!(
            (view.missing, view.stall),
            (4, Duration::from_millis(1_250))
        );
        let now = Instant::now() + Duration::from_secs(60);
        assert!(view.longest_stall(now) > Duration::from_secs(50));
    }
}
