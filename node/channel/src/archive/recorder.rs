//! Records a stream. Segments wait in memory for the disk, so one that hangs or is full holds up no viewer.

use super::{
    Archive,
    writer::{RESERVE, Refusal},
};
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis, Reason},
    tasks::blocking,
};
use hamlet_overlay::base::digest::{Claim, Header};
use hamlet_peer::driver::PeerHandle;
use hamlet_video::{
    playback::{Played, Recording},
    show::{Marks, SILENT},
};
use std::{
    io,
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{sleep, timeout},
};

/// The most that waits, in bytes: over five minutes at 6 Mbit/s.
const WAITING_BYTES: usize = 256 << 20;
/// What a segment is taken to need beside its payload.
const OVERHEAD_BYTES: usize = 1024;
/// The most segments that wait without their payload: over four hours.
const WAITING_PASSES: usize = 1 << 16;
/// A disk that takes longer for a segment is reported.
const SLOW: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// What is to be done with a segment.
enum Task {
    Store(Claim, Played),
    /// Only its show is followed.
    Pass(Header, Marks, Instant),
}

type Waiting = (Task, OwnedSemaphorePermit);

impl Archive {
    /// Follows a stream until it ends and all of it is written. It is stored from the first keyframe after
    /// [recording is switched on](Archive::set_recording), though the stream begins with older segments.
    pub async fn record(
        self: Arc<Self>,
        mut stream: Recording,
        handle: PeerHandle,
        diagnoses: Diagnoses,
    ) {
        let (queue, waiting) = mpsc::unbounded_channel();
        let (room, live) = (Arc::new(Semaphore::new(WAITING_BYTES)), stream.live.clone());
        let take = async {
            let (queue, mut is_off, mut last) = (queue, false, None);
            let passes = Arc::new(Semaphore::new(WAITING_PASSES));
            while let Some(played) = stream.player.next().await {
                let piece = &played.piece;
                // A segment holds what has come since the one before it.
                let before = last.replace(played.came);
                let began = before.filter(|it| played.came - *it < SILENT);
                let is_wanted =
                    (*self.recording_since()).is_some_and(|it| it <= began.unwrap_or(played.came));
                is_off = !is_wanted || is_off && !piece.random_access;
                // The peer soon forgets it. A segment without one is reported with the next.
                let Ok(Some(claim)) = handle.claim(piece.stream, piece.number).await else {
                    continue;
                };
                if !is_off {
                    let bytes = (piece.len() + OVERHEAD_BYTES) as u32;
                    if let Ok(room) = room.clone().try_acquire_many_owned(bytes) {
                        let _ = queue.send((Task::Store(claim, played), room));
                        continue;
                    }
                    let timed_out = Refusal::Io(io::ErrorKind::TimedOut.into());
                    diagnoses.raise_for(SLOW, self.not_recording(&timed_out));
                }
                if let Ok(room) = passes.clone().try_acquire_owned() {
                    let marks = Marks::of(&piece.payload.concat(), piece.random_access);
                    let pass = Task::Pass(claim.signed.header, marks, played.came);
                    let _ = queue.send((pass, room));
                }
            }
        };
        let withdraw = async {
            let mut withdrawn = None;
            loop {
                let _ = timeout(LOOK_EVERY, self.changed.notified()).await;
                if let Some(until) = self.withheld().filter(|it| withdrawn < Some(*it)) {
                    withdrawn = Some(until);
                    live.withdraw(until);
                }
            }
        };
        tokio::select! {
            _ = async { tokio::join!(take, self.write(waiting, &diagnoses)) } => {}
            () = withdraw => {}
        }
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn write(
        self: &Arc<Self>,
        mut waiting: mpsc::UnboundedReceiver<Waiting>,
        diagnoses: &Diagnoses,
    ) {
        let (mut next, mut trouble) = (self.await_show(&mut waiting, diagnoses).await, None);
        while let Some((task, _room)) = next {
            let archive = self.clone();
            let mut appending = pin!(blocking(move || match task {
                Task::Store(claim, played) =>
                    archive.append(claim, &played.piece.payload.concat(), played.came),
                Task::Pass(header, marks, came) => Ok(archive.pass(&header, marks, came)?),
            }));
            let appended = match timeout(SLOW, &mut appending).await {
                Ok(appended) => appended,
                Err(_) => {
                    let says = "the disk does not respond, so the recording waits in memory";
                    let _slow = diagnoses.raise(Diagnosis::new(
                        Reason::SlowDisk,
                        says,
                        "stop other programs that use it, or check the drive",
                    ));
                    appending.await
                }
            };
            // It is raised again before it is dropped, and so not logged again.
            let now = appended
                .err()
                .map(|why| diagnoses.raise(self.not_recording(&why)));
            drop(std::mem::replace(&mut trouble, now));
            next = timeout(SILENT, waiting.recv()).await.unwrap_or_default();
            if next.is_none() {
                let archive = self.clone();
                if let Err(error) = blocking(move || archive.flush()).await {
                    tracing::warn!("{}: {error}", self.folder.display());
                }
                trouble = None;
                next = self.await_show(&mut waiting, diagnoses).await;
            }
        }
    }

    /// Waits for the next segment, and warns meanwhile if the disk has no room for it.
    async fn await_show(
        self: &Arc<Self>,
        waiting: &mut mpsc::UnboundedReceiver<Waiting>,
        diagnoses: &Diagnoses,
    ) -> Option<Waiting> {
        let warn = async {
            let mut warning = None;
            loop {
                let archive = self.clone();
                let free = blocking(move || archive.machine.free_bytes(&archive.folder)).await;
                let says = format!(
                    "the next show may not be recorded: {}: {}",
                    self.folder.display(),
                    Refusal::Disk
                );
                let full = Diagnosis::new(
                    Reason::NotRecording,
                    says,
                    "make room there, for example with `hamlet shows remove`",
                );
                let now = free
                    .is_ok_and(|it| it < RESERVE && self.is_recording())
                    .then(|| diagnoses.raise(full));
                drop(std::mem::replace(&mut warning, now));
                sleep(SLOW).await;
            }
        };
        tokio::select! {
            next = waiting.recv() => next,
            never = warn => never,
        }
    }

    fn not_recording(&self, why: &Refusal) -> Diagnosis {
        let remedy = match why {
            Refusal::Size => "raise --keep, or remove shows",
            _ => {
                "make room there, for example with `hamlet shows remove`; recording then goes on by itself"
            }
        };
        let says = format!(
            "the show goes on, but is not recorded: {}: {why}",
            self.folder.display()
        );
        Diagnosis::new(Reason::NotRecording, says, remedy)
    }
}
