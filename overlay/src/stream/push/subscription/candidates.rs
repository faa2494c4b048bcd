//! Candidates: the peers from which a receiver wants offers.
//!
//! * **candidates**: a receiver whose cluster delivers too little asks up to [`CANDIDATES`] connected peers for offers.
//!   Now and then it replaces one that it takes nothing from, more often while it lacks shards. While it starves,
//!   a peer that is heard replaces one that is not at once.

use super::{Providers, StreamState, receiver::Provider};
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
};

const CANDIDATES: usize = 14;
/// A candidate has this long to be of use while the receiver lacks shards, and this long otherwise.
const SHORT_TRIAL: Duration = Duration::from_millis(1500);
const TRIAL: Duration = Duration::from_secs(5);

/// How much a receiver needs further peers, the least first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Appetite {
    /// Its cluster delivers enough.
    None,
    /// It has the subscriptions that it needs; others may be earlier.
    Curious,
    /// It lacks subscriptions, or a choice.
    Short,
    /// It decodes nothing and gets no offers: its peers are cut off, or the source is not publishing.
    Dark,
    /// It decodes nothing, though the stream goes on.
    Starving,
}

impl Providers {
    pub fn appetite(&self, stream: &StreamState, context: &PeerContext) -> Appetite {
        let now = context.now;
        let starves = stream.starves(now);
        let few = self.offers(now).count() < CANDIDATES / 2;
        match self.wanted {
            0 => Appetite::None,
            _ if starves && self.any_offer(now) => Appetite::Starving,
            _ if starves => Appetite::Dark,
            _ if few || self.is_short() => Appetite::Short,
            _ => Appetite::Curious,
        }
    }

    /// Takes further candidates while there is room, and in place of useless ones.
    pub(super) fn choose_candidates(
        &mut self,
        stream: &mut StreamState,
        context: &PeerContext,
        counted: SlotSet,
    ) {
        let now = context.now;
        let is_short = self.is_short();
        let trial = if is_short { SHORT_TRIAL } else { TRIAL };
        let may_replace = self.replace_at <= now;
        let replaces = || may_replace && self.least_useful(stream, now, trial).is_some();
        let starves =
            stream.decoded_at.is_some() && stream.starves(now) && stream.rate.is_live(now);
        if self.all.len() >= CANDIDATES && !starves && !replaces() {
            return;
        }
        let table = context.newest();
        let may = |&link: &LinkId| {
            context.links.carries_shards(link)
                && !self.all.contains_key(&link)
                && !stream.distrusts(link)
                && context.is_admitted(link)
                && !context.links.only_watches(link)
                && self.may_load(stream, context, link, counted)
        };
        // Members of the own cluster come last: they lack the same shards.
        let order = |link: LinkId| {
            let peer = context.links.peer(link);
            let tried = stream.links.get(link).and_then(|state| state.tried);
            let distance = peer.0[0] ^ context.me.0[0];
            (
                !context.is_link_active(link),
                tried,
                peer != stream.source,
                !table.slots_of(link).is_empty(),
                distance,
                link,
            )
        };
        let mut others: Vec<_> = (0..context.links.len()).filter(may).map(order).collect();
        others.sort_unstable();
        let mut replaced = 0;
        for (.., link) in others {
            let is_full = self.all.len() >= CANDIDATES;
            let is_urgent = is_full && starves && context.is_link_active(link);
            if let Some(gone) = is_urgent.then(|| self.unheard(context)).flatten() {
                self.remove(gone);
            } else if is_full {
                let most = if is_short { CANDIDATES / 2 } else { 1 };
                let useless = self.least_useful(stream, now, trial);
                let Some(useless) = useless.filter(|_| may_replace && replaced < most) else {
                    break;
                };
                self.remove(useless);
                self.replace_at = now + trial;
                replaced += 1;
            }
            stream.link(link).tried = Some(now);
            self.all.insert(link, Provider::new(now));
        }
    }

    /// A candidate that has sent nothing lately, and so may have crashed.
    fn unheard(&self, context: &PeerContext) -> Option<LinkId> {
        let mut all = self.all.iter();
        let found = all.find(|(link, one)| one.slots.is_empty() && !context.is_link_active(**link));
        found.map(|(link, _)| *link)
    }

    /// A candidate from which nothing is taken after its trial: one that failed, offers nothing or is full, if any is.
    fn least_useful(&self, stream: &StreamState, now: Time, trial: Duration) -> Option<LinkId> {
        let all = self.all.iter();
        let unused = all.filter(|(_, one)| one.slots.is_empty() && one.since + trial <= now);
        let worth = |(link, one): &(&LinkId, &Provider)| {
            let has_failed = stream
                .links
                .get(**link)
                .is_some_and(|state| state.failures > 0);
            let offers = one.timing(now).is_some();
            (!has_failed, offers, one.spare > 0, one.since)
        };
        unused.min_by_key(worth).map(|(link, _)| *link)
    }
}
