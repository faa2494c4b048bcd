//! A channel behind a router that maps ports.

use crate::support::{
    hosts::{Host, Internet, Nat},
    live::Live,
    tools::tool,
    town::{Process, wait},
    viewer::{PLAYS, SMALL, Viewer},
};
use std::{env, fs, io::Write, process::Command};

/// Starts a channel behind a router that reports this external address. Returns the router's process too.
fn behind(
    internet: &mut Internet,
    router: &Host,
    external: &str,
    words: &[&str],
) -> (Live, Process) {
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
    live.start(words);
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

/// How many mappings a router has for the web port, and for that of peers.
fn mappings(router: &Host) -> [usize; 2] {
    let rules = router.sh("nft list chain ip router in");
    ["dport 8480", "dport 4711"].map(|it| rules.matches(it).count())
}

fn has_mappings(router: &Host, wanted: [usize; 2]) {
    wait(&format!("the mappings {wanted:?}"), || {
        (mappings(router) == wanted).then_some(())
    });
}

fn is_live(live: &Live) {
    wait("the clip", || {
        (live.ask(&["channel"])["live"] == true).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, iproute2, nftables, Python and Chromium"]
async fn ports_are_mapped_while_the_channel_runs_once_the_streamer_has_agreed() {
    let mut internet = Internet::new();
    let router = internet.public();
    let (mut live, _gateway) = behind(&mut internet, &router, &router.outside, &[]);
    let mut admin = Viewer::on(&live.host, live.address("admin"), "").await;
    admin
        .until("document.getElementById('consent').checkVisibility()")
        .await;
    assert_eq!(mappings(&router), [0, 0]);
    admin.click("consent-yes").await;
    let link = format!("http://{}:8480/", router.outside);
    advises(&live, &link);
    let mut viewer = Viewer::on(&internet.public(), &link, SMALL).await;
    viewer.until(PLAYS).await;
    viewer.says("mark", "Not encrypted").await;
    drop(viewer);
    has_mappings(&router, [2, 2]);
    live.stop();
    has_mappings(&router, [0, 0]);
    live.start(&["--no-upnp"]);
    advises(&live, "For others, forward");
    is_live(&live);
    assert_eq!(mappings(&router), [0, 0]);

    live.start(&[]);
    has_mappings(&router, [2, 2]);
    admin.click("forward-ports").await;
    has_mappings(&router, [0, 0]);
    live.start(&[]);
    is_live(&live);
    assert_eq!(mappings(&router), [0, 0]);
    let log = live.process.as_ref().unwrap().log();
    assert_eq!(log.matches("until you agree").count(), 1);
}

#[test]
#[ignore = "needs root, iproute2, nftables and Python"]
fn a_terminal_is_asked_and_a_private_channel_without_https_keeps_its_page_at_home() {
    let mut internet = Internet::new();
    let router = internet.public();
    let words = ["--private", "--host", &router.outside];
    let (mut live, _gateway) = behind(&mut internet, &router, &router.outside, &words);
    assert!(!live.address("watch").contains(&router.outside));
    assert_eq!(live.address("caution"), "this network only, not encrypted");
    live.stop();

    let (command, screen) = (live.command(&words), live.town.path("screen"));
    let mut terminal = Command::new(tool("python3"));
    terminal.args(["-c", "import pty, sys; pty.spawn(sys.argv[1:])"]);
    terminal.arg(command.get_program()).args(command.get_args());
    terminal
        .env_clear()
        .env("PATH", env::var_os("PATH").unwrap());
    let (keys, mut keyboard) = std::io::pipe().unwrap();
    terminal
        .stdin(keys)
        .stdout(fs::File::create(&screen).unwrap());
    let mut terminal = live.town.start_as_it_is("terminal", terminal);
    let shows = |text: &str, times| {
        wait(text, || {
            (fs::read_to_string(&screen).ok()?.matches(text).count() == times).then_some(())
        });
    };
    shows(live.address("encoder_key"), 1);
    for (times, line) in [(1, "\n"), (2, " Yes\n")] {
        shows("Open this channel to the Internet?", times);
        assert_eq!(mappings(&router), [0, 0]);
        keyboard.write_all(line.as_bytes()).unwrap();
    }
    has_mappings(&router, [0, 2]);
    keyboard.write_all(b"\x03").unwrap();
    terminal.wait();
    live.start(&["--plain-http"]);
    has_mappings(&router, [2, 2]);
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
        let (live, _gateway) = behind(&mut internet, &router, external, &["--forward-ports"]);
        advises(&live, text);
        assert!(live.addresses["forwarded"].is_null());
    }
}
