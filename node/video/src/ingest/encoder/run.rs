//! One ffmpeg of an encoder. Times are in 90 kHz ticks of the [source](Source)'s frames, unless they are durations.

use super::{
    Failure, Settings,
    settings::{FIRST_PID, ORIGIN_S},
};
use crate::ingest::ffmpeg::{Feed, Ffmpeg, Origin};
use bytes::{Buf, Bytes, BytesMut};
use futures::{StreamExt, stream};
use hamlet_media::{
    encoding::{Demuxer, Frame, Shape, Source},
    ts::{
        muxer::Muxer,
        packet::{PACKET_BYTES, SECOND, difference, packets, wrap},
    },
};
use std::{
    collections::{BTreeMap, VecDeque},
    io,
    time::Duration,
};
use tokio::{
    sync::mpsc::{self, error::TryRecvError},
    task::JoinSet,
    time::Instant,
};

/// ffmpeg may hold this many frames back. It owes a frame once so many more have followed.
const HELD_FRAMES: usize = 12;
/// How long it may owe a frame and have caught up; and before it has failed, if its frames are used and if it waits to take over.
const CAUGHT_UP: Duration = Duration::from_millis(300);
const TOO_LATE: Duration = Duration::from_secs(3);
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// No more of the time between two looks counts against it, since this process may have stood still.
const LONGEST_LOOK: Duration = Duration::from_millis(500);
/// The most frames that wait for it, and the most pieces of its output that wait to be read.
const WAITING_FRAMES: usize = 4096;
const WAITING_PIECES: usize = 512;
/// Timestamps that are this near are those of one frame.
const ROUNDING: i64 = SECOND / 200;

pub(super) struct Run {
    pub settings: Settings,
    pub shape: Shape,
    /// The time in which its frames are used; `from` is `None` while it waits to take over.
    pub from: Option<i64>,
    pub until: i64,
    pid: u16,
    /// The time of its first frame, and the seconds between its first keyframes.
    start: i64,
    lead_s: f64,
    muxer: Muxer,
    input: Option<mpsc::Sender<Bytes>>,
    /// The times of the last frames that it was fed, and of the earlier ones that it owes, with when they are due.
    held: VecDeque<i64>,
    owed: VecDeque<(i64, Duration)>,
    /// The time that counts against it, and when that was last moved on.
    clock: (Duration, Instant),
    output: mpsc::Receiver<io::Result<Bytes>>,
    unread: BytesMut,
    demuxer: Demuxer,
    frames: Vec<Frame>,
    /// The time of the first frame that it has written, and of the last one of each rendition that was used.
    first: Option<i64>,
    used: BTreeMap<u16, i64>,
    /// Reads from ffmpeg, which ends when this is dropped.
    _reading: JoinSet<()>,
}

impl Run {
    /// Starts one that encodes a track from this time on.
    pub fn start(
        ffmpeg: &Ffmpeg,
        pid: u16,
        settings: &Settings,
        source: &Source,
        start: i64,
        waits: bool,
    ) -> io::Result<Run> {
        let (shape, lead_s) = (source.shape(pid), settings.lead_s(waits));
        let options = settings.for_track(ffmpeg, pid, &shape, lead_s);
        let (input, mut waiting) = mpsc::channel(WAITING_FRAMES);
        let bytes = Box::pin(stream::poll_fn(move |cx| waiting.poll_recv(cx)).map(Ok));
        let mut written =
            Feed::start(ffmpeg, &options.0, Origin::Bytes(bytes), &options.1)?.input();
        let ((pieces, output), mut reading) = (mpsc::channel(WAITING_PIECES), JoinSet::new());
        reading.spawn(async move {
            while let Some(piece) = written.next().await
                && pieces.send(piece).await.is_ok()
            {}
        });
        let mut run = Run {
            settings: settings.clone(),
            shape,
            from: (!waits).then_some(start),
            until: i64::MAX,
            pid,
            start,
            lead_s,
            muxer: Muxer::default(),
            input: Some(input),
            held: VecDeque::new(),
            owed: VecDeque::new(),
            clock: (Duration::ZERO, Instant::now()),
            output,
            unread: BytesMut::new(),
            demuxer: Demuxer::default(),
            frames: Vec::new(),
            first: None,
            used: BTreeMap::new(),
            _reading: reading,
        };
        run.muxer.adopt(source.tables());
        source.group(pid).iter().for_each(|it| run.feed(it));
        Ok(run)
    }

    pub fn used_from(self, time: i64) -> Run {
        let from = Some(time);
        Run { from, ..self }
    }

    /// Whether its frames have no end yet.
    pub fn is_open(&self) -> bool {
        self.until == i64::MAX
    }

    /// Ends its input, so that it writes the frames that it holds.
    pub fn end_at(&mut self, time: i64) {
        self.until = self.until.min(time);
        if self.input.take().is_some() {
            self.owe(i64::MAX);
        }
    }

    /// How far its own clock is ahead. It begins far from the wrap.
    fn offset(&self) -> i64 {
        ORIGIN_S * SECOND - self.start
    }

    pub fn feed(&mut self, frame: &Frame) {
        if frame.dts >= self.until {
            self.end_at(self.until);
        }
        let Some(input) = self
            .input
            .as_ref()
            .filter(|_| self.held.back() < Some(&frame.dts))
        else {
            return;
        };
        // ffmpeg rounds each time to a frame of its own. A quarter of one is far from a tie, also where it takes every second frame.
        let quarter = self
            .settings
            .frames_per_s(&self.shape)
            .map_or(0, |it| (SECOND as f64 / it / 4.0) as i64);
        let offset = (self.offset() + quarter).max(-frame.dts);
        self.muxer.write(
            self.pid,
            frame.timestamps(offset),
            frame.is_keyframe,
            &frame.payload,
        );
        // If it has ended or hangs, its output shows that.
        let _ = input.try_send(self.muxer.take().into());
        self.held.push_back(frame.dts);
        if self.held.len() > HELD_FRAMES
            && let Some(time) = self.held.pop_front().filter(|it| *it >= self.start)
        {
            self.owe(time);
        }
    }

