//! Players of HLS. They are all there from the beginning, and fetch media segments one after the other.

use super::{
    network::{Link, Paths},
    node::{DOWNLOAD_QUEUE, SERVE_EVERY},
    source::Source,
};
use hamlet_overlay::base::time::{Duration, Time};
use hamlet_tabs::control::{self, Plan, Progress};
use std::collections::BTreeSet;

/// Their numbers among the hosts begin here.
const FIRST: u64 = 1 << 32;
/// A media segment has so many of the stream's. A player begins so many media segments behind the newest, and skips when it is
/// that many behind.
const SEGMENTS: usize = 8;
const BEHIND: usize = 3;
const LISTED: usize = 8;
/// The node paces a player at this multiple of the top rate.
const PACE: f64 = 1.35;

#[derive(Default)]
struct Player {
    /// Its place in the order of admissions.
    admitted: Option<Time>,
    downlink: Option<u64>,
    progress: Progress,
    /// The media segment that it fetches next or now, the bytes that it lacks of it and that it has in all, and how long these play.
    next: usize,
    download: Option<(f64, f64, Duration)>,
    buffer: Duration,
    /// While it is in the low rendition: its first media segment there, and the rate.
    low: Option<(usize, u64)>,
}

impl Player {
    fn rate(&self, top: u64) -> u64 {
        self.low.map_or(top, |it| it.1)
    }
}

#[derive(Default)]
pub(super) struct Players {
    all: Vec<Player>,
    /// The turns of all players during the measurement, and those in which they played.
    pub turns: [u64; 2],
}

impl Players {
    pub fn new(count: usize, paths: &Paths) -> Players {
        let player = |number| Player {
            downlink: paths.downlink(FIRST + number),
            ..Player::default()
        };
        Players {
            all: (0..count as u64).map(player).collect(),
            turns: [0; 2],
        }
    }

    /// What the controller is told of them, if this is the top rate.
    pub fn paths(&mut self, now: Time, bits_per_s: u64) -> Vec<control::Player> {
        let refused = self.all.iter().position(|it| it.admitted.is_none());
        let told = (0..)
            .zip(&mut self.all)
            .filter(|(at, it)| it.admitted.is_some() || refused == Some(*at));
        let paths = told.map(|(at, it)| control::Player {
            number: it.admitted.and(Some(at as u64)),
            is_low: it.low.is_some(),
            address: Some(FIRST + at as u64),
            bits_per_s: it.rate(bits_per_s),
            reading: it
                .admitted
                .map(|_| it.progress.read(now, it.rate(bits_per_s))),
            waits: it.admitted.is_none(),
        });
        paths.collect()
    }

    /// Those with these numbers get the low rendition, from the next media segment that begins.
    pub fn place(&mut self, low: &BTreeSet<u64>, source: &Source) {
        let (next, rate) = (
            source.published.len().div_ceil(SEGMENTS),
            source.encoder().and_then(|it| it.low_bits_per_s),
        );
        for (number, player) in (0..).zip(&mut self.all) {
            let first = player.low.map_or(next, |it| it.0);
            player.low = low.contains(&number).then_some(first).zip(rate);
        }
    }

    /// Admits one more or evicts one, as the plan says.
    pub fn admit(&mut self, now: Time, plan: &Plan, bits_per_s: u64) {
        let admitted = self.all.iter().filter(|it| it.admitted.is_some());
        let load: u64 = admitted.map(|it| it.rate(bits_per_s)).sum();
        if plan
            .evicts_beyond_bits_per_s
            .is_some_and(|it| load > it.max(bits_per_s))
        {
            if let Some(newest) = self.all.iter_mut().max_by_key(|it| it.admitted) {
                *newest = Player {
                    downlink: newest.downlink,
                    ..Player::default()
                };
            }
        } else if plan
            .for_players_bits_per_s
            .is_none_or(|it| load + bits_per_s <= it)
            && let Some(player) = self.all.iter_mut().find(|it| it.admitted.is_none())
        {
            player.admitted = Some(now);
        }
    }

    /// Sends and plays for one turn.
    pub fn serve(&mut self, now: Time, source: &Source, uplink: &mut Link, is_measured: bool) {
        let (ready, lasts) = (
            source.published.len() / SEGMENTS,
            source.parameters.segment() * SEGMENTS as u32,
        );
        // They take turns at the head of the uplink.
        let first = (now.as_micros() / SERVE_EVERY.as_micros() as u64) as usize;
        for turn in first..first + self.all.len() {
            let count = self.all.len();
            let player = &mut self.all[turn % count];
            self.turns[0] += u64::from(is_measured);
            self.turns[1] += u64::from(is_measured && !player.buffer.is_zero());
            player.buffer = player.buffer.saturating_sub(SERVE_EVERY);
            if player.download.is_none() && player.admitted.is_some() && player.next < ready {
                if player.next == 0 || player.next + LISTED < ready {
                    player.next = ready.saturating_sub(BEHIND);
                }
                // What was listed before a move is cut short.
                let sent = if player.low.is_some_and(|it| player.next < it.0) {
                    1
                } else {
                    SEGMENTS
                };
                let segments = &source.published[player.next * SEGMENTS..][..sent];
                let bytes = match player.low.filter(|it| it.0 <= player.next) {
                    Some((_, rate)) => rate as f64 / 8.0 * lasts.as_secs_f64(),
                    None => {
                        source.real_bytes(segments.iter().map(|it| it.payload.len()).sum()) as f64
                    }
                };
                player.download = Some((bytes, bytes, source.parameters.segment() * sent as u32));
                player.progress.begin(now);
            }
            let Some(&mut (ref mut lacks, all, lasts)) = player
                .download
                .as_mut()
                .filter(|_| uplink.queue(now) < DOWNLOAD_QUEUE)
            else {
                continue;
            };
            let pace = (PACE * (all / lasts.as_secs_f64()).max(source.rate() as f64 / 8.0))
                .min(player.downlink.map_or(f64::INFINITY, |it| it as f64 / 8.0));
            let bytes = lacks.min(pace * SERVE_EVERY.as_secs_f64());
            uplink.send(now, bytes as u64);
            player
                .progress
                .count(now, bytes as usize, lasts.mul_f64(bytes / all));
            *lacks -= bytes;
            if *lacks <= 0.0 {
                (player.download, player.next, player.buffer) =
                    (None, player.next + 1, player.buffer + lasts);
                player.progress.end(now);
            }
        }
    }
}
