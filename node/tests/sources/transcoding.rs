//! Transcoding of live sources whose encoder or ffmpeg has trouble.

use super::{
    encoder::{SOUND, VIDEO, X264},
    film::Film,
    lowering::program,
    stage::Stage,
};
use crate::support::tools::write_script;
use futures::{StreamExt, stream};
use hamlet_video::ingest::{Format, ffmpeg::Ffmpeg, transcoder::Transcoder};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::sleep;

/// What comes of a stream that stalls for 2.5 s in its middle.
async fn transcoded(bytes: &[u8], ffmpeg: &Path) -> Film {
    let halves = bytes.chunks(bytes.len().div_ceil(2)).map(<[u8]>::to_vec);
    let input =
        stream::iter(halves.zip([0, 2_500]).collect::<Vec<_>>()).then(async |(half, ms)| {
            sleep(Duration::from_millis(ms)).await;
            Ok(half.into())
        });
    let transcoder = Transcoder::new(Ffmpeg::new(ffmpeg), None, Default::default());
    transcoder.ffmpeg.probe("").await.unwrap();
    Film::recorded(&mut transcoder.encode(Box::pin(input), Format::LiveTs)).await
}

fn sent(words: &str) -> Vec<u8> {
    Film::made(&format!("{words} -f mpegts")).bytes()
}

/// An ffmpeg that runs this shell command first when it has to transcode.
fn wrapped(folder: &Path, command: &str) -> PathBuf {
    let path = folder.join("ffmpeg");
    write_script(
        &path,
        &format!(
            "case $* in *force_key_frames*) {command};; esac\nexec {} \"$@\"",
            program().display()
        ),
    );
    path
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn a_stall_between_keyframes_costs_no_frame() {
    let ffmpeg = program();
    let got = transcoded(&sent(&format!("{VIDEO} -t 4 {X264} -g 999")), &ffmpeg).await;
    assert_eq!(got.frames("v", "width").len(), 120);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn a_turned_phone_and_late_audio_are_followed() {
    let ffmpeg = program();
    let parts = ["-an", "-an -s 180x320", "-s 180x320"]
        .map(|it| sent(&format!("{VIDEO} {SOUND} -t 1.5 {X264} {it}")));
    let got = transcoded(&parts.concat(), &ffmpeg).await;
    assert_eq!(
        got.frames("v", "width"),
        [[320.0; 45], [180.0; 45], [180.0; 45]].concat()
    );
    assert!(got.frames("a", "nb_samples").len() >= 65);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn slides_become_steady_video() {
    let ffmpeg = program();
    let got = transcoded(
        &sent(&format!("{VIDEO},fps=0.5 {SOUND} -t 10 {X264}")),
        &ffmpeg,
    )
    .await;
    assert!(got.frames("v", "width").len() >= 8 * 30);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn video_after_slides_gets_its_frame_rate_back_and_time_goes_on() {
    let ffmpeg = program();
    let source = "-f lavfi -i testsrc2=s=64x64:r=60,select='gt(t,3)+not(mod(n,60))'";
    let got = transcoded(&sent(&format!("{source} -t 9 {X264}")), &ffmpeg).await;
    let times = got.frames("v", "pts_time");
    let last = times.last().unwrap();
    assert!((last - times[0] - 9.0).abs() < 0.2, "{times:?}");
    assert_eq!(times.iter().filter(|at| last - **at < 0.99).count(), 60);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn video_does_not_wait_for_audio_that_is_only_announced() {
    let ffmpeg = program();
    let got = transcoded(
        &sent(&format!("{VIDEO} {SOUND} -t 4 {X264} -bsf:a noise=drop=1")),
        &ffmpeg,
    )
    .await;
    assert_eq!(got.frames("v", "width").len(), 120);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn a_dead_ffmpeg_is_replaced_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let dies_once = wrapped(folder.path(), "mkdir \"$0.died\" && kill -9 $$");
    let got = transcoded(&sent(&format!("{VIDEO} -t 3 {X264} -g 999")), &dies_once).await;
    assert_eq!(got.frames("v", "width").len(), 3 * 30);
}

#[test]
#[ignore = "needs ffmpeg"]
fn only_an_ffmpeg_that_is_too_slow_for_qualities_is_reported() {
    only_a_slow_ffmpeg_is_reported("--qualities=144p");
}

#[test]
#[ignore = "needs ffmpeg"]
fn only_an_ffmpeg_that_is_too_slow_for_a_file_is_reported() {
    only_a_slow_ffmpeg_is_reported("--transcode");
}

fn only_a_slow_ffmpeg_is_reported(option: &str) {
    let film = Film::made(&format!("{VIDEO} -t 4 {X264} -f mpegts"));
    let stages = [Stage::begin(), Stage::begin()];
    let [slow, fast] = [(0, "set -- -readrate 0.4 \"$@\""), (1, ":")].map(|(at, command)| {
        let ffmpeg = wrapped(&stages[at].folder(), command);
        stages[at].publish(&[
            film.0.to_str().unwrap(),
            "--loop",
            option,
            "--ffmpeg",
            ffmpeg.to_str().unwrap(),
        ])
    });
    slow.logs("ffmpeg is slower than the stream");
    stages[1].wait_for_video();
    assert!(!fast.log().contains("slower"), "{}", fast.log());
}
