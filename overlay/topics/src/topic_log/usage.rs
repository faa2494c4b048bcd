//! How much of each chunk of a table's batch is still live, so that a batch is rewritten only once that halves its size.

use crate::batch::Batch;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Usage {
    /// The offset of the batch's first record.
    first: u64,
    chunks: Vec<Chunk>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Chunk {
    /// The place in the batch after its last record.
    end: u32,
    /// How many of its records are not replaced.
    live: u32,
    /// Its size, if it is here.
    bytes: Option<usize>,
}

impl Usage {
    /// Of a batch in which nothing is replaced, if it has chunks.
    pub fn of(first: u64, batch: &Batch) -> Option<Usage> {
        let chunks = batch.chunks().map(|(places, bytes)| Chunk {
            end: places.end,
            live: places.end - places.start,
            bytes,
        });
        batch.is_chunked().then(|| Usage {
            first,
            chunks: chunks.collect(),
        })
    }

    /// Notes that the record at this offset is replaced.
    pub fn replace(&mut self, offset: u64) {
        let is_before = |chunk: &Chunk| self.first + u64::from(chunk.end) <= offset;
        let place = self.chunks.partition_point(is_before);
        if let Some(chunk) = self.chunks.get_mut(place) {
            chunk.live = chunk.live.saturating_sub(1);
        }
    }

    /// Whether a chunk that is needed is not here.
    pub fn lacks(&self) -> bool {
        let mut all = self.chunks.iter();
        all.any(|chunk| chunk.live > 0 && chunk.bytes.is_none())
    }

    /// Whether at least half of the bytes that are here are not needed.
    pub fn is_wasteful(&self) -> bool {
        let bytes = |is_live: bool| -> usize {
            let these = self
                .chunks
                .iter()
                .filter(|chunk| (chunk.live > 0) == is_live);
            these.filter_map(|chunk| chunk.bytes).sum()
        };
        bytes(false) >= bytes(true).max(1)
    }

    /// Drops the chunks that are not needed.
    pub fn thin(&mut self, batch: &Batch) -> Batch {
        for chunk in self.chunks.iter_mut().filter(|chunk| chunk.live == 0) {
            chunk.bytes = None;
        }
        batch.thinned(|place| self.chunks.get(place).is_none_or(|chunk| chunk.live > 0))
    }
}
