//! The events in some small worlds, as in the first released version: every preset, every kind of adversary, fixed and dynamic
//! membership. A trace hash covers the time, the order and the bytes of all events, so no change of the structure touches it. A change
//! that alters one on purpose records all again, and its commit says why:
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

/// The result of a world: the hash of its trace, and some counts that tell where to look when that has changed.
fn run(world: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hamlet-lab"));
    command.arg("simulate").args(world.split_whitespace());
    let output = command.args(["--threads", "1", "--json", "-"]).output();
    let output = output.unwrap();
    // A world in which a rule is broken has a trace too.
    let results: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{world}: {}", String::from_utf8_lossy(&output.stderr)));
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
