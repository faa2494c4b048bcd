//! The player's controls under real taps, clicks and keys.

use crate::support::{live::Live, webdriver::Driven};
use serde_json::json;

const PLAYS: &str = "player.state().state === 'playing' && video.currentTime > 0";
/// Controls that have just been woken are still transparent until the next frame.
const IS_IDLE: &str =
    "stage.classList.contains('idle') && getComputedStyle(controls).opacity === '0'";
const DOWN: char = '\u{e015}';
const TAB: char = '\u{e004}';

#[test]
#[ignore = "needs Chromium and its driver"]
fn hidden_controls_take_no_tap_and_a_tap_shows_them() {
    let live = Live::new(&["--clip", "--keep-shows", "1"]);
    let phone = Driven::chromium(&live.town, true);
    phone.open(live.address("watch"));
    phone.until(&format!(
        "{PLAYS} && player.kept.to_unix_ms - player.kept.from_unix_ms > 10e3"
    ));
    let below = phone.value(
        "video.getBoundingClientRect().width * 9 / 16 - position.getBoundingClientRect().bottom",
    );
    assert!(
        below.as_f64().unwrap().abs() < 8.0,
        "the timeline ends {below} px above the video's edge"
    );
    phone.value("new MutationObserver(() => window.woke ||= !stage.classList.contains('idle')).observe(stage, { attributes: true })");
    for control in ["position", "play"] {
        phone.until(&format!("{IS_IDLE} && !(window.woke = false)"));
        phone.press(control, "touch");
        phone.until("window.woke");
        assert_eq!(
            phone.value("[video.paused, !!player.state().replay]"),
            json!([false, false]),
            "{control}"
        );
    }
}

#[test]
#[ignore = "needs Chromium and its driver"]
fn a_phone_shares_the_link_between_shows() {
    let live = Live::new(&[]);
    let phone = Driven::chromium(&live.town, true);
    phone.open(live.address("watch"));
    phone.until("stage.classList.contains('between')");
    phone.value("void (navigator.share = async ({ url }) => window.shared = url)");
    phone.press("share", "touch");
    assert_eq!(phone.until("window.shared"), live.address("watch"));
}

fn a_click_pauses_and_keys_work_whatever_was_clicked(laptop: &Driven, live: &Live) {
    laptop.open(live.address("watch"));
    laptop.until(PLAYS);
    laptop.key(DOWN);
    assert_eq!(laptop.value("video.muted"), true);
    laptop.press("stage", "mouse");
    laptop.until("video.paused && !start.hidden");
    laptop.press("start", "mouse");
    laptop.until(&format!("{PLAYS} && start.hidden"));

    laptop.press("mark", "mouse");
    laptop.until("mark.parentElement.open");
    laptop.key(' ');
    laptop.until("video.paused");
    assert_eq!(laptop.value("mark.parentElement.open"), true);
    // A key is text in a field, and presses the button to which Tab has led.
    laptop.value("document.getElementById('chat-text').scrollIntoView()");
    laptop.press("chat-text", "mouse");
    laptop.key('k');
    laptop
        .value("document.querySelector('#chat-form button').onclick = () => !(window.sent = true)");
    laptop.key(TAB);
    laptop.key(' ');
    laptop.until("window.sent");
    assert_eq!(
        laptop.value("[document.getElementById('chat-text').value, video.paused]"),
        json!(["k", true])
    );
}

#[test]
#[ignore = "needs Chromium and its driver"]
fn in_chromium_a_click_pauses_and_keys_work() {
    let live = Live::new(&["--clip", "--chat"]);
    let laptop = Driven::chromium(&live.town, false);
    a_click_pauses_and_keys_work_whatever_was_clicked(&laptop, &live);

    // Plain HTTP has neither of these.
    laptop.value(
        "[delete Navigator.prototype.clipboard, delete Navigator.prototype.share, scrollTo(0, 0)]",
    );
    laptop.value("addEventListener('copy', ({ target }) => window.copied = target.value.slice(target.selectionStart, target.selectionEnd))");
    laptop.press("share", "mouse");
    assert_eq!(laptop.until("window.copied"), live.address("watch"));
    laptop.value("document.execCommand = () => false");
    laptop.press("share", "mouse");
    assert_eq!(
        laptop.until("document.activeElement.value"),
        live.address("watch")
    );
}

#[test]
#[ignore = "WebKit is a large download; `.ci/long webkit` runs it"]
fn in_webkit_a_click_pauses_and_keys_work() {
    let live = Live::new(&["--clip", "--chat"]);
    a_click_pauses_and_keys_work_whatever_was_clicked(&Driven::webkit(&live.town, &[]), &live);
}

#[test]
#[ignore = "WebKit is a large download; `.ci/long webkit` runs it"]
fn in_webkit_a_large_button_starts_what_autoplay_may_not() {
    let live = Live::new(&["--clip", "--keep-shows", "1"]);
    let safari = Driven::webkit(&live.town, &["--autoplay-policy=deny"]);
    for (query, replays) in [("", false), ("?show=1&t=0", true)] {
        safari.open(&format!("{}{query}", live.address("watch")));
        safari.until(&format!(
            "!start.hidden && !!player.state().replay === {replays}"
        ));
        safari.press("start", "mouse");
        safari.until(&format!(
            "{PLAYS} && start.hidden && player.state().verified"
        ));
        safari.until("player.kept.to_unix_ms - player.kept.from_unix_ms > 10e3");
    }
}
