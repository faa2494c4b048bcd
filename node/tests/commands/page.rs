//! The page and what feeds it: of a node in its own process, and of a demonstration whose peers are made
//! silent, killed and brought back.

use crate::support::{
    benchmark::within,
    tools::hamlet,
    town::{Town, run, wait},
};
use hamlet_peer::config::EXAMPLE;
use serde_json::Value;
use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    panic,
    process::{Command, Stdio},
    time::Duration,
};

/// The pages that list settings, routes, metrics and alarms.
const REFERENCE: &str = concat!(
    include_str!("../../../docs/reference/settings.md"),
    include_str!("../../../docs/reference/http.md"),
    include_str!("../../../docs/reference/status.md"),
    include_str!("../../../docs/run/monitoring.md"),
);
/// How long an answer may take.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A client with or without a token.
#[derive(Clone)]
struct Client {
    address: String,
    token: Option<String>,
}

impl Client {
    fn of(town: &Town, peer: usize) -> Client {
        Client {
            address: format!("127.0.0.1:{}", town.http_port + peer as u16),
            token: None,
        }
    }

    fn open(&self, method: &str, path: &str, headers: &[(&str, &str)]) -> BufReader<TcpStream> {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {}\r\n", self.address);
        for (name, value) in headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        if let Some(token) = &self.token {
            head.push_str(&format!("Authorization: Bearer {token}\r\n"));
        }
        head.push_str("Connection: close\r\n\r\n");
        stream.write_all(head.as_bytes()).unwrap();
        BufReader::new(stream)
    }

    fn ask(&self, method: &str, path: &str, headers: &[(&str, &str)]) -> (u16, String) {
        let mut answer = String::new();
        self.open(method, path, headers)
            .read_to_string(&mut answer)
            .unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        let code = head.split(' ').nth(1).unwrap().parse().unwrap();
        (code, body.to_owned())
    }

    fn get(&self, path: &str) -> (u16, String) {
        self.ask("GET", path, &[])
    }

    fn json(&self, path: &str) -> Value {
        let (code, body) = self.get(path);
        assert_eq!(code, 200, "{path}: {body}");
        serde_json::from_str(&body).unwrap()
    }

    /// Server-sent events, one after the other: name and data.
    fn events(&self, path: &str) -> impl Iterator<Item = (String, Value)> {
        let mut lines = self.open("GET", path, &[]).lines().map(Result::unwrap);
        let head: Vec<String> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
        assert!(head[0].contains("200"), "{head:?}");
        assert!(
            head.iter()
                .any(|line| line == "content-type: text/event-stream"),
            "{head:?}"
        );
        let mut name = None;
        // Between the events are the lengths of chunks and lines that keep the connection alive.
        lines.filter_map(move |line| {
            if let Some(event) = line.strip_prefix("event: ") {
                name = Some(event.to_owned());
            }
            let data = line.strip_prefix("data: ")?;
            Some((name.take()?, serde_json::from_str(data).unwrap()))
        })
    }
}

#[test]
fn a_node_shows_itself() {
    let town = Town::found(1, &[]);
    let node = town.node(0);
    wait("the node", || town.status(0));
    let client = Client::of(&town, 0);
    let (code, page) = client.get("/");
    assert!(code == 200 && page.contains("<title>Hamlet</title>"));
    for path in page.split('"').filter(|part| part.starts_with("page/")) {
        assert_eq!(client.get(&format!("/{path}")).0, 200, "{path}");
    }
    let network = client.json("/api/v1/network");
    assert_eq!(
        (&network["me"], &network["clusters"][0]["members"]),
        (&0.into(), &vec![0].into())
    );
    let (name, status) = client.events("/api/v1/events").next().unwrap();
    assert_eq!(name, "status");
    assert_eq!(status["streams"][0]["state"], "relayed");
    assert_eq!(client.get("/healthz").0, 200);
    let (code, says) = client.get("/readyz");
    assert!(code == 503 && says.contains("not played here"), "{says}");

    // Once something plays, it is ready.
    let publish = town.start("publish", town.on(0, &["publish", "--clip"]));
    let mut player = client.open("GET", "/live.ts", &[]);
    let mut bytes = [0; 188];
    player.read_exact(&mut bytes).unwrap();
    wait("a playable segment", || {
        (client.get("/readyz").0 == 200).then_some(())
    });
    let status = wait("a live stream", || {
        Some(client.json("/api/v1/status")).filter(|it| it["streams"][0]["state"] == "live")
    });
    let delay = Duration::from_millis(status["streams"][0]["delay_ms"].as_u64().unwrap());
    within(
        Duration::from_secs(10),
        delay,
        "a node delivers its own segment",
    );

    let (code, metrics) = client.get("/metrics");
    assert_eq!(code, 200);
    check_metrics(&metrics);
    check_dashboard(&metrics);
    let stream = status["peer"].as_str().unwrap();
    let ours = format!("hamlet_segments_delivered_total{{stream=\"{stream}\"}} ");
    let delivered = metrics.lines().find_map(|line| line.strip_prefix(&ours));
    assert!(delivered.unwrap().parse::<u64>().unwrap() > 0, "{metrics}");
    assert!(metrics.contains("libp2p_swarm_"), "{metrics}");
    publish.stop();
    node.stop();
}

