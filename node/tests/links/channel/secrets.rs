//! A channel's lasting secrets stay out of logs, command lines, the addresses that pages request, and plain HTTP.

use super::private::{key_of, opens, overview, request, ticket_of};
use crate::support::{
    live::Live,
    tools::write_script,
    town::{run, text, wait},
    viewer::{PLAYS, SMALL, Viewer},
};
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{Read, Write, copy},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

/// As a tunnel without HTTPS says it.
const FROM_OUTSIDE: &str = "X-Forwarded-For: 203.0.113.9\r\n";

#[test]
fn neither_the_log_nor_the_browsers_command_line_has_a_secret_and_a_command_shows_them() {
    let mut live = Live::new(&["--private"]);
    live.stop();
    let [opened, printed] = ["opened", "printed"].map(|it| live.town.path(it));
    let script = format!("echo \"$1\" >{opened:?}");
    write_script(&live.town.path("xdg-open"), &script);
    let mut command = live.command(&["--open", "--log", "debug"]);
    let log = File::create(&printed).unwrap();
    command.stdout(log.try_clone().unwrap()).stderr(log);
    command.env("PATH", live.town.path(""));
    live.process = Some(live.town.start_as_it_is("live", command));
    let whole = |path, end| {
        wait(end, || {
            fs::read_to_string(path).ok().filter(|it| it.contains(end))
        })
    };
    let (opened, log) = (
        whole(&opened, "\n"),
        whole(&printed, "hamlet channel --addresses"),
    );

    assert_eq!(live.ask(&["channel", "--addresses"]), live.addresses);
    let shown = run(live.town.on(0, &["channel", "--addresses"])).1;
    for name in ["watch", "admin", "studio", "encoder_key"] {
        let secret = ticket_of(live.address(name));
        assert!(shown.contains(secret), "{name}: {shown}");
        assert!(!log.contains(secret) && !opened.contains(secret), "{name}");
    }
    let once = key_of(&opened.trim().replace("#once-", "#"));
    assert_eq!(request(live.at(), "GET", "/admin.json", &once, b"").0, 403);
    let [first, second] = [(); 2].map(|()| request(live.at(), "GET", "/admin.key", &once, b""));
    assert_eq!(text(&first.1), ticket_of(live.address("admin")));
    assert_eq!(second.0, 403);
}

#[test]
fn secrets_are_refused_over_plain_http_from_outside_unless_that_is_allowed() {
    for (options, statuses) in [
        (&[][..], [200, 200, 403, 403, 403]),
        (&["--private"], [403, 403, 403, 403, 403]),
        (
            &["--private", "--site", "https://tv.example"],
            [200, 200, 200, 204, 403],
        ),
        (&["--private", "--plain-http"], [200, 200, 200, 204, 200]),
    ] {
        let live = Live::new(options);
        let at = format!("127.0.0.1:{}", live.town.port + 1);
        let ticket = match live.address("watch").split_once('#') {
            Some(_) => format!("X-Hamlet-Ticket: {}\r\n", ticket_of(live.address("watch"))),
            None => String::new(),
        };
        let control = fs::read(live.town.peer(0).join("control.json")).unwrap();
        let control: Value = serde_json::from_slice(&control).unwrap();
        let [node, token] = ["address", "token"].map(|it| control[it].as_str().unwrap());
        let bearer = format!("Authorization: Bearer {token}\r\nX-Forwarded-Proto: http\r\n");
        let found = [
            (&at[..], "/", String::new()),
            (&at, "/about.json", ticket),
            (&at, "/admin.json", key_of(live.address("admin"))),
            (&at, "/studio.ws", key_of(live.address("studio"))),
            (node, "/api/v1/status", bearer),
        ];
        let found = found
            .map(|(at, path, secret)| request(at, "GET", path, &(secret + FROM_OUTSIDE), b"").0);
        assert_eq!(found, statuses, "{options:?}");
    }
}

#[test]
fn the_ticket_for_playlists_expires_within_hours_and_gets_no_other_that_lasts() {
    let live = Live::new(&["--private"]);
    let enter = |ticket: &str| {
        let header = format!("X-Hamlet-Ticket: {ticket}\r\n");
        serde_json::from_slice::<Value>(&request(live.at(), "GET", "/channel.json", &header, b"").1)
            .unwrap()
    };
    let until = |ticket: &Value| {
        let ticket = ticket
            .as_str()
            .unwrap()
            .parse::<hamlet_peer::storage::data::Ticket>();
        u64::from(ticket.unwrap().terms.until_unix_s)
    };
    let entry = enter(ticket_of(live.address("watch")));
    let brief = &entry["playlist_ticket"];
    assert!(until(brief) + 300 * 86_400 < until(&entry["fragment"]));
    let again = enter(brief.as_str().unwrap());
    assert_eq!(
        [&again["fragment"], &again["playlist_ticket"]].map(until),
        [until(brief); 2]
    );
    live.ask(&["link", "--revoke", "Main link"]);
    assert_eq!(opens(&live, brief.as_str().unwrap()), 403);
}

