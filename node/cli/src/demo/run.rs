//! Runs a demonstration from beginning to end.

use super::{
    delivery,
    founding::{self, Founding, failed},
    http,
    options::Options,
    peers::ControlRequest,
    runtime::{Peer, Role, Runtime, STREAM, shuffle},
    summary::{Account, Course, Summary},
};
use hamlet_base::{
    error::{Failure, Kind},
    os::usage,
};
use hamlet_http::{Server, Token};
use hamlet_overlay::{io::Segment, network::view::View};
use hamlet_peer::driver::Stopped;
use hamlet_video::ingest::{Format, Input, source};
use rand_chacha::ChaCha12Rng;
use rand_core::SeedableRng;
use std::{
    pin::pin,
    time::{Duration, Instant, SystemTime},
};
use tokio::{
    net::TcpListener,
    sync::mpsc,
    time::{interval, sleep_until},
};

/// How long the last segments may take to arrive.
const GRACE: Duration = Duration::from_secs(5);
/// How often progress is logged.
const PROGRESS: Duration = Duration::from_secs(10);
/// How many requests of people may wait.
const REQUESTS: usize = 16;

/// Runs a demonstration until its time is over, its input ends or `stop` is ready. Calls `announce` with the lines that say what runs
/// and where to watch.
pub async fn run(
    options: &Options,
    stop: impl Future<Output = ()>,
    announce: impl FnOnce(&str),
) -> Result<Summary, Failure> {
    let input = open(options).await?;
    let mut random = ChaCha12Rng::seed_from_u64(options.seed);
    // A minimal container has no /tmp.
    let temporary = Some(std::env::temp_dir()).filter(|it| it.is_dir());
    let root = tempfile::Builder::new()
        .prefix("hamlet-demo-")
        .tempdir_in(temporary.unwrap_or_else(|| ".".into()))
        .map_err(failed)?;
    let Founding { network, founders } = founding::found(options, root.path(), &mut random)?;
    let links = network
        .genesis()
        .founders
        .iter()
        .filter_map(|founder| View::founding(&network, founder.id).map(|v| v.links(founder.id)))
        .map(|links| links.len())
        .sum();
    hamlet_transport::require_files_for(links)?;
    let http = TcpListener::bind(options.http).await.map_err(|error| {
        Failure::new(
            Kind::InUse,
            format!(
                "cannot serve the page and players on {}: {error}; choose another --http address",
                options.http
            ),
        )
    })?;
    let base = format!("http://{}", http.local_addr().map_err(failed)?);
    let folders = root.path().to_owned();
    let mut runtime =
        Runtime::start(options, network, founders, base, folders, &mut random).await?;
    let (requests, mut requested) = mpsc::channel(REQUESTS);
    let token = Token::generate()?;
    let server = Server::open(http, Some(token.clone()), |_, token| {
        http::routes(runtime.table.clone(), runtime.front(), requests, token)
    })
    .map_err(failed)?;
    let mut stop = pin!(stop);
    let begun = tokio::select! {
        connected = runtime.connect(options) => { connected?; true }
        () = &mut stop => false,
    };
    let summary = if begun {
        announce(&runtime.lines(options, &server, &token)?);
        runtime
            .stream(options, input, &mut requested, &mut stop, &mut random)
            .await
    } else {
        runtime.summary(Duration::ZERO, None).await
    };
    // Answers pending requests.
    drop(requested);
    runtime.stop().await;
    server.stop().await;
    summary
}

async fn open(options: &Options) -> Result<(Input, Format), Failure> {
    match &options.input {
        None => Ok((source::clip(), Format::Ts)),
        Some(path) => Ok(source::open(path, &options.ffmpeg, None).await?),
    }
}

