//! A shortage costs its own share, only those who have it, and only while it lasts.

mod streamer;
mod tabs;
mod viewers;

use super::{
    film::FRAMES_PER_S,
    line::{BURSTY_WIFI, CABLE, Line, MOBILE, OVERSEAS},
    network::Network,
    show::Show,
};
use crate::support::{benchmark::target, town::wait, wall_clock::window};

/// From the arrival of the last viewer until scoring begins.
const WARM_UP_S: f64 = 20.0;
const SCORED_S: f64 = 45.0;

#[test]
#[ignore = "needs root, /dev/net/tun, iproute2, nftables, ffmpeg and Chromium"]
fn a_show_from_home_plays_on_wifi_overseas_and_mobile_lines() {
    let mut network = Network::new();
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
    target(
        &scored,
        screen.live >= 0.95,
        format!(
            "the tab is live for {:.3} of the time (at least 0.95)",
            screen.live
        ),
    );
    wait(
        "the tab to show frames of the film after the handover",
        || {
            let shown = tab.frames().into_iter().filter(|it| it.at >= middle);
            (shown.count() >= 5 * FRAMES_PER_S).then_some(())
        },
    );
}
