//! The world of a run: rows, whose they are, and the links between peers.

use super::{options::Options, plan, timing::Timing, trace::Trace};
use crate::files;
use flate2::Crc;
use hamlet_gossip_learning::{
    Dataset, Partition, Row,
    arena::{self, Arena, Availability, Clock, World},
    data::{self, DataError, Dealing, Encoder, Reading, Recipe, Synthetic},
    graph::{Graph, Spec, TriangleSupport, format},
    plan::word,
};
use std::{error::Error, path::Path, str::FromStr};

/// Everything that a run's peers live in.
pub struct Stage {
    /// The rows.
    pub data: Dataset,
    /// How questions become rows, where the data is a table.
    pub encoder: Option<Encoder>,
    /// The owners of the rows.
    pub partition: Partition,
    /// A line about each file that was read.
    pub read: Vec<String>,
    links: Option<(Graph, TriangleSupport)>,
    trace: Option<Trace>,
    pub(crate) timing: Timing,
    clock: Option<Clock>,
}

impl Stage {
    /// Reads or makes the data and the graph.
    ///
    /// # Errors
    /// The mistake and its place.
    pub fn set(options: &Options, seed: u64) -> Result<Stage, Box<dyn Error>> {
        Stage::timed(options, &Timing::default(), seed)
    }

    /// The same, perhaps with a clock.
    pub(crate) fn timed(
        options: &Options,
        timing: &Timing,
        seed: u64,
    ) -> Result<Stage, Box<dyn Error>> {
        let scalings = [
            ("description", Scaling::Description),
            ("gossip", Scaling::Gossip),
            ("none", Scaling::None),
        ];
        let scaling = word("scaling", options.scaling.as_deref(), &scalings);
        let scaling = scaling.map_err(|problem| plan::explain(&problem))?;
        let Loaded {
            mut data,
            mut encoder,
            mut read,
            last_line,
        } = load(options, scaling, seed)?;
        let fewer = options.peers.is_some_and(|peers| peers < data.train.len());
        let usual = if fewer { "even" } else { "one" };
        let deal = options.deal.as_deref().unwrap_or(usual);
        let partition = deal.parse::<Dealing>()?.deal(&data, options.peers, seed);
        let partition = partition.map_err(|problem| DataError {
            source: options.data.clone().unwrap_or_default(),
            line: last_line,
            ..problem
        })?;
        if scaling == Scaling::Gossip {
            data::scale_by_gossip(&mut data, encoder.as_mut(), &partition, seed)?;
        }
        let links = match &options.graph {
            None => None,
            Some(text) => {
                let graph = graph(text, &partition, seed, &mut read)?;
                let support = TriangleSupport::of(&graph);
                Some((graph, support))
            }
        };
        let churn = options.churn.as_deref().unwrap_or_default();
        let trace = Trace::read(churn, partition.peers(), timing.is_set(), &mut read)?;
        Ok(Stage {
            clock: timing.clock(timing.algorithm(options)?, &partition, seed)?,
            timing: timing.clone(),
            data,
            encoder,
            partition,
            read,
            links,
            trace,
        })
    }

    /// When peers are online, if a trace says so.
    pub(crate) fn availability(&self) -> Option<Availability> {
        self.trace.as_ref().map(Trace::availability)
    }

    /// Tells a new or stored arena what it does not store itself.
    pub(crate) fn prepare(
        &self,
        arena: &mut Arena,
        options: &Options,
    ) -> Result<(), Box<dyn Error>> {
        plan::of(options)
            .apply(arena)
            .map_err(|problem| plan::explain(&problem))?;
        Ok(arena.set_options(arena::Options {
            algorithm: self.timing.algorithm(options)?,
            trains_first: options.train_first.unwrap_or(false),
            availability: self.availability(),
            clock: self.clock.clone(),
            ..arena::Options::default()
        })?)
    }

    /// These options, completed by the data, so that reading it again gives the same rows.
    pub fn options(&self, options: &Options) -> Options {
        let last = self.data.features.last();
        let intercept = last.is_some_and(|name| name == data::INTERCEPT);
        let is_read = (options.data.as_deref()).is_some_and(|data| !is_made_up(data));
        Options {
            intercept: options.intercept.or(is_read.then_some(intercept)),
            ..options.clone()
        }
    }

