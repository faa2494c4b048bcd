//! Options of the command line that replace parts of a scenario.

// Comments here are help texts, in which brackets make no links.
#![allow(rustdoc::broken_intra_doc_links)]

use super::{LinkModel, Scenario, Signer, custom};
use crate::{
    seeds::Seeds,
    units::{self, Milliseconds, Rate},
    warning::warn,
};
use clap::{Arg, Args, CommandFactory, Parser};
use hamlet_overlay::base::duration;
use hamlet_simulator::{
    behaviour::{AdversarySpec, Attack, Kind},
    churn::Sessions,
    links::{Latency, Loss, NatSettings, Rates},
    publisher::Publishing,
    settings::{Adversaries, FaultModel, Membership, NEWEST_PROTOCOL, Origin, ProtocolVersion},
};
use std::{path::PathBuf, time::Duration};

/// For how long peers are away in the mean that `--churn-per-minute` sends away, in seconds.
const AWAY_S: f64 = 10.0;

/// A scenario, and what the command line says in its place.
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub struct Overrides {
    /// A TOML file that says everything, or results of `simulate --json` to run again; without it, and without --preset, the built-in defaults hold
    #[arg(value_name = "SCENARIO", conflicts_with = "preset")]
    pub(super) scenario: Option<PathBuf>,
    /// A scenario that comes with the program; `list` names them all
    #[arg(long, value_name = "NAME")]
    pub(super) preset: Option<String>,
    /// Peers, the source and the Byzantine ones included [default: 960]
    #[arg(long, value_name = "COUNT")]
    peers: Option<usize>,
    /// For how long the source publishes; a second to connect goes before and five to arrive follow [default: 30]
    #[arg(long, value_parser = units::seconds, value_name = "SECONDS")]
    seconds: Option<Duration>,
    /// Streams, each of a source of its own [default: 1]
    #[arg(long, value_name = "COUNT")]
    streams: Option<usize>,
    /// The behaviour of the first stream's source: honest, equivocating, or over-rate[:segments in place of one]
    /// [default: honest]
    #[arg(long, value_name = "BEHAVIOR")]
    source: Option<Publishing>,
    /// The bit rate of each stream, as 500kbit or 1.5Mbit [default: 1Mbit]
    #[arg(long)]
    rate: Option<Rate>,
    /// Lower that rate while the audience cannot carry it, as `hamlet live` does
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    adaptive_rate: Option<bool>,
    /// The share of Byzantine peers; the source is not one of them [default: 0]
    #[arg(long, value_parser = units::share, value_name = "SHARE")]
    byzantine: Option<f64>,
    /// The behaviour of the Byzantine peers, in place of that in the scenario: honest, withholding, silent,
    /// colluders-only, insular (gives to its own cluster only), partial[:PERCENT starved], sparing[:gives one segment in N], polluter, late[:MS],
    /// slander, never-complete, flood, replay, mute (in agreement), satiation[:PERCENT starved], on-off; several with + between them, and
    /// @ON/EVERY in seconds after them, as in late:200+slander@4/8 [default: silent]
    #[arg(long, value_name = "BEHAVIOR")]
    behavior: Option<AdversarySpec>,
    /// What the Byzantine peers also do, from the start: overstate or understate (their uplinks), eclipse (by referrals), subscribe-everywhere, sybil-guests or claim-to-watch; or none
    #[arg(long, value_parser = attack)]
    attack: Option<MaybeAttack>,
    /// The share of the peers that leave in a minute; each comes back after 10 seconds in the mean [default: 0]
    #[arg(long, value_parser = units::rate_of_leaving, value_name = "SHARE")]
    pub(super) churn_per_minute: Option<f64>,
    /// The seed of the world: everything in it follows from this number [default: 1]
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Several worlds side by side: the first and the last seed, as 1..20
    #[arg(long, value_name = "A..B")]
    seeds: Option<Seeds>,
    /// `init`: the network that `hamlet network init` creates, with its protocol version, parameters and certified rate in place of
    /// the defaults below, and dynamic membership; newcomers join through the source. `init-owner-away`: the same, but the
    /// first source, which owns the network, is away (with --streams 2)
    #[arg(long, value_name = "COMMAND", value_parser = origin)]
    network: Option<Origin>,
    /// The largest cluster allowed (g_max) [default: 32, or what makes four clusters of fewer peers]
    #[arg(long, value_name = "PEERS")]
    g: Option<u8>,
    /// The smallest cluster allowed (g_min) [default: half of the largest]
    #[arg(long, value_name = "PEERS")]
    g_min: Option<u8>,
    /// Hamiltonian cycles over the clusters [default: 2]
    #[arg(long, value_name = "CYCLES")]
    h: Option<u8>,
    /// Slots of a cluster, and shards of a segment [default: g, or the least multiple of it from 8 on]
    #[arg(long, value_name = "SHARDS")]
    n: Option<u8>,
    /// Shards that decode a segment [default: half of n]
    #[arg(long, value_name = "SHARDS")]
    k: Option<u8>,
    /// How peers get their places in clusters: fixed, by the founding; dynamic, as clusters agree [default: fixed]
    #[arg(long, value_name = "MEMBERSHIP", value_parser = membership)]
    membership: Option<Membership>,
    /// The protocol version that clusters begin with: 0 to 3
    #[arg(long, value_name = "VERSION", value_parser = clap::value_parser!(ProtocolVersion).range(..=i64::from(NEWEST_PROTOCOL)))]
    rules: Option<ProtocolVersion>,
    /// How long an epoch of a cluster lasts at least [default: 4000]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u32>(0..=u32::MAX.into()))]
    epoch_ms: Option<u32>,
    /// How long a member keeps its place until it walks again [default: for ever]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u32>(0..=u32::MAX.into()))]
    lease_ms: Option<u32>,
    /// How long a member may be silent before it is evicted [default: for ever]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u32>(0..=u32::MAX.into()))]
    silence_ms: Option<u32>,
    /// Clusters assume that messages take at most this long, and tolerate a larger minority of faulty members for it; 0: they
    /// assume nothing [default: 0]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u64>(0..=u64::MAX))]
    synchrony_ms: Option<u64>,
    /// How much of the stream one segment holds [default: 250]
    #[arg(long, value_name = "MS", value_parser = duration::milliseconds::<u16>(0..=u16::MAX.into()))]
    segment_ms: Option<u16>,
    /// What links carry: messages, or packets under the node's congestion control [default: messages]
    #[arg(long, value_enum, value_name = "MODEL")]
    link_model: Option<LinkModel>,
    /// One-way latency of a link in milliseconds, uniform over pairs of peers [default: 20..100]
    #[arg(long, value_name = "LOW..HIGH")]
    latency: Option<Latency>,
    /// Milliseconds added to the latency for each message, uniform from 0 up to this [default: 0]
    #[arg(long, value_name = "MS")]
    jitter: Option<Milliseconds>,
    /// The share of messages or packets that are lost [default: 0]
    #[arg(long, value_name = "SHARE")]
    loss: Option<Loss>,
    /// The share of peers behind NAT, which others cannot dial [default: 0]
    #[arg(long, value_name = "SHARE")]
    routers: Option<NatSettings>,
    /// The rate at which a peer can send, over all its links, the source too [default: any amount]
    #[arg(long, value_name = "RATE")]
    uplink: Option<Rate>,
    /// How statements are signed; `simulated` is a keyed hash that no simulated peer can forge [default: auto]
    #[arg(long, value_enum)]
    signer: Option<Signer>,
    /// Let every peer compute every hash and code itself, instead of once for all that hold the same bytes:
    /// slower, with the same results to the last event
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    verify_all: Option<bool>,
}

