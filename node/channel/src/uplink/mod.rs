//! Drives the [controller](hamlet_tabs::control) of the node's uplink: it tells it of peers, players and encoders, and carries out its plan.

mod meter;

use crate::{channel::Switch, streaming::Streaming, tickets::Shares};
use hamlet_peer::driver::PeerStatus;
use hamlet_tabs::{
    control::{Encoder, Node, StreamRateControl},
    stream::Rendition,
};
use meter::Meter;
use std::time::Instant;

#[derive(Default)]
pub(super) struct Uplink {
    to_peers: Meter,
    for_nodes: Option<StreamRateControl>,
}

impl Uplink {
    pub fn update(&mut self, streaming: &Streaming, peer: &PeerStatus) {
        let (tickets, tabs, encoder) = (streaming.tickets(), streaming.tabs(), encoder(streaming));
        if let Some((channel, adaptive)) = streaming.channel().zip(streaming.adaptive()) {
            tickets.note_lowered(
                channel.stream(),
                adaptive.lowering(Rendition::Top).lowered(),
            );
        }
        let has_peers = peer.links.iter().any(|it| it.connected);
        let to_peers = self
            .to_peers
            .take(Instant::now(), peer.transport.sent_bytes_total());
        let plan = tabs.steer(Node {
            limit_bits_per_s: tickets.upload_limit(),
            speed_test_bits_per_s: peer.uplink.estimated_bits_per_s,
            to_peers_bits_per_s: to_peers,
            owed_to_peers_bits_per_s: if has_peers {
                tickets.owed_to_peers()
            } else {
                0
            },
            left_to_peers_bits_per_s: peer.uplink.measured_bits_per_s.filter(|_| has_peers),
            players: tickets.paths_of_players(streaming.channel().map(|it| it.stream()), |it| {
                tabs.number_of(it)
            }),
            encoder,
        });
        tickets.place_players(
            &tabs.low_players(),
            encoder.and_then(|it| it.low_bits_per_s),
        );
        let for_tabs = tabs.summary().load_bits_per_s;
        tickets.follow(Shares {
            plan,
            for_tabs,
            to_peers,
            has_peers,
            adapts: encoder.is_some(),
        });
        if let Some(adaptive) = streaming.adaptive() {
            adaptive
                .lowering(Rendition::Top)
                .want(plan.top_bits_per_s, plan.is_on_trial);
            adaptive
                .lowering(Rendition::Low)
                .want(plan.low_bits_per_s, false);
        }
        self.update_for_nodes(streaming, peer);
    }

    /// Chooses the rate of the stream itself. A recording would get that too, so none is lowered while one runs.
    fn update_for_nodes(&mut self, streaming: &Streaming, peer: &PeerStatus) -> Option<()> {
        let (channel, lowering) = (streaming.channel()?, streaming.publisher().lowering()?);
        let floor = streaming.adaptive()?.settings.floor_bits_per_s;
        let may_lower = channel.is_on(Switch::AdaptiveRate) && !channel.is_on(Switch::Recording);
        let new = || StreamRateControl::new(floor);
        self.for_nodes = may_lower.then(|| self.for_nodes.take().unwrap_or_else(new));
        let carried = (peer.receptions.get(&channel.stream())).and_then(|it| it.carried_percent);
        // Tabs and players get the lowered stream too, so nodes decide only if they are over a third of the audience.
        let nodes = peer.links.iter().filter(|it| it.connected).count();
        let carried = carried.filter(|_| 2 * nodes > streaming.tabs().plan().viewers);
        let control = self.for_nodes.as_mut().zip(lowering.own_bits_per_s());
        let (now, sent) = (streaming.tabs().now(), lowering.lowered());
        let wanted = control.and_then(|(it, own)| it.update(now, carried, own, sent));
        lowering.want(
            wanted,
            self.for_nodes
                .as_ref()
                .is_some_and(StreamRateControl::is_on_trial),
        );
        Some(())
    }
}

/// The rates of the node's own channel, if they adapt.
fn encoder(streaming: &Streaming) -> Option<Encoder> {
    let channel = streaming
        .channel()
        .filter(|it| it.is_on(Switch::AdaptiveRate))?;
    let adaptive = streaming.adaptive()?;
    let [top, low] = [Rendition::Top, Rendition::Low].map(|it| adaptive.lowering(it));
    Some(Encoder {
        own_bits_per_s: streaming.tickets().own_rate(channel.stream()),
        floor_bits_per_s: adaptive.settings.floor_bits_per_s,
        top_bits_per_s: top.lowered(),
        low_bits_per_s: low.lowered(),
        has_failed: top.unmet().is_some(),
    })
}
