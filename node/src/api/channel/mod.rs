//! The channel of `hamlet live`: what it keeps from one show to the next, and the sources that may begin a show.

pub(crate) mod health;
pub(crate) mod profile;

use crate::{
    chat::{Moderation, Room},
    diagnosis::Diagnoses,
    error::{Failure, Kind},
    media::{
        ingest::Input,
        show::Phase,
        ts::trailer::{About, MAX_TITLE_BYTES},
    },
    os::clock,
    storage::data::{Folder, PrivateFileError, read_private, write_private},
    tasks::blocking,
    text::one_line,
    transport::swarm::is_local,
};
use data_encoding::HEXLOWER;
use hamlet_overlay::{base::hash::Domain, network::view::StreamNumber};
use health::Samples;
use profile::Identity;
use serde::{Deserialize, Serialize};
use std::{
    fmt, io,
    net::{IpAddr, UdpSocket},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::sync::mpsc;
use tracing::{info, warn};

const FORMAT: u32 = 1;

/// The content of `channel.json`.
#[derive(Clone, Serialize, Deserialize)]
struct Stored {
    format: u32,
    title: String,
    /// The stream key of RTMP, and the ticket with which a browser publishes.
    stream_key: String,
    studio_ticket: String,
    /// The key of the streamer's page. Release 0.1.0 has none.
    #[serde(default)]
    admin_key: String,
    ended_unix_ms: Option<u64>,
}

/// The state of a channel.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ChannelStatus {
    pub title: String,
    pub live: bool,
    /// That of the last show, if there was one.
    #[serde(default)]
    pub phase: Option<Phase>,
    /// When the last show stopped; `None` during a show and before the first.
    pub ended_unix_ms: Option<u64>,
    /// The estimate of its viewers at all nodes.
    pub audience: u32,
    /// Whether somebody on the Internet has connected to its page.
    pub reached_from_outside: bool,
    /// Whether the tabs of its page may relay to each other.
    #[serde(default)]
    pub tabs_relay: bool,
}

/// What a browser records, and whether its video is H.264.
pub(crate) struct Recording {
    pub input: Input,
    pub is_h264: bool,
}

pub(crate) struct Channel {
    /// Locked while any of its files is written.
    path: Mutex<PathBuf>,
    stream: StreamNumber,
    /// Whether the tabs of its page relay to each other.
    pub relays: bool,
    recordings: mpsc::Sender<Recording>,
    state: Mutex<State>,
    identity: Mutex<Identity>,
    samples: Mutex<Samples>,
    chat: Option<Mutex<Room>>,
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
    /// The id of the tickets that its page gives out.
    ticket_id: u64,
}

/// A title as it is shown: one line without control characters.
pub(crate) fn parse_title(text: &str) -> Result<String, String> {
    let title = one_line(text);
    match title.len() {
        ..=MAX_TITLE_BYTES => Ok(title),
        bytes => Err(format!(
            "a title has up to {MAX_TITLE_BYTES} bytes in UTF-8, and this one has {bytes}"
        )),
    }
}

fn random<const BYTES: usize>() -> Result<[u8; BYTES], Failure> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).map_err(|error| Failure::new(Kind::Failed, error))?;
    Ok(bytes)
}

/// The time that it takes to compare hashes tells nothing of a key.
fn is_same_key(one: &str, other: &str) -> bool {
    Domain::Payload.hash_one(one.as_bytes()) == Domain::Payload.hash_one(other.as_bytes())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Stored {
    /// It outlasts a restart, so that open tabs pair with new ones.
    fn first_ticket_id(&self) -> u64 {
        let hash = Domain::Payload.hash_one(format!("ticket id {}", self.studio_ticket).as_bytes());
        u64::from_be_bytes(std::array::from_fn(|at| hash.0[at]))
    }

    /// Reads the file, or makes new keys if it is missing.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    fn read(path: &Path) -> Result<Stored, Failure> {
        let text = match read_private(path) {
            Err(PrivateFileError::Io { error, .. }) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Stored {
                    format: FORMAT,
                    title: String::new(),
                    stream_key: HEXLOWER.encode(&random::<12>()?),
                    studio_ticket: HEXLOWER.encode(&random::<16>()?),
                    admin_key: String::new(),
                    ended_unix_ms: None,
                });
            }
            text => text?,
        };
        let read = serde_json::from_str::<Stored>(text.trim_start_matches('\u{feff}'));
        let checked = read.map_err(|error| error.to_string()).and_then(|stored| {
            let is_key =
                |key: &str| key.len() >= 16 && key.bytes().all(|it| it.is_ascii_alphanumeric());
            if stored.format != FORMAT {
                return Err(format!(
                    "format {} is that of a newer version",
                    stored.format
                ));
            }
            if !is_key(&stored.stream_key)
                || !is_key(&stored.studio_ticket)
                || !(stored.admin_key.is_empty() || is_key(&stored.admin_key))
            {
                return Err("a key needs at least 16 letters and digits".to_owned());
            }
            Ok(Stored {
                title: parse_title(&stored.title)?,
                ..stored
            })
        });
        checked.map_err(|error| {
            let text = format!(
                "{}: {error}; delete the file to get new keys for publishing",
                path.display()
            );
            Failure::new(Kind::Configuration, text)
        })
    }
}

