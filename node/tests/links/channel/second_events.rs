//! The viewer's page after a dropout, and after another show.

use crate::support::{
    live::Live,
    viewer::{PLAYS, SMALL, Viewer},
};
use serde_json::json;
use std::time::Duration;

/// In a page: `sockets` has its WebSockets.
const SOCKETS: &str = "window.sockets = [];
    window.WebSocket = class extends WebSocket { constructor(...words) { super(...words); sockets.push(this); } }";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_pause_outlasts_a_dropout_and_its_show_and_the_next_show_follows() {
    let words = |title| ["--clip", "--keep-shows", "3", "--title", title];
    let mut live = Live::new(&words("one"));
    let mut viewer = Viewer::open(live.address("watch"), &format!("{SMALL}; {SOCKETS}")).await;
    viewer.until(&format!("{PLAYS} && player.kept")).await;
    viewer.click("play").await;
    let paused = "player.state().state === 'paused' && player.state().source_unix_ms";
    let at = viewer.until(paused).await;

    viewer
        .until("(window.before = video.src, sockets.forEach(it => it.close()), true)")
        .await;
    viewer
        .until("video.src !== before && video.readyState > 1")
        .await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(viewer.until("[video.paused]").await, json!([true]));
    assert_eq!(viewer.until(paused).await, at);

    // What is only a moment behind goes on live.
    viewer
        .until(&format!("player.kept.to_unix_ms > {at} + 8000"))
        .await;
    viewer.click("start").await;
    viewer
        .until("player.isRewound && player.state().state === 'playing'")
        .await;
    viewer.click("play").await;
    live.start(&words("two"));
    viewer
        .until("player.state().about.kept?.number === 2")
        .await;
    assert_eq!(
        viewer.until("[video.paused, player.kept.number]").await,
        json!([true, 1])
    );
    viewer.click("play").await;
    viewer
        .until(&format!(
            "!player.state().replay && {PLAYS} && player.kept.number === 2"
        ))
        .await;
}
