//! Stock players of HLS, with the keyframes that OBS sends by default.

use super::adaptive::{LIMIT, film, three_players};
use crate::{
    commands::playback::hls_js,
    support::{hosts::Host, live::Live, viewer::Viewer},
};

/// In a page: each starts a player of `playlist` in `video`, and notes its errors in `errors`.
const HLS_JS: &str = "window.hls = new Hls({ enableWorker: false });
    hls.on(Hls.Events.ERROR, (_, error) => error.fatal && errors.push(error.details));
    hls.loadSource(playlist);
    hls.attachMedia(video)";
const CHROMIUM: &str = "video.src = playlist";

/// Starts a player with this number at a channel, in the place of the one before.
async fn begin(viewer: &mut Viewer, live: &Live, start: &str, player: u8) {
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let begin = format!(
        "document.readyState === 'complete' && (() => {{
            window.hls?.destroy();
            window.video?.removeAttribute('src');
            window.video?.load();
            document.body.innerHTML = '<video muted autoplay width=160></video>';
            const playlist = '/hls/live.m3u8?player={player}&ticket={ticket}';
            Object.assign(window, {{ video: document.querySelector('video'), errors: [] }});
            video.onerror = () => errors.push(video.error.message);
            {start};
            return true;
        }})()"
    );
    viewer.until(&begin).await;
}

/// Waits until it has played so many frames since they have this height.
async fn plays(viewer: &mut Viewer, height: u16, frames: u16) {
    let decoded = "video.getVideoPlaybackQuality().totalVideoFrames";
    let from = viewer
        .until(&format!(
            "(errors.length || video.videoHeight === {height}) && [{decoded}]"
        ))
        .await[0]
        .take();
    let errors = viewer
        .until(&format!(
            "(errors.length || {decoded} > {from} + {frames}) && [errors.join()]"
        ))
        .await;
    assert_eq!(errors[0], "");
}

async fn plays_from_any_moment_and_across_a_change_of_rate(script: &str, start: &str) {
    let mut live = Live::on(Host::this());
    let film = film(&live);
    live.start(&[&film, "--loop"]);
    let mut viewer = Viewer::open(&format!("{}about.json", live.address("watch")), script).await;
    // Together they take longer than from one keyframe to the next.
    for player in 10..15 {
        begin(&mut viewer, &live, start, player).await;
        plays(&mut viewer, 384, 40).await;
    }
    viewer
        .until("(window.hls?.destroy(), video.removeAttribute('src'), !video.load())")
        .await;
    live.start(&[&film, "--loop", "--upload-limit", LIMIT]);
    begin(&mut viewer, &live, start, 9).await;
    plays(&mut viewer, 384, 20).await;
    let (_, _play, _) = three_players(&live);
    plays(&mut viewer, 360, 60).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg, Chromium and npm"]
async fn hls_js_plays_from_any_moment_and_across_a_change_of_rate() {
    plays_from_any_moment_and_across_a_change_of_rate(&hls_js(), HLS_JS).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn so_does_chromiums_own_player() {
    plays_from_any_moment_and_across_a_change_of_rate("", CHROMIUM).await;
}
