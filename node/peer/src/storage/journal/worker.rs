//! The agreement thread, which carries out the steps of agreement in their order.

use super::{Home, Journal, JournalError, Met};
use hamlet_consensus::{
    check::{Checker, Verdict},
    ed25519::Ed25519Verifier,
    reconfiguration::Tag,
};
use hamlet_overlay::{
    base::{identity::PeerId, wire::Frame},
    cluster::Step,
    io::Class,
    topic::Standing,
};
use std::{
    io,
    sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
    thread,
    time::{SystemTime, UNIX_EPOCH},
};
use tokio::sync::{
    mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    watch,
};

/// The most steps that may wait. A healthy disk never has that many to write; one that does is too slow for useful votes.
const WAITING: usize = 4096;
const CLOSE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// Something for the thread to do.
#[derive(Debug)]
pub(crate) enum Job {
    /// A step of agreement.
    Step(Step),
    /// To remember the peers that were met.
    Meet(Met),
    /// To tell what the peer knows of topics, which may rest on votes that were not on disk before.
    Tell(watch::Sender<Option<Standing>>, Option<Standing>),
}

/// A result for the driver.
#[derive(Debug)]
pub(crate) enum Done {
    /// All that had to be on disk before this is sent is there.
    Send {
        /// The receivers.
        to: Vec<PeerId>,
        frame: Frame,
        /// How urgent it is.
        class: Class,
    },
    /// Signatures were checked.
    Checked(Option<Tag>, Verdict),
    /// The journal failed; nothing more is carried out, and the peer must leave agreement.
    Failed(JournalError),
}

/// Why the thread takes no more steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Stuck {
    /// The disk cannot keep up.
    #[error("the disk is too slow or hangs: {WAITING} writes of agreement are queued")]
    Full,
    /// It failed, for a reason of its own ([`Worker::failure`]).
    #[error("the journal of agreement has failed")]
    Failed,
}

/// The thread. Once this value is dropped, it carries out what waits and ends.
#[derive(Debug)]
pub(crate) struct Worker {
    jobs: SyncSender<Job>,
    /// Its results. Bounded by the steps that were handed over.
    pub done: UnboundedReceiver<Done>,
}

impl Worker {
    /// Starts the thread with the journal it writes.
    pub fn start(journal: Journal) -> io::Result<Worker> {
        let (jobs, waiting) = sync_channel(WAITING);
        let (finished, done) = unbounded_channel();
        let run = move || {
            if let Err(error) = run(journal, &waiting, &finished) {
                // The driver may be gone.
                let _ = finished.send(Done::Failed(error));
            }
        };
        thread::Builder::new().name("agreement".into()).spawn(run)?;
        Ok(Worker { jobs, done })
    }

    /// Waits until it has carried out what waits and closed the journal, unless the disk hangs.
    pub async fn close(self) {
        let Worker { jobs, mut done } = self;
        drop(jobs);
        let ended = async { while done.recv().await.is_some() {} };
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, ended).await;
    }

    /// Why it failed, unless that was already taken.
    pub fn failure(&mut self) -> Option<JournalError> {
        let mut left = std::iter::from_fn(|| self.done.try_recv().ok());
        left.find_map(|done| match done {
            Done::Failed(error) => Some(error),
            Done::Send { .. } | Done::Checked(..) => None,
        })
    }

    /// Hands over a job.
    pub fn carry_out(&self, job: Job) -> Result<(), Stuck> {
        self.jobs.try_send(job).map_err(|error| match error {
            TrySendError::Full(_) => Stuck::Full,
            TrySendError::Disconnected(_) => Stuck::Failed,
        })
    }
}

/// Carries out jobs until nobody can hand over more.
fn run(
    mut journal: Journal,
    jobs: &Receiver<Job>,
    done: &UnboundedSender<Done>,
) -> Result<(), JournalError> {
    let mut checker = Checker::default();
    while let Ok(job) = jobs.recv() {
        let finished = match job {
            Job::Step(Step::Send { to, frame, class }) => Done::Send { to, frame, class },
            Job::Step(Step::Check(name, check)) => {
                Done::Checked(name, checker.run(&check, &Ed25519Verifier))
            }
            Job::Step(step) => {
                write(&mut journal, step)?;
                continue;
            }
            Job::Tell(to, standing) => {
                to.send_replace(standing);
                continue;
            }
            Job::Meet(met) => {
                journal.meet(&met)?;
                continue;
            }
        };
        if done.send(finished).is_err() {
            break;
        }
    }
    // This may be lost, but need not be.
    journal.sync()
}

fn write(journal: &mut Journal, step: Step) -> Result<(), JournalError> {
    match step {
        Step::Settle {
            cluster,
            lineage,
            left,
        } => journal.settle(Home::new(cluster, lineage, left)),
        Step::Part {
            cluster,
            lineage,
            left,
        } => journal.part(Home::new(cluster, lineage, left)),
        Step::Write(write) => journal.store(write),
        Step::Keep(evidence) => {
            let since = SystemTime::now().duration_since(UNIX_EPOCH);
            let unix_ms = since.map_or(0, |since| since.as_millis() as u64);
            journal.keep(unix_ms, evidence.encode())
        }
        Step::Term { roster, lost } => journal.begin_term(roster.into(), lost),
        // They are for others.
        Step::Send { .. } | Step::Check(..) => Ok(()),
    }
}
