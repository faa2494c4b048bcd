//! `hamlet live --on-show`
#![cfg(unix)]

use super::{CLIP, MARKUP};
use crate::support::{
    hosts::Host,
    live::Live,
    town::{run, wait},
};
use std::{fs, os::unix::fs::PermissionsExt};

/// Writes a script that notes its environment, and then does this. Returns its path.
fn script(live: &Live, then: &str) -> String {
    let path = live.town.path("on show");
    let note = r#"printf '%s|%s|%s|%s\n' "$HAMLET_EVENT" "$HAMLET_SOURCE" "$HAMLET_TITLE" "$HAMLET_LINK" >>"$0.log""#;
    fs::write(&path, format!("#!/bin/sh\n{note}\n{then}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path.display().to_string()
}

fn events(live: &Live, count: usize) -> Vec<String> {
    wait(&format!("{count} events"), || {
        let log = fs::read_to_string(live.town.path("on show.log")).ok()?;
        Some(log.lines().map(str::to_owned).collect::<Vec<_>>()).filter(|it| it.len() >= count)
    })
}

#[test]
fn the_title_stays_text_a_slow_program_holds_nothing_up_and_stopping_ends_the_show() {
    let mut live = Live::on(Host::this());
    let title = format!("$(exit 1); `id` {MARKUP}");
    let hangs = r#"while [ "$HAMLET_EVENT" = begin ] && [ "$(grep -c . "$0.log")" = 1 ]; do sleep 0.1; done"#;
    let script = script(&live, hangs);
    live.start(&[
        "--clip",
        "--private",
        "--title",
        &title,
        "--on-show",
        &script,
    ]);
    let event = |live: &Live, name| format!("{name}|loop|{title}|{}", live.address("watch"));
    assert_eq!(events(&live, 1), [event(&live, "begin")]);
    wait("video", || {
        (live.ask(&["channel"])["phase"] == "live").then_some(())
    });
    live.stop();
    assert_eq!(events(&live, 2)[1..], [event(&live, "end")]);
}

#[test]
#[ignore = "needs ffmpeg"]
fn an_encoder_that_reconnects_is_one_show_which_is_over_later() {
    let mut live = Live::on(Host::this());
    live.start(&["--title", "Friday", "--on-show", &script(&live, "exit 3")]);
    for _ in 0..2 {
        let words = format!("-re -i {CLIP} -t 2 -c copy -f flv {}", live.rtmp());
        assert_eq!(run(live.encoder(&words)).0, 0);
        assert_eq!(events(&live, 1).len(), 1);
    }
    let event = |name| format!("{name}|encoder|Friday|{}", live.address("watch"));
    assert_eq!(events(&live, 2), ["begin", "end"].map(event));
    assert_eq!(live.ask(&["channel"])["phase"], "over");
    live.process
        .unwrap()
        .logs("(end) has failed: exit status: 3");
}

#[test]
fn a_show_is_announced_once_across_a_crash_and_a_restart_and_in_order() {
    let mut live = Live::on(Host::this());
    let note = r#"sleep 0.5; echo "$HAMLET_EVENT $HAMLET_SHOW $HAMLET_SOUND_CHECK" >>"$0.done""#;
    let script = script(&live, note);
    let done = |live: &Live| fs::read_to_string(live.town.path("on show.done")).unwrap_or_default();
    let begin = |live: &mut Live, title, count| {
        live.start(&["--clip", "--title", title, "--on-show", &script]);
        wait("video", || {
            (live.ask(&["channel"])["phase"] == "live").then_some(())
        });
        wait("the program", || {
            (done(live).lines().count() >= count).then_some(())
        });
    };
    begin(&mut live, "one", 1);
    drop(live.process.take());
    begin(&mut live, "one", 1);
    live.stop();
    assert_eq!(done(&live), "begin 1 \nend 1 true\n");
    begin(&mut live, "one", 3);
    drop(live.process.take());
    begin(&mut live, "two", 5);
    assert_eq!(
        done(&live),
        "begin 1 \nend 1 true\nresume 1 \nend 1 true\nbegin 2 \n"
    );
}

#[test]
fn a_shell_command_and_a_file_that_is_not_executable_are_refused() {
    let live = Live::on(Host::this());
    let (code, _, error) = run(live.town.on(0, &["live", "--on-show", CLIP]));
    assert!(code == 2 && error.contains("chmod +x"), "{error}");
    let (code, _, error) = run(live.town.on(0, &["live", "--on-show", "echo hello | wall"]));
    assert!(code == 2 && error.contains("into a script"), "{error}");
}
