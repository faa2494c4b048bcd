//! One run under one seed, from its start or from where it was saved: options go in; a curve and models come out.
//!
//! Nothing is printed here; [`News`] tell what there is to say.

pub mod options;
pub mod outcome;
pub mod plan;
mod record;
pub mod saved;
pub(crate) mod scenario;
pub mod stage;
pub(crate) mod timing;
mod trace;
mod warnings;

use hamlet_gossip_learning::{
    arena::{Arena, Coverage, Settings},
    baselines::{self, Baselines},
    experiment::{Experiment, Point},
    model::Model,
    protocol::Walk,
};
use hamlet_runner::{interrupt, process};
use options::Options;
use saved::Saved;
use stage::Stage;
use std::{
    error::Error,
    path::Path,
    time::{Duration, Instant},
};
use timing::Timing;

/// A killed run loses at most this much work, what the next save takes included.
const LOSS_MOST: Duration = Duration::from_secs(10);
/// When a run is saved first; from then on at twice the distance each time, up to what may be lost.
const FIRST_SAVE: Duration = Duration::from_secs(1);
/// Rounds of a run that asks for none.
pub const ROUNDS: u32 = 400;
/// Peers that are judged each time, if the run asks for none.
const SAMPLE: usize = 100;

/// A finished or interrupted run.
pub struct Run {
    /// The options.
    pub options: Options,
    /// Its models and its curve.
    pub saved: Saved,
    /// The world of its peers.
    pub stage: Stage,
    /// Errors of the same rows without gossip; empty until the run is [judged](Run::judge).
    pub baselines: Baselines,
}

/// The progress of a run.
pub enum News<'a> {
    /// A file was read.
    Read(&'a str),
    /// Rounds done since the last news; whole seconds where these end the run.
    Rounds(u32),
    /// The models were judged.
    Measured(&'a Point),
}

impl Run {
    /// Whether all its rounds or seconds are done.
    pub fn is_finished(&self) -> bool {
        (self.saved.experiment).is_finished(rounds(&self.options, &self.stage.timing))
    }

    /// Finds out what the same rows give without gossip.
    pub fn judge(&mut self) {
        let start = Instant::now();
        let (arena, seed) = (&self.saved.experiment.arena, self.saved.seed);
        let world = self.stage.world();
        self.baselines = baselines::compute(world, arena.learner(), arena.round(), seed);
        self.saved.seconds.0 += start.elapsed().as_secs_f64();
    }

    /// Whom its last errors cover, unless an earlier release has saved it.
    pub(crate) fn coverage(&self) -> Option<&Coverage> {
        let experiment = &self.saved.experiment;
        experiment.arena.coverage(experiment.curve.last()?.round)
    }

    /// Whether a step of its peers ends with training on their own rows, after a merge.
    pub(crate) fn is_judged_after_training(&self) -> bool {
        let walk = self.saved.experiment.arena.settings().rule.walk;
        let may = matches!(
            self.options.algorithm.as_deref(),
            None | Some("gossip" | "d-psgd")
        );
        may && walk != Walk::UpdateMerge
            && self.options.train_first != Some(true)
            && !self.stage.timing.asynchronous
    }

    /// Whether it ends with a merge.
    pub(crate) fn is_judged_after_averaging(&self) -> bool {
        let merges = !matches!(self.options.algorithm.as_deref(), Some("local" | "central"));
        merges && !self.is_judged_after_training()
    }

    /// Whether some of its peers are offline at times.
    pub(crate) fn has_churn(&self) -> bool {
        self.saved.experiment.arena.conditions().offline.happened > 0.0
    }

    /// The unit of errors.
    pub fn error_unit(&self) -> &'static str {
        self.saved.experiment.error_unit(self.stage.data.task)
    }
}

/// The most rounds of a run.
pub(crate) fn rounds(options: &Options, timing: &Timing) -> u32 {
    match timing.seconds {
        Some(_) => u32::MAX,
        None => options.rounds.unwrap_or(ROUNDS),
    }
}

/// Keeps what an earlier run has left at the place of this one's state, since `--resume` may have been forgotten.
pub(crate) fn set_aside(state: &Path) -> Result<(), String> {
    let aside = hamlet_outputs::set_aside(state)?;
    let (from, to) = (state.display(), aside.display());
    eprintln!("starting anew: {from} is now {to}; move it back to continue it with --resume");
    Ok(())
}

