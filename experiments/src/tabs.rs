//! `hamlet-lab tabs`: browser tabs that relay a stream to each other.

use crate::{Outcome, interrupt, json, parallel, seeds::Seeds, units};
use clap::{Args, ValueEnum};
use hamlet_runner::{record, table};
use hamlet_simulator::tabs::{Audience, Fault, Figures, Uplinks};
use hamlet_version::VERSION;
use indicatif::{ProgressBar, ProgressStyle};
use serde::{Serialize, Serializer};
use std::{path::PathBuf, time::Duration};

/// A lower rate probably lacks its unit.
const LEAST_LIKELY_BITS_PER_S: u64 = 20_000;

/// Simulate browser tabs that watch at nodes and relay to each other
///
/// Tabs stay for 2 to 20 minutes and leave without a word; links take 20 to 100 ms, and data channels have congestion windows.
/// A single node adapts the bit rate, as `hamlet live` does. The node also sends the page's files, a newcomer's
/// backlog and a busy chat. The figures are those of honest tabs, from 40 s after the first audience has arrived. A segment is on time if it is
/// shown at most 1.5 s after its cut; waiting counts as late from 5 s after the link is opened. The first frame is that of
/// tabs that arrive during the measurement, and is empty if none does.
#[derive(Args, Serialize)]
#[serde(rename_all = "kebab-case")]
#[command(after_help = "Examples:\n  \
    hamlet-lab tabs --seeds 1..3\n  \
    hamlet-lab tabs --honest-phones\n  \
    hamlet-lab tabs --tabs 50 --uplink 20Mbit --no-upload-limit --crowd 0.5\n  \
    hamlet-lab tabs --tabs 500 --office 300 --subnets 4 --uplink 20Mbit\n  \
    hamlet-lab tabs --tabs 3 --uplink 20Mbit --uplink-changes 20=5Mbit,40=20Mbit --seconds 120\n  \
    hamlet-lab tabs --faults stop-together --json -")]
