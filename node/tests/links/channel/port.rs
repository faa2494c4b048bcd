//! The channel's public port, as players and reverse proxies use it.

use crate::support::{
    live::Live,
    town::{text, wait},
};
use hamlet_tabs::message::VERSION;
use serde_json::Value;
use std::{
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder};

/// The answer to a request with one more header, as a local proxy passes it on from this host.
fn forwarded(live: &Live, host: u8, path: &str, header: &str) -> Vec<u8> {
    let mut socket = TcpStream::connect(("127.0.0.1", live.town.port + 1)).unwrap();
    let request =
        format!("GET /{path} HTTP/1.0\r\nX-Forwarded-For: 203.0.113.{host}\r\n{header}\r\n\r\n");
    socket.write_all(request.as_bytes()).unwrap();
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer).unwrap();
    answer
}

fn get(live: &Live, host: u8, path: &str) -> String {
    text(&forwarded(live, host, path, "Accept: */*"))
}

/// What follows each occurrence of a name, up to a separator.
fn values<'a>(text: &'a str, name: &str) -> Vec<&'a str> {
    let values = text.split(name).skip(1);
    values
        .filter_map(|it| it.split([',', '"', '\r', '\n']).next())
        .collect()
}

#[test]
#[ignore = "needs ffmpeg"]
fn the_public_playlist_has_sizes_peak_rates_and_one_numbering() {
    let live = Live::new(&["--clip", "--qualities", "180p=2Mbit,144p"]);
    assert!(get(&live, 1, "").contains(live.address("playlist")));
    let master = get(&live, 1, "hls/live.m3u8");
    assert_eq!(values(&master, "RESOLUTION="), ["320x180", "256x144"]);
    let peak: u64 = values(&master, "BANDWIDTH=")[0].parse().unwrap();
    assert!((2_800_000..3_200_000).contains(&peak), "{master}");
    let queries = values(&master, "live.m3u8");
    let playlist = |at: usize| get(&live, 1, &format!("hls/live.m3u8{}", queries[at]));
    let number = wait("the first segments to leave the playlist", || {
        let first = playlist(0);
        let [media, discontinuity] =
            [0, 1].map(|at| values(&first, "SEQUENCE:")[at].parse::<u64>().unwrap());
        (media % (1 << 31) > discontinuity + 2).then_some(media)
    });
    assert_eq!(
        values(&playlist(0), "ITY-SEQUENCE:"),
        values(&playlist(1), "ITY-SEQUENCE:")
    );
    let lengths = [0, 1, 2].map(|at| {
        forwarded(
            &live,
            1,
            &format!("hls/{number}.ts{}", queries[at]),
            "Accept: */*",
        )
        .len()
    });
    assert!(
        lengths[0] > lengths[1] && lengths[1] > lengths[2] && lengths[2] > 1_000,
        "{lengths:?}"
    );
}

#[test]
fn beside_a_visitor_one_tab_of_this_host_is_outside_the_upload_limit() {
    let words = "--clip --fixed-rate --upload-limit 100kbit --viewers 9 --trusted-proxy 127.0.0.1";
    let live = Live::new(&words.split(' ').collect::<Vec<_>>());
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let ticket = ticket.split_once('.').unwrap().0;
    let address = format!("ws://{}/live.ws?ticket={ticket}", live.at());
    let (direct, proxied) = (("Accept", "*/*"), ("Via", "1.1 proxy"));
    let headers = [("X-Forwarded-For", "203.0.113.1"), proxied, direct, direct];
    let mut tabs = headers.map(|(name, value)| {
        let request = ClientRequestBuilder::new(address.parse().unwrap()).with_header(name, value);
        let mut tab = tungstenite::connect(request).unwrap().0;
        // It has joined before the next one connects.
        while !tab.read().unwrap().is_binary() {}
        tab
    });
    wait(
        "all but the visitor and the first direct tab to wait",
        || {
            let waits = tabs.each_mut().map(|tab| {
                loop {
                    let message = tab.read().unwrap().into_data();
                    let message: Value = serde_json::from_slice(&message).unwrap_or_default();
                    if let Some(waits) = message["waits"].as_bool() {
                        break waits;
                    }
                }
            });
            (waits == [false, true, false, true]).then_some(())
        },
    );
}

#[test]
fn a_tab_of_another_version_is_told_to_reload_and_each_version_is_logged_once() {
    let live = Live::new(&["--clip"]);
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let ticket = ticket.split_once('.').unwrap().0;
    let [older, newer] = [VERSION - 1, VERSION + 1].map(|it| format!("&version={it}"));
    for version in [&older, &older, &newer] {
        let address = format!("ws://{}/live.ws?ticket={ticket}{version}", live.at());
        let mut tab = tungstenite::connect(address).unwrap().0;
        let answer: Value = serde_json::from_slice(&tab.read().unwrap().into_data()).unwrap();
        assert_eq!(answer["status"], 426, "{version}");
        assert!(answer["error"].as_str().unwrap().contains("reload"));
        assert!(tab.read().unwrap().is_close());
    }
    let source = live.process.as_ref().unwrap();
    source.logs(&format!("its tab protocol is {}", VERSION + 1));
    assert_eq!(source.log().matches("is told to reload").count(), 2);
}

#[test]
fn behind_a_trusted_proxy_viewers_count_by_their_own_addresses() {
    let site = "https://www.example.org/tv/";
    let live = Live::new(&["--clip", "--site", site, "--trusted-proxy", "127.0.0.1"]);
    assert_eq!(live.address("watch"), site);
    get(&live, 1, "");
    assert_eq!(live.ask(&["channel"])["reached_from_outside"], true);
    let channel = get(&live, 1, "channel.json");
    let ticket = values(&channel, r#""fragment":""#)[0];
    let answer = |host, player| {
        let path = format!("hls/0.ts?ticket={ticket}&player={player}");
        get(&live, host, &path)
    };
    let is_admitted = |host, player| !answer(host, player).contains("viewer limit");
    assert_eq!((0..70).filter(|player| is_admitted(1, *player)).count(), 50);
    assert_eq!(values(&answer(1, 70), "retry-after: "), ["2"]);
    assert!(is_admitted(2, 70));
}

#[test]
fn the_pages_files_keep_to_the_upload_limit_and_are_cached() {
    let live = Live::new(&["--upload-limit", "1Mbit"]);
    let begun = Instant::now();
    let file = forwarded(&live, 1, "tab/verifier.wasm", "Accept: */*");
    assert!(file.len() > 400_000 && begun.elapsed() > Duration::from_secs(2));
    let cached = format!(
        "If-None-Match: W/\"{}\"",
        values(&text(&file), "etag: \"")[0]
    );
    let again = |path| text(&forwarded(&live, 1, path, &cached)[9..12]);
    assert_eq!(
        ["tab/verifier.wasm", "player.js"].map(again),
        ["304", "200"]
    );
}
