//! A private channel: what strangers get, and what its links open until they are revoked.

use super::chat::{press, submit};
use crate::support::{
    live::Live,
    town::{self, Process, free_ports, run, text, wait},
    viewer::{PLAYS, SMALL, TIMEOUT, Viewer},
};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
};

const UPGRADE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

/// The status and the body of the answer to a request with these lines of headers. An upgrade has no body.
pub fn request(at: &str, method: &str, path: &str, headers: &str, body: &[u8]) -> (u16, Vec<u8>) {
    let mut socket = TcpStream::connect(at).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    // Only an upgrade needs HTTP/1.1, whose bodies may come in chunks.
    let (version, length) = (u8::from(headers == UPGRADE), body.len());
    let head = format!(
        "{method} {path} HTTP/1.{version}\r\nHost: {at}\r\nContent-Length: {length}\r\n{headers}\r\n"
    );
    socket.write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut answer = Vec::new();
    while !answer.ends_with(b"\r\n\r\n") {
        answer.push(0);
        socket
            .read_exact(answer.last_chunk_mut::<1>().unwrap())
            .unwrap();
    }
    let head = text(&answer).to_lowercase();
    let (status, mut body) = (head[9..12].parse().unwrap(), Vec::new());
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    if status != 101 {
        socket
            .take(length.unwrap_or(u64::MAX))
            .read_to_end(&mut body)
            .unwrap();
    }
    (status, body)
}

/// The header with the key that stands at the end of this address.
pub fn key_of(address: &str) -> String {
    format!("X-Hamlet-Key: {}\r\n", address.rsplit('#').next().unwrap())
}

/// Makes a change on the admin page, and returns the answer.
pub fn change(live: &Live, change: &Value) -> Value {
    let (key, body) = (key_of(live.address("admin")), change.to_string());
    let (status, answer) = request(live.at(), "POST", "/admin.json", &key, body.as_bytes());
    assert!(status < 300, "{change}: {}", text(&answer));
    serde_json::from_slice(&answer).unwrap_or_default()
}

fn link(live: &Live, words: &[&str]) -> String {
    let written = live.ask(&[&["link"], words].concat());
    written["link"].as_str().unwrap().to_owned()
}

pub fn ticket_of(link: &str) -> &str {
    let fragment = link.rsplit('#').next().unwrap();
    fragment.split('.').next().unwrap()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let own = entries.filter(|it| !it.ends_with("node_modules") && !it.ends_with("target"));
    own.flat_map(|it| if it.is_dir() { files(&it) } else { vec![it] })
        .collect()
}

/// Every string in the sources of the HTTP server that looks like a path, so that a new route is among them.
fn routes() -> BTreeSet<String> {
    let folders = [
        "channel/src/routes",
        "http/src",
        "runtime/src",
        "topics/src/routes",
        "web/src",
    ];
    let sources = folders
        .map(|it| files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(it)))
        .concat();
    let mut routes = BTreeSet::new();
    for source in sources.iter().map(|it| fs::read_to_string(it).unwrap()) {
        let is_path = |it: &&str| {
            it.bytes()
                .all(|it| it.is_ascii_alphanumeric() || b"/.-_{}*".contains(&it))
        };
        let paths = source
            .split("\"/")
            .skip(1)
            .filter_map(|it| it.split('"').next());
        routes.extend(
            paths
                .filter(is_path)
                .map(|it| format!("/{it}").replace(['{', '}', '*'], "")),
        );
    }
    routes
}

