//! Whoever reaches a live source plays, whatever has become of the clusters.

use crate::town::{Town, seconds};
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::Part,
    io::Input,
    message::{Message, ShardOffer},
    network::{admission::Admission, genesis::Parameters},
    stream::Reception,
};

/// Clusters of founders with the parameters of `hamlet network init`, and a source that publishes.
pub fn live(clusters: u8, size: u8, admission: Admission) -> Town {
    let mut town = Town::under(1, clusters, size, admission, |parameters| {
        *parameters = Parameters {
            g_max: if clusters > 1 { size } else { 32 },
            ..Parameters::for_init()
        };
    });
    town.stream();
    town.run_for(seconds(3));
    town
}

/// A viewer who knows only the source.
fn viewer(town: &mut Town, number: u64) -> PeerId {
    let (id, source) = (town.stranger(number), town.source());
    town.input(id, Input::Contact(source));
    town.input(id, Input::Subscribe(0));
    id
}

/// A viewer who passes nothing on to any of these peers.
fn free_rider(town: &mut Town, number: u64, others: &[PeerId]) -> PeerId {
    let id = viewer(town, number);
    let withheld = others.iter().map(|other| (id, *other));
    town.course.withheld.extend(withheld);
    id
}

/// A network whose only cluster has lost its quorum: the first viewer got a place, and vanished.
fn stalled() -> Town {
    let mut town = live(1, 1, Admission::Open);
    let friend = viewer(&mut town, 0);
    town.run_for(seconds(15));
    assert_eq!(town.place_of(friend).1, Part::Member);
    town.kill(friend);
    town
}

pub fn reception(town: &Town, id: PeerId) -> Reception {
    town.peers[&id].reception(0).unwrap()
}

/// The shards of each segment that come to a peer without a request.
pub fn supply(town: &Town, id: PeerId) -> u8 {
    let reception = reception(town, id);
    reception.root_shards + reception.subscribed_shards
}

/// Lets this many seconds pass, and returns the fewest segments that any of these peers played in them.
pub fn fewest_played(town: &mut Town, peers: &[PeerId], time: u64) -> usize {
    let played = |town: &Town| -> Vec<usize> {
        let of = |id| town.course.played.get(id).map_or(0, Vec::len);
        peers.iter().map(of).collect()
    };
    let before = played(town);
    town.run_for(seconds(time));
    let gains = played(town).into_iter().zip(before);
    gains.map(|(after, before)| after - before).min().unwrap()
}

#[test]
fn a_viewer_that_begins_to_watch_just_as_it_gets_a_place_plays_at_once() {
    let mut town = live(1, 1, Admission::Open);
    let (viewer, source) = (town.stranger(0), town.source());
    town.input(viewer, Input::Contact(source));
    while town.place_of(viewer).1 != Part::Member {
        assert!(town.now < Time::ZERO + seconds(60), "it gets no place");
        town.run_for(Duration::from_millis(50));
    }
    town.input(viewer, Input::Subscribe(0));
    assert!(fewest_played(&mut town, &[viewer], 2) > 2);
}

#[test]
fn members_that_stop_watching_take_back_their_grants_and_the_last_viewers_play_on() {
    let mut town = live(12, 12, Admission::Open);
    let all = Vec::from_iter(town.peers.keys().copied().filter(|it| *it != town.source()));
    let viewers = Vec::from_iter(all.iter().copied().step_by(12));
    let is_idle = |it: &PeerId| !viewers.contains(it) && reception(&town, *it).root_shards == 0;
    let idle = Vec::from_iter(all.iter().copied().filter(is_idle));
    let granted = |town: &Town| -> usize {
        (idle.iter().map(|it| reception(town, *it).granted_shards)).sum()
    };
    assert!(granted(&town) > 0);
    for id in all.iter().filter(|it| !viewers.contains(it)) {
        town.input(*id, Input::Unsubscribe(0));
    }
    town.run_for(Duration::from_millis(100));
    assert_eq!(granted(&town), 0);
    town.run_for(seconds(8));
    assert!(fewest_played(&mut town, &viewers, 5) >= 19);
}

#[test]
fn a_newcomer_looks_for_providers_as_soon_as_its_player_opens() {
    for opens_after_ms in [100, 200, 300, 400, 500] {
        let mut town = stalled();
        let audience: Vec<PeerId> = (1..9).map(|number| viewer(&mut town, number)).collect();
        assert!(fewest_played(&mut town, &audience, 5) > 0);
        let (newcomer, source) = (town.stranger(9), town.source());
        town.input(newcomer, Input::Contact(source));
        town.run_for(Duration::from_millis(opens_after_ms));
        town.input(newcomer, Input::Subscribe(0));
        town.run_for(Duration::from_millis(200));
        let offers = reception(&town, newcomer).offers;
        assert!(offers > 4, "after {opens_after_ms} ms: {offers} offers");
    }
}

