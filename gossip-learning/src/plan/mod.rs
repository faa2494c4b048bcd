//! A run's settings as people write them: on the command line, in a scenario, and in Python.

mod choice;

pub use choice::word;

use crate::{
    Dataset, Task,
    arena::{Algorithm, Arena, Churn, Defence, Delay, Settings, Staleness, Way},
    attack::Tactic,
    data::INTERCEPT,
    model::{KMeans, Learner, Loss, Perceptron, Step, WIDEST},
    protocol::{Merging, Partner, Rule, Tokens, Walk, Weighting},
    robust::byzantine_among,
    sampler::Sampling,
    vector,
};
use choice::Choice;
use std::fmt::Display;
use thiserror::Error;

/// The options of a run; everything else has its default.
#[derive(Clone, Copy, Debug, Default)]
pub struct Plan<'a> {
    /// `pegasos[:lambda]`, `logistic[:lambda]`, `adaline[:lambda]`, `linear[:rate]`, `mlp[:hidden,rate,span]`,
    /// `kmeans[:centres,rate]`.
    pub model: Option<&'a str>,
    /// `mu`, `um`, `rw` or `average[:models]`.
    pub merge: Option<&'a str>,
    /// `last` or `own`.
    pub partner: Option<&'a str>,
    /// `mean`, `age` or `limited:AGES`.
    pub weight: Option<&'a str>,
    /// In how many parts models travel.
    pub parts: Option<usize>,
    /// The number of models that a peer votes with.
    pub cache: Option<usize>,
    /// `uniform`, `view`, `matching`, `graph`, `triangles`, `pens` or `dac`, with their settings.
    pub sampler: Option<&'a str>,
    /// Whether there is a graph to choose receivers from.
    pub has_graph: bool,
    /// `always`, `simple:C`, `generalised:C,A` or `randomised:C,A`.
    pub tokens: Option<&'a str>,
    /// Whether peers with many neighbours pass some models on without merging them.
    pub pass_through: Option<bool>,
    /// The share of the messages that are lost.
    pub loss: Option<f64>,
    /// Rounds that a message takes: `1`, or `1..10`.
    pub delay: Option<&'a str>,
    /// The share of the peers that are offline: `0.1[:mu,sigma]`.
    pub churn: Option<&'a str>,
    /// The share of Byzantine peers.
    pub byzantine: Option<f64>,
    /// A [`Tactic`], or `none`.
    pub attack: Option<&'a str>,
    /// `jury`, a [`robust::Rule`](crate::robust::Rule), the same behind `fit+` or `margin+`, or `none`.
    pub defence: Option<&'a str>,
    /// The number of received models that a defence looks at.
    pub defence_models: Option<usize>,
}

/// An option without such a value.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{option} `{text}`: {problem}")]
pub struct PlanError {
    /// The name of the option, as [`Plan`] has it.
    pub option: &'static str,
    /// Its value.
    pub text: String,
    /// The mistake, and what could stand there.
    pub problem: String,
}

impl PlanError {
    fn of(option: &'static str, text: &str, problem: impl Display) -> PlanError {
        PlanError {
            option,
            text: text.to_owned(),
            problem: problem.to_string(),
        }
    }
}

type Planned<T> = Result<T, PlanError>;

