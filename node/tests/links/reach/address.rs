//! A certificate for the IP address.

use super::{Capture, Home, LIFETIME_S, World, finding, move_to, shows, stays_at_home};
use crate::{
    links::channel::private::ticket_of,
    support::{
        hosts::Nat,
        live::Live,
        town::{run, wait},
        viewer::{PLAYS, SMALL, Viewer},
    },
};

const HIGH_PORTS: &str = "1024-65535";
const SITE: &str = "https://203.0.114.1:8480";

/// The external TCP ports that the router forwards by request.
fn forwarded(home: &Home) -> Vec<u16> {
    let rules = home
        .router
        .sh("nft -n list chain inet filter prerouting_miniupnpd");
    let rules = rules
        .lines()
        .filter(|it| it.contains("0x6 ") || it.contains("tcp "));
    let port = |rule: &str| rule.split("dport ").nth(1)?.split(' ').next()?.parse().ok();
    let mut ports = Vec::from_iter(rules.filter_map(port));
    ports.sort();
    ports
}

fn forwards(home: &Home, ports: &[u16]) {
    wait(&format!("the ports {ports:?}"), || {
        (forwarded(home) == ports).then_some(())
    });
}

fn orders(live: &Live) -> usize {
    let log = live.process.as_ref().unwrap().log();
    log.matches("ordering a certificate").count()
}

