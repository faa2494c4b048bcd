//! Scenarios: TOML files that say everything about worlds.
//!
//! [`Scenario::default`] holds for all that a scenario leaves out, and the command line wins over both. A scenario
//! may also set everything that the command line can.

mod conditions;
pub mod custom;
#[cfg(test)]
mod documented;
mod overrides;
mod preset;
mod print;
mod read;
mod record;

pub(crate) use conditions::conditions;
pub use overrides::{Overrides, read_options};
pub use preset::list as presets;
pub use record::record_with_seeds;

use crate::{
    seeds::Seeds,
    units::Rate,
    warning::{note, warn},
};
use clap::ValueEnum;
use hamlet_simulator::{
    Options, Parameters, Settings, World,
    behaviour::Attack,
    churn::{Churn, Sessions},
    links::{Latency, LinkSettings},
    machines::MachineFault,
    moves::Move,
    packets::Packets,
    publisher::SourceSettings,
    settings::{
        Adversaries, FaultModel, Membership, Origin, ProtocolVersion, SettingsError, Signatures,
        TERMS,
    },
    wrong::Wrong,
};
use read::Source;
use record::NamedFile;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, error::Error, path::Path, time::Duration};

/// Everything about some worlds that differ in their seeds only.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Scenario {
    /// Peers, the source and the Byzantine ones included.
    pub peers: usize,
    /// For how long sources publish.
    pub seconds: f64,
    /// How many streams there are, each of a source of its own.
    pub streams: usize,
    /// The bit rate of each stream.
    pub rate: Rate,
    /// One seed, or the first and the last.
    pub seeds: Seeds,
    /// How statements are signed.
    pub signer: Signer,
    /// Whether every peer computes everything itself.
    pub verify_all: bool,
    /// The command whose network this is, if any: it gives the defaults of `membership`, `rules` and `parameters`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<Origin>,
    /// Whether places in clusters are those of the founding, or clusters agree on them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
    /// The protocol version that members of clusters execute at first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rules: Option<ProtocolVersion>,
    /// Whether links carry whole messages or packets. Left out, packets if the scenario has settings for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_model: Option<LinkModel>,
    /// What all Byzantine peers do from the start, whatever their behaviour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attack: Option<Attack>,
    /// For how many of the `seconds` the audience waits for the show.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait_s: Option<u32>,
    /// Whether the sources lower their bit rate while their audience cannot carry it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub adaptive_rate: bool,
    /// The settings for packets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub packets: Option<Packets>,
    /// The parameters of the network.
    pub parameters: WantedParameters,
    /// The behaviour of the first stream's source.
    pub source: SourceSettings,
    /// The properties of links.
    pub links: LinkSettings,
    /// How peers leave and come back.
    pub churn: Churn,
    /// The faults of the peers' machines.
    pub machines: Vec<MachineFault>,
    /// The peers that are moved to other clusters.
    pub moves: Vec<Move>,
    /// The Byzantine peers.
    pub adversaries: Vec<Adversaries>,
    /// The roles of the trace's columns, each with its column; none if its header decides.
    #[serde(skip)]
    pub trace_columns: Vec<(String, String)>,
    /// The file that the trace is from.
    #[serde(skip)]
    pub trace_file: Option<NamedFile>,
    /// The file that the ping matrix is from, if it is from one.
    #[serde(skip)]
    pub matrix_file: Option<NamedFile>,
}

/// Parameters of a network that somebody asks for; the others are as suits it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WantedParameters {
    /// The largest cluster allowed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub g: Option<u8>,
    /// The smallest cluster allowed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub g_min: Option<u8>,
    /// Hamiltonian cycles over the clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub h: Option<u8>,
    /// Slots of a cluster, and shards of a segment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub n: Option<u8>,
    /// Shards that decode a segment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub k: Option<u8>,
    /// How much of the stream one segment holds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub segment_ms: Option<u16>,
    /// How long an epoch of a cluster lasts at least.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch_ms: Option<u32>,
    /// How long a member may keep its place; left out, for ever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease_ms: Option<u32>,
    /// How long a member may be silent until it is put out; left out, for ever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence_ms: Option<u32>,
    /// The clusters' assumptions about their faulty members and the network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault_model: Option<FaultModel>,
}

