//! Updates of the view by which streams are dealt: newest epochs of the own cluster, and of the neighbours that the log
//! names.

use super::{
    Agreement,
    card::Card,
    state::{Context, Neighbour, number_of},
};
use crate::{
    base::identity::PeerId,
    network::view::{Change, Cluster, Epoch, First, Next, View},
};
use hamlet_consensus::epoch::EpochConfig;
use std::{collections::BTreeSet, sync::Arc};

/// For this many epochs members keep links to removed members, to tell them what followed (*removed members*).
const TOLD_FOR: usize = 8;
/// The most epochs that may govern segments under way.
const GOVERNING: usize = 4;
/// How many members do that for each of them.
const GUIDES: usize = 3;

impl Agreement {
    /// Whether the own cluster or those around may have changed since the last call.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Makes the next [`take_changed`](Agreement::take_changed) return true.
    pub fn look_again(&mut self) {
        self.changed = true;
    }

    /// Changes that the cluster agreed on and the view lacks.
    pub fn changes(&self, view: &View) -> Vec<Change> {
        let n = view.parameters.n;
        let known = view.newest();
        if !self.has_arrived {
            return Vec::new();
        }
        if known.own.id != self.cluster && self.is_member() {
            return self.arrive(view).into_iter().collect();
        }
        let mut changes = self.followed(&known.own, n);
        if known.own.id != self.cluster {
            return changes;
        }
        // Deal slots only for epochs that are new: this runs after every executed command.
        let newer = |config: &&EpochConfig, old: &Cluster| config.number > old.epoch;
        let (Some(state), Some(surroundings)) = (self.state(), self.surroundings()) else {
            return changes;
        };
        let around = surroundings.neighbours();
        if known.neighbours.is_empty() && !around.is_empty() {
            return self.arrive(view).into_iter().collect();
        }
        for neighbour in around {
            let (id, next) = (neighbour.cluster(), neighbour.config());
            let mut old = known.neighbours.iter();
            let old = old.find(|old| old.id == id);
            if old.is_some_and(|old| !newer(&next, old)) {
                continue;
            }
            if let Some((cluster, first)) = self.in_epoch(id, next, n) {
                let next = match old {
                    Some(_) => Next::Cluster(cluster),
                    None => Next::Comes(cluster),
                };
                changes.push(Change { first, next });
            }
        }
        let around = around.iter().chain(state.neighbours());
        let around: BTreeSet<u64> = around.map(Neighbour::cluster).collect();
        let is_there = |id: u64| around.contains(&id);
        let gone = known.neighbours.iter().map(|cluster| cluster.id);
        changes.extend(gone.filter(|id| !is_there(*id)).map(|id| Change {
            first: First::new(),
            next: Next::Goes(id),
        }));
        changes
    }

    /// The own cluster in the newest epoch that is known.
    pub fn own_change(&self, n: u8) -> Option<Change> {
        let (cluster, first) = self.in_epoch(self.cluster, self.epochs.newest().config(), n)?;
        Some(Change {
            first,
            next: Next::Cluster(cluster),
        })
    }

    /// Epochs that the view lacks, of the own cluster and the one from which it split. A peer that has just come,
    /// perhaps as a guest, receives by those that govern now.
    fn followed(&self, known: &Cluster, n: u8) -> Vec<Change> {
        let newest = self.epochs.newest().number();
        if known.id == self.cluster && known.epoch >= newest {
            return Vec::new();
        }
        let named = |config| Some((number_of(self.numbers, config)?, config));
        let configs: Vec<&EpochConfig> = self.epochs.chain().configs().collect();
        let governing = &configs[configs.len().saturating_sub(GOVERNING)..];
        let governing: Vec<(u64, &EpochConfig)> =
            governing.iter().copied().filter_map(named).collect();
        let is_known = |(id, config): &(u64, &EpochConfig)| (*id, config.number) == known.name();
        let begin = governing.iter().position(is_known);
        let mut at = known.id;
        let mut changes = Vec::new();
        for &(id, config) in &governing[begin.map_or(0, |place| place + 1)..] {
            let same = std::mem::replace(&mut at, id) == id;
            if same && config.number <= known.epoch {
                continue;
            }
            let Some((own, first)) = self.in_epoch(id, config, n) else {
                continue;
            };
            let next = match same {
                true => Next::Cluster(own),
                false => Next::Neighbourhood(Epoch {
                    own,
                    neighbours: Vec::new(),
                }),
            };
            changes.push(Change { first, next });
        }
        changes
    }

