//! Edge lists and edge tables: a link in each row, as two names with a comma, a semicolon, a tab or blanks between.
//!
//! Columns after the two names (a weight, a time) play no role. A row with one name is a peer without links. A header
//! may name the columns, as Gephi's `Source,Target,Type,Id,Label,Weight` does; a table of nodes (`Id,Label,…`) has
//! peers, their labels and communities, and no links. Lines that begin with `#` or `%` are comments; what other tools
//! take for one, `# community of PEER: NAME OF COMMUNITY`, carries communities along.

use super::{
    Format, Graph, GraphError,
    incoming::Incoming,
    is_community, is_label,
    rows::{self, BLANKS, MARKS, each, rows},
    shown, wrong,
};
use crate::text::count;
use hamlet_tables::{Separator, number};
use std::{collections::BTreeSet, fmt::Write};

/// Reads an edge list.
///
/// # Errors
/// [`GraphError::File`] with the first line that makes no sense.
pub fn read(bytes: &[u8]) -> Result<Graph, GraphError> {
    super::read_as(Format::EdgeList, bytes).map(|(graph, _)| graph)
}

/// How far down a header is looked for: titles and notes of an export stand above it.
const HEADER_WITHIN: u64 = 20;

/// Names of the columns that say where a link begins and ends, in small letters without signs.
const SOURCES: &str =
    "source from src sourceid fromid fromnode fromnodeid sourcenode node1 nodea id1 sender";
const TARGETS: &str = "target to dst dest destination targetid toid tonode tonodeid targetnode node2 nodeb id2 receiver";

/// Which columns hold what.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Columns {
    Links {
        source: usize,
        target: usize,
        kind: Option<usize>,
    },
    Nodes {
        id: usize,
        label: Option<usize>,
        community: Option<usize>,
    },
}

/// Links between the nodes that the first two columns name.
const FIRST_TWO: Columns = Columns::Links {
    source: 0,
    target: 1,
    kind: None,
};

/// A row that names the columns.
pub(super) struct Header {
    line: u64,
    columns: Columns,
}

impl Header {
    /// The header of a table, by names that are known.
    pub fn find(text: &str, separator: Separator) -> Result<Option<Header>, GraphError> {
        let mut header = None;
        each(text, separator, |row| {
            let columns = Columns::of(&row.cells);
            header = columns.map(|columns| Header {
                line: row.line,
                columns,
            });
            header.is_none() && row.line < HEADER_WITHIN
        })?;
        Ok(header)
    }

    /// The header of a table whose columns have other names: words above numbers, over both nodes or over their weight.
    fn above_numbers(text: &str, separator: Separator) -> Result<Option<Header>, GraphError> {
        let (mut line, mut rows) = (0, 0);
        // The columns that may have such a header.
        let mut words = Vec::new();
        each(text, separator, |row| {
            rows += 1;
            if rows == 1 {
                line = row.line;
                let is_word = |field: &String| !field.is_empty() && number(field).is_none();
                words = row.cells.iter().map(is_word).collect();
                words.truncate(if words.len() < 2 { 0 } else { 3 });
            } else {
                for (place, word) in words.iter_mut().enumerate() {
                    let field = row.cells.get(place);
                    *word &= field.is_some_and(|field| number(field).is_some());
                }
            }
            words.contains(&true)
        })?;
        let header = rows > 1 && matches!(words[..], [true, true, ..] | [_, _, true]);
        let columns = FIRST_TWO;
        Ok(header.then_some(Header { line, columns }))
    }
}

/// The line of a number that stands alone above the rows and counts their nodes, as in decentralizepy.
fn node_count(text: &str, separator: Separator) -> Result<Option<u64>, GraphError> {
    let (mut stated, mut names) = (None, BTreeSet::new());
    each(text, separator, |row| {
        match (stated, &row.cells[..]) {
            (None, [count]) => stated = count.parse::<usize>().ok().map(|count| (row.line, count)),
            (None, _) => {}
            (Some(_), fields) => names.extend(fields.iter().take(2).cloned()),
        }
        stated.is_some()
    })?;
    let stated = stated.filter(|(_, count)| *count > 1 && *count == names.len());
    Ok(stated.map(|(line, _)| line))
}

