//! The parts of a running node. Each has its own state and routes; only the status, the metrics and a stop need them all.

use crate::{learning::Learning, peer_numbers::PeerNumbers};
use hamlet_broker::Topics;
use hamlet_channel::streaming::Streaming;
use hamlet_overlay::network::view::Epoch;
use hamlet_peer::driver::PeerHandle;
use prometheus_client::registry::Registry;
use std::sync::Arc;
use tokio::sync::Notify;

#[derive(Debug)]
pub struct Parts {
    pub streaming: Arc<Streaming>,
    pub(crate) topics: Topics,
    /// The peers of a demonstration do not learn.
    pub(crate) learning: Option<Arc<Learning>>,
    pub(crate) numbers: Arc<PeerNumbers>,
    /// The metrics of the transport.
    pub(crate) registry: Registry,
    /// Tells whoever runs the node that its peer has left the network.
    pub left: Arc<Notify>,
}

impl Parts {
    pub fn handle(&self) -> &PeerHandle {
        self.streaming.handle()
    }

    /// Gives numbers to this peer and to those in its own and neighbouring clusters.
    pub(crate) fn meet(&self, around: &Epoch) {
        let clusters = around.clusters();
        let members = clusters.flat_map(|cluster| cluster.members().iter().copied());
        self.numbers.meet(members.chain([self.handle().id()]));
    }

    /// Stops the peer, and ends its players' streams.
    pub(crate) async fn stop(&self) {
        self.streaming.publisher().close().await;
        if let Some(learning) = &self.learning {
            learning.keep().await;
        }
        self.handle().shutdown().await;
        self.topics.stopped().await;
        self.streaming.store().await;
    }
}
