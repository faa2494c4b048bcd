//! The channel of `hamlet live`: what it keeps from one show to the next, and the sources that may begin a show.

pub mod addresses;
pub(crate) mod health;
pub(crate) mod profile;
pub mod reach;
mod stored;
pub mod tunnel;
#[cfg(test)]
mod weeks;

use crate::chat::{Moderation, Room};
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis},
    error::{Failure, Kind},
    os::clock,
    tasks::blocking,
    text::one_line,
};
use hamlet_media::ts::trailer::{About, MAX_TITLE_BYTES};
use hamlet_overlay::{base::hash::Domain, network::view::StreamNumber};
use hamlet_peer::{
    config::Origin,
    storage::data::{Folder, write_private},
};
use hamlet_transport::swarm::is_local;
use hamlet_video::{ingest::Input, show::Phase};
use health::Samples;
use profile::Identity;
use reach::{Question, Reach};
use serde::{Deserialize, Serialize};
use std::{
    fmt,
    net::{IpAddr, UdpSocket},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use stored::{Stored, random_key};
use tokio::sync::{mpsc, watch};
use tracing::{info, warn};

/// How long a token that works once may wait for that.
const PASS_TIMEOUT: Duration = Duration::from_secs(60);

/// What `hamlet live` was started with.
#[derive(Clone, Copy, Default)]
pub struct Options {
    pub is_private: bool,
    pub relays: bool,
    pub chat: bool,
    pub recording: bool,
    pub offer_shows: bool,
    /// Whether viewers get the stream's own rate even if some then have to wait.
    pub fixed_rate: bool,
    /// Whether its keys are to be replaced.
    pub new_keys: bool,
    /// Whether the streamer has agreed in advance that the router forwards its ports.
    pub forward_ports: bool,
    /// The same for a certificate, and its authority's terms.
    pub accepts_terms: bool,
    /// Whether viewers come through a front, so that the certificate is for its address.
    pub has_front: bool,
}

/// What a token that works once opens.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    /// The recording of this show.
    Download(u64),
    /// The admin page.
    Admin,
}

/// A switch of the admin page. It overrides its option until the two agree.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Switch {
    Chat,
    Recording,
    OfferShows,
    AdaptiveRate,
}

/// What the admin page says of the machine on which the channel runs.
#[derive(Clone, Default)]
pub struct Setup {
    pub sources: Sources,
    /// The address for viewers who run a node, and the site at which the streamer opens pages.
    pub join: String,
    pub own_site: String,
    /// What limits its link, if that has no HTTPS.
    pub caution: Option<&'static str>,
    pub question: Question,
    /// Whether a tunnel may serve the page: no option names another site or a certificate.
    pub may_tunnel: bool,
    /// The port of its pages, unless `--web-listen` leaves out `localhost`.
    pub localhost_port: Option<u16>,
    pub reach: Reach,
    /// Its site on the Internet if the router forwards one, and that in the LAN if the LAN may not reach the other.
    pub forwarded: Option<String>,
    pub lan: Option<String>,
    pub free_bytes: Option<u64>,
}

/// The secrets with which an encoder and a browser publish.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Sources {
    /// What OBS calls server and stream key; the first is the whole address unless it is one of RTMP.
    pub encoder_server: Option<String>,
    pub encoder_key: Option<String>,
    /// The page from which a browser publishes.
    pub studio: String,
}

/// The state of a channel.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChannelStatus {
    pub title: String,
    pub live: bool,
    /// That of the last show, if there was one.
    pub phase: Option<Phase>,
    /// When the last show stopped; `None` during a show and before the first.
    pub ended_unix_ms: Option<u64>,
    /// The estimate of its viewers at all nodes.
    pub audience: u32,
    /// Whether somebody on the Internet has connected to its page.
    pub reached_from_outside: bool,
    pub reach: Reach,
    /// Whether the tabs of its page may relay to each other.
    pub tabs_relay: bool,
    /// Whether it takes a link to watch.
    pub private: bool,
}

/// What a browser records, and whether its video is H.264.
pub struct Recording {
    pub input: Input,
    pub is_h264: bool,
}

