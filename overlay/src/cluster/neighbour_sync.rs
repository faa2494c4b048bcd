//! Epoch announcement: clusters tell their neighbours in which epoch they are, and how the epochs before it ended.
//!
//! - An epoch begins, a link comes up, or 4 s have passed → tell the links in neighbouring clusters the epoch's number.
//! - A neighbour announces an unknown epoch → members take turns: one fetches the transitions from a peer that announced
//!   it, and submits the oldest to its cluster's log.

use super::{
    Agreement, Outcome,
    card::Card,
    command::{ClusterCommand, EpochProof},
    state::{ClusterState, Context, Neighbour},
};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::{self, encode},
    },
    io::Refusal,
    message::Message,
    network::walk::Batch,
};
use bytes::Bytes;
use hamlet_consensus::{
    epoch::Host,
    reconfiguration::{self, EpochTransition, Tag, tag},
};
use std::collections::{BTreeMap, BTreeSet};

/// How often a member announces its epoch.
const TELL_EVERY: Duration = Duration::from_secs(4);
/// How soon it does so after a neighbour's peer has connected.
const TELL_SOON: Duration = Duration::from_millis(200);
/// How often a peer gets an answer.
const ANSWER_EVERY: Duration = Duration::from_secs(1);
/// How long each member waits for the one before it to submit a command.
const STEP: Duration = Duration::from_millis(800);
/// How long it waits for an answer before it asks another peer.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How long it waits before it submits the command again.
const AGAIN: Duration = Duration::from_secs(3);
/// The most transitions of one answer.
const MAX_TRANSITIONS: usize = 4;
/// The most peers of which an announcement, a request or an answer is remembered.
const MAX_PEERS: usize = 256;
/// The most cards that go with a transition.
const MAX_CARDS: usize = 64;
/// The most epochs of other clusters that a cluster can name: one on each side on every cycle.
const MAX_BESIDE: usize = 16;

/// Announcements, requests and answers between this peer and neighbouring clusters.
pub(super) struct NeighbourSync {
    tell_at: Time,
    news: BTreeMap<u64, News>,
    answered: Recently,
    /// Peers that were asked and have not answered.
    asked: BTreeSet<PeerId>,
    /// Per neighbouring cluster, its members' answers.
    told: BTreeMap<u64, Told>,
}

/// Members of a neighbouring cluster announce a newer epoch than is known here.
struct News {
    /// The epoch that each of them announced.
    by: BTreeMap<PeerId, u64>,
    /// The next epoch to learn of.
    next: u64,
    /// When to ask the next of them, and how many were asked.
    ask_at: Time,
    asked: usize,
}

/// When something last happened with each peer.
#[derive(Default)]
pub(super) struct Recently(BTreeMap<PeerId, Time>);

/// Answers from members of a neighbouring cluster, not verified yet.
struct Told {
    by: BTreeMap<PeerId, EpochProof>,
    /// When to look at them.
    at: Time,
    /// The log's height when this member submitted one of them, or left that to another member.
    submitted: Option<u64>,
}

impl Default for NeighbourSync {
    fn default() -> NeighbourSync {
        NeighbourSync {
            tell_at: Time::ZERO,
            news: BTreeMap::new(),
            answered: Recently::default(),
            asked: BTreeSet::new(),
            told: BTreeMap::new(),
        }
    }
}

impl Recently {
    /// Whether it is more than [`ANSWER_EVERY`] since this last happened with the peer. If so, notes that it happens
    /// now.
    pub(super) fn take(&mut self, peer: PeerId, now: Time) -> bool {
        self.0.retain(|_, at| now < *at + ANSWER_EVERY);
        let free = self.0.len() < MAX_PEERS && !self.0.contains_key(&peer);
        if free {
            self.0.insert(peer, now);
        }
        free
    }
}

impl NeighbourSync {
    /// Announces the epoch at once.
    pub fn tell(&mut self, now: Time) {
        self.tell_at = now;
    }

