//! Text from outside: reads files however an editor saved them, and makes text safe for a terminal.

pub mod mistake;

use data_encoding::HEXLOWER_PERMISSIVE;
use std::{fs, io, path::Path};

/// The text of a file: in UTF-8, or in UTF-16 with a byte order mark, as some editors on Windows save it.
///
/// # Errors
/// If it cannot be read, or is in another encoding.
pub fn read_text(path: &Path) -> io::Result<String> {
    decode(&fs::read(path)?)
}

/// The text of these bytes, in the same encodings.
///
/// # Errors
/// If it is in another one.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, _, damaged) = encoding_rs::UTF_8.decode(bytes);
    if !damaged {
        return Ok(text.into_owned());
    }
    let before = text.split(char::REPLACEMENT_CHARACTER).next();
    let line = before.unwrap_or_default().matches('\n').count() + 1;
    let error = format!("line {line} is not in UTF-8; save the file in UTF-8");
    Err(io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Makes text from outside safe for a terminal: one line, with escapes for characters that cannot be seen or change how the rest looks.
pub fn printable(text: &str) -> String {
    let hidden = |letter: char| {
        letter.is_control()
            || matches!(letter,
                '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}'..='\u{1160}' | '\u{17b4}'..='\u{17b5}' | '\u{180b}'..='\u{180f}'
                | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}'
                | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}'
                | '\u{e0000}'..='\u{e0fff}')
    };
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        match hidden(letter) {
            true => shown.extend(letter.escape_default()),
            false => shown.push(letter),
        }
    }
    shown
}

/// Text for a page as one line, without control characters and without overrides of the writing direction.
pub fn one_line(text: &str) -> String {
    let words = text.split(|it: char| {
        it.is_whitespace()
            || it.is_control()
            || matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    });
    words
        .filter(|it| !it.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// The bytes that pairs of hexadecimal digits stand for.
pub fn from_hex(digits: &str) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(digits.trim().as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hexadecimal_digits_are_read_in_pairs_and_nothing_else_is() {
        assert_eq!(from_hex("00fF\n"), Some(vec![0, 255]));
        for wrong in ["0", "0g", "ü", "日本"] {
            assert_eq!(from_hex(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn what_cannot_be_seen_is_escaped_and_all_else_stays() {
        for plain in [
            "disk \"sda\" replaced",
            "Größe: 5 µm",
            "नमस्ते",
            "سلام",
            "a\u{301}",
            "C:\\temp",
            "❤\u{fe0f}",
        ] {
            assert_eq!(printable(plain), plain);
        }
        let forged = "ok\n    13  epoch 9 begins";
        assert_eq!(printable(forged), "ok\\n    13  epoch 9 begins");
        assert_eq!(printable("\x1b[2Jgone\r\t"), "\\u{1b}[2Jgone\\r\\t");
        assert_eq!(printable("a\u{202e}b\u{200b}c"), "a\\u{202e}b\\u{200b}c");
        assert_eq!(printable("\u{9b}31m"), "\\u{9b}31m");
    }

    #[test]
    fn every_way_to_save_a_text_gives_the_same() {
        let text = "# Köln\r\nhttp = 1\r\n";
        let units = |to: fn(u16) -> [u8; 2]| -> Vec<u8> {
            "\u{feff}"
                .encode_utf16()
                .chain(text.encode_utf16())
                .flat_map(to)
                .collect()
        };
        let marked = format!("\u{feff}{text}").into_bytes();
        for saved in [
            text.into(),
            marked,
            units(u16::to_le_bytes),
            units(u16::to_be_bytes),
        ] {
            assert_eq!(decode(&saved).unwrap(), text);
        }
        let error = decode(b"a = 1\n# K\xf6ln\n").unwrap_err().to_string();
        assert!(error.starts_with("line 2 is not in UTF-8"), "{error}");
    }
}
