//! Some peers only watch and want no place: they play, and never get one.

use crate::town::{Town, seconds};
use hamlet_overlay::{base::identity::PeerId, cluster::Part, io::Input};

const SECONDS: u64 = 60;

#[test]
fn those_who_only_watch_play_and_are_never_taken_in() {
    let mut town = Town::open(1, 8, |parameters| {
        (parameters.g_min, parameters.g_max) = (4, 16);
    });
    town.stream();
    let watchers: Vec<PeerId> = (0..2)
        .map(|number| {
            let id = town.watcher(100 + number, 0);
            town.input(id, Input::Subscribe(0));
            town.run_for(seconds(1));
            id
        })
        .collect();
    // A member that only watches from now on gives up its place.
    let founder = town.founders()[4];
    town.kill(founder);
    town.watchers.insert(founder);
    town.start(founder);
    town.run_for(seconds(SECONDS));
    for id in watchers.iter().chain([&founder]) {
        let standing = town.peers[id].standing().unwrap();
        assert_eq!(standing.part, Part::Outside, "{id:?}");
    }
    let played = |id| town.course.played.get(id).map_or(0, Vec::len) as u64;
    let (first, second) = (played(&watchers[0]), played(&watchers[1]));
    assert!(first > SECONDS * 4 - 16, "the first has {first} segments");
    assert!(
        second > SECONDS * 4 - 16,
        "the second has {second} segments"
    );
}
