//! The thread that drives the topic replica. All pending inputs are batched into one step, and so into one disk write.

use crate::{
    disk::{Content, Disk},
    error::TopicError,
    freshness::Freshness,
    space::Space,
    view::{Request, View, Waiter, unix_ms},
};
use bytes::Bytes;
use hamlet_base::error::Failure;
use hamlet_overlay::{
    base::identity::{Ed25519Verifier, PeerId, Signer},
    cluster::command::LogEntry,
    message::Channel,
    topic::{Offsets, Standing},
};
use hamlet_peer::driver::{PeerHandle, Stopped};
use hamlet_topics::{
    replica::{Input, Output, TICK, TopicReplica},
    store::Stored,
};
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use tokio::{
    runtime::Handle,
    sync::{mpsc, watch},
    time::sleep,
};

/// After how long a store that failed is opened anew.
const AGAIN: Duration = Duration::from_secs(1);

/// How long readers get to finish before a compaction.
const READERS: Duration = Duration::from_millis(500);

pub(super) const FULL: &str = "the disk is full, so this member takes no records until some expire, a topic is deleted, or you make room";

pub(super) struct Thread {
    pub path: PathBuf,
    pub signer: Arc<dyn Signer>,
    pub handle: PeerHandle,
    pub standing: watch::Receiver<Option<Standing>>,
    pub mail: mpsc::Receiver<(PeerId, Bytes)>,
    pub requests: mpsc::Receiver<Request>,
    pub damage: mpsc::WeakSender<Request>,
    pub view: watch::Sender<Result<Arc<View>, Failure>>,
    pub waiters: BTreeMap<u64, Waiter>,
}

impl Thread {
    /// Runs until the peer stops.
    pub fn run(mut self, runtime: &Handle) {
        while let Err(error) = self.keep(runtime) {
            let failure = crate::failure_of_store(error);
            let failure = Failure::new(failure.kind, format!("{}: {failure}", self.path.display()));
            if self
                .view
                .send_replace(Err(failure.clone()))
                .err()
                .is_none_or(|before| before.kind != failure.kind)
            {
                tracing::error!("this peer keeps no topics: {failure}");
            }
            std::thread::sleep(AGAIN);
            if runtime.block_on(self.gather(true)).is_err() {
                return;
            }
            for (answer, _) in std::mem::take(&mut self.waiters).into_values() {
                // The asker may have gone.
                let _ = answer.send(Err(failure.clone().into()));
            }
        }
    }

    fn keep(&mut self, runtime: &Handle) -> Stored {
        let mut disk = Disk::open(&self.path)?;
        let (mut replica, _) = disk.change(|store| {
            TopicReplica::open(
                self.handle.now(),
                store,
                self.signer.clone(),
                Arc::new(Ed25519Verifier),
            )
        })?;
        self.standing.mark_changed();
        let record_bytes = replica.topic_logs().map(|topic_log| topic_log.bytes).sum();
        let mut space = Space::new(&self.path, record_bytes, self.signer.id().0[0]);
        let (mut is_full, mut freshness, mut has_to_report) = (false, Freshness::default(), false);
        while let Ok(mut inputs) = runtime.block_on(
            self.gather(replica.topic_logs().count() > 0 || disk.garbage() > 0 || has_to_report),
        ) {
            if std::mem::replace(&mut is_full, space.is_full()) != is_full {
                inputs.push(Input::Full(is_full));
                match is_full {
                    true => tracing::error!("{}: {FULL}", self.path.display()),
                    false => tracing::info!("the disk has room for records again"),
                }
            }
            inputs.extend(has_to_report.then_some(Input::Report));
            let has_news = inputs
                .iter()
                .any(|input| matches!(input, Input::Standing(_) | Input::Full(_)));
            let (outputs, is_changed) =
                disk.change(|store| replica.step(self.handle.now(), unix_ms(), store, inputs))?;
            has_to_report = freshness.follow(replica.standing(), self.signer.id());
            // First, so that a writer reads what it wrote.
            if has_news || is_changed {
                self.show(
                    &replica,
                    Arc::new(Ok(disk.read()?).into()),
                    freshness.is_current(),
                    is_full,
                );
            }
            if runtime.block_on(self.carry_out(outputs)).is_err() {
                break;
            }
            if space.is_due(disk.garbage(), is_full) {
                let content = Arc::new(OnceLock::new());
                self.show(&replica, content.clone(), freshness.is_current(), is_full);
                let compacted = compact(&mut disk);
                content.get_or_init(|| disk.read());
                if compacted? {
                    space.compacted();
                }
            }
        }
        // The file closes cleanly only if nobody reads it.
        drop(self.view.send_replace(Err(Stopped.into())));
        Ok(())
    }

