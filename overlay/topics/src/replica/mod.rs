//! One member's replica of its cluster's topics.
//!
//! A driver calls [`TopicReplica::step`] whenever there is input, and every [`TICK`]. Then it syncs the store to disk, and
//! only then carries out the outputs.

mod certifying;
mod context;
mod fetching;
mod following;
mod scrubbing;
mod staging;
mod writing;

pub use context::{MAX_WRITE_BYTES, Output, WriteError};
pub use writing::Packed;

use crate::{
    message::{Message, WINDOW},
    store::{FORMAT_OF_PROTOCOL_3, Key, Store, StoreError, Stored, check_format},
    topic_log::TopicLog,
};
use bytes::Bytes;
use certifying::Certifying;
use context::Context;
use fetching::Fetching;
use following::Following;
use hamlet_consensus::wire::decode;
use hamlet_overlay::{
    base::{
        identity::{PeerId, Signer, Verifier},
        time::{Duration, Time},
    },
    topic::{Report, Standing},
};
use scrubbing::Scrubbing;
use staging::Staging;
use std::{collections::BTreeMap, sync::Arc};
use writing::Writing;

/// How often to step an idle replica.
pub const TICK: Duration = Duration::from_millis(100);
/// How long changes wait for a quorum: nobody is heard for a moment when a peer starts, or an epoch does.
const GRACE: Duration = Duration::from_millis(1500);
/// The bytes that each other member may send and be sent per second, and the overhead charged per message.
const BUDGET_BYTES: usize = 128 << 20;
const MESSAGE_BYTES: usize = 16 << 10;

/// Something that has happened.
#[derive(Clone, Debug)]
pub enum Input {
    /// What the peer [knows](hamlet_overlay::peer::Peer::topics) now.
    Standing(Option<Standing>),
    /// A peer sent this over the channel of topics.
    Message(PeerId, Bytes),
    /// A change to make, and a number for its answer. The driver bounds how many wait.
    Change(u64, Packed),
    /// Somebody waits for the newest root of the topic with this id to be certified.
    Certify(u64),
    /// Submit this member's report. Once the report is in the ledger, the ledger is known to be recent.
    Report,
    /// A reader has found damage in the topic with this id.
    Damaged(u64),
    /// Whether the disk is too full for further records. Records go on expiring, and topics can be deleted.
    Full(bool),
}

/// One member's part in its cluster's topics.
pub struct TopicReplica {
    signer: Arc<dyn Signer>,
    verifier: Arc<dyn Verifier>,
    standing: Option<Standing>,
    /// The newest sequence number that was followed. After a restart the peer goes through older ledgers again.
    sequence: u64,
    format: u32,
    holds: u64,
    /// When a quorum was last up.
    quorum_at: Time,
    topic_logs: BTreeMap<u64, TopicLog>,
    parts: Parts,
}

struct Parts {
    staging: Staging,
    writing: Writing,
    following: Following,
    fetching: Fetching,
    certifying: Certifying,
    scrubbing: Scrubbing,
    is_full: bool,
    /// How much of its budget each member has used, and when the budgets are renewed.
    spent: BTreeMap<PeerId, usize>,
    renewed_at: Time,
}

impl TopicReplica {
    /// Opens a replica on a store, which may be empty.
    pub fn open(
        now: Time,
        store: &mut dyn Store,
        signer: Arc<dyn Signer>,
        verifier: Arc<dyn Verifier>,
    ) -> Stored<TopicReplica> {
        let format = check_format(store)?;
        // A store on a full disk can be read all the same.
        if Key::Format.get(store)? != Some(format) {
            Key::Format.put(store, &format)?;
        }
        Ok(TopicReplica {
            signer,
            verifier,
            standing: None,
            sequence: Key::Sequence.get(store)?.unwrap_or(0),
            format,
            holds: 0,
            quorum_at: now,
            topic_logs: TopicLog::all(store)?
                .into_iter()
                .map(|topic_log| (topic_log.id, topic_log))
                .collect(),
            parts: Parts {
                staging: Staging::open(store)?,
                writing: Writing::default(),
                following: Following::default(),
                fetching: Fetching::default(),
                certifying: Certifying::default(),
                scrubbing: Scrubbing::default(),
                is_full: false,
                spent: BTreeMap::new(),
                renewed_at: now,
            },
        })
    }

    /// What it holds of each topic.
    pub fn topic_logs(&self) -> impl Iterator<Item = &TopicLog> {
        self.topic_logs.values()
    }

    /// What it follows, while it is a member.
    pub fn standing(&self) -> Option<&Standing> {
        self.standing.as_ref()
    }

