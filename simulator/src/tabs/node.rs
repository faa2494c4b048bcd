//! A node: its hub, its uplink, and what it sends beside the hub's messages.

use super::network::Link;
use hamlet_overlay::base::time::{Duration, Time};
use hamlet_tabs::{hub::Hub, planner::TabId, stream::Rendition};
use std::collections::VecDeque;

/// How often pages, chat and heartbeats are sent.
pub(super) const SERVE_EVERY: Duration = Duration::from_millis(25);
/// The compressed files of a page with their TLS handshakes, and the part of them that one turn sends.
pub(super) const PAGE_BYTES: u64 = 290_000;
/// The text in which a node names its version and the quality to a new tab.
pub(super) const GREETING_BYTES: u64 = 45;
const PIECE_BYTES: u64 = 16 << 10;
/// TCP keeps about this queue in the uplink.
pub(super) const DOWNLOAD_QUEUE: Duration = Duration::from_millis(200);
/// The bytes of a tab in a second: of the busiest chat, of heartbeats, and of its page's polls; and the most of all polls.
const CHAT_BYTES: u64 = 1500;
const HEARTBEAT_BYTES: u64 = 45;
const POLL_BYTES: u64 = 300;
const ALL_POLLS_BYTES: u64 = 60_000;

pub(super) struct Node {
    pub hub: Hub<Rendition>,
    pub uplink: Link,
    /// The tabs that it takes for connected.
    pub tabs: u64,
    /// What it has last reported.
    pub spare_bits_per_s: u64,
    /// The tabs that load its page, with the bytes that they lack; and the bytes that may be sent to them.
    pub pages: VecDeque<(TabId, u64)>,
    credit: f64,
}

impl Node {
    pub fn new(bits_per_s: u64) -> Node {
        Node {
            hub: Hub::default(),
            uplink: Link::new(bits_per_s),
            tabs: 0,
            spare_bits_per_s: 0,
            pages: VecDeque::new(),
            credit: 0.0,
        }
    }

    /// Sends a turn's chat, heartbeats and polls. Returns the bytes that each tab gets.
    pub fn serve_tabs(&mut self, now: Time) -> f64 {
        let in_a_turn = |bytes_per_s: u64| bytes_per_s * SERVE_EVERY.as_millis() as u64 / 1000;
        let chat =
            (self.tabs * CHAT_BYTES).min(self.hub.chat_bits_per_s().map_or(u64::MAX, |it| it / 8));
        let rest = self.tabs * HEARTBEAT_BYTES + ALL_POLLS_BYTES.min(self.tabs * POLL_BYTES);
        self.hub.count_chat(in_a_turn(chat + rest) as usize);
        self.uplink.send(now, in_a_turn(chat + rest));
        in_a_turn(chat + rest) as f64 / self.tabs.max(1) as f64
    }

    /// Sends a turn's pieces of pages. Returns the tabs that have all of theirs, and when that has left.
    pub fn serve_pages(&mut self, now: Time) -> Vec<(TabId, Time)> {
        let rate = self
            .hub
            .download_bits_per_s()
            .map_or(f64::INFINITY, |it| it as f64 / 8.0);
        self.credit = (self.credit + rate * SERVE_EVERY.as_secs_f64())
            .min(rate / 4.0)
            .min(1e9);
        let mut done = Vec::new();
        while self.credit > 0.0
            && self.uplink.queue(now) < DOWNLOAD_QUEUE
            && let Some((id, lacking)) = self.pages.pop_front()
        {
            let bytes = lacking.min(PIECE_BYTES);
            self.credit -= bytes as f64;
            self.hub.count_download(bytes as usize);
            let left_at = self.uplink.send(now, bytes);
            match lacking - bytes {
                0 => done.push((id, left_at)),
                lacking => self.pages.push_front((id, lacking)),
            }
        }
        done
    }
}
