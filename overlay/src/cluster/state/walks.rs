//! Walks that begin here, pass through and end here, and the peers that wait at the end of one for their places, or are
//! served meanwhile.
//!
//! - **walk request**: a member, or a peer without a place, asks for a walk → it begins here, if the peer is admitted.
//! - **walk step**: an epoch ends → the new beacon draws the next step of each walk. It was here before anybody knew
//!   that beacon, so nobody can steer it.
//! - **walk arrival**: a walk ends here → a member gets a new lease; any other peer is offered a place, to claim within
//!   four epochs. If there is no room, the walk takes another step.
//! - **even arrivals**: too many walks of one neighbour ended here lately → its next one takes another step.

use super::ClusterState;
use crate::{
    base::{hash::Hash, identity::PeerId},
    cluster::{
        card::Card,
        command::{Ask, Claim},
        entry::{Act, Answer, Void},
    },
    network::{
        cycle::Place,
        walk::{self, Batch, Walk},
    },
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, VecDeque},
};

/// The most walks that wait in a cluster for its next beacon.
pub const MAX_WALKS: usize = 64;
/// The most walks that a cluster begins in one epoch.
const MAX_ASKED: u8 = 16;
/// The most walks that leave for one neighbour in one epoch, so that they fit a command. Others wait.
const MAX_BATCH: usize = 16;
/// For this many epochs the cluster remembers walks that left, for neighbours that are behind, and batches that
/// neighbours still owe.
const REMEMBERED: usize = 8;
/// How long walks may be on their way to a neighbour without any news of its next epoch: this many times the shortest
/// epoch and the time of a decision, and the milliseconds below.
const TIMEOUT_EPOCHS: u32 = 4;
const TIMEOUT_MS: u64 = 4_000;

/// A peer may claim its place for this many epochs after the one in which its walk ended.
const OFFERED: u64 = 4;
/// The most guests that a cluster serves.
const MAX_GUESTS: usize = 32;

/// The walks of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Walks {
    /// Walks that are here, in the order in which they came.
    pub here: Vec<Waiting>,
    /// How many began in this epoch, and the epoch in which each peer last asked.
    asked: u8,
    pub askers: BTreeMap<PeerId, u64>,
    /// Whether a peer has to wait until an epoch passes before it can ask again.
    retry_waits: bool,
    /// Peers whose walks ended here and that have no place yet.
    pub offered: BTreeMap<PeerId, Offer>,
    /// Walks that left recently, by the number of the epoch that names them.
    left: VecDeque<(u64, Parts)>,
}

/// Per neighbour, the walks that go there.
type Parts = BTreeMap<u64, Vec<Walk>>;

/// A walk that is here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Waiting {
    pub walk: Walk,
    /// The neighbour that brought it; none if it began here.
    pub from: Option<u64>,
    /// Whether it came before the next beacon was fixed, so that nobody knew the beacon that draws its next step.
    pub in_time: bool,
}

/// A place that a walk has led to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Offer {
    pub card: Card,
    /// The last epoch in which it may be claimed.
    pub until: u64,
    /// Whether the peer has claimed it.
    pub claimed: bool,
}

impl Offer {
    /// Whether it holds in this epoch.
    pub fn holds(&self, epoch: u64) -> bool {
        self.claimed || epoch <= self.until
    }
}

/// Where a beacon sends the walks.
struct Drawn {
    parts: Parts,
    stay: Vec<Waiting>,
}

impl Walks {
    /// A walk waits here for a beacon. Honest neighbours send no more than there is room for.
    pub fn wait(&mut self, waiting: Waiting) {
        if self.here.len() < MAX_WALKS {
            self.here.push(waiting);
        }
    }

    /// These members are in a new cluster, which counts its epochs from 0. All walks, theirs too, go on from the old
    /// one.
    pub fn part(&mut self, members: &[PeerId]) {
        let mut askers = std::mem::take(&mut self.askers);
        askers.retain(|peer, _| members.binary_search(peer).is_ok());
        askers.values_mut().for_each(|asked| *asked = 0);
        *self = Walks {
            askers,
            ..Walks::default()
        };
    }

