//! A channel on a server, whose name is `localhost`: with a certificate by ACME, or behind a reverse proxy.

use super::channel::CLIP;
use crate::support::{
    benchmark::target,
    hosts::{Host, Internet},
    live::Live,
    tools::tool,
    town::{Process, run, wait},
    viewer::{PLAYS, SMALL, Viewer},
    wall_clock::{now, since},
};
use serde_json::json;
use std::{fs, process::Command};

const DIRECTORY: &str = "https://localhost:14000/dir";
const LIFETIME_S: u32 = 30;

struct Server {
    live: Live,
    host: Host,
    /// Has a self-signed certificate, `fullchain.pem`, which programs on this host trust.
    folder: String,
    internet: Internet,
}

impl Server {
    fn new() -> Server {
        let mut internet = Internet::new();
        let mut host = internet.public();
        let mut live = Live::on(host.clone());
        let folder = live.town.path("").display().to_string();
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        fs::write(live.town.path("fullchain.pem"), made.cert.pem()).unwrap();
        fs::write(
            live.town.path("privkey.pem"),
            made.signing_key.serialize_pem(),
        )
        .unwrap();
        host.variables
            .push(("SSL_CERT_FILE", format!("{folder}fullchain.pem").leak()));
        live.host = host.clone();
        Server {
            live,
            host,
            folder,
            internet,
        }
    }

    /// Starts a program whose last argument is a file with this configuration, and waits until it speaks TLS at a port.
    fn start(&self, words: &[&str], configuration: &str, port: u16) -> Process {
        let file = self.live.town.path(words[0]);
        fs::write(&file, configuration).unwrap();
        let mut command = Command::new(tool(words[0]));
        command
            .args(&words[1..])
            .arg(file)
            .env("HOME", &self.folder);
        command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_AUTHZREUSE", "0")]);
        let process = self.live.town.start(words[0], self.host.runs(command));
        wait(words[0], || self.serial(port));
        process
    }

    /// A certificate authority that looks for challenges at this port.
    fn pebble(&self, port: u16) -> Process {
        let configuration = json!({ "pebble": {
            "listenAddress": "127.0.0.1:14000",
            "managementListenAddress": "127.0.0.1:15000",
            "certificate": self.live.town.path("fullchain.pem"),
            "privateKey": self.live.town.path("privkey.pem"),
            "httpPort": port,
            "certificateValidityPeriod": LIFETIME_S,
        }});
        self.start(&["pebble", "-config"], &configuration.to_string(), 14000)
    }

    /// The serial number of the certificate at a port.
    fn serial(&self, port: u16) -> Option<String> {
        let script = format!(
            "openssl s_client -connect localhost:{port} -servername localhost | openssl x509 -noout -serial || true"
        );
        Some(self.host.sh(&script)).filter(|it| !it.is_empty())
    }