impl Runtime {
    /// Streams until the end.
    async fn stream(
        &mut self,
        options: &Options,
        (input, format): (Input, Format),
        requests: &mut mpsc::Receiver<ControlRequest>,
        stop: &mut std::pin::Pin<&mut impl Future<Output = ()>>,
        random: &mut ChaCha12Rng,
    ) -> Result<Summary, Failure> {
        let source = &self.peers[0];
        let mut published = source.handle.subscribe(STREAM).await?;
        let publisher = source.node.as_ref().ok_or(Stopped)?.publisher();
        let mut publishing = Box::pin(publisher.publish_at(input, format, options.rate));
        let cpu = usage::cpu_time();
        let begin = Instant::now();
        let end = begin + Duration::from_secs_f64(options.seconds.unwrap_or(86_400.0 * 365.0));
        let mut kills: Vec<(Instant, usize)> = options
            .kill
            .iter()
            .map(|kill| (begin + kill.at, kill.peers))
            .collect();
        kills.sort_by_key(|kill| std::cmp::Reverse(kill.0));
        let mut tick = interval(Duration::from_secs(1));
        let mut told = begin;
        self.let_come_and_go(options, random);
        loop {
            let kill_at = kills.last().map_or(end, |kill| kill.0);
            let churn_at = self.churn.due();
            tokio::select! {
                biased;
                () = &mut *stop => break,
                () = sleep_until(end.into()) => break,
                Some((receiver, seen)) = self.seen.recv() => self.delivery.saw(receiver, seen),
                Ok(segment) = published.recv() => self.expect(&segment),
                ended = &mut publishing => {
                    ended?;
                    break;
                }
                () = sleep_until(kill_at.into()), if !kills.is_empty() => {
                    let (_, peers) = kills.pop().unwrap_or((end, 0));
                    self.kill(peers, random).await?;
                }
                () = sleep_until(churn_at.unwrap_or(end).into()), if churn_at.is_some() => {
                    self.come_and_go(options, random).await?;
                }
                Some(control) = requests.recv() => self.obey(control).await?,
                Some(Ok(returned)) = self.returning.join_next() => self.take_back(returned).await?,
                _ = tick.tick() => {
                    self.delivery.settle(self.clock.now());
                    if told.elapsed() >= PROGRESS {
                        told = Instant::now();
                        tracing::info!(
                            segments = self.segments,
                            seconds = begin.elapsed().as_secs(),
                            on_time_ratio = self.delivery.on_time_so_far(),
                            "streaming"
                        );
                    }
                }
            }
        }
        drop(publishing);
        while let Ok(segment) = published.try_recv() {
            self.expect(&segment);
        }
        let streamed = begin.elapsed();
        self.wait_for_the_last().await;
        let cpu = cpu.and_then(|before| Some(usage::cpu_time()?.saturating_sub(before)));
        self.summary(streamed, cpu).await
    }

    /// Notes a segment that the source has published.
    fn expect(&mut self, segment: &Segment) {
        let cut = SystemTime::UNIX_EPOCH + Duration::from_millis(segment.cut_unix_ms);
        let at = self.clock.now() - cut.elapsed().unwrap_or_default();
        let hash = delivery::hash(segment.payload.iter().map(AsRef::as_ref));
        self.delivery.published(segment.number, at, hash);
        self.segments += 1;
        self.stream_bytes += segment.len() as u64;
    }

    /// Kills receivers, but not the one that serves players.
    async fn kill(&mut self, count: usize, random: &mut ChaCha12Rng) -> Result<(), Failure> {
        let mut living: Vec<usize> = (0..self.peers.len())
            .filter(|&place| matches!(self.peers[place].role, Role::Receiver(number) if number > 0))
            .collect();
        shuffle(&mut living, random);
        living.truncate(count);
        living.sort_unstable();
        for &place in &living {
            self.kill_one(place).await?;
        }
        tracing::info!(peers = living.len(), "killed");
        Ok(())
    }

    pub(super) async fn account(&self, peer: &Peer) -> Result<Account, Failure> {
        Ok(Account {
            source: peer.role == Role::Source,
            status: peer.handle.status().await?,
            stream_bytes: self.stream_bytes,
        })
    }

    /// Waits until the last segments have arrived, or will not arrive any more.
    async fn wait_for_the_last(&mut self) {
        let until = tokio::time::Instant::now() + GRACE;
        while !self.delivery.is_complete() {
            tokio::select! {
                Some((receiver, seen)) = self.seen.recv() => self.delivery.saw(receiver, seen),
                () = sleep_until(until) => break,
            }
        }
        while let Ok((receiver, seen)) = self.seen.try_recv() {
            self.delivery.saw(receiver, seen);
        }
    }

    async fn summary(
        &mut self,
        streamed: Duration,
        cpu: Option<Duration>,
    ) -> Result<Summary, Failure> {
        self.delivery.settle_all();
        let mut honest = std::mem::take(&mut self.past);
        let mut connections = Vec::new();
        for peer in &self.peers {
            if matches!(peer.role, Role::Source | Role::Receiver(_)) {
                let account = self.account(peer).await?;
                connections.push(account.status.transport.connections);
                honest.push(account);
            }
        }
        let course = Course {
            streamed,
            peers: self.started,
            killed: self.killed,
            segments: self.segments,
            stream_bytes: self.stream_bytes,
            cpu,
            connections_per_peer: connections.iter().sum::<usize>() as f64
                / connections.len().max(1) as f64,
        };
        Ok(Summary::new(
            &self.network,
            &course,
            &self.delivery,
            &honest,
        ))
    }
}
