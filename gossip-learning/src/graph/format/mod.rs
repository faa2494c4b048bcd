//! Graphs in files, as the usual tools write them: read with every field checked and every size bounded.
//!
//! The content says which format a file has, and its name where the content leaves that open. A file names peers as it
//! likes. Names that are all whole numbers are taken in numeric order, so that a graph written by [`edge_list::write`]
//! or [`graphml::write`] comes back as it was; other names are taken in the order in which they appear.

mod adjacency;
mod dot;
pub mod edge_list;
mod gml;
pub mod graphml;
mod incoming;
mod metis;
mod pajek;
mod plain;
mod rows;

pub use incoming::Reading;

use super::{Graph, GraphError};
use crate::text;
use encoding_rs::{Encoding, UTF_8};
use incoming::Incoming;
use serde::{Serialize, Serializer};
use std::{borrow::Cow, fmt, str::FromStr};

/// How a graph is written down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Two names in each row, or a table with a header; or a table of nodes.
    EdgeList,
    /// A node and its neighbours in each row.
    AdjacencyList,
    /// A row of numbers for each node.
    AdjacencyMatrix,
    /// A sparse matrix in coordinates.
    MatrixMarket,
    /// Neighbours by number, after the sizes.
    Metis,
    /// Pajek's networks.
    Pajek,
    /// The Graph Modelling Language.
    Gml,
    /// Graphviz's DOT.
    Graphviz,
    /// The XML of yEd, NetworkX and igraph.
    Graphml,
    /// Gephi's XML.
    Gexf,
}

/// The formats with their names for options, their names for people, and the usual endings of files.
static FORMATS: [(Format, &str, &str, &[&str]); 10] = table! {
    Format::EdgeList, "edge-list", "edge list", &["edgelist", "edges", "el"];
    Format::AdjacencyList, "adjacency-list", "adjacency list", &["adjlist", "adj"];
    Format::AdjacencyMatrix, "adjacency-matrix", "adjacency matrix", &["matrix"];
    Format::MatrixMarket, "matrix-market", "Matrix Market", &["mtx"];
    Format::Metis, "metis", "METIS", &["metis", "graph"];
    Format::Pajek, "pajek", "Pajek", &["net", "paj"];
    Format::Gml, "gml", "GML", &["gml"];
    Format::Graphviz, "graphviz", "Graphviz", &["dot", "gv"];
    Format::Graphml, "graphml", "GraphML", &["graphml"];
    Format::Gexf, "gexf", "GEXF", &["gexf"];
};

impl Format {
    /// The names of all formats, as options have them.
    pub fn names() -> impl Iterator<Item = &'static str> {
        FORMATS.iter().map(|(_, name, ..)| *name)
    }

    fn entry(self) -> &'static (Format, &'static str, &'static str, &'static [&'static str]) {
        &FORMATS[self as usize]
    }

    /// Whether a file's name ends as those of this format do.
    fn ends(self, file: &str) -> bool {
        let file = file.to_ascii_lowercase();
        let unpacked = file.strip_suffix(".gz").unwrap_or(&file);
        let ending = unpacked.rsplit_once('.').map_or("", |(_, ending)| ending);
        self.entry().3.contains(&ending)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(self.entry().2)
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(text: &str) -> Result<Format, String> {
        let known = FORMATS.iter().find(|(_, name, ..)| *name == text);
        known.map(|(format, ..)| *format).ok_or_else(|| {
            let names: Vec<&str> = Format::names().collect();
            format!("the formats are {}", names.join(", "))
        })
    }
}

impl Serialize for Format {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.entry().1)
    }
}

/// Reads the graph in a file of this name, whatever its format.
///
/// # Errors
/// [`GraphError::File`] with the line that makes no sense; also for a text that fits several formats in different ways.
pub fn read(file: &str, bytes: &[u8]) -> Result<(Graph, Reading), GraphError> {
    let text = Text::of(bytes)?;
    let (first, second) = formats(file, &text.text)?;
    let Some(second) = second.filter(|_| !first.ends(file)) else {
        return text.parse(first);
    };
    let other = text.parse(second)?;
    if second.ends(file) {
        return Ok(other);
    }
    let reading = text.parse(first)?;
    if (&reading.0, &reading.1.names) == (&other.0, &other.1.names) {
        return Ok(reading);
    }
    let [one, two] = [first, second].map(Format::entry);
    let problem = format!(
        "this may be an {} or an {}, which are different graphs: let the file's name end in .{} or .{}",
        one.2, two.2, one.3[0], two.3[0]
    );
    Err(wrong(1, problem))
}

/// Reads a graph of a format that is known.
///
/// # Errors
/// [`GraphError::File`] with the line that makes no sense.
pub fn read_as(format: Format, bytes: &[u8]) -> Result<(Graph, Reading), GraphError> {
    Text::of(bytes)?.parse(format)
}

/// A table of nodes, with their labels and communities, as Gephi writes it beside that of their links.
pub struct Nodes(Incoming);

impl Nodes {
    /// Reads the table of nodes.
    ///
    /// # Errors
    /// [`GraphError::File`] with the line that makes no sense.
    pub fn read(bytes: &[u8]) -> Result<Nodes, GraphError> {
        let mut incoming = Incoming::default();
        edge_list::read_text(&Text::of(bytes)?.text, &mut incoming)?;
        if incoming.has_links() {
            let problem =
                "no table of nodes: it begins with Id and Label, perhaps Modularity Class";
            return Err(wrong(1, problem));
        }
        incoming.notes.clear();
        Ok(Nodes(incoming))
    }

