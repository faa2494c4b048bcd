//! Where an audience cannot carry the stream, some viewers wait, so that the others get whole segments.
//!
//! * **giving up**: a receiver decodes next to nothing, and its many parents have nothing to spare → it keeps only one slot, which it
//!   relays. Those with the fewest slots give up first, and others take these. A guest never does: most of its parents
//!   offer it only their allowance, which says nothing of the audience's upload.
//! * **retry**: its parents have enough to spare, or [`RETRY`] has passed → it subscribes again.

use super::{PARENTS, Receiver, Shared};
use crate::{
    base::time::{Duration, Time},
    message::Message,
};

/// A receiver without a slot gives up after this time, and one with nearly enough that much later.
const TIMEOUT: Duration = Duration::from_millis(750);
const MORE_TIME: Duration = Duration::from_secs(2);
/// It starves while it decodes at most one of the segments of this time.
const RECENT: Duration = Duration::from_millis(1_500);
/// With fewer offers it may just not have found the peers that have upload to spare.
const MANY_OFFERS: usize = PARENTS * 3 / 4;
/// While it waits, it looks this often whether its parents have enough to spare.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// Slots that greedy peers hold are not offered, but a subscription takes them away.
const RETRY: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Default)]
pub(super) enum Admission {
    #[default]
    Plays,
    Starves {
        since: Time,
    },
    Waits {
        look_at: Time,
        retry_at: Time,
    },
}

impl Receiver {
    pub fn waits(&self) -> bool {
        matches!(self.admission, Admission::Waits { .. })
    }

    pub(super) fn spare(&self, now: Time) -> usize {
        self.offers(now).map(|it| usize::from(it.1.spare)).sum()
    }

    /// Whether it has many parents, of which hardly any would grant more.
    pub fn finds_no_spare(&self, now: Time) -> bool {
        let offers = self.offers(now).count();
        offers >= MANY_OFFERS && self.spare(now) < offers
    }

    /// Tells the source if it reaches few peers and lacks slots.
    pub(in super::super) fn appeal(&mut self, shared: &mut Shared) {
        let now = shared.now();
        if self.appeal_at <= now && self.is_short(now) && self.has_few_offers(now) {
            self.appeal_at = now + LOOK_EVERY;
            let source = self.links().find(|it| shared.leads_to_source(*it));
            let (stream, waits) = (shared.stream, false);
            (shared.context).signal(source, &Message::Shortage { stream, waits });
        }
    }

    /// How many of the wanted slots it takes now, those that it has as a root included.
    pub(super) fn admit(&mut self, shared: &Shared, wanted: u8, own: u8) -> u8 {
        let (now, held) = (shared.now(), self.granted().len() + own);
        // Peers that are in the same state must not all act at once.
        let jitter = |time: Duration| time + time * u32::from(shared.context.me.0[1]) / 256;
        let recent = shared
            .window
            .values()
            .rev()
            .take_while(|it| now < it.first_seen + shared.stretched(RECENT));
        let starves = held < shared.k
            && !shared.context.partners.is_guest
            && !shared.is_downlink_short
            && recent.filter(|it| it.is_decoded()).count() <= 1;
        let timeout = jitter(TIMEOUT) + MORE_TIME * held.into() / shared.k.into();
        let look_at = now + jitter(LOOK_EVERY);
        self.admission = match self.admission {
            _ if !shared.is_live() => Admission::Plays,
            Admission::Waits { retry_at, .. } if retry_at <= now => Admission::Plays,
            waits @ Admission::Waits { look_at, .. } if now < look_at => waits,
            Admission::Waits { .. } if self.spare(now) > wanted.into() => Admission::Plays,
            Admission::Waits { retry_at, .. } => Admission::Waits { look_at, retry_at },
            _ if !starves => Admission::Plays,
            Admission::Plays => Admission::Starves { since: now },
            Admission::Starves { since } if since + timeout <= now && self.finds_no_spare(now) => {
                let retry_at = now + jitter(RETRY);
                Admission::Waits { look_at, retry_at }
            }
            starves @ Admission::Starves { .. } => starves,
        };
        if self.waits() { 1 } else { wanted }
    }
}