/// Under this name clap does not take it for an option whose value may be left out.
type MaybeAttack = Option<Attack>;

fn attack(text: &str) -> Result<MaybeAttack, &'static str> {
    let attack = (text != "none").then(|| text.parse());
    attack
        .transpose()
        .map_err(|_| "choose overstate, understate, subscribe-everywhere, sybil-guests, claim-to-watch, eclipse or none")
}

fn origin(text: &str) -> Result<Origin, String> {
    match text {
        "init" => Ok(Origin::Init),
        "init-owner-away" => Ok(Origin::InitOwnerAway),
        _ => Err("write init or init-owner-away, or leave it out".to_owned()),
    }
}

fn membership(text: &str) -> Result<Membership, String> {
    match text {
        "fixed" => Ok(Membership::Fixed),
        "dynamic" | "living" => Ok(Membership::Dynamic),
        _ => Err("membership is fixed or dynamic".to_owned()),
    }
}

impl Overrides {
    /// These options over a preset that lasts for so long, unless they name a scenario or a preset.
    pub fn or_preset(mut self, preset: &str, seconds: Duration) -> Overrides {
        if self.scenario.is_none() && self.preset.is_none() {
            self.preset = Some(preset.to_owned());
            self.seconds.get_or_insert(seconds);
        }
        self
    }