/// Every line is a comment or a sample, every sample belongs to a family that was described, and the end is
/// marked: what the format asks for.
fn check_metrics(text: &str) {
    assert!(text.ends_with("# EOF\n"), "{text}");
    let mut families = Vec::new();
    for line in text.lines() {
        if let Some(description) = line.strip_prefix("# TYPE ") {
            families.push(description.split(' ').next().unwrap());
        } else if !line.starts_with('#') {
            let (sample, value) = line.rsplit_once(' ').unwrap();
            assert!(value.parse::<f64>().is_ok(), "{line}");
            let name = sample.split('{').next().unwrap();
            assert!(
                families.iter().any(|family| name.starts_with(family)),
                "{line}"
            );
        }
    }
}

/// The dashboard and the alarms ask for nothing that a node does not count.
fn check_dashboard(metrics: &str) {
    const LOG_TARGET: &str = "hamlet_transport";
    let dashboard = include_str!("../../../docs/grafana.json");
    let asked: BTreeSet<&str> = [dashboard, REFERENCE]
        .into_iter()
        .flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'))
        .filter(|word| word.starts_with("hamlet_") && *word != LOG_TARGET)
        .collect();
    assert!(asked.len() > 10, "{asked:?}");
    let counted = |name: &&str| metrics.lines().any(|line| line.starts_with(*name));
    let missing: Vec<_> = asked.into_iter().filter(|name| !counted(name)).collect();
    // A source has nothing to decode, and this one neither learns nor has topics.
    let absent = [
        "hamlet_learning_error",
        "hamlet_learning_models_total",
        "hamlet_restore_seconds",
        "hamlet_topic_bytes",
        "hamlet_topic_lag_records",
        "hamlet_topic_offset",
    ];
    assert_eq!(missing, absent);
}

#[test]
fn the_reference_lists_every_setting_and_route() {
    let settings = EXAMPLE.lines().filter_map(|line| {
        let (name, _) = line.trim_start_matches("# ").split_once(" = ")?;
        Some(format!("`{name}`"))
    });
    let code = [
        include_str!("../../runtime/src/routes/mod.rs"),
        include_str!("../../runtime/src/routes/cluster.rs"),
        include_str!("../../runtime/src/learning/routes.rs"),
        include_str!("../../channel/src/routes/mod.rs"),
        include_str!("../../channel/src/routes/media.rs"),
    ];
    let routes = code.iter().flat_map(|code| code.split(".route(\"").skip(1));
    let routes = routes.filter_map(|rest| rest.split('"').next().map(str::to_owned));
    let missing: Vec<String> = settings
        .chain(routes)
        .filter(|name| !REFERENCE.contains(name))
        .collect();
    assert!(missing.is_empty(), "the reference lacks {missing:?}");
}

