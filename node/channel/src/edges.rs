//! What a channel's source and its *edges*, the nodes of `--with`, tell each other.
//!
//! * **report**: every second, a node that offers to serve viewers tells each connected source how it fares, and what it has of the chat.
//! * **chat**: the source sends an edge what it lacks, after each report and each change. So a lost update costs a second.
//!   An edge that gets no answers closes its chat, and its readers go to the source.
//! * **withdrawal**: every second, the source names the last segment of a hidden or removed show that has stopped, and an edge serves
//!   none up to that one. An edge that no longer gets answers serves nothing of a show that has stopped.

use crate::{
    channel::health::Delivery,
    chat::{Cursor, History, Update},
    streaming::Streaming,
    tickets::{Spare, Tickets},
};
use hamlet_consensus::wire;
use hamlet_overlay::{
    base::{digest::SegmentNumber, identity::PeerId},
    network::view::StreamNumber,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Weak, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval},
};

const REPORT_EVERY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize, Deserialize)]
enum Message {
    Report(Report),
    Chat(Update),
    Withdrawn(SegmentNumber),
}

#[derive(Serialize, Deserialize)]
struct Report {
    spare: Spare,
    delivery: Delivery,
    chat: Cursor,
}

enum Event {
    Tick,
    Chat,
    Mail(PeerId, Vec<u8>),
}

#[derive(Default)]
struct Edges {
    /// At a source, the last one of each edge.
    reports: BTreeMap<PeerId, Report>,
    /// At an edge, when the source of each stream was last heard.
    heard: BTreeMap<StreamNumber, Instant>,
}

/// Talks until the node is gone.
pub(crate) async fn talk(node: Weak<Streaming>) -> Option<()> {
    let mut mail = node.upgrade()?.tickets().listen();
    let (mut ticks, mut edges) = (interval(REPORT_EVERY), Edges::default());
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut chat: Option<watch::Receiver<History>> = None;
    loop {
        let event = tokio::select! {
            _ = ticks.tick() => Event::Tick,
            Some(()) = async { chat.as_mut()?.changed().await.ok() } => Event::Chat,
            mail = mail.recv() => mail.map(|(from, body)| Event::Mail(from, body))?,
        };
        let streaming = node.upgrade()?;
        chat = chat.or_else(|| {
            Some(
                streaming
                    .chats()
                    .of(streaming.channel()?.stream())
                    .subscribe(),
            )
        });
        for (to, message) in edges.handle(&streaming, streaming.tickets(), event).await {
            Tickets::send(streaming.handle(), to, wire::encode(&message))
                .await
                .ok()?;
        }
    }
}

fn sources(streaming: &Streaming) -> Vec<(StreamNumber, PeerId)> {
    (0..)
        .zip(
            streaming
                .handle()
                .network()
                .publishers()
                .iter()
                .map(|it| it.stream),
        )
        .collect()
}

impl Edges {
    async fn handle(
        &mut self,
        streaming: &Streaming,
        tickets: &Tickets,
        event: Event,
    ) -> Vec<(PeerId, Message)> {
        match event {
            Event::Tick => {
                let serving = tickets.serving();
                self.reports.retain(|node, _| serving.contains(node));
                if let Some(channel) = streaming.channel() {
                    channel.samples().elsewhere = self
                        .reports
                        .values()
                        .fold(Delivery::default(), |sum, it| sum + it.delivery);
                }
                for (&stream, _) in self.heard.iter().filter(|(_, at)| at.elapsed() > TIMEOUT) {
                    let chat = streaming.chats().of(stream);
                    chat.send_if_modified(|it| std::mem::take(it) != History::default());
                    if let Some(live) = streaming.playback().live(stream).await {
                        live.withdraw_if_stopped();
                    }
                }
                let withdrawn = streaming
                    .channel()
                    .and_then(|it| streaming.playback().withdrawn(it.stream()));
                let withdrawals = self
                    .reports
                    .keys()
                    .filter_map(|node| Some((*node, Message::Withdrawn(withdrawn?))));
                let others = sources(streaming)
                    .into_iter()
                    .filter(|(_, it)| *it != streaming.handle().id());
                let reports = others.filter_map(|(stream, source)| {
                    let report = Report {
                        spare: tickets.spare(stream)?,
                        delivery: streaming.tabs().delivery(),
                        chat: streaming.chats().of(stream).borrow().cursor(),
                    };
                    Some((source, Message::Report(report)))
                });
                reports.chain(withdrawals).collect()
            }
            Event::Chat => self
                .reports
                .iter_mut()
                .filter_map(|(node, it)| Some((*node, it.answer(streaming)?)))
                .collect(),
            Event::Mail(from, body) => Vec::from_iter(
                self.hear(streaming, tickets, from, &body)
                    .await
                    .map(|it| (from, it)),
            ),
        }
    }

    /// Takes a message, and returns the answer.
    async fn hear(
        &mut self,
        streaming: &Streaming,
        tickets: &Tickets,
        from: PeerId,
        body: &[u8],
    ) -> Option<Message> {
        let stream = || {
            Some(
                sources(streaming)
                    .into_iter()
                    .find(|(_, it)| *it == from)?
                    .0,
            )
        };
        match wire::decode(body).ok()? {
            Message::Report(report) if tickets.serving().contains(&from) => {
                tickets.note_spare(from, report.spare);
                self.reports.insert(from, report);
                self.reports.get_mut(&from)?.answer(streaming)
            }
            Message::Report(_) => None,
            Message::Chat(update) => {
                let stream = stream()?;
                self.heard.insert(stream, Instant::now());
                streaming
                    .chats()
                    .of(stream)
                    .send_if_modified(|it| it.apply(update));
                None
            }
            Message::Withdrawn(through) => {
                streaming
                    .playback()
                    .withdraw_through(stream()?, through)
                    .await;
                None
            }
        }
    }
}

impl Report {
    fn answer(&mut self, streaming: &Streaming) -> Option<Message> {
        let history = streaming.chats().of(streaming.channel()?.stream());
        Some(Message::Chat(history.borrow().update(&mut self.chat)))
    }
}
