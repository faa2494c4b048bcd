//! The links of a peer: everybody it exchanges messages with, under small dense numbers.

use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    message::{MAX_NOTICES, Notice},
};
use std::collections::VecDeque;

/// The number of a link within its peer. It is reused some time after the link was last wanted.
pub(crate) type LinkId = usize;

/// A set of links, one bit each. Every arriving frame is looked up in several, so the first 64 links, which suffice for
/// most peers, lie in the set itself.
#[derive(Default)]
pub(crate) struct LinkSet {
    first: u64,
    others: Vec<u64>,
}

impl LinkSet {
    pub fn contains(&self, link: LinkId) -> bool {
        let word = match (link / 64).checked_sub(1) {
            None => self.first,
            Some(place) => self.others.get(place).copied().unwrap_or_default(),
        };
        word >> (link % 64) & 1 == 1
    }

    /// Adds a link. Returns whether it is new.
    pub fn insert(&mut self, link: LinkId) -> bool {
        let new = !self.contains(link);
        *self.word(link) |= 1 << (link % 64);
        new
    }

    pub fn remove(&mut self, link: LinkId) {
        *self.word(link) &= !(1 << (link % 64));
    }

    /// Adds or removes a link.
    pub fn set(&mut self, link: LinkId, is_in: bool) {
        self.remove(link);
        *self.word(link) |= u64::from(is_in) << (link % 64);
    }

    fn word(&mut self, link: LinkId) -> &mut u64 {
        let Some(place) = (link / 64).checked_sub(1) else {
            return &mut self.first;
        };
        if self.others.len() <= place {
            self.others.resize(place + 1, 0);
        }
        &mut self.others[place]
    }
}

/// All links of a peer.
#[derive(Default)]
pub(crate) struct Links {
    /// The peer that each link leads to.
    peers: Vec<PeerId>,
    /// When anything last arrived over each.
    heard: Vec<Time>,
    /// The links that are wanted, and those that are connected.
    wanted: LinkSet,
    connected: LinkSet,
    /// The connected links that lead through a relay, and carry no shards.
    relayed: LinkSet,
    /// The links whose peers have shown their credentials, and those of them that only watch.
    admitted: LinkSet,
    watchers: LinkSet,
    /// Notices for each link, to be sent after the present input.
    notices: Vec<Vec<Notice>>,
    /// Peers with the numbers of their links: a hash table with open addressing by key. Its length is a power of two,
    /// and at most half is in use.
    table: Vec<Option<(PeerId, u32)>>,
    /// Links with notices to be sent.
    noticed: Vec<LinkId>,
    /// Links that are not wanted any more, and since when.
    unwanted: VecDeque<(Time, LinkId)>,
}

/// The difference between two sets of wanted links.
#[derive(Default)]
pub(crate) struct Change {
    pub connect: Vec<PeerId>,
    pub release: Vec<PeerId>,
    /// Numbers that belong to other peers now.
    pub reused: Vec<LinkId>,
}

impl Links {
    pub fn len(&self) -> usize {
        self.peers.len()
    }

    /// The peer that a link leads to.
    pub fn peer(&self, link: LinkId) -> PeerId {
        self.peers[link]
    }

    /// The link with `peer`, if it is wanted.
    pub fn find(&self, peer: PeerId) -> Option<LinkId> {
        self.number(peer).filter(|&link| self.wanted.contains(link))
    }

    /// Something arrived over a link.
    pub fn hear(&mut self, link: LinkId, now: Time) {
        self.heard[link] = now;
    }

    /// When anything last arrived from a peer, if there is a link to it.
    pub fn heard(&self, peer: PeerId) -> Option<Time> {
        self.number(peer).map(|link| self.heard[link])
    }

    /// When anything last arrived over a link.
    pub fn heard_over(&self, link: LinkId) -> Time {
        self.heard[link]
    }

    /// The peer of a link has shown its credential, and said whether it only watches.
    pub fn admit(&mut self, link: LinkId, watches: bool) {
        self.admitted.insert(link);
        self.watchers.set(link, watches);
    }

