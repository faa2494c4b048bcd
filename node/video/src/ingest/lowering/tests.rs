//! Noisy video with reordered frames, at its own pace through the real ffmpeg.

use super::{
    original::{SECOND, later, packets},
    *,
};
use crate::ingest::{self, CLIP, Format, Options};
use bytes::Bytes;
use futures::stream;
use hamlet_media::ts::{packet::PTS_WRAP, program::Tables};
use hamlet_overlay::{io::Cut, network::genesis::Parameters};
use std::{collections::BTreeMap, process::Stdio};
use tokio::{io::AsyncWriteExt, process::Command, sync::mpsc};

/// The PIDs that ffmpeg gives video and audio.
pub const VIDEO: u16 = 0x100;
pub const AUDIO: u16 = 0x101;

/// Runs ffmpeg, which must not complain.
async fn ffmpeg(arguments: &str, input: Vec<u8>) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    command
        .args(["-v", "warning"])
        .args(arguments.split_whitespace());
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let writing = async move { stdin.write_all(&input).await.unwrap() };
    let output = tokio::join!(writing, child.wait_with_output()).1.unwrap();
    assert!(
        output.status.success() && output.stderr.is_empty(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout
}

/// 3 Mbit/s with a keyframe every 16 s. Its clock wraps after 12 s.
pub async fn noise(seconds: u64) -> Vec<u8> {
    let start = PTS_WRAP / SECOND as u64 - 13;
    let arguments = format!(
        "-f lavfi -i testsrc2=160x90:r=30,noise=alls=80:allf=t -f lavfi -i sine=r=48000 -t {seconds} -c:v libx264 -preset veryfast \
         -bf 3 -b_strategy 0 -g 480 -sc_threshold 0 -b:v 3M -maxrate 3M -bufsize 1M -c:a aac -b:a 64k -pes_payload_size 0 \
         -output_ts_offset {start} -f mpegts -"
    );
    ffmpeg(&arguments, Vec::new()).await
}

/// A film's segments, at its own pace.
pub fn cut(film: Vec<u8>) -> mpsc::Receiver<Cut> {
    let options = Options::new(
        Format::Ts,
        None,
        &Parameters::for_init(),
        "20Mbit".parse().unwrap(),
    );
    let (sender, cuts) = mpsc::channel(1);
    let input = Box::pin(stream::iter([Ok(Bytes::from(film))]));
    tokio::spawn(ingest::run(input, options, sender));
    cuts
}

/// A segment of the stream, the one that stands for it, and the rate of that.
type Pair = (Arc<Segment>, Arc<Segment>, Option<u64>);

/// Plays a stream. `wanted` is told what has been played so far.
async fn play(
    program: &str,
    film: Vec<u8>,
    wanted: impl Fn(&[Pair]) -> Option<u64>,
) -> (Vec<Pair>, Vec<Diagnosis>) {
    let diagnoses = Diagnoses::default();
    let lowering = Lowering::new("viewers", program.into(), diagnoses.clone());
    let mut run = lowering.begin();
    let mut cuts = cut(film);
    let mut pairs = Vec::new();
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
        lowering.want(wanted(&pairs));
        let played = run.next(segment.clone(), Instant::now()).await;
        assert_eq!(played.number, segment.number);
        pairs.push((segment, played, lowering.lowered()));
    }
    (pairs, diagnoses.list())
}

fn joined<'a>(segments: impl Iterator<Item = &'a Arc<Segment>>) -> Vec<u8> {
    segments.flat_map(|it| it.payload.concat()).collect()
}

