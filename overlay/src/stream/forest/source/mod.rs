//! The source's side: it draws a root for each slot that it gives out, and replaces those that fail.
//!
//! * **[draw]**: who they are, and how many.
//! * **anticipation**: no show is live → it names the roots of the next one, and again whenever the draw changes.
//! * **failure**: a root does not return its first shard or stops reporting; or the other roots say that it fails them, or that it
//!   serves none of them → the next candidate gets its slot.
//! * **balance**: a root holds two slots more than a candidate that has not failed → that one gets one
//!   of them. So the first viewers do not keep all slots when others arrive. If NAT cuts all off, slots gather until a root has `k`.
//! * **rotation**: each term replaces the oldest root.

mod draw;

use super::Shared;
use crate::{
    base::{
        identity::PeerId,
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::links::LinkId,
    io::Class,
    message::{Message, RootReport},
    network::view::SegmentNumber,
};
use std::collections::BTreeMap;

/// A root has this long to return its first shard, and between two reports.
const TIMEOUT: Duration = Duration::from_millis(1_500);
/// Reports count against a root that has had this long to connect with the others.
const GRACE: Duration = Duration::from_secs(3);
/// By then it has to serve one of them.
const TRIAL: Duration = Duration::from_secs(8);
/// A peer that was replaced is drawn last for this long.
const BARRED: Duration = Duration::from_secs(120);
/// Roots are told the same list at most this often.
const REPEAT: Duration = Duration::from_secs(1);
/// Fewer than one in this many are Byzantine, so more accusers include an honest one. The trees tolerate as many roots that are new.
const BYZANTINE_PART: usize = 3;
/// It moves a slot for balance at most this often, since each move interrupts a tree.
const MOVE_EVERY: Duration = Duration::from_millis(500);
/// After this time the tree of a new root has formed, and receiver reports show it.
const FORMS: Duration = Duration::from_secs(10);
/// The most accused roots that it replaces with one segment: no more than a receiver's reserve.
const AT_ONCE: usize = 2;

#[derive(Default)]
pub(in crate::stream) struct Roots {
    /// By slot.
    all: Vec<Root>,
    /// Counts the changes of these.
    serial: u32,
    /// When all may be told the list again, and whether they have been told the present one.
    repeat_at: Time,
    are_told: bool,
    move_at: Time,
    replaced: BTreeMap<PeerId, Time>,
    term: Option<u64>,
    /// When all were last drawn, and when a segment was last published.
    drawn: Time,
    published: Option<Time>,
}

struct Root {
    peer: PeerId,
    since: Time,
    /// Whether it has yet to get its first shard.
    is_new: bool,
    reported: Time,
    report: Option<RootReport>,
    /// When it last reported a shortage, and whether it waited.
    shortage: Option<(Time, bool)>,
}

impl Root {
    fn is_silent(&self, now: Time) -> bool {
        self.reported + TIMEOUT < now
    }
}

impl Roots {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    pub fn peers(&self) -> impl Iterator<Item = PeerId> {
        self.all.iter().map(|it| it.peer)
    }

    /// Whether the trees of most roots are still forming.
    pub fn are_new(&self, now: Time) -> bool {
        2 * self.all.iter().filter(|it| now < it.since + FORMS).count() > self.len()
    }

    /// A peer that reports and is no root has missed that it was replaced, and still counts on its slots. It is told so again.
    pub fn on_report(&mut self, shared: &mut Shared, from: LinkId, report: RootReport) {
        let peer = shared.context.links.peer(from);
        for root in self.all.iter_mut().filter(|it| it.peer == peer) {
            (root.reported, root.report) = (shared.now(), Some(report));
        }
        if self.held_by(peer) == 0 {
            let none = Message::Roots {
                stream: shared.stream,
                serial: self.serial,
                roots: Vec::new(),
            };
            shared.context.signal([from], &none);
        }
    }

    /// The link with a peer has come up or is gone. A root may have restarted, and know nothing of its slots.
    pub fn link_changed(&mut self, peer: PeerId) {
        for root in self.all.iter_mut().filter(|it| it.peer == peer) {
            (root.report, self.are_told) = (None, false);
        }
    }

    pub fn on_shortage(&mut self, now: Time, from: PeerId, waits: bool) {
        for root in self.all.iter_mut().filter(|it| it.peer == from) {
            root.shortage = Some((now, waits));
        }
    }

    /// How many of the roots play, if most report a shortage and some wait. They are a sample of the audience.
    pub fn playing_percent(&self, now: Time) -> Option<u8> {
        let reports = self
            .all
            .iter()
            .filter_map(|it| it.shortage)
            .filter(|it| now < it.0 + TRIAL);
        let (short, waiting) = (reports.clone().count(), reports.filter(|it| it.1).count());
        (2 * short > self.len() && waiting > 0).then(|| (100 - 100 * waiting / self.len()) as u8)
    }

    /// Names the roots of the next show.
    pub fn anticipate(&mut self, shared: &mut Shared) {
        let before = self.draw_anew(shared);
        if self.peers().ne(before.iter().copied()) {
            self.announce(shared, before);
        }
        self.repeat(shared);
    }

    /// Tells the list to the roots that may not have it, if it is time.
    fn repeat(&mut self, shared: &mut Shared) {
        if shared.now() < self.repeat_at {
            return;
        }
        // Between shows nobody reports.
        let is_told = !shared.is_live() && self.are_told;
        let knows = |root: &Root| is_told || root.report.is_some_and(|it| it.serial == self.serial);
        let behind = Vec::from_iter(self.all.iter().filter(|it| !knows(it)).map(|it| it.peer));
        if !behind.is_empty() {
            (self.repeat_at, self.are_told) = (shared.now() + REPEAT, true);
            self.tell(shared, behind);
        }
    }

    /// Tells of a new list those whose slots it changes. The others learn of it within [`REPEAT`]: telling all takes as much
    /// upload as a segment of a slow stream.
    fn announce(&mut self, shared: &mut Shared, before: Vec<PeerId>) {
        (self.serial, self.are_told) = (self.serial.wrapping_add(1), false);
        let now: Vec<PeerId> = self.peers().collect();
        let slots = 0..now.len().max(before.len());
        let changed = slots.filter(|it| now.get(*it) != before.get(*it));
        let concerned = changed.flat_map(|it| now.get(it).into_iter().chain(before.get(it)));
        let concerned = concerned.copied().collect();
        self.tell(shared, concerned);
    }

    /// Sends at most `budget` shards of a new segment to their roots, and returns how many.
    pub fn publish(&mut self, shared: &mut Shared, number: SegmentNumber, budget: usize) -> usize {
        let (now, k) = (shared.now(), usize::from(shared.k));
        if self
            .published
            .replace(now)
            .is_none_or(|at| at + TRIAL < now)
        {
            let before = self.draw_anew(shared);
            self.announce(shared, before);
        }
        self.review(shared);
        let Some(rotation) = shared.window.get(&number).map(|it| it.rotation) else {
            return 0;
        };
        // The trees rely on all roots, so only a segment that is far too large goes to fewer.
        let count = self.all.len().min((budget.saturating_mul(2)).max(k));
        for (slot, root) in (0..).zip(&mut self.all[..count]) {
            let link = shared.context.links.find(root.peer);
            let Some(link) = link.filter(|it| !shared.has_paused(*it, number)) else {
                continue;
            };
            let shard = rotation.shard(slot);
            shared.send(number, shard, &[link], Class::Live);
            if std::mem::take(&mut root.is_new) && shared.links[link].delivered.is_none() {
                shared.links[link].tried = Some(now);
                shared.request(link, number, ShardSet::one(shard), true);
            }
        }
        self.balance(shared);
        count
    }

    /// Moves a slot just after a segment, so that its former root has subscribed elsewhere before the next.
    fn balance(&mut self, shared: &mut Shared) {
        if self.move_at <= shared.now()
            && let Some(slot) = self.surplus(shared)
            && let Some(root) = self.next_root(shared)
        {
            self.move_at = shared.now() + MOVE_EVERY;
            let before = self.peers().collect();
            self.all[slot] = root;
            self.announce(shared, before);
        }
    }

    fn review(&mut self, shared: &mut Shared) {
        let now = shared.now();
        let before: Vec<PeerId> = self.peers().collect();
        let wanted = self.wanted(shared);
        self.all.truncate(wanted);
        let mut open = self.failed(shared);
        let term = shared.context.view.newest().own.term();
        if self.term.replace(term).is_some_and(|it| it != term) {
            open.extend((0..self.all.len()).min_by_key(|it| self.all[*it].since));
        }
        self.replaced.retain(|_, at| now < *at + BARRED);
        // One that has not answered its probe yet is a candidate again once it does.
        let tested = open
            .iter()
            .map(|it| &self.all[*it])
            .filter(|it| it.since + GRACE <= now);
        self.replaced.extend(tested.map(|it| (it.peer, now)));
        for slot in open.into_iter().chain(self.all.len()..wanted) {
            let Some(root) = self.next_root(shared) else {
                break;
            };
            match self.all.get_mut(slot) {
                Some(old) => *old = root,
                None => self.all.push(root),
            }
        }
        if self.peers().ne(before.iter().copied()) {
            self.announce(shared, before);
        }
        self.repeat(shared);
    }

    /// The slots whose roots have to go.
    fn failed(&self, shared: &Shared) -> Vec<usize> {
        let now = shared.now();
        let link = |root: &Root| {
            shared
                .context
                .links
                .find(root.peer)
                .filter(|it| shared.is_usable(*it))
        };
        let has_given =
            |root: &Root| link(root).is_some_and(|it| shared.links[it].delivered.is_some());
        let voters = self.all.iter().filter(|it| has_given(it));
        let reports: BTreeMap<PeerId, RootReport> = voters
            .filter_map(|it| Some((it.peer, it.report?)))
            .collect();
        let votes = |slot: usize, set: fn(&RootReport) -> SlotSet| {
            let others = reports
                .iter()
                .filter(|(voter, _)| **voter != self.all[slot].peer);
            others
                .filter(|(_, it)| set(it).contains(slot as u8))
                .count()
        };
        let receivers = reports
            .values()
            .filter(|it| it.served.len() >= shared.k / 2)
            .count();
        let (mut gone, mut accused) = (Vec::new(), Vec::new());
        for (slot, root) in self.all.iter().enumerate() {
            let (age, served, failed) = (
                now.since(root.since),
                votes(slot, |it| it.served),
                votes(slot, |it| it.failed),
            );
            if link(root).is_none()
                || root.is_silent(now)
                || age >= shared.stretched(TIMEOUT) && !has_given(root)
            {
                gone.push(slot);
            } else if age >= GRACE && failed > served.max(reports.len() / BYZANTINE_PART)
                || age >= TRIAL && served == 0 && receivers * 2 > reports.len()
            {
                accused.push(slot);
            }
        }
        let are_few_new = self.all.iter().filter(|it| now < it.since + GRACE).count()
            * BYZANTINE_PART
            < self.all.len();
        gone.extend(
            accused
                .into_iter()
                .take(if are_few_new { AT_ONCE } else { 0 }),
        );
        gone
    }

    fn tell(&self, shared: &mut Shared, mut peers: Vec<PeerId>) {
        peers.sort_unstable();
        peers.dedup();
        let links: Vec<LinkId> = peers
            .iter()
            .filter_map(|it| shared.context.links.find(*it))
            .collect();
        let roots = Message::Roots {
            stream: shared.stream,
            serial: self.serial,
            roots: self.peers().collect(),
        };
        shared.context.signal(links, &roots);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_most_roots_together_can_report_a_shortage() {
        let playing = |short: u8, waiting: u8, age: Duration| {
            let root = |number| Root {
                peer: PeerId([number; 32]),
                since: Time::ZERO,
                is_new: true,
                reported: Time::ZERO,
                report: None,
                shortage: None,
            };
            let mut roots = Roots {
                all: (0..20).map(root).collect(),
                ..Roots::default()
            };
            for number in (0..short).chain(20..40) {
                roots.on_shortage(Time::ZERO, PeerId([number; 32]), number < waiting);
            }
            roots.playing_percent(Time::ZERO + age)
        };
        assert_eq!(playing(10, 10, TIMEOUT), None);
        assert_eq!(playing(20, 0, TIMEOUT), None);
        assert_eq!(playing(11, 5, TIMEOUT), Some(75));
        assert_eq!(playing(11, 5, TRIAL), None);
    }
}
