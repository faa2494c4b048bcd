//! Adjacency: a row for each node, with its neighbours or with a number for every node.

use super::{
    incoming::Incoming,
    rows::{self, each, rows},
    shown, wrong,
};
use crate::graph::GraphError;
use hamlet_tables::{Separator, number};

/// Reads an adjacency list: a node and its neighbours in each row.
pub(super) fn read_list(text: &str) -> Result<Incoming, GraphError> {
    let mut incoming = Incoming::with_both_ends();
    for row in rows(text, rows::separator(text)) {
        let row = row?;
        let at = |problem| wrong(row.line, problem);
        let mut names = row.cells.iter();
        let Some(node) = names.next() else { continue };
        let node = incoming.peer(node).map_err(at)?;
        for name in names {
            let neighbour = incoming.peer(name).map_err(at)?;
            incoming.link(node, neighbour).map_err(at)?;
        }
    }
    Ok(incoming)
}

/// How an adjacency matrix is written.
pub(super) struct Matrix {
    /// The names of the nodes, if it has them above.
    names: Option<Vec<String>>,
    /// Whether each row begins with a name.
    named_rows: bool,
    size: usize,
}

impl Matrix {
    /// Whether a text is an adjacency matrix, or means to be one: nothing else has an empty corner. Three or four edges
    /// with weights are square as well; then the diagonal has to be empty, or every entry 0 or 1.
    pub fn fits(text: &str, separator: Separator) -> Result<bool, GraphError> {
        let mut corner = false;
        each(text, separator, |row| {
            corner = row.cells[0].is_empty();
            false
        })?;
        if corner {
            return Ok(true);
        }
        let Ok(matrix) = Matrix::of(text, separator) else {
            return Ok(false);
        };
        if matrix.named_rows || matrix.size > 4 {
            return Ok(true);
        }
        let (mut bits, mut hollow, mut at) = (true, true, 0);
        each(text, separator, |row| {
            if matrix.names.is_none() || at > 0 {
                let diagonal = at - usize::from(matrix.names.is_some());
                hollow &= row.cells.get(diagonal).and_then(|field| number(field)) == Some(0.0);
                let is_bit = |field: &String| matches!(number(field), Some(0.0 | 1.0));
                bits &= row.cells.iter().all(is_bit);
            }
            at += 1;
            true
        })?;
        Ok(matrix.size > 2 && (bits || hollow))
    }

    /// The size of a matrix and its names, or the first row that does not fit.
    fn of(text: &str, separator: Separator) -> Result<Matrix, GraphError> {
        let mut header: Option<Vec<String>> = None;
        let (mut rows, mut widest, mut named, mut line) = (0, 0, true, 1);
        let whole = each(text, separator, |row| {
            line = row.line;
            let numeric = |fields: &[String]| fields.iter().all(|field| number(field).is_some());
            if rows == 0 && header.is_none() && !numeric(&row.cells) {
                let names = row.cells.iter().skip_while(|field| field.is_empty());
                header = Some(names.cloned().collect());
                return true;
            }
            if rows == 0 {
                widest = row.cells.len();
            }
            // Rows may begin with the names that stand above, in the same order.
            let above = header.as_ref().and_then(|names| names.get(rows));
            named &= above.map(|name| name.to_lowercase())
                == row.cells.first().map(|name| name.to_lowercase());
            rows += 1;
            rows <= widest && row.cells.len() == widest && numeric(&row.cells[usize::from(named)..])
        })?;
        let named_rows = named && header.is_some();
        let size = rows;
        let square = whole && size > 0 && widest == size + usize::from(named_rows);
        let fits = square && header.as_ref().is_none_or(|names| names.len() == size);
        if !fits {
            let problem = "no row of an adjacency matrix: it has as many numbers in each row as there are rows, and names in \
                           the same order above and before them, or none";
            return Err(wrong(line, problem));
        }
        Ok(Matrix {
            names: header,
            named_rows,
            size,
        })
    }

    /// Reads an adjacency matrix: whatever is not 0 is a link.
    pub fn read(text: &str) -> Result<Incoming, GraphError> {
        let separator = rows::separator(text);
        let matrix = Matrix::of(text, separator)?;
        let mut incoming = Incoming::with_both_ends();
        for place in 0..matrix.size {
            let number = incoming
                .peer(&place.to_string())
                .map_err(|problem| wrong(1, problem))?;
            if let Some(names) = &matrix.names {
                incoming.label(number, &names[place]);
            }
        }
        let (mut from, mut header) = (0, matrix.names.is_some());
        for row in rows(text, separator) {
            let row = row?;
            if row.cells.is_empty() || std::mem::take(&mut header) {
                continue;
            }
            for (to, entry) in (0..).zip(row.cells.iter().skip(matrix.named_rows.into())) {
                let at = |problem| wrong(row.line, problem);
                match number(entry) {
                    Some(0.0) => {}
                    Some(weight) if weight.is_finite() => incoming.link(from, to).map_err(at)?,
                    _ => {
                        return Err(at(format!(
                            "invalid entry `{}`: expected a number",
                            shown(entry)
                        )));
                    }
                }
            }
            from += 1;
        }
        Ok(incoming)
    }
}