#[test]
fn a_node_that_is_reached_over_the_network_wants_its_token() {
    let town = Town::found(1, &[]);
    let mut command = town.on(0, &["node"]);
    command.args(["--http", &format!("0.0.0.0:{}", town.http_port)]);
    let node = town.start("node", command);
    let token = wait("the token", || {
        fs::read_to_string(town.peer(0).join("token")).ok()
    });
    let stranger = Client::of(&town, 0);
    wait("the node", || TcpStream::connect(&stranger.address).ok());
    for path in ["/", "/page/page.js", "/player.js", "/player-buffer.js"] {
        assert_eq!(stranger.get(path).0, 200, "{path}");
    }
    for path in [
        "/api/v1/status",
        "/api/v1/events",
        "/live.ts",
        "/metrics",
        "/peers",
    ] {
        assert_eq!(stranger.get(path).0, 401, "{path}");
    }
    assert_eq!(stranger.get("/healthz"), (200, String::new()));
    assert_eq!(stranger.get("/api/v1/status?token=0123456789abcdef").0, 401);
    let owner = Client {
        token: Some(token.trim().to_owned()),
        ..stranger.clone()
    };
    assert_eq!(owner.get("/healthz"), (200, "the peer runs\n".to_owned()));
    let in_address = format!("/api/v1/network?token={}", token.trim());
    assert_eq!(stranger.get(&in_address).0, 200);
    let foreign = [("Origin", "http://evil.example")];
    assert_eq!(owner.ask("GET", "/api/v1/status", &foreign).0, 403);
    // Commands on this machine find their way.
    let (code, status, error) = run(town.on(0, &["status"]));
    assert!(code == 0 && status.contains("network"), "{error}");
    node.stop();
}

/// Runs a demonstration, and checks it by the lines that it prints.
fn demonstrate(arguments: &[&str], check: fn(&str)) {
    let mut command = Command::new(hamlet());
    command.env_clear().arg("demo").args(arguments);
    let mut demo = command.stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(demo.stdout.take().unwrap()).lines();
    let lines: Vec<String> = lines.take(7).map(Result::unwrap).collect();
    // Ends the demonstration even if a check fails.
    let checked = panic::catch_unwind(|| check(&lines.join("\n")));
    let pid = demo.id().to_string();
    assert!(Command::new("kill").arg(pid).status().unwrap().success());
    demo.wait().unwrap();
    checked.unwrap();
}

#[test]
fn the_demonstration_has_the_clusters_that_it_prints_and_drawn_parents() {
    demonstrate(&[], |lines| {
        assert!(lines.contains("24 peers in 6 clusters"), "{lines}");
        let address = lines.split('/').nth(2).unwrap().to_owned();
        let client = Client {
            address,
            token: None,
        };
        wait("six clusters", || {
            let network = client.json("/api/v1/network");
            (network["clusters"].as_array()?.len() == 6).then_some(())
        });
        let parents = wait("parents that are partners", || {
            let peers = client.json("/api/v1/peers");
            let mut parents = peers.as_array()?.clone();
            parents.retain(|it| it["parent_shards"].as_u64() > Some(0));
            let are_drawn = parents.iter().all(|it| it["partner"].is_string());
            (parents.len() >= 3 && are_drawn).then_some(parents)
        });
        assert!(parents.iter().all(|it| it["connected"] == true));
    });
}

#[test]
fn players_get_another_peer_when_theirs_is_silenced_or_killed() {
    demonstrate(&["--peers=12"], |lines| {
        assert!(lines.contains("12 peers in 2 clusters"), "{lines}");
        let page = lines.split_whitespace().find(|it| it.contains("#token="));
        let (url, token) = page.unwrap().split_once("/#token=").unwrap();
        let client = Client {
            address: url.strip_prefix("http://").unwrap().to_owned(),
            token: Some(token.to_owned()),
        };
        for act in ["silence", "kill"] {
            let key = client.json("/api/v1/status")["peer"].take();
            let peers = client.json("/api/v1/network")["peers"].take();
            let is_it = |it: &Value| key.as_str().unwrap().starts_with(it.as_str().unwrap());
            let peer = peers.as_array().unwrap().iter().position(is_it).unwrap();
            assert_eq!(
                client
                    .ask("POST", &format!("/api/v1/peers/{peer}/{act}"), &[])
                    .0,
                200
            );
            assert_ne!(client.json("/api/v1/status")["peer"], key);
            assert_eq!(client.get("/player.js").0, 200);
        }
    });
}

