//! A stored show as a file. All of this blocks.

use super::{Archive, Hole, chunk::Reader};
use hamlet_base::error::{Failure, Kind};
use hamlet_media::{
    export::{Error, Mp4File},
    format::Scanner,
    ts::packet::PACKET_BYTES,
};
use hamlet_overlay::io::Segment;
use mpeg2ts_reader::StreamType;
use std::{
    io::{self, Read, Write},
    path::Path,
    process::{Command, Stdio},
};

/// ffmpeg copies the video, and encodes each audio track in one format.
const CONVERT: &str = "-v error -f mpegts -i pipe:0 -map 0:v:0? -map 0:a -c:v copy -af aresample=async=1 -c:a aac -ar 48000 -ac 2 -b:a 192k -f mpegts pipe:1";
const READ_BYTES: u64 = 1024 * PACKET_BYTES as u64;

impl Archive {
    /// Gives `take` a show as MPEG-TS with one rising clock. Returns what is missing of it.
    pub fn export_ts(
        &self,
        number: u64,
        mut take: impl FnMut(Vec<u8>) -> Result<(), Failure>,
    ) -> Result<Vec<Hole>, Failure> {
        let parts = self.show(number)?.parts(&self.folder);
        self.read_show(number, |header, payload| {
            let place = parts.partition_point(|it| it.first <= header.segment);
            let part = parts.get(place.saturating_sub(1)).copied();
            take(part.unwrap_or_default().restamp(&payload))
        })
    }

    /// Gives `take` a show as MP4. Returns the bytes of [`Mp4File::finish`], and what is missing of the show.
    ///
    /// Players keep the first format of a track, so audio that changes its format, or is not AAC, is converted with this `ffmpeg`.
    pub fn export_mp4(
        &self,
        number: u64,
        ffmpeg: &Path,
        mut take: impl FnMut(&mut Mp4File, Vec<u8>) -> Result<(), Failure>,
    ) -> Result<([Vec<u8>; 2], Vec<Hole>), Failure> {
        let show = self.show(number)?;
        let unfit = |why: String| {
            let text = format!(
                "show {number}: {why}; export it to a .ts file: `hamlet shows export {number} -o show.ts`"
            );
            Failure::new(Kind::Input, text)
        };
        let mut file = Mp4File::new(show.marks.title.clone(), show.chunks[0].cut_unix_ms / 1000);
        let mut push = |payload, discontinuity| {
            let segment = Segment {
                stream: 0,
                number: 0,
                payload: vec![payload],
                random_access: false,
                discontinuity,
                cut_unix_ms: 0,
            };
            let bytes = file.push(&segment).map_err(|it| unfit(it.to_string()))?;
            take(&mut file, bytes)
        };
        let readers = show
            .chunks
            .iter()
            .flat_map(|it| Reader::open(&it.path(&self.folder)));
        let holes = if has_plain_audio(readers) {
            let mut last = None;
            self.read_show(number, |header, payload| {
                push(
                    payload,
                    last.replace(header.segment)
                        .is_some_and(|it| it + 1 != header.segment),
                )
            })?
        } else {
            let failed = |error: io::Error| {
                unfit(format!(
                    "its audio has to be converted for MP4, and {} fails: {error}",
                    ffmpeg.display()
                ))
            };
            self.convert(number, ffmpeg, failed, |bytes| push(bytes.into(), false))?
        };
        let ends = file.finish().map_err(|it: Error| unfit(it.to_string()))?;
        Ok((ends.into(), holes))
    }

    /// Gives `take` a show as MPEG-TS that has gone through ffmpeg.
    fn convert(
        &self,
        number: u64,
        ffmpeg: &Path,
        failed: impl Fn(io::Error) -> Failure + Sync,
        mut take: impl FnMut(Vec<u8>) -> Result<(), Failure>,
    ) -> Result<Vec<Hole>, Failure> {
        let ((from_us, mut input), (mut output, to_us)) =
            (io::pipe().map_err(&failed)?, io::pipe().map_err(&failed)?);
        let child = Command::new(ffmpeg)
            .args(CONVERT.split(' '))
            .stdin(from_us)
            .stdout(to_us)
            .stderr(Stdio::null())
            .spawn();
        let (mut child, failed) = (child.map_err(&failed)?, &failed);
        let holes = std::thread::scope(move |scope| {
            let writing = scope
                .spawn(move || self.export_ts(number, |it| input.write_all(&it).map_err(failed)));
            loop {
                let mut bytes = Vec::new();
                match (&mut output)
                    .take(READ_BYTES)
                    .read_to_end(&mut bytes)
                    .map_err(failed)?
                {
                    0 => {
                        break writing
                            .join()
                            .unwrap_or_else(|it| std::panic::resume_unwind(it));
                    }
                    _ => take(bytes)?,
                }
            }
        });
        match (child.wait().map_err(failed)?, holes?) {
            (status, holes) if status.success() => Ok(holes),
            (status, _) => Err(failed(io::Error::other(status.to_string()))),
        }
    }
}

/// Whether all audio is AAC in one format, at the beginning of each of these chunks and at the end of the last.
fn has_plain_audio(readers: impl Iterator<Item = Reader>) -> bool {
    let (mut scanner, mut readers) = (Scanner::default(), readers.peekable());
    while let Some(mut reader) = readers.next() {
        let end = reader.segments.len();
        let places = (0..end).filter(|it| *it < 2 || readers.peek().is_none() && it + 2 >= end);
        for (_, payload) in places.filter_map(|it| reader.read(it)) {
            let before = scanner.format.audio;
            scanner.read(&payload);
            let mut streams = scanner.format.streams.iter();
            if before.is_some() && before != scanner.format.audio
                || streams.any(|it| it.is_sound() && it.stream_type != StreamType::ADTS)
            {
                return false;
            }
        }
    }
    true
}