pub struct Arguments {
    /// How many tabs watch
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(..=5000))]
    tabs: u16,
    /// How many players of HLS watch beside them
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=200))]
    players: u16,
    /// The time within which the first of them arrive [default: so that their pages take a fifth of the uplink, 20 to 600]
    #[arg(long, value_name = "SECONDS", value_parser = units::seconds)]
    #[serde(serialize_with = "some_seconds")]
    arrival: Option<Duration>,
    /// Their uplinks
    #[arg(long, value_name = "KIND", default_value = "slow")]
    tab_uplinks: NamedUplinks,
    /// So many of them are in one office, behind one address
    #[arg(long, value_name = "TABS", default_value_t = 0)]
    office: u16,
    /// The subnets of that office; a tab reaches only those of its own
    #[arg(long, value_name = "N", default_value_t = 1, requires = "office", value_parser = clap::value_parser!(u16).range(1..))]
    subnets: u16,
    /// The stream's rate
    #[arg(long, default_value = "2.5Mbit")]
    rate: units::Rate,
    /// The node never encodes it anew at a rate that fits; several nodes never do
    #[arg(long, overrides_with = "adaptive_rate")]
    fixed_rate: bool,
    /// Undo an earlier --fixed-rate
    #[arg(long, conflicts_with = "nodes")]
    #[serde(skip)]
    adaptive_rate: bool,
    /// The time between its keyframes; OBS has 8 by default
    #[arg(long, value_name = "SECONDS", default_value = "2", value_parser = units::seconds)]
    #[serde(serialize_with = "seconds")]
    keyframes: Duration,
    /// How many nodes serve them
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=8))]
    nodes: u8,
    /// Each node's uplink, of which it plans to use four fifths at most
    #[arg(long, value_name = "RATE", default_value = "250Mbit")]
    uplink: units::Rate,
    /// Other rates of that uplink from some seconds into the measurement, as in 20=5Mbit,40=20Mbit
    #[arg(long, value_name = "CHANGES", value_delimiter = ',', value_parser = change)]
    uplink_changes: Vec<(f64, units::Rate)>,
    /// The node is told nothing of its uplink
    #[arg(long)]
    no_upload_limit: bool,
    /// The share of the tabs that arrive in the first 10 s of the measurement
    #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
    crowd: f64,
    /// The share of phones, which relay nothing
    #[arg(long, value_name = "SHARE", default_value = "0.4", value_parser = units::share)]
    phones: f64,
    /// The share of the phones that go to the background for 5 to 30 s, after every 10 to 60 s
    #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
    background: f64,
    /// The share of Byzantine tabs
    #[arg(long, value_name = "SHARE", default_value = "0.3", value_parser = units::share)]
    byzantine: f64,
    /// What they do; each draws one of these
    #[arg(long, value_delimiter = ',', default_value = "pollute,silent")]
    faults: Vec<Named>,
    /// No phone is Byzantine, so that the fewest tabs relay
    #[arg(long)]
    honest_phones: bool,
    /// The share of pairs of tabs that cannot connect
    #[arg(long, value_name = "SHARE", default_value = "0.2", value_parser = units::share)]
    unreachable: f64,
    /// The share of tabs behind a symmetric NAT, which connect with no tab outside their office
    #[arg(long, value_name = "SHARE", default_value = "0", value_parser = units::share)]
    symmetric_nat: f64,
    /// The share of tabs whose downlink has 0.8 to 7 Mbit/s, and whose uplink a quarter of that
    #[arg(long, value_name = "SHARE", default_value = "0.1", value_parser = units::share)]
    slow_downlinks: f64,
    /// Data channels have no congestion window, and so carry any rate at any loss
    #[arg(long, overrides_with = "congestion_window")]
    no_congestion_window: bool,
    /// Undo an earlier --no-congestion-window
    #[arg(long)]
    #[serde(skip)]
    congestion_window: bool,
    /// The share of packets that each path loses [default: the sum for its two hosts; 80 % of the tabs lose 0.0005, 15 % 0.005, and 5 % 0.015]
    #[arg(long, value_name = "SHARE", value_parser = units::share, overrides_with = "loss")]
    loss: Option<f64>,
    /// How long to measure
    #[arg(long, default_value = "240", value_parser = units::seconds)]
    #[serde(serialize_with = "seconds")]
    seconds: Duration,
    /// The seeds: 7, or 1..3
    #[arg(long, default_value = "1")]
    #[serde(skip)]
    seeds: Seeds,
    /// Where to write the figures as JSON; `-` is the standard output, and then there is no table
    #[arg(long, value_name = "PATH")]
    #[serde(skip)]
    json: Option<PathBuf>,
}

#[derive(Clone, Copy, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
enum Named {
    /// Forward damaged shards
    Pollute,
    /// Connect, and forward nothing
    Silent,
    /// Forward until half of the time is over
    StopTogether,
    /// Report every relay as late
    Complain,
    /// Report that the line carries next to nothing
    ReportSlowLine,
}

#[derive(Clone, Copy, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
enum NamedUplinks {
    /// Evenly from 2 to 20 Mbit/s
    Slow,
    /// 5, 10, 20 and 100 Mbit/s, as in the preset `streamer`
    Home,
}

fn change(text: &str) -> Result<(f64, units::Rate), String> {
    let (time, rate) = text
        .split_once('=')
        .ok_or("write the second and the rate, as in 20=5Mbit")?;
    let time = if time.trim() == "0" {
        Duration::ZERO
    } else {
        units::seconds(time)?
    };
    Ok((
        time.as_secs_f64(),
        rate.parse::<units::Rate>().map_err(|it| it.to_string())?,
    ))
}

fn seconds<S: Serializer>(time: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    time.as_secs_f64().serialize(serializer)
}

fn some_seconds<S: Serializer>(time: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
    time.map(|it| it.as_secs_f64()).serialize(serializer)
}