impl Plan<'_> {
    /// The settings of a run of `learner` under `seed`. [Apply](Plan::apply) the plan to their arena too.
    ///
    /// # Errors
    /// The first option whose value makes no sense.
    pub fn settings(&self, learner: Learner, seed: u64) -> Planned<Settings> {
        let attack = self.tactic()?.map(Tactic::attack);
        // The attack `none` is the same run without Byzantine peers.
        let nobody = self.attack.is_some() && attack.is_none();
        let byzantine = self.byzantine.unwrap_or(0.0);
        let defence = self.defence(byzantine)?;
        Ok(Settings {
            learner,
            rule: self.rule()?,
            parts: self.parts.unwrap_or(1),
            cache: self.cache.unwrap_or(1),
            sampling: self.sampling()?,
            tokens: self.tokens()?,
            pass_through: self.pass_through.unwrap_or(false),
            drop: self.loss.unwrap_or(0.0),
            delay: self.delay()?,
            churn: self.churn()?,
            byzantine: if nobody { 0.0 } else { byzantine },
            attack,
            defence,
            seed,
        })
    }

    /// Tells an arena what its settings have no place for: the form and the strength of the attack, and the margin of the
    /// defence. A stored arena forgets these.
    ///
    /// # Errors
    /// When there is no such attack.
    pub fn apply(&self, arena: &mut Arena) -> Planned<()> {
        arena.refine(self.tactic()?, self.has_margin());
        Ok(())
    }

    /// Whether two plans [apply](Plan::apply) the same.
    pub fn applies_as(&self, other: &Plan<'_>) -> bool {
        (self.tactic(), self.has_margin()) == (other.tactic(), other.has_margin())
    }

    fn has_margin(&self) -> bool {
        self.defence.is_some_and(|text| text.starts_with(MARGIN))
    }

    /// The model that a run learns if it asks for none.
    pub fn usual_model(data: &Dataset) -> &'static str {
        match data.task {
            Task::Regression => "linear",
            _ => "pegasos",
        }
    }

    /// The sampler of a run that asks for none.
    pub fn usual_sampler(&self) -> &'static str {
        match self.has_graph {
            true => "graph",
            false => "uniform",
        }
    }

    /// The model, for these rows.
    ///
    /// # Errors
    /// When there is no such model, or it does not fit the labels.
    pub fn learner(&self, data: &Dataset, seed: u64) -> Planned<Learner> {
        let text = self.model.unwrap_or(Plan::usual_model(data));
        let mut choice = Choice::of("model", text);
        let features = data.train.features();
        let (loss, lambda) = match choice.name {
            "pegasos" => (Loss::Hinge, 1e-4),
            "logistic" => (Loss::Logistic, 1e-2),
            "adaline" => (Loss::SquaredSign, 10.0),
            "linear" => (Loss::Squared, 0.0),
            "mlp" => {
                let (hidden, most) = (choice.take("hidden", 32)?, choice.take("rate", 0.1)?);
                let span = choice.take("span", 1000.0)?;
                let classes = match data.task {
                    Task::MultiClass { classes } => classes as usize,
                    _ => 1,
                };
                if !(1..=WIDEST).contains(&hidden)
                    || classes > WIDEST
                    || !(most > 0.0 && span > 0.0)
                {
                    return Err(choice.wrong(
                        "1 to 256 hidden units, at most 256 classes, and a rate and a span above 0",
                    ));
                }
                choice.done()?;
                return Ok(Learner::Perceptron(Perceptron {
                    features,
                    hidden,
                    task: data.task,
                    step: Step::Settling { most, span },
                    seed,
                }));
            }
            "kmeans" => {
                let (centres, rate) = (choice.take("centres", 5)?, choice.take("rate", 0.05)?);
                if !(1..=128).contains(&centres) || !(0.0..=1.0).contains(&rate) {
                    return Err(choice.wrong("1 to 128 centres, and a rate from 0 to 1"));
                }
                choice.done()?;
                return Ok(Learner::KMeans(KMeans {
                    features,
                    centres,
                    rate,
                    seed,
                }));
            }
            _ => {
                return Err(choice.wrong("write pegasos, logistic, adaline, linear, mlp or kmeans"));
            }
        };
        let step = if loss == Loss::Squared {
            let most = choice.take("rate", usual_rate(data))?;
            match choice.is_done() {
                true => Step::Settling { most, span: SPAN },
                false => {
                    let least = choice.take("least", 0.0)?;
                    Step::Capped { most, least }
                }
            }
        } else {
            Step::Decay
        };
        let lambda: f32 = choice.take("lambda", lambda)?;
        if !(lambda.is_finite() && (lambda > 0.0 || loss == Loss::Squared)) {
            return Err(choice.wrong("lambda is greater than 0"));
        }
        if (loss == Loss::Squared) != (data.task == Task::Regression) {
            let fit = match loss {
                Loss::Squared => {
                    "a regression cannot learn classes: take pegasos, logistic or adaline"
                }
                _ => "this model learns classes, and the label is a number: take linear",
            };
            return Err(choice.wrong(fit));
        }
        choice.done()?;
        let mut learner = Learner::linear(loss, lambda, step, features, data.task);
        if let Learner::Linear(linear) = &mut learner
            && loss == Loss::Squared
            && data.features.last().is_some_and(|name| name == INTERCEPT)
        {
            let labels = data.train.labels();
            linear.level = labels.iter().sum::<f32>() / labels.len().max(1) as f32;
        }
        Ok(learner)
    }

    fn rule(&self) -> Planned<Rule> {
        let mut choice = Choice::of("merge", self.merge.unwrap_or("mu"));
        let walk = match choice.name {
            "mu" => Walk::MergeUpdate,
            "um" => Walk::UpdateMerge,
            "rw" => Walk::Random,
            "average" => Walk::Average {
                models: choice.take("models", 5)?,
            },
            _ => return Err(choice.wrong("write mu, um, rw or average")),
        };
        choice.done()?;
        let partners = [("last", Partner::LastReceived), ("own", Partner::OwnNewest)];
        let partner = word("partner", self.partner, &partners)?;
        let mut choice = Choice::of("weight", self.weight.unwrap_or("mean"));
        let weighting = match choice.name {
            "mean" => Weighting::Mean,
            "age" => Weighting::Age,
            "limited" => Weighting::Limited {
                most: choice.take("ages", 10)?,
            },
            _ => return Err(choice.wrong("write mean, age or limited:AGES")),
        };
        choice.done()?;
        Ok(Rule {
            walk,
            merging: Merging { partner, weighting },
        })
    }

    fn sampling(&self) -> Planned<Sampling> {
        let text = self.sampler;
        let mut choice = Choice::of("sampler", text.unwrap_or(self.usual_sampler()));
        let sampling = match choice.name {
            "uniform" => Sampling::Uniform,
            "view" => Sampling::View {
                size: choice.take("size", 5)?,
                refreshes: choice.take("refreshes", 1)?,
            },
            "matching" => Sampling::Matching,
            "graph" => Sampling::Graph,
            "triangles" => Sampling::Triangles {
                least: choice.take("least", 1)?,
                reach: choice.take("reach", 100)?,
            },
            "pens" => Sampling::Pens {
                of: choice.take("of", 10)?,
                best: choice.take("best", 2)?,
            },
            "dac" => Sampling::Dac {
                a: choice.take("a", 30.0)?,
                b: choice.take("b", 0.2)?,
            },
            _ => {
                return Err(
                    choice.wrong("write uniform, view, matching, graph, triangles, pens or dac")
                );
            }
        };
        choice.done()?;
        Ok(sampling)
    }

    fn tokens(&self) -> Planned<Tokens> {
        let mut choice = Choice::of("tokens", self.tokens.unwrap_or("always"));
        let tokens = match choice.name {
            "always" => Tokens::Always,
            "simple" => Tokens::Simple {
                capacity: choice.take("capacity", 10)?,
            },
            "generalised" => Tokens::Generalised {
                capacity: choice.take("capacity", 20)?,
                thrift: choice.take("thrift", 10)?,
            },
            "randomised" => Tokens::Randomised {
                capacity: choice.take("capacity", 20)?,
                thrift: choice.take("thrift", 10)?,
            },
            _ => return Err(choice.wrong("write always, simple, generalised or randomised")),
        };
        match tokens {
            Tokens::Generalised { capacity, thrift } | Tokens::Randomised { capacity, thrift }
                if thrift == 0 || thrift > capacity =>
            {
                Err(choice.wrong("the thrift is from 1 to the capacity"))
            }
            _ => choice.done().map(|()| tokens),
        }
    }

    fn delay(&self) -> Planned<Option<Delay>> {
        let Some(text) = self.delay else {
            return Ok(None);
        };
        let (least, most) = text.split_once("..").unwrap_or((text, text));
        match (least.parse(), most.parse()) {
            (Ok(least), Ok(most)) => Ok((most > 0.0).then_some(Delay { least, most })),
            _ => {
                let problem = "write rounds, such as 1, or a range, such as 1..10";
                Err(PlanError::of("delay", text, problem))
            }
        }
    }

    fn churn(&self) -> Planned<Option<Churn>> {
        let Some(text) = self.churn else {
            return Ok(None);
        };
        let mut choice = Choice::of("churn", text);
        let Ok(offline) = choice.name.parse::<f64>() else {
            return Err(choice.wrong("write the share of the peers that are offline, such as 0.1"));
        };
        let (mu, sigma) = (choice.take("mu", 0.0)?, choice.take("sigma", 1.0)?);
        choice.done()?;
        Ok((offline != 0.0).then_some(Churn {
            online: 1.0 - offline,
            mu,
            sigma,
        }))
    }

    /// The attack, if there is one.
    ///
    /// # Errors
    /// When there is none of that name.
    pub fn tactic(&self) -> Planned<Option<Tactic>> {
        let text = self.attack.filter(|text| *text != "none");
        let read = |text: &str| {
            text.parse()
                .map_err(|problem| PlanError::of("attack", text, problem))
        };
        text.map(read).transpose()
    }

    fn defence(&self, byzantine: f64) -> Planned<Option<Defence>> {
        let Some(text) = self.defence.filter(|text| *text != "none") else {
            return Ok(None);
        };
        if text == "jury" {
            let models = self.defence_models.unwrap_or(32);
            let way = Way::Jury;
            return Ok(Some(Defence { models, way }));
        }
        let models = self.defence_models.unwrap_or(16);
        let rule = text.strip_prefix(MARGIN).unwrap_or(text);
        let (fit, rule) = rule
            .strip_prefix("fit+")
            .map_or((false, rule), |rule| (true, rule));
        let many = byzantine_among(models, byzantine, fit || self.has_margin());
        let byzantine = many.clamp(1, (models / 2).max(1));
        Ok(Some(Defence {
            models,
            way: Way::Together {
                fit,
                rule: rule.parse().map_err(|problem| {
                    let problem =
                        format!("{problem}, or fit+ or margin+ before all that; or none, or jury");
                    PlanError::of("defence", text, problem)
                })?,
                byzantine,
            },
        }))
    }
}

