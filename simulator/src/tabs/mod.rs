//! Nodes and the browser tabs that watch at them, in virtual time.
//!
//! The node's [hub](hamlet_tabs::hub) and the [tabs](hamlet_tabs::tab) are the real state machines. Messages wait in
//! their sender's uplink and take 20 to 100 ms; a lost packet adds a round trip. Payloads are tiny, and take the time of real
//! ones. A segment counts only if all since the last keyframe were played. The node also sends the page's files, a newcomer's backlog,
//! the busiest chat that it allows, and heartbeats. Tabs leave without a word. Data channels have congestion windows, and some tabs
//! slow downlinks. Processors and the congestion control of WebSockets are left out.

mod network;
mod node;
mod players;
pub(crate) mod source;
mod tally;
mod window;
mod world;

use serde::Serialize;
use std::time::Duration;

/// How long the audience settles before it is measured, if it arrives within the usual time.
pub const WARM_UP: Duration = Duration::from_secs(60);
const ARRIVAL: Duration = Duration::from_secs(20);

/// What a Byzantine tab does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It forwards damaged shards.
    Pollute,
    /// It connects, and forwards nothing.
    Silent,
    /// It forwards until the middle of the measurement, when all of its kind stop.
    StopTogether,
    /// It reports every relay as late.
    Complain,
    /// It reports that its line carries next to nothing.
    ReportSlowLine,
}

/// The uplinks of tabs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Uplinks {
    /// Evenly from 2 to 20 Mbit/s.
    Slow,
    /// Those of the preset `streamer`: a fifth has 5 Mbit/s, 30 % have 10, 30 % have 20, and a fifth has 100.
    Home,
}

/// An audience.
#[derive(Clone, Debug)]
pub struct Audience {
    /// The seed of all randomness.
    pub seed: u64,
    /// How many tabs watch. Each stays for 2 to 20 minutes, and is replaced then.
    pub tabs: usize,
    /// How many players of HLS watch beside them, at the first node.
    pub players: usize,
    /// The time within which the first of them arrive. By default their pages take a fifth of a node's uplink, over 20 s to 10 minutes.
    pub arrival: Option<Duration>,
    /// Their uplinks.
    pub uplinks: Uplinks,
    /// How many of them are in one office, behind one address.
    pub office: usize,
    /// The subnets of that office. A tab reaches only those of its own.
    pub subnets: u64,
    /// The stream's rate.
    pub bits_per_s: u64,
    /// Whether the node encodes it anew at a rate that fits. Several nodes do not, since the others have only the stream itself.
    pub adapts: bool,
    /// The time between its keyframes.
    pub keyframes: Duration,
    /// How many nodes serve them. Their traffic with each other is left out.
    pub nodes: usize,
    /// Each node's uplink.
    pub node_bits_per_s: u64,
    /// The rates that these uplinks have from some time after the beginning of the measurement.
    pub uplink_changes: Vec<(Duration, u64)>,
    /// Whether the node has an upload limit, of four fifths of its uplink. Otherwise it is told nothing of its uplink.
    pub has_upload_limit: bool,
    /// The share of the tabs that arrive as a flash crowd, in the first 10 s of the measurement.
    pub crowd: f64,
    /// The share of phones, which relay nothing.
    pub phones: f64,
    /// The share of those that go to the background for 5 to 30 s, after every 10 to 60 s. They lose their connections meanwhile.
    pub background: f64,
    /// The share of Byzantine tabs, and the faults among which each draws its own.
    pub byzantine: f64,
    /// See `byzantine`.
    pub faults: Vec<Fault>,
    /// Whether all phones are honest, so that the fewest tabs relay. Otherwise the two shares are independent.
    pub honest_phones: bool,
    /// The share of pairs of tabs that cannot connect.
    pub unreachable: f64,
    /// The share of tabs behind a symmetric NAT, which connect with no tab outside their office.
    pub symmetric_nat: f64,
    /// The share of tabs whose downlink has 0.8 to 7 Mbit/s. Their uplink has a quarter of that.
    pub slow_downlinks: f64,
    /// The share of packets that each path loses. By default a path adds what its two hosts lose: 0.05 % at the nodes and at four
    /// fifths of the tabs, 0.5 % at 15 % of them, and 1.5 % at the rest.
    pub loss: Option<f64>,
    /// Whether each data channel has a congestion window, which halves at a loss.
    pub has_congestion_window: bool,
    /// How long it is measured.
    pub duration: Duration,
}

