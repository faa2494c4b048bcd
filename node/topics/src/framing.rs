//! Records in files and pipes.

use crate::json::{Data, Record};
use bytes::Bytes;
use hamlet_topics::batch::MAX_RECORD_BYTES;
use serde::Deserialize;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

/// The longest line: in JSON a byte takes six at most.
const LINE_BYTES_MAX: usize = 8 * MAX_RECORD_BYTES;

/// How records follow each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Framing {
    /// A line is a value
    #[default]
    Lines,
    /// A line is a key, a tab and a value; a key alone has no value
    Keyed,
    /// A line is an object with value, and perhaps key, headers, unix_ms and offset
    Json,
    /// Four bytes of length, big-endian, go before each value
    Lengths,
}

fn too_long() -> String {
    format!("a record may have {MAX_RECORD_BYTES} bytes, and this one has more; split it")
}

impl Framing {
    /// The bytes of the next record; `None` at the end.
    ///
    /// # Errors
    /// If they are far too many, or break off.
    pub async fn next(
        self,
        from: &mut (impl AsyncBufRead + Unpin),
    ) -> Result<Option<Bytes>, String> {
        let broken = |error| format!("the record breaks off: {error}");
        if from.fill_buf().await.map_err(broken)?.is_empty() {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        if self == Framing::Lengths {
            let length = from.read_u32().await.map_err(broken)? as usize;
            bytes.resize(
                Some(length)
                    .filter(|length| *length <= MAX_RECORD_BYTES)
                    .ok_or_else(too_long)?,
                0,
            );
            from.read_exact(&mut bytes).await.map_err(broken)?;
        } else if from
            .take(LINE_BYTES_MAX as u64)
            .read_until(b'\n', &mut bytes)
            .await
            .map_err(broken)?
            == LINE_BYTES_MAX
        {
            return Err(too_long());
        } else if bytes.pop_if(|last| *last == b'\n').is_some() {
            bytes.pop_if(|last| *last == b'\r');
        }
        Ok(Some(bytes.into()))
    }

    /// The record in such bytes.
    ///
    /// # Errors
    /// If they are none.
    pub fn parse(self, bytes: Bytes) -> Result<Record, String> {
        match self {
            Framing::Lines | Framing::Lengths => Ok(Record::of(bytes)),
            Framing::Json => serde_json::from_slice(&bytes).map_err(|error| {
                format!("invalid record: expected one like {{\"key\": \"a\", \"value\": \"b\"}} ({error})")
            }),
            Framing::Keyed => {
                let tab = bytes.iter().position(|byte| *byte == b'\t');
                Ok(Record {
                    key: Some(Data(bytes.slice(..tab.unwrap_or(bytes.len())))),
                    value: tab.map(|tab| Data(bytes.slice(tab + 1..))),
                    ..Record::default()
                })
            }
        }
    }

    /// Writes a record.
    ///
    /// # Errors
    /// If it would be read as something else.
    pub fn write(self, record: &Record, to: &mut Vec<u8>) -> Result<(), String> {
        let bytes = match self {
            Framing::Lines | Framing::Lengths => record.value(),
            Framing::Json => &serde_json::to_vec(record).unwrap_or_default(),
            Framing::Keyed if record.value.is_none() => record.key(),
            Framing::Keyed => &[record.key(), b"\t", record.value()].concat(),
        };
        let breaks = self != Framing::Lengths && (bytes.contains(&b'\n') || bytes.ends_with(b"\r"));
        if breaks || self == Framing::Keyed && record.key().contains(&b'\t') {
            return Err(
                "the record does not fit a line; choose the format json or lengths".to_owned(),
            );
        }
        self.frame(bytes, to);
        Ok(())
    }

    /// Writes bytes so that [`next`](Self::next) gives them.
    pub fn frame(self, bytes: &[u8], to: &mut Vec<u8>) {
        if self == Framing::Lengths {
            to.extend((bytes.len() as u32).to_be_bytes());
        }
        to.extend_from_slice(bytes);
        if self != Framing::Lengths {
            to.push(b'\n');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use proptest::{prelude::*, test_runner::RngSeed};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn a_record_is_read_as_it_was_written_or_refused(key in "[ab\t\n]{0,2}", value in "[abé\"\0\t\r\n]{0,4}") {
            for (framing, has_key) in [(Framing::Lines, false), (Framing::Lengths, false), (Framing::Keyed, true), (Framing::Json, true)] {
                let key = has_key.then(|| Data(key.clone().into()));
                let (record, mut bytes) = (Record { key, ..Record::of(value.clone()) }, Vec::new());
                if framing.write(&record, &mut bytes).is_err() {
                    prop_assert!(matches!(framing, Framing::Lines | Framing::Keyed));
                    continue;
                }
                let read = framing.next(&mut &bytes[..]).now_or_never().unwrap();
                prop_assert_eq!(framing.parse(read.unwrap().unwrap()), Ok(record));
            }
        }
    }
}
