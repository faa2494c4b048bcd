//! Where Byzantine peers end up after hours of joins, leaves and moves: a model of memberships alone.
//!
//! Clusters are sets of peers on random cycles, and walks go over the cycles with the steps of [`walk`]: to each of the
//! `2 h` neighbours with the same probability, or nowhere. No messages or agreement are simulated: a cluster under its
//! bound does what the policy says, and one over it does what suits its Byzantine peers. These let none of their own go,
//! and do what they [can](Crossing) with a walk of one of them that comes to them. One omniscient adversary controls them
//! all.

pub mod terms;
mod walking;

use hamlet_consensus::FaultModel;
use hamlet_overlay::network::{ends::Ends, walk};
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};

/// How members are mixed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Policy {
    /// Members keep their places.
    None,
    /// Members walk again when a lease has run out; a captured cluster lets its own stay.
    OwnLease,
    /// The same, and others notice who has no lease, so that everybody walks.
    Lease,
    /// For every join and leave one member changes places with one elsewhere.
    Swap,
    /// Both: leases as in [`OwnLease`](Policy::OwnLease), and swaps.
    OwnLeaseAndSwap,
    /// For every join this many members walk elsewhere (Awerbuch and Scheideler, SPAA 2006; Sen and Freedman, 2012).
    Cuckoo(u32),
    /// For every join and leave all members change places with others elsewhere (Guerraoui et al., Atum, 2016).
    ExchangeAll,
}

/// The power of a captured cluster over a walk that comes to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crossing {
    /// Nothing: whoever takes a walk can check every step of it.
    Pass,
    /// The same, but that it has no room for anybody honest.
    Refuse,
    /// It lets the walk of a Byzantine peer end, if it has room.
    Keep,
    /// It sends the walk of a Byzantine peer, as if that were its last step, to the neighbour that is nearest to being captured.
    Shove,
}

/// The settings of the model.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// How many clusters there are, of how many members at first.
    pub clusters: usize,
    /// Members of a cluster.
    pub size: usize,
    /// The most members of a cluster: a walk that finds no room goes on.
    pub slots: usize,
    /// Hamiltonian cycles.
    pub cycles: u8,
    /// The share of Byzantine peers.
    pub byzantine: f64,
    /// The faults that clusters tolerate.
    pub model: FaultModel,
    /// How long a lease lasts, in minutes; between half and all of it are left when it is given.
    pub lease_minutes: f64,
    /// This share of the honest peers leaves every minute, and as many join.
    pub churn_per_minute: f64,
    /// How members are mixed.
    pub policy: Policy,
    /// Whether walks end in a cluster in equal numbers whichever neighbour brings them, as on the network.
    pub evenly: bool,
    /// The fate of walks that come to a captured cluster.
    pub crossing: Crossing,
    /// The seed.
    pub seed: u64,
}

/// The results of a run so far.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Placed {
    /// The share of clusters over their bound.
    pub captured_ratio: f64,
    /// The share of honest peers in those.
    pub honest_in_captured_ratio: f64,
    /// The share of Byzantine members in the first cluster.
    pub target_ratio: f64,
    /// Moves of members from cluster to cluster, all told.
    pub moves: u64,
}

type Peer = usize;

/// Memberships, minute by minute.
pub struct Placement {
    settings: Settings,
    random: ChaCha12Rng,
    /// Per cluster, those before and after it on one cycle after the other.
    around: Vec<Vec<u64>>,
    /// Per cluster, whence the walks came that ended there.
    ends: Vec<Ends>,
    steps: u8,
    members: Vec<Vec<Peer>>,
    byzantine: Vec<usize>,
    place: Vec<usize>,
    /// Until when each peer's lease lasts, in minutes.
    until: Vec<f64>,
    adversaries: usize,
    now: f64,
    moves: u64,
}

/// A model moves on by this much, in minutes.
const TICK: f64 = 1.0 / 6.0;

