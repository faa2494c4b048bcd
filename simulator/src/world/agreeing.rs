//! Dynamic membership: peers agree, ask for places, are evicted, and leave.

use super::{World, region::Region};
use crate::{
    consistency::Fact,
    event::Event,
    figures::Evicted,
    ground_truth::Truth,
    random::{Purpose, Randomness},
    settings::Settings,
};
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::{
        Agreed, Part, Step,
        entry::{Act, Reason},
    },
    io::Input,
    network::{
        cycle::Place,
        view::{Epoch, SegmentNumber},
    },
};
use std::{mem, sync::Arc};

/// How many peers a newcomer knows.
const CONTACTS: usize = 4;
/// How long a peer that leaves waits until its cluster does without it.
const FAREWELL: Duration = Duration::from_secs(15);

impl Region {
    /// Does what a peer's agreement wants done.
    pub fn carry_out(&mut self, truth: &Truth, peer: usize, step: Step) {
        match step {
            Step::Send {
                mut to,
                frame,
                class,
            } => {
                let ends = &self.actor(peer).ends;
                to.retain(|other| {
                    let other = truth.directory.index(*other);
                    other.is_some_and(|other| ends.is_up(other as u32))
                });
                if !to.is_empty() {
                    let of_none = (None, SegmentNumber::MAX);
                    self.send(truth, peer, &to, frame, class, of_none);
                }
            }
            Step::Check(name, check) => {
                let verdict = check.run(self.factory.verifier());
                self.checked.push((name, verdict));
            }
            step => {
                if let Some(agreeing) = &mut self.actor(peer).agreeing {
                    agreeing.disk.carry_out(step);
                }
            }
        }
    }

    /// Hands a peer what was checked for it, and looks whether what it knows of the clusters around has changed.
    pub fn go_on_agreeing(&mut self, truth: &Truth, peer: usize) {
        for (name, verdict) in mem::take(&mut self.checked) {
            self.give(truth, peer, Input::Checked(name, verdict));
        }
        let actor = self.actor(peer);
        if truth.byzantine[peer] || actor.is_away() {
            return;
        }
        if truth.network.owner().is_some() {
            self.check_draw(truth, peer);
        }
        let actor = self.actor(peer);
        let newest = actor.view().newest();
        let known = actor.agreeing.as_ref().and_then(|one| one.known.as_ref());
        if known.is_some_and(|known| Arc::ptr_eq(known, newest)) {
            return;
        }
        let newest = newest.clone();
        // Streams follow a new term a little later than agreement does.
        let is_in_term = newest.own.term() == actor.view().founding.term_tag();
        let places = actor.places(newest.own.id).filter(|_| is_in_term);
        let Some(agreeing) = &mut actor.agreeing else {
            return;
        };
        agreeing.known = Some(newest.clone());
        let me = truth.directory.id(peer);
        if newest.own.place(me).is_some()
            && places.is_some_and(|places| !has_all_beside(&places, &newest))
        {
            let around: Vec<u64> = newest.neighbours.iter().map(|next| next.id).collect();
            let detail = format!("around cluster {} are {around:?}", newest.own.id);
            self.violated(
                truth,
                peer,
                "clusters follow each other as the cycles have them",
                detail,
            );
        }
        let now = self.now;
        let facts = newest
            .clusters()
            .map(|cluster| Fact::Members(cluster.clone()));
        self.facts
            .extend(facts.map(|fact| (now, peer as u32, fact)));
    }

    /// A peer's agreement came to something.
    pub fn agreed(&mut self, truth: &Truth, peer: usize, agreed: Agreed) {
        let now = self.now;
        let actor = self.actor(peer);
        let Some((cluster, part)) = actor.place() else {
            return;
        };
        let name = (actor.view().founding.term_tag(), cluster);
        let says_farewell = actor
            .agreeing
            .as_ref()
            .and_then(|agreeing| agreeing.farewell);
        match agreed {
            Agreed::Began(_) if part == Part::Member => {
                self.ledger.placed(peer, now);
                // Nobody is told of an entry that is made beside what somebody said.
                let left = self.actor(peer).departures().into_iter();
                let left = left.filter(|_| !truth.byzantine[peer]);
                let left = left.map(|entry| (now, peer as u32, Fact::Entry(name, entry)));
                self.facts.extend(left);
            }
            Agreed::PutOut(_) => {
                if let Some(number) = says_farewell {
                    self.depart(truth, peer, number);
                }
            }
            _ if truth.byzantine[peer] => {}
            Agreed::Entry(entry) => {
                let fact = Fact::Entry(name, entry);
                self.facts.push((now, peer as u32, fact));
            }
            Agreed::Proved(culprit) if is_honest(truth, culprit) => {
                let detail = format!("a proof against {culprit}");
                self.violated(truth, peer, "no honest peer is barred", detail);
            }
            Agreed::Forked => {
                let detail = format!("cluster {cluster} has two logs");
                self.violated(truth, peer, ONE_LOG, detail);
            }
            Agreed::Failed(epoch, error) => {
                let detail = format!("epoch {epoch} of cluster {cluster}: {error}");
                self.violated(truth, peer, "who is a member can begin its epoch", detail);
            }
            _ => {}
        }
    }

    /// A peer that is to leave for good says so first, where it takes leave at all. Whether it does.
    pub fn take_leave(&mut self, truth: &Truth, peer: usize, number: u32) -> bool {
        let actor = self.actor(peer);
        let how = actor.absences[number as usize].how;
        let Some(agreeing) = &mut actor.agreeing else {
            return false;
        };
        if !how.announced() || !how.forgets() {
            return false;
        }
        agreeing.farewell = Some(number);
        let at = self.now + FAREWELL;
        self.enter(at, peer, peer as u32, Event::Departs { number });
        self.give(truth, peer, Input::Leave);
        true
    }

