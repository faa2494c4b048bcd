//! The definitions that all protocols are measured by.

use super::audience::{Attendee, Audience, Conduct, LONGEST_DEADLINE, Peer, Segment};
use crate::settings::Settings;
use hamlet_overlay::base::time::{Duration, Time};
use serde::{Deserialize, Serialize};

/// The deadlines at which delivery is measured, in seconds.
pub const DEADLINES_S: [f64; 14] = [
    0.1, 0.15, 0.2, 0.3, 0.5, 0.7, 1.0, 1.5, 2.0, 3.0, 5.0, 7.0, 10.0, 20.0,
];

/// The end of a stream whose segments are not scored: protocols that trade would have nothing left to pay for them with.
pub const UNSCORED: Duration = LONGEST_DEADLINE;

/// A viewer that is there for less than this share of the stream cannot be the busiest.
const SHORTEST_SHARE: f64 = 0.1;

/// The delay of a segment that never came.
const NEVER: u32 = u32::MAX;

/// How one protocol did in one world. Viewers are the honest peers without the source. Upload is the bytes handed to the transport
/// over the bytes of the stream while the peer was there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Measures {
    /// Delivery at each of [`DEADLINES_S`].
    pub delivery: Vec<Delivery>,
    /// The upload of the viewers, in the mean.
    pub upload_ratio_mean: f64,
    /// The upload of the busiest viewer that was there for a tenth of the stream or more.
    pub upload_ratio_max: f64,
    /// The upload of the source.
    pub source_upload_ratio: f64,
    /// Viewers that came while segments were scored, and stayed for the longest deadline.
    pub newcomers: usize,
    /// From a newcomer's arrival until it has decoded any segment: the median. `None` without newcomers, or if half never did.
    pub first_segment_ms_p50: Option<f64>,
    /// The same at the 99th percentile.
    pub first_segment_ms_p99: Option<f64>,
}

/// Delivery within one deadline. A segment is owed to the viewers that are there from 10 s before its cut until the deadline.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// Seconds from the cut of a segment.
    pub deadline_s: f64,
    /// Pairs of a segment and a viewer that it is owed to.
    pub owed: u64,
    /// The share of them decoded within the deadline; `None` if nothing is owed.
    pub on_time_ratio: Option<f64>,
    /// The same for the viewer with the lowest share.
    pub on_time_ratio_worst_peer: Option<f64>,
}

impl Measures {
    /// Delivery within one of [`DEADLINES_S`].
    pub fn within(&self, deadline_s: f64) -> Option<&Delivery> {
        let mut all = self.delivery.iter();
        all.find(|delivery| delivery.deadline_s == deadline_s)
    }
}

/// What the peers of a run sent and decoded.
pub(super) struct Record {
    /// Per peer, the bytes that it handed to the transport.
    pub sent: Vec<u64>,
    /// Per peer and segment, the microseconds from the cut until it was decoded. Rows grow as needed.
    delays: Vec<Vec<u32>>,
}

impl Record {
    pub fn new(peers: usize) -> Record {
        Record {
            sent: vec![0; peers],
            delays: vec![Vec::new(); peers],
        }
    }

    /// Only the earliest time counts.
    pub fn decoded(&mut self, peer: Peer, segment: Segment, after: Duration) {
        let (row, place) = (&mut self.delays[peer as usize], segment as usize);
        if row.len() <= place {
            row.resize(place + 1, NEVER);
        }
        row[place] = row[place].min(u32::try_from(after.as_micros()).unwrap_or(NEVER));
    }

    pub fn measures(&self, settings: &Settings, audience: &Audience) -> Measures {
        self.measures_over(settings, audience, settings.publishing - UNSCORED)
    }