    fn draw(&self, beacon: Hash, places: &[Place], closed: &BTreeSet<u64>) -> Drawn {
        let mut drawn = Drawn {
            parts: Parts::new(),
            stay: Vec::new(),
        };
        for waiting in &self.here {
            let mut waiting = waiting.clone();
            let mut to = None;
            // Draw until it leaves: it was here before anybody knew the beacon, so one beacon may draw all these steps.
            while waiting.in_time && waiting.walk.left > 0 && to.is_none() {
                let Walk { id, left, .. } = waiting.walk;
                to = walk::step(beacon, id, left, places);
                to = to.filter(|to| !closed.contains(to));
                waiting.walk.left -= 1;
            }
            match to.map(|to| drawn.parts.entry(to).or_default()) {
                Some(part) if part.len() < MAX_BATCH => part.push(waiting.walk),
                Some(_) => {
                    // No more room in this batch: draw this step again next time.
                    waiting.walk.left += 1;
                    drawn.stay.push(waiting);
                }
                None => drawn.stay.push(waiting),
            }
        }
        drawn
    }
}

impl ClusterState {
    /// Whether walks wait for the next beacon.
    pub(super) fn has_walks(&self) -> bool {
        !self.shared.walks.here.is_empty() || self.shared.walks.retry_waits
    }

    /// Whether a walk of this peer is here, or began here so recently that no other may.
    pub fn has_asked(&self, peer: PeerId) -> bool {
        let asked = self.shared.walks.askers.get(&peer);
        asked.is_some_and(|epoch| epoch + self.ask_again() > self.shared.epoch)
    }

    fn walk_length(&self) -> u8 {
        let clusters = usize::try_from(self.clusters()).unwrap_or(usize::MAX);
        walk::length(clusters, self.constants.parameters.h)
    }

    /// After this many epochs the cluster begins another walk of a peer: the first may have been lost.
    pub(super) fn ask_again(&self) -> u64 {
        u64::from(self.walk_length()) * 2 + 8
    }

    /// Whether the cluster would have enough members without this one and all whose walks are under way.
    pub fn may_leave(&self, member: PeerId) -> bool {
        let stay = self.shared.members.iter();
        let stay = stay.filter(|peer| {
            **peer != member && !self.shared.leaving.contains(peer) && !self.has_asked(**peer)
        });
        stay.count() >= self.constants.parameters.g_min.into()
    }

    pub(super) fn is_member(&self, peer: PeerId) -> bool {
        self.shared.members.binary_search(&peer).is_ok()
    }

    /// The cluster's places on the cycles.
    pub fn places(&self) -> Vec<Place> {
        self.shared.position.places().collect()
    }

    /// A peer asks for a walk.
    pub(super) fn ask(&mut self, height: Height, ask: Ask) -> Result<Answer, Void> {
        let epoch = self.shared.epoch;
        // No other walk of the peer begins for longer than this, so nobody gains by repeating its request.
        if ask.epoch > epoch || ask.epoch + REMEMBERED as u64 <= epoch {
            return Err(Void::Stale);
        }
        let peer = ask.card.peer;
        if self.is_barred(peer) {
            return Err(Void::Barred);
        }
        if self.has_dissolved() {
            return Err(Void::Full);
        }
        let here = self.shared.walks.here.iter();
        let is_here = here.clone().any(|waiting| waiting.walk.card.peer == peer);
        if is_here || self.has_asked(peer) {
            // The walk may have been lost. If nothing else ends epochs, this has to, so that the peer can ask again.
            let offered = self.shared.walks.offered.contains_key(&peer);
            self.shared.walks.retry_waits |= !is_here && !offered && ask.epoch == epoch;
            return Err(Void::Already);
        }
        let is_member = self.is_member(peer);
        if is_member && !self.may_leave(peer) {
            return Err(Void::Busy);
        }
        if self.shared.walks.asked >= MAX_ASKED || here.len() >= MAX_WALKS {
            return Err(Void::Busy);
        }
        self.check_admission(&ask)?;
        let walk = Walk {
            id: Walk::name(self.constants.scope, self.shared.cluster, epoch, peer),
            card: ask.card,
            credential: ask.credential,
            left: self.walk_length(),
        };
        self.shared.walks.asked += 1;
        self.shared.walks.askers.insert(peer, epoch);
        let answer = self.enter(height, Act::Asked { peer });
        self.receive_walk(height, walk, None);
        Ok(answer)
    }

    /// Whether a request is for this cluster, from a peer that the network admits.
    fn check_admission(&self, ask: &Ask) -> Result<(), Void> {
        let (network, verifier) = (self.constants.network, &*self.constants.verifier);
        if !ask.is_signed(self.constants.scope, self.shared.cluster, verifier) {
            return Err(Void::Stranger);
        }
        if !(self.constants.admitted).admits(ask.card.peer, &ask.credential, verifier) {
            return Err(Void::NotAdmitted);
        }
        match ask.card.is_valid(network, verifier) {
            true => Ok(()),
            false => Err(Void::Card),
        }
    }

