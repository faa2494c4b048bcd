//! Scenarios: the options of a run in a TOML file, or in its results.

use super::{options::Options, record::differences, timing::Timing};
use hamlet_runner::{
    record,
    seeds::{ParseSeedsError, Seeds},
};
use std::{error::Error, fs, path::Path};
use toml::{Value, de::DeTable};

/// What a scenario says.
#[derive(Default)]
pub(crate) struct Scenario {
    pub options: Options,
    pub timing: Timing,
    pub seeds: Option<Seeds>,
}

impl Scenario {
    /// The one at `path`, or an empty one. Errors name file and line.
    pub fn at(path: Option<&Path>) -> Result<Scenario, String> {
        let Some(path) = path else {
            return Ok(Scenario::default());
        };
        let place = path.display();
        let text = fs::read_to_string(path).map_err(|e| format!("cannot read {place}: {e}"))?;
        let read = match serde_json::from_str(&text) {
            Ok(results) => Scenario::recorded(&results, path),
            Err(_) => Scenario::read(&text),
        };
        read.map_err(|problem| format!("{place}{problem}"))
    }

    /// That of what `learn --json` wrote to `path`. Warns of what is different now.
    fn recorded(results: &serde_json::Value, path: &Path) -> Result<Scenario, String> {
        let runs = results
            .as_array()
            .map_or(std::slice::from_ref(results), Vec::as_slice);
        let ends = runs.first().zip(runs.last());
        let recorded = ends.and_then(|(first, last)| {
            Some((first["scenario"].as_str()?, &first["seed"], &last["seed"]))
        });
        let (text, first, last) = recorded
            .ok_or(": these results record no scenario: give the options that they came from")?;
        let Scenario {
            mut options,
            timing,
            ..
        } = Scenario::read(text)?;
        if options.judges_skewed_rows() {
            options.merge = runs[0]["merge"].as_str().map(str::to_owned);
        }
        for difference in differences(runs, path) {
            eprintln!("warning: {difference}");
        }
        Ok(Scenario {
            options: options.found_from(&runs[0], record::folder(Some(path))),
            timing: timing.recorded(),
            seeds: format!("{first}..{last}").parse().ok(),
        })
    }

    /// Reads every option as on the command line, and `seed` or `seeds`. An error begins with its line.
    pub fn read(text: &str) -> Result<Scenario, String> {
        let table: toml::Table = toml::from_str(text).map_err(|problem| format!(": {problem}"))?;
        let mut scenario = Scenario::default();
        for (name, value) in &table {
            let read = scenario.set(name, &written(value));
            read.map_err(|problem| format!(", line {}: {problem}", line_of(text, name)))?;
        }
        Ok(scenario)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        if let Some(set) = self.timing.set(name, value) {
            return set;
        }
        match name {
            "seed" | "seeds" => {
                self.seeds = Some(
                    value
                        .parse()
                        .map_err(|it: ParseSeedsError| it.to_string())?,
                )
            }
            _ => self.options = Options::one(name, value)?.over(std::mem::take(&mut self.options)),
        }
        Ok(())
    }

    /// Its options and seeds, for a command that has no clock.
    pub fn untimed(self) -> Result<(Options, Option<Seeds>), String> {
        match self.timing.is_set() {
            true => Err(
                ": only `hamlet-lab learn` takes options of time, such as asynchronous and rows_per_s".into(),
            ),
            false => Ok((self.options, self.seeds)),
        }
    }
}

impl Options {
    /// These options, and those of the scenario at `path`, if there is one, where they are silent; with its seeds.
    ///
    /// # Errors
    /// The mistake in the scenario, with file and line.
    pub fn with_scenario(
        self,
        path: Option<&Path>,
    ) -> Result<(Options, Option<Seeds>), Box<dyn Error>> {
        let scenario = Scenario::at(path)?;
        let place = path.unwrap_or(Path::new("")).display();
        let (options, seeds) = scenario
            .untimed()
            .map_err(|problem| format!("{place}{problem}"))?;
        Ok((self.over(options), seeds))
    }

    /// Reads a scenario: every option as on the command line, and `seed` or `seeds`.
    ///
    /// # Errors
    /// The problem, after its line.
    pub fn read(text: &str) -> Result<(Options, Option<Seeds>), String> {
        Scenario::read(text)?.untimed()
    }
}

/// A value as one writes it on the command line.
fn written(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(written).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

/// The line of a scenario that sets `name`.
fn line_of(text: &str, name: &str) -> usize {
    let table = DeTable::parse(text).ok();
    let keys = table.iter().flat_map(|table| table.get_ref().keys());
    let key = keys.into_iter().find(|key| key.get_ref() == name);
    text[..key.map_or(0, |key| key.span().start)]
        .matches('\n')
        .count()
        + 1
}
