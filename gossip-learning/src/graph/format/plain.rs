//! Which format rows of names have: they look alike, and a graph read the wrong way looks like a graph as well.

use super::{
    Format,
    adjacency::Matrix,
    edge_list::Header,
    metis,
    rows::{self, each},
    shown, wrong,
};
use crate::graph::GraphError;
use hamlet_tables::{Separator, number};
use std::collections::BTreeSet;

/// The format of the text in this file, and another if it fits that as well.
///
/// # Errors
/// It fits none: the line that keeps it from being an edge list.
pub(super) fn formats(file: &str, text: &str) -> Result<(Format, Option<Format>), GraphError> {
    if text.starts_with("%%MatrixMarket") {
        return Ok((Format::MatrixMarket, None));
    }
    if metis::fits(text) {
        return Ok((Format::Metis, None));
    }
    let separator = rows::separator(text);
    if Header::find(text, separator)?.is_some() {
        return Ok((Format::EdgeList, None));
    }
    if Matrix::fits(text, separator)? {
        return Ok((Format::AdjacencyMatrix, None));
    }
    let shape = Shape::of(text, separator)?;
    if shape.widest <= 2 {
        // A list of neighbours with one neighbour a row says the same.
        return Ok((Format::EdgeList, None));
    }
    let uniform = shape.narrowest == shape.widest;
    let edges = (uniform || shape.widest == 3)
        && !shape.nodes_follow
        && !(shape.one_row_each && Format::AdjacencyList.ends(file));
    match (edges, shape.one_row_each) {
        (true, true) if shape.all_have_rows => Ok((Format::EdgeList, Some(Format::AdjacencyList))),
        (true, _) => Ok((Format::EdgeList, None)),
        (false, true) => Ok((Format::AdjacencyList, None)),
        (false, false) => {
            let (line, row) = shape.odd_row;
            let problem = format!(
                "invalid edge `{}`: an edge list has two names and perhaps a weight in each row, an adjacency list one \
                 row for each node",
                shown(&row)
            );
            Err(wrong(line, problem))
        }
    }
}

/// Features that the rows of a text have in common.
#[derive(Default)]
struct Shape {
    /// The fewest and the most fields of a row that has two or more.
    narrowest: usize,
    widest: usize,
    /// Whether no two rows begin with the same name.
    one_row_each: bool,
    /// Whether everything that stands in a row begins one as well.
    all_have_rows: bool,
    /// Whether what follows the first two names of a row names nodes: words that stand there elsewhere, or, where rows
    /// differ in length, numbers that do.
    nodes_follow: bool,
    /// The first row that is wider than those before it, or the first of all.
    odd_row: (u64, String),
}

impl Shape {
    fn of(text: &str, separator: Separator) -> Result<Shape, GraphError> {
        let mut shape = Shape::default();
        each(text, separator, |row| {
            let width = row.cells.len();
            if width < 2 {
                return true;
            }
            if width > shape.widest {
                shape.odd_row = (row.line, row.cells.join(" "));
            }
            shape.widest = shape.widest.max(width);
            shape.narrowest = match shape.narrowest {
                0 => width,
                narrowest => narrowest.min(width),
            };
            true
        })?;
        if shape.widest < 3 {
            return Ok(shape);
        }
        let mut first = BTreeSet::new();
        shape.one_row_each = each(text, separator, |row| match row.cells.first() {
            Some(name) => first.insert(name.clone()),
            None => true,
        })?;
        shape.all_have_rows = shape.one_row_each
            && each(text, separator, |row| {
                row.cells.iter().all(|name| first.contains(name))
            })?;
        let uniform = shape.narrowest == shape.widest;
        let weight = |field: &String| uniform && number(field).is_some();
        let mut nodes: BTreeSet<String> = BTreeSet::new();
        let mut follow: BTreeSet<String> = BTreeSet::new();
        each(text, separator, |row| {
            let names = row.cells.iter().skip(2).filter(|field| !weight(field));
            follow.extend(names.cloned());
            true
        })?;
        if !follow.is_empty() {
            each(text, separator, |row| {
                let ends = row.cells.iter().take(2);
                nodes.extend(ends.filter(|field| follow.contains(*field)).cloned());
                nodes.is_empty()
            })?;
        }
        shape.nodes_follow = !nodes.is_empty();
        Ok(shape)
    }
}
