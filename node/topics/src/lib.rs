//! The topics of a node's cluster: the code that all their APIs share.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `disk`, `thread` | the file, and the thread that drives [`hamlet_topics::replica`] on it |
//! | `freshness` | whether that is what the cluster has now |
//! | `space` | when the file is compacted, and when the disk counts as full |
//! | `names` | names for any text, and names that are reserved |
//! | `view` | what readers see |
//! | [`json`], [`receipt`] | topics, records, changes and receipts as programs send and get them |
//! | [`framing`] | records in files and pipes |
//! | [`routes`], [`kafka`] | the APIs: JSON and Durable Streams over HTTP, and the Kafka gateway |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

#[allow(clippy::disallowed_methods)]
mod disk;
mod error;
pub mod framing;
mod freshness;
pub mod json;
pub mod kafka;
#[allow(clippy::disallowed_methods)]
mod names;
pub mod receipt;
pub mod routes;
#[allow(clippy::disallowed_methods)]
mod space;
#[allow(clippy::disallowed_methods)]
mod thread;
#[allow(clippy::disallowed_methods)]
mod view;

pub use disk::Disk;
pub use error::{TopicError, failure_of_store};
pub(crate) use names::name_for;
pub use view::{View, unix_ms};

use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{
    base::identity::Ed25519Signer,
    message::Channel,
    network::{admission::Admission, genesis::Network},
    topic::{Action, Change, Offsets, Refusal},
};
use hamlet_peer::{
    driver::{PeerHandle, Stopped},
    storage::data::Folder,
};
use hamlet_topics::{
    batch::{MAX_RECORD_BYTES, Record},
    replica::{MAX_WRITE_BYTES, Packed, TICK},
    topic_log::TopicLog,
};
use names::Reserved;
use std::{
    collections::BTreeMap,
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};
use thread::{FULL, Thread};
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    time::{Instant, timeout},
};
use view::Request;

/// The bytes of changes that may wait for their answers; small ones count as so many.
const ROOM_BYTES: usize = 4 * MAX_WRITE_BYTES;
const LEAST_BYTES: usize = 16 << 10;
/// How long a change waits for room, a reader of a table for the records before, and a receipt for signatures.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The topics of a node's cluster.
#[derive(Clone)]
pub struct Topics {
    requests: mpsc::Sender<Request>,
    view: watch::Receiver<Result<Arc<View>, Failure>>,
    room: Arc<Semaphore>,
    reserved: Arc<Reserved>,
}

impl Topics {
    /// Keeps the topics of a peer's cluster in this file, if its network can have any.
    ///
    /// # Errors
    /// If the peer has stopped, or the system gives no thread.
    pub async fn start(
        handle: &PeerHandle,
        network: &Network,
        path: PathBuf,
        signer: Ed25519Signer,
    ) -> Result<Topics, Failure> {
        if network.genesis().admission != Admission::Closed {
            return Ok(Topics::without(
                "topics need a closed network, whose operators choose the members: with 30 % Byzantine peers, a third of all randomly drawn clusters could corrupt a log. Create one with `hamlet network new`, or in Rust with `NewNetwork::closed`",
            ));
        }
        if network.genesis().rules == 0 {
            return Ok(Topics::without(
                "topics need protocol version 1, and this network has version 0; see `hamlet network recover --rules 1`",
            ));
        }
        let (sender, requests) = mpsc::channel(ROOM_BYTES / LEAST_BYTES);
        let (view, mut seen) = watch::channel(Err(Failure::new(
            Kind::Unreachable,
            "the node is still checking its records; try again in a moment",
        )));
        let (folder, followed) = (Folder::at(path.with_file_name("")), network.clone());
        let reserved =
            tokio::task::spawn_blocking(move || Reserved::read(&folder, &followed)).await;
        let reserved = reserved.map_err(|error| Failure::new(Kind::Failed, error))?;
        let thread = Thread {
            damage: sender.downgrade(),
            path,
            signer: Arc::new(signer),
            handle: handle.clone(),
            standing: handle.topics().await?,
            mail: handle.listen(Channel::Topics).await?,
            requests,
            view,
            waiters: BTreeMap::new(),
        };
        let runtime = tokio::runtime::Handle::current();
        let spawned = std::thread::Builder::new()
            .name("topics".into())
            .spawn(move || {
                catch_unwind(AssertUnwindSafe(|| thread.run(&runtime)))
                    .map_err(|_| hamlet_base::tasks::note_death("topics"))
            });
        spawned.map_err(|error| Failure::new(Kind::Failed, error))?;
        // After a crash a large file takes longer, and streams do not wait for that.
        let _ = timeout(5 * TICK, seen.changed()).await;
        Ok(Topics {
            requests: sender,
            view: seen,
            room: Arc::new(Semaphore::new(ROOM_BYTES)),
            reserved: Arc::new(reserved),
        })
    }

    /// Topics that refuse everything, for this reason.
    pub fn without(why: &str) -> Topics {
        Topics {
            requests: mpsc::channel(1).0,
            view: watch::channel(Err(Failure::new(Kind::Refused, why))).1,
            room: Arc::new(Semaphore::new(0)),
            reserved: Arc::default(),
        }
    }

    /// Waits until the file is closed, once the peer has stopped.
    pub async fn stopped(&self) {
        let _ = timeout(TIMEOUT, self.requests.closed()).await;
    }

