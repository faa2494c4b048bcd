//! The running node.

use crate::{
    admission,
    guard::Guard,
    parts::Parts,
    publisher::Publisher,
    subscription::Subscription,
    topic::{NewTopic, Topic},
};
use hamlet_base::error::{Failure as Error, Kind};
use hamlet_overlay::base::identity::{Ed25519Signer, PeerId};
use hamlet_peer::config::uri::StreamUri;
use hamlet_video::ingest;
use std::{
    fmt,
    net::SocketAddr,
    sync::{Arc, Weak},
};

/// A peer that runs in this process, on the tokio runtime that started it.
///
/// It relays its share of the network's streams and takes part in its cluster's agreement without further calls. Dropping it
/// stops it in the background, and then frees its data folder. Call [`shutdown`](Node::shutdown) before the runtime ends:
/// otherwise its last segments may not be sent, and its neighbours notice its end only by a timeout.
pub struct Node {
    pub(super) parts: Arc<Parts>,
    pub(super) publisher: Weak<ingest::Publisher>,
    pub(super) http_address: Option<SocketAddr>,
    pub(super) signer: Ed25519Signer,
    pub(super) guard: Guard,
}

impl Node {
    /// Its public key, in hexadecimal.
    pub fn key(&self) -> String {
        self.parts.handle().id().to_string()
    }

    /// The address with which others [join](crate::Builder::join) its network: `hamlet:NETWORK/KEY@MULTIADDRESS`, that of the
    /// network's first publisher.
    ///
    /// # Errors
    /// If the network is closed.
    pub fn join_address(&self) -> Result<String, Error> {
        let network = self.parts.numbers.network();
        let address = StreamUri::of(network, 0).and_then(|uri| uri.address(network));
        let text = "peers cannot join this network by themselves; operators add them with `hamlet member add`";
        address.ok_or_else(|| Error::new(Kind::Refused, text))
    }

    /// The address of its HTTP server, if it [has one](crate::Builder::http).
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http_address
    }

    /// An [invitation](crate::Builder::invitation) for the peer with this [key](crate::Builder::key).
    ///
    /// # Errors
    /// If the network needs no invitations, or this node is none of the publishers of its genesis.
    pub fn invite(&self, key: &str) -> Result<String, Error> {
        let key = key
            .parse::<PeerId>()
            .map_err(|error| Error::new(Kind::Input, error))?;
        Ok(admission::invite(self.parts.numbers.network(), &self.signer, key)?.to_string())
    }

    /// The publisher of this node's stream.
    pub fn publisher(&self) -> Publisher {
        Publisher(self.publisher.clone())
    }

    /// Receives the network's stream.
    ///
    /// # Errors
    /// If the network has several; the message lists them for [`subscribe_to`](Node::subscribe_to).
    pub async fn subscribe(&self) -> Result<Subscription, Error> {
        Subscription::begin(&self.parts.streaming, None).await
    }

    /// Receives the stream with this URI, `hamlet:NETWORK/KEY`, or this join address.
    ///
    /// # Errors
    /// If the network has no such stream.
    pub async fn subscribe_to(&self, uri: &str) -> Result<Subscription, Error> {
        let uri = uri
            .parse()
            .map_err(|error| Error::new(Kind::Input, error))?;
        Subscription::begin(&self.parts.streaming, Some(uri)).await
    }

    /// Creates a topic in this node's cluster, or opens it if it is there with the same settings. A name has 1 to 100 letters,
    /// digits, dots, dashes and underscores, and does not begin with a dot.
    ///
    /// # Errors
    /// If the network is not closed, the cluster has no quorum, or the topic exists with other settings.
    pub async fn create_topic(&self, name: &str, settings: NewTopic) -> Result<Topic, Error> {
        Topic::create(&self.parts.topics, name, settings).await
    }

    /// Opens a topic of this node's cluster, whichever member has created it. It waits up to 10 s for a quorum.
    ///
    /// # Errors
    /// If there is none of this name, or this node does not have it and the cluster has no quorum.
    pub async fn topic(&self, name: &str) -> Result<Topic, Error> {
        Topic::open(&self.parts.topics, name).await
    }

    /// Stops the node, and waits until it has told its neighbours and freed its data folder.
    pub async fn shutdown(self) {
        let Node {
            parts, mut guard, ..
        } = self;
        drop(parts);
        if let Some(stopping) = guard.stop() {
            // It fails only if the runtime ends.
            let _ = stopping.await;
        }
    }

    #[doc(hidden)]
    pub fn parts(&self) -> &Arc<Parts> {
        &self.parts
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("key", &self.key())
            .finish_non_exhaustive()
    }
}
