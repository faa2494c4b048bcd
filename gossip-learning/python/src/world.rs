//! Rows, their owners, and the links between these.

use crate::options::{Labels, label};
use hamlet_gossip_learning::{
    Dataset, Partition, Row, Rows, Task,
    arena::World,
    data::{Dealing, INTERCEPT},
    graph::{Graph, Spec, TriangleSupport},
};
use numpy::{PyReadonlyArray1, PyReadonlyArray2, PyUntypedArrayMethods};
use pyo3::{exceptions::PyValueError, prelude::*};

/// Rows as Python hands them over: features (none for a model of the user's own), labels, communities.
pub type Table<'py> = (
    Option<PyReadonlyArray2<'py, f32>>,
    PyReadonlyArray1<'py, f32>,
    PyReadonlyArray1<'py, u32>,
);

/// Rows to learn from and to judge by.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct Given<'py> {
    labels: Labels,
    train: Table<'py>,
    test: Table<'py>,
    /// Whether rows have several labels, which only their trainer knows.
    pub has_many_labels: bool,
    communities: Vec<String>,
    peers: Option<usize>,
    deal: Option<String>,
    /// The rows of each peer, one peer after another, and the number of each one's: in place of a deal.
    hands: Option<(PyReadonlyArray1<'py, u32>, PyReadonlyArray1<'py, u32>)>,
    /// With `hands`, the community of each peer.
    homes: Vec<u32>,
    graph: Option<Links>,
}

/// Where links come from.
#[derive(FromPyObject)]
enum Links {
    /// A random graph.
    #[pyo3(transparent)]
    Spec(String),
    /// Pairs of peers, and the number of these.
    Pairs(usize, Vec<(u32, u32)>),
}

/// Everything that peers live in.
pub struct Stage {
    pub data: Dataset,
    pub partition: Partition,
    pub links: Option<(Graph, TriangleSupport)>,
}

impl Stage {
    /// Deals the rows, and makes or reads the graph.
    pub fn set(given: &Given<'_>, seed: u64) -> PyResult<Stage> {
        let (train, train_community) = table(&given.train, given.labels.task())?;
        let (test, test_community) = table(&given.test, given.labels.task())?;
        let data = Dataset {
            communities: given.communities.clone(),
            train_community,
            test_community,
            test,
            ..dataset(given.labels, train)
        };
        let partition = match &given.hands {
            Some((rows, counts)) => owned(rows.as_slice()?, counts.as_slice()?, &given.homes),
            None => deal(&data, given, seed)?,
        };
        let graph = given.graph.as_ref();
        let graph = graph.map(|links| links.graph(&partition, seed));
        let links = graph.transpose()?.map(|graph| {
            let support = TriangleSupport::of(&graph);
            (graph, support)
        });
        Ok(Stage {
            data,
            partition,
            links,
        })
    }

    /// The same as the arena wants it.
    pub fn world(&self) -> World<'_> {
        World {
            data: &self.data,
            partition: &self.partition,
            links: self.links.as_ref().map(|(graph, support)| (graph, support)),
        }
    }
}

/// Data that has columns and no rows: enough to tell what a model looks like.
pub fn without_rows(labels: Labels, features: usize) -> Dataset {
    dataset(labels, Rows::dense(features))
}

fn dataset(labels: Labels, train: Rows) -> Dataset {
    let features = train.features();
    // The Python half appends a column of ones where a model wants it.
    let names = (1..features).map(|column| column.to_string());
    Dataset {
        task: labels.task(),
        features: names.chain([INTERCEPT.to_owned()]).collect(),
        classes: Vec::new(),
        communities: Vec::new(),
        test: Rows::dense(features),
        train,
        train_community: Vec::new(),
        test_community: Vec::new(),
    }
}

pub fn table(
    (features, labels, communities): &Table<'_>,
    task: Task,
) -> PyResult<(Rows, Vec<u32>)> {
    let width = features.as_ref().map_or(0, |features| features.shape()[1]);
    let features = features.as_ref().map(|features| features.as_slice());
    let features = features.transpose()?.unwrap_or(&[]);
    let mut rows = Rows::dense(width);
    for (place, class) in labels.as_slice()?.iter().enumerate() {
        let row = &features[place * width..][..width];
        rows.push(Row::Dense(row), label(task, *class));
    }
    Ok((rows, communities.as_slice()?.to_vec()))
}

fn deal(data: &Dataset, given: &Given<'_>, seed: u64) -> PyResult<Partition> {
    let fewer = given.peers.is_some_and(|peers| peers < data.train.len());
    let usual = if fewer { "even" } else { "one" };
    let text = given.deal.as_deref().unwrap_or(usual);
    let wrong =
        |argument: String, problem: String| PyValueError::new_err(format!("{argument}: {problem}"));
    let dealing: Dealing = text
        .parse()
        .map_err(|e: hamlet_gossip_learning::data::DataError| {
            wrong(format!("deal={text:?}"), e.problem)
        })?;
    let partition = dealing.deal(data, given.peers, seed);
    partition.map_err(|e| wrong("peers".to_owned(), e.problem))
}

/// Rows that have their owners already.
fn owned(rows: &[u32], counts: &[u32], homes: &[u32]) -> Partition {
    let mut rows = rows.iter().copied();
    let hands = counts
        .iter()
        .map(|count| rows.by_ref().take(*count as usize).collect());
    Partition::new(hands.zip(homes.iter().copied()))
}

impl Links {
    fn graph(&self, partition: &Partition, seed: u64) -> PyResult<Graph> {
        let peers = partition.peers();
        let wrong = |problem: String| PyValueError::new_err(format!("graph: {problem}"));
        let communities: Vec<u32> = (0..peers).map(|peer| partition.community(peer)).collect();
        let graph = match self {
            Links::Spec(text) => {
                let spec = Spec::for_communities(text, &communities);
                let graph = spec.and_then(|spec| spec.generate(&communities, seed));
                graph.map_err(|problem| wrong(problem.to_string()))?
            }
            Links::Pairs(count, _) if *count != peers => {
                return Err(wrong(other_size(*count, peers)));
            }
            Links::Pairs(_, pairs) => {
                let graph = Graph::new(communities, pairs.clone());
                graph.map_err(|problem| wrong(problem.to_string()))?
            }
        };
        match graph.peers() {
            count if count == peers => Ok(graph),
            count => Err(wrong(other_size(count, peers))),
        }
    }
}

fn other_size(graph: usize, peers: usize) -> String {
    format!("it has {graph} peers, and the run {peers}: set peers={graph}")
}
