//! Sources and viewers on the networks that people have, with the README's commands and no further option.

use super::show::{Show, Viewer, assert_all_play, assert_all_play_at, first_segments, size};
use crate::support::{
    benchmark::{target, within},
    hosts::{Host, Internet, Nat},
    tools::tool,
    town::{run, wait},
    wall_clock::{now, since},
};
use std::{
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

/// By this time after its first segment, a viewer has given up what it missed in its first two seconds.
const SETTLING: Duration = Duration::from_secs(5);

/// The segments that each viewer has missed.
fn skipped(viewers: &[Viewer]) -> Vec<u64> {
    viewers.iter().map(Viewer::skipped).collect()
}

/// Checks that all viewers get a place, and miss no segment once they have found their parents. How soon they do depends on the machine.
#[track_caller]
fn assert_whole(show: &Show, viewers: &[Viewer]) {
    let (begun, first) = (now(), skipped(viewers));
    sleep(SETTLING);
    let settled = skipped(viewers);
    let says = format!("missed segments grow from {first:?} to {settled:?} (not at all)");
    target(&since(begun), settled == first, says);
    show.wait_for_members(viewers.len() + 1);
    assert_all_play(viewers);
    assert_eq!(skipped(viewers), settled, "missed segments");
}

/// Waits until `hamlet doctor` exits with this code and says this.
fn doctor_says(command: impl Fn(&[&str]) -> Command, code: i32, text: &str) {
    wait(&format!("doctor to say {text}"), || {
        let (exit, printed, _) = run(command(&["doctor"]));
        println!("{printed}");
        (exit == code && printed.contains(text)).then_some(())
    });
}

/// Hosts behind symmetric NAT, without UDP, behind other kinds of NAT, and at a public address, in this order.
fn all_kinds(internet: &mut Internet) -> Vec<Host> {
    let kinds = [
        Nat::Symmetric,
        Nat::TcpOnly,
        Nat::Symmetric,
        Nat::PortRestricted,
        Nat::PortRestricted,
    ];
    let mut hosts: Vec<Host> = kinds.into_iter().map(|nat| internet.home(nat)).collect();
    let behind_carrier = internet.home(Nat::PortRestricted);
    hosts.extend([
        internet.behind(&behind_carrier, Nat::PortRestricted),
        internet.public(),
    ]);
    hosts
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn one_open_port_serves_every_kind_of_viewer() {
    let mut internet = Internet::new();
    let source = internet.dual_stack();
    source.nft(
        "table inet firewall {
            chain in {
                type filter hook input priority filter; policy drop
                ct state established,related accept; iifname lo accept; meta l4proto ipv6-icmp accept
                meta l4proto { tcp, udp } th dport 4711 accept
            }
            chain out { type filter hook output priority filter; ip daddr 10.0.0.0/8 counter; }
        }",
    );
    let show = Show::on(&source);
    let _source = show.begin();
    let hosts = [all_kinds(&mut internet), vec![internet.ipv6_only()]].concat();
    let viewers = show.audience_on(&hosts);
    assert_whole(&show, &viewers);

    let to_private_addresses = source.sh("nft list chain inet firewall out");
    assert!(
        to_private_addresses.contains("packets 0 "),
        "{to_private_addresses}"
    );
    doctor_says(|words| viewers[0].on(words), 1, "symmetric NAT");
    doctor_says(|words| viewers[1].on(words), 1, "let UDP out");
    doctor_says(|words| viewers[3].on(words), 0, "behind NAT");
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn a_forwarded_port_serves_every_kind_of_viewer() {
    let mut internet = Internet::new();
    let show = Show::on(&internet.home(Nat::Forwarding));
    let _source = show.begin();
    doctor_says(
        |words| show.at_source(words),
        0,
        "forward UDP and TCP port 4711",
    );
    let viewers = show.audience_on(&all_kinds(&mut internet));
    assert_whole(&show, &viewers);
    doctor_says(
        |words| show.at_source(words),
        0,
        "is reachable from outside",
    );
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn viewers_at_home_reach_each_other_through_a_forwarded_port() {
    let mut internet = Internet::new();
    let show = Show::on(&internet.home(Nat::Forwarding));
    let _source = show.begin();
    let viewers = show.audience_on(&[(); 3].map(|()| internet.home(Nat::PortRestricted)));
    for viewer in &viewers {
        doctor_says(|words| viewer.on(words), 0, "3 of the connections use it");
    }
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn viewers_that_reach_only_the_source_play() {
    let mut internet = Internet::new();
    let show = Show::on(&internet.public());
    let _source = show.begin();
    let viewers = show.audience_on(&[(); 5].map(|()| internet.home(Nat::Symmetric)));
    assert_whole(&show, &viewers);
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn a_source_with_a_tight_limit_serves_some_whole_and_says_so() {
    let mut internet = Internet::new();
    let show = Show::on(&internet.public());
    let _source = (
        show.source(&["--upload-limit", "1Mbit"]),
        show.publish(&["--clip"]),
    );
    let first = show.audience_on(&[internet.home(Nat::Symmetric)]);
    let _others = [(); 2]
        .map(|()| show.viewer_on(&internet.home(Nat::Symmetric), &["--play", &show.address]));
    show.wait_for_members(4);
    doctor_says(
        |words| show.at_source(words),
        1,
        "does not suffice for them",
    );
    assert_all_play(&first);
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn a_viewer_returns_to_quic_once_udp_gets_through() {
    let mut internet = Internet::new();
    let source = internet.public();
    source.nft("table ip firewall { chain in { type filter hook input priority filter; udp dport 4711 drop; }; }");
    let show = Show::on(&source);
    let _source = show.begin();
    let viewers = show.audience_on(&[internet.home(Nat::PortRestricted)]);
    doctor_says(|words| viewers[0].on(words), 1, "over TCP");
    source.nft("delete table ip firewall");
    doctor_says(
        |words| viewers[0].on(words),
        0,
        "1 of the connections use it",
    );
    doctor_says(
        |words| show.at_source(words),
        0,
        "is reachable from outside",
    );
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn a_laptop_changes_its_address_and_plays_on() {
    let mut internet = Internet::new();
    let show = Show::on(&internet.public());
    let _source = show.begin();
    let hosts =
        [Nat::PortRestricted, Nat::TcpOnly, Nat::PortRestricted].map(|nat| internet.home(nat));
    let mut viewers = show.audience_on(&hosts);
    show.wait_for_members(4);
    let move_to = |host: &Host, last: u8| {
        host.sh(&format!(
            "router=$(ip route show default | cut -d' ' -f3); ip address flush dev wan
             ip address add ${{router%.1}}.{last}/24 dev wan; ip route add default via $router"
        ))
    };

    for host in &hosts[..2] {
        move_to(host, 9);
    }
    let moved = Instant::now();
    sleep(Duration::from_secs(1));
    for viewer in &viewers {
        let before = viewer.played();
        wait("the video to go on", || {
            (viewer.played() > before).then_some(())
        });
    }
    within(Duration::from_secs(8), moved.elapsed(), "the video goes on");
    assert_all_play(&viewers);

    viewers[0].vanish();
    move_to(&hosts[0], 10);
    viewers[0].start(&[]);
    first_segments(&mut viewers[..1]);
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn doctor_fails_while_the_stream_does_not_arrive() {
    let mut internet = Internet::new();
    let show = Show::on(&internet.public());
    let _source = show.begin();
    let host = internet.home(Nat::PortRestricted);
    let viewers = show.audience_on(std::slice::from_ref(&host));
    doctor_says(|words| viewers[0].on(words), 0, "video");
    host.nft("table ip lossy { chain in { type filter hook input priority filter; iifname wan meta length > 600 drop; }; }");
    let lost = Instant::now();
    doctor_says(|words| viewers[0].on(words), 1, "!! video");
    within(Duration::from_secs(4), lost.elapsed(), "doctor fails");
}

#[test]
#[ignore = "takes two minutes"]
fn a_viewer_whose_uplink_carries_half_the_stream_plays_and_keeps_its_ping() {
    const SECONDS: u64 = 120;
    let mut internet = Internet::new();
    let ffmpeg = tool("ffmpeg");
    let (source, router) = (internet.public(), internet.public());
    let slow = internet.behind(&router, Nat::PortRestricted);
    // Like a modem, it queues a second of data.
    router.sh("tc qdisc add dev wan root tbf rate 2mbit burst 8k latency 1s");
    let show = Show::on(&source);
    let film = show.town.path("film.ts");
    let mut encoder = Command::new(ffmpeg);
    let words = format!(
        "-nostdin -v error -f lavfi -i testsrc2=s=320x180:r=30,noise=alls=60:allf=t -t {SECONDS} -c:v libx264 \
         -preset ultrafast -g 30 -b:v 4M -maxrate 4M -bufsize 2M"
    );
    encoder.args(words.split(' ')).arg(&film);
    assert_eq!(run(encoder).0, 0);

    let _source = (show.source(&[]), show.publish(&[film.to_str().unwrap()]));
    let others = [(); 5].map(|()| internet.home(Nat::PortRestricted));
    let viewers = show.audience_on(&[std::slice::from_ref(&slow), &others].concat());
    let before = skipped(&viewers);
    let (mut rates, begun) = (Vec::new(), now());
    let [least, median, p95, most] = std::thread::scope(|scope| {
        let ping = scope.spawn(|| slow.ping_ms(&source, 80));
        while !ping.is_finished() {
            let rate = viewers[0].status()["connectivity"]["uplink_bits_per_s"].as_u64();
            rates.push(rate.unwrap_or(u64::MAX));
            sleep(Duration::from_secs(1));
        }
        println!("paced to, in bit/s: {rates:?}");
        ping.join().unwrap()
    });
    println!("ping in ms: least {least}, median {median}, 95 % {p95}, most {most}");
    assert_all_play_at(&viewers, size(&film) / SECONDS);
    let (measured, after) = (since(begun), skipped(&viewers));
    target(
        &measured,
        after == before,
        format!("missed segments grow from {before:?} to {after:?} (not at all)"),
    );
    let queued = p95 - least;
    target(
        &measured,
        queued <= 100.0,
        format!("95 % of the pings wait up to {queued:.0} ms (at most 100)"),
    );
    rates.sort_unstable();
    let rate = rates[rates.len() * 3 / 4];
    target(
        &measured,
        rate < 3_000_000,
        format!("the upper quartile of the pacing is {rate} bit/s (under 3 Mbit/s)"),
    );
}
