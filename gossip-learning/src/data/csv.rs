//! Tables from text: where the names of the columns are, where the rows begin, and which lines are neither.

use super::{
    DataError, Decimal, Reading, Table, number::Number, separator, table::Cells, text::Text,
};
use hamlet_tables::{Row, Separator, UnclosedQuote};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
};

const MAX_COLUMNS: usize = 10_000;
const MAX_CELLS: usize = 1 << 29;
/// How many rows are looked at to see how a table is laid out.
const SAMPLE: usize = 200;

/// Reads a table as [`Reading::table`] does; columns named in `categorical` hold categories though they look like
/// numbers.
///
/// # Errors
/// The same.
pub fn read(source: &str, from: impl Read, categorical: &[String]) -> Result<Table, DataError> {
    let reading = Reading {
        categorical: categorical.to_vec(),
        ..Reading::default()
    };
    reading.table(source, from)
}

impl Reading {
    /// Reads a table, whatever it looks like.
    ///
    /// # Errors
    /// [`DataError`] with the line that has too many cells, or a quotation mark that is not closed.
    pub fn table(&self, source: &str, from: impl Read) -> Result<Table, DataError> {
        table(source, &Text::read(source, from)?, self)
    }
}

/// The table that this text is.
pub(super) fn table(source: &str, text: &Text, reading: &Reading) -> Result<Table, DataError> {
    let separator = separator::of(&text.text);
    let rows = || separator::rows(&text.text, separator);
    let sample: Vec<Row> = rows().map_while(Result::ok).take(SAMPLE).collect();
    let layout = Layout::of(&sample, separator, reading.header);
    let wrong = |problem: String| DataError::new(source, problem);
    let width = layout.names.len();
    if width > MAX_COLUMNS {
        let problem = format!("more than {MAX_COLUMNS} columns: take LIBSVM for sparse rows");
        return Err(wrong(problem));
    }
    let mut columns = vec![Cells::default(); width];
    let (mut lines, mut asides) = (Vec::new(), layout.asides);
    for row in rows().skip(layout.rows) {
        let row = row.map_err(|open| wrong(open.to_string()).at_line(open.line))?;
        let (line, filled) = (row.line, row.cells.len());
        let wrong = |problem: String| wrong(problem).at_line(line);
        if filled > width {
            return Err(wrong(format!(
                "{filled} cells in a table of {width} columns: remove cells, quote those that hold a separator, or name \
                 all columns"
            )));
        }
        if row.width < width && row.cells.iter().any(|cell| cell.contains('\n')) {
            return Err(wrong(UnclosedQuote { line }.to_string()));
        }
        // A heading or a note among the rows, as in spreadsheets.
        if width > 2 && filled == 1 && Number::of(row.cell(0)).is_none() {
            asides.push(line);
            continue;
        }
        if lines.len() * width >= MAX_CELLS {
            let problem = format!("more than {MAX_CELLS} cells: take a sample of the rows");
            return Err(wrong(problem));
        }
        for (place, column) in columns.iter_mut().enumerate() {
            column.push(row.cell(place));
        }
        lines.push(line);
    }
    if lines.is_empty() {
        let problem = match sample.is_empty() {
            true => "the file is empty",
            false => "no rows below the header",
        };
        return Err(wrong(problem.into()));
    }
    let mut table = Table {
        source: source.to_owned(),
        names: layout.names,
        unnamed: layout.unnamed,
        header: layout.header,
        columns,
        lines,
        asides,
        separator,
        guessed: text.guessed,
        reading: reading.clone(),
    };
    // Names that no column has are told when the table is prepared.
    for column in table.as_written().unwrap_or_default() {
        table.columns[column].as_written = true;
    }
    Ok(table)
}

/// Where a table lies among the rows of its file.
struct Layout {
    /// The names of the columns; their numbers where nothing names them.
    names: Vec<String>,
    /// Those without a name below a line that names others.
    unnamed: Vec<usize>,
    /// The line that names them.
    header: Option<u64>,
    /// How many rows are above the data.
    rows: usize,
    /// The lines above the names.
    asides: Vec<u64>,
}

