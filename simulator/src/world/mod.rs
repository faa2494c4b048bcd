//! The world: it drives real peers through virtual time.

mod absence;
mod actor;
mod agreeing;
mod census;
mod connections;
mod draw;
mod encoder;
mod founding;
mod giving;
mod learning;
mod peer_factory;
mod publish;
mod records;
mod referee;
mod region;
#[cfg(test)]
mod tests;
mod transport;
mod watch;

#[cfg(test)]
pub(crate) use tests::truth as test_truth;

use crate::{
    audit::Audit,
    consistency::Consistency,
    event::Event,
    figures::{Account, Blame, Course, Figures, Health},
    ground_truth::Truth,
    invariant::Violation,
    ledger::{Arrivals, Ledger},
    machines::DiskFate,
    presence::{Away, How},
    settings::Settings,
    span::Stretch,
};
use actor::Actor;
use census::Observer;
pub(crate) use connections::HANDSHAKE_BYTES;
pub(crate) use founding::{active, are_byzantine, draw_byzantine, draw_sources};
pub use giving::Dealings;
use hamlet_consensus::epoch::Height;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    cluster::Part,
    network::{roster::Reason, view::Cluster},
};
pub use records::{ClusterRecord, Delivery, PeerRecord, Records};
use region::Region;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
    thread,
};

/// The bytes that a frame's length takes on the wire.
pub(crate) const LENGTH_BYTES: usize = 4;
/// Violations kept in full; the others are counted.
const MAX_VIOLATIONS_KEPT: usize = 20;

/// A deterministic world: peers, links, and sources that stream to all of them.
///
/// Everything in it follows from its [`Settings`]: equal settings, equal events to the byte, however many
/// threads it runs on.
pub struct World {
    settings: Arc<Settings>,
    truth: Truth,
    /// Its parts, one for each thread, in the order of their peers.
    regions: Vec<Region>,
    now: Time,
    /// The facts that all honest peers came to, where membership is dynamic; and the faults found in them.
    consistency: Consistency,
    found: Vec<Violation>,
    /// The peers that a cluster put out while they were there, and when it did first.
    put_out: BTreeMap<u32, Time>,
    /// The peers that left a cluster, each with the entry of its log.
    left: BTreeSet<(Height, u64, PeerId)>,
    course: Course,
    health: Health,
    observer: Observer,
    /// Per peer, whose place it has among those of the settings.
    places: Vec<usize>,
    /// When each term began, and why.
    terms_s: Vec<(f64, Reason)>,
}

impl World {
    /// When the last segment was waited for and the world is over.
    pub fn end(&self) -> Time {
        Time::ZERO + Settings::WARM_UP + self.settings.publishing + Settings::DRAIN
    }

    /// The time.
    pub fn now(&self) -> Time {
        self.now
    }

    /// The settings that the world was made from.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The truth about it.
    pub fn truth(&self) -> &Truth {
        &self.truth
    }

    /// The rules broken so far, in the order of time; the first `MAX_VIOLATIONS_KEPT` of them.
    pub fn violations(&self) -> Vec<Violation> {
        let all = self.regions.iter().flat_map(|region| &region.violations);
        let all = all.chain(self.found.iter().take(MAX_VIOLATIONS_KEPT));
        let mut all: Vec<Violation> = all.cloned().collect();
        all.sort_by_key(|violation| (violation.time, violation.peer));
        all.truncate(MAX_VIOLATIONS_KEPT);
        all
    }

    /// Goes on until `time`.
    pub fn run_until(&mut self, time: Time) {
        while let Some(window) = self.next_window() {
            let calendar = &self.regions[0].calendar;
            if window > calendar.window(time) {
                break;
            }
            let partly = calendar.end(window) > time;
            // Before the window, so that it does not matter in which steps the world is run.
            self.take_census(calendar.end(window));
            self.live(window, time);
            self.hand_over();
            self.note_course(self.regions[0].calendar.end(window));
            if partly {
                break;
            }
        }
        self.now = self.now.max(time);
    }

    fn next_window(&self) -> Option<u64> {
        let next = self.regions.iter().map(|region| region.calendar.next());
        next.flatten().min()
    }

    /// Notes what honest peers have sent when a period begins.
    fn note_course(&mut self, now: Time) {
        while self.course.is_due(now) {
            let of = |region: &Region| -> u64 {
                let sent = region.ledger.by_peer.iter().zip(&self.truth.byzantine);
                let honest = sent.filter(|(_, is_byzantine)| !**is_byzantine);
                honest.map(|(sent, _)| sent.total()).sum()
            };
            self.course.begin(self.regions.iter().map(of).sum());
        }
    }

