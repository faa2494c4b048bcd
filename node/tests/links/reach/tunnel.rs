//! A tunnel, from behind two NATs.

use super::{Capture, LIFETIME_S, World, finding, shows, stays_at_home};
use crate::{
    lines::film::Film,
    links::channel::chat::submit,
    support::{
        benchmark::target,
        hosts::Nat,
        live::Live,
        tools::tool,
        town::{Process, run, wait},
        viewer::{PLAYS, Viewer},
        wall_clock::{sleep_until, window},
    },
};
use std::{fs, process::Command};

impl World {
    fn tunnel_site(&self) -> String {
        format!("https://{}", self.authority.outside)
    }

    /// The provider's end of a tunnel, with these further lines for its proxy. A Unix socket stands for the connection between the ends.
    fn provider(&self, lines: &str) -> Process {
        let [certificate, key, socket, file] =
            ["own.pem", "key.pem", "tunnel", "Caddyfile"].map(|it| self.town.path(it));
        let socket = socket.display();
        let configuration = format!(
            "{{\nadmin off\nauto_https off\n}}\n:443 {{\ntls {certificate:?} {key:?}\nreverse_proxy unix/{socket} {{\n{lines}\n}}\n}}\n"
        );
        fs::write(&file, configuration).unwrap();
        let mut command = Command::new(tool("caddy"));
        command.args(["run", "--config"]).arg(file);
        command.env("HOME", self.town.path(""));
        self.town.start("caddy", self.authority.runs(command))
    }

    /// Its program at the streamer's.
    fn agent(&self, live: &Live) -> Process {
        let socket = self.town.path("tunnel");
        let mut command = Command::new(tool("socat"));
        command.arg(format!(
            "UNIX-LISTEN:{},fork,unlink-early,backlog=512",
            socket.display()
        ));
        command.arg("TCP:127.0.0.1:8480,nodelay");
        self.town.start("socat", live.host.runs(command))
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn a_private_channel_asks_and_then_its_tabs_relay_without_stun() {
    let mut world = World::new(LIFETIME_S);
    let (mut live, site) = (world.channel_behind_two_nats(), world.tunnel_site());
    let _tunnel = (world.provider(""), world.agent(&live));
    let capture = Capture::at(&world.authority);
    let words = ["--private", "--clip", "--tunnel", &site];
    live.start(&words);
    stays_at_home(&live);
    assert!(live.address("outside").contains("If you trust it"));
    let mut admin = Viewer::on(&live.host, live.address("admin"), "").await;
    admin.says("if-agreed", "can also read the video").await;
    admin.click("consent-yes").await;
    let link = shows(&mut live, "watch", &format!("{site}/#"));
    drop(admin);
    live.start(&words);
    assert_eq!(shows(&mut live, "watch", &site), link);
    assert!(
        live.host
            .sh("ss -Hltn 'sport = 8480'")
            .contains("127.0.0.1:8480")
    );

    let mut viewers = Vec::new();
    for _ in 0..3 {
        let home = world.internet.home(Nat::PortRestricted);
        viewers.push(world.playing(&home, &link).await);
    }
    wait("the tabs to feed each other", || {
        let tabs = live.ask(&["status"])["tabs"].take();
        (tabs["watching"] == 3 && tabs["from_peers_ratio"].as_f64() > Some(0.5)).then_some(())
    });
    viewers[0].says("sharing", "Verified").await;
    assert_eq!(live.ask(&["channel"])["reached_from_outside"], true);
    capture.lacks_ticket_of(&link);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long reach`"]
async fn a_tunnel_from_the_admin_page_gets_its_link_once_it_works_and_keeps_it() {
    let mut world = World::new(LIFETIME_S);
    let (mut live, site) = (world.channel_behind_two_nats(), world.tunnel_site());
    live.start(&[]);
    let mut admin = Viewer::on(&live.host, live.address("admin"), "").await;
    admin
        .until("document.getElementById('tunnel').checkVisibility()")
        .await;
    submit(&mut admin, &[("tunnel", "http://tv.example")]).await;
    admin.says("tunnel-form", "the https address").await;
    submit(
        &mut admin,
        &[("tunnel", &format!(" {}/ ", world.authority.outside))],
    )
    .await;
    admin
        .says("outside", "point it at http://127.0.0.1:8480")
        .await;

    let provider = world.provider("header_up -X-Forwarded-For");
    shows(&mut live, "outside", "502 Bad Gateway");
    let agent = world.agent(&live);
    shows(&mut live, "outside", "which adds X-Forwarded-For");
    stays_at_home(&live);
    drop(provider);
    let _provider = world.provider("");
    let link = shows(&mut live, "watch", &site);
    assert_eq!(world.status(&link), 200);

    live.start(&[]);
    assert_eq!(shows(&mut live, "watch", &site), link);
    assert_eq!(finding(&live)["is_fine"], true);
    drop(agent);
    shows(&mut live, "outside", "The tunnel does not work");
    assert!(live.address("watch") == link && finding(&live)["is_fine"] == false);
    submit(&mut admin, &[("tunnel", "")]).await;
    shows(&mut live, "watch", "http://10.0.");
}

#[test]
#[ignore = "is run by `.ci/long reach`"]
fn a_tunnel_that_leads_to_another_channel_or_has_a_rival_is_refused() {
    let mut world = World::new(LIFETIME_S);
    let [mut other, mut live] = [(); 2].map(|()| world.channel_behind_two_nats());
    let site = world.tunnel_site();
    other.start(&[]);
    let _tunnel = (world.provider(""), world.agent(&other));
    live.start(&["--tunnel", &site]);
    shows(&mut live, "outside", "another channel answers");
    stays_at_home(&live);
    live.stop();
    let (code, _, error) = run(live.command(&["--tunnel", &site, "--acme"]));
    assert!(code == 3 && error.contains("leave out tunnel"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is a benchmark of `.ci/long tunnel`"]
async fn benchmark_a_tunnel_carries_about_as_much_for_ten_tabs_as_for_three() {
    let mut world = World::new(LIFETIME_S);
    let (mut live, site) = (world.channel_behind_two_nats(), world.tunnel_site());
    let _tunnel = (world.provider(""), world.agent(&live));
    let film = Film::new(1.0);
    live.start(&["--loop", film.path(), "--tunnel", &site]);
    let link = shows(&mut live, "watch", &site);
    let (mut viewers, mut rates) = (Vec::new(), Vec::new());
    for tabs in [3, 10] {
        while viewers.len() < tabs {
            let home = world.internet.home(Nat::PortRestricted);
            viewers.push(world.playing(&home, &link).await);
        }
        let scored = window(20.0, 20.0);
        let [before, after] = [scored.start, scored.end].map(|time| {
            sleep_until(time);
            let sent =
                "awk 'NR > 2 && $1 != \"lo:\" { all += $10 } END { print all }' /proc/net/dev";
            world.authority.sh(sent).trim().parse::<f64>().unwrap()
        });
        assert_eq!(live.ask(&["status"])["tabs"]["watching"], tabs);
        for viewer in &mut viewers {
            viewer.until(PLAYS).await;
        }
        rates.push(8e-6 * (after - before) / (scored.end - scored.start));
        if let [three, ten] = rates[..] {
            let says = format!(
                "a tunnel carries {ten:.2} Mbit/s for ten tabs, and {three:.2} for three (at most 1.5 times that)"
            );
            target(&scored, ten <= 1.5 * three, says);
        }
    }
}
