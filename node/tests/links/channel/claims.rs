//! The page says only what it knows: whether it verifies, how late it is, and who watches.

use super::chat::submit;
use crate::support::{
    live::Live,
    town::wait,
    viewer::{PLAYS, SMALL, Viewer},
};

const REPLAYS: &str = "player.state().replay && player.state().state === 'playing'";
const SHOWS_CHAT: &str = "chat.checkVisibility({ visibilityProperty: true })";

/// Plays the running show from its beginning.
async fn rewind(viewer: &mut Viewer) {
    let is_long = "player.kept?.to_unix_ms - player.kept?.from_unix_ms > 5000";
    viewer.until(&format!("{is_long} && !player.seek(0)")).await;
    viewer.until(REPLAYS).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn hls_is_not_called_verified_after_waiting_for_a_show() {
    let live = Live::new(&[]);
    let old_iphone = "delete window.MediaSource; delete window.ManagedMediaSource";
    let mut viewer = Viewer::open(live.address("watch"), old_iphone).await;
    viewer.says("says", "Nobody is live yet").await;
    // Later it asks the node why nothing plays.
    let seen = "player.state().state === 'waiting' && performance.getEntriesByType('resource').some(it => it.name.includes('live.mp4'))
        && [player.state().verified, mark.textContent, document.body.innerText.includes('checks every byte')]";
    viewer.until("(mark.parentElement.open = true)").await;
    assert_eq!(
        viewer.until(seen).await,
        serde_json::json!([false, "Not verified", false])
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_buffer_that_has_held_unverified_video_is_never_called_verified() {
    let live = Live::new(&["--clip"]);
    let mut viewer = live.playing().await;
    // The feed does the same at a node without WebSockets, until the player turns to another.
    let suspend = "import('/tab/feed.js').then(({ Feed: { prototype } }) => {
        const { verifiesAt } = prototype;
        window.restore = () => Object.assign(prototype, { verifiesAt });
        prototype.verifiesAt = function () { this.unverified = 'node'; this.close(); return false; };
        return true;
    })";
    viewer.until(suspend).await;
    viewer.says("mark", "Not verified").await;
    let has_fetched = "performance.getEntriesByType('resource').filter(it => /live.mp4.*after=\\d/.test(it.name)).length";
    let buffer = viewer
        .until(&format!("{has_fetched} && restore() && video.src"))
        .await;
    let verified = "mark.textContent.includes('✓ Verified') && video.src";
    assert_ne!(viewer.until(verified).await, buffer);
    viewer.until(PLAYS).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn the_delay_is_true_by_a_wrong_clock_and_grows_during_a_pause() {
    let live = Live::new(&["--clip"]);
    let wrong = |ahead_ms: i32| {
        format!(
            "{SMALL}; window.trueNow = Date.now; Date.now = () => trueNow() + {ahead_ms};
            Object.defineProperty(performance, 'timeOrigin', {{ value: performance.timeOrigin + {ahead_ms} }});"
        )
    };
    let released_node = "const { json } = Response.prototype;
        Response.prototype.json = async function () { return { ...await json.call(this), now_unix_ms: undefined }; }";
    for (early, within_ms) in [
        (wrong(180_000), 200),
        (wrong(-180_000) + released_node, 700),
    ] {
        let mut viewer = Viewer::open(live.address("watch"), &early).await;
        let is_true = format!(
            "(it => it.live_delay_ms && Math.abs(trueNow() - it.source_unix_ms - it.live_delay_ms) < {within_ms})(player.state())"
        );
        viewer.until(&format!("{PLAYS} && {is_true}")).await;
        viewer.says("delay", "behind live").await;
        viewer.click("play").await;
        viewer
            .until(&format!("player.state().live_delay_ms > 4000 && {is_true}"))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_page_that_was_left_is_not_counted_and_plays_on_when_it_returns() {
    let mut live = Live::new(&["--clip", "--chat", "--keep-shows", "1"]);
    let audience = |count: u32| {
        wait(&format!("an audience of {count}"), || {
            (live.ask(&["channel"])["audience"] == count).then_some(())
        });
    };
    let noting = "window.sockets = [];
        WebSocket = class extends WebSocket { constructor(...all) { super(...all); sockets.push(this); } }";
    let mut viewer = Viewer::open(live.address("watch"), &format!("{SMALL}; {noting}")).await;
    viewer.until(PLAYS).await;
    submit(&mut viewer, &[("chat-name", "Ann"), ("chat-text", "Bye")]).await;
    viewer.says("messages", "Ann: Bye").await;
    // A viewer may write once a second.
    let may_write = tokio::time::sleep(std::time::Duration::from_secs(1));
    audience(1);

    let leave = "!location.assign('/about.json')";
    let back = "location.pathname === '/about.json' && !history.back()";
    let note_open = "!addEventListener('pagehide', () => window.left = sockets.filter(it => it.readyState < it.CLOSING).map(it => it.url))";
    viewer.until(note_open).await;
    viewer.until(leave).await;
    audience(0);
    viewer.until(back).await;
    // Only a page from the back/forward cache still has this.
    assert_eq!(viewer.until("window.left").await, serde_json::json!([]));
    viewer.until(PLAYS).await;
    audience(1);
    may_write.await;
    submit(&mut viewer, &[("chat-text", "Back")]).await;
    viewer.says("messages", "Ann: Back").await;

    rewind(&mut viewer).await;
    let at = viewer
        .until("(at => at > player.kept.from_unix_ms + 5000 && at)(player.state().source_unix_ms)")
        .await;
    viewer.until(leave).await;
    viewer.until(back).await;
    let resumed = viewer
        .until("window.left && player.state().replay && player.state().source_unix_ms")
        .await;
    // A replay begins at the keyframe before.
    assert!(resumed.as_f64().unwrap() > at.as_f64().unwrap() - 2500.0);
    viewer.until(REPLAYS).await;

    viewer.click("live").await;
    viewer.says("audience", "1 watching").await;
    live.stop();
    viewer.until("!audience.textContent").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_link_that_is_revoked_during_a_replay_loses_the_chat() {
    let live = Live::new(&["--private", "--clip", "--chat", "--keep-shows", "1"]);
    let link = live.ask(&["link", "--name", "Ex"])["link"].take();
    let mut viewer = Viewer::open(link.as_str().unwrap(), SMALL).await;
    rewind(&mut viewer).await;
    viewer.click("play").await;
    viewer.until(SHOWS_CHAT).await;
    live.ask(&["link", "--revoke", "Ex"]);
    viewer
        .until(&format!("player.state().replay && !{SHOWS_CHAT}"))
        .await;
}
