//! A receipt as a file: what it claims for people to read, and the proof in base64.

use data_encoding::BASE64;
use hamlet_base::error::{Failure, Kind};
use hamlet_consensus::wire::{decode, encode};
use hamlet_overlay::{base::identity::Ed25519Verifier, network::genesis::Network, topic::Offsets};
use hamlet_topics::proof::{Proven, Receipt};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

const FORMAT: u32 = 1;

/// A receipt as a file. It holds the whole batches in which its records lie.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReceiptFile {
    format: u32,
    /// The topic's name.
    pub topic: String,
    /// The offsets of its records.
    pub offsets: Offsets,
    way: Vec<String>,
    parts: Vec<String>,
}

impl ReceiptFile {
    /// The file of a receipt, for as many of these offsets as it reaches.
    pub fn new(topic: String, wanted: Offsets, receipt: &Receipt) -> ReceiptFile {
        fn texts(all: &[impl Serialize]) -> Vec<String> {
            all.iter().map(|one| BASE64.encode(&encode(one))).collect()
        }
        let last = receipt
            .parts
            .last()
            .and_then(|(_, excerpt)| excerpt.entries.last());
        let next = last.map_or(wanted.first, |(leaf, _)| leaf.next().min(wanted.next));
        ReceiptFile {
            format: FORMAT,
            topic,
            offsets: Offsets { next, ..wanted },
            way: texts(&receipt.way),
            parts: texts(&receipt.parts),
        }
    }

    /// Adds the receipt for the offsets that follow.
    pub fn extend(&mut self, more: ReceiptFile) {
        (self.offsets.next, self.way) = (more.offsets.next, more.way);
        self.parts.extend(more.parts);
    }

    /// Checks it, and all that it claims, against the genesis of a network.
    ///
    /// # Errors
    /// Says the first thing that is wrong.
    pub fn verify(&self, network: &Network) -> Result<Proven, Failure> {
        fn values<T: DeserializeOwned>(texts: &[String]) -> Option<Vec<T>> {
            texts
                .iter()
                .map(|text| decode(&BASE64.decode(text.as_bytes()).ok()?).ok())
                .collect()
        }
        if self.format != FORMAT {
            return Err(Failure::new(
                Kind::Input,
                format!(
                    "the receipt has format {}; install a newer Hamlet",
                    self.format
                ),
            ));
        }
        let wrong =
            |why: &str| Failure::new(Kind::Input, format!("the receipt does not hold: {why}"));
        let (way, parts) = values(&self.way)
            .zip(values(&self.parts))
            .ok_or_else(|| wrong("its proof is damaged"))?;
        let mut proven = Receipt { way, parts }
            .verify(network, &Ed25519Verifier)
            .map_err(|why| wrong(&why.to_string()))?;
        let (Offsets { first, next }, claimed) =
            (proven.offsets, self.offsets.first..self.offsets.next);
        if proven.checkpoint.name != self.topic
            || claimed.is_empty()
            || claimed.start < first
            || claimed.end > next
        {
            return Err(wrong(&format!(
                "its proof is for offsets {first} to {} of {}",
                next - 1,
                proven.checkpoint.name
            )));
        }
        proven.offsets = self.offsets;
        proven
            .records
            .retain(|(offset, _)| claimed.contains(offset));
        Ok(proven)
    }
}
