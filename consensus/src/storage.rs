//! The records that must survive a crash, in the order in which they were written.
//!
//! A crash may lose any number of the last records that were not synced yet, and may tear the last one left: its end
//! may be missing or zeros. Any other damage is noticed.

use crate::{
    block::Block,
    certificate::Certificate,
    epoch::Epoch,
    hash::{Domain, Hash},
    vote::SignedVote,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Damaged records. The replica must not run: it could contradict what it signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// A record is not as it was written.
    #[error(
        "record {record} of the agreement store is damaged. With it this member could contradict its own signatures, which \
         counts as misbehaviour. Start with an empty store, as after a lost disk; an older copy lacks the newest votes"
    )]
    Damaged {
        /// The number of the record, from 0.
        record: usize,
    },
    /// The records belong to something else.
    #[error(
        "record {record} of the agreement store is intact but does not belong here: does the store come from another member \
         or version?"
    )]
    Foreign {
        /// The number of the record, from 0.
        record: usize,
    },
}

/// A record of a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Record {
    /// The state that the epoch begins with: the very first record, except in a cluster's first epoch.
    FirstState {
        /// The snapshot.
        snapshot: Bytes,
    },
    /// A sealed snapshot that replaces all records before it, apart from the first state.
    Base {
        /// The seal of the snapshot.
        seal: Certificate,
        /// The snapshot.
        snapshot: Bytes,
    },
    /// A block that this member voted for, or that is committed.
    Block(Arc<Block>),
    /// A vote of this member.
    Vote(SignedVote),
    /// A certificate that this member acted on.
    Certificate(Certificate),
}

/// Frames records so that any damage shows.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Framing {
    epoch: Hash,
    next: u64,
}

/// Length and sequence number before, checksum and a mark after the record.
const HEAD_BYTES: usize = 12;
const SUM_BYTES: usize = 16;
/// A record written to its end ends so; a torn one ends early or in zeros.
const MARK: [u8; 4] = [0x5a, 0xa5, 0x96, 0x69];

impl Framing {
    pub fn new(epoch: &Epoch) -> Framing {
        Framing {
            epoch: epoch.id(),
            next: 0,
        }
    }

    fn sum(&self, head: &[u8], body: &[u8]) -> [u8; SUM_BYTES] {
        let mut hasher = Domain::Record.hasher();
        hasher.update(&self.epoch.0);
        hasher.update(head);
        hasher.update(body);
        let mut sum = [0; SUM_BYTES];
        sum.copy_from_slice(&hasher.finalize().as_bytes()[..SUM_BYTES]);
        sum
    }

    /// The bytes of the next record.
    pub fn frame(&mut self, record: &Record) -> Vec<u8> {
        let mut bytes = vec![0; HEAD_BYTES];
        bytes =
            bincode::serde::encode_into_std_write(record, &mut bytes, bincode::config::standard())
                .map_or_else(|_| Vec::new(), |_| bytes);
        let length = bytes.len().saturating_sub(HEAD_BYTES) as u32;
        if let Some(head) = bytes.first_chunk_mut::<HEAD_BYTES>() {
            head[..4].copy_from_slice(&length.to_le_bytes());
            head[4..].copy_from_slice(&self.next.to_le_bytes());
        }
        self.next += 1;
        let (head, body) = bytes.split_at(HEAD_BYTES.min(bytes.len()));
        let sum = self.sum(head, body);
        bytes.extend_from_slice(&sum);
        bytes.extend_from_slice(&MARK);
        bytes
    }

    /// Starts again with the first record.
    pub fn restart(&mut self) {
        self.next = 0;
    }

    /// The records of these bytes. A torn last one is left out: it was never synced, so nothing that depends on it was
    /// sent.
    pub fn parse(&mut self, stored: &[Vec<u8>]) -> Result<Parsed, StorageError> {
        let mut records = Vec::with_capacity(stored.len());
        for (at, bytes) in stored.iter().enumerate() {
            match self.parse_one(bytes) {
                Ok(record) => records.push(record),
                Err(Torn::Yes) if at + 1 == stored.len() => {
                    return Ok(Parsed {
                        records,
                        torn: true,
                    });
                }
                Err(Torn::Foreign) => return Err(StorageError::Foreign { record: at }),
                Err(_) => return Err(StorageError::Damaged { record: at }),
            }
            self.next += 1;
        }
        Ok(Parsed {
            records,
            torn: false,
        })
    }

    fn parse_one(&self, bytes: &[u8]) -> Result<Record, Torn> {
        let Some((head, rest)) = bytes.split_first_chunk::<HEAD_BYTES>() else {
            return Err(Torn::Yes);
        };
        let length = u32::from_le_bytes([head[0], head[1], head[2], head[3]]) as usize;
        if rest.len() < length + SUM_BYTES + MARK.len() || rest.ends_with(&[0]) {
            return Err(Torn::Yes);
        }
        let (body, tail) = rest.split_at(length);
        if tail != [&self.sum(head, body)[..], &MARK].concat() {
            return Err(Torn::No);
        }
        if head[4..] != self.next.to_le_bytes() {
            return Err(Torn::No);
        }
        match bincode::serde::decode_from_slice(body, bincode::config::standard()) {
            Ok((record, used)) if used == body.len() => Ok(record),
            _ => Err(Torn::Foreign),
        }
    }
}

/// Stored records.
pub(crate) struct Parsed {
    pub records: Vec<Record>,
    /// Whether a torn record at the end was left out.
    pub torn: bool,
}

enum Torn {
    Yes,
    No,
    Foreign,
}
