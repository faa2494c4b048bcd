//! How bodies become records, and records bodies.

use bytes::Bytes;
use hamlet_overlay::topic::Policy;
use hamlet_topics::batch::{Record, SMALL_RECORD_BYTES};
use serde_json::value::RawValue;

/// The kind of content in a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// It has no content type: a record is a line.
    Lines,
    /// A record is a value; bodies are arrays of them.
    Json,
    /// Text, cut between characters.
    Text,
    /// Bytes, cut anywhere.
    Bytes,
}

/// The content type of a topic.
pub(crate) fn type_of(policy: &Policy) -> &str {
    policy
        .content_type
        .as_deref()
        .unwrap_or("text/plain; charset=utf-8")
}

/// A content type without what does not tell it from others.
pub(crate) fn essence(content_type: &str) -> String {
    content_type
        .split(';')
        .next()
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase()
}

impl Content {
    pub fn of(policy: &Policy) -> Content {
        match policy.content_type.as_deref().map(essence) {
            None => Content::Lines,
            Some(kind) if kind == "application/json" => Content::Json,
            Some(kind) if kind.starts_with("text/") => Content::Text,
            Some(_) => Content::Bytes,
        }
    }

    pub fn split(self, mut body: Bytes) -> serde_json::Result<Vec<Record>> {
        let record = |part: &[u8]| Record::of(body.slice_ref(part));
        Ok(match self {
            _ if body.is_empty() => Vec::new(),
            Content::Lines => {
                let lines = body
                    .strip_suffix(b"\n")
                    .unwrap_or(&body)
                    .split(|byte| *byte == b'\n');
                lines
                    .map(|line| record(line.strip_suffix(b"\r").unwrap_or(line)))
                    .collect()
            }
            Content::Json => {
                let values: Vec<&RawValue> = match body.trim_ascii_start().starts_with(b"[") {
                    true => serde_json::from_slice(&body)?,
                    false => vec![serde_json::from_slice(&body)?],
                };
                values
                    .iter()
                    .map(|value| record(value.get().as_bytes()))
                    .collect()
            }
            Content::Text | Content::Bytes => std::iter::from_fn(|| {
                let most = body.len().min(SMALL_RECORD_BYTES);
                let begins_character =
                    |at: &usize| body.get(*at).is_none_or(|byte| byte & 0xc0 != 0x80);
                let cut = (1..=most)
                    .rev()
                    .take(4)
                    .find(begins_character)
                    .unwrap_or(most);
                (cut > 0).then(|| Record::of(body.split_to(cut)))
            })
            .collect(),
        })
    }

    /// The body that holds these records.
    pub fn join(self, records: &[(u64, Record)]) -> Vec<u8> {
        let [open, close] = self.brackets();
        [open, &self.part(records, &mut false), close].concat()
    }

    /// What a body begins and ends with.
    pub fn brackets(self) -> [&'static [u8]; 2] {
        match self {
            Content::Json => [b"[", b"]"],
            _ => [b"", b""],
        }
    }

    /// The part of a body that holds these records. `has_begun` says whether it has any value before them.
    pub fn part(self, records: &[(u64, Record)], has_begun: &mut bool) -> Vec<u8> {
        let values = records
            .iter()
            .filter_map(|(_, record)| record.value.as_deref());
        match self {
            Content::Lines => values
                .flat_map(|value| [value, b"\n"])
                .collect::<Vec<_>>()
                .concat(),
            Content::Text | Content::Bytes => values.collect::<Vec<_>>().concat(),
            Content::Json => {
                // What came through another door and is no JSON becomes a string.
                let values = values.map(|value| match serde_json::from_slice::<&RawValue>(value) {
                    Ok(_) => value.to_vec(),
                    Err(_) => {
                        serde_json::to_vec(&String::from_utf8_lossy(value)).unwrap_or_default()
                    }
                });
                let mut part = Vec::new();
                for value in values {
                    part.extend(std::mem::replace(has_begun, true).then_some(b','));
                    part.extend(value);
                }
                part
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_is_cut_between_characters_and_joined_again() {
        let text = "a€😀".repeat(3_000) + &"€".repeat(9_000);
        let records: Vec<_> = (0..)
            .zip(Content::Text.split(text.clone().into()).unwrap())
            .collect();
        for (_, record) in &records {
            assert!(
                record.bytes() <= SMALL_RECORD_BYTES
                    && str::from_utf8(record.value.as_ref().unwrap()).is_ok()
            );
        }
        assert_eq!(Content::Text.join(&records), text.as_bytes());
    }

    #[test]
    fn no_record_breaks_out_of_its_array() {
        let records = [(0, Record::of("{}")), (1, Record::of("1],[2"))];
        assert_eq!(Content::Json.join(&records), br#"[{},"1],[2"]"#);
    }
}