#[test]
fn people_silence_kill_and_bring_back_peers_of_a_demonstration() {
    let folder = tempfile::tempdir().unwrap();
    let json = folder.path().join("figures.json");
    demonstrate(&["--peers=8", "--json", json.to_str().unwrap()], act);
    // A peer counts until it is silenced or killed.
    let figures: Value = serde_json::from_slice(&fs::read(json).unwrap()).unwrap();
    assert!(figures["segments_published"].as_u64() > Some(0));
}

/// Does all that a person can do, and looks at what comes of it.
fn act(lines: &str) {
    let page = lines
        .split_whitespace()
        .find(|word| word.contains("#token="));
    let (url, token) = page.unwrap().split_once("/#token=").unwrap();
    let stranger = Client {
        address: url.strip_prefix("http://").unwrap().to_owned(),
        token: None,
    };
    let owner = Client {
        token: Some(token.to_owned()),
        ..stranger.clone()
    };
    let network = stranger.json("/api/v1/network");
    assert!(network["me"].is_null());
    let source = network["streams"][0]["source"].as_u64().unwrap();
    let peer = (source + 1) % 8;
    let row = || -> Value {
        let (_, rows) = stranger
            .events("/api/v1/events")
            .find(|(name, _)| name == "network")
            .unwrap();
        rows["peers"][peer as usize].clone()
    };
    wait("the peer to play", || {
        (row()["plays"] == true).then_some(())
    });

    // Nobody else acts.
    let kill = format!("/api/v1/peers/{peer}/kill");
    let foreign = [("Origin", "http://evil.example")];
    assert_eq!(stranger.ask("POST", &kill, &[]).0, 401);
    assert_eq!(
        stranger
            .ask("POST", &format!("{kill}?token={token}"), &[])
            .0,
        401
    );
    assert_eq!(owner.ask("POST", &kill, &foreign).0, 403);
    assert_eq!(
        owner
            .ask("POST", &kill, &[("Sec-Fetch-Site", "cross-site")])
            .0,
        403
    );
    assert_eq!(owner.get(&kill).0, 405);
    assert_eq!(
        owner.ask("POST", &format!("/peers/{peer}/publish"), &[]).0,
        401
    );
    assert_eq!(row()["state"], "honest");

    let act = |act: &str, state: &str| {
        let (code, answer) = owner.ask("POST", &format!("/api/v1/peers/{peer}/{act}"), &[]);
        assert_eq!(code, 200, "{answer}");
        assert_eq!(row()["state"], state);
    };
    act("silence", "silent");
    act("speak", "honest");
    act("kill", "dead");
    let status = format!("/peers/{peer}/api/v1/status");
    assert_eq!(stranger.get(&status).0, 503);
    assert_eq!(
        owner
            .ask("POST", &format!("/api/v1/peers/{peer}/speak"), &[])
            .0,
        409
    );
    act("revive", "honest");
    wait("the peer to play again", || {
        (row()["plays"] == true).then_some(())
    });
    assert_eq!(stranger.json(&status)["network"]["name"], "demo");
    let kill_source = format!("/api/v1/peers/{source}/kill");
    assert_eq!(owner.ask("POST", &kill_source, &[]).0, 409);

    // The segments can be followed shard by shard.
    let (_, trace) = stranger
        .events(&format!("/api/v1/events?peer={peer}"))
        .find(|(name, trace)| name == "trace" && trace["restored"].as_array().unwrap().len() >= 7)
        .unwrap();
    let hops = trace["hops"].as_array().unwrap();
    let complete = hops.iter().filter(|hop| hop[3].is_u64() && hop[4].is_u64());
    assert!(complete.count() >= 7, "{trace}");

    // All other viewers go home: this one plays on, and shares a cluster with the source in a new term.
    for other in (0..8).filter(|other| ![source, peer].contains(other)) {
        let kill = format!("/api/v1/peers/{other}/kill");
        assert_eq!(owner.ask("POST", &kill, &[]).0, 200);
    }
    let network = wait("a term for those who are left", || {
        let network = stranger.json("/api/v1/network");
        (network["term"]["members"] == 2).then_some(network)
    });
    assert_eq!(network["clusters"].as_array().unwrap().len(), 1);
    let delivered = row()["delivered"].as_u64().unwrap();
    wait("the peer to play on", || {
        (row()["delivered"].as_u64()? > delivered + 8).then_some(())
    });
}
