//! How members serve peers that come to them.
//!
//! - **guests**: a peer waits here for a place → each member keeps a link with it for 30 s. Of peers that only watch,
//!   or have waited for ten minutes, it takes one per eight members. It hosts no free rider for ten minutes.
//! - A visitor connects → tell it the cluster's epoch, and end its visit after 30 s. If there are too many, the oldest
//!   makes room: after 1 s for a new key, after 10 s for one that was here before.

use super::Join;
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::command::{self, ClusterCommand},
    context::PeerContext,
    io::Refusal,
    message::Message,
};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The most visitors at once, and how long one may stay that is no guest.
const MAX_VISITORS: usize = 64;
const VISIT: Duration = Duration::from_secs(30);
/// A visitor has this long to be referred to others before it has to make room.
const SHORTEST_VISIT: Duration = Duration::from_secs(1);
/// The same if the one that comes was here before.
const SHORT_VISIT: Duration = Duration::from_secs(10);
/// The most former visitors that are remembered.
const MAX_FORMER: usize = 4096;

/// How long a guest is served after its last visit message.
const STAY: Duration = Duration::from_secs(30);
/// The most waiting guests with which one member keeps a link.
const MAX_WAITING: usize = 32;
/// Of guests that only watch, a cluster serves one for every eight members, rounded up, in the order in which they
/// came.
const MEMBERS_PER_WATCHER: usize = 8;
/// A guest that waits for longer than this counts as one that only watches. Members remember it for this long after its
/// last visit.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The most guests that are remembered.
const MAX_SEEN: usize = 64;

/// Peers that connected without being wanted.
#[derive(Default)]
pub(super) struct Visitors {
    /// Those that may only ask the way, and when they came.
    passing: BTreeMap<PeerId, Time>,
    /// The keys that have visited.
    former: BTreeSet<PeerId>,
    guests: Guests,
}

impl Visitors {
    /// When the next of them has to leave.
    pub fn due(&self) -> Time {
        let came = self.passing.values().min();
        let leaves = came.map_or(Time::NEVER, |came| *came + VISIT);
        leaves.min(self.guests.due())
    }

    /// All of them.
    pub fn all(&self) -> impl Iterator<Item = PeerId> {
        let guests = self.guests.served();
        let guests = guests.filter(|guest| !self.passing.contains_key(guest));
        self.passing.keys().copied().chain(guests)
    }

    /// Those that are guests, in ascending order.
    pub fn guests(&self) -> Vec<PeerId> {
        self.guests.served().collect()
    }

    /// Ends visits that lasted long enough, and chooses the guests of a cluster with this many members.
    pub fn end_visits(&mut self, members: usize, now: Time) {
        self.passing.retain(|_, came| now < *came + VISIT);
        self.guests.choose(members, now);
    }

    /// Lets a visitor in, if there is room. Peers without a place come again and again, and must not keep out newcomers.
    fn let_in(&mut self, peer: PeerId, most: usize, now: Time) -> bool {
        if self.passing.len() >= most {
            let oldest = self.passing.iter().map(|(peer, came)| (*came, *peer)).min();
            let least = match self.former.contains(&peer) {
                true => SHORT_VISIT,
                false => SHORTEST_VISIT,
            };
            let Some((_, oldest)) = oldest.filter(|(came, _)| *came + least <= now) else {
                return false;
            };
            self.passing.remove(&oldest);
        }
        if self.former.len() >= MAX_FORMER {
            self.former.clear();
        }
        self.former.insert(peer);
        self.passing.insert(peer, now);
        true
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId, now: Time) {
        self.passing.remove(&peer);
        self.guests.leave(peer, now);
    }
}

impl Join {
    /// A peer has connected without being wanted.
    pub fn on_visitor(&mut self, context: &mut PeerContext, peer: PeerId) {
        // The whole audience knows the address of the owner.
        let is_owner = context.view.founding.owner() == Some(context.me);
        let most = MAX_VISITORS << u8::from(is_owner);
        let is_new = context.links.find(peer).is_none() && !context.view.founding.excludes(peer);
        if is_new && self.visitors.let_in(peer, most, context.now) {
            self.follow_contacts(context);
        }
    }

    /// Tells a visitor which cluster it has come to.
    pub(super) fn greet(&self, context: &mut PeerContext, peer: PeerId) {
        let home = self.home.as_deref();
        // In a cluster that decides nothing any more nobody finds a place.
        let home = home.filter(|home| home.is_member() && !home.needs_others());
        let is_visitor = self.visitors.passing.contains_key(&peer);
        if let Some(home) = home.filter(|_| is_visitor) {
            let (cluster, epoch) = (home.cluster(), home.epoch());
            self.lineages.tell(context, home, &[peer]);
            let announce = Message::EpochAnnounce { cluster, epoch };
            context.tell(&[peer], &announce, Bytes::new());
        }
    }

    /// A peer waits here for a place, or only watches. Serve it from now on, unless there are too many, whatever the
    /// cluster decides, and even if it decides nothing.
    pub fn on_visit(
        &mut self,
        context: &mut PeerContext,
        from: PeerId,
        watches: bool,
        body: &[u8],
    ) -> Result<(), Refusal> {
        let now = context.now;
        let ClusterCommand::Ask(ask) = command::received(body)? else {
            return Err(Refusal::Malformed);
        };
        let Some(home) = &mut self.home else {
            return Ok(());
        };
        home.welcome(now, from, &ask)?;
        if context.free_riders.contains(from, now) {
            return Err(Refusal::NotOwed);
        }
        let members = home.size();
        self.visitors.guests.receive(from, watches, members, now)?;
        self.follow_contacts(context);
        Ok(())
    }
}