impl Placement {
    /// Everybody is dealt at random.
    pub fn new(settings: Settings) -> Placement {
        let Settings {
            clusters,
            size,
            cycles,
            ..
        } = settings;
        let peers = clusters * size;
        let mut placement = Placement {
            random: ChaCha12Rng::seed_from_u64(settings.seed),
            around: vec![Vec::new(); clusters],
            ends: vec![Ends::default(); clusters],
            steps: walk::length(clusters, cycles),
            members: vec![Vec::new(); clusters],
            byzantine: vec![0; clusters],
            place: vec![0; peers],
            until: vec![0.0; peers],
            adversaries: (settings.byzantine * peers as f64).round() as usize,
            now: 0.0,
            moves: 0,
            settings,
        };
        for _ in 0..cycles {
            let mut cycle: Vec<usize> = (0..clusters).collect();
            placement.shuffle(&mut cycle);
            for (at, &cluster) in cycle.iter().enumerate() {
                let before = cycle[(at + clusters - 1) % clusters];
                let after = cycle[(at + 1) % clusters];
                placement.around[cluster].extend([before as u64, after as u64]);
            }
        }
        let mut order: Vec<Peer> = (0..peers).collect();
        placement.shuffle(&mut order);
        for (at, peer) in order.into_iter().enumerate() {
            placement.enter(peer, at % clusters);
        }
        placement
    }

    fn below(&mut self, bound: usize) -> usize {
        // The bias of a remainder is below one in 2^40 for such small bounds.
        (self.random.next_u64() % bound as u64) as usize
    }

    fn unit(&mut self) -> f64 {
        (self.random.next_u32() as f64 + 0.5) / (f64::from(u32::MAX) + 1.0)
    }

    fn shuffle(&mut self, items: &mut [usize]) {
        for last in (1..items.len()).rev() {
            let other = self.below(last + 1);
            items.swap(last, other);
        }
    }

    fn is_byzantine(&self, peer: Peer) -> bool {
        peer < self.adversaries
    }

    fn is_captured(&self, cluster: usize) -> bool {
        self.byzantine[cluster] > self.settings.model.faults(self.members[cluster].len())
    }

    fn enter(&mut self, peer: Peer, cluster: usize) {
        self.members[cluster].push(peer);
        self.byzantine[cluster] += usize::from(self.is_byzantine(peer));
        self.place[peer] = cluster;
        let lease = self.settings.lease_minutes;
        self.until[peer] = self.now + lease * (1.0 + self.unit()) / 2.0;
    }

    fn leave(&mut self, peer: Peer) {
        let cluster = self.place[peer];
        self.members[cluster].retain(|member| *member != peer);
        self.byzantine[cluster] -= usize::from(self.is_byzantine(peer));
    }

    /// A peer leaves its place and walks to another.
    fn rewalk(&mut self, peer: Peer) {
        self.leave(peer);
        let end = self.walk(peer);
        self.enter(peer, end);
        self.moves += 1;
    }

    /// A peer leaves the network, and it or another of its kind joins.
    fn rejoin(&mut self, peer: Peer) {
        let left = self.place[peer];
        self.rewalk(peer);
        self.mix(left, false);
        self.mix(self.place[peer], true);
    }

    /// A cluster that somebody has joined, or left, mixes its members as the policy says; a captured one does not.
    fn mix(&mut self, cluster: usize, joined: bool) {
        if self.is_captured(cluster) {
            return;
        }
        match self.settings.policy {
            Policy::None | Policy::Lease | Policy::OwnLease => {}
            Policy::Swap | Policy::OwnLeaseAndSwap => self.exchange(cluster, 1),
            Policy::ExchangeAll => self.exchange(cluster, self.members[cluster].len()),
            Policy::Cuckoo(count) => {
                for _ in 0..if joined { count } else { 0 } {
                    let size = self.members[cluster].len();
                    if size > 1 {
                        let member = self.below(size);
                        let member = self.members[cluster][member];
                        self.rewalk(member);
                    }
                }
            }
        }
    }

    /// This many members change places with others, each where a walk ends. A captured cluster gives away honest members only.
    fn exchange(&mut self, cluster: usize, count: usize) {
        let mut out = self.members[cluster].clone();
        self.shuffle(&mut out);
        for member in out.into_iter().take(count) {
            let other = self.walk(member);
            let mut given = self.members[other].clone();
            if self.is_captured(other) {
                given.retain(|peer| !self.is_byzantine(*peer));
            }
            if other == cluster || given.is_empty() {
                continue;
            }
            let at = self.below(given.len());
            let given = given[at];
            self.leave(member);
            self.leave(given);
            self.enter(member, other);
            self.enter(given, cluster);
            self.moves += 2;
        }
    }

