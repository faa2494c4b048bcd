//! Lines of the log on their way to a thread that writes them. A terminal that is paused or a reader that has gone costs only lines.

use std::{
    collections::VecDeque,
    io::{self, Write},
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// The most that waits, in bytes.
const WAITING_BYTES: usize = 4 << 20;
/// A flush gives up when no line is written for this long.
const STUCK: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Queue {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    lines: VecDeque<Vec<u8>>,
    /// Of those, and of the one that is being written.
    bytes: usize,
    dropped: u64,
}

impl Queue {
    /// Writes lines for ever. Once it has caught up, it calls `tell` with the number of those that were dropped.
    pub fn write_to(&self, mut output: impl Write, tell: impl Fn(u64)) {
        loop {
            let waited = self
                .changed
                .wait_while(self.state(), |it| it.lines.is_empty());
            let line = waited
                .unwrap_or_else(PoisonError::into_inner)
                .lines
                .pop_front()
                .unwrap_or_default();
            let is_written = output.write_all(&line).is_ok();
            let mut state = self.state();
            state.dropped += u64::from(!is_written);
            if is_written && state.lines.is_empty() && state.dropped > 0 {
                let dropped = std::mem::take(&mut state.dropped);
                drop(state);
                tell(dropped);
                state = self.state();
            }
            state.bytes -= line.len();
            self.changed.notify_all();
        }
    }

    /// Waits until all lines are written, unless the output is stuck.
    pub fn drain(&self) {
        let mut state = self.state();
        while let before @ 1.. = state.bytes {
            let waited = self
                .changed
                .wait_timeout_while(state, STUCK, |it| it.bytes >= before);
            match waited {
                Ok((next, wait)) if !wait.timed_out() => state = next,
                _ => return,
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `tracing` writes each line at once.
impl Write for &Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut state = self.state();
        if state.bytes < WAITING_BYTES {
            state.bytes += line.len();
            state.lines.push_back(line.to_vec());
            self.changed.notify_all();
        } else {
            state.dropped += 1;
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Read, sync::mpsc};

    #[test]
    fn lines_that_nobody_reads_are_dropped_and_counted() {
        let queue: &'static Queue = Box::leak(Box::default());
        let ((mut reader, writer), (teller, told)) = (io::pipe().unwrap(), mpsc::channel());
        std::thread::spawn(move || queue.write_to(writer, |dropped| teller.send(dropped).unwrap()));
        // No pipe takes one of these.
        let line = vec![b'x'; WAITING_BYTES / 2];
        (0..5).for_each(|_| { queue }.write_all(&line).unwrap());
        reader.read_exact(&mut vec![0; WAITING_BYTES]).unwrap();
        assert_eq!(told.recv(), Ok(3));
    }
}
