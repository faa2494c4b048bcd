//! Clusters that split and dissolve, each as the state of its log. They follow one another by transitions.

use super::{
    walks::{carry_out, show_keys},
    *,
};
use crate::{
    base::random::{below, generator},
    network::{
        admission::{Admission, Credential},
        cycle::{Change, Host, Link, Place, Side, Split},
        walk::Walk,
    },
};
use hamlet_consensus::{
    command::MAX_COMMAND_BYTES,
    epoch::{EpochStart, MAX_CONTEXT_BYTES},
    reconfiguration::EpochTransition,
    test_kit::end_epoch,
};
use rand_chacha::ChaCha12Rng;

/// The end of an epoch, signed by all its members.
fn seal(ended: &Epoch, successors: Vec<EpochConfig>) -> EpochTransition {
    let height = ended.start().height + 1;
    let signer = |member| authority().signer(ended.peer(member).unwrap());
    end_epoch(ended, height, successors, ended.all(), signer)
}

/// A cluster, its newest epoch, and the ends of all epochs before.
struct One {
    state: ClusterState,
    epoch: Arc<Epoch>,
    ends: Vec<EpochProof>,
}

struct World {
    clusters: BTreeMap<u64, One>,
    random: ChaCha12Rng,
    /// The last peer that got a place.
    last: u8,
}

impl World {
    fn found(clusters: u8, seed: u64) -> World {
        let network = network_of(clusters, |genesis| genesis.admission = Admission::Open);
        let found = |cluster: &Cluster| {
            let config = founding_config(network.numbers(), network.parameters(), cluster);
            let epoch = config.found(network.id(), EpochStart::default()).unwrap();
            let one = One {
                state: ClusterState::founding(&network, cluster, Arc::new(authority())),
                epoch: Arc::new(epoch),
                ends: Vec::new(),
            };
            (cluster.id, one)
        };
        World {
            clusters: network.clusters().iter().map(found).collect(),
            random: generator(Domain::Walk, &[&seed.to_le_bytes()]),
            last: 100,
        }
    }

    fn draw(&mut self, bound: usize) -> usize {
        below(&mut self.random, bound as u64) as usize
    }

    /// Adds members until the cluster has to split, or removes them until it is too small.
    fn change_members(&mut self, cluster: u64) {
        let grows = self.draw(2) == 0;
        let one = self.clusters.get_mut(&cluster).unwrap();
        if !grows && one.state.members().len() == usize::from(FOUNDERS) {
            let gone = one.state.members()[0];
            one.state.shared.leaving.insert(gone);
        }
        let taken: Vec<PeerId> = (self.clusters.values())
            .flat_map(|one| one.state.next_members())
            .collect();
        let state = &mut self.clusters.get_mut(&cluster).unwrap().state;
        while grows && state.has_room_for(1) {
            self.last = self.last.checked_add(1).unwrap_or(100);
            let card = card(state, self.last);
            if !taken.contains(&card.peer) {
                state.give_place(card);
            }
        }
    }

    /// A cluster begins its next epoch.
    fn next_epoch(&mut self, cluster: u64) {
        let one = self.clusters.get_mut(&cluster).unwrap();
        // Beacons that nobody can compute in advance would take too long.
        one.state.shared.keys.clear();
        let transition = seal(&one.epoch, one.state.next_configs());
        let begun = transition.verify(&one.epoch, &authority()).unwrap();
        let part = |epoch: &Arc<Epoch>| {
            let mut state = one.state.clone();
            state.begin(epoch);
            (state, epoch.clone())
        };
        let mut parts: Vec<_> = begun.iter().map(part).collect();
        if let Some((state, epoch)) = (parts.len() > 1).then(|| parts.remove(1)) {
            let new = One {
                state,
                epoch,
                ends: Vec::new(),
            };
            let known = self.clusters.insert(new.state.shared.cluster, new);
            assert!(known.is_none());
        }
        let (state, epoch) = parts.remove(0);
        let one = self.clusters.get_mut(&cluster).unwrap();
        one.ends.push(EpochProof {
            cluster,
            transition,
            cards: state.cards().cloned().collect(),
            beside: state.shown(epoch.number()).to_vec(),
        });
        (one.state, one.epoch) = (state, epoch);
    }