/// The rate of the segments that stand for the stream's.
fn bits_per_s(pairs: &[Pair]) -> f64 {
    let bytes = joined(pairs.iter().map(|it| &it.1));
    let times: Vec<_> = packets(&bytes)
        .filter(|it| it.pid() == VIDEO)
        .filter_map(|it| it.timestamps())
        .collect();
    let ticks = later(times[times.len() - 1].dts, times[0].dts);
    8.0 * bytes.len() as f64 * SECOND as f64 / ticks as f64
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn still_video_fills_its_rate() {
    let still = "-f lavfi -i color=gray:160x90:r=30 -t 14 -c:v libx264 -g 30 -f mpegts -";
    let film = ffmpeg(still, Vec::new()).await;
    let (mut pairs, _) = play("ffmpeg", film, |_| Some(1_300_000)).await;
    pairs.retain(|it| it.2.is_some());
    let share = bits_per_s(&pairs[1..]) / 1.3e6;
    assert!((0.7..1.2).contains(&share), "{share}");
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn the_rate_changes_and_returns_without_a_break_in_video_or_audio() {
    let rates = [1_300_000, 550_000];
    let has_had = |pairs: &[Pair], rate| pairs.iter().filter(|it| it.2 == Some(rate)).count() >= 12;
    let (pairs, diagnoses) = play("ffmpeg", noise(34).await, |pairs| {
        rates
            .into_iter()
            .find(|it| pairs.len() >= 20 && !has_had(pairs, *it))
    })
    .await;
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
    for (spell, rate) in spells[1..].iter().zip(rates) {
        let share = bits_per_s(&spell[1..]) / rate as f64;
        assert!((0.7..1.2).contains(&share), "{share} of {rate}");
    }

    let (own, played) = (
        joined(pairs.iter().map(|it| &it.0)),
        joined(pairs.iter().map(|it| &it.1)),
    );
    let of = |bytes, pid| packets(bytes).filter(move |it| it.pid() == pid);
    assert!(of(&own, AUDIO).eq(of(&played, AUDIO)));
    assert!(
        of(&own, VIDEO)
            .filter_map(|it| it.pcr())
            .eq(of(&played, VIDEO).filter_map(|it| it.pcr()))
    );
    let times: Vec<_> = of(&played, VIDEO)
        .filter_map(|it| it.timestamps())
        .collect();
    let mut shown: Vec<_> = times.iter().map(|it| later(it.pts, times[0].dts)).collect();
    shown.sort_unstable();
    let steps = times.windows(2).map(|two| later(two[1].dts, two[0].dts));
    for step in steps.chain(shown.windows(2).map(|two| two[1] - two[0])) {
        assert!((1..=SECOND * 3 / 10).contains(&step), "{step}");
    }
    let mut counters = BTreeMap::new();
    for packet in packets(&played).filter(|it| it.counts() && it.pid() <= 0x1000) {
        let last = counters.insert(packet.pid(), packet.continuity());
        assert!(
            last.is_none_or(|it| (it + 1) % 16 == packet.continuity()),
            "{packet:?}"
        );
    }
    for (_, segment, _) in pairs.iter().filter(|it| it.1.random_access) {
        let (bytes, mut tables) = (segment.payload.concat(), Tables::default());
        let mut all = packets(&bytes).inspect(|it| tables.observe(it));
        let first = all.find(|it| it.pid() == VIDEO && it.counts()).unwrap();
        drop(all);
        assert!(tables.random_access(&first));
    }
    ffmpeg(
        "-v error -f mpegts -i - -enc_time_base 1:90000 -f null -",
        played,
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn without_ffmpeg_the_stream_goes_on_as_it_is_and_a_diagnosis_names_the_remedy() {
    let (pairs, diagnoses) = play("/nowhere/ffmpeg", CLIP.into(), |_| Some(100_000)).await;
    assert!(pairs.len() > 20 && pairs.iter().all(|it| Arc::ptr_eq(&it.0, &it.1)));
    assert!(
        diagnoses[0].remedy.contains("install ffmpeg"),
        "{diagnoses:?}"
    );
}

#[tokio::test]
#[cfg(unix)]
async fn so_it_does_if_ffmpeg_ends() {
    let (pairs, diagnoses) = play("false", CLIP[..CLIP.len() / 2].into(), |_| Some(100_000)).await;
    assert!(diagnoses[0].says.contains("has ended"), "{diagnoses:?}");
    assert!(joined(pairs.iter().map(|it| &it.0)) == joined(pairs.iter().map(|it| &it.1)));
}
