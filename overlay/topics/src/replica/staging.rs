//! Batches that are stored before they have a place in a topic.
//!
//! - **attestation**: a member offers the batches of its next write → check and store them, then sign. Keep them until
//!   that write is decided, or its epoch is over.

use super::context::{Context, MAX_WRITE_BYTES};
use crate::{
    batch::Batch,
    message::{Message, WINDOW, window_share},
    store::{Key, Read, Store, Stored},
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::PeerId,
        time::{Duration, Time},
    },
    topic::{BatchName, MAX_CHANGES_BYTES, Manifest, Standing},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What is staged for one writer at most; small batches count as so many bytes.
const QUOTA_BYTES: usize = 3 * MAX_WRITE_BYTES;
const LEAST_BYTES: usize = 16 << 10;
/// How many writes a member may be ahead of this one: nobody gathers attestations to use later.
const AHEAD: u64 = 3;
/// After this time without a batch, those that were asked for are lost; after several times as long if they are large.
const LOST: Duration = Duration::from_secs(2);

/// A writer, its epoch, and the number of its write.
type WriteName = (PeerId, u64, u64);

#[derive(Serialize, Deserialize)]
struct Staged {
    place: Hash,
    /// The write for which it is kept; `None` if it was fetched for a leaf.
    write: Option<WriteName>,
    bytes: usize,
}

/// An offer whose batches are coming.
struct Arriving {
    manifest: Manifest,
    missing: BTreeMap<Hash, BatchName>,
    asked: BTreeSet<Hash>,
    heard: Time,
}

pub(super) struct Staging {
    staged: BTreeMap<Hash, Staged>,
    arriving: BTreeMap<PeerId, Arriving>,
}

fn name(manifest: &Manifest) -> WriteName {
    (manifest.writer, manifest.epoch, manifest.number)
}

/// Whether a write may still count.
fn is_open(standing: &Standing, (writer, epoch, number): WriteName) -> bool {
    (epoch, number) > (standing.replicas.epoch, standing.ledger.written_by(writer))
}

impl Staging {
    pub fn open(store: &dyn Read) -> Stored<Staging> {
        let staged = Key::Staged(Hash::default())
            .all::<Staged>(store)?
            .into_iter();
        Ok(Staging {
            staged: staged.map(|one| (one.place, one)).collect(),
            arriving: BTreeMap::new(),
        })
    }

    pub fn has(&self, place: &Hash) -> bool {
        self.staged.contains_key(place)
    }

    /// Stores a batch, for a write or for a leaf.
    pub fn put(
        &mut self,
        store: &mut dyn Store,
        manifest: Option<&Manifest>,
        place: Hash,
        batch: &Batch,
    ) -> Stored {
        // If a leaf has claimed it, it must not be swept away.
        if store.get(&Key::Batch(place).bytes())?.is_none() {
            let staged = Staged {
                place,
                write: manifest.map(name),
                bytes: batch.size().max(LEAST_BYTES),
            };
            Key::Batch(place).put(store, batch)?;
            Key::Staged(place).put(store, &staged)?;
            self.staged.insert(place, staged);
        }
        Ok(())
    }

    /// A batch belongs to its leaf from now on.
    pub fn claim(&mut self, store: &mut dyn Store, place: Hash) -> Stored {
        self.staged.remove(&place);
        Key::Staged(place).delete(store)
    }

    /// Deletes the batches that neither an open write nor a recent leaf names.
    pub fn sweep(&mut self, cx: &mut Context) -> Stored {
        let is_over = |staged: &&Staged| {
            !staged
                .write
                .is_some_and(|write| is_open(cx.standing, write))
        };
        let mut over: BTreeSet<Hash> = self
            .staged
            .values()
            .filter(is_over)
            .map(|staged| staged.place)
            .collect();
        for leaf in cx
            .standing
            .ledger
            .topics
            .values()
            .flat_map(|topic| &topic.recent)
        {
            over.remove(&leaf.place);
        }
        for place in over {
            self.claim(cx.store, place)?;
            Key::Batch(place).delete(cx.store)?;
        }
        self.arriving
            .retain(|_, arriving| is_open(cx.standing, name(&arriving.manifest)));
        Ok(())
    }

    pub fn on_offer(
        &mut self,
        cx: &mut Context,
        from: PeerId,
        manifest: Manifest,
        batches: &[Batch],
    ) -> Stored {
        let is_due = manifest.writer == from
            && manifest.number <= cx.standing.ledger.written_by(from) + AHEAD
            && manifest.epoch == cx.standing.replicas.epoch
            && is_open(cx.standing, name(&manifest));
        if !is_due || manifest.batches.len() > MAX_CHANGES_BYTES / size_of::<Hash>() {
            return Ok(());
        }
        let places: Vec<Hash> = manifest.places().collect();
        let largest = manifest.batches.iter().map(window_share).max().unwrap_or(1);
        let is_coming = |arriving: &Arriving| {
            arriving.manifest == manifest && cx.now < arriving.heard + LOST * largest as u32
        };
        if !self.arriving.get(&from).is_some_and(is_coming) {
            let missing = places.iter().copied().zip(manifest.batches.iter().copied());
            let missing = missing.filter(|(place, _)| !self.has(place)).collect();
            self.arriving.insert(
                from,
                Arriving {
                    manifest,
                    missing,
                    asked: BTreeSet::new(),
                    heard: cx.now,
                },
            );
        }
        places
            .into_iter()
            .zip(batches)
            .try_for_each(|(place, batch)| self.on_batch(cx, from, place, batch))
    }

    pub fn on_batch(
        &mut self,
        cx: &mut Context,
        from: PeerId,
        place: Hash,
        batch: &Batch,
    ) -> Stored {
        let Some(mut arriving) = self.arriving.remove(&from) else {
            return Ok(());
        };
        if let Some(name) = arriving.missing.remove(&place) {
            let its = self
                .staged
                .values()
                .filter(|staged| staged.write.is_some_and(|write| write.0 == from));
            if its.map(|staged| staged.bytes).sum::<usize>() > QUOTA_BYTES
                || !batch.is_valid_in(&name, cx.standing.ledger.has_raised_limits)
            {
                return Ok(());
            }
            self.put(cx.store, Some(&arriving.manifest), place, batch)?;
            arriving.asked.remove(&place);
            arriving.heard = cx.now;
        }
        self.arriving.insert(from, arriving);
        Ok(())
    }

    /// Attests the offers that are stored, and asks for more of the others.
    pub fn act(&mut self, cx: &mut Context) {
        self.arriving.retain(
            |&writer,
             Arriving {
                 manifest,
                 missing,
                 asked,
                 ..
             }| {
                let under_way = asked.iter().filter_map(|place| missing.get(place));
                let mut used: usize = under_way.map(window_share).sum();
                let unasked = missing.iter().filter(|(place, _)| !asked.contains(place));
                let fit = unasked.take_while(|(_, batch)| {
                    used += window_share(batch);
                    used <= WINDOW
                });
                let wanted: Vec<Hash> = fit.map(|(place, _)| *place).collect();
                if missing.is_empty() {
                    let attestation = cx.standing.replicas.attest(cx.signer, manifest, cx.report);
                    cx.send([writer], &Message::Stored(manifest.number, attestation));
                } else if !wanted.is_empty() {
                    asked.extend(&wanted);
                    cx.send([writer], &Message::Want(wanted));
                }
                !missing.is_empty()
            },
        );
    }
}
