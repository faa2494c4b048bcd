//! An ffmpeg that decodes a stream as it arrives.

use super::{
    film::{Film, PRINT_HASHES, ffmpeg, hash},
    score::Frame,
};
use crate::support::{hosts::Host, town::wait, wall_clock::now};
use std::{
    io::{self, BufRead, BufReader},
    process::Child,
    sync::{Arc, Mutex},
    thread,
};

/// It does not reconnect, and is killed when dropped.
pub struct Player {
    process: Child,
    played: Arc<Mutex<Played>>,
}

#[derive(Default)]
struct Played {
    frames: Vec<Frame>,
    errors: Vec<String>,
}

impl Player {
    /// `words` give ffmpeg its input, and any further output.
    pub fn start(host: &Host, film: &Film, words: &str) -> Player {
        let mut command = host.runs(ffmpeg(&format!(
            "-threads 1 -analyzeduration 500000 -fpsprobesize 0 {words} {PRINT_HASHES}"
        )));
        let (output, writer) = io::pipe().unwrap();
        command.stdout(writer.try_clone().unwrap()).stderr(writer);
        let player = Player {
            process: command.spawn().unwrap(),
            played: Arc::default(),
        };
        let (played, numbers) = (player.played.clone(), film.numbers.clone());
        thread::spawn(move || {
            let lines = BufReader::new(output).lines().map_while(Result::ok);
            for line in lines.filter(|line| !line.starts_with('#')) {
                let mut played = played.lock().unwrap();
                match hash(&line).map(|hash| numbers.get(hash)) {
                    Some(Some(&number)) => played.frames.push(Frame { number, at: now() }),
                    Some(None) => played.errors.push(format!("corrupt frame: {line}")),
                    None => played.errors.push(line),
                }
            }
        });
        player
    }

    pub fn wait_for_video(&self) {
        wait("a player's first frame", || {
            self.assert_decodes();
            self.frames().pop()
        });
    }

    /// The frames so far that decoded to exactly those of the film.
    pub fn frames(&self) -> Vec<Frame> {
        self.played.lock().unwrap().frames.clone()
    }

    /// The errors that ffmpeg has logged, and the frames in which it has concealed one.
    pub fn errors(&self) -> Vec<String> {
        self.played.lock().unwrap().errors.clone()
    }

    #[track_caller]
    pub fn assert_decodes(&self) {
        let errors = self.errors();
        let first = &errors[..errors.len().min(8)];
        assert!(errors.is_empty(), "{} errors: {first:#?}", errors.len());
    }
}

impl Drop for Player {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

mod tests {
    use super::*;
    use crate::lines::film::{FRAMES_PER_S, SECONDS};

    #[test]
    #[ignore = "needs ffmpeg"]
    fn a_missing_reference_frame_spoils_the_rest_of_its_group() {
        let film = Film::new(1.0);
        let mbit = film.bytes_per_s() * 8e-6;
        assert!((1.0..1.2).contains(&mbit), "{mbit}");
        let play = |path: &str| {
            let player = Player::start(&Host::this(), &film, &format!("-i {path}"));
            let is_last = |frame: &Frame| frame.number + 1 == SECONDS * FRAMES_PER_S;
            wait("the last frame", || player.frames().pop().filter(is_last));
            player
        };
        let whole = play(film.path());
        whole.assert_decodes();

        let file = tempfile::NamedTempFile::with_suffix(".ts").unwrap();
        let (from, to) = (film.path(), file.path().to_str().unwrap());
        let words = format!("-i {from} -c copy -bsf:v noise=drop=not(n-40) -y {to}");
        assert!(ffmpeg(&words).status().unwrap().success());
        let damaged = play(to);
        assert_eq!(whole.frames().len() - damaged.frames().len(), 20);
        assert!(!damaged.errors().is_empty());
    }
}
