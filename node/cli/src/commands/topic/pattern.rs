//! How records are printed.

use crate::commands::output;
use hamlet_base::error::Failure;
use hamlet_broker::json::Record;
use std::str::FromStr;

/// Text with the parts of a record in it.
#[derive(Clone, Debug)]
pub struct Pattern(Vec<Piece>);

#[derive(Clone, Copy, Debug)]
enum Piece {
    Byte(u8),
    Offset,
    Key,
    Value,
    Time,
    Headers,
    Json,
}

pub const HELP: &str = r"How to print a record: %o offset, %k key, %v value, %T time in ms, %h headers, %j all as JSON, \n, \t";

impl FromStr for Pattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Pattern, &'static str> {
        let (mut bytes, mut pieces) = (text.bytes(), Vec::new());
        while let Some(byte) = bytes.next() {
            pieces.push(match byte {
                b'%' | b'\\' => match &[byte, bytes.next().unwrap_or(0)] {
                    b"%o" => Piece::Offset,
                    b"%k" => Piece::Key,
                    b"%v" | b"%s" => Piece::Value,
                    b"%T" => Piece::Time,
                    b"%h" => Piece::Headers,
                    b"%j" => Piece::Json,
                    br"\n" => Piece::Byte(b'\n'),
                    br"\t" => Piece::Byte(b'\t'),
                    b"%%" | br"\\" => Piece::Byte(byte),
                    _ => return Err(r"known are %o, %k, %v, %T, %h, %j, %%, \n, \t and \\"),
                },
                _ => Piece::Byte(byte),
            });
        }
        Ok(Pattern(pieces))
    }
}

impl Pattern {
    /// Prints records. Returns whether anybody still reads them.
    pub fn print(&self, records: &[Record]) -> Result<bool, Failure> {
        let mut out = Vec::new();
        for record in records {
            for piece in &self.0 {
                match piece {
                    Piece::Byte(byte) => out.push(*byte),
                    Piece::Offset => out.extend(record.offset.to_string().bytes()),
                    Piece::Key => out.extend_from_slice(record.key()),
                    Piece::Value => out.extend_from_slice(record.value()),
                    Piece::Time => out.extend(record.unix_ms.unwrap_or(0).to_string().bytes()),
                    Piece::Json => out.extend(serde_json::to_vec(record).unwrap_or_default()),
                    Piece::Headers => {
                        let pairs = record.headers.iter().map(|(name, value)| {
                            [name.as_bytes(), b"=", &value.clone().unwrap_or_default().0].concat()
                        });
                        out.extend(pairs.collect::<Vec<_>>().join(&b','));
                    }
                }
            }
        }
        Ok(output::data(&out)?.is_continue())
    }
}
