//! `hamlet.exe` under Wine, which has no ffmpeg. `.ci/wine` sets it up.

use super::channel::CLIP;
use crate::support::{
    hosts::Host,
    live::Live,
    town::{run, wait},
};
use std::{env, fs, mem};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/wine`"]
async fn a_channel_on_windows_plays_in_a_browser_and_at_nodes_of_both_systems() {
    let windows = env::var_os("HAMLET_WINE").expect("run `.ci/long windows`");
    let mut live = Live::on(Host::this());
    let linux = mem::replace(&mut live.town.program, windows.clone().into());
    live.start(&["--keep", "1h"]);
    let obs = live.encoder(&format!(
        "-re -stream_loop -1 -i {CLIP} -c copy -f flv {}",
        live.rtmp()
    ));
    let _obs = live.town.start("obs", obs);
    live.playing().await.says("sharing", "Verified").await;

    for (name, program) in [("linux", linux), ("windows", windows.into())] {
        live.town.program = program;
        let file = live.town.path(&format!("{name}.ts")).display().to_string();
        let words = ["watch", live.address("join"), "--seconds", "8", "-o", &file];
        let (code, _, log) = run(live.at_viewer(name, &words));
        assert_eq!(code, 0, "{name}: {log}");
        let (_, frames, _) = run(live.encoder(&format!("-i {file} -an -f framecrc -")));
        assert!(
            (150..350).contains(&frames.lines().count()),
            "{name}: {frames}"
        );
    }
    assert_eq!(live.ask(&["channel"])["live"], true);
    wait("stored video", || {
        fs::read_dir(live.town.peer(0).join("video"))
            .ok()?
            .next()?
            .ok()
    });

    // Wine makes Ctrl-C of it.
    let mut process = live.process.take().unwrap();
    process.signal("-INT");
    assert!(
        process.wait().success() && !process.log().contains("other users"),
        "{}",
        process.log()
    );
    let before = live.addresses.clone();
    live.start(&[]);
    assert_eq!(live.addresses, before);
}
