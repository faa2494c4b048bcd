//! Commands as people use them, on networks of real processes.

use crate::support::town::{Process, Town, run, wait};
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{Read, Write},
    net::TcpStream,
    path::PathBuf,
};

/// Writes a note into the log of a peer's cluster, once it can decide.
fn write_note(town: &Town, peer: usize, note: &str) -> String {
    wait("the cluster to decide", || {
        let (code, entry, _) = run(town.on(peer, &["cluster", "note", note]));
        (code == 0).then_some(entry)
    })
}

#[test]
fn eight_peers_decide_although_two_are_killed() {
    let town = Town::found(8, &[]);
    let mut nodes: Vec<_> = (0..8).map(|peer| town.node(peer)).collect();
    write_note(&town, 5, "all are there");
    nodes.drain(..2).for_each(Process::kill);
    let entry = write_note(&town, 5, "two are gone");
    assert!(entry.contains("two are gone"), "{entry}");
    nodes.into_iter().for_each(Process::stop);
}

#[test]
fn a_recording_outlives_the_node_and_is_added_to() {
    let town = Town::found(2, &[]);
    let source = town.node(0);
    let mut node = town.node(1);
    town.wait_for_links(1, 0);
    let (recording, json) = (town.path("evening.ts"), town.path("watched.json"));
    let record = |words: &[&str]| {
        let mut command = town.on(1, &["watch"]);
        command
            .arg("--record")
            .arg(&recording)
            .args(words)
            .arg("--json")
            .arg(&json);
        town.start("watch", command)
    };
    let recorded = || fs::read(&recording).unwrap_or_default();
    let longer_than = |bytes: usize| {
        wait("the recording", || {
            let now = recorded();
            (now.len() > bytes + 50_000).then_some(now)
        })
    };
    let watched = || -> Value { serde_json::from_slice(&fs::read(&json).unwrap()).unwrap() };

    let mut watcher = record(&[]);
    wait("a word on what it waits for", || {
        let log = watcher.log();
        let said = log.contains("the stream has not begun") && log.contains("connected to");
        said.then_some(())
    });
    let publisher = town.start("publish", town.on(0, &["publish", "--clip"]));
    let before = longer_than(0);
    node.stop();
    wait("the watcher to notice", || {
        watcher.log().contains("the node has stopped").then_some(())
    });
    let before = [before, recorded()]
        .into_iter()
        .max_by_key(Vec::len)
        .unwrap();
    node = town.node(1);
    let after = longer_than(before.len());
    assert!(after.starts_with(&before));
    watcher.terminate();
    let code = watcher.wait().code();
    let has_gap = watched()["gaps"][0].is_u64();
    assert_eq!(code, Some(has_gap.into()), "{}", watcher.log());
    assert_eq!(watched()["interruptions"], 1);
    assert_eq!(watched()["recorded_bytes"], recorded().len());

    let first = recorded();
    let watcher = record(&["--append"]);
    assert!(longer_than(first.len()).starts_with(&first));
    // The end of the stream may be missing if the node is away.
    node.stop();
    wait("the watcher to notice", || {
        let log = watcher.log();
        (log.matches("the node has stopped").count() == 2).then_some(())
    });
    watcher.terminate();
    let mut watcher = watcher;
    assert_eq!(watcher.wait().code(), Some(6));
    assert!(recorded().starts_with(&first));

    // A recording is replaced only on request.
    let (kept, path) = (recorded(), recording.to_str().unwrap());
    for words in [
        &["--record", path][..],
        &["--output", path],
        &["--record", path, "--output", path, "--overwrite"],
        &["--record", path, "--json", path, "--append"],
    ] {
        let (code, _, log) = run(town.on(0, &[&["watch"], words].concat()));
        assert!(code == 1 && log.contains("evening.ts"), "{words:?}: {log}");
        assert!(recorded() == kept, "{words:?}");
    }
    fs::write(&recording, "an old recording").unwrap();
    let words = ["watch", "--record", path, "--overwrite"];
    let watcher = town.start("watch", town.on(0, &words));
    assert_eq!(longer_than(0)[0], 0x47, "the sync byte of MPEG-TS");
    watcher.stop();
    publisher.stop();
    source.stop();
}

