//! Going live from a browser.

use super::adaptive::three_players;
use crate::{
    links::ask,
    support::{
        benchmark::target,
        hosts::{Host, Internet},
        live::{DELAY_MS, Live},
        tools::tool,
        town::wait,
        viewer::{PLAYS, SMALL, Viewer},
        wall_clock::{now, since},
    },
};
use std::{fs, os::unix::fs::PermissionsExt, time::Duration};

/// A camera that shows the time as [`DELAY_MS`] reads it, with noise below if `noisy` is set; and a microphone.
pub const CAMERA: &str = "navigator.mediaDevices.getUserMedia = async ({ video }) => {
    if (!video) {
        const audio = new AudioContext();
        const [tone, microphone] = [audio.createOscillator(), audio.createMediaStreamDestination()];
        tone.connect(microphone);
        tone.start();
        return microphone.stream;
    }
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
    const context = canvas.getContext('2d');
    setInterval(() => {
        const time = Math.floor(Date.now() / 10);
        for (let bit = 0; bit < 20; bit++) {
            context.fillStyle = Math.floor(time / 2 ** bit) % 2 ? 'white' : 'black';
            context.fillRect(16 * bit, 0, 16, 180);
        }
        if (!window.noisy) return;
        const noise = crypto.getRandomValues(new Uint8ClampedArray(4 * 320 * 30));
        context.putImageData(new ImageData(noise, 320), 0, 150);
    }, 40);
    return canvas.captureStream();
}";

/// A screen whose sound is a tone of 1500 Hz, and a microphone with one of 400 Hz, unless it is `denied`.
const TONES: &str = "const tone = frequency => {
    const audio = new AudioContext();
    const [tone, gain] = [new OscillatorNode(audio, { frequency }), new GainNode(audio, { gain: 0.25 })];
    const { stream } = tone.connect(gain).connect(audio.createMediaStreamDestination());
    tone.start();
    return stream;
};
navigator.mediaDevices.getUserMedia = async () => window.denied ? Promise.reject(new Error()) : (window.microphone = tone(400));
navigator.mediaDevices.getDisplayMedia = async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 160, height: 90 });
    setInterval(() => canvas.getContext('2d').fillRect(0, 0, 160, 90), 40);
    return new MediaStream([...canvas.captureStream().getTracks(), ...tone(1500).getTracks()]);
}";

/// Gives a viewer's page `hears(hertz)`.
const LISTEN: &str = "(() => {
    const audio = new AudioContext();
    const [analyser, levels] = [audio.createAnalyser(), new Float32Array(1024)];
    audio.createMediaElementSource(video).connect(analyser);
    video.muted = false;
    window.hears = hertz => {
        analyser.getFloatFrequencyData(levels);
        return levels[Math.round(hertz * 2048 / audio.sampleRate)] > -45;
    };
    return true;
})()";

