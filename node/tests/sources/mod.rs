//! Sources for `hamlet publish`, sent by real encoders or written by real tools.

mod encoder;
mod film;
mod lowering;
mod rtmp;
mod rtmp_client;
mod slides;
mod stage;
#[cfg(target_os = "linux")]
mod strangers;
#[cfg(unix)]
mod transcoding;

use crate::support::{
    benchmark::within,
    tools::tool,
    town::{free_ports, wait},
};
use encoder::{Encoder, SOUND, VIDEO, X264, make};
use hamlet_overlay::network::genesis::Parameters;
use hamlet_video::ingest::{self, source};
use stage::Stage;
use std::{
    net::{TcpListener, UdpSocket},
    process::Stdio,
    thread::sleep,
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, time};

/// An SRT or RTMP address on a free port.
fn address(protocol: &str, rest: &str) -> String {
    format!("{protocol}://127.0.0.1:{}{rest}", free_ports(1))
}

#[test]
#[ignore = "needs ffmpeg"]
fn nothing_keeps_the_port_when_a_publisher_ends() {
    let stage = Stage::begin();
    let port = free_ports(1);
    for (protocol, ends) in [
        ("rtmp", ["-INT", "-TERM", "-HUP", "-KILL"]),
        ("srt", ["-KILL", "-HUP", "-TERM", "-INT"]),
    ] {
        let url = format!("{protocol}://127.0.0.1:{port}/live/key");
        for end in ends {
            let mut publisher = stage.publish(&[&url]);
            publisher.logs("waiting for a publisher");
            // ffmpeg listens a moment later.
            wait("the port in use", || match protocol {
                "rtmp" => TcpListener::bind(("127.0.0.1", port)).err(),
                _ => UdpSocket::bind(("127.0.0.1", port)).err(),
            });
            publisher.signal(end);
            publisher.wait();
            let ended = Instant::now();
            // An ffmpeg that was left behind would keep it for ever.
            wait("a free port", || match protocol {
                "rtmp" => TcpListener::bind(("127.0.0.1", port)).map(drop).ok(),
                _ => UdpSocket::bind(("127.0.0.1", port)).map(drop).ok(),
            });

            within(
                Duration::from_secs(10),
                ended.elapsed(),
                format!("{protocol}, {end}: the port is free"),
            );
        }
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_publisher_that_lost_its_network_can_return() {
    let ffmpeg = tool("ffmpeg");
    for (protocol, rest, format) in [("rtmp", "/live/key", "flv"), ("srt", "", "mpegts")] {
        let stage = Stage::begin();
        let url = address(protocol, rest);
        let publisher = stage.publish(&[&url]);
        publisher.logs("waiting for a publisher");
        let words = format!("{VIDEO} {SOUND} {X264} -f {format} {url}");
        let lost = Encoder::sending(&ffmpeg, &words);
        publisher.logs("a publisher has come");
        stage.wait_for_video();
        lost.freeze();
        let frozen = Instant::now();
        publisher.logs("the publisher has left");
        within(
            Duration::from_secs(20),
            frozen.elapsed(),
            format!("{protocol}: the publisher is missed"),
        );
        let _returned = Encoder::taken(&ffmpeg, &words, || {
            publisher.log().matches("a publisher has come").count() == 2
        });
        stage.wait_for_video();
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn rtmp_is_for_those_who_know_the_key() {
    let ffmpeg = tool("ffmpeg");
    let stage = Stage::begin();
    let url = address("rtmp", "/live/s3cret");
    let publisher = stage.publish(&[&url, "--log", "debug"]);
    publisher.logs("waiting for a publisher");
    let words = format!("{VIDEO} {X264} -f flv");
    let wrong = url.replace("s3cret", "wrong");
    let mut stranger = Encoder::sending(&ffmpeg, &format!("{words} {wrong}"));
    publisher.logs("a publisher was refused");
    wait("the stranger's end", || {
        (!stranger.is_sending()).then_some(())
    });
    assert!(!publisher.log().contains("has come"));
    let _owner = Encoder::taken(&ffmpeg, &format!("{words} {url}"), || {
        publisher.log().contains("a publisher has come")
    });
    stage.wait_for_video();
    assert!(!publisher.log().contains("s3cret"), "{}", publisher.log());
}

#[test]
#[ignore = "needs ffmpeg"]
fn sound_tracks_may_be_silent_or_several() {
    let ffmpeg = tool("ffmpeg");
    // The tables name a sound track that brings nothing. (An ffmpeg without an end would look for sound for ever.)
    let mute = "-t 30 -bsf:a noise=drop=1 -max_interleave_delta 100000";
    let stage = Stage::begin();
    let url = address("rtmp", "/live/key");
    let publisher = stage.publish(&[&url]);
    publisher.logs("waiting for a publisher");
    let begun = Instant::now();
    // There is no second key frame, and sound is given up when all ends, after 30 s.
    let words = format!("{VIDEO} {SOUND} {X264} -g 9999 {mute} -f flv {url}");
    let mut encoder = Encoder::sending(&ffmpeg, &words);
    stage.wait_for_video();
    within(
        Duration::from_secs(25),
        begun.elapsed(),
        "video without its sound plays",
    );
    assert!(
        encoder.is_sending(),
        "they waited for sound, or for the second key frame"
    );
    drop(publisher);

    let url = address("srt", "");
    let publisher = stage.publish(&[&url]);
    publisher.logs("waiting for a publisher");
    let words = format!("{VIDEO} {SOUND} {X264} {mute} -f mpegts {url}");
    let encoder = Encoder::sending(&ffmpeg, &words);
    stage.wait_for_video();
    drop(encoder);
    publisher.logs("the publisher has left");
    let two = format!("{VIDEO} {SOUND} {SOUND} -map 0 -map 1 -map 2 {X264} -f mpegts {url}");
    let _encoder = Encoder::taken(&ffmpeg, &two, || {
        let streams = stage.probe(&ffmpeg);
        streams.matches("Audio: aac").count() == 2
    });
}

#[test]
fn publishing_again_begins_at_once() {
    let stage = Stage::begin();
    for _ in 0..3 {
        let mut publisher = stage.publish(&["--clip"]);
        stage.wait_for_video();
        sleep(Duration::from_secs(1));
        let newest = stage.published();
        publisher.signal("-INT");
        assert!(publisher.wait().success());
        sleep(Duration::from_millis(1_200));
        let last = stage.published();
        assert!(last <= newest + 12, "{newest}, then {last}");
        sleep(Duration::from_millis(500));
        assert_eq!(stage.published(), last);
    }
    let first = stage.publish(&["--clip"]);
    let mut second = stage.publish(&["--clip"]);
    // One of them was there first, and goes on.
    wait("a refusal", || {
        second
            .code()
            .or(first.log().contains("already").then_some(4))
    });
}

#[test]
fn a_pipe_may_bring_nothing_yet() {
    let stage = Stage::begin();
    let mut publisher = stage.start(&["-"], Stdio::piped());
    publisher.logs("publishing through the node");
    publisher.signal("-INT");
    assert!(publisher.wait().success());
}

#[test]
fn a_stream_outlives_its_node() {
    let mut stage = Stage::begin();
    let mut publisher = stage.publish(&["--clip", "--wait", "20"]);
    stage.wait_for_video();
    stage.restart();
    publisher.logs("the stream goes on if it is back");
    stage.wait_for_video();
    publisher.signal("-INT");
    assert!(publisher.wait().success());
    let mut publisher = stage.publish(&["--clip", "--wait", "1"]);
    stage.wait_for_video();
    stage.end();
    assert_eq!(publisher.wait().code(), Some(6), "{}", publisher.log());
}

#[test]
#[ignore = "needs ffmpeg"]
fn containers_are_published_as_they_are() {
    let ffmpeg = tool("ffmpeg");
    let stage = Stage::begin();
    let folder = stage.folder();
    // The last one is what camcorders and some receivers write.
    for name in ["film.mp4", "film.mkv", "film.mov", "film.flv", "film.m2ts"] {
        let file = folder.join(name);
        make(&ffmpeg, &format!("{VIDEO} {SOUND} -t 2 {X264}"), &file);
        let mut publisher = match name {
            "film.mkv" => stage.publish_piped("-", &file),
            "film.flv" => stage.publish_piped("/dev/stdin", &file),
            _ => stage.publish(&[file.to_str().unwrap()]),
        };
        let begun = Instant::now();
        let about = stage.wait_for_video();
        // Blu-ray, for which the last one is made, knows no AAC.
        let heard = about["audio"].is_object() || name == "film.m2ts";
        assert!(heard, "{name}: {about}");
        assert!(publisher.wait().success(), "{name}: {}", publisher.log());
        assert!(
            begun.elapsed() > Duration::from_secs(1),
            "{name} was hurried"
        );
    }
    for name in ["film.mp4", "film.m2ts"] {
        let file = folder.join(name);
        let mut publisher = stage.publish(&[file.to_str().unwrap(), "--loop"]);
        stage.wait_for_video();
        // Its end comes and goes.
        sleep(Duration::from_secs(3));
        stage.wait_for_video();
        assert_eq!(publisher.code(), None, "{}", publisher.log());
    }
}

/// FLV as encoders send it by enhanced RTMP: the same frames, each with the name of its codec.
fn enhanced(flv: &[u8]) -> Vec<u8> {
    let (header, mut tags) = flv.split_at(13);
    let mut enhanced = header.to_vec();
    while tags.len() > 11 {
        let length = u32::from_be_bytes([0, tags[1], tags[2], tags[3]]) as usize;
        let (tag, rest) = tags.split_at(11 + length + 4);
        let mut body = tag[11..11 + length].to_vec();
        if tag[0] == 9 {
            let kind = [0x80 | body[0] & 0x70 | body[1]];
            body.splice(..2, [&kind[..], b"hvc1"].concat());
        }
        enhanced.push(tag[0]);
        enhanced.extend_from_slice(&(body.len() as u32).to_be_bytes()[1..]);
        enhanced.extend_from_slice(&tag[4..11]);
        enhanced.extend_from_slice(&body);
        enhanced.extend_from_slice(&(body.len() as u32 + 11).to_be_bytes());
        tags = rest;
    }
    enhanced
}

#[test]
#[ignore = "needs ffmpeg"]
fn video_that_is_new_to_ffmpeg_is_named() {
    let ffmpeg = tool("ffmpeg");
    let stage = Stage::begin();
    let file = stage.folder().join("film.flv");
    make(&ffmpeg, &format!("{VIDEO} {SOUND} -t 2 {X264}"), &file);
    std::fs::write(&file, enhanced(&std::fs::read(&file).unwrap())).unwrap();
    // An ffmpeg that knows them takes them, and then browsers do not.
    stage.publish(&[file.to_str().unwrap()]).logs("HEVC");
}

#[test]
fn a_stream_over_its_certificate_is_told_what_to_do() {
    let stage = Stage::of(&["--rate", "100kbit"]);
    let publisher = stage.publish(&["--clip"]);
    publisher.logs("and its certificate allows 100kbit");
    assert!(publisher.log().contains("--transcode"));
}

#[test]
#[ignore = "needs ffmpeg"]
fn files_that_browsers_cannot_play_are_converted_or_refused_unless_their_format_is_named() {
    let ffmpeg = tool("ffmpeg");
    let stage = Stage::begin();
    let folder = stage.folder();
    let open = "-c:v libx264 -pix_fmt yuv420p -c:a aac -x264-params open-gop=1:keyint=15:bframes=3:scenecut=0:b-adapt=0";
    for (name, codecs, said) in [
        (
            "hevc.ts",
            "-c:v libx265 -preset ultrafast -x265-params log-level=none -c:a aac",
            "HEVC",
        ),
        (
            "tv.ts",
            "-c:v mpeg2video -c:a mp2",
            "MPEG-2 video and MPEG audio",
        ),
        (
            "dolby.ts",
            "-c:v libx264 -preset ultrafast -pix_fmt yuv420p -c:a ac3",
            "AC-3",
        ),
        ("open.ts", open, "key frames that stand alone"),
        (
            "deep.mp4",
            "-c:v libx264 -preset ultrafast -pix_fmt yuv444p -c:a aac",
            "",
        ),
        (
            "camera.mov",
            "-c:v libx264 -preset ultrafast -pix_fmt yuv420p -c:a pcm_s16le",
            "",
        ),
        (
            "small.webm",
            "-c:v libvpx -deadline realtime -c:a libopus",
            "",
        ),
    ] {
        let file = folder.join(name);
        make(&ffmpeg, &format!("{VIDEO} {SOUND} -t 4 {codecs}"), &file);
        let file = file.to_str().unwrap();
        if !said.is_empty() {
            let publisher = stage.publish(&[file, "--format", "ts"]);
            publisher.logs(said);
            assert!(publisher.log().contains("--transcode"));
            stage.node.logs(said);
        }
        let mut refused = stage.publish(&[file, "--ffmpeg", "/nowhere/ffmpeg"]);
        assert!(
            !refused.wait().success() && refused.log().contains("install it"),
            "{name}"
        );
        let mut publisher = stage.publish(&[file, "--loop"]);
        stage.wait_for_codecs("avc1", "mp4a", &mut publisher);
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn live_sources_are_converted_too() {
    let ffmpeg = tool("ffmpeg");
    for protocol in ["udp", "srt"] {
        let stage = Stage::begin();
        let url = address(protocol, "");
        let mut publisher = stage.publish(&[&url, "--transcode"]);
        publisher.logs("waiting for");
        let words = format!("{VIDEO} {SOUND} -c:v mpeg2video -g 15 -c:a mp2 -f mpegts {url}");
        let encoder = Encoder::sending(&ffmpeg, &words);
        stage.wait_for_codecs("avc1", "mp4a", &mut publisher);
        drop(encoder);
        publisher.logs("the publisher has left");
        let words = format!("{VIDEO} {SOUND} {X264} -f mpegts {url}");
        let _encoder = Encoder::taken(&ffmpeg, &words, || {
            publisher.log().matches("a publisher has come").count() == 2
        });
        stage.wait_for_video();
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn mpeg_ts_comes_in_rtp() {
    let ffmpeg = tool("ffmpeg");
    let stage = Stage::begin();
    let url = address("udp", "");
    let publisher = stage.publish(&[&url]);
    publisher.logs("waiting for");
    let to = url.replace("udp", "rtp");
    let _encoder = Encoder::sending(
        &ffmpeg,
        &format!("{VIDEO} {SOUND} {X264} -f rtp_mpegts {to}"),
    );
    stage.wait_for_video();
    assert!(!publisher.log().contains("left out"), "{}", publisher.log());
    assert!(
        !stage.node.log().contains("left out"),
        "{}",
        stage.node.log()
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "needs ffmpeg"]
async fn sound_that_pauses_does_not_stop_the_video() {
    let ffmpeg = tool("ffmpeg");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("talk.ts");
    let talk = "-f lavfi -i sine=r=48000:d=12,aselect='lt(mod(t\\,6)\\,2)'";
    make(
        &ffmpeg,
        &format!("{talk} {VIDEO} -map 1 -map 0 -t 12 {X264}"),
        &file,
    );
    let (input, format) = source::open(&file, &ffmpeg, None).await.unwrap();
    let options = ingest::Options::new(
        format,
        None,
        &Parameters::for_init(),
        "4Mbit".parse().unwrap(),
    );
    let (sender, mut segments) = mpsc::channel(1);
    let ingest = tokio::spawn(ingest::run(input, options, sender));
    let (begun, second) = (time::Instant::now(), Duration::from_secs(1));
    while time::timeout(second, segments.recv())
        .await
        .expect("a segment in each second")
        .is_some()
    {}
    ingest.await.unwrap().unwrap();
    assert!(begun.elapsed() > 11 * second, "{:?}", begun.elapsed());
}

#[cfg(target_os = "linux")]
#[test]
fn a_stream_waits_while_the_disk_is_full_and_goes_on_by_itself() {
    let stage = Stage::begin();
    let node = &stage.node;
    node.set_full(true);
    let _publisher = stage.publish(&["--clip"]);
    node.logs("the stream has stopped");
    sleep(Duration::from_secs(1));
    assert_eq!(stage.published(), 0);
    assert_eq!(node.log().matches("has stopped").count(), 1);
    node.set_full(false);
    stage.wait_for_video();
    node.logs("there is room again");
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_file_that_is_cut_off_is_published_and_fails() {
    let stage = Stage::begin();
    let file = stage.folder().join("film.mkv");
    make(&tool("ffmpeg"), &format!("{VIDEO} -t 2 {X264}"), &file);
    let whole = std::fs::read(&file).unwrap();
    for (length, code) in [(whole.len() * 3 / 4, 5), (whole.len(), 0)] {
        std::fs::write(&file, &whole[..length]).unwrap();
        let mut publisher = stage.publish(&[file.to_str().unwrap()]);
        assert_eq!(publisher.wait().code(), Some(code), "{}", publisher.log());
        assert_eq!(publisher.log().contains("is cut off"), code == 5);
        assert!(stage.published() > 0);
    }
}

/// What publishers send to an address.
async fn listen(ffmpeg: &str, url: &str, conversion: source::Conversion) -> ingest::Input {
    let ffmpeg = ingest::ffmpeg::Ffmpeg::new(ffmpeg);
    let opening = source::Opening {
        transcoder: ingest::transcoder::Transcoder::new(ffmpeg, None, Default::default()),
        conversion,
        repeat: false,
    };
    let listening = opening.listen(url.parse().unwrap(), Default::default());
    listening.await.unwrap()
}