    /// Whether the peer may be a guest, whether or not its request is granted.
    pub fn welcomes(&self, ask: &Ask) -> bool {
        !self.is_barred(ask.card.peer) && self.check_admission(ask).is_ok()
    }

    /// A batch of walks comes from a neighbour.
    pub(super) fn take_walks(&mut self, height: Height, batch: Batch) -> Result<Answer, Void> {
        if batch.walks.len() > MAX_BATCH {
            return Err(Void::TooLong);
        }
        let mut neighbours = self.shared.neighbours.iter_mut();
        let from = neighbours.find(|neighbour| neighbour.cluster() == batch.from);
        if !from.is_some_and(|neighbour| neighbour.owed.settle(&batch)) {
            return Err(Void::Unproved);
        }
        let constants = self.constants.clone();
        for walk in batch.walks {
            if walk.is_valid(&constants.admitted, &*constants.verifier) {
                self.receive_walk(height, walk, Some(batch.from));
            }
        }
        Ok(Answer::Noted)
    }

    /// A walk has come from this neighbour, or begins here if there is none.
    fn receive_walk(&mut self, height: Height, walk: Walk, from: Option<u64>) {
        if self.is_barred(walk.card.peer) {
            return;
        }
        let in_time = !self.is_fixed();
        if in_time && walk.left == 0 {
            return self.arrive(height, walk, from);
        }
        self.shared.walks.wait(Waiting {
            walk,
            from,
            in_time,
        });
    }

    /// A walk ends here: a member keeps its place, and any other peer is offered one. If there is no room, or this
    /// neighbour brings too many, the walk takes another step.
    pub(super) fn arrive(&mut self, height: Height, walk: Walk, from: Option<u64>) {
        let peer = walk.card.peer;
        if !self.may_end(from) {
            return self.extend_walk(walk, from);
        }
        self.note_credential(peer, walk.credential);
        if self.is_member(peer) && self.give_place(walk.card.clone()) {
            self.note_end(from);
            self.shared.walks.askers.remove(&peer);
            self.enter(height, Act::Arrived { peer });
            return;
        }
        let offered = self.shared.walks.offered.len();
        if self.has_room_for(offered + 1) {
            let offer = Offer {
                card: walk.card,
                until: self.shared.epoch + OFFERED,
                claimed: false,
            };
            self.shared.walks.offered.insert(peer, offer);
            self.note_end(from);
        } else {
            self.shared.crowded = true;
            self.extend_walk(walk, from);
        }
    }

    /// Whether another walk may end here that came from this neighbour, or began here.
    fn may_end(&self, from: Option<u64>) -> bool {
        let places = self.places().into_iter();
        let around = places.flat_map(|place| [place.before, place.after]);
        let around: Vec<u64> = around.filter(|next| *next != self.shared.cluster).collect();
        from.is_none_or(|neighbour| self.shared.ends.has_share(neighbour, &around))
    }

    /// Counts a walk that ended here.
    fn note_end(&mut self, from: Option<u64>) {
        let now = self.clock();
        if let Some(neighbour) = from {
            self.shared.ends.note(neighbour, now);
        }
    }

    /// The walk takes another step.
    fn extend_walk(&mut self, walk: Walk, from: Option<u64>) {
        self.shared.walks.wait(Waiting {
            walk: Walk { left: 1, ..walk },
            from,
            in_time: true,
        });
    }

    /// A peer claims the place that it was offered. Peers that are gone never do, so clusters do not fill up with them.
    pub(super) fn claim(&mut self, height: Height, claim: &Claim) -> Result<Answer, Void> {
        let epoch = self.shared.epoch;
        if claim.epoch != epoch && claim.epoch.checked_add(1) != Some(epoch) {
            return Err(Void::Stale);
        }
        if self.is_barred(claim.peer) {
            return Err(Void::Barred);
        }
        let offer = self.shared.walks.offered.get_mut(&claim.peer);
        let offer = offer.ok_or(Void::NoPlace)?;
        if offer.claimed {
            return Err(Void::Already);
        }
        let (scope, verifier) = (self.constants.scope, &*self.constants.verifier);
        if !claim.is_signed(scope, self.shared.cluster, verifier) {
            return Err(Void::Stranger);
        }
        offer.claimed = true;
        self.settle_claims(height);
        Ok(Answer::Noted)
    }

