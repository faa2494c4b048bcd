//! Receiver reports, by which a source learns whether its audience can carry the stream.
//!
//! * **request**: twice a second the source asks its roots and its cluster.
//! * **report**: each says what share it has of the shards that would decode its latest segments that are overdue, how fast
//!   its uplink is, and how much upload it has to spare.
//! * **shortage**: most of them lack some, or they lack more than the others and the source have to spare → the mean of all reports
//!   is the share that the audience carries. So a false report costs no more than a peer that takes a stream and gives nothing.
//!   What slow downlinks lack counts only if most peers lack some.
//! * **supply**: their uplinks and the source's could carry more than that mean, as in a congestion collapse → that counts instead,
//!   but the shortage remains.
//! * **new trees**: most roots are new, and the uplinks promise to carry the stream → no shortage counts yet.

use super::{Stream, segment::Segment};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    io::Refusal,
    message::{Message, ReceiverReport},
};
use std::{collections::BTreeMap, ops::Range};

const REQUEST_EVERY: Duration = Duration::from_millis(500);
/// A report counts for this long.
const VALID: Duration = Duration::from_secs(2);
/// It covers the segments that were first seen so long ago. Younger ones may still be on time.
const AGE: Range<Duration> = Duration::from_millis(1_250)..Duration::from_millis(2_250);
const ALL: u8 = 100;
/// The percentage of an overloaded uplink that is video. The rest are proofs, headers, duplicates and control traffic.
const VIDEO_PERCENT: usize = 80;

#[derive(Default)]
pub(super) struct Survey {
    request_at: Time,
    /// Those who were last asked, each with its newest report.
    reports: BTreeMap<PeerId, Option<(Time, ReceiverReport)>>,
}

impl Survey {
    fn valid(&self, now: Time) -> impl Iterator<Item = &ReceiverReport> + Clone {
        let reports = self.reports.values().flatten();
        reports.filter(move |it| now < it.0 + VALID).map(|it| &it.1)
    }

    /// The share of the stream that the receivers' uplinks could carry, behind the source's own.
    /// A third of them may overstate their uplinks, and a line that is hardly used seems faster than it is. So the lower
    /// tercile bounds it.
    fn supply_percent(&self, now: Time, uplink_percent: u8) -> u8 {
        let mut uplinks: Vec<usize> = self.valid(now).map(|it| it.uplink_percent.into()).collect();
        if uplinks.is_empty() {
            return 0;
        }
        uplinks.sort_unstable();
        let mean = uplinks.iter().sum::<usize>() / uplinks.len();
        let tercile = uplinks[(uplinks.len() - 1) / 3];
        (mean.min(tercile).min(uplink_percent.into()) * VIDEO_PERCENT / 100) as u8
    }

    /// The share that new trees will carry: the supply, or a higher guess while a receiver has had no speed test.
    fn promised_percent(&self, now: Time, supply: u8, guess: u8) -> u8 {
        match self.valid(now).all(|it| it.uplink_percent > 0) {
            true => supply,
            false => supply.max(guess),
        }
    }

    /// Takes the source's own spare upload. `None` with fewer than two reports.
    fn carried_percent(&self, now: Time, spare_percent: u8) -> Option<u8> {
        let reports = self.valid(now);
        let count = Some(reports.clone().count()).filter(|it| *it >= 2)?;
        let (short, served): (Vec<&ReceiverReport>, Vec<_>) =
            reports.partition(|it| it.percent < ALL);
        let lack = |it: &&ReceiverReport| usize::from(ALL - it.percent);
        let for_lack_of_upload = short.iter().filter(|it| !it.is_downlink_short).map(lack);
        let spare = served
            .iter()
            .map(|it| it.spare_percent)
            .chain([spare_percent]);
        let is_short = 2 * short.len() > count
            || for_lack_of_upload.sum::<usize>() > spare.map(usize::from).sum();
        Some(match is_short {
            true => ALL - short.iter().map(lack).sum::<usize>().div_ceil(count) as u8,
            false => ALL,
        })
    }
}

/// This peer's uplink as a share of the streams' rate; 0 if it only watches, or has had no speed test.
fn uplink_percent(context: &PeerContext) -> u8 {
    let upload = &context.upload;
    match upload.estimate.is_some() && !context.watches {
        true => u8::try_from(upload.shards_in(upload.usable(), ALL)).unwrap_or(u8::MAX),
        false => 0,
    }
}

impl Stream {
    /// The share of a stream that this peer could give besides what it does.
    fn spare_percent(&self) -> u8 {
        let spare = self.forest.provider.spare();
        u8::try_from(usize::from(ALL) * spare / usize::from(self.state.k)).unwrap_or(u8::MAX)
    }

    /// The share of the stream that the audience carries.
    pub(super) fn carried_percent(&self, context: &PeerContext) -> Option<u8> {
        let carried = (self.survey).carried_percent(context.now, self.spare_percent())?;
        let supply = (self.survey).supply_percent(context.now, uplink_percent(context));
        let promised = (self.survey).promised_percent(context.now, supply, 2 * carried);
        match promised >= ALL && self.forest.roots.are_new(context.now) {
            true => Some(ALL),
            false => Some(carried.max(supply.min(ALL - 1))),
        }
    }

