//! `hamlet topic verify`

use super::pattern::{HELP, Pattern};
use crate::commands::output;
use clap::Args;
use hamlet_base::{
    error::{Failure, Kind},
    text::decode,
};
use hamlet_broker::{json::Record, receipt::ReceiptFile};
use hamlet_overlay::topic::Offsets;
use hamlet_peer::storage::data::genesis;
use hamlet_topics::proof::Checkpoint;
use std::{
    error::Error,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

const RECEIPT_BYTES_MAX: u64 = 1 << 30;

/// Check a receipt, without asking anybody; with --format, print its records
#[derive(Args, Debug)]
pub(crate) struct Arguments {
    /// The file that --receipt wrote
    receipt: PathBuf,
    /// The genesis file of the network
    #[arg(long, value_name = "FILE")]
    genesis: PathBuf,
    #[arg(long, short, help = HELP)]
    format: Option<Pattern>,
}

fn read(path: &Path) -> Result<ReceiptFile, Box<dyn Error>> {
    let mut bytes = Vec::new();
    if File::open(path)?
        .take(RECEIPT_BYTES_MAX)
        .read_to_end(&mut bytes)? as u64
        == RECEIPT_BYTES_MAX
    {
        return Err("a receipt has less than 1 GiB".into());
    }
    Ok(serde_json::from_str(&decode(&bytes)?)?)
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let network = genesis::read(&arguments.genesis)?;
    let receipt = read(&arguments.receipt).map_err(|error| {
        Failure::new(
            Kind::Input,
            format!(
                "{}: {error}; name a file that --receipt wrote",
                arguments.receipt.display()
            ),
        )
    })?;
    let proven = receipt.verify(&network)?;
    let (
        Offsets { first, next },
        Checkpoint {
            name,
            cluster,
            epoch,
            root,
            ..
        },
    ) = (proven.offsets, proven.checkpoint);
    let whole = match next - first - proven.records.len() as u64 {
        0 => "none is missing, changed or moved".to_owned(),
        dropped => format!(
            "the values of {dropped} are left out, as a table does with those that it has replaced"
        ),
    };
    let verdict = format!(
        "the receipt holds: offsets {first} to {} of {name}; {whole}\nsigned by a quorum of cluster {cluster} in epoch {epoch}, root {root}\n",
        next - 1
    );
    let Some(format) = &arguments.format else {
        return output::print(&verdict);
    };
    eprint!("{verdict}");
    format
        .print(
            &proven
                .records
                .into_iter()
                .map(Record::from)
                .collect::<Vec<_>>(),
        )
        .map(drop)
}