/// Passes connections on, as a reverse proxy does. Returns its address, and all that clients have sent.
fn logging_proxy(to: String) -> (String, Arc<Mutex<Vec<u8>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (at, log) = (
        listener.local_addr().unwrap(),
        Arc::<Mutex<Vec<u8>>>::default(),
    );
    let shared = log.clone();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let (Ok(mut node), log) = (TcpStream::connect(&to), shared.clone()) else {
                return;
            };
            let mut back = [&node, &client].map(|it| it.try_clone().unwrap());
            thread::spawn(move || {
                let [from, to] = &mut back;
                let _ = copy(from, to);
                to.shutdown(Shutdown::Both)
            });
            thread::spawn(move || {
                let mut buffer = [0; 8192];
                while let Ok(length @ 1..) = client.read(&mut buffer) {
                    log.lock()
                        .unwrap()
                        .extend([b"\n", &buffer[..length]].concat());
                    node.write_all(&buffer[..length])?;
                }
                node.shutdown(Shutdown::Both)
            });
        }
    });
    (at.to_string(), log)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_private_page_requests_no_address_with_a_ticket_and_shares_only_listed_links() {
    let live = Live::new(&["--private", "--clip", "--chat"]);
    let (key, picture) = (key_of(live.address("admin")), b"\x89PNG\r\n\x1a\n");
    assert_eq!(request(live.at(), "PUT", "/picture", &key, picture).0, 204);
    let (proxy, log) = logging_proxy(live.at().to_owned());
    let link = live.address("watch").replace(live.at(), &proxy);
    let mut viewer = Viewer::open(&link, SMALL).await;
    viewer.until(PLAYS).await;
    viewer
        .until("document.body.style.getPropertyValue('--picture').includes('blob:')")
        .await;
    super::chat::submit(&mut viewer, &[("chat-name", "Ann"), ("chat-text", "Hello")]).await;
    viewer.says("messages", "Ann: Hello").await;
    viewer.until("document.getElementById('share')?.id").await;
    let log = text(&log.lock().unwrap());
    let lines = Vec::from_iter(log.lines().filter(|it| it.ends_with(" HTTP/1.1")));
    for route in [
        "/channel.json",
        "/about.json",
        "/picture",
        "/live.ws",
        "/chat.ws",
        "POST /chat",
    ] {
        assert!(lines.iter().any(|it| it.contains(route)), "{route}");
    }
    assert_eq!(lines.iter().find(|it| it.contains("ticket=")), None);

    let own = overview(&live)["own_fragment"].take();
    let own = format!("http://{}/#{}", live.at(), own.as_str().unwrap());
    viewer.page = viewer.browser.open(&own, SMALL).await.unwrap();
    viewer
        .until(&format!("{PLAYS} && !document.getElementById('share')"))
        .await;
    for page in ["admin", "studio"] {
        viewer.page = viewer.browser.open(live.address(page), "").await.unwrap();
        let main = ticket_of(live.address("watch"));
        viewer
            .until(&format!(
                "document.getElementById('page').href.includes('{main}')"
            ))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn the_page_of_a_private_node_plays_by_its_printed_link_and_keeps_the_token_out_of_addresses()
{
    let live = Live::new(&["--private", "--clip"]);
    let link = live.ask(&["status"])["page"].take();
    let (page, token) = link.as_str().unwrap().split_once("#token=").unwrap();
    let mut owner = Viewer::open(page, "").await;
    owner
        .until("document.getElementById('login').checkVisibility()")
        .await;
    owner
        .until(&format!("location.hash = 'token={token}'"))
        .await;
    owner
        .until("document.querySelector('video').getVideoPlaybackQuality().totalVideoFrames > 10")
        .await;
    let addresses = "[...performance.getEntriesByType('resource').map(it => it.name), ...document.links, location].join()";
    let addresses = owner.until(addresses).await.to_string();
    assert!(
        addresses.contains("&token=") && !addresses.contains(token),
        "{addresses}"
    );
}
