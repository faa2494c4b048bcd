//! Tabs that can connect only as a chain, at a node that can feed only one of them.

use super::show::{film, playing, states};
use crate::support::{
    hosts::Host,
    live::Live,
    viewer::{PLAYS, SMALL},
};
use std::time::Duration;

/// Has a tab refuse all others but those whose place is at most `window.reach` from its own.
const NEIGHBOURS_ONLY: &str = "{
    const { prototype } = RTCPeerConnection;
    const local = Object.getOwnPropertyDescriptor(prototype, 'localDescription').get;
    const accept = prototype.setRemoteDescription;
    window.reach = 1;
    Object.defineProperty(prototype, 'localDescription', { get() {
        const { type, sdp } = local.call(this);
        return new RTCSessionDescription({ type, sdp: sdp.replace('s=-', `s=${window.place}`) });
    } });
    prototype.setRemoteDescription = function (remote) {
        const distance = Math.abs(remote.sdp.match(/^s=(\\d)/m)[1] - window.place);
        return distance <= window.reach ? accept.call(this, remote) : Promise.reject(new Error('unreachable'));
    };
}";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes"]
async fn four_tabs_in_a_chain_play_on_when_one_in_the_middle_closes() {
    let mut live = Live::on(Host::this());
    let film = film(&live.town);
    live.start(&[film.to_str().unwrap(), "--loop", "--upload-limit", "4Mbit"]);
    let mut viewers = Vec::new();
    for place in 0..4 {
        let early = format!("window.place = {place}; {NEIGHBOURS_ONLY}{SMALL}");
        viewers.push(playing(live.address("watch"), &early).await);
    }
    // Only the first gets whole stripes from the node, so the last is three relays deep.
    for viewer in &mut viewers[1..] {
        viewer.until("player.state().sharing.relays >= 8").await;
    }
    for viewer in &mut viewers {
        viewer.until("window.reach = 2").await;
    }
    drop(viewers.remove(1));
    tokio::time::sleep(Duration::from_secs(5)).await;
    let before = states(&mut viewers).await;
    for (viewer, before) in viewers.iter_mut().zip(before) {
        let has_gone_on = format!(
            "{PLAYS} && player.state().frames > {} + 100 && player.state()",
            before["frames"]
        );
        let state = viewer.until(&has_gone_on).await;
        assert!(state["verified"] == true && state["errors"] == 0, "{state}");
        println!("stalls: {}", state["stalls"]);
    }
}
