//! `hamlet-lab tabs`: browser tabs that relay a stream to each other.

use crate::{Outcome, interrupt, json, parallel, seeds::Seeds, units};
use clap::{Args, ValueEnum};
use hamlet_runner::{record, table};
use hamlet_simulator::tabs::{Audience, Fault, Uplinks};
use hamlet_version::VERSION;
use indicatif::{ProgressBar, ProgressStyle};
use std::{path::PathBuf, time::Duration};

/// A lower rate probably lacks its unit.
const LEAST_LIKELY_BITS_PER_S: u64 = 20_000;

/// Simulate browser tabs that watch at nodes and relay to each other
///
/// Tabs stay for 2 to 20 minutes and leave without a word; links take 20 to 100 ms. The node also sends the page's files, a newcomer's
/// backlog and a busy chat. The figures are those of honest tabs, from 40 s after the first audience has arrived. A segment is on time if it is
/// shown at most 1.5 s after its cut; waiting counts as late from 5 s after the link is opened. The first frame is that of
/// tabs that arrive during the measurement, and is empty if none does.
#[derive(Args)]
#[command(after_help = "Examples:\n  \
    hamlet-lab tabs --seeds 1..3\n  \
    hamlet-lab tabs --honest-phones\n  \
    hamlet-lab tabs --tabs 50 --uplink 20Mbit --no-upload-limit --crowd 0.5\n  \
    hamlet-lab tabs --tabs 500 --office 300 --subnets 4 --uplink 20Mbit\n  \
    hamlet-lab tabs --faults stop-together --json -")]
pub struct Arguments {
    /// How many tabs watch
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(1..=5000))]
    tabs: u16,
    /// The time within which the first of them arrive [default: so that their pages take a fifth of the uplink, 20 to 600]
    #[arg(long, value_name = "SECONDS", value_parser = units::seconds)]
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
    /// The node encodes it anew at a rate that fits, as `hamlet live` does without --fixed-rate
    #[arg(long, conflicts_with = "nodes")]
    adaptive_rate: bool,
    /// The time between its keyframes; OBS has 8 by default
    #[arg(long, value_name = "SECONDS", default_value = "2", value_parser = units::seconds)]
    keyframes: Duration,
    /// How many nodes serve them
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=8))]
    nodes: u8,
    /// Each node's uplink, of which it plans to use four fifths at most
    #[arg(long, value_name = "RATE", default_value = "250Mbit")]
    uplink: units::Rate,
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
    /// Give each data channel a congestion window, which halves at a loss
    #[arg(long)]
    congestion_window: bool,
    /// The share of packets that are lost
    #[arg(long, value_name = "SHARE", default_value = "0.002", value_parser = units::share)]
    loss: f64,
    /// How long to measure
    #[arg(long, default_value = "240", value_parser = units::seconds)]
    seconds: Duration,
    /// The seeds: 7, or 1..3
    #[arg(long, default_value = "1")]
    seeds: Seeds,
    /// Where to write the figures as JSON; `-` is the standard output, and then there is no table
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Named {
    /// Forward damaged shards
    Pollute,
    /// Connect, and forward nothing
    Silent,
    /// Forward until half of the time is over
    StopTogether,
    /// Report every relay as late
    Complain,
}

#[derive(Clone, Copy, ValueEnum)]
enum NamedUplinks {
    /// Evenly from 2 to 20 Mbit/s
    Slow,
    /// 5, 10, 20 and 100 Mbit/s, as in the preset `streamer`
    Home,
}

impl Arguments {
    fn audience(&self, seed: u64) -> Audience {
        let fault = |named: &Named| match named {
            Named::Pollute => Fault::Pollute,
            Named::Silent => Fault::Silent,
            Named::StopTogether => Fault::StopTogether,
            Named::Complain => Fault::Complain,
        };
        Audience {
            seed,
            tabs: self.tabs.into(),
            arrival: self.arrival,
            uplinks: match self.tab_uplinks {
                NamedUplinks::Slow => Uplinks::Slow,
                NamedUplinks::Home => Uplinks::Home,
            },
            office: self.office.into(),
            subnets: self.subnets.into(),
            nodes: self.nodes.into(),
            bits_per_s: self.rate.bits_per_s,
            adapts: self.adaptive_rate,
            node_bits_per_s: self.uplink.bits_per_s,
            has_upload_limit: !self.no_upload_limit,
            crowd: self.crowd,
            phones: self.phones,
            byzantine: self.byzantine,
            faults: self.faults.iter().map(fault).collect(),
            honest_phones: self.honest_phones,
            unreachable: self.unreachable,
            symmetric_nat: self.symmetric_nat,
            loss: self.loss,
            has_congestion_window: self.congestion_window,
            keyframes: self.keyframes,
            background: self.background,
            duration: self.seconds,
        }
    }
}

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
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
        json::write(path, &record::each(&all, VERSION, &[]))?;
    }
    if arguments.json.as_deref() != Some("-".as_ref()) {
        print!("{}", table::columns(&all)?);
    }
    Ok(interrupt::exit_code())
}
