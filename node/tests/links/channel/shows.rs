//! `hamlet shows`

use crate::support::{
    live::Live,
    tools::tool,
    town::{run, wait},
};
use serde_json::Value;
use std::{process::Command, thread::sleep, time::Duration};

/// Exports a show, and returns the file.
pub fn export(live: &Live, number: &str, name: &str) -> String {
    export_with_code(live, number, name, 0)
}

fn export_with_code(live: &Live, number: &str, name: &str, expected: i32) -> String {
    let file = live.town.path(name).display().to_string();
    let (code, _, error) = run(live.town.on(0, &["shows", "export", number, "-o", &file]));
    assert_eq!(code, expected, "{error}");
    file
}

/// The time and one more entry of each frame that ffprobe decodes from this filter graph, without any complaint.
fn probe(graph: &str, entry: &str) -> Vec<(f64, f64)> {
    let mut ffprobe = Command::new(tool("ffprobe"));
    ffprobe.args([
        "-v",
        "error",
        "-of",
        "json",
        "-f",
        "lavfi",
        graph,
        "-show_entries",
        "frame=pts_time:frame_tags",
    ]);
    let (_, json, error) = run(ffprobe);
    assert_eq!(error, "");
    let number = |it: &Value| it.as_str().unwrap().parse().unwrap();
    let frames = serde_json::from_str::<Value>(&json).unwrap()["frames"].take();
    frames
        .as_array()
        .unwrap()
        .iter()
        .map(|it| (number(&it["pts_time"]), number(&it["tags"][entry])))
        .collect()
}

/// When a value rises above a level.
fn onsets(values: &[(f64, f64)], level: f64) -> Vec<f64> {
    values
        .windows(2)
        .filter(|it| it[0].1 < level && level <= it[1].1)
        .map(|it| it[1].0)
        .collect()
}

/// The width of each frame in a file.
pub fn widths(file: &str) -> Vec<u32> {
    let mut ffprobe = Command::new(tool("ffprobe"));
    ffprobe.args([
        "-select_streams",
        "v",
        "-show_entries",
        "frame=width",
        "-of",
        "default=nw=1:nk=1",
        file,
    ]);
    run(ffprobe)
        .1
        .lines()
        .filter_map(|it| it.parse().ok())
        .collect()
}

#[test]
#[ignore = "needs ffmpeg"]
fn an_export_has_every_frame_in_step_with_its_sound_after_a_crash_and_an_encoders_return() {
    let mut live = Live::new(&["--keep-shows", "2", "--title", "Friday"]);
    // It flashes and beeps once a second.
    let encoder = |live: &Live, size: &str, seconds: u32, hz: u32| {
        let now = "between(mod(t,1),0.48,0.63)";
        let video =
            format!("-re -f lavfi -i color=black:{size}:25,drawbox=c=white:t=fill:enable='{now}'");
        let audio = format!("-re -f lavfi -i aevalsrc='sin(3000*t)*{now}':s={hz}");
        live.encoder(&format!("{video} {audio} -t {seconds} -c:v libx264 -preset ultrafast -bf 2 -g 25 -pix_fmt yuv420p -c:a aac -f flv {}", live.rtmp()))
    };
    let obs = live.town.start("obs", encoder(&live, "160x90", 99, 48_000));
    wait("two seconds", || {
        let show = live.ask(&["shows"]).get(0)?.clone();
        (show["to_unix_ms"].as_u64()? >= show["from_unix_ms"].as_u64()? + 2000).then_some(())
    });
    let (code, _, error) = run(live.town.on(0, &["shows", "remove", "1"]));
    assert!(code == 5 && error.contains("is being recorded"), "{error}");
    assert_eq!(run(live.town.on(0, &["shows", "pin", "1"])).0, 0);
    live.process.take().unwrap().kill();
    drop(obs);
    live.start(&["--keep-shows", "2"]);
    for size in ["320x180", "128x72"] {
        assert_eq!(run(encoder(&live, size, 2, 48_000)).0, 0);
        sleep(Duration::from_secs(1));
        wait("its end", || {
            (live.ask(&["channel"])["live"] == false).then_some(())
        });
    }

    // The crash has left a gap.
    let [mp4, ts] = ["show.MP4", "show.ts"].map(|it| export_with_code(&live, "1", it, 1));
    let frames = widths(&mp4);
    assert_eq!(frames, widths(&ts));
    assert!(
        frames.ends_with(&[[320; 50], [128; 50]].concat()),
        "{frames:?}"
    );
    let flashes = onsets(
        &probe(
            &format!("movie={mp4},scale=16:16,signalstats"),
            "lavfi.signalstats.YAVG",
        ),
        128.0,
    );
    let beeps = onsets(
        &probe(
            &format!("amovie={mp4},astats=metadata=1:reset=1"),
            "lavfi.astats.1.Max_level",
        ),
        0.3,
    );
    assert!(flashes.len() >= 6, "{flashes:?}");
    for flash in flashes[..2].iter().chain(&flashes[flashes.len() - 4..]) {
        assert!(
            beeps.iter().any(|beep| (beep - flash).abs() < 0.05),
            "{flashes:?} {beeps:?}"
        );
    }
    let (_, frame, error) =
        run(live.encoder(&format!("-sseof -0.5 -i {mp4} -an -frames 1 -f framecrc -")));
    assert!(
        frame.contains("128x72") && error.is_empty(),
        "{frame} {error}"
    );

    // Players keep the first sample rate of a track.
    assert_eq!(run(encoder(&live, "128x72", 3, 44_100)).0, 0);
    let changed = export_with_code(&live, "1", "changed.mp4", 1);
    let mut ffprobe = Command::new(tool("ffprobe"));
    ffprobe.args([
        "-select_streams",
        "a",
        "-show_frames",
        "-show_format",
        "-v",
        "debug",
        &changed,
    ]);
    let (_, described, log) = run(ffprobe);
    assert!(log.contains("48000 Hz") && !log.contains("44100"), "{log}");
    assert!(described.contains("TAG:title=Friday") && described.contains("TAG:creation_time=20"));
    assert!(widths(&changed).len() > frames.len() + 50);

    live.stop();
    assert!(
        run(live.town.on(0, &["shows"]))
            .1
            .contains("hidden, pinned  Friday")
    );
    let codes = ["remove", "unpin", "remove", "remove"]
        .map(|it| run(live.town.on(0, &["shows", it, "1"])).0);
    assert_eq!(codes, [5, 0, 0, 5]);
}

#[test]
#[ignore = "needs ffmpeg"]
fn an_export_has_every_audio_track() {
    let mut live = Live::new(&[]);
    let film = live.town.path("film.ts").display().to_string();
    let sources = "-f lavfi -i testsrc2=s=64x36 -f lavfi -i sine=440 -f lavfi -i sine=880";
    let words = format!("{sources} -t 4 -map 0 -map 1 -map 2 -c:v libx264 -g 25 -c:a aac {film}");
    assert_eq!(run(live.encoder(&words)).0, 0);
    live.start(&["--keep-shows", "1", &film]);
    live.process.as_ref().unwrap().logs("has ended");
    live.stop();
    let hashes =
        |file: &str| run(live.encoder(&format!("-i {file} -map 0:a -t 3 -f streamhash -"))).1;
    let exported = hashes(&export(&live, "1", "show.mp4"));
    assert_eq!((exported.lines().count(), exported), (2, hashes(&film)));
}