    /// Forgets that a peer has shown its credential, even if its link is no longer wanted.
    pub fn dismiss(&mut self, peer: PeerId) {
        if let Some(link) = self.number(peer) {
            self.admitted.remove(link);
            self.watchers.remove(link);
        }
    }

    /// Whether the peer of a link has shown its credential.
    pub fn is_admitted(&self, link: LinkId) -> bool {
        self.admitted.contains(link)
    }

    /// Whether the peer of a link has said that it passes nothing on.
    pub fn only_watches(&self, link: LinkId) -> bool {
        self.watchers.contains(link)
    }

    /// The links whose peers have shown their credentials.
    pub fn admitted(&self) -> impl Iterator<Item = LinkId> {
        (0..self.len()).filter(|&link| self.is_admitted(link))
    }

    fn number(&self, peer: PeerId) -> Option<LinkId> {
        // Every arriving frame asks this. Nearly always the first place has the answer.
        let mut place = self.place(peer)?;
        loop {
            let (known, link) = self.table[place].as_ref()?;
            if *known == peer {
                return Some(*link as LinkId);
            }
            place = (place + 1) & (self.table.len() - 1);
        }
    }

    /// Where to look for a peer first; `None` while there are no links.
    fn place(&self, peer: PeerId) -> Option<usize> {
        let [a, b, c, d, ..] = peer.0;
        let mask = self.table.len().checked_sub(1)?;
        Some(u32::from_be_bytes([a, b, c, d]) as usize & mask)
    }

    /// Enters a link into the table, which has room for it.
    fn enter(&mut self, link: LinkId) {
        let peer = self.peers[link];
        let Some(mut place) = self.place(peer) else {
            return;
        };
        while self.table[place].is_some() {
            place = (place + 1) & (self.table.len() - 1);
        }
        self.table[place] = Some((peer, link as u32));
    }

    pub fn connected(&self, link: LinkId) -> bool {
        self.connected.contains(link)
    }

    /// Whether a link is connected, and not through a relay.
    pub fn carries_shards(&self, link: LinkId) -> bool {
        self.connected(link) && !self.relayed.contains(link)
    }

    /// The connected peers.
    pub fn connected_peers(&self) -> Vec<PeerId> {
        let links = (0..self.len()).filter(|&link| self.connected(link));
        links.map(|link| self.peer(link)).collect()
    }

    /// How many links are wanted, and how many of them are connected.
    pub fn count(&self) -> (usize, usize) {
        let wanted = (0..self.len()).filter(|&link| self.wanted.contains(link));
        (
            wanted.clone().count(),
            wanted.filter(|&link| self.connected(link)).count(),
        )
    }

    /// Wants exactly the links to these peers, which are in ascending order. Links that have not been wanted for
    /// `quarantine` are not referred to any more, so their numbers are reused.
    pub fn want(&mut self, peers: &[PeerId], now: Time, quarantine: Duration) -> Change {
        let mut change = Change::default();
        for (link, peer) in self.peers.iter().enumerate() {
            if self.wanted.contains(link) && peers.binary_search(peer).is_err() {
                self.wanted.remove(link);
                self.connected.remove(link);
                self.notices[link].clear();
                self.unwanted.push_back((now, link));
                change.release.push(*peer);
            }
        }
        for &peer in peers {
            let link = match (self.number(peer), self.free(now, quarantine)) {
                (Some(link), _) => link,
                (None, Some(link)) => {
                    self.give_anew(link, peer);
                    change.reused.push(link);
                    link
                }
                (None, None) => self.add(peer),
            };
            if self.wanted.insert(link) {
                change.connect.push(peer);
            }
        }
        change
    }

    /// A link whose number may be reused.
    fn free(&mut self, now: Time, quarantine: Duration) -> Option<LinkId> {
        while let Some(&(since, link)) = self.unwanted.front() {
            if self.wanted.contains(link) {
                self.unwanted.pop_front();
            } else {
                return (since + quarantine <= now).then_some(link);
            }
        }
        None
    }