pub struct Channel {
    /// Locked while any of its files is written.
    path: Mutex<PathBuf>,
    stream: StreamNumber,
    /// Whether the tabs of its page relay to each other.
    pub relays: bool,
    recordings: mpsc::Sender<Recording>,
    state: Mutex<State>,
    identity: Mutex<Identity>,
    samples: Mutex<Samples>,
    chat: Mutex<Room>,
    setup: Mutex<Setup>,
    /// Whether the router may forward its ports.
    forwarding: watch::Sender<bool>,
    options: Options,
    /// When it was opened, also in milliseconds since 1970.
    opened: (Instant, u64),
}

struct State {
    stored: Stored,
    /// Whether the file has that.
    is_saved: bool,
    live: bool,
    /// When the last segment came.
    heard: Option<Instant>,
    audience: u32,
    reached_from_outside: bool,
    accepts_terms: Option<bool>,
    /// The tunnel of this run, and whether the streamer has refused to trust it.
    tunnel: Option<Origin>,
    refuses_tunnel: bool,
    /// The id of the tickets that its page gives out.
    ticket_id: u64,
    /// The tokens that work once and are unused, with what they open and when they were made.
    passes: Vec<(String, Pass, Instant)>,
}

/// A title as it is shown: one line without control characters.
pub fn parse_title(text: &str) -> Result<String, String> {
    let title = one_line(text);
    match title.len() {
        ..=MAX_TITLE_BYTES => Ok(title),
        bytes => Err(format!(
            "a title has up to {MAX_TITLE_BYTES} bytes in UTF-8, and this one has {bytes}"
        )),
    }
}

