//! `hamlet-lab sweep`: gossip learning under every combination of some options.

mod kept;
mod line;

use crate::run::{self, News, options::Options};
use clap::Args;
use hamlet_runner::{
    Outcome as Ended, interrupt, json, parallel,
    record::{self, Record},
    seeds::Seeds,
    vary::{Case, Vary},
};
use hamlet_version::VERSION;
use kept::Kept;
use line::Line;
use std::{
    collections::BTreeSet,
    error::Error,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{Mutex, PoisonError},
};

/// Run gossip learning with every combination of some options, and print one table
///
/// Examples:
///
///   hamlet-lab sweep --data gossip-learning/data/spambase.csv.gz --label type --peers 414 --byzantine 0.2
///   --vary 'attack=none sign-flip little-is-enough' --vary 'defence=none clip fit+sieve'
///
///   hamlet-lab sweep --data gossip-learning/data/salaries.csv.gz --label 'log10(Salary)' --by Country --rounds 1000
///   --vary 'graph=planted:between=0.8 planted:between=0.1 planted:between=0.01'
#[derive(Args)]
pub struct Arguments {
    /// A TOML file with the options that stay the same, and `seeds`; the command line wins
    #[arg(value_name = "SCENARIO.toml")]
    scenario: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
    /// An option of `learn` and its values, separated by spaces; give two options for a table of rows and columns
    #[arg(
        long,
        required = true,
        value_name = "OPTION=VALUES",
        value_parser = vary,
        help_heading = "Runs"
    )]
    vary: Vec<Vary>,
    /// One seed, or several to take the mean of: 1..8 [default: 1]
    #[arg(long, value_name = "SEED|A..B", help_heading = "Runs")]
    seeds: Option<Seeds>,
    /// Continue a sweep with the same options and the same --json that ended early; finished runs are not repeated
    #[arg(long, help_heading = "Runs")]
    resume: bool,
    /// Write the table as JSON, `-` for the standard output
    #[arg(long, value_name = "PATH", help_heading = "Output")]
    json: Option<PathBuf>,
}

/// One run of a sweep: which combination, under which seed.
#[derive(Clone, Copy)]
struct Job {
    place: usize,
    seed: u64,
}

