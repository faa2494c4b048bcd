//! Playing a transport stream again from its beginning as if it had never ended.
//!
//! Every round is moved later by the length of the rounds before, and continuity counters go on counting.
//! A round lasts as long as its longest track, so that no timestamp goes back.

use super::Input;
use bytes::{Bytes, BytesMut};
use futures::{TryStreamExt, future::BoxFuture, stream};
use hamlet_media::{
    mp4::aac,
    ts::{
        packet::{Framer, Item, PTS_HZ, PTS_WRAP, Packet, SplitHeader},
        program::Tables,
    },
};
use mpeg2ts_reader::StreamType;
use std::{collections::BTreeMap, io, sync::Arc};
use tracing::debug;

/// A larger step between two frames is a jump, not time.
const STEP_MAX: u64 = 10 * PTS_HZ;

/// A stream that cannot be joined to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("fewer than two frames have timestamps")]
pub struct NoLength;

/// Moves the packets of each round to where the round before ended.
#[derive(Default)]
pub struct Joiner {
    tables: Tables,
    /// How much later this round is, in 90 kHz ticks.
    delay: u64,
    lengths: BTreeMap<u16, Length>,
    counters: BTreeMap<u16, Counter>,
}

/// How long a track is, in 90 kHz ticks.
#[derive(Default)]
struct Length {
    /// One PES packet may hold many frames of audio.
    aac: aac::Frames,
    last: Option<u64>,
    sum: u64,
    /// The last step between two frames: how long the last frame stays.
    step: u64,
}

impl Length {
    fn observe(&mut self, dts: u64) {
        let step = self
            .last
            .map(|last| (dts + PTS_WRAP - last) % PTS_WRAP)
            .filter(|&step| step <= STEP_MAX);
        self.last = Some(dts);
        if let Some(step) = step {
            self.sum += step;
            self.step = step;
        }
    }
}

struct Counter {
    moved: u8,
    /// The counter of the last packet that went out.
    last: u8,
    /// Whether it has been seen in this round.
    seen: bool,
}

impl Joiner {
    /// Changes a packet as this round needs it.
    pub fn pass(&mut self, mut packet: Packet) -> Result<Packet, SplitHeader> {
        self.tables.observe(&packet);
        self.measure(&packet);
        if self.delay > 0 {
            packet.delay(self.delay)?;
        }
        let counter = self.counters.entry(packet.pid()).or_insert(Counter {
            moved: 0,
            last: 0,
            seen: true,
        });
        if !std::mem::replace(&mut counter.seen, true) {
            let next = counter.last.wrapping_add(packet.counts().into());
            counter.moved = next.wrapping_sub(packet.continuity());
        }
        packet.set_continuity(packet.continuity().wrapping_add(counter.moved));
        counter.last = packet.continuity();
        Ok(packet)
    }

    fn measure(&mut self, packet: &Packet) {
        let mut tracks = self
            .tables
            .streams()
            .iter()
            .filter(|it| it.is_any_video() || it.is_sound());
        let Some(track) = tracks.find(|it| it.pid == packet.pid()) else {
            return;
        };
        let length = self.lengths.entry(track.pid).or_default();
        let times = match track.stream_type {
            StreamType::ADTS => length.aac.push(packet).iter().map(|it| it.at).collect(),
            _ => Vec::from_iter(packet.timestamps().map(|it| it.dts)),
        };
        times.into_iter().for_each(|it| length.observe(it));
    }

    /// Begins the next round.
    pub fn rewind(&mut self) -> Result<(), NoLength> {
        let lengths = std::mem::take(&mut self.lengths).into_values();
        let longest = lengths.map(|it| it.sum + it.step).max();
        self.delay = (self.delay + longest.filter(|it| *it > 0).ok_or(NoLength)?) % PTS_WRAP;
        for counter in self.counters.values_mut() {
            counter.seen = false;
        }
        Ok(())
    }
}

/// Opens a source from its beginning.
pub(super) type Opener = Arc<dyn Fn() -> BoxFuture<'static, io::Result<Input>> + Send + Sync>;

/// How much of a stream is read to see whether it has timestamps, by which it can be joined to itself.
const REHEARSED_BYTES: usize = 8 << 20;

/// A round of a loop.
struct Round {
    open: Opener,
    input: Input,
    framer: Framer,
    joiner: Joiner,
}

impl Round {
    async fn first(open: &Opener) -> io::Result<Round> {
        Ok(Round {
            open: open.clone(),
            input: open().await?,
            framer: Framer::default(),
            joiner: Joiner::default(),
        })
    }

    /// The next packets, of the next round if this one is over.
    async fn next(&mut self) -> io::Result<Bytes> {
        loop {
            match self.input.try_next().await? {
                Some(bytes) => self.framer.push(&bytes),
                None => {
                    self.framer.end();
                    let rest = self.packets()?;
                    self.joiner.rewind().map_err(cannot_loop)?;
                    self.input = (self.open)().await?;
                    self.framer = Framer::default();
                    if !rest.is_empty() {
                        return Ok(rest);
                    }
                }
            }
            let packets = self.packets()?;
            if !packets.is_empty() {
                return Ok(packets);
            }
        }
    }

    fn packets(&mut self) -> io::Result<Bytes> {
        let mut packets = BytesMut::new();
        while let Some(item) = self.framer.next_item().map_err(cannot_loop)? {
            let Item::Packet(packet) = item else {
                continue;
            };
            match self.joiner.pass(packet) {
                Ok(packet) => packets.extend_from_slice(packet.bytes()),
                // This frame is missing in every round but the first.
                Err(SplitHeader) => debug!("a frame is left out: its timestamps cannot be changed"),
            }
        }
        Ok(packets.freeze())
    }