    /// Lets minutes pass, with churn of honest peers and leases that run out.
    pub fn pass(&mut self, minutes: f64) {
        let peers = self.place.len();
        let end = self.now + minutes;
        while self.now < end {
            self.now += TICK;
            let expected =
                self.settings.churn_per_minute * TICK * (peers - self.adversaries) as f64;
            let mut leavers = expected.floor() as usize;
            leavers += usize::from(self.unit() < expected.fract());
            for _ in 0..leavers {
                let peer = self.adversaries + self.below(peers - self.adversaries);
                self.rejoin(peer);
            }
            let lets_own_stay = match self.settings.policy {
                Policy::Lease => false,
                Policy::OwnLease | Policy::OwnLeaseAndSwap => true,
                _ => continue,
            };
            for peer in 0..peers {
                let kept =
                    lets_own_stay && self.is_byzantine(peer) && self.is_captured(self.place[peer]);
                if self.until[peer] <= self.now && !kept {
                    self.rewalk(peer);
                }
            }
        }
    }

    /// A Byzantine peer that is not in the first cluster leaves and joins again, hoping to land there.
    pub fn attack(&mut self) {
        if self.adversaries == 0 {
            return;
        }
        let mut adversary = self.below(self.adversaries);
        for _ in 0..self.adversaries {
            if self.place[adversary] != 0 {
                self.rejoin(adversary);
                return;
            }
            adversary = (adversary + 1) % self.adversaries;
        }
    }

    /// Any Byzantine peer leaves and joins again, wherever it is.
    pub fn wander(&mut self) {
        if self.adversaries > 0 {
            let adversary = self.below(self.adversaries);
            self.rejoin(adversary);
        }
    }

    /// How it stands.
    pub fn placed(&self) -> Placed {
        let clusters = self.settings.clusters;
        let captured: Vec<usize> = (0..clusters).filter(|at| self.is_captured(*at)).collect();
        let honest = |cluster: &usize| self.members[*cluster].len() - self.byzantine[*cluster];
        let all = (self.place.len() - self.adversaries).max(1);
        Placed {
            captured_ratio: captured.len() as f64 / clusters as f64,
            honest_in_captured_ratio: captured.iter().map(honest).sum::<usize>() as f64
                / all as f64,
            target_ratio: self.byzantine[0] as f64 / self.members[0].len().max(1) as f64,
            moves: self.moves,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(policy: Policy) -> Settings {
        Settings {
            clusters: 64,
            size: 16,
            slots: 24,
            cycles: 3,
            byzantine: 0.3,
            model: FaultModel::Synchrony,
            lease_minutes: 10.0,
            churn_per_minute: 0.05,
            policy,
            evenly: false,
            crossing: Crossing::Shove,
            seed: 1,
        }
    }

    #[test]
    fn nobody_is_lost_and_adversaries_stay_as_many() {
        let policies = [
            Policy::None,
            Policy::OwnLease,
            Policy::Lease,
            Policy::Swap,
            Policy::OwnLeaseAndSwap,
            Policy::Cuckoo(2),
            Policy::ExchangeAll,
        ];
        for policy in policies {
            let mut placement = Placement::new(settings(policy));
            placement.pass(5.0);
            (0..100).for_each(|_| placement.attack());
            let mut seen: Vec<Peer> = placement.members.iter().flatten().copied().collect();
            seen.sort_unstable();
            assert_eq!(seen, (0..64 * 16).collect::<Vec<Peer>>(), "{policy:?}");
            let adversaries: usize = placement.byzantine.iter().sum();
            assert_eq!(adversaries, placement.adversaries, "{policy:?}");
            assert!(placement.members.iter().all(|members| members.len() <= 24));
        }
    }

    #[test]
    fn who_may_stay_for_ever_captures_more_than_who_has_to_go() {
        let run = |policy| {
            let mut placement = Placement::new(settings(policy));
            placement.pass(60.0);
            placement.placed().captured_ratio
        };
        let (stay, go) = (run(Policy::OwnLease), run(Policy::Lease));
        assert!(stay > go, "{stay} against {go}");
    }

    #[test]
    fn captured_clusters_capture_few_others_where_walks_end_evenly() {
        let honest_in_captured = |evenly| -> f64 {
            let run = |seed| {
                let mut placement = Placement::new(Settings {
                    evenly,
                    seed,
                    ..settings(Policy::OwnLease)
                });
                placement.pass(60.0);
                placement.placed().honest_in_captured_ratio
            };
            (1..=8).map(run).sum()
        };
        let (evenly, freely) = (honest_in_captured(true), honest_in_captured(false));
        assert!(evenly * 3.0 < freely, "{evenly} against {freely}");
    }
}
