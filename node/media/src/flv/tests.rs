use super::*;
use crate::ts::{packet::Packet, program::Program};

const AAC_CONFIG: &[u8] = &[0xaf, 0, 0x11, 0x90];
const AAC_FRAME: &[u8] = &[0xaf, 1, 42];

fn tag(kind: u8, ms: u32, body: &[u8]) -> Tag {
    let head = (u32::from(kind) << 24 | body.len() as u32).to_be_bytes();
    let bytes = [
        &head[..],
        &ms.rotate_left(8).to_be_bytes(),
        &[0; 3],
        body,
        &[0; 4],
    ]
    .concat();
    Tag::take(&mut bytes.into()).unwrap()
}

fn avc_config(sps: u8) -> Tag {
    tag(
        VIDEO,
        0,
        &[
            0x17, 0, 0, 0, 0, 1, 66, 0, 30, 0xff, 0xe1, 0, 2, 0x67, sps, 1, 0, 1, 0x68,
        ],
    )
}

/// An unmarked frame of one NAL unit, which is shown 80 ms after it is decoded.
fn frame(ms: u32, unit: &[u8]) -> Tag {
    tag(
        VIDEO,
        ms,
        &[
            &[0x27, 1, 0, 0, 80][..],
            &(unit.len() as u32).to_be_bytes(),
            unit,
        ]
        .concat(),
    )
}

/// A remuxer, and what a reader of its output knows.
#[derive(Default)]
struct Rig(Remuxer, Program);

impl Rig {
    /// The timestamps and the elementary stream that come of a tag.
    fn push(&mut self, tag: &Tag) -> (Option<Timestamps>, Vec<u8>) {
        let (mut at, mut stream) = (None, Vec::new());
        for bytes in self.0.push(tag).unwrap().chunks(188) {
            let packet = Packet::new(bytes.try_into().unwrap()).unwrap();
            self.1.observe(&packet);
            if packet.counts() && !self.1.tables().contains(packet.pid()) {
                at = at.or(packet.timestamps());
                stream.extend(packet.pes_payload().or(packet.payload()).unwrap());
            }
        }
        (at, stream)
    }

    fn tracks(&self) -> Vec<String> {
        self.1
            .tables()
            .streams()
            .iter()
            .map(|it| it.name())
            .collect()
    }
}

#[test]
fn frames_of_every_length_come_out_whole_and_in_time_across_the_wrap() {
    let mut rig = Rig::default();
    rig.push(&avc_config(1));
    for (number, length) in (0..).zip((1..600).chain(65_500..65_540)) {
        let unit = vec![0x41; length];
        let (at, stream) = rig.push(&frame((u32::MAX - 999).wrapping_add(40 * number), &unit));
        assert_eq!(
            stream,
            [&[0, 0, 0, 1, 9, 0xf0, 0, 0, 0, 1], &unit[..]].concat()
        );
        let dts = 18_000 + 3_600 * u64::from(number);
        assert_eq!(
            at,
            Some(Timestamps {
                pts: dts + 7_200,
                dts
            })
        );
        assert_eq!(rig.1.elapsed(), Duration::from_millis(40) * number);
    }
}

#[test]
fn each_keyframe_has_the_newest_parameter_sets() {
    let mut rig = Rig::default();
    for sps in [1, 2] {
        rig.push(&avc_config(sps));
        let expected = [0x67, sps, 0, 0, 0, 1, 0x68, 0, 0, 0, 1, 0x65];
        assert_eq!(rig.push(&frame(0, &[0x65])).1[10..], expected);
    }
}

#[test]
fn a_late_track_begins_at_a_keyframe() {
    let video = [avc_config(1), frame(0, &[0x41])];
    let audio = [tag(AUDIO, 0, AAC_CONFIG), tag(AUDIO, 0, AAC_FRAME)];
    for (early, late, name) in [(&video, &audio, "H.264"), (&audio, &video, "AAC")] {
        let mut rig = Rig::default();
        assert_eq!(
            early
                .iter()
                .chain(late)
                .filter_map(|it| rig.push(it).0)
                .count(),
            1
        );
        assert_eq!(rig.tracks(), [name]);
        rig.push(&frame(40, &[0x65]));
        assert_eq!(rig.tracks(), ["H.264", "AAC"]);
        assert!(rig.push(&late[1]).0.is_some());
    }
}

#[test]
fn audio_moves_the_clock_between_slides() {
    let mut rig = Rig::default();
    let head = [avc_config(1), tag(AUDIO, 0, AAC_CONFIG), frame(0, &[0x65])];
    for tag in head
        .into_iter()
        .chain((0..=200).map(|it| tag(AUDIO, 20 * it, AAC_FRAME)))
    {
        rig.push(&tag);
    }
    assert_eq!(rig.1.elapsed(), Duration::from_secs(4));
}

#[test]
fn adts_names_the_core_of_he_aac() {
    for (config, hz) in [
        (AAC_CONFIG, 48_000),
        (&[0xaf, 0, 0x2b, 0x11, 0x88, 0], 24_000),
    ] {
        let mut rig = Rig::default();
        rig.push(&tag(AUDIO, 0, config));
        let stream = rig.push(&tag(AUDIO, 0, AAC_FRAME)).1;
        let header = adts_reader::AdtsHeader::from_bytes(&stream).unwrap();
        assert_eq!(header.sampling_frequency().freq(), Some(hz));
        assert_eq!(
            (
                header.audio_object_type().into(),
                header.channel_configuration().into()
            ),
            (2u8, 2u8)
        );
        assert_eq!(header.payload().unwrap(), [42]);
    }
}

#[test]
fn another_codec_is_handed_over_with_the_last_keyframe() {
    let mut remuxer = Remuxer::default();
    let tags = [
        avc_config(1),
        frame(0, &[0x65]),
        frame(40, &[0x65]),
        frame(80, &[0x41]),
    ];
    assert!(tags.iter().all(|it| remuxer.push(it).is_ok()));
    assert_eq!(
        remuxer.push(&tag(AUDIO, 0, &[0x2f, 0xff])),
        Err(OtherCodec::Audio)
    );
    assert_eq!(
        remuxer.push(&tag(VIDEO, 0, b"\x90hvc1")),
        Err(OtherCodec::Video)
    );
    assert_eq!(
        remuxer.handover(),
        [HEADER, &tags[0].0, &tags[2].0, &tags[3].0].concat()
    );
}

#[test]
fn further_tracks_are_left_out() {
    let mut remuxer = Remuxer::default();
    for (kind, head) in [(AUDIO, b"\x95\x01mp4a"), (VIDEO, b"\x96\x01avc1")] {
        let [first, second] = [0, 1].map(|track| tag(kind, 0, &[&head[..], &[track, 42]].concat()));
        assert!(remuxer.push(&first).is_err());
        assert_eq!(remuxer.push(&second), Ok(Vec::new()));
    }
}
