//! A channel beside the low-latency HLS of MediaMTX.

use crate::support::{
    live::{DELAY_MS, Live},
    tools::tool,
    town::{free_ports, wait},
    viewer::Viewer,
};
use std::{fs, net::TcpStream, process::Command, time::Duration};
use tokio::time::sleep;

/// Frames that show the time as [`DELAY_MS`] reads it, encoded as OBS would with a keyframe every second.
const CAMERA: &str = "-re -f lavfi -i color=s=20x2:r=30,format=gray,settb=1/1000,setpts=RTCTIME/1000,\
    geq=lum='255*mod(floor(T*100/pow(2,X)),2)',setpts=N/30/TB,scale=320:180:flags=neighbor -re -f lavfi -i sine -map 0 -map 1 -r 30 \
    -c:v libx264 -preset veryfast -tune zerolatency -pix_fmt yuv420p -g 30 -b:v 1M -maxrate 1M -bufsize 250k -nal-hrd cbr \
    -c:a aac -flags +global_header -f tee";
const FIRST_FRAME: &str = "addEventListener('loadstart', ({ target }) => {
    target.style.cssText = 'width: 160px; height: 90px';
    target.requestVideoFrameCallback(now => window.firstFrame ??= now);
}, true)";

/// The medians of five visits to a page: the time to the first frame, and from the camera to the screen, in milliseconds.
async fn measure(page: &str) -> [u64; 2] {
    let mut figures = [Vec::new(), Vec::new()];
    let mut viewer = Viewer::open("about:blank", "").await;
    for _ in 0..5 {
        sleep(Duration::from_millis(1300)).await;
        viewer.page = viewer.browser.open(page, FIRST_FRAME).await.unwrap();
        figures[0].push(viewer.until("window.firstFrame").await.as_f64().unwrap() as u64);
        sleep(Duration::from_secs(5)).await;
        figures[1].push(viewer.until(DELAY_MS).await.as_u64().unwrap());
        viewer.browser.close(&viewer.page).await.unwrap();
    }
    figures.map(|mut all| {
        all.sort_unstable();
        all[2]
    })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes three minutes"]
async fn benchmark_of_first_frame_and_delay_beside_mediamtx() {
    let mediamtx = tool("mediamtx");
    let live = Live::new(&[]);
    let (rtmp, settings) = (free_ports(2), live.town.path("mediamtx.yml"));
    let hls = rtmp + 1;
    let text = format!(
        "{{ rtsp: no, webrtc: no, srt: no, rtmpAddress: '127.0.0.1:{rtmp}', hlsAddress: '127.0.0.1:{hls}',
            hlsVariant: lowLatency, hlsAlwaysRemux: yes, paths: {{ all_others: }} }}"
    );
    fs::write(&settings, text).unwrap();
    let mut server = Command::new(mediamtx);
    server.arg(settings).current_dir(live.town.path(""));
    let _server = live.town.start("mediamtx", server);
    wait("MediaMTX", || TcpStream::connect(("127.0.0.1", rtmp)).ok());
    let mut obs = live.encoder(CAMERA);
    obs.arg(format!(
        "[f=flv]{}|[f=flv]rtmp://127.0.0.1:{rtmp}/live/show",
        live.rtmp()
    ));
    let _obs = live.town.start("obs", obs);
    sleep(Duration::from_secs(12)).await;

    let hamlet = measure(live.address("watch")).await;
    let rival = measure(&format!("http://127.0.0.1:{hls}/live/show/")).await;
    for (name, [first_ms, delay_ms]) in [("Hamlet", hamlet), ("MediaMTX", rival)] {
        println!(
            "{name}: first frame after {first_ms} ms; {delay_ms} ms from the camera to the screen"
        );
    }
    let [first, delay] = [0, 1].map(|it| hamlet[it] as f64 / rival[it] as f64);
    println!("Hamlet over MediaMTX: first frame {first:.2}, delay {delay:.2}");
    assert!(
        hamlet[1].max(rival[1]) < 30_000,
        "the clock in the video was misread"
    );
}
