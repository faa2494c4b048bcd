//! `hamlet-lab compare`: Hamlet beside its rivals, in the same worlds.

mod pilot;
mod published;
mod report;
mod results;
mod sweep;
mod worlds;

use crate::{Outcome, grid::kept::Kept, interrupt, json, parallel, warning::warn};
use clap::Args;
use hamlet_simulator::compare::{Contender, contenders};
use std::{
    fs,
    path::{Path, PathBuf},
};
use worlds::Worlds;

/// Compare Hamlet with BAR Gossip, FlightPath, gossipsub, Rotor and Plumtree in the same worlds
///
/// Every protocol gets the same peers, links, uplinks, churn and Byzantine peers. Hamlet runs whole, in the network of `hamlet network
/// init`. Each rival runs with several choices of parameters, and the tables show its best choice and its defaults. Plumtree needs a build
/// with `--features plumtree`. A run needs `--seconds 30` or more, and 40 with packets. Exit status: 130 after Ctrl-C, which shows what was finished.
#[derive(Args)]
#[command(after_help = "Examples:\n  \
    hamlet-lab compare --preset streamer --seconds 60 --byzantine 0 0.3 --report compare.html\n  \
    hamlet-lab compare --peers 100 --seconds 120 --also crowd next-show home --keep kept.jsonl\n  \
    hamlet-lab compare --peers 100 --seconds 60 --behavior polluter+mute --protocols hamlet rotor\n  \
    hamlet-lab compare --published")]
pub struct Arguments {
    #[command(flatten)]
    worlds: Worlds,
    /// The protocols to run: hamlet, bar-gossip, flightpath, gossipsub, rotor, plumtree, rotor-measured [default: all of this build]
    #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    protocols: Vec<String>,
    /// Check each rival's model against a figure that its authors published, in place of a comparison; exit status 1 if one
    /// disagrees
    #[arg(long, conflicts_with_all = ["Worlds", "report", "plot", "keep"])]
    published: bool,
    /// Where to write a page of plots and tables; without --json, the JSON goes into a new file beside it
    #[arg(long, value_name = "PATH")]
    report: Option<PathBuf>,
    /// Where to write two of the report's plots as SVG: missed segments and mean upload by the share of Byzantine peers,
    /// for the first world and the first behaviour
    #[arg(long, value_name = "PATH")]
    plot: Option<PathBuf>,
    /// Where to write the results of all variants and seeds as JSON; `-` is the standard output, and then there are no tables
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
    /// A file that keeps every finished run, so that the next call goes on from there; delete it to measure a new build
    #[arg(long, value_name = "PATH")]
    keep: Option<PathBuf>,
    /// How many runs go side by side; this changes no result [default: one per processor]
    #[arg(long, value_name = "COUNT")]
    threads: Option<usize>,
}

impl Arguments {
    /// The protocols that are asked for, each with its place among all, which gives it its colour.
    fn contenders(&self) -> Result<Vec<(usize, Contender)>, String> {
        let all = contenders();
        let names: Vec<&str> = all.iter().map(|contender| contender.name).collect();
        let asked: Vec<String> = self
            .protocols
            .iter()
            .map(|name| name.to_lowercase())
            .collect();
        match asked
            .iter()
            .map(String::as_str)
            .find(|name| !names.contains(name))
        {
            Some("plumtree") => Err(
                "this build has no Plumtree: build hamlet-lab with `--features plumtree`"
                    .to_owned(),
            ),
            Some(name) => Err(format!(
                "there is no protocol `{name}`: choose from {}",
                names.join(", ")
            )),
            None => {
                let is_asked = |name| asked.is_empty() || asked.iter().any(|asked| asked == name);
                let all = all.into_iter().enumerate();
                Ok(all
                    .filter(|(_, contender)| is_asked(contender.name))
                    .collect())
            }
        }
    }

    fn json(&self) -> Result<Option<PathBuf>, String> {
        let (None, Some(report)) = (&self.json, &self.report) else {
            return Ok(self.json.clone());
        };
        let beside = hamlet_outputs::unused(&report.with_extension("json"));
        hamlet_outputs::output("the report's JSON", &beside)
            .map_err(|problem| format!("{problem}, as in compare.html, plot.svg and kept.jsonl"))?;
        Ok(Some(beside))
    }

    /// Refuses before the runs what would fail after them.
    fn check_paths(&self) -> Result<(), String> {
        let json = self.json.clone().filter(|path| path != Path::new("-"));
        let outputs = [
            ("--report", &self.report),
            ("--plot", &self.plot),
            ("--keep", &self.keep),
            ("--json", &json),
        ];
        for (option, path) in outputs {
            let Some(path) = path else { continue };
            if path.file_name().is_none_or(|name| name == "-") || path.is_dir() {
                return Err(format!(
                    "{option} needs the name of a file, not {}",
                    path.display()
                ));
            }
            let folder = hamlet_runner::record::folder(Some(path));
            if !folder.is_dir() {
                return Err(format!(
                    "there is no folder {}: create it first",
                    folder.display()
                ));
            }
        }
        Ok(())
    }
}

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
    let contenders = arguments.contenders()?;
    let threads = arguments
        .threads
        .unwrap_or_else(parallel::processors)
        .max(1);
    arguments.check_paths()?;
    let json = arguments.json()?;
    interrupt::listen()?;
    if arguments.published {
        return published::run(&contenders, threads, json.as_deref());
    }
    let worlds = arguments.worlds.all()?;
    let kept = Kept::open(arguments.keep.as_deref())?;
    let comparison = sweep::run(&worlds, &contenders, kept, threads)?;
    if comparison.worlds.is_empty() {
        eprintln!("interrupted before any protocol had finished a world");
        return Ok(interrupt::exit_code());
    }
    if json.as_deref() != Some(Path::new("-")) {
        print!("{}", comparison.text());
    }
    if let Some(path) = &json {
        json::write(path, &comparison)?;
        if arguments.json.is_none() {
            eprintln!("wrote the JSON to {}", path.display());
        }
    }
    if let Some(path) = &arguments.report {
        write(path, &report::html(&comparison, &contenders))?;
    }
    if let Some(path) = &arguments.plot {
        if path
            .extension()
            .is_some_and(|it| !it.eq_ignore_ascii_case("svg"))
        {
            warn(format!(
                "{} holds SVG: give it the extension .svg",
                path.display()
            ));
        }
        write(path, &hamlet_report::file(report::summary(&comparison)))?;
    }
    if comparison.interrupted {
        eprintln!("{}", results::INTERRUPTED);
    }
    Ok(interrupt::exit_code())
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    fs::write(path, text).map_err(|error| format!("cannot write {}: {error}", path.display()))
}
