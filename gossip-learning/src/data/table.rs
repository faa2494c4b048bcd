//! A table as it stands in a file: named columns of cells.

use super::{DataError, Reading, listed, missing, shown, spelling};
use hamlet_tables::Separator;

/// A table as it stands in a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    pub(super) source: String,
    pub(super) names: Vec<String>,
    /// The columns that have no name though others have.
    pub(super) unnamed: Vec<usize>,
    /// The line that names the columns, if one does.
    pub(super) header: Option<u64>,
    pub(super) columns: Vec<Cells>,
    /// The line of the file at which each row begins.
    pub(super) lines: Vec<u64>,
    /// Lines above and among the rows that are none.
    pub(super) asides: Vec<u64>,
    pub(super) separator: Separator,
    /// The text's encoding, where nothing told it.
    pub(super) guessed: Option<&'static str>,
    pub(super) reading: Reading,
}

/// The cells of a column, one a row.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Cells {
    text: String,
    ends: Vec<usize>,
    /// Whether a cell is `+`, so that `-` is no missing value.
    signs: bool,
    /// Whether only an empty cell is a missing value.
    pub as_written: bool,
}

impl Cells {
    pub fn push(&mut self, cell: &str) {
        self.signs |= cell == "+";
        self.text.push_str(cell);
        self.ends.push(self.text.len());
    }

    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn get(&self, row: usize) -> &str {
        let start = if row == 0 { 0 } else { self.ends[row - 1] };
        &self.text[start..self.ends[row]]
    }

    /// The rows that have a value, with their cells.
    pub fn present(&self) -> impl Iterator<Item = (usize, &str)> {
        let cells = (0..self.len()).map(|row| (row, self.get(row)));
        cells.filter(|(_, cell)| match self.as_written {
            true => !cell.is_empty(),
            false => !missing::is(cell) || (self.signs && *cell == "-"),
        })
    }
}

impl Table {
    /// The number of rows.
    pub fn rows(&self) -> usize {
        self.lines.len()
    }

    /// The line of the file at which the last row begins.
    pub fn last_line(&self) -> Option<u64> {
        self.lines.last().copied()
    }

    /// The names of the columns, in the file's order.
    pub fn column_names(&self) -> impl Iterator<Item = &String> {
        self.names.iter()
    }

    /// A table of these rows, with each cell as `written`.
    pub(super) fn copy(&self, rows: &[usize], written: impl Fn(&str) -> &str) -> Table {
        let column = |cells: &Cells| {
            let mut copy = Cells {
                as_written: cells.as_written,
                ..Cells::default()
            };
            (rows.iter()).for_each(|row| copy.push(written(cells.get(*row))));
            copy
        };
        Table {
            columns: self.columns.iter().map(column).collect(),
            lines: rows.iter().map(|row| self.lines[*row]).collect(),
            ..self.clone()
        }
    }

    pub(super) fn wrong(&self, problem: impl Into<String>) -> DataError {
        DataError::new(&self.source, problem)
    }

    /// The columns of this name, or else those that are called so but for their spelling.
    pub(super) fn called(&self, name: &str) -> Vec<usize> {
        let places = |is: &dyn Fn(&String) -> bool| -> Vec<usize> {
            let places = 0..self.names.len();
            places.filter(|place| is(&self.names[*place])).collect()
        };
        let exact = places(&|known| known == name);
        match exact.is_empty() {
            true => places(&|known| spelling::key(known) == spelling::key(name)),
            false => exact,
        }
    }

    /// The one column of this name; `role` says in errors what it is wanted for.
    pub(super) fn find(&self, name: &str, role: &str) -> Result<usize, DataError> {
        let found = self.called(name);
        let problem = match found[..] {
            [one] => return Ok(one),
            [_, ..] => format!("two columns are called `{}`: rename one", shown(name)),
            [] => {
                let (name, known) = (shown(name), listed(&self.names));
                let numbers = match self.header {
                    Some(_) => "",
                    None => ", numbered as no line names them (if the first does: --header true)",
                };
                format!("no column `{name}` to {role}; the columns are {known}{numbers}")
            }
        };
        let wrong = self.wrong(problem);
        Err(match self.header {
            Some(line) => wrong.at_line(line),
            None => wrong,
        })
    }

    /// The columns whose cells are names as they are written.
    pub(super) fn as_written(&self) -> Result<Vec<usize>, DataError> {
        let names = self.reading.categorical.iter();
        names
            .map(|name| self.find(name, "read as categories"))
            .collect()
    }
}
