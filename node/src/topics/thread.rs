//! The thread that drives a keeper: all that waits goes into one step, and so into one write to the disk.

use super::{
    disk::Disk,
    error::TopicError,
    view::{View, unix_ms},
};
use crate::{
    driver::{PeerHandle, Stopped},
    failure::Failure,
};
use bytes::Bytes;
use hamlet_overlay::{
    base::identity::{Ed25519Verifier, PeerId, Signer},
    cluster::order::Saying,
    message::Channel,
    topic::{Offsets, Standing},
};
use hamlet_topics::{
    keeper::{Input, Keeper, Output, Packed, TICK},
    store::Stored,
};
use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, mpsc, oneshot, watch},
    time::sleep,
};

/// After how long a store that failed is opened anew.
const AGAIN: Duration = Duration::from_secs(1);

/// Where the answer to a change goes, and the room that it takes until then.
pub(super) type Waiter = (
    oneshot::Sender<Result<Vec<Offsets>, TopicError>>,
    OwnedSemaphorePermit,
);

pub(super) enum Request {
    Change(Packed, Waiter),
    Certify(u64),
}

pub(super) struct Thread {
    pub path: PathBuf,
    pub signer: Arc<dyn Signer>,
    pub handle: PeerHandle,
    pub standing: watch::Receiver<Option<Standing>>,
    pub mail: mpsc::Receiver<(PeerId, Bytes)>,
    pub requests: mpsc::Receiver<Request>,
    pub view: watch::Sender<Result<Arc<View>, Failure>>,
    pub waiters: BTreeMap<u64, Waiter>,
}

impl Thread {
    /// Runs until the peer stops.
    pub fn run(mut self, runtime: &Handle) {
        while let Err(error) = self.keep(runtime) {
            let failure = Failure::from(error);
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
        let disk = Disk::open(&self.path)?;
        let (mut keeper, _) = disk.change(|store| {
            Keeper::open(
                self.handle.now(),
                store,
                self.signer.clone(),
                Arc::new(Ed25519Verifier),
            )
        })?;
        self.standing.mark_changed();
        while let Ok(inputs) = runtime.block_on(self.gather(keeper.shelves().count() > 0)) {
            let has_news = inputs
                .iter()
                .any(|input| matches!(input, Input::Standing(_)));
            let (outputs, is_changed) =
                disk.change(|store| keeper.step(self.handle.now(), unix_ms(), store, inputs))?;
            // First, so that a writer reads what it wrote.
            if has_news || is_changed {
                let shelves = keeper
                    .shelves()
                    .map(|shelf| (shelf.name.clone(), shelf.clone()))
                    .collect();
                let view = View {
                    shelves,
                    standing: keeper.standing().cloned(),
                    content: disk.read()?,
                };
                drop(self.view.send_replace(Ok(Arc::new(view))));
            }
            if runtime.block_on(self.carry_out(outputs)).is_err() {
                break;
            }
        }
        // The file is closed in good order only if nobody reads it.
        drop(self.view.send_replace(Err(Stopped.into())));
        Ok(())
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
                Output::Say(order) => drop(self.handle.say(Saying::Topics(Box::new(order))).await?),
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
