//! Pajek's networks: sections that begin with `*Vertices`, `*Arcs`, `*Edges`, their lists, and `*Matrix`.

use super::{
    incoming::Incoming,
    rows::{BLANKS, rows},
    shown, wrong,
};
use crate::graph::GraphError;
use hamlet_tables::number;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    /// A section without nodes and links.
    Other,
    Vertices,
    /// The community of each vertex, after `*Partition`.
    Partition,
    /// A link in each row.
    Links {
        directed: bool,
    },
    /// A node and its neighbours in each row.
    Lists {
        directed: bool,
    },
    Matrix,
}

/// Reads a network. Weights and places play no role.
pub(super) fn read(text: &str) -> Result<Incoming, GraphError> {
    let mut incoming = Incoming::default();
    let mut section = Section::Other;
    let (mut nodes, mut partition, mut place) = (None, false, 0);
    for row in rows(text, BLANKS) {
        let row = row?;
        let at = |problem: String| wrong(row.line, problem);
        let Some(first) = row.cells.first() else {
            continue;
        };
        // Vertices are numbered from 1.
        let vertex = |field: &str| match (field.parse::<usize>(), nodes) {
            (Ok(number), Some(nodes)) if (1..=nodes).contains(&number) => Ok(number as u32 - 1),
            _ => Err(format!(
                "invalid vertex `{}`: expected a number from 1 to {}",
                shown(field),
                nodes.unwrap_or(0)
            )),
        };
        if let Some(name) = first.strip_prefix('*') {
            let directed = name.to_ascii_lowercase().starts_with("arc");
            // `*Arcs :2 "friends"` is one relation of several.
            let name = name.split(':').next().map(str::to_ascii_lowercase);
            let name = name.unwrap_or_default();
            place = 0;
            section = match &name[..] {
                "vertices" if partition => Section::Partition,
                "vertices" => {
                    if nodes.is_some() {
                        return Err(at(
                            "a second network: write each into a file of its own".into()
                        ));
                    }
                    let count = row.cells.get(1).and_then(|count| count.parse().ok());
                    let count: usize =
                        count.ok_or_else(|| at("write how many: *Vertices 3".into()))?;
                    incoming.declare_numbered(count, text.len()).map_err(at)?;
                    nodes = Some(count);
                    Section::Vertices
                }
                "arcs" | "edges" => Section::Links { directed },
                "arcslist" | "edgeslist" => Section::Lists { directed },
                "matrix" => Section::Matrix,
                _ => Section::Other,
            };
            partition = name == "partition";
            continue;
        }
        match section {
            Section::Other => {}
            Section::Vertices => {
                let vertex = vertex(first).map_err(at)?;
                if let Some(label) = row.cells.get(1) {
                    incoming.label(vertex, label);
                }
            }
            Section::Partition => {
                place += 1;
                let vertex = vertex(&place.to_string()).map_err(at)?;
                incoming.community(vertex, first).map_err(at)?;
            }
            Section::Links { directed } | Section::Lists { directed } => {
                let ends = match section {
                    Section::Links { .. } => 2,
                    _ => row.cells.len(),
                };
                let from = vertex(first).map_err(at)?;
                if row.cells.len() < 2 {
                    return Err(at("a link has two ends: name both".into()));
                }
                for field in &row.cells[1..ends] {
                    incoming
                        .link(from, vertex(field).map_err(at)?)
                        .map_err(at)?;
                    incoming.directed_links += usize::from(directed);
                }
            }
            Section::Matrix => {
                place += 1;
                let from = vertex(&place.to_string()).map_err(at)?;
                incoming.both_ends = true;
                for (to, entry) in (1..).zip(&row.cells) {
                    let to = vertex(&usize::to_string(&to)).map_err(at)?;
                    if number(entry).ok_or_else(|| {
                        at(format!(
                            "invalid entry `{}`: expected a number",
                            shown(entry)
                        ))
                    })? != 0.0
                    {
                        incoming.link(from, to).map_err(at)?;
                    }
                }
            }
        }
    }
    Ok(incoming)
}
