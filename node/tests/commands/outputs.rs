//! A command replaces only the files that were named as its outputs, and never an input, a video or a data folder's file.

use crate::support::town::{Town, run};
use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

/// The command fails with these words, and leaves the file as it is.
#[track_caller]
fn spares(file: &Path, command: Command, words: &str) {
    let before = fs::read(file).unwrap();
    let (code, _, error) = run(command);
    assert!(
        code != 0 && error.contains(words),
        "{}: {code}, {error}",
        file.display()
    );
    assert!(fs::read(file).unwrap() == before, "{}", file.display());
}

fn name(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn an_output_is_no_input_no_video_and_nothing_that_a_node_stores() {
    let town = Town::found(1, &[]);
    let node = town.node(0);
    town.wait_for_links(0, 0);
    assert_eq!(run(town.on(0, &["topic", "create", "log"])).0, 0);
    let [table, video, link, result] =
        ["t.csv", "show.ts", "link", "result.json"].map(|it| town.path(it));
    fs::write(&table, "x,y\n1,2\n2,4\n").unwrap();
    fs::copy("video/assets/clip.ts", &video).unwrap();
    symlink(&table, &link).unwrap();

    let new = [
        "learn",
        "new",
        "--label",
        "y",
        "--like",
        name(&table),
        "-o",
        name(&link),
    ];
    spares(&table, town.on(0, &new), "also the file of --like");
    let mut produce = town.on(0, &["topic", "produce", "log", "--receipt", name(&table)]);
    produce.stdin(fs::File::open(&table).unwrap());
    spares(&table, produce, "the standard input");
    let publish = ["publish", name(&table), "--json", name(&link)];
    spares(&table, town.on(0, &publish), "also the file of the input");
    spares(
        &video,
        town.on(0, &["status", "--json", name(&video)]),
        "is a video",
    );
    for _ in 0..2 {
        assert_eq!(run(town.on(0, &["status", "--json", name(&result)])).0, 0);
    }
    node.stop();
    for entry in fs::read_dir(town.peer(0)).unwrap() {
        let file = entry.unwrap().path();
        if file.is_file() {
            spares(
                &file,
                town.on(0, &["status", "--json", name(&file)]),
                "data folder",
            );
        }
    }

    // This key is not there when the command begins.
    let [other, key] = ["other", "other/peer-0/key"].map(|it| town.path(it));
    let (code, _, error) = run(town.hamlet(&[
        "network",
        "new",
        name(&other),
        "--peers",
        "1",
        "--json",
        name(&key),
    ]));
    assert!(code != 0 && error.contains("data folder"), "{error}");
    assert_eq!(run(town.hamlet(&["keygen", "--show", name(&key)])).0, 0);
}

#[test]
fn files_that_nobody_named_stay() {
    let town = Town::found(1, &[]);
    let [folder, archive] = ["mine", "peer.tar"].map(|it| town.path(it));
    let at_folder = |words: &[&str]| town.hamlet(&[words, &["--folder", name(&folder)]].concat());
    let config = folder.join("hamlet.toml");
    fs::create_dir(&folder).unwrap();
    fs::write(&config, "# mine\n").unwrap();

    let genesis = town.peer(0).join("genesis.toml");
    let member = [
        "member",
        "new",
        "--genesis",
        name(&genesis),
        "--cluster",
        "0",
        "--address",
        "/ip4/127.0.0.1/udp/4711/quic-v1",
    ];
    spares(&config, at_folder(&member), "hamlet.toml is there already");

    assert_eq!(run(town.on(0, &["folder", "export", name(&archive)])).0, 0);
    let import = ["folder", "import", name(&archive)];
    spares(&config, at_folder(&import), "hamlet.toml is there already");
    // The failed import has left nothing in the way of the next.
    fs::remove_file(&config).unwrap();
    assert_eq!(run(at_folder(&import)).0, 0);

    let beside = ["k.unused", "k.unused.new"].map(|it| town.path(it));
    beside.iter().for_each(|it| fs::write(it, "mine").unwrap());
    assert_eq!(run(town.hamlet(&["keygen", name(&town.path("k"))])).0, 0);
    assert_eq!(
        beside.map(|it| fs::read_to_string(it).unwrap()),
        ["mine"; 2]
    );
}
