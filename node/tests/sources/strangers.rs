//! Who may send to an input, and who sees its secrets.

use super::address;
use crate::support::{
    hosts::{Host, Internet},
    live::Live,
    tools::tool,
    town::{Town, free_ports, run, wait},
};
use futures::StreamExt;
use hamlet_video::ingest::{CLIP, source::Conversion};
use std::{fs, io::Write, process::Command, time::Duration};
use tokio::time::timeout;

#[test]
fn an_input_that_strangers_reach_needs_a_secret() {
    let (town, port) = (Town::found(1, &[]), free_ports(1));
    for (input, remedy) in [
        (format!("rtmp://0.0.0.0:{port}/live"), "/live/KEY"),
        (format!("srt://0.0.0.0:{port}"), "?passphrase="),
    ] {
        let mut publish = town.on(0, &["publish"]);
        publish.env("HAMLET_INPUT", input);
        let (code, _, error) = run(publish);
        assert!(code == 5 && error.contains(remedy), "{error}");
    }
}

#[test]
fn a_shared_link_stays_out_of_a_log() {
    let town = Town::found(1, &[]);
    let _node = town.node(0);
    wait("the node", || town.status(0));
    fs::write(town.path("short.ts"), &CLIP[..188 * 100]).unwrap();
    let mut publish = town.on(0, &["publish", "--share"]);
    publish.arg(town.path("short.ts"));
    let (code, out, log) = run(publish);
    assert_eq!((code, out.as_str()), (0, ""), "{log}");
    assert!(log.contains("hamlet link") && !log.contains('#'), "{log}");
}

/// An encoder on this host that sends a test video.
fn encoder(live: &Live, host: &Host, output: &str) -> Command {
    let video = "-re -f lavfi -i testsrc2=s=64x36 -c:v libx264 -preset ultrafast -g 25";
    host.runs(live.encoder(&format!("{video} {output}")))
}

#[test]
#[ignore = "needs root, iproute2, nftables and ffmpeg"]
fn udp_from_the_internet_is_taken_only_from_named_senders() {
    let mut internet = Internet::new();
    let (mut live, sender) = (Live::on(internet.public()), internet.public());
    let output = format!("-f mpegts udp://{}:5004", live.host.outside);
    let _encoder = live.town.start("encoder", encoder(&live, &sender, &output));
    let remedy = format!("?sources={}", sender.outside);
    live.start(&["udp://0.0.0.0:5004"]);
    let process = live.process.as_ref().unwrap();
    process.logs(&remedy);
    assert!(!process.log().contains("the stream comes from"));
    live.start(&[&format!("udp://0.0.0.0:5004{remedy}")]);
    live.process.as_ref().unwrap().logs("live from the encoder");
}

#[test]
#[ignore = "needs root, iproute2, nftables and ffmpeg"]
fn a_private_channel_refuses_plain_rtmp_from_the_internet() {
    let mut internet = Internet::new();
    let (mut live, far) = (Live::on(internet.public()), internet.public());
    let options = ["--private", "--rtmp", "0.0.0.0:1935"];
    live.start(&options);
    let key = live.address("encoder_key").to_owned();
    let send = |live: &Live, from: &Host, to: &str| {
        let output = format!("-t 1 -f flv rtmp://{to}/live/{key}");
        run(encoder(live, from, &output)).0
    };
    assert_ne!(send(&live, &far, &live.host.outside), 0);
    let process = live.process.as_ref().unwrap();
    process.logs("plain RTMP from the Internet");
    assert_eq!(send(&live, &live.host, "127.0.0.1"), 0);
    live.start(&[&options[..], &["--plain-http"]].concat());
    assert_eq!(send(&live, &far, &live.host.outside), 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn an_srt_passphrase_is_in_no_command_line_and_the_bytes_arrive_unchanged() {
    let secret = format!("only-{}", std::process::id());
    let url = address("srt", &format!("?passphrase={secret}:a'b;c[d],e\\f"));
    let ffmpeg = tool("ffmpeg");
    let mut input = super::listen("ffmpeg", &url, Conversion::ForBrowsers).await;
    for process in fs::read_dir("/proc").unwrap().flatten() {
        let words = fs::read(process.path().join("cmdline")).unwrap_or_default();
        assert!(!String::from_utf8_lossy(&words).contains(&secret));
    }

    let (town, sent) = (Town::at(0, 0), &CLIP[..1316 * 80]);
    let send = |url: &str| {
        let mut command = Command::new(&ffmpeg);
        let words =
            "-v error -f data -raw_packet_size 1316 -i - -map 0 -c copy -f data -flush_packets 1";
        command.args(words.split(' ')).arg(url);
        let (reader, mut writer) = std::io::pipe().unwrap();
        command.stdin(reader);
        let sender = town.start("sender", command);
        // One that is refused does not read it all.
        let _ = writer.write_all(sent);
        (sender, writer)
    };
    let (mut stranger, _) = send(&url.replace("only", "some"));
    assert!(!stranger.wait().success());
    let _sender = send(&url);
    let mut got = Vec::new();
    // ffmpeg holds the last 4 KiB back until more comes.
    while got.len() < sent.len() - 4096 {
        let piece = timeout(Duration::from_secs(60), input.next()).await;
        got.extend(piece.unwrap().unwrap().unwrap());
    }
    assert!(sent.starts_with(&got));
}
