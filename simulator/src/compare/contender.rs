//! The protocols of a comparison, each with the variants that are swept.

use super::{
    Error, Progress, driver, hamlet,
    measures::Measures,
    protocol::Protocol,
    rivals::{bar_gossip, flightpath, gossipsub, rotor},
};
use crate::{Options, settings::Settings};
use std::fmt::Display;

/// A protocol in a comparison.
pub struct Contender {
    /// Its name on the command line and in JSON.
    pub name: &'static str,
    /// Its name in reports.
    pub title: &'static str,
    /// What its model is, and what that leaves out.
    pub model: &'static str,
    /// One for each choice of its uncertain parameters. The first has its defaults.
    pub variants: Vec<Variant>,
}

/// A protocol with one choice of parameters.
pub struct Variant {
    name: String,
    run: Box<Run>,
}

type Run = dyn Fn(&Settings, &Options, Progress) -> Result<Measures, Error> + Send + Sync;

impl Variant {
    pub(super) fn of<P>(parameters: P::Parameters) -> Variant
    where
        P: Protocol<Parameters: Display + Send + Sync + 'static>,
    {
        Variant {
            name: parameters.to_string(),
            run: Box::new(move |settings, options, progress| {
                driver::run_with::<P>(settings, options, &parameters, progress)
            }),
        }
    }

    /// Its parameters in words.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Runs it in the world of these settings.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn run(&self, settings: &Settings, progress: Progress) -> Result<Measures, Error> {
        self.run_with(settings, &Options::default(), progress)
    }

    /// The same in a world with options.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn run_with(
        &self,
        settings: &Settings,
        options: &Options,
        progress: Progress,
    ) -> Result<Measures, Error> {
        (self.run)(settings, options, progress)
    }
}

impl Contender {
    /// The name of Hamlet itself.
    pub const HAMLET: &str = "hamlet";

    fn of<P>([name, title, model]: [&'static str; 3], sweep: Vec<P::Parameters>) -> Contender
    where
        P: Protocol<Parameters: Display + Send + Sync + 'static>,
    {
        Contender {
            name,
            title,
            model,
            variants: sweep.into_iter().map(Variant::of::<P>).collect(),
        }
    }
}

/// Hamlet, then its rivals. Plumtree is among them with the feature `plumtree`.
pub fn contenders() -> Vec<Contender> {
    vec![
        Contender {
            name: Contender::HAMLET,
            title: "Hamlet",
            model: "The whole protocol, as a node runs it: joining, agreement and streaming. It has no tracker and no head start. \
                Its silent peers also ask everybody for everything.",
            variants: vec![Variant {
                name: "as in the scenario".to_owned(),
                run: Box::new(hamlet::run),
            }],
        },
        Contender::of::<bar_gossip::BarGossip>(
            ["bar-gossip", "BAR Gossip", bar_gossip::MODEL],
            bar_gossip::sweep(),
        ),
        Contender::of::<flightpath::FlightPath>(
            ["flightpath", "FlightPath", flightpath::MODEL],
            flightpath::sweep(),
        ),
        Contender::of::<gossipsub::Gossipsub>(
            ["gossipsub", "gossipsub 1.2", gossipsub::MODEL],
            gossipsub::sweep(),
        ),
        Contender::of::<rotor::Rotor>(["rotor", "Rotor", rotor::MODEL], rotor::sweep(false)),
        #[cfg(feature = "plumtree")]
        {
            use super::rivals::plumtree;
            Contender::of::<plumtree::Plumtree>(
                ["plumtree", "Plumtree", plumtree::MODEL],
                plumtree::sweep(),
            )
        },
        Contender::of::<rotor::Rotor>(
            ["rotor-measured", "Rotor, measured", rotor::MEASURING],
            rotor::sweep(true),
        ),
    ]
}