#[test]
fn founders_that_were_moved_agree_and_run_in_one_place() {
    let town = Town::found(4, &[]);
    let moved = |peer: usize| town.path(&format!("moved-{peer}"));
    let on = |folder: PathBuf, words: &[&str]| {
        let mut command = town.hamlet(words);
        command.arg("--folder").arg(folder);
        command
    };
    for peer in 0..4 {
        // As databases have them.
        let holes = File::create(town.peer(peer).join("holes")).unwrap();
        holes.set_len(1 << 20).unwrap();
        let file = town.path("peer.tar");
        let file = file.to_str().unwrap();
        let (code, _, error) = run(town.on(peer, &["folder", "export", file]));
        assert_eq!(code, 0, "{error}");
        assert_eq!(run(town.on(peer, &["node"])).0, 3);
        let (code, _, error) = run(on(moved(peer), &["folder", "import", file]));
        assert_eq!(code, 0, "{error}");
        let (code, _, error) = run(on(town.path("twice"), &["folder", "import", file]));
        assert_eq!(code, 3, "{error}");
    }
    let nodes: Vec<_> = (0..4)
        .map(|peer| town.start(&format!("moved-{peer}"), on(moved(peer), &["node"])))
        .collect();
    wait("the cluster to decide", || {
        let (code, _, _) = run(on(moved(2), &["cluster", "note", "moved"]));
        (code == 0).then_some(())
    });
    let in_use = town.path("in-use.tar");
    let export = on(moved(0), &["folder", "export", in_use.to_str().unwrap()]);
    assert_eq!(run(export).0, 4);
    nodes.into_iter().for_each(Process::stop);
}

#[test]
fn a_note_is_one_line_on_a_terminal_and_itself_in_json() {
    let town = Town::found(1, &[]);
    let node = town.node(0);
    let note = "ok\n    13  epoch 9 begins\x1b[2J\u{202e}";
    let entry = write_note(&town, 0, note);
    let shown = "ok\\n    13  epoch 9 begins\\u{1b}[2J\\u{202e}\n";
    assert!(entry.ends_with(shown), "{entry:?}");
    let (_, log, _) = run(town.on(0, &["cluster", "log"]));
    assert_eq!(log, entry);
    let (_, log, _) = run(town.on(0, &["cluster", "log", "--json"]));
    let log: Value = serde_json::from_str(&log).unwrap();
    assert_eq!(log[0]["text"], note);
    node.stop();
}

/// Status and answer of a request with a body.
fn post(town: &Town, path: &str, head: &str, body: &[u8]) -> (u16, String) {
    let control = fs::read(town.peer(0).join("control.json")).unwrap();
    let control: Value = serde_json::from_slice(&control).unwrap();
    let (address, token) = (
        control["address"].as_str().unwrap(),
        control["token"].as_str().unwrap(),
    );
    let mut stream = TcpStream::connect(address).unwrap();
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\nAuthorization: Bearer {token}\r\n{head}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).unwrap();
    stream.write_all(body).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    (answer[9..12].parse().unwrap(), answer)
}

#[test]
fn a_body_over_its_limit_is_told_the_limit() {
    let town = Town::found(1, &[]);
    let node = town.node(0);
    wait("the node", || town.status(0));
    for (path, limit) in [
        ("/api/v1/cluster/notes", 1024),
        ("/api/v1/cluster/members", 16 << 10),
        ("/api/v1/leave", 16 << 10),
        ("/nothing", 16 << 10),
    ] {
        for bytes in [limit + 1, 3 << 20] {
            let head = format!("Content-Length: {bytes}");
            let (status, answer) = post(&town, path, &head, &vec![b'a'; bytes]);
            assert_eq!(status, 413, "{answer}");
            assert!(
                answer.contains(&format!("at most {limit} bytes")),
                "{answer}"
            );
        }
    }
    let chunk = format!("800\r\n{}\r\n0\r\n\r\n", "a".repeat(2048));
    let (status, _) = post(
        &town,
        "/api/v1/cluster/notes",
        "Transfer-Encoding: chunked",
        chunk.as_bytes(),
    );
    assert_eq!(status, 413);
    let note = "a".repeat(1024);
    let (status, answer) = post(
        &town,
        "/api/v1/cluster/notes",
        "Content-Length: 1024",
        note.as_bytes(),
    );
    assert_eq!(status, 200, "{answer}");
    node.stop();
}