/// The time that it takes to compare hashes tells nothing of a key.
fn is_same_key(one: &str, other: &str) -> bool {
    Domain::Payload.hash_one(one.as_bytes()) == Domain::Payload.hash_one(other.as_bytes())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Channel {
    /// Opens the channel of a stream in a folder, or creates it. Returns what browsers publish to it, too.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn open(
        folder: &Folder,
        stream: StreamNumber,
        options: Options,
        forwarding: watch::Sender<bool>,
        mut chat: Room,
        diagnoses: &Diagnoses,
    ) -> Result<(Channel, mpsc::Receiver<Recording>), Failure> {
        let path = folder.channel();
        let mut stored = Stored::read(&path)?;
        let mut is_saved = !stored.admin_key.is_empty() && !options.new_keys;
        if options.new_keys {
            stored.replace_keys()?;
        }
        if stored.admin_key.is_empty() {
            stored.admin_key = random_key::<16>()?;
        }
        for (switch, option) in [
            (&mut stored.chat, options.chat),
            (&mut stored.recording, options.recording),
            (&mut stored.offer_shows, options.offer_shows),
            (&mut stored.adaptive_rate, !options.fixed_rate),
        ] {
            is_saved &= switch.take_if(|it| *it == option).is_none();
        }
        chat.set_open(stored.chat.unwrap_or(options.chat) && !chat.has_lost_bans());
        forwarding.send_replace(options.forward_ports || stored.forwards_ports == Some(true));
        let state = State {
            ticket_id: stored.derive_id("ticket id"),
            accepts_terms: options
                .accepts_terms
                .then_some(true)
                .or(*stored.terms(options.has_front)),
            tunnel: None,
            refuses_tunnel: false,
            stored,
            is_saved,
            heard: None,
            live: false,
            audience: 0,
            reached_from_outside: false,
            passes: Vec::new(),
        };
        let (recordings, published) = mpsc::channel(1);
        let channel = Channel {
            path: path.into(),
            stream,
            relays: options.relays,
            recordings,
            state: state.into(),
            identity: Identity::read(folder.path(), diagnoses).into(),
            samples: Mutex::default(),
            chat: chat.into(),
            setup: Mutex::default(),
            forwarding,
            options,
            opened: (Instant::now(), clock::now_unix_ms()),
        };
        // A full disk prevents no show: this is tried again, and reported then. But a restart must not bring old keys back.
        if let (Err(failure), true) = (channel.save(), options.new_keys) {
            return Err(failure);
        }
        Ok((channel, published))
    }

    pub fn stream(&self) -> StreamNumber {
        self.stream
    }

    pub fn status(&self) -> ChannelStatus {
        let reach = self.setup().reach.clone();
        let state = self.state();
        let since_end = state
            .stored
            .ended_unix_ms
            .map(|it| Duration::from_millis(it.abs_diff(clock::now_unix_ms())));
        let phase = state
            .heard
            .map(|it| it.elapsed())
            .or(since_end)
            .map(Phase::after);
        ChannelStatus {
            phase: if state.live {
                phase
            } else {
                phase.map(|it| it.max(Phase::Interrupted))
            },
            title: state.stored.title.clone(),
            live: state.live,
            ended_unix_ms: state.stored.ended_unix_ms.filter(|_| !state.live),
            audience: state.audience,
            reached_from_outside: state.reached_from_outside,
            reach,
            tabs_relay: self.relays,
            private: self.is_private(),
        }
    }

    /// What its segments say of their show.
    pub fn about(&self) -> About {
        let state = self.state();
        About {
            title: state.stored.title.clone(),
            audience: state.audience,
        }
    }

    /// It blocks.
    pub fn set_title(&self, text: &str) -> Result<(), Failure> {
        let title = parse_title(text).map_err(|error| Failure::new(Kind::Input, error))?;
        self.change(|stored| stored.title = title);
        self.save_change()
    }

    pub fn set_audience(&self, audience: u32) {
        self.state().audience = audience;
        self.samples().note_audience(self.now_unix_ms(), audience);
    }

    /// Notes that a show goes on now, or has just ended. After a crash, it has ended when this was last called.
    pub fn set_live(self: &Arc<Self>, live: bool) {
        self.state().live = live;
        self.change(|stored| stored.ended_unix_ms = Some(clock::now_unix_ms()));
        tokio::spawn(self.clone().save_changes());
    }

    pub fn note_video(&self, heard: Option<Instant>) {
        self.state().heard = heard;
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub async fn save_changes(self: Arc<Self>) {
        let is_live = self.state().live;
        if let (Err(error), false) = (blocking(move || self.save()).await, is_live) {
            warn!("the end of the show is not stored: {error}");
        }
    }

    /// Notes that somebody has connected from this address, which may be one of this machine's.
    pub fn visited_from(&self, ip: IpAddr) {
        let is_outside = !is_local(ip) && UdpSocket::bind((ip.to_canonical(), 0)).is_err();
        if is_outside && !std::mem::replace(&mut self.state().reached_from_outside, true) {
            info!("confirmed: the channel's page is reachable from the Internet");
        }
    }

    pub fn ticket_id(&self) -> u64 {
        self.state().ticket_id
    }

    /// Whether tabs with this ticket may not relay, whatever their page was told before a restart.
    pub fn forbids_relaying(&self, ticket_id: u64) -> bool {
        // Those that its page has given out differ by the number of revocations.
        !self.relays && (self.is_private() || ticket_id.abs_diff(self.ticket_id()) >> 32 == 0)
    }

    /// The id of the link of the streamer's own tools. New keys replace it.
    pub fn own_link_id(&self) -> u64 {
        self.state().stored.derive_id("own link")
    }

    pub fn is_private(&self) -> bool {
        self.options.is_private
    }

    /// Has the page give out tickets with another id, since those with this one are revoked.
    pub fn replace_ticket_id(&self, revoked: u64) {
        self.state().ticket_id = revoked.wrapping_add(1);
    }

    pub fn stream_key(&self) -> String {
        self.state().stored.stream_key.clone()
    }

    pub fn studio_ticket(&self) -> String {
        self.state().stored.studio_ticket.clone()
    }

    /// Where a browser with this ticket sends its recordings, if the ticket is right.
    pub fn studio(&self, ticket: &str) -> Option<mpsc::Sender<Recording>> {
        is_same_key(ticket, &self.studio_ticket()).then(|| self.recordings.clone())
    }

    pub fn admin_key(&self) -> String {
        self.state().stored.admin_key.clone()
    }

    pub fn is_admin_key(&self, key: &str) -> bool {
        is_same_key(key, &self.admin_key())
    }

    pub fn moderator_key(&self) -> Option<String> {
        self.state().stored.moderator_key.clone()
    }

    pub fn is_moderator_key(&self, key: &str) -> bool {
        self.moderator_key().is_some_and(|it| is_same_key(key, &it))
    }

    /// Revokes the moderators' key, and makes a new one if there are to be any. It blocks.
    pub fn set_moderators(&self, exist: bool) -> Result<(), Failure> {
        let key = exist.then(random_key::<16>).transpose()?;
        self.change(|stored| stored.moderator_key = key);
        self.save_change()
    }

    /// A token that opens this once.
    pub fn allow_once(&self, pass: Pass) -> Result<String, Failure> {
        let (token, passes) = (random_key::<16>()?, &mut self.state().passes);
        passes.retain(|(_, other, at)| *other != pass && at.elapsed() < PASS_TIMEOUT);
        passes.push((token.clone(), pass, Instant::now()));
        Ok(token)
    }

    /// What such a token opens.
    pub fn redeem(&self, token: &str) -> Option<Pass> {
        let passes = &mut self.state().passes;
        let (_, pass, at) = passes
            .extract_if(.., |it| is_same_key(token, &it.0))
            .next()?;
        (at.elapsed() < PASS_TIMEOUT).then_some(pass)
    }

    pub fn is_on(&self, switch: Switch) -> bool {
        match switch {
            Switch::Chat => lock(&self.chat).is_open(),
            Switch::Recording => self
                .state()
                .stored
                .recording
                .unwrap_or(self.options.recording),
            Switch::OfferShows => self
                .state()
                .stored
                .offer_shows
                .unwrap_or(self.options.offer_shows),
            Switch::AdaptiveRate => self
                .state()
                .stored
                .adaptive_rate
                .unwrap_or(!self.options.fixed_rate),
        }
    }

    /// Stores a switch, and opens or closes the chat. It blocks.
    pub fn switch(&self, switch: Switch, is_on: bool) -> Result<(), Failure> {
        let unless = |option| Some(is_on).filter(|it| *it != option);
        self.change(|stored| match switch {
            Switch::Chat => stored.chat = unless(self.options.chat),
            Switch::Recording => stored.recording = unless(self.options.recording),
            Switch::OfferShows => stored.offer_shows = unless(self.options.offer_shows),
            Switch::AdaptiveRate => stored.adaptive_rate = unless(!self.options.fixed_rate),
        });
        if switch == Switch::Chat {
            lock(&self.chat).set_open(is_on);
        }
        self.save_change()
    }

    pub fn setup(&self) -> MutexGuard<'_, Setup> {
        lock(&self.setup)
    }

    /// The time by a clock that never goes back.
    pub fn now_unix_ms(&self) -> u64 {
        self.opened.1 + self.opened.0.elapsed().as_millis() as u64
    }

    pub fn name(&self) -> String {
        self.identity().profile.name.clone()
    }

    /// Nothing else is to be locked while this is held.
    pub fn identity(&self) -> MutexGuard<'_, Identity> {
        lock(&self.identity)
    }

    /// It blocks, but holds no viewer up.
    pub fn change_identity(
        &self,
        change: impl FnOnce(&mut Identity) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let _writing = lock(&self.path);
        let mut identity = self.identity().clone();
        change(&mut identity).map(|()| *self.identity() = identity)
    }

    /// It takes effect at once, and then blocks.
    pub fn moderate(&self, moderation: Moderation) -> Result<(), Failure> {
        let name = self.name();
        self.chat()?
            .moderate(self.now_unix_ms(), &name, moderation)?;
        self.save_change()
    }

    pub fn samples(&self) -> MutexGuard<'_, Samples> {
        lock(&self.samples)
    }

    pub fn chat(&self) -> Result<MutexGuard<'_, Room>, Failure> {
        let chat = Some(lock(&self.chat)).filter(|it| it.is_open());
        chat.ok_or_else(|| {
            Failure::new(
                Kind::Refused,
                "the chat is off; --chat or the admin page turns it on",
            )
        })
    }

    fn change(&self, change: impl FnOnce(&mut Stored)) {
        let mut state = self.state();
        change(&mut state.stored);
        state.is_saved = false;
    }

    /// Writes the files that lag behind. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn save(&self) -> Result<(), Failure> {
        let path = lock(&self.path);
        let save_chat = lock(&self.chat).saver();
        let chat = save_chat.map_or(Ok(()), |save| save());
        if chat.is_err() {
            lock(&self.chat).is_saved = false;
        }
        if std::mem::replace(&mut self.state().is_saved, true) {
            return chat;
        }
        let text = serde_json::to_string_pretty(&self.state().stored)
            .map_err(|error| Failure::new(Kind::Failed, error))?;
        write_private(&path, &(text + "\n"), true)
            .inspect_err(|_| self.state().is_saved = false)?;
        chat
    }

    /// The same after a change. A failure says that it is in effect all the same.
    #[expect(clippy::disallowed_methods, reason = "its callers are listed")]
    fn save_change(&self) -> Result<(), Failure> {
        self.save()
            .map_err(|it| Failure::new(it.kind, Diagnosis::not_stored(&it)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

impl fmt::Debug for Channel {
    /// Leaves the keys out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Channel").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open_in(path: PathBuf, options: Options) -> Channel {
        let folder = Folder::at(path);
        folder.create().unwrap();
        let (chat, _) = crate::chat::tests::open(folder.path());
        Channel::open(
            &folder,
            0,
            options,
            watch::Sender::default(),
            chat,
            &Diagnoses::default(),
        )
        .unwrap()
        .0
    }

    #[test]
    fn a_switch_overrides_its_option_until_the_two_agree() {
        let folder = tempfile::tempdir().unwrap();
        let open = |chat| {
            open_in(
                folder.path().into(),
                Options {
                    chat,
                    ..Options::default()
                },
            )
        };
        open(true).switch(Switch::Chat, false).unwrap();
        let starts = [true, true, false, true].map(|option| open(option).chat().is_ok());
        assert_eq!(starts, [false, false, false, true]);
    }

    #[test]
    fn a_restart_keeps_the_ticket_id_and_may_forbid_its_tabs_to_relay() {
        let folder = tempfile::tempdir().unwrap();
        let open = |name, relays| {
            open_in(
                folder.path().join(name),
                Options {
                    relays,
                    ..Options::default()
                },
            )
        };
        let (before, after, other) = (open("a", true), open("a", false), open("b", true));
        let id = before.ticket_id();
        assert_eq!(after.ticket_id(), id);
        assert!(after.forbids_relaying(id) && !before.forbids_relaying(id));
        assert!(after.forbids_relaying(id.wrapping_add(1)));
        assert!(!after.forbids_relaying(other.ticket_id()));
    }

    #[test]
    fn new_keys_replace_every_secret_and_keep_title_and_switches() {
        let folder = tempfile::tempdir().unwrap();
        let open = |new_keys| {
            let options = Options {
                recording: true,
                new_keys,
                ..Options::default()
            };
            open_in(folder.path().into(), options)
        };
        let secrets = |it: &Channel| {
            let own = it.own_link_id().to_string();
            [it.stream_key(), it.studio_ticket(), it.admin_key(), own]
        };
        let old = open(false);
        old.set_title("Friday").unwrap();
        old.set_moderators(true).unwrap();
        old.switch(Switch::Recording, false).unwrap();
        let (new, later) = (open(true), open(false));
        assert!(secrets(&old).iter().all(|it| !secrets(&new).contains(it)));
        assert_eq!(secrets(&new), secrets(&later));
        assert_eq!(later.moderator_key(), None);
        assert!(later.status().title == "Friday" && !later.is_on(Switch::Recording));
    }

    #[test]
    fn a_title_is_one_line_that_fits_into_a_packet() {
        assert_eq!(
            parse_title(" Friday\r\n\tnight\u{1b} <b>").unwrap(),
            "Friday night <b>"
        );
        assert!(parse_title(&"ü".repeat(87)).is_ok());
        assert!(
            parse_title(&"ü".repeat(88))
                .unwrap_err()
                .contains("has 176")
        );
    }
}
