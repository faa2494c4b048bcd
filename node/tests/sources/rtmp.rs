//! The node's own RTMP server.

use super::{
    address,
    encoder::{Encoder, SOUND, VIDEO, X264, make},
    film::Film,
    listen,
    stage::Stage,
};
use crate::support::tools::tool;
use hamlet_video::ingest::source::Conversion;
use std::{
    io::{Read, Write},
    net::TcpStream,
    thread,
    time::Duration,
};

/// What comes of a film that is sent by RTMP, to a port that health checks and idle clients have visited first.
async fn published(film: &Film, ffmpeg: &str, conversion: Conversion) -> Film {
    let url = address("rtmp", "/live/key");
    let mut input = listen(ffmpeg, &url, conversion).await;
    let connect = |_| TcpStream::connect(url.split('/').nth(2).unwrap()).unwrap();
    for mut check in (0..10).map(connect) {
        check.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
    }
    let mut idle: Vec<_> = (0..100).map(connect).collect();
    idle[0]
        .set_read_timeout(Some(Duration::from_secs(5)))
        .unwrap();
    assert_eq!(idle[0].read(&mut [0]).ok(), Some(0), "the oldest is closed");
    // After 2^24 ms RTMP needs extended timestamps.
    let words = format!(
        "-i {} -c copy -output_ts_offset 16776 -f flv {url}",
        film.0.display()
    );
    let _encoder = Encoder::sending("ffmpeg".as_ref(), &words);
    Film::recorded(&mut input).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn h264_and_aac_arrive_unchanged_without_ffmpeg() {
    let film = Film::made(&format!("{VIDEO} {SOUND} -t 3 {X264} -bf 2 -f flv"));
    let got = published(&film, "/nowhere/ffmpeg", Conversion::ForBrowsers).await;
    let [sent, got] = [film, got].map(|it| {
        let [video, audio] = ["v", "a"].map(|track| it.frames(track, "pts_time"));
        let ms: Vec<f64> = video
            .iter()
            .map(|at| (1e3 * (at - audio[0])).round())
            .collect();
        (
            ms,
            it.read("-v error -fps_mode passthrough -f streamhash -"),
        )
    });
    assert_eq!((sent.0.len(), sent.1.matches("SHA256").count()), (90, 2));
    assert_eq!(sent, got);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn other_codecs_go_through_ffmpeg() {
    for (codecs, conversion, audio) in [
        ("-c:a mp3", Conversion::ForBrowsers, "Audio: mp3"),
        ("-c:v flv1", Conversion::Always, "Audio: aac"),
    ] {
        let film = Film::made(&format!("{VIDEO} {SOUND} -t 3 {X264} {codecs} -f flv"));
        let got = published(&film, "ffmpeg", conversion).await;
        let described = got.read("-hide_banner");
        assert!(
            described.contains("Video: h264") && described.contains(audio),
            "{described}"
        );
        assert!(got.frames("v", "width").len() >= 90, "{codecs}");
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn an_encoder_is_told_why_it_is_refused_and_replaces_only_one_that_has_stalled() {
    let ffmpeg = tool("ffmpeg");
    let (stage, url) = (Stage::begin(), address("rtmp", "/live/key"));
    let publisher = stage.publish(&[&url]);
    publisher.logs("waiting for a publisher");
    let first = Encoder::sending(&ffmpeg, &format!("{VIDEO} {X264} -f flv {url}"));
    stage.wait_for_video();
    let film = Film::made(&format!("{VIDEO} -t 1 {X264} -f flv"));
    let send = |suffix| film.read(&format!("-v error -c copy -f flv {url}{suffix}"));
    assert!(send("s").contains("the stream key is wrong"));
    assert!(send("").contains("another encoder is publishing"));
    first.freeze();
    thread::sleep(Duration::from_secs(3));
    assert_eq!(send(""), "");
}

#[test]
#[ignore = "takes five minutes"]
fn audio_and_video_are_in_step_after_two_hours() {
    // Neither track's frames last whole milliseconds. Both change after two hours.
    let video = "color=black:s=32x32:r=30000/1001,negate=enable='gte(t,7200)'";
    let audio = "sine=r=44100,volume=0:enable='lt(t,7200)'";
    let film = Film::made(&format!(
        "-f lavfi -i {video} -f lavfi -i {audio} -t 7260 {X264} -f flv"
    ));
    let audio_after_s = |film: &Film| {
        let log = film.read(
            "-copyts -vf blackdetect,metadata=print -af silencedetect,ametadata=print -f null -",
        );
        let [audio, video] = ["lavfi.silence_end=", "lavfi.black_end="].map(|name| {
            let (_, rest) = log.rsplit_once(name).unwrap_or_else(|| panic!("{log}"));
            rest.split_whitespace()
                .next()
                .unwrap()
                .parse::<f64>()
                .unwrap()
        });
        assert!(video > 7_000.0, "{video}");
        audio - video
    };
    let sent = audio_after_s(&film);
    for options in [&[][..], &["--qualities", "144p"]] {
        let (stage, url) = (
            Stage::of(&["--rate", "50Mbit"]),
            address("rtmp", "/live/key"),
        );
        let publisher = stage.publish(&[&[url.as_str()], options].concat());
        publisher.logs("waiting for a publisher");
        let played = stage.url("live.mp4");
        let played = thread::spawn(move || {
            Film::made(&format!(
                "-rw_timeout 10000000 -f data -i {played} -map 0 -c copy -f data"
            ))
        });
        let words = format!("-readrate 120 -i {} -c copy -f flv", film.0.display());
        make("ffmpeg".as_ref(), &words, url.as_ref());
        let drift_ms = 1e3 * (audio_after_s(&played.join().unwrap()) - sent);
        println!("{options:?}: audio is {drift_ms:.0} ms later than it was sent");
        assert!(drift_ms.abs() <= 50.0);
    }
}
