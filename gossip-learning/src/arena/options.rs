//! Options of an arena beyond its [`Settings`](super::Settings): other algorithms, compression, and measured networks.

use super::{
    Arena, Availability, Clock, Defence, Latencies, SettingsError, Way, World, flight::Flight,
};
use crate::{compression::Compression, model::Model, robust::byzantine_among, sampler::Sampling};

/// When a peer of a [`Protocol`](super::Protocol) takes a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// In each round, or as soon as its last step is over. It then receives what has come.
    Timer,
    /// At the start, and then when it has received something.
    Arrival,
}

/// Who sends to whom, and how models are averaged where no defence does it.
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
    /// Asynchronous clients send their changes to such a server, which adds their mean to its model whenever its buffer is full
    /// (Nguyen et al. 2022). All clients train at once.
    FedBuff {
        /// The changes that fill the buffer, unless there are fewer clients.
        buffer: usize,
        /// The factor of their mean. By default one change of each client adds up to one round of FedAvg.
        rate: Option<f32>,
    },
    /// Each peer trains alone.
    Local,
    /// One model trains on the rows of all peers, which its trainer has as [those of peer 0](crate::Partition::pooled).
    Central,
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
    /// When peers take their steps, if a [protocol of the caller's](Arena::step_own) takes these. The algorithm then only says
    /// who sends to whom.
    pub protocol: Option<Trigger>,
    /// The speeds of peers, if rounds are timed.
    pub clock: Option<Clock>,
}

impl Options {
    pub(super) fn trains_first(&self) -> bool {
        let always = matches!(self.algorithm, Algorithm::Epidemic | Algorithm::Local);
        self.trains_first || always || self.protocol.is_some() || self.is_asynchronous()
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
        matches!(self.algorithm, Algorithm::FedAvg(_)) || self.is_buffered()
    }

    pub(super) fn is_buffered(&self) -> bool {
        matches!(self.algorithm, Algorithm::FedBuff { .. })
    }

    /// Whether a peer waits for a message before it takes a step.
    pub(super) fn reacts(&self) -> bool {
        self.protocol == Some(Trigger::Arrival)
    }

    pub(super) fn sends_nothing(&self) -> bool {
        matches!(self.algorithm, Algorithm::Local | Algorithm::Central)
    }

    /// When the run ends, if its clock says so.
    pub(super) fn until_s(&self) -> Option<f64> {
        self.clock.as_ref()?.until_s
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
            && options.protocol.is_none()
            && options.compression.is_none();
        let sampling = match algorithm {
            Algorithm::Gossip => settings.sampling,
            Algorithm::DPsgd => Sampling::Graph,
            _ => Sampling::Uniform,
        };
        let way = settings.defence.as_ref().map(|defence| &defence.way);
        let delay = options
            .latencies
            .as_ref()
            .map(Latencies::range)
            .or(settings.delay);
        let is_fedavg = matches!(algorithm, Algorithm::FedAvg(_));
        let is_undisturbed =
            settings.drop == 0.0 && delay.is_none() && settings.byzantine == 0.0 && way.is_none();
        let takes_time = |clock: &Clock| {
            clock.is_asynchronous || clock.work_s.iter().any(|seconds| *seconds > 0.0)
        };
        let rules = table! {
            is_plain || settings.takes_rounds_together(),
                "baselines, compression and training first need synchronous rounds: merge by average";
            sampling == settings.sampling, "D-PSGD sends over a graph, and other baselines to anybody: leave the sampler out";
            options.compression.is_none_or(Compression::is_sound), Compression::USAGE;
            options.tensors.iter().sum::<usize>() <= settings.learner.parameters(), "the tensors are larger than the model";
            !options.has_server() || !matches!(way, Some(Way::Together { fit: true, .. })),
                "a server has no rows to try models on: take a defence without fit+";
            !options.has_server() || delay.is_none(), "a server waits for its clients: leave delays in rounds out";
            options.availability.is_none() || settings.churn.is_none(), "a trace replaces random churn: leave one out";
            delay.is_none_or(|delay| 0.0 <= delay.least && delay.most <= 1000.0),
                "a message takes 0 to 1000 rounds: make rounds longer";
            options.clock.as_ref().is_none_or(|clock| clock.is_sound(self.peers())),
                "a clock needs a finite time of training and a bandwidth above 0 for each peer, and rounds of 1 ns to 30 years";
            options.clock.as_ref().is_none_or(|clock| (1e-3..=1e3).contains(&clock.attack_pace)), "the pace of an attack is from 0.001 to 1000";
            options.clock.is_none() || options.is_asynchronous() || delay.is_none(),
                "a synchronous round with a clock waits for its messages: leave delays in rounds out";
            !options.is_asynchronous() || settings.takes_rounds_together(), "asynchronous peers average what has come: merge by average";
            !options.is_asynchronous() || !is_fedavg, "the rounds of FedAvg are synchronous: give it a deadline, or take FedBuff";
            options.is_asynchronous() || !options.is_buffered(), "the clients of FedBuff are asynchronous: give them such a clock";
            options.protocol.is_none() || !(options.has_server() || options.compression.is_some() || way.is_some() || settings.sampling.is_gated()),
                "an algorithm of your own has one model for each peer, and no server, compression or defence but its own";
            !options.is_buffered() || !options.leaves_gaps(), "FedBuff averages whole changes: quantise them instead";
            !options.sends_nothing() || is_undisturbed, "local and central training send nothing: leave out loss, delays, attacks and defences";
            algorithm != Algorithm::Central || (settings.churn.is_none() && options.availability.is_none() && !options.is_asynchronous()),
                "central training has one learner, which is always online: leave out churn and asynchronous";
            options.clock.as_ref().is_none_or(|clock| clock.until_s.is_none() || takes_time(clock)),
                "a run that ends after some seconds needs training that takes time: give rows_per_s, or --rows-per-s";
            is_fedavg || options.clock.as_ref().is_none_or(|clock| clock.deadline_s.is_none()), "only FedAvg has a deadline";
            self.round == 0 || delay == settings.delay, "the run began with other delays: give the same as then";
        };
        if let Some((_, problem)) = rules.iter().find(|(holds, _)| !holds) {
            return Err(SettingsError::of(*problem));
        }
        if delay != settings.delay {
            self.flight = Flight::new(delay.map_or(0.0, |delay| delay.most));
            self.settings.delay = delay;
        }
        self.pace.surplus = options.clock.as_ref().map_or(0, Clock::surplus);
        self.options = options;
        Ok(())
    }

