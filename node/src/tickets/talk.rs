//! What nodes tell each other about tickets: seats and numbers of viewers go to the sources that they are linked with, notices to everybody.

use super::{Offer, Tickets, USUAL_SEATS, notices::Notice};
use crate::{
    config::Origin,
    driver::{PeerHandle, Stopped},
    tasks::blocking,
};
use hamlet_consensus::wire;
use hamlet_overlay::{
    base::identity::PeerId,
    message::{Channel, Version},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    time::{MissedTickBehavior, interval},
};

/// How often to look for new links, and after how many looks seats and open notices are told again.
const LOOK: Duration = Duration::from_secs(1);
const OFFER_EVERY: u64 = 5;
const NOTICES_EVERY: u64 = 60;
/// The first version of the peers' messages that has [`Message::Edge`].
const EDGES: Version = 8;
/// The most such messages that wait, and the longest from a node that is no source.
const WAITING: usize = 64;
const MAX_REPORT_BYTES: usize = 2048;

#[derive(Serialize, Deserialize)]
enum Message {
    Offer {
        site: String,
        seats: u16,
    },
    Notice(Notice),
    /// Only for a source that announces an audience: released nodes do not know it.
    Viewers(u16),
    /// Between the nodes of a channel, from [`EDGES`] on.
    Edge(Vec<u8>),
}

impl Tickets {
    /// What other nodes [send](Tickets::send) from now on. A reader that falls behind misses some.
    pub(crate) fn listen(&self) -> mpsc::Receiver<(PeerId, Vec<u8>)> {
        let (listener, mail) = mpsc::channel(WAITING);
        self.state().listener = Some(listener);
        mail
    }

    /// Sends a message to another node of a channel, if that is connected and knows such messages.
    pub(crate) async fn send(
        handle: &PeerHandle,
        to: PeerId,
        body: Vec<u8>,
    ) -> Result<(), Stopped> {
        if !handle.understanding(EDGES).await?.contains(&to) {
            return Ok(());
        }
        handle
            .send(
                Channel::Tickets,
                vec![to],
                wire::encode(&Message::Edge(body)).into(),
            )
            .await
    }

    /// Talks with linked nodes, and follows the rates of the streams, until the peer stops.
    pub async fn talk(self: Arc<Self>, handle: PeerHandle) -> Result<(), Stopped> {
        let mut mail = handle.listen(Channel::Tickets).await?;
        let send = |to: Vec<PeerId>, message: Message| {
            handle.send(Channel::Tickets, to, wire::encode(&message).into())
        };
        let mut looks = interval(LOOK);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut linked, mut looked) = (Vec::new(), 0u64);
        // Those who sent nonsense are not heard until the next look.
        let mut muted = BTreeSet::new();
        loop {
            tokio::select! {
                _ = looks.tick() => {
                    let before = std::mem::replace(&mut linked, handle.listeners().await?);
                    for (stream, reception) in handle.receptions().await? {
                        self.state().rates.measure(stream, reception.bits_per_s);
                    }
                    looked += 1;
                    muted.clear();
                    self.state().offers.retain(|node, _| linked.contains(node));
                    self.state().spares.retain(|node, _| linked.contains(node));
                    self.state().audience.connected(&linked);
                    let own = self.state().audience.own.clone();
                    for (source, viewers) in own.into_iter().filter(|(source, _)| linked.contains(source)) {
                        send(vec![source], Message::Viewers(viewers)).await?;
                    }
                    let due = |every| {
                        let is_due = |node: &PeerId| looked.is_multiple_of(every) || !before.contains(node);
                        linked.iter().copied().filter(is_due).collect::<Vec<_>>()
                    };
                    for source in due(OFFER_EVERY) {
                        if let Some(Offer { site, seats }) = self.offer_to(source) {
                            let site = site.to_string();
                            send(vec![source], Message::Offer { site, seats }).await?;
                        }
                    }
                    let to = due(NOTICES_EVERY);
                    for notice in self.open_notices().into_iter().filter(|_| !to.is_empty()) {
                        send(to.clone(), Message::Notice(notice)).await?;
                    }
                }
                () = self.taken_back.notified() => {
                    for notice in self.open_notices() {
                        send(linked.clone(), Message::Notice(notice)).await?;
                    }
                }
                mail = mail.recv() => {
                    let (from, body) = mail.ok_or(Stopped)?;
                    if muted.contains(&from) {
                        continue;
                    }
                    match self.answer(from, &body, &linked).await {
                        Ok(Some((to, notice))) => send(to, Message::Notice(notice)).await?,
                        Ok(None) => {}
                        Err(wire::Malformed) => drop(muted.insert(from)),
                    }
                }
            }
        }
    }

    /// Takes a message. News goes on to everybody, and a sender who knows less is told the rest.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn answer(
        self: &Arc<Self>,
        from: PeerId,
        body: &[u8],
        linked: &[PeerId],
    ) -> Result<Option<(Vec<PeerId>, Notice)>, wire::Malformed> {
        match wire::decode(body)? {
            Message::Offer { site, seats } => {
                let site = Origin::with_path(&site).map_err(|_| wire::Malformed)?;
                self.state().offers.insert(from, Offer { site, seats });
                Ok(None)
            }
            Message::Viewers(viewers) => {
                // The source signs the sum.
                let viewers = match self.is_stranger(from) {
                    true => viewers.min(USUAL_SEATS),
                    false => viewers,
                };
                self.state().audience.report(from, viewers);
                Ok(None)
            }
            Message::Edge(body) => {
                let is_source = self.publishers().iter().any(|it| it.stream == from);
                let state = self.state();
                let is_heard =
                    is_source || state.chosen.contains(&from) && body.len() <= MAX_REPORT_BYTES;
                if let Some(listener) = state.listener.as_ref().filter(|_| is_heard) {
                    // The next report makes up for it.
                    let _ = listener.try_send((from, body));
                }
                Ok(None)
            }
            Message::Notice(told) => {
                let (tickets, heard) = (self.clone(), told.clone());
                let (known, is_news) = blocking(move || tickets.hear(&heard))
                    .await
                    .ok_or(wire::Malformed)?;
                let mut to: Vec<PeerId> = linked
                    .iter()
                    .copied()
                    .filter(|node| is_news && *node != from)
                    .collect();
                to.extend((known.unconfirmed().len() < told.unconfirmed().len()).then_some(from));
                Ok(Some((to, known)))
            }
        }
    }
}
