//! What results say about their world, so that it can be run again.

use super::{LinkModel, Scenario, Signer, WantedParameters};
use hamlet_runner::record::{self, Input};
use hamlet_simulator::{
    Parameters,
    churn::Sessions,
    links::Latency,
    settings::{Membership, Signatures, TERMS},
};
use std::path::{Path, PathBuf};

/// In a record, what stands before the hash of a file and its path.
pub(super) const HASH: &str = "# BLAKE3 ";

/// A file that a scenario names.
#[derive(Clone, Debug, PartialEq)]
pub struct NamedFile {
    /// Its absolute path.
    pub(super) path: PathBuf,
    /// The hash of its text.
    pub(super) hash: blake3::Hash,
}

impl Scenario {
    /// The files that it names, as results in `folder` list them.
    pub fn inputs(&self, folder: &Path) -> Vec<Input> {
        let files = self.trace_file.iter().chain(&self.matrix_file);
        files
            .filter_map(|file| Input::of(&file.path, folder).ok())
            .collect()
    }

    /// The scenario as a file that leaves nothing to defaults. It names other files by their paths from `folder`, with their
    /// hashes in comments. `None` if TOML cannot hold one of its values.
    pub fn record(&self, folder: &Path) -> Option<String> {
        let path = |named: &NamedFile| record::relative(&named.path, folder);
        let mut resolved = self.resolved();
        let (mut trace_file, mut matrix_file) = (None, None);
        if let (Sessions::Trace { file, .. }, Some(named)) =
            (&mut resolved.churn.sessions, &self.trace_file)
        {
            *file = path(named).to_str()?.to_owned();
            trace_file = Some(named);
        }
        if let (Latency::Geographic { matrix, .. }, Some(named)) =
            (&mut resolved.links.latency, &self.matrix_file)
        {
            (*matrix, matrix_file) = (None, Some(named));
        }
        let mut table: toml::Table = resolved.to_toml().ok()?.parse().ok()?;
        if let Some(named) = matrix_file {
            let latency = table.get_mut("links")?.get_mut("latency")?.as_table_mut()?;
            latency.insert("matrix".to_owned(), path(named).to_str()?.into());
        }
        let files = trace_file.into_iter().chain(matrix_file);
        let hashes: String = files
            .map(|it| format!("{HASH}{} {:?}\n", it.hash, path(it)))
            .collect();
        Some(toml::to_string(&table).ok()? + &hashes)
    }

    /// The same world, with the values that it leaves to defaults.
    fn resolved(&self) -> Scenario {
        let (settings, packets) = (self.settings(self.seeds.first()), self.options().packets);
        let parameters = settings.parameters;
        Scenario {
            signer: match settings.signatures {
                Signatures::Ed25519 => Signer::Ed25519,
                Signatures::Simulated => Signer::Simulated,
            },
            membership: Some(settings.membership),
            rules: Some(settings.rules),
            link_model: Some(if packets.is_some() {
                LinkModel::Packets
            } else {
                LinkModel::Messages
            }),
            packets,
            parameters: WantedParameters {
                g: Some(parameters.g_max),
                g_min: Some(parameters.g_min),
                h: Some(parameters.h),
                n: Some(parameters.n),
                k: Some(parameters.k),
                segment_ms: Some(parameters.segment_ms),
                fault_model: Some(parameters.fault_model),
                ..match settings.membership {
                    Membership::Fixed => self.parameters,
                    Membership::Dynamic => WantedParameters {
                        epoch_ms: Some(parameters.epoch_ms),
                        lease_ms: parameters.lease_ms,
                        silence_ms: parameters.silence_ms,
                        ..self.parameters
                    },
                }
            },
            ..self.clone()
        }
    }

    /// A line that says so, if its network is not the one that `hamlet live` runs.
    pub fn unlike_live(&self) -> Option<String> {
        let settings = self.settings(self.seeds.first());
        let cause = match self.network {
            None => "for that, give --network init, and --link-model packets for its transport",
            Some(_) if settings.rules != TERMS || settings.parameters != Parameters::for_init() => {
                "it changes the protocol version or the parameters of --network init"
            }
            Some(_) => return None,
        };
        Some(format!(
            "this world is not the network of `hamlet live`: {cause}"
        ))
    }
}

/// A [record](Scenario::record) with other seeds.
pub fn record_with_seeds(record: &str, seeds: &str) -> String {
    let lines = record
        .lines()
        .map(|line| match line.starts_with("seeds = ") {
            true => format!("seeds = \"{seeds}\"\n"),
            false => format!("{line}\n"),
        });
    lines.collect()
}
