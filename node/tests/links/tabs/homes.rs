//! Tabs behind NAT, in network namespaces.

use super::show::{Show, from_peers, states};
use crate::{
    hosts::{Host, Internet, Nat},
    tools::tool,
    viewer::{PLAYS, SMALL, Viewer},
};
use serde_json::Value;
use std::time::Duration;

/// A Chromium on this host that plays a link.
async fn playing(show: &Show, host: &Host, link: &str) -> Viewer {
    let mut viewer = Viewer::on(host, &show.chromium, link, SMALL).await;
    viewer.until(PLAYS).await;
    viewer
}

fn receivers(state: &Value) -> u64 {
    state["sharing"]["receivers"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes three minutes"]
async fn tabs_relay_through_nat_and_one_with_a_slow_uplink_backs_off() {
    let (Some(mut internet), Some(_)) = (Internet::new(), tool("ping")) else {
        return;
    };
    let (source, router) = (internet.public(), internet.public());
    let slow = internet.behind(&router, Nat::PortRestricted);
    // Like a modem, it queues a second of data.
    router.sh("tc qdisc add dev wan root tbf rate 2mbit burst 8k latency 1s");
    let Some(show) = Show::on(source.clone()) else {
        return;
    };
    let link = show.link(&[]);
    // As the first, it is offered far more receivers than it can serve.
    let mut viewers = vec![playing(&show, &slow, &link).await];
    for nat in [Nat::PortRestricted; 3].into_iter().chain([Nat::Symmetric]) {
        viewers.push(playing(&show, &internet.home(nat), &link).await);
    }
    let first = states(&mut viewers).await;
    tokio::time::sleep(Duration::from_secs(20)).await;

    let before = states(&mut viewers).await;
    let [_, median, p95, most] = slow.ping_ms(&source, 60);
    let after = states(&mut viewers).await;
    let share = from_peers(&before[..4], &after[..4]);
    println!("from peers: {share:.3}; ping in ms: median {median}, 95 % {p95}, most {most}");
    for (first, state) in first.iter().zip(&after) {
        println!("{state}");
        assert!(state["state"] == "playing" && state["verified"] == true);
        assert!(state["stalls"].as_u64() <= first["stalls"].as_u64().map(|it| it + 1));
    }
    assert!(receivers(&after[0]) <= 6 && p95 <= 300.0);
    assert!(share >= 0.5);

    // The node may relieve a small relay while others have room. Without them the slow tab has to relay.
    for viewer in &mut viewers[1..] {
        viewer.choose("mode", "receive").await;
    }
    tokio::time::sleep(Duration::from_secs(20)).await;
    let [_, _, p95, _] = slow.ping_ms(&source, 60);
    let alone = viewers[0].state().await;
    println!("as the only relay: ping in ms, 95 % {p95}; {alone}");
    assert!((1..=6).contains(&receivers(&alone)) && p95 <= 300.0);
}
