//! The ports that a channel has its router forward to its page. The peer maps its own.

use super::{super::acme::Challenge, layout::Layout};
use hamlet_transport::{
    TransportKind::{Quic, Tcp},
    swarm::{BriefMapping, PortMappings},
};
use std::net::SocketAddr;
use tokio::sync::{Mutex, watch};

pub(crate) struct Router {
    mappings: PortMappings,
    is_open: watch::Sender<bool>,
    /// That of a challenge. It is kept here, so that it is deleted even if its order is cancelled.
    brief: Mutex<Option<BriefMapping>>,
}

impl Router {
    /// It asks for nothing until it is opened. A certificate for a name needs its challenge's port all the time.
    pub fn new(layout: &Layout, has_named_certificate: bool) -> Router {
        let ports = [(Tcp, layout.web_port), (Quic, layout.web_port)]
            .into_iter()
            .chain(has_named_certificate.then_some((Tcp, Challenge::Http.port())))
            .filter(|_| layout.maps_web_port)
            .filter_map(|(kind, port)| Some((kind, port.try_into().ok()?)));
        let (is_open, allowed) = watch::channel(false);
        Router {
            mappings: PortMappings::start(ports.collect(), allowed, None),
            is_open,
            brief: Mutex::default(),
        }
    }

    pub(super) fn set_open(&self, is_open: bool) {
        self.is_open
            .send_if_modified(|it| std::mem::replace(it, is_open) != is_open);
    }

    /// The router's own address for the web port. It has the IP address 0.0.0.0 while the router is offline.
    pub(super) fn mapping(&self) -> watch::Receiver<Option<SocketAddr>> {
        self.mappings.first()
    }

    /// Has exactly the challenge's port forwarded to this one, until `end_challenge`. Returns whether the router has agreed.
    pub(super) async fn forward_challenge(&self, challenge: Challenge, to: u16) -> bool {
        let mut brief = self.brief.lock().await;
        *brief = BriefMapping::request(challenge.port(), to).await;
        brief.is_some()
    }

    pub(super) async fn end_challenge(&self) {
        if let Some(mapping) = self.brief.lock().await.take() {
            mapping.delete().await;
        }
    }

    pub async fn close(self) {
        self.end_challenge().await;
        self.mappings.close().await;
    }
}
