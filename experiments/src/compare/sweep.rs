//! Runs every variant of every protocol in every world.

use super::{
    results::{Comparison, Entry, Standings, Tried},
    worlds::World,
};
use crate::{grid::kept::Kept, interrupt, parallel, scenario::Scenario};
use hamlet_simulator::compare::{Contender, Error, Measures, Variant};
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::{Mutex, PoisonError};

/// The lengths of a run of Hamlet and of a rival on the progress bar.
const WEIGHTS: (u64, u64) = (10_000, 100);

struct Job<'a> {
    key: String,
    scenario: Scenario,
    variant: &'a Variant,
    weight: u64,
}

/// What a run is kept under, and its world.
fn key(
    world: &World,
    seed: u64,
    contender: &Contender,
    variant: &Variant,
) -> Result<(String, Scenario), String> {
    let scenario = world.scenario.with_seed(seed);
    let text = scenario.to_toml().map_err(|problem| problem.to_string())?;
    Ok((
        format!("# {}: {}\n{text}", contender.name, variant.name()),
        scenario,
    ))
}

/// Runs what is not kept yet. After Ctrl-C a protocol is left out of the worlds in which one of its runs is missing.
pub fn run(
    worlds: &[World],
    contenders: &[(usize, Contender)],
    kept: Kept,
    threads: usize,
) -> Result<Comparison, String> {
    let jobs = jobs(worlds, contenders, &kept)?;
    let bar = ProgressBar::new(jobs.iter().map(|job| job.weight).sum());
    let style = ProgressStyle::with_template("{wide_bar} {percent} %, {eta} left");
    bar.set_style(style.map_err(|problem| problem.to_string())?);
    let kept = Mutex::new(kept);
    let done = parallel::map_on(threads, &jobs, |job| job.run(&bar, &kept));
    bar.finish_and_clear();
    done.into_iter().collect::<Result<(), String>>()?;
    let kept = kept.into_inner().unwrap_or_else(PoisonError::into_inner);
    let standings = |world: &World| {
        let entries = contenders.iter();
        let entries = entries.filter_map(|(place, contender)| {
            Entry::best(*place, contender, tried(world, contender, &kept)?)
        });
        Standings::new(world, entries.collect())
    };
    let worlds = worlds.iter().map(standings);
    Ok(Comparison {
        interrupted: interrupt::asked(),
        worlds: worlds.filter(|world| !world.protocols.is_empty()).collect(),
    })
}

fn jobs<'a>(
    worlds: &[World],
    contenders: &'a [(usize, Contender)],
    kept: &Kept,
) -> Result<Vec<Job<'a>>, String> {
    let mut jobs = Vec::new();
    for world in worlds {
        for (_, contender) in contenders {
            let weight = match contender.name {
                Contender::HAMLET => WEIGHTS.0,
                _ => WEIGHTS.1,
            };
            for variant in &contender.variants {
                for seed in world.scenario.seeds.iter() {
                    let (key, scenario) = key(world, seed, contender, variant)?;
                    if measures(kept, &key).is_none() {
                        jobs.push(Job {
                            key,
                            scenario,
                            variant,
                            weight,
                        });
                    }
                }
            }
        }
    }
    Ok(jobs)
}

fn measures(kept: &Kept, key: &str) -> Option<Measures> {
    serde_json::from_value(kept.get(key)?.clone()).ok()
}

/// All runs of a protocol in a world, if none is missing.
fn tried(world: &World, contender: &Contender, kept: &Kept) -> Option<Vec<Tried>> {
    let of = |variant: &Variant| {
        let run = |seed| measures(kept, &key(world, seed, contender, variant).ok()?.0);
        Some(Tried {
            parameters: variant.name().to_owned(),
            runs: world
                .scenario
                .seeds
                .iter()
                .map(run)
                .collect::<Option<_>>()?,
        })
    };
    contender.variants.iter().map(of).collect()
}

impl Job<'_> {
    fn run(&self, bar: &ProgressBar, kept: &Mutex<Kept>) -> Result<(), String> {
        let mut shown = 0;
        let mut progress = |done: f64| {
            let now = (done * self.weight as f64) as u64;
            bar.inc(now - std::mem::replace(&mut shown, now));
            !interrupt::asked()
        };
        let settings = self.scenario.settings(self.scenario.seeds.first());
        match self.variant.run(&settings, &mut progress) {
            Ok(measures) => {
                let measures =
                    serde_json::to_value(measures).map_err(|problem| problem.to_string())?;
                let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
                kept.add(self.key.clone(), measures)
            }
            Err(Error::Stopped) => Ok(()),
            Err(problem) => Err(problem.to_string()),
        }
    }
}
