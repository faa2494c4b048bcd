//! Members that crash are evicted by the others, and come back. Slow members stay, and those that want to leave may.

use crate::town::{Town, seconds};
use hamlet_overlay::{
    base::identity::PeerId,
    cluster::{Agreed, Part, entry::Reason},
    io::Input,
};

fn town() -> Town {
    let mut town = Town::open(2, 5, |parameters| {
        parameters.silence_ms = Some(6_000);
        (parameters.n, parameters.k) = (12, 4);
    });
    town.watch();
    town.run_for(seconds(2));
    town
}

/// The second cluster's members: the source is in the first.
fn quiet_cluster(town: &Town) -> Vec<PeerId> {
    let source = town.source();
    let clusters = (0..2).map(|number| town.cluster(number));
    let mut away = clusters.filter(|cluster| !cluster.contains(&source));
    away.next().unwrap()
}

#[test]
fn one_that_crashes_is_put_out_and_gets_a_place_when_it_is_back() {
    let mut town = town();
    town.publish();
    let members = quiet_cluster(&town);
    let (dead, witness) = (members[1], members[2]);
    town.kill(dead);
    town.run_for(seconds(5));
    assert_eq!(town.put_out(witness), []);
    town.run_for(seconds(10));
    assert_eq!(town.put_out(witness), [(dead, Reason::Silent)]);
    let left = town.peers[&witness].standing().unwrap().members;
    assert!(left.iter().all(|(peer, _)| *peer != dead) && left.len() == 4);
    town.start(dead);
    town.run_for(seconds(40));
    assert_eq!(town.place_of(dead).1, Part::Member);
    for peer in town.founders() {
        assert!(town.put_out(peer).len() <= 1, "{peer:?} was in a hurry");
    }
}

#[test]
fn who_is_heard_by_some_stays_and_so_does_everybody_after_a_pause() {
    let mut town = town();
    let members = quiet_cluster(&town);
    // Two of four other members do not hear the first: that is no quorum.
    for &deaf in &members[1..3] {
        town.course.cut.insert((members[0], deaf));
    }
    town.run_for(seconds(30));
    for &peer in &members {
        assert_eq!(town.put_out(peer), []);
    }
    town.pause(seconds(60));
    town.run_for(seconds(20));
    for &peer in &members {
        assert_eq!(
            (town.put_out(peer), town.place_of(peer).1),
            (vec![], Part::Member)
        );
    }
}

#[test]
fn who_leaves_is_let_go_and_does_not_come_back() {
    let mut town = town();
    let members = quiet_cluster(&town);
    let (leaver, witness) = (members[3], members[0]);
    town.input(leaver, Input::Leave);
    town.run_for(seconds(10));
    assert_eq!(town.put_out(witness), [(leaver, Reason::Said)]);
    let told = |agreed: &Agreed| matches!(agreed, Agreed::PutOut(_));
    assert!(town.course.agreed[&leaver].iter().any(told));
    town.run_for(seconds(30));
    assert_eq!(town.place_of(leaver).1, Part::Outside);
}

#[test]
fn what_is_left_of_a_cluster_that_can_decide_nothing_joins_others() {
    let mut town = town();
    town.publish();
    let members = quiet_cluster(&town);
    for &dead in &members[2..] {
        town.kill(dead);
    }
    town.run_for(seconds(60));
    let newest = town.newest();
    for peer in &members[..2] {
        let standing = town.peers[peer].standing().unwrap();
        assert_eq!(standing.part, Part::Member);
        // Together they may be too many for one cluster, and have split.
        let mut all = standing.members.iter();
        let others = all.any(|(peer, _)| !members.contains(peer));
        assert!(others, "{:?}", standing.members);
        let played = town.course.played[peer].iter().rev().take(20);
        let played: Vec<u64> = played.copied().collect();
        let last = played[0];
        assert!(
            newest <= last + 4,
            "{peer:?} has stopped at {last} of {newest}"
        );
        assert_eq!(played[19] + 19, last, "{peer:?} has gaps: {played:?}");
    }
}

#[test]
fn who_knows_many_that_are_gone_turns_to_others_until_one_shows_the_way() {
    let mut town = town();
    let gone = quiet_cluster(&town);
    for id in &gone {
        town.kill(*id);
    }
    let mut founders = town.founders().into_iter();
    let living = founders.find(|id| !gone.contains(id)).unwrap();
    let home = (0..2).find(|number| town.cluster(*number) == gone);
    let newcomer = town.newcomer(100, home.unwrap() as u64);
    let strangers = (0..8).map(|number| PeerId([number; 32]));
    for contact in strangers.chain([living]) {
        town.input(newcomer, Input::Contact(contact));
    }
    town.run_for(seconds(60));
    assert_eq!(town.place_of(newcomer).1, Part::Member);
}
