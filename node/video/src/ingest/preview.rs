//! Finds out from the first seconds of a stream what browsers cannot play.

use bytes::BytesMut;
use hamlet_media::{
    mp4::Remuxer,
    ts::{packet::Packet, program::Program},
};
use hamlet_overlay::io::Segment;
use std::time::Duration;

/// How much of the stream is examined at once.
const STEP: Duration = Duration::from_millis(500);
/// If no browser could begin within this time, though other players could, none ever will.
const LONG: Duration = Duration::from_secs(12);
/// If none of more than this many places where other players can begin suits browsers, none will.
const PLACES: usize = 3;
/// How long browsers wait for the first sound.
const SOUND_WAIT: Duration = Duration::from_secs(5);
/// The most bytes that are examined at once.
const BYTES_MAX: usize = 4 << 20;

/// Examines the beginning of a stream as a browser would.
#[derive(Default)]
pub struct Preview {
    /// `None` once the result is known.
    remuxer: Option<Remuxer>,
    packets: BytesMut,
    /// Places at which players can begin, since the first one that suits browsers.
    places: usize,
    /// Places that suit browsers.
    begins: usize,
    looked: Duration,
    ignores_audio: bool,
}

/// A problem for browsers, with the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unplayable {
    /// Browsers have no decoder for these codecs.
    #[error(
        "browsers cannot play this stream's {0}; publish it with --transcode, or have the encoder make H.264 and AAC"
    )]
    Codecs(String),
    /// Browsers that come later would wait for ever.
    #[error(
        "browsers that come later cannot begin to play this stream, since its video has no key frames that stand alone (open groups of pictures, as television has them, or intra refresh); publish it with --transcode, or have the encoder make closed groups (x264: open-gop=0)"
    )]
    Begins,
}

impl Preview {
    /// A preview of a stream that begins.
    pub fn new() -> Preview {
        Preview {
            remuxer: Some(Remuxer::default()),
            ..Preview::default()
        }
    }

    /// One that examines only the video.
    pub fn of_video() -> Preview {
        Preview {
            ignores_audio: true,
            ..Preview::new()
        }
    }

    pub fn is_done(&self) -> bool {
        self.remuxer.is_none()
    }

    /// Takes the stream's next packet, after `program` has. Returns the problem once there is one.
    pub fn observe(&mut self, packet: &Packet, program: &Program) -> Option<Unplayable> {
        self.remuxer.as_ref()?;
        self.packets.extend_from_slice(packet.bytes());
        self.places += usize::from(program.tables().random_access(packet));
        let (now, bytes) = (program.elapsed(), self.packets.len());
        if now < self.looked + STEP && bytes < BYTES_MAX {
            return None;
        }
        self.looked = now;
        let found = self.look(now)?;
        self.remuxer = None;
        found.err()
    }

    /// Examines the packets that have come; `None` while the result is open.
    fn look(&mut self, now: Duration) -> Option<Result<(), Unplayable>> {
        let segment = Segment {
            stream: 0,
            number: 0,
            payload: vec![self.packets.split().freeze()],
            random_access: false,
            discontinuity: false,
            cut_unix_ms: 0,
        };
        let remuxer = self.remuxer.as_mut()?;
        let fragments = remuxer.push(&segment, false);
        let begins = fragments.iter().filter(|one| one.random_access).count();
        if self.begins == 0 && begins > 0 {
            self.places = 0;
        }
        self.begins += begins;
        let (unsupported, is_blind) = remuxer.unsupported();
        if is_blind || !unsupported.is_empty() && !self.ignores_audio {
            return Some(Err(Unplayable::Codecs(unsupported.join(" and "))));
        }
        // The frame at the last place may still be coming in.
        let none = self.places > PLACES || (now > LONG && self.places > 1);
        match remuxer.init() {
            None => (none && now > SOUND_WAIT).then_some(Err(Unplayable::Begins)),
            Some(init) if init.video.is_none() || self.begins > 1 => Some(Ok(())),
            Some(_) => none.then_some(Err(Unplayable::Begins)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingest::source;
    use futures::TryStreamExt;
    use hamlet_media::ts::{fixtures::VIDEO_PID, packet::PACKET_BYTES};

    #[tokio::test]
    async fn key_frames_may_be_far_apart() {
        let (mut preview, mut program) = (Preview::new(), Program::default());
        let mut clip = source::clip();
        let (mut begun, mut left_out) = (false, false);
        while program.elapsed() < LONG + Duration::from_secs(4) {
            let bytes = clip.try_next().await.unwrap().unwrap();
            for packet in bytes.as_chunks::<PACKET_BYTES>().0 {
                let mut packet = Packet::new(*packet).unwrap();
                program.observe(&packet);
                if packet.pid() == VIDEO_PID && packet.starts_unit() {
                    left_out = begun && program.tables().random_access(&packet);
                    begun |= program.tables().random_access(&packet);
                }
                if packet.pid() == VIDEO_PID && left_out {
                    packet = Packet::null();
                }
                assert_eq!(preview.observe(&packet, &program), None);
            }
        }
        assert!(begun && preview.remuxer.is_some());
    }
}