    fn give_anew(&mut self, link: LinkId, peer: PeerId) {
        self.unwanted.pop_front();
        self.dismiss(self.peers[link]);
        self.peers[link] = peer;
        self.heard[link] = Time::ZERO;
        self.fill_table();
    }

    fn fill_table(&mut self) {
        self.table.fill(None);
        (0..self.len()).for_each(|link| self.enter(link));
    }

    fn add(&mut self, peer: PeerId) -> LinkId {
        let link = self.len();
        self.notices.push(Vec::new());
        self.peers.push(peer);
        self.heard.push(Time::ZERO);
        if self.len() * 2 > self.table.len() {
            self.table = vec![None; (self.len() * 4).next_power_of_two()];
            self.fill_table();
        } else {
            self.enter(link);
        }
        link
    }

    /// Frames pass over a link from now on.
    pub fn connect(&mut self, link: LinkId) {
        self.connected.insert(link);
        self.relayed.remove(link);
    }

    /// A link that was just connected leads through a relay.
    pub fn note_relayed(&mut self, link: LinkId) {
        self.relayed.insert(link);
    }

    /// Frames do not pass over it any more.
    pub fn disconnect(&mut self, link: LinkId) {
        self.connected.remove(link);
        self.notices[link].clear();
    }

    /// Queues a notice.
    pub fn notify(&mut self, link: LinkId, notice: Notice) {
        if !self.connected.contains(link) {
            return;
        }
        let notices = &mut self.notices[link];
        if notices.is_empty() {
            self.noticed.push(link);
        }
        notices.push(notice);
    }

    /// The next link with notices, and up to [`MAX_NOTICES`] of them.
    pub fn take_notices(&mut self) -> Option<(LinkId, Vec<Notice>)> {
        while let Some(&link) = self.noticed.last() {
            let notices = &mut self.notices[link];
            let rest = notices.split_off(notices.len().min(MAX_NOTICES));
            let taken = std::mem::replace(notices, rest);
            if notices.is_empty() {
                self.noticed.pop();
            }
            if !taken.is_empty() {
                return Some((link, taken));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u64) -> PeerId {
        let mut id = [0; 32];
        id[..8].copy_from_slice(&number.to_be_bytes());
        PeerId(id)
    }

    #[test]
    fn numbers_are_used_again_after_their_quarantine_and_not_before() {
        let mut links = Links::default();
        let quarantine = Duration::from_secs(10);
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        links.want(&[peer(1), peer(2)], at(0), quarantine);
        let change = links.want(&[peer(2), peer(3)], at(1), quarantine);
        assert_eq!(
            (change.release, change.connect),
            (vec![peer(1)], vec![peer(3)])
        );
        assert_eq!((links.len(), links.find(peer(1))), (3, None));
        // The same peer gets its number back, which is not free any more then.
        let change = links.want(&[peer(1), peer(2), peer(3)], at(2), quarantine);
        assert_eq!(
            (change.connect, links.find(peer(1))),
            (vec![peer(1)], Some(0))
        );
        links.want(&[peer(2), peer(3)], at(3), quarantine);
        links.connect(0);
        let change = links.want(&[peer(2), peer(3), peer(4)], at(12), quarantine);
        assert_eq!((change.reused, links.len()), (vec![], 4));
        let change = links.want(&[peer(2), peer(3), peer(4), peer(5)], at(13), quarantine);
        assert_eq!(change.reused, [0]);
        for (number, link) in [(5, 0), (2, 1), (3, 2), (4, 3)] {
            assert_eq!(links.find(peer(number)), Some(link));
        }
        assert_eq!((links.find(peer(1)), links.len()), (None, 4));
    }

    #[test]
    fn peers_that_come_and_go_for_ever_take_bounded_room() {
        let mut links = Links::default();
        for number in 0..10_000 {
            let now = Time::ZERO + Duration::from_secs(number);
            links.want(
                &[peer(number), peer(number + 1)],
                now,
                Duration::from_secs(20),
            );
            assert_eq!(links.count().0, 2);
        }
        assert!(links.len() < 30 && links.table.len() <= 128);
    }
}
