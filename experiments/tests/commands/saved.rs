//! What earlier releases saved opens whole. They wrote their folders in `saved` with the commands that are named here.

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

    // A run goes on by the rule that it began with, which is no longer the default.
    lab.run(&format!(
        "{LEARN} --rounds 20 --staleness polynomial:1 --json whole.json"
    ));
    // The second is the same run, as the first program with a format number saved it.
    for state in [
        &include_bytes!("../saved/6d23ded/asynchronous.models")[..],
        include_bytes!("../saved/format-1.models"),
    ] {
        lab.write("resumed.json.state", state);
        lab.run(&format!("{LEARN} --rounds 20 --resume --json resumed.json"));
        let [resumed, whole] = ["resumed.json", "whole.json"].map(|it| lab.json(it));
        assert_eq!(resumed["rounds"], 20);
        for part in ["curve", "coverage", "conditions"] {
            assert!(
                !whole[part].is_null() && resumed[part] == whole[part],
                "{part}"
            );
        }
    }
}

/// 62e47f5 wrote its file with these options and `--rounds 10 --save jury.models`, and the results with `--rounds 20`.
#[test]
fn a_run_of_62e47f5_goes_on_to_the_figures_of_that_release() {
    let lab = Lab::new();
    lab.write(
        "now.models.state",
        include_bytes!("../saved/62e47f5/jury.models"),
    );
    lab.write("then.json", include_bytes!("../saved/62e47f5/jury.json"));
    let learn = "learn --data synthetic:rows=20,features=2 --byzantine 0.2 --attack sign-flip --defence jury --loss 0.1 --churn 0.1";
    // The second start reads what the first has saved.
    lab.run(&format!(
        "{learn} --rounds 15 --resume --json now.json --save now.models"
    ));
    assert!(!lab.path("now.models.state").exists());
    fs::rename(lab.path("now.models"), lab.path("now.json.state")).unwrap();
    lab.run(&format!("{learn} --rounds 20 --resume --json now.json"));
    let [then, now] = ["then.json", "now.json"].map(|it| lab.json(it));
    for part in ["curve", "coverage", "conditions"] {
        assert!(!then[part].is_null() && now[part] == then[part], "{part}");
    }
}

#[test]
fn damaged_models_are_called_so() {
    let lab = released();
    let old = fs::read(lab.path("asynchronous.models")).unwrap();
    lab.write("cut", &old[..old.len() - 20]);
    lab.write("longer", [&old[..], b"\n"].concat());
    lab.run(&format!("{LEARN} --rounds 2 --save changed"));
    let mut new = fs::read(lab.path("changed")).unwrap();
    new[1000] ^= 1;
    lab.write("changed", new);
    lab.refuses(
        "predict cut x=7 => cut is damaged: it ends too early
        predict longer x=7 => longer is damaged: it goes on after its end
        predict changed x=7 => changed is damaged: its checksum is wrong",
    );
}

#[test]
fn the_results_of_an_asynchronous_run_come_again() {
    let lab = released();
    let (_, said) = lab.run("learn asynchronous.json --json again.json");
    assert!(!said.contains("has changed"), "{said}");
    let [before, again] = ["asynchronous.json", "again.json"].map(|it| lab.json(it));
    let scenario = again["scenario"].as_str().unwrap();
    assert_eq!(
        scenario.replace("staleness = \"polynomial:a=1\"\n", ""),
        before["scenario"]
    );
    for part in ["curve", "coverage"] {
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
