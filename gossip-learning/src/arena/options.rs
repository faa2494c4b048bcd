//! Options of an arena beyond its [`Settings`](super::Settings): other algorithms, compression, and measured networks.

use super::{Arena, Availability, Clock, Latencies, SettingsError, Way, flight::Flight};
use crate::{compression::Compression, model::Model, sampler::Sampling};

/// Who sends to whom in a synchronous round, and how models are averaged where no defence does it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Algorithm {
    /// Peers send to those that the sampler names.
    #[default]
    Gossip,
    /// Peers train, send to a fixed number of random others, and average (EL-Local, de Vos et al. 2023).
    Epidemic,
    /// Peers send to all neighbours, and add the step of their own model to the Metropolis-Hastings mean (Lian et al.
    /// 2017). The weight of a model that does not arrive stays with the own one.
    DPsgd,
    /// This share of the online peers train the model of a server, which becomes their mean, weighted by rows (McMahan
    /// et al. 2017). The server is honest and always online. Hooks know it by the number after the last peer's.
    FedAvg(f64),
}

/// A stored arena forgets these: [set them](Arena::set_options) again.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The algorithm.
    pub algorithm: Algorithm,
    /// Whether a synchronous round begins with training and ends with averaging, as those of epidemic learning and
    /// FedAvg always do.
    pub trains_first: bool,
    /// How peers compress their models. A server sends its model whole.
    pub compression: Option<Compression>,
    /// The sizes of the tensors that a model begins with; empty if it is one tensor. Each is quantised over its own range. What
    /// follows them, such as running statistics, is not compressed.
    pub tensors: Vec<usize>,
    /// When peers are online, in place of random churn.
    pub availability: Option<Availability>,
    /// How long messages take, in place of random delays.
    pub latencies: Option<Latencies>,
    /// Whether the [messages of each round](Arena::transfers) are listed.
    pub lists_transfers: bool,
    /// The speeds of peers, if rounds are timed.
    pub clock: Option<Clock>,
}

impl Options {
    pub(super) fn trains_first(&self) -> bool {
        self.trains_first || self.algorithm == Algorithm::Epidemic || self.is_asynchronous()
    }

    pub(super) fn is_asynchronous(&self) -> bool {
        self.clock
            .as_ref()
            .is_some_and(|clock| clock.is_asynchronous)
    }

    /// Whether messages leave parameters out.
    pub(super) fn leaves_gaps(&self) -> bool {
        matches!(
            self.compression,
            Some(Compression::Subsample(_) | Compression::TopK(_))
        )
    }

    /// The bytes of a model of `width` parameters, as a peer sends it.
    pub(super) fn bytes(&self, width: usize) -> usize {
        let compressed = |compression: Compression| compression.bytes(width, &self.tensors);
        self.compression.map_or(4 * width, compressed)
    }

    pub(super) fn has_server(&self) -> bool {
        matches!(self.algorithm, Algorithm::FedAvg(_))
    }
}

impl Arena {
    /// Sets the options, before the first round or after the arena was deserialised.
    ///
    /// # Errors
    /// When they contradict the settings.
    pub fn set_options(&mut self, options: Options) -> Result<(), SettingsError> {
        let (settings, algorithm) = (&self.settings, options.algorithm);
        let is_plain = algorithm == Algorithm::Gossip
            && !options.trains_first
            && options.compression.is_none();
        let sampling = match algorithm {
            Algorithm::Gossip => settings.sampling,
            Algorithm::DPsgd => Sampling::Graph,
            Algorithm::Epidemic | Algorithm::FedAvg(_) => Sampling::Uniform,
        };
        let way = settings.defence.as_ref().map(|defence| &defence.way);
        let delay = options
            .latencies
            .as_ref()
            .map(Latencies::range)
            .or(settings.delay);
        let rules = table! {
            is_plain || settings.takes_rounds_together(),
                "baselines, compression and training first need synchronous rounds: merge by average";
            sampling == settings.sampling, "D-PSGD sends over a graph, and other baselines to anybody: leave the sampler out";
            options.compression.is_none_or(Compression::is_sound), Compression::USAGE;
            options.tensors.iter().sum::<usize>() <= settings.learner.parameters(), "the tensors are larger than the model";
            !options.has_server() || !matches!(way, Some(Way::Together { fit: true, .. })),
                "the server of FedAvg has no rows to try models on: take a defence without fit+";
            !options.has_server() || delay.is_none(), "the server of FedAvg waits for its clients: leave delays out";
            options.availability.is_none() || settings.churn.is_none(), "a trace replaces random churn: leave one out";
            delay.is_none_or(|delay| 0.0 <= delay.least && delay.most <= 1000.0),
                "a message takes 0 to 1000 rounds: make rounds longer";
            options.clock.as_ref().is_none_or(|clock| clock.is_sound(self.peers())),
                "a clock needs a finite time of training and a bandwidth above 0 for each peer, and rounds of 1 ns to 30 years";
            options.clock.is_none() || options.is_asynchronous() || delay.is_none(),
                "a synchronous round with a clock waits for its messages: leave delays in rounds out";
            !options.is_asynchronous() || settings.takes_rounds_together(), "asynchronous peers average what has come: merge by average";
            !options.is_asynchronous() || !options.has_server(), "the rounds of FedAvg are synchronous: give it a deadline instead";
            options.has_server() || options.clock.as_ref().is_none_or(|clock| clock.deadline_s.is_none()), "only FedAvg has a deadline";
            self.round == 0 || delay == settings.delay, "the run began with other delays: give the same as then";
        };
        if let Some((_, problem)) = rules.iter().find(|(holds, _)| !holds) {
            return Err(SettingsError::of(*problem));
        }
        if delay != settings.delay {
            self.flight = Flight::new(delay.map_or(0.0, |delay| delay.most));
            self.settings.delay = delay;
        }
        self.options = options;
        Ok(())
    }
}
