//! From options to the settings of a run.

use super::{options::Options, trace};
use hamlet_gossip_learning::{
    Dataset,
    arena::Settings,
    plan::{Plan, PlanError},
};
use std::error::Error;

/// The settings of the run under `seed`.
pub fn settings(options: &Options, data: &Dataset, seed: u64) -> Result<Settings, Box<dyn Error>> {
    let plan = of(options);
    let learner = plan.learner(data, seed);
    let settings = learner.and_then(|learner| plan.settings(learner, seed));
    settings.map_err(|problem| explain(&problem).into())
}

/// What these options ask for.
pub fn of(options: &Options) -> Plan<'_> {
    Plan {
        model: options.model.as_deref(),
        merge: options.merge.as_deref(),
        partner: options.partner.as_deref(),
        weight: options.weight.as_deref(),
        parts: options.parts,
        cache: options.cache,
        sampler: options.sampler.as_deref(),
        has_graph: options.graph.is_some(),
        tokens: options.tokens.as_deref(),
        pass_through: options.pass_through,
        loss: options.loss,
        delay: options.delay.as_deref(),
        churn: (options.churn.as_deref()).filter(|text| !text.starts_with(trace::PREFIX)),
        byzantine: options.byzantine,
        attack: options.attack.as_deref(),
        defence: options.defence.as_deref(),
        defence_models: options.defence_models,
    }
}

/// The mistake, with the option as the command line has it.
pub fn explain(problem: &PlanError) -> String {
    let PlanError {
        option,
        text,
        problem,
    } = problem;
    format!("--{option} {text}: {problem}; see --help")
}
