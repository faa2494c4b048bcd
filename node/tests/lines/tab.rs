//! A Chromium that notes which frames reach its screen. It relies on no figure of the page.

use super::{film::BARS, network::Site, score::Frame};
use crate::support::viewer::{SMALL, Viewer};

use tokio::runtime::{Builder, Runtime};

/// A function of the number of bars. It fills `shown` with each frame's number and time.
const PROBE: &str = "bars => addEventListener('load', () => {
    const context = new OffscreenCanvas(10 * bars, 90).getContext('2d', { willReadFrequently: true });
    const note = () => {
        context.drawImage(video, 0, 0, 10 * bars, 90);
        const { data } = context.getImageData(0, 4, 10 * bars, 1);
        const number = [...Array(bars).keys()].reduce((sum, bit) => sum + (data[40 * bit + 20] > 128) * 2 ** bit, 0);
        (window.shown ??= []).push([number, Date.now() / 1000]);
        video.requestVideoFrameCallback(note);
    };
    video.requestVideoFrameCallback(note);
})";

pub struct Tab {
    viewer: Viewer,
    runtime: Runtime,
    _site: Site,
}

impl Tab {
    pub fn open(site: Site, link: &str) -> Tab {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let early = format!("{SMALL}; ({PROBE})({BARS})");
        let viewer = runtime.block_on(Viewer::on(&site.host, link, &early));
        Tab {
            viewer,
            runtime,
            _site: site,
        }
    }

    pub fn frames(&mut self) -> Vec<Frame> {
        let shown = self
            .runtime
            .block_on(self.viewer.until("window.shown ?? []"));
        let shown: Vec<(usize, f64)> = serde_json::from_value(shown).unwrap();
        shown
            .into_iter()
            .map(|(number, at)| Frame { number, at })
            .collect()
    }
}
