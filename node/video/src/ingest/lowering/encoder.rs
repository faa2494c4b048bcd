//! An ffmpeg that encodes the stream's video at one rate, and keeps its timestamps.

use super::original::{Original, SECOND, packets};
use crate::ingest::ffmpeg::{Feed, H264};
use bytes::{Buf, Bytes, BytesMut};
use futures::{StreamExt, stream};
use hamlet_media::ts::packet::{PACKET_BYTES, PTS_WRAP, Packet};
use std::{collections::VecDeque, io, path::Path};
use tokio::{
    sync::mpsc::{self, error::TrySendError},
    task::JoinSet,
    time::Instant,
};

/// The shorter side of the frames, by the least rate of the video that is good for it. More lines would take more than one core.
const HEIGHTS: [(f64, u16); 4] = [(1.5e6, 720), (7e5, 540), (3e5, 360), (0.0, 270)];
/// The share of the video's packets that is video, and the least rate of that.
const PAYLOAD: f64 = 0.93;
const LEAST_BITS_PER_S: f64 = 100_000.0;
/// A higher frame rate is divided.
const MOST_FRAMES_PER_S: f64 = 40.0;
/// ffmpeg sees the newest frame at this time, so that its clock does not wrap. It begins this much before.
const NEWEST_S: u64 = 1000;
const EARLY_S: f64 = 0.25;
/// The most segments that wait for it, and the most frames that wait to be collected.
const WAITING_SEGMENTS: usize = 128;
const WAITING_FRAMES: usize = 512;
/// The PID of the video that it writes.
const PID: u16 = 0x100;

/// Why the video cannot be encoded.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("ffmpeg cannot be run: {0}")]
    Missing(io::Error),
    #[error("ffmpeg has ended: {0}")]
    Ended(String),
    #[error("ffmpeg is slower than the stream")]
    Slow,
    #[error("only H.264 video in one quality is encoded anew")]
    Format,
}

impl Failure {
    pub fn remedy(&self) -> String {
        let install = match std::env::consts::OS {
            "macos" => "brew install ffmpeg",
            "windows" => "winget install ffmpeg",
            _ => "Debian and Ubuntu: apt install ffmpeg",
        };
        match self {
            Failure::Missing(_) => {
                format!("install it ({install}), or say where it is with --ffmpeg")
            }
            Failure::Ended(_) => format!(
                "try an ffmpeg that has libx264 ({install}), or lower the encoder's bitrate"
            ),
            Failure::Slow => {
                "close other programs, or lower the encoder's resolution or bitrate".to_owned()
            }
            Failure::Format => "lower the encoder's bitrate, or pass --fixed-rate".to_owned(),
        }
    }
}

/// It is decoded when it is shown.
pub(super) struct Frame {
    pub at: u64,
    pub is_keyframe: bool,
    pub packets: Vec<Packet>,
}

pub(super) struct Encoder {
    /// That of the whole stream with this video, in bits per second.
    pub rate: u64,
    pub started: Instant,
    /// The frames that were collected and not used yet, and the time of the newest.
    pub frames: VecDeque<Frame>,
    pub newest: Option<u64>,
    /// What is added to the stream's timestamps for it.
    offset: u64,
    input: mpsc::Sender<Bytes>,
    output: mpsc::Receiver<Result<Frame, Failure>>,
    /// Reads from ffmpeg, which ends when this is dropped.
    _reading: JoinSet<()>,
}

impl Encoder {
    /// Starts one with the stream's segments since its last keyframe; `None` if these are not there.
    pub fn start(
        program: &Path,
        rate: u64,
        original: &Original,
    ) -> Result<Option<Encoder>, Failure> {
        if original.group.is_empty() {
            return Ok(None);
        }
        original.video.ok_or(Failure::Format)?;
        let Some((newest, rates)) = original.newest().zip(original.rates()) else {
            return Ok(None);
        };
        let video = (PAYLOAD * (rate as f64 - rates.other_bits_per_s)).max(LEAST_BITS_PER_S);
        let (input, mut waiting) = mpsc::channel(WAITING_SEGMENTS);
        let bytes = stream::poll_fn(move |cx| waiting.poll_recv(cx)).map(Ok);
        let feed = Feed::pipe(
            program,
            &arguments(video, rates.frames_per_s),
            Box::pin(bytes),
        );
        let offset = (NEWEST_S * SECOND as u64 + PTS_WRAP - newest) % PTS_WRAP;
        let ((frames, output), mut reading) = (mpsc::channel(WAITING_FRAMES), JoinSet::new());
        reading.spawn(read(
            feed.map_err(Failure::Missing)?,
            PTS_WRAP - offset,
            frames,
        ));
        let encoder = Encoder {
            rate,
            started: Instant::now(),
            frames: VecDeque::new(),
            newest: None,
            offset,
            input,
            output,
            _reading: reading,
        };
        original.group.iter().try_for_each(|it| encoder.feed(it))?;
        Ok(Some(encoder))
    }

