//! A channel's folder as a release wrote it; `tests/upgrade/record-channel` says how.

use super::{
    CLIP,
    live::Live,
    shows::{export, widths},
};
use crate::{
    hosts::Host,
    town::{Town, wait},
    viewer::PLAYS,
};
use flate2::read::GzDecoder;
use serde_json::Value;
use std::fs;
use tar::Archive;

/// Its genesis names the first of its ports.
const PORTS: u16 = 9_790;

#[tokio::test(flavor = "multi_thread")]
async fn a_released_channel_keeps_its_addresses_title_roster_and_video() {
    let Some(mut live) = Live::on(Host::this()) else {
        return;
    };
    live.town = Town::at(PORTS, 1);
    let packed = include_bytes!("../../upgrade/50a57a4/channel.tar.gz");
    let folder = live.town.path("town");
    Archive::new(GzDecoder::new(&packed[..]))
        .unpack(&folder)
        .unwrap();
    fs::rename(folder.join("channel"), live.town.peer(0)).unwrap();
    let [addresses, amended]: [Value; 2] = ["addresses.json", "amended.json"]
        .map(|it| serde_json::from_slice(&fs::read(folder.join(it)).unwrap()).unwrap());

    let [mp4, ts] = ["old.mp4", "old.ts"].map(|it| widths(&export(&live, "1", it)));
    assert!(mp4.len() > 40 && mp4 == ts, "{mp4:?} {ts:?}");

    live.start(&["--keep", "1GB"]);
    for (name, address) in addresses.as_object().unwrap() {
        assert_eq!(live.addresses[name], *address);
    }
    let status = wait("its term", || {
        Some(live.ask(&["status"])).filter(|it| it["term"].is_object())
    });
    assert_eq!(status["term"]["banned_keys"], amended["banned"]);
    assert_eq!(status["streams"][1]["max_bits_per_s"], 2_000_000);

    let mut viewer = live.open().await;
    viewer.says("title", "Grüße from before").await;
    let kept = viewer.until("player.state().about.kept").await;
    assert_eq!(kept["from_unix_ms"], 1_798_523_984_947_u64);
    viewer.click("replay").await;
    viewer
        .until("video.videoHeight === 90 && video.getVideoPlaybackQuality().totalVideoFrames > 40")
        .await;

    let obs = live.encoder(&format!(
        "-re -stream_loop -1 -i {CLIP} -c copy -f flv {}",
        live.rtmp()
    ));
    let _obs = live.town.start("obs", obs);
    drop(viewer);
    live.open()
        .await
        .until(&format!(
            "{PLAYS} && player.state().verified && video.videoHeight === 720"
        ))
        .await;
}