/// How statements are signed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Signer {
    /// Ed25519 up to 200 peers, simulated above and where membership is dynamic
    #[default]
    Auto,
    /// As on the network
    Ed25519,
    /// By a keyed hash, which costs next to nothing
    Simulated,
}

/// What links carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LinkModel {
    /// Whole messages, without congestion control or retransmission
    Messages,
    /// Packets, under the node's congestion control; slower
    Packets,
}

impl Default for Scenario {
    fn default() -> Scenario {
        Scenario {
            peers: 960,
            seconds: 30.0,
            streams: 1,
            rate: Rate {
                bits_per_s: 1_000_000,
            },
            seeds: Seeds::one(1),
            signer: Signer::Auto,
            verify_all: false,
            network: None,
            membership: None,
            rules: None,
            link_model: None,
            attack: None,
            wait_s: None,
            adaptive_rate: false,
            packets: None,
            parameters: WantedParameters::default(),
            source: SourceSettings::default(),
            links: LinkSettings::default(),
            churn: Churn::default(),
            machines: Vec::new(),
            moves: Vec::new(),
            adversaries: Vec::new(),
            trace_columns: Vec::new(),
            trace_file: None,
            matrix_file: None,
        }
    }
}

impl Overrides {
    /// The same options over the scenario in this file.
    pub(crate) fn with_file(mut self, path: &Path) -> Overrides {
        self.scenario = Some(path.to_owned());
        self
    }

    /// Whether the user only wants to know which presets there are.
    pub fn lists_presets(&self) -> bool {
        self.preset.as_deref() == Some("list")
    }

    /// A scenario to begin with: the preset that is meant, or the defaults, with everything that may be changed.
    ///
    /// # Errors
    /// There is no such preset, or something else is asked for as well.
    pub fn commented(&self) -> Result<String, Box<dyn Error>> {
        let mut others = self.clone();
        others.preset = None;
        match others == Overrides::default() {
            true => Ok(print::commented(&self.source()?)?),
            false => Err(
                "--print writes a preset as it is: give no other options, and change the text"
                    .into(),
            ),
        }
    }

    /// The scenario that is meant, checked.
    ///
    /// # Errors
    /// The fault: in a file, with the line and the field.
    pub fn scenario(&self) -> Result<Scenario, Box<dyn Error>> {
        self.varied(&Overrides::default())
    }

    /// The same, where `others` win over what this command line says.
    ///
    /// # Errors
    /// See there.
    pub fn varied(&self, others: &Overrides) -> Result<Scenario, Box<dyn Error>> {
        let source = self.source()?;
        let (scenario, written) = source.parse()?;
        let own = self.above(&written);
        let others = others.above(&own);
        let mut scenario = others.over(own.over(written.over(scenario)));
        source.read_trace(&mut scenario)?;
        // Options of the command line stand in no line of the file.
        let settings = scenario.settings(scenario.seeds.first());
        settings.check().map_err(|problem| source.place(&problem))?;
        let packets = scenario
            .packets
            .as_ref()
            .map_or(Ok(()), |it| it.check(&settings));
        packets.map_err(|problem| source.place(&problem.into()))?;
        if let Some(wait_s) = scenario
            .wait_s
            .filter(|it| f64::from(*it) >= scenario.seconds)
        {
            let remedy = "it is a part of `seconds`, which has to be longer";
            return Err(
                format!("`wait_s = {wait_s}` leaves no time for the show: {remedy}").into(),
            );
        }
        if scenario.packets.is_some() && !scenario.has_packets() {
            warn("the table `packets` has no effect with --link-model messages");
        }
        for field in settings
            .ineffective()
            .into_iter()
            .chain(scenario.ineffective())
            .chain(
                scenario
                    .packets
                    .iter()
                    .flat_map(|it| it.ineffective(&settings)),
            )
        {
            warn(source.place(&field.into()));
        }
        if !scenario.churn.phases.is_empty()
            && [&written, &own, &others]
                .iter()
                .any(|it| it.churn_per_minute.is_some())
        {
            warn(
                "--churn-per-minute adds to this scenario's churn.phases, and does not replace them",
            );
        }
        others.warn_of_adversaries(&scenario);
        scenario.unlike_live().into_iter().for_each(note);
        Ok(scenario)
    }