pub async fn go_live(publisher: &mut Viewer) {
    publisher.click("camera").await;
    publisher.says("says", "This is a preview").await;
    publisher.click("live").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_camera_reaches_a_browser_through_two_nodes() {
    let live = Live::new(&[]);
    let (studio, early) = (live.address("studio"), format!("{SMALL}; {CAMERA}"));
    let (_node, link) = live.join("viewer", &[]);
    let mut publisher = Viewer::open(&format!("{studio}0"), &early).await;
    go_live(&mut publisher).await;
    publisher.says("says", "does not allow publishing").await;
    assert_eq!(live.ask(&["channel"])["live"], false);
    let ticket = studio.split_once('#').unwrap().1;
    assert_eq!(
        ask(live.at(), "GET", &format!("/live.json?ticket={ticket}")).0,
        403
    );

    publisher.page = publisher.browser.open(studio, &early).await.unwrap();
    go_live(&mut publisher).await;
    publisher.says("time", "Live").await;
    let mut viewer = Viewer::open(&link, SMALL).await;
    viewer
        .until(&format!("{PLAYS} && player.state().behind_ms < 1400"))
        .await;
    let begun = now();
    let delay_ms = viewer.until(DELAY_MS).await.as_u64().unwrap();
    target(
        &since(begun),
        delay_ms <= 2000,
        format!("{delay_ms} ms from the camera to the screen (at most 2000)"),
    );
    assert!(
        viewer.state().await["codecs"]
            .as_str()
            .unwrap()
            .contains("mp4a")
    );
    publisher.click("live").await;
    viewer.says("says", "The last show ended").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_speaker_is_heard_beside_a_screens_sound_or_is_warned() {
    let live = Live::new(&[]);
    let mut publisher = Viewer::open(live.address("studio"), &format!("{SMALL}; {TONES}")).await;
    publisher.click("screen").await;
    publisher.click("live").await;
    let mut viewer = live.playing().await;
    viewer.until(LISTEN).await;
    viewer
        .until("hears(400) && hears(1500) && !hears(900)")
        .await;
    drop(viewer);
    // Two tones of a quarter each peak at -6 dB, one at -12 dB.
    let is_at = |db: i32| format!("Math.abs(level.value - {db}) < 1.5");
    publisher
        .until(&format!("{} && !silence.textContent", is_at(-6)))
        .await;

    publisher
        .until("!(microphone.getTracks()[0].enabled = false)")
        .await;
    publisher.says("silence", "The microphone is silent").await;
    publisher.until(&is_at(-12)).await;
    publisher
        .until("microphone.getTracks()[0].enabled = true")
        .await;
    publisher.until("!silence.textContent").await;

    publisher.until("window.denied = true").await;
    publisher.click("screen").await;
    publisher.says("silence", "only the screen").await;
    publisher
        .until("microphone.getTracks()[0].readyState === 'ended'")
        .await;
    publisher.says("time", "Live").await;
    publisher
        .until("dispatchEvent(new Event('pagehide'))")
        .await;
    publisher.says("says", "The capture has ended").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute"]
async fn another_host_needs_https_and_lowers_its_rate_on_a_slow_uplink() {
    let mut internet = Internet::new();
    let (source, home) = (internet.public(), internet.public());
    let mut live = Live::on(source.clone());
    live.start(&[]);
    let plain = live.address("studio").replace("localhost", &source.outside);
    Viewer::on(&home, &plain, "")
        .await
        .says("says", "only to HTTPS pages")
        .await;

    let issued = rcgen::generate_simple_self_signed([source.outside.clone()]).unwrap();
    let [certificate, key] = ["cert.pem", "key.pem"].map(|it| live.town.path(it));
    fs::write(&certificate, issued.cert.pem()).unwrap();
    fs::write(&key, issued.signing_key.serialize_pem()).unwrap();
    let words = [
        "--tls-cert",
        certificate.to_str().unwrap(),
        "--tls-key",
        key.to_str().unwrap(),
    ];
    live.start(&words);

    home.sh("tc qdisc add dev wan root tbf rate 600kbit burst 8k latency 300ms");
    let early = format!("window.noisy = true; {SMALL}; {CAMERA}");
    let mut publisher = Viewer::trusting(&home, live.address("studio"), &early).await;
    go_live(&mut publisher).await;
    publisher.says("time", "the upload is short").await;
    tokio::time::sleep(Duration::from_secs(20)).await;
    let mut viewer = Viewer::trusting(&source, live.address("watch"), SMALL).await;
    viewer.until(PLAYS).await;
    let begun = now();
    tokio::time::sleep(Duration::from_secs(10)).await;
    let delay_ms = viewer.until(DELAY_MS).await.as_u64().unwrap();
    let rate = publisher.until("time.textContent").await;
    target(
        &since(begun),
        delay_ms <= 3500,
        format!("{delay_ms} ms (at most 3500) at {rate}"),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_camera_lowers_its_own_rate_if_ffmpeg_cannot() {
    let mut live = Live::on(Host::this());
    let ffmpeg = live.town.path("ffmpeg");
    let fails_to_lower = format!(
        "#!/bin/sh\ncase $* in *trim=*) exit 1;; esac\nexec {:?} \"$@\"\n",
        tool("ffmpeg")
    );
    fs::write(&ffmpeg, fails_to_lower).unwrap();
    fs::set_permissions(&ffmpeg, fs::Permissions::from_mode(0o755)).unwrap();
    live.start(&[
        "--upload-limit",
        "6Mbit",
        "--ffmpeg",
        ffmpeg.to_str().unwrap(),
    ]);
    let early = format!("{SMALL}; window.noisy = true; {CAMERA}");
    let mut publisher = Viewer::open(live.address("studio"), &early).await;
    go_live(&mut publisher).await;
    publisher.says("time", "Live").await;
    let _players = three_players(&live);
    publisher.says("time", "since the upload is short").await;
    live.process.as_ref().unwrap().logs("ffmpeg has ended");
    // With all its frames, this noise takes over 2 Mbit/s whatever the encoder is told.
    wait("the stream's rate to fall", || {
        // The measured rate is a mean over this time.
        std::thread::sleep(Duration::from_secs(8));
        let status = live.ask(&["status"]);
        let bits_per_s = status["streams"][0]["reception"]["bits_per_s"].as_u64()?;
        (1..1_700_000).contains(&bits_per_s).then_some(())
    });
}
