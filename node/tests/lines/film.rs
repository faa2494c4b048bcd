//! Test video whose frames can be recognised after decoding: by their hashes, and by a bar code.

use crate::support::{tools::tool, town::run};
use std::{collections::HashMap, fs, process::Command, sync::Arc};
use tempfile::{NamedTempFile, TempPath};

pub const FRAMES_PER_S: usize = 15;
pub const SECONDS: usize = 90;
/// The top tenth of a frame shows its number in this many bars, the least significant bit first.
pub const BARS: usize = 16;
/// An output of ffmpeg that prints a line for each frame as it is decoded.
pub const PRINT_HASHES: &str =
    "-map 0:v -vsync passthrough -threads 1 -flush_packets 1 -f framemd5 -";

/// H.264 at a constant bit rate with a keyframe every 2 s, as OBS sends it, and AAC. Its frames are small and padded, so
/// that decoding costs little.
pub struct Film {
    file: TempPath,
    /// The numbers of its frames by their hashes.
    pub numbers: Arc<HashMap<String, usize>>,
}

impl Film {
    pub fn new(mbit: f64) -> Film {
        let file = NamedTempFile::with_suffix(".ts").unwrap().into_temp_path();
        let (path, group, buffer) = (file.display(), 2 * FRAMES_PER_S, mbit / 4.0);
        let (code, _, error) = run(ffmpeg(&format!(
            "-f lavfi -i testsrc2=s=160x90:r={FRAMES_PER_S} \
             -f lavfi -i color=s={BARS}x2:r={FRAMES_PER_S},format=gray,geq=lum='255*mod(floor(N/pow(2,X)),2)' \
             -f lavfi -i anullsrc=r=48000:cl=mono -filter_complex [1]scale=160:10:flags=neighbor[bars];[0][bars]overlay \
             -t {SECONDS} -c:v libx264 -preset ultrafast -tune zerolatency -threads 1 -g {group} -qmin 25 -nal-hrd cbr \
             -b:v {mbit}M -maxrate {mbit}M -bufsize {buffer}M -c:a aac -pes_payload_size 0 -y {path}"
        )));
        assert_eq!(code, 0, "{error}");
        let (_, printed, error) = run(ffmpeg(&format!("-i {path} {PRINT_HASHES}")));
        let hashes = printed.lines().filter_map(hash).map(str::to_owned);
        let numbers: HashMap<_, _> = hashes.zip(0..).collect();
        assert_eq!(numbers.len(), SECONDS * FRAMES_PER_S, "{error}");
        Film {
            file,
            numbers: Arc::new(numbers),
        }
    }

    pub fn path(&self) -> &str {
        self.file.to_str().unwrap()
    }

    pub fn bytes_per_s(&self) -> f64 {
        fs::metadata(&self.file).unwrap().len() as f64 / SECONDS as f64
    }
}

/// The frame's hash in a line of [`PRINT_HASHES`].
pub fn hash(line: &str) -> Option<&str> {
    line.strip_prefix("0,")?.rsplit(' ').next()
}

/// An ffmpeg that logs only errors.
pub fn ffmpeg(words: &str) -> Command {
    let mut command = Command::new(tool("ffmpeg"));
    command
        .args(["-nostdin", "-v", "error"])
        .args(words.split_whitespace());
    command
}