    /// Reads the table of their links.
    ///
    /// # Errors
    /// [`GraphError::File`] with the line that makes no sense.
    pub fn link(self, bytes: &[u8]) -> Result<(Graph, Reading), GraphError> {
        let Nodes(mut incoming) = self;
        let text = Text::of(bytes)?;
        let known = incoming.peers();
        edge_list::read_text(&text.text, &mut incoming)?;
        let new = incoming.peers() - known;
        if new > 0 {
            let note = format!("{new} of the nodes are not in the table of nodes");
            incoming.notes.push(note);
        }
        text.finish(Format::EdgeList, incoming)
    }
}

/// The text of a file.
struct Text<'a> {
    text: Cow<'a, str>,
    /// The name of its encoding, if that is a guess.
    guessed: Option<&'static str>,
}

impl Text<'_> {
    /// Decodes a file; XML may say its encoding itself.
    fn of(bytes: &[u8]) -> Result<Text<'_>, GraphError> {
        let declaration = bytes.strip_prefix(b"<?xml").unwrap_or_default();
        let declaration = declaration.split(|byte| *byte == b'>').next();
        let declaration = String::from_utf8_lossy(declaration.unwrap_or_default());
        let label = declaration.split_once("encoding").unwrap_or_default().1;
        let label = label.split(['"', '\'']).nth(1).unwrap_or_default();
        if let Some(encoding) = Encoding::for_label(label.as_bytes())
            && encoding != UTF_8
            && std::str::from_utf8(bytes).is_err()
        {
            let (text, _, damaged) = encoding.decode(bytes);
            if damaged {
                let problem = format!(
                    "invalid {label} text, though the file names that encoding: save it as UTF-8"
                );
                return Err(wrong(1, problem));
            }
            let guessed = None;
            return Ok(Text { text, guessed });
        }
        let decoded = text::decode(bytes).map_err(|error| wrong(error.line, error.problem))?;
        Ok(Text {
            text: decoded.text,
            guessed: decoded.guessed,
        })
    }

    fn parse(&self, format: Format) -> Result<(Graph, Reading), GraphError> {
        let text = &self.text;
        let incoming = match format {
            Format::EdgeList => {
                let mut incoming = Incoming::default();
                edge_list::read_text(text, &mut incoming).map(|()| incoming)
            }
            Format::AdjacencyList => adjacency::read_list(text),
            Format::AdjacencyMatrix => adjacency::Matrix::read(text),
            Format::MatrixMarket => edge_list::read_matrix_market(text),
            Format::Metis => metis::read(text),
            Format::Pajek => pajek::read(text),
            Format::Gml => gml::read(text),
            Format::Graphviz => dot::read(text),
            Format::Graphml | Format::Gexf => graphml::read_text(text),
        }?;
        self.finish(format, incoming)
    }

    fn finish(
        &self,
        format: Format,
        mut incoming: Incoming,
    ) -> Result<(Graph, Reading), GraphError> {
        if let Some(encoding) = self.guessed {
            let note = format!("read as {encoding}: save it as UTF-8 if accents are wrong");
            incoming.notes.push(note);
        }
        incoming.finish(format).map_err(|(place, problem)| {
            let line = match format {
                Format::Graphml | Format::Gexf => graphml::line_of(&self.text, place),
                _ => place,
            };
            wrong(line, problem)
        })
    }
}

/// The format of the text in this file, and another if it fits that as well.
fn formats(file: &str, text: &str) -> Result<(Format, Option<Format>), GraphError> {
    let start = text.trim_start();
    if start.is_empty() {
        return Err(wrong(1, "the file is empty: was its export cut short?"));
    }
    let other = [
        ("{", "JSON"),
        ("[", "JSON"),
        (">>graph6<<", "graph6"),
        (">>sparse6<<", "sparse6"),
        ("LEDA.GRAPH", "LEDA"),
        ("dl ", "UCINET's DL"),
        ("DL ", "UCINET's DL"),
    ];
    if let Some((_, name)) = other.iter().find(|(begins, _)| start.starts_with(begins)) {
        let problem = format!("cannot read {name}: save the graph as GraphML or as an edge list");
        return Err(wrong(1, problem));
    }
    let mut lines = start.lines().filter(|line| !line.trim().is_empty());
    let section = lines.find(|line| !line.starts_with('%'));
    if start.starts_with('<') {
        // Comments and declarations stand before the root.
        let place = |root: &str| start.find(root).unwrap_or(usize::MAX);
        let gexf = place("<gexf") < place("<graphml");
        Ok((if gexf { Format::Gexf } else { Format::Graphml }, None))
    } else if section.is_some_and(|line| line.starts_with('*')) {
        Ok((Format::Pajek, None))
    } else if dot::fits(text) {
        Ok((Format::Graphviz, None))
    } else if gml::fits(text) {
        Ok((Format::Gml, None))
    } else {
        plain::formats(file, text)
    }
}

fn wrong(line: u64, problem: impl Into<String>) -> GraphError {
    GraphError::File {
        line,
        problem: problem.into(),
    }
}

/// Text of the file shown in an error.
fn shown(text: &str) -> String {
    text::shown(text, 40)
}

/// Whether an attribute of this name says what people call a node.
fn is_label(attribute: &str) -> bool {
    matches!(&attribute.to_ascii_lowercase()[..], "label" | "name")
}

/// Whether an attribute of this name says which community a node is in; Gephi calls that its modularity class.
fn is_community(attribute: &str) -> bool {
    let letters = attribute.chars().filter(char::is_ascii_alphabetic);
    let letters = letters.collect::<String>().to_ascii_lowercase();
    matches!(&letters[..], "community" | "modularityclass")
}

#[cfg(test)]
mod tests;
