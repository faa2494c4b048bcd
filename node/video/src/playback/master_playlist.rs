//! The master playlist of HLS (RFC 8216, 4.3.4.2). `file` names the media playlists, and a `query` begins with `?` or is empty.

use super::qualities::Offered;
use crate::quality::AUDIO;
use hamlet_media::{
    format::Format,
    ts::{program::Elementary, sps::Sps},
};

/// The most that audio and tables take in a quality, with their packet headers.
const BESIDE_VIDEO_BITS_PER_S: u64 = 200_000;
const AAC: &str = "mp4a.40.2";

/// That of a stream with these qualities.
pub fn of_qualities(qualities: &[Offered], file: &str, query: &str) -> String {
    let audio = qualities
        .iter()
        .any(|it| it.quality == AUDIO)
        .then_some(AAC);
    let query = query.replacen('?', "&", 1);
    let variants = qualities.iter().rev().map(|it| {
        let declared = it
            .sps
            .and_then(|it| it.peak_bits_per_s)
            .or((it.quality == AUDIO).then_some(0));
        let peak = declared.map_or(peak(it.bits_per_s), |it| {
            it + it / 32 + BESIDE_VIDEO_BITS_PER_S
        });
        let codecs = [it.sps.map(h264), audio.map(str::to_owned)]
            .into_iter()
            .flatten();
        let codecs = (it.sps.is_some() || it.quality == AUDIO).then(|| codecs.collect());
        let attributes = attributes(peak, it.bits_per_s, it.sps, codecs);
        format!("{attributes}\n{file}?quality={}{query}\n", it.quality)
    });
    format!("#EXTM3U\n{}", variants.collect::<String>())
}

/// That of a stream without qualities, which has this mean rate.
pub fn of_one(bits_per_s: u64, format: &Format, file: &str, query: &str) -> String {
    let tracks = format
        .streams
        .iter()
        .filter(|it| it.is_any_video() || it.is_sound());
    let codec = |track: &Elementary| match u8::from(track.stream_type) {
        0x1b => format.sps.map(h264),
        0x0f => Some(AAC.to_owned()),
        0x81 => Some("ac-3".to_owned()),
        0x87 => Some("ec-3".to_owned()),
        _ => None,
    };
    let attributes = attributes(
        peak(bits_per_s),
        bits_per_s,
        format.sps,
        tracks.map(codec).collect(),
    );
    format!("#EXTM3U\n{attributes}\n{file}{query}\n")
}

/// Players take a list of codecs for complete, so there is none unless all are known.
fn attributes(peak: u64, mean: u64, sps: Option<Sps>, codecs: Option<Vec<String>>) -> String {
    let mut text = format!("#EXT-X-STREAM-INF:BANDWIDTH={peak}");
    if mean > 0 {
        text += &format!(",AVERAGE-BANDWIDTH={}", mean.min(peak));
    }
    if let Some((width, height)) = sps.map(|it| it.size) {
        text += &format!(",RESOLUTION={width}x{height}");
    }
    if let Some(frames @ 1..=120_000) = sps.and_then(|it| it.frames_per_1000_s) {
        text += &format!(",FRAME-RATE={:.3}", f64::from(frames) / 1000.0);
    }
    if let Some(mut codecs) = codecs.filter(|it| !it.is_empty()) {
        codecs.dedup();
        text += &format!(",CODECS=\"{}\"", codecs.join(","));
    }
    text
}

/// RFC 6381, 3.3.
fn h264(sps: Sps) -> String {
    let [profile, constraints, level] = sps.profile;
    format!("avc1.{profile:02x}{constraints:02x}{level:02x}")
}

/// An estimate for video that declares no peak rate.
fn peak(mean: u64) -> u64 {
    BESIDE_VIDEO_BITS_PER_S.max(mean + mean / 2)
}