    /// The own cluster with all neighbours, for a peer that has just become a member.
    fn arrive(&self, view: &View) -> Option<Change> {
        let n = view.parameters.n;
        let (own, first) = self.in_epoch(self.cluster, self.epochs.newest().config(), n)?;
        let around = self.state()?.neighbours().iter();
        let around = around.filter_map(|neighbour| {
            let (cluster, _) = self.in_epoch(neighbour.cluster(), neighbour.config(), n)?;
            Some(cluster)
        });
        Some(Change {
            first,
            next: Next::Neighbourhood(Epoch {
                own,
                neighbours: around.collect(),
            }),
        })
    }

    /// Peers that it may have to speak with, whatever the view says: members; those of the epoch before, while they may
    /// need each other; removed members that this one is to inform; and guests.
    pub fn contacts(&self) -> Vec<PeerId> {
        let before = self.epochs.chain().last_transition();
        let serves = self.epochs.is_retiring() || self.epochs.replica().is_none();
        let before = before.filter(|_| serves);
        let before = before.into_iter().flat_map(|(epoch, _)| epoch.members());
        let mut contacts: Vec<PeerId> = before.copied().collect();
        contacts.extend_from_slice(self.epochs.newest().members());
        contacts.extend(self.to_be_told());
        contacts.extend(self.guests());
        contacts.sort_unstable();
        contacts.dedup();
        contacts
    }

    /// Recently removed members that this one is to inform. One that was away meanwhile asks what followed, but knows
    /// only the members of its time; a few of these are enough.
    fn to_be_told(&self) -> Vec<PeerId> {
        let newest = self.epochs.newest();
        if newest.position(self.me).is_none() {
            return Vec::new();
        }
        let configs: Vec<&EpochConfig> = self.epochs.chain().configs().collect();
        let past = configs.iter().rev().skip(1).take(TOLD_FOR);
        let mut seen: BTreeSet<PeerId> = newest.members().iter().copied().collect();
        let mut told = Vec::new();
        for config in past {
            let stays = |member: &&PeerId| newest.position(**member).is_some();
            for &gone in config.members.iter().filter(|member| seen.insert(**member)) {
                let beside = config.members.iter().filter(stays);
                let mut guides: Vec<&PeerId> = beside.collect();
                guides.sort_by_key(|guide| distance(guide, &gone));
                if guides.iter().take(GUIDES).any(|guide| **guide == self.me) {
                    told.push(gone);
                }
            }
        }
        told
    }

    /// A cluster in the epoch of this config, and the first segments that it governs.
    fn in_epoch(&self, cluster: u64, config: &EpochConfig, n: u8) -> Option<(Arc<Cluster>, First)> {
        let context = Context::of(config, self.numbers)?;
        Some((
            Arc::new(context.deal(cluster, config, n).in_term(self.term)),
            context.first,
        ))
    }

    /// The cards of peers around that are no founders.
    pub fn cards(&self) -> impl Iterator<Item = &Card> {
        let surroundings = self.surroundings().into_iter();
        surroundings.flat_map(|state| state.cards())
    }
}

/// Differs for each pair, so that each removed member has other guides.
fn distance(a: &PeerId, b: &PeerId) -> [u8; 32] {
    std::array::from_fn(|at| a.0[at] ^ b.0[at])
}
