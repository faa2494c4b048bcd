//! Topics and their replicas.

use crate::view::View;
use hamlet_overlay::{
    base::{
        hash::{Hash, unhex},
        identity::PeerId,
    },
    topic::{self, Cursor, Offsets, Policy},
};
use hamlet_topics::topic_log::TopicLog;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What is fixed when a topic is created.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// How long records are kept.
    pub keep_ms: Option<u64>,
    /// How much of the newest records is kept.
    pub keep_bytes: Option<u64>,
    /// Whether only the newest value of each key has to be kept.
    pub table: bool,
    /// The keys of the members that may append; all, if there are none.
    pub writers: Vec<String>,
    /// The key of a member that may close and delete it alone.
    pub owner: Option<String>,
    /// The media type of its records.
    pub content_type: Option<String>,
    /// The topic of an earlier network that it continues.
    pub continues: Option<Earlier>,
}

/// See [`topic::Earlier`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Earlier {
    /// How often the topic has been continued.
    pub generation: u32,
    /// The network before.
    pub network: String,
    /// The last root that a quorum signed there.
    pub root: String,
    /// The offset up to which that reaches.
    pub certified: u64,
    /// The offsets that are copied.
    pub copied: Offsets,
}

impl From<&Policy> for Settings {
    fn from(policy: &Policy) -> Settings {
        Settings {
            keep_ms: policy.keep_ms,
            keep_bytes: policy.keep_bytes,
            table: policy.table,
            writers: policy.writers.iter().map(PeerId::to_string).collect(),
            owner: policy.owner.as_ref().map(PeerId::to_string),
            content_type: policy.content_type.clone(),
            continues: policy.continues.map(|it| Earlier {
                generation: it.generation,
                network: it.network.to_string(),
                root: it.root.to_string(),
                certified: it.certified,
                copied: it.copied,
            }),
        }
    }
}

impl TryFrom<Settings> for Policy {
    type Error = String;

    fn try_from(settings: Settings) -> Result<Policy, String> {
        let bytes = |text: &String| {
            unhex(text)
                .ok_or_else(|| format!("invalid key {text:?}: expected 64 hexadecimal digits"))
        };
        let key = |text| bytes(text).map(PeerId);
        let continues = match settings.continues {
            Some(it) => Some(topic::Earlier {
                generation: it.generation,
                network: Hash(bytes(&it.network)?),
                root: Hash(bytes(&it.root)?),
                certified: it.certified,
                copied: it.copied,
            }),
            None => None,
        };
        Ok(Policy {
            keep_ms: settings.keep_ms,
            keep_bytes: settings.keep_bytes,
            table: settings.table,
            writers: settings.writers.iter().map(key).collect::<Result<_, _>>()?,
            owner: settings.owner.as_ref().map(key).transpose()?,
            content_type: settings.content_type,
            life: None,
            continues,
        })
    }
}

/// A topic at one member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Topic {
    pub name: String,
    /// What was fixed when it was created.
    pub settings: Settings,
    /// The first offset that is retained.
    pub first: u64,
    /// The offset after its last record.
    pub end: u64,
    /// The offset up to which this member holds it.
    pub held: u64,
    /// The offset up to which a quorum has signed its root.
    pub certified: u64,
    /// That root.
    pub root: Option<String>,
    /// The size of the records that are held, before compression and compaction.
    pub bytes: u64,
    /// Whether nothing may follow.
    pub closed: bool,
    /// Its cursors; unknown while the peer is no member.
    pub cursors: Option<BTreeMap<String, Cursor>>,
    /// How many members have voted to delete it.
    pub delete_votes: usize,
}

impl Topic {
    /// Describes a topic.
    pub fn of(view: &View, topic_log: &TopicLog) -> Topic {
        let agreed = view.agreed(&topic_log.name);
        let checkpoint = topic_log.certified.as_ref().map(|it| &it.checkpoint);
        Topic {
            name: topic_log.name.clone(),
            settings: (&topic_log.policy).into(),
            first: topic_log.offsets.first,
            end: view.end(topic_log),
            held: topic_log.offsets.next,
            certified: checkpoint.map_or(0, |it| it.next),
            root: checkpoint.map(|it| it.root.to_string()),
            bytes: topic_log.bytes,
            closed: topic_log.closed,
            cursors: agreed.map(|topic| topic.cursors.clone()),
            delete_votes: agreed.map_or(0, |topic| topic.delete_votes.len()),
        }
    }
}

/// A member that keeps topics.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Member {
    /// Its key.
    pub peer: String,
    /// About how many batches it lacked when it last said what it holds.
    pub behind_batches: u64,
    /// Whether it leaves as soon as enough others hold the records.
    pub parting: bool,
}

/// All topics of a cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Overview {
    pub topics: Vec<Topic>,
    /// Whether enough members are up to append.
    pub writable: bool,
    pub members: Vec<Member>,
    /// How many of them have to vote to delete a topic.
    pub votes_needed: usize,
    /// Whether the limits of protocol version 3 hold.
    pub raised_limits: bool,
}

impl Overview {
    /// Describes the topics of a node.
    pub fn of(view: &View) -> Overview {
        let topics = view
            .topic_logs
            .values()
            .map(|topic_log| Topic::of(view, topic_log))
            .collect();
        let Some(standing) = &view.standing else {
            return Overview {
                topics,
                ..Overview::default()
            };
        };
        let ledger = &standing.ledger;
        let members = standing.replicas.members.iter().map(|&peer| Member {
            peer: peer.to_string(),
            behind_batches: ledger.sequence.saturating_sub(ledger.report_of(peer).holds),
            parting: ledger.is_parting(peer),
        });
        Overview {
            topics,
            writable: standing.has_quorum(),
            members: members.collect(),
            votes_needed: standing.replicas.honest(),
            raised_limits: ledger.has_raised_limits,
        }
    }
}
