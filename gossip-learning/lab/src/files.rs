//! Files to read, packed by gzip or bzip2 or not; files and tables to write.

use bzip2::bufread::MultiBzDecoder;
use flate2::bufread::MultiGzDecoder;
use hamlet_gossip_learning::text;
use std::{
    error::Error,
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Write},
    path::Path,
};

/// The bytes of every gzip file begin so.
const GZIP: &[u8] = b"\x1f\x8b";
/// And those of every bzip2 file.
const BZIP2: &[u8] = b"BZh";

/// The file at `path`, unpacked if it is packed, whatever its name.
pub fn read(path: &Path) -> Result<Box<dyn Read>, Box<dyn Error>> {
    let problem = |error| format!("cannot read {}: {error}", path.display());
    Ok(unpacked(path).map_err(problem)?)
}

fn unpacked(path: &Path) -> io::Result<Box<dyn Read>> {
    hamlet_outputs::input("an input", path).map_err(io::Error::other)?;
    let mut file = BufReader::new(File::open(path)?);
    Ok(match file.fill_buf()? {
        start if start.starts_with(GZIP) => Box::new(MultiGzDecoder::new(file)),
        start if start.starts_with(BZIP2) => Box::new(MultiBzDecoder::new(file)),
        _ => Box::new(file),
    })
}

/// The text of the file at `path`, unpacked if it is packed, in whichever encoding it was saved.
///
/// # Errors
/// When it cannot be read, or is no text.
pub fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    unpacked(path)?.read_to_end(&mut bytes)?;
    let decoded = text::decode(&bytes);
    let decoded = decoded.map_err(|problem| io::Error::new(io::ErrorKind::InvalidData, problem))?;
    Ok(decoded.text.into_owned())
}

/// Writes a text; `-` is the standard output.
pub fn write(path: &Path, text: &str) -> Result<(), Box<dyn Error>> {
    let written = match path == Path::new("-") {
        true => io::stdout().lock().write_all(text.as_bytes()),
        false => fs::write(path, text),
    };
    written.map_err(|error| format!("cannot write {}: {error}", path.display()).into())
}

/// The line of a table with these cells below its heads, which stand two blanks apart.
pub fn row(heads: &[&str], cells: &[String]) -> String {
    let cells = heads.iter().zip(cells);
    let cells = cells.map(|(head, cell)| format!("{cell:>0$}", head.len()));
    cells.collect::<Vec<_>>().join("  ")
}

/// All bytes of the file at `path`, unpacked, of which there may be `limit` at most.
pub fn read_all(path: &Path, limit: u64) -> Result<Vec<u8>, Box<dyn Error>> {
    let mut bytes = Vec::new();
    let length = (read(path)?.take(limit + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    if length as u64 > limit {
        let problem = format!("holds more than {limit} bytes: is this the right file?");
        return Err(format!("{} {problem}", path.display()).into());
    }
    Ok(bytes)
}
