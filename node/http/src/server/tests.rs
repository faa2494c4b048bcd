// Other systems have only one loopback address, and no user timeout.
#![cfg(target_os = "linux")]

use super::*;
use axum::{
    body::{Body, Bytes},
    extract::ConnectInfo,
    routing::{get, post},
};
use futures::{StreamExt, future::join_all, stream};
use hamlet_peer::tls;
use std::{net::Ipv4Addr, sync::Arc};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::{TcpSocket, TcpStream},
    time::Instant,
};

const TIMEOUT: Duration = Duration::from_millis(500);
const DEADLINE: Duration = Duration::from_secs(10);
const LARGE_BYTES: usize = 16 << 20;

/// The limits under `hamlet.service`, with 127.0.0.1 as the only local address.
fn usual() -> Limits {
    Limits {
        is_local: |ip| ip == Ipv4Addr::LOCALHOST,
        ..Limits::for_files(8192)
    }
}

fn quick() -> Limits {
    Limits {
        handshake_timeout: TIMEOUT,
        request_timeout: TIMEOUT,
        ..usual()
    }
}

struct Site {
    server: Server,
    /// Each endless response holds a clone.
    streams: Arc<()>,
}

impl Site {
    async fn start(limits: Limits, certificate: Option<Certificate>) -> Site {
        let streams = Arc::new(());
        let counted = Arc::downgrade(&streams);
        let endless = move || async move {
            Body::from_stream(stream::unfold(counted.upgrade(), |held| async {
                sleep(Duration::from_millis(5)).await;
                Some((io::Result::Ok(vec![b'x'; 16 << 10]), held))
            }))
        };
        let late = |pause, text| async move {
            sleep(pause).await;
            text
        };
        let gaps = move || async move {
            let parts = stream::iter(["one", "two"]).then(move |text| late(2 * TIMEOUT, text));
            Body::from_stream(parts.map(io::Result::Ok))
        };
        let from = async |from: ConnectInfo<SocketAddr>| format!("from {}", from.ip());
        let length = async |body: Bytes| format!("{} bytes", body.len());
        let routes = Router::new()
            .route("/", get(from))
            .route("/endless", get(endless))
            .route("/gaps", get(gaps))
            .route("/large", get(async || "x".repeat(LARGE_BYTES) + "end"))
            .route("/soon", get(move || late(TIMEOUT / 2, "done")))
            .route("/poll", get(move || late(3 * TIMEOUT, "done")))
            .route("/publish", post(length));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Server::start(listener, certificate, limits, None, |_, _| routes).unwrap();
        Site { server, streams }
    }

    /// Connects from 127.0.0.`host`, and sends the text.
    async fn send(&self, host: u8, text: &str) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, host], 0).into()).unwrap();
        let mut socket = socket.connect(self.server.address()).await.unwrap();
        socket.write_all(text.as_bytes()).await.unwrap();
        socket
    }

    /// A request's head without its last, empty line.
    fn head(&self, request: &str) -> String {
        format!("{request} HTTP/1.1\r\nHost: {}\r\n", self.server.address())
    }

    async fn get(&self, host: u8, path: &str) -> TcpStream {
        let head = self.head(&format!("GET {path}"));
        self.send(host, &(head + "\r\n")).await
    }
}

/// Reads until what has arrived ends with the text, and returns all of it.
async fn receive(socket: &mut (impl AsyncRead + Unpin), end: &str) -> String {
    let mut all = Vec::new();
    while !all.ends_with(end.as_bytes()) {
        let read = timeout(DEADLINE, socket.read_buf(&mut all)).await;
        assert_ne!(read.unwrap().unwrap(), 0, "closed before {end:?}");
    }
    String::from_utf8(all).unwrap()
}

/// Whether the server closes the connection within this time.
async fn closes(socket: &mut (impl AsyncRead + Unpin), within: Duration) -> bool {
    let mut sink = tokio::io::sink();
    let drained = timeout(within, tokio::io::copy(socket, &mut sink));
    drained.await.is_ok()
}

async fn count_open(sockets: &mut [TcpStream], after: Duration) -> usize {
    let closed = join_all(sockets.iter_mut().map(|socket| closes(socket, after))).await;
    closed.iter().filter(|closed| !**closed).count()
}

