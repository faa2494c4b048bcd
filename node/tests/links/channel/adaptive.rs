//! The bit rate follows what the upload carries to all.

use crate::links::ask;
use crate::support::{
    benchmark::within,
    hosts::Host,
    live::Live,
    town::run,
    viewer::{PLAYS, Viewer},
};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// In a page: `seen.longest` is the longest time between two frames, in milliseconds, and `seen.buffers` counts the player's buffers.
const PAUSES: &str = "window.seen = { longest: 0, last: 0, buffers: 0 };
    document.addEventListener('loadstart', () => seen.buffers++, true);
    addEventListener('load', () => {
        Object.assign(video.style, { width: '160px', height: '90px' });
        const frame = now => {
            seen.longest = Math.max(seen.longest, now - seen.last);
            seen.last = now;
            video.requestVideoFrameCallback(frame);
        };
        video.requestVideoFrameCallback(frame);
    })";
/// It carries the film to one viewer. What it leaves beside the peers' part carries that rate to four.
const LIMIT: &str = "7Mbit";
const FITTING_BITS_PER_S: f64 = 750e3;

/// 2.5 Mbit/s of noise, which fills any rate, with reordered frames and a keyframe every 8 s.
fn film(live: &Live) -> String {
    let film = live.town.path("film.ts").display().to_string();
    let words = format!(
        "-f lavfi -i testsrc2=s=160x120:r=20,noise=alls=60:allf=t,scale=512:384 -f lavfi -i sine -t 8 -c:v libx264 -preset ultrafast \
         -bf 2 -g 160 -b:v 2300k -maxrate 2300k -bufsize 600k -c:a aac -pes_payload_size 0 {film}"
    );
    assert_eq!(run(live.encoder(&words)).0, 0);
    film
}

async fn received_bytes(viewer: &mut Viewer) -> f64 {
    let bytes = &viewer.state().await["sharing"]["from_node_bytes"];
    bytes.as_f64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_tab_and_three_players_share_a_lower_rate_and_the_tab_returns_to_the_original() {
    let mut live = Live::on(Host::this());
    live.start(&[&film(&live), "--loop", "--upload-limit", LIMIT]);
    let mut viewer = Viewer::on(&Host::this(), live.address("watch"), PAUSES).await;
    viewer
        .until(&format!(
            "{PLAYS} && video.videoHeight === 384 && (seen.longest = seen.buffers = 0, true)"
        ))
        .await;

    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1.to_owned();
    let playlist = move |player: u8| format!("hls/live.m3u8?player={player}&ticket={ticket}");
    let (at, paths) = (
        live.at().to_owned(),
        [1, 2, 3].map(|it| format!("/{}", playlist(it))),
    );
    let (all_play, mut play) = tokio::sync::watch::channel(false);
    let players = std::thread::spawn(move || {
        while all_play
            .send(paths.each_ref().map(|it| ask(&at, "GET", it).0) == [200; 3])
            .is_ok()
        {
            std::thread::sleep(Duration::from_secs(1));
        }
    });
    let seated = tokio::time::timeout(Duration::from_secs(60), play.wait_for(|it| *it));
    assert!(
        seated.await.is_ok_and(|it| it.is_ok()),
        "players are refused"
    );
    viewer.until("video.videoHeight === 360").await;

    let (before, begun) = (received_bytes(&mut viewer).await, Instant::now());
    sleep(Duration::from_secs(8)).await;
    let bits_per_s =
        8.0 * (received_bytes(&mut viewer).await - before) / begun.elapsed().as_secs_f64();
    let share = bits_per_s / FITTING_BITS_PER_S;
    assert!((0.5..1.2).contains(&share), "{bits_per_s}");
    let hls = format!(
        "-i {}{} -t 1 -f framecrc -",
        live.address("watch"),
        playlist(1)
    );
    let (code, frames, error) = run(live.encoder(&hls));
    assert!(code == 0 && frames.contains("480x360"), "{frames}{error}");

    drop(play);
    players.join().unwrap();
    viewer
        .until(&format!("{PLAYS} && video.videoHeight === 384"))
        .await;
    let state = viewer.state().await;
    assert!(state["verified"] == true && state["errors"] == 0, "{state}");
    assert_eq!(viewer.until("[seen.buffers]").await[0], 0, "{state}");
    let longest = viewer.until("[seen.longest]").await[0].as_f64().unwrap();
    within(
        Duration::from_millis(300),
        Duration::from_secs_f64(longest / 1000.0),
        "the video stands",
    );
}