impl Columns {
    fn of(fields: &[String]) -> Option<Columns> {
        let plain = |field: &String| {
            let letters = field.chars().filter(|letter| letter.is_alphanumeric());
            letters.collect::<String>().to_lowercase()
        };
        let names: Vec<String> = fields.iter().map(plain).collect();
        let find = |known: &str| {
            let mut names = names.iter();
            names.position(|name| known.split(' ').any(|known| known == name))
        };
        if let (Some(source), Some(target)) = (find(SOURCES), find(TARGETS)) {
            let kind = find("type");
            return Some(Columns::Links {
                source,
                target,
                kind,
            });
        }
        let id = find("id nodeid")?;
        let label = names.iter().position(|name| is_label(name));
        let community = names.iter().position(|name| is_community(name));
        (label.is_some() || community.is_some()).then_some(Columns::Nodes {
            id,
            label,
            community,
        })
    }
}

/// Reads an edge list or a table.
pub(super) fn read_text(text: &str, incoming: &mut Incoming) -> Result<(), GraphError> {
    let separator = rows::separator(text);
    let mut header = Header::find(text, separator)?;
    if header.is_none() {
        header = Header::above_numbers(text, separator)?;
        let line = header.as_ref().map(|header| header.line);
        (incoming.notes).extend(line.map(|line| format!("line {line} counts as a header")));
    }
    if header.is_none()
        && let Some(line) = node_count(text, separator)?
    {
        let (note, columns) = (
            format!("line {line} counts as the number of nodes"),
            FIRST_TWO,
        );
        incoming.notes.push(note);
        header = Some(Header { line, columns });
    }
    let columns = (header.as_ref()).map_or(FIRST_TWO, |header| header.columns);
    let mut first = First::default();
    let mut several_words = Vec::new();
    let mut above = 0;
    let parts = |sign: char| sign.is_whitespace() || MARKS.contains(&sign);
    for row in rows(text, separator) {
        let row = row?;
        let at = |problem| wrong(row.line, problem);
        if let Some(comment) = row.comment {
            read_community(incoming, comment).map_err(at)?;
            continue;
        }
        if let Some(header) = &header
            && row.line <= header.line
        {
            above += usize::from(row.line < header.line && !row.cells.is_empty());
            continue;
        }
        let field = |place: usize| row.cell(place);
        match columns {
            Columns::Links {
                source,
                target,
                kind,
            } => match (field(source), field(target)) {
                ("", "") => {}
                (name, "") | ("", name) if row.cells.len() > 1 => {
                    let name = shown(name);
                    let problem = "is linked to nothing: name both ends, or delete the row";
                    return Err(at(format!("`{name}` {problem}")));
                }
                (name, "") | ("", name) => {
                    let mut ends = name.split(MARKS).map(number);
                    if name.contains(MARKS) && ends.all(|end| end.is_some()) {
                        let name = shown(name);
                        let problem = "has another separator than other rows: use the same in all";
                        return Err(at(format!("`{name}` {problem}")));
                    }
                    let peer = incoming.peer(whole(name).map_err(at)?).map_err(at)?;
                    first.meet(row.line, [peer; 2], [name, ""]);
                    if name.contains(parts) {
                        several_words.push((row.line, name.to_owned()));
                    }
                }
                (from, to) => {
                    let mut end = |name| incoming.peer(whole(name)?);
                    let (from, to) = (end(from).map_err(at)?, end(to).map_err(at)?);
                    incoming.link(from, to).map_err(at)?;
                    let kind = kind.map_or("", field);
                    incoming.directed_links += usize::from(kind.eq_ignore_ascii_case("directed"));
                    first.meet(row.line, [from, to], [field(source), field(target)]);
                }
            },
            Columns::Nodes {
                id,
                label,
                community,
            } => {
                if field(id).is_empty() {
                    continue;
                }
                let peer = incoming.peer(whole(field(id)).map_err(at)?).map_err(at)?;
                incoming.label(peer, label.map_or("", field));
                if let Some(community) = community.map(field).filter(|name| !name.is_empty()) {
                    incoming.community(peer, community).map_err(at)?;
                }
            }
        }
    }
    // A link perhaps, with another sign between its names than the other rows have.
    let is_link = |(_, name): &&(u64, String)| name.split(parts).any(|name| incoming.knows(name));
    let lonely = several_words.iter().find(is_link);
    let notes = &mut incoming.notes;
    if let Some((line, name)) = lonely {
        let name = shown(name);
        notes.push(format!(
            "`{name}` in line {line} counts as one node, without links"
        ));
    }
    if above > 0 {
        notes.push(format!("{} above the header left out", count(above, "row")));
    }
    if let Columns::Nodes { .. } = columns {
        notes.push("a table of nodes, whose links are in another file".into());
    }
    if header.is_none() {
        notes.extend(first.note());
    }
    Ok(())
}

