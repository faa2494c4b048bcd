//! What the admin page offers besides figures: the stream key, switches, downloads, and a link for moderators.

use super::{
    CLIP,
    chat::press,
    private::{change, key_of, request},
    shows::{export, widths},
};
use crate::support::{
    live::Live,
    town::{run, text, wait},
    viewer::{SMALL, Viewer},
};
use hamlet_tabs::message::VERSION;
use serde_json::{Value, json};
use std::{fs, net::UdpSocket};

pub fn overview(live: &Live, key: &str) -> Value {
    serde_json::from_slice(&request(live.at(), "GET", "/admin.json", &key_of(key), b"").1).unwrap()
}

pub fn switch(live: &Live, name: &str, on: bool) {
    change(live, &json!({ "switch": { "name": name, "on": on } }));
}

/// Posts to the chat, as a local proxy passes it on from this address.
fn post(live: &Live, name: &str, from: &str) -> u16 {
    let body = json!({ "token": name, "name": name, "text": "Hello" }).to_string();
    request(
        live.at(),
        "POST",
        "/chat",
        &format!("X-Forwarded-For: {from}\r\n"),
        body.as_bytes(),
    )
    .0
}

#[test]
fn the_stream_key_is_shown_only_when_asked_for_and_not_through_a_proxy() {
    let live = Live::new(&["--trusted-proxy", "127.0.0.1"]);
    live.process.as_ref().unwrap().logs("can be bypassed");
    let (key, secret) = (key_of(live.address("admin")), live.address("encoder_key"));
    assert!(
        !overview(&live, live.address("admin"))
            .to_string()
            .contains(secret)
    );
    for (header, is_shown) in [
        ("", true),
        ("Origin: http://localhost:8480\r\n", true),
        ("Origin: https://tv.example.org\r\n", false),
        ("X-Forwarded-For: 127.0.0.1\r\n", false),
        ("Forwarded: for=192.0.2.1\r\n", false),
    ] {
        let answer = request(
            live.at(),
            "POST",
            "/admin.json",
            &format!("{key}{header}"),
            br#"{"stream_key":{}}"#,
        );
        assert_eq!(text(&answer.1).contains(secret), is_shown, "{header}");
    }
}

#[test]
fn web_listen_binds_the_page_and_not_stun() {
    let live = Live::new(&[
        "--clip",
        "--trusted-proxy",
        "127.0.0.1",
        "--web-listen",
        "127.0.0.1",
    ]);
    let other = ("127.0.0.2", live.town.port + 1);
    assert!(std::net::TcpStream::connect(other).is_err());
    assert!(!live.process.as_ref().unwrap().log().contains("bypassed"));
    let entry: Value =
        serde_json::from_slice(&request(live.at(), "GET", "/channel.json", "", b"").1).unwrap();
    let address = format!(
        "ws://{}/live.ws?version={VERSION}&ticket={}",
        live.at(),
        entry["fragment"].as_str().unwrap()
    );
    let _tab = tokio_tungstenite::tungstenite::connect(address).unwrap();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_nonblocking(true).unwrap();
    wait("an answer to a binding request", || {
        socket
            .send_to(b"\0\x01\0\0\x21\x12\xa4\x42twelve bytes", other)
            .unwrap();
        socket.recv(&mut [0; 64]).ok()
    });
}

#[test]
fn switches_outlast_a_restart_and_stop_what_they_switch_off() {
    let mut live = Live::new(&["--clip"]);
    let states = |live: &Live| {
        let overview = overview(live, live.address("admin"));
        ["chat", "recording"].map(|it| overview[it] == true)
    };
    assert_eq!((states(&live), post(&live, "Ann", "")), ([false; 2], 404));
    switch(&live, "chat", true);
    switch(&live, "recording", true);
    wait("a recording", || live.ask(&["shows"]).get(0).cloned());
    live.start(&["--clip"]);
    assert_eq!((states(&live), post(&live, "Ann", "")), ([true; 2], 204));

    let options = ["--chat", "--keep-shows", "5"];
    live.start(&options);
    switch(&live, "chat", false);
    switch(&live, "recording", false);
    assert_eq!(post(&live, "Ann", ""), 404);
    let recorded = live.ask(&["shows"])[0]["bytes"].take();
    live.start(&[&options[..], &["--clip"]].concat());
    assert_eq!(request(live.at(), "GET", "/hls/live.m3u8", "", b"").0, 200);
    assert_eq!(states(&live), [false; 2]);
    live.stop();
    assert_eq!(live.ask(&["shows"])[0]["bytes"], recorded);
}