/// A run as JSON has it.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    figures: &'a Figures,
    rates: &'a [(f64, u64)],
    options: &'a Arguments,
}

impl Arguments {
    fn audience(&self, seed: u64) -> Audience {
        let fault = |named: &Named| match named {
            Named::Pollute => Fault::Pollute,
            Named::Silent => Fault::Silent,
            Named::StopTogether => Fault::StopTogether,
            Named::Complain => Fault::Complain,
            Named::ReportSlowLine => Fault::ReportSlowLine,
        };
        Audience {
            seed,
            tabs: self.tabs.into(),
            players: self.players.into(),
            arrival: self.arrival,
            uplinks: match self.tab_uplinks {
                NamedUplinks::Slow => Uplinks::Slow,
                NamedUplinks::Home => Uplinks::Home,
            },
            office: self.office.into(),
            subnets: self.subnets.into(),
            nodes: self.nodes.into(),
            bits_per_s: self.rate.bits_per_s,
            adapts: !self.fixed_rate,
            node_bits_per_s: self.uplink.bits_per_s,
            uplink_changes: Vec::from_iter(
                self.uplink_changes
                    .iter()
                    .map(|it| (Duration::from_secs_f64(it.0), it.1.bits_per_s)),
            ),
            has_upload_limit: !self.no_upload_limit,
            crowd: self.crowd,
            phones: self.phones,
            byzantine: self.byzantine,
            faults: self.faults.iter().map(fault).collect(),
            honest_phones: self.honest_phones,
            unreachable: self.unreachable,
            symmetric_nat: self.symmetric_nat,
            loss: self.loss,
            slow_downlinks: self.slow_downlinks,
            has_congestion_window: !self.no_congestion_window,
            keyframes: self.keyframes,
            background: self.background,
            duration: self.seconds,
        }
    }
}

/// Runs the command.
pub fn run(mut arguments: Arguments) -> Outcome {
    arguments.fixed_rate |= arguments.nodes > 1;
    if arguments.office > arguments.tabs {
        let Arguments { office, tabs, .. } = arguments;
        return Err(format!(
            "--office {office} exceeds --tabs {tabs}, which counts the office too"
        )
        .into());
    }
    if arguments.subnets > arguments.office.max(1) {
        let Arguments {
            office, subnets, ..
        } = arguments;
        return Err(format!(
            "--subnets {subnets} exceeds --office {office}; each subnet needs a tab of the office"
        )
        .into());
    }
    for (option, rate) in [("--rate", &arguments.rate), ("--uplink", &arguments.uplink)] {
        if rate.bits_per_s < LEAST_LIKELY_BITS_PER_S {
            eprintln!(
                "warning: {option} is only {} bit/s; write its unit, as in 2.5Mbit",
                rate.bits_per_s
            );
        }
    }
    interrupt::listen()?;
    let seeds: Vec<u64> = arguments.seeds.iter().collect();
    let style = ProgressStyle::with_template("{wide_bar} {percent} %, {elapsed} gone, {eta} left")?;
    let progress = ProgressBar::new(1000 * seeds.len() as u64).with_style(style);
    let all = parallel::map(&seeds, |&seed| {
        let mut shown = 0;
        arguments.audience(seed).run_while(&mut |share| {
            if shown < (1000.0 * share) as u64 {
                shown += 1;
                progress.inc(1);
            }
            !interrupt::asked()
        })
    });
    progress.finish_and_clear();
    if let Some(path) = &arguments.json {
        let lines = all.iter().map(|figures| Line {
            figures,
            rates: &figures.rates,
            options: &arguments,
        });
        json::write(path, &record::each(&Vec::from_iter(lines), VERSION, &[]))?;
    }
    if arguments.json.as_deref() != Some("-".as_ref()) {
        print!("{}", table::columns(&all)?);
    }
    Ok(interrupt::exit_code())
}
