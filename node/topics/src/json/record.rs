//! Records.

use bytes::Bytes;
use data_encoding::BASE64;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::topic::Offsets;
use hamlet_topics::{batch, replica::WriteError};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

/// Bytes: a string if they are text, else `{"base64": "…"}`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Data(pub Bytes);

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "write a string, or {\"base64\": \"…\"}")]
enum Written {
    Text(String),
    Binary { base64: String },
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match str::from_utf8(&self.0) {
            Ok(text) if !self.0.contains(&0) => to.serialize_str(text),
            _ => Written::Binary {
                base64: BASE64.encode(&self.0),
            }
            .serialize(to),
        }
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Data, D::Error> {
        Ok(Data(match Written::deserialize(from)? {
            Written::Text(text) => text.into(),
            Written::Binary { base64 } => BASE64
                .decode(base64.as_bytes())
                .map_err(D::Error::custom)?
                .into(),
        }))
    }
}

/// A record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Record {
    /// Its place, for readers.
    pub offset: u64,
    /// Its writer's time, or else the cluster's, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unix_ms: Option<u64>,
    /// What it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Data>,
    /// Its content; none deletes the key of a table.
    pub value: Option<Data>,
    /// Pairs of name and value.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(String, Option<Data>)>,
}

impl Record {
    /// A record with nothing but a value.
    pub fn of(value: impl Into<Bytes>) -> Record {
        Record {
            value: Some(Data(value.into())),
            ..Record::default()
        }
    }

    /// Its key; empty if it has none.
    pub fn key(&self) -> &[u8] {
        self.key.as_ref().map_or(&[], |key| &key.0)
    }

    /// Its value; empty if it has none.
    pub fn value(&self) -> &[u8] {
        self.value.as_ref().map_or(&[], |value| &value.0)
    }

    /// The room that it takes in a change.
    ///
    /// # Errors
    /// If it is larger than a record may be.
    pub fn size(&self) -> Result<usize, WriteError> {
        let record = batch::Record::from(self.clone());
        match record.bytes() <= batch::MAX_RECORD_BYTES {
            true => Ok(record.size()),
            false => Err(WriteError::Record(record.bytes())),
        }
    }
}

impl From<(u64, batch::Record)> for Record {
    fn from((offset, record): (u64, batch::Record)) -> Record {
        let headers = record
            .headers
            .into_iter()
            .map(|(name, value)| (name, value.map(Data)));
        Record {
            offset,
            unix_ms: record.unix_ms,
            key: record.key.map(Data),
            value: record.value.map(Data),
            headers: headers.collect(),
        }
    }
}

impl From<Record> for batch::Record {
    fn from(record: Record) -> batch::Record {
        let bytes = |data: Option<Data>| data.map(|data| data.0);
        let headers = record
            .headers
            .into_iter()
            .map(|(name, value)| (name, bytes(value)));
        batch::Record {
            key: bytes(record.key),
            value: bytes(record.value),
            headers: headers.collect(),
            unix_ms: record.unix_ms,
        }
    }
}

/// Records in the order of their offsets.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Page {
    pub records: Vec<Record>,
    /// The offset from which to go on.
    pub next: u64,
    /// The offset after the topic's last record.
    pub end: u64,
    /// Whether nothing follows that.
    pub closed: bool,
    /// Tells the topic from earlier ones of its name.
    pub topic_id: u64,
}

impl Page {
    /// Fails if it is of another topic than the pages before, whose id is `known`.
    ///
    /// # Errors
    /// If the topic was deleted and created again.
    pub fn check_topic(&self, name: &str, known: &mut Option<u64>) -> Result<(), Failure> {
        match known.replace(self.topic_id) {
            Some(before) if before != self.topic_id => Err(Failure::new(
                Kind::Refused,
                format!(
                    "topic {name} was deleted and created again; run this again to read the new one"
                ),
            )),
            _ => Ok(()),
        }
    }
}

/// The newest records of a table, in the order of their keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Keys {
    pub records: Vec<Record>,
    /// What to ask for as `page`, if there may be more.
    pub page: Option<String>,
}

/// The records from which one was made.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// Their topic, unless it is deleted.
    pub topic: Option<String>,
    /// Their offsets.
    pub offsets: Offsets,
}
