//! Fetches data that the ledger names and this replica lacks, from one other replica at a time, trusting none.
//!
//! Recent leaves are in the ledger, so only their batches are fetched. Settled ones come in excerpts that must verify
//! against the ledger's root.

use super::{context::Context, staging::Staging};
use crate::{
    batch::Batch,
    message::{Message, Tree, WINDOW, window_share},
    proof::Excerpt,
    store::Stored,
    topic_log::{EXCERPT_BYTES, weight},
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::PeerId,
        time::{Duration, Time},
    },
    topic::{Leaf, Mutant},
};
use std::collections::{BTreeMap, VecDeque};

/// After this time the next replica is asked. Late responses to the last few requests still count.
const TIMEOUT: Duration = Duration::from_secs(1);
const REMEMBERED: usize = 8;
/// A replica is asked again only while it responds within this time.
const BRISK: Duration = Duration::from_millis(200);

/// Whom to ask: the same replica as long as it responds in time.
#[derive(Default)]
struct Turn {
    cluster_member: usize,
    asked: Option<Time>,
}

impl Turn {
    fn is_due(&self, now: Time) -> bool {
        self.asked.is_none_or(|asked| now >= asked + TIMEOUT)
    }

    fn answered(&mut self, now: Time) {
        self.cluster_member +=
            usize::from(self.asked.take().is_some_and(|asked| now > asked + BRISK));
    }

    fn next(&mut self, cx: &Context) -> Option<PeerId> {
        self.cluster_member += usize::from(self.asked.replace(cx.now).is_some());
        let heard = &cx.standing.heard;
        Some(heard[self.cluster_member.checked_rem(heard.len())?])
    }
}

#[derive(Default)]
pub(super) struct Fetching {
    excerpts: Turn,
    /// Whether the last excerpt was short.
    gave_little: bool,
    /// The trees that were asked for with their roots, the newest first.
    trees: VecDeque<(Tree, Hash)>,
    batches: Turn,
    /// The batches that were asked for, with their topics and leaves.
    wanted: BTreeMap<Hash, (u64, Leaf)>,
}

impl Fetching {
    pub fn act(&mut self, cx: &mut Context, staging: &Staging) -> Stored {
        let (mut behind, mut missing, mut lacking) = (None, Vec::new(), Vec::new());
        for topic in cx.standing.ledger.topics.values() {
            let Some(topic_log) = cx.topic_logs.get(&topic.id) else {
                continue;
            };
            if topic_log.size() < topic.settled.size() {
                behind = behind.or(Some((topic, topic_log.size())));
                continue;
            }
            let recent = topic
                .recent
                .iter()
                .filter(|leaf| leaf.index >= topic_log.size() && !staging.has(&leaf.place));
            missing.extend(recent.take(WINDOW).map(|leaf| (topic.id, *leaf)));
            lacking.extend(
                topic_log
                    .lacking(cx.store, WINDOW)?
                    .into_iter()
                    .map(|leaf| (topic.id, leaf)),
            );
        }
        // Last, since the others may replace them.
        missing.extend(lacking);
        if let Some((topic, from)) = behind.filter(|_| self.excerpts.is_due(cx.now)) {
            let tree = Tree {
                topic: topic.id,
                size: topic.settled.size(),
            };
            self.trees.push_front((tree, topic.settled.root()));
            self.trees.truncate(REMEMBERED);
            cx.send(self.excerpts.next(cx), &Message::Fetch(tree, from));
        }
        self.wanted.retain(|_, wanted| missing.contains(wanted));
        if self.wanted.is_empty() {
            self.batches.answered(cx.now);
        }
        if !missing.is_empty() && self.batches.is_due(cx.now) {
            let mut used = 0;
            self.wanted = missing
                .into_iter()
                .take_while(|(_, leaf)| {
                    used += window_share(&leaf.batch);
                    used <= WINDOW
                })
                .map(|wanted| (wanted.1.place, wanted))
                .collect();
            cx.send(
                self.batches.next(cx),
                &Message::Want(self.wanted.keys().copied().collect()),
            );
        }
        Ok(())
    }

    pub fn on_batch(
        &mut self,
        cx: &mut Context,
        staging: &mut Staging,
        place: Hash,
        batch: &Batch,
    ) -> Stored {
        let Some((topic, leaf)) = self.wanted.get(&place) else {
            return Ok(());
        };
        match cx
            .topic_logs
            .get_mut(topic)
            .filter(|topic_log| batch.is(&leaf.batch, topic_log.policy.table))
        {
            Some(topic_log) if leaf.index < topic_log.size() => {
                topic_log.fill(cx.store, leaf, batch)
            }
            Some(_) => staging.put(cx.store, None, place, batch),
            None => Ok(()),
        }
    }

    pub fn on_excerpt(
        &mut self,
        cx: &mut Context,
        staging: &mut Staging,
        tree: Tree,
        excerpt: &Excerpt,
    ) -> Stored {
        let ledger = &cx.standing.ledger;
        let topic = ledger.topics.values().find(|topic| topic.id == tree.topic);
        let asked = self.trees.iter().find(|(asked, _)| *asked == tree);
        let (Some(topic), Some(topic_log), Some((_, root))) =
            (topic, cx.topic_logs.get_mut(&tree.topic), asked)
        else {
            return Ok(());
        };
        let Some(before) = excerpt.verify(tree.size, *root, topic.policy.table) else {
            return Ok(());
        };
        let (had, mut gained) = (topic_log.size(), 0);
        if let (leaf, None) = &excerpt.entries[0]
            && leaf.index >= had
            && (topic.has_expired(leaf, ledger.unix_ms) || Mutant::TrustExpiry.is_on())
        {
            topic_log.leap(cx.store, before, leaf)?;
        }
        for (leaf, batch) in &excerpt.entries {
            if let Some(batch) = batch.as_ref().filter(|_| leaf.index == topic_log.size()) {
                staging.put(cx.store, None, leaf.place, batch)?;
                staging.claim(cx.store, leaf.place)?;
                topic_log.push(cx.store, leaf)?;
                gained += weight(Some(batch));
            }
        }
        // A member that gives little at a time loses its turn. Once it may: a large batch may follow.
        let is_little = topic_log.size() < tree.size && gained < EXCERPT_BYTES / 2;
        if topic_log.size() > had
            && !(std::mem::replace(&mut self.gave_little, is_little) && is_little)
        {
            self.excerpts.answered(cx.now);
        }
        Ok(())
    }
}