    /// Handles inputs, and does what is due. `unix_ms` is the wall clock. After an error, reopen the replica.
    pub fn step(
        &mut self,
        now: Time,
        unix_ms: u64,
        store: &mut dyn Store,
        inputs: Vec<Input>,
    ) -> Stored<Vec<Output>> {
        let (mut mail, mut outputs, parts) = (Vec::new(), Vec::new(), &mut self.parts);
        for input in inputs {
            match input {
                Input::Standing(new) => {
                    self.standing = new.filter(|new| new.ledger.sequence >= self.sequence)
                }
                Input::Message(from, body) => mail.push((from, body)),
                Input::Change(number, packed) => parts.writing.push(number, packed, now),
                Input::Report => parts.following.is_asked = true,
                Input::Damaged(topic) => parts.scrubbing.begin(topic),
                Input::Full(is_full) => parts.is_full = is_full,
                Input::Certify(topic) => drop(parts.certifying.wanted.insert(topic)),
            }
        }
        if let Some(standing) = &self.standing {
            if standing.ledger.sequence > self.sequence {
                self.sequence = standing.ledger.sequence;
                Key::Sequence.put(store, &self.sequence)?;
            }
            if standing.ledger.has_raised_limits && self.format != FORMAT_OF_PROTOCOL_3 {
                self.format = FORMAT_OF_PROTOCOL_3;
                Key::Format.put(store, &self.format)?;
            }
            if standing.has_quorum() {
                self.quorum_at = now;
            }
            let mut cx = Context {
                now,
                me: self.signer.id(),
                report: Report {
                    holds: self.holds,
                    unix_ms,
                },
                signer: &*self.signer,
                verifier: &*self.verifier,
                standing,
                store,
                topic_logs: &mut self.topic_logs,
                outputs: &mut outputs,
            };
            parts.read(&mut cx, mail)?;
            parts.act(&mut cx)?;
            self.holds = cx.report.holds;
        }
        if now > self.quorum_at + GRACE {
            parts.writing.give_up(&mut outputs);
        }
        Ok(outputs)
    }
}

impl Parts {
    fn act(&mut self, cx: &mut Context) -> Stored {
        self.following.act(cx, &mut self.staging)?;
        self.staging.sweep(cx)?;
        self.staging.act(cx);
        self.writing.act(cx, &mut self.staging)?;
        self.scrubbing.act(cx)?;
        if !self.is_full {
            self.fetching.act(cx, &self.staging)?;
        }
        self.certifying.act(cx)
    }

    /// Handles the other members' messages, each within its sender's budget.
    fn read(&mut self, cx: &mut Context, mail: Vec<(PeerId, Bytes)>) -> Stored {
        if cx.now >= self.renewed_at {
            self.renewed_at = cx.now + Duration::from_secs(1);
            self.spent.clear();
        }
        for (from, body) in mail {
            if !cx.standing.replicas.members.contains(&from)
                || self.spent.get(&from) > Some(&BUDGET_BYTES)
            {
                continue;
            }
            let before = cx.outputs.len();
            if let Ok(message) = decode(&body) {
                self.receive(cx, from, message)?;
            }
            let answers = cx.outputs[before..].iter().map(|output| match output {
                Output::Send(_, body) => body.len(),
                Output::Say(_) | Output::Done(..) | Output::Damaged(..) => 0,
            });
            *self.spent.entry(from).or_default() +=
                MESSAGE_BYTES + body.len() + answers.sum::<usize>();
        }
        Ok(())
    }

    fn receive(&mut self, cx: &mut Context, from: PeerId, message: Message) -> Stored {
        match message {
            Message::Offer(manifest, _) if self.is_full && !manifest.batches.is_empty() => {}
            Message::Offer(manifest, batches) => {
                self.staging.on_offer(cx, from, manifest, &batches)?
            }
            Message::Stored(number, attestation) => {
                self.writing.on_stored(cx, from, number, attestation)
            }
            Message::Want(mut places) => {
                places.truncate(WINDOW);
                self.writing.on_want(cx.now, from, &places);
                for place in places {
                    match Key::Batch(place).get(cx.store) {
                        Ok(Some(batch)) => cx.send([from], &Message::Batch(place, batch)),
                        // The other member asks a third one.
                        Ok(None) | Err(StoreError::Damaged) => {}
                        Err(error) => return Err(error),
                    }
                }
            }
            Message::Batch(place, batch) => {
                self.staging.on_batch(cx, from, place, &batch)?;
                self.fetching
                    .on_batch(cx, &mut self.staging, place, &batch)?;
            }
            Message::Fetch(tree, first) => {
                let topic_log = cx.topic_logs.get(&tree.topic);
                match topic_log
                    .map(|topic_log| topic_log.excerpt(cx.store, first..tree.size, tree.size))
                {
                    Some(Ok(Some(excerpt))) => cx.send([from], &Message::Excerpt(tree, excerpt)),
                    Some(Err(StoreError::Damaged)) if topic_log.is_some_and(TopicLog::is_whole) => {
                        self.scrubbing.begin(tree.topic)
                    }
                    Some(Ok(None) | Err(StoreError::Damaged)) | None => {}
                    Some(Err(error)) => return Err(error),
                }
            }
            Message::Excerpt(tree, excerpt) => {
                self.fetching
                    .on_excerpt(cx, &mut self.staging, tree, &excerpt)?
            }
            Message::Sign(tree) => certifying::on_sign(cx, from, tree)?,
            Message::Signed(tree, signature) => {
                self.certifying.on_signed(cx, from, tree, signature)
            }
        }
        Ok(())
    }
}
