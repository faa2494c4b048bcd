//! Gathers the figures of a show.

use crate::{
    channel::{Channel, Switch, health::Health},
    streaming::Streaming,
};
use hamlet_base::error::Failure;
use hamlet_tabs::stream::Rendition;

pub async fn health(streaming: &Streaming, channel: &Channel) -> Result<Health, Failure> {
    let (tickets, peer) = (streaming.tickets(), streaming.handle().status().await?);
    let encoder = streaming
        .playback()
        .reading(channel.stream())
        .await
        .filter(|_| channel.status().live);
    let tabs = streaming.tabs().status();
    let [to_viewers, to_peers] = channel.samples().uploads(
        channel.now_unix_ms(),
        [tickets.sent_bytes(), peer.transport.sent_bytes_total()],
    );
    let fitting_bits_per_s = tabs
        .fitting_bits_per_s
        .into_iter()
        .chain(streaming.fitting_for_peers(&peer))
        .chain((peer.receptions.get(&channel.stream())).and_then(|it| it.fitting_bits_per_s))
        .min();
    let for_nodes = streaming.publisher().lowering();
    let for_nodes = for_nodes.and_then(|it| it.own_bits_per_s().zip(it.lowered()));
    let (own, for_nodes) = for_nodes.unzip();
    let lowered_bits_per_s = streaming
        .adaptive()
        .and_then(|it| it.lowering(Rendition::Top).lowered())
        .or(for_nodes);
    let (now, is_short) = (channel.now_unix_ms(), fitting_bits_per_s.is_some());
    let was_short = (channel.samples()).note_shortage(now, is_short, lowered_bits_per_s);
    Ok(Health {
        bits_per_s: own.or(encoder.map(|it| it.bits_per_s)).filter(|it| *it > 0),
        lowered_bits_per_s,
        low_tabs: tabs.low,
        low_players: tabs.low_players,
        low_bits_per_s: tabs.low_bits_per_s,
        // Those of a stream that is lowered for nodes are not the encoder's.
        keyframe_interval_ms: encoder
            .filter(|_| for_nodes.is_none())
            .and_then(|it| it.keyframe_interval_ms),
        upload_bits_per_s: to_viewers.zip(to_peers).map(|(one, other)| one + other),
        uplink_bits_per_s: (tickets.assumed_uplink().into_iter())
            .chain(tickets.upload_limit())
            .min(),
        for_nodes_bits_per_s: (peer.links.iter().any(|it| it.connected))
            .then(|| tickets.owed_to_peers()),
        fitting_bits_per_s,
        was_short,
        is_rate_fixed: streaming.adaptive().is_some() && !channel.is_on(Switch::AdaptiveRate),
        store_trouble: streaming.store_trouble(),
        is_full: tickets.is_full(channel.stream(), channel.relays),
        refuses_players: tickets.refuses_players(),
        tabs_relay: channel.relays,
        unreached_stun_port: tabs.unreached_stun_port,
        delivery: streaming.tabs().delivery() + channel.samples().elsewhere,
    })
}