#[test]
fn a_crowd_plays_though_the_cluster_has_no_quorum_and_carries_the_stream_itself() {
    let mut town = stalled();
    let first = viewer(&mut town, 1);
    assert!(fewest_played(&mut town, &[first], 2) > 0);
    let crowd: Vec<PeerId> = (2..30).map(|number| viewer(&mut town, number)).collect();
    assert!(fewest_played(&mut town, &crowd, 3) > 0);
    town.run_for(seconds(2));
    assert!(fewest_played(&mut town, &crowd, 10) >= 39);
    assert!(crowd.iter().all(|id| town.place_of(*id).1 == Part::Outside));
    assert!(reception(&town, town.source()).granted_shards <= 4 * 16);
}

#[test]
fn the_last_viewers_play_on_when_all_others_vanish() {
    for seed in 0..4 {
        let mut town = live(6, 4, Admission::Open);
        let mut viewers = town.founders();
        viewers.retain(|id| *id != town.source());
        viewers.rotate_left(seed * 5);
        for id in viewers.split_off(2) {
            town.kill(id);
        }
        town.run_for(seconds(5));
        assert!(fewest_played(&mut town, &viewers, 5) >= 19, "seed {seed}");
    }
}

#[test]
fn whatever_peers_came_to_think_of_each_other_delivery_returns_with_good_links() {
    for seed in 0..8 {
        let mut dice = Dice::new(seed, 0);
        let mut town = live(1 + seed as u8 % 2, 7, Admission::Open);
        let (all, source) = (town.founders(), town.source());
        for _ in 0..4 {
            // Of the source's links, and of the others, any share carries no shards.
            let shares = [dice.below(101), dice.below(101)];
            let pairs = all
                .iter()
                .flat_map(|from| all.iter().map(|to| (*from, *to)));
            let is_bad = |(from, _): &_| dice.below(100) < shares[usize::from(*from == source)];
            town.course.withheld = pairs.filter(is_bad).collect();
            town.run_for(seconds(1 + dice.below(8)));
        }
        town.course.withheld.clear();
        // Members that refuse each other, or were evicted meanwhile, need the longest.
        town.run_for(seconds(12));
        assert!(fewest_played(&mut town, &all, 10) >= 39, "seed {seed}");
        town.run_for(seconds(30));
        for id in all {
            let silent = &town.peers[&id].report().streams[&0].silent_slots;
            assert!(silent.is_empty(), "seed {seed}: {silent:?} stay silent");
        }
    }
}

#[test]
fn no_member_is_refused_for_shards_that_a_congested_source_did_not_send() {
    for seed in 0..20 {
        let mut dice = Dice::new(seed, 0);
        let mut town = live(1, 7, Admission::Open);
        let (all, source) = (town.founders(), town.source());
        // Some connections suffer much more than others.
        let losses: Vec<_> = all.iter().map(|to| (*to, 30 + dice.below(90))).collect();
        for _ in 0..48 {
            let stalled = losses.iter().filter(|(_, loss)| dice.below(100) < *loss);
            town.course.withheld = stalled.map(|(to, _)| (source, *to)).collect();
            town.run_for(Duration::from_millis(250));
        }
        town.course.withheld.clear();
        town.run_for(seconds(3));
        let missed = |town: &Town| all.iter().map(|id| town.missed(*id)).sum::<u64>();
        let before = missed(&town);
        assert!(fewest_played(&mut town, &all, 10) >= 39, "seed {seed}");
        assert_eq!(missed(&town), before, "seed {seed}");
    }
}

#[test]
fn keys_that_give_nothing_take_the_stream_from_nobody_who_gives() {
    let mut town = stalled();
    let mut givers: Vec<PeerId> = (1..4).map(|number| viewer(&mut town, number)).collect();
    givers.push(town.source());
    town.run_for(seconds(3));
    let mut flood = Vec::new();
    for wave in 1..5 {
        flood.drain(..).for_each(|id| town.kill(id));
        let numbers = wave * 100..wave * 100 + 20;
        flood.extend(numbers.map(|number| free_rider(&mut town, number, &givers)));
        assert!(fewest_played(&mut town, &givers, 3) >= 11, "wave {wave}");
    }
    // Nor from one who comes when they hold all that is left.
    let late = viewer(&mut town, 9);
    town.run_for(seconds(5));
    assert!(fewest_played(&mut town, &[late], 5) >= 19);
}

