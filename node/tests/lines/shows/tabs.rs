//! The audience watches in browsers.

use super::{SCORED_S, WARM_UP_S};
use crate::{
    line::{CABLE, Line, MOBILE, OVERSEAS, SERVER, WIFI},
    network::Network,
    score::Screen,
    show::Show,
    tcp,
    wall_clock::window,
};

fn watch<const N: usize>(network: &mut Network, show: &Show, lines: [Line; N]) -> [Screen; N] {
    let mut tabs = lines.map(|line| show.tab(network.home(line)));
    let scored = window(WARM_UP_S, SCORED_S);
    show.run(&scored);
    tabs.each_mut().map(|tab| show.screen(tab, &scored))
}

#[test]
#[ignore = "takes 90 s"]
fn video_moves_on_lossy_lines_where_the_system_refuses_bbr() {
    let Some(mut network) = Network::new() else {
        return;
    };
    let source = network.public(SERVER);
    tcp::allow_only_cubic(&source.host);
    let show = Show::begin(source, 6.0);
    for screen in watch(&mut network, &show, [WIFI, OVERSEAS, MOBILE]) {
        assert!(screen.moving >= 0.95, "{screen}");
    }
}

#[test]
#[ignore = "takes 90 s"]
fn four_tabs_are_live_from_an_uplink_that_carries_three() {
    let Some(mut network) = Network::new() else {
        return;
    };
    let thin = Line {
        up_mbit: 8.0,
        ..CABLE
    };
    let show = Show::begin(network.public(thin), 2.5);
    for screen in watch(&mut network, &show, [CABLE; 4]) {
        assert!(screen.live >= 0.98, "{screen}");
    }
}
