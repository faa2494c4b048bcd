//! Encoders that send, and files that they write.

use crate::support::town::{text, wait};
use std::{
    path::Path,
    process::{Child, Command, Stdio},
};

/// A small test pattern, thirty frames a second.
pub const VIDEO: &str = "-f lavfi -i testsrc2=s=320x180:r=30";
/// A tone.
pub const SOUND: &str = "-f lavfi -i sine=r=48000";
/// How most encoders encode.
pub const X264: &str =
    "-c:v libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p -g 30 -c:a aac";

/// An encoder that sends until it is dropped.
pub struct Encoder(Child);

impl Encoder {
    /// Starts one with these words, written with blanks between them.
    pub fn sending(ffmpeg: &Path, words: &str) -> Encoder {
        let command = Command::new(ffmpeg)
            .args("-hide_banner -v error -re".split(' '))
            .args(words.split(' '))
            .stdin(Stdio::null())
            .spawn();
        Encoder(command.unwrap())
    }

    /// Starts one, again and again until somebody takes what it sends.
    pub fn taken(ffmpeg: &Path, words: &str, mut taken: impl FnMut() -> bool) -> Encoder {
        let mut encoder = Encoder::sending(ffmpeg, words);
        wait("somebody who takes what an encoder sends", || {
            if !encoder.is_sending() {
                encoder = Encoder::sending(ffmpeg, words);
            }
            taken().then_some(())
        });
        encoder
    }

    /// Whether it still sends.
    pub fn is_sending(&mut self) -> bool {
        self.0.try_wait().unwrap().is_none()
    }

    /// Takes its network away: it stays, and says nothing any more.
    pub fn freeze(&self) {
        let pid = self.0.id().to_string();
        let stopped = Command::new("kill").args(["-STOP", &pid]).status();
        assert!(stopped.unwrap().success());
    }
}

impl Drop for Encoder {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Has a file written, with these words and its name.
pub fn make(ffmpeg: &Path, words: &str, file: &Path) {
    let output = Command::new(ffmpeg)
        .args("-hide_banner -v error -y".split(' '))
        .args(words.split(' '))
        .arg(file)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
}
