//! `hamlet-lab grid`: worlds under every combination of some options, over many seeds, as one table.

pub(crate) mod kept;
mod report;
mod table;

use crate::{
    Outcome, interrupt, json, parallel,
    scenario::{Overrides, Scenario, conditions, read_options},
    simulate, trial,
    warning::warn,
};
use clap::Args;
use hamlet_runner::vary::{Case, Vary};
use hamlet_simulator::behaviour::Kind;
use kept::Kept;
use serde_json::{Map, Value};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{Mutex, PoisonError},
};
use table::Row;

/// Run worlds under every combination of some options, and put the results into one table
///
/// Any option of `hamlet-lab simulate` that says something of the world can be varied. All combinations run with the
/// first seed, then all with the second, so that whenever it is stopped the table is even; equal worlds run once.
/// With --keep every world's result is kept, and the next call goes on where this one was stopped; it first runs one
/// kept world again, and refuses results that come out differently today. Exit status: 0 if no invariant was
/// broken, 1 if one was, 130 after Ctrl-C, which shows the table so far.
#[derive(Args)]
#[command(after_help = "Examples:\n  \
    hamlet-lab grid --preset adversaries --vary behavior=all --vary 'byzantine=0.1 0.2 0.3' \\\n      --seeds 1..20 --keep it.jsonl\n  \
    hamlet-lab grid --preset scale --vary 'peers=100 320 1000 3200 10000' --keep scale.jsonl\n  \
    hamlet-lab grid world.toml --vary 'h=2 3' --vary 'loss=0 0.01 0.05' --json -")]
pub struct Arguments {
    /// The options that stay the same
    #[command(flatten)]
    world: Overrides,
    /// An option of `hamlet-lab simulate` and its values, with spaces between them; `behavior=all` is every kind
    #[arg(long, required = true, value_name = "OPTION=VALUES", value_parser = vary)]
    vary: Vec<Vary>,
    /// The file for the results of all worlds, one a line; made if there is none. Before it is extended, results of another build move to PATH.1
    #[arg(long, value_name = "PATH")]
    keep: Option<PathBuf>,
    /// How many worlds run side by side, each on one thread [default: one per processor]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,
    /// Where to write the results as JSON, one object per combination; `-` is the standard output, and then the
    /// table goes nowhere
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
    /// Where to write a page with the best row, plots and the table
    #[arg(long, value_name = "PATH")]
    report: Option<PathBuf>,
}

/// A world that belongs to the grid.
struct World<'a> {
    scenario: &'a Scenario,
    seed: u64,
    /// The scenario with its seed, as text.
    text: String,
}

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
    let cases = Vary::combine(&arguments.vary, |options| {
        arguments
            .world
            .varied(&read_options(options.iter().copied())?)
    })?;
    let kept = Kept::open(arguments.keep.as_deref())?;
    interrupt::listen()?;
    let threads = match arguments.threads {
        Some(threads) => threads.into(),
        None => parallel::processors(),
    };
    let kept = fill(kept, &cases, threads)?;
    let world = in_common(&cases);
    let rows = rows(&kept, cases)?;
    if arguments.json.as_deref() != Some(Path::new("-")) {
        println!("{}\n{world}", table::table(&arguments.vary, &rows));
        if let Some(best) = table::best(&arguments.vary, &rows) {
            println!("{best}");
        }
    }
    if let Some(path) = &arguments.json {
        json::write(path, &to_json(&arguments.vary, &rows))?;
    }
    for row in &rows {
        for doubt in simulate::doubts(&row.results) {
            warn(format!("row {}: {doubt}", row.values.join(" ")));
        }
    }
    if let Some(path) = &arguments.report {
        let page = report::html(&arguments.vary, &rows, &world, interrupt::asked());
        let written = std::fs::write(path, page);
        written.map_err(|problem| format!("cannot write {}: {problem}", path.display()))?;
        eprintln!("wrote the report to {}", path.display());
    }
    if interrupt::asked() {
        let again = match &arguments.keep {
            Some(_) => "the same command goes on from here",
            None => "with --keep PATH it could go on from here",
        };
        eprintln!("interrupted: the table holds the worlds that had ended; {again}");
        return Ok(ExitCode::from(interrupt::EXIT_STATUS));
    }
    let broken = |row: &Row| row.results["invariant_violations"] != 0;
    Ok(match rows.iter().any(broken) {
        true => ExitCode::FAILURE,
        false => ExitCode::SUCCESS,
    })
}