    /// Lets every region live through a window.
    fn live(&mut self, window: u64, until: Time) {
        let truth = &self.truth;
        let Some((here, others)) = self.regions.split_first_mut() else {
            return;
        };
        thread::scope(|scope| {
            for region in others {
                scope.spawn(|| region.live(truth, window, until));
            }
            here.live(truth, window, until);
        });
    }

    /// Hands over what regions have for one another, and notes what was published.
    fn hand_over(&mut self) {
        for region in 0..self.regions.len() {
            let mut outbox = mem::take(&mut self.regions[region].outbox);
            for entry in outbox.drain(..) {
                self.region_at(entry.to as usize).calendar.enter(entry);
            }
            self.regions[region].outbox = outbox;
        }
        self.compare();
        let published = self.regions.iter_mut();
        let mut published: Vec<_> = published
            .flat_map(|region| mem::take(&mut region.published))
            .collect();
        // Within a window regions live through their peers one after another.
        published
            .sort_by_key(|(number, published)| (published.first.at, published.stream, *number));
        for (number, published) in published {
            if self.truth.publish(number, published) {
                for region in &mut self.regions {
                    region.ledger.by_segment.push(Arrivals::default());
                }
            }
        }
    }

    /// Holds what honest peers came to against what others did.
    fn compare(&mut self) {
        let facts = self.regions.iter_mut();
        let mut facts: Vec<_> = facts
            .flat_map(|region| mem::take(&mut region.facts))
            .collect();
        facts.sort_by_key(|(time, peer, _)| (*time, *peer));
        for (time, peer, fact) in facts {
            let peer = self.truth.directory.id(peer as usize);
            match self.consistency.take(peer, &fact) {
                Ok(true) => {
                    self.note_put_out(time, &fact);
                    self.note_term(time, &fact);
                }
                Ok(false) => {}
                Err(detail) => self.found.push(Violation {
                    seed: self.settings.seed,
                    time,
                    peer,
                    invariant: agreeing::ONE_LOG,
                    detail,
                }),
            }
        }
    }

    /// The clusters as they are in the end: where membership is dynamic, those in which any peer that is there has its place.
    fn clusters(&self) -> Vec<Arc<Cluster>> {
        if !self.settings.is_dynamic() {
            return self.truth.last_membership().clusters().to_vec();
        }
        let there = self.actors().filter(|actor| !actor.is_away());
        let members =
            there.filter(|actor| actor.place().is_some_and(|(_, part)| part == Part::Member));
        let members: Vec<&Actor> = members.collect();
        // Of several terms that of the streams counts; most peers are in it.
        let mut terms: BTreeMap<u64, usize> = BTreeMap::new();
        for actor in &members {
            *terms.entry(actor.view().newest().own.term()).or_default() += 1;
        }
        let term = terms.into_iter().max_by_key(|(_, peers)| *peers);
        let term = term.map(|(term, _)| term);
        let places = members.into_iter().filter_map(Actor::place);
        let held: BTreeSet<u64> = places.map(|(cluster, _)| cluster).collect();
        let mut clusters = self.consistency.newest();
        clusters.retain(|cluster| Some(cluster.term()) == term && held.contains(&cluster.id));
        clusters
    }

    /// The share of the honest peers there for a while that are members of a cluster; `None` where all are.
    fn placed_ratio(&self) -> Option<f64> {
        let settled = |actor: &&Actor| {
            let peer = actor.me as usize;
            !self.truth.byzantine[peer]
                && self.truth.was_there(peer, self.settled_since(), self.now)
        };
        let settled: Vec<&Actor> = self.actors().filter(settled).collect();
        let placed = |actor: &&&Actor| actor.place().is_some_and(|(_, part)| part == Part::Member);
        let placed = settled.iter().filter(placed).count();
        (self.settings.is_dynamic() && !settled.is_empty())
            .then(|| placed as f64 / settled.len() as f64)
    }

    fn settled_since(&self) -> Time {
        let now = self.now.since(Time::ZERO);
        Time::ZERO + now.saturating_sub(Settings::PLACING)
    }

    fn region_of(&mut self, peer: usize) -> &mut Region {
        let position = self.regions[0].positions[peer] as usize;
        self.region_at(position)
    }

    fn region_at(&mut self, position: usize) -> &mut Region {
        let after = |region: &Region| region.first <= position;
        let place = self.regions.partition_point(after).saturating_sub(1);
        &mut self.regions[place]
    }