    /// A browser that plays over a WebSocket, whoever has signed the certificate.
    async fn viewer(&self, link: &str) -> Viewer {
        let mut viewer = Viewer::trusting(&self.host, link, SMALL).await;
        viewer.until(PLAYS).await;
        viewer.says("sharing", "Verified").await;
        viewer
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long server`, with Pebble"]
async fn a_remote_encoder_feeds_an_https_link_and_a_renewal_interrupts_nobody() {
    let mut server = Server::new();
    let pebble = server.pebble(80);
    let live = &mut server.live;
    let settings = format!(
        "[live]\nhost = 'localhost'\nacme = true\nacme_directory = '{DIRECTORY}'\nrtmp = '0.0.0.0:1935'"
    );
    fs::create_dir_all(live.town.peer(0)).unwrap();
    fs::write(live.town.peer(0).join("hamlet.toml"), settings).unwrap();
    live.start(&[]);
    assert_eq!(live.address("watch"), "https://localhost/");
    assert_eq!(
        live.address("encoder_server"),
        "rtmps://localhost:1935/live"
    );

    let home = server.internet.public();
    let url = live.rtmp().replace("localhost", &server.host.outside);
    let encoder = |url: &str| {
        home.runs(live.encoder(&format!(
            "-re -stream_loop -1 -i {CLIP} -c copy -f flv {url}"
        )))
    };
    assert!(run(encoder(&format!("{url}x"))).2.contains("stream key"));
    assert_ne!(run(encoder(&url.replace("rtmps:", "rtmp:"))).0, 0);
    let mut obs = live.town.start("obs", encoder(&url));
    let mut viewer = server.viewer("http://localhost/").await;
    let begun = now();
    let (before, first) = (viewer.state().await, server.serial(443).unwrap());
    for port in [443, 1935] {
        wait("a renewal", || {
            (server.serial(port).unwrap() != first).then_some(())
        });
    }
    let frames = viewer.state().await["frames"].as_u64().unwrap();
    viewer
        .until(&format!("player.state().frames > {frames} + 90"))
        .await;
    let [before, after] = [before, viewer.state().await].map(|it| it["stalls"].as_u64().unwrap());
    target(
        &since(begun),
        after == before,
        format!("{} stalls during a renewal (none)", after - before),
    );
    assert_eq!(obs.code(), None);
    let root = server.live.town.path("root.pem");
    server.host.sh(&format!("curl -fk https://localhost:15000/roots/0 -o {root:?}; curl -f --cacert {root:?} https://localhost/"));

    // A restart does not need the authority.
    drop(pebble);
    server.live.start(&[]);
    assert!(server.serial(443).is_some());
}

#[test]
#[ignore = "is run by `.ci/long server`, with Pebble"]
fn a_certificate_that_cannot_be_stored_is_not_ordered_again() {
    let server = Server::new();
    let _pebble = server.pebble(80);
    let town = &server.live.town;
    let obstacle = town
        .peer(0)
        .join("acme/localhost-14000-dir/localhost.pem.new");
    fs::create_dir_all(&obstacle).unwrap();
    let words = [
        "live",
        "--host",
        "localhost",
        "--acme",
        "--acme-directory",
        DIRECTORY,
    ];
    let live = town.start("live", server.host.runs(town.on(0, &words)));
    live.logs("trying again for a certificate in 30 s");
    fs::remove_dir(obstacle).unwrap();
    live.logs("is stored");
    // By then its renewal is due.
    let log = live.log();
    let (before, _) = log.split_once("is stored").unwrap();
    assert_eq!(before.matches("ordering a certificate").count(), 1);
}

#[test]
#[ignore = "is run by `.ci/long server`, with Pebble"]
fn a_failed_order_names_its_cause() {
    let server = Server::new();
    let fails = |host: &str, code: i32, cause: &str| {
        let words = [
            "live",
            "--host",
            host,
            "--acme",
            "--acme-directory",
            DIRECTORY,
        ];
        let ended = run(server.host.runs(server.live.town.on(0, &words)));
        assert!(ended.0 == code && ended.2.contains(cause), "{ended:?}");
    };
    fails("127.0.0.1", 3, "DNS name");
    fails("localhost", 6, "reaches and trusts");
    let _pebble = server.pebble(81);
    fails("localhost", 3, "port 80 open");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long server`, with Caddy and nginx"]
async fn the_recipes_for_caddy_and_nginx_play() {
    let caddy = concat!(
        "{\nskip_install_trust\n}\n",
        include_str!("../../deploy/Caddyfile")
    );
    let nginx = concat!(
        "daemon off; master_process off; pid FOLDER/pid; events {} http { access_log off;\n",
        include_str!("../../deploy/nginx.conf"),
        "}"
    );
    for (words, recipe) in [
        ("caddy run --adapter caddyfile --config", caddy),
        ("nginx -e stderr -c", nginx),
    ] {
        let mut server = Server::new();
        let recipe = recipe
            .replace("www.example.org", "localhost")
            .replace("/etc/letsencrypt/live/localhost", "FOLDER")
            .replace("FOLDER/", &server.folder);
        let options = recipe.split('`').nth(1).unwrap().split(' ').skip(2);
        server
            .live
            .start(&options.chain(["--clip"]).collect::<Vec<_>>());
        let _proxy = server.start(&words.split(' ').collect::<Vec<_>>(), &recipe, 443);
        let live = &server.live;
        server
            .viewer(live.address("watch").trim_end_matches('/'))
            .await;
        let player = live.encoder(&format!("-i {} -t 1 -f null -", live.address("playlist")));
        assert_eq!(run(server.host.runs(player)).0, 0, "{words}");
    }
}
