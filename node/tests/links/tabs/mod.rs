//! Tabs that verify a stream and relay it to each other, in real browsers.

mod chain;
mod firefox;
mod homes;
mod rival;
mod show;

use crate::support::{
    benchmark::{target, within},
    town::wait,
    viewer::{SMALL, Viewer},
    wall_clock::{now, since},
};
use show::{FAULTS, Show, from_peers, playing, states};

use std::time::{Duration, Instant};
use tokio::time::sleep;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn two_tabs_feed_each_other_until_one_pollutes_or_opts_out() {
    let show = Show::new();
    let link = show.link(&[]);
    let mut honest = playing(&link, "").await;
    let mut other = playing(&link, FAULTS).await;
    wait("half from peers", || {
        (show.tabs()["from_peers_ratio"] == 0.5).then_some(())
    });
    honest.says("sharing", "can see your IP address").await;
    assert!(show.tabs()["relaying"].as_u64() > Some(0));

    honest.choose("mode", "server").await;
    wait("nothing from peers", || {
        (show.tabs()["from_peers_ratio"] == 0.0).then_some(())
    });
    honest.choose("mode", "receive").await;
    honest.until("player.state().sharing.relays === 8").await;

    other.until("window.fault = 'pollute'").await;
    honest.until("player.state().sharing.relays === 0").await;
    let frames = honest.state().await["frames"].take();
    let state = honest
        .until(&format!(
            "player.state().frames > {frames} + 30 && player.state()"
        ))
        .await;
    assert!(
        state["sharing"]["invalid_senders"].as_u64() > Some(0),
        "{state}"
    );
    assert!(state["verified"] == true && state["errors"] == 0, "{state}");
    assert!(show.tabs()["saved_bytes"].as_u64() > Some(0));
    let metrics = show.town.read(0, "/metrics").unwrap().1;
    assert!(metrics.contains("hamlet_tabs{state=\"watching\"} 2"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn the_page_says_when_it_cannot_verify_and_shows_no_other_source() {
    let show = Show::new();
    let link = show.link(&[]);
    let (old_link, suffix) = link.rsplit_once('.').unwrap();
    let no_socket = "WebSocket = class extends WebSocket { constructor() { super(`ws://${location.host}/w`); } }";
    for (link, early, text) in [
        (old_link, "", "Not verified: this link"),
        (
            &link,
            "WebAssembly = undefined",
            "Not verified: this browser",
        ),
        (&link, no_socket, "Not verified: no WebSocket"),
        (
            &link,
            "RTCPeerConnection = undefined",
            "signature. It comes through the server only",
        ),
        (
            &show.link(&["--server-only"]),
            "",
            "signature. It comes through the server only",
        ),
    ] {
        playing(link, early).await.says("sharing", text).await;
    }

    let of_another_source = format!("{old_link}.{}AAAAAAAAAAAA{}", &suffix[..4], &suffix[16..]);
    let mut viewer = Viewer::open(&of_another_source, "").await;
    viewer.says("says", "has not signed").await;
    assert_eq!(viewer.state().await["frames"], 0);
    viewer.says("mark", "How it works").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes"]
async fn six_tabs_carry_the_stream_while_one_pollutes_one_falls_silent_and_one_closes() {
    let show = Show::new();
    let link = show.link(&[]);
    let mut viewers = Vec::new();
    for _ in 0..6 {
        viewers.push(playing(&link, FAULTS).await);
    }
    // Those who come first are the relays.
    let mut faulty: Vec<Viewer> = viewers.drain(..3).collect();
    let before = states(&mut viewers).await;
    let begun = now();
    let quarter = || sleep(Duration::from_secs(30));
    for (viewer, fault) in faulty.iter_mut().zip(["pollute", "silent"]) {
        quarter().await;
        viewer.until(&format!("window.fault = '{fault}'")).await;
    }
    quarter().await;
    faulty.pop();
    quarter().await;
    let after = states(&mut viewers).await;
    let share = from_peers(&before, &after);
    println!("{}", serde_json::json!(after));
    assert!(after.iter().any(|it| it["sharing"]["invalid_senders"] != 0));
    let measured = since(begun);
    for (state, before) in after.iter().zip(before) {
        assert_eq!(state["errors"], 0);
        assert_eq!(state["verified"], true);
        let [before, after] = [&before, state].map(|it| it["stalls"].as_u64().unwrap());
        let (stalls, delay_ms) = (after - before, state["live_delay_ms"].as_u64().unwrap());
        target(
            &measured,
            stalls == 0 && delay_ms <= 1700,
            format!("{stalls} stalls (none), and {delay_ms} ms behind live (at most 1700)"),
        );
    }
    target(
        &measured,
        share >= 0.65,
        format!("{share:.3} from peers (at least 0.65)"),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes ten minutes"]
async fn a_tab_that_is_hidden_for_ten_minutes_goes_on_relaying_and_plays_when_it_is_shown() {
    let show = Show::new();
    let link = show.link(&[]);
    let mut hidden = playing(&link, SMALL).await;
    let mut other = [playing(&link, SMALL).await];
    // Browsers throttle silent tabs most.
    hidden.until("video.muted = true").await;
    hidden.browser.open("about:blank", "").await.unwrap();
    hidden.until("document.hidden").await;
    let (first, begun) = (states(&mut other).await, now());
    sleep(Duration::from_secs(540)).await;
    let before = states(&mut other).await;
    sleep(Duration::from_secs(60)).await;
    let after = states(&mut other).await;
    let (measured, share) = (since(begun), from_peers(&before, &after));
    target(
        &measured,
        share >= 0.4,
        format!("{share:.3} from the hidden tab (at least 0.4)"),
    );
    let [before, after] = [&first, &after].map(|it| it[0]["stalls"].as_u64().unwrap());
    target(
        &measured,
        after == before,
        format!("{} stalls (none)", after - before),
    );

    hidden.browser.show(&hidden.page).await.unwrap();
    let shown = Instant::now();
    let is_live = "player.state().state === 'playing' && player.state().live_delay_ms <= 2500";
    hidden.until(is_live).await;
    within(
        Duration::from_secs(3),
        shown.elapsed(),
        "it is at most 2.5 s behind live",
    );
    assert_eq!(hidden.state().await["verified"], true);
}
