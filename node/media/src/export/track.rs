//! The sample tables of one track.

use mp4_atom::{
    Co64, Codec, Ctts, CttsEntry, Edts, Elst, ElstEntry, StscEntry, Stss, StszSamples, SttsEntry,
    Traf, Trak,
};

/// The timescale of the whole file.
pub(super) const MOVIE_HZ: u32 = 1000;
/// The flag `sample_is_non_sync_sample`.
const NOT_SYNC: u32 = 1 << 16;

/// Times are in the timescale with which the track began.
struct Sample {
    decoded: u64,
    shown_after: u32,
    bytes: u32,
    is_sync: bool,
}

pub(super) struct Track {
    trak: Trak,
    samples: Vec<Sample>,
    last_duration: u64,
    offsets: Vec<u64>,
    /// The timescale and the sample description of the fragments that come now.
    hz: u32,
    description: u32,
    /// They go before each keyframe, since many players read only the first description.
    parameter_sets: Vec<u8>,
}

fn rescale(ticks: u64, from_hz: u32, to_hz: u32) -> u64 {
    (u128::from(ticks) * u128::from(to_hz) / u128::from(from_hz.max(1))) as u64
}

/// Each run of equal values, as its length and the value.
fn runs(values: impl Iterator<Item = u32>) -> Vec<(u32, u32)> {
    let values: Vec<u32> = values.collect();
    values
        .chunk_by(u32::eq)
        .map(|run| (run.len() as u32, run[0]))
        .collect()
}

impl Track {
    pub fn new(trak: Trak) -> Track {
        Track {
            hz: trak.mdia.mdhd.timescale,
            trak,
            samples: Vec::new(),
            last_duration: 0,
            offsets: Vec::new(),
            description: 1,
            parameter_sets: Vec::new(),
        }
    }

    /// Takes the format of the next fragments.
    pub fn describe(&mut self, trak: &Trak) {
        self.hz = trak.mdia.mdhd.timescale;
        let known = &mut self.trak.mdia.minf.stbl.stsd.codecs;
        for codec in &trak.mdia.minf.stbl.stsd.codecs {
            self.description = 1 + known.iter().take_while(|it| *it != codec).count() as u32;
            known.extend((!known.contains(codec)).then(|| codec.clone()));
            if let Codec::Avc1(video) = codec {
                let sets = video
                    .avcc
                    .sequence_parameter_sets
                    .iter()
                    .chain(&video.avcc.picture_parameter_sets);
                self.parameter_sets = sets
                    .flat_map(|set| [&(set.len() as u32).to_be_bytes(), &set[..]].concat())
                    .collect();
            }
        }
    }

    /// Notes that the samples of a fragment begin at this byte of the file.
    pub fn begin_chunk(&mut self, offset: u64, traf: &Traf) {
        self.offsets.push(offset);
        self.trak.mdia.minf.stbl.stsc.entries.push(StscEntry {
            first_chunk: self.offsets.len() as u32,
            samples_per_chunk: traf.trun.iter().map(|it| it.samples.len() as u32).sum(),
            sample_description_index: self.description,
        });
    }

    /// Moves them to the file.
    pub fn copy(&mut self, traf: &Traf, from: &mut &[u8], file: &mut Vec<u8>) {
        let (mut time, hz) = (
            traf.tfdt.as_ref().map_or(0, |it| it.base_media_decode_time),
            self.trak.mdia.mdhd.timescale,
        );
        for entry in traf.trun.iter().flat_map(|it| &it.samples) {
            let (before, is_sync) = (file.len(), entry.flags.unwrap_or(0) & NOT_SYNC == 0);
            if is_sync {
                file.extend(&self.parameter_sets);
            }
            file.extend(
                from.split_off(..entry.size.unwrap_or(0) as usize)
                    .unwrap_or_default(),
            );
            self.samples.push(Sample {
                decoded: rescale(time, self.hz, hz)
                    .max(self.samples.last().map_or(0, |it| it.decoded + 1)),
                shown_after: entry.cts.unwrap_or(0) as u32,
                bytes: (file.len() - before) as u32,
                is_sync,
            });
            let duration = entry.duration.unwrap_or(0).into();
            (time, self.last_duration) = (time + duration, rescale(duration, self.hz, hz));
        }
    }

    fn shown(&self) -> impl Iterator<Item = u64> {
        self.samples
            .iter()
            .map(|it| it.decoded + u64::from(it.shown_after))
    }

    /// When its first sample is shown, at [`MOVIE_HZ`].
    pub fn start(&self) -> Option<u64> {
        Some(rescale(
            self.shown().min()?,
            self.trak.mdia.mdhd.timescale,
            MOVIE_HZ,
        ))
    }

    /// The edit list that keeps it in step with a file which begins at this time.
    fn edits(&self, start: u64) -> Option<Vec<ElstEntry>> {
        let (first, end) = (
            self.shown().min()?,
            self.shown().max()? + self.last_duration,
        );
        let edits = [
            (self.start()? - start, None),
            (
                rescale(end - first, self.trak.mdia.mdhd.timescale, MOVIE_HZ),
                Some(first - self.samples.first()?.decoded),
            ),
        ];
        let edits = edits.into_iter().filter(|(duration, _)| *duration > 0);
        Some(
            edits
                .map(|(segment_duration, media_time)| ElstEntry {
                    segment_duration,
                    media_time,
                    media_rate: 1.into(),
                })
                .collect(),
        )
    }

    /// Its box in a file that begins at this time; `None` without samples.
    pub fn finish(self, start: u64) -> Option<Trak> {
        let entries = self.edits(start)?;
        let Track {
            mut trak, samples, ..
        } = self;
        trak.tkhd.duration = entries.iter().map(|it| it.segment_duration).sum();
        trak.edts = Some(Edts {
            elst: Some(Elst { entries }),
        });
        let durations = samples
            .windows(2)
            .map(|two| two[1].decoded - two[0].decoded)
            .chain([self.last_duration]);
        trak.mdia.mdhd.duration = durations.clone().sum();

        let table = &mut trak.mdia.minf.stbl;
        let durations = runs(durations.map(|it| it as u32)).into_iter();
        table.stts.entries = durations
            .map(|(sample_count, sample_delta)| SttsEntry {
                sample_count,
                sample_delta,
            })
            .collect();
        table.ctts = samples.iter().any(|it| it.shown_after > 0).then(|| {
            let offsets = runs(samples.iter().map(|it| it.shown_after)).into_iter();
            Ctts {
                entries: offsets
                    .map(|(sample_count, offset)| CttsEntry {
                        sample_count,
                        sample_offset: offset.into(),
                    })
                    .collect(),
            }
        });
        table.stss = samples.iter().any(|it| !it.is_sync).then(|| Stss {
            entries: (1..)
                .zip(&samples)
                .filter_map(|(number, it)| it.is_sync.then_some(number))
                .collect(),
        });
        table.stsz.samples = StszSamples::Different {
            sizes: samples.iter().map(|it| it.bytes).collect(),
        };
        (table.stco, table.co64) = (
            None,
            Some(Co64 {
                entries: self.offsets,
            }),
        );
        Some(trak)
    }
}
