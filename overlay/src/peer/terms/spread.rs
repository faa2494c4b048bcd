//! How a roster reaches everybody.
//!
//! - **term announcement**: a link begins, or a term → tell the link the owner's signature under it.
//! - **roster request**: links announce a greater term → ask one of them for its roster, and two more whenever none
//!   answers in time. Links take turns, so false ones delay a roster but cannot keep it away. The owner and links that
//!   failed before wait longer for theirs. A newcomer does not spare the owner, since its first partners follow from the roster.
//! - **roster limits**: a peer asks for the same roster again → it waits four times as long each time. Members of the
//!   roster have a budget that other keys cannot use up. The budgets apply once [`FAN_OUT`] peers have got the roster.
use super::Peer;
use crate::{
    base::{
        bucket::Bucket,
        hash::Hash,
        identity::PeerId,
        time::{Duration, Time},
        wire::{MAX_FRAME_BYTES, encode},
    },
    io::{Class, Refusal},
    message::Message,
    network::{
        roster::{MAX_MEMBERS, Mutant, Roster, Term, Transfer},
        view::SegmentNumber,
    },
};
use bytes::Bytes;
use std::{collections::BTreeMap, sync::Arc};

/// How long a link has to send the difference between two rosters, and a whole one.
const TIMEOUT: Duration = Duration::from_millis(300);
const WHOLE_TIMEOUT: Duration = Duration::from_secs(1);
/// A link is asked again after this time.
const AGAIN: Duration = Duration::from_secs(4);
/// How many announcements of a link are checked in a second, and at once.
const CHECKS_PER_S: u64 = 2;
const CHECKS: u64 = 16;
/// How many differences a peer sends to members in a second, and at once. Many ask the owner; most soon find another peer.
const DIFFERENCES_PER_S: u64 = 4;
const DIFFERENCES: u64 = 12;
/// How many bytes it sends otherwise in a second. A large difference counts as several of this size.
const BYTES_PER_S: u64 = 64 << 10;
/// The largest rosters take a whole budget, and would spread along a chain instead of a tree.
const FAN_OUT: usize = 4;

/// The terms of links, and the rosters that this peer asks for and sends.
pub(super) struct Spread {
    links: BTreeMap<PeerId, Link>,
    /// The greatest term that the owner is known to have signed, and since when one above this peer's is known.
    newest: Option<Term>,
    behind_since: Option<Time>,
    ask_at: Time,
    /// The roster before the present one.
    before: Option<Arc<Roster>>,
    /// The present roster on the wire, once it was asked for: as the difference from that one, and whole.
    difference: Option<Bytes>,
    whole: Option<Bytes>,
    /// The keys that were sent it: when each may be again, and how long it had to wait for that.
    served: BTreeMap<PeerId, (Time, Duration)>,
    differences: Bucket,
    bytes: Bucket,
}

struct Link {
    /// The term that it announced last. A false one harms nobody else.
    term: Option<Term>,
    checks: Bucket,
    /// Since when it may be asked.
    ask_at: Time,
    /// Whether it may send a roster, and whether it has sent no good one since it was last asked.
    is_asked: bool,
    has_failed: bool,
}

impl Default for Spread {
    fn default() -> Spread {
        Spread {
            links: BTreeMap::new(),
            newest: None,
            behind_since: None,
            ask_at: Time::NEVER,
            before: None,
            difference: None,
            whole: None,
            served: BTreeMap::new(),
            differences: Bucket::new(DIFFERENCES_PER_S, DIFFERENCES),
            bytes: Bucket::new(BYTES_PER_S, MAX_FRAME_BYTES as u64),
        }
    }
}

impl Spread {
    pub fn due(&self) -> Time {
        self.ask_at
    }

    pub fn disconnected(&mut self, peer: PeerId) {
        self.links.remove(&peer);
    }

    /// A new roster replaces this one.
    pub fn replace(&mut self, before: Option<Arc<Roster>>) {
        (self.before, self.difference, self.whole) = (before, None, None);
        (self.behind_since, self.ask_at) = (None, Time::ZERO);
        self.served.clear();
        for link in self.links.values_mut() {
            link.ask_at = Time::ZERO;
        }
    }

    /// Since when links have been in a greater term, if any is.
    pub fn behind_since(&self) -> Option<Time> {
        self.behind_since
    }

    fn link(&mut self, peer: PeerId) -> &mut Link {
        self.links.entry(peer).or_insert_with(|| Link {
            term: None,
            checks: Bucket::new(CHECKS_PER_S, CHECKS),
            ask_at: Time::ZERO,
            is_asked: false,
            has_failed: false,
        })
    }
}

/// Whether a peer in the second term takes up the first.
fn follows(term: Option<Term>, own: Option<Term>) -> bool {
    let (term, own) = (term.map(|term| term.rank()), own.map(|own| own.rank()));
    term > own || (term.is_some() && term != own && Mutant::EarlierTerm.is_on())
}

impl Peer {
    /// Whether a linked peer is in the same term, as far as it has said.
    pub(in crate::peer) fn shares_term(&self, peer: PeerId) -> bool {
        let its = self
            .terms
            .spread
            .links
            .get(&peer)
            .and_then(|link| link.term);
        its.map(|term| term.rank()) == self.term().map(|term| term.rank())
            || Mutant::MixedTerms.is_on()
    }

    pub(super) fn announce_term(&mut self) {
        let links = self.context.links.connected_peers();
        self.announce_term_to(&links);
    }

    pub(in crate::peer) fn announce_term_to(&mut self, peers: &[PeerId]) {
        if let Some(term) = self.term() {
            self.context.tell(peers, &Message::Term(term), Bytes::new());
        }
    }

