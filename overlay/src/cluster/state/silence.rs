//! Reports of silent cluster members.
//!
//! - **eviction for silence**: a quorum reports that it receives nothing from a member → it leaves with the next epoch.

use super::ClusterState;
use crate::{
    base::identity::PeerId,
    cluster::entry::{Answer, Reason, Void},
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Each member's last report of silent members. Members that hear everybody are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Silence(BTreeMap<PeerId, BTreeSet<PeerId>>);

impl ClusterState {
    /// The members that `member` reported as silent.
    pub fn unheard_by(&self, member: PeerId) -> impl Iterator<Item = PeerId> {
        self.shared
            .silence
            .0
            .get(&member)
            .into_iter()
            .flatten()
            .copied()
    }

    /// Records a member's report of silent members, replacing its earlier one.
    pub(super) fn take_silence_report(
        &mut self,
        height: Height,
        by: PeerId,
        silent: Vec<PeerId>,
    ) -> Result<Answer, Void> {
        let members = &self.shared.members;
        if silent.len() > members.len() {
            return Err(Void::TooLong);
        }
        let is_member = |peer: &PeerId| members.binary_search(peer).is_ok();
        let silent: BTreeSet<PeerId> = silent.into_iter().filter(is_member).collect();
        let stated = &mut self.shared.silence.0;
        let before = match silent.is_empty() {
            true => stated.remove(&by).unwrap_or_default(),
            false => stated.insert(by, silent.clone()).unwrap_or_default(),
        };
        if before == silent {
            return Err(Void::Already);
        }
        self.evict_silent(height);
        Ok(Answer::Noted)
    }

    /// Evicts silent members with the next epoch. It takes a quorum, so neither one member nor all faulty ones together
    /// can evict anybody, and a cluster that can decide can always evict crashed members.
    pub(super) fn evict_silent(&mut self, height: Height) {
        // Otherwise whoever orders the log could choose the members by their next slots.
        if self.is_fixed() {
            return;
        }
        let mut unheard: BTreeMap<PeerId, usize> = BTreeMap::new();
        for silent in self.shared.silence.0.values() {
            for peer in silent {
                *unheard.entry(*peer).or_default() += 1;
            }
        }
        let model = self.constants.parameters.fault_model.kind();
        let quorum = model.quorum(self.shared.members.len());
        unheard.retain(|_, by| *by >= quorum);
        self.evict(height, unheard.into_keys(), Reason::Silent, 0);
    }

    /// An epoch begins: forget reports by former members and about them.
    pub(super) fn forget_silence(&mut self) {
        let members = &self.shared.members;
        let is_member = |peer: &PeerId| members.binary_search(peer).is_ok();
        self.shared.silence.0.retain(|by, silent| {
            silent.retain(is_member);
            is_member(by) && !silent.is_empty()
        });
    }
}
