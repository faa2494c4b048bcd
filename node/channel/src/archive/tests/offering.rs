//! Which shows viewers get.

use super::*;
use serde_json::{Value, json};

/// A rig whose shows are recorded, and not offered.
fn recording() -> Rig {
    let mut rig = Rig::new(shows(9));
    rig.set_offering(false);
    rig
}

/// The numbers of the shows that viewers get, the oldest first.
fn offered(rig: &Rig) -> Vec<u64> {
    let shows = rig.archive.offered();
    shows.iter().rev().map(|it| it.number).collect()
}

#[test]
fn a_show_can_be_rewound_until_it_is_over_and_is_hidden_then() {
    for seconds in [8, 61] {
        let mut rig = recording();
        perform(&mut rig, seconds);
        rig.wait(29);
        let kept = rig.archive.kept().unwrap();
        assert!(kept.until_over && !kept.public);
        assert!(everything(&rig.archive).into_iter().eq(0..4 * seconds));
        rig.wait(1);
        assert_eq!((offered(&rig), rig.archive.kept()), (vec![], None));
        assert_eq!(everything(&rig.archive), [0; 0]);
        assert_eq!(rig.archive.parts(1), None);
    }
}

#[test]
fn a_show_is_finished_by_the_next_one_and_by_a_restart_and_stays_so() {
    let mut rig = recording();
    perform(&mut rig, 61);
    rig.go_on_air(Source::Browser);
    rig.send(4);
    assert_eq!(offered(&rig), [2]);
    assert_eq!(numbers(&rig.archive, Position::After(0)), [0; 0]);
    rig.wait(3);
    rig.archive.change(2, Action::Remove).unwrap();
    assert_eq!(offered(&rig), [0; 0]);
    perform(&mut rig, 61);
    rig.restart();
    assert_eq!(offered(&rig), [0; 0]);
    rig.send(4);
    assert_eq!(offered(&rig), [3]);
}

#[test]
fn pinning_and_recording_change_nothing_of_what_is_offered() {
    let mut rig = recording();
    for seconds in [61, 61, 8, 8] {
        perform(&mut rig, seconds);
    }
    rig.wait(30);
    for (number, action) in [
        (1, Action::Pin),
        (2, Action::Offer),
        (3, Action::Offer),
        (4, Action::Pin),
    ] {
        rig.archive.change(number, action).unwrap();
    }
    for retention in [Retention::default(), shows(9)] {
        rig.retention = retention;
        rig.restart();
        assert_eq!(offered(&rig), [2, 3]);
        assert_eq!(listed(&rig), [(1, false), (2, true), (3, true), (4, false)]);
        rig.wait(DAY);
    }
}

#[test]
fn the_switch_offers_only_shows_that_end_while_it_is_on_and_no_sound_check() {
    let mut rig = recording();
    perform(&mut rig, 61);
    rig.set_offering(true);
    for seconds in [61, 8, 61] {
        perform(&mut rig, seconds);
    }
    rig.set_offering(false);
    rig.restart();
    assert_eq!(
        listed(&rig),
        [(1, false), (2, true), (3, false), (4, false)]
    );
}

#[test]
fn the_switch_offers_no_brief_test_that_follows_a_show_closely() {
    let mut rig = recording();
    rig.set_offering(true);
    for seconds in [61, 8, 62] {
        rig.send(4 * seconds);
        rig.wait(35);
    }
    assert_eq!(listed(&rig), [(1, true), (2, false), (3, true)]);
}

/// Stores shows of these lengths, and lists them as releases did that offered whatever nobody had hidden.
fn of_an_earlier_release(shows: &[(u64, bool, Option<bool>)]) -> Rig {
    let mut rig = recording();
    shows.iter().for_each(|it| perform(&mut rig, it.0));
    rig.archive.flush().unwrap();
    rig.wait(DAY);
    let path = rig.archive.folder.join(index::FILE);
    let list: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let entries = list["shows"].as_array().unwrap().iter().zip(shows);
    let entries = Vec::from_iter(entries.map(|(it, (_, pinned, public))| {
        json!({ "number": it["number"], "first": it["first"], "lasted_ms": it["lasted_ms"], "pinned": pinned, "public": public })
    }));
    let list = json!({ "count": shows.len(), "shows": entries });
    fs::write(path, list.to_string()).unwrap();
    rig
}

#[test]
fn viewers_keep_what_an_earlier_release_offered_and_get_no_more() {
    for (retention, wanted) in [
        (shows(9), &[1, 2, 3, 6][..]),
        (Retention::default(), &[2, 3]),
    ] {
        let mut rig = of_an_earlier_release(&[
            (61, false, None),
            (61, true, None),
            (8, false, Some(true)),
            (61, true, Some(false)),
            (8, true, None),
            (61, false, None),
        ]);
        // A command changes the list before a node has read it.
        let archive = Archive::open(rig.archive.folder.clone(), Retention::default()).unwrap();
        archive.change(6, Action::Pin).unwrap();
        archive.change(2, Action::Unpin).unwrap();
        // Only the first start counts.
        for retention in [retention, shows(9), Retention::default()] {
            rig.retention = retention;
            rig.restart();
            assert_eq!(offered(&rig), wanted);
        }
    }
}

#[test]
fn a_sound_check_that_was_all_that_an_earlier_release_had_is_offered_until_the_next_show() {
    let mut rig = of_an_earlier_release(&[(8, false, None), (8, false, None)]);
    rig.restart();
    assert_eq!(offered(&rig), [2]);
    perform(&mut rig, 8);
    rig.wait(30);
    assert_eq!(offered(&rig), [0; 0]);
}
