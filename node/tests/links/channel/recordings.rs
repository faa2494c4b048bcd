//! What is recorded and offered; recordings by HLS, and on the page: resuming, speed, and links to a moment.

use super::{
    CLIP,
    admin::{overview, switch},
    chat::press,
    private::{change, request, ticket_of},
    replay::archive,
    shows::{export, widths},
};
use crate::support::{
    live::Live,
    town::{run, text, wait},
    viewer::{SMALL, Viewer},
};
use serde_json::json;
use std::{
    fs,
    thread::sleep,
    time::{Duration, Instant, UNIX_EPOCH},
};

const OLD_IPHONE: &str = "delete window.MediaSource; delete window.ManagedMediaSource";
const REPLAYS: &str = "player.state().replay && player.state().state === 'playing'";
const SECOND: &str = "(player.state().source_unix_ms - player.kept.from_unix_ms) / 1000";

fn get(live: &Live, path: &str) -> (u16, String) {
    let (status, body) = request(live.at(), "GET", &format!("/hls/shows/{path}"), "", b"");
    (status, text(&body))
}

fn addresses(playlist: &str) -> Vec<String> {
    let named = playlist.lines().filter(|it| !it.starts_with('#'));
    named.map(|it| format!("1/{it}")).collect()
}

/// A channel whose first show has lasted this long, and is over.
fn after_a_show(words: &[&str], source: &[&str], seconds: u64) -> Live {
    let words = [words, &["--keep-shows", "1"]].concat();
    let mut live = Live::new(&[&words, source].concat());
    wait("enough of a show", || {
        let show = &live.ask(&["shows"])[0];
        (show["to_unix_ms"].as_u64()? > show["from_unix_ms"].as_u64()? + 1000 * seconds)
            .then_some(())
    });
    live.start(&words);
    change(
        &live,
        &json!({ "show": { "number": 1, "action": "unhide" } }),
    );
    live
}

/// Sends video of this size, with a keyframe in each second.
fn encoder(live: &Live, size: &str, seconds: u32) -> std::process::Command {
    let video = format!("-re -f lavfi -i testsrc2=s={size}:d={seconds} -pix_fmt yuv420p");
    let codec = "-c:v libx264 -preset ultrafast -tune zerolatency -g 25";
    live.encoder(&format!("{video} {codec} -f flv {}", live.rtmp()))
}

