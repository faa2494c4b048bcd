//! The WebSocket of a tab that verifies the stream of a link.
//!
//! Binary messages are those of [`hamlet_tabs::message`], or bundles of them. Text messages are JSON; a tab's are [`TabRequest`]s.
//!
//! | from the node | when |
//! | --- | --- |
//! | `{"quality": …, "rendition": …, "is_source": …, "version": …}` | before the first message of each quality or rendition |
//! | a [`Heartbeat`] | every second, since scripts do not see pings; every five while other tabs bring everything |
//! | `{"sent_ms": …}` | before each segment; the tab learns the queuing delay of its downlink from it |
//! | `{"via": …}` | in place of a shard that comes on an extra [socket](Sockets) |
//! | `{"status": …, "error": …}` | if the node ends the session, since scripts cannot read an HTTP error |

use crate::{
    streaming::Streaming,
    tabs::{Closed, LinkName, Member, Sockets, StunAddress, Tabs},
    tickets::{Denial, Refusal, Tickets, Viewer, audience_of},
};
use axum::{
    Extension,
    extract::{
        Query, State,
        rejection::QueryRejection,
        ws::{Message, WebSocket, WebSocketUpgrade},
    },
    http::StatusCode,
    response::Response,
};
use futures::FutureExt;
use hamlet_http::{
    answer::{Refused, bad_request},
    proxy::{ByBbr, OnHost},
    visitor::Visitor,
};
use hamlet_overlay::{base::time::Time, network::view::SegmentNumber};
use hamlet_peer::storage::data::Ticket;
use hamlet_tabs::{
    control::Qualities,
    hub::{Bottleneck, Condition},
    message::{MAX_TO_NODE_BYTES, VERSION},
    stream::{Rendition, Stream},
};
use hamlet_video::{
    playback::{Player, Proven},
    quality::Quality,
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{
    future::poll_fn,
    net::IpAddr,
    sync::{Arc, Weak},
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    sync::oneshot::{self, error::TryRecvError},
    time::{Instant, MissedTickBehavior, interval, timeout},
};

/// How often the ticket and the viewer limit are checked, and the tab is pinged.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A tab that gets nothing else from the node is pinged at one check in this many.
const DETACHED_CHECKS: u8 = 5;
/// How long a tab may send nothing, or take nothing.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The rate limit on a tab's requests: their interval, and the burst.
const REQUEST_EVERY: Duration = Duration::from_millis(250);
const REQUESTS_AT_ONCE: u32 = 8;
/// A tab gets extra sockets if it lags at two checks within this time. With BBR it needs none, and each would be paced at its small
/// share of the rate, so that shards wait in it.
const LAGS_WITHIN: Duration = Duration::from_secs(3);
/// `node/web/tab/feed.js` says the same of a node that names another version.
const RELOAD: &str = "This page and the node run different versions of Hamlet; reload the page.";

/// How a session fares.
#[derive(Serialize)]
struct Heartbeat {
    stun_host: Option<String>,
    stun_port: Option<u16>,
    /// Without STUN, the tab's public IPv4 address. It offers that with its own ports, which most NATs keep.
    #[serde(skip_serializing_if = "Option::is_none")]
    address: Option<IpAddr>,
    /// Whether nothing of the uplink is left for the tab.
    waits: bool,
    bottleneck: Option<Bottleneck>,
    /// Whether the uplink was short lately.
    is_short: bool,
    /// The rate that it gets, while that is lower than the stream's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    lowered_bits_per_s: Option<u64>,
    /// Whether it may choose a rendition.
    adapts: bool,
    /// Whether it is to run a second tab, as a [helper](Condition::helps).
    helps: bool,
    /// The secret with which it may open this many extra sockets.
    session: Option<String>,
    extra_sockets: usize,
}

/// A tab's text message.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum TabRequest {
    /// This quality or [rendition](Rendition::quality), or whichever the node finds best.
    Pin(Option<Quality>),
    /// That it get video in any case, or no longer.
    Muted(bool),
    /// That its delays be put down to its processor.
    Busy,
    /// That it be counted as rebuffering.
    Stalled,
}

