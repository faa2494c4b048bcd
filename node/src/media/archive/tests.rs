use super::{recorder::RESERVE, *};
use crate::config::keep::Keep;
use hamlet_overlay::base::{
    digest::{Digest, leaf},
    hash::{Domain, Hash},
    identity::Ed25519Signer,
};
use std::{ops::Range, time::Duration};

const PLENTY: u64 = 1 << 40;
/// In segments.
const DAY: u64 = 4 * 86_400;

/// Stores segments of 1,000 bytes and 250 ms, with a keyframe every second.
fn store_within(
    retention: &Retention,
    archive: &Archive,
    numbers: Range<u64>,
    free: impl Fn(u64) -> u64,
) -> io::Result<()> {
    for segment in numbers {
        let payload = segment.to_le_bytes().repeat(125);
        let header = Header {
            stream: 0,
            segment,
            length: 1000,
            parity: 0,
            random_access: segment % 4 == 0,
            cut_unix_ms: segment * 250,
            payload: Domain::Payload.hash_one(&payload),
            previous: None,
        };
        let (leaves, signer) = ([leaf(&payload)], Ed25519Signer::from_secret(&[1; 32]));
        let claim =
            Digest::sign(header, leaves.into_iter().collect(), Hash([1; 32]), &signer).claim();
        archive.append(
            retention,
            claim,
            &payload,
            free(used(&archive.folder)),
            header.cut_unix_ms,
        )?;
    }
    Ok(())
}

fn store(archive: &Archive, numbers: Range<u64>, free: impl Fn(u64) -> u64) -> io::Result<()> {
    store_within(&Retention::default(), archive, numbers, free)
}

/// Stores a show of so many seconds on this day.
fn perform(retention: &Retention, archive: &Archive, day: u64, seconds: u64) {
    store_within(
        retention,
        archive,
        day * DAY..day * DAY + 4 * seconds,
        |_| PLENTY,
    )
    .unwrap();
}

/// The numbers of the shows, and whether each is public.
fn listed(archive: &Archive) -> Vec<(u64, bool)> {
    archive
        .shows()
        .iter()
        .rev()
        .map(|it| (it.number, it.public))
        .collect()
}

fn used(folder: &Path) -> u64 {
    let files = fs::read_dir(folder).unwrap();
    files
        .filter_map(|file| Some(Chunk::of(&file.unwrap())?.bytes))
        .sum()
}

fn numbers(archive: &Archive, position: Position) -> Vec<u64> {
    let read = archive.read(position);
    read.iter()
        .map(|(claim, _)| claim.signed.header.segment)
        .collect()
}

fn everything(archive: &Archive) -> Vec<u64> {
    let first = numbers(archive, Position::At { unix_ms: 0 });
    let next = |read: &Vec<u64>| Some(numbers(archive, Position::After(*read.last()?)));
    std::iter::successors(Some(first), next).flatten().collect()
}

fn open(folder: &tempfile::TempDir) -> Archive {
    Archive::open(folder.path().to_owned()).unwrap()
}

#[test]
fn a_time_leads_to_the_keyframe_before_it_and_the_last_show_is_named() {
    let folder = tempfile::tempdir().unwrap();
    store(&open(&folder), 0..100, |_| PLENTY).unwrap();
    let archive = open(&folder);
    store(&archive, 98..100, |_| PLENTY).unwrap();
    store(&archive, 4000..4040, |_| PLENTY).unwrap();
    for number in [1, 2] {
        archive.change(number, Action::Unhide).unwrap();
    }
    assert_eq!(
        numbers(&archive, Position::At { unix_ms: 9_700 }),
        [36, 37, 38, 39]
    );
    assert!(everything(&archive).into_iter().eq(0..100));
    let kept = archive.kept().unwrap();
    assert_eq!((kept.from_unix_ms, kept.to_unix_ms), (1_000_000, 1_009_750));
}

#[test]
fn the_oldest_go_when_time_size_or_the_disk_run_out() {
    let time = Keep::Time(Duration::from_secs(10));
    for (limits, disk) in [
        (&[time][..], PLENTY),
        (&[Keep::Bytes(64_000)], PLENTY),
        (&[], RESERVE + 64_000),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let archive = open(&folder);
        let retention = Retention {
            limits: limits.to_vec(),
            shows: None,
        };
        store_within(&retention, &archive, 0..202, |used| disk - used).unwrap();
        assert!(everything(&archive).into_iter().eq(160..202), "{limits:?}");
        assert!(used(folder.path()) <= 64_000);
    }
}

