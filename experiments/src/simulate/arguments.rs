//! The arguments of `hamlet-lab simulate`.

use super::{learning::Learning, tables};
use crate::{
    parallel,
    scenario::{Overrides, custom},
};
use clap::Args;
use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
};

/// Stream through a simulated network of whole peers, some of them Byzantine
///
/// Every peer runs the code of the node; network and time are simulated. One peer publishes, all others watch. A scenario
/// describes the world, and options replace what it says. Equal scenarios give equal results, to the last event (trace_hash), in
/// every build. Exit status: 0 if no invariant was broken, 1 if one was, 130 after Ctrl-C, which shows the results so far.
#[derive(Args, Clone)]
#[command(after_help = "Examples:\n  \
    hamlet-lab simulate --network init --peers 64\n  \
    hamlet-lab simulate --preset list\n  \
    hamlet-lab simulate --preset streamer --print > world.toml\n  \
    hamlet-lab simulate --preset covert-flash --seconds 60 --report run.html --tables run\n  \
    hamlet-lab simulate world.toml --seconds 30 --loss 0.02 --json results.json\n  \
    hamlet-lab simulate results.json\n  \
    hamlet-lab simulate --network init --peers 64 --byzantine 0.3 \\\n      --behavior late:300+slander --seeds 1..5\n  \
    hamlet-lab simulate --network init --peers 64 --seconds 120 --by Country \\\n      --learn gossip-learning/data/salaries.csv.gz --label 'log10(Salary)'")]
pub struct Arguments {
    /// The world
    #[command(flatten)]
    pub world: Overrides,
    /// The task that the peers learn, if any
    #[command(flatten)]
    learning: Learning,
    /// How many threads work, on several worlds side by side or together on one; this changes no result
    /// [default: one per processor]
    #[arg(long, value_name = "COUNT")]
    threads: Option<usize>,
    /// Where to write the results as JSON; `-` is the standard output, and then the table goes nowhere
    #[arg(long, value_name = "PATH")]
    pub json: Option<PathBuf>,
    /// Write a report with plots, one HTML file
    #[arg(long, value_name = "FILE.html")]
    pub report: Option<PathBuf>,
    /// Write the raw data into this folder: peers.csv, and deliveries.csv with a row for each segment at each viewer
    #[arg(long, value_name = "FOLDER")]
    pub tables: Option<PathBuf>,
    /// Write the preset, or the defaults, as a scenario to begin with, and run nothing
    #[arg(long)]
    pub print: bool,
    /// Write the percentage that is done to the standard error, a line each, for other programs
    #[arg(long)]
    pub(super) progress: bool,
}

impl Arguments {
    /// What the peers learn: as the options say, or else as in the results that are run again.
    pub fn learning(&self) -> Result<Learning, Box<dyn Error>> {
        Ok(match self.world.recorded("learning_options")? {
            Some(recorded) if self.learning == Learning::default() => {
                serde_json::from_value::<Learning>(recorded)?.found_from(self.world.folder())
            }
            _ => self.learning.clone(),
        })
    }

    /// Makes the folder of the tables, and refuses before the runs what would fail after them.
    pub fn prepare_outputs(&self) -> Result<(), String> {
        if let Some(folder) = &self.tables {
            let made = fs::create_dir_all(folder);
            made.map_err(|problem| {
                format!("cannot make the folder {}: {problem}", folder.display())
            })?;
            tables::claim(folder)?;
        }
        let Some(report) = &self.report else {
            return Ok(());
        };
        match report
            .parent()
            .filter(|it| *it != Path::new("") && !it.is_dir())
        {
            Some(folder) => Err(format!(
                "there is no folder {}: create it first",
                folder.display()
            )),
            None if report.is_dir() || report == Path::new("-") => Err(format!(
                "--report needs a file of its own, not {}",
                report.display()
            )),
            None => Ok(()),
        }
    }

    /// The folder from which results name their files.
    pub fn folder(&self) -> &Path {
        hamlet_runner::record::folder(self.json.as_deref())
    }

    /// How many threads work.
    pub fn threads(&self) -> usize {
        self.threads.unwrap_or_else(parallel::processors).max(1)
    }
}

/// The user's own command, for the world of one seed alone.
pub fn replay(words: impl IntoIterator<Item = String>, seed: u64) -> String {
    let mut words = words.into_iter();
    let program = words.next().filter(|_| custom::get().is_some());
    let mut command = program.unwrap_or("hamlet-lab".to_owned());
    while let Some(word) = words.next() {
        let name = word.split('=').next().unwrap_or_default();
        if ["--seed", "--seeds", "--json", "--threads"].contains(&name) {
            if name == word {
                words.next();
            }
            continue;
        }
        let plain = |letter: char| letter.is_ascii_alphanumeric() || "-_=.,:+@/%".contains(letter);
        command.push(' ');
        match word.chars().all(plain) {
            true => command.push_str(&word),
            false => command.push_str(&format!("'{}'", word.replace('\'', r"'\''"))),
        }
    }
    format!("{command} --seed {seed}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_that_replays_is_the_users_with_one_seed() {
        let words = "/bin/hamlet-lab simulate it.toml --seeds 1..9 --loss=0.1 --json=- --threads 2 --byzantine 0.3";
        let words = words.split(' ').map(str::to_owned);
        let command = "hamlet-lab simulate it.toml --loss=0.1 --byzantine 0.3 --seed 7";
        assert_eq!(replay(words, 7), command);
        let words = ["hamlet-lab", "simulate", "my world.toml"].map(str::to_owned);
        assert_eq!(
            replay(words, 1),
            "hamlet-lab simulate 'my world.toml' --seed 1"
        );
    }
}
