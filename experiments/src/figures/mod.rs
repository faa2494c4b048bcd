//! `hamlet-lab figures`: the simulated tables of the documentation.

mod columns;
mod page;
mod runs;

use crate::{Outcome, interrupt, json};
use clap::Args;
use page::Page;
use runs::Runs;
use std::{path::PathBuf, process::ExitCode};

/// Regenerate the simulated tables of the documentation, and the comparison's plot
///
/// It runs the command above each table that is marked `<!-- figures -->`, once for every row, and writes the page after each run.
/// A row's cell under `options` replaces the word OPTIONS in that command. All of them take hours. The comparison needs a build with `--features plumtree`.
#[derive(Args)]
#[command(after_help = "Examples, in the repository:\n  \
    hamlet-lab figures --check\n  \
    hamlet-lab figures --only tabs\n  \
    hamlet-lab figures --keep figures.json")]
pub struct Arguments {
    /// The pages
    #[arg(default_values = ["docs/results.md", "docs/stream/bit-rate.md", "docs/comparison.md"])]
    pages: Vec<PathBuf>,
    /// Write nothing, and exit with 1 if a figure differs. Without --only, it runs the rows marked `<!-- quick -->`
    #[arg(long)]
    check: bool,
    /// Only the commands that contain this text
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    only: Option<String>,
    /// A file that keeps every finished run, so that the next call goes on from there; delete it when the protocol changes
    #[arg(long, value_name = "PATH", conflicts_with = "check")]
    keep: Option<PathBuf>,
    /// Where to write the result of each command as JSON; `-` is the standard output
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
    interrupt::listen()?;
    let Arguments { check, only, .. } = &arguments;
    let (mut runs, mut count, mut differ) = (Runs::open(arguments.keep.clone())?, 0, 0);
    for path in &arguments.pages {
        let mut jobs = Page::read(path)?.jobs()?;
        jobs.retain(|it| {
            only.as_ref()
                .map_or(!check || it.is_quick, |text| it.command.contains(text))
        });
        for (number, job) in (1..).zip(&jobs) {
            eprintln!(
                "{}, {number} of {}: hamlet-lab {}",
                path.display(),
                jobs.len(),
                job.command
            );
            let Some(result) = runs.result(&job.words(*check))? else {
                return Ok(interrupt::exit_code());
            };
            // The page may have been edited during the run.
            let (mut page, mut differs) = (Page::read(path)?, false);
            let words = job.words(false);
            for job in page.jobs()?.iter().filter(|it| it.words(false) == words) {
                let (old, new) = page.enter(job, result)?;
                if old != new {
                    differs = true;
                    eprintln!("was: {old}\nis:  {new}");
                }
            }
            count += 1;
            if differs {
                differ += 1;
                if !check {
                    page.write()?;
                }
            }
        }
    }
    if count == 0 {
        return Err(match (check, only) {
            (true, None) => "no row is marked `<!-- quick -->`; choose rows with --only".into(),
            _ => "no marked table has such a row; see --help".into(),
        });
    }
    if let Some(path) = &arguments.json {
        json::write(path, &runs.results)?;
    }
    eprintln!("{differ} of {count} differed");
    Ok(ExitCode::from(u8::from(*check && differ > 0)))
}
