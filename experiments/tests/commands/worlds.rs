//! The events in some small worlds: every kind of adversary, fixed and dynamic membership, both link
//! models, and tabs. A trace hash covers the time, the order and the bytes of all events, so no change of the structure touches it. Tabs have
//! none, so their figures stand for it. A change that alters a world on purpose records all again, and its commit says why:
//!
//!     HAMLET_RECORD=1 cargo test --workspace --test commands worlds::

use serde_json::Value;
use std::{
    env, fs,
    process::Command,
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/worlds.txt");
const TAB_FIGURES: [&str; 5] = [
    "on_time_ratio",
    "from_peers_ratio",
    "latency_p99_ms",
    "first_frame_p95_ms",
    "node_upload_streams",
];

/// The result of a world: the hash of its trace, and some counts that tell where to look when that has changed.
fn run(world: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hamlet-lab"));
    let has_tabs = world.starts_with("tabs ");
    if !has_tabs {
        command.args(["simulate", "--threads", "1"]);
    }
    command.args(world.split_whitespace());
    let output = command.args(["--json", "-"]).output();
    let output = output.unwrap();
    // A world in which a rule is broken has a trace too.
    let results: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{world}: {}", String::from_utf8_lossy(&output.stderr)));
    if has_tabs {
        let figure = |name| format!("{name}={}", results[0][name]);
        return TAB_FIGURES.map(figure).join(" ");
    }
    let hash = results["trace_hash"].as_str().unwrap();
    let (events, delivered) = (&results["events"], &results["delivered_ratio"]);
    let evicted = &results["evicted"];
    let (byzantine, honest) = (&evicted["byzantine"], &evicted["honest"]);
    format!("{hash} events={events} delivered={delivered} evicted={byzantine}+{honest}")
}

#[test]
fn small_worlds_run_as_they_always_did() {
    let text = fs::read_to_string(FILE).unwrap();
    let worlds: Vec<(&str, &str)> = text
        .lines()
        .map(|line| line.split_once(" = ").unwrap_or((line, "")))
        .collect();
    let next = AtomicUsize::new(0);
    let ran = Mutex::new(vec![String::new(); worlds.len()]);
    let work = || {
        while let Some((world, _)) = worlds.get(next.fetch_add(1, Ordering::Relaxed)) {
            let came_to = run(world);
            let place = worlds.iter().position(|(one, _)| one == world).unwrap();
            ran.lock().unwrap()[place] = came_to;
        }
    };
    thread::scope(|scope| {
        let threads = thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..threads {
            scope.spawn(work);
        }
    });
    let ran = ran.into_inner().unwrap();
    let both = worlds.iter().zip(&ran);
    if env::var_os("HAMLET_RECORD").is_some() {
        let lines = both.map(|((world, _), ran)| format!("{world} = {ran}\n"));
        return fs::write(FILE, lines.collect::<String>()).unwrap();
    }
    let changed = both.filter(|((_, recorded), ran)| recorded != ran);
    let changed: Vec<String> = changed
        .map(|((world, recorded), ran)| format!("{world}\n  was {recorded}\n  is  {ran}"))
        .collect();
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}
