//! A network of models on disk: what a run goes on from, and what `predict` asks.

use super::{
    options::Options,
    scenario::Scenario,
    stage::{Stage, is_made_up},
    timing::Timing,
};
use hamlet_gossip_learning::{
    arena::{Settings, Way},
    data::Encoder,
    experiment::Experiment,
    model::{Learner, Step},
    stored,
};
use serde::{Deserialize, Serialize};
use std::{
    error::Error,
    fs::{self, File},
    io::Read,
    path::Path,
};

/// What stands before the checksum in a scenario.
const CHECKSUM: &str = "# checksum of rows, owners and graph: ";

/// A network of models between two rounds. The order of its fields is part of the [stored format](stored).
#[derive(Serialize, Deserialize)]
pub struct Saved {
    /// The options of its start, as a TOML scenario.
    pub scenario: String,
    /// The seed of this run.
    pub seed: u64,
    /// How questions become rows, where the data is a table.
    pub encoder: Option<Encoder>,
    /// Names of the classes.
    pub classes: Vec<String>,
    /// Names of the communities.
    pub communities: Vec<String>,
    /// The community of each peer.
    pub community: Vec<u32>,
    /// All peers, and what was measured so far.
    pub experiment: Experiment,
    /// Seconds spent so far: in all, and in rounds.
    pub seconds: (f64, f64),
}

impl Saved {
    /// Writes it so that a crash leaves either the old file or the new one.
    pub fn write(&self, path: &Path) -> Result<(), Box<dyn Error>> {
        let place = path.display();
        let beside = path.with_added_extension("hamlet-draft");
        let written = File::create(&beside).and_then(|file| {
            stored::write(self, &file)?;
            file.sync_all()?;
            fs::rename(&beside, path)
        });
        written.map_err(|problem| format!("cannot save the models to {place}: {problem}").into())
    }

    /// Reads it.
    pub fn read(path: &Path) -> Result<Saved, Box<dyn Error>> {
        let place = path.display();
        let unreadable = |problem| format!("cannot read {place}: {problem}");
        let mut file = File::open(path).map_err(unreadable)?;
        let mut bytes = vec![0; stored::MAGIC.len()];
        if file.read_exact(&mut bytes).is_err() || bytes != stored::MAGIC {
            return Err(format!("{place} holds no models: make them by `learn --save`").into());
        }
        file.read_to_end(&mut bytes).map_err(unreadable)?;
        stored::read(bytes).map_err(|problem| format!("{place} {problem}").into())
    }

    /// The scenario of a run with these options, with the checksum of its stage in a comment.
    pub(super) fn scenario_of(options: &Options, stage: &Stage) -> Result<String, Box<dyn Error>> {
        let options = toml::to_string(&stage.options(options))?;
        let timing = toml::to_string(&stage.timing)?;
        Ok(format!("{options}{timing}{CHECKSUM}{}\n", stage.checksum()))
    }

    /// Whether it learned from other rows, owners or links. Files of earlier releases do not tell.
    pub(crate) fn had_another(&self, stage: &Stage) -> bool {
        let stated = self.scenario.rsplit_once(CHECKSUM);
        stated.is_some_and(|(_, sum)| sum.trim() != stage.checksum().to_string())
    }

    /// What it was started with. What is usual for labels and intercepts has changed, so that the models say what they
    /// learned from.
    pub fn options(&self) -> Result<Options, Box<dyn Error>> {
        let mut options = self.given()?;
        let intercept = || self.encoder.as_ref().is_some_and(Encoder::has_intercept);
        options.intercept.get_or_insert_with(intercept);
        let task = if self.classes.is_empty() {
            "regression"
        } else {
            "classes"
        };
        options.task.get_or_insert_with(|| task.to_owned());
        Ok(options)
    }

    /// The options that were given at its start.
    pub(crate) fn given(&self) -> Result<Options, String> {
        Ok(Scenario::read(&self.scenario)?.options)
    }

    pub(crate) fn timing(&self) -> Result<Timing, String> {
        Ok(Scenario::read(&self.scenario)?.timing.recorded())
    }

    /// Whether it began under the first release, where other intercepts and steps were usual.
    pub fn is_older(&self) -> Result<bool, Box<dyn Error>> {
        let written = self.given()?;
        let names = |text: &Option<String>, part: &str| {
            text.as_deref().is_some_and(|text| text.contains(part))
        };
        let unasked = self.capped_step().is_some() && !names(&written.model, "least");
        let is_read = !written.data.as_deref().is_some_and(is_made_up);
        Ok(unasked || (is_read && written.intercept.is_none()))
    }

    /// These options, and what was usual when it began where they are silent.
    pub fn complete(&self, options: &Options) -> Result<Options, Box<dyn Error>> {
        let was = self.options()?;
        Ok(Options {
            intercept: options.intercept.or(was.intercept),
            task: options.task.clone().or(was.task),
            ..options.clone()
        })
    }

    /// Takes the steps that it began with for those that are usual now.
    pub fn keep_step(&self, settings: &mut Settings) {
        if let (Learner::Linear(linear), Some(step)) = (&mut settings.learner, self.capped_step())
            && matches!(linear.step, Step::Settling { .. })
        {
            linear.step = step;
        }
    }

    /// Takes the f and the radius that its defence began with: earlier releases added a margin to every f, and `clip` took the median.
    pub(super) fn keep_defence(&self, settings: &mut Settings) {
        let began = self.experiment.arena.settings().defence.as_ref();
        let now = settings.defence.as_mut().map(|defence| &mut defence.way);
        if let Some(Way::Together {
            rule, byzantine, ..
        }) = now
            && let Some(Way::Together {
                rule: was,
                byzantine: f,
                ..
            }) = began.map(|it| &it.way)
        {
            *byzantine = *f;
            if rule.to_string().replace("adaptive", "median") == was.to_string() {
                rule.clone_from(was);
            }
        }
    }

    fn capped_step(&self) -> Option<Step> {
        match self.experiment.arena.learner() {
            Learner::Linear(linear) if matches!(linear.step, Step::Capped { .. }) => {
                Some(linear.step)
            }
            _ => None,
        }
    }
}
