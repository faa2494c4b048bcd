//! A channel, from `hamlet live` to browsers.

mod adaptive;
mod admin;
pub mod chat;
mod claims;
mod controls;
pub mod crowd;
mod guests;
mod hls;
mod home;
mod mishaps;
mod on_show;
mod pages;
mod port;
pub mod private;
mod qualities;
mod recipes;
mod recordings;
mod replay;
mod rival;
mod second_events;
mod secrets;
mod shows;
mod stored;
mod studio;

use super::ask;
use crate::support::{
    benchmark::within,
    hosts::Host,
    live::Live,
    town::{run, wait},
    viewer::{PLAYS, SMALL, Viewer},
};
use std::{
    fs, thread,
    time::{Duration, Instant},
};

const MARKUP: &str = "<img src=x onerror=alert(1)> & \"Grüße\"";
pub const CLIP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/video/assets/clip.ts");

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn one_command_gives_a_page_that_lasts_from_one_show_to_the_next() {
    let mut live = Live::new(&["--clip", "--title", "First"]);
    let mut viewer = live.playing().await;
    viewer.says("title", "First").await;
    viewer.says("audience", "1 watching").await;
    viewer.says("sharing", "Verified").await;
    live.ask(&["channel", "--title", MARKUP]);
    viewer.says("title", MARKUP).await;

    // Not even the node's token opens anything else on the viewers' port.
    let control = fs::read(live.town.peer(0).join("control.json")).unwrap();
    let token = serde_json::from_slice::<serde_json::Value>(&control).unwrap()["token"].take();
    for path in [
        "/api/v1/status",
        "/api/v1/channel",
        "/metrics",
        "/live.ts",
        "/live.mp4",
        "/segments",
        "/publish",
    ] {
        let path = format!("{path}?token={}", token.as_str().unwrap());
        assert_eq!(
            ["GET", "POST"].map(|it| ask(live.at(), it, &path).0),
            [404; 2],
            "{path}"
        );
    }

    let before = live.addresses.clone();
    live.start(&[]);
    assert_eq!(live.addresses, before);
    viewer.says("says", "The last show ended just now").await;
    viewer.says("title", MARKUP).await;
    let obs = live.encoder(&format!(
        "-re -stream_loop -1 -i {CLIP} -c copy -f flv {}",
        live.rtmp()
    ));
    let _obs = live.town.start("obs", obs);
    viewer.until(PLAYS).await;
    assert_eq!(live.ask(&["channel"])["live"], true);
    let (code, _, error) =
        run(live.encoder(&format!("-i {} -t 1 -f null -", live.address("watch"))));
    assert_eq!(code, 0, "ffmpeg plays the page's address: {error}");

    // The address to give out follows the settings, not the genesis.
    let moved = "/dns4/localhost/udp/4711/quic-v1";
    live.start(&["--address", moved]);
    let status = live.ask(&["status"]);
    assert!(
        status["streams"][0]["address"]
            .as_str()
            .unwrap()
            .ends_with(moved)
    );
    assert_eq!(status["connectivity"]["published"][0], moved);
}

#[test]
#[ignore = "needs ffmpeg"]
fn an_encoder_takes_over_from_a_file_which_goes_on_afterwards() {
    let live = Live::new(&["--clip"]);
    let link = live.ask(&["link"])["link"].take();
    let about = format!(
        "/live.json?ticket={}",
        link.as_str().unwrap().split_once('#').unwrap().1
    );
    let shows = |height: u32| {
        let text = format!("\"height\":{height}");
        wait(&text, || {
            ask(live.at(), "GET", &about)
                .1
                .contains(&text)
                .then_some(())
        });
    };
    shows(720);
    let words = format!(
        "-re -f lavfi -i testsrc2=s=160x90 -c:v libx264 -tune zerolatency -g 25 -f flv {}",
        live.rtmp()
    );
    let obs = live.town.start("obs", live.encoder(&words));
    shows(90);
    drop(obs);
    shows(720);
}

