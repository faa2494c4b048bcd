//! A friend's front.

use super::{Capture, LIFETIME_S, World, finding, findings, shows, stays_at_home};
use crate::{
    lines::{
        film::ffmpeg,
        line::{CABLE, Line, MOBILE, OVERSEAS, SERVER},
        network::Network,
    },
    links::channel::{chat::submit, crowd::usage},
    support::{
        benchmark::target,
        hosts::{Host, Nat},
        town::{Process, Town, run, wait},
        viewer::{PLAYS, Viewer},
        wall_clock::{sleep_until, window},
    },
};
use std::fs;

/// Starts a front whose folder is in this town. Returns its address too.
fn start_front(town: &Town, host: &Host, asks_router: bool) -> (Process, String) {
    let file = town.peer(0).join("front-address");
    let _ = fs::remove_file(&file);
    let mut command = town.on(0, &["front"]);
    if asks_router {
        command.env_remove("HAMLET_NO_UPNP");
    }
    let front = town.start("front", host.runs(command));
    let address = wait("the front's address", || fs::read_to_string(&file).ok());
    (front, address.trim().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn a_private_channel_behind_two_nats_plays_through_a_friends_home_and_outlasts_its_restart() {
    let mut world = World::new(LIFETIME_S);
    let friend = world.home(&["443", "1024-65535"]);
    let capture = Capture::at(&friend.router);
    let start = || start_front(&friend.live.town, &friend.live.host, true);
    let (front, address) = start();
    let mut live = world.channel_behind_two_nats();
    live.start(&["--private", "--clip", "--chat", "--front", &address]);
    assert!(live.address("outside").contains("add --acme"));
    stays_at_home(&live);
    let mut admin = Viewer::on(&live.host, live.address("admin"), "").await;
    admin
        .says("if-agreed", "the front's public IP address")
        .await;
    admin.click("consent-yes").await;
    let link = shows(&mut live, "watch", "https://203.0.114.1:8480/#");
    drop(admin);

    let elsewhere = world.internet.home(Nat::PortRestricted);
    let mut viewer = world.playing(&elsewhere, &link).await;
    viewer.says("sharing", "Verified").await;
    submit(&mut viewer, &[("chat-name", "Ann"), ("chat-text", "Hello")]).await;
    viewer.says("messages", "Ann: Hello").await;
    assert_eq!(live.ask(&["channel"])["reached_from_outside"], true);
    let advice = format!("{:?}", findings(&live));
    assert!(!advice.contains("forward"), "{advice}");
    // The friend's own network is not the streamer's.
    let plain = "curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:8480/";
    assert_eq!(friend.live.host.sh(plain), "307");
    let rules = friend.router.sh("nft -n list table inet filter");
    assert!(
        rules.contains("dport 8480") && !rules.contains("dport 443"),
        "{rules}"
    );
    let secret = address.rsplit('/').next().unwrap();
    assert!(!(front.log() + &live.process.as_ref().unwrap().log()).contains(secret));

    front.stop();
    shows(&mut live, "outside", "203.0.114.1:8480 is away");
    assert!(live.address("watch") == link && finding(&live)["is_fine"] == false);
    viewer.until("player.state().state !== 'playing'").await;
    let (_front, again) = start();
    assert_eq!(again, address);
    shows(&mut live, "outside", "Viewers come through the front");
    viewer.until(PLAYS).await;
    capture.lacks_ticket_of(&link);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn who_agrees_to_a_certificate_for_a_front_is_asked_again_about_their_own_address() {
    let mut world = World::new(LIFETIME_S);
    let server = world.internet.public();
    let (_front, address) = start_front(&world.town, &server, false);
    let mut home = world.home(&["443", "1024-65535"]);
    let (live, through_front) = (&mut home.live, ["--clip", "--front", &address]);
    live.start(&through_front);
    let mut admin = Viewer::on(&live.host, live.address("admin"), "").await;
    admin.says("if-agreed", "the front's public").await;
    admin.click("consent-yes").await;
    let link = shows(live, "watch", "https://");
    drop(admin);

    live.start(&["--clip"]);
    let mut admin = Viewer::on(&live.host, live.address("admin"), "").await;
    admin.says("if-agreed", "your public IP address").await;
    let is_unticked = "!document.getElementById('certificate').checked";
    admin.until(is_unticked).await;

    live.start(&through_front);
    assert_eq!(shows(live, "watch", "https://"), link);
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn a_front_serves_one_source_that_knows_its_key_and_its_secret() {
    let mut world = World::new(LIFETIME_S);
    let server = world.internet.public();
    let (front, address) = start_front(&world.town, &server, false);
    let [mut live, mut other] = [(); 2].map(|()| world.channel_behind_two_nats());
    let changed = |at: usize| {
        let mut text = address.clone();
        let letter = if &text[at..=at] == "A" { "B" } else { "A" };
        text.replace_range(at..=at, letter);
        text
    };
    for (wrong, cause) in [
        (changed(address.len() - 1), "refuses the secret"),
        (changed(address.len() - 64), "does not show the key"),
    ] {
        live.start(&["--acme", "--front", &wrong]);
        shows(&mut live, "outside", cause);
        stays_at_home(&live);
    }
    assert_eq!(front.log().matches("its secret is wrong").count(), 1);
    let site = format!("https://{}:8480/", server.outside);
    assert_eq!(world.status(&site.replace("https", "http")), 0);

    live.start(&["--acme", "--front", &address]);
    shows(&mut live, "watch", &site);
    other.start(&["--acme", "--front", &address]);
    shows(&mut other, "outside", "serves another channel");
    stays_at_home(&other);
    assert_eq!(world.status(&site), 200);
    live.stop();
    shows(&mut other, "watch", &site);
    assert_eq!(world.status(&site), 200);

    let (code, _, error) = run(live.host.runs(live.town.on(0, &["front"])));
    assert!(
        code == 3 && error.contains("name your public address with --host"),
        "{error}"
    );
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn nodes_join_through_a_front_under_their_own_addresses() {
    let mut world = World::new(LIFETIME_S);
    let server = world.internet.public();
    let (_front, address) = start_front(&world.town, &server, false);
    let mut live = world.channel_behind_two_nats();
    live.start(&["--clip", "--acme", "--front", &address]);
    shows(&mut live, "watch", "https://");
    let nodes = [Nat::Symmetric, Nat::PortRestricted].map(|nat| {
        let host = world.internet.home(nat);
        let node = live.at_viewer(&host.outside, &["node", "--join", live.address("join")]);
        (live.town.start(&host.outside, host.runs(node)), host)
    });
    for (_, host) in &nodes {
        wait("the node to play", || {
            let player = live
                .encoder("-rw_timeout 20000000 -i http://127.0.0.1:8420/live.ts -t 2 -f null -");
            (run(host.runs(player)).0 == 0).then_some(())
        });
        let peers = live.ask(&["peers"]).to_string();
        assert!(
            peers.contains(&format!("/ip4/{}/", host.outside)),
            "{peers}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is a benchmark of `.ci/long front`"]
async fn benchmark_tabs_get_nearly_the_same_rate_through_a_front_that_takes_little() {
    let mut network = Network::new();
    let authority = network.backbone();
    let mut world = World::on(network, authority, LIFETIME_S);
    let server = world.internet.public(SERVER);
    let (front, address) = start_front(&world.town, &server.host, false);
    // Noise fills any rate, so the bytes that a tab decodes are those that it got.
    let film = world.town.path("film.ts").display().to_string();
    let (code, _, error) = run(ffmpeg(&format!(
        "-f lavfi -i testsrc2=s=480x270:r=20,noise=alls=60:allf=t -t 8 -c:v libx264 -preset ultrafast -g 20 \
         -b:v 6M -maxrate 6M -bufsize 2M {film}"
    )));
    assert_eq!(code, 0, "{error}");
    let uplink = Line {
        up_mbit: 40.0,
        ..CABLE
    };
    let slow = Line {
        down_mbit: 3.0,
        ..CABLE
    };
    let mut rates = Vec::new();
    for way in [&[][..], &["--front", &address]] {
        let source = world.internet.public(uplink);
        let mut live = world.channel_on(source.host.clone());
        live.start(&[&["--acme", "--server-only", "--loop", &film], way].concat());
        let link = shows(&mut live, "watch", "https://");
        let homes = [OVERSEAS, MOBILE, slow].map(|line| world.internet.home(line));
        let mut viewers = Vec::new();
        for home in &homes {
            viewers.push(world.playing(&home.host, &link).await);
        }
        let scored = window(20.0, 45.0);
        let mut counts = Vec::new();
        for time in [scored.start, scored.end] {
            sleep_until(time);
            let mut bytes = Vec::new();
            for viewer in &mut viewers {
                let decoded = viewer.until("video.webkitVideoDecodedByteCount").await;
                bytes.push(decoded.as_f64().unwrap());
            }
            counts.push((bytes, usage(front.id()).0, server.sent_bytes() as f64));
        }
        let [(before, cpu_before, sent_before), (after, cpu_s, sent)] = &counts[..] else {
            unreachable!()
        };
        let mbit = |bytes: f64| 8e-6 * bytes / (scored.end - scored.start);
        let played = Vec::from_iter(before.iter().zip(after).map(|(a, b)| mbit(b - a)));
        println!("the tabs play {played:.2?} Mbit/s with {:?}", way.first());
        assert!(played.iter().all(|it| *it > 0.0), "a tab does not play");
        rates.push(played.iter().sum::<f64>());
        if let [direct, passed] = rates[..] {
            let says = format!(
                "through a front, tabs play {:.2} of the rate (at least 0.9)",
                passed / direct
            );
            target(&scored, passed >= 0.9 * direct, says);
            let cores = (cpu_s - cpu_before) / (scored.end - scored.start) * 20.0
                / mbit(sent - sent_before);
            target(
                &scored,
                cores < 0.1,
                format!("a front takes {cores:.3} cores for 20 Mbit/s (under 0.1)"),
            );
        }
    }
}