    /// The same over others that go before: a share and a behaviour stand for adversaries together only, so one must not
    /// be lost for want of the other.
    pub(super) fn above(&self, others: &Overrides) -> Overrides {
        Overrides {
            byzantine: self.byzantine.or(others.byzantine),
            behavior: self.behavior.clone().or(others.behavior.clone()),
            ..self.clone()
        }
    }

    /// The scenario with what this says in its place.
    pub(super) fn over(&self, mut scenario: Scenario) -> Scenario {
        fn set<T: Clone>(wish: &Option<T>, field: &mut T) {
            if let Some(wish) = wish {
                field.clone_from(wish);
            }
        }
        set(&self.peers, &mut scenario.peers);
        set(
            &self.seconds.map(|time| time.as_secs_f64()),
            &mut scenario.seconds,
        );
        scenario.network = self.network.or(scenario.network);
        scenario.membership = self.membership.or(scenario.membership);
        set(&self.adaptive_rate, &mut scenario.adaptive_rate);
        set(&self.attack, &mut scenario.attack);
        scenario.link_model = self.link_model.or(scenario.link_model);
        scenario.rules = self.rules.or(scenario.rules);
        set(&self.streams, &mut scenario.streams);
        set(&self.source, &mut scenario.source.behavior);
        set(&self.rate, &mut scenario.rate);
        set(&self.seed.map(Seeds::one), &mut scenario.seeds);
        set(&self.seeds, &mut scenario.seeds);
        set(&self.signer, &mut scenario.signer);
        set(&self.verify_all, &mut scenario.verify_all);
        let parameters = &mut scenario.parameters;
        for (wish, field) in [
            (self.g, &mut parameters.g),
            (self.g_min, &mut parameters.g_min),
            (self.h, &mut parameters.h),
            (self.n, &mut parameters.n),
            (self.k, &mut parameters.k),
        ] {
            *field = wish.or(*field);
        }
        parameters.segment_ms = self.segment_ms.or(parameters.segment_ms);
        for (wish, field) in [
            (self.epoch_ms, &mut parameters.epoch_ms),
            (self.lease_ms, &mut parameters.lease_ms),
            (self.silence_ms, &mut parameters.silence_ms),
        ] {
            *field = wish.or(*field);
        }
        if let Some(bound_ms) = self.synchrony_ms {
            parameters.fault_model = Some(match bound_ms {
                0 => FaultModel::PartialSynchrony,
                ms => FaultModel::Synchrony {
                    bound: Duration::from_millis(ms),
                },
            });
        }
        let links = &mut scenario.links;
        set(&self.latency, &mut links.latency);
        set(&self.loss, &mut links.loss);
        set(&self.routers, &mut links.routers);
        let jitter = self.jitter.as_ref();
        set(
            &jitter.map(|jitter| ms(*jitter.0.end())),
            &mut links.jitter_ms,
        );
        if let Some(Rate { bits_per_s }) = self.uplink {
            links.upload = Rates::Constant { bits_per_s };
            links.source_upload_bits_per_s = Some(bits_per_s);
        }
        if let Some(per_minute) = self.churn_per_minute {
            scenario.churn.sessions = match per_minute {
                0.0 => Sessions::None,
                per_minute => Sessions::Poisson {
                    per_minute,
                    away_s: AWAY_S,
                },
            };
        }
        self.over_adversaries(&mut scenario.adversaries);
        scenario
    }

