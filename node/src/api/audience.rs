//! Counts the viewers of channels: every node those that it serves, and a channel's own node all of them.

use super::{service::Service, uplink::Uplink};
use std::{collections::BTreeMap, sync::Weak, time::Duration};
use tokio::time::sleep;

const COUNT_EVERY: Duration = Duration::from_millis(500);

/// Counts, and keeps the budget of the uplink up to date, until the node is gone.
pub(crate) async fn count(service: Weak<Service>) {
    let mut uplink = Uplink::default();
    while let Some(service) = service.upgrade() {
        if let Ok(peer) = service.handle().status().await {
            uplink.update(&service, &peer);
        }
        count_once(&service).await;
        drop(service);
        sleep(COUNT_EVERY).await;
    }
}

async fn count_once(service: &Service) -> Option<()> {
    let (network, tickets) = (service.handle().network(), service.tickets()?);
    let (heard, mut reports) = (service.playback().heard().await, BTreeMap::new());
    for (stream, heard) in &heard {
        let source = network.publishers().get(usize::from(*stream));
        if let (Some(source), (Some(_), _)) = (source, service.playback().show(*stream).await) {
            reports.insert(source.stream, heard.players.try_into().unwrap_or(u16::MAX));
        }
    }
    tickets.report(reports);
    let tabs = service.tabs().summary();
    tickets.note_load(tabs.playing, tabs.spare_bits_per_s);

    let channel = service.channel()?;
    // In a single cluster it is connected with all members but those that have left.
    let roster = network.roster().filter(|_| network.clusters().len() > 1);
    let others = roster.map_or(0, |roster| roster.members().len().saturating_sub(1));
    let here = heard
        .get(&channel.stream())
        .map_or(0, |heard| heard.players);
    let audience = (here + tickets.audience_elsewhere(others)) as u32;
    channel.set_audience(audience);
    if let Ok(mut chat) = channel.chat() {
        let (all, readers) = (
            service.tabs().chat_bits_per_s(),
            service.chats().readers.count(),
        );
        chat.limit(
            channel.now_unix_ms(),
            all.map(|it| it / 8 / readers.max(1) as u64),
        );
    }
    channel.note_video(heard.get(&channel.stream()).and_then(|it| it.last));
    service.publisher()?.announce(channel.about());
    service.publisher()?.prepare();
    Some(())
}
