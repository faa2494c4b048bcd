//! Data to learn from: tables from CSV, sparse rows from LIBSVM files, synthetic rows by the million;
//! split, scaled and dealt to peers.
//!
//! The way of a file: its bytes become text (`text`), the text rows (`separator`) and these a [`Table`] of
//! cells (`csv`), whose columns are taken for numbers or categories (`columns`); [`Table::prepare`] splits the rows,
//! scales them by the training rows alone and gives a [`Dataset`](crate::Dataset) with the [`Encoder`] that turns a
//! question into a row of the same kind; [`Dealing`] says which peer owns which rows. [`Reading`] is the door, also for
//! sparse rows. Where nobody knows all rows, peers agree on the scaling instead: [`scale_by_gossip`].

mod agreement;
mod columns;
pub mod csv;
mod dealing;
mod encoder;
mod labels;
mod later;
pub mod libsvm;
mod missing;
mod number;
mod prepare;
mod reading;
mod separator;
mod source;
mod spelling;
mod summary;
mod synthetic;
mod table;
mod text;
mod totals;

pub use agreement::scale_by_gossip;
pub use dealing::Dealing;
pub use encoder::{Encoded, Encoder};
pub use libsvm::Sparse;
pub use missing::Missing;
pub use number::Decimal;
pub use reading::{Reading, Recipe, TaskKind};
pub use source::Source;
pub use summary::{Prepared, Summary};
pub use synthetic::Synthetic;
pub use table::Table;

use crate::random;
use std::fmt;

/// The most bytes of one file, unpacked.
pub const MAX_BYTES: u64 = 4 << 30;

/// The name of the column of ones, the last one where there is one.
pub const INTERCEPT: &str = "(intercept)";

/// A mistake in data, its place, and its remedy. Nothing was made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataError {
    /// The file, or the description of synthetic data.
    pub source: String,
    /// The line of the file, counted from 1.
    pub line: Option<u64>,
    /// The column's name.
    pub column: Option<String>,
    /// The mistake and its remedy.
    pub problem: String,
}

impl DataError {
    fn new(source: &str, problem: impl Into<String>) -> DataError {
        DataError {
            source: source.to_owned(),
            line: None,
            column: None,
            problem: problem.into(),
        }
    }

    fn at_line(mut self, line: u64) -> DataError {
        self.line = Some(line);
        self
    }

    fn in_column(mut self, column: &str) -> DataError {
        self.column = Some(shown(column));
        self
    }
}

impl fmt::Display for DataError {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&self.source)?;
        if let Some(line) = self.line {
            write!(to, ", line {line}")?;
        }
        if let Some(column) = &self.column {
            write!(to, ", column `{column}`")?;
        }
        write!(to, ": {}", self.problem)
    }
}

impl std::error::Error for DataError {}

/// Text from outside in an error.
fn shown(text: &str) -> String {
    crate::text::shown(text, 60)
}

/// Names for an error, the first ones if there are many.
fn listed<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    let mut names: Vec<String> = names.into_iter().take(31).map(|name| shown(name)).collect();
    if names.len() > 30 {
        names[30] = "…".to_owned();
    }
    names.join(", ")
}

/// Rows to learn from and rows to judge by, each in random order.
struct Split {
    train: Vec<u32>,
    test: Vec<u32>,
}

/// Splits `rows` rows at random; the test rows are `test_share` of them, rounded up.
fn split(rows: usize, test_share: f64, seed: u64) -> Split {
    let mut train = shuffled_rows(rows, seed);
    let test = ((rows as f64 * test_share).ceil() as usize).min(rows);
    let test = train.split_off(rows - test);
    Split { train, test }
}

/// The order that a run under this seed puts the rows of a table in. It learns from the first, and judges by the last.
pub fn shuffled_rows(rows: usize, seed: u64) -> Vec<u32> {
    let mut order: Vec<u32> = (0..rows as u32).collect();
    random::shuffle(&mut random::stream(seed, 0x0073_706c_6974), &mut order);
    order
}
