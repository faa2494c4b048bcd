//! How many clusters Byzantine peers capture in a network with an owner: a model of memberships and roll calls alone.
//!
//! The owner follows the real [`Schedule`] and deals to as many clusters as a roster has. Honest peers stay, and every
//! answer reaches the owner. A walk ends in a cluster that is drawn evenly. Adversaries are one mind and see everything.

use hamlet_overlay::{
    base::time::Duration,
    network::{
        genesis::Parameters,
        roster::{
            Reason,
            schedule::{SHORTEST, Schedule, Tally},
        },
    },
};
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};

/// What the adversaries do. Those that walk leave the clusters that they cannot capture, and walk again and again until
/// they come to one that they can.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// They keep their places.
    Stay,
    /// They answer as guests until a deal gives them more clusters than the mean, and then keep quiet.
    Alarms,
    /// They walk, and answer as guests meanwhile.
    Rejoin,
    /// The same, but so few at a time that guests begin no term.
    Trickle,
    /// They walk, and answer as members meanwhile.
    Hidden,
}

/// When a cluster counts as captured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capture {
    /// More of its members are Byzantine than it tolerates.
    OverBound,
    /// Half or more of them are.
    Half,
}

/// The network of the model.
#[derive(Clone, Copy, Debug)]
pub struct Model {
    parameters: Parameters,
    peers: usize,
    byzantine: usize,
    /// How long a walk takes: at first a dozen epochs.
    pub walk: Duration,
    /// Whether members report walks to the owner, as they do in the protocol.
    pub reports: bool,
    /// What adversaries aim at, and what is counted.
    pub capture: Capture,
}

/// The result of a run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Outcome {
    /// The share of captured clusters, as a mean over time.
    pub captured_ratio: f64,
    /// How many terms began.
    pub terms: u32,
}

#[derive(Clone, Copy, Default)]
struct Cluster {
    honest: usize,
    byzantine: usize,
    /// How many Byzantine members the adversaries want there.
    wanted: usize,
}

/// The clusters of one term.
struct Term {
    clusters: Vec<Cluster>,
    /// How many adversaries are on a walk.
    walking: usize,
}

impl Model {
    /// A network of this many peers with the parameters of `hamlet network init`, of which this share is Byzantine.
    pub fn new(peers: usize, byzantine: f64) -> Model {
        Model {
            parameters: Parameters::for_init(),
            peers,
            byzantine: (byzantine * peers as f64).round() as usize,
            walk: Parameters::for_init().epoch() * 12,
            reports: true,
            capture: Capture::OverBound,
        }
    }

    /// How many clusters a term has.
    pub fn clusters(&self) -> usize {
        self.parameters.clusters_for(self.peers)
    }

    fn sizes(&self) -> impl Iterator<Item = usize> {
        let (peers, count) = (self.peers, self.clusters());
        (0..count).map(move |cluster| (peers - cluster).div_ceil(count))
    }

    fn is_captured(&self, honest: usize, byzantine: usize) -> bool {
        match self.capture {
            Capture::OverBound => {
                byzantine
                    > self
                        .parameters
                        .fault_model
                        .kind()
                        .faults(honest + byzantine)
            }
            Capture::Half => byzantine > 0 && byzantine >= honest,
        }
    }

    /// The exact share of captured clusters among random ones of the sizes that a roster deals.
    pub fn by_chance(&self) -> f64 {
        let choose = |of: usize, count: usize| -> f64 {
            (0..count)
                .map(|taken| of.saturating_sub(taken) as f64 / (taken + 1) as f64)
                .product()
        };
        let chance = |size: usize| -> f64 {
            let captured = (0..=size).filter(|count| self.is_captured(size - count, *count));
            let ways = |count| {
                choose(self.byzantine, count) * choose(self.peers - self.byzantine, size - count)
            };
            captured.map(ways).sum::<f64>() / choose(self.peers, size)
        };
        self.sizes().map(chance).sum::<f64>() / self.clusters() as f64
    }

    fn captured(&self, term: &Term) -> f64 {
        let captured = term
            .clusters
            .iter()
            .filter(|one| self.is_captured(one.honest, one.byzantine));
        captured.count() as f64 / term.clusters.len() as f64
    }

    fn deal(&self, random: &mut ChaCha12Rng) -> Term {
        let cluster = |honest| Cluster {
            honest,
            ..Cluster::default()
        };
        let mut clusters: Vec<Cluster> = self.sizes().map(cluster).collect();
        let (mut places, count): (Vec<usize>, _) = ((0..self.peers).collect(), clusters.len());
        for _ in 0..self.byzantine {
            let place = below(random, places.len());
            let cluster = &mut clusters[places.swap_remove(place) % count];
            (cluster.honest, cluster.byzantine) = (cluster.honest - 1, cluster.byzantine + 1);
        }
        Term {
            clusters,
            walking: 0,
        }
    }