#[test]
fn a_peer_that_offers_everything_and_grants_nothing_keeps_nobody_waiting() {
    let mut town = stalled();
    let byzantine = town.stranger(1);
    let source = town.source();
    town.input(byzantine, Input::Contact(source));
    town.run_for(seconds(1));
    let victim = viewer(&mut town, 2);
    town.run_for(Duration::from_millis(200));
    town.course.withheld.insert((source, victim));
    town.run_for(seconds(3));
    assert!(town.is_wanted(victim, byzantine));
    // From now on only the offers below come from there.
    town.course.cut.insert((byzantine, victim));
    town.course.withheld.clear();
    for _ in 0..400 {
        for serial in 0..=u8::MAX {
            let offer = ShardOffer {
                serial,
                spare: u8::MAX,
                segment: town.newest(),
                decoded_ms: Some(5_000),
                ..ShardOffer::default()
            };
            let (from, frame) = (byzantine, Message::ShardOffer(offer).frame());
            town.input(victim, Input::Frame { from, frame });
        }
        town.run_for(Duration::from_millis(20));
    }
    assert!(supply(&town, victim) >= 16);
    assert!(town.course.played[&victim].len() >= 12);
}

#[test]
fn the_source_grants_within_its_upload_limit() {
    // The stream has 640 kbit/s, its proofs take a quarter as much, and a fifth of the limit stays free.
    for (limit, streams) in [(Some(2_400_000), 2), (None, 8), (Some(6_000_000), 5)] {
        let mut town = stalled();
        let source = town.source();
        town.peers.get_mut(&source).unwrap().limit_upload(limit);
        let watchers: Vec<PeerId> = (100..108).map(|number| town.watcher(number, 0)).collect();
        for &id in &watchers {
            town.input(id, Input::Subscribe(0));
            town.run_for(seconds(1));
        }
        let served = |id: &&PeerId| reception(&town, **id).subscribed_shards >= 16;
        assert_eq!(watchers.iter().filter(served).count(), streams, "{limit:?}");
    }
}

#[test]
fn a_source_that_carries_one_of_three_viewers_who_reach_nobody_else_serves_one_whole() {
    for apart in [0, 3] {
        let mut town = live(1, 1, Admission::Open);
        let source = town.source();
        (town.peers.get_mut(&source).unwrap()).limit_upload(Some(1_200_000));
        let viewers = [0, 1, 2].map(|number| {
            let id = viewer(&mut town, number);
            town.course.symmetric.insert(id);
            town.run_for(seconds(apart));
            id
        });
        town.run_for(seconds(20));
        let mut played = viewers.iter().map(|id| fewest_played(&mut town, &[*id], 5));
        assert!(played.any(|count| count >= 19), "{apart} s apart");
        assert!(apart == 0 || town.missed(viewers[0]) == 0);
        let denied = reception(&town, source).last_denied;
        assert!(denied.is_some_and(|ago| ago <= seconds(3)), "{denied:?}");
    }
}

#[test]
fn nobody_subscribes_whom_the_network_does_not_admit() {
    let by = vec![PeerId([7; 32])];
    let mut town = live(1, 1, Admission::Invitation { by });
    let uninvited = viewer(&mut town, 1);
    town.run_for(seconds(5));
    assert!(reception(&town, uninvited).source_connected);
    assert!(!town.course.played.contains_key(&uninvited));
    // So it learns no addresses either, also in this network without an owner.
    assert_eq!(town.network.owner(), None);
    assert_eq!(town.peers[&town.source()].connected_peers(), []);
}

#[test]
fn viewers_that_reach_only_the_source_miss_nothing_after_their_first_segment() {
    for crowd in [5, 8, 12] {
        for apart_ms in [0, 20, 40, 70, 130, 190, 310, 450] {
            let mut town = live(1, 1, Admission::Open);
            for number in 0..crowd {
                let id = viewer(&mut town, number);
                town.course.symmetric.insert(id);
                town.run_for(Duration::from_millis(apart_ms));
            }
            town.run_for(seconds(4));
            let viewers: Vec<PeerId> = town.course.symmetric.iter().copied().collect();
            let case = format!("{crowd} viewers, {apart_ms} ms apart");
            let missed = |town: &Town| viewers.iter().map(|id| town.missed(*id)).sum::<u64>();
            // Twelve need more than a source gives before it knows that they are cut off.
            assert!(fewest_played(&mut town, &viewers, 10) >= 39, "{case}");
            let excused = if crowd > 8 { missed(&town) } else { 0 };
            town.run_for(seconds(3));
            assert_eq!(missed(&town), excused, "{case}");
        }
    }
}
