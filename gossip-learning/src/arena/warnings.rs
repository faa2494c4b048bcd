//! Reasons why the figures of a run may not mean what its settings suggest.

use super::{Algorithm, Arena, Kind, Way, World, clock::MOST_STEPS};
use crate::{
    attack::Attack, evaluation::unjudged_communities, model::Model, protocol::Tokens, robust::Rule,
    text::count,
};

/// By how much of itself a share may be missed without a warning.
const TOLERANCE: f64 = 0.25;

impl Arena {
    /// What a reader of the results so far has to know, each with its cause and a remedy.
    pub fn warnings(&self, world: World<'_>) -> Vec<String> {
        if self.tally.rounds == 0 {
            let problem = "seconds: the run ended within its first round, which waits for the slowest peer, so nobody learned: take more";
            return Vec::from_iter(self.is_over().then(|| problem.into()));
        }
        let others = [
            self.no_departures(),
            self.no_arrivals(),
            self.short_delays(),
            self.missed_deadline(),
            self.strained_pace(),
            self.idle_compression(),
            self.idle_attack(world),
            self.idle_defence().or_else(|| self.short_defence()),
            self.filled_gaps(),
            self.sparse_arrivals(),
            self.unsuited_defence(),
            self.honest_refusals(),
            self.cut_bridges(),
            self.divergence(),
            unjudged_communities(self, world),
            self.unjudged_peers(),
            isolated_peers(world),
        ];
        let others = others.into_iter().flatten();
        self.missed_shares().chain(others).collect()
    }

    fn missed_shares(&self) -> impl Iterator<Item = String> {
        let found = self.conditions();
        let shares = table! {
            "byzantine", found.byzantine, "peers were Byzantine", "peers";
            "churn", found.offline, "peers were offline", "peers or rounds";
            "message loss", found.message_loss, "messages were lost", "rounds";
        };
        shares.into_iter().filter_map(|(name, share, what, more)| {
            let (asked, happened) = (100.0 * share.asked, 100.0 * share.happened);
            ((happened - asked).abs() > TOLERANCE * asked).then(|| {
                format!("{name}: {happened:.1} % of the {what}, not {asked:.1} %: take more {more}")
            })
        })
    }

    fn no_departures(&self) -> Option<String> {
        let has_churn = self.sessions.is_some() || self.options.availability.is_some();
        (has_churn && self.tally.departures == 0)
            .then(|| "churn: no peer left: take more rounds, or shorter sessions".into())
    }

    fn no_arrivals(&self) -> Option<String> {
        let is_delayed = self.settings.delay.is_some() || self.options.is_asynchronous();
        let may_hold_back = is_delayed || self.settings.tokens != Tokens::Always;
        (may_hold_back && self.tally.honest == 0 && !self.options.sends_nothing())
            .then(|| "no model arrived, so every peer learned alone: take more rounds".into())
    }

    fn short_delays(&self) -> Option<String> {
        let delay = self.settings.delay?;
        let is_short = delay.least < 1.0 && delay.most <= 1.0;
        (is_short && self.settings.takes_rounds_together() && !self.options.is_asynchronous()).then(|| {
            "delay: it has no effect, since every message arrives within its synchronous round: take longer delays or shorter rounds".into()
        })
    }

    fn missed_deadline(&self) -> Option<String> {
        self.options.clock.as_ref()?.deadline_s?;
        let (late, in_time) = (self.late_clients(), self.tally.honest);
        let problem = match in_time {
            0 => "no honest client met it, so the server learned nothing",
            _ => "many clients missed it, so the server learned from the rows of the fastest",
        };
        (late as f64 > TOLERANCE * (late + in_time) as f64)
            .then(|| format!("deadline: {problem}: take a later one"))
    }

    fn strained_pace(&self) -> Option<String> {
        if self.timeline.has_throttled {
            return Some(format!(
                "asynchronous: the fastest peers were held to {MOST_STEPS} steps during the median one: give speeds that differ less"
            ));
        }
        let share = self.dropped_models() as f64 / self.tally.sent.max(1) as f64;
        (share > TOLERANCE).then(|| {
            format!(
                "asynchronous: {:.0} % of the models were dropped before full downlinks: send fewer models, or compress them",
                100.0 * share
            )
        })
    }

    fn idle_compression(&self) -> Option<String> {
        let width = self.settings.learner.parameters();
        (self.options.compression.is_some() && self.options.bytes(width) >= 4 * width).then(|| {
            format!(
                "compression: it saves no bytes on {width} parameters: compress more, or not at all"
            )
        })
    }

    fn idle_attack(&self, world: World<'_>) -> Option<String> {
        let problem = match self.settings.attack? {
            Attack::WrongCommunity if world.data.communities.len() < 2 => {
                "wrong-community has no effect with one community: name the communities of the rows"
            }
            attack @ Attack::StaleReplay if self.round <= attack.freezes_after() => {
                "the run ended before stale-replay began: take more rounds"
            }
            _ => return None,
        };
        Some(format!("attack: {problem}"))
    }