    /// Tells these rows, owners, links and sessions from others, whichever files and options they come from.
    pub(crate) fn checksum(&self) -> u32 {
        let (mut sum, mut bytes) = (Crc::new(), Vec::new());
        let mut add = |numbers: &mut dyn Iterator<Item = u32>| {
            bytes.clear();
            numbers.for_each(|number| bytes.extend(number.to_le_bytes()));
            sum.update(&bytes);
        };
        let data = &self.data;
        for (rows, homes) in [
            (&data.train, &data.train_community),
            (&data.test, &data.test_community),
        ] {
            for (row, home) in homes.iter().enumerate() {
                let (columns, values) = match rows.row(row) {
                    Row::Dense(values) => (&[][..], values),
                    Row::Sparse {
                        columns, values, ..
                    } => (columns, values),
                };
                let values = values.iter().map(|value| value.to_bits());
                let about = [rows.label(row).to_bits(), *home];
                add(&mut values.chain(columns.iter().copied()).chain(about));
            }
        }
        for peer in 0..self.partition.peers() {
            let links = self
                .graph()
                .map_or(&[][..], |graph| graph.neighbours(peer as u32));
            add(&mut self
                .partition
                .rows(peer)
                .iter()
                .chain(&[u32::MAX])
                .chain(links)
                .copied());
        }
        add(&mut self.trace.iter().flat_map(Trace::fingerprint));
        sum.sum()
    }

    /// The graph, if there is one.
    pub fn graph(&self) -> Option<&Graph> {
        self.links.as_ref().map(|(graph, _)| graph)
    }

    /// The same as the arena wants it.
    pub fn world(&self) -> World<'_> {
        let links = self.links.as_ref().map(|(graph, support)| (graph, support));
        World {
            data: &self.data,
            partition: &self.partition,
            links,
        }
    }
}

/// A data set as it was read.
struct Loaded {
    data: Dataset,
    /// How questions become rows, where the data is a table.
    encoder: Option<Encoder>,
    /// A line about each file that was read.
    read: Vec<String>,
    /// Where the table's last row begins.
    last_line: Option<u64>,
}

/// Whether data comes from a formula and not from a file.
pub fn is_made_up(data: &str) -> bool {
    data.starts_with("synthetic:") || (data == "synthetic" && !Path::new(data).exists())
}

fn load(options: &Options, scaling: Scaling, seed: u64) -> Result<Loaded, Box<dyn Error>> {
    let source = options.data.as_deref().ok_or(
        "--data is missing: name a CSV or LIBSVM file, or synthetic:rows=10000,features=16",
    )?;
    let test_share = options.test_share.unwrap_or(0.1);
    if is_made_up(source) {
        return Ok(Loaded {
            data: source.parse::<Synthetic>()?.generate(test_share, seed)?,
            encoder: None,
            read: Vec::new(),
            last_line: None,
        });
    }
    let names = |columns: &Option<String>| -> Vec<String> {
        let columns = columns.iter().flat_map(|columns| columns.split(','));
        columns.map(|column| column.trim().to_owned()).collect()
    };
    let reading = Reading {
        header: options.header,
        decimal: one_of("decimal", &options.decimal)?,
        categorical: names(&options.categorical),
        missing: one_of("missing", &options.missing)?.unwrap_or_default(),
        task: one_of("task", &options.task)?,
    };
    let model = options.model.as_deref();
    let centres = model.is_some_and(|model| model.starts_with("kmeans"));
    let recipe = Recipe {
        label: options.label.clone().unwrap_or_default(),
        by: options.by.clone(),
        drop: names(&options.without),
        scaled: scaling == Scaling::Description,
        // A model that predicts needs a level, centres of rows do not.
        intercept: options.intercept.unwrap_or(!centres),
        test_share,
        seed,
    };
    let rows = reading.read(source, files::read(Path::new(source))?)?;
    let prepared = rows.prepare(&recipe)?;
    Ok(Loaded {
        data: prepared.data,
        encoder: prepared.encoder,
        read: vec![prepared.summary.to_string()],
        last_line: rows.last_line(),
    })
}

/// The value of an option that has a few words to choose from.
fn one_of<T: FromStr<Err = String>>(
    option: &str,
    text: &Option<String>,
) -> Result<Option<T>, String> {
    let read = text.as_deref().map(str::parse);
    let text = text.as_deref().unwrap_or_default();
    read.transpose()
        .map_err(|problem| format!("--{option} {text}: {problem}"))
}

fn graph(
    text: &str,
    partition: &Partition,
    seed: u64,
    read: &mut Vec<String>,
) -> Result<Graph, Box<dyn Error>> {
    let peers = partition.peers();
    let communities: Vec<u32> = (0..peers).map(|peer| partition.community(peer)).collect();
    let path = Path::new(text);
    if !path.exists() {
        return Ok(Spec::for_communities(text, &communities)?.generate(&communities, seed)?);
    }
    let bytes = files::read_all(path, 1 << 30)?;
    let (graph, reading) =
        format::read(text, &bytes).map_err(|problem| format!("{text}, {problem}"))?;
    read.push(format!("{text}: {reading}"));
    if graph.peers() != peers {
        let found = graph.peers();
        let problem = format!("the graph has {found} peers and the data {peers}");
        return Err(format!("{text}: {problem}: set --peers {found}").into());
    }
    Ok(graph)
}

/// How features get mean 0 and variance 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scaling {
    /// By constants over all training rows, which the task's description states.
    Description,
    /// By each peer's own estimate, which peers come to by gossip.
    Gossip,
    /// Not at all.
    None,
}
