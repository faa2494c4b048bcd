//! The options of `learn` that give a run a clock.

use super::{options::Options, plan::explain};
use clap::Args;
use hamlet_gossip_learning::{
    Partition,
    arena::{Algorithm, Clock},
    plan, random,
};
use hamlet_simulator::units::Rate;
use serde::Serialize;
use std::str::FromStr;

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
    /// End the run at this simulated time, in place of --rounds. A synchronous round that would end later does not count:
    /// its row has the models of the round before
    #[arg(long, value_name = "SECONDS")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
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
    /// How much the step of an asynchronous peer counts: for its length (`normalised`), so that peers with few rows or fast
    /// machines do not outweigh others. Or by the merges that it has missed, as in FedAsync: `constant`, `polynomial[:a=0.5]`,
    /// `hinge[:a=10,b=4]`, of which `polynomial` is that of FedBuff's paper [default: normalised]
    #[arg(long, value_name = "RULE")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staleness: Option<String>,
    /// How many times as fast as honest ones the Byzantine peers train and send, among asynchronous peers [default: 1]
    #[arg(long, value_name = "FACTOR")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attack_pace: Option<f64>,
    /// The bandwidth of the server of FedAvg or FedBuff [default: unlimited]
    #[arg(long, value_name = "RATE")]
    #[serde(skip_serializing_if = "Option::is_none")]
    server_bits_per_s: Option<String>,
    /// How long the server of FedAvg waits in a round; it needs that with --loss or a trace
    #[arg(long, value_name = "SECONDS")]
    #[serde(skip_serializing_if = "Option::is_none")]
    deadline_s: Option<f64>,
    /// Changes of clients that the server of FedBuff averages in a step [default: 10]
    #[arg(long, value_name = "COUNT")]
    #[serde(skip_serializing_if = "Option::is_none")]
    buffer_size: Option<usize>,
    /// The factor of that mean [default: one change of each client adds up to a round of FedAvg]
    #[arg(long, value_name = "FACTOR")]
    #[serde(skip_serializing_if = "Option::is_none")]
    server_lr: Option<f32>,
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
            staleness: self.staleness.or(base.staleness),
            attack_pace: self.attack_pace.or(base.attack_pace),
            seconds: self.seconds.or(base.seconds),
            server_bits_per_s: self.server_bits_per_s.or(base.server_bits_per_s),
            deadline_s: self.deadline_s.or(base.deadline_s),
            buffer_size: self.buffer_size.or(base.buffer_size),
            server_lr: self.server_lr.or(base.server_lr),
        }
    }

    /// The same with what follows from the algorithm spelt out, as records have it.
    pub fn completed(mut self, options: &Options) -> Timing {
        self.asynchronous |= options.algorithm.as_deref() == Some("fedbuff");
        self.or_staleness("normalised")
    }

    /// The algorithm of a run with these options.
    pub fn algorithm(&self, options: &Options) -> Result<Algorithm, String> {
        let buffer = (self.buffer_size, self.server_lr);
        let algorithm =
            plan::algorithm(options.algorithm.as_deref(), options.participation, buffer);
        let algorithm = algorithm.map_err(|problem| explain(&problem))?;
        let is_fedavg = matches!(algorithm, Algorithm::FedAvg(_));
        let is_fedbuff = matches!(algorithm, Algorithm::FedBuff { .. });
        let rules = [
            (
                options
                    .participation
                    .is_none_or(|it| is_fedavg && 0.0 < it && it <= 1.0),
                "--participation is a share above 0, for --algorithm fedavg",
            ),
            (
                self.buffer_size.is_none_or(|it| is_fedbuff && it > 0),
                "--buffer-size is a count from 1, for --algorithm fedbuff",
            ),
            (
                self.server_lr
                    .is_none_or(|it| is_fedbuff && it > 0.0 && it.is_finite()),
                "--server-lr is a number above 0, for --algorithm fedbuff",
            ),
            (
                self.server_bits_per_s.is_none() || is_fedavg || is_fedbuff,
                "--server-bits-per-s is for --algorithm fedavg or fedbuff",
            ),
            (
                self.deadline_s.is_none() || self.has_speeds(),
                "--deadline-s needs --rows-per-s or --bits-per-s",
            ),
            (
                self.seconds.is_none() || options.rounds.is_none(),
                "--seconds and --rounds exclude each other: leave one out",
            ),
            (
                algorithm != Algorithm::DPsgd || options.graph.is_some(),
                "--algorithm d-psgd needs a --graph, such as regular:degree=5",
            ),
        ];
        let broken = rules.into_iter().find(|(holds, _)| !holds);
        broken.map_or(Ok(algorithm), |(_, problem)| Err(problem.to_owned()))
    }

    /// That of a record. Releases that had no choice of the rule for stale steps name none.
    pub fn recorded(self) -> Timing {
        self.or_staleness("polynomial:a=1")
    }

    fn or_staleness(mut self, rule: &str) -> Timing {
        if self.asynchronous {
            self.staleness.get_or_insert_with(|| rule.to_owned());
        }
        self
    }

    /// Sets an option of a scenario; `None` if it is none of these.
    pub fn set(&mut self, name: &str, value: &str) -> Option<Result<(), String>> {
        fn put<T: FromStr>(to: &mut Option<T>, (name, value): (&str, &str)) -> Result<(), String> {
            let wrong = |_| format!("invalid value '{value}' for {name}: write a number");
            value.parse().map(|read| *to = Some(read)).map_err(wrong)
        }
        let given = (name, value);
        Some(match &name.replace('-', "_")[..] {
            "asynchronous" => (value.parse().map(|is| self.asynchronous = is)).map_err(|_| {
                format!("invalid value '{value}' for asynchronous: write true or false")
            }),
            "seconds" => put(&mut self.seconds, given),
            "rows_per_s" => put(&mut self.rows_per_s, given),
            "bits_per_s" => put(&mut self.bits_per_s, given),
            "staleness" => put(&mut self.staleness, given),
            "attack_pace" => put(&mut self.attack_pace, given),
            "server_bits_per_s" => put(&mut self.server_bits_per_s, given),
            "deadline_s" => put(&mut self.deadline_s, given),
            "buffer_size" => put(&mut self.buffer_size, given),
            "server_lr" => put(&mut self.server_lr, given),
            _ => return None,
        })
    }

    /// The clock of these peers, if there is one.
    pub fn clock(
        &self,
        algorithm: Algorithm,
        partition: &Partition,
        seed: u64,
    ) -> Result<Option<Clock>, String> {
        if !self.is_set() {
            return Ok(None);
        }
        if !self.asynchronous && (self.staleness.is_some() || self.attack_pace.is_some()) {
            return Err("--staleness and --attack-pace need --asynchronous: in rounds all peers take one step each".into());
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
        let rows = (0..partition.peers()).map(|peer| partition.rows(peer).len() as f64);
        let work_s = rows
            .clone()
            .zip(&rows_per_s)
            .map(|(rows, rate)| rows / rate);
        let mut usual = Clock::new(work_s.collect(), bits_per_s);
        if algorithm == Algorithm::Central {
            let fastest = rows_per_s.into_iter().fold(0.0, f64::max);
            (usual.work_s).fill(partition.pooled().rows(0).len() as f64 / fastest);
        }
        if let Some(text) = &self.server_bits_per_s {
            let wrong =
                || format!("--server-bits-per-s {text}: write a rate above 0, such as 100Mbit");
            usual.server_bits_per_s = bit_rate(text).filter(|it| *it > 0.0).ok_or_else(wrong)?;
        }
        let staleness = self.staleness.as_deref().map(plan::staleness).transpose();
        Ok(Some(Clock {
            rows: rows.collect(),
            is_asynchronous: self.asynchronous,
            until_s: self.seconds,
            deadline_s: self.deadline_s,
            staleness: (staleness.map_err(|problem| explain(&problem))?).unwrap_or(usual.staleness),
            attack_pace: self.attack_pace.unwrap_or(usual.attack_pace),
            ..usual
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