    /// Frames that come in a burst are due at their own pace.
    fn owe(&mut self, time: i64) {
        let in_turn = self.owed.back().map(|(before, due)| {
            let step = time.saturating_sub(*before).clamp(0, SECOND / 2);
            *due + Duration::from_secs_f64(step as f64 / SECOND as f64)
        });
        self.owed
            .push_back((time, self.clock.0.max(in_turn.unwrap_or_default())));
    }

    pub fn backlog(&self) -> i64 {
        let ends = self.owed.front().zip(self.held.front());
        ends.map_or(0, |((first, _), last)| last.saturating_sub(*first).max(0))
    }

    fn lateness(&self) -> Duration {
        let due = self.owed.front().map(|it| it.1);
        self.clock.0.saturating_sub(due.unwrap_or(Duration::MAX))
    }

    pub fn has_caught_up(&self) -> bool {
        self.first.is_some() && self.lateness() < CAUGHT_UP
    }

    /// The time after one frame of the source, and up to the next, at which it can take over: that of a keyframe of its own.
    pub fn takeover(&self, after: i64, up_to: i64) -> Option<i64> {
        let first = self.first.filter(|_| self.has_caught_up())?;
        let Some(keyframes) = self.settings.keyframes(&self.shape, self.lead_s) else {
            return Some(up_to);
        };
        let mut times = keyframes
            .map(|it| first + it)
            .skip_while(|it| *it <= after + ROUNDING);
        times.next().filter(|it| *it <= up_to + ROUNDING)
    }

    /// Reads what it has written, while the source has come to this time. Returns whether it has written all.
    pub fn poll(&mut self, now: i64) -> Result<bool, Failure> {
        self.clock = (
            self.clock.0 + LONGEST_LOOK.min(self.clock.1.elapsed()),
            Instant::now(),
        );
        let end = loop {
            match self.output.try_recv() {
                Ok(Ok(bytes)) => self.unread.extend_from_slice(&bytes),
                Ok(Err(error)) => break Some(error.to_string()),
                Err(TryRecvError::Disconnected) => break Some("it says nothing".to_owned()),
                Err(TryRecvError::Empty) => break None,
            }
        };
        let (ahead, mut frames) = (wrap(now.saturating_add(self.offset())), Vec::new());
        for packet in
            packets(&self.unread).filter(|it| (FIRST_PID..2 * FIRST_PID).contains(&it.pid()))
        {
            let begins = packet
                .timestamps()
                .map(|it| now + difference(it.pts, ahead))
                .map(|at| Frame {
                    pid: packet.pid() - FIRST_PID,
                    dts: at,
                    pts: at,
                    is_keyframe: packet.random_access()
                        && matches!(self.settings, Settings::Video(_)),
                    payload: Vec::new(),
                });
            frames.extend(self.demuxer.push(&packet, begins));
        }
        self.unread
            .advance(self.unread.len() / PACKET_BYTES * PACKET_BYTES);
        frames.extend(
            self.demuxer
                .flush(|_| end.is_some() && self.input.is_none()),
        );
        self.first = self.first.or(frames.first().map(|it| it.pts));
        let newest = frames.iter().map(|it| it.pts + ROUNDING).max();
        while self.owed.pop_front_if(|it| Some(it.0) <= newest).is_some() {}
        self.frames.extend(frames);
        self.frames
            .retain(|it| it.pts + ROUNDING >= self.from.unwrap_or(now));
        let is_late = self.lateness() > self.from.map_or(START_TIMEOUT, |_| TOO_LATE);
        match end {
            _ if !self.is_open() => Ok(end.is_some() || is_late),
            Some(why) => Err(Failure::Ended(why)),
            None if is_late => Err(Failure::Slow),
            None => Ok(false),
        }
    }

    /// Those of its frames that are used. Video begins with a keyframe, and gets the source's captions.
    pub fn take(&mut self, source: &Source) -> Vec<Frame> {
        let is_audio = matches!(self.settings, Settings::Audio { .. });
        let mut frames = std::mem::take(&mut self.frames);
        frames.retain_mut(|frame| {
            let begins = (frame.is_keyframe || is_audio).then_some(frame.pts - ROUNDING);
            let before = self.used.get(&frame.pid).copied().or(begins);
            let before = before.filter(|it| *it < frame.pts && frame.pts + ROUNDING < self.until);
            if let Some(before) = before {
                self.used.insert(frame.pid, frame.pts);
                source.add_captions(self.pid, frame, before);
            }
            before.is_some()
        });
        match is_audio {
            true => bundle(&frames),
            false => frames,
        }
    }
}

/// Joins frames of AAC that follow each other, since each would take whole packets by itself.
fn bundle(frames: &[Frame]) -> Vec<Frame> {
    const LONGEST_FRAME: i64 = SECOND / 30;
    const MOST: usize = 12;
    let rows = frames.chunk_by(|a, b| b.pts - a.pts <= LONGEST_FRAME);
    let bundles = rows.flat_map(|it| it.chunks(MOST)).map(|all| Frame {
        payload: all
            .iter()
            .flat_map(|it| it.payload.iter().copied())
            .collect(),
        ..all[0]
    });
    bundles.collect()
}