impl Default for Audience {
    fn default() -> Audience {
        Audience {
            seed: 1,
            tabs: 200,
            players: 0,
            arrival: None,
            uplinks: Uplinks::Slow,
            office: 0,
            subnets: 1,
            bits_per_s: 2_500_000,
            adapts: true,
            keyframes: Duration::from_secs(2),
            nodes: 1,
            node_bits_per_s: 250_000_000,
            uplink_changes: Vec::new(),
            has_upload_limit: true,
            crowd: 0.0,
            phones: 0.4,
            background: 0.0,
            byzantine: 0.3,
            faults: vec![Fault::Pollute, Fault::Silent],
            honest_phones: false,
            unreachable: 0.2,
            symmetric_nat: 0.0,
            slow_downlinks: 0.1,
            loss: None,
            has_congestion_window: true,
            duration: Duration::from_secs(240),
        }
    }
}

/// How an audience fared. All but the node's upload are figures of honest tabs.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Figures {
    /// The seed.
    pub seed: u64,
    /// The share of shards that the node did not send.
    pub from_peers_ratio: f64,
    /// The share of segments played at most 1.5 s after the cut. They reach the node after 0.3 s. A tab is owed those that are cut
    /// from 5 s after its link was opened.
    pub on_time_ratio: f64,
    /// The same within 3 s.
    pub within_3_s_ratio: f64,
    /// The mean rate of the segments that were played.
    pub played_bits_per_s_mean: u64,
    /// These two for the tabs with slow downlinks, and for the others; `None` if there are no such tabs.
    pub slow_within_3_s_ratio: Option<f64>,
    /// See `slow_within_3_s_ratio`.
    pub slow_bits_per_s_mean: Option<u64>,
    /// See `slow_within_3_s_ratio`.
    pub fast_within_3_s_ratio: Option<f64>,
    /// See `slow_within_3_s_ratio`.
    pub fast_bits_per_s_mean: Option<u64>,
    /// The share of the time in which players of HLS have video.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub players_playing_ratio: Option<f64>,
    /// How often the top rate has changed.
    pub rate_changes: usize,
    /// The rate at the beginning of the measurement and after each change, with the seconds since that beginning.
    #[serde(skip)]
    pub rates: Vec<(f64, u64)>,
    /// The median time from the cut until a segment is played.
    pub latency_p50_ms: u64,
    /// Its 99th percentile.
    pub latency_p99_ms: u64,
    /// The 95th percentile of the time from opening the link to the first frame. A tab that has none counts with its wait so far.
    /// `None` if no tab has arrived during the measurement.
    pub first_frame_p95_ms: Option<u64>,
    /// A node's mean upload, in multiples of the stream.
    pub node_upload_streams: f64,
    /// The same in its busiest second.
    pub node_peak_streams: f64,
    /// The 99th percentile of the queuing delay in relays' uplinks, at moments spread evenly.
    pub uplink_queue_p99_ms: u64,
    /// All that comes through the line of the office, in multiples of the stream.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub office_download_streams: Option<f64>,
}

impl Audience {
    /// The same at a fixed rate, on lines that hold back only uplinks, and that all lose 0.2 %.
    #[must_use]
    pub fn on_even_lines(self) -> Audience {
        Audience {
            adapts: false,
            slow_downlinks: 0.0,
            loss: Some(0.002),
            has_congestion_window: false,
            ..self
        }
    }

    fn adapts(&self) -> bool {
        self.adapts && self.nodes <= 1
    }

    fn arrival(&self) -> Duration {
        let pages_s = 5 * 8 * node::PAGE_BYTES * self.tabs as u64 / self.node_bits_per_s.max(1);
        self.arrival
            .unwrap_or(Duration::from_secs(pages_s.min(600)).max(ARRIVAL))
    }

