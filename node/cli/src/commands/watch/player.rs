//! Starts a video player that reads the stream from its standard input.

use hamlet_base::{
    error::{Failure, Kind},
    os::folders,
};
use std::{io, iter::repeat, process::Stdio};
use tokio::process::{Child, ChildStdin, Command};
use tracing::info;

/// The players to try, in this order, with their arguments.
const PLAYERS: [(&str, &[&str]); 2] = [
    (
        "mpv",
        &[
            "--profile=low-latency",
            "--force-window=immediate",
            "--title=Hamlet",
            "-",
        ],
    ),
    ("vlc", &["--file-caching=1000", "--play-and-exit", "-"]),
];

/// Starts the first player that is installed.
pub fn start() -> Result<(Child, ChildStdin), Failure> {
    let tried = PLAYERS
        .into_iter()
        .flat_map(|it| folders::player(it.0).into_iter().zip(repeat(it)));
    for (path, (program, arguments)) in tried {
        let started = Command::new(path)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .kill_on_drop(true)
            .spawn();
        match started {
            Ok(mut child) => {
                if let Some(stdin) = child.stdin.take() {
                    info!("playing in {program}; close its window to stop");
                    return Ok((child, stdin));
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                let text = format!("cannot start {program}: {error}");
                return Err(Failure::new(Kind::Failed, text));
            }
        }
    }
    let text = "neither mpv nor VLC is installed; install one of them (apt install mpv), or open the page that `hamlet status` shows in a browser";
    Err(Failure::new(Kind::Failed, text))
}
