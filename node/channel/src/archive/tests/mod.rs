mod offering;
mod outline;
mod rig;
pub(crate) mod seeded;

use super::{report::Report, writer::RESERVE, *};
use hamlet_peer::config::keep::Keep;
use hamlet_video::show::Source;
use rig::{Rig, numbers};
use std::{fs, time::Duration};

const DAY: u64 = 86_400;

fn shows(count: u16) -> Retention {
    Retention {
        limits: vec![],
        shows: Some(count),
    }
}

fn within(limit: Keep) -> Retention {
    Retention {
        limits: vec![limit],
        shows: None,
    }
}

/// Stores a show of so many seconds on the next day.
fn perform(rig: &mut Rig, seconds: u64) {
    rig.wait(DAY);
    rig.go_on_air(Source::Encoder);
    assert_eq!(rig.send(4 * seconds), 0);
}

/// The numbers of the shows, and whether each is public.
fn listed(rig: &Rig) -> Vec<(u64, bool)> {
    rig.archive
        .shows()
        .iter()
        .rev()
        .map(|it| (it.number, it.public))
        .collect()
}

fn everything(archive: &Archive) -> Vec<u64> {
    let first = numbers(archive, Position::At { unix_ms: 0 });
    let next = |read: &Vec<u64>| Some(numbers(archive, Position::After(*read.last()?)));
    std::iter::successors(Some(first), next).flatten().collect()
}

fn holes(rig: &Rig, show: u64) -> Vec<Hole> {
    rig.archive.read_show(show, |_, _| Ok(())).unwrap()
}

#[test]
fn a_time_leads_to_the_keyframe_before_it_and_the_last_show_is_named() {
    let mut rig = Rig::new(shows(9));
    let begun = rig.unix_ms();
    rig.send(100);
    rig.restart();
    rig.next -= 2;
    rig.send(2);
    perform(&mut rig, 10);
    for number in [1, 2] {
        rig.archive.change(number, Action::Offer).unwrap();
    }
    assert_eq!(
        numbers(
            &rig.archive,
            Position::At {
                unix_ms: begun + 9_950
            }
        ),
        [36, 37, 38, 39]
    );
    assert!(everything(&rig.archive).into_iter().eq(0..100));
    let kept = rig.archive.kept().unwrap();
    assert_eq!(
        (kept.from_unix_ms + 9_750, kept.to_unix_ms),
        (rig.unix_ms(), rig.unix_ms())
    );
}

#[test]
fn the_oldest_go_when_time_size_or_the_disk_run_out() {
    let hours = Keep::Time(Duration::from_secs(7200));
    for (limit, disk, rule) in [
        (Keep::Time(Duration::from_secs(10)), u64::MAX, Rule::Age),
        (Keep::Bytes(50_000), u64::MAX, Rule::Size),
        (hours, RESERVE + 50_000, Rule::Disk),
    ] {
        let mut rig = Rig::new(within(limit));
        rig.leave_free(disk);
        assert_eq!(rig.send(202), 0);
        assert!(
            everything(&rig.archive).into_iter().eq(160..202),
            "{limit:?}"
        );
        assert!(rig.used() <= 50_000);
        assert_eq!(rig.reports()[1..], [Report::Deleting { show: 1, rule }]);
        assert_eq!(holes(&rig, 1), [Hole::Beginning]);
    }
}

#[test]
fn a_disk_that_others_fill_deletes_nothing_and_leaves_a_hole_that_is_told() {
    for (retention, free) in [
        (shows(5), RESERVE - 1),
        (within(Keep::Bytes(1 << 30)), RESERVE / 2),
    ] {
        let mut rig = Rig::new(retention);
        rig.send(40);
        rig.archive.change(1, Action::Offer).unwrap();
        for _ in 0..2 {
            rig.leave_free(free);
            assert_eq!(rig.send(8), 8);
            rig.leave_free(u64::MAX);
            rig.send(4 * u64::from(rig.next == 48));
        }
        rig.archive.flush().unwrap();
        rig.restart();
        assert!(
            everything(&rig.archive)
                .into_iter()
                .eq((0..40).chain(48..52))
        );
        assert_eq!(rig.reports()[1..], [Report::Hole { show: 1, ms: 2000 }; 2]);
        assert_eq!(
            holes(&rig, 1),
            [
                Hole::Within {
                    at_ms: 9_750,
                    ms: 2_250
                },
                Hole::End
            ]
        );
        assert_eq!(rig.archive.shows()[0].missing_ms, 4000);
        rig.leave_free(0);
        rig.archive.change(1, Action::Remove).unwrap();
        assert_eq!(rig.used(), 0);
    }
}

#[test]
fn damaged_segments_are_left_out() {
    let mut rig = Rig::new(shows(9));
    let path = rig
        .archive
        .folder
        .join(format!("0-{}.segments", rig.unix_ms() + 250));
    rig.send(20);
    let mut bytes = fs::read(&path).unwrap();
    bytes[500] ^= 1;
    bytes.pop();
    fs::write(path, bytes).unwrap();
    rig.restart();
    rig.archive.change(1, Action::Offer).unwrap();
    assert!(
        everything(&rig.archive)
            .into_iter()
            .eq((1..15).chain(16..20))
    );
    assert_eq!(
        holes(&rig, 1),
        [
            Hole::Beginning,
            Hole::Within {
                at_ms: 3_500,
                ms: 500
            }
        ]
    );
}