    /// A peer starts with what is on its disk: as a newcomer, or again after a crash.
    pub fn start_again(&mut self, truth: &Truth, peer: usize, next: SegmentNumber) {
        let now = self.now;
        let shown = self.actor(peer).shows(now);
        let factory = self.factory.clone();
        let Some(agreeing) = &mut self.actor(peer).agreeing else {
            return;
        };
        let (disk, known) = (&agreeing.disk, &mut agreeing.known);
        *known = None;
        let fresh = match factory.agreeing(&truth.network, peer, shown, next, disk) {
            Ok(fresh) => fresh,
            Err(error) => {
                let detail = format!("it cannot start again: {error}");
                return self.violated(truth, peer, "every disk can be come back from", detail);
            }
        };
        self.actor(peer).restart(peer as u32, fresh);
        self.invariants.restarted(peer, shown);
        self.subscribe(truth, peer);
    }

    /// A newcomer asks some who are there the way into the network.
    pub fn ask_the_way(&mut self, truth: &Truth, peer: usize) {
        self.ledger.came(peer, self.now);
        for contact in contacts(truth, &self.settings, peer, self.now) {
            let contact = truth.directory.id(contact);
            self.give(truth, peer, Input::Contact(contact));
        }
    }
}

impl World {
    /// Notes who is put out that is there, if a log or the owner says so.
    pub(super) fn note_put_out(&mut self, time: Time, fact: &Fact) {
        if let Fact::Withholder(peer) = fact
            && let Some(peer) = self.truth.directory.index(*peer)
        {
            self.put_out.entry(peer as u32).or_insert(time);
        }
        let Fact::Entry((_, cluster), entry) = fact else {
            return;
        };
        let Act::Leaves { peer, why } = entry.act else {
            return;
        };
        // The log of a cluster that has split off begins with that of the other.
        if !self.left.insert((entry.height, entry.number, peer)) {
            return;
        }
        let is_put_out = matches!(why, Reason::Silent | Reason::Withheld | Reason::Barred);
        let peer = self.truth.directory.index(peer).filter(|_| is_put_out);
        // A peer that has just come back from a crash was put out rightly: its cluster had not seen that it is back.
        let long = self.settings.parameters.silence_ms.unwrap_or_default();
        let since = time.since(Time::ZERO);
        let since = Time::ZERO + since.saturating_sub(Duration::from_millis(u64::from(long)));
        let peer = peer.filter(|peer| self.truth.was_there(*peer, since, time));
        // Of several places that its walks lead to an honest peer takes one, and is missed at the others.
        let peer = peer.filter(|&peer| {
            let place = self.region_of(peer).actor(peer).place();
            self.truth.byzantine[peer] || place.is_some_and(|(taken, _)| taken == *cluster)
        });
        if let Some(peer) = peer {
            self.put_out.entry(peer as u32).or_insert(time);
        }
    }

    /// How many there were of them.
    pub(super) fn evicted(&self) -> Evicted {
        let byzantine = self.byzantine_put_out().count();
        Evicted {
            byzantine,
            honest: self.put_out.len() - byzantine,
        }
    }

    /// When half of the Byzantine founders had been put out, if that happened.
    pub(super) fn half_out(&self) -> Option<Time> {
        let founders = 0..self.settings.peers;
        let is_byzantine = |peer: &usize| {
            self.truth.byzantine[*peer] && self.truth.was_there(*peer, Time::ZERO, Time::ZERO)
        };
        let adversaries = founders.clone().filter(is_byzantine).count();
        let out = self.byzantine_put_out();
        let out = out.filter(|(peer, _)| founders.contains(&(**peer as usize)));
        let mut out: Vec<Time> = out.map(|(_, at)| *at).collect();
        out.sort_unstable();
        out.get(adversaries.div_ceil(2).checked_sub(1)?).copied()
    }

    fn byzantine_put_out(&self) -> impl Iterator<Item = (&u32, &Time)> {
        let all = self.put_out.iter();
        all.filter(|(peer, _)| self.truth.byzantine[**peer as usize])
    }
}

/// The rule about logs and memberships.
pub(super) const ONE_LOG: &str = "a cluster has one log, and an epoch of it one membership";

fn is_honest(truth: &Truth, peer: PeerId) -> bool {
    let index = truth.directory.index(peer);
    index.is_some_and(|peer| !truth.byzantine[peer])
}

/// Whether a member's view has all clusters that lie beside its own on the cycles, as its cluster knows them.
fn has_all_beside(places: &[Place], epoch: &Epoch) -> bool {
    let beside = places.iter().flat_map(|place| [place.before, place.after]);
    let mut clusters = beside.filter(|cluster| *cluster != epoch.own.id);
    clusters.all(|cluster| epoch.neighbours.iter().any(|next| next.id == cluster))
}

/// The peers that a newcomer knows: the one that created the network, or else any that are there for a while, honest or not.
pub(super) fn contacts(truth: &Truth, settings: &Settings, peer: usize, now: Time) -> Vec<usize> {
    if settings.network.is_some() {
        return vec![truth.sources[settings.first_live_stream()]];
    }
    let dice = Randomness::new(settings.seed, Purpose::Contacts);
    let settled = |&other: &usize| other != peer && truth.is_settled(other, now);
    let mut known: Vec<usize> = (0..truth.directory.len()).filter(settled).collect();
    known.sort_by_key(|&other| (dice.at([peer as u64, other as u64]), other));
    known.truncate(CONTACTS);
    known
}

/// The dice that tear a peer's disk when it crashes.
pub(super) fn tearing(settings: &Settings, peer: usize, number: u32) -> Dice {
    Dice::new(settings.seed, (peer as u64) << 32 | u64::from(number))
}
