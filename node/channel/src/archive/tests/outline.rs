use super::*;
use hamlet_media::{
    format::Scanner,
    ts::packet::{PTS_WRAP, SECOND, difference},
};

/// The first segment and the milliseconds of each part, and whether the timestamps jump after it.
fn parts(rig: &Rig) -> Vec<(u64, i64, bool)> {
    let parts = rig.archive.parts(1).unwrap().0.into_iter();
    parts
        .map(|it| (it.first, it.lasts / 90, it.jumps_after))
        .collect()
}

fn segments(rig: &Rig, first: u64) -> Option<Vec<u64>> {
    let segments = rig.archive.read_part(1, first)?.1.into_iter();
    Some(segments.map(|it| it.0.signed.header.segment).collect())
}

#[test]
fn parts_have_each_segment_once_last_as_long_as_their_frames_and_end_at_a_jump() {
    let mut rig = Rig::new(shows(1));
    rig.dts = Some(PTS_WRAP - 90_000);
    rig.send(20);
    assert_eq!(parts(&rig), [(0, 4000, false), (16, 1000, true)]);
    // The encoder begins anew within a chunk, and again after a pause.
    rig.send(4);
    rig.dts = Some(7);
    rig.send(16);
    rig.wait(9);
    rig.dts = Some(7);
    rig.send(8);
    let expected = [
        (0, 4000, false),
        (16, 2000, true),
        (24, 2000, false),
        (32, 2000, true),
        (40, 2000, true),
    ];
    assert_eq!(parts(&rig), expected);
    rig.archive.change(1, Action::Offer).unwrap();
    rig.restart();
    let read = expected.iter().flat_map(|it| segments(&rig, it.0).unwrap());
    assert_eq!(read.collect::<Vec<_>>(), Vec::from_iter(0..48));
    assert_eq!([1, 48].map(|it| segments(&rig, it)), [None, None]);

    let (mut scanner, mut times) = (Scanner::default(), Vec::new());
    let read = |payload: Vec<u8>| {
        times.extend(scanner.read(&payload));
        Ok(())
    };
    rig.archive.export_ts(1, read).unwrap();
    let mut steps = times.windows(2).map(|it| difference(it[1], it[0]));
    assert!(
        times.len() >= 48 && steps.all(|it| (1..=SECOND / 2).contains(&it)),
        "{times:?}"
    );

    rig.archive.change(1, Action::Hide).unwrap();
    assert_eq!((rig.archive.parts(1), segments(&rig, 0)), (None, None));
}

#[test]
fn a_long_chunk_is_split() {
    let mut rig = Rig::new(shows(1));
    (rig.next, rig.segment_ms, rig.dts) = (1, 1900, Some(0));
    rig.has_keyframes = false;
    rig.send(10);
    assert_eq!(parts(&rig), [(1, 13_300, false), (8, 5700, true)]);
}
