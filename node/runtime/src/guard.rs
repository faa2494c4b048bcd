//! Stops a node when it is dropped, and frees its folder only then.

use crate::parts::Parts;
use hamlet_http::{Access, Server};
use hamlet_peer::{
    driver::PeerHandle,
    storage::data::{Folder, FolderError, Lock},
};
use hamlet_video::ingest::Publisher;
use std::{
    sync::{Arc, LazyLock, Weak},
    time::Duration,
};
use tokio::{
    runtime::Handle,
    sync::watch,
    task::JoinSet,
    time::{sleep, timeout},
};
use tracing::info;

/// How long a start waits for nodes that are stopping, and a stop for the node's last tasks.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(5);

/// Has a receiver for each node of this process that is stopping.
static STOPPING: LazyLock<watch::Sender<()>> = LazyLock::new(watch::Sender::default);

/// Locks a folder. If a node of this process is just stopping there, waits for it.
pub(super) async fn lock(folder: &Folder) -> Result<Lock, FolderError> {
    match folder.lock() {
        Err(FolderError::InUse(_)) => {
            let _ = timeout(STOP_TIMEOUT, STOPPING.closed()).await;
            folder.lock()
        }
        other => other,
    }
}

/// What has been started of a node.
pub(super) struct Started {
    handle: PeerHandle,
    pub parts: Option<Arc<Parts>>,
    /// It has the store of segment numbers open.
    pub publisher: Weak<Publisher>,
    pub kafka: JoinSet<()>,
    pub http: Option<(Server, Access)>,
    /// Writes the file of that access, if the disk has refused it.
    pub control: JoinSet<()>,
    /// Whether its end is logged.
    pub logs: bool,
    /// Stops the parts when the peer has left its network.
    leaving: JoinSet<()>,
    lock: Lock,
}

impl Started {
    async fn stop(mut self) {
        self.leaving.shutdown().await;
        match self.parts {
            Some(parts) => parts.stop().await,
            None => self.handle.shutdown().await,
        }
        self.kafka.shutdown().await;
        self.control.shutdown().await;
        if let Some((server, access)) = self.http {
            server.stop().await;
            access.remove(self.lock.folder());
        }
        let closed = async {
            while self.publisher.strong_count() > 0 {
                sleep(POLL_EVERY).await;
            }
        };
        let _ = timeout(STOP_TIMEOUT, closed).await;
        if self.logs {
            info!("the node has stopped");
        }
    }
}

/// Owns the parts of a node, also of one whose start fails or is cancelled.
pub(super) struct Guard {
    /// Taken when they are stopped.
    started: Option<Started>,
    runtime: Handle,
}

impl Guard {
    pub fn new(lock: Lock, handle: PeerHandle) -> Guard {
        let started = Started {
            handle,
            parts: None,
            publisher: Weak::new(),
            kafka: JoinSet::new(),
            http: None,
            control: JoinSet::new(),
            logs: false,
            leaving: JoinSet::new(),
            lock,
        };
        Guard {
            started: Some(started),
            runtime: Handle::current(),
        }
    }

    pub fn started(&mut self) -> &mut Started {
        self.started
            .as_mut()
            .expect("only the guard's end takes them")
    }

    /// For a node whose owner does not wait for [`Parts::left`].
    pub fn stop_after_leaving(&mut self) {
        let started = self.started();
        if let Some(parts) = started.parts.clone() {
            started.leaving.spawn(async move {
                parts.left.notified().await;
                parts.stop().await;
            });
        }
    }

    pub fn server(&self) -> Option<&Server> {
        Some(&self.started.as_ref()?.http.as_ref()?.0)
    }

    pub fn token(&self) -> Option<&hamlet_http::Token> {
        Some(self.started.as_ref()?.http.as_ref()?.1.token())
    }

    /// Stops the parts in a task of their own, which goes on if nobody waits for it.
    pub fn stop(&mut self) -> Option<tokio::task::JoinHandle<()>> {
        let (started, stopping) = (self.started.take()?, STOPPING.subscribe());
        Some(self.runtime.spawn(async move {
            started.stop().await;
            drop(stopping);
        }))
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.stop();
    }
}
