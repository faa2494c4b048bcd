//! How a peer without a place finds one.
//!
//! - **waiting for a place**: a peer without a place asks contacts for a cluster, waits beside it as a guest, and asks
//!   three members every 3 s for a walk. After four requests without a new epoch it asks another cluster too. After ten
//!   seconds without news, or if it misses too many segments, it waits there instead.

use super::{Join, Phase};
use crate::{
    base::{
        identity::PeerId,
        set::MAX_SLOTS,
        time::{Duration, Time},
        wire::encode,
    },
    cluster::{Agreement, Part},
    context::PeerContext,
    io::Refusal,
    message::Message,
};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// The most contacts, and how many of them it asks at a time.
const MAX_KNOWN: usize = 64;
const MAX_CONTACTS: usize = 8;
/// If it reaches none of these within this time, it asks the next ones.
const UNREACHED: Duration = Duration::from_secs(10);
/// How long it leaves a contact alone that ended the link.
const REST: Duration = Duration::from_secs(2);

/// How often a peer without a place asks for a walk.
const ASK_EVERY: Duration = Duration::from_secs(3);
/// How soon it looks again when it has nobody to ask yet.
const SOON: Duration = Duration::from_millis(200);
/// Members announce their epoch to visitors every four seconds. After a silence of this length the peer has lost the
/// cluster.
const LOST: Duration = Duration::from_secs(10);
/// The longest time that it waits until it has followed the cluster to an announced epoch.
const BEHIND: Duration = Duration::from_secs(3);
/// After this many requests without a new epoch it asks another cluster as well.
const TIMEOUT: u32 = 4;
/// How many members it asks at a time.
const ASKED: usize = 3;
/// How often it sends each member a visit message.
const VISIT_EVERY: Duration = Duration::from_secs(12);
/// A guest that misses this many segments between two requests is badly served. The first requests are too early to
/// tell.
const MISSED: u64 = 4;
const TOO_EARLY: u32 = 2;

/// Peers that may know the way into the network, and their answers.
#[derive(Default)]
pub(super) struct Contacts {
    /// The first of them are asked while this peer has no place in a cluster that decides.
    known: VecDeque<PeerId>,
    asks: bool,
    /// Contacts that ended the link, until they are asked again.
    resting: BTreeMap<PeerId, Time>,
    /// The cluster and epoch that each contact announced.
    elsewhere: BTreeMap<PeerId, (u64, u64)>,
    /// When to ask the next ones, if none of these is reached.
    turn_at: Time,
    /// How often founders were added.
    turn: usize,
}

impl Contacts {
    /// When contacts need attention.
    pub fn due(&self) -> Time {
        let rested = self.resting.values().copied();
        let turn_at = (self.asks && self.known.len() > MAX_CONTACTS).then_some(self.turn_at);
        rested.chain(turn_at).min().unwrap_or(Time::NEVER)
    }

    /// The contacts that this peer asks now.
    pub fn asked(&self) -> impl Iterator<Item = PeerId> {
        let known = self.known.iter().filter(|_| self.asks);
        let known = known.take(MAX_CONTACTS).copied();
        known.filter(|peer| !self.resting.contains_key(peer))
    }

    /// Puts a contact that knows the way first.
    fn prefer(&mut self, peer: PeerId) {
        self.known.retain(|known| *known != peer);
        self.known.push_front(peer);
        self.known.truncate(MAX_KNOWN);
    }

    /// Forgets the clusters that contacts announced.
    pub fn forget_clusters(&mut self) {
        self.elsewhere.clear();
    }

    /// Lets contacts be asked again that have rested.
    pub fn end_rest(&mut self, now: Time) {
        self.resting.retain(|_, until| now < *until);
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId, now: Time) {
        self.elsewhere.remove(&peer);
        // A member ends a visitor's link after a while; the visitor may come again.
        if self.asked().any(|contact| contact == peer) {
            self.resting.insert(peer, now + REST);
        }
    }
}

/// A peer's knowledge of the cluster where it waits for a place.
#[derive(Default)]
pub(super) struct Waiting {
    /// The newest epoch that a member announced, and when the first announcement came.
    heard: Option<(u64, Time)>,
    /// When the last announcement came.
    told_at: Time,
    /// Whether it was ever linked to a member.
    has_come: bool,
    /// When it next asks for a walk, how many requests it made since the cluster's last new epoch, and the number of
    /// that.
    ask_at: Time,
    asked: u32,
    epoch: u64,
    /// The members that got a visit message, and when; and when it sends the next.
    visited: BTreeMap<PeerId, Time>,
    visit_at: Time,
    /// How many requests it made in this cluster, and how many segments it had missed at the last one.
    questions: u32,
    missed: u64,
    /// Whether it misses too many.
    starves: bool,
}

