//! A file with a few seconds of a stream, named `NUMBER-TIME.segments` after its first segment.
//!
//! Each segment is the length of its signed header in two bytes, that header, and its payload. What a crash or a full disk has
//! cut off is not read.

use bytes::Bytes;
use hamlet_base::os::clock;
use hamlet_consensus::wire;
use hamlet_overlay::base::{
    digest::{Claim, Header, SegmentNumber},
    hash::Domain,
};
use std::{
    fs::{DirEntry, File},
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

#[derive(Clone, Copy, Debug)]
pub(super) struct Chunk {
    pub first: SegmentNumber,
    pub cut_unix_ms: u64,
    /// By this node's clock.
    pub stored_unix_ms: u64,
    pub bytes: u64,
}

impl Chunk {
    pub fn of(entry: &DirEntry) -> Option<Chunk> {
        let (name, file) = (entry.file_name(), entry.metadata().ok()?);
        let (first, cut) = name.to_str()?.strip_suffix(".segments")?.split_once('-')?;
        Some(Chunk {
            first: first.parse().ok()?,
            cut_unix_ms: cut.parse().ok()?,
            stored_unix_ms: clock::unix_ms(file.modified().ok()?),
            bytes: file.len(),
        })
    }

    pub fn path(&self, folder: &Path) -> PathBuf {
        folder.join(format!("{}-{}.segments", self.first, self.cut_unix_ms))
    }

    /// Up to so many bytes of its first payload, unchecked.
    pub fn beginning(&self, folder: &Path, bytes: u64) -> io::Result<Vec<u8>> {
        let (mut file, mut length) = (File::open(self.path(folder))?, [0; 2]);
        file.read_exact(&mut length)?;
        let mut header = vec![0; u16::from_be_bytes(length).into()];
        file.read_exact(&mut header)?;
        let claim: Claim = wire::decode(&header).map_err(|_| io::ErrorKind::InvalidData)?;
        let mut payload = Vec::new();
        file.take(bytes.min(claim.signed.header.length.into()))
            .read_to_end(&mut payload)?;
        Ok(payload)
    }
}

/// A segment as it is stored.
pub(super) fn record(claim: &Claim, payload: &[u8]) -> Vec<u8> {
    let header = wire::encode(claim);
    [&(header.len() as u16).to_be_bytes(), &header[..], payload].concat()
}

/// An open chunk.
pub(super) struct Reader {
    file: File,
    /// The header of each whole segment, and where its payload begins.
    pub segments: Vec<(Claim, u64)>,
}

impl Reader {
    pub fn open(path: &Path) -> io::Result<Reader> {
        let mut file = File::open(path)?;
        let end = file.metadata()?.len();
        let next = || {
            let mut length = [0; 2];
            file.read_exact(&mut length).ok()?;
            let mut header = vec![0; u16::from_be_bytes(length).into()];
            file.read_exact(&mut header).ok()?;
            let claim: Claim = wire::decode(&header).ok()?;
            let at = file.stream_position().ok()?;
            let after = file.seek(SeekFrom::Current(claim.signed.header.length.into()));
            (after.ok()? <= end).then_some((claim, at))
        };
        let segments = std::iter::from_fn(next).collect();
        Ok(Reader { file, segments })
    }

    /// The last of the wanted segments that is not damaged.
    pub fn last(mut self, is_wanted: fn(&Header) -> bool) -> Option<(Claim, Bytes)> {
        let mut places = (0..self.segments.len()).rev();
        places.find_map(|place| {
            is_wanted(&self.segments[place].0.signed.header).then(|| self.read(place))?
        })
    }

    /// The segment at this place; `None` if it is damaged.
    pub fn read(&mut self, place: usize) -> Option<(Claim, Bytes)> {
        let (claim, at) = self.segments[place];
        let mut payload = vec![0; claim.signed.header.length as usize];
        self.file.seek(SeekFrom::Start(at)).ok()?;
        self.file.read_exact(&mut payload).ok()?;
        let is_whole = Domain::Payload.hash_one(&payload) == claim.signed.header.payload;
        is_whole.then(|| (claim, payload.into()))
    }
}
