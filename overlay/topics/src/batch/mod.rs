//! Records, and the batches in which they travel and are stored.
//!
//! A batch has two parts, hashed apart: its keys, and everything else. So a table can drop values that newer ones have
//! replaced, and everybody can still check which keys they had. With raised limits a table's values come in chunks that are
//! hashed apart too, so one value that is still needed does not keep all others.

mod values;

use bytes::Bytes;
use hamlet_consensus::wire::{decode, encode};
use hamlet_overlay::{
    base::hash::{Domain, Hash},
    topic::{BatchName, Mutant},
};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use values::Values;

/// The most bytes of key, value and headers in a record.
pub const MAX_RECORD_BYTES: usize = 1_000 << 10;
/// The same before a cluster has [raised limits](hamlet_overlay::topic::Ledger::has_raised_limits), and the longest key.
pub const SMALL_RECORD_BYTES: usize = 8 << 10;
/// The largest batch of several records: with what goes around it, it fills a page of 128 KiB.
pub(crate) const MAX_BATCH_BYTES: usize = 120 << 10;
/// The largest chunk of several records.
const CHUNK_BYTES: usize = 1 << 10;
/// What a record and a header take besides their bytes, at most.
const RECORD_OVERHEAD: usize = 20;
const HEADER_OVERHEAD: usize = 7;

/// One entry of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// What it is about.
    pub key: Option<Bytes>,
    /// Its content. In a table a record without one deletes its key.
    pub value: Option<Bytes>,
    /// Names and values besides.
    pub headers: Headers,
    /// Its writer's time, in milliseconds since 1970. Without one, readers get the cluster's.
    pub unix_ms: Option<u64>,
}

/// Names and values.
pub type Headers = Vec<(String, Option<Bytes>)>;

impl Record {
    /// A record with nothing but a value.
    pub fn of(value: impl Into<Bytes>) -> Record {
        Record {
            value: Some(value.into()),
            ..Record::default()
        }
    }

    /// The bytes of its key, value and headers.
    pub fn bytes(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| HEADER_OVERHEAD + name.len() + length(value));
        length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }

    /// The room that it takes in a batch.
    pub fn size(&self) -> usize {
        RECORD_OVERHEAD + self.bytes()
    }

    /// Whether a cluster with raised limits takes it. Keys go into indexes and each header takes memory, so these stay few.
    pub fn fits(&self) -> bool {
        let key = self.key.as_ref().map_or(0, Bytes::len);
        self.bytes() <= MAX_RECORD_BYTES
            && key + HEADER_OVERHEAD * self.headers.len() <= SMALL_RECORD_BYTES
    }
}

/// Cuts records into the fewest runs of at most this size. A larger record stands alone.
fn runs(mut records: &[Record], most: usize) -> impl Iterator<Item = &[Record]> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fit = records.iter().take_while(|record| {
            bytes += record.size();
            bytes <= most
        });
        records.split_off(..fit.count().max(1))
    })
}

