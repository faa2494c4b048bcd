//! Changes, and their answers.

use super::record::Record;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{
    base::hash::Domain,
    topic::{self, Move, Offsets},
};
use serde::{Deserialize, Serialize};

/// Appends and the move of a cursor, which count together or not at all.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Change {
    pub appends: Vec<Append>,
    /// The move.
    pub cursor: Option<Move>,
}

/// Records for one topic.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Append {
    /// The topic's name.
    pub topic: String,
    pub records: Vec<Record>,
    /// With it, an append that is sent again counts once.
    pub producer: Option<Producer>,
    /// When it is sent again: the topic's end before the first try. Then it is refused if its producer may be forgotten.
    pub first_sent_at: Option<u64>,
    /// It counts only if it lands at this offset.
    pub at: Option<u64>,
    /// In a table: it counts only if none of its keys has a record after this offset.
    pub if_offset: Option<u64>,
}

impl Append {
    /// An append without conditions.
    pub fn to(topic: &str, records: Vec<Record>) -> Append {
        Append {
            topic: topic.to_owned(),
            records,
            ..Append::default()
        }
    }
}

/// A writer that numbers its appends to a topic, from 0.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Producer {
    /// Any text that tells it from others.
    pub id: String,
    /// A greater one shuts out those before.
    #[serde(default)]
    pub epoch: u64,
    /// The number of this append.
    pub number: u64,
}

/// The id under which the log knows a producer.
pub fn producer_id(name: &[u8]) -> [u8; 16] {
    let hash = Domain::TopicWrite.hash_one(name);
    std::array::from_fn(|place| hash.0[place])
}

impl From<Producer> for topic::Producer {
    fn from(Producer { id, epoch, number }: Producer) -> topic::Producer {
        topic::Producer {
            id: producer_id(id.as_bytes()),
            epoch,
            number,
            next: number.wrapping_add(1),
        }
    }
}

/// A change that counts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Done {
    /// The offsets of each append. Of a repeated change only those of its producer are known.
    pub offsets: Vec<Offsets>,
    /// Whether it had counted before.
    pub repeated: bool,
}

/// A mark for the move of a cursor: drawn at random, not 0, and exact in JavaScript.
///
/// # Errors
/// If the system gives no random numbers.
pub fn new_mark() -> Result<u64, Failure> {
    getrandom::u64()
        .map(|drawn| drawn >> 11 | 1)
        .map_err(|error| Failure::new(Kind::Failed, error))
}