#[test]
fn a_sound_check_displaces_no_show_and_a_show_none_that_is_pinned() {
    for retention in [shows(1), within(Keep::Time(Duration::from_secs(7200)))] {
        let mut rig = Rig::new(retention);
        perform(&mut rig, 61);
        rig.archive.change(1, Action::Pin).unwrap();
        for seconds in [61, 3, 59] {
            perform(&mut rig, seconds);
        }
        rig.wait(120);
        assert_eq!(
            listed(&rig),
            [(1, true), (2, true), (4, false)],
            "{:?}",
            rig.retention
        );
        assert_eq!(rig.archive.kept().unwrap().number, 2);
        perform(&mut rig, 61);
        assert_eq!(listed(&rig), [(1, true), (5, true)], "{:?}", rig.retention);
        let before = rig.archive.shows();
        rig.restart();
        assert_eq!(rig.archive.shows(), before);
    }
}

#[test]
fn the_parts_of_a_show_count_once_and_a_looped_file_between_them_displaces_none() {
    let mut rig = Rig::new(shows(2));
    perform(&mut rig, 61);
    perform(&mut rig, 61);
    for action in [Action::Hide, Action::Pin, Action::Unpin] {
        rig.archive.change(2, action).unwrap();
    }
    for source in [Source::Loop, Source::Encoder, Source::Browser] {
        rig.go_on_air(source);
        rig.send(4 * 61);
    }
    assert_eq!(
        listed(&rig),
        [(1, true), (2, false), (3, false), (4, false), (5, false)]
    );
    rig.archive.change(5, Action::Pin).unwrap();
    for source in [Source::Loop, Source::Encoder] {
        rig.go_on_air(source);
        rig.send(4);
    }
    let pinned = rig.archive.shows().into_iter().filter(|it| it.pinned);
    assert!(pinned.map(|it| it.number).eq([7, 5]));
}

#[test]
fn a_removed_show_leaves_its_number_unused() {
    let mut rig = Rig::new(shows(9));
    (0..3).for_each(|_| perform(&mut rig, 61));
    assert!(rig.archive.change(3, Action::Remove).is_err());
    rig.wait(3);
    rig.archive.change(3, Action::Remove).unwrap();
    rig.restart();
    perform(&mut rig, 61);
    assert_eq!(listed(&rig), [(1, true), (2, true), (4, true)]);
}

#[test]
fn of_a_release_that_wrote_no_list_only_the_last_show_is_public() {
    let mut rig = Rig::new(shows(9));
    rig.has_origin = false;
    (0..3).for_each(|_| perform(&mut rig, 61));
    fs::remove_file(rig.archive.folder.join(index::FILE)).unwrap();
    rig.restart();
    assert_eq!(listed(&rig), [(1, false), (2, false), (3, true)]);
}

#[test]
fn without_a_list_all_shows_are_found_and_hidden() {
    let mut rig = Rig::new(shows(9));
    (0..3).for_each(|_| perform(&mut rig, 61));
    fs::remove_file(rig.archive.folder.join(index::FILE)).unwrap();
    rig.restart();
    perform(&mut rig, 61);
    rig.restart();
    assert_eq!(
        listed(&rig),
        [(1, false), (2, false), (3, false), (4, true)]
    );
    assert!(
        rig.archive
            .shows()
            .iter()
            .all(|it| it.to_unix_ms - it.from_unix_ms == 60_750)
    );
}

#[test]
fn pauses_make_no_show_of_a_sound_check_and_hiding_a_show_publishes_none() {
    let mut rig = Rig::new(shows(1));
    perform(&mut rig, 61);
    perform(&mut rig, 10);
    for _ in 0..3 {
        rig.wait(25);
        rig.restart();
        rig.send(40);
    }
    rig.wait(120);
    assert_eq!(listed(&rig), [(1, true), (2, false)]);
    rig.archive.change(1, Action::Hide).unwrap();
    rig.restart();
    assert_eq!(listed(&rig), [(1, false), (2, false)]);
}

#[test]
fn a_show_is_one_show_while_it_is_not_stored() {
    for restarts in [false, true] {
        let mut rig = Rig::new(shows(9));
        perform(&mut rig, 70);
        rig.archive.change(1, Action::Hide).unwrap();
        rig.archive.set_recording(false);
        rig.send(4 * 300);
        assert_eq!(rig.archive.shows()[0].missing_ms, 0);
        if restarts {
            rig.restart();
        }
        rig.archive.set_recording(true);
        rig.send(4 * 70);
        assert_eq!(rig.archive.offered(), []);
        let (shows, missing_ms) = (listed(&rig), rig.archive.shows()[0].missing_ms);
        match restarts {
            false => assert_eq!((shows, missing_ms), (vec![(1, false)], 300_000)),
            true => assert_eq!(shows, [(1, false), (2, false)]),
        }
    }
}
