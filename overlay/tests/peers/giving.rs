//! Members that take shards and give none lose their places; who gives to most keeps it, whatever others say.

use crate::{
    subscriptions::live,
    town::{Town, seconds},
};
use hamlet_overlay::{
    base::identity::PeerId,
    cluster::{Part, command::LogEntry, entry::Reason},
    io::Input,
    network::admission::Admission,
};

/// Two clusters of seven that watch the first founder's stream.
fn town() -> Town {
    town_of(2, 16)
}

/// The same with other numbers of clusters and slots.
fn town_of(clusters: u8, n: u8) -> Town {
    let mut town = Town::open(clusters, 7, |parameters| {
        parameters.silence_ms = Some(20_000);
        (parameters.n, parameters.k) = (n, 4);
    });
    town.stream();
    town
}

/// The members removed for giving too little, according to a member's log.
fn put_out(town: &Town, asked: PeerId) -> Vec<PeerId> {
    let all = town.put_out(asked).into_iter();
    let withheld = all.filter(|(_, why)| *why == Reason::Withheld);
    withheld.map(|(peer, _)| peer).collect()
}

/// The members of the cluster without the source, or with it.
fn members(town: &Town, with_source: bool) -> Vec<PeerId> {
    let source = town.source();
    let mut clusters = (0..2).map(|number| town.cluster(number));
    let wanted = clusters.find(|cluster| cluster.contains(&source) == with_source);
    wanted.unwrap()
}

/// Two founders that publish nothing.
fn two(town: &Town) -> (PeerId, PeerId) {
    let founders = town.founders().into_iter();
    let mut others = founders.filter(|peer| *peer != town.source());
    (others.next().unwrap(), others.next().unwrap())
}

fn withhold(town: &mut Town, from: PeerId, to: &[PeerId]) {
    town.course.withheld.extend(to.iter().map(|to| (from, *to)));
}

#[test]
fn who_gives_nothing_loses_its_place_and_nobody_else_does() {
    let mut town = town();
    let everybody = town.founders();
    let members = members(&town, false);
    let (adversary, witness) = (members[2], members[3]);
    withhold(&mut town, adversary, &everybody);
    town.run_for(seconds(35));
    // It walks, and comes to a cluster again; perhaps to this one, which puts it out again.
    assert!(put_out(&town, witness).contains(&adversary));
    town.run_for(seconds(20));
    for peer in everybody {
        assert!(put_out(&town, peer).iter().all(|out| *out == adversary));
        if peer != adversary {
            assert_eq!(town.peers[&peer].standing().unwrap().part, Part::Member);
            let played = &town.course.played[&peer];
            assert!(played.len() > 160, "{peer:?} played {}", played.len());
        }
    }
}

#[test]
fn who_was_put_out_for_that_is_no_guest_of_its_old_cluster_members() {
    let mut town = town_of(1, 8);
    let everybody = town.founders();
    let (adversary, witness) = two(&town);
    withhold(&mut town, adversary, &everybody);
    town.run_for(seconds(35));
    assert!(put_out(&town, witness).contains(&adversary));
    let played = |town: &Town| town.course.played[&adversary].len();
    let before = played(&town);
    // It has a place again, and loses it again.
    town.run_for(seconds(60));
    let free = played(&town) - before;
    assert!(free < 80, "{free} of 240 segments for nothing");
    town.course.withheld.clear();
    town.run_for(seconds(40));
    let before = played(&town);
    town.run_for(seconds(20));
    let forgiven = played(&town) - before;
    assert!(forgiven >= 78, "{forgiven} of 80 segments");
}

#[test]
fn who_was_cut_off_for_a_while_keeps_its_place() {
    let mut town = town_of(1, 8);
    let everybody = town.founders();
    let (lost, witness) = two(&town);
    let all = everybody.iter();
    town.course.cut = all
        .flat_map(|peer| [(lost, *peer), (*peer, lost)])
        .collect();
    town.run_for(seconds(15));
    town.course.cut.clear();
    town.run_for(seconds(30));
    assert_eq!(town.put_out(witness), []);
    assert_eq!(town.peers[&lost].standing().unwrap().part, Part::Member);
    let before = town.course.played[&lost].len();
    town.run_for(seconds(20));
    assert!(town.course.played[&lost].len() - before >= 78);
}

#[test]
fn an_outage_of_an_uplink_evicts_nobody_however_few_parents_it_has_afterwards() {
    for size in [7, 20] {
        let mut town = live(1, size, Admission::Open);
        let (everybody, (weak, witness)) = (town.founders(), two(&town));
        withhold(&mut town, weak, &everybody);
        town.run_for(seconds(15));
        town.course.withheld.clear();
        town.run_for(seconds(45));
        assert_eq!(town.put_out(witness), [], "among {size}");
    }
}

#[test]
fn who_has_just_come_has_some_time_to_begin() {
    let mut town = town_of(1, 16);
    let everybody = town.founders();
    let newcomer = town.newcomer(77, 0);
    withhold(&mut town, newcomer, &everybody);
    town.start(newcomer);
    town.input(newcomer, Input::Subscribe(0));
    let part = |town: &Town| town.peers[&newcomer].standing().map(|place| place.part);
    let waited = (0..30).find(|_| {
        town.run_for(seconds(1));
        part(&town) == Some(Part::Member)
    });
    assert!(waited.is_some());
    town.run_for(seconds(12));
    town.course.withheld.clear();
    town.run_for(seconds(20));
    assert_eq!(part(&town), Some(Part::Member));
    assert!(put_out(&town, everybody[0]).is_empty());
}

#[test]
fn the_source_is_no_relay_and_who_gives_most_cluster_members_enough_stays() {
    let mut town = town();
    let members = members(&town, true);
    let source = town.source();
    let mut others = members.iter().filter(|peer| **peer != source);
    let starver = *others.next().unwrap();
    let starved: Vec<PeerId> = others.take(3).copied().collect();
    withhold(&mut town, starver, &starved);
    town.run_for(seconds(40));
    for &peer in &members {
        assert_eq!(put_out(&town, peer), []);
        let median = town.peers[&peer].state().unwrap().median_given_by(starver);
        assert!(median > 14, "{median}");
    }
}

#[test]
fn a_cluster_in_which_all_give_says_nothing() {
    let mut town = town();
    town.run_for(seconds(10));
    let witness = members(&town, false)[0];
    let height = |town: &Town| town.peers[&witness].standing().unwrap().height;
    let before = height(&town);
    town.run_for(seconds(30));
    assert_eq!(height(&town), before);
}

#[test]
fn fewer_than_half_of_the_members_slander_in_vain() {
    let mut town = town();
    let members = members(&town, false);
    let (slanderers, victims) = members.split_at(3);
    for &adversary in slanderers {
        let given = members.iter().map(|peer| match victims.contains(peer) {
            true => 0,
            false => 16,
        });
        let given: Vec<u8> = given.collect();
        town.say(adversary, LogEntry::Given(given));
    }
    town.run_for(seconds(20));
    for &peer in &members {
        assert_eq!(put_out(&town, peer), []);
    }
}

#[test]
fn a_member_to_whom_hardly_anybody_gives_evicts_nobody() {
    let mut town = town();
    let members = members(&town, false);
    let (victim, cluster_members) = members.split_first().unwrap();
    for &cluster_member in cluster_members {
        withhold(&mut town, cluster_member, &[*victim]);
    }
    town.run_for(seconds(40));
    for &cluster_member in cluster_members {
        assert_eq!(put_out(&town, cluster_member), []);
    }
}