impl Waiting {
    /// A link has come up, perhaps to a member that does not know yet that this peer waits for a place.
    pub fn connected(&mut self, now: Time) {
        self.visit_at = self.visit_at.min(now);
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.visited.remove(&peer);
    }

    /// Whether no member has announced an epoch yet.
    pub fn has_heard_nothing(&self) -> bool {
        self.heard.is_none()
    }

    /// Whether this peer should wait in another cluster: it misses too much, or hears nothing any more. After a split
    /// all members that it knows may be in the other part.
    pub fn is_lost(&self, now: Time) -> bool {
        self.starves || self.told_at + LOST < now
    }

    /// Whether a member announced a newer epoch than this one so recently that this peer may still be on its way there.
    pub fn is_behind(&self, epoch: u64, now: Time) -> bool {
        let heard = self.heard;
        heard.is_some_and(|(newest, since)| epoch < newest && now < since + BEHIND)
    }

    /// Begins to wait beside a cluster: another one, or its own, which has dropped it.
    pub fn begin(&mut self, now: Time) {
        (self.heard, self.told_at) = (None, now);
        (self.asked, self.questions, self.starves) = (0, 0, false);
        self.visited.clear();
        (self.ask_at, self.visit_at) = (now, now);
    }

    /// A member announces the cluster's epoch.
    fn on_announce(&mut self, epoch: u64, now: Time) {
        self.told_at = now;
        let (newest, _) = self.heard.get_or_insert((epoch, now));
        *newest = epoch.max(*newest);
    }
}

impl Join {
    /// Adds a contact, which is asked if those before it cannot be reached.
    pub fn add_contact(&mut self, context: &mut PeerContext, peer: PeerId) {
        let known = &mut self.contacts.known;
        if peer != context.me && !known.contains(&peer) && known.len() < MAX_KNOWN {
            known.push_back(peer);
            self.look_for_contacts(context);
            self.follow_contacts(context);
        }
    }

    /// Asks contacts if this peer needs others to find a place, and the next ones if none of these is reached.
    pub(super) fn look_for_contacts(&mut self, context: &mut PeerContext) {
        let now = context.now;
        let asks = (self.home.as_deref()).is_some_and(Agreement::needs_others);
        let contacts = &mut self.contacts;
        if std::mem::replace(&mut contacts.asks, asks) != asks {
            contacts.turn_at = now + UNREACHED;
            self.follow_contacts(context);
        } else if asks && contacts.known.len() > MAX_CONTACTS && contacts.turn_at <= now {
            contacts.turn_at = now + UNREACHED;
            let asked: Vec<PeerId> = contacts.asked().collect();
            if context.connected(&asked, 1).is_empty() {
                contacts.known.rotate_left(MAX_CONTACTS);
                self.follow_contacts(context);
            }
        }
    }

    /// Adds founders of some clusters to the contacts, others each time: they may know the way if the contacts do not.
    fn add_founders(&mut self, context: &mut PeerContext) {
        let (me, contacts) = (context.me, &mut self.contacts);
        let clusters = context.view.founding.clusters();
        let first = usize::from(me.0[0]) + contacts.turn * MAX_CONTACTS;
        contacts.turn += 1;
        for place in first..first + MAX_CONTACTS {
            let members = clusters[place % clusters.len()].members();
            let founder = members[place / clusters.len() % members.len()];
            if founder != me && !contacts.known.contains(&founder) {
                contacts.known.push_front(founder);
            }
        }
        contacts.known.truncate(MAX_KNOWN);
        self.follow_contacts(context);
    }

    /// A contact announces its cluster and epoch. Without a place, this peer follows that cluster and waits there.
    pub fn on_epoch_announce(
        &mut self,
        context: &mut PeerContext,
        from: PeerId,
        cluster: u64,
        epoch: u64,
    ) -> Result<(), Refusal> {
        let now = context.now;
        let Some(home) = self.home.as_mut() else {
            return Ok(());
        };
        if home.cluster() == cluster {
            self.waiting.on_announce(epoch, now);
        }
        // A former member of the cluster may have its place elsewhere by now.
        let is_asked =
            home.members().contains(&from) || self.contacts.asked().any(|contact| contact == from);
        if !is_asked || home.part() != Part::Outside {
            return Ok(());
        }
        if home.cluster() == cluster {
            home.guide(now, from);
            return Ok(());
        }
        self.contacts.elsewhere.insert(from, (cluster, epoch));
        match self.phase(now) {
            Phase::Searching => self.wait_in(context, from, cluster, epoch),
            // It keeps to the cluster that it follows.
            _ => Ok(()),
        }
    }

