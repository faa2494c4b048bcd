//! Stale steps. A straggler merges while it trains, so its training goes on with a **draft**: the model that it began with. In the
//! end the draft's change is added to the merged model, divided by its staleness: one more than the merges that it has missed.

use super::{Arena, arrival::Arrival};
use serde::{Deserialize, Serialize};

/// The model that a straggler is training.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Draft {
    model: Vec<f32>,
    age: u32,
    staleness: u32,
}

/// A straggler's merged model, while its draft is trained in that place.
pub(super) struct Merged {
    peer: u32,
    model: Vec<f32>,
    age: u32,
    draft: Draft,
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

    /// Puts the drafts of these peers, which are about to be trained, in the places of their merged models.
    pub(super) fn take_up_drafts(&mut self, slot: usize, peers: &[u32]) -> Vec<Merged> {
        let (plane, drafts) = (&mut self.planes[slot], &mut self.timeline.drafts);
        let swap = |&peer: &u32| {
            let (draft, place) = (drafts.remove(&(peer, slot))?, peer as usize);
            let (model, age) = (plane.newest(place).to_vec(), plane.ages(place)[0]);
            plane.replace(place, &draft.model, draft.age);
            Some(Merged {
                peer,
                model,
                age,
                draft,
            })
        };
        peers.iter().filter_map(swap).collect()
    }

    /// Gives these peers their merged models back, with what training has changed in their drafts.
    pub(super) fn add_stale_steps(&mut self, slot: usize, merged: Vec<Merged>) {
        let plane = &mut self.planes[slot];
        for Merged {
            peer,
            mut model,
            age,
            draft,
        } in merged
        {
            let peer = peer as usize;
            let changes = plane.newest(peer).iter().zip(&draft.model);
            for (entry, (trained, began)) in model.iter_mut().zip(changes) {
                *entry += (trained - began) / draft.staleness as f32;
            }
            plane.replace(peer, &model, age.max(plane.ages(peer)[0]));
        }
    }
}