    /// Chooses the clusters to capture: as many as the adversaries suffice for, those with the fewest honest members first.
    fn aim(&self, term: &mut Term) {
        term.clusters.sort_by_key(|one| one.honest);
        let mut left = self.byzantine;
        for cluster in &mut term.clusters {
            let room = usize::from(self.parameters.g_max).saturating_sub(cluster.honest);
            let enough =
                (0..=room.min(left)).find(|count| self.is_captured(cluster.honest, *count));
            cluster.wanted = enough.unwrap_or(0);
            left -= cluster.wanted;
        }
    }

    /// The most adversaries that walk at once.
    fn most_walking(&self, strategy: Strategy) -> usize {
        let begins_no_term = |guests: &usize| {
            Schedule::default()
                .reason(SHORTEST, &self.tally(*guests))
                .is_none()
        };
        match strategy {
            Strategy::Stay | Strategy::Alarms => 0,
            Strategy::Rejoin | Strategy::Hidden => self.byzantine,
            Strategy::Trickle => (0..=self.byzantine)
                .take_while(begins_no_term)
                .last()
                .unwrap_or(0),
        }
    }

    fn tally(&self, guests: usize) -> Tally {
        let mut tally = Tally::default();
        (tally.present, tally.members, tally.guests) = (self.peers, self.peers, guests);
        tally
    }

    /// Runs for this long, from the term that a show begins.
    pub fn run(&self, strategy: Strategy, duration: Duration, seed: u64) -> Outcome {
        let mut random = ChaCha12Rng::seed_from_u64(seed);
        let (by_chance, most_walking) = (self.by_chance(), self.most_walking(strategy));
        let mut schedule = Schedule::default().next(Reason::Show, SHORTEST, self.clusters());
        let (mut left, mut captured_s, mut terms) = (duration, 0.0, 0);
        while !left.is_zero() {
            let mut term = self.deal(&mut random);
            terms += 1;
            let (mut walk_at, mut has_walked) = (Duration::MAX, false);
            if most_walking > 0 {
                self.aim(&mut term);
                walk_at = Duration::ZERO;
            }
            let (mut age, mut roll_at) = (Duration::ZERO, schedule.until_next_roll(Duration::ZERO));
            while !left.is_zero() {
                let (step, captured) =
                    ((roll_at.min(walk_at) - age).min(left), self.captured(&term));
                captured_s += captured * step.as_secs_f64();
                (age, left) = (age + step, left - step);
                if age == walk_at {
                    term.walk(most_walking, &mut random);
                    walk_at += self.walk;
                    has_walked |= term.walking > 0;
                }
                if age < roll_at {
                    continue;
                }
                let guests = match strategy {
                    Strategy::Alarms if captured <= by_chance => self.byzantine,
                    Strategy::Rejoin | Strategy::Trickle => term.walking,
                    _ => 0,
                };
                let mut tally = self.tally(guests);
                tally.walks = usize::from(has_walked && self.reports);
                if let Some(reason) = schedule.reason(age, &tally) {
                    schedule = schedule.next(reason, age, self.clusters());
                    break;
                }
                roll_at += schedule.until_next_roll(age);
            }
        }
        Outcome {
            captured_ratio: captured_s / duration.as_secs_f64(),
            terms,
        }
    }
}

impl Term {
    /// The walks end, and the next ones begin.
    fn walk(&mut self, most: usize, random: &mut ChaCha12Rng) {
        for _ in 0..self.walking {
            let end = below(random, self.clusters.len());
            let cluster = &mut self.clusters[end];
            if cluster.byzantine < cluster.wanted {
                (cluster.byzantine, self.walking) = (cluster.byzantine + 1, self.walking - 1);
            }
        }
        if self.clusters.iter().all(|one| one.byzantine >= one.wanted) {
            return;
        }
        for cluster in self.clusters.iter_mut().rev() {
            let spare = cluster
                .byzantine
                .saturating_sub(cluster.wanted)
                .min(most - self.walking);
            (cluster.byzantine, self.walking) = (cluster.byzantine - spare, self.walking + spare);
        }
    }
}

fn below(random: &mut ChaCha12Rng, bound: usize) -> usize {
    // The bias of a remainder is below one in 2^40 for such small bounds.
    (random.next_u64() % bound as u64) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The captured share in an hour, as a multiple of that by chance.
    fn gain(strategy: Strategy, reports: bool) -> f64 {
        let model = Model {
            reports,
            ..Model::new(300, 0.2)
        };
        let run = |seed| {
            model
                .run(strategy, Duration::from_secs(3600), seed)
                .captured_ratio
        };
        (0..100).map(run).sum::<f64>() / 100.0 / model.by_chance()
    }

    #[test]
    fn adversaries_that_stay_capture_as_many_clusters_as_chance_gives_them() {
        let gain = gain(Strategy::Stay, true);
        assert!((0.93..1.07).contains(&gain), "{gain}");
    }

    #[test]
    fn false_alarms_gain_under_a_fifth() {
        let gain = gain(Strategy::Alarms, true);
        assert!((1.05..1.2).contains(&gain), "{gain}");
    }

    #[test]
    fn walks_gain_much_unless_members_report_them() {
        for strategy in [Strategy::Trickle, Strategy::Hidden] {
            assert!(gain(strategy, false) > 2.0);
            assert!(gain(strategy, true) < 1.07);
        }
    }
}
