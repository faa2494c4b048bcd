//! A crowd of headless tabs at one real node. Each runs the real state machine over a real WebSocket, reads the chat, and asks
//! what a page asks. Their data channels are queues in this process, and they share the checks of signatures.

use crate::support::{
    benchmark::target,
    hosts::Host,
    live::Live,
    town::run,
    wall_clock::{now, since},
};
use bytes::{Buf, Bytes};
use data_encoding::BASE64URL_NOPAD;
use futures::{SinkExt, StreamExt, future::join_all};
use hamlet_overlay::base::{
    identity::{Ed25519Verifier, PeerId, Signature, Statement, Verifier},
    time::Time,
};
use hamlet_simulator::tabs::Audience;
use hamlet_tabs::{
    message::{PairId, Role, VERSION},
    tab::{Input, Mode, Output, Tab},
};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs, mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, UNIX_EPOCH},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::{
        mpsc::{UnboundedSender, unbounded_channel},
        watch,
    },
    time::{Instant, sleep, sleep_until},
};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{Message, protocol::WebSocketConfig},
};

const FILM: &str =
    "-f lavfi -i testsrc2=s=160x90:r=12:d=8 -c:v libx264 -g 12 -bf 0 -pix_fmt yuv420p";
const FILM_S: u64 = 8;
const THIN: &str = "-b:v 100k -maxrate 100k -bufsize 50k";
const PADDED: &str = "-b:v 1M -maxrate 1M -bufsize 250k -x264-params nal-hrd=cbr";
const DEADLINE_MS: u64 = 1500;
/// About the length of a tab's compact signalling.
const SIGNAL_BYTES: usize = 300;
/// Like a page, a tab asks again if the node is full.
const ASK_AGAIN: Duration = Duration::from_secs(1);

fn now_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_millis() as u64
}

#[derive(Default)]
struct Crowd {
    at: String,
    until_unix_ms: u64,
    verified: Mutex<BTreeSet<Vec<u8>>>,
    /// The tabs of each pair, by whether they relay, until the other one has their address.
    ends: Mutex<BTreeMap<(PairId, bool), UnboundedSender<Input>>>,
    /// When each segment was cut.
    cuts: Mutex<BTreeSet<u64>>,
    posted: Mutex<Vec<u64>>,
    /// The tabs that have played a segment, that have read a message, and that were disconnected.
    playing: AtomicU32,
    reading: AtomicU32,
    cut_off: AtomicU32,
    /// How often a tab was told to wait for room.
    refusals: AtomicU32,
    /// What the node has sent, in bytes on the wire.
    received: AtomicU64,
    is_over: watch::Sender<bool>,
}

impl Verifier for Crowd {
    fn verify(&self, by: PeerId, statement: Statement<'_>, signature: &Signature) -> bool {
        let mut verified = self.verified.lock().unwrap();
        verified.contains(statement.text)
            || Ed25519Verifier.verify(by, statement, signature)
                && verified.insert(statement.text.to_vec())
    }
}

/// What a tab has got in time, of all that was cut or posted since it arrived.
struct Score {
    arrived_unix_ms: u64,
    segments: usize,
    messages: usize,
}

/// The node has no room for another tab.
struct Full;

impl Crowd {
    /// Counts a message of the node, with the headers of its packets on Ethernet.
    fn count(&self, bytes: usize) {
        let on_the_wire = bytes + 70 * bytes.div_ceil(1448);
        self.received.fetch_add(on_the_wire as u64, Relaxed);
    }

    /// The head and the body of an answer.
    async fn ask(&self, line: &str, body: &str) -> (String, String) {
        let (mut socket, mut answer) = (TcpStream::connect(&self.at).await.unwrap(), String::new());
        let request = format!(
            "{line} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        socket.write_all(request.as_bytes()).await.unwrap();
        socket.read_to_string(&mut answer).await.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.to_owned(), body.to_owned())
    }

    async fn get(&self, path: &str) -> String {
        let (head, body) = self.ask(&format!("GET {path}"), "").await;
        self.count(head.len() + body.len());
        body
    }

    async fn socket(&self, path: &str) -> Option<WebSocketStream<TcpStream>> {
        let socket = TcpStream::connect(&self.at).await.unwrap();
        socket.set_nodelay(true).unwrap();
        let config = WebSocketConfig::default().read_buffer_size(4096);
        Some(
            client_async_with_config(format!("ws://{}{path}", self.at), socket, Some(config))
                .await
                .ok()?
                .0,
        )
    }

