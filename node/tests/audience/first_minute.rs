//! From the address to the first segment, and Ctrl-C.

use super::{
    FIRST_SEGMENT,
    show::{Show, assert_all_play, first_segments, size},
    wait_for_departures,
};
use crate::support::{
    benchmark::within,
    town::{Peer, ask, wait},
};
use std::{
    thread::sleep,
    time::{Duration, Instant},
};

/// Time enough for an audience on one machine to connect with its clusters.
const FIRST_TERM: Duration = Duration::from_secs(20);

/// Newcomers come and go, while others watch. Half of all keys are higher than the source's, so several are tried.
fn first_segment_beside(others: usize) {
    let show = Show::new();
    let _source = show.begin();
    let audience = show.audience(others);
    // Thirty nodes that enter their first term together saturate a small machine for seconds.
    if others >= 30 {
        show.wait_for_members(2);
        sleep(FIRST_TERM);
        assert_all_play(&audience);
    }
    for _ in 0..4 {
        let mut newcomer = [show.viewer(&[])];
        let took = first_segments(&mut newcomer);
        within(
            FIRST_SEGMENT,
            took,
            format!("the first segment beside {others} viewers"),
        );
        newcomer[0].node.take().unwrap().stop();
    }
}

#[test]
fn the_first_viewer_plays() {
    first_segment_beside(0);
}

#[test]
fn the_fourth_viewer_plays() {
    first_segment_beside(3);
}

#[test]
#[ignore = "runs 32 nodes for a minute"]
fn a_viewer_beside_thirty_others_plays() {
    first_segment_beside(30);
}

#[test]
fn others_notice_ctrl_c_at_once_and_the_place_is_kept() {
    let show = Show::new();
    let _source = show.begin();
    let mut viewers = show.audience(1);
    show.wait_for_members(2);
    let mut node = viewers[0].node.take().unwrap();
    let pressed = Instant::now();
    node.signal("-INT");
    wait_for_departures(&show, 0);
    let took = pressed.elapsed();
    within(Duration::from_secs(1), took, "Ctrl-C is noticed");
    // Without a goodbye it takes QUIC's idle timeout of 5 s.
    assert!(took < Duration::from_secs(4), "{took:?}");
    assert!(node.wait().success());
    let cluster = ask(show.at_source(&["cluster", "show"])).unwrap();
    assert_eq!(cluster["members"].as_array().unwrap().len(), 2);
}

#[test]
fn viewers_wait_for_a_source_that_is_away() {
    let show = Show::new();
    let file = show.town.path("watched.ts");
    let watch = |name: &str, output: &str| {
        let command = Peer::new(&show.town, name).on(&["watch", &show.address, "-o", output]);
        show.town.start(name, command)
    };
    let mut viewers = [show.viewer(&[])];
    let watcher = watch("watcher", file.to_str().unwrap());
    let quitters = [show.viewer(&[]).node.take().unwrap(), watch("quitter", "-")];
    for waiting in quitters.iter().chain(&viewers[0].node).chain([&watcher]) {
        waiting.logs("waiting for the source");
    }
    for mut quitter in quitters {
        quitter.signal("-INT");
        assert!(quitter.wait().success(), "{}", quitter.log());
    }
    assert!(!show.town.path("quitter").exists());

    let _source = show.begin();
    first_segments(&mut viewers);
    wait("the watcher's first segment", || {
        (size(&file) > 0).then_some(())
    });
    let status = ask(viewers[0].on(&["status"])).unwrap();
    assert_eq!(status["streams"][0]["address"], show.address);
}

#[test]
fn a_wrong_address_fails_at_once() {
    let (show, other) = (Show::new(), Show::new());
    let _source = show.source(&[]);
    let (stream, place) = show.address.split_once('@').unwrap();
    let (other_stream, _) = other.address.split_once('@').unwrap();
    let key = stream.rsplit('/').next().unwrap();
    let other_network = other_stream.split('/').next().unwrap();
    for (address, expected, says) in [
        (stream.to_owned(), 2, "ask for its whole address"),
        (format!("{stream}@nowhere"), 2, "invalid multiaddress"),
        (
            format!("{other_network}/{key}@{place}"),
            3,
            "not to the one you named",
        ),
        (format!("{other_stream}@{place}"), 6, "another key"),
    ] {
        let (code, _, error) = Peer::new(&show.town, "lost").run(&["node", "--join", &address]);
        assert!(
            code == expected && error.contains(says),
            "{address}: {code}, {error}"
        );
    }
}
