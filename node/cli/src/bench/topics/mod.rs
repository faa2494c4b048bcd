//! Topics on processes of this machine, and NATS JetStream treated alike.

mod faults;
mod nats;
mod servers;
mod speed;

use clap::{Args, ValueEnum};
use hamlet_base::error::{Failure, Kind};
use serde::Serialize;
use servers::{Outcome, Servers};
use std::{collections::BTreeMap, fmt, path::PathBuf};

#[derive(Args, Debug)]
pub struct Options {
    /// What to measure
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "speed,table,faults"
    )]
    parts: Vec<Part>,
    /// Measure this nats-server too
    #[arg(long, value_name = "PROGRAM")]
    nats: Option<PathBuf>,
    /// Keys of the table
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Part {
    /// Four members: writing, reading, catching up, receipts
    Speed,
    /// One member: looking up keys
    Table,
    /// Five members: each is killed, one loses its disk, one stands still for 30 s, one has a full disk
    Faults,
}

#[derive(Default, Serialize)]
pub struct Figures {
    hamlet: BTreeMap<String, f64>,
    nats: BTreeMap<String, f64>,
}

pub async fn measure(options: &Options) -> Result<Figures, Failure> {
    all(options)
        .await
        .map_err(|error| Failure::new(Kind::Failed, error))
}

async fn all(options: &Options) -> Outcome<Figures> {
    let mut figures = Figures::default();
    for part in &options.parts {
        let systems = [(None, &mut figures.hamlet)].into_iter();
        for (nats, figures) in systems.chain(
            options
                .nats
                .as_deref()
                .map(|nats| (Some(nats), &mut figures.nats)),
        ) {
            tracing::info!(?part, nats = nats.is_some(), "measuring");
            figures.extend(match part {
                Part::Speed => speed::measure(&Servers::start(4, nats).await?).await?,
                Part::Faults => faults::measure(&Servers::start(5, nats).await?).await?,
                Part::Table if nats.is_none() => {
                    speed::table(&Servers::start(1, nats).await?, options.keys).await?
                }
                Part::Table => Vec::new(),
            });
        }
    }
    Ok(figures)
}

impl Figures {
    pub fn verdict(&self) -> Result<(), Failure> {
        match faults::HARM
            .iter()
            .any(|name| self.hamlet.get(*name) > Some(&0.0))
        {
            true => Err(Failure::new(
                Kind::Failed,
                "acknowledged records were lost, doubled or moved",
            )),
            false => Ok(()),
        }
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:34}{:>12}{:>12}", "", "Hamlet", "NATS")?;
        for (name, own) in &self.hamlet {
            let other = self
                .nats
                .get(name)
                .map_or("–".to_owned(), |figure| format!("{figure:.1}"));
            writeln!(f, "{name:34}{own:>12.1}{other:>12}")?;
        }
        Ok(())
    }
}