/// What all these worlds have in common, in words.
fn in_common(cases: &[Case<Scenario>]) -> String {
    let phrases = |Case { setting: world, .. }: &Case<Scenario>| {
        let size = [
            format!("{} peers", world.peers),
            format!("{} s", world.seconds),
            format!("{} Mbit/s", world.rate.bits_per_s as f64 / 1e6),
            match world.byzantine().abs() {
                0.0 => "all honest".to_owned(),
                share => format!(
                    "{} % Byzantine: {}",
                    (share * 1e4).round() / 100.0,
                    world.behavior()
                ),
            },
        ];
        let record = world.record(Path::new(".")).unwrap_or_default();
        [size.to_vec(), conditions(&record)].concat()
    };
    let common = cases.iter().map(phrases).reduce(|mut common, other| {
        common.retain(|phrase| other.contains(phrase));
        common
    });
    format!("All rows have: {}.", common.unwrap_or_default().join("; "))
}

/// An option of `hamlet-lab simulate` and the values that it takes.
fn vary(text: &str) -> Result<Vary, String> {
    let mut vary: Vary = text.parse()?;
    match (&vary.option[..], &vary.values.join(" ")[..]) {
        ("seed" | "seeds", _) => {
            return Err("give the seeds by --seeds: every combination gets all of them".into());
        }
        ("behavior", "all") => {
            let names = Kind::names().filter(|&name| name != "honest");
            vary.values = names.map(str::to_owned).collect();
        }
        _ => {}
    }
    for value in &vary.values {
        let option = &vary.option[..];
        read_options([(option, &value[..])])
            .map_err(|problem| format!("--{option}={value}: {problem}"))?;
    }
    Ok(vary)
}

