//! From the bytes of a file to its lines, whatever program wrote them.

use super::{DataError, MAX_BYTES};
use crate::text::{self, Decoded};
use std::io::Read;

/// How files begin that hold no text, and what to do with them.
const OTHERS: [(&[u8], &str); 9] = table! {
    b"PK\x03\x04", "a workbook, a ZIP archive or an .npz of NumPy: save the table in it as CSV";
    b"\xd0\xcf\x11\xe0", "an Excel workbook: save the sheet as CSV";
    b"\x93NUMPY", "a NumPy array: write it as text, numpy.savetxt('rows.csv', array, delimiter=',')";
    b"PAR1", "a Parquet file: write it as text, pandas.read_parquet(…).to_csv('rows.csv')";
    b"\x89HDF", "an HDF5 file: write its table as CSV";
    b"\xfd7zXZ", "packed by xz: unpack it with `xz -d`";
    b"\x28\xb5\x2f\xfd", "packed by Zstandard: unpack it with `zstd -d`";
    b"%PDF", "a PDF file: save its table as CSV";
    b"<!", "a web page: download the file itself, not the page that shows it";
};

/// The text of a file.
#[derive(Debug)]
pub(super) struct Text {
    /// Its lines, which end with `\n` whatever they ended with.
    pub text: String,
    /// The name of its encoding, where nothing in the file tells it.
    pub guessed: Option<&'static str>,
}

impl Text {
    /// Reads a file that holds a table or sparse rows.
    pub fn read(source: &str, from: impl Read) -> Result<Text, DataError> {
        let wrong = |problem: String| DataError::new(source, problem);
        let mut bytes = Vec::new();
        let length = from.take(MAX_BYTES).read_to_end(&mut bytes);
        match length {
            Err(problem) => return Err(wrong(format!("cannot be read: {problem}"))),
            Ok(length) if length as u64 == MAX_BYTES => {
                let problem = format!("longer than {MAX_BYTES} bytes: take a part of it");
                return Err(wrong(problem));
            }
            Ok(_) => {}
        }
        let other = OTHERS.iter().find(|(start, _)| bytes.starts_with(start));
        if let Some((_, what)) = other {
            return Err(wrong(format!("this is {what}")));
        }
        let Decoded { text, guessed } = text::decode(&bytes)
            .map_err(|error| wrong(error.problem.to_owned()).at_line(error.line))?;
        Ok(Text {
            text: match text.contains('\r') {
                true => text.replace("\r\n", "\n").replace('\r', "\n"),
                false => text.into_owned(),
            },
            guessed,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_end_alike() {
        let western = Text::read("f", &b"\xe9,b\r\n1,2\r3,4\n"[..]).unwrap();
        assert_eq!(
            (&western.text[..], western.guessed),
            ("é,b\n1,2\n3,4\n", Some("windows-1252"))
        );
    }

    #[test]
    fn what_is_no_text_says_what_it_is() {
        let problem = |bytes: &[u8]| Text::read("f", bytes).unwrap_err().to_string();
        assert!(problem(b"PK\x03\x04rest").starts_with("f: this is a workbook"));
        assert!(problem(b"<!doctype html>").contains("a web page"));
        assert!(problem(b"a\n\0").starts_with("f, line 2: "));
    }
}