    /// Runs it, or a part of it if `is_interrupted` says so.
    ///
    /// # Panics
    /// If a tab plays what the source has not published or out of order, or an honest party is accused of lying.
    pub fn run(&self, is_interrupted: impl Fn() -> bool) -> Figures {
        self.run_while(&mut |_| !is_interrupted())
    }

    /// Like [`Audience::run`], for as long as `goes_on` says so. That is told the share of the run that is over.
    pub fn run_while(&self, goes_on: &mut dyn FnMut(f64) -> bool) -> Figures {
        world::World::new(self).run(goes_on)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small(seed: u64, faults: Vec<Fault>) -> Audience {
        Audience {
            seed,
            tabs: 30,
            faults,
            duration: Duration::from_secs(30),
            ..Audience::default().on_even_lines()
        }
    }

    #[test]
    fn honest_tabs_play_on_time_and_carry_the_stream_whatever_the_others_do() {
        let faults = [
            Fault::Pollute,
            Fault::Silent,
            Fault::StopTogether,
            Fault::Complain,
        ];
        for (seed, fault) in (0..8).zip(faults.into_iter().cycle()) {
            let figures = small(seed, vec![fault]).run(|| false);
            let is_good = figures.on_time_ratio >= 0.999 && figures.from_peers_ratio >= 0.6;
            // Relays keep their queues near the length of a segment.
            assert!(
                is_good && figures.uplink_queue_p99_ms < 400,
                "{fault:?}: {figures:?}"
            );
        }
    }

    #[test]
    fn a_flash_crowd_plays_at_a_node_that_is_not_told_its_uplink() {
        for seed in 1..=3 {
            let audience = Audience {
                tabs: 50,
                node_bits_per_s: 20_000_000,
                has_upload_limit: false,
                crowd: 0.5,
                byzantine: 0.0,
                ..small(seed, vec![Fault::Silent])
            };
            // Whoever has to wait does so within this half minute.
            let figures = audience.run(|| false);
            assert!(figures.on_time_ratio >= 0.94, "{figures:?}");
        }
    }

    #[test]
    fn deep_trees_carry_more_tabs_than_the_relays_that_the_node_can_feed() {
        for seed in 1..=3 {
            let audience = Audience {
                node_bits_per_s: 8_000_000,
                has_upload_limit: false,
                byzantine: 0.0,
                ..small(seed, vec![Fault::Silent])
            };
            let figures = audience.run(|| false);
            assert!(figures.on_time_ratio >= 0.9, "{figures:?}");
        }
    }

    #[test]
    fn near_an_upload_limit_deep_trees_make_room_for_all() {
        let audience = Audience {
            tabs: 50,
            node_bits_per_s: 30_000_000,
            ..small(1, vec![Fault::Silent])
        };
        let figures = audience.run(|| false);
        assert!(figures.on_time_ratio >= 0.99, "{figures:?}");
    }

    #[test]
    fn phones_spread_over_nodes_of_which_none_could_serve_all() {
        let on_time = |nodes| {
            let audience = Audience {
                nodes,
                phones: 1.0,
                node_bits_per_s: 50_000_000,
                has_upload_limit: false,
                ..small(1, vec![Fault::Silent])
            };
            audience.run(|| false).on_time_ratio
        };
        assert!(on_time(1) < 0.8 && on_time(3) >= 0.999);
    }

    fn honest(change: impl FnOnce(&mut Audience)) -> Figures {
        let mut audience = Audience {
            tabs: 12,
            byzantine: 0.0,
            ..small(1, vec![Fault::Silent])
        };
        change(&mut audience);
        audience.run(|| false)
    }

    #[test]
    fn a_backlog_spares_newcomers_the_wait_for_a_keyframe_if_the_uplink_has_room() {
        let first_frame_ms = |node_bits_per_s| {
            let of_seed = |seed| {
                let figures = honest(|it| {
                    (it.crowd, it.keyframes) = (0.5, Duration::from_secs(8));
                    (it.seed, it.node_bits_per_s) = (seed, node_bits_per_s);
                });
                figures.first_frame_p95_ms.unwrap()
            };
            (1..=4).map(of_seed).sum::<u64>() / 4
        };
        let [with_room, without] = [250_000_000, 20_000_000].map(first_frame_ms);
        assert!(with_room < 2000 && without > 5000, "{with_room} {without}");
    }

    #[test]
    fn tabs_behind_a_symmetric_nat_get_the_stream_from_the_node() {
        let [none, half, all] = [0.0, 0.5, 1.0].map(|share| honest(|it| it.symmetric_nat = share));
        assert!(none.from_peers_ratio > half.from_peers_ratio && half.from_peers_ratio > 0.0);
        assert_eq!((all.from_peers_ratio, all.on_time_ratio), (0.0, 1.0));
    }

    #[test]
    fn a_congestion_window_holds_data_channels_back_on_lossy_lines() {
        let [free, held] = [false, true].map(|has_window| {
            honest(|it| {
                (it.bits_per_s, it.loss, it.has_congestion_window) =
                    (6_000_000, Some(0.02), has_window)
            })
        });
        assert!(
            held.from_peers_ratio < free.from_peers_ratio - 0.1,
            "{held:?} {free:?}"
        );
    }

    #[test]
    fn a_slow_downlink_holds_back_only_its_own_tab() {
        let figures =
            honest(|it| (it.slow_downlinks, it.bits_per_s, it.phones) = (0.4, 8_000_000, 1.0));
        assert!(
            figures.slow_within_3_s_ratio.is_some_and(|it| it < 0.7),
            "{figures:?}"
        );
        assert!(figures.fast_within_3_s_ratio >= Some(0.999), "{figures:?}");
    }

    /// The defaults at 6 Mbit/s, from a home whose node is not told its uplink.
    fn from_home(seed: u64, tabs: usize) -> Audience {
        Audience {
            seed,
            tabs,
            uplinks: Uplinks::Home,
            bits_per_s: 6_000_000,
            node_bits_per_s: 20_000_000,
            has_upload_limit: false,
            byzantine: 0.0,
            slow_downlinks: 0.0,
            duration: Duration::from_secs(60),
            ..Audience::default()
        }
    }

    /// The rates of three phones at 4 Mbit/s, whose node's uplink has a quarter from each first second to the other.
    fn rates_with_dips(seed: u64, dips: &[(u64, u64)]) -> Vec<(f64, u64)> {
        let changes = dips
            .iter()
            .flat_map(|it| [(it.0, 5_000_000), (it.1, 20_000_000)]);
        let audience = Audience {
            phones: 1.0,
            bits_per_s: 4_000_000,
            uplink_changes: changes
                .map(|(at, rate)| (Duration::from_secs(at), rate))
                .collect(),
            duration: Duration::from_secs(dips[dips.len() - 1].1 + 60),
            ..from_home(seed, 3)
        };
        audience.run(|| false).rates
    }

    /// Whether the stream's own rate returns in this time. It may fall again later, when a fourth phone comes to replace one.
    fn is_back(rates: &[(f64, u64)], within: std::ops::Range<f64>) -> bool {
        (rates.iter()).any(|it| within.contains(&it.0) && it.1 == 4_000_000)
    }

    #[test]
    fn the_rate_follows_an_uplink_that_falls_and_returns_however_long_that_has_lasted() {
        for (seed, end) in (1..=8).zip([30, 70, 130, 250].into_iter().cycle()) {
            let rates = rates_with_dips(seed, &[(10, end)]);
            assert!(rates[1].0 < 16.0 && rates[1].1 <= 1_300_000, "{rates:?}");
            assert!(is_back(&rates, end as f64..end as f64 + 30.0), "{rates:?}");
        }
    }

    #[test]
    fn the_rate_is_soon_back_after_two_short_dips() {
        for seed in 1..=8 {
            let rates = rates_with_dips(seed, &[(10, 12), (20, 22)]);
            assert!(is_back(&rates, 22.0..42.0), "{rates:?}");
        }
    }

    #[test]
    fn slow_lines_play_the_low_rendition_and_the_others_keep_the_stream() {
        for seed in 1..=6 {
            let audience = Audience {
                slow_downlinks: 0.3,
                node_bits_per_s: 250_000_000,
                ..from_home(seed, 12)
            };
            let figures = audience.run(|| false);
            assert!(
                figures.slow_within_3_s_ratio.is_none_or(|it| it > 0.95),
                "{figures:?}"
            );
            assert!(figures.fast_within_3_s_ratio > Some(0.995), "{figures:?}");
            assert_eq!(figures.fast_bits_per_s_mean, Some(6_000_000));
        }
    }

    #[test]
    fn a_hundred_tabs_keep_the_rate_that_they_can_relay() {
        let figures = from_home(1, 100).run(|| false);
        assert!(
            figures.within_3_s_ratio > 0.99 && figures.played_bits_per_s_mean >= 5_000_000,
            "{figures:?}"
        );
    }

    #[test]
    fn players_on_slow_lines_play_on_and_cost_the_others_nothing() {
        for seed in 1..=6 {
            let figures = Audience {
                players: 10,
                slow_downlinks: 0.25,
                node_bits_per_s: 200_000_000,
                ..from_home(seed, 0)
            }
            .run(|| false);
            assert!(figures.players_playing_ratio > Some(0.99), "{figures:?}");
            assert!(
                figures.rates.iter().all(|it| it.1 == 6_000_000),
                "{figures:?}"
            );
        }
    }

    #[test]
    fn players_alone_and_beside_tabs_get_a_rate_that_fits() {
        for (seed, tabs) in (1..=4).zip([0, 5].into_iter().cycle()) {
            let figures = Audience {
                players: 6,
                ..from_home(seed, tabs)
            }
            .run(|| false);
            let rates = || figures.rates.iter().map(|it| it.1);
            assert!(figures.players_playing_ratio > Some(0.99), "{figures:?}");
            assert!(
                rates().all(|it| (1_000_000..6_000_000).contains(&it)),
                "{figures:?}"
            );
        }
    }

    #[test]
    fn phones_play_again_when_they_return_from_the_background() {
        let figures = honest(|it| (it.phones, it.background) = (1.0, 1.0));
        assert!(
            figures.first_frame_p95_ms.is_some_and(|it| it < 2000),
            "{figures:?}"
        );
        assert_eq!(figures.on_time_ratio, 1.0);
    }

    #[test]
    fn ten_phones_that_come_together_play_at_a_rate_that_fits_and_two_keep_the_stream() {
        let show = |tabs, adapts| {
            honest(|it| {
                (it.tabs, it.phones, it.crowd, it.adapts) = (tabs, 1.0, 1.0, adapts);
                (it.bits_per_s, it.node_bits_per_s) = (6_000_000, 20_000_000);
                (it.has_upload_limit, it.duration) = (false, Duration::from_secs(60));
            })
        };
        let (fixed, ten, two) = (show(10, false), show(10, true), show(2, true));
        assert!(
            fixed.within_3_s_ratio < 0.4 && ten.within_3_s_ratio > 0.95,
            "{ten:?}"
        );
        assert!(ten.played_bits_per_s_mean >= 1_000_000, "{ten:?}");
        assert_eq!(two.played_bits_per_s_mean, 6_000_000);
    }

    #[test]
    #[ignore = "takes minutes"]
    fn tabs_that_report_falsely_cost_no_more_bit_rate_than_tabs_that_only_watch() {
        let rate = |phones, byzantine| -> u64 {
            let show = |seed| {
                honest(|it| {
                    (it.seed, it.tabs, it.adapts, it.uplinks) = (seed, 30, true, Uplinks::Home);
                    (it.phones, it.byzantine, it.faults) =
                        (phones, byzantine, vec![Fault::Complain]);
                    (it.bits_per_s, it.node_bits_per_s) = (6_000_000, 10_000_000);
                    (it.has_upload_limit, it.duration) = (false, Duration::from_secs(60));
                })
            };
            // The rates of single seeds differ by a third of their mean.
            (1..=100)
                .map(|seed| show(seed).played_bits_per_s_mean)
                .sum()
        };
        let (with_false_reports, with_watchers) = (rate(0.4, 0.3), rate(0.58, 0.0));
        assert!(
            10 * with_false_reports >= 9 * with_watchers,
            "{with_false_reports} for {with_watchers}"
        );
    }

    #[test]
    fn one_seed_gives_one_result() {
        let audience = Audience {
            tabs: 8,
            ..small(1, vec![Fault::Silent])
        };
        assert_eq!(audience.run(|| false), audience.run(|| false));
    }
}
