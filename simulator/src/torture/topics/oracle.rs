//! Records everything that was acknowledged or read, and checks it against the members' stores.

use super::{
    adversary::FORGED,
    cluster::{Cluster, Machine, broken},
};
use crate::torture::oracle::Violation;
use bytes::Bytes;
use hamlet_overlay::base::identity::PeerId;
use hamlet_topics::{batch::Record, proof::Receipt, topic_log::TopicLog};
use std::collections::{BTreeMap, BTreeSet};

/// Keeps records for an hour, which no schedule lasts.
pub const LOG: &str = "log";
/// Keeps so many bytes.
pub const SHORT: &str = "short";
pub const SHORT_BYTES: u64 = 300;
pub const TABLE: &str = "table";
/// The output of rival pipes: each record's key is the value of the one before.
pub const CHAIN: &str = "chain";
const TOPICS: [&str; 4] = [LOG, SHORT, TABLE, CHAIN];

#[derive(Default)]
pub struct Oracle {
    /// The record at each offset of each topic, and all their values.
    records: BTreeMap<&'static str, BTreeMap<u64, Record>>,
    values: BTreeSet<Option<Bytes>>,
    /// How far each member's topics were read.
    read: BTreeMap<(PeerId, &'static str), u64>,
    pub acknowledged: u64,
}

fn require(is_so: bool, otherwise: impl FnOnce() -> String) -> Result<(), Violation> {
    is_so
        .then_some(())
        .ok_or_else(|| Violation::Integrity(otherwise()))
}

impl Oracle {
    /// Somebody was told that this record lies at this offset.
    pub fn note(
        &mut self,
        topic: &'static str,
        offset: u64,
        record: Record,
    ) -> Result<(), Violation> {
        let (records, value) = (self.records.entry(topic).or_default(), record.value.clone());
        let follows = offset
            .checked_sub(1)
            .and_then(|before| records.get(&before))
            .is_none_or(|before| before.value == record.key);
        require(topic != CHAIN || follows, || {
            format!("{value:?} was made from state that never counted")
        })?;
        match records.insert(offset, record) {
            Some(known) if known.value == value => Ok(()),
            Some(known) => Err(Violation::Agreement(format!(
                "offset {offset} of {topic} is {:?} and {value:?}",
                known.value
            ))),
            None => require(
                value != Some(FORGED.into()) && self.values.insert(value.clone()),
                || format!("{value:?} is doubled or made up"),
            ),
        }
    }

    /// Reads what is new at every honest member, and sees that one of them holds what is settled.
    pub fn look(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        let honest = cluster.honest();
        for name in TOPICS {
            let mut held = 0;
            for id in &honest {
                let machine = &cluster.machines[id];
                let from = self.read.remove(&(*id, name)).unwrap_or(0);
                let Some(topic_log) = machine.topic_log(name) else {
                    continue;
                };
                require(name == SHORT || topic_log.offsets.first == 0, || {
                    format!("{id:?} has dropped records of {name}")
                })?;
                held = held.max(topic_log.offsets.next);
                let mut next = from;
                if from < topic_log.offsets.next {
                    let page = topic_log
                        .read(&machine.store, from, usize::MAX, usize::MAX)
                        .map_err(broken)?;
                    page.records
                        .into_iter()
                        .try_for_each(|(offset, record)| self.note(name, offset, record))?;
                    next = page.next;
                }
                self.read.insert((*id, name), next);
            }
            let topic = cluster
                .standing
                .as_ref()
                .and_then(|standing| standing.ledger.topics.get(name));
            let settled = topic.map_or(0, |topic| {
                topic.recent.front().map_or(topic.next, |leaf| leaf.first)
            });
            require(held >= settled, || {
                format!("no honest member holds offset {held} of {name}")
            })?;
        }
        Ok(())
    }

    /// What has not come to rest yet.
    pub fn unfinished(&self, cluster: &Cluster) -> Option<String> {
        let (standing, honest) = (cluster.standing.as_ref()?, cluster.honest());
        if standing.ledger.recent() > 0 || standing.replicas.staying != standing.replicas.members {
            return Some("leaves do not settle, or members do not leave".to_owned());
        }
        let first = |id| {
            cluster.machines[id]
                .topic_log(SHORT)
                .map(|topic_log| topic_log.offsets.first)
        };
        let is_certified = |topic_log: &TopicLog| {
            topic_log
                .certified
                .as_ref()
                .is_some_and(|it| it.checkpoint.next == topic_log.offsets.next)
        };
        let is_done = |machine: &Machine| {
            machine.is_level(Some(standing)) && machine.topic_log(LOG).is_some_and(is_certified)
        };
        let behind = honest.iter().find(|id| {
            !cluster.world.peers.contains_key(id)
                || !is_done(&cluster.machines[id])
                || first(id) != first(&honest[0])
        });
        behind.map(|id| format!("{id:?} does not get level"))
    }

    /// Reads everything once more at every honest member.
    pub fn finish(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        self.read.clear();
        self.look(cluster)?;
        for id in cluster.honest() {
            let machine = &cluster.machines[&id];
            for (&name, records) in &self.records {
                let (topic_log, store) = (
                    machine
                        .topic_log(name)
                        .ok_or_else(|| broken("a topic is gone"))?,
                    &machine.store,
                );
                let kept = records.range(topic_log.offsets.first..);
                let (found, expected): (_, Vec<u64>) = match name {
                    TABLE => {
                        let newest: BTreeMap<_, _> = kept
                            .map(|(offset, record)| (&record.key, *offset))
                            .collect();
                        (
                            topic_log
                                .range(store, &[], None, usize::MAX)
                                .map_err(broken)?,
                            newest.into_values().collect(),
                        )
                    }
                    LOG => {
                        let parts = topic_log
                            .prove(store, topic_log.offsets)
                            .map_err(broken)?
                            .into_iter()
                            .collect();
                        let proven = Receipt {
                            way: cluster.world.peers[&id].way(),
                            parts,
                        }
                        .verify(&cluster.world.network, &*cluster.authority);
                        (
                            proven
                                .map_err(|why| Violation::Certificate(why.to_string()))?
                                .records,
                            (0..records.len() as u64).collect(),
                        )
                    }
                    _ => (
                        topic_log
                            .read(store, 0, usize::MAX, usize::MAX)
                            .map_err(broken)?
                            .records,
                        kept.map(|(offset, _)| *offset).collect(),
                    ),
                };
                require(found.iter().map(|(offset, _)| *offset).eq(expected), || {
                    format!("{id:?} has lost records of {name}")
                })?;
                let is_bounded = (topic_log.offsets.first == 0 || topic_log.bytes >= SHORT_BYTES)
                    && topic_log.bytes < 2 * SHORT_BYTES;
                require(name != SHORT || is_bounded, || {
                    format!("{id:?} keeps {} bytes", topic_log.bytes)
                })?;
            }
        }
        Ok(())
    }
}