    /// A linked peer tells its term.
    pub(in crate::peer) fn on_term(&mut self, from: PeerId, term: Term) -> Result<(), Refusal> {
        let (context, own) = (&self.context, self.term());
        let owner = context.view.founding.owner().ok_or(Refusal::NotOwed)?;
        let spread = &mut self.terms.spread;
        let is_checked = spread.newest == Some(term) || !follows(Some(term), own);
        let link = spread.link(from);
        link.term = None;
        if !is_checked && !link.checks.take(1, context.now) {
            return Err(Refusal::TooManyRequests);
        }
        if !is_checked && !term.is_signed(context.network(), owner, &*context.verifier) {
            return Err(Refusal::Mismatch);
        }
        (link.term, link.ask_at) = (Some(term), link.ask_at.max(context.now));
        if follows(Some(term), own) {
            spread.newest = spread.newest.max(Some(term));
            if let Some(owner) = &mut self.terms.owner {
                owner.outbid(term.unix_ms);
            }
            if spread.ask_at == Time::NEVER {
                spread.ask_at = context.now;
            }
        }
        Ok(())
    }

    /// Asks links in a greater term for their roster, if it is time.
    pub(super) fn ask_for_roster(&mut self) {
        let (now, own) = (self.context.now, self.term());
        let (owner, spread) = (self.context.view.founding.owner(), &mut self.terms.spread);
        if now < spread.ask_at {
            return;
        }
        let mut ahead: Vec<(&PeerId, &mut Link)> = spread.links.iter_mut().collect();
        ahead.retain(|(_, link)| follows(link.term, own));
        if ahead.is_empty() {
            (spread.ask_at, spread.behind_since) = (Time::NEVER, None);
            return;
        }
        let since = *spread.behind_since.get_or_insert(now);
        ahead.retain(|(_, link)| link.ask_at <= now);
        ahead.sort_by_key(|(peer, link)| {
            let is_spared = own.is_some() && Some(**peer) == owner;
            link.ask_at + AGAIN * u32::from(link.has_failed || is_spared)
        });
        ahead.truncate(if since == now { 1 } else { 2 });
        let mut asked = Vec::new();
        for (peer, link) in ahead {
            (link.ask_at, link.is_asked, link.has_failed) = (now + AGAIN, true, true);
            asked.push(*peer);
        }
        let is_whole = own.is_none() && !asked.is_empty();
        spread.ask_at = now + if is_whole { WHOLE_TIMEOUT } else { TIMEOUT };
        let base = own.map(|own| own.roster);
        self.context
            .tell(&asked, &Message::RosterRequest { base }, Bytes::new());
    }

    /// A linked peer asks for this peer's roster; it has the one with the hash `base`.
    pub(in crate::peer) fn on_roster_request(
        &mut self,
        from: PeerId,
        base: Option<Hash>,
    ) -> Result<(), Refusal> {
        // A roster has everybody's addresses. A member that it bans knows nearly all of them, and should learn why its
        // stream ends.
        let before = self.terms.spread.before.as_deref();
        let was_member = before.is_some_and(|before| {
            Some(before.term().roster) == base && before.member(from).is_some()
        });
        let to = self
            .context
            .links
            .find(from)
            .filter(|_| was_member || self.is_admitted(from));
        let (context, spread) = (&mut self.context, &mut self.terms.spread);
        let (to, roster) = to
            .zip(context.view.founding.roster())
            .ok_or(Refusal::NotOwed)?;
        let served = spread
            .served
            .get(&from)
            .filter(|_| !Mutant::RepeatedRosters.is_on());
        let pause = match served {
            Some((again_at, _)) if context.now < *again_at => return Err(Refusal::TooManyRequests),
            Some((_, pause)) => *pause * 4,
            None => AGAIN / 2,
        };
        let before = spread.before.as_deref();
        let before = before.filter(|before| Some(before.term().roster) == base);
        let body = match before {
            Some(_) => &mut spread.difference,
            None => &mut spread.whole,
        };
        let body = body.get_or_insert_with(|| {
            context
                .ops
                .intern(encode(&Transfer::of(roster, before)).into())
        });
        let (body, bytes) = (body.clone(), body.len() as u64);
        let is_within_budget = match before.and(roster.member(from)) {
            Some(_) => {
                let count = bytes.div_ceil(BYTES_PER_S).min(DIFFERENCES);
                spread.differences.take(count, context.now)
            }
            None => spread.bytes.take(bytes, context.now),
        };
        // Otherwise the other peer is not to blame, and asks elsewhere.
        if is_within_budget || spread.served.len() < FAN_OUT {
            if spread.served.len() >= MAX_MEMBERS {
                spread.served.clear();
            }
            spread.served.insert(from, (context.now + pause, pause));
            context.send(
                &[to],
                &Message::Roster,
                body,
                Class::Backlog,
                SegmentNumber::MAX,
            );
        }
        Ok(())
    }

    /// A linked peer sends a roster.
    pub(in crate::peer) fn on_roster(&mut self, from: PeerId, body: &[u8]) -> Result<(), Refusal> {
        let own = self.term();
        let link = self.terms.spread.links.get_mut(&from);
        let link = link.filter(|link| link.is_asked).ok_or(Refusal::NotOwed)?;
        link.is_asked = false;
        let transfer = Transfer::decode(body).map_err(|_| Refusal::Malformed)?;
        if !follows(Some(transfer.term()), own) {
            link.has_failed = Some(transfer.term()) != own;
            return Err(Refusal::Duplicate);
        }
        let network = &self.context.view.founding;
        let roster = transfer.apply(network.roster().map(Arc::as_ref));
        let network = network.in_term(roster, &*self.context.verifier);
        let network = network.ok_or(Refusal::Mismatch)?;
        link.has_failed = false;
        self.enter_term(self.context.ops.intern_network(network));
        Ok(())
    }
}
