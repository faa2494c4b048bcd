//! The paths and names of earlier releases, for programs that were written for them. Nothing in this crate uses them.

#![allow(deprecated, missing_docs)]

use crate::{
    api::{peer_numbers::PeerNumbers, service::Service},
    config::uri::StreamUri,
    driver::{PeerHandle, PeerStatus, shard_trace::ShardEvent},
    storage::journal::{Journal, JournalError},
};
use hamlet_consensus::reconfiguration::{Tag, Write};
use std::{
    panic::{RefUnwindSafe, UnwindSafe},
    sync::Arc,
};
use tokio::sync::broadcast;

pub mod failure {
    pub use crate::error::*;
}

pub mod control {
    pub use crate::api::{client, http::*};

    pub mod roll {
        pub use crate::api::peer_numbers::PeerNumber;

        #[deprecated(note = "use `peer_numbers::PeerNumbers`")]
        pub type Roll = crate::api::peer_numbers::PeerNumbers;
    }

    pub mod metrics {
        pub use crate::api::http::metrics::*;

        use crate::{api::service::Service, driver::Stopped};
        use prometheus_client::{encoding, registry::Registry};

        /// The metrics of a node, after those of a registry.
        #[deprecated(note = "use `control::metrics::text`")]
        #[derive(Debug)]
        pub struct Metrics(pub(in crate::compat) Option<Registry>);

        impl Metrics {
            pub fn new(registry: Registry) -> Metrics {
                Metrics(Some(registry))
            }

            pub async fn text(&self, service: &Service, base: &str) -> Result<String, Stopped> {
                let mut all = String::new();
                if let Some(registry) = &self.0 {
                    // Writing into memory does not fail.
                    let _ = encoding::text::encode_registry(&mut all, registry);
                }
                Ok(all + &text(service, base, true).await?)
            }
        }
    }
}

pub mod service {
    pub use crate::api::service::*;

    use crate::{
        config::Settings,
        driver::Stopped,
        error::Failure,
        media::ingest::Publisher,
        node::{running, start::Http},
        storage::data::Folder,
    };
    use std::{net::SocketAddr, sync::Arc};

    /// The node of a data folder, with its HTTP server.
    #[deprecated(note = "use `hamlet_node::Node`")]
    pub struct Node {
        publisher: Arc<Publisher>,
        address: SocketAddr,
        node: running::Node,
    }

    impl Node {
        pub async fn start(folder: &Folder, settings: &Settings) -> Result<Node, Failure> {
            let node = running::Node::start(folder, settings, Http::Served).await?;
            Ok(Node {
                publisher: node.publisher().0.upgrade().ok_or(Stopped)?,
                address: node.http_address().ok_or(Stopped)?,
                node,
            })
        }

        pub fn service(&self) -> &Arc<Service> {
            self.node.service()
        }

        pub fn publisher(&self) -> &Publisher {
            &self.publisher
        }

        pub fn address(&self) -> SocketAddr {
            self.address
        }

        pub fn log_start(&self) {
            self.node.log_start();
        }

        pub async fn stop(self, _folder: &Folder) {
            drop(self.publisher);
            self.node.shutdown().await;
        }
    }
}

pub mod passage {
    pub use crate::driver::shard_trace::{EVERY, Way};

    #[deprecated(note = "use `driver::shard_trace::ShardEvent`")]
    pub type Passage = crate::driver::shard_trace::ShardEvent;
}

pub mod publish {
    pub use crate::media::ingest::*;
}

pub mod limits {
    pub use crate::transport::*;
}

pub mod queue {
    pub use crate::transport::{Lane, link::*};
}

impl UnwindSafe for PeerStatus {}
impl RefUnwindSafe for PeerStatus {}

impl PeerHandle {
    #[doc(hidden)]
    #[deprecated(note = "use `shard_events`")]
    pub fn passages(&self) -> broadcast::Receiver<ShardEvent> {
        self.shard_events()
    }
}

impl Service {
    #[doc(hidden)]
    #[deprecated(note = "use `control::metrics::text`")]
    pub fn metrics(&self) -> &control::metrics::Metrics {
        static OWN: control::metrics::Metrics = control::metrics::Metrics(None);
        &OWN
    }

    #[doc(hidden)]
    #[deprecated(note = "use `numbers`")]
    pub fn roll(&self) -> &Arc<PeerNumbers> {
        self.numbers()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `StreamUri::find`")]
    pub fn own_stream(&self) -> Option<StreamUri> {
        let uri = StreamUri {
            network: self.network().id(),
            stream: self.handle().id(),
        };
        uri.find(&self.handle().network()).ok().map(|_| uri)
    }
}

impl Journal {
    #[doc(hidden)]
    #[deprecated(note = "use `store` with `Write::Record`")]
    pub fn append(&mut self, epoch: Tag, record: Vec<u8>) -> Result<(), JournalError> {
        self.store(Write::Record(epoch, record))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `store` with `Write::Open`")]
    pub fn begin(&mut self, epoch: Tag, opening: Vec<u8>) -> Result<(), JournalError> {
        self.store(Write::Open(epoch, opening))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `store` with `Write::Drop`")]
    pub fn forget(&mut self, epoch: Tag) -> Result<(), JournalError> {
        self.store(Write::Drop(epoch))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `store` with `Write::Link`")]
    pub fn link(&mut self, link: Vec<u8>) -> Result<(), JournalError> {
        self.store(Write::Link(link))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `store` with `Write::Relink`")]
    pub fn relink(&mut self, links: Vec<Vec<u8>>) -> Result<(), JournalError> {
        self.store(Write::Relink(links))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `store` with `Write::Rewrite`")]
    pub fn rewrite(&mut self, epoch: Tag, records: Vec<Vec<u8>>) -> Result<(), JournalError> {
        self.store(Write::Rewrite(epoch, records))
    }
}