    /// A cluster learns of the next epoch of another. Returns whether there was one.
    fn hear(&mut self, cluster: u64, of: u64) -> bool {
        let state = &self.clusters[&cluster].state;
        let known = state.followed(of).map(|known| known.config().number);
        let Some(proof) = known.and_then(|known| self.clusters[&of].ends.get(known as usize))
        else {
            return false;
        };
        let needed = state.needed_of(proof);
        let needed =
            needed.unwrap_or_else(|| panic!("{cluster} cannot follow {of} from {known:?} on"));
        let command = ClusterCommand::Neighbour(Box::new(needed));
        assert!(wire::encode(&command).len() <= MAX_COMMAND_BYTES);
        let state = &mut self.clusters.get_mut(&cluster).unwrap().state;
        assert_eq!(carry_out(state, &command), Ok(()));
        true
    }

    fn hear_all(&mut self) {
        for cluster in self.clusters.keys().copied().collect::<Vec<u64>>() {
            let around = |world: &World| -> Vec<u64> {
                let around = world.clusters[&cluster].state.neighbours().iter();
                around.map(Neighbour::cluster).collect()
            };
            while around(self).into_iter().any(|of| self.hear(cluster, of)) {}
        }
    }

    fn step(&mut self) {
        let all: Vec<u64> = self.clusters.keys().copied().collect();
        let cluster = all[self.draw(all.len())];
        if self.draw(3) > 0 {
            let around = self.clusters[&cluster].state.neighbours();
            let around: Vec<u64> = around.iter().map(Neighbour::cluster).collect();
            if !around.is_empty() {
                let of = around[self.draw(around.len())];
                self.hear(cluster, of);
            }
            return;
        }
        if self.draw(8) == 0 {
            self.change_members(cluster);
        }
        self.next_epoch(cluster);
    }

    /// All clusters do what is due, and learn of each other's epochs.
    fn settle(&mut self) {
        for _ in 0..1000 {
            self.hear_all();
            let has_news = |(cluster, one): (&u64, &One)| {
                let state = &one.state;
                (state.may_dissolve() || state.is_unsettled()).then_some(*cluster)
            };
            let due: Vec<u64> = self.clusters.iter().filter_map(has_news).collect();
            if due.is_empty() {
                return;
            }
            for cluster in due {
                self.next_epoch(cluster);
            }
        }
        panic!("clusters go on changing");
    }

    fn assert_cycles_are_whole(&self) {
        let there = self
            .clusters
            .iter()
            .filter(|(_, one)| !one.state.has_dissolved());
        let places: BTreeMap<u64, Vec<Place>> =
            there.map(|(id, one)| (*id, one.state.places())).collect();
        let first = *places.keys().next().unwrap();
        for cycle in 0..places[&first].len() {
            let (mut seen, mut at) = (BTreeSet::new(), first);
            while seen.insert(at) {
                let after = places[&at][cycle].after;
                assert_eq!(
                    places[&after][cycle].before, at,
                    "cycle {cycle}: {after} after {at}"
                );
                at = after;
            }
            assert_eq!(seen.len(), places.len(), "cycle {cycle} visits {seen:?}");
        }
    }
}

#[test]
fn cycles_stay_whole_while_clusters_split_and_dissolve_at_once() {
    let (mut dissolved, mut begun) = (0, 0);
    for seed in 0..20 {
        let mut world = World::found(4, seed);
        for _ in 0..400 {
            world.step();
        }
        world.settle();
        world.assert_cycles_are_whole();
        begun += world.clusters.len() - 4;
        let clusters = world.clusters.values();
        dissolved += clusters.filter(|one| one.state.has_dissolved()).count();
    }
    assert!(
        begun > 40 && dissolved > 20,
        "{begun} began, {dissolved} dissolved"
    );
}

/// A cluster on eight cycles whose next epoch has the largest context possible, apart from its changes of the cycles.
fn full() -> ClusterState {
    let mut state = state_of(20, |genesis| {
        genesis.admission = Admission::Open;
        genesis.parameters.h = 8;
    });
    show_keys(&mut state);
    for number in 100..164 {
        let walk = Walk {
            id: Hash([number; 32]),
            card: card(&state, number),
            credential: Credential::Key,
            left: 9,
        };
        state.shared.walks.wait(super::super::walks::Waiting {
            walk,
            from: None,
            in_time: true,
        });
    }
    state.shared.heads = (0..64).map(|stream| (stream, u64::MAX - 1)).collect();
    let members = state.shared.members.clone();
    state.shared.lost = members.iter().map(|peer| (*peer, [7; 16])).collect();
    state
}