/// Peers without a place that visit this one.
#[derive(Default)]
struct Guests(BTreeMap<PeerId, Guest>);

struct Guest {
    since: Time,
    /// When its stay ends, unless it sends another visit message.
    until: Time,
    watches: bool,
    served: bool,
}

impl Guests {
    /// A visit message arrives. It tells whether the peer only watches.
    fn receive(
        &mut self,
        peer: PeerId,
        watches: bool,
        members: usize,
        now: Time,
    ) -> Result<(), Refusal> {
        if self.0.len() >= MAX_SEEN && !self.0.contains_key(&peer) {
            let first_gone = self
                .0
                .iter()
                .map(|(peer, guest)| (guest.until, *peer))
                .min();
            let first_gone = first_gone.filter(|(until, _)| *until <= now);
            self.0
                .remove(&first_gone.ok_or(Refusal::TooManyRequests)?.1);
        }
        let guest = self.0.entry(peer).or_insert(Guest {
            since: now,
            until: now,
            watches,
            served: false,
        });
        (guest.until, guest.watches) = (now + STAY, watches);
        self.choose(members, now);
        Ok(())
    }

    /// It is gone.
    fn leave(&mut self, peer: PeerId, now: Time) {
        if let Some(guest) = self.0.get_mut(&peer) {
            (guest.until, guest.served) = (guest.until.min(now), false);
        }
    }

    /// Those that are served.
    fn served(&self) -> impl Iterator<Item = PeerId> {
        let served = self.0.iter().filter(|(_, guest)| guest.served);
        served.map(|(peer, _)| *peer)
    }

    /// When the next guest's stay ends, unless it sends another visit message.
    fn due(&self) -> Time {
        let served = self.0.values().filter(|guest| guest.served);
        let until = served.map(|guest| guest.until);
        until.min().unwrap_or(Time::NEVER)
    }

    /// Chooses the guests to serve, in a cluster with this many members.
    fn choose(&mut self, members: usize, now: Time) {
        self.0.retain(|_, guest| now < guest.until + TIMEOUT);
        let mut order: Vec<(Time, PeerId)> = (self.0.iter())
            .map(|(peer, guest)| (guest.since, *peer))
            .collect();
        order.sort_unstable();
        let (mut waiting, mut watching) = (MAX_WAITING, members.div_ceil(MEMBERS_PER_WATCHER));
        for (since, peer) in order {
            let Some(guest) = self.0.get_mut(&peer) else {
                continue;
            };
            let left = match guest.watches || since + TIMEOUT <= now {
                true => &mut watching,
                false => &mut waiting,
            };
            guest.served = now < guest.until && *left > 0;
            *left -= usize::from(guest.served);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(second: u64) -> Time {
        Time::ZERO + Duration::from_secs(second)
    }

    fn peer(number: u8) -> PeerId {
        PeerId([number; 32])
    }

    fn served(guests: &Guests) -> Vec<u8> {
        guests.served().map(|peer| peer.0[0]).collect()
    }

    #[test]
    fn a_cluster_serves_few_watchers_in_the_order_in_which_they_came() {
        let mut guests = Guests::default();
        for number in 1..=4 {
            let now = second(number.into());
            guests.receive(peer(5 - number), true, 16, now).unwrap();
        }
        guests.receive(peer(9), false, 16, second(5)).unwrap();
        assert_eq!(served(&guests), [3, 4, 9]);
        guests.leave(peer(4), second(6));
        guests.choose(16, second(6));
        assert_eq!(served(&guests), [2, 3, 9]);
        // It comes back and is still the first.
        guests.receive(peer(4), true, 16, second(7)).unwrap();
        assert_eq!(served(&guests), [3, 4, 9]);
        assert_eq!(guests.due(), second(32));
        guests.choose(16, second(60));
        assert_eq!(served(&guests), []);
    }

    #[test]
    fn a_guest_that_waits_too_long_counts_as_a_watcher() {
        let mut guests = Guests::default();
        for time in (0..700).step_by(12).map(second) {
            for number in [1, 2] {
                guests.receive(peer(number), false, 8, time).unwrap();
            }
            let all = match time < second(0) + TIMEOUT {
                true => vec![1, 2],
                false => vec![1],
            };
            assert_eq!(served(&guests), all, "{time:?}");
        }
    }

    #[test]
    fn visitors_make_room_for_new_keys_first_and_for_everybody_in_time() {
        let mut visitors = Visitors::default();
        let mut come = |number, time| visitors.let_in(peer(number), MAX_VISITORS, second(time));
        assert!((0..MAX_VISITORS as u8).all(|number| come(number, 0)));
        assert!(!come(200, 0) && come(200, 1));
        assert!(!come(0, 9) && come(0, 10));
        assert_eq!(visitors.all().count(), MAX_VISITORS);
    }

    #[test]
    fn the_number_of_guests_is_bounded() {
        let mut guests = Guests::default();
        let come = |guests: &mut Guests, number, now| guests.receive(peer(number), false, 8, now);
        assert!((0..MAX_SEEN as u8).all(|number| come(&mut guests, number, second(1)).is_ok()));
        assert_eq!(served(&guests).len(), MAX_WAITING);
        assert!(come(&mut guests, 200, second(2)).is_err());
        assert!(come(&mut guests, 1, second(2)).is_ok());
        guests.leave(peer(7), second(3));
        assert!(come(&mut guests, 200, second(3)).is_ok());
        assert_eq!(guests.0.len(), MAX_SEEN);
    }
}