    fn idle_defence(&self) -> Option<String> {
        let (defence, tally) = (self.settings.defence.as_ref()?, &self.tally);
        let together = self.settings.takes_rounds_together();
        let needed = defence.models.div_ceil(2);
        let arrivals = f64::from(self.round) * (1.0 - self.conditions().message_loss.happened);
        if !together && arrivals < needed as f64 {
            return Some(format!(
                "defence: a peer merges nothing until it has received {needed} models, about one a round: take more rounds"
            ));
        }
        let Way::Together {
            rule,
            byzantine,
            fit: false,
        } = &defence.way
        else {
            return None;
        };
        let share = match together {
            true => tally.plain_merges as f64 / tally.merges.max(1) as f64,
            false => f64::from(rule.is_mean_of(defence.models + 1, *byzantine)),
        };
        let remedy = match together && self.assumed_share() == 0.0 && rule.is_mean_of(64, 0) {
            true => "it assumes no Byzantine peers: state a share of them",
            false if self.options.leaves_gaps() && rule.is_coordinatewise() => {
                "compression leaves too few models that carry each parameter: send more models or more parameters, or quantise"
            }
            false => {
                "too few models came (to tolerate f, Bulyan needs 4f + 3 and other rules 2f + 1): give it more models, on a \
                 graph more neighbours, or take jury"
            }
        };
        let percent = 100.0 * share;
        (share > TOLERANCE && *rule != Rule::Mean).then(|| {
            format!(
                "defence: {rule} was the plain mean in {percent:.0} % of the merges, since {remedy}"
            )
        })
    }

    fn short_defence(&self) -> Option<String> {
        let defence = self.settings.defence.as_ref()?;
        let Way::Together {
            rule, byzantine, ..
        } = &defence.way
        else {
            return None;
        };
        let (short, all) = (self.short_merges, self.tally.merges);
        let share = match self.settings.takes_rounds_together() {
            true => short as f64 / all.max(1) as f64,
            false => f64::from(rule.lowers(defence.models + 1, *byzantine)),
        };
        let percent = 100.0 * share;
        (share > TOLERANCE).then(|| {
            format!(
                "defence: too few models came for {rule} in {percent:.0} % of the merges (Bulyan needs 4f + 3 and then takes the \
                 median, other rules need 2f + 1 and then take a smaller f): give it more models, or state a smaller share"
            )
        })
    }

    fn filled_gaps(&self) -> Option<String> {
        let Way::Together { rule, .. } = &self.settings.defence.as_ref()?.way else {
            return None;
        };
        (self.options.leaves_gaps() && !rule.is_coordinatewise()).then(|| {
            format!(
                "compression: {rule} compares whole models, so it takes the parameters that were left out for unchanged, and \
                 learns slowly or not at all: quantise, or take median, trimmed-mean or jury"
            )
        })
    }

    fn sparse_arrivals(&self) -> Option<String> {
        let percent = 100.0 * self.conditions().offline.happened;
        (self.options.leaves_gaps() && !self.options.has_server() && percent > 50.0).then(|| {
            format!(
                "compression: {percent:.0} % of the peers were offline, so few parts of models met a receiver, and most parameters \
                 were seldom averaged: send more models or more parameters, or quantise"
            )
        })
    }

    fn unsuited_defence(&self) -> Option<String> {
        let Way::Together { rule, .. } = &self.settings.defence.as_ref()?.way else {
            return None;
        };
        match (self.options.algorithm, rule) {
            (Algorithm::DPsgd, Rule::Median | Rule::Bulyan { .. }) if !self.options.trains_first() => Some(format!(
                "defence: D-PSGD adds the step of a peer's own model to the result of {rule}, which can diverge if steps are \
                 large: train first, or take trimmed-mean"
            )),
            (Algorithm::FedAvg(_) | Algorithm::FedBuff { .. }, Rule::Krum { .. }) => Some(
                "defence: krum keeps the model of one client, so the server learns from one peer's rows in a round: take multi-krum"
                    .into(),
            ),
            _ => None,
        }
    }

    fn unjudged_peers(&self) -> Option<String> {
        let unjudged = self.unjudged;
        (unjudged > 0).then(|| {
            let peers = count(unjudged, "honest peer");
            format!("the last round judged a sample, without {peers}, since all would take too long: keep fewer test rows")
        })
    }

    fn honest_refusals(&self) -> Option<String> {
        let tally = &self.tally;
        let percent = |part: u64| 100.0 * part as f64 / tally.honest.max(1) as f64;
        let (beyond, refused) = (tally.honest_out_of_bounds, tally.honest_refused);
        let (beyond, refused, bound) = (percent(beyond), percent(refused), self.limits.norm_max);
        if beyond > 1.0 {
            return Some(format!(
                "{beyond:.0} % of the messages of honest peers were refused for their age, or for a norm above {bound:.1e}: \
                 unless an attack is the cause, scale features and labels, or take a smaller rate"
            ));
        }
        let remedy = match self.settings.takes_rounds_together() {
            true => "compare with a run without attack and defence",
            false => "model by model it does not tolerate skewed labels: merge by average",
        };
        (refused > 33.0).then(|| {
            format!(
                "defence: the jury refused {refused:.0} % of the messages of honest peers: {remedy}"
            )
        })
    }

    fn divergence(&self) -> Option<String> {
        let length = |peer: &usize| crate::vector::norm(self.newest(*peer, Kind::Local));
        let diverged = self.honest_peers().filter(|peer| !length(peer).is_finite());
        let diverged = diverged.count();
        (diverged > 0).then(|| {
            let peers = count(diverged, "honest peer");
            format!(
                "the models of {peers} diverged: scale features and labels, or take a smaller rate"
            )
        })
    }
}

fn isolated_peers(world: World<'_>) -> Option<String> {
    let (graph, _) = world.links.filter(|(graph, _)| graph.peers() > 1)?;
    let mut isolated = (0..graph.peers() as u32).filter(|peer| graph.degree(*peer) == 0);
    let first = isolated.next()?;
    let peers = count(1 + isolated.count(), "peer");
    Some(format!(
        "graph: {peers} without neighbours, such as peer {first}, cannot receive any model: add edges, unless that is intended"
    ))
}