#[test]
#[ignore = "needs ffmpeg"]
fn nothing_is_stored_from_before_recording_was_switched_on() {
    for is_running in [false, true] {
        let live = Live::new(&[]);
        let show = || live.town.start("obs", encoder(&live, "160x90", 99));
        let published = || live.ask(&["status"])["streams"][0]["published"].as_u64();
        let mut obs = Some(show());
        wait("a rehearsal", || published().filter(|it| *it > 8));
        if !is_running {
            obs = None;
            wait("its end", || {
                (live.ask(&["channel"])["live"] == false).then_some(())
            });
        }
        let ticked = UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
        switch(&live, "recording", true);
        let _obs = obs.unwrap_or_else(show);
        let shows = wait("a recording", || {
            Some(live.ask(&["shows"])).filter(|it| it[0].is_object())
        });
        let oldest = shows.as_array().unwrap().last().unwrap();
        assert!(
            oldest["from_unix_ms"].as_u64() >= Some(ticked),
            "{ticked}: {shows}"
        );
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn the_playlist_of_a_show_has_nothing_of_the_one_before() {
    let live = Live::new(&["--title", "Rehearsal"]);
    let get = |path: &str| request(live.at(), "GET", &format!("/hls/{path}"), "", b"").1;
    let named = |playlist: &[u8]| {
        addresses(&text(playlist))
            .into_iter()
            .map(|it| it[2..].to_owned())
    };
    let widths = || {
        let playlist = named(&get("live.m3u8")).next()?;
        let file = live.town.path("playlist.ts");
        fs::write(
            &file,
            Vec::from_iter(named(&get(&playlist)).flat_map(|it| get(&it))),
        )
        .unwrap();
        Some(widths(file.to_str().unwrap()))
    };
    let obs = live.town.start("obs", encoder(&live, "160x90", 99));
    wait("the rehearsal", || widths().filter(|it| it.contains(&160)));
    drop(obs);
    wait("its end", || {
        (live.ask(&["channel"])["live"] == false).then_some(())
    });
    // Players that lag get the end of a show for as long.
    sleep(Duration::from_secs(3));
    live.ask(&["channel", "--title", "Friday"]);
    let _obs = live.town.start("obs", encoder(&live, "128x72", 99));
    let widths = wait("the show", || widths().filter(|it| it.contains(&128)));
    assert!(!widths.contains(&160), "{widths:?}");
}

#[test]
fn the_switch_for_offering_overrides_its_option_and_outlasts_a_restart() {
    let mut live = Live::new(&[]);
    let config = live.town.peer(0).join("hamlet.toml");
    let settings = fs::read_to_string(&config).unwrap();
    fs::write(
        config,
        settings + "[live]\nkeep_shows = 1\noffer_shows = true\n",
    )
    .unwrap();
    for (is_on, says) in [
        (true, "viewers can replay new shows"),
        (false, "hidden until you offer it"),
    ] {
        live.start(&[]);
        live.process.as_ref().unwrap().logs(says);
        assert_eq!(overview(&live, live.address("admin"))["offer_shows"], is_on);
        switch(&live, "offer_shows", false);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_shows_row_says_what_viewers_get_whether_it_is_pinned_or_shows_are_recorded() {
    const REWIND: &str = "viewers can rewind it until it is over";
    const REPLAY: &str = "viewers can replay it";
    const HIDDEN: &str = "hidden from viewers";
    let mut live = Live::new(&["--clip", "--keep-shows", "1"]);
    let mut admin = Viewer::open(live.address("admin"), "").await;
    let check = async |admin: &mut Viewer, live: &Live, says: &str| {
        admin.says("stored", says).await;
        let status = if says == HIDDEN { 404 } else { 200 };
        assert_eq!(get(live, "1/index.m3u8").0, status, "{says}");
    };
    check(&mut admin, &live, REWIND).await;
    for says in [HIDDEN, REWIND] {
        admin.click("recording").await;
        check(&mut admin, &live, says).await;
    }
    live.start(&["--keep-shows", "1"]);
    check(&mut admin, &live, HIDDEN).await;
    for (label, next, says) in [
        ("Pin", "Unpin", HIDDEN),
        ("Offer", "Hide", REPLAY),
        ("Unpin", "Pin", REPLAY),
    ] {
        press(&mut admin, &format!("{label} show 1")).await;
        admin
            .until(&format!(
                "stored.querySelector('[aria-label^={next}]').checkVisibility()"
            ))
            .await;
        check(&mut admin, &live, says).await;
    }
    admin.click("recording").await;
    admin
        .until("!document.getElementById('stored-hint').textContent.includes('A finished show')")
        .await;
    check(&mut admin, &live, REPLAY).await;
    admin.click("recording").await;
    admin.says("stored-hint", "A finished show is hidden").await;
    press(&mut admin, "Hide show 1").await;
    check(&mut admin, &live, HIDDEN).await;
    admin.click("offer-shows").await;
    admin.says("stored-hint", "each new show").await;
    check(&mut admin, &live, HIDDEN).await;
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_playlist_has_every_frame_of_a_recording_until_that_is_hidden() {
    let live = after_a_show(&[], &[CLIP, "--loop"], 10);
    let site = live.address("watch");
    // The recording's link leads players to it: some by its preview, and others by a redirect.
    let page = text(&request(live.at(), "GET", "/?show=1", "", b"").1);
    assert!(page.contains(&format!(
        r#""og:video" content="{site}hls/shows/1/index.m3u8""#
    )));
    let copy = live.town.path("copy.ts");
    let (code, _, error) = run(live.encoder(&format!(
        "-i {site}?show=1 -map 0:v -c copy {}",
        copy.display()
    )));
    assert_eq!((code, error.as_str()), (0, ""));
    assert_eq!(
        widths(copy.to_str().unwrap()),
        widths(&export(&live, "1", "show.ts"))
    );

    let media = addresses(&get(&live, "1/index.m3u8").1).remove(0);
    let segment = addresses(&get(&live, &media).1).remove(0);
    // A viewer may take 20 s at once, at twice the show's rate or 4 Mbit/s, and a tenth. Whoever wants more has to wait.
    let bits_per_s = live.ask(&["shows"])[0]["bits_per_s"].as_u64().unwrap();
    let (begun, mut bits) = (Instant::now(), 0);
    while bits < 28 * (2 * bits_per_s).max(4_000_000) * 11 / 10 {
        let (status, bytes) = request(live.at(), "GET", &format!("/hls/shows/{segment}"), "", b"");
        assert_eq!(status, 200);
        bits += 8 * bytes.len() as u64;
    }
    assert!(begun.elapsed() > Duration::from_secs(4));
    assert_eq!(get(&live, &segment.replace("1/", "2/")).0, 404);
    assert_eq!(get(&live, segment.split('?').next().unwrap()).0, 404);
    change(&live, &json!({ "show": { "number": 1, "action": "hide" } }));
    assert_eq!(
        ["1/index.m3u8", &media, &segment].map(|it| get(&live, it).0),
        [404; 3]
    );
}

#[test]
fn a_playlist_has_what_could_not_be_read_for_a_moment() {
    let live = after_a_show(&[], &["--clip"], 2);
    let media = addresses(&get(&live, "1/index.m3u8").1).remove(0);
    let (folder, away) = (archive(&live), live.town.path("away"));
    for (from, to, is_readable) in [(&folder, &away, false), (&away, &folder, true)] {
        fs::rename(from, to).unwrap();
        assert_eq!(get(&live, &media).1.contains("#EXTINF"), is_readable);
    }
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_private_recording_has_its_qualities_and_keeps_to_the_limits_of_a_link() {
    let live = after_a_show(&["--private"], &["--clip", "--qualities", "180p,144p"], 2);
    let link = live.ask(&["link", "--name", "Ann", "--viewers", "1"])["link"].take();
    let first = format!("1/index.m3u8?ticket={}", ticket_of(link.as_str().unwrap()));
    assert_eq!(get(&live, "1/index.m3u8").0, 403);
    let master = get(&live, &first).1;
    assert!(
        master.contains("RESOLUTION=320x180") && master.contains("RESOLUTION=256x144"),
        "{master}"
    );
    let segments: Vec<_> = addresses(&master)
        .iter()
        .map(|it| addresses(&get(&live, it).1).remove(0))
        .collect();
    let (status, full) = get(&live, &first);
    assert!(status == 503 && full.contains("viewer limit"), "{full}");
    for (segment, width) in segments.iter().zip([320, 256]) {
        let widths = widths(&format!(
            "{}hls/shows/{segment}",
            live.address("watch").split('#').next().unwrap()
        ));
        assert!(
            !widths.is_empty() && widths.iter().all(|it| *it == width),
            "{widths:?}"
        );
    }
    live.ask(&["link", "--revoke", "Ann"]);
    assert_eq!([&first, &segments[0]].map(|it| get(&live, it).0), [403; 2]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long slow`"]
async fn with_and_without_media_sources_a_recording_opens_at_a_moment_resumes_and_has_a_speed() {
    let live = after_a_show(&[], &["--clip"], 20);
    let site = live.address("watch");
    // It stands still once it has begun, so that the time of the test does not count.
    let holds = "addEventListener('playing', () => window.began ??= player.state().replay ? !video.pause() : null, true)";
    for (lacks, is_verified) in [
        ("", true),
        (OLD_IPHONE, false),
        ("delete window.WebAssembly", false),
    ] {
        let early = format!(
            "{SMALL}; {holds}; {lacks}; navigator.share = async ({{ url }}) => window.shared = url"
        );
        let mut viewer = Viewer::open(&format!("{site}?show=1&t=10"), &early).await;
        let at = format!(
            "window.began && video.readyState > 1 && location.search === '?show=1' && {SECOND}"
        );
        let begun = viewer.until(&at).await.as_f64().unwrap();
        assert!((7.0..13.0).contains(&begun), "{lacks}: {begun}");
        assert_eq!(viewer.state().await["verified"], is_verified);
        let second = viewer
            .until(&format!("moment.textContent.endsWith(String(Math.floor({SECOND})).padStart(2, '0')) && Math.floor({SECOND})"))
            .await;
        viewer.click("moment").await;
        assert_eq!(
            viewer.until("window.shared").await,
            format!("{site}?show=1&t={second}")
        );

        viewer
            .until("(window.began = false, !location.reload())")
            .await;
        let resumed = viewer.until(&at).await.as_f64().unwrap();
        assert!((resumed - begun).abs() < 3.0, "{lacks}: {begun} {resumed}");
        viewer.choose("speed", "1.5").await;
        viewer.click("start").await;
        viewer
            .until(&format!("{REPLAYS} && video.playbackRate === 1.5"))
            .await;
        viewer.says("says", "ends here").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_seek_neither_starts_nor_pauses_a_recording() {
    let live = after_a_show(&[], &["--clip"], 30);
    let link = format!("{}?show=1&t=0", live.address("watch"));
    let press = |key| {
        format!(
            "stage.dispatchEvent(new KeyboardEvent('keydown', {{ key: '{key}', bubbles: true }}))"
        )
    };
    for lacks in ["", OLD_IPHONE] {
        let mut viewer = Viewer::open(&link, &format!("{SMALL}; {lacks}")).await;
        viewer.until(REPLAYS).await;
        viewer.click("play").await;
        let paused = viewer.until(&format!("!start.hidden && [{SECOND}]")).await[0].take();
        viewer.until(&format!("[{}]", press("ArrowRight"))).await;
        let has_moved =
            format!("video.readyState > 1 && !video.seeking && {SECOND} > {paused} + 5");
        let is_paused = viewer
            .until(&format!("{has_moved} && [video.paused]"))
            .await;
        assert_eq!(is_paused, json!([true]), "{lacks}");
        viewer.click("start").await;
        viewer.until(REPLAYS).await;
        // The second one comes while the first is loading.
        viewer
            .until(&format!("[{0}, {0}]", press("ArrowLeft")))
            .await;
        viewer.until(REPLAYS).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_recording_that_is_hidden_while_it_plays_says_so() {
    let live = after_a_show(&[], &["--clip"], 25);
    let mut viewer = Viewer::open(&format!("{}?show=1", live.address("watch")), SMALL).await;
    viewer.until(REPLAYS).await;
    viewer.says("title", "Show 1").await;
    change(&live, &json!({ "show": { "number": 1, "action": "hide" } }));
    viewer.says("says", "hidden or was removed").await;
    change(
        &live,
        &json!({ "show": { "number": 1, "action": "unhide" } }),
    );
    viewer.until(REPLAYS).await;
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_running_show_is_an_event_that_grows_while_its_video_rests_and_replays_under_a_low_limit() {
    let live = Live::new(&["--keep-shows", "1", "--upload-limit", "100kbit"]);
    let sources = "-re -f lavfi -i testsrc2=s=64x36:d=6 -re -f lavfi -i anoisesrc";
    let codecs = "-c:v libx264 -tune zerolatency -g 25 -c:a aac -b:a 160k -max_interleave_delta 1";
    let mut obs = live.town.start(
        "obs",
        live.encoder(&format!("{sources} -t 22 {codecs} -f flv {}", live.rtmp())),
    );
    let master = wait("the recording", || {
        Some(get(&live, "1/index.m3u8")).filter(|it| it.0 == 200)
    })
    .1;
    assert!(
        master.contains("RESOLUTION=64x36") && master.contains(",mp4a.40.2\""),
        "{master}"
    );
    let playlist = || get(&live, &addresses(&master)[0]).1;
    let first = wait("a part", || {
        Some(playlist()).filter(|it| it.contains("#EXTINF"))
    });
    assert!(
        first.contains("PLAYLIST-TYPE:EVENT") && !first.contains("ENDLIST"),
        "{first}"
    );
    assert!(obs.wait().success());
    let last = wait("its end", || {
        Some(playlist()).filter(|it| it.ends_with("#EXT-X-ENDLIST\n"))
    });
    let durations = last
        .lines()
        .filter_map(|it| it.strip_prefix("#EXTINF:")?.strip_suffix(','));
    let seconds: f64 = durations.map(|it| it.parse::<f64>().unwrap()).sum();
    assert!(
        last.starts_with(&first)
            && (seconds - 22.0).abs() < 0.5
            && !last.contains("DISCONTINUITY\n"),
        "{last}"
    );
    assert_eq!(get(&live, &addresses(&last)[0]).0, 200);
    live.process.as_ref().unwrap().logs("over the upload limit");
}