#[test]
fn a_moderators_link_moderates_and_does_nothing_else() {
    let live = Live::new(&[
        "--chat",
        "--title",
        "Confidential",
        "--trusted-proxy",
        "127.0.0.1",
    ]);
    change(&live, &json!({ "moderators": true }));
    let key = overview(&live, live.address("admin"))["moderator_key"].take();
    let key = key.as_str().unwrap();
    let status = |change: Value| {
        request(
            live.at(),
            "POST",
            "/admin.json",
            &key_of(key),
            change.to_string().as_bytes(),
        )
        .0
    };
    for (name, from) in [
        ("Ann", "2a00:1:0:1::1"),
        ("Bob", "2a00:1:0:2::1"),
        ("Eve", "2a00:1:0:100::1"),
    ] {
        assert_eq!(post(&live, name, from), 204);
    }
    let seen = overview(&live, key);
    let fields: Vec<_> = seen.as_object().unwrap().keys().collect();
    assert_eq!(fields, ["bans", "chat", "history", "neighbours", "role"]);
    let id = &seen["history"]["added"][1]["id"];
    assert_eq!(
        (
            &seen["neighbours"][id.to_string()],
            seen["neighbours"].as_object().unwrap().len()
        ),
        (&json!(1), 3)
    );
    assert_eq!(status(json!({ "chat": { "ban": id } })), 204);
    assert_eq!(post(&live, "Cy", "2a00:1:0:3::1"), 403);
    assert_eq!(status(json!({ "chat": { "spare": id } })), 204);
    assert_eq!(
        ["Cy", "Bob"].map(|it| post(&live, it, "2a00:1:0:3::1")),
        [204, 403]
    );

    for forbidden in [
        json!({ "chat": { "say": "Hello" } }),
        json!({ "title": "Mine" }),
        json!({ "profile": {} }),
        json!({ "show": { "number": 1, "action": "remove" } }),
        json!({ "switch": { "name": "chat", "on": false } }),
        json!({ "moderators": true }),
        json!({ "link": { "seconds": 60 } }),
        json!({ "revoke": "Main link" }),
        json!({ "download": 1 }),
        json!({ "stream_key": {} }),
    ] {
        assert_eq!(status(forbidden.clone()), 403, "{forbidden}");
    }
    assert_eq!(
        request(live.at(), "PUT", "/picture", &key_of(key), b"").0,
        403
    );
    change(&live, &json!({ "moderators": false }));
    assert_eq!(status(json!({ "chat": { "unban": id } })), 403);
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_download_has_the_frames_of_an_export_and_works_once() {
    let live = Live::new(&["--keep-shows", "1"]);
    // Noise makes more than one box of the file.
    let noise = "-re -f lavfi -i color=s=320x180,noise=alls=100:allf=t -t 7 -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 25 -b:v 14M -maxrate 14M -bufsize 2M";
    assert_eq!(
        run(live.encoder(&format!("{noise} -f flv {}", live.rtmp()))).0,
        0
    );
    wait("its end", || {
        (live.ask(&["channel"])["live"] == false).then_some(())
    });
    let address = change(&live, &json!({ "download": 1 }))["address"].take();
    let download = || {
        request(
            live.at(),
            "GET",
            &format!("/{}", address.as_str().unwrap()),
            "",
            b"",
        )
    };
    let ((status, bytes), file) = (download(), live.town.path("download.mp4"));
    assert_eq!((status, download().0), (200, 403));
    assert!(
        bytes
            .windows(8)
            .filter(|it| it == b"\0\0\0\x01mdat")
            .count()
            > 1,
        "{} bytes",
        bytes.len()
    );
    fs::write(&file, bytes).unwrap();
    let frames = |file: &str| run(live.encoder(&format!("-i {file} -f framecrc -")));
    let exported = export(&live, "1", "export.mp4");
    assert!(widths(&exported).len() > 150);
    assert_eq!(frames(file.to_str().unwrap()), frames(&exported));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn the_page_shows_key_and_preview_links_to_a_recording_and_stands_still_under_a_finger() {
    let live = Live::new(&[
        CLIP,
        "--loop",
        "--chat",
        "--keep-shows",
        "1",
        "--trusted-proxy",
        "127.0.0.1",
    ]);
    let mut admin = Viewer::open(live.address("admin"), "").await;
    admin.says("free", "free on the disk").await;
    admin.says("outside", "Point your reverse proxy").await;
    admin.click("show-key").await;
    assert_eq!(
        admin
            .until("document.getElementById('stream-key').value")
            .await,
        live.address("encoder_key")
    );
    admin.click("show-preview").await;
    admin
        .until("preview.firstChild.contentWindow.player.state().frames > 10")
        .await;
    admin.click("show-preview").await;

    assert_eq!(
        ["Ann", "Bob"].map(|it| post(&live, it, "203.0.113.1")),
        [204; 2]
    );
    admin.says("messages", "Bob").await;
    admin
        .until("lists.dispatchEvent(new PointerEvent('pointerdown'))")
        .await;
    assert_eq!(post(&live, "Eve", "203.0.113.2"), 204);
    admin.until("(window.polls = 0, fetch = (inner => (...all) => (polls++, inner(...all)))(fetch.bind(window)))").await;
    admin.until("polls >= 2").await;
    assert_eq!(admin.until("messages.children.length").await, 2);
    press(&mut admin, "Ban: Bob").await;
    admin.says("scope", "shared with 1 other viewer").await;
    admin
        .until("!scope.querySelector('[value=browser]').click()")
        .await;
    admin.says("bans", "this browser only").await;

    let address = admin.until("stored.querySelector('a').href").await;
    wait("enough to replay", || {
        let show = &live.ask(&["shows"])[0];
        (show["to_unix_ms"].as_u64()? > show["from_unix_ms"].as_u64()? + 8000).then_some(())
    });
    admin.page = admin
        .browser
        .open(address.as_str().unwrap(), SMALL)
        .await
        .unwrap();
    admin.until("player.state().replay && player.state().state === 'playing' && location.search === '?show=1'").await;
    admin.click("live").await;
    admin
        .until("!player.state().replay && !location.search")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_ban_from_a_row_whose_message_has_gone_asks_before_it_hits_the_address() {
    let live = Live::new(&["--chat", "--trusted-proxy", "127.0.0.1"]);
    let post = |name| post(&live, name, "203.0.113.1");
    assert_eq!(["Ann", "Bob", "Eve"].map(post), [204; 3]);
    let mut admin = Viewer::open(live.address("admin"), "").await;
    admin.says("messages", "Eve").await;
    admin
        .until("lists.dispatchEvent(new PointerEvent('pointerdown'))")
        .await;
    let id = overview(&live, live.address("admin"))["history"]["added"][1]["id"].take();
    change(&live, &json!({ "chat": { "delete": id } }));
    admin.until("(window.polls = 0, fetch = (inner => (...all) => (polls++, inner(...all)))(fetch.bind(window)))").await;
    admin.until("polls >= 2").await;
    press(&mut admin, "Ban: Bob").await;
    admin
        .says("scope", "may be shared with other viewers")
        .await;
    admin
        .until("!scope.querySelector('[value=browser]').click()")
        .await;
    admin.says("bans", "this browser only").await;
    assert_eq!(["Bob", "Ann"].map(post), [403, 204]);
}
