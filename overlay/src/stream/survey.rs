//! Receiver reports, by which a source learns whether its audience can carry the stream.
//!
//! * **request**: twice a second the source asks its roots, or without a forest the members that it is connected with.
//! * **report**: each says what share it has of the shards that would decode its latest segments that are overdue.
//! * **shortage**: most of them lack some, and two at least → the mean of all reports is the share that the audience carries. So
//!   neither one slow downlink nor a minority's false reports cause it, and a false report costs no more than a peer that gets nothing.

use super::Stream;
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    io::Refusal,
    message::Extension,
};
use std::{collections::BTreeMap, ops::Range};

const REQUEST_EVERY: Duration = Duration::from_millis(500);
/// A report counts for this long.
const VALID: Duration = Duration::from_secs(2);
/// It covers the segments that were first seen so long ago. Younger ones may still be on time.
const AGE: Range<Duration> = Duration::from_millis(1_250)..Duration::from_millis(2_250);
const ALL: u8 = 100;

#[derive(Default)]
pub(super) struct Survey {
    request_at: Time,
    /// Those who were last asked, each with its newest report.
    reports: BTreeMap<PeerId, Option<(Time, u8)>>,
}

impl Survey {
    /// `None` with fewer than two reports.
    pub fn carried_percent(&self, now: Time) -> Option<u8> {
        let reports = self.reports.values().flatten();
        let percents = reports.filter(|it| now < it.0 + VALID).map(|it| it.1);
        let count = Some(percents.clone().count()).filter(|it| *it >= 2)?;
        Some(
            match 2 * percents.clone().filter(|it| *it < ALL).count() > count {
                true => (percents.map(usize::from).sum::<usize>() / count) as u8,
                false => ALL,
            },
        )
    }
}

impl Stream {
    /// Requests reports, if they are wanted and due.
    pub(super) fn request_reports(&mut self, context: &mut PeerContext) {
        if !context.wants_receiver_reports || context.now < self.survey.request_at {
            return;
        }
        let (epoch, links) = (context.view.newest(), &context.links);
        let asked: Vec<PeerId> = match &self.forest {
            Some(forest) => forest.roots.peers().collect(),
            None => (0..links.len())
                .filter(|it| links.connected(*it))
                .map(|it| links.peer(it))
                .filter(|it| epoch.cluster_of(*it).is_some())
                .collect(),
        };
        let last = |peer| self.survey.reports.get(&peer).copied().flatten();
        self.survey = Survey {
            request_at: context.now + REQUEST_EVERY,
            reports: asked.into_iter().map(|it| (it, last(it))).collect(),
        };
        let to = self.survey.reports.keys().filter_map(|it| links.find(*it));
        let request = Extension::WantReceiverReport(self.state.number);
        context.send_extension(to.collect::<Vec<_>>(), &request);
    }

    /// A link requests a report. A peer that does not decode the stream has none.
    pub fn on_want_report(&self, context: &mut PeerContext, from: LinkId) -> Result<(), Refusal> {
        if context.links.peer(from) != self.state.source {
            return Err(Refusal::NotOwed);
        }
        let (k, stream) = (self.state.k, self.state.number);
        let overdue = self.state.window.values();
        let overdue = overdue
            .filter(|it| !it.backlog && AGE.contains(&context.now.since(it.first_seen)))
            .map(|it| {
                if it.restored() {
                    k
                } else {
                    it.have.len().min(k)
                }
            });
        let (held, needed) = overdue.fold((0, 0), |(held, needed), it| {
            (held + usize::from(it), needed + usize::from(k))
        });
        if needed > 0 && (self.state.watching || self.is_root()) {
            let percent = (usize::from(ALL) * held / needed) as u8;
            context.send_extension([from], &Extension::ReceiverReport { stream, percent });
        }
        Ok(())
    }

    /// A link reports what it has received.
    pub fn on_receiver_report(&mut self, context: &PeerContext, from: LinkId, percent: u8) {
        if let Some(report) = self.survey.reports.get_mut(&context.links.peer(from)) {
            *report = Some((context.now, percent.min(ALL)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_most_receivers_together_show_a_shortage() {
        let carried = |percents: &[u8], age| {
            let reports = (0..).zip(percents);
            let reports = reports.map(|(peer, it)| (PeerId([peer; 32]), Some((Time::ZERO, *it))));
            let survey = Survey {
                request_at: Time::ZERO,
                reports: reports.collect(),
            };
            survey.carried_percent(Time::ZERO + age)
        };
        assert_eq!(carried(&[10], Duration::ZERO), None);
        assert_eq!(carried(&[10, 100], Duration::ZERO), Some(100));
        assert_eq!(carried(&[0, 0, 100, 100, 100], Duration::ZERO), Some(100));
        assert_eq!(carried(&[20, 60, 100], Duration::ZERO), Some(60));
        assert_eq!(carried(&[20, 60, 100], VALID), None);
    }
}
