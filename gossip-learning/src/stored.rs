//! Saved runs as bytes: [`MAGIC`], the format's number in one byte, the run in bincode, and a CRC-32 of all that.
//!
//! Only the run may differ between formats. Its fields are stored by position, so a change to any type in it needs a
//! new [`FORMAT`] and a conversion from the one before.

use crate::arena::earlier;
use bincode::{
    config::{self, Config},
    error::DecodeError,
};
use serde::{Serialize, de::DeserializeOwned};
use std::io::{self, BufWriter, Write};

/// How a saved run begins.
pub const MAGIC: &[u8] = b"HAMLEAR";
/// The format that is written.
pub const FORMAT: u8 = 1;
/// The most bytes of one run.
const LIMIT: usize = (1usize << 30).saturating_mul(64);

/// Why bytes are no run to go on from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoredError {
    /// They were changed or cut short.
    #[error("is damaged: {0}")]
    Damaged(String),
    /// They are whole, and of this later format.
    #[error("has format {0}, and this version of Hamlet reads up to {FORMAT}: upgrade Hamlet")]
    Newer(u8),
}

impl From<DecodeError> for StoredError {
    fn from(error: DecodeError) -> StoredError {
        StoredError::Damaged(match error {
            DecodeError::UnexpectedEnd { .. } => "it ends too early".into(),
            _ => "a value in it is invalid".into(),
        })
    }
}

/// Writes a run: an [`Experiment`](crate::experiment::Experiment), or something that holds one.
///
/// # Errors
/// Those of the writer.
pub fn write(run: &impl Serialize, to: impl Write) -> io::Result<()> {
    let mut to = BufWriter::with_capacity(1 << 20, Summing(to, crc32fast::Hasher::new()));
    to.write_all(MAGIC)?;
    to.write_all(&[FORMAT])?;
    bincode::serde::encode_into_std_write(run, &mut to, layout()).map_err(io::Error::other)?;
    let Summing(mut to, sum) = to.into_inner()?;
    to.write_all(&sum.finalize().to_le_bytes())
}

/// A writer, and the checksum of what it has taken.
struct Summing<W>(W, crc32fast::Hasher);

impl<W: Write> Write for Summing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = self.0.write(bytes)?;
        self.1.update(&bytes[..length]);
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Reads what [`write()`] or an earlier release has written.
///
/// # Errors
/// [`StoredError`], whose text follows the name of the file.
pub fn read<T: DeserializeOwned>(mut bytes: Vec<u8>) -> Result<T, StoredError> {
    let run = match earlier::has_written(&bytes) {
        true => earlier::convert(&mut bytes, layout())?,
        false => checked(&bytes)?,
    };
    match bincode::serde::decode_from_slice(run, layout())? {
        (read, length) if length == run.len() => Ok(read),
        _ => Err(StoredError::Damaged("it goes on after its end".into())),
    }
}

/// The run between header and checksum. That is checked first, so that a damaged number is not taken for a newer one.
fn checked(bytes: &[u8]) -> Result<&[u8], StoredError> {
    let whole = (bytes.split_last_chunk())
        .filter(|(content, sum)| crc32fast::hash(content).to_le_bytes() == **sum);
    match whole.and_then(|(content, _)| content.strip_prefix(MAGIC)) {
        Some([FORMAT, run @ ..]) => Ok(run),
        Some([format, ..]) if *format > FORMAT => Err(StoredError::Newer(*format)),
        _ => Err(StoredError::Damaged("its checksum is wrong".into())),
    }
}

fn layout() -> impl Config {
    config::standard().with_limit::<LIMIT>()
}

#[cfg(test)]
mod tests {
    use super::*;

    type Run = (String, Vec<f32>);

    fn written() -> (Run, Vec<u8>) {
        let (run, mut bytes) = (("rounds = 3".into(), vec![0.5, -2.0]), Vec::new());
        write(&run, &mut bytes).unwrap();
        (run, bytes)
    }

    #[test]
    fn every_changed_bit_and_every_cut_is_damage() {
        let (run, bytes) = written();
        assert_eq!(read(bytes.clone()), Ok(run));
        let is_damaged = |bytes| matches!(read::<Run>(bytes), Err(StoredError::Damaged(_)));
        for bit in 0..8 * bytes.len() {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(
                is_damaged(changed) && is_damaged(bytes[..bit / 8].to_vec()),
                "{bit}"
            );
        }
    }

    #[test]
    fn a_newer_format_is_named() {
        let mut bytes = [MAGIC, &[FORMAT + 1], b"anything"].concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        assert_eq!(read::<Run>(bytes), Err(StoredError::Newer(FORMAT + 1)));
    }
}
