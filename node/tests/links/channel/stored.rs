//! The folders of channels as releases wrote them; `tests/stored/README.md` says how.

use super::{
    CLIP,
    private::{opens, overview},
    shows::{export, widths},
};
use crate::support::{
    hosts::Host,
    live::Live,
    town::{Town, text, wait},
    viewer::PLAYS,
};
use flate2::read::GzDecoder;
use serde_json::{Value, json};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
};
use tar::Archive;

/// Unpacks a channel whose genesis names the first of these ports. Returns it, and the JSON files of these names beside it.
fn unpack<const N: usize>(packed: &[u8], ports: u16, names: [&str; N]) -> (Live, [Value; N]) {
    let mut live = Live::on(Host::this());
    live.town = Town::at(ports, 1);
    let folder = live.town.path("town");
    Archive::new(GzDecoder::new(packed))
        .unpack(&folder)
        .unwrap();
    fs::rename(folder.join("channel"), live.town.peer(0)).unwrap();
    let read = |name| serde_json::from_slice(&fs::read(folder.join(name)).unwrap()).unwrap();
    (live, names.map(read))
}

/// Checks that all of `before` is in `now`, where objects may have more fields.
#[track_caller]
fn assert_kept(now: &Value, before: &Value) {
    match (now, before) {
        (_, Value::Object(fields)) => fields
            .iter()
            .for_each(|(name, it)| assert_kept(&now[name], it)),
        (Value::Array(now), Value::Array(before)) if now.len() == before.len() => {
            now.iter()
                .zip(before)
                .for_each(|(now, it)| assert_kept(now, it));
        }
        _ => assert_eq!(now, before),
    }
}

/// The body of the answer to a request with one more header.
fn request(live: &Live, line: &str, header: &str, body: &str) -> Vec<u8> {
    let mut socket = TcpStream::connect(live.at()).unwrap();
    let length = body.len();
    write!(
        socket,
        "{line} HTTP/1.0\r\n{header}\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .unwrap();
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer).unwrap();
    let head = answer.windows(4).position(|it| it == b"\r\n\r\n");
    answer.split_off(head.unwrap() + 4)
}

#[test]
fn a_released_channel_keeps_its_settings_shows_profile_and_bans() {
    keeps_shows(include_bytes!("../../stored/7cd4bc3/shows.tar.gz"), 9_795);
}

#[test]
fn a_released_channel_keeps_what_it_offers_its_fixed_rate_and_its_moderators() {
    let [now, before] = keeps_shows(include_bytes!("../../stored/6d23ded/shows.tar.gz"), 9_775);
    for part in ["adaptive_rate", "moderator_key"] {
        assert!(!before[part].is_null(), "{part}");
        assert_kept(&now[part], &before[part]);
    }
}

/// Checks a folder of `record-shows`. Returns what its admin page says now, and what it said.
fn keeps_shows(packed: &[u8], ports: u16) -> [Value; 2] {
    let (mut live, [addresses, admin, mut shows]) = unpack(
        packed,
        ports,
        ["addresses.json", "admin.json", "shows.json"],
    );
    // The release too hides the sound check once it is over.
    shows[0]["public"] = false.into();
    assert_kept(&live.ask(&["shows"]), &shows);
    for show in shows.as_array().unwrap() {
        let stored = fs::read(export(
            &live,
            &show["number"].to_string(),
            &format!("{}.ts", show["number"]),
        ))
        .unwrap();
        assert!(
            stored.len() as u64 > show["bytes"].as_u64().unwrap() / 2,
            "{show}"
        );
    }

    // Chat and recording are on by `[live]`.
    live.start(&["--trusted-proxy", "127.0.0.1"]);
    assert_kept(&live.addresses, &addresses);
    let key = format!(
        "x-hamlet-key: {}",
        live.address("admin").split_once('#').unwrap().1
    );
    let get = |path: &str| request(&live, &format!("GET /{path}"), &key, "");
    let now: Value = serde_json::from_slice(&get("admin.json")).unwrap();
    for part in [
        "/title",
        "/profile",
        "/picture",
        "/chat",
        "/bans",
        "/history/rules/slow_s",
    ] {
        assert_kept(now.pointer(part).unwrap(), admin.pointer(part).unwrap());
    }
    assert_kept(&now["shows"], &shows);
    assert_eq!(
        get("picture"),
        fs::read(live.town.path("town/picture.png")).unwrap()
    );
    let about: Value = serde_json::from_slice(&get("about.json")).unwrap();
    assert_kept(
        &about["shows"],
        &json!([{ "title": "Plain" }, { "title": "Pinned" }]),
    );
    for (token, host, is_banned) in [("troll", 1, true), ("new", 9, true), ("new", 1, false)] {
        let post = json!({ "token": token, "name": "Ann", "text": "hello" }).to_string();
        let from = format!("X-Forwarded-For: 203.0.113.{host}");
        let answer = text(&request(&live, "POST /chat", &from, &post));
        assert_eq!(
            answer.contains("banned"),
            is_banned,
            "{token} at {host}: {answer}"
        );
    }
    [now, admin]
}

#[test]
fn a_released_private_channel_keeps_its_links_revocations_and_switches() {
    let packed = include_bytes!("../../stored/62e47f5/private.tar.gz");
    let (mut live, [addresses, admin, revoked]) = unpack(
        packed,
        9_785,
        ["addresses.json", "admin.json", "revoked.json"],
    );
    live.start(&["--keep-shows", "5", "--plain-http"]);
    assert_kept(&live.addresses, &addresses);
    let now = overview(&live);
    for part in ["title", "links", "chat", "recording", "moderator_key"] {
        assert_kept(&now[part], &admin[part]);
    }
    let links = admin["links"].as_array().unwrap().iter().chain([&revoked]);
    let statuses = links.map(|it| opens(&live, it["link"].as_str().unwrap()));
    assert_eq!(Vec::from_iter(statuses), [200, 200, 200, 200, 403]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_released_channel_keeps_its_addresses_title_roster_and_video() {
    let packed = include_bytes!("../../stored/50a57a4/channel.tar.gz");
    let (mut live, [addresses, amended]) =
        unpack(packed, 9_790, ["addresses.json", "amended.json"]);

    let [mp4, ts] = ["old.mp4", "old.ts"].map(|it| widths(&export(&live, "1", it)));
    assert!(mp4.len() > 40 && mp4 == ts, "{mp4:?} {ts:?}");

    live.start(&["--keep", "1GB"]);
    assert_kept(&live.addresses, &addresses);
    let status = wait("its term", || {
        Some(live.ask(&["status"])).filter(|it| it["term"].is_object())
    });
    assert_eq!(status["term"]["banned_keys"], amended["banned"]);
    assert_eq!(status["streams"][1]["max_bits_per_s"], 2_000_000);

    let mut viewer = live.open().await;
    viewer.says("title", "Grüße from before").await;
    let kept = viewer.until("player.state().about.kept").await;
    assert_eq!(kept["from_unix_ms"], 1_798_523_984_947_u64);
    viewer.click("replay").await;
    viewer
        .until("video.videoHeight === 90 && video.getVideoPlaybackQuality().totalVideoFrames > 40")
        .await;

    let obs = live.encoder(&format!(
        "-re -stream_loop -1 -i {CLIP} -c copy -f flv {}",
        live.rtmp()
    ));
    let _obs = live.town.start("obs", obs);
    drop(viewer);
    live.open()
        .await
        .until(&format!(
            "{PLAYS} && player.state().verified && video.videoHeight === 720"
        ))
        .await;
}