#[test]
fn the_data_folder_is_where_the_specification_of_xdg_says() {
    let town = Town::found(1, &[]);
    let home = town.path("home");
    for relative in ["", "data", "./data", "~/data"] {
        let mut command = town.hamlet(&["keygen"]);
        command.env("HOME", &home).env("XDG_DATA_HOME", relative);
        assert_eq!(run(command).0, 0);
        fs::remove_dir_all(home.join(".local/share/hamlet")).unwrap();
    }
    let mut command = town.hamlet(&["keygen"]);
    command
        .env("HOME", &home)
        .env("XDG_DATA_HOME", town.path("data"));
    assert_eq!(run(command).0, 0);
    assert!(town.path("data/hamlet/key").exists());
}

#[test]
fn the_node_answers_only_whom_it_is_told_to() {
    let town = Town::found(1, &[]);
    let mut command = town.on(0, &["node", "--require-token"]);
    command.args([
        "--allow-host",
        "tv.example.org",
        "--allow-origin",
        "https://my.site",
    ]);
    let node = town.start("node", command);
    // Commands have the token.
    wait("the node", || {
        (run(town.on(0, &["status"])).0 == 0).then_some(())
    });
    let token = fs::read_to_string(town.peer(0).join("token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let get =
        |path: &str, headers: &[(&str, &str)]| town.request(0, "GET", path, headers).unwrap().0;
    let (token, named) = (
        ("Authorization", bearer.as_str()),
        ("Host", "tv.example.org"),
    );
    assert_eq!(get("/api/v1/status", &[]), 401);
    assert_eq!(get("/api/v1/status", &[token]), 200);
    assert_eq!(get("/api/v1/status", &[named]), 401);
    assert_eq!(get("/api/v1/status", &[named, token]), 200);
    assert_eq!(get("/", &[named]), 200);
    let site = ("Origin", "https://my.site");
    assert_eq!(get("/player.js", &[site]), 200);
    assert_eq!(get("/api/v1/status", &[site, token]), 403);
    assert_eq!(get("/player.js", &[("Origin", "https://other.site")]), 403);
    node.stop();
}

#[test]
fn keys_and_genesis_may_be_saved_by_editors_on_windows() {
    let town = Town::with(1, "--name a\u{202e}b");
    let (key, genesis) = (town.peer(0).join("key"), town.peer(0).join("genesis.toml"));
    let text = fs::read_to_string(&key).unwrap();
    fs::write(&key, format!("{}\r\n", text.trim())).unwrap();
    let text = fs::read_to_string(&genesis).unwrap().replace('\n', "\r\n");
    let units = "\u{feff}".encode_utf16().chain(text.encode_utf16());
    fs::write(
        &genesis,
        units.flat_map(u16::to_le_bytes).collect::<Vec<u8>>(),
    )
    .unwrap();
    let node = town.node(0);
    let (_, status, _) = wait("the node", || {
        Some(run(town.on(0, &["status"]))).filter(|(code, ..)| *code == 0)
    });
    assert!(status.contains("(a\\u{202e}b)"), "{status}");
    node.stop();
}

#[test]
fn the_doctor_says_what_is_fine_and_what_to_do() {
    let town = Town::found(4, &[]);
    let (code, _, error) = run(town.on(0, &["doctor"]));
    assert!(code == 6 && error.contains("hamlet node"), "{error}");
    let _nodes: Vec<_> = (0..4).map(|peer| town.node(peer)).collect();
    town.wait_for_links(0, 0);
    let findings = wait("others to say how they see it", || {
        let (_, said, _) = run(town.on(0, &["doctor", "--json"]));
        let findings: Value = serde_json::from_str(&said).ok()?;
        said.contains("no NAT").then_some(findings)
    });
    let findings = findings.as_array().unwrap();
    let of = |about: &str| findings.iter().find(|one| one["about"] == about).unwrap();
    assert_eq!(of("links")["found"], "3 of 3 peers connected");
    assert_eq!(of("links")["is_fine"], true);
    assert!(of("ffmpeg")["found"].is_string());
}