    /// The topics now.
    pub fn view(&self) -> Result<Arc<View>, Failure> {
        self.view.borrow().clone()
    }

    /// The topics once something is so, or after a time.
    pub async fn wait(
        &self,
        longest: Duration,
        is_so: impl Fn(&View) -> bool,
    ) -> Result<Arc<View>, Failure> {
        let mut view = self.view.clone();
        drop(
            timeout(
                longest,
                view.wait_for(|view| view.as_deref().map_or(true, &is_so)),
            )
            .await,
        );
        self.view()
    }

    /// The same for one topic; it ends too if that is gone.
    pub async fn wait_for(
        &self,
        name: &str,
        longest: Duration,
        is_so: impl Fn(&TopicLog) -> bool,
    ) -> Result<Arc<View>, Failure> {
        self.wait(longest, |view| view.topic_log(name).map_or(true, &is_so))
            .await
    }

    /// The topics once this member holds all of a table that it knows of now.
    pub async fn table(&self, name: &str) -> Result<Arc<View>, TopicError> {
        let view = self.view()?;
        if !view.topic_log(name)?.policy.table {
            return Err(Failure::new(
                Kind::Input,
                format!("{name} is not a table; create one with --table"),
            )
            .into());
        }
        let end = view.end(view.topic_log(name)?);
        let is_level = |topic_log: &TopicLog| topic_log.offsets.next >= end && topic_log.is_whole();
        let view = self.wait_for(name, TIMEOUT, is_level).await?;
        match is_level(view.topic_log(name)?) {
            true => Ok(view),
            false => Err(Failure::new(
                Kind::Unreachable,
                "this member is still fetching the table; ask again, or ask another",
            )
            .into()),
        }
    }

    /// The topics once a quorum has signed a root over this offset of one.
    pub async fn certified(&self, name: &str, offset: u64) -> Result<Arc<View>, TopicError> {
        let covers = |topic_log: &TopicLog| {
            topic_log
                .certified
                .as_ref()
                .is_some_and(|it| it.checkpoint.next > offset)
        };
        let (begun, mut view) = (Instant::now(), self.view()?);
        while !covers(view.topic_log(name)?) {
            if begun.elapsed() > TIMEOUT {
                let text = format!(
                    "no quorum has signed for offset {offset}: too few members may be up (see `hamlet cluster show`)"
                );
                return Err(Failure::new(Kind::Unreachable, text).into());
            }
            self.requests
                .send(Request::Certify(view.topic_log(name)?.id))
                .await
                .map_err(|_| Stopped)?;
            view = self.wait_for(name, TICK, covers).await?;
        }
        Ok(view)
    }

    /// Makes a change. Once it returns the offsets of its appends, a quorum has them on disk.
    pub async fn write(&self, change: Change<Record>) -> Result<Vec<Offsets>, TopicError> {
        self.submit(change).await?.await
    }

    /// Refuses what this member knows to be wrong, though the cluster would take it.
    fn check(&self, change: &Change<Record>) -> Result<(), Failure> {
        let view = self.view()?;
        change.iter().try_for_each(|action| match action {
            Action::Create(name, policy)
                if policy.continues.is_none() && view.agreed(name).is_none() =>
            {
                self.reserved.check(name)
            }
            Action::Append(append) if view.is_full && !append.items.is_empty() => {
                Err(Failure::new(Kind::Disk, FULL))
            }
            Action::Append(append) => append.items.iter().try_for_each(check_key),
            _ => Ok(()),
        })
    }

    /// Returns once this member has executed all that its cluster had acknowledged before.
    pub async fn read_barrier(&self) -> Result<(), TopicError> {
        self.write(Vec::new()).await.map(drop)
    }

    /// Puts a change in line, behind all before. What it returns gives the answer.
    pub async fn submit(
        &self,
        change: Change<Record>,
    ) -> Result<impl Future<Output = Result<Vec<Offsets>, TopicError>> + use<>, TopicError> {
        self.check(&change)?;
        let ledger = self.view()?.standing.as_ref().map(|it| it.ledger.clone());
        let pack = move || Packed::for_ledger(change, &ledger.unwrap_or_default());
        let packed = tokio::task::spawn_blocking(pack)
            .await
            .map_err(|_| Stopped)??;
        let room = self
            .room
            .clone()
            .acquire_many_owned(packed.bytes().max(LEAST_BYTES) as u32);
        let room = timeout(TIMEOUT, room)
            .await
            .map_err(|_| Refusal::Busy)?
            .map_err(|_| Stopped)?;
        let (answer, answered) = oneshot::channel();
        self.requests
            .send(Request::Change(packed, (answer, room)))
            .await
            .map_err(|_| Stopped)?;
        Ok(async { answered.await.map_err(|_| Stopped)? })
    }
}

impl fmt::Debug for Topics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Topics").finish_non_exhaustive()
    }
}

/// Refuses a record that is not too large as a whole, but has too long a key or too many headers.
fn check_key(record: &Record) -> Result<(), Failure> {
    let text =
        "a record's key may have 8 KiB, less 7 bytes for each header; put the rest into its value";
    match record.fits() || record.bytes() > MAX_RECORD_BYTES {
        true => Ok(()),
        false => Err(Failure::new(Kind::Input, text)),
    }
}
