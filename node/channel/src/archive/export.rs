//! Stored segments as an MP4 file.

use bytes::Bytes;
use hamlet_media::export::{Error, Mp4File};
use hamlet_overlay::{
    base::digest::{Header, SegmentNumber},
    io::Segment,
};

#[derive(Default)]
pub struct Mp4Export {
    pub file: Mp4File,
    last: Option<SegmentNumber>,
}

impl Mp4Export {
    /// Takes the next segment of a show, and returns the bytes to append.
    pub fn push(&mut self, header: Header, payload: Bytes) -> Result<Vec<u8>, Error> {
        let last = self.last.replace(header.segment);
        self.file.push(&Segment {
            stream: header.stream,
            number: header.segment,
            payload: vec![payload],
            random_access: header.random_access,
            discontinuity: last.is_some_and(|last| last + 1 != header.segment),
            cut_unix_ms: header.cut_unix_ms,
        })
    }
}