    async fn visit(self: Arc<Self>, mode: Mode) -> Score {
        let arrived_unix_ms = now_ms();
        let entry: Value = serde_json::from_str(&self.get("/channel.json").await).unwrap();
        let (ticket, suffix) = entry["fragment"].as_str().unwrap().split_once('.').unwrap();
        let fingerprint = BASE64URL_NOPAD.decode(suffix.as_bytes()).unwrap()[1..]
            .try_into()
            .unwrap();
        let (crowd, query) = (self.clone(), format!("?ticket={ticket}"));
        let path = format!("/live.ws{query}&version={VERSION}");
        let page = tokio::spawn(async move {
            let mut messages = 0;
            tokio::select! {
                _ = async { tokio::join!(crowd.read_chat(&query, arrived_unix_ms, &mut messages), crowd.poll(&query)) } => {}
                () = crowd.end() => {}
            }
            messages
        });
        let mut segments = 0;
        let tab = || Tab::new(fingerprint, self.clone(), mode);
        let watch = async {
            while let Some(Full) = self
                .play(tab(), &path, arrived_unix_ms, &mut segments)
                .await
            {
                self.wait_for_room().await;
            }
        };
        tokio::select! {
            () = watch => {
                self.cut_off.fetch_add(1, Relaxed);
            }
            () = self.end() => {}
        }
        Score {
            arrived_unix_ms,
            segments,
            messages: page.await.unwrap(),
        }
    }

    async fn wait_for_room(&self) {
        self.refusals.fetch_add(1, Relaxed);
        sleep(ASK_AGAIN).await;
    }

    async fn end(&self) {
        self.is_over.subscribe().wait_for(|it| *it).await.unwrap();
    }

    async fn poll(&self, query: &str) {
        loop {
            self.get(&format!("/live.json{query}")).await;
            self.get("/about.json").await;
            sleep(Duration::from_secs(20)).await;
        }
    }

    async fn read_chat(&self, query: &str, since: u64, on_time: &mut usize) -> Option<()> {
        let mut socket = loop {
            match self.socket(&format!("/chat.ws{query}")).await {
                Some(socket) => break socket,
                None => self.wait_for_room().await,
            }
        };
        let mut has_read = false;
        loop {
            let update = socket.next().await?.ok()?.into_text().ok()?;
            self.count(update.len());
            if update.contains("\"text\":") && !mem::replace(&mut has_read, true) {
                self.reading.fetch_add(1, Relaxed);
            }
            let posted = update
                .split("\"text\":\"")
                .skip(1)
                .map(|it| it[..13].parse::<u64>().unwrap());
            *on_time += posted
                .filter(|at| (since..self.until_unix_ms).contains(at) && now_ms() <= at + 1000)
                .count();
        }
    }

    /// Posts the time, again and again.
    async fn write_chat(self: Arc<Self>, writer: u32, pause: Duration) {
        for number in 0..u64::MAX {
            let now = now_ms();
            let post = json!({ "token": format!("{writer} {number}"), "name": "Ann", "text": now.to_string() });
            if self.ask("POST /chat", &post.to_string()).await.1.is_empty() {
                self.posted.lock().unwrap().push(now);
            }
            sleep(pause).await;
        }
    }

