//! How peers keep location claims and pass them on.
//!
//! - **one place per key**: in each cluster the holders of three slots, drawn from a peer's key, keep its newest location
//!   claim, and pass it on among each other. If their own cluster still counts the peer as a member, they submit the claim
//!   to its log.

use super::Peer;
use crate::{
    base::{
        bucket::Bucket,
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::{command::ClusterCommand, state::ClusterState},
    io::Refusal,
    message::Message,
    network::{
        admission::Credential,
        location::{LocationClaim, replicas},
    },
};
use bytes::Bytes;
use std::collections::BTreeMap;

/// The most peers whose claims are kept; the oldest claim is forgotten first.
const MAX_KEPT: usize = 8192;
/// How often a peer's claims are passed on.
const PASS_EVERY: Duration = Duration::from_secs(5);
/// How many claims a link may bring in a second, and at once: each costs two checks of signatures.
const RATE_PER_S: u64 = 16;
const BURST: u64 = 64;
/// How long each replica of a claim waits for those before it to submit the claim, and how long until it retries.
const STEP: Duration = Duration::from_millis(600);
const AGAIN: Duration = Duration::from_secs(4);

/// The location claims that a peer keeps.
#[derive(Default)]
pub(super) struct Locations {
    kept: BTreeMap<PeerId, Kept>,
    /// The allowance of each link.
    links: BTreeMap<PeerId, Bucket>,
    /// The greatest number of this peer's own claims.
    pub mine: u64,
    /// When something is to be done; unknown at first.
    due: Option<Time>,
}

struct Kept {
    claim: LocationClaim,
    credential: Credential,
    /// The peer that brought it; none if the own cluster's log did.
    from: Option<PeerId>,
    /// When to pass it on, and the earliest time to do so again.
    pass_at: Time,
    again_at: Time,
    /// When to submit it to the own cluster's log, in which the peer is still a member.
    submit_at: Time,
}

impl Locations {
    /// No claims, for a new term. The peer's own numbers go on.
    pub fn after(before: &Locations) -> Locations {
        Locations {
            mine: before.mine,
            ..Locations::default()
        }
    }

    /// When something is to be done.
    pub fn due(&self) -> Time {
        self.due.unwrap_or(Time::NEVER)
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.links.remove(&peer);
    }

    /// Whether it keeps an allowance for a link.
    #[cfg(test)]
    pub fn remembers(&self, peer: PeerId) -> bool {
        self.links.contains_key(&peer)
    }

    fn knows(&self, claim: &LocationClaim) -> bool {
        let kept = self.kept.get(&claim.peer);
        kept.is_some_and(|kept| kept.claim.rank() >= claim.rank())
    }

    /// Keeps a new claim that was checked.
    fn keep(
        &mut self,
        claim: LocationClaim,
        credential: Credential,
        from: Option<PeerId>,
        now: Time,
    ) {
        let peer = claim.peer;
        if self.kept.len() >= MAX_KEPT && !self.kept.contains_key(&peer) {
            let first = self.kept.iter().min_by_key(|(_, kept)| kept.claim.rank());
            let first = first.map(|(peer, _)| *peer);
            first.map(|first| self.kept.remove(&first));
        }
        let again_at = self.kept.get(&peer).map_or(now, |kept| kept.again_at);
        let kept = Kept {
            claim,
            credential,
            from,
            pass_at: again_at.max(now),
            again_at,
            submit_at: Time::NEVER,
        };
        self.due = Some(self.due().min(kept.pass_at));
        self.kept.insert(peer, kept);
    }
}

impl Peer {
    /// A peer brings a location claim.
    pub(super) fn on_location(
        &mut self,
        from: PeerId,
        claim: LocationClaim,
        credential: Credential,
    ) -> Result<(), Refusal> {
        let now = self.context.now;
        if self.pool.distrusts(from) {
            return Err(Refusal::Distrusted);
        }
        if self.locations.knows(&claim) {
            return Err(Refusal::Duplicate);
        }
        let links = &mut self.locations.links;
        let link = links
            .entry(from)
            .or_insert_with(|| Bucket::new(RATE_PER_S, BURST));
        if !link.take(1, now) {
            return Err(Refusal::TooManyRequests);
        }
        let (scope, verifier) = (self.context.view.founding.scope(), &*self.context.verifier);
        let admitted = self.context.view.founding.admitted();
        if !admitted.admits(claim.peer, &credential, verifier) {
            return Err(Refusal::NotOwed);
        }
        if !claim.is_signed(scope, verifier) {
            // No honest peer passes on a claim that it has not checked.
            self.pool.distrust(from);
            return Err(Refusal::Mismatch);
        }
        self.locations.keep(claim, credential, Some(from), now);
        self.update_locations();
        Ok(())
    }

    /// The own cluster's state has changed: keep its members' new claims, and see which of the kept ones it lacks.
    pub(super) fn update_locations(&mut self) {
        let home = self.join.home.as_deref();
        let Some(state) = home.and_then(|home| home.state()) else {
            return;
        };
        let (network, now) = (self.context.network(), self.context.now);
        let own = &self.context.view.newest().own;
        let n = own.slots().len() as u8;
        let mine = own.slots_of(self.context.me);
        let place = |peer| replicas(network, peer, n).intersection(mine);
        let (admitted, verifier) = (
            self.context.view.founding.admitted(),
            &*self.context.verifier,
        );
        for said in state.locations() {
            let credential = state.credential_of(said.peer);
            // Peers that operators added have no credential that others accept. They have no other place either.
            if !self.locations.knows(said)
                && !place(said.peer).is_empty()
                && admitted.admits(said.peer, &credential, verifier)
            {
                self.locations.keep(said.clone(), credential, None, now);
            }
        }
        for member in state.members() {
            let Some(kept) = self.locations.kept.get_mut(member) else {
                continue;
            };
            kept.submit_at = match state.is_news(&kept.claim) {
                false => Time::NEVER,
                true if kept.submit_at < Time::NEVER => kept.submit_at,
                true => {
                    let before = replicas(network, *member, n).iter();
                    let before = before.take_while(|slot| !mine.contains(*slot)).count();
                    now + STEP * before as u32
                }
            };
            let due = self.locations.due.unwrap_or(Time::NEVER);
            self.locations.due = Some(due.min(kept.submit_at));
        }
    }

    /// Passes on new claims, and submits those that the own cluster's log lacks.
    pub(super) fn pass_on_locations(&mut self) {
        let now = self.context.now;
        if self.locations.due() > now {
            return;
        }
        let mut due = Time::NEVER;
        let (mut pass, mut to_submit) = (Vec::new(), Vec::new());
        for kept in self.locations.kept.values_mut() {
            if kept.pass_at <= now {
                (kept.pass_at, kept.again_at) = (Time::NEVER, now + PASS_EVERY);
                pass.push((kept.claim.clone(), kept.credential, kept.from));
            }
            if kept.submit_at <= now {
                kept.submit_at = now + AGAIN;
                to_submit.push(kept.claim.clone());
            }
            due = due.min(kept.pass_at).min(kept.submit_at);
        }
        self.locations.due = Some(due);
        for (claim, credential, from) in pass {
            let mut to = self.next_replicas(claim.peer);
            to.retain(|peer| Some(*peer) != from && *peer != claim.peer);
            let claim = Box::new(claim);
            let message = Message::Location { claim, credential };
            self.context.tell(&to, &message, Bytes::new());
        }
        let Some(home) = &mut self.join.home else {
            return;
        };
        for claim in to_submit {
            let is_news = |state: &ClusterState| state.is_news(&claim);
            if home.state().is_some_and(is_news) {
                home.propose(now, &ClusterCommand::Location(Box::new(claim)));
            }
        }
    }

    /// The peers to which this one forwards a claim: the claim's other replicas in this cluster, and the holders of this
    /// peer's replica slots in neighbouring clusters.
    fn next_replicas(&self, peer: PeerId) -> Vec<PeerId> {
        let epoch = self.context.view.newest();
        let n = epoch.own.slots().len() as u8;
        let slots = replicas(self.context.network(), peer, n);
        let mine = epoch.own.slots_of(self.context.me).intersection(slots);
        let cluster_members = slots.without(mine).iter();
        let cluster_members = cluster_members.map(|slot| epoch.own.holder(slot));
        let around = epoch.neighbours.iter();
        let around = around.flat_map(|next| mine.iter().map(|slot| next.holder(slot)));
        let mut to: Vec<PeerId> = cluster_members.chain(around).collect();
        to.sort_unstable();
        to.dedup();
        to
    }
}
