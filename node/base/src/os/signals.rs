//! Requests to end: Ctrl-C, a service manager, or a terminal that is closed.

use std::io;

/// Listens from now on, and completes at SIGINT, SIGTERM or SIGHUP.
#[cfg(unix)]
pub fn interrupted() -> impl Future<Output = io::Result<()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut kinds = vec![SignalKind::interrupt(), SignalKind::terminate()];
    if !outlives_terminal() {
        kinds.push(SignalKind::hangup());
    }
    let signals: io::Result<Vec<_>> = kinds.into_iter().map(signal).collect();
    async {
        let mut signals = signals?;
        let received = signals.iter_mut().map(|signal| Box::pin(signal.recv()));
        futures::future::select_all(received).await;
        Ok(())
    }
}

/// Listens from now on, and completes at Ctrl-C or Ctrl-Break, or when the console is closed or the system shuts down.
#[cfg(windows)]
pub fn interrupted() -> impl Future<Output = io::Result<()>> {
    use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};
    let events = (ctrl_c(), ctrl_break(), ctrl_close(), ctrl_shutdown());
    async move {
        let mut events = (events.0?, events.1?, events.2?, events.3?);
        tokio::select! {
            _ = events.0.recv() => Ok(()),
            _ = events.1.recv() => Ok(()),
            _ = events.2.recv() => Ok(()),
            _ = events.3.recv() => Ok(()),
        }
    }
}

/// Whether the process was started to ignore SIGHUP, as by `nohup`: to listen for the signal would undo that.
#[cfg(unix)]
fn outlives_terminal() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    match ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()) {
        // The lowest bit is that of signal 1.
        Some(mask) => mask & 1 == 1,
        // Only Linux tells. But `nohup` never leaves standard error at a terminal.
        None => !io::IsTerminal::is_terminal(&io::stderr()),
    }
}