#[test]
fn sixty_viewers_at_six_nodes_are_counted() {
    let live = Live::new(&["--clip"]);
    let nodes: Vec<_> = (1..6)
        .map(|number| live.join(&format!("viewer-{number}"), &[]))
        .collect();
    let own = live.ask(&["link"])["link"].take();
    let links = nodes.iter().map(|(_, link)| link.as_str());
    let links: Vec<_> = links
        .chain(own.as_str())
        .map(|link| link[7..].split_once("/w#").unwrap())
        .collect();
    let begun = Instant::now();
    wait("all nodes to count all viewers", || {
        let counts = |(at, ticket): &(&str, &str)| {
            for player in 0..10 {
                ask(
                    at,
                    "GET",
                    &format!("/live.mp4?after=0.0&player={player}&ticket={ticket}"),
                );
            }
            let about = ask(at, "GET", &format!("/live.json?ticket={ticket}")).1;
            about.contains("\"audience\":60")
        };
        let counted = thread::scope(|scope| {
            let nodes: Vec<_> = links
                .iter()
                .map(|link| scope.spawn(move || counts(link)))
                .collect();
            nodes.into_iter().all(|node| node.join().unwrap())
        });
        if !counted {
            thread::sleep(Duration::from_millis(500));
        }
        counted.then_some(())
    });
    within(Duration::from_secs(10), begun.elapsed(), "all are counted");
    wait("them to have left", || {
        (live.ask(&["channel"])["audience"] == 0).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_phones_video_is_upright_an_mp3_plays_and_a_reload_keeps_its_session() {
    let mut live = Live::on(Host::this());
    let [plain, phone, radio] =
        ["plain.mp4", "phone.mp4", "radio.mp3"].map(|it| live.town.path(it).display().to_string());
    for words in [
        format!("-f lavfi -i testsrc2=s=160x90:d=4 -pix_fmt yuv420p {plain}"),
        format!("-f lavfi -i sine=d=4 {radio}"),
    ] {
        assert_eq!(run(live.encoder(&words)).0, 0);
    }
    // The matrix of the track's header turns it by a quarter (ISO/IEC 14496-12, 8.3.2).
    let mut bytes = fs::read(plain).unwrap();
    let matrix = bytes.windows(4).rposition(|it| it == b"tkhd").unwrap() + 44;
    let turned = [0, 1 << 16, 0, -1 << 16, 0].map(i32::to_be_bytes);
    bytes[matrix..matrix + 20].copy_from_slice(turned.as_flattened());
    fs::write(&phone, bytes).unwrap();

    live.start(&[&phone, "--loop"]);
    let link = live.ask(&["link", "--viewers", "1"])["link"].take();
    let session = "sessionStorage.getItem('hamlet-player')";
    let early = format!("window.kept = {session}; {SMALL}");
    let mut viewer = Viewer::open(link.as_str().unwrap(), &early).await;
    viewer
        .until("video.videoWidth === 90 && video.videoHeight === 160")
        .await;
    viewer
        .until("(window.old = true, !location.reload())")
        .await;
    let first = viewer
        .until("!window.old && player.state().first_picture_ms")
        .await;
    let first = Duration::from_millis(first.as_u64().unwrap());
    within(
        Duration::from_secs(3),
        first,
        "a reloaded page's first frame",
    );
    // It has taken over the session, and not waited until that ended.
    let sessions = format!("(dispatchEvent(new Event('pagehide')), [window.kept, {session}])");
    let sessions = viewer.until(&sessions).await;
    assert!(
        sessions[0].is_string() && sessions[0] == sessions[1],
        "{sessions}"
    );
    viewer
        .until("(window.old = true, !location.reload())")
        .await;
    // The page has to be loaded before its node stops.
    viewer
        .until("!window.old && player.state().first_picture_ms")
        .await;

    live.start(&[&phone, "--loop", "--qualities", "144p"]);
    let mut scaled = live.playing().await;
    let size = scaled
        .until("[video.videoWidth, video.videoHeight].join('x')")
        .await;
    assert_eq!(size, "90x160");
    drop(scaled);

    live.start(&[&radio, "--loop"]);
    viewer
        .until("player.state().codecs === 'mp4a.40.2' && player.state().state === 'playing'")
        .await;
}
