//! The owner changes publishers, rates and bans while a show runs.

use super::show::{Show, Viewer, assert_all_play, first_segments};
use crate::support::{
    benchmark::within,
    town::{ask, run, wait},
};
use serde_json::{Value, json};
use std::{
    fs,
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

/// The longest time from a command until a viewer is in the term with its amendment.
const IN_EFFECT: Duration = Duration::from_secs(10);

/// Runs `hamlet network …` at the owner, and waits until this viewer has the new term.
#[track_caller]
fn amend(show: &Show, words: &[&str], viewer: &Viewer) -> Value {
    let begun = Instant::now();
    let (code, out, error) = run(show.at_source(&[&["network"], words, &["--json"]].concat()));
    assert_eq!(code, 0, "{error}");
    let amended: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(amended["changed"], true, "{amended}");
    assert_eq!(amended["term"]["reason"], "amendment", "{amended}");
    wait("the viewer to have the term", || {
        let number = viewer.status()["term"]["number"].as_u64();
        (number >= amended["term"]["number"].as_u64()).then_some(())
    });
    within(
        IN_EFFECT,
        begun.elapsed(),
        format!("`network {}` is in effect", words[0]),
    );
    amended
}

/// The certified rates in a status, in Mbit/s.
fn rates(status: &Value) -> Vec<u64> {
    let streams = status["streams"].as_array().unwrap().iter();
    streams
        .map(|one| one["max_bits_per_s"].as_u64().unwrap() / 1_000_000)
        .collect()
}

#[track_caller]
fn assert_fails(command: Command, code: i32, says: &str) {
    let (found, _, error) = run(command);
    assert!(found == code && error.contains(says), "{found}: {error}");
}

#[test]
fn publishers_and_rates_change_and_last_through_restarts() {
    let show = Show::new();
    let source = show.begin();
    let mut viewers = show.audience(2);
    // It is away when it is added, so `publish` has to start a node that learns the roster.
    let mut second = viewers.pop().unwrap();
    second.vanish();
    let key = second.key();
    let added = amend(
        &show,
        &["publisher", "add", &key, "--rate", "8Mbit"],
        &viewers[0],
    );
    let uri = added["streams"][1]["uri"].as_str().unwrap();
    assert!(uri.ends_with(&key), "{added}");
    let mut publisher = show.town.start("second", second.on(&["publish", "--clip"]));
    let plays_second = |viewer: &Viewer| {
        let file = show.town.path("second.ts");
        let words = [
            "watch",
            uri,
            "--seconds",
            "3",
            "--overwrite",
            "--output",
            file.to_str().unwrap(),
        ];
        wait("the second stream", || {
            (ask(viewer.on(&words))?["segments"].as_u64()? > 4).then_some(())
        });
    };
    plays_second(&viewers[0]);
    let link = ask(second.on(&["link", "--stream", uri]));
    assert!(link.is_some(), "an added publisher gives out links");
    amend(&show, &["set", "--rate", "30Mbit"], &viewers[0]);
    assert_all_play(&viewers);
    let again = ask(show.at_source(&["network", "set", "--rate", "30Mbit"]));
    assert_eq!(again.unwrap()["changed"], false);

    // Each finds the roster on its own disk, with nobody to ask.
    drop((source, publisher));
    viewers[0].start(&[]);
    assert_eq!(rates(&viewers[0].status()), [30, 8]);
    viewers[0].vanish();
    let _source = show.begin();
    assert_eq!(rates(&show.status()), [30, 8]);
    // A player that names no stream still gets the owner's.
    viewers[0].start(&[]);
    first_segments(&mut viewers);
    publisher = show.town.start("second", second.on(&["publish", "--clip"]));
    plays_second(&viewers[0]);

    amend(&show, &["publisher", "remove", &key], &viewers[0]);
    assert_eq!(publisher.wait().code(), Some(7), "{}", publisher.log());
    let status = viewers[0].status();
    assert_eq!(rates(&status), [30, 0]);
    assert_eq!(status["streams"][1]["diagnosis"]["reason"], "removed");
    assert_all_play(&viewers);
}

#[test]
fn a_banned_key_gets_nothing_until_the_ban_is_lifted() {
    let show = Show::new();
    let _source = show.begin();
    let viewers = show.audience(3);
    show.wait_for_members(4);
    let (banned, key) = (&viewers[2], viewers[2].key());
    let amended = amend(&show, &["ban", &key], &viewers[0]);
    assert_eq!(amended["banned"], json!([key]));
    assert_eq!(amended["term"]["members"], 3);
    let add = ["network", "publisher", "add", &key, "--rate", "1Mbit"];
    assert_fails(show.at_source(&add), 7, "network unban");
    // The term before governs the stream for some more seconds.
    wait("the banned viewer's video to stop", || {
        (banned.status()["streams"][0]["idle_ms"].as_u64()? > 3_000).then_some(())
    });
    let played = banned.played();
    assert_all_play(&viewers[..2]);
    assert_eq!(banned.played(), played);

    let amended = amend(&show, &["unban", &key], &viewers[0]);
    assert_eq!(amended["banned"], json!([]));
    wait("its video to return", || {
        (banned.played() > played).then_some(())
    });
    sleep(Duration::from_secs(2));
    assert_all_play(&viewers);
}

#[test]
fn an_owner_that_is_restored_from_its_backup_keeps_its_amendments() {
    let show = Show::new();
    let source = show.source(&[]);
    let mut viewer = show.viewer(&[]);
    amend(&show, &["set", "--rate", "30Mbit"], &viewer);
    let key = viewer.key();
    viewer.vanish();
    ask(show.at_source(&["network", "ban", &key])).unwrap();
    source.stop();
    for entry in fs::read_dir(show.town.path("source")).unwrap() {
        let path = entry.unwrap().path();
        let backup = ["key", "genesis.toml", "hamlet.toml", "amendments"];
        if path.is_file() && !backup.iter().any(|name| path.ends_with(name)) {
            fs::remove_file(path).unwrap();
        }
    }

    let _source = show.begin();
    let mut viewers = [show.viewer(&[])];
    first_segments(&mut viewers);
    let status = wait("a new term", || {
        Some(show.status()).filter(|status| status["term"]["members"] == 2)
    });
    assert_eq!(rates(&status), [30]);
    assert_eq!(status["term"]["banned_keys"], json!([key]));
}

#[test]
fn an_amendment_that_cannot_be_names_cause_and_remedy() {
    let show = Show::new();
    let set = |rate| ["network", "set", "--rate", rate];
    assert_fails(show.at_source(&set("1Mbit")), 6, "hamlet node --folder");
    let _source = show.source(&[]);
    let viewer = show.viewer(&[]);
    viewer.status();
    assert_fails(viewer.on(&set("1Mbit")), 7, "only the network's owner");
    assert_fails(show.at_source(&set("101Mbit")), 7, "over the 100Mbit");
    assert_fails(show.at_source(&set("30")), 7, "with its unit");
    let owner = show.status()["peer"].as_str().unwrap().to_owned();
    assert_fails(
        show.at_source(&["network", "publisher", "remove", &owner]),
        7,
        "its own key",
    );
    let remove = ["network", "publisher", "remove", &viewer.key()];
    assert_fails(show.at_source(&remove), 7, "not a publisher");
    show.wait_for_members(2);
    let key = viewer.key();
    let mistyped = format!("{}{}", if key.starts_with('0') { 1 } else { 0 }, &key[1..]);
    assert_fails(show.at_source(&["network", "ban", &mistyped]), 7, &key);
    assert_fails(
        show.at_source(&["network", "recover"]),
        7,
        "needs no recovery",
    );
    let fast = ["publish", "--clip", "--rate", "25Mbit"];
    assert_fails(show.at_source(&fast), 7, "network set --rate");
    let answer = show.town.request(0, "POST", "/api/v1/amendments", &[]);
    assert_eq!(answer.unwrap().0, 401);
}
