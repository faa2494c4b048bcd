//! Real viewers come and go at a real source, and every one of them plays.

mod amendments;
mod first_minute;
mod flood;
mod home_networks;
mod reasons;
mod show;
mod terms;

use crate::support::{
    benchmark::within,
    hosts::Internet,
    tools::tool,
    town::{ask, free_ports, run, wait},
};
use show::{Show, Viewer, assert_all_play, assert_all_play_at, first_segments};
use std::{
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

/// The longest time from `hamlet node --join` to a player's first segment.
const FIRST_SEGMENT: Duration = Duration::from_secs(2);
/// The longest time from the end of an outage until video is back.
const RETURN: Duration = Duration::from_secs(3);

/// Waits until the source has noticed that all but this many peers are gone.
fn wait_for_departures(show: &Show, left: u64) {
    wait("the source to miss its viewers", || {
        (show.status()["links_connected"].as_u64()? <= left).then_some(())
    });
}

#[test]
fn the_only_viewer_vanishes_and_the_next_one_plays() {
    let show = Show::new();
    let _source = show.begin();
    let friend = show.audience(1);
    show.wait_for_members(2);
    drop(friend);
    wait_for_departures(&show, 0);
    let mut next = [show.viewer(&[])];
    let took = first_segments(&mut next);
    within(FIRST_SEGMENT, took, "the first segment");
    assert_all_play(&next);
}

#[test]
fn nine_of_ten_viewers_vanish_and_the_last_one_plays_on() {
    let show = Show::new();
    let _source = show.begin();
    let mut viewers = show.audience(10);
    show.wait_for_members(11);
    viewers.truncate(1);
    wait_for_departures(&show, 1);
    assert_all_play(&viewers);
}

#[test]
fn the_same_address_works_for_the_next_show() {
    let show = Show::new();
    let (node, publisher) = show.begin();
    let mut viewers = show.audience(5);
    show.wait_for_members(6);
    viewers.iter_mut().for_each(Viewer::vanish);
    publisher.stop();
    node.stop();

    let _source = show.begin();
    viewers.truncate(1);
    viewers[0].start(&[]);
    viewers.extend([show.viewer(&[]), show.viewer(&[])]);
    first_segments(&mut viewers);
    assert_all_play(&viewers);
}

#[test]
fn a_viewer_that_only_watches_plays() {
    let show = Show::new();
    let _source = show.begin();
    let _others = show.audience(3);
    show.wait_for_members(4);
    let mut watcher = [show.viewer(&["--watch-only"])];
    first_segments(&mut watcher);
    assert_all_play(&watcher);
}

#[test]
#[ignore = "needs root and iproute2"]
fn video_returns_when_the_uplink_of_the_source_recovers() {
    /// A segment that is delivered this soon after its cut is live video, not backlog.
    const LIVE_MS: u64 = 1_500;
    let mut internet = Internet::new();
    let host = internet.public();
    let show = Show::on(&host);
    let _source = show.begin();
    let viewers = show.audience_on(&vec![internet.public(); 6]);
    show.wait_for_members(7);
    // Little more than one copy of the stream.
    host.sh("tc qdisc add dev wan root tbf rate 500kbit burst 4k latency 300ms");
    sleep(Duration::from_secs(12));
    host.sh("tc qdisc del dev wan root");
    let recovered = Instant::now();
    for viewer in &viewers {
        wait("live video", || {
            let status = ask(viewer.on(&["status"]))?;
            let stream = &status["streams"][0];
            let age = stream["delay_ms"].as_u64()? + stream["idle_ms"].as_u64()?;
            (age <= LIVE_MS).then_some(())
        });
    }
    within(RETURN, recovered.elapsed(), "video is back");
    assert_all_play(&viewers);
}

#[test]
#[ignore = "takes a minute"]
fn an_encoder_with_the_default_rate_of_obs_plays() {
    const SECONDS: u64 = 70;
    let ffmpeg = tool("ffmpeg");
    let show = Show::new();
    let film = show.town.path("film.ts");
    let encoder = |words: String| {
        let mut command = Command::new(&ffmpeg);
        command
            .args(["-nostdin", "-v", "error"])
            .args(words.split(' '));
        command.current_dir(film.parent().unwrap());
        command
    };
    let (code, _, error) = run(encoder(format!(
        "-f lavfi -i testsrc2=s=320x180:r=30,noise=alls=60:allf=t -f lavfi -i sine -t {SECONDS} -c:v libx264 \
         -preset ultrafast -g 30 -b:v 6M -maxrate 6M -bufsize 3M -c:a aac -b:a 160k film.ts"
    )));
    assert_eq!(code, 0, "{error}");
    let bytes_per_s = show::size(&film) / SECONDS;

    let _source = show.source(&[]);
    let mut viewers = [show.viewer(&[])];
    let url = format!("rtmp://127.0.0.1:{}/live/KEY", free_ports(1));
    let _publisher = show.publish(&[&url]);
    let send = || {
        let command = encoder(format!("-re -i film.ts -c copy -f flv {url}"));
        show.town.start("encoder", command)
    };
    let mut sender = send();
    wait("the encoder to be taken", || {
        if sender.code().is_some() {
            sender = send();
        }
        (show.status()["streams"][0]["published"].as_u64()? > 0).then_some(())
    });
    first_segments(&mut viewers);
    // A stream may exceed its certified rate for a while before segments are dropped.
    wait("40 s of the stream", || {
        (viewers[0].played() > 40 * bytes_per_s).then_some(())
    });
    assert_all_play_at(&viewers, bytes_per_s);
}
