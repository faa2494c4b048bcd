//! Qualities, and lines that are too slow for the best.

use crate::{
    links::ask,
    support::{
        benchmark::{target, within},
        hosts::{Host, Internet},
        live::Live,
        town::run,
        viewer::{PLAYS, Viewer},
        wall_clock::window,
    },
};
use std::time::{Duration, Instant};

/// In a page: `seen.moving` is the time in which frames have followed each other within 200 ms.
const MOVING: &str = "window.seen = { moving: 0, last: 0 };
    addEventListener('load', () => {
        Object.assign(video.style, { width: '160px', height: '90px' });
        const frame = now => {
            if (now - seen.last < 200) seen.moving += now - seen.last;
            seen.last = now;
            video.requestVideoFrameCallback(frame);
        };
        video.requestVideoFrameCallback(frame);
    })";

/// A film with sound whose noise fills any rate. Its own is 1.1 Mbit/s.
fn film(live: &Live) -> String {
    let film = live.town.path("film.ts").display().to_string();
    let words = format!(
        "-f lavfi -i testsrc2=s=320x240:r=25,noise=alls=25:allf=t -f lavfi -i sine -t 8 -c:v libx264 -preset ultrafast -g 25 \
         -b:v 950k -maxrate 950k -bufsize 300k -c:a aac {film}"
    );
    assert_eq!(run(live.encoder(&words)).0, 0);
    film
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long slow`"]
async fn a_tab_fetches_only_the_quality_that_it_plays_and_others_play_the_first() {
    let mut live = Live::on(Host::this());
    live.start(&[&film(&live), "--loop", "--qualities", "240p=1Mbit,144p"]);
    let mut viewer = live.playing().await;
    viewer.until("video.videoHeight === 240").await;
    viewer.choose("quality", "144").await;
    viewer.until("video.videoHeight === 144").await;
    let begun = Instant::now();
    let before = viewer.state().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let after = viewer.state().await;
    let [before, bytes] =
        [&before, &after].map(|it| it["sharing"]["from_node_bytes"].as_u64().unwrap());
    let bits_per_s = (bytes - before) as f64 * 8.0 / begun.elapsed().as_secs_f64();
    assert!(bits_per_s < 500e3, "{after}");
    assert!(after["verified"] == true && after["errors"] == 0, "{after}");
    viewer.choose("quality", "1").await;
    viewer
        .until("player.state().codecs === 'mp4a.40.2' && player.state().state === 'playing'")
        .await;

    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let get = |path: &str| {
        ask(
            live.at(),
            "GET",
            &format!("{path}?player=1&ticket={ticket}"),
        )
        .1
    };
    assert!(get("/live.json").contains("\"height\":240"));
    assert_eq!(
        get("/hls/live.m3u8").matches("#EXT-X-STREAM-INF").count(),
        3
    );
    let lowest = format!(
        "{}hls/live.m3u8?quality=144&ticket={ticket}",
        live.address("watch")
    );
    let (code, frames, error) = run(live.encoder(&format!("-i {lowest} -t 1 -f framecrc -")));
    assert!(code == 0 && frames.contains("192x144"), "{error}");
}

/// The target is that the video moves for this share of the next minute.
async fn moves(viewer: &mut Viewer, least: f64, how: &str) {
    let minute = window(0.0, 60.0);
    viewer.until("(seen.moving = 0, true)").await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    let share = viewer.until("[seen.moving]").await[0].as_f64().unwrap() / 60e3;
    target(
        &minute,
        share >= least,
        format!("{how} video moves for {share:.3} of the time (at least {least})"),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes three minutes"]
async fn video_moves_on_a_slow_line_and_returns_to_the_best_quality_with_it() {
    let mut internet = Internet::new();
    let (source, home) = (internet.public(), internet.public());
    let mut live = Live::on(source.clone());
    let line = |rate: &str| {
        source.sh(&format!(
            "tc qdisc replace dev wan root tbf rate {rate} burst 8k latency 300ms"
        ))
    };
    let film = film(&live);
    live.start(&[&film, "--loop", "--qualities", "240p=900kbit,144p=300kbit"]);
    let mut viewer = Viewer::on(&home, live.address("watch"), MOVING).await;
    viewer.until("video.videoHeight === 240").await;
    line("800kbit");
    moves(&mut viewer, 0.98, "with qualities").await;
    viewer.until("video.videoHeight !== 240").await;
    line("20mbit");
    let recovered = Instant::now();
    viewer.until("video.videoHeight === 240").await;
    within(
        Duration::from_secs(15),
        recovered.elapsed(),
        "the best quality is back",
    );
    assert_eq!(live.ask(&["channel"])["reached_from_outside"], true);

    live.start(&[&film, "--loop", "--fixed-rate"]);
    viewer
        .until(&format!(
            "player.state().about.qualities.length === 0 && {PLAYS}"
        ))
        .await;
    line("800kbit");
    moves(&mut viewer, 0.5, "with one quality").await;
    viewer.says("says", "slower than the stream").await;
    viewer.says("time", "slower than the stream").await;
}
