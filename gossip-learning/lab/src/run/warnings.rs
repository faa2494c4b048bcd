//! What a reader of a run's figures has to know, such as options that had no effect.

use super::{Run, options::Options, stage::is_made_up};
use hamlet_gossip_learning::{arena::Way, protocol::Walk, sampler::Sampling};
use std::collections::BTreeMap;

impl Run {
    /// The warnings about this run, each with its cause and a remedy.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.unused_options();
        if self.stage.timing.asynchronous && !self.stage.timing.has_speeds() {
            warnings.push("--asynchronous: all peers have the same pace, a step a second: give --rows-per-s or --bits-per-s".into());
        }
        warnings.extend(self.too_few_receivers());
        warnings.extend(self.mixed_communities());
        warnings.extend(self.saved.experiment.arena.warnings(self.stage.world()));
        warnings
    }

    fn unused_options(&self) -> Vec<String> {
        let (options, settings) = (&self.options, self.saved.experiment.arena.settings());
        let walk = settings.rule.walk;
        let together = matches!(walk, Walk::Average { .. });
        let way = settings.defence.as_ref().map(|defence| &defence.way);
        let is_synthetic = options.data.as_deref().is_some_and(is_made_up);
        let causes = [
            (
                is_synthetic,
                "label by without categorical header decimal missing task intercept",
                "synthetic data has no columns to read",
            ),
            (
                !is_synthetic && self.stage.encoder.is_none(),
                "header decimal",
                "a LIBSVM file has one syntax",
            ),
            (together, "partner", "--merge average merges no pairs"),
            (
                walk == Walk::Random,
                "partner weight",
                "--merge rw merges nothing",
            ),
            (
                way.is_some(),
                "partner weight",
                "a defence merges by its own rule",
            ),
            (
                way.is_some() && matches!(walk, Walk::Random | Walk::UpdateMerge),
                "merge",
                "a defence merges first, by its own rule",
            ),
            (
                options.defence.is_none(),
                "defence_models",
                "there is no --defence",
            ),
            (
                together && matches!(way, Some(Way::Together { .. })),
                "defence_models",
                "this defence sees the models of one round",
            ),
            (
                !settings.sampling.needs_links() && !settings.pass_through,
                "graph",
                "this --sampler chooses among all peers",
            ),
        ];
        let unused = |name: String| {
            let mut causes = causes.iter().filter(|(holds, ..)| *holds);
            let (.., cause) = causes.find(|(_, names, _)| names.split(' ').any(|n| n == name))?;
            let name = name.replace('_', "-");
            Some(format!("--{name} has no effect, since {cause}"))
        };
        given(options).filter_map(unused).collect()
    }

    fn too_few_receivers(&self) -> Option<String> {
        let arena = &self.saved.experiment.arena;
        let Walk::Average { models } = arena.settings().rule.walk else {
            return None;
        };
        let most = match arena.settings().sampling {
            Sampling::Matching => 1,
            _ => arena.peers() - 1,
        };
        (usize::from(models) > most).then(|| format!("--merge average:{models} sends only {most} a round, since the sampler names no more peers"))
    }

    /// Rows are dealt without a look at the graph, so the communities in its file need not be those of the data.
    fn mixed_communities(&self) -> Option<String> {
        let graph = self.stage.graph()?;
        let mut homes = BTreeMap::new();
        let mut both = graph.communities().iter().zip(&self.saved.community);
        let is_mixed = both.any(|(node, peer)| *homes.entry(node).or_insert(peer) != peer);
        (is_mixed && graph.community_names().len() > 1).then(|| {
            "graph: its communities are not those of the rows that its nodes were dealt: take a random graph, which follows \
             --by, or name the owner of each row in the Python package"
                .into()
        })
    }
}

/// The names of the options that are set, as a scenario has them.
fn given(options: &Options) -> impl Iterator<Item = String> {
    let table = toml::Table::try_from(options).unwrap_or_default();
    table.into_iter().map(|(name, _)| name)
}
