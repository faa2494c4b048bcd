//! Runs the recipes of the manual.

use super::private::{request, ticket_of};
use crate::support::{
    live::Live,
    town::{run, wait},
};
use serde_json::Value;
use std::fs;

const PRIVATE: &str = include_str!("../../../../docs/stream/private.md");
const RESTREAM: &str = include_str!("../../../../docs/stream/restream.md");

/// The commands on a page, without their comments.
fn commands(page: &str) -> Vec<String> {
    let lines = page
        .lines()
        .filter_map(|it| it.strip_prefix("    ")?.split(" # ").next());
    lines
        .map(|it| it.trim().replace(" --folder talks", ""))
        .collect()
}

#[test]
fn a_talk_for_one_organisation() {
    let commands = commands(PRIVATE);
    let words = |at: usize| commands[at].split(' ').skip(1).collect::<Vec<_>>();
    let live = Live::new(&[&words(0)[1..], &["--clip"]].concat());
    let printed = (1..commands.len()).map(|at| {
        let (code, out, error) = run(live.town.on(0, &words(at)));
        assert_eq!(code, 0, "{}: {error}", commands[at]);
        out
    });
    let [staff, guests, list, _] = &printed.collect::<Vec<_>>()[..] else {
        panic!("{commands:?}");
    };
    assert!(
        list.contains("Staff: expires") && list.contains(guests),
        "{list}"
    );
    let status = |link| {
        request(
            live.at(),
            "GET",
            &format!("/hls/live.m3u8?ticket={}", ticket_of(link)),
            "",
            b"",
        )
        .0
    };
    assert_eq!([staff, guests, ""].map(status), [200, 403, 403]);
}

#[test]
#[ignore = "needs ffmpeg"]
fn ffmpeg_passes_a_show_on_to_another_rtmp_service() {
    let (live, service) = (Live::new(&["--clip"]), Live::new(&[]));
    let control: Value =
        serde_json::from_slice(&fs::read(live.town.peer(0).join("control.json")).unwrap()).unwrap();
    let command = commands(RESTREAM)[0]
        .replace("127.0.0.1:8420", control["address"].as_str().unwrap())
        .replace("rtmp://live.example.org/app/STREAM_KEY", &service.rtmp());
    let _ffmpeg = live.town.start(
        "ffmpeg",
        live.encoder(command.strip_prefix("ffmpeg ").unwrap()),
    );
    wait("the show", || {
        (service.ask(&["channel"])["live"] == true).then_some(())
    });
    let (code, frames, error) = run(live.encoder(&format!(
        "-i {} -t 1 -f framecrc -",
        service.address("playlist")
    )));
    assert!(
        code == 0 && frames.contains("1280x720") && frames.contains("#media_type 1: audio"),
        "{frames} {error}"
    );
}
