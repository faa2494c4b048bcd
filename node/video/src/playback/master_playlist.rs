//! The master playlist of HLS (RFC 8216, 4.3.4.2). `file` names the media playlists, and a `query` begins with `?` or is empty.

use super::qualities::Offered;
use crate::quality::AUDIO;

/// The most that audio and tables take in a quality, with their packet headers.
const BESIDE_VIDEO_BITS_PER_S: u64 = 200_000;

/// That of a stream with these qualities.
pub fn of_qualities(qualities: &[Offered], file: &str, query: &str) -> String {
    let has_audio = qualities.iter().any(|it| it.quality == AUDIO);
    let query = query.replacen('?', "&", 1);
    let variant = |offered: &Offered| {
        let Offered {
            quality,
            bits_per_s,
            sps,
        } = *offered;
        let codecs = match (quality, has_audio) {
            (AUDIO, _) => "mp4a.40.2",
            (_, true) => "avc1.64002a,mp4a.40.2",
            (_, false) => "avc1.64002a",
        };
        let declared = sps
            .and_then(|it| it.peak_bits_per_s)
            .or((quality == AUDIO).then_some(0));
        let peak = declared.map_or(peak(bits_per_s), |it| {
            it + it / 32 + BESIDE_VIDEO_BITS_PER_S
        });
        let size = sps
            .map(|it| format!(",RESOLUTION={}x{}", it.size.0, it.size.1))
            .unwrap_or_default();
        format!(
            "#EXT-X-STREAM-INF:BANDWIDTH={peak}{size},CODECS=\"{codecs}\"\n{file}?quality={quality}{query}\n"
        )
    };
    format!(
        "#EXTM3U\n{}",
        qualities.iter().rev().map(variant).collect::<String>()
    )
}

/// That of a stream without qualities, which has this mean rate.
pub fn of_one(bits_per_s: u64, file: &str, query: &str) -> String {
    format!(
        "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH={}\n{file}{query}\n",
        peak(bits_per_s)
    )
}

/// An estimate for video that declares no peak rate.
fn peak(mean: u64) -> u64 {
    BESIDE_VIDEO_BITS_PER_S.max(mean + mean / 2)
}