#[tokio::test]
async fn a_thousand_silent_connections_from_one_address_keep_nobody_out() {
    // Raises the file limit for the clients.
    Limits::of_process();
    // No timeout makes room.
    let limits = Limits {
        request_timeout: 10 * DEADLINE,
        ..usual()
    };
    let site = Site::start(limits, None).await;
    let mut viewer = site.get(2, "/endless").await;
    viewer.read_u8().await.unwrap();
    let mut silent = Vec::new();
    for number in 0..1000 {
        silent.push(site.send(2, ["", "GET / HT"][number % 2]).await);
    }

    receive(&mut site.get(3, "/").await, "from 127.0.0.3").await;

    let open = count_open(&mut silent, TIMEOUT).await;
    assert_eq!(open, usual().new_per_source);
    // Nor others behind the same NAT.
    receive(&mut site.get(2, "/").await, "from 127.0.0.2").await;
    assert!(!closes(&mut viewer, TIMEOUT).await);
}

#[tokio::test]
async fn many_viewers_may_share_an_address() {
    Limits::of_process();
    let site = Site::start(usual(), None).await;
    let mut viewers = Vec::new();
    for _ in 0..2 * usual().new_per_source {
        let mut viewer = site.get(2, "/").await;
        let response = receive(&mut viewer, "from 127.0.0.2").await;
        assert!(response.contains("content-length: 14\r\n"), "{response}");
        viewers.push(viewer);
    }
    assert_eq!(count_open(&mut viewers, TIMEOUT).await, viewers.len());
}

#[tokio::test]
async fn on_a_full_server_unfinished_requests_give_way_and_streams_do_not() {
    let limits = Limits {
        connections: 4,
        ..usual()
    };
    let site = Site::start(limits, None).await;
    let mut viewer = site.get(2, "/endless").await;
    viewer.read_u8().await.unwrap();
    let unfinished = site.head("GET /") + "Content-Length: 9\r\n\r\n";
    let mut slow = Vec::new();
    for host in 10..20 {
        slow.push(site.send(host, &unfinished).await);
    }
    assert_eq!(count_open(&mut slow, TIMEOUT).await, 3);
    receive(&mut site.get(3, "/").await, "from 127.0.0.3").await;
    assert!(!closes(&mut viewer, TIMEOUT).await);
}

#[tokio::test]
async fn silent_idle_and_dripping_connections_time_out() {
    let site = Site::start(quick(), None).await;
    let mut idle = site.get(2, "/").await;
    receive(&mut idle, "from 127.0.0.2").await;
    let mut sockets = [idle, site.send(2, "").await];
    let mut dripping = site.send(2, &site.head("GET /")).await;
    let deadline = Instant::now() + DEADLINE;
    while dripping.write_all(b"a").await.is_ok() {
        assert!(Instant::now() < deadline, "headers may take for ever");
        sleep(TIMEOUT / 10).await;
    }
    assert_eq!(count_open(&mut sockets, DEADLINE).await, 0);
}

#[tokio::test]
async fn long_polls_streams_and_uploads_outlast_the_timeouts() {
    let limits = Limits {
        stall_timeout: TIMEOUT,
        ..quick()
    };
    let site = Site::start(limits, None).await;
    let poll = async { receive(&mut site.get(2, "/poll").await, "done").await };
    let gaps = async { receive(&mut site.get(2, "/gaps").await, "two\r\n0\r\n\r\n").await };
    let upload = async {
        let head = site.head("POST /publish") + "Content-Length: 2\r\n\r\n";
        let mut socket = site.send(2, &head).await;
        for _ in 0..2 {
            sleep(2 * TIMEOUT).await;
            socket.write_all(b"x").await.unwrap();
        }
        receive(&mut socket, "2 bytes").await
    };
    tokio::join!(poll, gaps, upload);
}

#[tokio::test]
async fn a_connection_is_not_idle_while_its_response_is_being_sent() {
    let site = Site::start(quick(), None).await;
    let mut slow = site.get(2, "/large").await;
    sleep(3 * TIMEOUT).await;
    assert!(receive(&mut slow, "end").await.len() > LARGE_BYTES);
}

