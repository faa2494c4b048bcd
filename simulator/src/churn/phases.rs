//! Several laws of sessions in one world.

use super::{
    Churn, Sessions,
    plan::{self, absence},
};
use crate::{
    random::{Purpose, Randomness},
    span::{self, MAX_S, Stretch},
    targets::Cast,
    wrong::{self, Wrong},
};
use hamlet_overlay::base::time::Time;
use serde::{Deserialize, Serialize};

/// A law of sessions for some of the peers, or for some of the time. Times are in seconds after the source cut its first segment.
///
/// Flash crowds and mass departures happen in the order of their times, and their shares are of the group. A crowd consists of peers
/// that have left for good, if the group has any by then; otherwise of peers that are away until they come. The other laws send away
/// whoever is there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Phase {
    /// The law; not a trace.
    pub sessions: Sessions,
    /// The peers that it concerns.
    #[serde(default)]
    pub of: Group,
    /// From when on peers leave; if not given, from the first segment. Not for laws that have a time of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_s: Option<f64>,
    /// Until when they leave; if not given, for the rest of the time. Those that are away then still come back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_s: Option<f64>,
}

/// The peers that a [`Phase`] concerns. Sources are never among them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Group {
    /// Honest and Byzantine peers.
    #[default]
    All,
    /// Honest peers.
    Honest,
    /// Byzantine peers, whatever their behaviour.
    Byzantine,
}

impl Group {
    fn contains(self, is_byzantine: bool) -> bool {
        match self {
            Group::All => true,
            Group::Honest => !is_byzantine,
            Group::Byzantine => is_byzantine,
        }
    }
}

impl Phase {
    pub(super) fn check(&self, at: &str, peers: usize) -> Result<(), Wrong> {
        if matches!(self.sessions, Sessions::Trace { .. }) {
            let remedy = "a trace names its own peers and times: put it in churn.sessions";
            return Err(Wrong::new(wrong::field(at, "sessions"), remedy));
        }
        self.sessions.check(at, peers)?;
        let bounds = [
            ("from_s", self.from_s, 0.0),
            ("until_s", self.until_s, self.from_s.unwrap_or(0.0)),
        ];
        for (name, value, low) in bounds {
            let Some(value) = value else { continue };
            if self.at_s().is_some() {
                let remedy = "flash crowds and mass departures happen at their at_s: leave it out";
                return Err(Wrong::new(wrong::field(at, name), remedy));
            }
            wrong::within(wrong::field(at, name), value, low, MAX_S)?;
        }
        Ok(())
    }

    /// When it happens, if it happens once.
    fn at_s(&self) -> Option<f64> {
        match self.sessions {
            Sessions::FlashCrowd { at_s, .. } | Sessions::MassDeparture { at_s, .. } => Some(at_s),
            _ => None,
        }
    }

    /// Changes the absences of the peers of its group, which come in random order.
    fn apply(&self, group: &[usize], all: &mut [Absences], dice: Randomness, end: Time) {
        let count = |share: f64| (group.len() as f64 * share).round() as usize;
        match self.sessions {
            Sessions::None | Sessions::Trace { .. } => {}
            Sessions::FlashCrowd {
                share,
                at_s,
                within_s,
            } => {
                let is_gone = |peer: &usize| all[*peer].is_gone_by(span::at(at_s));
                let is_founder = |peer: &usize| all[*peer].back_at(Time::ZERO) == Time::ZERO;
                let mut crowd: Vec<usize> = group.iter().copied().filter(is_gone).collect();
                let returns = !crowd.is_empty();
                if !returns {
                    crowd.extend(group.iter().copied().filter(is_founder));
                }
                for peer in crowd.into_iter().take(count(share)) {
                    let comes = span::at(at_s + within_s * dice.unit([peer as u64, ARRIVAL]));
                    match all[peer].0.last_mut() {
                        Some(last) if returns => {
                            last.to = comes.max(last.from + span::duration(SHORTEST_S))
                        }
                        _ => all[peer].add(absence(Time::ZERO, comes)),
                    }
                }
            }
            Sessions::MassDeparture {
                share,
                at_s,
                back_after_s,
            } => {
                let back = back_after_s.map_or(Time::NEVER, |after| span::at(at_s + after));
                for &peer in group.iter().take(count(share)) {
                    all[peer].add(absence(span::at(at_s), back));
                }
            }
            Sessions::Poisson { away_s, .. }
            | Sessions::Weibull { away_s, .. }
            | Sessions::Lognormal { away_s, .. } => {
                for &peer in group {
                    self.alternate(&mut all[peer], away_s, (dice, peer as u64), end);
                }
            }
        }
    }

