//! Runs of one scenario under several seeds, what tells scenarios apart, and which of them can be compared.

use crate::run::{Run, outcome};
use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
};

/// Runs of one scenario under several seeds.
pub struct Group<'a> {
    /// Its difference from the other groups; empty if it is alone.
    pub name: String,
    /// The options that were given, by name.
    pub settings: BTreeMap<String, String>,
    /// One a seed.
    pub runs: Vec<&'a Run>,
}

impl Group<'_> {
    /// One of its settings, in words.
    pub fn said(&self, name: &str) -> String {
        let value = self.settings.get(name).map(String::as_str);
        let parts = value.map(|value| value.split_once(':').unwrap_or((value, "")));
        match (name, parts) {
            ("sampler", None | Some(("graph", ""))) => "without a gate".to_owned(),
            ("sampler", Some(("triangles", ""))) => "with triangulation".to_owned(),
            ("sampler", Some(("triangles", how))) => format!("with triangulation, {how}"),
            ("asynchronous", None) => "synchronous".to_owned(),
            ("algorithm", None) => "gossip".to_owned(),
            ("algorithm", Some((algorithm, _))) => algorithm.to_owned(),
            ("asynchronous", Some(("true", _))) => name.to_owned(),
            ("train_first", Some(("true", _))) => "training first".to_owned(),
            // These go without saying.
            ("attack" | "defence", None) => format!("no {name}"),
            ("staleness" | "train_first" | "deadline_s" | "byzantine", None)
            | ("staleness", Some(("normalised", _))) => String::new(),
            _ => format!("{} {}", name.replace('_', " "), value.unwrap_or("default")),
        }
    }
}

/// Scenarios whose errors mean the same: they learn one label of one data set, by community or not.
pub struct Subject<'a> {
    /// The label and its data; empty if it is the only subject.
    pub name: String,
    /// Its scenarios.
    pub groups: Vec<Group<'a>>,
}

impl Subject<'_> {
    /// Its first run.
    pub fn first(&self) -> &Run {
        self.groups[0].runs[0]
    }

    /// A heading, with the subject's name where there are several.
    pub fn about(&self, heading: &str) -> String {
        match &self.name[..] {
            "" => heading.to_owned(),
            name => format!("{heading} ({name})"),
        }
    }
}

/// The settings that say what is learned.
const SUBJECT: [&str; 3] = ["data", "label", "by"];

/// Puts runs together that differ in their seed only, names the groups by what tells them apart, and keeps those
/// apart that cannot lie on one axis.
pub fn subjects<'a>(runs: &'a [Run]) -> Result<Vec<Subject<'a>>, Box<dyn Error>> {
    let mut subjects: Vec<(Vec<String>, Vec<Group<'a>>)> = Vec::new();
    for run in runs {
        let table: toml::Table = toml::from_str(&run.saved.scenario)?;
        let text = |value: toml::Value| match value {
            toml::Value::String(text) => text,
            other => other.to_string(),
        };
        let settings = table.into_iter().map(|(name, value)| (name, text(value)));
        let settings: BTreeMap<String, String> = settings.collect();
        let said = SUBJECT.map(|name| settings.get(name).cloned().unwrap_or_default());
        let unit = run.error_unit();
        let learned = [&said[..], &[unit.to_owned()]].concat();
        let place = subjects.iter().position(|(known, _)| *known == learned);
        let place = place.unwrap_or_else(|| {
            subjects.push((learned, Vec::new()));
            subjects.len() - 1
        });
        let groups = &mut subjects[place].1;
        match groups.iter_mut().find(|group| group.settings == settings) {
            Some(group) => group.runs.push(run),
            None => groups.push(Group {
                name: String::new(),
                settings,
                runs: vec![run],
            }),
        }
    }
    let several = subjects.len() > 1;
    let named = subjects.into_iter().map(|(learned, mut groups)| {
        if groups.len() > 1 {
            let differing = differing(&groups);
            for group in &mut groups {
                let parts = differing.iter().map(|name| group.said(name));
                let mut parts: Vec<String> = parts.filter(|it| !it.is_empty()).collect();
                if parts.is_empty() {
                    parts.push("defaults".to_owned());
                }
                group.name = parts.join(", ");
            }
        }
        let said = learned
            .into_iter()
            .filter(|text| several && !text.is_empty());
        let name = said.collect::<Vec<_>>().join(", ");
        Subject { name, groups }
    });
    Ok(named.collect())
}

/// The names of all settings of these groups.
fn names<'a>(groups: impl Iterator<Item = &'a Group<'a>>) -> BTreeSet<&'a String> {
    groups.flat_map(|group| group.settings.keys()).collect()
}

/// Settings that are not the same in all groups.
fn differing(groups: &[Group<'_>]) -> Vec<String> {
    let differs = |name: &&String| {
        let value = |group: &Group<'_>| group.settings.get(*name).cloned();
        let mut pairs = groups.windows(2);
        pairs.any(|pair| value(&pair[0]) != value(&pair[1]))
    };
    let differing = names(groups.iter()).into_iter().filter(differs);
    differing.cloned().collect()
}

/// Every setting with its values, so that the runs can be repeated.
pub fn settings(groups: &[&Group<'_>]) -> Vec<(String, String)> {
    let names = names(groups.iter().copied());
    let mut lines: Vec<(String, String)> = (names.into_iter())
        .map(|name| {
            let mut values: Vec<&str> = (groups.iter())
                .map(|group| group.settings.get(name).map_or("default", String::as_str))
                .collect();
            if values.iter().all(|it| *it == values[0]) {
                values.truncate(1);
            }
            (name.replace('_', " "), values.join("  |  "))
        })
        .collect();
    let runs = groups.iter().flat_map(|group| &group.runs);
    let seeds: BTreeSet<u64> = runs.map(|run| run.saved.seed).collect();
    let seeds: Vec<String> = seeds.iter().map(u64::to_string).collect();
    lines.push(("seeds".into(), seeds.join(", ")));
    for group in groups {
        let line = |what: &str, text| (format!("{what} {}", group.name).trim().to_owned(), text);
        let conditions = group.runs.iter().filter_map(|run| outcome::conditions(run));
        lines.extend(conditions.map(|text| line("happened", text)));
        lines.extend(
            outcome::worst_peer(group.runs.iter().copied()).map(|text| line("worst", text)),
        );
    }
    lines
}

/// What a reader has to know before the figures: warnings, and what was read and left out.
pub fn remarks(groups: &[&Group<'_>]) -> Vec<String> {
    let runs = || groups.iter().flat_map(|group| &group.runs);
    let mut remarks = Vec::new();
    if runs().any(|run| run.is_judged_after_training())
        && runs().any(|run| run.is_judged_after_averaging())
    {
        remarks.push(
            "Some runs are judged after training, and others after averaging, when models are better: give --train-first to those that run in rounds without it."
                .to_owned(),
        );
    }
    let mut seen = BTreeSet::new();
    for group in groups {
        let warnings = group.runs.iter().flat_map(|run| run.warnings());
        let warnings = warnings.map(|text| match &group.name[..] {
            "" => format!("Warning: {text}"),
            name => format!("Warning ({name}): {text}"),
        });
        remarks.extend(warnings.filter(|text| seen.insert(text.clone())));
    }
    let read = groups.iter().flat_map(|group| &group.runs[0].stage.read);
    remarks.extend(read.filter(|line| seen.insert((*line).clone())).cloned());
    remarks
}

/// The text with a capital at its beginning.
pub fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter();
    first.flat_map(char::to_uppercase).chain(letters).collect()
}