    /// The folder of the scenario, or of the results that are given in its place.
    pub fn folder(&self) -> &std::path::Path {
        hamlet_runner::record::folder(self.scenario.as_deref())
    }

    /// A field of the results that are given in place of a scenario, if such are given and have it.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn recorded(&self, field: &str) -> Result<Option<serde_json::Value>, String> {
        Ok(self.source()?.results().get(field).cloned())
    }

    fn source(&self) -> Result<Source, String> {
        match (&self.scenario, &self.preset) {
            (Some(path), _) => Source::file(path),
            (None, Some(name)) => preset::find(name),
            (None, None) => Ok(Source::default()),
        }
    }
}

impl Scenario {
    fn is_init(&self) -> bool {
        self.network.is_some()
    }

    fn membership(&self) -> Membership {
        self.membership.unwrap_or(match self.is_init() {
            true => Membership::Dynamic,
            false => Membership::Fixed,
        })
    }

    fn rules(&self) -> ProtocolVersion {
        self.rules.unwrap_or(if self.is_init() { TERMS } else { 0 })
    }

    /// What it asks of agreement although its clusters agree on nothing.
    fn ineffective(&self) -> impl Iterator<Item = Wrong> {
        let WantedParameters {
            epoch_ms,
            lease_ms,
            silence_ms,
            ..
        } = self.parameters;
        let wishes = [
            ("epoch_ms", epoch_ms),
            ("lease_ms", lease_ms),
            ("silence_ms", silence_ms),
        ];
        let ignored = wishes
            .into_iter()
            .filter(|(_, wish)| wish.is_some() && self.membership() == Membership::Fixed);
        ignored.map(|(name, _)| {
            Wrong::new(
                format!("parameters.{name}"),
                "has no effect without --membership dynamic",
            )
        })
    }

    /// The values of the parameters that the scenario leaves out.
    fn default_parameters(&self) -> Parameters {
        if self.is_init() {
            return Parameters::for_init();
        }
        let usual = Parameters::for_peers(self.peers);
        let g_max = self.parameters.g.unwrap_or(usual.g_max);
        let slots = g_max.saturating_mul(8u8.div_ceil(g_max.max(1)));
        let n = self.parameters.n.unwrap_or(slots);
        Parameters {
            g_min: g_max.div_ceil(2),
            g_max,
            h: 2,
            n,
            k: n / 2,
            ..usual
        }
    }

    /// The settings of the world with this seed.
    pub fn settings(&self, seed: u64) -> Settings {
        let (wishes, usual) = (self.parameters, self.default_parameters());
        Settings {
            seed,
            peers: self.peers,
            network: self.network,
            parameters: Parameters {
                g_min: wishes.g_min.unwrap_or(usual.g_min),
                g_max: wishes.g.unwrap_or(usual.g_max),
                h: wishes.h.unwrap_or(usual.h),
                n: wishes.n.unwrap_or(usual.n),
                k: wishes.k.unwrap_or(usual.k),
                segment_ms: wishes.segment_ms.unwrap_or(usual.segment_ms),
                epoch_ms: wishes.epoch_ms.unwrap_or(usual.epoch_ms),
                lease_ms: wishes.lease_ms.or(usual.lease_ms),
                silence_ms: wishes.silence_ms.or(usual.silence_ms),
                fault_model: wishes.fault_model.unwrap_or(usual.fault_model),
                ..usual
            },
            membership: self.membership(),
            rules: self.rules(),
            streams: self.streams,
            bits_per_s: self.rate.bits_per_s,
            publishing: Duration::from_secs_f64(self.seconds),
            source: self.source,
            adversaries: self.adversaries.clone(),
            signatures: match self.signer {
                Signer::Auto if self.membership() == Membership::Dynamic => Signatures::Simulated,
                Signer::Auto => Signatures::for_peers(self.peers),
                Signer::Ed25519 => Signatures::Ed25519,
                Signer::Simulated => Signatures::Simulated,
            },
            links: self.links.clone(),
            churn: self.churn.clone(),
            machines: self.machines.clone(),
            moves: self.moves.clone(),
            verify_all: self.verify_all,
        }
    }