    /// Adds sessions and absences by turns. A session begins whenever the peer comes, for whichever reason it was away.
    fn alternate(
        &self,
        absences: &mut Absences,
        away_s: f64,
        (dice, peer): (Randomness, u64),
        end: Time,
    ) {
        let from = span::at(self.from_s.unwrap_or(0.0));
        let until = self.until_s.map_or(end, span::at).min(end);
        let mut begins = absences.back_at(from);
        let mut turn = 0;
        while begins < until {
            let draw = if begins == from {
                plan::residual
            } else {
                plan::length
            };
            let stays_s = draw(&self.sessions, dice, [peer, SESSION, turn]);
            let leaves = begins + span::duration(stays_s);
            let earlier = absences.next_after(begins).filter(|&other| other <= leaves);
            if earlier.is_none() {
                if leaves >= until {
                    return;
                }
                let away_s = plan::exponential(away_s, dice, [peer, ABSENCE, turn]);
                absences.add(absence(
                    leaves,
                    leaves + span::duration(away_s.max(SHORTEST_S)),
                ));
            }
            begins = absences.back_at(earlier.unwrap_or(leaves));
            turn += 1;
        }
    }
}

/// The shortest absence that is drawn, in seconds.
const SHORTEST_S: f64 = 0.001;

/// The draws for a peer in a phase.
const ORDER: u64 = 0;
const ARRIVAL: u64 = 1;
const SESSION: u64 = 2;
const ABSENCE: u64 = 4;

/// When one peer is away: in the order of time, apart from one another.
#[derive(Clone, Default)]
struct Absences(Vec<Stretch>);

impl Absences {
    /// Adds an absence; those that it overlaps or touches become one with it.
    fn add(&mut self, new: Stretch) {
        let first = self.0.partition_point(|old| old.to < new.from);
        let after = self.0.partition_point(|old| old.from <= new.to);
        let joined = self.0[first..after].iter().fold(new, |all, old| {
            absence(all.from.min(old.from), all.to.max(old.to))
        });
        self.0.splice(first..after, [joined]);
    }

    /// The first moment from `now` on at which the peer is there.
    fn back_at(&self, now: Time) -> Time {
        let next = self.0.get(self.0.partition_point(|away| away.to <= now));
        next.filter(|away| away.contains(now))
            .map_or(now, |away| away.to)
    }

    /// When it leaves next.
    fn next_after(&self, now: Time) -> Option<Time> {
        let next = self.0.get(self.0.partition_point(|away| away.from <= now));
        next.map(|away| away.from)
    }

    /// Whether it has left for good by then.
    fn is_gone_by(&self, now: Time) -> bool {
        self.back_at(now) == Time::NEVER
    }
}