    /// Gives places to peers that claimed them; if members are fixed already, the next epoch does so.
    pub(super) fn settle_claims(&mut self, height: Height) {
        if self.is_fixed() {
            return;
        }
        let offered = self.shared.walks.offered.iter();
        let claimed = offered.filter(|(_, offer)| offer.claimed);
        for peer in claimed.map(|(peer, _)| *peer).collect::<Vec<PeerId>>() {
            let offer = self.shared.walks.offered.remove(&peer);
            if offer.is_some_and(|offer| self.give_place(offer.card)) {
                self.shared.walks.askers.remove(&peer);
                self.enter(height, Act::Arrived { peer });
            }
        }
    }

    /// Peers that were offered a place and have not claimed it.
    pub fn offered(&self) -> impl Iterator<Item = PeerId> {
        let offered = self.shared.walks.offered.iter();
        let open = offered.filter(|(_, offer)| !offer.claimed);
        open.map(|(peer, _)| *peer)
    }

    /// Peers without a place here that come with the next epoch, were offered a place, or recently asked for a walk, in
    /// this order and at most `MAX_GUESTS`. Of those that asked, the latest come first: others may have a place
    /// elsewhere by now, or be gone.
    pub fn guests(&self) -> impl Iterator<Item = PeerId> {
        let (walks, joining) = (&self.shared.walks, &self.shared.joining);
        let comes = |peer: &&PeerId| joining.contains_key(peer);
        let offered = walks.offered.keys().filter(move |peer| !comes(peer));
        let asks = |peer: &PeerId| !joining.contains_key(peer) && !walks.offered.contains_key(peer);
        let askers = walks.askers.iter().filter(|(peer, _)| asks(peer));
        let mut askers: Vec<(&PeerId, &u64)> = askers.collect();
        askers.sort_by_key(|(_, epoch)| Reverse(**epoch));
        let askers = askers.into_iter().map(|(peer, _)| peer);
        let guests = joining.keys().chain(offered).chain(askers).copied();
        let outside = |peer: &PeerId| !self.is_member(*peer);
        guests.filter(outside).take(MAX_GUESTS)
    }

    /// The cards of peers that were offered a place or have just asked for a walk.
    pub(super) fn cards_of_guests(&self) -> impl Iterator<Item = &Card> {
        let walks = &self.shared.walks;
        let here = walks.here.iter().map(|waiting| &waiting.walk.card);
        let asked = here.filter(|card| walks.askers.contains_key(&card.peer));
        asked.chain(walks.offered.values().map(|offer| &offer.card))
    }

    /// Forgets a peer's walks and offers.
    pub(super) fn forget_walks(&mut self, peer: PeerId) {
        let walks = &mut self.shared.walks;
        walks.offered.remove(&peer);
        walks.askers.remove(&peer);
        walks.here.retain(|waiting| waiting.walk.card.peer != peer);
    }

    /// The walks that leave with this epoch: their hash for each neighbour.
    pub(super) fn leaving_walks(&self, beacon: Hash) -> Vec<(u64, Hash)> {
        let (closed, places) = (self.closed(), self.places());
        let drawn = (self.can_draw()).then(|| self.shared.walks.draw(beacon, &places, &closed));
        let parts = drawn.map(|drawn| drawn.parts).unwrap_or_default();
        let hash = |(&to, walks): (&u64, &Vec<Walk>)| (to, Batch::hash(walks));
        parts.iter().map(hash).collect()
    }

    /// Neighbours that began no known epoch for too long while walks were on their way to them. No walk goes there, and
    /// the cluster takes back those that did.
    fn closed(&self) -> BTreeSet<u64> {
        let now = self.unix_ms();
        let over = |since: u64| since.saturating_add(self.timeout_ms()) <= now;
        let neighbours = self.neighbours().iter();
        let closed = neighbours.filter(|neighbour| neighbour.awaited_unix_ms.is_some_and(over));
        let closed = closed.map(|neighbour| neighbour.cluster());
        // No walk has to go where it is.
        closed.chain([self.shared.cluster]).collect()
    }

    /// When the cluster next takes back walks.
    pub(super) fn next_taken_back(&self) -> Option<u64> {
        let away = |cluster: u64| {
            let mut left = self.shared.walks.left.iter();
            left.any(|(_, parts)| parts.contains_key(&cluster))
        };
        let neighbours = self.neighbours().iter();
        let awaited = neighbours.filter(|neighbour| away(neighbour.cluster()));
        let awaited = awaited.filter_map(|neighbour| neighbour.awaited_unix_ms);
        let until = awaited.map(|since| since.saturating_add(self.timeout_ms()));
        until.min()
    }

