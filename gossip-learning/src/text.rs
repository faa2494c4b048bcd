//! Text from outside, in the encodings that editors and spreadsheets save.

use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use std::{borrow::Cow, fmt::Display, ops::RangeInclusive, str::FromStr};
use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

/// Text, and the encoding that it was in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded<'a> {
    /// The text without its byte order mark, each accent in one character with its letter (NFC): macOS has them
    /// apart, and then equal names differ. Borrowed if it was so.
    pub text: Cow<'a, str>,
    /// `UTF-8`, `UTF-16LE`, `UTF-16BE`, or `windows-1252`, which is a guess: accents may be wrong.
    pub encoding: &'static str,
}

/// The bytes are no text, or text of an encoding that is not known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct TextError {
    /// The line, counted from 1.
    pub line: u64,
    /// The mistake and its remedy.
    pub problem: &'static str,
}

/// Text from outside in an error: escaped, and cut short after `most` characters.
pub(crate) fn shown(text: &str, most: usize) -> String {
    let mut shown: String = (text.chars().take(most))
        .flat_map(char::escape_debug)
        .collect();
    if text.chars().nth(most).is_some() {
        shown.push('…');
    }
    shown
}

/// A number with its noun, in the plural if it needs one.
pub(crate) fn count(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{plural}")
}

/// The pairs of `key=value,…`.
pub(crate) fn pairs(text: &str) -> impl Iterator<Item = Result<(&str, &str), String>> {
    let pairs = text.split(',').filter(|pair| !pair.trim().is_empty());
    pairs.map(|pair| {
        let (key, value) = pair
            .split_once('=')
            .ok_or_else(|| format!("`{pair}` is not of the form key=value"))?;
        Ok((key.trim(), value.trim()))
    })
}

/// The number that `value` sets `key` to, if it lies between these bounds.
pub(crate) fn within<T>(key: &str, value: &str, bounds: RangeInclusive<T>) -> Result<T, String>
where
    T: FromStr + PartialOrd + Display,
{
    let number = value.replace('_', "").parse().ok();
    number
        .filter(|number| bounds.contains(number))
        .ok_or_else(|| {
            let (least, most) = (bounds.start(), bounds.end());
            format!("{key} is a number from {least} to {most}, not `{value}`")
        })
}

/// Decodes UTF-8 and UTF-16, with a byte order mark or without; other text is taken for Windows-1252,
/// which Excel writes in Western Europe and America.
///
/// # Errors
/// [`TextError`] for bytes that are no text, and for text that is damaged or of mixed encodings.
pub fn decode(bytes: &[u8]) -> Result<Decoded<'_>, TextError> {
    let (encoding, bytes) = match Encoding::for_bom(bytes) {
        Some((encoding, mark)) => (encoding, &bytes[mark..]),
        None => match bytes {
            // Every second byte of Latin letters, digits and signs is zero.
            [0, 1..=255, 0, 1..=255, ..] => (UTF_16BE, bytes),
            [1..=255, 0, 1..=255, 0, ..] => (UTF_16LE, bytes),
            _ => (UTF_8, bytes),
        },
    };
    let text = if encoding != UTF_8 {
        Cow::Owned(utf16(encoding, bytes)?)
    } else if let Ok(text) = std::str::from_utf8(bytes) {
        Cow::Borrowed(text)
    } else {
        return windows_1252(bytes);
    };
    if let Some(at) = text.find('\0') {
        return Err(wrong(text[..at].as_bytes(), NO_TEXT));
    }
    let normal = text.is_ascii() || is_nfc_quick(text.chars()) == IsNormalized::Yes;
    Ok(Decoded {
        text: match normal {
            true => text,
            false => Cow::Owned(text.nfc().collect()),
        },
        encoding: encoding.name(),
    })
}

const NO_TEXT: &str =
    "a zero byte, so this is not text: save a spreadsheet as CSV, unpack an archive";

fn wrong(before: &[u8], problem: &'static str) -> TextError {
    let line = 1 + before.iter().filter(|byte| **byte == b'\n').count() as u64;
    TextError { line, problem }
}

fn utf16(encoding: &'static Encoding, bytes: &[u8]) -> Result<String, TextError> {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let longest = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(longest.unwrap_or(0));
    match decoder.decode_to_string_without_replacement(bytes, &mut text, true) {
        (DecoderResult::InputEmpty, _) => Ok(text),
        _ => {
            let problem = "damaged UTF-16 text: save the file again, as UTF-8";
            Err(wrong(text.as_bytes(), problem))
        }
    }
}

fn windows_1252(bytes: &[u8]) -> Result<Decoded<'_>, TextError> {
    let undefined = |byte: &u8| matches!(byte, 0x81 | 0x8d | 0x8f | 0x90 | 0x9d);
    if let Some(at) = bytes.iter().position(|byte| *byte == 0) {
        return Err(wrong(&bytes[..at], NO_TEXT));
    }
    let partly_utf8 = bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii());
    if partly_utf8 || bytes.iter().any(undefined) {
        let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        let problem = "neither UTF-8 nor Windows-1252 text: save the file as UTF-8";
        return Err(wrong(valid.as_bytes(), problem));
    }
    let (text, _) = WINDOWS_1252.decode_without_bom_handling(bytes);
    Ok(Decoded {
        text,
        encoding: WINDOWS_1252.name(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "Zürich;5 €\r\nBern;7\r\n";

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn the_same_text_comes_out_of_every_encoding() {
        let marked = format!("\u{feff}{TEXT}");
        let western = b"Z\xfcrich;5 \x80\r\nBern;7\r\n";
        for (bytes, encoding) in [
            (TEXT.as_bytes().to_vec(), "UTF-8"),
            (marked.as_bytes().to_vec(), "UTF-8"),
            (utf16(&marked, u16::to_le_bytes), "UTF-16LE"),
            (utf16(&marked, u16::to_be_bytes), "UTF-16BE"),
            (utf16(TEXT, u16::to_le_bytes), "UTF-16LE"),
            (utf16(TEXT, u16::to_be_bytes), "UTF-16BE"),
            (western.to_vec(), "windows-1252"),
            (TEXT.nfd().to_string().into_bytes(), "UTF-8"),
        ] {
            let decoded = decode(&bytes).unwrap();
            assert_eq!((&*decoded.text, decoded.encoding), (TEXT, encoding));
        }
        let borrowed = decode(TEXT.as_bytes()).unwrap().text;
        assert!(matches!(borrowed, Cow::Borrowed(_)));
        assert_eq!(decode(b"").unwrap().text, "");
    }

    #[test]
    fn what_is_no_text_or_of_two_encodings_is_refused_with_its_line() {
        let problem = |bytes: &[u8]| decode(bytes).unwrap_err().to_string();
        assert!(problem(b"a\nPK\x03\x04\0\0").starts_with("line 2: a zero byte"));
        assert!(problem(b"a\n\xff\0").starts_with("line 2: a zero byte"));
        let neither = "line 3: neither UTF-8 nor";
        assert!(problem(&["é\n\n".as_bytes(), b"\xe9"].concat()).starts_with(neither));
        assert!(problem(b"a\nb\n\x81").starts_with(neither));
        // A character cut in half.
        assert!(problem(b"\xff\xfea\0\n\0b").starts_with("line 2: damaged UTF-16"));
    }
}
