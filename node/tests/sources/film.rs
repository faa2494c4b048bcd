//! Video in a temporary file, and what ffmpeg finds in it.

use super::encoder::make;
use crate::support::town::run;
use futures::TryStreamExt;
use hamlet_video::ingest::Input;
use std::{fs, future::ready, process::Command, time::Duration};
use tempfile::{NamedTempFile, TempPath};
use tokio::time::timeout;

pub struct Film(pub TempPath);

impl Film {
    pub fn of(bytes: &[u8]) -> Film {
        let path = NamedTempFile::new().unwrap().into_temp_path();
        fs::write(&path, bytes).unwrap();
        Film(path)
    }

    /// What ffmpeg writes with these words.
    pub fn made(words: &str) -> Film {
        let film = Film::of(&[]);
        make("ffmpeg".as_ref(), words, &film.0);
        film
    }

    /// What comes of a live source's next sender.
    pub async fn recorded(input: &mut Input) -> Film {
        let pieces = input
            .try_take_while(|it| ready(Ok(!it.is_empty())))
            .try_collect::<Vec<_>>();
        Film::of(
            &timeout(Duration::from_secs(60), pieces)
                .await
                .unwrap()
                .unwrap()
                .concat(),
        )
    }

    pub fn bytes(&self) -> Vec<u8> {
        fs::read(&self.0).unwrap()
    }

    /// One field of each decoded frame of its video (`v`) or audio (`a`).
    pub fn frames(&self, track: &str, field: &str) -> Vec<f64> {
        let mut probe = Command::new("ffprobe");
        probe
            .args(
                format!("-select_streams {track} -show_entries frame={field} -of default=nw=1")
                    .split(' '),
            )
            .arg(&self.0);
        let values = |line: &str| line.strip_prefix(field)?[1..].parse().ok();
        run(probe).1.lines().filter_map(values).collect()
    }

    /// What ffmpeg writes and logs when it reads this with these words.
    pub fn read(&self, words: &str) -> String {
        let mut command = Command::new("ffmpeg");
        command.arg("-i").arg(&self.0).args(words.split(' '));
        let (_, output, log) = run(command);
        output + &log
    }
}