    fn timeout_ms(&self) -> u64 {
        let parameters = &self.constants.parameters;
        let decided = parameters.fault_model.bound().unwrap_or_default() * 4;
        let timeout = (parameters.epoch() + decided) * TIMEOUT_EPOCHS;
        timeout.as_millis() as u64 + TIMEOUT_MS
    }

    /// Whether nobody could compute the next beacon in advance.
    fn can_draw(&self) -> bool {
        self.shared.beacon_round.is_some()
    }

    /// An epoch begins, and its beacon draws where the walks go. The state is still that of the last epoch.
    pub(super) fn send_walks(&mut self, epoch: u64, beacon: Hash) {
        let (can_draw, again) = (self.can_draw(), self.ask_again());
        let (closed, places, now) = (self.closed(), self.places(), self.unix_ms());
        let walks = &mut self.shared.walks;
        if can_draw {
            let Drawn { parts, stay } = walks.draw(beacon, &places, &closed);
            walks.here = stay;
            for neighbour in &mut self.shared.neighbours {
                if parts.contains_key(&neighbour.cluster()) {
                    neighbour.awaited_unix_ms.get_or_insert(now);
                }
            }
            if !parts.is_empty() {
                walks.left.push_back((epoch, parts));
            }
        }
        let lost = walks.left.iter_mut().flat_map(|(_, parts)| {
            let lost = closed.iter().filter_map(|cluster| parts.remove(cluster));
            lost.flatten().collect::<Vec<Walk>>()
        });
        let back = lost.map(|walk| Waiting {
            walk,
            from: None,
            in_time: false,
        });
        let room = MAX_WALKS.saturating_sub(walks.here.len());
        walks.here.extend(back.take(room));
        let forgotten = |(left, _): &(u64, Parts)| left + (REMEMBERED as u64) < epoch;
        while walks.left.front().is_some_and(forgotten) {
            walks.left.pop_front();
        }
        walks.offered.retain(|_, offer| offer.holds(epoch));
        walks.retry_waits = false;
        walks.asked = 0;
        walks.askers.retain(|_, asked| *asked + again > epoch);
    }

    /// Ends the walks that came too late for a place in the last epoch.
    pub(super) fn end_late_walks(&mut self, height: Height) {
        for waiting in std::mem::take(&mut self.shared.walks.here) {
            self.receive_walk(height, waiting.walk, waiting.from);
        }
    }

    /// The walks that left for a neighbour with this epoch, if they are remembered.
    pub fn batch(&self, to: u64, epoch: u64) -> Option<Batch> {
        let mut left = self.shared.walks.left.iter();
        let (_, parts) = left.find(|(left, _)| *left == epoch)?;
        Some(Batch {
            from: self.shared.cluster,
            epoch,
            walks: parts.get(&to)?.clone(),
        })
    }

    /// The batches that neighbours named and that have not come yet: the cluster, and its epoch.
    pub fn owed(&self) -> impl Iterator<Item = (u64, u64)> {
        self.neighbours().iter().flat_map(|neighbour| {
            let epochs = neighbour.owed().epochs();
            epochs.map(|epoch| (neighbour.cluster(), epoch))
        })
    }

    /// Whether this is one of them.
    pub fn is_owed(&self, batch: &Batch) -> bool {
        let mut neighbours = self.neighbours().iter();
        neighbours
            .any(|neighbour| neighbour.cluster() == batch.from && neighbour.owed().includes(batch))
    }

    /// How many steps each walk here has left.
    #[cfg(test)]
    pub(super) fn walks_left(&self) -> impl Iterator<Item = u8> {
        let here = self.shared.walks.here.iter();
        here.map(|waiting| waiting.walk.left)
    }
}

/// Batches that a neighbour named for this cluster and that have not come yet: for each epoch, the hash of the walks.
/// The oldest are forgotten.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Owed(VecDeque<(u64, Hash)>);

impl Owed {
    pub fn note(&mut self, epoch: u64, hash: Hash) {
        if self.0.len() == REMEMBERED {
            self.0.pop_front();
        }
        self.0.push_back((epoch, hash));
    }

    pub fn epochs(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|(epoch, _)| *epoch)
    }

    pub fn includes(&self, batch: &Batch) -> bool {
        let hash = Batch::hash(&batch.walks);
        self.0.contains(&(batch.epoch, hash))
    }

    /// Whether it includes a batch. From now on it does not.
    pub fn settle(&mut self, batch: &Batch) -> bool {
        let includes = self.includes(batch);
        if includes {
            self.0.retain(|(epoch, _)| *epoch != batch.epoch);
        }
        includes
    }
}
