//! What nodes tell each other about tickets.
//!
//! * **offers** to serve viewers, and numbers of viewers, go to the connected sources.
//! * **links**: a source answers each offer with the list of its private channel, and sends it again when it changes.
//! * **notices** go to everybody until all nodes in their tickets have confirmed them. A node that offers to serve viewers gets all notices of the source
//!   that have not expired, since a ticket may have named it at any time.

use super::{
    DEFAULT_VIEWER_LIMIT, Offer, Tickets,
    access::{Name, is_writer},
    notices::Notice,
    unix_s,
};
use hamlet_consensus::wire;
use hamlet_overlay::{base::identity::PeerId, message::Channel};
use hamlet_peer::{
    config::Origin,
    driver::{PeerHandle, Stopped},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{MissedTickBehavior, interval},
};

/// How often to look for new connections, and after how many looks offers and notices are told again.
const LOOK: Duration = Duration::from_secs(1);
const OFFER_EVERY: u64 = 5;
const NOTICES_EVERY: u64 = 60;
/// The most notices for one node at a time: a reader that falls behind misses some.
const NOTICES_AT_ONCE: usize = 32;
/// The most messages of edges that wait, and the longest from a node that is no source.
const WAITING: usize = 64;
const MAX_REPORT_BYTES: usize = 2048;

#[derive(Serialize, Deserialize)]
pub(super) enum Message {
    Offer {
        site: String,
        viewer_limit: u16,
    },
    Notice(Notice),
    /// Only for a source that announces an audience.
    Viewers(u16),
    /// Between the nodes of a channel.
    Edge(Vec<u8>),
    /// The ids of the sender's links, if it has a private channel.
    Links(Option<BTreeSet<u64>>),
}

/// Messages, each with those who get it.
pub(super) type Mail = Vec<(Vec<PeerId>, Message)>;

/// What a node knows of the connected ones.
#[derive(Default)]
pub(super) struct Talk {
    connected: Vec<PeerId>,
    looks: u64,
    /// Those who sent nonsense are not heard until the next look.
    muted: BTreeSet<PeerId>,
    /// Those who have made an offer since the last look.
    unanswered: BTreeSet<PeerId>,
    /// The notices that each has got since they were last repeated.
    told: BTreeMap<PeerId, BTreeSet<Name>>,
}

impl Tickets {
    /// What other nodes [send](Tickets::send) from now on. A reader that falls behind misses some.
    pub fn listen(&self) -> mpsc::Receiver<(PeerId, Vec<u8>)> {
        let (listener, mail) = mpsc::channel(WAITING);
        self.state().listener = Some(listener);
        mail
    }

    /// Sends a message to another node of a channel, if that is connected.
    pub async fn send(handle: &PeerHandle, to: PeerId, body: Vec<u8>) -> Result<(), Stopped> {
        handle
            .send(
                Channel::Tickets,
                vec![to],
                wire::encode(&Message::Edge(body)).into(),
            )
            .await
    }

    /// Talks with connected nodes, follows the rates of the streams, and stores changes, until the peer stops.
    pub async fn talk(self: Arc<Self>, handle: PeerHandle) -> Result<(), Stopped> {
        tokio::select! {
            stopped = self.exchange(&handle) => stopped,
            never = self.keep_saving() => never,
        }
    }

    async fn exchange(&self, handle: &PeerHandle) -> Result<(), Stopped> {
        let mut mail = handle.listen(Channel::Tickets).await?;
        let (mut talk, mut changed) = (Talk::default(), self.changed.subscribe());
        let mut looks = interval(LOOK);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let messages = tokio::select! {
                _ = looks.tick() => {
                    for (stream, reception) in handle.receptions().await? {
                        self.state().rates.measure(stream, reception.bits_per_s);
                    }
                    talk.look(self, handle.listeners().await?)
                }
                _ = changed.changed() => talk.announce(self),
                mail = mail.recv() => {
                    let (from, body) = mail.ok_or(Stopped)?;
                    talk.hear(self, from, &body)
                }
            };
            for (to, message) in messages.into_iter().filter(|(to, _)| !to.is_empty()) {
                let body = wire::encode(&message).into();
                handle.send(Channel::Tickets, to, body).await?;
            }
        }
    }

    fn is_publisher(&self, node: PeerId) -> bool {
        self.publishers().iter().any(|it| it.stream == node)
    }
}