    /// Gives it the stream's next segment.
    pub fn feed(&self, payload: &[u8]) -> Result<(), Failure> {
        let mut bytes = Vec::with_capacity(payload.len());
        for mut packet in packets(payload) {
            if packet.delay(self.offset).is_ok() {
                bytes.extend_from_slice(packet.bytes());
            }
        }
        match self.input.try_send(bytes.into()) {
            Err(TrySendError::Full(_)) => Err(Failure::Slow),
            // If it has ended, its output says why.
            _ => Ok(()),
        }
    }

    /// Takes the frames that it has written.
    pub fn collect(&mut self) -> Result<(), Failure> {
        while let Ok(frame) = self.output.try_recv() {
            let frame = frame?;
            self.newest = Some(frame.at);
            self.frames.push_back(frame);
        }
        Ok(())
    }
}

fn arguments(bits_per_s: f64, frames_per_s: f64) -> String {
    let fitting = HEIGHTS
        .into_iter()
        .filter(|(least, _)| *least <= bits_per_s);
    let height = fitting.map(|(_, height)| height).max().unwrap_or_default();
    // A smaller source is not scaled up.
    let side = format!("min({height},trunc(min(iw,ih)/2)*2)");
    let scale = format!("scale='if(lt(iw,ih),{side},-2)':'if(lt(iw,ih),-2,{side})':flags=bilinear");
    let frames_per_s = frames_per_s / (frames_per_s / MOST_FRAMES_PER_S).ceil();
    let (start, rate) = (NEWEST_S as f64 - EARLY_S, bits_per_s as u64);
    // With filler data, still video tests the uplink at this rate too. Otherwise motion, or the stream itself, would overload it at once.
    // Each further thread of the decoder holds a frame back.
    format!(
        "-hide_banner -loglevel warning -analyzeduration 100000 -fpsprobesize 0 -threads 2 -copyts \
         -format_whitelist mpegts -protocol_whitelist pipe -i pipe:0 \
         -map 0:V:0 -vf trim=start={start},fps={frames_per_s:.2},{scale} {H264} -maxrate {rate} -bufsize {} -x264-params filler=1 \
         -f mpegts -mpegts_start_pid {PID} -mpegts_copyts 1 -muxdelay 0 -flush_packets 1 pipe:1",
        rate / 2
    )
}

/// Passes its frames on, each once the next begins, and with this added to its timestamps.
async fn read(mut feed: Feed, offset: u64, frames: mpsc::Sender<Result<Frame, Failure>>) {
    let (mut bytes, mut coming) = (BytesMut::new(), None::<Frame>);
    while let Ok(Some(more)) = feed.next().await {
        bytes.extend_from_slice(&more);
        let whole: Vec<Packet> = packets(&bytes).collect();
        bytes.advance(bytes.len() / PACKET_BYTES * PACKET_BYTES);
        for mut packet in whole
            .into_iter()
            .filter(|it| it.pid() == PID && it.counts())
        {
            if let Some(at) = packet.delay(offset).ok().and_then(|()| packet.timestamps()) {
                let next = Frame {
                    at: at.pts,
                    is_keyframe: packet.random_access(),
                    packets: Vec::new(),
                };
                if let Some(frame) = coming.replace(next)
                    && frames.send(Ok(frame)).await.is_err()
                {
                    return;
                }
            }
            if let Some(frame) = &mut coming {
                frame.packets.push(packet);
            }
        }
    }
    let status = feed
        .end()
        .await
        .map_or_else(|it| it.to_string(), |it| it.to_string());
    let failure = Failure::Ended(format!("{} ({status})", feed.last_line()));
    // Nobody may be interested any more.
    let _ = frames.send(Err(failure)).await;
}
