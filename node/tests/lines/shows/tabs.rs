//! The audience watches in browsers.

use super::{SCORED_S, WARM_UP_S};
use crate::{
    lines::{
        line::{CABLE, Line, MOBILE, OVERSEAS, SERVER, WIFI},
        network::Network,
        score::Screen,
        show::Show,
        tcp,
    },
    support::{
        benchmark::target,
        wall_clock::{Window, window},
    },
};

fn watch<const N: usize>(
    network: &mut Network,
    show: &Show,
    lines: [Line; N],
) -> (Window, [Screen; N]) {
    let mut tabs = lines.map(|line| show.tab(network.home(line)));
    let scored = window(WARM_UP_S, SCORED_S);
    show.run(&scored);
    let screens = tabs.each_mut().map(|tab| show.screen(tab, &scored));
    assert!(
        screens.iter().all(|it| it.moving > 0.0),
        "a tab never played"
    );
    (scored, screens)
}

#[test]
#[ignore = "takes 90 s"]
fn video_moves_on_lossy_lines_where_the_system_refuses_bbr() {
    let mut network = Network::new();
    let source = network.public(SERVER);
    tcp::allow_only_cubic(&source.host);
    let show = Show::begin(source, 6.0);
    let (scored, screens) = watch(&mut network, &show, [WIFI, OVERSEAS, MOBILE]);
    for Screen { moving, .. } in screens {
        target(
            &scored,
            moving >= 0.95,
            format!("video moves for {moving:.3} of the time (at least 0.95)"),
        );
    }
}

#[test]
#[ignore = "takes 90 s"]
fn four_tabs_are_live_from_an_uplink_that_carries_three() {
    let mut network = Network::new();
    let thin = Line {
        up_mbit: 8.0,
        ..CABLE
    };
    let show = Show::begin(network.public(thin), 2.5);
    let (scored, screens) = watch(&mut network, &show, [CABLE; 4]);
    for Screen { live, .. } in screens {
        target(
            &scored,
            live >= 0.98,
            format!("a tab is live for {live:.3} of the time (at least 0.98)"),
        );
    }
}