/// Runs them all and prints the table.
pub fn run(arguments: Arguments) -> Ended {
    interrupt::listen()?;
    let options = arguments.options.clone();
    let (base, scenario) = options.with_scenario(arguments.scenario.as_deref())?;
    let mut cases = Vary::combine(&arguments.vary, |options| {
        let mut options = options.iter();
        options.try_fold(base.clone(), |base, (option, value)| {
            Ok::<_, String>(Options::one(option, value)?.over(base))
        })
    })?;
    // Otherwise the way to merge, or the moment of judging, would pass for the effect of what is varied.
    if cases.iter().any(|case| case.setting.needs_average()) {
        (cases.iter_mut()).for_each(|case| case.setting.prefer_average());
    }
    if arguments.vary.iter().any(|vary| vary.option == "algorithm") {
        for options in cases.iter_mut().map(|case| &mut case.setting) {
            let averages = options
                .merge
                .as_ref()
                .is_some_and(|it| it.starts_with("average"));
            options.train_first.get_or_insert(averages);
        }
    }
    let seeds = (arguments.seeds.clone().or(scenario)).unwrap_or(Seeds::one(1));
    let jobs: Vec<Job> = (seeds.iter())
        .flat_map(|seed| (0..cases.len()).map(move |place| Job { place, seed }))
        .collect();
    let kept = Kept::beside(arguments.json.as_deref(), arguments.resume)?;
    let (mut older, mut stale) = (0, 0);
    for job in &jobs {
        older += usize::from(kept.forget_older(*job, &cases[job.place].setting)?);
        stale += usize::from(kept.forget_stale(*job, &cases[job.place].setting)?);
    }
    if stale > 0 {
        eprintln!(
            "{stale} of the runs were kept before their data or graph changed: they are run again"
        );
    }
    if older > 0 {
        eprintln!(
            "{older} of the runs were kept by an earlier version, which learned in other steps: they are run again"
        );
    }
    let told = Mutex::new(BTreeSet::new());
    let runs = parallel::run(parallel::processors(), &jobs, 0, |job, tell| {
        let case = &cases[job.place];
        // Combinations may read the same in different ways, seeds do not.
        let tell = |line: &str| {
            let mut told = told.lock().unwrap_or_else(PoisonError::into_inner);
            if job.seed == seeds.first() && told.insert(line.to_owned()) {
                tell(line);
            }
        };
        let line = line(*job, &arguments.vary, case, &kept, tell)
            .map_err(|problem| format!("{}: {problem}", case.values.join(", ")))?;
        Ok(line.map(|line| (job.place, line)))
    })?;
    let runs: Vec<(usize, Line)> = runs.into_iter().flatten().collect();
    let folder = record::folder(arguments.json.as_deref());
    let (lines, records): (Vec<Line>, Vec<Record<Line>>) = (0..cases.len())
        .filter_map(|place| {
            let same = runs.iter().filter(|(of, _)| *of == place);
            let same: Vec<&Line> = same.map(|(_, line)| line).collect();
            let (line, finished) = (Line::mean(&same)?, same.len() == seeds.iter().count());
            let (_, files) = cases[place].setting.recorded_in(folder);
            Some((line.clone(), Record::new(line, finished, VERSION, files)))
        })
        .collect();
    if arguments.json.as_deref() != Some(Path::new("-")) {
        print!("{}", line::table(&arguments.vary, &lines));
    }
    if let Some(path) = &arguments.json {
        json::write(path, &records)?;
    }
    if runs.len() == jobs.len() {
        // Only now is nothing lost without them.
        kept.clear(&jobs)?;
        return Ok(ExitCode::SUCCESS);
    }
    let (done, all) = (runs.len(), jobs.len());
    let further = match kept.anything() {
        true => "the same command with --resume continues",
        false => "with --json, --resume could continue",
    };
    eprintln!("ended early: the table holds {done} of {all} runs; {further}");
    Ok(ExitCode::from(interrupt::EXIT_STATUS))
}

/// An option of `hamlet-lab learn`, with underscores as in a scenario, and the values that it takes.
fn vary(text: &str) -> Result<Vary, String> {
    let mut vary: Vary = text.parse()?;
    vary.option = vary.option.replace('-', "_");
    for value in &vary.values {
        Options::one(&vary.option, value)?;
    }
    Ok(vary)
}

/// The line of a run, from disk if it was finished before; nothing if it was ended early.
fn line(
    job: Job,
    varied: &[Vary],
    case: &Case<Options>,
    kept: &Kept,
    tell: impl Fn(&str),
) -> Result<Option<Line>, Box<dyn Error>> {
    let options = &case.setting;
    if let Some(line) = kept.line(job, options)? {
        return Ok(Some(line));
    }
    let state = kept.state(job);
    let hear = |news: News<'_>| {
        if let News::Read(line) = news {
            tell(line);
        }
    };
    let run = run::run(options, job.seed, state.as_deref(), kept.resumes(), hear)?;
    if !run.is_finished() {
        return Ok(None);
    }
    for warning in run.warnings() {
        tell(&format!("warning: {}: {warning}", case.values.join(", ")));
    }
    let line = Line::of(varied, &case.values, &run);
    kept.keep(job, options, run.stage.checksum(), &line)?;
    Ok(Some(line))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_wrong_option_or_value_is_an_error_that_says_which() {
        let problem = |text: &str| super::vary(text).unwrap_err();
        assert!(problem("atack=none").contains("atack"));
        assert!(problem("rounds=ten").contains("'ten' for '--rounds"));
    }
}