/// Runs all rounds, or those until Ctrl-C. `state` is where the run is saved every few seconds and in the end,
/// and gone on from if `resume` is set and it is there.
///
/// # Errors
/// The mistake in the options, in the files that they name, or in the state.
pub fn run(
    options: &Options,
    seed: u64,
    state: Option<&Path>,
    resume: bool,
    tell: impl Fn(News<'_>),
) -> Result<Run, Box<dyn Error>> {
    run_timed((options, &Timing::default()), seed, state, resume, tell)
}

/// The same, perhaps with a clock.
pub(crate) fn run_timed(
    (options, timing): (&Options, &Timing),
    seed: u64,
    state: Option<&Path>,
    resume: bool,
    tell: impl Fn(News<'_>),
) -> Result<Run, Box<dyn Error>> {
    let start = Instant::now();
    let kept = state.filter(|path| resume && path.exists());
    let kept = kept.map(|path| Ok::<_, Box<dyn Error>>((path, Saved::read(path)?)));
    let kept = kept.transpose()?;
    let older = match &kept {
        Some((_, saved)) if saved.is_older()? => Some(saved),
        _ => None,
    };
    let mut options = match older {
        Some(saved) => saved.complete(options)?,
        None => options.clone(),
    };
    let mut timing = timing.clone();
    // Defaults that have changed stay as they were when a run began.
    let mut may_average = true;
    if let Some((_, saved)) = &kept {
        timing.staleness = timing.staleness.or(saved.timing()?.staleness);
        may_average = saved.given()?.merge.is_some();
    } else if options.byzantine.is_none() {
        let is_attacked = plan::of(&options).tactic().is_ok_and(|it| it.is_some());
        if is_attacked || timing.attack_pace.is_some() {
            return Err(
                "nobody attacks: give --byzantine a share of the peers, and --attack what they do"
                    .into(),
            );
        }
    }
    if may_average && options.needs_average() {
        options.prefer_average();
    }
    let timing = &timing.completed(&options);
    let stage = Stage::timed(&options, timing, seed)?;
    stage.read.iter().for_each(|line| tell(News::Read(line)));
    let world = stage.world();
    let mut settings = plan::settings(&options, &stage.data, seed)?;
    if let Some(saved) = older {
        saved.keep_step(&mut settings);
    }
    afford(&settings, stage.partition.peers())?;
    let rounds = rounds(&options, timing);
    let mut saved = match kept {
        Some((path, saved)) => {
            let (place, arena) = (path.display(), &saved.experiment.arena);
            saved.keep_defence(&mut settings);
            let order = |of: &Options| (timing.algorithm(of), of.train_first.unwrap_or(false));
            if *arena.settings() != settings
                || order(&saved.given()?) != order(&options)
                || saved.timing()? != *timing
                || arena.peers() != stage.partition.peers()
                || !plan::of(&options).applies_as(&plan::of(&saved.options()?))
            {
                let was = &saved.scenario;
                return Err(format!(
                    "{place} is from a run with other options: use the same (only --rounds may differ):\n{was}"
                )
                .into());
            }
            if saved.had_another(&stage) {
                return Err(format!(
                    "{place} is from a run with other rows, owners or links, or another trace: restore its files and options, or leave out --resume"
                )
                .into());
            }
            saved
        }
        None => Saved {
            scenario: Saved::scenario_of(&options, &stage)?,
            seed,
            encoder: stage.encoder.clone(),
            classes: stage.data.classes.clone(),
            communities: stage.data.communities.clone(),
            community: (0..stage.partition.peers())
                .map(|p| stage.partition.community(p))
                .collect(),
            experiment: Experiment::new(settings, world)?,
            seconds: (0.0, 0.0),
        },
    };
    let arena = &mut saved.experiment.arena;
    stage.prepare(arena, &options)?;
    if arena.round() == 0 {
        arena.check()?;
        arena.check_defence(world)?;
    }
    if let Some(path) = state.filter(|path| !resume && path.exists()) {
        set_aside(path)?;
    }
    let before = saved.seconds.0;
    let done = |arena: &Arena| match timing.seconds {
        Some(_) => arena.seconds() as u32,
        None => arena.round().min(rounds),
    };
    let mut told = done(&saved.experiment.arena);
    tell(News::Rounds(told));

    let (mut last_save, mut save_every) = (Instant::now(), FIRST_SAVE);
    while !saved.experiment.is_finished(rounds) && !interrupt::asked() {
        let step = Instant::now();
        saved.experiment.arena.step(world);
        saved.seconds.1 += step.elapsed().as_secs_f64();
        let sample = options.sample.unwrap_or(SAMPLE);
        if let Some(point) = saved.experiment.measure(world, rounds, sample) {
            tell(News::Measured(point));
        }
        let now = done(&saved.experiment.arena);
        tell(News::Rounds(now - std::mem::replace(&mut told, now)));
        if let Some(path) = state.filter(|_| last_save.elapsed() > save_every) {
            last_save = Instant::now();
            saved.seconds.0 = before + start.elapsed().as_secs_f64();
            saved.write(path)?;
            // The next save may take twice as long, and a second is left for the round in between.
            let spare = LOSS_MOST.saturating_sub(FIRST_SAVE + 2 * last_save.elapsed());
            save_every = (2 * save_every).min(spare).max(FIRST_SAVE);
        }
    }
    saved.seconds.0 = before + start.elapsed().as_secs_f64();
    if let Some(path) = state {
        saved.write(path)?;
    }
    Ok(Run {
        options,
        saved,
        stage,
        baselines: Baselines::default(),
    })
}

/// Refuses a network that does not fit into memory, before the system ends the program for it.
fn afford(settings: &Settings, peers: usize) -> Result<(), Box<dyn Error>> {
    let needed = settings.memory_bytes(peers);
    match process::available_bytes() {
        Some(free) if free < needed => {
            let gib = |bytes: u64| bytes as f64 / f64::from(1 << 30);
            let (parameters, needed, free) =
                (settings.learner.parameters(), gib(needed), gib(free));
            Err(format!(
                "the models of {peers} peers with {parameters} parameters need {needed:.1} GiB, and {free:.1} GiB are free: take \
                 fewer --peers, a smaller --cache or --defence-models, or data with fewer features"
            )
            .into())
        }
        _ => Ok(()),
    }
}
