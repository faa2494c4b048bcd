//! `hamlet-lab simulate --tables`: the raw data of runs as CSV.

use super::Run;
use serde::Serialize;
use std::path::Path;

/// Writes `peers.csv` and `deliveries.csv` of these runs, which have kept their records.
pub fn write(folder: &Path, runs: &[Run]) -> Result<(), String> {
    let records = runs.iter().filter_map(|run| run.records.as_ref());
    write_table(
        &folder.join("peers.csv"),
        records.clone().flat_map(|it| &it.peers),
    )?;
    write_table(
        &folder.join("deliveries.csv"),
        records.flat_map(|it| &it.deliveries),
    )
}

fn write_table(path: &Path, mut rows: impl Iterator<Item = impl Serialize>) -> Result<(), String> {
    let written = csv::Writer::from_path(path).and_then(|mut table| {
        rows.try_for_each(|row| table.serialize(row))?;
        Ok(table.flush()?)
    });
    written.map_err(|problem| format!("cannot write {}: {problem}", path.display()))
}
