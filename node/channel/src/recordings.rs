//! The stored shows of a node's streams, and the tasks that record them.

use crate::{
    archive::{Archive, Retention},
    channel::{Channel, Switch},
};
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis, Raised, Reason},
    error::Failure,
    tasks::{blocking, vital},
};
use hamlet_overlay::network::view::StreamNumber;
use hamlet_peer::{driver::PeerHandle, storage::data::Folder};
use hamlet_video::playback::Playback;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use tokio::task::JoinSet;
use tracing::warn;

/// For an archive that cannot be opened, the diagnosis.
type Archives = BTreeMap<StreamNumber, Result<Arc<Archive>, Raised>>;

/// Whether a stream's shows are stored, and whether these become public by themselves.
#[derive(Clone, Copy)]
pub struct Switches {
    pub records: bool,
    pub offers: bool,
}

impl Switches {
    pub fn of(channel: &Channel) -> Switches {
        Switches {
            records: channel.is_on(Switch::Recording),
            offers: channel.is_on(Switch::OfferShows),
        }
    }

    /// The same after a switch of the admin page, if that is one of these.
    pub fn with(mut self, switch: Switch, is_on: bool) -> Option<Switches> {
        match switch {
            Switch::Recording => self.records = is_on,
            Switch::OfferShows => self.offers = is_on,
            _ => return None,
        }
        Some(self)
    }
}

#[derive(Debug)]
pub struct Recordings {
    folder: Folder,
    retention: Retention,
    handle: PeerHandle,
    diagnoses: Diagnoses,
    archives: Mutex<Archives>,
    /// The streams that have a recorder, and these. It is locked while a stream is switched.
    recorders: tokio::sync::Mutex<(BTreeSet<StreamNumber>, JoinSet<()>)>,
}

impl Recordings {
    pub fn new(
        folder: Folder,
        retention: Retention,
        handle: PeerHandle,
        diagnoses: Diagnoses,
    ) -> Recordings {
        Recordings {
            folder,
            retention,
            handle,
            diagnoses,
            archives: Mutex::default(),
            recorders: tokio::sync::Mutex::default(),
        }
    }

    pub fn archive(&self, stream: StreamNumber) -> Option<Arc<Archive>> {
        self.archives().get(&stream)?.as_ref().ok().cloned()
    }

    pub fn all(&self) -> Vec<Arc<Archive>> {
        self.archives().values().flatten().cloned().collect()
    }

    /// Opens the stored shows of a stream, and starts or stops recording it. Without its archive a stream is live all the same.
    /// The archive of the node's own stream follows the shows that it does not store, too.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub async fn switch(
        &self,
        playback: &Playback,
        stream: StreamNumber,
        Switches { records, offers }: Switches,
    ) -> Result<(), Failure> {
        let (recorded, tasks) = &mut *self.recorders.lock().await;
        if self.archive(stream).is_none() {
            self.open(stream, records).await;
        }
        let Some(archive) = self.archive(stream) else {
            return Ok(());
        };
        archive.set_recording(records);
        let network = self.handle.network();
        let source = network.publishers().get(usize::from(stream));
        let is_own = source.is_some_and(|it| it.stream == self.handle.id());
        if (records || is_own) && recorded.insert(stream) {
            let recorder = archive.clone().record(
                playback.record(stream).await?,
                self.handle.clone(),
                self.diagnoses.clone(),
            );
            tasks.spawn(vital("recording", recorder));
        }
        if let Err(failure) = blocking(move || archive.set_offering(offers)).await {
            warn!("{failure}");
        }
        Ok(())
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn open(&self, stream: StreamNumber, records: bool) {
        let (folder, network) = (self.folder.clone(), self.handle.network());
        let retention = self.retention.clone();
        let open = move || {
            let path = folder.video(&network, stream);
            let open = || Archive::open(path.clone(), retention).inspect(|it| it.settle(records));
            (records || path.exists()).then(open)
        };
        let opened = blocking(open).await.map(|opened| {
            opened.map(Arc::new).map_err(|error| {
                self.diagnoses.raise(Diagnosis::new(
                    Reason::NotRecording,
                    format!("shows are neither recorded nor replayed: {error}"),
                    "mend that, and start again",
                ))
            })
        });
        match opened {
            Some(opened) => self.archives().insert(stream, opened),
            None => self.archives().remove(&stream),
        };
    }

    /// Waits until all is written, after the peer has stopped.
    pub async fn finished(&self) {
        let (_, tasks) = &mut *self.recorders.lock().await;
        while tasks.join_next().await.is_some() {}
    }

    fn archives(&self) -> MutexGuard<'_, Archives> {
        self.archives.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