#[test]
fn without_a_valid_link_every_route_refuses_or_serves_a_file_of_the_program() {
    let mut live = Live::new(&[
        "--private",
        "--clip",
        "--chat",
        "--keep-shows",
        "1",
        "--title",
        "Confidential",
    ]);
    let (key, picture) = (
        key_of(live.address("admin")),
        b"\x89PNG\r\n\x1a\nConfidential",
    );
    assert_eq!(request(live.at(), "PUT", "/picture", &key, picture).0, 204);
    let [expired, revoked] = [["--for", "1s"], ["--name", "Ex"]].map(|it| link(&live, &it));
    let renewed = request(
        live.at(),
        "GET",
        &format!("/channel.json?ticket={}", ticket_of(&revoked)),
        "",
        b"",
    );
    let renewed = serde_json::from_slice::<Value>(&renewed.1).unwrap()["fragment"].take();
    live.ask(&["link", "--revoke", "ex"]);
    let before = live.addresses.clone();
    live.start(&["--clip", "--chat", "--keep-shows", "1"]);
    assert_eq!(live.addresses, before);
    wait("a link to expire", || {
        (live.ask(&["link", "--list"]).as_array()?.len() == 1).then_some(())
    });

    let post = json!({ "token": "a", "name": "Ann", "text": "Hello" }).to_string();
    let ask = |method: &str, route: &str, headers: &str, ticket: &str| {
        let path = format!("{route}?player=1&at_unix_ms=0&token=0{ticket}");
        let body = if method == "GET" { "" } else { &post };
        request(live.at(), method, &path, headers, body.as_bytes())
    };
    let with = |link: &str| format!("&ticket={}", ticket_of(link));
    let (routes, valid) = (routes(), with(live.address("watch")));
    for (method, route, headers, status) in [
        ("GET", "/about.json", "", 200),
        ("GET", "/channel.json", "", 200),
        ("GET", "/picture", "", 200),
        ("GET", "/hls/live.m3u8", "", 200),
        ("GET", "/live.json", "", 200),
        ("GET", "/replay", "", 200),
        ("GET", "/live.ws", UPGRADE, 101),
        ("GET", "/chat.ws", UPGRADE, 101),
        ("POST", "/chat", "", 204),
    ] {
        assert!(routes.contains(route), "{route}");
        wait(route, || {
            (ask(method, route, headers, &valid).0 == status).then_some(())
        });
    }

    let web = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("web"));
    let web: BTreeSet<Vec<u8>> = web.iter().map(|it| fs::read(it).unwrap()).collect();
    let tickets = [
        String::new(),
        with(&expired),
        with(&revoked),
        with(renewed.as_str().unwrap()),
    ];
    for (route, ticket) in routes
        .iter()
        .flat_map(|it| tickets.iter().map(move |ticket| (it, ticket)))
    {
        for (method, headers) in [("GET", ""), ("GET", UPGRADE), ("POST", ""), ("PUT", "")] {
            let (status, body) = ask(method, route, headers, ticket);
            let is_refusal =
                matches!(status, 307 | 403..=405) && !text(&body).contains("Confidential");
            assert!(
                is_refusal || status == 200 && web.contains(&body),
                "{method} {route} {ticket}: {status} {}",
                text(&body)
            );
        }
    }
}

#[test]
fn a_public_channel_is_not_made_private_and_a_private_one_stays_so_without_its_settings() {
    let mut public = Live::new(&[]);
    public.stop();
    let (code, _, error) = run(public.town.on(0, &["live", "--private"]));
    assert!(code == 3 && error.contains("--private --folder"), "{error}");

    let mut private = Live::new(&["--private"]);
    private.stop();
    fs::remove_file(private.town.peer(0).join("channel.json")).unwrap();
    private.start(&[]);
    let status = |path: &str| request(private.at(), "GET", path, "", b"").0;
    assert_eq!(status("/about.json"), 403);
    assert_eq!(
        status(&format!(
            "/about.json?ticket={}",
            ticket_of(private.address("watch"))
        )),
        200
    );
}

/// An invited node that serves the viewers of a private channel.
pub struct Friend {
    pub key: String,
    at: String,
    join: String,
}

impl Friend {
    pub fn invite(live: &Live) -> Friend {
        let mut friend = Friend {
            key: String::new(),
            at: format!("127.0.0.1:{}", free_ports(1)),
            join: live.address("join").to_owned(),
        };
        let (code, _, error) = run(friend.command(live));
        assert_eq!(code, 3, "{error}");
        friend.key = error.split("hamlet invite ").nth(1).unwrap()[..64].to_owned();
        let invitation = run(live.town.on(0, &["invite", &friend.key])).1;
        let file = live.town.path("friend/hamlet.toml");
        let settings = fs::read_to_string(&file).unwrap();
        let invitation = invitation.trim();
        fs::write(file, format!("invitation = \"{invitation}\"\n{settings}")).unwrap();
        friend
    }

    fn command(&self, live: &Live) -> Command {
        let mut command = live.at_viewer("friend", &["node", "--viewers", "9"]);
        command.args(["--join", &self.join, "--http", &self.at]);
        command
    }

    pub fn start(&self, live: &Live) -> Process {
        let process = live.town.start("friend", self.command(live));
        wait("the friend", || TcpStream::connect(&self.at).ok());
        process
    }