    /// When it has to act.
    pub fn due(&self) -> Time {
        let told = self.told.values().map(|told| told.at);
        let news = self.news.values().map(|news| news.ask_at);
        told.chain(news).fold(self.tell_at, Time::min)
    }
}

impl Agreement {
    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.stall.forget(peer);
    }

    /// A link to a neighbouring cluster has come up.
    pub fn neighbour_connected(&mut self, now: Time) {
        self.neighbour_sync.tell_at = self.neighbour_sync.tell_at.min(now + TELL_SOON);
    }

    /// Announces the epoch to the links in neighbouring clusters, if it is time.
    pub(super) fn announce(&mut self) {
        if self.now < self.neighbour_sync.tell_at {
            return;
        }
        self.neighbour_sync.tell_at = self.now + TELL_EVERY;
        if self.is_member() {
            let (cluster, epoch) = (self.cluster, self.epoch());
            let announce = Message::EpochAnnounce { cluster, epoch };
            self.outbox.push_back(Outcome::Announce(announce));
        }
    }

    /// A peer announces its cluster's epoch.
    pub fn on_epoch_announce(&mut self, now: Time, from: PeerId, cluster: u64, epoch: u64) {
        self.stall.heard_from(from, cluster, epoch);
        let known = self.neighbour(cluster).map(|known| known.config().number);
        let Some(known) = known.filter(|known| *known < epoch) else {
            return;
        };
        let ask_at = now + self.turn_to_ask(cluster, known + 1);
        let news = self
            .neighbour_sync
            .news
            .entry(cluster)
            .or_insert_with(|| News {
                by: BTreeMap::new(),
                next: known + 1,
                ask_at,
                asked: 0,
            });
        if news.by.len() < MAX_PEERS || news.by.contains_key(&from) {
            news.by.insert(from, epoch);
        }
    }

    /// Asks peers of neighbouring clusters for the transitions that are missing here, if it is time.
    pub(super) fn ask_for_epoch_proofs(&mut self) {
        let now = self.now;
        let mut questions = Vec::new();
        let due = self.neighbour_sync.news.iter();
        let due = due.filter(|(_, news)| news.ask_at <= now);
        for cluster in due.map(|(&cluster, _)| cluster).collect::<Vec<u64>>() {
            let known = self
                .neighbour(cluster)
                .and_then(|known| known.epoch(self.network));
            let next = known
                .as_ref()
                .map_or(u64::MAX, |known| known.number().saturating_add(1));
            let first_at = now + self.turn_to_ask(cluster, next);
            let Some(news) = self.neighbour_sync.news.get_mut(&cluster) else {
                continue;
            };
            news.by.retain(|_, epoch| *epoch >= next);
            if std::mem::replace(&mut news.next, next) != next {
                news.ask_at = first_at;
            }
            let peer = news.by.keys().nth(news.asked % news.by.len().max(1));
            match (peer, known) {
                (Some(&peer), Some(known)) if news.ask_at <= now => {
                    news.asked += 1;
                    news.ask_at = now + TIMEOUT;
                    questions.push((peer, Message::EpochRequest { epoch: tag(&known) }));
                }
                (Some(_), Some(_)) => {}
                _ => {
                    self.neighbour_sync.news.remove(&cluster);
                }
            }
        }
        if self.neighbour_sync.asked.len() + questions.len() > MAX_PEERS {
            self.neighbour_sync.asked.clear();
        }
        for (peer, question) in questions {
            self.neighbour_sync.asked.insert(peer);
            self.tell(vec![peer], question, Bytes::new());
        }
    }

    /// Answers a peer that knows this epoch of the cluster and none after it.
    pub fn on_epoch_request(&mut self, now: Time, from: PeerId, known: Tag) -> Result<(), Refusal> {
        if !self.neighbour_sync.answered.take(from, now) {
            return Err(Refusal::TooManyRequests);
        }
        let transitions = self.epochs.chain().after(known, MAX_TRANSITIONS);
        let transitions = transitions.unwrap_or_default();
        let Some(last) = transitions.last() else {
            return Ok(());
        };
        let last: Vec<PeerId> = members(last).collect();
        let state = || self.state().into_iter();
        let cards = state().flat_map(ClusterState::own_cards);
        let cards: Vec<&Card> = cards.filter(|card| last.contains(&card.peer)).collect();
        let proof = |transition: EpochTransition| {
            let next = transition.successors.first().map(|next| next.number);
            let beside = state()
                .zip(next)
                .flat_map(|(state, next)| state.shown(next));
            let beside: Vec<Host> = beside.cloned().collect();
            let lies_beside = |card: &&Card| {
                let mut members = beside.iter().map(|host| &host.config.members);
                members.any(|members| members.binary_search(&card.peer).is_ok())
            };
            // The neighbour has the cards of earlier members, and there would be no room for all.
            let ended = self.epochs.chain().epoch(transition.ended);
            let was_there = |peer| ended.is_some_and(|ended| ended.position(peer).is_some());
            let is_new = |card: &&Card| adds(&transition, card.peer) && !was_there(card.peer);
            let new = cards.iter().copied().filter(is_new);
            let cards = new.chain(state().flat_map(ClusterState::cards).filter(lies_beside));
            EpochProof {
                cluster: self.cluster,
                cards: cards.take(MAX_CARDS).cloned().collect(),
                beside,
                transition,
            }
        };
        let all: Vec<EpochProof> = transitions.into_iter().map(proof).collect();
        self.tell_decided(vec![from], &Message::EpochProof, encode(&all).into());
        if let Some(batch) = self.batch_for(from) {
            self.tell_decided(vec![from], &Message::Batch, encode(&batch).into());
        }
        Ok(())
    }

    /// A peer answers how a neighbouring cluster's epochs ended.
    pub fn on_epoch_proof(&mut self, now: Time, from: PeerId, body: &[u8]) -> Result<(), Refusal> {
        // Each transition costs as many checks as a cluster has members. So this peer looks at one answer to each
        // request, and at nothing else.
        if !self.neighbour_sync.asked.remove(&from) {
            return Ok(());
        }
        let all: Vec<EpochProof> =
            hamlet_consensus::wire::decode(body).map_err(|_| Refusal::Malformed)?;
        let bounded =
            |proof: &EpochProof| proof.cards.len() <= MAX_CARDS && proof.beside.len() <= MAX_BESIDE;
        if all.len() > MAX_TRANSITIONS || !all.iter().all(bounded) {
            return Err(Refusal::Malformed);
        }
        for proof in all {
            let cluster = proof.cluster;
            let mut told = self.neighbour_sync.told.remove(&cluster).unwrap_or(Told {
                by: BTreeMap::new(),
                at: now,
                submitted: None,
            });
            let neighbour = self.neighbour(cluster).ok_or(Refusal::NotOwed)?;
            let is_next =
                |told: &EpochProof| neighbour.next(self.numbers, &told.transition).is_some();
            told.by.retain(|_, told| is_next(told));
            if told.by.is_empty() {
                (told.at, told.submitted) = (now, None);
            }
            if told.by.len() < MAX_PEERS && is_next(&proof) {
                told.by.insert(from, proof);
            }
            if !told.by.is_empty() {
                self.neighbour_sync.told.insert(cluster, told);
            }
        }
        Ok(())
    }

    /// This member's place, from 0, in the order in which members take this turn.
    pub fn rank(&self, cluster: u64, epoch: u64) -> u32 {
        let members = self.epochs.newest();
        let size = members.size() as u64;
        let first = cluster.wrapping_mul(31).wrapping_add(epoch) % size;
        let place = members.position(self.me).map_or(0, u64::from);
        ((place + size - first) % size) as u32
    }

    /// Submits the next transition of each neighbour, if it is this member's turn and nobody has done so.
    pub(super) fn submit_epoch_proofs(&mut self) {
        let now = self.now;
        let due = |told: &(&u64, &Told)| told.1.at <= now;
        let due = self
            .neighbour_sync
            .told
            .iter()
            .filter(due)
            .map(|(&cluster, _)| cluster);
        for cluster in due.collect::<Vec<u64>>() {
            let Some(mut told) = self.neighbour_sync.told.remove(&cluster) else {
                continue;
            };
            let height = self.log_height();
            if self.follows_alone() || told.submitted == Some(height) {
                // The log stands still. Streams cannot wait for it.
                for proof in told.by.values() {
                    self.follow_alone(proof);
                }
                continue;
            }
            let (Some(state), Some(neighbour)) = (self.state(), self.neighbour(cluster)) else {
                continue;
            };
            let numbers = self.numbers;
            (told.by).retain(|_, proof| neighbour.next(numbers, &proof.transition).is_some());
            let mut all = told.by.iter();
            let needed = all.find_map(|(by, proof)| Some((*by, state.needed_of(proof)?)));
            let Some((by, proof)) = needed else {
                continue;
            };
            // Leave that to another member only once: a Byzantine one might submit useless proofs again and again.
            if told.submitted.is_none() && self.is_about_to_follow(proof.transition.ended) {
                (told.at, told.submitted) = (now + AGAIN, Some(height));
                self.neighbour_sync.told.insert(cluster, told);
                continue;
            }
            let payload = wire::encode(&ClusterCommand::Neighbour(Box::new(proof.clone())));
            self.handle(now, reconfiguration::Input::Submit(vec![payload.into()]));
            // Keep it until it is executed, in case the command is lost.
            let told = Told {
                by: [(by, proof)].into(),
                at: now + AGAIN,
                submitted: Some(height),
            };
            self.neighbour_sync.told.insert(cluster, told);
            if let Some(news) = self.neighbour_sync.news.get_mut(&cluster) {
                news.ask_at = now + AGAIN;
            }
        }
    }

    /// Whether another member has submitted the end of this epoch of a neighbour.
    fn is_about_to_follow(&self, ended: Tag) -> bool {
        self.pending().any(|command| {
            let command = hamlet_consensus::wire::decode(command);
            matches!(command, Ok(ClusterCommand::Neighbour(proof)) if proof.transition.ended == ended)
        })
    }

    /// Whether the end of a neighbour's epoch that this member has just submitted names these walks.
    pub(super) fn is_named(&self, batch: &Batch) -> bool {
        let told = self.neighbour_sync.told.get(&batch.from);
        let ends = told.iter().flat_map(|told| told.by.values());
        let mut next = ends.flat_map(|proof| &proof.transition.successors);
        next.any(|config| {
            let named = (self.cluster, Batch::hash(&batch.walks));
            let context = Context::of(config, self.numbers);
            let context = context.filter(|context| context.cluster == batch.from);
            config.number == batch.epoch
                && context.is_some_and(|context| context.walks.contains(&named))
        })
    }

    fn neighbour(&self, cluster: u64) -> Option<&Neighbour> {
        self.surroundings()?.followed(cluster)
    }

    /// How long this member leaves it to those before it to ask how a neighbour's epoch ended.
    fn turn_to_ask(&self, cluster: u64, epoch: u64) -> Duration {
        match self.follows_alone() {
            true => Duration::ZERO,
            false => STEP * self.rank(cluster, epoch),
        }
    }
}

/// The members of the epochs that follow.
fn members(transition: &EpochTransition) -> impl Iterator<Item = PeerId> {
    let members = transition.successors.iter().map(|config| &config.members);
    members.flatten().copied()
}

fn adds(transition: &EpochTransition, peer: PeerId) -> bool {
    members(transition).any(|member| member == peer)
}
