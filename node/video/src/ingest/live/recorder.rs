//! What the `MediaRecorder` of a browser sends.

use crate::ingest::{
    Input,
    ffmpeg::{AAC, Encoding, Feed, FrameRate, INTERLEAVE, Words},
};
use std::{io, path::Path};

/// The transport stream of a recording. Its video is encoded anew if there is an `encoding`; browsers have no encoder for AAC.
pub fn convert(ffmpeg: &Path, recording: Input, encoding: Option<Encoding>) -> io::Result<Input> {
    let mut output = Words::default();
    output.add("-map 0:V:0? -map 0:a:0?");
    output.add(INTERLEAVE);
    match encoding {
        // Firefox names no frame rate, and the encoder would budget its bits for 1,000 frames a second.
        Some(encoding) => encoding.add(&mut output, FrameRate::Variable),
        None => output.add(&format!("-c:v copy {AAC} 96000")),
    }
    Ok(Feed::convert(
        ffmpeg,
        recording,
        "matroska,webm,mov,mp4",
        FrameRate::Variable,
        output,
    )?
    .input())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{TryStreamExt, stream};
    use std::process::Command;

    async fn converted_bytes(recording: Vec<u8>) -> usize {
        let input = Box::pin(stream::iter([Ok(recording.into())]));
        let output = convert("ffmpeg".as_ref(), input, Some(Encoding::default())).unwrap();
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