/// Per peer, when it is away in a world that ends at `end`. `churn.sessions` counts as a phase for all peers.
pub(super) fn absences(
    churn: &Churn,
    cast: &Cast,
    byzantine: &[bool],
    end: Time,
) -> Vec<Vec<Stretch>> {
    let peers = cast.clusters.len();
    let mut all = match &churn.sessions {
        trace @ Sessions::Trace { .. } => {
            let traced = plan::by_one_law(trace, cast, end);
            traced.into_iter().map(Absences).collect()
        }
        _ => vec![Absences::default(); peers],
    };
    let throughout = Phase {
        sessions: churn.sessions.clone(),
        ..Phase::default()
    };
    let phases = [&throughout].into_iter().chain(&churn.phases);
    let mut phases: Vec<(u64, &Phase)> = (0..).zip(phases).collect();
    // Laws of sessions come last: they fill the time that crowds and departures leave.
    let order = |phase: &Phase| phase.at_s().unwrap_or(f64::INFINITY);
    phases.sort_by(|(_, one), (_, other)| order(one).total_cmp(&order(other)));
    let seeds = Randomness::new(cast.seed, Purpose::Churn);
    for (number, phase) in phases {
        let dice = Randomness::new(seeds.at([number]), Purpose::Churn);
        let concerned =
            |peer: &usize| phase.of.contains(byzantine[*peer]) && !cast.sources.contains(peer);
        let mut group: Vec<usize> = (0..peers).filter(concerned).collect();
        group.sort_unstable_by_key(|&peer| (dice.at([peer as u64, ORDER]), peer));
        phase.apply(&group, &mut all, dice, end);
    }
    all.into_iter().map(|absences| absences.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// Peer 0 is the source.
    const HONEST: Range<usize> = 1..101;
    const BYZANTINE: Range<usize> = 101..201;

    /// The absences of 300 s.
    fn plan(text: &str) -> Vec<Vec<Stretch>> {
        let churn: Churn = toml::from_str(text).unwrap();
        churn.check("churn", BYZANTINE.end).unwrap();
        let cast = Cast {
            seed: 1,
            sources: vec![0],
            clusters: vec![0; BYZANTINE.end],
        };
        let byzantine: Vec<bool> = (0..BYZANTINE.end)
            .map(|peer| BYZANTINE.contains(&peer))
            .collect();
        let plan = crate::churn::absences(&churn, &cast, &byzantine, span::at(300.0));
        assert!(plan[0].is_empty(), "the source stays");
        for absences in &plan {
            assert!(absences.windows(2).all(|pair| pair[0].to < pair[1].from));
        }
        plan
    }

    fn there(plan: &[Vec<Stretch>], second: f64) -> usize {
        let is_away = |away: &Stretch| away.contains(span::at(second));
        plan.iter()
            .filter(|absences| !absences.iter().any(is_away))
            .count()
    }

    fn departures(plan: &[Vec<Stretch>], seconds: Range<f64>) -> usize {
        let during = span::at(seconds.start)..span::at(seconds.end);
        plan.iter()
            .flatten()
            .filter(|away| during.contains(&away.from))
            .count()
    }

    #[test]
    fn a_crowd_comes_churns_and_leaves_and_the_next_one_comes() {
        let plan = plan(
            "phases = [
                { sessions = { kind = 'poisson', per_minute = 1, away_s = 2 }, from_s = 30, until_s = 90 },
                { sessions = { kind = 'flash_crowd', share = 0.5, at_s = 200, within_s = 10 } },
                { sessions = { kind = 'mass_departure', share = 0.9, at_s = 150 } },
                { sessions = { kind = 'flash_crowd', share = 1, at_s = 5, within_s = 10 } },
            ]",
        );
        let audience =
            [4.0, 20.0, 149.0, 151.0, 199.0, 211.0].map(|second| there(&plan[1..], second));
        assert_eq!(audience, [0, 200, 200, 20, 20, 120]);
        assert!((70..130).contains(&there(&plan[1..], 10.0)));
        assert!((160..230).contains(&departures(&plan, 30.0..90.0)));
        assert_eq!(
            departures(&plan, 0.0..30.0) + departures(&plan, 90.0..150.0),
            0
        );
    }

    #[test]
    fn a_law_for_all_the_time_holds_for_the_next_crowd_too() {
        let plan = plan(
            "sessions = { kind = 'poisson', per_minute = 1, away_s = 2 }
            phases = [
                { sessions = { kind = 'mass_departure', share = 1, at_s = 60 } },
                { sessions = { kind = 'flash_crowd', share = 1, at_s = 240, within_s = 0 } },
            ]",
        );
        assert_eq!(there(&plan[1..], 239.0), 0);
        for minute in [0.0..59.9, 240.0..300.0] {
            assert!((160..230).contains(&departures(&plan, minute)));
        }
    }

    #[test]
    fn two_crowds_consist_of_different_peers() {
        let plan = plan(
            "phases = [
                { sessions = { kind = 'flash_crowd', share = 0.5, at_s = 10, within_s = 1 } },
                { sessions = { kind = 'flash_crowd', share = 0.5, at_s = 20, within_s = 1 } },
            ]",
        );
        assert_eq!(
            [5.0, 15.0, 25.0].map(|second| there(&plan[1..], second)),
            [0, 100, 200]
        );
    }

    #[test]
    fn adversaries_stay_while_honest_peers_come_and_go() {
        let plan = plan(
            "phases = [{ of = 'honest', sessions = { kind = 'poisson', per_minute = 1, away_s = 2 } }]",
        );
        assert!(departures(&plan[HONEST], 0.0..300.0) > 400);
        assert!(plan[BYZANTINE].iter().all(Vec::is_empty));
    }

    #[test]
    fn a_flood_of_adversaries_leaves_honest_peers_alone() {
        let plan = plan(
            "phases = [
                { of = 'byzantine', sessions = { kind = 'flash_crowd', share = 1, at_s = 20, within_s = 1 } },
                { of = 'byzantine', sessions = { kind = 'lognormal', median_s = 3, sigma = 0, away_s = 0.1 } },
            ]",
        );
        assert!(plan[HONEST].iter().all(Vec::is_empty));
        assert_eq!(
            [19.0, 22.0].map(|second| there(&plan[BYZANTINE], second)),
            [0, 100]
        );
        for pair in plan[BYZANTINE]
            .iter()
            .flat_map(|absences| absences.windows(2))
        {
            assert_eq!(pair[1].from.since(pair[0].to), span::duration(3.0));
        }
        assert!((8_800..9_200).contains(&departures(&plan, 0.0..300.0)));
    }

    #[test]
    fn a_wrong_phase_is_named_by_its_field() {
        let poisson = "sessions = { kind = 'poisson', per_minute = 1, away_s = 2 }";
        let departure =
            |share| format!("sessions = {{ kind = 'mass_departure', share = {share}, at_s = 1 }}");
        for (phase, field) in [
            (format!("{poisson}, from_s = -1"), "from_s"),
            (format!("{poisson}, from_s = 9, until_s = 8"), "until_s"),
            (format!("{}, until_s = 8", departure(1)), "until_s"),
            (departure(2), "sessions.share"),
            (
                "sessions = { kind = 'trace', file = 't' }".to_owned(),
                "sessions",
            ),
        ] {
            let churn: Churn = toml::from_str(&format!("phases = [{{ {phase} }}]")).unwrap();
            let wrong = churn.check("churn", 9).unwrap_err();
            assert_eq!(wrong.field, format!("churn.phases[0].{field}"));
        }
    }
}