    /// Whether its links carry packets.
    pub fn has_packets(&self) -> bool {
        self.link_model
            .map_or(self.packets.is_some(), |it| it == LinkModel::Packets)
    }

    /// The world with this seed, run on this many threads.
    pub fn world(&self, seed: u64, threads: usize) -> Result<World, SettingsError> {
        World::with_options(self.settings(seed), &self.options(), threads)
    }

    /// The options of its worlds.
    pub fn options(&self) -> Options {
        Options {
            packets: self
                .has_packets()
                .then(|| self.packets.clone().unwrap_or_default()),
            attack: self.attack,
            wait: Duration::from_secs(self.wait_s.unwrap_or(0).into()),
            adaptive_rate: self.adaptive_rate,
            custom: custom::get().cloned(),
        }
    }

    /// The same with one seed.
    pub fn with_seed(&self, seed: u64) -> Scenario {
        Scenario {
            seeds: Seeds::one(seed),
            ..self.clone()
        }
    }

    /// The share of Byzantine peers.
    pub fn byzantine(&self) -> f64 {
        self.adversaries.iter().map(|some| some.share).sum()
    }

    /// The behaviour of the Byzantine peers; `none` if there are none.
    pub fn behavior(&self) -> String {
        let behavior = match &self.adversaries[..] {
            [] => return "none".to_owned(),
            [all] => all.behavior.to_string(),
            several => {
                let one =
                    |some: &Adversaries| format!("{} of {}", some.share as f32, some.behavior);
                several.iter().map(one).collect::<Vec<_>>().join(", ")
            }
        };
        let behavior = match custom::name() {
            Some(name) if behavior == "honest" => name.to_owned(),
            Some(name) => format!("{name} beside {behavior}"),
            None => behavior,
        };
        match self.attack {
            Some(attack) => format!("{behavior} ({attack})"),
            None => behavior,
        }
    }

    /// What the results of one seed are kept under: the scenario, and a hash of the content of each file that it names.
    pub fn key(&self, seed: u64) -> Result<String, String> {
        let mut one = self.with_seed(seed);
        let mut hashes =
            custom::name().map_or(String::new(), |name| format!("# adversary {name:?}\n"));
        if let Sessions::Trace { read, .. } = &one.churn.sessions {
            let numbers = read
                .iter()
                .flat_map(|it| [it.peer.into(), it.from_s, it.to_s.unwrap_or(f64::INFINITY)]);
            let bytes: Vec<u8> = numbers.flat_map(f64::to_le_bytes).collect();
            hashes += &format!("# trace {}\n", blake3::hash(&bytes));
        }
        if let (Some(NamedFile { hash, .. }), Latency::Geographic { matrix, .. }) =
            (&self.matrix_file, &mut one.links.latency)
        {
            *matrix = None;
            hashes += &format!("# matrix {hash}\n");
        }
        Ok(one.to_toml().map_err(|problem| problem.to_string())? + &hashes)
    }

    /// The scenario as a file. Grids find kept results by this text: without `network` it always names the membership, and
    /// never protocol version 0.
    pub fn to_toml(&self) -> Result<String, toml::ser::Error> {
        let mut scenario = self.clone();
        if self.network.is_none() {
            scenario.membership = Some(self.membership());
            scenario.rules = self.rules.filter(|&rules| rules != 0);
        }
        let mut text = toml::to_string(&scenario)?;
        if matches!(self.churn.sessions, Sessions::Trace { .. }) && !self.trace_columns.is_empty() {
            let columns: BTreeMap<_, _> = self.trace_columns.iter().cloned().collect();
            text += &format!("\n[churn.sessions.columns]\n{}", toml::to_string(&columns)?);
        }
        Ok(text)
    }
}