    /// Creates a link, and returns the ticket of its page once that names the friend.
    pub fn ticket(live: &Live, name: &str) -> String {
        let link = link(live, &["--name", name]);
        let path = format!("/channel.json?ticket={}", ticket_of(&link));
        wait("a ticket that names the friend", || {
            let entry: Value =
                serde_json::from_slice(&request(live.at(), "GET", &path, "", b"").1).ok()?;
            entry["other_nodes"]
                .get(0)
                .and(entry["fragment"].as_str().map(str::to_owned))
        })
    }

    /// That of a request for video.
    pub fn status(&self, ticket: &str) -> u16 {
        let path = format!("/live.mp4?after=&player=1&ticket={ticket}");
        request(&self.at, "GET", &path, "", b"").0
    }

    pub fn answers(&self, ticket: &str, status: u16) {
        let what = format!("status {status} at the friend");
        wait(&what, || (self.status(ticket) == status).then_some(()));
    }
}

#[test]
fn a_node_needs_an_invitation_and_serves_no_link_that_was_revoked_while_it_was_away() {
    let mut live = Live::new(&["--private"]);
    let friend = Friend::invite(&live);
    let with_friend = ["--clip", "--with", &friend.key];
    live.start(&with_friend);
    let node = friend.start(&live);
    let [first, second, third, valid] =
        ["First", "Second", "Third", "Valid"].map(|it| Friend::ticket(&live, it));
    friend.answers(&first, 200);
    let status = request(&friend.at, "GET", "/live.mp4?after=&player=1", "", b"").0;
    assert_eq!(status, 401);
    live.ask(&["link", "--revoke", "First"]);
    friend.answers(&first, 403);
    friend.answers(&second, 200);

    node.stop();
    let unconfirmed = live.ask(&["link", "--revoke", "Second"])["unconfirmed"].take();
    assert_eq!(unconfirmed.as_array().unwrap().len(), 1);
    live.start(&[]);
    live.ask(&["link", "--revoke", "Third"]);
    live.stop();
    let _node = friend.start(&live);
    let statuses = || [&first, &second, &third, &valid].map(|it| friend.status(it));
    assert_eq!(statuses(), [403, 503, 503, 503]);
    live.start(&with_friend);
    wait("the list of links", || {
        let statuses = statuses();
        assert!(!statuses[..3].contains(&200), "{statuses:?}");
        (statuses == [403, 403, 403, 200]).then_some(())
    });
}

/// The status with which the channel's page is let in under a link.
pub fn opens(live: &Live, link: &str) -> u16 {
    let path = format!("/channel.json?ticket={}", ticket_of(link));
    request(live.at(), "GET", &path, "", b"").0
}

pub fn overview(live: &Live) -> Value {
    let key = key_of(live.address("admin"));
    serde_json::from_slice(&request(live.at(), "GET", "/admin.json", &key, b"").1).unwrap()
}

fn is_diagnosed(live: &Live, reason: &str) -> bool {
    let diagnoses = overview(live)["diagnoses"].take();
    let mut diagnoses = diagnoses.as_array().unwrap().iter();
    diagnoses.any(|it| it["reason"] == reason)
}

#[test]
fn changes_that_the_disk_refuses_take_effect_and_are_reported_and_stored_later() {
    let mut live = Live::new(&["--private"]);
    let leaked = live.address("watch").to_owned();
    // A file is replaced by way of a draft, which cannot be written where a folder stands.
    let drafts = ["links.json", "taken-back", "channel.json", "control.json"];
    let drafts = drafts.map(|it| live.town.peer(0).join(format!("{it}.new")));
    drafts.iter().for_each(|it| fs::create_dir(it).unwrap());
    let revoke = ["link", "--revoke", "Main link", "--json", "-"];
    let (code, revoked, error) = run(live.town.on(0, &revoke));
    assert!(
        code == 8 && error.contains("a restart would undo"),
        "{error}"
    );
    let revoked: Value = serde_json::from_str(&revoked).unwrap();
    assert!(revoked["not_stored"].is_string(), "{revoked}");
    let new = link(&live, &[]);
    assert_eq!([&leaked, &new].map(|it| opens(&live, it)), [403, 200]);
    assert!(is_diagnosed(&live, "not_stored"));
    let has_room = |live: &Live| {
        drafts.iter().for_each(|it| fs::remove_dir(it).unwrap());
        wait("the disk", || {
            (!is_diagnosed(live, "not_stored")).then_some(())
        });
    };
    has_room(&live);

    drop(live.process.take());
    drafts.iter().for_each(|it| fs::create_dir(it).unwrap());
    live.start(&["--title", "Full"]);
    let main = live.address("watch").to_owned();
    let statuses = |live: &Live| [&leaked, &new, &main].map(|it| opens(live, it));
    assert_eq!(statuses(&live), [403, 200, 200]);
    has_room(&live);
    let title = || town::ask(live.town.on(0, &["channel"]));
    assert_eq!(wait("commands", title)["title"], "Full");
    live.start(&[]);
    assert_eq!(statuses(&live), [403, 200, 200]);
    assert_eq!(overview(&live)["title"], "Full");
}