    /// Ends if the node has no room for the tab, or with `None` if that is disconnected.
    async fn play(
        &self,
        mut tab: Tab,
        path: &str,
        since: u64,
        on_time: &mut usize,
    ) -> Option<Full> {
        let (mut socket, (own, mut inputs)) = (self.socket(path).await?, unbounded_channel());
        let (begun, mut pairs) = (
            Instant::now(),
            BTreeMap::<PairId, (bool, Option<UnboundedSender<Input>>)>::new(),
        );
        let (mut batch, mut has_played) = (vec![Input::Connected], false);
        loop {
            // Like a hidden tab, it has no timer, and looks at its deadlines whenever a message comes.
            let now = Time::ZERO + begun.elapsed();
            batch.drain(..).for_each(|input| tab.handle(now, input));
            while let Some(output) = tab.poll() {
                let signal = |pair| Input::Signal(pair, "x".repeat(SIGNAL_BYTES));
                match output {
                    // If the node has closed the socket, its last message says why.
                    Output::ToNode(bytes) => drop(socket.send(Message::Binary(bytes)).await),
                    Output::ToPeer(pair, bytes) => {
                        let other = pairs.get(&pair).and_then(|(_, other)| other.as_ref());
                        drop(other.map(|it| it.send(Input::FromPeer(pair, bytes))));
                    }
                    Output::Open(pair, role) => {
                        let relays = role == Role::Relay;
                        pairs.insert(pair, (relays, None));
                        self.ends
                            .lock()
                            .unwrap()
                            .insert((pair, relays), own.clone());
                        if relays {
                            tab.handle(now, signal(pair));
                        }
                    }
                    Output::Signal(pair, _) => {
                        let (relays, other) = pairs.get_mut(&pair).unwrap();
                        *other = self.ends.lock().unwrap().remove(&(pair, !*relays));
                        if !*relays {
                            tab.handle(now, signal(pair));
                        }
                        tab.handle(now, Input::Opened(pair));
                    }
                    Output::Close(pair) => drop(pairs.remove(&pair)),
                    Output::Play(segment) => {
                        if !mem::replace(&mut has_played, true) {
                            self.playing.fetch_add(1, Relaxed);
                        }
                        let cut = segment.cut_unix_ms;
                        self.cuts.lock().unwrap().insert(cut);
                        *on_time += usize::from(
                            (since..self.until_unix_ms).contains(&cut)
                                && now_ms() <= cut + DEADLINE_MS,
                        );
                    }
                    other => panic!("{other:?}"),
                }
            }
            tokio::select! {
                biased;
                _ = inputs.recv_many(&mut batch, 64) => {}
                message = socket.next() => match message?.ok()? {
                    Message::Binary(bytes) => {
                        self.count(bytes.len());
                        batch.extend(unbundle(bytes).into_iter().map(Input::FromNode));
                    }
                    Message::Text(text) if !has_played && text.contains(r#""status":503"#) => {
                        return Some(Full);
                    }
                    _ => {}
                },
            }
        }
    }
}

/// The messages in a bundle, as in `web/tab/sockets.js`.
fn unbundle(mut bytes: Bytes) -> Vec<Bytes> {
    if bytes[0] != 0xff {
        return vec![bytes];
    }
    bytes.advance(1);
    let next = || {
        let length = bytes.try_get_u32().ok()?;
        Some(bytes.split_to(length as usize))
    };
    std::iter::from_fn(next).collect()
}

/// The processor time of a process in seconds, and its peak memory in MB.
pub fn usage(process: u32) -> (f64, f64) {
    let read = |file| fs::read_to_string(format!("/proc/{process}/{file}")).unwrap();
    let ticks: f64 = read("stat")
        .split(' ')
        .skip(13)
        .take(2)
        .map(|it| it.parse::<f64>().unwrap())
        .sum();
    let kib: f64 = read("status")
        .split_once("VmHWM:")
        .unwrap()
        .1
        .split_whitespace()
        .next()
        .unwrap()
        .parse()
        .unwrap();
    (ticks / 100.0, kib * 1.024e-3)
}

