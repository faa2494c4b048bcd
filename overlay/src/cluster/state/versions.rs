//! How clusters come to execute newer protocol versions, from version 1 on.
//!
//! Members may run programs that know different rules, but all of a cluster have to execute
//! its log alike. So each logs the newest protocol version that its program can execute. Every epoch has one version, and
//! tells its neighbours the newest that a quorum of its members can execute. The next epoch uses the newest that a
//! quorum can execute here and in all neighbouring clusters, and never an older one than before. A member whose program
//! is too old stops, and counts as faulty until it is replaced.

use super::ClusterState;
use crate::{
    base::identity::PeerId,
    cluster::entry::{Answer, Void},
    network::{
        cycle::Change,
        lineage::{Numbers, ProtocolVersion},
    },
};
use hamlet_consensus::{epoch::EpochConfig, wire::decode_front};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An epoch's protocol version, and data that cluster numbers do not tell from version 1 on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The protocol version.
    pub rules: ProtocolVersion,
    /// The newest that a quorum of its members could execute.
    pub executable: ProtocolVersion,
    /// How often this cluster has split, including the splits that led to it.
    pub generation: u32,
}

impl Versions {
    /// The versions of a founding cluster.
    pub fn founding(rules: ProtocolVersion) -> Versions {
        Versions {
            rules,
            executable: rules,
            generation: 0,
        }
    }

    /// The versions of an epoch.
    pub fn of(config: &EpochConfig, numbers: Numbers) -> Option<Versions> {
        match numbers.rules {
            0 => Some(Versions::default()),
            _ => decode_front(&config.context).ok(),
        }
    }
}

/// The cluster's progress in an upgrade: the part of its state that exists from protocol version 1 on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Upgrade {
    /// The epoch's versions.
    versions: Versions,
    /// The newest protocol version of each member that can execute a newer one than the epoch's.
    executable: BTreeMap<PeerId, ProtocolVersion>,
}

impl Upgrade {
    pub fn founding(rules: ProtocolVersion) -> Upgrade {
        Upgrade {
            versions: Versions::founding(rules),
            executable: BTreeMap::new(),
        }
    }

    pub fn rules(&self) -> ProtocolVersion {
        self.versions.rules
    }

    /// An epoch of these members begins.
    pub fn begin(&mut self, versions: Versions, members: &[PeerId]) {
        self.versions = versions;
        let stays = |peer: &PeerId| members.binary_search(peer).is_ok();
        (self.executable).retain(|peer, rules| stays(peer) && *rules > versions.rules);
    }
}

impl ClusterState {
    /// The newest protocol version that a member said it can execute; the epoch's, if it said nothing.
    pub fn executable_by(&self, member: PeerId) -> ProtocolVersion {
        let said = self.upgrade.executable.get(&member).copied();
        said.unwrap_or(self.upgrade.versions.rules)
    }

    /// A member says which protocol version it can execute.
    pub(super) fn take_executable(
        &mut self,
        by: PeerId,
        rules: ProtocolVersion,
    ) -> Result<Answer, Void> {
        if rules <= self.executable_by(by) {
            return Err(Void::Already);
        }
        self.upgrade.executable.insert(by, rules);
        Ok(Answer::Noted)
    }

    /// The versions of the next epoch, given its members and changes.
    pub(super) fn next_versions(&self, members: &[PeerId], changes: &[Change]) -> Versions {
        let Upgrade { versions, .. } = &self.upgrade;
        let mut executable: Vec<ProtocolVersion> = members
            .iter()
            .map(|member| self.executable_by(*member))
            .collect();
        executable.sort_unstable();
        let faults = self.faults(members.len());
        // This never falls below what neighbours were told.
        let executable = executable.get(faults).copied().unwrap_or_default();
        let executable = executable.max(versions.executable);
        let numbers = self.constants.numbers;
        let around = self.neighbours().iter().map(|neighbour| {
            let versions = Versions::of(neighbour.config(), numbers);
            versions.unwrap_or_default().executable
        });
        let splits = changes
            .iter()
            .any(|change| matches!(change, Change::Splits(_)));
        Versions {
            rules: around
                .fold(executable, ProtocolVersion::min)
                .max(versions.rules),
            executable,
            generation: self.shared.generation.saturating_add(splits.into()),
        }
    }

    /// Whether the next epoch could be governed by a newer protocol version, or tell neighbours that one could.
    pub(super) fn has_new_versions(&self) -> bool {
        let Versions {
            rules, executable, ..
        } = self.upgrade.versions;
        let is_upgrading = executable != rules || !self.upgrade.executable.is_empty();
        if self.constants.numbers.rules == 0 || !is_upgrading {
            return false;
        }
        let next = self.next_versions(&self.next_members(), &[]);
        next.rules > rules || next.executable > executable
    }
}
