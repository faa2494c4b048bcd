//! Runs the variants of every protocol in every world.

use super::{
    pilot,
    results::{Comparison, Entry, Standings, Tried},
    worlds::World,
};
use crate::{grid::kept::Kept, interrupt, parallel, scenario::Scenario, warning};
use hamlet_simulator::compare::{Contender, Error, Measures, Variant};
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::{Mutex, PoisonError};

/// The lengths of a run of Hamlet and of a rival on the progress bar.
const WEIGHTS: (u64, u64) = (10_000, 100);

/// Comparisons that `50a57a4` kept are complete without it.
const NEW_CONTENDER: &str = "rotor-measured";

/// The variants with which a protocol enters a world.
struct Field<'a> {
    world: &'a World,
    place: usize,
    contender: &'a Contender,
    variants: Vec<&'a Variant>,
}

struct Job<'a> {
    key: String,
    scenario: &'a Scenario,
    seed: u64,
    variant: &'a Variant,
    weight: u64,
}

/// Runs what is not kept yet. After Ctrl-C a protocol is left out of the worlds in which one of its runs is missing.
pub fn run(
    worlds: &[World],
    contenders: &[(usize, Contender)],
    kept: Kept,
    threads: usize,
) -> Result<Comparison, String> {
    let fields = fields(worlds, contenders, &kept, threads);
    let mut jobs = Vec::new();
    for field in fields.iter().filter(|_| !interrupt::asked()) {
        jobs.extend(field.jobs()?);
    }
    let kept = kept.of_one_build(jobs.iter().map(|job| &job.key[..]))?;
    jobs.retain(|job| measures(&kept, &job.key).is_none());
    let bar = ProgressBar::new(jobs.iter().map(|job| job.weight).sum());
    let style = ProgressStyle::with_template("{wide_bar} {percent} %, {eta} left");
    bar.set_style(style.map_err(|problem| problem.to_string())?);
    let kept = Mutex::new(kept);
    let done = parallel::map_on(threads, &jobs, |job| job.run(&bar, &kept));
    bar.finish_and_clear();
    done.into_iter().collect::<Result<(), String>>()?;
    let kept = kept.into_inner().unwrap_or_else(PoisonError::into_inner);
    let worlds = worlds
        .iter()
        .zip(fields.chunks(contenders.len()))
        .map(|(world, fields)| {
            let entries = fields
                .iter()
                .filter_map(|it| Entry::best(it.place, it.contender, it.tried(&kept)?));
            Standings::new(world, entries.collect())
        });
    Ok(Comparison {
        version: hamlet_version::VERSION,
        warnings: warning::printed(),
        interrupted: interrupt::asked(),
        worlds: worlds.filter(|world| !world.protocols.is_empty()).collect(),
    })
}

/// Another build may have had other variants. If it has finished the comparison, these are shown.
fn fields<'a>(
    worlds: &'a [World],
    contenders: &'a [(usize, Contender)],
    kept: &Kept,
    threads: usize,
) -> Vec<Field<'a>> {
    let mut fields = Vec::new();
    for world in worlds {
        for &(place, ref contender) in contenders {
            let mut field = Field {
                world,
                place,
                contender,
                variants: Vec::new(),
            };
            let is_kept = |variant: &&Variant| {
                world.scenario.seeds.iter().all(|seed| {
                    field
                        .key(variant, seed)
                        .is_ok_and(|key| kept.is_of_another_build(&key))
                })
            };
            field.variants = contender.variants.iter().filter(is_kept).collect();
            fields.push(field);
        }
    }
    let is_missing = |it: &Field| it.variants.is_empty();
    if fields.iter().all(is_missing)
        || fields
            .iter()
            .any(|it| is_missing(it) && it.contender.name != NEW_CONTENDER)
    {
        for field in &mut fields {
            field.variants = pilot::shortlist(&field.world.scenario, field.contender, threads);
        }
    }
    fields
}

fn measures(kept: &Kept, key: &str) -> Option<Measures> {
    serde_json::from_value(kept.get(key)?.clone()).ok()
}

impl Field<'_> {
    /// What a run is kept under.
    fn key(&self, variant: &Variant, seed: u64) -> Result<String, String> {
        let text = self.world.scenario.key(seed)?;
        Ok(format!(
            "# {}: {}\n{text}",
            self.contender.name,
            variant.name()
        ))
    }

    fn jobs(&self) -> Result<Vec<Job<'_>>, String> {
        let scenario = &self.world.scenario;
        let is_slow = self.contender.name == Contender::HAMLET || scenario.has_packets();
        let weight = if is_slow { WEIGHTS.0 } else { WEIGHTS.1 };
        let mut jobs = Vec::new();
        for variant in &self.variants {
            for seed in scenario.seeds.iter() {
                jobs.push(Job {
                    key: self.key(variant, seed)?,
                    scenario,
                    seed,
                    variant,
                    weight,
                });
            }
        }
        Ok(jobs)
    }

    /// All its runs, if none is missing.
    fn tried(&self, kept: &Kept) -> Option<Vec<Tried>> {
        let of = |variant: &&Variant| {
            let run = |seed| measures(kept, &self.key(variant, seed).ok()?);
            Some(Tried {
                parameters: variant.name().to_owned(),
                runs: self
                    .world
                    .scenario
                    .seeds
                    .iter()
                    .map(run)
                    .collect::<Option<_>>()?,
            })
        };
        self.variants.iter().map(of).collect()
    }
}

impl Job<'_> {
    fn run(&self, bar: &ProgressBar, kept: &Mutex<Kept>) -> Result<(), String> {
        let mut shown = 0;
        let mut progress = |done: f64| {
            let now = (done * self.weight as f64) as u64;
            bar.inc(now - std::mem::replace(&mut shown, now));
            !interrupt::asked()
        };
        let settings = self.scenario.settings(self.seed);
        match self
            .variant
            .run_with(&settings, &self.scenario.options(), &mut progress)
        {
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