fn assert_it_fits(config: &EpochConfig, state: &ClusterState) {
    // There may be 64 slots, and any of 64 members may be relieved.
    let slots = 64 - usize::from(state.constants.parameters.n);
    let bytes = config.context.len() + slots + size_of::<u64>();
    assert!(bytes <= MAX_CONTEXT_BYTES, "{bytes} bytes");
}

#[test]
fn the_changes_of_a_dissolving_cluster_fit_an_epoch() {
    let mut state = full();
    let gone = state.shared.members[0];
    state.shared.leaving.insert(gone);
    state.shared.position = Position::founding(40, &state.places());
    let mut left = 0;
    for lot in 0..64 {
        state.shared.beacon = Hash([lot; 32]);
        let config = state.next_configs().remove(0);
        left += Context::of(&config, state.constants.numbers)
            .unwrap()
            .changes
            .len();
        assert_it_fits(&config, &state);
    }
    assert!(left > 4, "{left}");
}

#[test]
fn the_changes_of_a_cluster_that_moves_and_splits_fit_an_epoch() {
    let mut state = full();
    // It has just split from cluster 0, and is taken in everywhere.
    let places = state.places();
    let parent = Position::founding(0, &places);
    let split = parent.split(20, &[], 0, 0);
    let hosts: BTreeSet<u64> = places.iter().map(|place| place.after).collect();
    let mut position = parent.child(1, &[Change::Splits(split)]).unwrap();
    for host in hosts {
        let take = |cycle: u8| Change::Takes {
            guest: Link {
                cluster: 20,
                epoch: 0,
                moved: true,
            },
            cycle,
            moved: false,
            beyond: Some(position.links()[usize::from(cycle)].after),
        };
        let takes: Vec<Change> = (0..8).map(take).collect();
        position.hear(host, 1, &takes);
    }
    // All neighbours split, and it is to take in the new clusters.
    for (number, (cluster, epoch)) in position.clone().follows().enumerate() {
        let own = Host {
            side: Side::Before,
            link: Link {
                cluster: 20,
                epoch: 0,
                moved: false,
            },
        };
        let split = Split {
            old: cluster,
            new: 80 + number as u64,
            before: 0,
            moved: 0,
            hosts: vec![own; 8],
        };
        position.hear(cluster, epoch + 1, &[Change::Splits(split)]);
    }
    (state.shared.cluster, state.shared.generation) = (20, 1);
    state.shared.crowded = true;
    let some = state.config_of(20, state.shared.members.clone(), Vec::new());
    for (cluster, number) in position.follows() {
        let config = EpochConfig {
            number,
            ..some.clone()
        };
        let known = Neighbour::new(cluster, config, EpochStart::default());
        state.shared.older_epochs.push(known);
    }
    state.shared.position = position;
    while state.has_room_for(1) {
        let last = 200 + state.shared.joining.len() as u8;
        let card = card(&state, last);
        state.give_place(card);
    }
    let configs = state.next_configs();
    let context = Context::of(&configs[0], state.constants.numbers).unwrap();
    let count =
        |of: fn(&Change) -> bool| context.changes.iter().filter(|change| of(change)).count();
    assert_eq!(count(|change| matches!(change, Change::Takes { .. })), 16);
    assert_eq!(count(|change| matches!(change, Change::Moves { .. })), 2);
    assert_eq!(count(|change| matches!(change, Change::Splits(_))), 1);
    assert!(context.named.len() >= 4, "{}", context.named.len());
    for config in &configs {
        assert_it_fits(config, &state);
    }
    // A cluster that has split less often takes in none so young.
    let taken = |state: &ClusterState| {
        let changes = state.settles().1.into_iter();
        let taken = |change: &Change| {
            matches!(
                change,
                Change::Takes {
                    beyond: Some(_),
                    ..
                }
            )
        };
        changes.filter(taken).count()
    };
    assert_eq!(taken(&state), 2);
    state.shared.generation = 0;
    assert_eq!(taken(&state), 0);
}