/// Records in a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    keys: Bytes,
    rest: Rest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Rest {
    Kept(Values),
    Dropped(Hash),
    /// Each with the number of its records.
    Chunked(Vec<(u32, Chunk)>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Chunk {
    Kept(Values),
    Dropped(Hash),
}

impl Chunk {
    fn values(&self) -> Option<&Values> {
        match self {
            Chunk::Kept(values) => Some(values),
            Chunk::Dropped(_) => None,
        }
    }

    fn hash(&self) -> Hash {
        match self {
            Chunk::Kept(values) => values.hash(),
            Chunk::Dropped(hash) => *hash,
        }
    }
}

impl Batch {
    /// Puts records, of which none is too large, into as few batches as hold them.
    pub fn pack(records: &[Record]) -> Vec<(BatchName, Batch)> {
        Batch::pack_in(records, false)
    }

    /// The same, in chunks if asked.
    pub(crate) fn pack_in(records: &[Record], in_chunks: bool) -> Vec<(BatchName, Batch)> {
        let batches = runs(records, MAX_BATCH_BYTES).map(|these| {
            let keys: Vec<_> = these.iter().map(|record| &record.key).collect();
            let chunk = |run: &[Record]| (run.len() as u32, Chunk::Kept(Values::pack(run)));
            let rest = match in_chunks && runs(these, CHUNK_BYTES).nth(1).is_some() {
                true => Rest::Chunked(runs(these, CHUNK_BYTES).map(chunk).collect()),
                false => Rest::Kept(Values::pack(these)),
            };
            let batch = Batch {
                keys: encode(&keys).into(),
                rest,
            };
            (batch.name(these), batch)
        });
        batches.collect()
    }

    /// The keys of its records.
    pub fn keys(&self) -> Option<Vec<Option<Bytes>>> {
        decode(&self.keys).ok()
    }

    /// Its records; `None` if any was dropped, or it is no batch.
    pub fn records(&self) -> Option<Vec<Record>> {
        self.entries()?.into_iter().collect()
    }

    /// Its records, with `None` for each that was dropped. `None` as a whole if it is no batch.
    pub fn entries(&self) -> Option<Vec<Option<Record>>> {
        // Checked before anything is decompressed.
        (self.expanded_size()? <= MAX_RECORD_BYTES + MAX_RECORD_BYTES / 100).then_some(())?;
        let mut keys = self.keys()?.into_iter();
        let mut entries = Vec::with_capacity(keys.len());
        for (count, values) in self.parts() {
            let count = count.map_or(keys.len(), |count| count as usize);
            (count <= keys.len()).then_some(())?;
            let keys = keys.by_ref().take(count);
            match values {
                Some(values) => entries.extend(values.unpack(keys)?.map(Some)),
                None => entries.extend(keys.map(|_| None)),
            }
        }
        (keys.len() == 0).then_some(entries)
    }

    /// Whether it is whole, within all limits, and all that a writer says of it is true.
    pub fn is_valid(&self, name: &BatchName) -> bool {
        self.is_valid_in(name, true)
    }

    /// The same in a cluster that has raised limits, or not.
    pub(crate) fn is_valid_in(&self, name: &BatchName, has_raised_limits: bool) -> bool {
        let most = match name.count {
            1 if has_raised_limits => MAX_RECORD_BYTES + RECORD_OVERHEAD,
            _ => MAX_BATCH_BYTES,
        };
        let slack = most / if self.is_chunked() { 20 } else { 100 };
        let fits = |record: &Record| {
            record.fits() && (has_raised_limits || record.bytes() <= SMALL_RECORD_BYTES)
        };
        name.count > 0
            && name.bytes as usize <= most
            && (has_raised_limits || !self.is_chunked())
            && self
                .expanded_size()
                .is_some_and(|size| size <= most + slack)
            && (self.records())
                .is_some_and(|records| records.iter().all(fits) && self.name(&records) == *name)
    }

    /// Whether it is the batch of a name that a quorum has found valid. Only a table's may lack values.
    pub fn is(&self, name: &BatchName, in_table: bool) -> bool {
        (self.hash() == name.hash || Mutant::TrustBatches.is_on()) && (in_table || self.is_whole())
    }

    /// The same batch with nothing but its keys.
    pub fn hollow(&self) -> Batch {
        Batch {
            keys: self.keys.clone(),
            rest: Rest::Dropped(self.rest_hash()),
        }
    }

    /// The same batch with only the chunks that are needed, by their places.
    pub fn thinned(&self, mut is_needed: impl FnMut(usize) -> bool) -> Batch {
        let mut batch = self.clone();
        if let Rest::Chunked(chunks) = &mut batch.rest {
            for (place, (_, chunk)) in chunks.iter_mut().enumerate() {
                if !is_needed(place) {
                    *chunk = Chunk::Dropped(chunk.hash());
                }
            }
        }
        batch
    }

    /// Whether none of its values was dropped.
    pub(crate) fn is_whole(&self) -> bool {
        self.parts().all(|(_, values)| values.is_some())
    }

    pub(crate) fn is_chunked(&self) -> bool {
        matches!(self.rest, Rest::Chunked(_))
    }

    /// For each chunk, the places of its records, and its size unless it was dropped.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = (Range<u32>, Option<usize>)> {
        self.parts().scan(0u32, |next, (count, values)| {
            let first = std::mem::replace(next, next.checked_add(count?)?);
            Some((first..*next, values.map(Values::size)))
        })
    }

    /// About the bytes that it takes.
    pub fn size(&self) -> usize {
        let sizes =
            (self.parts()).map(|(_, values)| values.map_or(size_of::<Hash>(), Values::size));
        self.keys.len() + sizes.sum::<usize>()
    }

    /// The greater of that and the size of its values after decompression.
    fn expanded_size(&self) -> Option<usize> {
        let mut kept = self.parts().filter_map(|(_, values)| values);
        let plain = kept.try_fold(0usize, |sum, values| sum.checked_add(values.plain_size()?));
        Some(plain?.max(self.size()))
    }

    /// Its values in parts, each with the number of its records if it is a chunk.
    fn parts(&self) -> impl Iterator<Item = (Option<u32>, Option<&Values>)> {
        let (all, chunks) = match &self.rest {
            Rest::Kept(values) => (Some((None, Some(values))), &[][..]),
            Rest::Dropped(_) => (Some((None, None)), &[][..]),
            Rest::Chunked(chunks) => (None, &chunks[..]),
        };
        let chunks = chunks
            .iter()
            .map(|(count, chunk)| (Some(*count), chunk.values()));
        all.into_iter().chain(chunks)
    }

    fn name(&self, records: &[Record]) -> BatchName {
        let keys = records.iter().filter_map(|record| record.key.as_ref());
        let buckets = keys.map(|key| 1 << (Domain::TopicBatch.hash_one(key).0[0] % 64));
        BatchName {
            hash: self.hash(),
            count: records.len() as u32,
            bytes: records.iter().map(Record::size).sum::<usize>() as u32,
            buckets: buckets.fold(0, |all, one: u64| all | one),
        }
    }

    fn hash(&self) -> Hash {
        Domain::TopicBatch.hash(&[&self.rest_hash().0, &self.keys])
    }

    fn rest_hash(&self) -> Hash {
        match &self.rest {
            Rest::Kept(values) => values.hash(),
            Rest::Dropped(hash) => *hash,
            // In another domain, so that the list cannot be passed off as values.
            Rest::Chunked(chunks) => {
                let list = chunks.iter().map(|(count, chunk)| (count, chunk.hash()));
                Domain::TopicNode.hash_one(&encode(&list.collect::<Vec<_>>()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_consensus::test_kit::Dice;

    #[test]
    fn records_come_out_as_they_went_in_and_no_changed_batch_keeps_its_name() {
        for seed in 0..60 {
            let dice = &mut Dice::new(seed, 0);
            let (longest, count) = [(1, 9_000), (300, 500), (2_700, 90)][seed as usize % 3];
            let in_chunks = seed % 2 == 1;
            let bytes = |dice: &mut Dice| {
                dice.chance(900).then(|| {
                    (0..dice.below(longest))
                        .map(|_| dice.word() as u8)
                        .collect()
                })
            };
            let record = |_| Record {
                key: bytes(dice),
                value: bytes(dice),
                headers: (0..dice.below(2))
                    .map(|_| (String::new(), bytes(dice)))
                    .collect(),
                unix_ms: Some(dice.word()),
            };
            let records: Vec<Record> = (0..count).map(record).collect();
            let mut again = Vec::new();
            for (name, batch) in Batch::pack_in(&records, in_chunks) {
                assert_eq!(
                    batch.is_valid_in(&name, false),
                    !batch.is_chunked(),
                    "seed {seed}"
                );
                let thinned = batch.thinned(|place| place != 1);
                assert!(thinned.is(&name, true), "seed {seed}");
                assert_eq!(thinned.is(&name, false), !batch.is_chunked(), "seed {seed}");
                let dropped = batch.chunks().nth(1).unwrap_or_default().0;
                let expected = (0..).zip(batch.records().unwrap());
                let expected =
                    expected.map(|(place, it)| (!dropped.contains(&place)).then_some(it));
                assert!(expected.eq(thinned.entries().unwrap()), "seed {seed}");
                assert!(
                    batch.is_valid(&name)
                        && !batch.is_valid(&BatchName {
                            count: name.count + 1,
                            ..name
                        }),
                    "seed {seed}"
                );
                assert!(
                    batch.hollow().is(&name, true) && !batch.hollow().is(&name, false),
                    "seed {seed}"
                );
                let mut bytes = encode(&batch);
                let place = dice.below(bytes.len() as u64) as usize;
                bytes[place] ^= 1 << dice.below(8);
                assert!(
                    !decode(&bytes).is_ok_and(|it: Batch| it.is_valid(&name) || it.is(&name, true)),
                    "seed {seed}"
                );
                again.extend(batch.records().unwrap());
            }
            assert!(again == records, "seed {seed}");
        }
    }

    #[test]
    fn the_largest_record_fits_a_message_and_needs_raised_limits() {
        let dice = &mut Dice::new(0, 0);
        let headers =
            vec![(String::new(), Some(Bytes::new())); SMALL_RECORD_BYTES / HEADER_OVERHEAD];
        let mut record = Record {
            headers,
            ..Record::default()
        };
        let value = (record.bytes()..MAX_RECORD_BYTES).map(|_| dice.word() as u8);
        record.value = Some(value.collect());
        let packed = Batch::pack(&[Record::of("a"), record.clone(), Record::of("b")]);
        let (name, batch) = &packed[1];
        assert!(batch.is_valid(name) && !batch.is_valid_in(name, false));
        // With the way to the root of the largest tree.
        let way = vec![Hash::default(); 2 * 64 + 16];
        let (_, again): (Vec<Hash>, Batch) = decode(&encode(&(way, batch))).unwrap();
        assert!(again.records() == Some(vec![record]));

        let key = Some(vec![0; SMALL_RECORD_BYTES + 1].into());
        let long_key = Record {
            key,
            ..Record::default()
        };
        for record in [long_key, Record::of(vec![0; MAX_RECORD_BYTES + 1])] {
            let (name, batch) = Batch::pack(&[record]).remove(0);
            assert!(!batch.is_valid(&name));
        }
    }
}