/// The first row, which is a title or a header perhaps: then it is no number, and nothing else has its names. Or it
/// says how many nodes and links follow.
#[derive(Default)]
struct First {
    row: Option<(u64, [u32; 2])>,
    others: usize,
    met_again: bool,
    /// Its second number.
    size: Option<usize>,
    /// Whether it is one number, too large to be that of the first node.
    is_lone_number: bool,
}

impl First {
    fn meet(&mut self, line: u64, ends: [u32; 2], names: [&str; 2]) {
        match self.row {
            None => {
                self.row = Some((line, ends));
                self.met_again = number(names[0]).is_some();
                self.is_lone_number = names[1].is_empty() && number(names[0]) > Some(1.0);
                self.size = names[1].parse().ok().filter(|_| self.met_again);
            }
            Some((_, first)) => {
                self.others += 1;
                self.met_again |= ends.iter().any(|end| first.contains(end));
            }
        }
    }

    fn note(&self) -> Option<String> {
        let (line, _) = self.row?;
        let what = match self.others {
            0 => return None,
            _ if self.is_lone_number => {
                "a node: delete it if it states the number of nodes or links"
            }
            others if self.size == Some(others) => "a link: delete it if it states the sizes",
            _ if !self.met_again => "data: delete it if it is a title or a header",
            _ => return None,
        };
        Some(format!("line {line} counts as {what}"))
    }
}

/// A node's name as it was meant: programs that take it for a number write 12 as 12.0.
fn whole(name: &str) -> Result<&str, String> {
    let shortened = name.contains("E+") || name.contains("e+");
    match name.strip_suffix(".0") {
        Some(whole) if !whole.is_empty() && whole.bytes().all(|byte| byte.is_ascii_digit()) => {
            Ok(whole)
        }
        None if shortened && number(name).is_some() => Err(format!(
            "`{name}` is a number that a spreadsheet cut short: format its column as text, and save again"
        )),
        _ => Ok(name),
    }
}

fn read_community(incoming: &mut Incoming, comment: &str) -> Result<(), String> {
    let rest = comment
        .trim_start_matches(['#', '%', ' ', '\t'])
        .strip_prefix("community of ");
    // Without a colon it is prose that begins with these words.
    let Some((peer, community)) = rest.and_then(|rest| rest.trim().split_once(": ")) else {
        return Ok(());
    };
    let peer = incoming.peer(peer)?;
    incoming.community(peer, community)
}

/// Reads a matrix in the coordinate format of Matrix Market: its size, then an entry in each row.
pub(super) fn read_matrix_market(text: &str) -> Result<Incoming, GraphError> {
    let mut incoming = Incoming::default();
    let mut size: Option<u32> = None;
    for row in rows(text, BLANKS) {
        let row = row?;
        let at = |problem| wrong(row.line, problem);
        if row.cells.is_empty() {
            continue;
        }
        let numbers = row.cells.iter().take(2);
        let numbers: Vec<u32> = numbers.map_while(|field| field.parse().ok()).collect();
        match (&numbers[..], size) {
            (&[rows, columns], None) if rows == columns && row.cells.len() == 3 => {
                size = Some(rows);
                incoming
                    .declare_numbered(rows as usize, text.len())
                    .map_err(at)?;
            }
            (&[from, to], Some(size)) if (1..=size).contains(&from) && (1..=size).contains(&to) => {
                incoming.link(from - 1, to - 1).map_err(at)?;
            }
            _ => {
                let problem = "no square matrix in coordinates: write an edge list";
                return Err(at(problem.into()));
            }
        }
    }
    Ok(incoming)
}

/// Writes an edge list that [`read`] takes, communities in comments.
pub fn write(graph: &Graph) -> String {
    let mut text = String::new();
    for (peer, community) in graph.communities().iter().enumerate() {
        let name = one_line(&graph.community_names()[*community as usize]);
        let _ = writeln!(text, "# community of {peer}: {name}");
    }
    for (a, b) in graph.edges() {
        let _ = writeln!(text, "{a} {b}");
    }
    text
}

/// A name without line breaks, and never empty.
fn one_line(name: &str) -> String {
    match super::incoming::one_line(name) {
        name if name.is_empty() => "none".to_owned(),
        name => name,
    }
}
