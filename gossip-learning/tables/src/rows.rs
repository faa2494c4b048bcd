//! From text to rows, by the parser of the crate `csv`. That takes one line at a time here, so that comments and empty
//! lines keep their place, and rows their line number.

use crate::Separator;
use csv_core::{ReadFieldResult, ReaderBuilder};
use std::iter;

/// A line, or several if a quoted cell holds line breaks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row<'a> {
    /// Where it begins, counted from 1.
    pub line: u64,
    /// Its text, if it is a comment.
    pub comment: Option<&'a str>,
    /// Its cells, trimmed, without the empty ones at its end.
    pub cells: Vec<String>,
    /// The number of its cells, the empty ones included.
    pub width: usize,
    /// Whether a cell goes on after its closing quotation mark, as `"a" b` does.
    pub has_text_after_quote: bool,
}

impl Row<'_> {
    /// The cell in this column, which is empty beyond the row's end.
    pub fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }
}

/// A cell begins with a quotation mark, and does not end with one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a quotation mark begins a cell here and nothing ends it: remove it, or add the other one")]
pub struct UnclosedQuote {
    /// Where its row begins, counted from 1.
    pub line: u64,
}

/// The lines of a text, whether they end with LF, CR LF or CR.
pub fn lines(text: &str) -> impl Iterator<Item = &str> + Clone {
    let text = text.trim_start_matches('\u{feff}');
    let text = text.strip_suffix('\r').unwrap_or(text);
    text.lines().flat_map(|line| line.split('\r'))
}

/// All rows of a text, also the empty ones. `content` gives the part of a line that holds cells, which is nothing in a
/// comment.
pub fn rows<'a>(
    text: &'a str,
    separator: Separator,
    content: impl Fn(&'a str) -> &'a str,
) -> impl Iterator<Item = Result<Row<'a>, UnclosedQuote>> {
    let mut parser = Parser::new(separator);
    let mut lines = (1..).zip(lines(text));
    iter::from_fn(move || {
        let (line, text) = lines.next()?;
        let content = content(text);
        let mut row = Row {
            line,
            comment: (content.is_empty() && !text.is_empty()).then_some(text),
            ..Row::default()
        };
        let read = parser.read(content, lines.by_ref().map(|(_, text)| text), &mut row);
        Some(read.map(|()| row).ok_or(UnclosedQuote { line }))
    })
}

struct Parser {
    csv: csv_core::Reader,
    separator: Separator,
    /// The lines of the current row, as `csv` takes them.
    input: String,
    /// Room for a cell.
    output: Vec<u8>,
}

impl Parser {
    fn new(separator: Separator) -> Parser {
        let delimiter = match separator {
            Separator::Mark(mark) => mark as u8,
            Separator::Blanks | Separator::Mixed(_) => b'\t',
        };
        Parser {
            csv: ReaderBuilder::new().delimiter(delimiter).build(),
            separator,
            input: String::new(),
            output: Vec::new(),
        }
    }