/// Reads the name of an algorithm; the default is `gossip`. FedAvg takes the `participation`, and FedBuff the size of its `buffer` and
/// its `rate`.
///
/// # Errors
/// When there is none of this name.
pub fn algorithm(
    name: Option<&str>,
    participation: Option<f64>,
    (buffer, rate): (Option<usize>, Option<f32>),
) -> Planned<Algorithm> {
    let buffer = buffer.unwrap_or(10);
    let words = table! {
        "gossip", Algorithm::Gossip;
        "central", Algorithm::Central;
        "local", Algorithm::Local;
        "fedavg", Algorithm::FedAvg(participation.unwrap_or(1.0));
        "fedbuff", Algorithm::FedBuff { buffer, rate };
        "d-psgd", Algorithm::DPsgd;
        "epidemic", Algorithm::Epidemic;
    };
    word("algorithm", name, &words)
}

/// Reads `normalised`, `constant`, `polynomial[:a]` or `hinge[:a,b]`.
///
/// # Errors
/// When it is none of them.
pub fn staleness(text: &str) -> Planned<Staleness> {
    let mut choice = Choice::of("staleness", text);
    let name = choice.name;
    let mut take = |key, usual: f32| match choice.take(key, usual)? {
        value if (0.0..f32::INFINITY).contains(&value) => Ok(value),
        _ => Err(choice.wrong(format!("{key} is a number from 0"))),
    };
    let rule = match name {
        "normalised" => Staleness::Normalised,
        "constant" => Staleness::Constant,
        "polynomial" => Staleness::Polynomial { a: take("a", 0.5)? },
        "hinge" => Staleness::Hinge {
            a: take("a", 10.0)?,
            b: take("b", 4.0)?,
        },
        _ => return Err(choice.wrong("write normalised, constant, polynomial or hinge")),
    };
    choice.done().map(|()| rule)
}

/// In front of a classic rule: its f is a standard deviation more than the stated share of the models.
const MARGIN: &str = "margin+";

/// The age at which the steps of a regression are half as long as the first ones.
const SPAN: f32 = 500.0;

/// The first rate of a regression: beyond the inverse of a row's squared length a step leads too far.
fn usual_rate(data: &Dataset) -> f32 {
    let rows = 0..data.train.len().min(1000);
    let count = rows.len() as f32;
    let squares = rows.map(|row| vector::length(data.train.row(row)).powi(2));
    (count / squares.sum::<f32>().max(1.0)).min(0.02)
}
