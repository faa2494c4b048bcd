//! A network in a later term: its roster takes the place of founders, publishers and seed. Its identity stays.
use super::{Network, Parameters, Publisher, deal};
use crate::{
    base::{
        hash::Hash,
        identity::{PeerId, Verifier},
    },
    network::{
        admission::{Admission, Admitted},
        lineage::TERMS,
        roster::{Mutant, Roster, amendment::Policy},
    },
};
use std::sync::Arc;

impl Parameters {
    /// How many clusters a roster of this many members has. They are about three quarters full, so that peers can walk
    /// to them before any has to split.
    pub fn clusters_for(&self, members: usize) -> usize {
        let (g_min, g_max) = (usize::from(self.g_min), usize::from(self.g_max));
        if members <= g_max {
            return 1;
        }
        let roomy = (members * 4).div_ceil(g_max * 3).min(members / g_min);
        roomy.max(members.div_ceil(g_max))
    }
}

impl Network {
    /// The key that signs rosters: the first publisher of a genesis of protocol version 2 or later. A closed network has no owner,
    /// since a new term would lose the records of its topics.
    pub fn owner(&self) -> Option<PeerId> {
        let genesis = self.genesis();
        let has_terms = genesis.rules >= TERMS && !self.is_closed();
        let first = genesis.publishers.first().filter(|_| has_terms);
        first.map(|publisher| publisher.stream)
    }

    /// Whether only its operators add members.
    pub(crate) fn is_closed(&self) -> bool {
        self.genesis.admission == Admission::Closed
    }

    /// The roster of its term; `None` in term 0, which the genesis defines.
    pub fn roster(&self) -> Option<&Arc<Roster>> {
        self.roster.as_ref()
    }

    /// The publishers of its term. A stream's number is its place; a removed publisher has a rate of 0.
    pub fn publishers(&self) -> &[Publisher] {
        match &self.roster {
            Some(roster) => &roster.head.policy.publishers,
            None => &self.genesis.publishers,
        }
    }

    /// The hash that commands and location claims name, so that they hold in this term only.
    pub fn scope(&self) -> Hash {
        let roster = self
            .roster
            .as_ref()
            .filter(|_| !Mutant::UnboundStatements.is_on());
        roster.map_or(self.id, |roster| roster.term().roster)
    }

    /// Whether a ban or evidence keeps a key out of its term.
    pub(crate) fn excludes(&self, peer: PeerId) -> bool {
        self.roster
            .as_ref()
            .is_some_and(|roster| roster.excludes(peer))
    }

    /// Whether a key needs no credential in its term: it is a founder, a publisher or a member of the roster.
    pub(crate) fn lists(&self, peer: PeerId) -> bool {
        self.admitted.founders.binary_search(&peer).is_ok()
    }

    /// The result of all amendments so far.
    pub(crate) fn policy(&self) -> Policy {
        Policy {
            publishers: self.publishers().to_vec(),
            banned: self
                .roster
                .as_ref()
                .map_or_else(Vec::new, |roster| roster.banned().to_vec()),
        }
    }

    /// This network in the term of a roster; `None` unless its owner signed the roster, and that is within all limits.
    pub fn in_term(&self, roster: Roster, verifier: &dyn Verifier) -> Option<Network> {
        let (genesis, term) = (&*self.genesis, roster.term());
        let parameters = &genesis.parameters;
        let is_valid = roster.is_whole()
            && (roster.head.policy).follows(&genesis.publishers, parameters.total_bits_per_s)
            && term.is_signed(self.id, self.owner()?, verifier);
        if !is_valid {
            return None;
        }
        let count = parameters.clusters_for(roster.members.len());
        let seed = match Mutant::UnboundEpochs.is_on() {
            true => genesis.seed,
            false => term.roster,
        };
        let (clusters, cycles) = deal(
            (self.id, seed),
            parameters,
            roster.members().collect(),
            count,
        );
        let tag = Network::tag_of(term.roster);
        let publishers = roster.head.policy.publishers.iter();
        let publishers = publishers
            .filter(|one| one.max_bits_per_s > 0)
            .map(|one| one.stream);
        let founders = genesis.founders.iter().map(|founder| founder.id);
        let mut founders: Vec<PeerId> =
            founders.chain(publishers).chain(roster.members()).collect();
        founders.sort_unstable();
        founders.dedup();
        Some(Network {
            admitted: Arc::new(Admitted {
                network: self.id,
                follows: genesis.follows.clone(),
                founders,
                policy: genesis.admission.clone(),
            }),
            clusters: clusters.into_iter().map(|one| one.in_term(tag)).collect(),
            cycles: cycles.into(),
            roster: Some(Arc::new(roster)),
            ..self.clone()
        })
    }

    /// A short name of its term, which its clusters carry; 0 for the genesis.
    pub fn term_tag(&self) -> u64 {
        self.roster
            .as_ref()
            .map_or(0, |roster| Network::tag_of(roster.term().roster))
    }

    fn tag_of(Hash([a, b, c, d, e, f, g, h, ..]): Hash) -> u64 {
        u64::from_le_bytes([a, b, c, d, e, f, g, h]) | 1
    }
}
