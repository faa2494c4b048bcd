//! The choices for a new network.

use super::Rate;
use clap::Args;
use hamlet_overlay::{base::duration, network::admission::MAX_BITS};
use std::str::FromStr;

/// Who may join a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admit {
    Closed,
    Invited,
    Work(u8),
    Open,
}

impl FromStr for Admit {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Admit, &'static str> {
        let bits = |text: &str| {
            text.parse()
                .ok()
                .filter(|bits| (1..=MAX_BITS).contains(bits))
        };
        match text {
            "closed" => Ok(Admit::Closed),
            "invited" => Ok(Admit::Invited),
            "open" => Ok(Admit::Open),
            _ => (text.strip_prefix("work:").and_then(bits).map(Admit::Work)).ok_or(
                "write closed, invited, open, or work:BITS with 1 to 64 bits, for example work:20",
            ),
        }
    }
}

/// Options that are rarely needed.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Tuning")]
pub struct Tuning {
    /// Highest bit rate of all streams together [default: the sum of their highest rates, five times that with an owner; at least 100Mbit]
    #[arg(long, value_name = "RATE")]
    pub total_rate: Option<Rate>,
    /// Minutes after which a peer has to move to another cluster [default: never]
    #[arg(long, value_name = "MINUTES", value_parser = duration::minutes::<u16>(0..=u16::MAX.into()))]
    pub lease_minutes: Option<u16>,
    /// Minutes for which a peer that provably cheated is barred from all clusters [default: 60]
    #[arg(long, value_name = "MINUTES", value_parser = duration::minutes::<u16>(1..=10_080))]
    pub bar_minutes: Option<u16>,
    /// Seconds of silence after which a cluster removes a member [default: 30; never if --admit is closed]
    #[arg(long, value_name = "SECONDS", value_parser = duration::seconds::<u16>(0..=u16::MAX.into()))]
    pub silence_seconds: Option<u16>,
    /// Length of a stream's segments in milliseconds [default: 250]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u16>(0..=u16::MAX.into()))]
    pub segment_ms: Option<u16>,
    /// Shortest time in milliseconds between two changes of a cluster's members; an append to a topic takes about a quarter of it
    /// [default: 400 in a closed network, else 4000]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u32>(0..=u32::MAX.into()))]
    pub epoch_ms: Option<u32>,
    /// Let clusters tolerate faults in just under half of their members instead of a third. This relies on every honest message being received
    /// and stored within this many milliseconds: if one is not, members may contradict each other. Use it only where nobody can delay
    /// messages
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u64>(0..=u64::MAX))]
    pub synchrony_ms: Option<u64>,
    /// Fewest members of a cluster: `g_min` in the genesis [default: half of --cluster-max; 4 if peers may join]
    #[arg(long = "cluster-min", value_name = "COUNT")]
    pub g_min: Option<u8>,
    /// Most members of a cluster: `g_max` [default: from 7 to 32, depending on --peers; 32 if peers may join]
    #[arg(long = "cluster-max", value_name = "COUNT")]
    pub g_max: Option<u8>,
    /// Number of Hamiltonian cycles that connect the clusters: `h` [default: 2; 3 for more than 256 peers]
    #[arg(long = "cycles", value_name = "COUNT")]
    pub h: Option<u8>,
    /// Number of erasure-coded shards of a segment, at least --cluster-max: `n` [default: depends on --cluster-max]
    #[arg(long = "shards", value_name = "COUNT")]
    pub n: Option<u8>,
    /// How many of these shards decode the segment: `k` [default: half of --shards; two fifths if peers may join]
    #[arg(long = "data-shards", value_name = "COUNT")]
    pub k: Option<u8>,
}