#[derive(Deserialize)]
pub(super) struct Request {
    ticket: String,
    /// How far behind the newest segment to begin, in milliseconds.
    #[serde(default)]
    delay_ms: u32,
    /// The lowest with video, unless the stream has this one.
    quality: Option<Quality>,
    /// A tab that connects again under the same number keeps its session.
    player: Option<u64>,
    /// The [`VERSION`] that the tab needs; whoever names none gets this node's.
    version: Option<u8>,
    /// Whether it is such a second tab.
    #[serde(default)]
    helper: bool,
    /// For an extra socket, the secret of its session and its number.
    session: Option<u64>,
    socket: Option<u8>,
}

/// Why a session ends.
enum End {
    /// The tab is told this status and reason.
    Refused(StatusCode, String),
    /// The tab is gone, too slow, or broke the protocol; or the node stops.
    Closed,
}

impl From<Refusal> for End {
    fn from(refusal: Refusal) -> End {
        Denial::from(refusal).into()
    }
}

impl From<Denial> for End {
    fn from(denial: Denial) -> End {
        let status = match denial.is_temporary() {
            true => StatusCode::SERVICE_UNAVAILABLE,
            false => StatusCode::FORBIDDEN,
        };
        End::Refused(status, denial.to_string())
    }
}

impl From<Closed> for End {
    fn from(_: Closed) -> End {
        End::Closed
    }
}

pub(super) async fn connect(
    State(streaming): State<Arc<Streaming>>,
    request: Result<Query<Request>, QueryRejection>,
    from: Option<Extension<Visitor>>,
    on_host: Option<Extension<OnHost>>,
    by_bbr: Option<Extension<ByBbr>>,
    upgrade: WebSocketUpgrade,
) -> Result<Response, Refused> {
    let Query(request) = request.map_err(bad_request)?;
    let (from, is_on_host) = (from.map(|it| it.0), on_host.is_some());
    let upgrade = (upgrade.max_message_size(MAX_TO_NODE_BYTES))
        .max_frame_size(MAX_TO_NODE_BYTES)
        .read_buffer_size(MAX_TO_NODE_BYTES);
    Ok(upgrade.on_upgrade(async move |mut socket| {
        if let Some((secret, number)) = request.session.zip(request.socket) {
            streaming
                .tabs()
                .switchboard
                .connect(secret, (number, socket));
        } else if let Err(End::Refused(status, why)) = serve(
            streaming,
            &mut socket,
            request,
            from,
            is_on_host,
            by_bbr.is_some(),
        )
        .await
        {
            let text = json!({ "status": status.as_u16(), "error": why });
            let farewell = async {
                socket.send(Message::text(text.to_string())).await?;
                socket.send(Message::Close(None)).await
            };
            // It is closed in any case.
            let _ = timeout(TIMEOUT, farewell).await;
        }
    }))
}

/// A place under the viewer limit, until this is dropped.
struct Admission {
    tickets: Arc<Tickets>,
    viewer: Viewer,
    lost: oneshot::Receiver<()>,
}

impl Drop for Admission {
    fn drop(&mut self) {
        if self.lost.try_recv() == Err(TryRecvError::Empty) {
            self.tickets.release(self.viewer);
        }
    }
}

struct Session<'a> {
    /// A session must not keep a node from stopping.
    streaming: Weak<Streaming>,
    tabs: Arc<Tabs>,
    sockets: Sockets<'a>,
    ticket: Ticket,
    admission: Admission,
    from: Option<Visitor>,
    is_on_host: bool,
    has_bbr: bool,
    is_helper: bool,
    /// Whether it was the streamer's own tab at the last check.
    is_own: bool,
    /// The pings that it has not answered, and the checks in a row at which it was detached.
    pings: u64,
    detached_checks: u8,
    stun: Option<StunAddress>,
    begun: Time,
    lagged_at: Option<Time>,
    /// The state of the rate limit on its requests.
    request_at: Instant,
    is_muted: bool,
}

