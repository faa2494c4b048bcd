//! The options of `learn` that give a run a clock.

use clap::Args;
use hamlet_gossip_learning::{Partition, arena::Clock, random};
use hamlet_simulator::units::Rate;
use serde::Serialize;

/// The stream from which peers draw their speeds.
const SPEEDS: u64 = 0x7370_6565_6473;

/// How fast peers are, and whether they wait for each other.
#[derive(Args, Clone, Debug, Default, PartialEq, Serialize)]
#[command(next_help_heading = "Time")]
pub(crate) struct Timing {
    /// Let each peer train, send and average at its own pace. A round is then the median time in which a peer trains and sends.
    /// It implies --merge average
    #[arg(long)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub asynchronous: bool,
    /// Rows that a peer learns from in a second; shares of the peers with other speeds may follow: `1000,0.1:10`. Results then
    /// have simulated seconds, and a trace follows these [default: training takes no time]
    #[arg(long, value_name = "RATE[,SHARE:RATE]…")]
    #[serde(skip_serializing_if = "Option::is_none")]
    rows_per_s: Option<String>,
    /// The bandwidth of a peer in either direction, likewise: `10Mbit,0.1:100kbit`. Equal shares in both options are the same
    /// peers [default: unlimited]
    #[arg(long, value_name = "RATE[,SHARE:RATE]…")]
    #[serde(skip_serializing_if = "Option::is_none")]
    bits_per_s: Option<String>,
}

impl Timing {
    /// Whether a run has a clock.
    pub fn is_set(&self) -> bool {
        *self != Timing::default()
    }

    pub fn has_speeds(&self) -> bool {
        self.rows_per_s.is_some() || self.bits_per_s.is_some()
    }

    /// These options, and `base` where they are silent.
    pub fn over(self, base: Timing) -> Timing {
        Timing {
            asynchronous: self.asynchronous || base.asynchronous,
            rows_per_s: self.rows_per_s.or(base.rows_per_s),
            bits_per_s: self.bits_per_s.or(base.bits_per_s),
        }
    }

    /// Sets an option of a scenario; `None` if it is none of these.
    pub fn set(&mut self, name: &str, value: &str) -> Option<Result<(), String>> {
        match &name.replace('-', "_")[..] {
            "asynchronous" => match value.parse() {
                Ok(is) => self.asynchronous = is,
                Err(_) => {
                    return Some(Err(format!(
                        "invalid value '{value}' for asynchronous: write true or false"
                    )));
                }
            },
            "rows_per_s" => self.rows_per_s = Some(value.to_owned()),
            "bits_per_s" => self.bits_per_s = Some(value.to_owned()),
            _ => return None,
        }
        Some(Ok(()))
    }

    /// The clock of these peers, if there is one.
    pub fn clock(&self, partition: &Partition, seed: u64) -> Result<Option<Clock>, String> {
        if !self.is_set() {
            return Ok(None);
        }
        let mut order: Vec<usize> = (0..partition.peers()).collect();
        random::shuffle(&mut random::stream(seed, SPEEDS), &mut order);
        let each = |option: &str,
                    text: &Option<String>,
                    rate: fn(&str) -> Option<f64>,
                    example: &str| {
            match text {
            None => Ok(vec![f64::INFINITY; order.len()]),
            Some(text) => rates(text, rate, &order).ok_or_else(|| {
                format!(
                    "--{option} {text}: write a rate above 0, and then shares of the peers with their rates, as in {example}; \
                     each share is at least one peer, and together they leave some"
                )
            }),
        }
        };
        let bit_rate = |text: &str| Some(text.parse::<Rate>().ok()?.bits_per_s as f64);
        let rows_per_s = each(
            "rows-per-s",
            &self.rows_per_s,
            |text| text.parse().ok(),
            "1000,0.1:10",
        )?;
        let bits_per_s = each(
            "bits-per-s",
            &self.bits_per_s,
            bit_rate,
            "10Mbit,0.1:100kbit",
        )?;
        let work_s = rows_per_s.iter().enumerate();
        let work_s = work_s.map(|(peer, rate)| partition.rows(peer).len() as f64 / rate);
        Ok(Some(Clock {
            is_asynchronous: self.asynchronous,
            ..Clock::new(work_s.collect(), bits_per_s)
        }))
    }
}

/// The rate of each peer by `RATE[,SHARE:RATE]…`. Shares take peers in this `order`.
fn rates(text: &str, rate: fn(&str) -> Option<f64>, mut order: &[usize]) -> Option<Vec<f64>> {
    let rate = |text: &str| rate(text.trim()).filter(|rate| *rate > 0.0);
    let mut parts = text.split(',');
    let mut rates = vec![rate(parts.next()?)?; order.len()];
    for part in parts {
        let (share, its_rate) = part.split_once(':')?;
        let count = (share.trim().parse::<f64>().ok()? * rates.len() as f64).round() as usize;
        let (peers, rest) = order
            .split_at_checked(count)
            .filter(|(peers, rest)| !peers.is_empty() && !rest.is_empty())?;
        let its_rate = rate(its_rate)?;
        peers.iter().for_each(|peer| rates[*peer] = its_rate);
        order = rest;
    }
    Some(rates)
}
