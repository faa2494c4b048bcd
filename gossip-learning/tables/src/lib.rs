//! Rows of cells, as editors, spreadsheets, R and pandas write them. Data sets, graphs, traces and ping matrices are all
//! read by [`rows`]; what their cells mean is up to them. This crate does no IO.

mod rows;
mod separator;

pub use rows::{Row, UnclosedQuote, lines, rows};
pub use separator::{Separator, commonest_mark, number};
