//! Lineages of clusters whose numbers do not tell them, from protocol version 1 on. A member that leads a peer to its cluster
//! sends the lineage first. It proves itself: its hashes give the cluster's number.

use super::Join;
use crate::{
    base::{bucket::Bucket, identity::PeerId, wire::encode},
    cluster::Agreement,
    context::PeerContext,
    io::Refusal,
    message::Message,
    network::lineage::Lineage,
};
use hamlet_consensus::wire::decode;
use std::collections::{BTreeMap, VecDeque};

/// The most lineages that are remembered, the latest ones.
const MAX_KNOWN: usize = 32;
/// The longest lineage that is decoded, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// How many lineages a link may bring in a second, and at once: each split in one costs a hash.
const RATE_PER_S: u64 = 8;
const BURST: u64 = 32;

/// The lineages that others sent.
#[derive(Default)]
pub(super) struct Lineages {
    /// By the numbers of the clusters, the newest first.
    told: VecDeque<(u64, Lineage)>,
    /// The allowance of each link.
    links: BTreeMap<PeerId, Bucket>,
}

impl Lineages {
    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.links.remove(&peer);
    }

    /// Sends the own cluster's lineage to peers that are about to be led there.
    pub fn tell(&self, context: &mut PeerContext, home: &Agreement, to: &[PeerId]) {
        let numbers = context.view.founding.numbers();
        if numbers.lineage(home.cluster()).is_none() {
            context.tell(to, &Message::Lineage, encode(home.lineage()).into());
        }
    }

    /// A cluster's lineage, if this peer knows it.
    pub fn of(&self, context: &PeerContext, cluster: u64) -> Option<Lineage> {
        let numbers = context.view.founding.numbers();
        numbers.lineage(cluster).or_else(|| {
            let mut told = self.told.iter();
            let (_, lineage) = told.find(|(known, _)| *known == cluster)?;
            Some(lineage.clone())
        })
    }
}

impl Join {
    /// A peer sends a cluster's lineage.
    pub fn on_lineage(
        &mut self,
        context: &PeerContext,
        from: PeerId,
        body: &[u8],
    ) -> Result<(), Refusal> {
        let links = &mut self.lineages.links;
        let link = links
            .entry(from)
            .or_insert_with(|| Bucket::new(RATE_PER_S, BURST));
        if !link.take(1, context.now) {
            return Err(Refusal::TooManyRequests);
        }
        let fits = body.len() <= MAX_BYTES;
        let lineage: Option<Lineage> = fits.then(|| decode(body).ok()).flatten();
        let lineage = lineage.ok_or(Refusal::Malformed)?;
        let way = context.view.founding.numbers().way(&lineage);
        let cluster = *way.last().ok_or(Refusal::NotOwed)?;
        let known = &mut self.lineages.told;
        known.retain(|(known, _)| *known != cluster);
        known.push_front((cluster, lineage));
        known.truncate(MAX_KNOWN);
        Ok(())
    }
}
