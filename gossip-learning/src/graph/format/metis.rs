//! METIS, which Chaco and KaHIP read as well: the numbers of nodes and links, then the neighbours of each node in a
//! line of its own, counted from 1.

use super::{
    incoming::Incoming,
    rows::{BLANKS, rows},
    wrong,
};
use crate::graph::GraphError;

/// Whether a text is such a graph: each link stands in two lines, so little else is.
pub(super) fn fits(text: &str) -> bool {
    let (mut nodes, mut width, mut below, mut uniform) = (None, 0, 0, true);
    for row in rows(text, BLANKS).map_while(Result::ok) {
        if row.comment.is_none() && width > 0 {
            below += 1;
            uniform &= row.cells.len() == width;
        } else if row.comment.is_none() {
            width = row.cells.len();
            nodes = row.cells.first().and_then(|nodes| nodes.parse().ok());
        }
    }
    // The lines of the last nodes may be cut off where these have no links. Rows of one length are links then.
    nodes.is_some_and(|nodes: usize| nodes <= below || !uniform) && read(text).is_ok()
}

/// Reads METIS; weights play no role.
pub(super) fn read(text: &str) -> Result<Incoming, GraphError> {
    let mut incoming = Incoming::with_both_ends();
    let mut head: Option<Head> = None;
    let (mut node, mut ends, mut last) = (0, Vec::new(), 1);
    for row in rows(text, BLANKS) {
        let row = row?;
        let at = |problem: String| wrong(row.line, problem);
        last = row.line;
        if row.comment.is_some() {
            continue;
        }
        let numbers = row.cells.iter().map(|field| field.parse::<usize>().ok());
        let numbers: Option<Vec<usize>> = numbers.collect();
        let numbers = numbers.ok_or_else(|| at("METIS has whole numbers only".into()))?;
        let Some(head) = &head else {
            if !numbers.is_empty() {
                let read = Head::of(&numbers).ok_or_else(|| at(BEGINNING.into()))?;
                incoming
                    .declare_numbered(read.nodes, text.len())
                    .map_err(at)?;
                head = Some(read);
            }
            continue;
        };
        if node == head.nodes && numbers.is_empty() {
            continue;
        }
        if node == head.nodes {
            return Err(at(format!(
                "more lines than the {node} nodes of the first line"
            )));
        }
        let neighbours = numbers.iter().skip(head.before).step_by(head.every);
        for neighbour in neighbours {
            if !(1..=head.nodes).contains(neighbour) {
                return Err(at(format!(
                    "node {neighbour} is none of 1 to {}",
                    head.nodes
                )));
            }
            incoming
                .link(node as u32, *neighbour as u32 - 1)
                .map_err(at)?;
            ends.push((node, *neighbour - 1));
        }
        node += 1;
    }
    match head {
        Some(head) if ends.len() != 2 * head.links => {
            let problem = format!(
                "{} neighbours, and {} links have twice as many ends as that",
                ends.len(),
                head.links
            );
            Err(wrong(last, problem))
        }
        Some(_) => {
            ends.sort_unstable();
            let other = |(node, neighbour): &(usize, usize)| (*neighbour, *node);
            match ends
                .iter()
                .find(|end| ends.binary_search(&other(end)).is_err())
            {
                None => Ok(incoming),
                Some((node, neighbour)) => {
                    let (node, neighbour) = (node + 1, neighbour + 1);
                    let problem = format!(
                        "node {node} has the neighbour {neighbour}, whose line lacks {node}: write links at both ends"
                    );
                    Err(wrong(last, problem))
                }
            }
        }
        None => Err(wrong(last, BEGINNING)),
    }
}

const BEGINNING: &str = "METIS begins with the numbers of nodes and of links";

/// The first line.
struct Head {
    nodes: usize,
    links: usize,
    /// How many weights stand before the neighbours of a node.
    before: usize,
    /// 2 if each neighbour has a weight.
    every: usize,
}

impl Head {
    fn of(numbers: &[usize]) -> Option<Head> {
        let (nodes, links, weights, each) = match *numbers {
            [nodes, links] => (nodes, links, 0, 1),
            [nodes, links, weights] => (nodes, links, weights, 1),
            [nodes, links, weights, each] => (nodes, links, weights, each),
            _ => return None,
        };
        // Three digits: sizes of nodes, weights of nodes, weights of links.
        let digit = |place: usize| weights / place % 10;
        (nodes > 0 && digit(1) < 2 && digit(10) < 2 && weights < 112 && each < 1_000).then(|| {
            Head {
                nodes,
                links,
                before: digit(100) + digit(10) * each,
                every: 1 + digit(1),
            }
        })
    }
}
