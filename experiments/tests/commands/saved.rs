//! What 6d23ded saved opens whole. It wrote the files of `saved/6d23ded` with the commands that are named here.

use crate::lab::Lab;
use std::fs;

/// With `--rounds 10 --save asynchronous.models --json asynchronous.json`.
const LEARN: &str = "learn --data rows.csv --label y --asynchronous --rows-per-s 100,0.2:10 --bits-per-s 10kbit --loss 0.1 --churn 0.1";

fn released() -> Lab {
    let lab = Lab::new();
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/saved/6d23ded");
    for file in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), lab.path("").join(file.file_name())).unwrap();
    }
    lab
}

#[test]
fn an_asynchronous_run_answers_reports_and_goes_on() {
    let lab = released();
    lab.run("predict asynchronous.models x=7 --json now.json");
    assert_eq!(lab.json("now.json"), lab.json("predicted.json"));
    lab.run("report asynchronous.models -o run.html");
    assert!(lab.read("run.html").contains("asynchronous"));

    fs::copy(
        lab.path("asynchronous.models"),
        lab.path("resumed.json.state"),
    )
    .unwrap();
    lab.run(&format!("{LEARN} --rounds 20 --resume --json resumed.json"));
    lab.run(&format!("{LEARN} --rounds 20 --json whole.json"));
    let [resumed, whole] = ["resumed.json", "whole.json"].map(|it| lab.json(it));
    assert_eq!(resumed["rounds"], 20);
    for part in ["curve", "coverage", "conditions"] {
        assert!(
            !whole[part].is_null() && resumed[part] == whole[part],
            "{part}"
        );
    }
}

#[test]
fn the_results_of_an_asynchronous_run_come_again() {
    let lab = released();
    let (_, said) = lab.run("learn asynchronous.json --json again.json");
    assert!(!said.contains("has changed"), "{said}");
    let [before, again] = ["asynchronous.json", "again.json"].map(|it| lab.json(it));
    for part in ["scenario", "curve", "coverage"] {
        assert!(
            !before[part].is_null() && again[part] == before[part],
            "{part}"
        );
    }
}

/// By `simulate --network init --peers 8 --seconds 2 --rate 50kbit --byzantine 0.2 --loss 0.01 --seed 3`. Its figures
/// change with the protocol, and its world does not.
#[test]
fn the_results_of_a_simulation_run_again_in_their_world() {
    let lab = released();
    lab.run("simulate simulated.json --json again.json");
    let [before, again] = ["simulated.json", "again.json"].map(|it| lab.json(it));
    for part in [
        "seed",
        "peers",
        "byzantine",
        "segments_published",
        "stream_bytes",
    ] {
        assert!(
            before[part].is_u64() && again[part] == before[part],
            "{part}"
        );
    }
    let world = again["scenario"].as_str().unwrap();
    for line in before["scenario"].as_str().unwrap().lines() {
        assert!(
            world.lines().any(|it| it == line),
            "{line} is not in {world}"
        );
    }
}