#[tokio::test]
async fn a_client_that_stops_reading_is_dropped() {
    let limits = Limits {
        stall_timeout: 2 * TIMEOUT,
        ..usual()
    };
    let site = Site::start(limits, None).await;
    let mut stalled = site.get(2, "/endless").await;
    let mut reading = site.get(2, "/endless").await;
    stalled.read_u8().await.unwrap();
    reading.read_u8().await.unwrap();
    let deadline = Instant::now() + DEADLINE;
    while Arc::strong_count(&site.streams) > 2 {
        assert!(Instant::now() < deadline, "the response goes on");
        assert!(!closes(&mut reading, TIMEOUT / 5).await);
    }
    assert!(!closes(&mut reading, TIMEOUT).await);
}

#[tokio::test]
async fn unfinished_handshakes_time_out_and_keep_no_browser_out() {
    let folder = tempfile::tempdir().unwrap();
    let files = CertificateFiles {
        certificate: folder.path().join("cert.pem"),
        key: folder.path().join("key.pem"),
    };
    let trusted = tls::test_kit::renew(&files);
    Limits::of_process();
    let limits = Limits {
        handshake_timeout: 4 * TIMEOUT,
        ..usual()
    };
    let site = Site::start(limits, Some(Certificate::read(files).unwrap())).await;
    let address = site.server.address();
    assert_eq!(site.server.url(), format!("https://{address}"));
    let mut unfinished = Vec::new();
    for number in 0..300 {
        unfinished.push(site.send(2, ["", "\x16\x03"][number % 2]).await);
    }
    let mut browser = tls::test_kit::connect(address, trusted).await.unwrap();
    let request = site.head("GET /") + "\r\n";
    browser.write_all(request.as_bytes()).await.unwrap();
    receive(&mut browser, "from 127.0.0.1").await;
    assert_ne!(count_open(&mut unfinished, TIMEOUT / 10).await, 0);
    assert_eq!(count_open(&mut unfinished, DEADLINE).await, 0);
}

#[tokio::test]
async fn stopping_lets_a_response_finish_and_then_closes_everything() {
    let site = Site::start(usual(), None).await;
    let mut silent = site.send(2, "").await;
    let mut finishing = site.get(2, "/soon").await;
    let mut endless = site.get(2, "/endless").await;
    endless.read_u8().await.unwrap();
    let address = site.server.address();
    let clients = async {
        assert!(closes(&mut silent, SHUTDOWN_TIMEOUT * 3 / 4).await);
        receive(&mut finishing, "done").await;
        assert!(TcpStream::connect(address).await.is_err());
        assert!(closes(&mut endless, DEADLINE).await);
    };
    tokio::join!(site.server.stop(), clients);
}

#[tokio::test]
async fn a_passed_connection_has_its_clients_address_and_never_a_local_one() {
    let site = Site::start(usual(), None).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    for (from, is_served) in [
        ("203.0.113.9", true),
        ("127.0.0.1", false),
        ("192.168.1.9", false),
    ] {
        let mut client = TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let (socket, _) = listener.accept().await.unwrap();
        let address = SocketAddr::new(from.parse().unwrap(), 9);
        site.server.passed().send((socket, address)).await.unwrap();
        if is_served {
            let request = site.head("GET /") + "\r\n";
            client.write_all(request.as_bytes()).await.unwrap();
            receive(&mut client, &format!("from {from}")).await;
        } else {
            assert!(closes(&mut client, TIMEOUT / 2).await, "{from}");
        }
    }
}

#[test]
fn the_https_url_names_the_host_and_an_unusual_port() {
    let url = |at: &str, name: &str| https_url(at.parse().unwrap(), Some(&name.parse().unwrap()));
    assert_eq!(url("0.0.0.0:443", "tv.example"), "https://tv.example");
    assert_eq!(url("[::]:8443", "tv.example"), "https://tv.example:8443");
    assert_eq!(url("[::]:8443", "tv.example:9"), "https://tv.example:9");
}

#[test]
fn connections_leave_files_for_the_rest_of_the_node() {
    let connections = [256, 1024, 8192, u64::MAX].map(|files| Limits::for_files(files).connections);
    assert_eq!(connections, [128, 512, 7168, 16_384]);
}
