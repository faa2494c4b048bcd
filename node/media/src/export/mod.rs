//! Segments as one seekable MP4 file (ISO/IEC 14496-12): the samples of the remuxer's fragments, and after them their index.

mod track;

use crate::mp4::{Fragment, Init, Remuxer};
use hamlet_overlay::io::Segment;
use mp4_atom::{Any, Decode, Encode, Ftyp, Hdlr, Meta, Moov, Mvhd, Udta};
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

/// The number of the track with a remuxer's audio.
const AUDIO: u32 = 2;
/// Seconds from 1904, where MP4 counts from, to 1970.
const EPOCH_S: u64 = 2_082_844_800;

/// A file that is being written. It keeps some bytes in memory for each frame.
pub struct Mp4File {
    /// One for each audio track, and the head of its last fragment. The first has the video too.
    remuxers: Vec<(Remuxer, Option<Arc<Init>>)>,
    title: String,
    unix_s: u64,
    tracks: BTreeMap<u32, Track>,
    /// The bytes that were handed out.
    length: u64,
    /// Where the present `mdat` box begins, or 0 for the first.
    box_start: u64,
}

impl Mp4File {
    /// That of a show with this title, which began at this time.
    pub fn new(title: String, unix_s: u64) -> Mp4File {
        Mp4File {
            remuxers: vec![(Remuxer::for_file(), None)],
            title,
            unix_s,
            tracks: BTreeMap::new(),
            length: 0,
            box_start: 0,
        }
    }

    /// Takes the next segment, and returns the bytes to append.
    ///
    /// # Errors
    /// If a track would be lost.
    pub fn push(&mut self, segment: &Segment) -> Result<Vec<u8>, Error> {
        let (before, mut bytes) = (self.remuxers[0].0.sibling(0), Vec::new());
        for place in 0.. {
            if place == self.remuxers.len() {
                if place >= self.remuxers[0].0.audio_tracks() {
                    break;
                }
                self.remuxers.push((before.sibling(place), None));
            }
            let remuxer = &mut self.remuxers[place].0;
            let mut fragments = match segment.discontinuity {
                true => remuxer.flush(),
                false => Vec::new(),
            };
            fragments.extend(remuxer.push(segment, segment.discontinuity));
            bytes.extend(self.append(place, &fragments)?);
        }
        match self.remuxers[0].0.unsupported() {
            ([], _) => Ok(bytes),
            (names, _) => Err(Error::Unsupported(names.join(" and "))),
        }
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
        let mut tail = Vec::new();
        for place in 0..self.remuxers.len() {
            let last = self.remuxers[place].0.flush();
            tail.extend(self.append(place, &last)?);
        }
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
            creation_time: EPOCH_S + self.unix_s,
            modification_time: EPOCH_S + self.unix_s,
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
            udta: (!self.title.is_empty()).then(|| title(&self.title)),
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

    fn append(&mut self, place: usize, fragments: &[Fragment]) -> Result<Vec<u8>, Error> {
        let mut bytes = if self.length == self.box_start {
            self.head()?
        } else {
            Vec::new()
        };
        for fragment in fragments {
            self.describe(place, &fragment.init)?;
            let mut rest = &fragment.bytes[..];
            let moof = loop {
                if let Any::Moof(moof) = Any::decode(&mut rest)? {
                    break moof;
                }
            };
            // After the header of `mdat`, the samples follow track by track.
            let mut samples = &rest[8..];
            for traf in &moof.traf {
                let sizes = traf.trun.iter().flat_map(|it| &it.samples);
                let length = sizes.map(|it| it.size.unwrap_or(0) as usize).sum::<usize>();
                let mut own = samples.split_off(..length).unwrap_or_default();
                let id = track_id(place, traf.tfhd.track_id);
                if let Some(track) = id.and_then(|it| self.tracks.get_mut(&it)) {
                    track.begin_chunk(self.length + bytes.len() as u64, traf);
                    track.copy(traf, &mut own, &mut bytes);
                }
            }
        }
        self.length += bytes.len() as u64;
        Ok(bytes)
    }

    fn describe(&mut self, place: usize, init: &Arc<Init>) -> Result<(), Error> {
        if self.remuxers[place].1.replace(init.clone()).as_ref() == Some(init) {
            return Ok(());
        }
        let mut rest = &init.bytes[..];
        Ftyp::decode(&mut rest)?;
        for mut trak in Moov::decode(&mut rest)?.trak {
            if let Some(id) = track_id(place, trak.tkhd.track_id) {
                // Players offer the tracks of a group as a choice, and begin with the one that is enabled.
                (trak.tkhd.alternate_group, trak.tkhd.enabled) =
                    ((id >= AUDIO).into(), id <= AUDIO);
                trak.tkhd.track_id = id;
                let track = self.tracks.entry(id);
                track
                    .or_insert_with(|| Track::new(trak.clone()))
                    .describe(&trak);
            }
        }
        Ok(())
    }
}

/// The number in the file of a track of the remuxer at this place; `None` for video that the file has already.
fn track_id(place: usize, id: u32) -> Option<u32> {
    (place == 0 || id == AUDIO).then_some(id + place as u32)
}

/// A title in the metadata of iTunes. `mp4-atom` writes its own item for that under a name which no player reads.
fn title(title: &str) -> Udta {
    const UTF_8: [u8; 8] = [0, 0, 0, 1, 0, 0, 0, 0];
    let atom =
        |kind: &[u8], body: &[u8]| [&(8 + body.len() as u32).to_be_bytes(), kind, body].concat();
    let item = atom(
        b"\xa9nam",
        &atom(b"data", &[&UTF_8, title.as_bytes()].concat()),
    );
    let hdlr = Hdlr {
        handler: b"mdir".into(),
        name: String::new(),
    };
    let items = vec![Any::Unknown(b"ilst".into(), item)];
    Udta {
        meta: Some(Meta { hdlr, items }),
        ..Udta::default()
    }
}
