//! A shortage costs its own share, only those who have it, and only while it lasts.

mod streamer;
mod tabs;
mod viewers;

use crate::{
    line::{BURSTY_WIFI, CABLE, Line, MOBILE, OVERSEAS},
    network::Network,
    show::Show,
    wall_clock::window,
};

/// From the arrival of the last viewer until scoring begins.
const WARM_UP_S: f64 = 20.0;
const SCORED_S: f64 = 45.0;

#[test]
fn a_show_from_home_plays_on_wifi_overseas_and_mobile_lines() {
    let Some(mut network) = Network::new() else {
        return;
    };
    let show = Show::begin(network.public(CABLE), 6.0);
    let mut tab = show.tab(network.home(CABLE));
    let nodes = [BURSTY_WIFI, OVERSEAS, MOBILE].map(|line| show.node(network.home(line)));
    let scored = window(12.0, 24.0);
    let middle = scored.start.midpoint(scored.end);
    show.run(&(scored.start..middle));
    // A handover to a worse cell, which still carries the stream.
    nodes[2].site.set(Line {
        delay_ms: 60.0,
        up_mbit: 2.0,
        down_mbit: 15.0,
        ..MOBILE
    });
    show.run(&(middle..scored.end));
    let screen = show.screen(&mut tab, &scored);
    show.assert_all_play(&nodes, &scored);
    assert!(screen.live >= 0.95, "missed deadline: {screen}");
}
