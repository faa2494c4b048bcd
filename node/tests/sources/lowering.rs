//! Video at its own pace, lowered by the real ffmpeg: the one of `HAMLET_FFMPEG`, if that is set.

use super::{
    encoder::{SOUND, X264},
    film::Film,
};
use crate::support::tools::write_script;
use bytes::Bytes;
use futures::stream;
use hamlet_base::diagnosis::{Diagnoses, Diagnosis};
use hamlet_media::{
    encoding::Source,
    ts::{
        muxer::Muxer,
        packet::{NULL_PID, PTS_WRAP, Packet, SECOND, difference, packets},
        program::Tables,
    },
};
use hamlet_overlay::{io::Segment, network::genesis::Parameters};
use hamlet_video::ingest::{
    self, CLIP, Format, Options,
    ffmpeg::Ffmpeg,
    lowering::{Lowering, Viewers},
};
use std::{collections::BTreeMap, path::PathBuf, sync::Arc};
use tokio::{sync::mpsc, time::Instant};

/// The PIDs that ffmpeg gives video and audio.
const VIDEO: u16 = 0x100;
const AUDIO: u16 = 0x101;
const NOISE: &str = "-f lavfi -i testsrc2=160x90:r=30,noise=alls=80:allf=t";
/// Upright bars that move with each frame.
const BARS: &str = "geq=lum=16+219*lt(mod(X+7*N\\,64)\\,32):cb=128:cr=128";

pub fn program() -> PathBuf {
    std::env::var_os("HAMLET_FFMPEG").map_or("ffmpeg".into(), PathBuf::from)
}

fn film(words: &str) -> Vec<u8> {
    Film::made(&format!("{words} -pes_payload_size 0 -f mpegts")).bytes()
}

/// A segment of the stream, the one that stands for it, and the rate of that.
type Pair = (Arc<Segment>, Arc<Segment>, Option<u64>);

/// Plays a stream. `wanted` is told what has been played so far, and says which rate is wanted and whether that is on trial.
async fn play(
    program: PathBuf,
    film: Vec<u8>,
    wanted: impl Fn(&[Pair]) -> (Option<u64>, bool),
) -> (Vec<Pair>, Vec<Diagnosis>) {
    let (diagnoses, ffmpeg) = (Diagnoses::default(), Ffmpeg::new(program));
    // Some tests have none that works.
    let _ = ffmpeg.probe("").await;
    let lowering = Lowering::new(Viewers::TabsAndPlayers, ffmpeg, diagnoses.clone());
    let options = Options::new(
        Format::Ts,
        None,
        &Parameters::for_init(),
        "20Mbit".parse().unwrap(),
    );
    let ((sender, mut cuts), mut show, mut pairs) =
        (mpsc::channel(1), lowering.begin(), Vec::new());
    tokio::spawn(ingest::run(
        Box::pin(stream::iter([Ok(Bytes::from(film))])),
        options,
        sender,
    ));
    while let Some(cut) = cuts.recv().await {
        // Players begin with a keyframe.
        if pairs.is_empty() && !cut.random_access {
            continue;
        }
        let segment = Arc::new(Segment {
            stream: 0,
            number: pairs.len() as u64,
            payload: vec![cut.payload],
            random_access: cut.random_access,
            discontinuity: false,
            cut_unix_ms: cut.cut_unix_ms,
        });
        let (rate, is_on_trial) = wanted(&pairs);
        lowering.want(rate, is_on_trial);
        let played = show.next(segment.clone(), Instant::now()).await;
        assert_eq!(played.number, segment.number);
        pairs.push((segment, played, lowering.lowered()));
    }
    (pairs, diagnoses.list())
}

/// The segments of a film at one rate, from the first keyframe of that.
async fn lowered(film: Vec<u8>, rate: u64) -> Vec<Pair> {
    let (pairs, diagnoses) = play(program(), film, |_| (Some(rate), false)).await;
    assert_eq!(diagnoses, []);
    let pairs = pairs.into_iter().skip_while(|it| it.2.is_none()).skip(1);
    pairs.skip_while(|it| !it.1.random_access).collect()
}

fn own(pairs: &[Pair]) -> Vec<u8> {
    pairs.iter().flat_map(|it| it.0.payload.concat()).collect()
}

fn played(pairs: &[Pair]) -> Vec<u8> {
    pairs.iter().flat_map(|it| it.1.payload.concat()).collect()
}