    /// Waits from now on for a place in this cluster, of which `from` is a member.
    fn wait_in(
        &mut self,
        context: &mut PeerContext,
        from: PeerId,
        cluster: u64,
        epoch: u64,
    ) -> Result<(), Refusal> {
        let now = context.now;
        let lineage = self.lineages.of(context, cluster).ok_or(Refusal::NotOwed)?;
        let start = self.start.as_mut().ok_or(Refusal::NotOwed)?;
        if let Some(home) = &self.home {
            start.leave(home);
        }
        if let Some(mut home) = start.follow(context, &lineage) {
            home.guide(now, from);
            self.contacts.prefer(from);
            self.waiting.begin(now);
            self.waiting.on_announce(epoch, now);
            self.settle(context, cluster, lineage, Vec::new());
            self.replace_home(Some(home));
        }
        Ok(())
    }

    /// Turns to another cluster, if it knows one: waits there if this peer is lost where it is, or else only asks there
    /// as well.
    fn try_elsewhere(&mut self, context: &mut PeerContext) {
        self.add_founders(context);
        let Some((from, (cluster, epoch))) = self.contacts.elsewhere.pop_first() else {
            return;
        };
        if self.waiting.is_lost(context.now) {
            // If it cannot follow that cluster, there is nothing else to do.
            let _ = self.wait_in(context, from, cluster, epoch);
            return;
        }
        self.waiting.asked = 0;
        let home = self.home.as_deref().filter(|home| !home.watches());
        let Some(command) = home.and_then(|home| home.ask_of(cluster, epoch)) else {
            return;
        };
        let others = self.contacts.elsewhere.iter();
        let others = others.filter(|(_, told)| told.0 == cluster);
        let to: Vec<PeerId> = others.map(|(peer, _)| *peer).chain([from]).collect();
        context.tell(&to, &Message::SubmitForMe, encode(&command).into());
    }

    /// When this peer next asks for a walk or sends a visit message, if it has no place.
    pub(super) fn asks_at(&self) -> Time {
        let wants_place = self.home.as_deref().is_some_and(Agreement::wants_place);
        match wants_place {
            true => self.waiting.ask_at.min(self.waiting.visit_at),
            false => Time::NEVER,
        }
    }

    /// Whether this peer, which began at the founding, is still catching up with the epochs since. A request for an
    /// epoch that is long over would be in vain.
    pub(super) fn is_behind(&self, now: Time) -> bool {
        let epoch = self.home.as_deref().map_or(0, Agreement::epoch);
        self.waiting.is_behind(epoch, now)
    }

    /// Asks members for a walk, and to serve this peer meanwhile. `missed` is the number of segments that it has missed
    /// by now.
    pub(super) fn ask_as_guest(&mut self, context: &mut PeerContext, missed: u64) {
        let now = context.now;
        if self.asks_at() > now {
            return;
        }
        let Some(home) = &self.home else { return };
        let members = context.connected(home.members(), MAX_SLOTS.into());
        // The first member is about to announce its epoch.
        let is_new = !members.is_empty() && !std::mem::replace(&mut self.waiting.has_come, true);
        let may_ask = !members.is_empty() && !is_new && !self.is_behind(now);
        let waiting = &mut self.waiting;
        let Some(command) = home.ask().filter(|_| may_ask) else {
            waiting.visit_at = now + SOON;
            if waiting.ask_at <= now {
                let is_lost = waiting.is_lost(now);
                waiting.ask_at = now + if is_lost { ASK_EVERY } else { SOON };
                if is_lost {
                    self.try_elsewhere(context);
                }
            }
            return;
        };
        let body: Bytes = encode(&command).into();
        waiting.visited.retain(|_, at| now < *at + VISIT_EVERY);
        let mut strangers = members.clone();
        strangers.retain(|peer| !waiting.visited.contains_key(peer));
        let told = strangers.iter().map(|peer| (*peer, now));
        waiting.visited.extend(told);
        let oldest = waiting.visited.values().min();
        waiting.visit_at = oldest.map_or(now, |at| *at) + VISIT_EVERY;
        let watches = home.watches();
        context.tell(&strangers, &Message::Visit { watches }, body.clone());
        if waiting.ask_at > now {
            return;
        }
        waiting.ask_at = now + ASK_EVERY;
        let is_news = std::mem::replace(&mut waiting.epoch, home.epoch()) != home.epoch();
        let is_quiet = now < home.quiet_until();
        waiting.asked = if is_news || is_quiet {
            1
        } else {
            waiting.asked + 1
        };
        // Ask others each time: some may not do it.
        let first = waiting.questions as usize * ASKED;
        let turns = first..first + ASKED.min(members.len());
        let asked: Vec<PeerId> = turns.map(|turn| members[turn % members.len()]).collect();
        waiting.questions += 1;
        let before = std::mem::replace(&mut waiting.missed, missed);
        waiting.starves = waiting.questions > TOO_EARLY && missed >= before + MISSED;
        let in_vain = waiting.starves || waiting.asked > TIMEOUT;
        if !watches && !is_quiet {
            context.tell(&asked, &Message::SubmitForMe, body);
        }
        if in_vain {
            self.try_elsewhere(context);
        }
    }
}
