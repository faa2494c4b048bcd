//! The separator between cells, found from the lines themselves: most have as many cells, and cells hold no
//! other separators (after van den Burg, Nazábal and Sutton 2019).

use super::{missing, number::Number};
use hamlet_tables::{Row, Separator, UnclosedQuote};
use std::collections::BTreeMap;

const MARKS: [char; 4] = [',', ';', '\t', '|'];
/// How much of a file is looked at.
const SAMPLE_BYTES: usize = 1 << 16;
/// The lowest score of a real separator.
const GOOD: f64 = 0.3;

/// The separator of a table whose rows are of one width.
pub(super) fn of(text: &str) -> Separator {
    let start = &text[..text.floor_char_boundary(SAMPLE_BYTES)];
    let sample = match start.rsplit_once('\n') {
        Some((lines, _)) if start.len() < text.len() => lines,
        _ => start,
    };
    let (mut best, mut fit) = (Separator::Blanks, Fit::default());
    for mark in MARKS.map(Separator::Mark) {
        let next = Fit::of(sample, mark);
        if next.score > fit.score {
            (best, fit) = (mark, next);
        }
    }
    let blanks = Fit::of(sample, Separator::Blanks);
    // Numbers may be aligned by more than one tab.
    let aligned = best == Separator::Mark('\t')
        && (blanks.width, blanks.alike > fit.alike) == (fit.width, true);
    match aligned || (fit.score < GOOD && blanks.score > fit.score) {
        true => Separator::Blanks,
        false => best,
    }
}

/// The rows that have a filled cell.
pub(super) fn rows(
    text: &str,
    separator: Separator,
) -> impl Iterator<Item = Result<Row<'_>, UnclosedQuote>> {
    let rows = hamlet_tables::rows(text, separator, |line| line);
    rows.filter(|row| !row.as_ref().is_ok_and(|row| row.cells.is_empty()))
}

/// How well a separator parts the lines.
#[derive(Clone, Copy, Default)]
struct Fit {
    /// The usual number of cells.
    width: usize,
    /// The share of the lines that have it.
    alike: f64,
    score: f64,
}

impl Fit {
    fn of(sample: &str, separator: Separator) -> Fit {
        let mut widths: BTreeMap<usize, usize> = BTreeMap::new();
        let (mut lines, mut cells, mut clean) = (0, 0, 0);
        for row in rows(sample, separator).map_while(Result::ok) {
            lines += 1;
            *widths.entry(row.width).or_default() += 1;
            cells += row.width;
            clean += row.width - row.cells.iter().filter(|cell| !is_clean(cell)).count();
        }
        let usual = widths.into_iter().max_by_key(|(_, lines)| *lines);
        let Some((width, usual)) = usual else {
            return Fit::default();
        };
        let (alike, clean) = (usual as f64 / f64::from(lines), clean as f64 / cells as f64);
        Fit {
            width,
            alike,
            score: alike * (1.0 - 1.0 / width as f64) * clean.powi(2),
        }
    }
}

/// Whether a cell looks like one, and not like several.
fn is_clean(cell: &str) -> bool {
    let is_number = |word: &str| Number::of(word).is_some();
    let several = || {
        let words: Vec<&str> = cell.split_whitespace().take(2).collect();
        cell.contains(MARKS) || (words.len() == 2 && words.into_iter().all(is_number))
    };
    missing::is(cell) || is_number(cell) || !several()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_are_seen() {
        let comma = "name,age\n\"Aix, en P.\",5\nNew York,6\n";
        for (text, separator) in table! {
            comma, Separator::Mark(',');
            "a;b\n1,5;2,3\n4,1;2\n", Separator::Mark(';');
            "a\tb\nNew York\t5 000\nAix\t2 100\n", Separator::Mark('\t');
            "a|b\n1|2\n", Separator::Mark('|');
            "a b c\n1,5 2 3\n  4,5   1  2\n", Separator::Blanks;
            "18.0  8  307.0\t\"chevrolet chevelle\"\n15.0  8  350.0\t\"buick skylark\"\n", Separator::Blanks;
            "1.5\t2\t3\n1.5\t\t2\t3\n1\t2\t3\n", Separator::Blanks;
            "A table,,\n,,\na,b,c\n1,2,3\n", Separator::Mark(',');
        } {
            assert_eq!(of(text), separator, "{text}");
        }
    }
}