#[test]
fn a_channel_whose_main_link_cannot_be_created_goes_live_and_says_why() {
    let live = Live::new(&[
        "--private",
        "--clip",
        "--server-only",
        "--upload-limit",
        "100kbit",
    ]);
    assert!(!live.address("watch").contains('#') && is_diagnosed(&live, "no_link"));
    wait("the show", || {
        (overview(&live)["live"] == true).then_some(())
    });
}

#[test]
fn the_streamers_own_link_outlasts_all_others_until_it_is_revoked_or_the_keys_are_new() {
    let mut live = Live::new(&["--private"]);
    let own = |live: &Live| overview(live)["own_fragment"].as_str().unwrap().to_owned();
    let first = own(&live);
    live.ask(&["link", "--revoke", "Main link"]);
    assert_eq!(opens(&live, &first), 200);
    live.start(&["--server-only"]);
    assert_eq!((own(&live), opens(&live, &first)), (first.clone(), 200));
    live.ask(&[
        "link",
        "--revoke",
        &format!("http://localhost/chat#{first}"),
    ]);
    let second = own(&live);
    assert_eq!([&first, &second].map(|it| opens(&live, it)), [403, 200]);
    let main = live.address("watch").to_owned();
    live.start(&["--new-keys"]);
    let links = [first, second, own(&live), main.clone()];
    assert_eq!(links.map(|it| opens(&live, &it)), [403, 403, 200, 200]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long slow`"]
async fn viewers_of_two_links_relay_if_the_streamer_allows_it_until_one_is_revoked() {
    let live = Live::new(&["--private", "--clip", "--chat", "--title", "Confidential"]);
    let mut admin = Viewer::open(live.address("admin"), "confirm = () => true").await;
    admin.click("link-across").await;
    submit(&mut admin, &[("link-name", "Ann <b>")]).await;
    admin.says("shared", "Ann <b>").await;
    let address = admin.until("document.getElementById('link').value").await;
    let mut stays = Viewer::open(&link(&live, &["--across-links"]), SMALL).await;
    stays.until(PLAYS).await;
    // This tab ignores that the node has ended its session, and keeps its connections to other tabs.
    let stubborn = "WebSocket = class extends WebSocket {
        set onclose(_) {}
        set onmessage(take) { super.onmessage = event => /revoked/.test(event.data) ? (window.told = true) : take(event); }
    }; RTCPeerConnection.prototype.close = RTCDataChannel.prototype.close = () => {};";
    let mut ann = Viewer::open(address.as_str().unwrap(), &format!("{stubborn}{SMALL}")).await;
    ann.until(&format!("{PLAYS} && player.state().sharing.relays > 0"))
        .await;
    submit(&mut ann, &[("chat-name", "Ann"), ("chat-text", "Hello")]).await;
    stays.says("messages", "Ann: Hello").await;
    stays.until("player.state().sharing.receivers > 0").await;

    // A viewer of another link is offered no connection, and so learns no address.
    let counting = "RTCPeerConnection = class extends RTCPeerConnection {
        constructor(...all) { super(...all); window.isPaired = true; }
    };";
    let mut apart = Viewer::open(live.address("watch"), &format!("{counting}{SMALL}")).await;
    apart.until("player.state().frames > 120").await;
    assert_eq!(apart.until("String(window.isPaired)").await, "undefined");
    drop(apart);

    press(&mut admin, "Revoke Ann <b>").await;
    ann.until("window.told").await;
    stays.until("player.state().sharing.receivers === 0").await;
    ann.until("player.state().state !== 'playing'").await;
    stays.until(PLAYS).await;

    for (address, says) in [
        (address.as_str().unwrap(), "was revoked"),
        (&format!("http://{}/", live.at()), "is private"),
    ] {
        ann.page = ann.browser.open(address, "").await.unwrap();
        ann.says("says", says).await;
    }
    let embed = link(&live, &["--server-only"]).replace("/#", "/embed#");
    ann.page = ann.browser.open(&embed, SMALL).await.unwrap();
    ann.says("sharing", "through the server only").await;
    ann.until(PLAYS).await;
}
