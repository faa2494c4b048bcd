//! A channel whose folder, terminal or encoder misbehaves.

use super::{
    CLIP, ask,
    private::{change, overview},
    replay::archive,
    shows::export,
};
use crate::support::{
    hosts::Host,
    live::Live,
    tools::{unshare, write_script},
    town::{self, free_ports, run, wait},
};
use serde_json::{Value, json};
use std::{
    fs,
    io::Write,
    os::unix::fs::{MetadataExt, PermissionsExt, chown},
    path::{Path, PathBuf},
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

fn about(live: &Live) -> Value {
    let answer = ask(live.at(), "GET", "/about.json").1;
    serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap()
}

fn has_video(live: &Live) -> bool {
    let master = ask(live.at(), "GET", "/hls/live.m3u8").1;
    let playlist = master.lines().find(|it| it.contains(".m3u8"));
    playlist.is_some_and(|it| {
        ask(live.at(), "GET", &format!("/hls/{it}"))
            .1
            .contains("#EXTINF")
    })
}

#[test]
fn recordings_move_with_the_folder_and_pinning_offers_none() {
    let mut live = Live::new(&["--clip", "--keep-shows", "2"]);
    wait("a recording", || live.ask(&["shows"]).get(0).map(drop));
    live.stop();
    let stored = live.ask(&["shows"]);

    let file = live.town.path("peer.tar").display().to_string();
    for verb in ["export", "import"] {
        let (code, _, error) = run(live.town.on(0, &["folder", verb, &file]));
        assert_eq!(code, 0, "{error}");
        assert_eq!(live.town.peer(0).exists(), verb == "import");
    }
    live.start(&[]);
    assert_eq!(live.ask(&["shows"]), stored);
    assert_eq!(run(live.town.on(0, &["shows", "pin", "1"])).0, 0);
    assert_eq!(about(&live)["shows"], Value::Null);
    assert_eq!(run(live.town.on(0, &["shows", "offer", "1"])).0, 0);
    assert_eq!(about(&live)["shows"][0]["number"], 1);
}

/// The files and folders from here down that others than their owner may use.
fn exposed(path: &Path) -> Vec<PathBuf> {
    let is_exposed = fs::metadata(path).unwrap().mode() & 0o077 != 0;
    let below = fs::read_dir(path).into_iter().flatten();
    let below = below.flat_map(|it| exposed(&it.unwrap().path()));
    below.chain(is_exposed.then(|| path.into())).collect()
}

#[test]
fn all_that_a_channel_writes_is_private_also_in_a_folder_that_was_not() {
    let mut live = Live::on(Host::this());
    fs::create_dir_all(live.town.peer(0)).unwrap();
    fs::set_permissions(live.town.peer(0), fs::Permissions::from_mode(0o755)).unwrap();
    let program = live.town.path("hamlet");
    let script = format!("umask 0; exec {:?} \"$@\"", live.town.program);
    write_script(&program, &script);
    live.town.program = program;
    live.start(&["--clip", "--chat", "--keep-shows", "1"]);
    wait("a recording", || live.ask(&["shows"]).get(0).map(drop));
    change(&live, &json!({ "profile": { "name": "Owl" } }));
    change(&live, &json!({ "chat": { "slow_s": 5 } }));
    let link = live.town.path("link.json").display().to_string();
    assert_eq!(run(live.town.on(0, &["link", "--json", &link])).0, 0);
    live.stop();
    let written = [
        live.town.peer(0),
        link.into(),
        export(&live, "1", "show.ts").into(),
    ];
    assert_eq!(
        written.map(|it| exposed(&it)).concat(),
        Vec::<PathBuf>::new()
    );
}

#[test]
#[ignore = "needs root"]
fn what_root_changes_in_the_folder_of_a_service_stays_that_of_its_user() {
    const USER: u32 = 10_001;
    let mut live = Live::new(&["--clip", "--keep-shows", "1"]);
    wait("a recording", || live.ask(&["shows"]).get(0).map(drop));
    live.stop();
    let [lock, list] = [
        live.town.peer(0).join("lock"),
        archive(&live).join("shows.json"),
    ];
    fs::remove_file(&lock).unwrap();
    for file in [&lock, &list] {
        chown(file.parent().unwrap(), Some(USER), Some(USER)).unwrap();
    }
    assert_eq!(run(live.town.on(0, &["shows", "offer", "1"])).0, 0);
    assert_eq!(
        [lock, list].map(|it| fs::metadata(it).unwrap().uid()),
        [USER; 2]
    );
}

#[test]
fn damaged_files_are_diagnosed_and_the_channel_is_live() {
    let mut live = Live::new(&["--keep-shows", "2"]);
    live.stop();
    let (folder, names) = (
        live.town.peer(0),
        ["picture", "profile.json", "chat.json", "shows.json"],
    );
    for name in names {
        let folder = if name == "shows.json" {
            archive(&live)
        } else {
            folder.clone()
        };
        fs::write(folder.join(name), "{ cut off").unwrap();
    }
    live.start(&["--clip", "--chat"]);
    wait("video", || has_video(&live).then_some(()));
    let (code, found, _) = run(live.town.on(0, &["doctor"]));
    assert_ne!(code, 0);
    for name in names {
        assert!(found.contains(name), "{name}: {found}");
        live.process.as_ref().unwrap().logs(name);
    }
}

#[test]
fn a_log_that_nobody_reads_stops_neither_video_nor_the_process() {
    let live = Live::on(Host::this());
    let [port, web_port, rtmp_port] = [0, 1, 2].map(|it| (live.town.port + it).to_string());
    let mut command = live.town.on(0, &["live", "--clip", "--log", "debug"]);
    command.args(["--host", "127.0.0.1", "--http", "127.0.0.1:0"]);
    command.args(["--port", &port, "--web-port", &web_port]);
    command.args(["--rtmp-port", &rtmp_port]);
    let (reader, writer) = std::io::pipe().unwrap();
    let mut filler = writer.try_clone().unwrap();
    thread::spawn(move || filler.write_all(&vec![0; 1 << 20]));
    command.stdout(Stdio::null()).stderr(writer);
    let process = live.town.start_as_it_is("live", command);
    let published = || live.town.ask(0, &["status"])?["streams"][0]["published"].as_u64();
    let before = wait("video", || published().filter(|it| *it > 10));
    drop(reader);
    wait("more", || published().filter(|it| *it > before + 10));
    process.stop();
}

#[test]
fn a_change_that_the_disk_has_refused_is_stored_when_the_node_stops() {
    let mut live = Live::new(&["--clip", "--keep-shows", "2"]);
    wait("a recording", || live.ask(&["shows"]).get(0).map(drop));
    // Without video nothing else writes the list.
    live.stop();
    live.start(&["--keep-shows", "2"]);
    let in_the_way = archive(&live).join("shows.json.new");
    fs::create_dir(&in_the_way).unwrap();
    assert_ne!(run(live.town.on(0, &["shows", "offer", "1"])).0, 0);
    fs::remove_dir(in_the_way).unwrap();
    live.stop();
    assert_eq!(live.ask(&["shows"])[0]["public"], true);
}

#[test]
#[ignore = "needs root"]
fn a_first_start_on_a_full_disk_leaves_nothing_in_the_way_of_the_next() {
    let town = town::Town::at(free_ports(8), 1);
    let disk = town.path("disk");
    fs::create_dir(&disk).unwrap();
    let script = r#"mount -t tmpfs -o size=1m tmpfs "$1" && fallocate -l "$((1024 - $2))K" "$1/fill" || exit
        ip link set lo up; timeout 20 "$0" live --private --host 127.0.0.1 --folder "$1/channel"; echo $?; ls "$1/channel""#;
    for free_kb in ["0", "4", "8", "12"] {
        let mut command = unshare("--mount");
        command.args(["--net", "sh", "-c", script]);
        command.arg(town.hamlet(&[]).get_program()).arg(&disk);
        command.arg(free_kb).env("HAMLET_NO_UPNP", "1");
        let (_, left, error) = run(command);
        let left = Vec::from_iter(left.lines().filter(|it| *it != "hamlet.toml"));
        assert_eq!(left, ["8"], "{free_kb} kB: {error}");
        assert!(error.contains("make room"), "{free_kb} kB: {error}");
    }
}

#[test]
fn a_show_goes_on_while_recording_is_switched_off() {
    let live = Live::new(&["--clip", "--keep-shows", "2"]);
    let record = |on| {
        change(
            &live,
            &json!({ "switch": { "name": "recording", "on": on } }),
        )
    };
    wait("a recording", || live.ask(&["shows"]).get(0).map(drop));
    assert_eq!(run(live.town.on(0, &["shows", "hide", "1"])).0, 0);
    record(false);
    // Without video, a show is over by then.
    thread::sleep(Duration::from_secs(32));
    record(true);
    let shows = wait("more of it", || {
        Some(live.ask(&["shows"])).filter(|it| it[0]["missing_ms"] != 0 || it[0]["number"] != 1)
    });
    assert_eq!(shows[0]["number"], 1, "{shows}");
    assert_eq!(about(&live)["shows"], json!([]));
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_hidden_show_is_not_served_once_it_has_stopped() {
    let live = Live::new(&["--keep-shows", "2"]);
    let words = format!(
        "-re -stream_loop -1 -i {CLIP} -c copy -f flv {}",
        live.rtmp()
    );
    let obs = live.town.start("obs", live.encoder(&words));
    wait("a recording", || live.ask(&["shows"]).get(0).map(drop));
    assert_eq!(run(live.town.on(0, &["shows", "hide", "1"])).0, 0);
    wait("live video", || has_video(&live).then_some(()));
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let part = format!("/live.mp4?after=&player=1&ticket={ticket}");
    assert!(ask(live.at(), "GET", &part).1.contains("moov"));

    drop(obs);
    wait("its end", || (!has_video(&live)).then_some(()));
    assert!(!ask(live.at(), "GET", &part).1.contains("moov"));
    assert_eq!(about(&live)["shows"], Value::Array(Vec::new()));
}

#[test]
#[ignore = "needs ffmpeg"]
fn an_edge_serves_a_stopped_show_until_it_is_hidden_or_the_source_is_gone() {
    let mut live = Live::new(&[]);
    let at = format!("127.0.0.1:{}", free_ports(1));
    let words = [
        "node",
        "--join",
        live.address("join"),
        "--viewers",
        "50",
        "--http",
        &at,
    ];
    let _friend = live.town.start("friend", live.at_viewer("friend", &words));
    let key = wait("the friend", || {
        town::ask(live.at_viewer("friend", &["status"]))
    })["peer"]
        .take();
    live.start(&["--keep-shows", "2", "--with", key.as_str().unwrap()]);
    let ticket = wait("a ticket that names the friend", || {
        let answer = ask(live.at(), "GET", "/channel.json").1;
        let entry: Value = serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
        entry["other_nodes"].get(0)?;
        entry["fragment"].as_str().map(str::to_owned)
    });
    let part = format!("/live.mp4?after=&player=1&ticket={ticket}");
    let is_served = || ask(&at, "GET", &part).1.contains("moov");
    let words = format!(
        "-re -stream_loop -1 -i {CLIP} -c copy -f flv {}",
        live.rtmp()
    );
    for hides in [true, false] {
        let obs = live.town.start("obs", live.encoder(&words));
        wait("video at the friend", || is_served().then_some(()));
        drop(obs);
        let stopped = Instant::now();
        thread::sleep(Duration::from_secs(5));
        assert!(is_served());
        match hides {
            true => assert_eq!(run(live.town.on(0, &["shows", "hide", "1"])).0, 0),
            false => live.stop(),
        }
        wait("its withdrawal", || (!is_served()).then_some(()));
        // After 30 s every node withdraws it.
        assert!(stopped.elapsed() < Duration::from_secs(25), "{hides}");
        if hides {
            // The next show would inherit its hiding.
            assert_eq!(run(live.town.on(0, &["shows", "offer", "1"])).0, 0);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn the_page_plays_audio_while_the_video_pauses_and_asks_to_wait_during_a_dropout() {
    let live = Live::new(&[]);
    // Two seconds of video in every twenty.
    let file = live.town.path("talk.flv").display().to_string();
    let video = "-f lavfi -i testsrc2=s=160x90:r=25,select='lt(mod(t,20),2)' -fps_mode passthrough";
    let codecs = "-c:v libx264 -tune zerolatency -pix_fmt yuv420p -g 25 -c:a aac -b:a 160k";
    let (code, _, error) = run(live.encoder(&format!(
        "-f lavfi -i anoisesrc {video} -t 182 {codecs} {file}"
    )));
    assert_eq!(code, 0, "{error}");
    let mut viewer = live.open().await;
    let words = format!(
        "-re -i {file} -c copy -max_interleave_delta 50000 -f flv {}",
        live.rtmp()
    );
    let obs = live.town.start("obs", live.encoder(&words));
    // It has played longer without a jump than any video lasts.
    let ranges = "[...Array(video.played.length).keys()]";
    viewer
        .until(&format!(
            "{ranges}.some(it => video.played.end(it) - video.played.start(it) > 8)"
        ))
        .await;
    viewer.until("!video.error").await;

    drop(obs);
    viewer.says("says", "The show is interrupted").await;
}

#[test]
fn a_chat_that_has_lost_its_bans_stays_off_until_it_is_switched_on() {
    let mut live = Live::new(&["--chat"]);
    live.stop();
    fs::write(live.town.peer(0).join("chat.json"), "{ cut off").unwrap();
    let switch = |live: &Live, name| {
        change(live, &json!({ "switch": { "name": name, "on": true } }));
    };
    for _ in 0..2 {
        live.start(&["--chat"]);
        switch(&live, "recording");
        assert_eq!(overview(&live)["chat"], false);
    }
    switch(&live, "chat");
    assert_eq!(overview(&live)["chat"], true);
    live.start(&["--chat"]);
    assert_eq!(overview(&live)["chat"], true);
}
