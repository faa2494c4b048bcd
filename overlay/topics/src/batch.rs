//! Records, and the batches in which they travel and are stored.
//!
//! A batch has two parts, hashed apart: its keys, and everything else. So a table can drop values that newer ones have
//! replaced, and everybody can still check which keys they had.

use bytes::Bytes;
use hamlet_consensus::wire::{decode, encode};
use hamlet_overlay::{
    base::hash::{Domain, Hash},
    topic::{BatchName, Mutant},
};
use serde::{Deserialize, Serialize};

/// The most bytes of key, value and headers in a record.
pub const MAX_RECORD_BYTES: usize = 8 << 10;
/// The largest batch: with what goes around it, it fills a page of 128 KiB.
const MAX_BATCH_BYTES: usize = 120 << 10;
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
}

/// Records in a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    keys: Bytes,
    rest: Rest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Rest {
    /// Compressed with LZ4, after its length.
    Kept(Bytes),
    Dropped(Hash),
}

impl Batch {
    /// Puts records, of which none is too large, into as few batches as hold them.
    pub fn pack(mut records: &[Record]) -> Vec<(BatchName, Batch)> {
        let mut batches = Vec::new();
        while !records.is_empty() {
            let mut bytes = 0;
            let fit = records.iter().take_while(|record| {
                bytes += record.size();
                bytes <= MAX_BATCH_BYTES
            });
            let (these, others) = records.split_at(fit.count().max(1));
            let keys: Vec<_> = these.iter().map(|record| &record.key).collect();
            let rest: Vec<_> = these
                .iter()
                .map(|it| (&it.value, &it.headers, it.unix_ms))
                .collect();
            let rest = lz4_flex::block::compress_prepend_size(&encode(&rest));
            let batch = Batch {
                keys: encode(&keys).into(),
                rest: Rest::Kept(rest.into()),
            };
            batches.push((batch.name(these), batch));
            records = others;
        }
        batches
    }

    /// The keys of its records.
    pub fn keys(&self) -> Option<Vec<Option<Bytes>>> {
        decode(&self.keys).ok()
    }

    /// Its records; `None` if they were dropped, or it is no batch.
    pub fn records(&self) -> Option<Vec<Record>> {
        let Rest::Kept(rest) = &self.rest else {
            return None;
        };
        let (length, rest) = lz4_flex::block::uncompressed_size(rest).ok()?;
        if length.max(self.size()) > MAX_BATCH_BYTES + MAX_BATCH_BYTES / 100 {
            return None;
        }
        let rest: Vec<_> = decode(&lz4_flex::block::decompress(rest, length).ok()?).ok()?;
        let keys = self.keys().filter(|keys| keys.len() == rest.len())?;
        let record = |(key, (value, headers, unix_ms))| Record {
            key,
            value,
            headers,
            unix_ms,
        };
        Some(keys.into_iter().zip(rest).map(record).collect())
    }

    /// Whether it is whole, within all limits, and all that a writer says of it is true.
    pub fn is_valid(&self, name: &BatchName) -> bool {
        self.records().is_some_and(|records| {
            let fit = records
                .iter()
                .all(|record| record.bytes() <= MAX_RECORD_BYTES);
            fit && name.count > 0
                && name.bytes as usize <= MAX_BATCH_BYTES
                && self.name(&records) == *name
        })
    }

    /// Whether it is the batch of a name that a quorum has found valid. Only a table's may be hollow.
    pub fn is(&self, name: &BatchName, in_table: bool) -> bool {
        (self.hash() == name.hash || Mutant::TrustBatches.is_on())
            && (in_table || !self.is_hollow())
    }

    /// The same batch with nothing but its keys.
    pub fn hollow(&self) -> Batch {
        Batch {
            keys: self.keys.clone(),
            rest: Rest::Dropped(self.rest_hash()),
        }
    }

    /// Whether it has nothing but its keys.
    pub fn is_hollow(&self) -> bool {
        matches!(self.rest, Rest::Dropped(_))
    }

    /// About the bytes that it takes.
    pub fn size(&self) -> usize {
        match &self.rest {
            Rest::Kept(rest) => self.keys.len() + rest.len(),
            Rest::Dropped(hash) => self.keys.len() + hash.0.len(),
        }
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
            Rest::Kept(rest) => Domain::TopicBatch.hash_one(rest),
            Rest::Dropped(hash) => *hash,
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
            for (name, batch) in Batch::pack(&records) {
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
}
