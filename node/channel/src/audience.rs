//! Counts the viewers of channels: every node those that it serves, and a channel's own node all of them.

use crate::{streaming::Streaming, uplink::Uplink};
use std::{collections::BTreeMap, sync::Weak, time::Duration};
use tokio::time::sleep;

const COUNT_EVERY: Duration = Duration::from_millis(500);

/// Counts, and keeps the budget of the uplink up to date, until the node is gone.
pub(crate) async fn count(streaming: Weak<Streaming>) {
    let mut uplink = Uplink::default();
    while let Some(streaming) = streaming.upgrade() {
        if let Ok(peer) = streaming.handle().status().await {
            uplink.update(&streaming, &peer);
        }
        count_once(&streaming).await;
        drop(streaming);
        sleep(COUNT_EVERY).await;
    }
}

async fn count_once(streaming: &Streaming) -> Option<()> {
    let (network, tickets) = (streaming.handle().network(), streaming.tickets());
    let (heard, mut reports) = (streaming.playback().heard().await, BTreeMap::new());
    for (stream, heard) in &heard {
        let source = network.publishers().get(usize::from(*stream));
        if let (Some(source), (Some(_), _)) = (source, streaming.playback().show(*stream).await) {
            reports.insert(source.stream, heard.players.try_into().unwrap_or(u16::MAX));
        }
    }
    tickets.report(reports);
    let tabs = streaming.tabs().summary();
    tickets.note_load(tabs.playing, tabs.spare_bits_per_s);

    let channel = streaming.channel()?;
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
            streaming.tabs().chat_bits_per_s(),
            streaming.chats().readers.count(),
        );
        chat.limit(
            channel.now_unix_ms(),
            all.map(|it| it / 8 / readers.max(1) as u64),
        );
    }
    channel.note_video(heard.get(&channel.stream()).and_then(|it| it.last));
    streaming.publisher().announce(channel.about());
    streaming.publisher().prepare();
    Some(())
}
