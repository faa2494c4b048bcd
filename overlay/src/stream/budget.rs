//! The source's budget: what it sends when its uplink does not carry all copies.
//!
//! * **first copies**: one copy of each shard goes to a relay that works. Parity shrinks until these fit into two thirds of
//!   the upload, down to an eighth of a segment, or to one shard if not even that fits into the whole upload.
//! * **further copies**: they get half of what is left, first those of slots that have no working relay here.
//!   Subscriptions and requests get the rest. Members that need their shards but do not relay now may take more: a part
//!   of these shards is of little use.
//! * **frame dropping**: first copies are more than [`BACKLOG`] behind → nothing is sent up to the next keyframe. Viewers get
//!   whole segments instead of too few shards of all. If the uplink does not even carry the stream, dropped segments are not
//!   repaired, so that its queue drains.

use super::duty::Rotation;
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
};

const BACKLOG: Duration = Duration::from_millis(650);
/// A subscribed shard is left out if it would wait this long at the source. Keyframes may take longer than other segments.
pub(super) const SOURCE_PUSH: Duration = Duration::from_millis(1_000);

/// The source's account of its uplink.
#[derive(Default)]
pub(super) struct Budget {
    /// When the first copies so far will have left.
    busy_until: Time,
    is_dropping: bool,
}

impl Budget {
    /// How many shards of the next segment to send, if they are this long; `None` to drop it.
    pub fn shards(
        &mut self,
        context: &PeerContext,
        bytes: usize,
        is_keyframe: bool,
    ) -> Option<usize> {
        let (upload, k) = (&context.upload, context.view.parameters.k);
        let (Some(ceiling), Some(planned)) = (upload.ceiling(), upload.planned_shards(0, k)) else {
            *self = Budget::default();
            return Some(usize::MAX);
        };
        let backlog = self.busy_until.since(context.now);
        self.is_dropping = backlog > BACKLOG || self.is_dropping && !is_keyframe;
        if self.is_dropping {
            return None;
        }
        let least = usize::from(k + k / 8).min(upload.shards_in(ceiling / 8 * 7, k));
        // A segment may be many times as long as the mean.
        let room = (ceiling / 8_000).saturating_mul((BACKLOG - backlog).as_millis() as u64);
        let in_time = usize::try_from(room / bytes.max(1) as u64).unwrap_or(usize::MAX);
        Some(planned.min(in_time).max(least))
    }

    /// First copies of this many bytes are sent.
    pub fn spend(&mut self, context: &PeerContext, bytes: usize) {
        let ceiling = context.upload.ceiling().unwrap_or(u64::MAX).max(1);
        let takes = Duration::from_micros(bytes as u64 * 8_000_000 / ceiling);
        self.busy_until = self.busy_until.max(context.now) + takes;
    }
}

/// A shard, and who gets it.
type Copies = Vec<(u8, LinkId)>;

/// Where the shard of each slot goes if the upload suffices.
#[derive(Default)]
pub(super) struct Routes {
    /// For each slot, the most useful link first.
    pub links: Vec<Vec<LinkId>>,
    /// The slots whose first link is a member of the source's cluster, and those of them with a working relay.
    pub fed: SlotSet,
    pub working: SlotSet,
    /// The source's own slots.
    pub own: SlotSet,
}

impl Routes {
    /// The parity nearest to the wanted one at which first copies fit into the budget, and suffice for decoding.
    pub fn parity_within(&self, rotation: Rotation, wanted: u8, budget: usize) -> u8 {
        let (k, most) = (rotation.k, rotation.n - rotation.k);
        let count = |parity: u8, slots| {
            rotation
                .given_out(parity)
                .intersection(rotation.shards(slots))
                .len()
        };
        let fits = |parity: &u8| usize::from(count(*parity, self.working)) <= budget.max(k.into());
        let parity = (0..=wanted).rfind(fits).unwrap_or(0);
        // The source's slots relay nothing in its own cluster, and `k` shards must be left there.
        let others = SlotSet::below(rotation.n).without(self.own);
        (parity..most)
            .find(|parity| count(*parity, others) >= k)
            .unwrap_or(most)
    }

    /// The first copies of a segment, and the further ones that fit into the budget.
    pub fn copies(&self, rotation: Rotation, parity: u8, budget: usize) -> (Copies, Copies) {
        let (mut first, mut further) = (Vec::new(), Vec::new());
        for shard in rotation.given_out(parity).iter() {
            let slot = rotation.slot(shard);
            for (place, &link) in self.links[usize::from(slot)].iter().enumerate() {
                match place == 0 && self.working.contains(slot) {
                    true => first.push((shard, link)),
                    false => further.push((place, slot, link)),
                }
            }
        }
        // Always the same slots get further copies, so that their columns keep their shapes.
        further.sort_unstable();
        let left = budget.saturating_sub(first.len());
        let missing = usize::from(rotation.k).saturating_sub(first.len());
        let is_fed =
            |&(place, slot, _): &(usize, u8, LinkId)| place == 0 && self.fed.contains(slot);
        further.sort_by_key(|copy| if is_fed(copy) { copy.2 } else { LinkId::MAX });
        let fed = further.iter().filter(|copy| is_fed(copy)).count();
        let fed = fed.min(left.saturating_add(budget.saturating_sub(rotation.k.into()) / 2));
        further.truncate(missing.max(fed).max(left / 2));
        let further = further
            .into_iter()
            .map(|(_, slot, link)| (rotation.shard(slot), link));
        (first, further.collect())
    }
}
