//! What the `MediaRecorder` of a browser sends.

use crate::ingest::{
    Input,
    ffmpeg::{Feed, INTERLEAVE, Origin, PROBE_BRIEFLY},
    transcoder::Transcoder,
};
use hamlet_media::encoding::Shape;
use std::io;

/// The transport stream of a recording. Its video is encoded anew unless it is H.264; browsers have no encoder for AAC.
pub fn convert(transcoder: &Transcoder, recording: Input, is_h264: bool) -> io::Result<Input> {
    // Firefox names no frame rate, and the encoder would budget its bits for 1,000 frames a second.
    let shape = Shape::progressive(30.0);
    // Each frame thread holds a frame back, which may last seconds.
    let reading =
        format!("{PROBE_BRIEFLY} -thread_type slice -format_whitelist matroska,webm,mov,mp4");
    let writing = format!(
        "{} {INTERLEAVE}",
        transcoder.options([!is_h264, true], &shape)
    );
    Ok(Feed::start(
        &transcoder.ffmpeg,
        &reading,
        Origin::Bytes(recording),
        &writing,
    )?
    .input())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingest::ffmpeg::Ffmpeg;
    use futures::{TryStreamExt, stream};
    use std::process::Command;

    async fn converted_bytes(recording: Vec<u8>) -> usize {
        let input = Box::pin(stream::iter([Ok(recording.into())]));
        let transcoder = Transcoder::new(Ffmpeg::new("ffmpeg"), None, Default::default());
        let output = convert(&transcoder, input, false).unwrap();
        output.try_collect::<Vec<_>>().await.unwrap().concat().len()
    }

    #[tokio::test]
    #[ignore = "needs ffmpeg"]
    async fn a_recording_without_a_frame_rate_keeps_its_quality() {
        let words = "-f lavfi -i testsrc2=s=640x360:r=30:d=8 -c:v libvpx -deadline realtime -cpu-used 8 -b:v 2M -live 1 -f webm -";
        let made = Command::new("ffmpeg")
            .args(words.split(' '))
            .output()
            .unwrap();
        // DefaultDuration becomes Void.
        let mut firefox = made.stdout.clone();
        let at = firefox.windows(4).position(|it| it == b"\x23\xe3\x83\x84");
        firefox[at.unwrap()..][..2].copy_from_slice(b"\xec\x86");
        let (with, without) = (
            converted_bytes(made.stdout).await,
            converted_bytes(firefox).await,
        );
        assert!(without > with * 9 / 10, "{without} of {with} bytes");
    }
}