/// Tabs arrive evenly, 40 % of them phones, and stay so long after the last. The writers each post after every pause.
/// Returns the bit rates of the stream and of the node's upload during the stay.
async fn gather(
    rate: &str,
    tabs: u32,
    [arrival_s, stay_s]: [u64; 2],
    writers: u32,
    pause: Duration,
) -> [u64; 2] {
    let mut live = Live::on(Host::this());
    rlimit::increase_nofile_limit(u64::MAX).unwrap();

    let film = live.town.path("film.ts").display().to_string();
    assert_eq!(run(live.encoder(&format!("{FILM} {rate} {film}"))).0, 0);
    live.start(&[&film, "--loop", "--chat"]);
    sleep(Duration::from_secs(2)).await;
    let (node, begun) = (live.process.as_ref().unwrap().id(), Instant::now());
    let until_unix_ms = now_ms() + 1000 * (arrival_s + stay_s);
    let crowd = Arc::new(Crowd {
        at: live.at().to_owned(),
        until_unix_ms,
        ..Crowd::default()
    });

    let writers: Vec<_> = (0..writers)
        .map(|it| tokio::spawn(crowd.clone().write_chat(it, pause)))
        .collect();
    let mut visits = Vec::new();
    for number in 0..tabs {
        sleep_until(begun + Duration::from_secs(arrival_s) * number / tabs).await;
        let mode = if number % 5 < 3 {
            Mode::Relay
        } else {
            Mode::Receive
        };
        visits.push(tokio::spawn(crowd.clone().visit(mode)));
    }
    let (before_s, _) = usage(node);
    crowd.received.store(0, Relaxed);
    sleep(Duration::from_secs(stay_s)).await;
    let upload = 8 * crowd.received.load(Relaxed) / stay_s;
    let (cpu_s, memory_mb) = usage(node);
    // What was cut or posted last is still on its way.
    sleep(Duration::from_secs(2)).await;
    let measured = since(now() - begun.elapsed().as_secs_f64());
    let gives_up = Instant::now() + Duration::from_secs(60);
    loop {
        let [playing, reading, cut_off] =
            [&crowd.playing, &crowd.reading, &crowd.cut_off].map(|it| it.load(Relaxed));
        assert_eq!(cut_off, 0, "tabs were disconnected");
        if playing == tabs && reading == tabs {
            break;
        }
        assert!(
            Instant::now() < gives_up,
            "{playing} play, and {reading} read the chat"
        );
        sleep(Duration::from_millis(100)).await;
    }
    crowd.is_over.send_replace(true);
    let scores: Vec<Score> = join_all(visits)
        .await
        .into_iter()
        .map(Result::unwrap)
        .collect();
    writers.iter().for_each(|it| it.abort());

    let share = |all: Vec<u64>, got: fn(&Score) -> usize| {
        let figure = format!(
            "{} segments or messages come (at least {})",
            all.len(),
            stay_s / 2
        );
        target(&measured, all.len() as u64 >= stay_s / 2, figure);
        let owed = |score: &Score| {
            all.iter()
                .filter(|at| (score.arrived_unix_ms..until_unix_ms).contains(at))
                .count()
        };
        scores.iter().map(got).sum::<usize>() as f64 / scores.iter().map(owed).sum::<usize>() as f64
    };
    let on_time = share(crowd.cuts.lock().unwrap().iter().copied().collect(), |it| {
        it.segments
    });
    let chat = share(crowd.posted.lock().unwrap().clone(), |it| it.messages);
    let (cores, sent) = (
        (cpu_s - before_s) / stay_s as f64,
        live.ask(&["status"])["tabs"].take(),
    );
    let [sent, saved] = ["sent_bytes", "saved_bytes"].map(|it| sent[it].as_f64().unwrap());
    println!(
        "from peers {:.3}; the node needs {memory_mb:.0} MB",
        saved / (saved + sent)
    );
    let refusals = crowd.refusals.load(Relaxed);
    let says = format!("tabs had to wait for room {refusals} times (never)");
    target(&measured, refusals == 0, says);
    target(
        &measured,
        on_time >= 0.999,
        format!("{on_time:.4} on time (at least 0.999)"),
    );
    target(
        &measured,
        chat >= 0.99,
        format!("{chat:.4} of the chat within 1 s (at least 0.99)"),
    );
    target(
        &measured,
        cores < 1.0,
        format!("the node takes {cores:.2} cores (under 1)"),
    );
    assert!(memory_mb < 500.0);
    [8 * fs::metadata(film).unwrap().len() / FILM_S, upload]
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn the_viewer_limit_grows_with_the_audience_and_all_play_beside_a_flood_of_chat() {
    gather(THIN, 230, [6, 4], 20, Duration::ZERO).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two cores for 90 s"]
async fn two_thousand_tabs_arrive_within_half_a_minute() {
    gather(THIN, 2000, [30, 60], 1, Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes"]
async fn the_lab_predicts_the_upload_of_a_node_with_a_busy_chat() {
    let begun = now();
    let [stream, upload] = gather(PADDED, 200, [20, 60], 10, Duration::from_millis(100)).await;
    let (measured, real) = (since(begun), upload as f64 / stream as f64);
    let mut lab = Audience::default().on_even_lines();
    (lab.tabs, lab.bits_per_s, lab.duration) = (200, stream, Duration::from_secs(60));
    (lab.byzantine, lab.unreachable, lab.loss) = (0.0, 0.0, Some(0.0));
    lab.has_upload_limit = false;
    let simulated = lab.run(|| false).node_upload_streams;
    target(
        &measured,
        (simulated / real - 1.0).abs() <= 0.25,
        format!(
            "the node uploads {real:.1} streams, and {simulated:.1} in the lab (within a quarter)"
        ),
    );
}
