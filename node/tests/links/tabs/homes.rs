//! Tabs behind NAT, in network namespaces.

use super::show::{Show, film, from_peers, states};
use crate::support::{
    benchmark::target,
    hosts::{Host, Internet, Nat},
    live::Live,
    town::wait,
    viewer::{PLAYS, SMALL, Viewer},
    wall_clock::{Window, now, since},
};
use serde_json::Value;
use std::time::Duration;

/// A Chromium on this host that plays a link.
async fn playing(host: &Host, link: &str) -> Viewer {
    let mut viewer = Viewer::on(host, link, SMALL).await;
    viewer.until(PLAYS).await;
    viewer
}

/// The target is that the slow tab keeps a low ping, and serves from this many to six receivers.
fn backs_off(measured: &Window, state: &Value, least: u64, p95_ms: f64) {
    let receivers = state["sharing"]["receivers"].as_u64().unwrap();
    target(
        measured,
        (least..=6).contains(&receivers) && p95_ms <= 300.0,
        format!(
            "the slow tab serves {receivers} ({least} to 6), and 95 % of its pings take up to {p95_ms} ms (at most 300)"
        ),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes three minutes"]
async fn tabs_relay_through_nat_and_one_with_a_slow_uplink_backs_off() {
    let mut internet = Internet::new();
    let (source, router) = (internet.public(), internet.public());
    let slow = internet.behind(&router, Nat::PortRestricted);
    // Like a modem, it queues a second of data.
    router.sh("tc qdisc add dev wan root tbf rate 2mbit burst 8k latency 1s");
    let show = Show::on(source.clone());
    let link = show.link(&[]);
    // As the first, it is offered far more receivers than it can serve.
    let mut viewers = vec![playing(&slow, &link).await];
    for nat in [Nat::PortRestricted; 3].into_iter().chain([Nat::Symmetric]) {
        viewers.push(playing(&internet.home(nat), &link).await);
    }
    let (first, begun) = (states(&mut viewers).await, now());
    tokio::time::sleep(Duration::from_secs(20)).await;

    let before = states(&mut viewers).await;
    let [_, median, p95, most] = slow.ping_ms(&source, 60);
    let after = states(&mut viewers).await;
    let share = from_peers(&before[..4], &after[..4]);
    println!("ping in ms: median {median}, 95 % {p95}, most {most}");
    let measured = since(begun);
    for (first, state) in first.iter().zip(&after) {
        assert_eq!(state["verified"], true, "{state}");
        let [before, after] = [first, state].map(|it| it["stalls"].as_u64().unwrap());
        let stalls = after - before;
        target(
            &measured,
            stalls <= 1,
            format!("{stalls} stalls (at most 1)"),
        );
    }
    backs_off(&measured, &after[0], 0, p95);
    target(
        &measured,
        share >= 0.5,
        format!("{share:.3} from peers (at least 0.5)"),
    );
    for viewer in &mut viewers {
        viewer.until(PLAYS).await;
    }

    // The node may relieve a small relay while others have room. Without them the slow tab has to relay.
    for viewer in &mut viewers[1..] {
        viewer.choose("mode", "receive").await;
    }
    tokio::time::sleep(Duration::from_secs(20)).await;
    let begun = now();
    let [_, _, p95, _] = slow.ping_ms(&source, 60);
    backs_off(&since(begun), &viewers[0].state().await, 1, p95);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute"]
async fn three_tabs_behind_one_nat_draw_little_more_than_one_stream() {
    let mut internet = Internet::new();
    let (mut live, home) = (
        Live::on(internet.public()),
        internet.home(Nat::PortRestricted),
    );
    let (film, host) = (film(&live.town), live.host.outside.clone());
    live.start(&[film.to_str().unwrap(), "--loop", "--host", &host]);
    let mut viewers = Vec::new();
    for _ in 0..3 {
        viewers.push(playing(&home, live.address("watch")).await);
    }
    let tabs = || live.ask(&["status"])["tabs"].take();
    wait("them to feed each other", || {
        (tabs()["from_peers_ratio"].as_f64() > Some(0.6)).then_some(())
    });
    let (before, begun) = (states(&mut viewers).await, now());
    tokio::time::sleep(Duration::from_secs(20)).await;
    let streams = 3.0 * (1.0 - from_peers(&before, &states(&mut viewers).await));
    let says = format!("three tabs behind one NAT draw {streams:.2} streams (at most 1.6)");
    target(&since(begun), streams <= 1.6, says);
}