/// A tab's part in one quality.
struct Feed {
    player: Player<Proven>,
    member: Member,
    link: LinkName,
    stream: Stream,
    is_source: bool,
    /// The quality that it moves to at that one's next keyframe.
    moves_to: Option<(Quality, Player<Proven>)>,
}

async fn serve(
    streaming: Arc<Streaming>,
    socket: &mut WebSocket,
    request: Request,
    from: Option<Visitor>,
    is_on_host: bool,
    has_bbr: bool,
) -> Result<(), End> {
    let tickets = streaming.tickets().clone();
    let ticket = tickets.accept(&request.ticket)?;
    if let Some(other) = request.version.filter(|it| *it != VERSION) {
        streaming.tabs().note_other_version(other);
        return Err(End::Refused(StatusCode::UPGRADE_REQUIRED, RELOAD.into()));
    }
    let number = request.player.or_else(|| getrandom::u64().ok());
    let viewer = tickets.admit_tab(&ticket, number.ok_or(End::Closed)?, from)?;
    let lost = tickets.occupy(viewer);
    let admission = Admission {
        tickets,
        viewer,
        lost,
    };

    let mut session = Session {
        streaming: Arc::downgrade(&streaming),
        tabs: streaming.tabs().clone(),
        sockets: Sockets::new(socket),
        ticket,
        admission,
        from,
        is_on_host,
        has_bbr,
        is_helper: request.helper,
        is_own: false,
        pings: 0,
        detached_checks: 0,
        stun: streaming.tabs().stun().await,
        begun: streaming.tabs().now(),
        lagged_at: None,
        request_at: Instant::now(),
        is_muted: false,
    };
    drop(streaming);
    session.send_heartbeat(Condition::default());
    session.send_time(session.begun);
    let behind = Duration::from_millis(request.delay_ms.into());
    let mut feed = session.feed(request.quality, behind).await?;
    feed.player = feed.player.within(session.tabs.backlog());
    let (mut checks, mut heard) = (interval(CHECK_EVERY), Instant::now());
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            _ = checks.tick() => {
                session.check(&feed, heard)?;
                session.tell_qualities(&feed).await;
            }
            played = feed.player.next() => {
                let segment = played.ok_or(End::Closed)?.piece;
                feed.member.offer(&segment.coded, segment.bytes);
                session.prepare_move(&mut feed, segment.coded.number).await;
            }
            Some(played) = async { feed.moves_to.as_mut()?.1.next().await } => {
                if let Some((quality, player)) = feed.moves_to.take_if(|_| played.piece.random_access) {
                    feed.player.continue_as(player);
                    feed.link.1 = Some(quality);
                    feed.member.change(feed.link, feed.stream.in_quality(feed.link.1));
                    feed.member.offer(&played.piece.coded, played.piece.bytes);
                    session.greet(&feed);
                }
            }
            message = poll_fn(|cx| session.poll_exchange(cx, &feed.member)) => {
                heard = Instant::now();
                match message? {
                    Message::Binary(bytes) => feed.member.receive(&bytes).map_err(|_| End::Closed)?,
                    Message::Text(text) => session.grant(&feed.member, &text)?,
                    Message::Pong(_) if session.take_ping() => {}
                    _ => return Err(End::Closed),
                }
            }
        }
    }
}

