//! The pages after a dropout, a restart and another show.

use super::{
    admin::{overview, switch},
    private::{change, key_of, request},
    studio::{CAMERA, go_live},
};
use crate::support::{
    hosts::Host,
    live::Live,
    town::wait,
    viewer::{PLAYS, SMALL, Viewer},
};
use serde_json::{Value, json};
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn the_admin_page_shows_nothing_as_known_while_its_node_is_away() {
    let mut live = Live::new(&["--clip"]);
    let mut page = Viewer::open(live.address("admin"), "").await;
    page.says("state", "Live").await;
    let second_click = "!recording.dispatchEvent(new MouseEvent('click', { bubbles: true, cancelable: true, detail: 2 }))";
    page.until(second_click).await;
    live.stop();
    page.says("state", "Unknown").await;
    page.until("document.getElementById('all').inert").await;
    page.until("!recording.click()").await;
    page.says("stored-says", "does not answer").await;
    assert_eq!(page.until("[recording.checked]").await, json!([false]));
    live.start(&["--clip"]);
    page.says("state", "Live").await;
    page.until("!document.getElementById('all').inert && !document.body.innerText.includes('does not answer')").await;
    assert_eq!(overview(&live, live.address("admin"))["recording"], false);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_camera_show_survives_a_restart() {
    let mut live = Live::new(&[]);
    let mut publisher = Viewer::open(live.address("studio"), &format!("{SMALL}; {CAMERA}")).await;
    go_live(&mut publisher).await;
    for _ in 0..2 {
        wait("the show", || {
            (live.ask(&["channel"])["phase"] == "live").then_some(())
        });
        publisher.says("time", "Live").await;
        live.start(&[]);
    }
}

#[test]
fn the_admin_page_lists_shows_in_parts_and_removes_one_that_is_recorded_no_more() {
    let mut live = Live::on(Host::this());
    for (count, title) in [(1, "one"), (2, "two")] {
        live.start(&["--clip", "--keep-shows", "5", "--title", title]);
        wait("a recording", || {
            live.ask(&["shows"]).get(count - 1).map(drop)
        });
    }
    let numbers = |query: &str| {
        let (path, key) = (format!("/admin.json{query}"), key_of(live.address("admin")));
        let all: Value =
            serde_json::from_slice(&request(live.at(), "GET", &path, &key, b"").1).unwrap();
        Vec::from_iter(
            all["shows"]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it["number"].as_u64().unwrap()),
        )
    };
    assert_eq!([numbers(""), numbers("?before=2")], [vec![2, 1], vec![1]]);
    switch(&live, "recording", false);
    change(
        &live,
        &json!({ "show": { "number": 2, "action": "remove" } }),
    );
    assert_eq!(numbers(""), [1]);
}
