//! Segments as one seekable MP4 file (ISO/IEC 14496-12): the samples of the remuxer's fragments, and after them their index.

mod track;

use crate::mp4::{Fragment, Init, Remuxer};
use hamlet_overlay::io::Segment;
use mp4_atom::{Any, Decode, Encode, Ftyp, Moov, Mvhd};
use std::{collections::BTreeMap, sync::Arc};
use track::{MOVIE_HZ, Track};

/// Why a stream makes no MP4 file.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It has a track with this codec.
    #[error("only H.264 and AAC go into MP4, and this has {0}")]
    Unsupported(String),
    /// No decoder could start anywhere.
    #[error("it has no keyframe")]
    Empty,
    /// A box cannot be written.
    #[error("it does not fit into MP4: {0}")]
    Box(#[from] mp4_atom::Error),
}

/// A file that is being written. It keeps some bytes in memory for each frame.
pub struct Mp4File {
    remuxer: Remuxer,
    init: Option<Arc<Init>>,
    tracks: BTreeMap<u32, Track>,
    /// The bytes that were handed out.
    length: u64,
    /// Where the present `mdat` box begins, or 0 for the first.
    box_start: u64,
}

impl Default for Mp4File {
    fn default() -> Mp4File {
        Mp4File {
            remuxer: Remuxer::for_file(),
            init: None,
            tracks: BTreeMap::new(),
            length: 0,
            box_start: 0,
        }
    }
}

impl Mp4File {
    /// Takes the next segment, and returns the bytes to append.
    ///
    /// # Errors
    /// If a track would be lost.
    pub fn push(&mut self, segment: &Segment) -> Result<Vec<u8>, Error> {
        let mut fragments = if segment.discontinuity {
            self.remuxer.flush()
        } else {
            Vec::new()
        };
        fragments.extend(self.remuxer.push(segment, segment.discontinuity));
        match self.remuxer.unsupported() {
            ([], _) => self.append(&fragments),
            (names, _) => Err(Error::Unsupported(names.join(" and "))),
        }
    }

    /// Whether the sample rate or the channels have changed. The file says so, but some players keep the first format.
    #[must_use]
    pub fn has_several_audio_formats(&self) -> bool {
        self.tracks.values().any(Track::has_several_audio_formats)
    }

    /// Ends the present `mdat` box, so that a writer that cannot seek need not hold the whole file. Returns the bytes that replace
    /// the first ones since the last call, after which [`Mp4File::push`] has to have been called.
    ///
    /// # Errors
    /// If a box cannot be written.
    pub fn end_box(&mut self) -> Result<Vec<u8>, Error> {
        let head = self.head()?;
        self.box_start = self.length;
        Ok(head)
    }

    /// Returns the bytes that replace the first ones of the file (or those since [`Mp4File::end_box`]), and the last bytes to append.
    ///
    /// # Errors
    /// If there is nothing to play.
    pub fn finish(mut self) -> Result<(Vec<u8>, Vec<u8>), Error> {
        let last = self.remuxer.flush();
        let mut tail = self.append(&last)?;
        let head = self.head()?;
        let start = self
            .tracks
            .values()
            .filter_map(Track::start)
            .min()
            .ok_or(Error::Empty)?;
        let trak: Vec<_> = self
            .tracks
            .into_values()
            .filter_map(|it| it.finish(start))
            .collect();
        let mvhd = Mvhd {
            timescale: MOVIE_HZ,
            duration: trak.iter().map(|it| it.tkhd.duration).max().unwrap_or(0),
            rate: 1.into(),
            volume: 1.into(),
            next_track_id: trak.last().map_or(0, |it| it.tkhd.track_id) + 1,
            ..Mvhd::default()
        };
        Moov {
            mvhd,
            trak,
            ..Moov::default()
        }
        .encode(&mut tail)?;
        Ok((head, tail))
    }

    /// The header of an `mdat` with a size of 64 bits, and before the first one `ftyp`.
    fn head(&self) -> Result<Vec<u8>, Error> {
        let mut ftyp = Vec::new();
        if self.box_start == 0 {
            Ftyp {
                major_brand: b"isom".into(),
                minor_version: 0,
                compatible_brands: vec![b"isom".into(), b"mp41".into()],
            }
            .encode(&mut ftyp)?;
        }
        let size = (self.length - self.box_start).saturating_sub(ftyp.len() as u64);
        Ok([&ftyp[..], b"\0\0\0\x01mdat", &size.to_be_bytes()].concat())
    }

    fn append(&mut self, fragments: &[Fragment]) -> Result<Vec<u8>, Error> {
        let mut bytes = if self.length == self.box_start {
            self.head()?
        } else {
            Vec::new()
        };
        for fragment in fragments {
            self.describe(&fragment.init)?;
            let mut rest = &fragment.bytes[..];
            let moof = loop {
                if let Any::Moof(moof) = Any::decode(&mut rest)? {
                    break moof;
                }
            };
            // After the header of `mdat`, the samples follow track by track.
            let mut samples = &rest[8..];
            for traf in &moof.traf {
                if let Some(track) = self.tracks.get_mut(&traf.tfhd.track_id) {
                    track.begin_chunk(self.length + bytes.len() as u64, traf);
                    track.copy(traf, &mut samples, &mut bytes);
                }
            }
        }
        self.length += bytes.len() as u64;
        Ok(bytes)
    }

    fn describe(&mut self, init: &Arc<Init>) -> Result<(), Error> {
        if self.init.replace(init.clone()).as_ref() != Some(init) {
            let mut rest = &init.bytes[..];
            Ftyp::decode(&mut rest)?;
            for trak in Moov::decode(&mut rest)?.trak {
                self.tracks
                    .entry(trak.tkhd.track_id)
                    .or_insert_with(|| Track::new(trak.clone()))
                    .describe(&trak);
            }
        }
        Ok(())
    }
}