/// Runs the worlds that were not run yet.
fn fill(kept: Kept, cases: &[Case<Scenario>], threads: usize) -> Result<Kept, String> {
    let worlds = worlds(cases)?;
    let kept = kept.of_one_build(worlds.iter().map(|world| &world.text[..]))?;
    let (done, missing): (Vec<_>, Vec<_>) = worlds
        .into_iter()
        .partition(|world| kept.get(&world.text).is_some());
    let kept = Mutex::new(kept);
    parallel::run(threads, &missing, done.len(), |world, tell| {
        let run = run_one(world)?;
        // A world that Ctrl-C cut short tells nothing.
        if interrupt::asked() {
            return Ok(());
        }
        let violations = run["violations"].as_array().into_iter().flatten();
        violations.filter_map(Value::as_str).for_each(tell);
        let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.add(world.text.clone(), run)
    })?;
    Ok(kept.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Every world once, those of the first seed before those of the second.
fn worlds(cases: &[Case<Scenario>]) -> Result<Vec<World<'_>>, String> {
    let mut worlds = Vec::new();
    let mut seen = BTreeSet::new();
    for Case {
        setting: scenario, ..
    } in cases
    {
        for (place, seed) in scenario.seeds.iter().enumerate() {
            let text = text(scenario, seed)?;
            if seen.insert(text.clone()) {
                worlds.push((
                    place,
                    World {
                        scenario,
                        seed,
                        text,
                    },
                ));
            }
        }
    }
    worlds.sort_by_key(|(place, _)| *place);
    Ok(worlds.into_iter().map(|(_, world)| world).collect())
}

/// The scenario that makes a world, as text.
fn text(scenario: &Scenario, seed: u64) -> Result<String, String> {
    let text = scenario.key(seed)?;
    // Results are found again by the word that they were first kept under.
    Ok(text.replace("membership = \"dynamic\"", "membership = \"living\""))
}

/// The result of a world; with what was broken in it, if anything.
fn run_one(world: &World) -> Result<Value, String> {
    let run = trial::run(world.scenario, world.seed).map_err(|problem| problem.to_string())?;
    let mut value = serde_json::to_value(&run).map_err(|problem| problem.to_string())?;
    if !run.violations.is_empty() {
        let all = run.violations.iter().map(ToString::to_string);
        value["violations"] = all.collect();
    }
    Ok(value)
}

/// The cases of which anything was run. One that lacks a seed has not `finished`.
fn rows(kept: &Kept, cases: Vec<Case<Scenario>>) -> Result<Vec<Row>, String> {
    let mut rows = Vec::new();
    for Case { values, setting } in cases {
        let mut runs = Vec::new();
        for seed in setting.seeds.iter() {
            runs.extend(kept.get(&text(&setting, seed)?).cloned());
        }
        if !runs.is_empty() {
            let mut results = Value::Object(simulate::summary(&runs));
            results["finished"] = (runs.len() == setting.seeds.iter().count()).into();
            rows.push(Row { values, results });
        }
    }
    Ok(rows)
}

fn to_json(varied: &[Vary], rows: &[Row]) -> Vec<Value> {
    let object = |row: &Row| {
        let options = varied.iter().map(|vary| vary.option.clone());
        let values = row.values.iter().cloned().map(Value::from);
        let mut object = Map::new();
        object.insert(
            "varied".to_owned(),
            options.zip(values).collect::<Map<_, _>>().into(),
        );
        object.extend(row.results.as_object().cloned().unwrap_or_default());
        Value::Object(object)
    };
    rows.iter().map(object).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn cases() -> Vec<Case<Scenario>> {
        let varied = ["behavior=silent late", "byzantine=0 0.2"];
        let varied = varied.map(|text| vary(text).unwrap());
        let make = |options: &[(&str, &str)]| {
            let world = read_options(options.iter().copied())?;
            let mut scenario = Overrides::default().varied(&world)?;
            (scenario.peers, scenario.seconds) = (12, 0.5);
            scenario.seeds = "1..2".parse()?;
            Ok::<_, Box<dyn std::error::Error>>(scenario)
        };
        Vary::combine(&varied, make).unwrap()
    }

    #[test]
    fn a_wrong_option_or_value_is_an_error_that_says_which() {
        let problem = |text: &str| vary(text).unwrap_err();
        assert!(problem("byzantin=0.1").contains("byzantin"));
        assert!(problem("byzantine=1.5").contains("--byzantine=1.5"));
        assert!(problem("behavior=quiet").contains("silent"));
        assert!(problem("seeds=1..3").contains("--seeds"));
        let all = vary("behavior=all").unwrap().values;
        assert!(all.contains(&"polluter".to_owned()));
    }

    #[test]
    fn the_text_of_a_world_stays_what_it_was() {
        // Kept results are found again by it.
        let command = read_options([("peers", "12"), ("seconds", "1"), ("loss", "0.01")]).unwrap();
        let scenario = command.scenario().unwrap();
        let kept = r#"peers = 12
seconds = 1.0
streams = 1
rate = "1Mbit"
seeds = "1"
signer = "auto"
verify_all = false
membership = "fixed"
machines = []
moves = []
adversaries = []

[parameters]

[source]
behavior = "honest"
from_s = 0.0

[links]
jitter_ms = 0.0
silence_s = 10.0
faults = []

[links.latency]
kind = "uniform"
low_ms = 20.0
high_ms = 100.0

[links.loss]
kind = "random"
share = 0.01

[links.upload]
kind = "unlimited"

[links.download]
kind = "unlimited"

[churn]
state = "lost"
announced = false

[churn.sessions]
kind = "none"
"#;
        assert_eq!(text(&scenario, 1).unwrap(), kept);
    }

    #[test]
    fn a_row_that_lacks_a_seed_has_not_finished() {
        let kept = fill(Kept::open(None).unwrap(), &cases()[..1], 1).unwrap();
        let mut cases = cases();
        cases[2].setting.seeds = "1..3".parse().unwrap();
        let rows = rows(&kept, cases).unwrap();
        let finished: Vec<&Value> = rows.iter().map(|row| &row.results["finished"]).collect();
        assert_eq!(finished, [true, false]);
    }

    #[test]
    fn a_grid_goes_on_where_it_was_stopped_unless_the_program_has_changed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kept.jsonl");
        let all = cases();
        let order: Vec<u64> = worlds(&all)
            .unwrap()
            .iter()
            .map(|world| world.seed)
            .collect();
        assert_eq!(
            order,
            [1, 1, 1, 2, 2, 2],
            "nobody is silent and nobody is late: one world"
        );
        fill(Kept::open(Some(&path)).unwrap(), &all[..2], 2).unwrap();
        let first = fs::read_to_string(&path).unwrap();
        let kept = fill(Kept::open(Some(&path)).unwrap(), &all, 2).unwrap();
        let second = fs::read_to_string(&path).unwrap();
        assert!(second.starts_with(&first));
        assert_eq!((first.lines().count(), second.lines().count()), (4, 6));
        let rows = rows(&kept, all).unwrap();
        assert_eq!(rows.len(), 4);
        assert_eq!(
            rows[0].results["runs"], rows[2].results["runs"],
            "both without Byzantine peers"
        );
        assert_eq!(rows[3].results["seeds"], serde_json::json!([1, 2]));

        fs::write(&path, first.replace("\"build\":\"", "\"build\":\"0")).unwrap();
        let other = fs::read(&path).unwrap();
        let (first, second) = (
            path.with_added_extension("1"),
            path.with_added_extension("2"),
        );
        fs::write(&first, "taken").unwrap();
        fill(Kept::open(Some(&path)).unwrap(), &cases(), 2).unwrap();
        assert_eq!(fs::read(second).unwrap(), other);
        assert_eq!(fs::read(first).unwrap(), b"taken");
        assert!(!fs::read(&path).unwrap().starts_with(&other));
    }
}