    /// Gives readers a new view.
    fn show(
        &self,
        replica: &TopicReplica,
        content: Arc<OnceLock<Stored<Content>>>,
        is_current: bool,
        is_full: bool,
    ) {
        let topic_logs = replica
            .topic_logs()
            .map(|topic_log| (topic_log.name.clone(), topic_log.clone()));
        let view = View {
            topic_logs: topic_logs.collect(),
            standing: replica.standing().cloned(),
            content,
            is_current,
            is_full,
            damage: self.damage.clone(),
        };
        drop(self.view.send_replace(Ok(Arc::new(view))));
    }

    /// Waits for something to happen, and takes all that has.
    async fn gather(&mut self, ticks: bool) -> Result<Vec<Input>, Stopped> {
        let (mut mail, mut requests) = (Vec::new(), Vec::new());
        tokio::select! {
            changed = self.standing.changed() => changed.map(|()| self.standing.mark_changed()).map_err(|_| Stopped)?,
            one = self.mail.recv() => mail.push(one.ok_or(Stopped)?),
            one = self.requests.recv() => requests.push(one.ok_or(Stopped)?),
            () = sleep(TICK), if ticks || !self.waiters.is_empty() => {}
        }
        mail.extend((0..self.mail.len()).filter_map(|_| self.mail.try_recv().ok()));
        requests.extend((0..self.requests.len()).filter_map(|_| self.requests.try_recv().ok()));
        let mut inputs: Vec<Input> = mail
            .into_iter()
            .map(|(from, body)| Input::Message(from, body))
            .collect();
        inputs.extend(requests.into_iter().map(|request| match request {
            Request::Certify(topic) => Input::Certify(topic),
            Request::Repair(topic) => Input::Damaged(topic),
            Request::Change(packed, waiter) => {
                let number = self.waiters.keys().next_back().map_or(0, |last| last + 1);
                self.waiters.insert(number, waiter);
                Input::Change(number, packed)
            }
        }));
        let standing = self.standing.borrow_and_update();
        inputs.extend(
            standing
                .has_changed()
                .then(|| Input::Standing(standing.clone())),
        );
        Ok(inputs)
    }

    async fn carry_out(&mut self, outputs: Vec<Output>) -> Result<(), Stopped> {
        for output in outputs {
            match output {
                Output::Send(to, body) => self.handle.send(Channel::Topics, to, body).await?,
                Output::Say(command) => {
                    drop(self.handle.say(LogEntry::Topics(Box::new(command))).await?)
                }
                Output::Damaged(topic, Offsets { first, next }) => tracing::error!(
                    "{}: offsets {first} to {} of {topic} are damaged; fetching them from other members. Check this disk",
                    self.path.display(),
                    next - 1
                ),
                Output::Done(number, result) => {
                    if let Some((answer, _)) = self.waiters.remove(&number) {
                        // The asker may have gone.
                        let _ = answer.send(result.map_err(TopicError::from));
                    }
                }
            }
        }
        Ok(())
    }
}

/// Compacts the file once those who read an earlier view have finished. Returns whether they did in time.
fn compact(disk: &mut Disk) -> Stored<bool> {
    let begun = Instant::now();
    while !disk.compact()? {
        if begun.elapsed() > READERS {
            return Ok(false);
        }
        std::thread::sleep(READERS / 50);
    }
    tracing::debug!(took = ?begun.elapsed(), "compacted the file of topics");
    Ok(true)
}