    /// A behaviour holds for every group. A share is divided in proportion among the groups that are drawn among all peers, or
    /// among the others if there are no such groups.
    fn over_adversaries(&self, groups: &mut Vec<Adversaries>) {
        if groups.is_empty() && self.byzantine.is_some() {
            let kind = custom::get().map_or(Kind::Silent, |_| Kind::Honest);
            groups.push(Adversaries::new(1.0, AdversarySpec::only(kind)));
        }
        if let Some(behavior) = &self.behavior {
            groups
                .iter_mut()
                .for_each(|it| it.behavior.clone_from(behavior));
            groups.dedup_by(|next, first| {
                let are_alike = next.among.is_none()
                    && *first
                        == Adversaries {
                            share: first.share,
                            ..next.clone()
                        };
                first.share += if are_alike { next.share } else { 0.0 };
                are_alike
            });
        }
        let Some(share) = self.byzantine else { return };
        groups.retain(|_| share > 0.0);
        let all_are_targeted = groups.iter().all(|it| it.among.is_some());
        let scaled: Vec<_> = groups
            .iter_mut()
            .filter(|it| all_are_targeted || it.among.is_none())
            .collect();
        let (sum, count) = (
            scaled.iter().map(|it| it.share).sum::<f64>(),
            scaled.len() as f64,
        );
        for group in scaled {
            group.share = share
                * if sum > 0.0 {
                    group.share / sum
                } else {
                    1.0 / count
                };
        }
    }

    /// Warns if the adversaries of the resulting scenario are not what these options suggest.
    pub(super) fn warn_of_adversaries(&self, scenario: &Scenario) {
        if self.behavior.is_some() && self.byzantine.is_none() && scenario.adversaries.is_empty() {
            warn("--behavior has no effect without Byzantine peers: give --byzantine 0.3 too");
        }
        if scenario.attack.is_some() && self.byzantine.is_none() && scenario.adversaries.is_empty()
        {
            warn("--attack has no effect without Byzantine peers: give --byzantine 0.3 too");
        }
        if let Some(name) =
            custom::name().filter(|_| self.byzantine.is_none() && scenario.adversaries.is_empty())
        {
            warn(format!(
                "the adversary `{name}` has no effect without Byzantine peers: give --byzantine 0.3"
            ));
        }
        let kinds = scenario
            .adversaries
            .iter()
            .flat_map(|it| &it.behavior.kinds);
        let has_others = kinds.into_iter().any(|kind| *kind != Kind::Honest);
        if let Some(name) = custom::name().filter(|_| has_others && self.behavior.is_none()) {
            warn(format!(
                "the scenario's own behaviour also acts on what `{name}` sends, and may discard it: give --behavior honest to run it alone"
            ));
        }
        if self.byzantine.is_some() && scenario.adversaries.iter().any(|it| it.among.is_some()) {
            warn(
                "--byzantine is not the share of all peers here, since some adversaries are drawn `among` certain peers",
            );
        }
    }
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

/// The options by name, for whatever sets them elsewhere than on the command line.
#[derive(Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct World {
    #[command(flatten)]
    world: Overrides,
}

/// All options but the one that names a preset.
pub fn options() -> Vec<Arg> {
    let command = World::command();
    let named = command
        .get_arguments()
        .filter(|option| !matches!(option.get_long(), None | Some("preset")));
    named.cloned().collect()
}