    fn actors(&self) -> impl Iterator<Item = &Actor> {
        self.regions.iter().flat_map(|region| &region.actors)
    }

    /// Lets a peer stop for good, without a word, at a time to come.
    pub fn crash(&mut self, peer: usize, at: Time) {
        let during = Stretch {
            from: at,
            to: Time::NEVER,
        };
        self.truth.absences[peer].push(during);
        let how = How::Crashes(DiskFate::Kept);
        let region = self.region_of(peer);
        let absences = &mut region.actor(peer).absences;
        absences.push(Away { during, how });
        let number = absences.len() as u32 - 1;
        region.enter(at, peer, peer as u32, Event::Leaves { number });
    }

    /// The counts so far.
    pub(crate) fn ledger(&self) -> Ledger {
        let mut all = Ledger::new(self.truth.directory.len());
        for region in &self.regions {
            all.add(&region.ledger);
        }
        all
    }

    /// The departures so far, crashes included, per minute that a peer other than a source was online.
    pub fn departures_per_minute(&self) -> f64 {
        let begin = Time::ZERO + Settings::WARM_UP;
        let (mut departures, mut online_s) = (0.0, 0.0);
        for peer in (0..self.truth.absences.len()).filter(|it| !self.truth.sources.contains(it)) {
            let mut absences = self.truth.absences[peer].clone();
            absences.sort_by_key(|it| it.from);
            let mut back = begin;
            for away in absences.iter().filter(|it| it.from < self.now) {
                departures += f64::from(away.from >= back);
                online_s += away.from.since(back).as_secs_f64();
                back = back.max(away.to);
            }
            online_s += self.now.since(back).as_secs_f64();
        }
        if online_s > 0.0 {
            60.0 * departures / online_s
        } else {
            0.0
        }
    }

    /// The honest peers' uplinks together, and what the honest viewers need of them: in bits per second, as means over the run so far.
    /// The supply is `None` if an uplink has no limit.
    pub fn supply_and_demand(&self) -> (Option<f64>, f64) {
        let (mut supply, mut demand) = (Some(0.0), 0.0);
        let moments =
            (1..=100).map(|percent| Time::from_micros(self.now.as_micros() * percent / 100));
        for actor in self
            .actors()
            .filter(|it| !self.truth.byzantine[it.me as usize])
        {
            let peer = actor.me as usize;
            let presence = moments
                .clone()
                .filter(|&at| self.truth.was_there(peer, at, at))
                .count() as f64
                / 100.0;
            let streams = self.truth.sources.iter().filter(|it| **it != peer).count();
            supply = supply
                .zip(actor.upload)
                .map(|(sum, rate)| sum + presence * rate as f64);
            demand += presence * streams as f64 * self.settings.bits_per_s as f64;
        }
        (supply, demand)
    }

    /// Of the shards that honest members have received, the share that came from a verified partner; `None` without an owner.
    pub fn drawn_shards_ratio(&self) -> Option<f64> {
        let (all, drawn) = self.regions.iter().fold((0, 0), |sum, it| {
            (sum.0 + it.shards, sum.1 + it.drawn_shards)
        });
        (all > 0).then(|| drawn as f64 / all as f64)
    }

    /// The figures of the run so far.
    pub fn figures(&self) -> Figures {
        let mut refused = BTreeMap::new();
        let mut blame = Blame::default();
        for actor in self.actors() {
            let peer = actor.me as usize;
            if !self.truth.byzantine[peer] {
                for (why, count) in actor.refused() {
                    *refused.entry(why).or_insert(0) += count;
                }
                let own = match self.settings.is_dynamic() {
                    true => &actor.view().newest().own,
                    false => self.truth.last_membership().cluster(peer),
                };
                blame.add(&self.truth, peer, own, &actor.report());
            }
        }
        let mut audit = Audit::default();
        for region in &self.regions {
            audit.add(&region.audit);
        }
        let violations = self.regions.iter().map(|region| region.violation_count);
        Account {
            now: self.now,
            settings: &self.settings,
            truth: &self.truth,
            ledger: &self.ledger(),
            connections: self
                .actors()
                .map(|actor| actor.ends.connected().count())
                .sum(),
            refused,
            blame,
            clusters: self.clusters(),
            placed_ratio: self.placed_ratio(),
            terms: self.consistency.terms(),
            evicted: self.evicted(),
            half_out: self.half_out(),
            course: &self.course,
            health: &self.health,
            events: audit.events(),
            violations: violations.sum::<u64>() + self.found.len() as u64,
            trace: audit.hash(),
        }
        .figures()
    }
}
