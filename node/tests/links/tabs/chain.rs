//! Tabs that can connect only as a chain, at a node that can feed only one of them.

use super::show::{film, playing, states};
use crate::support::{
    benchmark::target,
    hosts::Host,
    live::Live,
    viewer::{PLAYS, SMALL},
    wall_clock::{now, since},
};
use std::time::{Duration, Instant};

/// Has a tab refuse all relays but the one before it, until `window.isFree` is set. Its place travels as the last digit of the
/// longest message.
const NEIGHBOURS_ONLY: &str = "{
    const { prototype } = RTCPeerConnection;
    const local = Object.getOwnPropertyDescriptor(prototype, 'localDescription').get;
    const accept = prototype.setRemoteDescription;
    Object.defineProperty(prototype, 'localDescription', { get() {
        const { type, sdp } = local.call(this);
        return new RTCSessionDescription({ type, sdp: sdp.replace(/(message-size:\\d+)\\d/, (_, rest) => rest + window.place) });
    } });
    prototype.setRemoteDescription = function (remote) {
        const distance = window.place - remote.sdp.match(/message-size:\\d+(\\d)/)[1];
        const isReached = window.isFree || remote.type === 'answer' || distance === 1;
        return isReached ? accept.call(this, remote) : Promise.reject(new Error('unreachable'));
    };
}";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes"]
async fn four_tabs_in_a_chain_play_on_when_one_in_the_middle_closes() {
    let mut live = Live::on(Host::this());
    let film = film(&live.town);
    live.start(&[
        film.to_str().unwrap(),
        "--loop",
        "--upload-limit",
        "4Mbit",
        "--fixed-rate",
    ]);
    let mut viewers = Vec::new();
    for place in 0..4 {
        let early = format!("window.place = {place}; {NEIGHBOURS_ONLY}{SMALL}");
        viewers.push(playing(live.address("watch"), &early).await);
    }
    // The node can send the others five of their 24 stripes. So three stripes at least reach the last through three relays.
    let begun = Instant::now();
    loop {
        let states = states(&mut viewers).await;
        let relays: Vec<u64> = states
            .iter()
            .filter_map(|it| it["sharing"]["relays"].as_u64())
            .collect();
        if relays[0] == 0 && relays.iter().sum::<u64>() >= 19 {
            break println!("relayed stripes: {relays:?}");
        }
        assert!(begun.elapsed() < Duration::from_secs(90), "{relays:?}");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    for viewer in &mut viewers {
        viewer.until("window.isFree = true").await;
    }
    let closing = viewers.remove(1);
    let (first, closed) = (states(&mut viewers).await, now());
    drop(closing);
    tokio::time::sleep(Duration::from_secs(5)).await;
    let before = states(&mut viewers).await;
    for ((viewer, before), first) in viewers.iter_mut().zip(before).zip(first) {
        let has_gone_on = format!(
            "{PLAYS} && player.state().frames > {} + 100 && player.state()",
            before["frames"]
        );
        let state = viewer.until(&has_gone_on).await;
        assert!(state["verified"] == true && state["errors"] == 0, "{state}");
        let stalled_ms =
            state["stalled_ms"].as_u64().unwrap() - first["stalled_ms"].as_u64().unwrap();
        let says =
            format!("a tab stalls for {stalled_ms} ms after a relay has closed (at most 1000)");
        target(&since(closed), stalled_ms <= 1000, says);
    }
    let log = live.process.as_ref().unwrap().log();
    assert!(!log.contains("new viewers are refused"), "{log}");
}