#[test]
fn a_disk_that_others_fill_empties_the_archive_until_there_is_room() {
    let folder = tempfile::tempdir().unwrap();
    let archive = open(&folder);
    store(&archive, 0..40, |_| PLENTY).unwrap();
    assert!(store(&archive, 40..41, |_| 0).is_err());
    assert_eq!((used(folder.path()), archive.kept()), (0, None));
    store(&archive, 44..48, |_| PLENTY).unwrap();
    assert_eq!(everything(&archive), [44, 45, 46, 47]);
}

#[test]
fn damaged_segments_are_left_out() {
    let folder = tempfile::tempdir().unwrap();
    store(&open(&folder), 0..20, |_| PLENTY).unwrap();
    let path = folder.path().join("0-0.segments");
    let mut bytes = fs::read(&path).unwrap();
    bytes[500] ^= 1;
    bytes.pop();
    fs::write(path, bytes).unwrap();
    assert!(
        everything(&open(&folder))
            .into_iter()
            .eq((1..15).chain(16..20))
    );
}

#[test]
fn a_sound_check_displaces_no_show_and_a_show_none_that_is_pinned() {
    for (limits, shows) in [
        (vec![], Some(1)),
        (vec![Keep::Time(Duration::from_secs(7200))], None),
    ] {
        let (folder, retention) = (tempfile::tempdir().unwrap(), Retention { limits, shows });
        let archive = open(&folder);
        perform(&retention, &archive, 0, 61);
        archive.change(1, Action::Pin).unwrap();
        for (day, seconds) in [(1, 61), (2, 3), (3, 59)] {
            perform(&retention, &archive, day, seconds);
        }
        assert_eq!(
            listed(&archive),
            [(1, true), (2, true), (4, false)],
            "{retention:?}"
        );
        assert_eq!(archive.kept().unwrap().from_unix_ms, DAY * 250);
        perform(&retention, &archive, 4, 61);
        assert_eq!(listed(&archive), [(1, true), (5, true)], "{retention:?}");
        assert_eq!(open(&folder).shows(), archive.shows());
        assert!(store(&archive, 5 * DAY..5 * DAY + 1, |_| 0).is_err());
        assert!(everything(&archive).into_iter().eq(0..244));
    }
}

#[test]
fn no_position_leads_into_a_hidden_show_and_a_removed_one_leaves_its_number_unused() {
    let (folder, all) = (tempfile::tempdir().unwrap(), Retention::default());
    (0..3).for_each(|day| perform(&all, &open(&folder), day, 61));
    open(&folder).change(2, Action::Hide).unwrap();
    let archive = open(&folder);
    for segment in [0, 242, 243, DAY - 1, DAY, DAY + 100, 2 * DAY] {
        for position in [
            Position::After(segment),
            Position::At {
                unix_ms: segment * 250,
            },
        ] {
            assert!(
                numbers(&archive, position).iter().all(|it| it / DAY != 1),
                "{position:?}"
            );
        }
    }
    archive.change(3, Action::Remove).unwrap();
    perform(&all, &open(&folder), 3, 61);
    assert_eq!(listed(&open(&folder)), [(1, true), (2, false), (4, true)]);
}

#[test]
fn without_a_list_all_shows_are_found_and_only_the_last_is_public() {
    let (folder, all) = (tempfile::tempdir().unwrap(), Retention::default());
    (0..3).for_each(|day| perform(&all, &open(&folder), day, 61));
    fs::remove_file(folder.path().join(index::FILE)).unwrap();
    perform(&all, &open(&folder), 3, 61);
    let archive = open(&folder);
    assert_eq!(
        listed(&archive),
        [(1, false), (2, false), (3, true), (4, true)]
    );
    assert!(
        archive
            .shows()
            .iter()
            .all(|it| it.to_unix_ms - it.from_unix_ms == 60_750)
    );
}

#[test]
fn pauses_make_no_show_of_a_sound_check_and_hiding_a_show_publishes_none() {
    let (folder, retention) = (
        tempfile::tempdir().unwrap(),
        Retention {
            limits: vec![],
            shows: Some(1),
        },
    );
    perform(&retention, &open(&folder), 0, 61);
    for first in [DAY, DAY + 400, DAY + 800] {
        store_within(&retention, &open(&folder), first..first + 40, |_| PLENTY).unwrap();
    }
    for file in fs::read_dir(&folder).unwrap() {
        File::open(file.unwrap().path())
            .unwrap()
            .set_modified(std::time::UNIX_EPOCH)
            .unwrap();
    }
    assert_eq!(listed(&open(&folder)), [(1, true), (2, false)]);
    open(&folder).change(1, Action::Hide).unwrap();
    assert_eq!(listed(&open(&folder)), [(1, false), (2, false)]);
}