impl Layout {
    fn of(sample: &[Row], separator: Separator, header: Option<bool>) -> Layout {
        let mut widths: BTreeMap<usize, usize> = BTreeMap::new();
        for row in sample {
            *widths.entry(row.width).or_default() += 1;
        }
        // Of two equally usual widths the smaller one: a cell too many is more often a mistake than one too few.
        let usual = widths.iter().rev().max_by_key(|(_, count)| **count);
        let usual = usual.map_or(0, |(width, _)| *width);
        // Separators at the end of all lines make no column.
        let fitting = sample.iter().filter(|row| row.width <= usual);
        let width = fitting.map(|row| row.cells.len()).max().unwrap_or(0);
        // Titles and notes above a table fill few of its columns.
        let is_full =
            |row: &Row| 2 * row.cells.iter().filter(|cell| !cell.is_empty()).count() > width;
        let top = sample.iter().position(is_full);
        let (above, rows) = sample.split_at(top.unwrap_or(0));
        let mut layout = Layout {
            names: vec![String::new(); width],
            unnamed: Vec::new(),
            header: None,
            rows: above.len(),
            asides: above.iter().map(|row| row.line).collect(),
        };
        if let [first, below @ ..] = rows
            && header.unwrap_or_else(|| names_columns(first, below))
        {
            layout.header = Some(first.line);
            layout.rows += 1;
            let names = first.width.min(width).max(first.cells.len());
            layout.names = (0..names)
                .map(|place| first.cell(place).to_owned())
                .collect();
            if let Some(name) = layout.names.first_mut() {
                // NumPy makes a comment of the names.
                *name = name.trim_start_matches(['#', ' ']).to_owned();
            }
            // R gives no name to the column of its row names, but for commas, where one cell too many is a comma that
            // should be in quotes.
            if layout.names.len() + 1 == width
                && separator != Separator::Mark(',')
                && has_names_of_rows(below)
            {
                layout.names.insert(0, String::new());
            }
            let places = 0..layout.names.len();
            layout.unnamed = places
                .filter(|place| layout.names[*place].is_empty())
                .collect();
        }
        for place in 0..layout.names.len() {
            if layout.names[place].is_empty() {
                let number = (place + 1).to_string();
                // pandas calls columns 0, 1, … and that of its index nothing.
                layout.names[place] = match layout.names.contains(&number) {
                    true => format!("unnamed {number}"),
                    false => number,
                };
            }
        }
        layout
    }
}

/// Whether a row names the columns of the rows below it: it has more texts than numbers above numbers, or
/// texts only, which never come again.
fn names_columns(first: &Row, below: &[Row]) -> bool {
    let (mut texts, mut again, mut numbers) = (0, false, Vec::new());
    for (place, cell) in first.cells.iter().enumerate() {
        let cells = || below.iter().map(|row| row.cell(place));
        if let Some(number) = Number::of(cell) {
            let value = number.value(Decimal::Point);
            numbers.extend(value.or_else(|| number.value(Decimal::Comma)));
        } else if super::missing::is(cell) {
            continue;
        } else if 2 * cells().filter_map(Number::of).count() > below.len() {
            texts += 1;
        } else {
            again |= cells().any(|other| other == cell);
        }
    }
    // Years, or the numbers that pandas gives to columns without names.
    let counts_up = numbers.windows(2).all(|pair| pair[1] == pair[0] + 1.0);
    match numbers.len() {
        0 => texts > 0 || !again,
        count => texts > count || (counts_up && count + texts > 2),
    }
}

/// Whether the first cells of all rows differ.
fn has_names_of_rows(rows: &[Row]) -> bool {
    let mut seen = BTreeSet::new();
    rows.iter().all(|row| seen.insert(row.cell(0)))
}

#[cfg(test)]
mod tests;