impl Channel {
    /// Opens the channel of a stream in a folder, or creates it. Returns what browsers publish to it, too.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn open(
        folder: &Folder,
        stream: StreamNumber,
        relays: bool,
        chat: Option<Room>,
        diagnoses: &Diagnoses,
    ) -> Result<(Channel, mpsc::Receiver<Recording>), Failure> {
        let path = folder.channel();
        let mut stored = Stored::read(&path)?;
        let is_saved = !stored.admin_key.is_empty();
        if !is_saved {
            stored.admin_key = HEXLOWER.encode(&random::<16>()?);
        }
        let state = State {
            ticket_id: stored.first_ticket_id(),
            stored,
            is_saved,
            heard: None,
            live: false,
            audience: 0,
            reached_from_outside: false,
        };
        let (recordings, published) = mpsc::channel(1);
        let channel = Channel {
            path: path.into(),
            stream,
            relays,
            recordings,
            state: state.into(),
            identity: Identity::read(folder.path(), diagnoses).into(),
            samples: Mutex::default(),
            chat: chat.map(Mutex::new),
            opened: (Instant::now(), clock::now_unix_ms()),
        };
        channel.save()?;
        Ok((channel, published))
    }

    pub fn stream(&self) -> StreamNumber {
        self.stream
    }

    pub fn status(&self) -> ChannelStatus {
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
            tabs_relay: self.relays,
        }
    }

    /// What its segments say of their show.
    pub fn about(&self) -> About {
        let state = self.state();
        About::new(state.stored.title.clone(), state.audience)
    }

    /// It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn set_title(&self, text: &str) -> Result<(), Failure> {
        let title = parse_title(text).map_err(|error| Failure::new(Kind::Input, error))?;
        self.change(|stored| stored.title = title);
        self.save()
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
        let revocations = ticket_id.wrapping_sub(self.state().stored.first_ticket_id());
        !self.relays && revocations <= u16::MAX.into()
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

    /// The same.
    pub fn moderate(&self, moderation: Moderation) -> Result<(), Failure> {
        let _writing = lock(&self.path);
        self.chat()?
            .moderate(self.now_unix_ms(), &self.name(), moderation)?;
        let save = self.chat()?.saver();
        save()
    }

    pub fn samples(&self) -> MutexGuard<'_, Samples> {
        lock(&self.samples)
    }

    pub fn chat(&self) -> Result<MutexGuard<'_, Room>, Failure> {
        let chat = self.chat.as_ref().map(lock);
        chat.ok_or_else(|| Failure::new(Kind::Refused, "this channel runs without --chat"))
    }

    fn change(&self, change: impl FnOnce(&mut Stored)) {
        let mut state = self.state();
        change(&mut state.stored);
        state.is_saved = false;
    }

    /// Writes the file, if anything has changed. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    fn save(&self) -> Result<(), Failure> {
        let path = lock(&self.path);
        if std::mem::replace(&mut self.state().is_saved, true) {
            return Ok(());
        }
        let text = serde_json::to_string_pretty(&self.state().stored)
            .map_err(|error| Failure::new(Kind::Failed, error))?;
        Ok(write_private(&path, &(text + "\n"), true)
            .inspect_err(|_| self.state().is_saved = false)?)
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

    #[test]
    fn a_restart_keeps_the_ticket_id_and_may_forbid_its_tabs_to_relay() {
        let folder = tempfile::tempdir().unwrap();
        let open = |name, relays| {
            let folder = Folder::at(folder.path().join(name));
            folder.create().unwrap();
            Channel::open(&folder, 0, relays, None, &Diagnoses::default())
                .unwrap()
                .0
        };
        let (before, after, other) = (open("a", true), open("a", false), open("b", true));
        let id = before.ticket_id();
        assert_eq!(after.ticket_id(), id);
        assert!(after.forbids_relaying(id) && !before.forbids_relaying(id));
        assert!(!after.forbids_relaying(other.ticket_id()));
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
