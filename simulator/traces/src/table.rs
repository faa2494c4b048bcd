//! Rows and numbers as editors, spreadsheets, R and pandas write them.

use std::fmt;

/// Why a text cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Error {
    /// The line, from 1, if the fault is in one.
    pub line: Option<usize>,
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
    line: usize,
    /// The mark that may separate either decimals or thousands in this table.
    ambiguous: Option<char>,
    /// Without the empty ones at its end.
    pub cells: Vec<String>,
}

impl Row {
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
    let number = cell.replace(',', ".").parse().ok();
    number.filter(|it: &f64| it.is_finite())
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

/// A spreadsheet's errors begin with `#` too.
fn is_comment(line: &str) -> bool {
    let errors = ["N/A", "DIV/0!", "VALUE!", "REF!", "NAME?", "NUM!", "NULL!"];
    line.trim_start()
        .strip_prefix('#')
        .is_some_and(|rest| !errors.iter().any(|it| rest.starts_with(it)))
}

/// The comments above the first row, from the last one up, and the rows. NumPy writes its header as such a comment.
pub(crate) fn rows(text: &str) -> Result<(Vec<Row>, Vec<Row>), Error> {
    let lines = text
        .trim_start_matches('\u{feff}')
        .lines()
        .flat_map(|it| it.split('\r'));
    let lines = (1..)
        .zip(lines)
        .filter(|(_, it)| !it.trim().is_empty() && !it.starts_with("sep="));
    let (comments, lines): (Vec<_>, Vec<_>) = lines.partition(|(_, it)| is_comment(it));
    let is_in_most = |mark: &u8| {
        2 * lines
            .iter()
            .filter(|(_, it)| it.trim().as_bytes().contains(mark))
            .count()
            >= lines.len()
    };
    let has_padded_commas = lines.iter().any(|(_, it)| it.contains(",\t"));
    let mut marks = b";|\t,"
        .iter()
        .copied()
        .filter(|it| *it != b'\t' || !has_padded_commas);
    let separator = marks.find(is_in_most).unwrap_or(b' ');

    let mut rows = Vec::new();
    for &(line, text) in &lines {
        let row = split(line, text, separator)?;
        rows.extend((!row.cells.is_empty()).then_some(row));
    }
    let mark = if separator == b';' { '.' } else { ',' };
    if !rows
        .iter()
        .flat_map(|it| &it.cells)
        .any(|it| has_decimals(it, mark))
    {
        rows.iter_mut().for_each(|it| it.ambiguous = Some(mark));
    }
    drop_row_numbers(&mut rows);

    let above = comments
        .iter()
        .rev()
        .filter(|(line, _)| rows.first().is_some_and(|it| *line < it.line));
    let comments = above.filter_map(|&(line, text)| {
        let text = text.trim_start_matches(['#', ' ']);
        let separator = b";|\t, ".iter().find(|it| text.as_bytes().contains(it))?;
        split(line, text, *separator).ok()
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

fn split(line: usize, text: &str, separator: u8) -> Result<Row, Error> {
    let mut row = Row {
        line,
        ambiguous: None,
        cells: Vec::new(),
    };
    if text.contains('"') {
        let mut reader = csv::ReaderBuilder::new()
            .has_headers(false)
            .delimiter(separator)
            .from_reader(text.as_bytes());
        let record = reader
            .records()
            .next()
            .transpose()
            .map_err(|it| row.error(it.to_string()))?;
        row.cells.extend(
            record
                .iter()
                .flatten()
                .map(|it| it.trim().trim_matches('"').to_owned()),
        );
    } else {
        row.cells.extend(
            text.split(char::from(separator))
                .map(|it| it.trim().to_owned()),
        );
    }
    row.cells.retain(|it| separator != b' ' || !it.is_empty());
    while row.cells.pop_if(|it| it.is_empty()).is_some() {}
    Ok(row)
}
