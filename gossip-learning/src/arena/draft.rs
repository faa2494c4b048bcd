//! Steps that do not count as they are. A straggler merges while it trains, so its training goes on with a **draft**: the model that
//! it began with. In the end the draft's change is added to the merged model, as far as its [staleness](super::Staleness) lets it count.

use super::{Arena, World, arrival::Arrival, clock::MOST_STEPS};
use serde::{Deserialize, Serialize};

/// The model that a straggler, or a client of FedBuff, is training.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Draft {
    pub model: Vec<f32>,
    pub age: u32,
    /// One more than the merges that it has missed.
    pub staleness: u32,
}

/// A peer's merged model, while its draft is trained in that place.
pub(super) struct Merged {
    peer: u32,
    model: Vec<f32>,
    age: u32,
    /// What the training began with, unless that is the merged model.
    draft: Option<Draft>,
    divisor: f32,
}

impl Arena {
    /// Before the merge of what `came`, which is sorted by slot and receiver, keeps the drafts of receivers that are still training.
    pub(super) fn keep_drafts(&mut self, came: &[Arrival]) {
        let timeline = &mut self.timeline;
        for came in came.chunk_by(|a, b| (a.slot, a.to) == (b.slot, b.to)) {
            let Arrival { to, slot, .. } = came[0];
            let (plane, step) = (&self.planes[slot], timeline.steps.get(to as usize));
            if step.is_some_and(|step| step.keeps_training()) {
                let draft = timeline.drafts.entry((to, slot)).or_insert_with(|| Draft {
                    model: plane.newest(to as usize).to_vec(),
                    age: plane.ages(to as usize)[0],
                    staleness: 1,
                });
                draft.staleness += 1;
            }
        }
    }

    /// What the change of the step is divided by that a peer ends now. Byzantine peers never take less than a whole one.
    pub(super) fn divisor(&self, peer: u32, missed: u32, world: World<'_>) -> f32 {
        let clock = self.options.clock.as_ref();
        let Some(clock) = clock.filter(|it| it.is_asynchronous && !self.options.sends_nothing())
        else {
            return 1.0;
        };
        let length = self.length(peer, self.efforts(peer, world), world);
        let least = match self.byzantine[peer as usize] {
            true => self.pace(),
            false => self.timeline.usual.div_ceil(MOST_STEPS),
        };
        (clock.staleness).divisor(
            missed,
            length.max(least),
            (self.timeline.usual, self.pace()),
        )
    }

    /// Sets the merged models of these peers aside, which are about to be trained, unless their steps count as they are.
    pub(super) fn take_up_drafts(
        &mut self,
        (slot, world): (usize, World<'_>),
        peers: &[u32],
    ) -> Vec<Merged> {
        let swap = |&peer: &u32| {
            let draft = self.timeline.drafts.remove(&(peer, slot));
            let missed = draft.as_ref().map_or(0, |draft| draft.staleness - 1);
            let divisor = self.divisor(peer, missed, world);
            if draft.is_none() && divisor == 1.0 {
                return None;
            }
            let (plane, place) = (&mut self.planes[slot], peer as usize);
            let (model, age) = (plane.newest(place).to_vec(), plane.ages(place)[0]);
            if let Some(draft) = &draft {
                plane.replace(place, &draft.model, draft.age);
            }
            Some(Merged {
                peer,
                model,
                age,
                draft,
                divisor,
            })
        };
        peers.iter().filter_map(swap).collect()
    }

    /// Gives these peers their merged models back, with what counts of their steps.
    pub(super) fn add_stale_steps(&mut self, slot: usize, merged: Vec<Merged>) {
        let plane = &mut self.planes[slot];
        for merged in merged {
            let slot = plane.slot(merged.peer as usize);
            let began = merged.draft.as_ref().map_or(&merged.model, |it| &it.model);
            for (trained, (entry, began)) in
                slot.newest.iter_mut().zip(merged.model.iter().zip(began))
            {
                *trained = entry + (*trained - began) / merged.divisor;
            }
            slot.ages[0] = slot.ages[0].max(merged.age);
        }
    }
}