    /// Requests reports, if they are wanted and due.
    pub(super) fn request_reports(&mut self, context: &mut PeerContext) {
        if !context.wants_receiver_reports || context.now < self.survey.request_at {
            return;
        }
        let is_overdue = |it: &Segment| AGE.contains(&context.now.since(it.first_seen));
        if !self.state.window.values().any(is_overdue) {
            return;
        }
        let (epoch, links) = (context.view.newest(), &context.links);
        let connected = (0..links.len()).filter(|it| links.connected(*it));
        let connected = connected.map(|it| links.peer(it));
        // Those who fare worst are no roots: they have been replaced, or NAT cuts them off.
        let members = connected.filter(|it| epoch.own.place(*it).is_some());
        let asked = members.chain(self.forest.roots.peers());
        let last = |peer| self.survey.reports.get(&peer).copied().flatten();
        self.survey = Survey {
            request_at: context.now + REQUEST_EVERY,
            reports: asked.map(|it| (it, last(it))).collect(),
        };
        let to = self.survey.reports.keys().filter_map(|it| links.find(*it));
        let request = Message::WantReceiverReport(self.state.number);
        context.signal(to.collect::<Vec<_>>(), &request);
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
                if it.is_decoded() {
                    k
                } else {
                    it.have.len().min(k)
                }
            });
        let (held, needed) = overdue.fold((0, 0), |(held, needed), it| {
            (held + usize::from(it), needed + usize::from(k))
        });
        // The source asks only if it has overdue segments itself.
        let last = self.state.rate.last();
        let is_dark = last.is_none_or(|it| it + AGE.end <= context.now);
        // A queue in its own uplink looks like a slow downlink, which does not explain a lack of parents.
        let has_parents = self.forest.supply().len() >= k;
        if self.receives(context) && (needed > 0 || is_dark) {
            let report = ReceiverReport {
                percent: (usize::from(ALL) * held / needed.max(1)) as u8,
                uplink_percent: uplink_percent(context),
                spare_percent: self.spare_percent(),
                is_downlink_short: has_parents && self.state.downlink.is_short(context.now),
            };
            context.signal([from], &Message::ReceiverReport { stream, report });
        }
        Ok(())
    }

    /// A link reports what it has received.
    pub fn on_receiver_report(
        &mut self,
        context: &PeerContext,
        from: LinkId,
        report: ReceiverReport,
    ) {
        if let Some(newest) = self.survey.reports.get_mut(&context.links.peer(from)) {
            *newest = Some((context.now, report));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Receivers that have these shares, and each that much to spare.
    fn survey(percents: &[u8], spare_percent: u8) -> Survey {
        let report = |percent| {
            (
                Time::ZERO,
                ReceiverReport {
                    percent,
                    uplink_percent: 0,
                    spare_percent,
                    is_downlink_short: false,
                },
            )
        };
        let reports = (0..).zip(percents);
        let reports = reports.map(|(peer, it)| (PeerId([peer; 32]), Some(report(*it))));
        Survey {
            request_at: Time::ZERO,
            reports: reports.collect(),
        }
    }

    #[test]
    fn a_few_receivers_show_a_shortage_only_if_nobody_could_serve_them() {
        let carried = |spare, of_source| {
            survey(&[100, 100, 100, 100, 50], spare).carried_percent(Time::ZERO, of_source)
        };
        assert_eq!(carried(12, 0), Some(90));
        assert_eq!(carried(13, 0), Some(100));
        assert_eq!(carried(0, 50), Some(100));
    }

    #[test]
    fn one_slow_downlink_shows_no_shortage_even_without_upload_to_spare() {
        let mut survey = survey(&[100, 100, 30], 0);
        assert_eq!(survey.carried_percent(Time::ZERO, 0), Some(76));
        for (_, report) in survey.reports.values_mut().flatten() {
            report.is_downlink_short = report.percent < ALL;
        }
        assert_eq!(survey.carried_percent(Time::ZERO, 0), Some(100));
    }

    #[test]
    fn the_supply_is_the_least_of_the_mean_uplink_the_lower_tercile_and_that_of_the_source() {
        let supply = |uplinks: &[u8], of_source, age| {
            let mut survey = survey(&vec![0; uplinks.len()], 0);
            for ((_, report), uplink) in survey.reports.values_mut().flatten().zip(uplinks) {
                report.uplink_percent = *uplink;
            }
            survey.supply_percent(Time::ZERO + age, of_source)
        };
        assert_eq!(supply(&[75, 0, 75, 50], u8::MAX, Duration::ZERO), 40);
        assert_eq!(supply(&[75, 0, 75, 75], u8::MAX, Duration::ZERO), 44);
        assert_eq!(supply(&[75, 0, 75, 75], 25, Duration::ZERO), 20);
        assert_eq!(supply(&[255, 25, 255, 20], u8::MAX, Duration::ZERO), 20);
        assert_eq!(
            supply(&[255, 25, 255, 20, 170], u8::MAX, Duration::ZERO),
            20
        );
        assert_eq!(supply(&[75, 75, 75], u8::MAX, VALID), 0);
    }

    #[test]
    fn a_missing_speed_test_is_not_taken_for_a_slow_uplink() {
        for (uplinks, promised) in [([200, 0], 120), ([200, 1], 40)] {
            let mut survey = survey(&[60, 60], 0);
            for ((_, report), uplink) in survey.reports.values_mut().flatten().zip(uplinks) {
                report.uplink_percent = uplink;
            }
            assert_eq!(survey.promised_percent(Time::ZERO, 40, 120), promised);
        }
    }

    #[test]
    fn with_upload_to_spare_only_most_receivers_together_show_a_shortage() {
        let carried =
            |percents: &[u8], age| survey(percents, ALL).carried_percent(Time::ZERO + age, 0);
        assert_eq!(carried(&[10], Duration::ZERO), None);
        assert_eq!(carried(&[10, 100], Duration::ZERO), Some(100));
        assert_eq!(carried(&[0, 0, 100, 100, 100], Duration::ZERO), Some(100));
        assert_eq!(carried(&[20, 60, 100], Duration::ZERO), Some(60));
        assert_eq!(carried(&[20, 60, 100], VALID), None);
    }
}
