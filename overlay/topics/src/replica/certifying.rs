//! Collects a quorum's signatures over each topic's root: every few seconds, and at once when a receipt is requested.

use super::context::Context;
use crate::{
    message::{Message, Tree},
    proof::{Certified, Checkpoint},
    store::Stored,
};
use hamlet_overlay::base::{
    identity::{PeerId, Signature},
    time::{Duration, Time},
};
use std::collections::{BTreeMap, BTreeSet};

const EVERY: Duration = Duration::from_secs(3);
/// After how long those who have not signed are asked again: they may have been a moment behind.
const AGAIN: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(super) struct Certifying {
    /// The topics whose newest root is wanted now.
    pub wanted: BTreeSet<u64>,
    /// When all are next.
    all_at: Time,
    /// By topic, the signatures so far, and when to ask for more.
    rounds: BTreeMap<u64, (Certified, Time)>,
}

fn checkpoint(cx: &Context, tree: Tree) -> Stored<Option<Checkpoint>> {
    let topic_log = cx.topic_logs.get(&tree.topic);
    topic_log.map_or(Ok(None), |topic_log| {
        topic_log.checkpoint(cx.store, &cx.standing.replicas, tree.size)
    })
}

pub(super) fn on_sign(cx: &mut Context, from: PeerId, tree: Tree) -> Stored {
    if let Some(checkpoint) = checkpoint(cx, tree)? {
        let signature = checkpoint.sign(cx.standing.replicas.network, cx.signer);
        cx.send([from], &Message::Signed(tree, signature));
    }
    Ok(())
}

impl Certifying {
    pub fn on_signed(&mut self, cx: &Context, from: PeerId, tree: Tree, signature: Signature) {
        let replicas = &cx.standing.replicas;
        if let Some((
            Certified {
                checkpoint,
                signatures,
            },
            _,
        )) = self.rounds.get_mut(&tree.topic)
            && (checkpoint.size, checkpoint.epoch) == (tree.size, replicas.epoch)
            && checkpoint.is_signed(replicas.network, cx.verifier, from, &signature)
        {
            signatures.insert(from, signature);
        }
    }

    pub fn act(&mut self, cx: &mut Context) -> Stored {
        let replicas = &cx.standing.replicas;
        if cx.now >= self.all_at {
            self.all_at = cx.now + EVERY;
            self.rounds.clear();
            self.wanted.extend(cx.topic_logs.keys());
        }
        self.rounds
            .retain(|_, (round, _)| round.checkpoint.epoch == replicas.epoch);
        for topic in std::mem::take(&mut self.wanted) {
            self.begin(cx, topic)?;
        }
        let quorum = replicas.model.quorum(replicas.members.len());
        for (topic, (round, _)) in self
            .rounds
            .extract_if(.., |_, (round, _)| round.signatures.len() >= quorum)
        {
            if let Some(topic_log) = cx.topic_logs.get_mut(&topic) {
                topic_log.certified = Some(round);
                topic_log.save(cx.store)?;
            }
        }
        for (&topic, (round, ask_at)) in &mut self.rounds {
            if cx.now >= *ask_at && cx.standing.has_quorum() {
                *ask_at = cx.now + AGAIN;
                cx.send(
                    cx.others(&round.signatures),
                    &Message::Sign(Tree {
                        topic,
                        size: round.checkpoint.size,
                    }),
                );
            }
        }
        Ok(())
    }

    fn begin(&mut self, cx: &Context, topic: u64) -> Stored {
        let Some(topic_log) = cx.topic_logs.get(&topic) else {
            return Ok(());
        };
        let (replicas, size) = (&cx.standing.replicas, topic_log.size());
        let last = topic_log
            .certified
            .as_ref()
            .map(|last| (last.checkpoint.size, last.checkpoint.epoch));
        if last != Some((size, replicas.epoch))
            && !self.rounds.contains_key(&topic)
            && let Some(checkpoint) = checkpoint(cx, Tree { topic, size })?
        {
            let signatures = [(cx.me, checkpoint.sign(replicas.network, cx.signer))].into();
            self.rounds.insert(
                topic,
                (
                    Certified {
                        checkpoint,
                        signatures,
                    },
                    cx.now,
                ),
            );
        }
        Ok(())
    }
}
