//! A channel behind a router that maps ports.

use crate::support::{
    hosts::{Host, Internet, Nat},
    live::Live,
    tools::tool,
    town::{Process, wait},
    viewer::{PLAYS, SMALL, Viewer},
};
use std::{env, fs, process::Command};

/// Starts a channel behind a router that reports this external address. Returns the router's process too.
fn behind(internet: &mut Internet, router: &Host, external: &str) -> (Live, Process) {
    let mut live = Live::on(internet.behind(router, Nat::PortRestricted));
    let mut command = Command::new(tool("python3"));
    command
        .args(["-c", include_str!("gateway.py"), external])
        .env("PATH", env::var_os("PATH").unwrap());
    let gateway = live.town.start("gateway", router.runs(command));
    gateway.logs("listening");
    // As on Windows.
    live.host.sh("echo 1 >/proc/sys/net/ipv6/bindv6only");
    live.maps_ports = true;
    // The first start has to keep these settings.
    fs::create_dir_all(live.town.peer(0)).unwrap();
    fs::write(
        live.town.peer(0).join("hamlet.toml"),
        "\u{feff}viewers = 9\r\n[live]\r\nclip = true",
    )
    .unwrap();
    live.start(&[]);
    (live, gateway)
}

fn advises(live: &Live, text: &str) {
    let log = || fs::read_to_string(live.town.path("live.log")).unwrap();
    wait(text, || {
        (log() + live.address("outside"))
            .contains(text)
            .then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, iproute2, nftables, Python and Chromium"]
async fn the_web_port_is_mapped_while_the_channel_runs() {
    let mut internet = Internet::new();
    let router = internet.public();
    let (mut live, _gateway) = behind(&mut internet, &router, &router.outside);
    let link = format!("http://{}:8480/", router.outside);
    advises(&live, &link);
    let mut viewer = Viewer::on(&internet.public(), &link, SMALL).await;
    viewer.until(PLAYS).await;
    let mappings = || {
        router
            .sh("nft list chain ip router in")
            .matches("dport 8480")
            .count()
    };
    assert_eq!(mappings(), 2);
    live.stop();
    wait("the mappings to go", || (mappings() == 0).then_some(()));
    live.start(&["--no-upnp"]);
    advises(&live, "For others, forward");
    assert_eq!(mappings(), 0);
    wait("the clip", || {
        (live.ask(&["channel"])["live"] == true).then_some(())
    });
}

#[test]
#[ignore = "needs root, iproute2, nftables and Python"]
fn a_second_nat_is_named() {
    let mut internet = Internet::new();
    for (external, text) in [
        ("100.72.0.9", "forwarding ports will not help"),
        ("192.168.0.9", "behind another NAT"),
    ] {
        let router = internet.public();
        let (live, _gateway) = behind(&mut internet, &router, external);
        advises(&live, text);
        assert!(live.addresses["forwarded"].is_null());
    }
}