/// Reads these options, each with its value.
///
/// # Errors
/// The option that is wrong, and what there may be.
pub fn read_options<'a>(
    options: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Result<Overrides, String> {
    let words = options
        .into_iter()
        .map(|(option, value)| format!("--{option}={value}"));
    let parsed = World::try_parse_from(words);
    parsed.map(|parsed| parsed.world).map_err(|problem| {
        // Below an empty line stands how to call the program.
        let text = problem.to_string();
        let lines = text
            .lines()
            .map(str::trim)
            .take_while(|line| !line.is_empty());
        let text = lines.collect::<Vec<_>>().join(" ");
        text.trim_start_matches("error: ").to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use hamlet_simulator::{Parameters, settings::Signatures};

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        overrides: Overrides,
    }

    fn scenario(words: &[&str]) -> Scenario {
        let words = ["simulate"].iter().chain(words);
        let command = Command::try_parse_from(words).unwrap_or_else(|error| panic!("{error}"));
        command
            .overrides
            .scenario()
            .unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn defaults_are_those_that_the_help_names() {
        let settings = scenario(&[]).settings(1);
        let Parameters {
            g_min,
            g_max,
            h,
            n,
            k,
            ..
        } = settings.parameters;
        assert_eq!(
            (settings.peers, g_min, g_max, h, n, k),
            (960, 16, 32, 2, 32, 16)
        );
        assert_eq!(settings.signatures, Signatures::Simulated);
        let settings = scenario(&["--peers", "32"]).settings(1);
        let Parameters { g_max, n, k, .. } = settings.parameters;
        assert_eq!((g_max, n, k), (8, 8, 4));
        assert_eq!(settings.signatures, Signatures::Ed25519);
    }

    #[test]
    fn network_init_gives_the_defaults_and_explicit_values_win() {
        let settings = scenario(&["--network", "init"]).settings(1);
        assert_eq!(settings.parameters, Parameters::for_init());
        assert_eq!(settings.network, Some(Origin::Init));
        assert_eq!(
            (settings.membership, settings.rules),
            (Membership::Dynamic, hamlet_simulator::settings::TERMS)
        );
        let own = scenario(&["--network", "init", "--g", "8", "--rules", "0"]);
        let expected = Parameters {
            g_max: 8,
            ..Parameters::for_init()
        };
        assert_eq!(
            (own.settings(1).parameters, own.settings(1).rules),
            (expected, 0)
        );
        let saved: Scenario = toml::from_str(&own.to_toml().unwrap()).unwrap();
        assert_eq!(saved.settings(1), own.settings(1));
    }

    #[test]
    fn written_defaults_do_not_change_the_text_of_a_scenario() {
        let written = scenario(&["--membership", "fixed", "--rules", "0"]);
        assert_eq!(written.to_toml(), scenario(&[]).to_toml());
    }

    #[test]
    fn the_command_line_wins_over_the_scenario() {
        let of = |words: &[&str]| scenario(&[&["--preset", "silent"], words].concat());
        assert_eq!(of(&[]).byzantine(), 0.3);
        let less = of(&[
            "--byzantine",
            "0.1",
            "--seeds",
            "3..4",
            "--peers",
            "64",
            "--loss",
            "0.01",
        ]);
        assert_eq!(
            (less.byzantine(), less.behavior(), less.peers),
            (0.1, "silent".to_owned(), 64)
        );
        assert_eq!(less.seeds.iter().collect::<Vec<_>>(), [3, 4]);
        assert_eq!(less.links.loss, Loss::Random { share: 0.01 });
        assert_eq!(of(&["--behavior", "late:200"]).behavior(), "late:200");
        assert!(of(&["--byzantine", "0"]).adversaries.is_empty());
        assert_eq!(scenario(&["--behavior", "silent"]).byzantine(), 0.0);
    }
}
