//! What people get in a browser: their language, no dead end, a way to a television set, and pages that screen readers can use.

use super::{
    chat::{press, submit},
    private::{change, request},
};
use crate::support::{
    live::Live,
    tools::{npm_packages, tool},
    town::{run, text},
    viewer::{PLAYS, SMALL, Viewer},
};
use serde_json::{Value, json};
use std::{fs, process::Command};

const BROWSER: &str = "Accept: text/html,application/xhtml+xml,*/*;q=0.8\r\n";
const ARABIC: &str = "Object.defineProperty(navigator, 'languages', { value: ['ar-EG', 'en'] })";
/// What a newcomer may load before the first frame, with headers.
const NEWCOMER_BYTES: u64 = 290_000;

impl Viewer {
    async fn go(&mut self, address: &str, early: &str) {
        let page = self.browser.open(address, early).await.unwrap();
        let before = std::mem::replace(&mut self.page, page);
        self.browser.close(&before).await.unwrap();
    }
}

#[test]
fn people_get_a_page_where_programs_get_json() {
    let live = Live::new(&["--private"]);
    for (path, code, reason) in [
        ("/no/such/page", 404, "There is no page"),
        ("/about.json", 403, "This channel is private"),
        ("/download?token=1", 403, "has expired"),
    ] {
        let (status, page) = request(live.at(), "GET", path, BROWSER, b"");
        let page = text(&page);
        assert!(
            status == code && page.starts_with("<!doctype html>") && page.contains(reason),
            "{status} {page}"
        );
        let (status, json) = request(
            live.at(),
            "GET",
            path,
            "Accept: text/html, */*; q=.2\r\n",
            b"",
        );
        assert!(
            status == code && serde_json::from_slice::<Value>(&json).unwrap()["error"].is_string()
        );
    }
    // A reason may repeat what the address says.
    let own = live.ask(&["status"])["page"].take();
    let own = own.as_str().unwrap().split('/').nth(2).unwrap();
    let headers = format!("{BROWSER}Origin: <b>\r\n");
    let page = text(&request(own, "GET", "/", &headers, b"").1);
    assert!(
        page.contains("&lt;b&gt;") && !page.contains("<b>"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_damaged_link_plays_in_arabic_within_a_newcomers_bytes() {
    let live = Live::new(&["--private", "--clip", "--chat", "--keep-shows", "1"]);
    let link = live.address("watch");
    let mut viewer = Viewer::open(
        &format!("{}).", link.replace('#', "%23")),
        &format!("{SMALL}; {ARABIC}"),
    )
    .await;
    viewer.until(PLAYS).await;
    let page = viewer
        .until("[location.href, document.dir, document.documentElement.lang]")
        .await;
    assert_eq!(page, json!([link, "rtl", "ar"]));
    // The browser counts 300 bytes for the headers of each.
    let files =
        "performance.getEntries().filter(it => it.transferSize && !it.name.includes('live.json'))";
    let bytes = viewer
        .until(&format!(
            "{files}.reduce((sum, it) => sum + it.transferSize, 0)"
        ))
        .await;
    assert!(
        (200_000..=NEWCOMER_BYTES).contains(&bytes.as_u64().unwrap()),
        "{bytes}"
    );
    let catalogues = format!("{files}.flatMap(it => it.name.match(/lang.\\w+.json/) ?? [])");
    assert_eq!(viewer.until(&catalogues).await, json!(["lang/ar.json"]));

    submit(
        &mut viewer,
        &[("chat-name", "آن"), ("chat-text", &"ا".repeat(301))],
    )
    .await;
    viewer.says("chat-form", "تتكون الرسالة من 1 إلى 300").await;
    assert_eq!(
        viewer
            .until("document.body.innerText.match(/[a-z]{3,}/gi) ?? []")
            .await,
        json!([])
    );
    live.ask(&["link", "--revoke", "Main link"]);
    viewer.says("says", "تم إلغاء هذا الرابط").await;
    let is_english = "[/[a-z]/.test(document.title.replace('Hamlet', '') || 'untitled')]";
    for (address, reason) in [
        (link, "تم إلغاء هذا الرابط"),
        (&link.replace('#', "no/page#"), "لا توجد صفحة"),
    ] {
        viewer.go(address, ARABIC).await;
        viewer.says("says", reason).await;
        assert_eq!(viewer.until(is_english).await, json!([false]), "{address}");
    }
    assert_eq!(viewer.until("home.href").await, link);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_television_set_gets_the_playlist_and_the_lock_screen_the_title() {
    let live = Live::new(&["--clip", "--title", "Evensong"]);
    let remote =
        "RemotePlayback.prototype.prompt = async () => { window.sent = video.currentSrc; }";
    let mut viewer = Viewer::open(live.address("watch"), &format!("{SMALL}; {remote}")).await;
    viewer
        .until("navigator.mediaSession.metadata.title === 'Evensong'")
        .await;
    viewer
        .until(&format!("{PLAYS} && !video.disableRemotePlayback"))
        .await;
    viewer.click("cast").await;
    viewer
        .until("window.sent.includes('/hls/live.m3u8?ticket=')")
        .await;
    viewer
        .says("sharing", "a television set cannot run the check")
        .await;
    viewer
        .until("video.remote.dispatchEvent(new Event('disconnect'))")
        .await;
    viewer
        .until(&format!("{PLAYS} && player.state().verified"))
        .await;

    // Its player may be a page of another site.
    let playlist = viewer.until("window.sent").await;
    let elsewhere = format!("http://localhost:{}/player.js", live.town.port + 1);
    viewer.go(&elsewhere, "").await;
    let fetched = format!(
        "location.hostname === 'localhost' && fetch({playlist}, {{ headers: {{ 'content-type': 'text/x' }} }}).then(it => it.text())"
    );
    assert!(
        viewer
            .until(&fetched)
            .await
            .as_str()
            .unwrap()
            .starts_with("#EXTM3U")
    );

    let safari = "window.ManagedMediaSource = MediaSource; HTMLVideoElement.prototype.webkitShowPlaybackTargetPicker = () => {}";
    viewer
        .go(live.address("watch"), &format!("{SMALL}; {safari}"))
        .await;
    viewer
        .until(&format!("{PLAYS} && player.state().verified"))
        .await;
    let sources = viewer.until("[...video.children].map(it => new URL(it.src)).map(it => it.protocol === 'blob:' || it.pathname)").await;
    assert_eq!(sources, json!([true, "/hls/live.m3u8"]));
    let connects = "(video.webkitCurrentPlaybackTargetIsWireless = true) && video.dispatchEvent(new Event('webkitcurrentplaybacktargetiswirelesschanged'))";
    viewer.until(connects).await;
    viewer
        .until("video.currentSrc.includes('/hls/live.m3u8') && !player.state().verified")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and zbarimg"]
async fn the_admin_page_copies_and_draws_its_link_and_only_the_streamer_writes_links() {
    let live = Live::new(&["--private", "--clip", "--chat"]);
    let link = live.address("watch");
    let noting = "navigator.clipboard.writeText = async text => window.copied = text";
    let mut page = Viewer::open(live.address("admin"), noting).await;
    page.until("link.value").await;
    let lacking =
        "[...document.querySelectorAll('input[readonly]:not(:has(+ .copy))')].map(it => it.id)";
    assert_eq!(page.until(lacking).await, json!([]));
    press(&mut page, "Copy: Link").await;
    assert_eq!(page.until("window.copied").await, link);
    page.click("show-qr").await;
    let image = page
        .until("qr.open && document.getElementById('qr-save').href.split(',')[1]")
        .await;
    let (file, mut scanner) = (live.town.path("link.png"), Command::new(tool("zbarimg")));
    fs::write(
        &file,
        data_encoding::BASE64
            .decode(image.as_str().unwrap().as_bytes())
            .unwrap(),
    )
    .unwrap();
    scanner.args(["--quiet", "--raw", "--nodbus"]).arg(file);
    assert_eq!(run(scanner).1.trim(), link);

    change(&live, &json!({ "moderators": true }));
    let moderators = page.until("moderators.value").await;
    page.go(moderators.as_str().unwrap(), "").await;
    submit(&mut page, &[("watch-link", link)]).await;
    page.until("watched.firstChild.contentWindow.player.state().frames > 10")
        .await;

    page.go(link, SMALL).await;
    change(
        &live,
        &json!({ "chat": { "say": "Songs: https://example.org/songs." } }),
    );
    submit(
        &mut page,
        &[
            ("chat-name", "Eve"),
            ("chat-text", "https://example.com/prize"),
        ],
    )
    .await;
    page.says("messages", "prize").await;
    let links = page
        .until("[...messages.querySelectorAll('a')].map(it => it.href)")
        .await;
    assert_eq!(links, json!(["https://example.org/songs"]));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and npm"]
async fn axe_finds_nothing_serious_on_any_page() {
    let axe = npm_packages(&["axe-core@4.14.2"]).join("node_modules/axe-core/axe.min.js");
    let axe = fs::read_to_string(axe).unwrap();
    let live = Live::new(&["--clip", "--chat", "--keep-shows", "1"]);
    change(
        &live,
        &json!({ "chat": { "say": "See https://example.org/" } }),
    );
    change(&live, &json!({ "moderators": true }));
    let mut page = Viewer::open(live.address("admin"), "").await;
    let (site, moderators) = (live.address("watch"), page.until("moderators.value").await);
    let own = live.ask(&["status"])["page"].take();
    let watches = "messages.children.length && player.kept && (mark.parentElement.open = true) && !video.pause() && !start.hidden";
    for (address, early, is_ready) in [
        (site, "", watches),
        (site, ARABIC, watches),
        (&format!("{site}embed"), "", PLAYS),
        (&format!("{site}chat"), "", "messages.children.length"),
        (&format!("{site}nothing"), "", "home"),
        (live.address("studio"), "", "!camera.disabled"),
        (
            live.address("admin"),
            "",
            "stored.children.length && (document.querySelector('details').open = true)",
        ),
        (moderators.as_str().unwrap(), "", "watched.firstChild"),
        (own.as_str().unwrap(), "", "facts.children.length"),
    ] {
        page.go(address, &format!("{axe}\n;{early}")).await;
        page.until(is_ready).await;
        let serious = "axe.run({ iframes: false }).then(({ violations }) => violations
            .filter(it => ['serious', 'critical'].includes(it.impact))
            .flatMap(it => it.nodes.map(({ html }) => `${it.id}: ${html}`)))";
        assert_eq!(page.until(serious).await, json!([]), "{address}");
    }
}