    /// Reads the beginning, and fails if the stream cannot be joined to itself.
    async fn rehearse(mut self) -> io::Result<()> {
        let mut bytes = 0;
        while bytes < REHEARSED_BYTES
            && let Some(piece) = self.input.try_next().await?
        {
            bytes += piece.len();
            self.framer.push(&piece);
            self.packets()?;
        }
        self.joiner.rewind().map_err(cannot_loop)
    }
}

fn cannot_loop(error: impl std::error::Error) -> io::Error {
    io::Error::other(format!(
        "it cannot be played in a loop: {error}; write it anew with `ffmpeg -i INPUT -c copy -f mpegts OUTPUT`, or leave --loop out"
    ))
}

/// A transport stream again and again, without a seam.
pub(super) fn looped(open: Opener) -> Input {
    let opened = stream::once(async move {
        // Refuses what cannot be looped now, and not at its end.
        Round::first(&open).await?.rehearse().await?;
        Round::first(&open).await
    });
    Box::pin(
        opened
            .map_ok(|round| {
                stream::try_unfold(round, |mut round| async move {
                    Ok::<_, io::Error>(Some((round.next().await?, round)))
                })
            })
            .try_flatten(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_media::ts::{
        fixtures,
        packet::{PCR_WRAP, Timestamps},
        program::{Clock, Step},
    };
    use std::time::Duration;

    fn packets(bytes: &[u8]) -> Vec<Packet> {
        let mut framer = Framer::default();
        framer.push(bytes);
        framer.end();
        std::iter::from_fn(|| framer.next_item().unwrap())
            .filter_map(|item| match item {
                Item::Packet(packet) => Some(packet),
                _ => None,
            })
            .collect()
    }

    #[test]
    fn the_clip_joins_itself_without_a_seam() {
        let clip = packets(crate::ingest::CLIP);
        let (mut joiner, mut clock) = (Joiner::default(), Clock::default());
        let mut counters = BTreeMap::<u16, u8>::new();
        let mut decoded = BTreeMap::<u16, u64>::new();
        let rounds = 30;
        for _ in 0..rounds {
            for packet in &clip {
                let packet = joiner.pass(packet.clone()).unwrap();
                let pid = packet.pid();
                if let Some(last) = counters.insert(pid, packet.continuity()) {
                    assert_eq!(packet.continuity(), (last + u8::from(packet.counts())) & 15);
                }
                if let Some(pcr) = packet.pcr()
                    && let Step::Passed(step) = clock.observe(pcr, packet.is_discontinuity())
                {
                    assert!(
                        step > Duration::ZERO && step <= Duration::from_millis(100),
                        "{step:?}"
                    );
                }
                if let Some(Timestamps { dts, .. }) = packet.timestamps()
                    && let Some(last) = decoded.insert(pid, dts)
                {
                    // A frame lasts 3000 ticks; a PES packet of sound holds several frames of 1920.
                    let step = (dts + PTS_WRAP - last) % PTS_WRAP;
                    let whole = if pid == fixtures::VIDEO_PID {
                        3000
                    } else {
                        1920
                    };
                    assert!(
                        step > 0 && step < 90_000 && step.is_multiple_of(whole),
                        "{pid:#x}: {step}"
                    );
                }
            }
            joiner.rewind().unwrap();
        }
        assert!(clock.elapsed() > Duration::from_millis(rounds * 8_000 - 100));
    }

    #[test]
    fn rounds_go_on_over_the_wrap() {
        let frame = |number: u64| {
            let dts = (PTS_WRAP - 9000 + number * 3000) % PTS_WRAP;
            fixtures::video(
                number as u8 & 15,
                Some(dts * 300 % PCR_WRAP),
                Timestamps { pts: dts, dts },
                true,
            )
        };
        let mut joiner = Joiner::default();
        let mut last = None;
        for _ in 0..5 {
            for packet in [fixtures::pat(0), fixtures::pmt(0)]
                .into_iter()
                .chain((0..7).map(frame))
            {
                let packet = joiner.pass(packet).unwrap();
                if let Some(at) = packet.timestamps() {
                    let expected = last.map_or(at.dts, |last| (last + 3000) % PTS_WRAP);
                    assert_eq!(at.dts, expected);
                    assert_eq!(packet.pcr(), Some(expected * 300));
                    last = Some(at.dts);
                }
            }
            joiner.rewind().unwrap();
        }
    }

    #[test]
    fn audio_that_is_longer_than_the_video_does_not_go_back() {
        let mut clip = packets(crate::ingest::CLIP);
        let last_keyframe = clip
            .iter()
            .rposition(|it| it.pid() == fixtures::VIDEO_PID && it.random_access());
        let end = clip.split_off(last_keyframe.unwrap());
        clip.extend(end.into_iter().filter(|it| it.pid() != fixtures::VIDEO_PID));
        let (mut joiner, mut frames, mut times) =
            (Joiner::default(), aac::Frames::default(), Vec::new());
        for _ in 0..3 {
            let passed = clip.iter().map(|it| joiner.pass(it.clone()).unwrap());
            let audio = passed.filter(|it| it.pid() == fixtures::AUDIO_PID);
            times.extend(audio.flat_map(|it| frames.push(&it)).map(|it| it.at));
            joiner.rewind().unwrap();
        }
        assert!(times.len() > 1000 && times.windows(2).all(|it| it[0] + 1920 == it[1]));
    }

    #[test]
    fn a_stream_without_frames_has_no_length() {
        let mut joiner = Joiner::default();
        joiner.pass(fixtures::pat(0)).unwrap();
        assert_eq!(joiner.rewind(), Err(NoLength));
    }
}
