//! The terminal.

use std::{
    io::{IsTerminal, stderr, stdin},
    thread,
};
use tokio::sync::oneshot;

/// Whether a stream is a terminal that understands ANSI escape codes. The console of Windows does so only once it is asked to.
pub fn has_colours(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && anstyle_query::windows::enable_ansi_colors() != Some(false)
}

/// Whether somebody can be asked a question.
pub fn is_attended() -> bool {
    stdin().is_terminal() && stderr().is_terminal()
}

/// The next line that is typed; `None` at the end of the input.
pub async fn read_line() -> Option<String> {
    #[cfg(unix)]
    while !has_line() {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    let (sender, line) = oneshot::channel();
    // The runtime's end would wait for a read in one of its own threads.
    thread::spawn(move || sender.send(stdin().lines().next()));
    line.await.ok()??.ok()
}

/// Whether a line waits for this process. A job in the background is stopped if it reads.
#[cfg(unix)]
fn has_line() -> bool {
    rustix::termios::tcgetpgrp(stdin()) == Ok(rustix::process::getpgrp())
        && rustix::io::ioctl_fionread(stdin()).is_ok_and(|bytes| bytes > 0)
}