    /// Fills a row from its `first` line, and from those `below` while a quote is open. Fails if that is never closed.
    fn read<'a>(
        &mut self,
        first: &str,
        mut below: impl Iterator<Item = &'a str>,
        row: &mut Row<'_>,
    ) -> Option<()> {
        self.input.clear();
        self.add_line(first, false);
        let mut at = self.cell_start(0);
        let mut is_over = &self.input[at..] == "\n";
        while !is_over {
            let (start, mut length) = (at, 0);
            is_over = loop {
                let (input, output) = (&self.input.as_bytes()[at..], &mut self.output[length..]);
                let (result, read, written) = self.csv.read_field(input, output);
                (at, length) = (at + read, length + written);
                match result {
                    ReadFieldResult::Field { record_end } => break record_end,
                    _ => self.add_line(below.next()?, true),
                }
            };
            let written = self.input[start..at - 1].trim_end_matches(is_invisible);
            let is_whole = |inner: &str| !inner.split("\"\"").any(|it| it.contains('"'));
            if let Some(rest) = written.strip_prefix('"')
                && !rest.strip_suffix('"').is_some_and(is_whole)
            {
                // Then the quotation mark that seems to close it begins a cell of a later row.
                if written.contains('\n') {
                    return None;
                }
                row.has_text_after_quote = true;
            }
            let cell = String::from_utf8_lossy(&self.output[..length]);
            row.cells.push(cell.trim_matches(is_invisible).to_owned());
            at = self.cell_start(at);
        }
        row.width = row.cells.len();
        while row.cells.pop_if(|cell| cell.is_empty()).is_some() {}
        Some(())
    }

    /// Adds a line to the input. `csv` knows only one delimiter, so blanks outside of quotes become tabs.
    fn add_line(&mut self, line: &str, mut is_quoted: bool) {
        let separator = self.separator;
        if let Separator::Mark(_) = separator {
            self.input.push_str(line);
        } else {
            let mut before = '\t';
            let line = line.trim_end_matches(|it| separator.has(it));
            self.input.extend(line.chars().map(|it| {
                is_quoted ^= it == '"' && (is_quoted || matches!(before, '\t' | '"'));
                before = if separator.has(it) && !is_quoted {
                    '\t'
                } else {
                    it
                };
                before
            }));
        }
        self.input.push('\n');
        self.output.resize(self.input.len(), 0);
    }

    /// Skips the blanks before a cell: to `csv` a quotation mark counts only at the very start of one.
    fn cell_start(&self, at: usize) -> usize {
        let pads = |it| is_invisible(it) && it != '\n' && self.separator != Separator::Mark(it);
        self.input.len() - self.input[at..].trim_start_matches(pads).len()
    }
}

fn is_invisible(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{feff}' | '\u{200b}')
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMA: Separator = Separator::Mark(',');

    fn read(text: &str, separator: Separator) -> Result<Vec<Row<'_>>, UnclosedQuote> {
        rows(
            text,
            separator,
            |it| if it.starts_with('#') { "" } else { it },
        )
        .collect()
    }

    #[test]
    fn every_separator_gives_the_same_cells() {
        let blanks = "  \"a, \"\"b\"\"\" \t \"\"  5\" c \n";
        for (text, separator) in [
            ("\u{feff}\"a, \"\"b\"\"\",,5\",c", COMMA),
            ("  \"a, \"\"b\"\"\" , ,5\",\u{a0}\"c\"\r\n", COMMA),
            ("\"a, \"\"b\"\"\"\t\t5\"\tc\r", Separator::Mark('\t')),
            (blanks, Separator::Blanks),
            ("\"a, \"\"b\"\"\",\"\"\u{a0}5\", c,", Separator::Mixed(',')),
        ] {
            let expected = Row {
                line: 1,
                cells: ["a, \"b\"", "", "5\"", "c"].map(String::from).into(),
                width: 4,
                ..Row::default()
            };
            assert_eq!(read(text, separator), Ok(vec![expected]), "{text}");
        }
    }

    #[test]
    fn rows_know_their_lines() {
        let text = "# a \"comment\n\n1,\"2\n\n# 3\"\n,\n4,5,,\n";
        for end in ["\n", "\r\n", "\r"] {
            let text = text.replace('\n', end);
            let rows = read(&text, COMMA).unwrap();
            let rows = rows
                .iter()
                .map(|it| (it.line, it.comment, it.cells.join("|"), it.width));
            let expected = [
                (1, Some("# a \"comment"), "", 0),
                (2, None, "", 0),
                (3, None, "1|2\n\n# 3", 2),
                (6, None, "", 2),
                (7, None, "4|5", 4),
            ];
            let expected = expected
                .map(|(line, comment, cells, width)| (line, comment, cells.to_owned(), width));
            assert_eq!(rows.collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_stray_quotation_mark_swallows_no_rows() {
        for text in ["a,b\nb,\"c", "a,b\nb,\"c\nc,d\n", "a,b\nb,\"c\nc,\"d\"\n"] {
            assert_eq!(read(text, COMMA), Err(UnclosedQuote { line: 2 }), "{text}");
        }
        let row = &read("\"a\" b,c", COMMA).unwrap()[0];
        assert!(row.has_text_after_quote && row.cells == ["a b", "c"]);
    }
}
