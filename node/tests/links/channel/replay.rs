//! Pausing, rewinding and replaying.

use crate::support::{
    benchmark::within,
    live::Live,
    town::{run, wait},
    viewer::Viewer,
};
use hamlet_consensus::wire;
use hamlet_overlay::base::{
    digest::{Claim, Digest, leaf},
    identity::Ed25519Signer,
};
use hamlet_peer::storage::data::{Folder, SecretKey};
use std::{fs, path::PathBuf, time::Duration};

const REPLAYS: &str = "player.state().replay && player.state().state === 'playing'";
const KEPT: &str = "player.state().about.kept";

pub(super) fn archive(live: &Live) -> PathBuf {
    let mut streams = fs::read_dir(live.town.peer(0).join("video")).unwrap();
    streams.next().unwrap().unwrap().path()
}

/// Takes the chunks out of the archive, the oldest first.
fn take_chunks(live: &Live) -> Vec<Vec<(Claim, Vec<u8>)>> {
    let read = |file: fs::DirEntry| {
        let bytes = fs::read(file.path()).unwrap();
        fs::remove_file(file.path()).unwrap();
        let mut rest = &bytes[..];
        let next = || {
            let (length, after) = rest.split_first_chunk()?;
            let (claim, after) = after.split_at_checked(u16::from_be_bytes(*length).into())?;
            let claim: Claim = wire::decode(claim).unwrap();
            let payload;
            (payload, rest) = after.split_at_checked(claim.signed.header.length as usize)?;
            Some((claim, payload.to_vec()))
        };
        std::iter::from_fn(next).collect::<Vec<_>>()
    };
    let mut chunks: Vec<_> = fs::read_dir(archive(live))
        .unwrap()
        .flatten()
        .filter(|it| it.file_name() != "shows.json")
        .map(read)
        .collect();
    chunks.sort_by_key(|chunk| chunk[0].0.signed.header.segment);
    chunks
}

/// Stores a chunk again, as if a source with this key had sent it so many segments and milliseconds later.
fn store(live: &Live, chunk: &[(Claim, Vec<u8>)], key: [u8; 32], (segments, ms): (u64, i64)) {
    let network = Folder::at(live.town.peer(0)).network().unwrap().id();
    let (mut bytes, mut name) = (Vec::new(), None);
    for (claim, payload) in chunk {
        let mut header = claim.signed.header;
        header.segment += segments;
        header.cut_unix_ms = header.cut_unix_ms.saturating_add_signed(ms);
        name.get_or_insert(format!(
            "{}-{}.segments",
            header.segment, header.cut_unix_ms
        ));
        let (leaves, signer) = (
            [leaf(payload)].into_iter().collect(),
            Ed25519Signer::from_secret(&key),
        );
        let claim = wire::encode(&Digest::sign(header, leaves, network, &signer).claim());
        bytes.extend([&(claim.len() as u16).to_be_bytes(), &claim[..], payload].concat());
    }
    fs::write(archive(live).join(name.unwrap()), bytes).unwrap();
}

async fn time(viewer: &mut Viewer, once: &str) -> f64 {
    let time = viewer
        .until(&format!("{once} && player.state().source_unix_ms"))
        .await;
    time.as_f64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_viewer_pauses_returns_to_live_and_replays_an_hour_after_the_show() {
    let mut live = Live::new(&["--clip", "--keep", "2h"]);
    let mut viewer = live.playing().await;
    viewer.until(KEPT).await;
    viewer.click("play").await;
    let paused = time(&mut viewer, "player.state().state === 'paused'").await;
    tokio::time::sleep(Duration::from_secs(7)).await;
    viewer.click("play").await;
    let resumed = time(&mut viewer, REPLAYS).await;
    assert!((resumed - paused).abs() < 2000.0, "{paused} {resumed}");
    viewer.says("time", "Replay of").await;
    viewer.click("live").await;
    viewer
        .until("player.state().live_delay_ms < 2500 && player.state().state === 'playing'")
        .await;

    // Four seconds of that show become an hour.
    wait("two chunks", || {
        (fs::read_dir(archive(&live)).ok()?.count() > 2).then_some(())
    });
    live.stop();
    assert_eq!(run(live.town.on(0, &["shows", "offer", "1"])).0, 0);
    let chunk = take_chunks(&live).swap_remove(0);
    let key = SecretKey::read(&live.town.peer(0).join("key"))
        .unwrap()
        .secret();
    for copy in 0..900 {
        store(&live, &chunk, key, (copy * 32, (copy as i64 - 900) * 4000));
    }
    live.start(&["--keep", "2h"]);
    viewer.says("says", "The last show ended").await;
    let from = viewer
        .until(&format!(
            "{KEPT}.to_unix_ms - {KEPT}.from_unix_ms > 3590e3 && {KEPT}.from_unix_ms"
        ))
        .await;
    let from = from.as_f64().unwrap();
    viewer
        .until(
            "!(video.disableRemotePlayback = false) && !!(window.ManagedMediaSource = MediaSource)",
        )
        .await;
    viewer.click("replay").await;
    assert!((time(&mut viewer, REPLAYS).await - from).abs() < 2000.0);
    // WebKit without AirPlay needs it, also if no live video has played before.
    viewer.until("video.disableRemotePlayback").await;
    for minutes in [47.0, 3.0, 29.5] {
        let wanted = from + minutes * 60e3;
        let seek = format!(
            "new Promise(resolve => {{ const begun = performance.now(); player.seek({wanted});
                video.requestVideoFrameCallback(now => resolve(now - begun)) }})"
        );
        let ms = viewer.until(&seek).await.as_f64().unwrap();
        within(
            Duration::from_secs(1),
            Duration::from_secs_f64(ms.max(0.0) / 1e3),
            "a seek shows a frame",
        );
        assert!((time(&mut viewer, REPLAYS).await - wanted).abs() < 2000.0);
    }

    live.stop();
    take_chunks(&live);
    store(&live, &chunk, [9; 32], (0, 0));
    live.start(&["--keep", "2h"]);
    viewer.until("!player.seek(0)").await;
    viewer.says("says", "has not signed").await;
}
