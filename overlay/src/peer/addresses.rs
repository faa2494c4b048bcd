//! How peers tell where they can be reached now.
//!
//! - **a change** → the peer signs a [record](AddressRecord) and tells its links; whoever learns of it tells its own, if the
//!   peer is in a cluster around.
//! - **a link begins** → each side tells the newest records of itself and of the other members of its cluster.

use super::Peer;
use crate::{
    base::{
        bucket::Bucket,
        identity::PeerId,
        time::{Duration, Time},
    },
    io::{Output, Refusal},
    message::{MAX_RECORD_BYTES, Message},
    network::address_record::AddressRecord,
};
use bytes::Bytes;
use hamlet_consensus::wire;
use std::collections::BTreeMap;

/// The most records in one message.
const MAX_RECORDS: usize = 64;
/// The most peers whose records are kept; then the oldest is forgotten.
const MAX_KEPT: usize = 512;
/// A peer's records count at most so often.
const EACH: Duration = Duration::from_secs(5);
/// How many records a link may bring in a second, and at once: each costs a check of a signature.
const RATE_PER_S: u64 = 16;
const BURST: u64 = 256;

/// The records that a peer keeps.
#[derive(Default)]
pub(super) struct Addresses {
    /// By peer, with the time when each came.
    kept: BTreeMap<PeerId, (Time, AddressRecord)>,
    /// The allowance of each link.
    links: BTreeMap<PeerId, Bucket>,
}

impl Addresses {
    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.links.remove(&peer);
    }

    /// This record, or a newer one of its peer.
    pub fn newest<'a>(&'a self, record: &'a AddressRecord) -> &'a AddressRecord {
        let kept = self.kept.get(&record.peer).map(|(_, kept)| kept);
        kept.filter(|kept| kept.number >= record.number)
            .unwrap_or(record)
    }

    /// When the record of a peer came that is kept.
    pub fn came_at(&self, peer: PeerId) -> Option<Time> {
        self.kept.get(&peer).map(|(at, _)| *at)
    }

    /// Takes the check of a record from a link's allowance.
    pub fn allow_check(&mut self, from: PeerId, now: Time) -> Result<(), Refusal> {
        let link = self.links.entry(from);
        let link = link.or_insert_with(|| Bucket::new(RATE_PER_S, BURST));
        link.take(1, now)
            .then_some(())
            .ok_or(Refusal::TooManyRequests)
    }

    /// Whether a record says something new, and soon enough after the last one.
    fn wants(&self, record: &AddressRecord, now: Time) -> bool {
        let kept = self.kept.get(&record.peer);
        kept.is_none_or(|(at, kept)| kept.number < record.number && *at + EACH <= now)
    }

    fn keep(&mut self, record: AddressRecord, now: Time) {
        if self.kept.len() >= MAX_KEPT && !self.kept.contains_key(&record.peer) {
            let oldest = self.kept.iter().min_by_key(|(_, (at, _))| *at);
            let oldest = oldest.map(|(peer, _)| *peer);
            oldest.map(|peer| self.kept.remove(&peer));
        }
        self.kept.insert(record.peer, (now, record));
    }
}

impl Peer {
    /// This peer can be reached at these addresses from now on.
    pub(super) fn move_to(&mut self, number: u64, addresses: Vec<String>) {
        let context = &self.context;
        let record = AddressRecord::sign(context.network(), &*context.signer, number, addresses);
        let links = context.links.connected_peers();
        self.tell_addresses(&links, vec![record.clone()]);
        self.addresses.keep(record, self.context.now);
    }

    /// A link has begun.
    pub(super) fn introduce(&mut self, peer: PeerId) {
        let (own, me) = (&self.context.view.newest().own, self.context.me);
        let of_cluster_members =
            |(peer, _): &(&PeerId, _)| **peer == me || own.place(**peer).is_some();
        let kept = self.addresses.kept.iter().filter(of_cluster_members);
        let records: Vec<AddressRecord> = kept
            .map(|(_, (_, record))| record.clone())
            .filter(|record| record.peer != peer)
            .collect();
        for records in records.chunks(MAX_RECORDS) {
            self.tell_addresses(&[peer], records.to_vec());
        }
    }

    /// A peer tells where some can be reached.
    pub(super) fn on_addresses(&mut self, from: PeerId, body: &[u8]) -> Result<(), Refusal> {
        let records = (body.len() <= MAX_RECORDS * MAX_RECORD_BYTES)
            .then(|| wire::decode::<Vec<AddressRecord>>(body).ok())
            .flatten()
            .filter(|records| records.len() <= MAX_RECORDS)
            .ok_or(Refusal::Malformed)?;
        let now = self.context.now;
        for record in records {
            let is_around = || {
                let around = self.context.view.newest();
                around.cluster_of(record.peer).is_some()
            };
            if record.peer == self.context.me
                || !self.addresses.wants(&record, now)
                || (record.peer != from && !is_around())
            {
                continue;
            }
            self.addresses.allow_check(from, now)?;
            if !record.is_valid(self.context.network(), &*self.context.verifier) {
                return Err(Refusal::Mismatch);
            }
            let mut others = self.context.links.connected_peers();
            others.retain(|peer| *peer != from && *peer != record.peer);
            self.tell_addresses(&others, vec![record.clone()]);
            let addresses = record.addresses.clone();
            self.context
                .output(Output::Addresses(record.peer, addresses));
            self.addresses.keep(record, now);
        }
        Ok(())
    }

    fn tell_addresses(&mut self, to: &[PeerId], records: Vec<AddressRecord>) {
        let body: Bytes = wire::encode(&records).into();
        let mut to = to.to_vec();
        to.retain(|peer| !self.is_uninvited(*peer));
        self.context.tell(&to, &Message::Addresses, body);
    }
}