    /// The measures over the segments cut within `scored` of the first.
    pub fn measures_over(
        &self,
        settings: &Settings,
        audience: &Audience,
        scored: Duration,
    ) -> Measures {
        // With packets the founders have to find their uplinks, as newcomers do.
        let scored_from =
            cut(settings, 0) + Settings::SETTLING * audience.options.packets.is_some().into();
        let peers = audience.peers.iter().enumerate();
        let viewers: Vec<Viewer> = peers
            .filter(|(peer, who)| {
                who.conduct == Conduct::Honest && *peer != audience.source as usize
            })
            .map(|(peer, who)| Viewer {
                settings,
                who,
                sent: self.sent[peer],
                delays: &self.delays[peer],
                scored_from,
            })
            .collect();
        let stream_bytes = settings.segments() as f64 * settings.segment_bytes() as f64;
        let presence: f64 = viewers.iter().map(Viewer::presence).sum();
        let sent: u64 = viewers.iter().map(|viewer| viewer.sent).sum();
        let staying = viewers
            .iter()
            .filter(|viewer| viewer.presence() >= SHORTEST_SHARE);
        let busiest = staying.map(|viewer| viewer.sent as f64 / viewer.presence());
        let waits = viewers.iter().filter_map(|viewer| viewer.wait_ms(scored));
        let mut waits: Vec<f64> = waits.collect();
        waits.sort_by(f64::total_cmp);
        let percentile = |percent: usize| {
            let rank = (waits.len() * percent).div_ceil(100).checked_sub(1)?;
            Some(waits[rank]).filter(|wait| wait.is_finite())
        };
        Measures {
            delivery: DEADLINES_S
                .map(|deadline_s| delivery(&viewers, scored, deadline_s))
                .to_vec(),
            upload_ratio_mean: match presence > 0.0 {
                true => sent as f64 / presence / stream_bytes,
                false => 0.0,
            },
            upload_ratio_max: busiest.fold(0.0, f64::max) / stream_bytes,
            source_upload_ratio: self.sent[audience.source as usize] as f64 / stream_bytes,
            newcomers: waits.len(),
            first_segment_ms_p50: percentile(50),
            first_segment_ms_p99: percentile(99),
        }
    }
}

fn delivery(viewers: &[Viewer], scored: Duration, deadline_s: f64) -> Delivery {
    let deadline = Duration::from_secs_f64(deadline_s);
    let tallies = viewers.iter().map(|viewer| viewer.tally(scored, deadline));
    let tallies: Vec<(u64, u64)> = tallies.collect();
    let ratio = |&(on_time, owed): &(u64, u64)| (owed > 0).then(|| on_time as f64 / owed as f64);
    let all = tallies
        .iter()
        .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    Delivery {
        deadline_s,
        owed: all.1,
        on_time_ratio: ratio(&all),
        on_time_ratio_worst_peer: tallies.iter().filter_map(ratio).min_by(f64::total_cmp),
    }
}

/// When a segment is cut.
pub(super) fn cut(settings: &Settings, segment: Segment) -> Time {
    settings.first_cut(0) + settings.parameters.segment() * segment
}

struct Viewer<'a> {
    settings: &'a Settings,
    who: &'a Attendee,
    sent: u64,
    delays: &'a [u32],
    /// The cut of the first segment that is scored.
    scored_from: Time,
}

impl Viewer<'_> {
    /// The share of the stream during which it was there.
    fn presence(&self) -> f64 {
        let (first, publishing) = (cut(self.settings, 0), self.settings.publishing);
        let until = self.who.leaves.min(first + publishing);
        until
            .since(self.who.comes.max(first))
            .div_duration_f64(publishing)
    }

    /// How many segments it decoded within a deadline, and how many it was owed.
    fn tally(&self, scored: Duration, deadline: Duration) -> (u64, u64) {
        let segments = scored.as_micros() / self.settings.parameters.segment().as_micros();
        let (mut on_time, mut owed) = (0, 0);
        for segment in 0..segments as Segment {
            let cut = cut(self.settings, segment);
            if self.scored_from <= cut
                && self.who.comes <= cut - Settings::SETTLING
                && cut + deadline < self.who.leaves
            {
                let delay = self.delays.get(segment as usize).copied().unwrap_or(NEVER);
                on_time += u64::from(u128::from(delay) <= deadline.as_micros());
                owed += 1;
            }
        }
        (on_time, owed)
    }

    /// How long it waited for its first segment, if it counts as a newcomer; infinite if none came.
    fn wait_ms(&self, scored: Duration) -> Option<f64> {
        let Attendee { comes, leaves, .. } = *self.who;
        let came = Time::ZERO < comes && comes <= cut(self.settings, 0) + scored;
        let decoded = (0..).zip(self.delays).filter(|(_, delay)| **delay != NEVER);
        let first = decoded
            .map(|(segment, &delay)| {
                cut(self.settings, segment) + Duration::from_micros(delay.into())
            })
            .min();
        let wait = first.map_or(f64::INFINITY, |at| {
            at.since(comes).as_micros() as f64 / 1000.0
        });
        (came && comes + LONGEST_DEADLINE < leaves).then_some(wait)
    }
}
