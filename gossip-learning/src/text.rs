//! Text from outside, in the encodings that editors and spreadsheets save.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{UTF_8, WINDOWS_1252};
use std::{borrow::Cow, fmt::Display, ops::RangeInclusive, str::FromStr};
use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

/// The text of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded<'a> {
    /// The text without its byte order mark, each accent in one character with its letter (NFC): macOS has them
    /// apart, and then equal names differ. Borrowed if it was so.
    pub text: Cow<'a, str>,
    /// The name of its encoding, if that is a guess: accents may be wrong then.
    pub guessed: Option<&'static str>,
}

/// The bytes are no text, or damaged text.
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

/// Decodes UTF-8, UTF-16 with a byte order mark, and the code pages in which Excel saves CSV.
///
/// # Errors
/// [`TextError`] for bytes that are no text, and for text that is damaged or of mixed encodings.
pub fn decode(bytes: &[u8]) -> Result<Decoded<'_>, TextError> {
    let guess = str::from_utf8(bytes).is_err().then(|| {
        // chardetng takes a column of `£` or `µg` for Japanese. Words of other scripts have more such bytes in a row.
        if bytes.split(u8::is_ascii).all(|run| run.len() < 3) {
            return WINDOWS_1252;
        }
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(bytes, true);
        // A few names tell little. A Western country's domain then tips the guess to Windows-1252.
        detector.guess(Some(b"uk"), Utf8Detection::Deny)
    });
    let (text, encoding, is_damaged) = guess.unwrap_or(UTF_8).decode(bytes);
    let wrong = |at: usize, problem| {
        let line = 1 + text[..at].matches('\n').count() as u64;
        Err(TextError { line, problem })
    };
    if let Some(at) = text.find('\0') {
        return wrong(
            at,
            "a zero byte, so this is not text: save a spreadsheet as CSV, unpack an archive, save text as UTF-8",
        );
    }
    // Accents in UTF-8 beside those of a code page would turn into other letters.
    if encoding == WINDOWS_1252 && bytes.utf8_chunks().any(|it| !it.valid().is_ascii()) {
        let before = bytes.utf8_chunks().next().map_or("", |it| it.valid());
        return Err(TextError {
            line: 1 + before.matches('\n').count() as u64,
            problem: "the file mixes UTF-8 with another encoding: save it as UTF-8",
        });
    }
    if is_damaged && let Some(at) = text.find(char::REPLACEMENT_CHARACTER) {
        return wrong(at, "damaged text: save the file again, as UTF-8");
    }
    let normal = text.is_ascii() || is_nfc_quick(text.chars()) == IsNormalized::Yes;
    Ok(Decoded {
        text: match normal {
            true => text,
            false => Cow::Owned(text.nfc().collect()),
        },
        guessed: (guess == Some(encoding)).then(|| encoding.name()),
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
        for (bytes, guessed) in [
            (TEXT.as_bytes().to_vec(), None),
            (marked.as_bytes().to_vec(), None),
            (utf16(&marked, u16::to_le_bytes), None),
            (utf16(&marked, u16::to_be_bytes), None),
            (western.to_vec(), Some("windows-1252")),
            (TEXT.nfd().to_string().into_bytes(), None),
        ] {
            let decoded = decode(&bytes).unwrap();
            assert_eq!((&*decoded.text, decoded.guessed), (TEXT, guessed));
        }
        let borrowed = decode(TEXT.as_bytes()).unwrap().text;
        assert!(matches!(borrowed, Cow::Borrowed(_)));
        assert_eq!(decode(b"").unwrap().text, "");
    }

    #[test]
    fn the_code_pages_of_excel_are_told_apart() {
        for (encoding, rows) in table! {
            WINDOWS_1252, "Umeå;1\nSão Paulo;2\nA Coruña;3\n";
            WINDOWS_1252, "Leeds;£12.50\nYork;£7\n";
            WINDOWS_1252, "Leeds;12 µg\n";
            encoding_rs::WINDOWS_1251, "Москва;1\nНовосибирск;2\nКазань;3\n";
            encoding_rs::SHIFT_JIS, "東京;1\nさいたま;2\n大阪;3\n";
        } {
            let text = format!("city;n\n{}", rows.repeat(200));
            assert_eq!(decode(&encoding.encode(&text).0).unwrap().text, text);
        }
    }

    #[test]
    fn what_is_no_text_or_damaged_is_refused_with_its_line() {
        let problem = |bytes: &[u8]| decode(bytes).unwrap_err().to_string();
        assert!(problem(b"a\nPK\x03\x04\0\0").starts_with("line 2: a zero byte"));
        assert!(problem(b"a\n\xff\0").starts_with("line 2: a zero byte"));
        assert!(problem(&utf16(TEXT, u16::to_le_bytes)).ends_with("save text as UTF-8"));
        assert!(problem(b"\xef\xbb\xbfa\n\n\xe9").starts_with("line 3: damaged text"));
        let mixed = ["é\n\n".as_bytes(), b"\xe9"].concat();
        assert!(problem(&mixed).starts_with("line 3: the file mixes UTF-8"));
        // A character cut in half.
        assert!(problem(b"\xff\xfea\0\n\0b").starts_with("line 2: damaged text"));
    }
}