fn of(bytes: &[u8], pid: u16) -> impl Iterator<Item = Packet> {
    packets(bytes).filter(move |it| it.pid() == pid)
}

/// The time from each frame of a track to the next, in 90 kHz ticks.
fn steps(bytes: &[u8], pid: u16) -> Vec<i64> {
    let times: Vec<_> = of(bytes, pid).filter_map(|it| it.timestamps()).collect();
    times
        .windows(2)
        .map(|it| difference(it[1].dts, it[0].dts))
        .collect()
}

/// The share of its rate that a spell takes.
fn share(pairs: &[Pair]) -> f64 {
    let bytes = played(pairs);
    let seconds = steps(&bytes, VIDEO).iter().sum::<i64>() as f64 / SECOND as f64;
    8.0 * bytes.len() as f64 / seconds / pairs[0].2.unwrap() as f64
}

/// Checks the clock, the order of frames, the continuity counters and the keyframes, and that ffmpeg decodes all without a complaint.
fn check(pairs: &[Pair]) {
    let bytes = played(pairs);
    let clocks: Vec<u64> = of(&bytes, VIDEO)
        .filter_map(|it| Some(it.pcr()? / 300))
        .collect();
    let mut clock_steps = clocks.windows(2).map(|it| difference(it[1], it[0]));
    assert!(
        clock_steps.all(|it| (0..=SECOND * 3 / 10).contains(&it)),
        "{clocks:?}"
    );
    let times: Vec<_> = of(&bytes, VIDEO).filter_map(|it| it.timestamps()).collect();
    let mut shown: Vec<_> = times
        .iter()
        .map(|it| difference(it.pts, times[0].dts))
        .collect();
    shown.sort_unstable();
    for step in steps(&bytes, VIDEO)
        .into_iter()
        .chain(shown.windows(2).map(|it| it[1] - it[0]))
    {
        assert!((1..=SECOND * 3 / 10).contains(&step), "{step}");
    }
    let mut counters = BTreeMap::new();
    for packet in packets(&bytes).filter(|it| it.counts() && it.pid() <= 0x1000) {
        let last = counters.insert(packet.pid(), packet.continuity());
        assert!(
            last.is_none_or(|it| (it + 1) % 16 == packet.continuity()),
            "{packet:?}"
        );
    }
    for (_, segment, _) in pairs.iter().filter(|it| it.1.random_access) {
        let (bytes, mut tables) = (segment.payload.concat(), Tables::default());
        let first = packets(&bytes)
            .inspect(|it| tables.observe(it))
            .find(|it| it.pid() == VIDEO && it.counts());
        assert!(tables.random_access(&first.unwrap()));
    }
    assert_eq!(
        Film::of(&bytes).read("-hide_banner -v error -enc_time_base 1:90000 -f null -"),
        ""
    );
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn the_rate_changes_and_returns_without_a_break_in_video_or_audio() {
    // 3 Mbit/s with reordered frames and a keyframe every 16 s. Its clock wraps after 12 s.
    let noise = film(&format!(
        "{NOISE} {SOUND} -t 34 -c:v libx264 -preset veryfast -bf 3 -b_strategy 0 -g 480 -sc_threshold 0 -b:v 3M -maxrate 3M -bufsize 1M \
         -c:a aac -b:a 64k -output_ts_offset {}",
        PTS_WRAP / SECOND as u64 - 13
    ));
    let rates = [1_300_000, 550_000];
    let has_had = |pairs: &[Pair], rate| pairs.iter().filter(|it| it.2 == Some(rate)).count() >= 20;
    let wanted = |pairs: &[Pair]| {
        (
            rates
                .into_iter()
                .find(|it| pairs.len() >= 20 && !has_had(pairs, *it)),
            false,
        )
    };
    let (pairs, diagnoses) = play(program(), noise, wanted).await;
    assert_eq!(diagnoses, []);
    let spells: Vec<&[Pair]> = pairs.chunk_by(|a, b| a.2 == b.2).collect();
    let sent: Vec<_> = spells.iter().map(|it| it[0].2).collect();
    assert_eq!(sent, [None, Some(rates[0]), Some(rates[1]), None]);
    // It did not wait for the stream's next keyframe.
    assert!(
        pairs[1..=spells[0].len()]
            .iter()
            .all(|it| !it.0.random_access)
    );
    for spell in &spells[1..3] {
        assert!(
            (0.7..1.2).contains(&share(&spell[1..])),
            "{}",
            share(&spell[1..])
        );
    }
    assert!(of(&own(&pairs), AUDIO).eq(of(&played(&pairs), AUDIO)));
    check(&pairs);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn still_video_fills_its_rate_only_while_that_is_tried() {
    let still = film(&format!(
        "-f lavfi -i smptebars=160x90:r=30 -t 20 {X264} -x264-params nal-hrd=cbr -b:v 2M -maxrate 2M -bufsize 1M"
    ));
    let lowered = |pairs: &[Pair]| pairs.iter().filter(|it| it.2.is_some()).count();
    let (mut pairs, _) = play(program(), still, |it| (Some(1_300_000), lowered(it) < 24)).await;
    pairs.retain(|it| it.2.is_some());
    let shares = [share(&pairs[1..24]), share(&pairs[25..])];
    assert!(
        (0.9..1.1).contains(&shares[0]) && shares[1] < 0.15,
        "{shares:?}"
    );
    assert_eq!(of(&played(&pairs[25..]), NULL_PID).count(), 0);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn audio_that_takes_over_a_third_is_encoded_anew_so_that_the_rate_holds() {
    let music = "-f lavfi -i anoisesrc=r=48000 -ac 2 -aac_coder fast -b:a 320k";
    let film = film(&format!(
        "{} {music} -t 24 {X264} -b:v 1M",
        NOISE.replace("r=30", "r=60")
    ));
    let (pairs, diagnoses) = play(program(), film, |it| {
        ((it.len() < 84).then_some(400_000), false)
    })
    .await;
    assert_eq!(diagnoses, []);
    assert!(
        (0.8..1.05).contains(&share(&pairs[44..84])),
        "{}",
        share(&pairs[44..84])
    );
    check(&pairs);
    // No audio is lost or doubled at either change.
    let samples = |bytes: Vec<u8>| Film::of(&bytes).frames("a", "nb_samples").len();
    assert!(samples(own(&pairs)).abs_diff(samples(played(&pairs))) <= 2);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn audio_goes_on_while_the_screen_rests_and_its_last_frame_is_seen() {
    let last = "drawbox=c=white:t=fill:enable='gt(t,7.96)',trim=end=8";
    let pairs = lowered(
        film(&format!(
            "{NOISE},{last} {SOUND} -t 14 {X264} -b:a 48k -max_interleave_delta 1"
        )),
        550_000,
    )
    .await;
    let audio = |bytes: Vec<u8>| of(&bytes, AUDIO).count();
    let rests = |it: &&[Pair]| of(&own(it), VIDEO).count() == 0;
    assert!(pairs.chunks(1).filter(rests).count() >= 3);
    assert!((1..pairs.len()).all(|it| audio(played(&pairs[..=it])) >= audio(own(&pairs[..it]))));
    let frames = Film::of(&played(&pairs))
        .read("-vf signalstats,metadata=print:key=lavfi.signalstats.YAVG -f null -");
    let white = frames
        .split("YAVG=")
        .skip(1)
        .filter(|it| it.starts_with("23"));
    assert!(white.count() > 4 * 30, "{frames}");
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn slow_slides_are_lowered_and_the_film_after_them_and_a_turned_phone_are_followed() {
    let part = |source: &str, seconds| {
        film(&format!(
            "-f lavfi -i color={source},{BARS} {SOUND} -t {seconds} {X264} -max_interleave_delta 1"
        ))
    };
    let parts = [
        part("s=64x36:r=2/3", 12),
        part("s=64x36:r=25", 6),
        part("s=36x64:r=25", 6),
    ];
    let pairs = lowered(parts.concat(), 400_000).await;
    let seen = Film::of(&played(&pairs));
    let widths = seen.frames("v", "width");
    let [wide, upright] =
        [64.0, 36.0].map(|width| widths.iter().filter(|it| **it == width).count());
    assert!(
        wide > 6 * 25 + 2 * 30 && upright > 4 * 25 && widths.len() == wide + upright,
        "{wide} {upright}"
    );
    let steps = steps(&played(&pairs), VIDEO);
    assert_eq!(steps[steps.len() - 50..], [SECOND / 25; 50]);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn fields_are_joined_and_the_colours_of_hd_are_named() {
    let fields = format!(
        "-f lavfi -i color=s=160x96:r=50,{BARS},interlace=lowpass=0 -flags +ildct+ilme -t 10 {X264} -b:v 1M"
    );
    let hd = format!(
        "-f lavfi -i color=green:1280x96:r=25 -t 10 {X264} -x264-params nal-hrd=cbr -b:v 1M -maxrate 1M -bufsize 1M"
    );
    let (fields, hd) = tokio::join!(lowered(film(&fields), 400_000), lowered(film(&hd), 400_000));
    let combs = Film::of(&played(&fields)).read("-vf idet -f null -");
    assert!(
        combs.contains("Multi frame detection: TFF:     0 BFF:     0"),
        "{combs}"
    );
    let described = Film::of(&played(&hd)).read("-hide_banner");
    assert!(described.contains("bt709"), "{described}");
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn each_caption_arrives_once_although_every_second_frame_is_dropped() {
    let plain = film(&format!(
        "-f lavfi -i testsrc2=160x90:r=60 -t 12 {X264} -b:v 1M"
    ));
    let (mut source, mut muxer) = (Source::default(), Muxer::new(SECOND / 5, 0));
    let frames: Vec<_> = packets(&plain).flat_map(|it| source.push(&it).0).collect();
    muxer.adopt(source.tables());
    for (number, frame) in (0x0101_u16..).zip(frames) {
        let caption = [
            &b"\0\0\0\x01\x06\x04\x0e\xb5\0\x31GA94\x03\x41\xff\xfc"[..],
            &number.to_be_bytes(),
            b"\xff\x80",
        ]
        .concat();
        let (delimiter, rest) = frame.payload.split_at(6);
        muxer.write(
            VIDEO,
            frame.timestamps(0),
            frame.is_keyframe,
            &[delimiter, &caption, rest].concat(),
        );
    }
    let bytes = played(&lowered(muxer.take(), 400_000).await);
    assert!(steps(&bytes, VIDEO).iter().all(|it| *it == SECOND / 30));
    let video: Vec<u8> = of(&bytes, VIDEO)
        .flat_map(|it| it.payload().unwrap_or_default().to_vec())
        .collect();
    let captions = video.windows(10).filter(|it| it.starts_with(b"GA94"));
    let numbers: Vec<u16> = captions
        .map(|it| u16::from_be_bytes([it[8], it[9]]))
        .collect();
    assert!(
        numbers.len() > 120 && numbers.windows(2).all(|it| it[0] + 1 == it[1]),
        "{numbers:?}"
    );
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn after_a_hiccup_ffmpeg_goes_on_at_once_and_the_rate_stands() {
    let folder = tempfile::tempdir().unwrap();
    let ffmpeg = folder.path().join("ffmpeg");
    let dies =
        "case $* in *trim*) mkdir \"$0.died\" 2>/dev/null && limit='timeout -s KILL 8';; esac";
    write_script(
        &ffmpeg,
        &format!("{dies}\nexec $limit {} \"$@\"", program().display()),
    );
    let pattern = film(&format!(
        "-f lavfi -i testsrc2=320x180:r=30 {SOUND} -t 14 {X264} -g 999 -b:v 2M -b:a 48k"
    ));
    let (pairs, diagnoses) = play(ffmpeg, pattern, |_| (Some(550_000), false)).await;
    assert_eq!(diagnoses, []);
    let sent: Vec<_> = pairs
        .chunk_by(|a, b| a.2 == b.2)
        .map(|it| it[0].2)
        .collect();
    assert_eq!(sent, [None, Some(550_000)]);
    assert!(steps(&played(&pairs), VIDEO).len() > 12 * 30);
    check(&pairs);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn video_beyond_the_limits_goes_on_as_it_is_and_a_diagnosis_says_so() {
    for (source, says) in [
        ("s=64x36:r=240 -t 1", "240 frames a second"),
        ("s=4352x2304:r=4 -t 2", "4352x2304 pixels"),
    ] {
        let film = film(&format!("-f lavfi -i color={source} {X264}"));
        let (pairs, diagnoses) =
            play("/nowhere/ffmpeg".into(), film, |_| (Some(100_000), false)).await;
        assert!(
            diagnoses.len() == 1 && diagnoses[0].says.contains(says),
            "{diagnoses:?}"
        );
        assert!(own(&pairs) == played(&pairs));
    }
}

#[tokio::test(start_paused = true)]
async fn without_ffmpeg_the_stream_goes_on_as_it_is_and_a_diagnosis_names_the_remedy() {
    let (pairs, diagnoses) = play("/nowhere/ffmpeg".into(), CLIP.into(), |_| {
        (Some(300_000), false)
    })
    .await;
    assert!(pairs.len() > 20 && pairs.iter().all(|it| Arc::ptr_eq(&it.0, &it.1)));
    assert!(
        diagnoses[0].remedy.contains("install ffmpeg"),
        "{diagnoses:?}"
    );
}

#[tokio::test]
#[cfg(unix)]
async fn so_it_does_if_ffmpeg_ends() {
    let (pairs, diagnoses) = play("false".into(), CLIP[..CLIP.len() / 2].into(), |_| {
        (Some(300_000), false)
    })
    .await;
    assert!(diagnoses[0].says.contains("has ended"), "{diagnoses:?}");
    assert!(own(&pairs) == played(&pairs));
}

/// The PSNR of the frames in the last 12 s of a film against those of its source, both in 720p, and their rate.
fn psnr(film: &Film, source: &Film) -> (f64, f64) {
    let (times, sizes) = (film.frames("v", "pts_time"), film.frames("v", "pkt_size"));
    let (first, to) = (
        times.partition_point(|it| *it < times[times.len() - 1] - 12.0),
        times[times.len() - 1],
    );
    let trim = format!(
        "trim={:.3}:{to:.3},fps=30,scale=1280:720",
        times[first] - 0.01
    );
    let said = film.read(&format!(
        "-i {} -copyts -lavfi [0:v]{trim}[a];[1:v]{trim}[b];[a][b]psnr -f null -",
        source.0.display()
    ));
    let average = said
        .rsplit_once("average:")
        .unwrap()
        .1
        .split(' ')
        .next()
        .unwrap();
    (
        average.parse().unwrap(),
        8.0 * sizes[first..].iter().sum::<f64>() / 12.0,
    )
}

#[tokio::test]
#[ignore = "takes two minutes, and needs an idle machine"]
async fn slides_and_films_are_as_sharp_as_with_the_settings_of_owncast() {
    let (folder, words) = (
        tempfile::tempdir().unwrap(),
        [
            "cluster", "relay", "digest", "viewer", "of", "the", "signed", "shard", "a",
        ],
    );
    let line = |row: usize| {
        Vec::from_iter((0..28).map(|it| words[(row * row + it * it * (row + 3) + it) % 9]))
            .join(" ")
    };
    std::fs::write(
        folder.path().join("text"),
        Vec::from_iter((0..34).map(line)).join("\n"),
    )
    .unwrap();
    let slide = format!(
        "color=white:1280x720:r=30:d=0.03,drawtext=textfile={}/text:fontsize=16:x=30:y=20:line_spacing=4,loop=-1:1",
        folder.path().display()
    );
    let pan = "mandelbrot=2560x1440:r=30,trim=end_frame=1,noise=alls=12,gblur=1,format=yuv420p,loop=-1:1,rotate=t/20:1280:720";
    for (source, tolerated) in [(&slide[..], 1.0), (pan, 0.0)] {
        let source = film(&format!(
            "-f lavfi -i {source} {SOUND} -t 24 -c:v libx264 -preset veryfast -pix_fmt yuv420p -g 60 -b:v 6M -maxrate 6M -bufsize 6M -b:a 64k"
        ));
        let (ours, source) = (
            Film::of(&played(&lowered(source.clone(), 930_000).await)),
            Film::of(&source),
        );
        let (ours, rate) = psnr(&ours, &source);
        // Slides may leave a part of their rate unused.
        let rate = if tolerated > 0.0 { 780e3 } else { rate };
        let theirs = Film::made(&format!(
            "-copyts -i {} -an -c:v libx264 -preset veryfast -tune zerolatency -g 90 -sc_threshold 0 -b:v {rate:.0} -maxrate {:.0} -bufsize {:.0} -mpegts_copyts 1 -f mpegts",
            source.0.display(),
            1.08 * rate,
            1.6 * rate
        ));
        let (theirs, their_rate) = psnr(&theirs, &source);
        println!(
            "ours: {ours:.1} dB; theirs: {theirs:.1} dB at {their_rate:.0} of {rate:.0} bit/s"
        );
        assert!(ours + tolerated >= theirs);
    }
}