    /// Checks, before the first round, that the figures of a run with these settings and options can mean what they say.
    ///
    /// # Errors
    /// When nobody would attack, or a server would wait for ever.
    pub fn check(&self) -> Result<(), SettingsError> {
        let (settings, options) = (&self.settings, &self.options);
        if settings.byzantine > 0.0 && !self.byzantine.contains(&true) {
            let (share, peers) = (settings.byzantine, self.peers());
            return Err(SettingsError::of(format!(
                "byzantine: a share of {share} of {peers} peers is nobody: write a larger one"
            )));
        }
        let may_lack = settings.drop > 0.0 || options.availability.is_some();
        let waits = options
            .clock
            .as_ref()
            .is_some_and(|it| it.deadline_s.is_none());
        if matches!(options.algorithm, Algorithm::FedAvg(_)) && waits && may_lack {
            return Err(SettingsError::of(
                "the server of FedAvg cannot tell a lost message or a client that has left from a slow one: give it a deadline_s, or --deadline-s",
            ));
        }
        Ok(())
    }

    /// Checks the same of the defence.
    ///
    /// # Errors
    /// When a usual merge has too few models for its rule to tolerate its f.
    pub fn check_defence(&self, world: World<'_>) -> Result<(), SettingsError> {
        let Some(Defence {
            models,
            way: Way::Together { rule, fit, .. },
        }) = &self.settings.defence
        else {
            return Ok(());
        };
        let peers = self.peers() as f64;
        let fanouts = (0..self.peers() as u32).map(|peer| self.fanout(peer, world));
        let (models, remedy) = match self.options.algorithm {
            Algorithm::FedAvg(share) => (share * peers, "take more clients"),
            Algorithm::FedBuff { buffer, .. } => {
                ((buffer as f64).min(peers), "take a larger buffer")
            }
            _ if self.settings.takes_rounds_together() => (
                fanouts.sum::<usize>() as f64 / peers,
                "send more models in a round, on a graph to more neighbours",
            ),
            _ => (*models as f64, "let the defence look at more models"),
        };
        let (models, share) = (models.round() as usize, self.assumed_share());
        let f = byzantine_among(models, share, self.has_margin || *fit);
        let count = models + usize::from(!self.options.has_server());
        match rule.lowers(count, f) {
            false => Ok(()),
            true => Err(SettingsError::of(format!(
                "defence: {rule} cannot tolerate f = {f} among {count} models (Bulyan needs 4f + 3, so a Byzantine share below a \
                 quarter, and other rules 2f + 1): {remedy}, or take jury"
            ))),
        }
    }
}