impl Session<'_> {
    /// Begins a quality, this far behind its newest segment.
    async fn feed(&mut self, wanted: Option<Quality>, behind: Duration) -> Result<Feed, End> {
        let (streaming, number) = (
            self.streaming.upgrade().ok_or(End::Closed)?,
            self.ticket.terms.stream,
        );
        let stream = streaming.stream_for_tabs(number).ok_or(Refusal::Foreign)?;
        let playback = streaming.playback();
        let proven = match self.is_helper {
            true => (playback.quality(number, Rendition::Low.quality(), 0).await)
                .map(|it| (it, Some(Rendition::Low.quality()))),
            false => playback.proven(number, wanted, behind).await.ok(),
        };
        let (player, quality) = proven.ok_or(End::Closed)?;
        let mut id = self.ticket.terms.id;
        if streaming
            .channel()
            .is_some_and(|it| it.forbids_relaying(id))
        {
            // Alone in its audience, it is paired with nobody.
            id = getrandom::u64().map_err(|_| End::Closed)?;
        }
        let link = ((number, audience_of(id)), quality);
        let member = self.tabs.join(
            link,
            stream.in_quality(quality),
            self.from.map(|it| it.0),
            self.is_on_host,
        );
        if self.is_helper {
            member.note_helper();
        }
        let source = streaming
            .handle()
            .network()
            .publishers()
            .get(usize::from(number))
            .map(|it| it.stream);
        let feed = Feed {
            player,
            member,
            link,
            stream,
            is_source: source == Some(streaming.handle().id()),
            moves_to: None,
        };
        self.greet(&feed);
        Ok(feed)
    }

    fn greet(&mut self, feed: &Feed) {
        let rendition = Rendition::of(feed.link.1);
        let quality = feed.link.1.filter(|_| rendition.is_none());
        let text = json!({ "quality": quality, "rendition": rendition, "is_source": feed.is_source, "version": VERSION });
        self.sockets.send_json(text);
    }

    /// Tells the hub which qualities the tab can get, if the stream has any.
    async fn tell_qualities(&mut self, feed: &Feed) -> Option<()> {
        feed.link
            .1
            .filter(|_| Rendition::of(feed.link.1).is_none())?;
        let streaming = self.streaming.upgrade()?;
        let (_, offered) = streaming.playback().show(self.ticket.terms.stream).await;
        feed.member.set_qualities(Qualities {
            offered: offered
                .iter()
                .map(|it| (it.quality, it.bits_per_s))
                .collect(),
            is_muted: self.is_muted,
        });
        Some(())
    }

    /// Reads the quality that the tab belongs in, if it has another, after this segment.
    async fn prepare_move(&mut self, feed: &mut Feed, after: SegmentNumber) -> Option<()> {
        let present = feed.link.1?;
        let placed = feed.member.condition().quality.filter(|it| *it != present);
        feed.moves_to.take_if(|it| Some(it.0) != placed);
        let placed = placed.filter(|_| feed.moves_to.is_none())?;
        let (streaming, stream) = (self.streaming.upgrade()?, self.ticket.terms.stream);
        let player = streaming.playback().quality(stream, placed, after).await?;
        feed.moves_to = Some((placed, player));
        Some(())
    }

    fn grant(&mut self, member: &Member, request: &str) -> Result<(), End> {
        let now = Instant::now();
        self.request_at = self.request_at.max(now) + REQUEST_EVERY;
        let request = serde_json::from_str(request).ok();
        match request.filter(|_| self.request_at <= now + REQUEST_EVERY * REQUESTS_AT_ONCE) {
            Some(TabRequest::Busy) => member.note_busy(),
            Some(TabRequest::Stalled) => member.note_stall(),
            Some(TabRequest::Pin(quality)) => member.pin(quality),
            Some(TabRequest::Muted(is_muted)) => self.is_muted = is_muted,
            None => return Err(End::Closed),
        }
        Ok(())
    }

    fn charge(&self, bytes: usize) -> Result<(), Refusal> {
        match self.is_own {
            true => self
                .admission
                .tickets
                .charge_session(self.admission.viewer, bytes),
            false => self.admission.tickets.charge(self.admission.viewer, bytes),
        }
    }

    /// Whether a ping was unanswered.
    fn take_ping(&mut self) -> bool {
        let was_unanswered = self.pings > 0;
        self.pings = self.pings.saturating_sub(1);
        was_unanswered
    }

    fn check(&mut self, feed: &Feed, heard: Instant) -> Result<(), End> {
        let is_stuck = self
            .sockets
            .unflushed()
            .is_some_and(|since| since.elapsed() > TIMEOUT);
        let is_needless = self.is_helper && self.tabs.plan().low_bits_per_s.is_none();
        if is_stuck || is_needless || heard.elapsed() > TIMEOUT {
            return Err(End::Closed);
        }
        let Admission {
            tickets, viewer, ..
        } = &self.admission;
        let condition = feed.member.condition();
        self.is_own = condition.is_own;
        tickets.check_again(&self.ticket)?;
        if condition.waits && tickets.is_overfull() {
            return Err(Refusal::Full.into());
        }
        tickets.admit_tab(&self.ticket, viewer.1, self.from)?;
        let lags =
            std::mem::replace(&mut self.lagged_at, condition.lagged_at).zip(condition.lagged_at);
        if !self.has_bbr
            && lags.is_some_and(|(before, last)| before < last && last < before + LAGS_WITHIN)
        {
            self.sockets
                .widen(&self.tabs.switchboard, condition.bits_per_s);
        }
        let checks = if condition.is_detached {
            self.detached_checks
        } else {
            0
        };
        self.detached_checks = (checks + u8::from(condition.is_detached)) % DETACHED_CHECKS;
        if checks == 0 {
            self.pings += 1;
            self.sockets.ping();
            self.send_heartbeat(condition);
        }
        Ok(())
    }

    fn send_heartbeat(&mut self, condition: Condition) {
        let (secret, extra_sockets) = self.sockets.granted().unzip();
        let heartbeat = Heartbeat {
            stun_host: self.stun.as_ref().and_then(|it| it.host.clone()),
            stun_port: self.stun.as_ref().map(|it| it.port),
            address: (self.from.map(|it| it.0)).filter(|it| it.is_ipv4() && self.stun.is_none()),
            waits: condition.waits,
            bottleneck: condition.bottleneck,
            is_short: self.tabs.spare_bits_per_s().is_some(),
            lowered_bits_per_s: (self.streaming.upgrade())
                .and_then(|it| it.adaptive()?.lowering(Rendition::Top).lowered()),
            helps: condition.helps,
            adapts: self.admission.tickets.adapts(),
            session: secret.map(|it| it.to_string()),
            extra_sockets: extra_sockets.unwrap_or(0),
        };
        self.sockets.send_json(json!(heartbeat));
    }

    fn send_time(&mut self, at: Time) {
        let sent_ms = at.since(self.begun).as_millis() as u64;
        self.sockets.send_json(json!({ "sent_ms": sent_ms }));
    }

    /// Sends as much as the sockets take, until the tab says something.
    fn poll_exchange(&mut self, cx: &mut Context, member: &Member) -> Poll<Result<Message, End>> {
        if self.admission.lost.poll_unpin(cx).is_ready() {
            return Poll::Ready(Err(End::Closed));
        }
        while self.sockets.poll_ready(cx)?.is_ready()
            && let Poll::Ready(outgoing) = member.poll_next(cx)
        {
            if let Some(at) = outgoing.offered {
                self.send_time(at);
            }
            match outgoing.payload_bytes {
                0 if outgoing.is_padding => self.sockets.send_shard(outgoing.message)?,
                0 => self.sockets.send(Message::Binary(outgoing.message)),
                bytes => {
                    self.charge(bytes)?;
                    self.sockets.send_shard(outgoing.message)?;
                }
            }
        }
        self.sockets.poll_receive(cx).map_err(End::from)
    }
}