impl Talk {
    /// Takes the connected nodes.
    pub fn look(&mut self, tickets: &Tickets, connected: Vec<PeerId>) -> Mail {
        let before = std::mem::replace(&mut self.connected, connected);
        let connected = &self.connected;
        self.looks += 1;
        self.muted.clear();
        let repeats = self.looks.is_multiple_of(NOTICES_EVERY);
        self.told.retain(|node, _| connected.contains(node));

        let unanswered = Vec::from_iter(std::mem::take(&mut self.unanswered));
        let mut mail = vec![self.links(tickets, unanswered)];
        let mut state = tickets.state();
        state.offers.retain(|node, _| connected.contains(node));
        state.spares.retain(|node, _| connected.contains(node));
        state.audience.connected(connected);
        for (source, ids) in &mut state.access.private {
            ids.take_if(|_| !connected.contains(source));
        }
        let audiences = state.audience.own.clone().into_iter();
        drop(state);

        let audiences = audiences.filter(|(source, _)| connected.contains(source));
        mail.extend(audiences.map(|(source, viewers)| (vec![source], Message::Viewers(viewers))));
        let is_due = |it: &&PeerId| self.looks.is_multiple_of(OFFER_EVERY) || !before.contains(it);
        for &source in connected.iter().filter(is_due) {
            if let Some(Offer { site, viewer_limit }) = tickets.offer_to(source) {
                let site = site.to_string();
                mail.push((vec![source], Message::Offer { site, viewer_limit }));
            }
        }
        let notices = self.notices(tickets);
        if repeats && notices.is_empty() {
            self.told.clear();
        }
        mail.extend(notices);
        mail
    }

    /// Tells the connected nodes that a ticket has become valid or invalid.
    pub fn announce(&mut self, tickets: &Tickets) -> Mail {
        let offering: Vec<PeerId> = tickets.state().offers.keys().copied().collect();
        let mut mail = vec![self.links(tickets, offering)];
        mail.extend(self.notices(tickets));
        mail
    }

    /// The list of links, for those of these nodes that are connected.
    fn links(&self, tickets: &Tickets, mut to: Vec<PeerId>) -> (Vec<PeerId>, Message) {
        to.retain(|it| self.connected.contains(it));
        (to, Message::Links(tickets.state().access.ids()))
    }

    /// The next notices that each connected node has to get.
    fn notices(&mut self, tickets: &Tickets) -> Mail {
        let (state, now) = (tickets.state(), unix_s());
        let notices = state.access.notices.values();
        let notices: Vec<(&Notice, bool)> = notices
            .filter(|it| it.ticket.terms.until_unix_s > now)
            .map(|it| (it, !it.unconfirmed().is_empty()))
            .collect();
        let mut mail = Mail::new();
        for &node in &self.connected {
            let (offers, told) = (
                state.offers.contains_key(&node),
                self.told.entry(node).or_default(),
            );
            let due = notices
                .iter()
                .filter(|(it, is_open)| *is_open || offers && is_writer(tickets.me(), &it.ticket))
                .filter(|(it, _)| told.insert(it.ticket.name()))
                .take(NOTICES_AT_ONCE);
            mail.extend(due.map(|(it, _)| (vec![node], Message::Notice((*it).clone()))));
        }
        mail
    }

    /// Takes a message.
    pub fn hear(&mut self, tickets: &Tickets, from: PeerId, body: &[u8]) -> Mail {
        if self.muted.contains(&from) {
            return Mail::new();
        }
        self.answer(tickets, from, body).unwrap_or_else(|_| {
            self.muted.insert(from);
            Mail::new()
        })
    }

    fn answer(
        &mut self,
        tickets: &Tickets,
        from: PeerId,
        body: &[u8],
    ) -> Result<Mail, wire::Malformed> {
        let mut mail = Mail::new();
        match wire::decode(body)? {
            Message::Offer { site, viewer_limit } => {
                let site = Origin::with_path(&site).map_err(|_| wire::Malformed)?;
                tickets
                    .state()
                    .offers
                    .insert(from, Offer { site, viewer_limit });
                self.unanswered.insert(from);
            }
            Message::Links(ids) if tickets.is_publisher(from) => tickets.hear_links(from, ids),
            Message::Links(_) => {}
            Message::Viewers(viewers) => {
                // The source signs the sum.
                let viewers = match tickets.is_stranger(from) {
                    true => viewers.min(DEFAULT_VIEWER_LIMIT),
                    false => viewers,
                };
                tickets.state().audience.report(from, viewers);
            }
            Message::Edge(body) => {
                let is_source = tickets.is_publisher(from);
                let state = tickets.state();
                let is_heard =
                    is_source || state.chosen.contains(&from) && body.len() <= MAX_REPORT_BYTES;
                if let Some(listener) = state.listener.as_ref().filter(|_| is_heard) {
                    // The next report makes up for it.
                    let _ = listener.try_send((from, body));
                }
            }
            // News goes on to everybody, and a sender who knows less is told the rest.
            Message::Notice(told) => {
                let (known, is_news) = tickets.hear(&told).ok_or(wire::Malformed)?;
                let others = self.connected.iter().copied();
                let mut to: Vec<PeerId> = others.filter(|it| is_news && *it != from).collect();
                to.extend((known.unconfirmed().len() < told.unconfirmed().len()).then_some(from));
                mail.push((to, Message::Notice(known)));
            }
        }
        Ok(mail)
    }
}
