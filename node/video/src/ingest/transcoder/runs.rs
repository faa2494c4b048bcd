//! Splits a transport stream into runs, within each of which one ffmpeg can keep the settings that it chose at its start.

use crate::ingest::{Input, ffmpeg::FrameRate};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream::Fuse};
use hamlet_media::{
    sps::Sps,
    ts::{
        packet::{Framer, Item, PTS_HZ, PTS_WRAP, Packet},
        program::{Elementary, Program},
    },
};
use std::{io, time::Duration};

/// The tables of a stream have to come within this many bytes.
const TABLES_WITHIN: u64 = 4 << 20;
/// This many frames in a row with such gaps between them, in 90 kHz ticks, are slides.
const SLIDES: u64 = 3;
const SLIDE_GAP: u64 = PTS_HZ * 2 / 5;
/// They have ended after this many frames without such a gap.
const STEADY: u64 = 150;
/// How long audio that the tables list is waited for.
const AUDIO_WAIT: Duration = Duration::from_secs(1);

/// What an ffmpeg is set up for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    pub streams: Vec<Elementary>,
    /// Whether the tables list audio of which nothing has come. ffmpeg fails on such a track.
    pub is_mute: bool,
    pub frame_rate: FrameRate,
    size: Option<(u32, u32)>,
}

pub(super) struct Runs {
    /// When the current run began, by the stream's clock.
    pub begun: Duration,
    input: Fuse<Input>,
    framer: Framer,
    program: Program,
    /// That of the newest packet, and that of the current run.
    layout: Layout,
    current: Option<Layout>,
    /// The keyframe's packet that has ended the current run.
    boundary: Option<Packet>,
    frames: u64,
    last_dts: Option<u64>,
    slides: u64,
    /// The frame that last followed a gap, and the frame rate without slides.
    last_slide: u64,
    usual: FrameRate,
    has_had_audio: bool,
}

impl Runs {
    pub fn new(input: Input, frame_rate: FrameRate) -> Runs {
        Runs {
            begun: Duration::ZERO,
            input: input.fuse(),
            framer: Framer::unbounded(),
            program: Program::default(),
            layout: Layout {
                frame_rate,
                ..Layout::default()
            },
            current: None,
            boundary: None,
            frames: 0,
            last_dts: None,
            slides: 0,
            last_slide: 0,
            usual: frame_rate,
            has_had_audio: false,
        }
    }

    /// How much of the stream was read.
    pub fn elapsed(&self) -> Duration {
        self.program.elapsed()
    }

    /// Begins the next run, and returns its first bytes. A run that was not read to its end is skipped up to a keyframe.
    pub async fn begin(&mut self) -> io::Result<Option<(Layout, Bytes)>> {
        let head = match self.current {
            None => Some(Vec::new()),
            Some(_) => self.keyframe().await?,
        };
        let Some(mut head) = head else {
            return Ok(None);
        };
        self.begun = self.elapsed();
        self.probe(&mut head).await?;
        self.layout.streams = self.program.tables().streams().to_vec();
        self.current = Some(self.layout.clone());
        match self.layout.streams[..] {
            [] if self.framer.position() == 0 => Ok(None),
            [] => Err(io::Error::other("it is not MPEG-TS with a program")),
            _ => Ok(Some((self.layout.clone(), head.into()))),
        }
    }

    /// More of the current run. It is cancel safe.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let mut bytes = Vec::new();
        while self.boundary.is_none() {
            match self.packet()? {
                Some(packet) if self.ends_run(&packet) => self.boundary = Some(packet),
                Some(packet) => bytes.extend_from_slice(packet.bytes()),
                None if bytes.is_empty() && self.read().await? => {}
                None => break,
            }
        }
        Ok((!bytes.is_empty()).then(|| bytes.into()))
    }

    /// Reads on until the layout is known.
    async fn probe(&mut self, head: &mut Vec<u8>) -> io::Result<()> {
        let end = self.framer.position() + TABLES_WITHIN;
        while self.framer.position() < end
            && (self.frames < SLIDES
                || self.layout.is_mute && self.elapsed() < self.begun + AUDIO_WAIT)
        {
            match self.packet()? {
                Some(packet) => head.extend_from_slice(packet.bytes()),
                None if self.read().await? => {}
                None => break,
            }
        }
        Ok(())
    }

    /// The tables, and the first packet of the next keyframe.
    async fn keyframe(&mut self) -> io::Result<Option<Vec<u8>>> {
        while self.boundary.is_none() {
            match self.packet()? {
                Some(it) => self.boundary = self.program.tables().random_access(&it).then_some(it),
                None if self.read().await? => {}
                None => return Ok(None),
            }
        }
        let (tables, first) = (self.program.tables().packets(), self.boundary.take());
        let packets = tables.into_iter().flatten().chain(&first);
        Ok(Some(packets.flat_map(|it| *it.bytes()).collect()))
    }

    fn ends_run(&mut self, packet: &Packet) -> bool {
        let tables = self.program.tables();
        let Some(current) = self
            .current
            .as_mut()
            .filter(|_| tables.random_access(packet))
        else {
            return false;
        };
        current.size = current.size.or(self.layout.size);
        *current != self.layout || current.streams != tables.streams()
    }

    /// Reads more of the input. Returns false if there is no more.
    async fn read(&mut self) -> io::Result<bool> {
        let had_ended = self.input.is_done();
        match self.input.try_next().await? {
            Some(piece) => self.framer.push(&piece),
            None => self.framer.end(),
        }
        Ok(!had_ended)
    }

    /// The next packet of those that were read.
    fn packet(&mut self) -> io::Result<Option<Packet>> {
        while let Some(item) = self.framer.next_item().map_err(io::Error::other)? {
            if let Item::Packet(packet) = item {
                self.observe(&packet);
                return Ok(Some(packet));
            }
        }
        Ok(None)
    }

    fn observe(&mut self, packet: &Packet) {
        self.program.observe(packet);
        let tables = self.program.tables();
        let audio = || tables.streams().iter().filter(|it| it.is_sound());
        self.has_had_audio = self.has_had_audio || audio().any(|it| it.pid == packet.pid());
        self.layout.is_mute = !self.has_had_audio && audio().next().is_some();
        let Some(at) = packet
            .timestamps()
            .filter(|_| tables.main_pid() == Some(packet.pid()))
        else {
            return;
        };
        self.frames += 1;
        if !tables.streams().iter().any(Elementary::is_video) {
            return;
        }
        let gap = self
            .last_dts
            .replace(at.dts)
            .map(|last| at.dts.wrapping_sub(last) % PTS_WRAP);
        match gap >= Some(SLIDE_GAP) {
            true => (self.slides, self.last_slide) = (self.slides + 1, self.frames),
            false => self.slides = 1,
        }
        if self.slides >= SLIDES {
            self.layout.frame_rate = FrameRate::Variable;
        } else if self.frames > self.last_slide + STEADY {
            self.layout.frame_rate = self.usual;
        }
        self.layout.size = Sps::of(packet).map(|it| it.size).or(self.layout.size);
    }
}
