//! Scrubbing: checks all batches of a topic in which damage was found. Damaged ones count as missing, so they are fetched
//! again.

use super::context::{Context, Output};
use crate::store::Stored;
use hamlet_overlay::topic::Offsets;
use std::collections::BTreeMap;

/// How many batches are checked in one step, so that writes go on meanwhile.
const AT_ONCE: u64 = 128;

/// The index of the next leaf to check, by the id of its topic.
#[derive(Default)]
pub(super) struct Scrubbing(BTreeMap<u64, u64>);

impl Scrubbing {
    pub fn begin(&mut self, topic: u64) {
        self.0.entry(topic).or_default();
    }

    pub fn act(&mut self, cx: &mut Context) -> Stored {
        let Some((topic, next)) = self.0.pop_first() else {
            return Ok(());
        };
        let Some(topic_log) = cx.topic_logs.get_mut(&topic) else {
            return Ok(());
        };
        let first = next.max(topic_log.retained());
        let end = topic_log.size().min(first + AT_ONCE);
        for index in first..end {
            if let Some(leaf) = topic_log.check(cx.store, index)? {
                let offsets = Offsets {
                    first: leaf.first,
                    next: leaf.next(),
                };
                cx.outputs
                    .push(Output::Damaged(topic_log.name.clone(), offsets));
            }
        }
        if end < topic_log.size() {
            self.0.insert(topic, end);
        }
        Ok(())
    }
}
