//! The evidence that a peer keeps, and how it treats evidence from others.

use super::Evidence;
use crate::base::{
    bucket::Bucket,
    hash::Hash,
    identity::PeerId,
    time::{Duration, Time},
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

/// The most pieces of evidence that are kept; the oldest goes first.
pub const MAX_KEPT: usize = 256;
/// The most of them that a new link is offered: the newest.
pub const MAX_OFFERED: usize = 32;
/// The most names of pieces that are remembered though they were dropped, since as much was known.
const MAX_PASSED: usize = 512;
/// The most senders of false evidence that are remembered.
const MAX_FALSE: usize = 1024;
/// A link may bring this many new pieces at once, and then this many a second. Each costs checks of signatures, and
/// where Sybil attacks are free, nothing else bounds them.
const AT_ONCE: u64 = 64;
const PER_SECOND: u64 = 4;
/// How long to wait before submitting a piece again, and how often to try.
const AGAIN: Duration = Duration::from_secs(3);
const TRIES: u8 = 8;

/// A short name of evidence, for offers and requests.
pub type Short = u64;

/// The short name of evidence of this id.
pub fn short(id: Hash) -> Short {
    let [a, b, c, d, e, f, g, h, ..] = id.0;
    Short::from_le_bytes([a, b, c, d, e, f, g, h])
}

/// A peer's knowledge of guilty keys.
#[derive(Default)]
pub(crate) struct Pool {
    kept: BTreeMap<Hash, Kept>,
    /// Short names of pieces that were dropped.
    passed: VecDeque<Short>,
    /// Senders of false evidence. Honest peers check it before they pass it on.
    adversaries: BTreeSet<PeerId>,
    /// Peers that were offered something over their present link and have not asked for it yet.
    offered: BTreeSet<PeerId>,
    /// How many more pieces each link may bring.
    allowed: BTreeMap<PeerId, Bucket>,
    /// The cluster in whose log pieces are to be ordered at the times below.
    cluster: Option<u64>,
    /// The first of these times, or an earlier one.
    due: Time,
}

struct Kept {
    evidence: Arc<Evidence>,
    culprit: PeerId,
    /// Whether it shows others that the culprit is admitted.
    shown: bool,
    /// The end of the culprit's term, as far as this peer knows. The evidence is passed on until then.
    until: Time,
    /// When to submit it to the cluster's log unless it is there, and how often that was tried.
    submit_at: Time,
    tries: u8,
}

impl Pool {
    /// Whether this piece would tell nothing new about this culprit.
    pub fn knows(&self, id: Hash, evidence: &Evidence, culprit: PeerId, now: Time) -> bool {
        let digests = |one: &Evidence| matches!(one, Evidence::Digests(_));
        let as_much = |kept: &Kept| {
            let same = digests(&kept.evidence) == digests(evidence);
            kept.culprit == culprit && kept.until > now && same
        };
        self.kept.contains_key(&id) || self.kept.values().any(as_much)
    }

    /// Whether a piece of this short name is known, or was dropped.
    pub fn has(&self, name: Short) -> bool {
        self.passed.contains(&name) || self.kept.keys().any(|&id| short(id) == name)
    }

    /// Remembers not to ask for a piece.
    pub fn pass(&mut self, id: Hash) {
        let name = short(id);
        if self.kept.contains_key(&id) || self.passed.contains(&name) {
            return;
        }
        if self.passed.len() == MAX_PASSED {
            self.passed.pop_front();
        }
        self.passed.push_back(name);
    }

    /// Keeps a piece that was checked.
    pub fn keep(&mut self, evidence: Arc<Evidence>, culprit: PeerId, shown: bool, until: Time) {
        let id = evidence.id();
        if self.kept.len() >= MAX_KEPT && !self.kept.contains_key(&id) {
            let oldest = self.kept.iter().min_by_key(|(_, kept)| kept.until);
            let oldest = oldest.map(|(id, _)| *id);
            oldest.map(|oldest| self.kept.remove(&oldest));
        }
        let kept = Kept {
            evidence,
            culprit,
            shown,
            until,
            submit_at: Time::ZERO,
            tries: 0,
        };
        self.kept.entry(id).or_insert(kept);
        self.due = Time::ZERO;
    }

    /// All that is kept.
    pub fn all(&self) -> impl Iterator<Item = &Arc<Evidence>> {
        self.kept.values().map(|kept| &kept.evidence)
    }

    /// The same with the culprits, and the times until which pieces are passed on.
    pub fn known(&self) -> impl Iterator<Item = (&Arc<Evidence>, PeerId, Time)> {
        let kept = self.kept.values();
        kept.map(|kept| (&kept.evidence, kept.culprit, kept.until))
    }

    /// Whether a peer brought false evidence before.
    pub fn distrusts(&self, peer: PeerId) -> bool {
        self.adversaries.contains(&peer)
    }

    /// A peer brought false evidence.
    pub fn distrust(&mut self, peer: PeerId) {
        if self.adversaries.len() >= MAX_FALSE {
            self.adversaries.pop_first();
        }
        self.adversaries.insert(peer);
    }

    /// The short names to offer over a new link.
    pub fn offer(&mut self, peer: PeerId, now: Time) -> Vec<Short> {
        let held = |(_, kept): &(&Hash, &Kept)| kept.shown && kept.until > now;
        let mut names: Vec<(Time, Short)> = (self.kept.iter().filter(held))
            .map(|(id, kept)| (kept.until, short(*id)))
            .collect();
        names.sort_unstable_by(|a, b| b.cmp(a));
        names.truncate(MAX_OFFERED);
        if !names.is_empty() {
            self.offered.insert(peer);
        }
        names.into_iter().map(|(_, name)| name).collect()
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.offered.remove(&peer);
        self.allowed.remove(&peer);
    }

    /// Whether a link may bring another new piece now.
    pub fn may_bring(&mut self, peer: PeerId, now: Time) -> bool {
        let full = || Bucket::new(PER_SECOND, AT_ONCE);
        let allowed = self.allowed.entry(peer).or_insert_with(full);
        allowed.take(1, now)
    }

    /// The pieces that a peer asked for: once for each offer.
    pub fn answer(&mut self, peer: PeerId, names: &[Short]) -> Option<Vec<Arc<Evidence>>> {
        let asked = |id: &Hash| names.contains(&short(*id));
        self.offered.remove(&peer).then(|| {
            let kept = self
                .kept
                .iter()
                .filter(|(id, kept)| kept.shown && asked(id));
            let kept = kept.map(|(_, kept)| kept.evidence.clone());
            kept.take(MAX_OFFERED).collect()
        })
    }

    /// When to submit a piece, or an earlier time.
    pub fn due(&self) -> Time {
        match self.kept.is_empty() {
            true => Time::NEVER,
            false => self.due,
        }
    }

    /// This peer is in another cluster now.
    pub fn move_to(&mut self, cluster: u64) {
        if self.cluster.replace(cluster) != Some(cluster) {
            for kept in self.kept.values_mut() {
                (kept.submit_at, kept.tries) = (Time::ZERO, 0);
            }
            self.due = Time::ZERO;
        }
    }

    /// The pieces to submit now, of those that the cluster's log lacks. Each is first tried `delay` after it
    /// came, and then a few more times.
    pub fn take_due(
        &mut self,
        now: Time,
        delay: impl Fn(Hash) -> Duration,
        known: impl Fn(Hash, PeerId) -> bool,
    ) -> Vec<Arc<Evidence>> {
        let mut due = Vec::new();
        for (&id, kept) in &mut self.kept {
            if kept.submit_at > now {
                continue;
            }
            if known(id, kept.culprit) || kept.tries > TRIES || kept.until <= now {
                kept.submit_at = Time::NEVER;
                continue;
            }
            // Members take turns, so that it is usually submitted once.
            let first = kept.tries == 0;
            kept.tries += 1;
            let wait = if first { delay(id) } else { AGAIN };
            if !first || wait.is_zero() {
                due.push(kept.evidence.clone());
            }
            kept.submit_at = now + if wait.is_zero() { AGAIN } else { wait };
        }
        let next = self.kept.values().map(|kept| kept.submit_at).min();
        self.due = next.unwrap_or(Time::NEVER);
        due
    }

    /// Nothing can be submitted at the moment.
    pub fn put_off(&mut self, now: Time) {
        self.due = now + AGAIN;
    }
}
