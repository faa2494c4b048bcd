//! Rows and numbers as editors, spreadsheets, R and pandas write them.

use hamlet_tables::{Separator, commonest_mark};
use std::fmt;

/// Of marks that are in equally many rows the first counts.
const MARKS: [char; 4] = [';', '|', '\t', ','];

/// Why a text cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The line, from 1, if the fault is in one.
    pub line: Option<u64>,
    /// The fault, and what to write instead.
    pub message: String,
}

impl Error {
    pub(crate) fn new(message: impl Into<String>) -> Error {
        Error {
            line: None,
            message: message.into(),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, to: &mut fmt::Formatter) -> fmt::Result {
        match self.line {
            Some(line) => write!(to, "line {line}: {}", self.message),
            None => to.write_str(&self.message),
        }
    }
}

impl std::error::Error for Error {}

/// A line that is neither empty nor a comment.
pub(crate) struct Row {
    line: u64,
    /// The mark that may separate either decimals or thousands in this table.
    ambiguous: Option<char>,
    /// Without the empty ones at its end.
    pub cells: Vec<String>,
}

impl Row {
    fn new(line: u64, cells: Vec<String>) -> Row {
        Row {
            line,
            ambiguous: None,
            cells,
        }
    }

    pub fn error(&self, message: impl Into<String>) -> Error {
        Error {
            line: Some(self.line),
            ..Error::new(message)
        }
    }

    pub fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }

    /// The number in a column; `None` for a missing value.
    pub fn number(&self, column: usize) -> Result<Option<f64>, Error> {
        let cell = self.cell(column);
        if is_missing(cell) {
            return Ok(None);
        }
        let Some(number) = parse(cell) else {
            return Err(self.error(format!("`{cell}` in column {} is not a number", column + 1)));
        };
        match self.ambiguous.is_some_and(|it| cell.contains(it)) {
            true => Err(self.error(format!(
                "`{cell}` is ambiguous: write no thousands separator, and more or fewer than three decimals"
            ))),
            false => Ok(Some(number)),
        }
    }
}

/// Whether a cell is a number in which this mark cannot separate thousands.
fn has_decimals(cell: &str, mark: char) -> bool {
    cell.split_once(mark).is_some_and(|(before, after)| {
        (before.len() > 3 || before == "0" || after.len() != 3) && parse(cell).is_some()
    })
}

fn parse(cell: &str) -> Option<f64> {
    hamlet_tables::number(cell).filter(|it| it.is_finite())
}

fn is_missing(cell: &str) -> bool {
    let marks = [
        "", "-", "na", "n/a", "#n/a", "nan", "nat", "null", "none", "inf",
    ];
    marks.iter().any(|it| cell.eq_ignore_ascii_case(it))
}

/// Whether a cell is neither a number nor a missing value.
pub(crate) fn is_name(cell: &str) -> bool {
    !is_missing(cell) && parse(cell).is_none()
}

/// The words of a column's name in lower case, as in `start_ms`, `Start (ms)` and `startMs`.
pub(crate) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(letter);
    }
    spaced
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty())
        .map(str::to_lowercase)
        .collect()
}

/// How many microseconds the unit has that a column's name gives.
pub(crate) fn unit_micros(name: &str) -> Option<f64> {
    words(name).iter().rev().find_map(|word| match &word[..] {
        "ns" | "nsec" | "nanos" | "nanosecond" | "nanoseconds" => Some(1e-3),
        "us" | "µs" | "μs" | "usec" | "micros" | "microsecond" | "microseconds" => Some(1.0),
        "ms" | "msec" | "msecs" | "millis" | "millisecond" | "milliseconds" => Some(1e3),
        "s" | "sec" | "secs" | "second" | "seconds" => Some(1e6),
        "min" | "mins" | "minute" | "minutes" => Some(60e6),
        "h" | "hr" | "hrs" | "hour" | "hours" => Some(3600e6),
        "day" | "days" => Some(86_400e6),
        _ => None,
    })
}

/// The part of a line that holds cells. A spreadsheet's errors begin with `#` as comments do, and `sep=;` tells Excel the separator.
fn content(line: &str) -> &str {
    let errors = ["N/A", "DIV/0!", "VALUE!", "REF!", "NAME?", "NUM!", "NULL!"];
    let comment = line.trim_start().strip_prefix('#');
    let is_comment = comment.is_some_and(|rest| !errors.iter().any(|it| rest.starts_with(it)));
    if is_comment || line.starts_with("sep=") {
        ""
    } else {
        line
    }
}

fn separator(text: &str) -> Separator {
    match commonest_mark(hamlet_tables::lines(text).map(content), &MARKS) {
        Some((mark, 0.5..)) => Separator::Mark(mark),
        _ => Separator::Blanks,
    }
}

/// The comments above the first row, from the last one up, and the rows. NumPy writes its header as such a comment.
pub(crate) fn rows(text: &str) -> Result<(Vec<Row>, Vec<Row>), Error> {
    let separator = separator(text);
    let (mut comments, mut rows) = (Vec::new(), Vec::new());
    for row in hamlet_tables::rows(text, separator, content) {
        let row = row.map_err(|open| Error {
            line: Some(open.line),
            message: open.to_string(),
        })?;
        if !row.cells.is_empty() {
            rows.push(Row::new(row.line, row.cells));
        } else if rows.is_empty() {
            comments.extend(row.comment.map(|text| (row.line, text)));
        }
    }
    let mark = if separator == Separator::Mark(';') {
        '.'
    } else {
        ','
    };
    if !rows
        .iter()
        .flat_map(|it| &it.cells)
        .any(|it| has_decimals(it, mark))
    {
        rows.iter_mut().for_each(|it| it.ambiguous = Some(mark));
    }
    drop_row_numbers(&mut rows);

    let comments = comments.into_iter().rev().filter_map(|(line, text)| {
        let text = text.trim_start_matches(['#', ' ']);
        let row = hamlet_tables::rows(text, self::separator(text), |it| it).next()?;
        Some(Row::new(line, row.ok()?.cells))
    });
    // Only those that look like a header, not like prose.
    let width = rows
        .iter()
        .map(|it| it.cells.len())
        .max()
        .unwrap_or(0)
        .max(3);
    let comments = comments
        .filter(|it| it.cells.len() == width && it.cells.iter().all(|cell| words(cell).len() <= 4));
    Ok((comments.collect(), rows))
}

/// R's `write.table` numbers the rows from 1, in a column without a header.
fn drop_row_numbers(rows: &mut [Row]) {
    let Some((header, rows)) = rows.split_first_mut() else {
        return;
    };
    let is_numbered = |(number, row): (usize, &Row)| {
        row.cells.len() == header.cells.len() + 1 && row.cell(0) == number.to_string()
    };
    if header.cells.len() > 2
        && header.cells.iter().all(|it| is_name(it))
        && (1..).zip(&*rows).all(is_numbered)
    {
        rows.iter_mut().for_each(|it| drop(it.cells.remove(0)));
    }
}
