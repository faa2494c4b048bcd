//! Brings the store in line with the ledger, and reports the progress to the cluster.
//!
//! It reads only the ledger's current state, never its history, so leaps and restarts need no special handling.

use super::{
    context::{Context, Output},
    staging::Staging,
};
use crate::{store::Stored, topic_log::TopicLog};
use hamlet_overlay::{
    base::time::{Duration, Time},
    topic::TopicCommand,
};
use std::collections::BTreeSet;

/// How long to wait for a write that brings this member's report along.
const REPORT_AFTER: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Following {
    /// What this member held when its report in the ledger became outdated, and when that was.
    outdated: Option<(u64, Time)>,
    /// Whether the driver wants a report in any case.
    pub is_asked: bool,
}

impl Following {
    pub fn act(&mut self, cx: &mut Context, staging: &mut Staging) -> Stored {
        let ledger = &cx.standing.ledger;
        let ids: BTreeSet<u64> = ledger.topics.values().map(|topic| topic.id).collect();
        for (_, deleted) in cx.topic_logs.extract_if(.., |id, _| !ids.contains(id)) {
            deleted.remove(cx.store)?;
        }
        let (reported, unix_ms) = (ledger.report_of(cx.me), cx.report.unix_ms);
        let (mut holds, mut is_time) = (ledger.sequence, false);
        for (name, topic) in &ledger.topics {
            let is_new = !cx.topic_logs.contains_key(&topic.id);
            let topic_log = cx
                .topic_logs
                .entry(topic.id)
                .or_insert_with(|| TopicLog::new(name, topic));
            let next = |topic_log: &TopicLog| {
                topic
                    .recent
                    .get(topic_log.size().checked_sub(topic.settled.size())? as usize)
            };
            while let Some(leaf) = next(topic_log).filter(|leaf| staging.has(&leaf.place)) {
                staging.claim(cx.store, leaf.place)?;
                topic_log.push(cx.store, leaf)?;
            }
            let closes = topic.closed && !topic_log.closed && topic_log.size() == topic.size();
            if is_new || closes {
                topic_log.closed = closes;
                topic_log.save(cx.store)?;
            }
            topic_log.expire(cx.store, topic, ledger.unix_ms)?;
            holds = match topic_log.is_whole() && topic_log.size() >= topic.settled.size() {
                true => next(topic_log).map_or(holds, |leaf| holds.min(leaf.sequence)),
                false => 0,
            };
            // The cluster's clock moves only when members tell theirs.
            let oldest = topic_log.oldest(cx.store)?;
            let forgets = |at| {
                oldest.is_some_and(|leaf| topic.has_expired(&leaf, at))
                    || topic.ends_unix_ms().is_some_and(|end| end <= at)
            };
            is_time |= forgets(unix_ms) && !forgets(reported.unix_ms);
        }
        cx.report.holds = cx.report.holds.max(holds);
        if std::mem::take(&mut self.is_asked) {
            cx.outputs
                .push(Output::Say(TopicCommand::Report(cx.report)));
        }
        // Writes may bring old reports along: only one that tells as much counts.
        self.outdated
            .take_if(|(held, _)| !is_time && (*held..=cx.report.holds).contains(&reported.holds));
        if is_time || reported.holds != cx.report.holds {
            let (_, since) = self.outdated.get_or_insert((cx.report.holds, cx.now));
            if cx.now >= *since + REPORT_AFTER && cx.standing.has_quorum() {
                *since = cx.now + REPORT_AFTER;
                cx.outputs
                    .push(Output::Say(TopicCommand::Report(cx.report)));
            }
        }
        Ok(())
    }
}
