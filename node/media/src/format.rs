//! What playlists have to know of a stream: when its frames are due, and where its format changes.

use crate::ts::{
    packet::{Packet, SECOND, difference, packets},
    program::{Elementary, Tables},
    sps::Sps,
};
use mpeg2ts_reader::StreamType;

/// A longer step from one frame to the next, or one back, is a jump of the source's clock. Times are in 90 kHz ticks.
pub const LONGEST_STEP: i64 = 2 * SECOND;
/// The video has paused once the audio is this far ahead of it.
const PAUSE: i64 = SECOND / 2;

/// The format of a stream, as far as it is known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Format {
    /// Its tracks.
    pub streams: Vec<Elementary>,
    /// That of its video, if this is H.264.
    pub sps: Option<Sps>,
    /// The bits of an ADTS header that name the sample rate and channels of its first audio, if this is AAC.
    pub audio: Option<[u8; 2]>,
}

impl Format {
    /// That of a segment with a keyframe.
    pub fn of(payload: &[u8]) -> Format {
        let mut scanner = Scanner::default();
        scanner.read(payload);
        scanner.format
    }

    /// Whether a player that comes from this one has to set up its decoders anew.
    pub fn changes_to(&self, next: &Format) -> bool {
        let video = |it: Sps| (it.size, it.frames_per_1000_s, it.profile[0]);
        !self.streams.is_empty() && !next.streams.is_empty() && self.streams != next.streams
            || self
                .sps
                .zip(next.sps)
                .is_some_and(|(a, b)| video(a) != video(b))
            || self.audio.zip(next.audio).is_some_and(|(a, b)| a != b)
    }
}

/// Follows a stream from segment to segment.
#[derive(Debug, Default)]
pub struct Scanner {
    /// That of the last segment.
    pub format: Format,
    tables: Tables,
    /// The last timestamp that counted, and whether it was one of the audio.
    last: Option<(u64, bool)>,
}

impl Scanner {
    /// The timestamps of the frames that begin in a segment: those of the video, and those of the audio while there is none.
    pub fn read(&mut self, payload: &[u8]) -> Vec<u64> {
        let times = packets(payload)
            .filter_map(|it| self.observe(&it))
            .collect();
        self.tables.streams().clone_into(&mut self.format.streams);
        times
    }

    fn observe(&mut self, packet: &Packet) -> Option<u64> {
        self.tables.observe(packet);
        let (dts, streams) = (packet.timestamps()?.dts, self.tables.streams());
        let audio = streams.iter().find(|it| it.is_sound());
        let main = streams
            .iter()
            .find(|it| Some(it.pid) == self.tables.main_pid());
        let stream = audio
            .into_iter()
            .chain(main)
            .find(|it| it.pid == packet.pid())?;
        match (stream.stream_type, packet.pes_payload()) {
            (StreamType::H264, _) => self.format.sps = Sps::of(packet).or(self.format.sps),
            (StreamType::ADTS, Some([0xff, 0xf0..=0xff, rate, channels, ..])) => {
                self.format.audio = Some([rate & 0xfd, channels & 0xc0]);
            }
            _ => {}
        }
        let is_audio = stream.is_sound();
        let counts = self.last.is_none_or(|(last, was_audio)| {
            let ahead = difference(dts, last);
            match (is_audio, was_audio) {
                (true, false) => (PAUSE..=LONGEST_STEP).contains(&ahead) || main == audio,
                (false, true) => !(-LONGEST_STEP..=0).contains(&ahead),
                _ => true,
            }
        });
        counts.then(|| self.last.insert((dts, is_audio)).0)
    }
}
