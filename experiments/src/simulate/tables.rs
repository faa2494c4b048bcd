//! `hamlet-lab simulate --tables`: the raw data of runs as CSV.

use super::Run;
use serde::Serialize;
use std::{fs::File, io::Read, path::Path};

/// The files, and how their headers begin.
const PEERS: (&str, &str) = ("peers.csv", "seed,peer,");
const DELIVERIES: (&str, &str) = ("deliveries.csv", "seed,stream,");

/// Refuses a folder in which files of these names are no tables of an earlier run.
pub fn claim(folder: &Path) -> Result<(), String> {
    for (name, header) in [PEERS, DELIVERIES] {
        let (path, mut start) = (folder.join(name), Vec::new());
        hamlet_outputs::output("--tables", &path)?;
        if path.is_file() {
            let read = File::open(&path)
                .and_then(|file| file.take(header.len() as u64).read_to_end(&mut start));
            read.map_err(|problem| format!("cannot read {}: {problem}", path.display()))?;
        }
        if !header.as_bytes().starts_with(&start) {
            return Err(format!(
                "--tables would replace {}, which no run has written; name another folder",
                path.display()
            ));
        }
    }
    Ok(())
}

/// Writes `peers.csv` and `deliveries.csv` of these runs, which have kept their records.
pub fn write(folder: &Path, runs: &[Run]) -> Result<(), String> {
    let records = runs.iter().filter_map(|run| run.records.as_ref());
    write_table(
        &folder.join(PEERS.0),
        records.clone().flat_map(|it| &it.peers),
    )?;
    write_table(
        &folder.join(DELIVERIES.0),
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
