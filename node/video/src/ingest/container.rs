//! Containers other than MPEG-TS, known by their first bytes.

use super::Input;
use bytes::BytesMut;
use futures::{StreamExt, stream};
use std::fmt;

/// The first bytes, which are enough to tell them apart.
const HEAD_BYTES: usize = 64;

/// A container that ffmpeg unpacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Container {
    /// MP4, MOV and similar ones.
    Mp4,
    /// Matroska.
    Matroska,
    /// WebM, whose video never fits into MPEG-TS.
    WebM,
    /// Flash video.
    Flv,
    /// Audio Video Interleave, and WAV.
    Riff,
    /// Ogg.
    Ogg,
    /// MPEG program streams, as on DVDs.
    ProgramStream,
    /// Windows Media.
    Asf,
}

impl Container {
    /// The container with these first bytes, if it is one of them.
    pub fn of(head: &[u8]) -> Option<Container> {
        let at = |offset: usize, magic: &[u8]| {
            head.get(offset..).is_some_and(|at| at.starts_with(magic))
        };
        let boxes = [&b"ftyp"[..], b"moov", b"mdat", b"wide", b"skip", b"free"];
        Some(match head {
            _ if boxes.iter().any(|name| at(4, name)) => Container::Mp4,
            // The document type is one of the first elements.
            _ if at(0, b"\x1a\x45\xdf\xa3") => match head.windows(4).any(|word| word == b"webm") {
                true => Container::WebM,
                false => Container::Matroska,
            },
            _ if at(0, b"FLV\x01") => Container::Flv,
            _ if at(0, b"RIFF") => Container::Riff,
            _ if at(0, b"OggS") => Container::Ogg,
            _ if at(0, b"\x00\x00\x01\xba") => Container::ProgramStream,
            _ if at(0, b"\x30\x26\xb2\x75\x8e\x66\xcf\x11") => Container::Asf,
            _ => return None,
        })
    }
}

impl fmt::Display for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Container::Mp4 => "MP4",
            Container::Matroska => "Matroska",
            Container::WebM => "WebM",
            Container::Flv => "FLV",
            Container::Riff => "AVI",
            Container::Ogg => "Ogg",
            Container::ProgramStream => "an MPEG program stream",
            Container::Asf => "Windows Media",
        })
    }
}

/// Whether these first bytes are those of MP3, AAC, FLAC or WAV.
pub(super) fn is_audio(head: &[u8]) -> bool {
    matches!(
        head,
        [b'I', b'D', b'3', ..] | [b'f', b'L', b'a', b'C', ..] | [0xff, 0xf1..=0xf3 | 0xf9..=0xfb, ..]
    ) || head.get(8..12) == Some(b"WAVE")
}

/// The first bytes of an input, and the whole input.
pub(super) async fn head(mut input: Input) -> (BytesMut, Input) {
    let (mut head, mut pieces) = (BytesMut::new(), Vec::new());
    while head.len() < HEAD_BYTES
        && let Some(piece) = input.next().await
    {
        let broken = piece.is_err();
        if let Ok(bytes) = &piece {
            head.extend_from_slice(&bytes[..bytes.len().min(HEAD_BYTES)]);
        }
        pieces.push(piece);
        if broken {
            break;
        }
    }
    (head, Box::pin(stream::iter(pieces).chain(input)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures::TryStreamExt;

    #[tokio::test]
    async fn containers_are_known_by_their_beginning_which_stays() {
        let mkv = b"\x1a\x45\xdf\xa3\x9f\x42\x86\x81\x01\x42\x82\x88matroska";
        let webm = b"\x1a\x45\xdf\xa3\x9f\x42\x86\x81\x01\x42\x82\x84webm";
        let cases: [(&[u8], _); 7] = [
            (b"\x00\x00\x00\x20ftypisom", Some(Container::Mp4)),
            (b"\x00\x00\x00\x14ftypqt  ", Some(Container::Mp4)),
            (mkv, Some(Container::Matroska)),
            (webm, Some(Container::WebM)),
            (b"FLV\x01\x05", Some(Container::Flv)),
            (crate::ingest::CLIP, None),
            (b"", None),
        ];
        for (bytes, expected) in cases {
            let pieces = bytes
                .chunks(3)
                .map(|piece| Ok(Bytes::copy_from_slice(piece)));
            let pieces: Vec<_> = pieces.collect();
            let (first, input) = head(Box::pin(stream::iter(pieces))).await;
            assert_eq!(Container::of(&first), expected);
            let whole: Vec<Bytes> = input.try_collect().await.unwrap();
            assert_eq!(whole.concat(), bytes);
        }
    }
}