/// The address of a request that needs a private link's ticket.
fn about(site: &str, link: &str) -> String {
    format!("{site}/about.json?ticket={}", ticket_of(link))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn one_answer_gives_a_private_channel_an_https_link_by_port_443() {
    let mut world = World::new(LIFETIME_S);
    let mut home = world.home(&["443", HIGH_PORTS]);
    let capture = Capture::at(&home.router);
    home.live.start(&["--private", "--clip"]);
    stays_at_home(&home.live);
    assert!(
        home.live
            .address("outside")
            .contains("agree to a certificate")
    );
    let mut admin = Viewer::on(&home.live.host, home.live.address("admin"), "").await;
    for text in [
        "forward ports 8480 and 4711",
        "accept its terms",
        "published for good",
    ] {
        admin.says("if-agreed", text).await;
    }
    assert!(forwarded(&home).is_empty() && orders(&home.live) == 0);

    admin.click("consent-yes").await;
    let link = shows(&mut home.live, "watch", &format!("{SITE}/#"));
    assert!(home.live.addresses["caution"].is_null());
    forwards(&home, &[4711, 8480]);
    admin
        .until(&format!(
            "document.getElementById('link').value === '{link}'"
        ))
        .await;
    let elsewhere = world.internet.home(Nat::PortRestricted);
    let mut viewer = world.playing(&elsewhere, &link).await;
    viewer.says("sharing", "Verified").await;
    drop(viewer);
    capture.lacks_ticket_of(&link);
    assert_eq!(world.status("http://203.0.114.1:8480/"), 307);
    assert_eq!(finding(&home.live)["is_fine"], true);

    // This router has no hairpinning.
    assert!(
        home.live
            .address("studio")
            .starts_with("http://localhost:8480/")
    );
    let lan = home.live.address("lan");
    admin.says("lan", lan).await;
    Viewer::on(&home.router, lan, SMALL)
        .await
        .until(PLAYS)
        .await;

    home.live.start(&[]);
    assert_eq!(shows(&mut home.live, "watch", SITE), link);
    assert_eq!(
        (world.status(&about(SITE, &link)), orders(&home.live)),
        (200, 1)
    );
    admin.click("certificate").await;
    shows(&mut home.live, "watch", "http://10.0.");
    forwards(&home, &[4711]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn port_80_will_do_and_the_link_has_the_port_that_the_router_grants() {
    let mut world = World::new(LIFETIME_S);
    let mut home = world.home(&["80", "444", "4711", "8481"]);
    let capture = Capture::at(&home.router);
    home.live.start(&["--private", "--clip", "--acme"]);
    let link = shows(&mut home.live, "watch", "https://203.0.114.1:8481/#");
    let elsewhere = world.internet.public();
    world.playing(&elsewhere, &link).await;
    capture.lacks_ticket_of(&link);
    // The port that it has granted in place of 443 has cost no order, and is closed again.
    assert_eq!(
        (orders(&home.live), forwarded(&home)),
        (1, vec![4711, 8481])
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn a_router_that_grants_neither_port_needs_one_rule_by_hand() {
    for port in [443, 80] {
        let mut world = World::new(LIFETIME_S);
        let mut home = world.home(&[HIGH_PORTS]);
        home.live.start(&["--clip"]);
        let own = home.live.at().replace(":8480", "");
        let mut admin = Viewer::on(&home.live.host, home.live.address("admin"), "").await;
        admin.click("consent-yes").await;
        let rule = format!("forward TCP port 443 to port 8480 of {own}");
        home.live.process.as_ref().unwrap().logs(&rule);
        admin.says("outside", &rule).await;
        // A public channel that never had HTTPS keeps its plain link.
        let plain = shows(&mut home.live, "forwarded", "http://203.0.114.1:8480/");
        assert_eq!(home.live.address("caution"), "not encrypted");
        assert_eq!(world.status(&plain), 200);
        let found = finding(&home.live);
        assert!(found["is_fine"] == false && found["remedy"].to_string().contains(&rule));
        // Asked for 443 or 80, this router maps its first free port instead.
        wait("the router to forward nothing else", || {
            let rules = home.router.sh("nft -n list table inet filter");
            (!rules.contains("dport 102")).then_some(())
        });

        home.router.nft(&format!(
            "add rule ip router in iifname wan tcp dport {port} dnat to {own}:8480"
        ));
        admin.click("try-again").await;
        let link = shows(&mut home.live, "watch", SITE);
        assert_eq!([&link, &plain].map(|it| world.status(it)), [200, 307]);
    }
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn a_new_address_replaces_certificate_and_links_also_between_two_starts() {
    let mut world = World::new(LIFETIME_S);
    let mut home = world.home(&["443", HIGH_PORTS]);
    let words = ["--private", "--acme"];
    home.live.start(&words);
    let mut main = shows(&mut home.live, "watch", SITE);
    let staff = ["link", "--name", "Staff", "--server-only", "--viewers", "3"];
    home.live.ask(&staff);
    let staff = |live: &Live| live.ask(&["link", "--list"])[1].take();
    let mut listed = staff(&home.live);

    for (ip, is_running) in [("203.0.114.2", true), ("203.0.114.3", false)] {
        let serial = world.authority.sh(&format!(
            "openssl s_client -connect {}:8480 2>/dev/null | openssl x509 -noout -serial | cut -d= -f2",
            home.router.outside
        ));
        if !is_running {
            home.live.stop();
        }
        move_to(&mut home.router, ip);
        if !is_running {
            home.live.start(&words);
        }
        let site = format!("https://{ip}:8480");
        let old = std::mem::replace(&mut main, shows(&mut home.live, "watch", &site));
        let before = std::mem::replace(&mut listed, staff(&home.live));
        for field in ["name", "until_unix_s", "server_only"] {
            assert!(listed[field] == before[field] && !listed[field].is_null());
        }
        let [was, is] = [&before, &listed].map(|it| it["link"].as_str().unwrap());
        assert!(is.starts_with(&site), "{is}");
        let statuses = [&old, was, &main, is].map(|it| world.status(&about(&site, it)));
        assert_eq!(statuses, [403, 403, 200, 200]);
        let status = world.authority.sh(&format!(
            "curl -sf --cacert {:?} https://{}:15000/cert-status-by-serial/{}",
            world.town.path("trusted.pem"),
            world.authority.outside,
            serial.trim()
        ));
        assert!(status.contains("Revoked"), "{status}");
    }
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn a_certificate_is_renewed_and_one_that_expires_leaves_no_http_link() {
    let mut world = World::new(30);
    let mut home = world.home(&["443", HIGH_PORTS]);
    let admin = |live: &Live, change: &str| {
        let key = live.address("admin").rsplit('#').next().unwrap();
        live.host.sh(&format!(
            "curl -sf -H 'X-Hamlet-Key: {key}' -d '{change}' http://localhost:8480/admin.json"
        ))
    };
    // Consent to forward ports accepts no terms.
    home.live.start(&["--forward-ports"]);
    shows(&mut home.live, "forwarded", "http://203.0.114.1:8480/");
    assert!(home.live.address("outside").contains("--acme") && orders(&home.live) == 0);
    admin(&home.live, r#"{"open": true}"#);
    let link = shows(&mut home.live, "watch", SITE);
    wait("a renewal", || {
        let log = home.live.process.as_ref().unwrap().log();
        (log.matches("is stored").count() > 1).then_some(())
    });
    assert_eq!(world.status(&link), 200);

    world.authority.nft(
        "table ip down { chain in { type filter hook input priority filter; tcp dport 14000 reject with tcp reset; }; }",
    );
    shows(&mut home.live, "watch", "http://10.0.");
    for restarts in [false, true] {
        if restarts {
            home.live.start(&[]);
        }
        shows(
            &mut home.live,
            "outside",
            "Check that this machine reaches and trusts",
        );
        stays_at_home(&home.live);
        forwards(&home, &[4711]);
    }
    world.authority.nft("delete table ip down");
    admin(&home.live, r#"{"certificate": true}"#);
    assert_eq!(shows(&mut home.live, "watch", SITE), link);
    assert_eq!(world.status(&link), 200);
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn nothing_is_ordered_behind_a_second_nat() {
    let mut world = World::new(LIFETIME_S);
    let router = world.internet.home(Nat::Symmetric);
    let mut home = world.home_behind(router, &["443", HIGH_PORTS]);
    home.live.start(&["--acme"]);
    shows(&mut home.live, "outside", "carrier-grade NAT");
    stays_at_home(&home.live);
    assert!(finding(&home.live)["is_fine"] == false && orders(&home.live) == 0);
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn a_server_without_a_domain_gets_a_link_and_takes_rtmps() {
    let mut world = World::new(LIFETIME_S);
    let host = world.internet.public();
    let (ip, mut live) = (host.outside.clone(), world.channel_on(host));
    let words = ["--acme", "--rtmp", "0.0.0.0:1935"];
    live.host.nft(
        "table ip wall { chain in { type filter hook input priority filter; tcp dport { 80, 443 } reject with tcp reset; }; }",
    );
    live.start(&words);
    shows(
        &mut live,
        "outside",
        "Open TCP port 443 or 80 in the firewall",
    );
    stays_at_home(&live);

    live.host.nft("delete table ip wall");
    live.start(&words);
    let link = shows(&mut live, "watch", &format!("https://{ip}:8480/"));
    assert_eq!(world.status(&link), 200);
    assert_eq!(live.host.sh("ss -Hltn 'sport = 443 or sport = 80'"), "");
    assert_eq!(
        live.address("encoder_server"),
        format!("rtmps://{ip}:1935/live")
    );
    let sent = [live.rtmp().replace("rtmps:", "rtmp:"), live.rtmp()].map(|url| {
        let clip = crate::links::channel::CLIP;
        let encoder = live.encoder(&format!("-i {clip} -t 1 -c copy -f flv {url}"));
        run(world.authority.runs(encoder)).0 == 0
    });
    assert_eq!(sent, [false, true]);
}
