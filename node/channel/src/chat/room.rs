//! Who may write in a chat, and how often. There are no accounts: an *author* is a random token that a browser keeps, and its
//! public address. Limits, mutes and bans apply to each of the two.

use super::history::{History, LENGTH, Message, Rules};
use data_encoding::BASE64;
use hamlet_base::{
    diagnosis::{Diagnoses, Raised},
    error::{Failure, Kind},
    text::{one_line, printable},
};
use hamlet_http::visitor::Visitor;
use hamlet_overlay::base::{bucket::Bucket, hash::Domain, identity::Ed25519Signer, time::Time};
use hamlet_peer::storage::data::json;
use hamlet_tabs::{chat::sign, stream::Stream};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    path::PathBuf,
};
use tokio::sync::watch;

/// In characters.
const MAX_NAME: usize = 24;
const MAX_TEXT: usize = 300;
/// The least time between two messages of a token. An address has the same rate, and may send a few at once.
const INTERVAL_MS: u64 = 1_000;
const ADDRESS_BURST: u64 = 4;
/// What all viewers may write together. Each reader costs as much.
const BYTES_PER_S: u64 = 1_500;
const BYTES_AT_ONCE: u64 = 4_500;
/// What an update costs a reader beside its messages.
pub const UPDATE_BYTES: usize = 100;
/// Viewers want to write more than the uplink allows → slow mode of this many seconds, for that long.
const BUSY_SLOW_S: u16 = 10;
const BUSY_MS: u64 = 60_000;
const MUTE_MS: u64 = 600_000;
const MAX_SLOW_S: u16 = 600;
const MAX_BANS: usize = 1_000;
/// The authors of this many messages are remembered, so that the streamer can ban during a flood.
const AUTHORS: usize = 10 * LENGTH;
/// The streamer's badge, in all languages of the page.
const BADGES: [&str; 5] = ["Streamer", "صاحب البث", "Diffuseur", "Ведучий", "主播"];

/// What a viewer sends.
#[derive(Deserialize)]
pub struct Post {
    pub token: String,
    pub name: String,
    pub text: String,
}

/// What the streamer or a moderator does. All but the first two name a message.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Moderation {
    Say(String),
    SlowS(u16),
    Delete(u64),
    /// For ten minutes.
    Mute(u64),
    /// It also deletes the messages from the author's browser.
    Ban(u64),
    /// These two spare the others at the author's address.
    MuteBrowser(u64),
    BanBrowser(u64),
    /// Lifts the mute or the ban from the others at the author's address.
    Spare(u64),
    /// Ends the mute or the ban.
    Unban(u64),
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("A name has 1 to {MAX_NAME} characters.")]
    Name,
    #[error("This name is the streamer's; choose another.")]
    Reserved,
    #[error("A message has 1 to {MAX_TEXT} characters.")]
    Text,
    #[error("You are banned from this chat.")]
    Banned,
    #[error("You are muted for {0} more min.")]
    Muted(u64),
    #[error("You can write again in {0} s.")]
    TooSoon(u64),
    #[error("The chat is too busy; try again in a moment.")]
    Busy,
    #[error("The chat is off.")]
    Off,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Key {
    Token(u64),
    Address(IpAddr),
}

#[derive(Clone, Serialize, Deserialize)]
struct Author {
    name: String,
    keys: Vec<Key>,
}

impl Author {
    fn is(&self, other: &Author) -> bool {
        self.keys.iter().any(|it| other.keys.contains(it))
    }

    fn token(&self) -> Option<Key> {
        self.keys
            .iter()
            .copied()
            .find(|it| matches!(it, Key::Token(_)))
    }

    fn address(&self) -> Option<IpAddr> {
        self.keys.iter().find_map(|key| match key {
            Key::Address(address) => Some(*address),
            Key::Token(_) => None,
        })
    }
}

#[derive(Serialize, Deserialize)]
struct Ban {
    author: Author,
    /// That of a mute.
    until_unix_ms: Option<u64>,
}

impl Ban {
    fn holds(&self, now_unix_ms: u64) -> bool {
        now_unix_ms < self.end()
    }

    /// Has it hold only for the author's browser.
    fn spare(&mut self) {
        self.author.keys = Vec::from_iter(self.author.token());
    }

    fn end(&self) -> u64 {
        self.until_unix_ms.unwrap_or(u64::MAX)
    }

    /// Whether it lasts as long as another, and holds for all whom that holds for.
    fn covers(&self, other: &Ban) -> bool {
        let keys = &self.author.keys;
        self.end() >= other.end() && other.author.keys.iter().all(|it| keys.contains(it))
    }
}

/// The content of `chat.json`. Messages are not stored.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Stored {
    slow_s: u16,
    /// By the message that led to each, or the next free number.
    bans: BTreeMap<u64, Ban>,
}

/// Its methods take the time in milliseconds since 1970, by a clock that never goes back.
pub struct Room {
    path: PathBuf,
    site: String,
    stored: Stored,
    /// Whether the file has that.
    pub is_saved: bool,
    source: (Stream, Ed25519Signer),
    history: watch::Sender<History>,
    last_id: u64,
    authors: BTreeMap<u64, Author>,
    /// When each has caught up with its rate. Only messages that are taken add to it, which bounds it.
    busy_until: BTreeMap<Key, u64>,
    bytes: Bucket,
    /// What the uplink has for each reader in a second, if that is less than usual; and until when that has caused slow mode.
    limit: Option<u64>,
    slow_until: u64,
    damaged: Option<Raised>,
}

/// A line of this many characters at most, of which one at least is visible.
fn line(text: &str, most: usize) -> Option<String> {
    let is_visible = |it: String| it != " " && printable(&it) == it;
    Some(one_line(text))
        .filter(|it| it.chars().count() <= most && it.chars().map(String::from).any(is_visible))
}

/// What remains of a name without case, spaces and signs.
fn skeleton(name: &str) -> String {
    name.to_lowercase()
        .replace(|it: char| !it.is_alphanumeric(), "")
}

impl Room {
    /// The chat of a channel, still closed; without bans, if its file is damaged.
    #[expect(clippy::disallowed_methods, reason = "only at the start")]
    pub fn open(
        path: PathBuf,
        source: (Stream, Ed25519Signer),
        history: watch::Sender<History>,
        diagnoses: &Diagnoses,
    ) -> Room {
        let (mut stored, damaged): (Stored, _) = match json::read(&path, Ok) {
            Ok(stored) => (stored, None),
            Err(mut why) => {
                why.remedy += ", or switch the chat on without its bans on the admin page";
                (Stored::default(), Some(diagnoses.raise(why)))
            }
        };
        // Earlier releases banned a /64.
        for key in stored.bans.values_mut().flat_map(|it| &mut it.author.keys) {
            if let Key::Address(address) = key {
                *address = Visitor::at(*address).0;
            }
        }
        Room {
            site: String::new(),
            path,
            stored,
            is_saved: true,
            source,
            history,
            last_id: 0,
            authors: BTreeMap::new(),
            busy_until: BTreeMap::new(),
            bytes: Bucket::new(BYTES_PER_S, BYTES_AT_ONCE),
            limit: None,
            slow_until: 0,
            damaged,
        }
    }

    /// Tells the pages of other nodes where to post.
    pub(crate) fn set_site(&mut self, site: String) {
        self.history.send_if_modified(|it| {
            let rules = it.rules.as_mut().filter(|it| it.site != site);
            rules.map(|it| it.site.clone_from(&site)).is_some()
        });
        self.site = site;
    }

    /// Whether its file is damaged, and it has not been opened since.
    pub fn has_lost_bans(&self) -> bool {
        self.damaged.is_some()
    }

    /// Opens the chat to viewers, or closes it and forgets its messages.
    pub fn set_open(&mut self, is_open: bool) {
        self.is_saved &= self.damaged.take_if(|_| is_open).is_none();
        let rules = is_open.then(|| Rules {
            site: self.site.clone(),
            slow_s: self.stored.slow_s,
        });
        if is_open != self.is_open() {
            let messages = BTreeMap::new();
            self.history.send_replace(History { rules, messages });
        }
    }

    pub fn is_open(&self) -> bool {
        self.history.borrow().is_open()
    }

    /// Takes a viewer's message in the channel of the streamer with this name.
    pub fn post(
        &mut self,
        now: u64,
        streamer: &str,
        post: &Post,
        from: Option<IpAddr>,
    ) -> Result<(), Refusal> {
        let name = line(&post.name, MAX_NAME).ok_or(Refusal::Name)?;
        let text = line(&post.text, MAX_TEXT).ok_or(Refusal::Text)?;
        let mut reserved = BADGES.into_iter().chain([streamer]).map(skeleton);
        if reserved.any(|it| !it.is_empty() && it == skeleton(&name)) {
            return Err(Refusal::Reserved);
        }
        let hash = Domain::Payload.hash_one(post.token.as_bytes());
        let token = u64::from_be_bytes(std::array::from_fn(|at| hash.0[at]));
        let keys = [Key::Token(token)]
            .into_iter()
            .chain(from.map(Key::Address))
            .collect();
        let author = Author {
            name: name.clone(),
            keys,
        };
        let message = Message {
            id: self.next_id(now),
            name,
            tag: token as u16,
            text,
            signed: None,
        };
        self.admit(now, &author, message.bytes())?;
        self.authors.insert(message.id, author);
        if self.authors.len() > AUTHORS {
            self.authors.pop_first();
        }
        self.publish(message);
        Ok(())
    }

    fn admit(&mut self, now: u64, author: &Author, bytes: usize) -> Result<(), Refusal> {
        if let Some(ban) = self
            .stored
            .bans
            .values()
            .filter(|it| it.holds(now) && it.author.is(author))
            .max_by_key(|it| it.end())
        {
            return Err(ban.until_unix_ms.map_or(Refusal::Banned, |it| {
                Refusal::Muted((it - now).div_ceil(60_000))
            }));
        }
        let interval = INTERVAL_MS.max(1000 * u64::from(self.slow_s(now)));
        let wait_ms = |key: &Key| {
            let ahead = if let Key::Address(_) = key {
                (ADDRESS_BURST - 1) * interval
            } else {
                0
            };
            self.busy_until.get(key)?.checked_sub(now + ahead)
        };
        if let Some(ms @ 1..) = author.keys.iter().filter_map(wait_ms).max() {
            return Err(Refusal::TooSoon(ms.div_ceil(1000)));
        }
        let cost = self.limit.map_or(bytes as u64, |it| {
            (bytes + UPDATE_BYTES) as u64 * BYTES_PER_S / it.max(1)
        });
        if !self
            .bytes
            .take(cost.min(BYTES_AT_ONCE), Time::from_micros(now * 1000))
        {
            self.slow_until = self.limit.map_or(self.slow_until, |_| now + BUSY_MS);
            self.announce_slow_mode(now);
            return Err(Refusal::Busy);
        }
        self.busy_until.retain(|_, until| now < *until);
        for key in &author.keys {
            *self.busy_until.entry(*key).or_insert(now) += interval;
        }
        Ok(())
    }

    /// Takes the bytes per second that the uplink has for each reader.
    pub fn limit(&mut self, now: u64, bytes_per_s: Option<u64>) {
        self.limit = bytes_per_s.filter(|it| *it < BYTES_PER_S);
        self.announce_slow_mode(now);
    }

    fn slow_s(&self, now: u64) -> u16 {
        self.stored.slow_s.max(if now < self.slow_until {
            BUSY_SLOW_S
        } else {
            0
        })
    }

    fn announce_slow_mode(&mut self, now: u64) {
        let slow_s = self.slow_s(now);
        self.history.send_if_modified(|it| {
            let before = it
                .rules
                .as_mut()
                .map(|it| std::mem::replace(&mut it.slow_s, slow_s));
            before.is_some_and(|it| it != slow_s)
        });
    }

    fn next_id(&self, now: u64) -> u64 {
        now.max(self.last_id + 1)
    }

    fn publish(&mut self, message: Message) {
        self.last_id = message.id;
        self.history.send_modify(|it| it.push(message.into()));
    }

    /// Does what the streamer with this name wants.
    pub fn moderate(
        &mut self,
        now: u64,
        streamer: &str,
        moderation: Moderation,
    ) -> Result<(), Failure> {
        self.is_saved &= matches!(moderation, Moderation::Say(_) | Moderation::Delete(_));
        let spares = matches!(
            moderation,
            Moderation::MuteBrowser(_) | Moderation::BanBrowser(_)
        );
        match moderation {
            Moderation::Say(text) => self.say(now, streamer, &text)?,
            Moderation::Delete(id) => {
                self.history.send_modify(|it| drop(it.messages.remove(&id)));
            }
            Moderation::SlowS(slow_s @ ..=MAX_SLOW_S) => {
                self.stored.slow_s = slow_s;
                self.busy_until.clear();
                self.announce_slow_mode(now);
            }
            Moderation::SlowS(_) => {
                return Err(Failure::new(
                    Kind::Input,
                    format!("Slow mode waits {MAX_SLOW_S} s at most."),
                ));
            }
            Moderation::Mute(id) | Moderation::MuteBrowser(id) => {
                self.ban(now, id, Some(now + MUTE_MS), spares)?;
            }
            Moderation::Ban(id) | Moderation::BanBrowser(id) => {
                let banned = self.ban(now, id, None, spares)?;
                let stays = |id: &u64| {
                    self.authors
                        .get(id)
                        .is_none_or(|it| it.token() != banned.token())
                };
                self.history
                    .send_modify(|it| it.messages.retain(|id, _| stays(id)));
            }
            Moderation::Spare(id) => {
                if let Some(ban) = self.stored.bans.get_mut(&id) {
                    ban.spare();
                }
            }
            Moderation::Unban(id) => drop(self.stored.bans.remove(&id)),
        }
        Ok(())
    }

    /// What writes its file, if that lags behind. Viewers need not wait for that.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub fn saver(&mut self) -> Option<impl FnOnce() -> Result<(), Failure> + use<>> {
        if std::mem::replace(&mut self.is_saved, true) {
            return None;
        }
        let (path, stored) = (self.path.clone(), serde_json::json!(self.stored));
        Some(move || json::write(&path, &stored))
    }

    fn say(&mut self, now: u64, name: &str, text: &str) -> Result<(), Failure> {
        let text = line(text, MAX_TEXT).ok_or_else(|| Failure::new(Kind::Input, Refusal::Text))?;
        let (id, (stream, signer)) = (self.next_id(now), &self.source);
        let signed = sign(
            *stream,
            serde_json::json!([id, name, text]).to_string().as_bytes(),
            signer,
        );
        self.publish(Message {
            id,
            name: name.to_owned(),
            tag: 0,
            text,
            signed: Some(BASE64.encode(&signed)),
        });
        Ok(())
    }

    /// Adds a sanction, which may spare the others at the address. It replaces only those that it covers.
    fn ban(
        &mut self,
        now: u64,
        id: u64,
        until_unix_ms: Option<u64>,
        spares: bool,
    ) -> Result<Author, Failure> {
        let author = self.authors.get(&id).ok_or_else(|| {
            Failure::new(Kind::Input, "This message is too old; choose a newer one.")
        })?;
        let mut ban = Ban {
            author: author.clone(),
            until_unix_ms,
        };
        if spares {
            ban.spare();
        }
        let bans = &mut self.stored.bans;
        if bans.values().any(|it| it.covers(&ban)) {
            return Ok(ban.author);
        }
        bans.retain(|_, it| it.holds(now) && !ban.covers(it));
        if bans.len() >= MAX_BANS {
            return Err(Failure::new(
                Kind::Input,
                format!("{MAX_BANS} viewers are banned; lift a ban first."),
            ));
        }
        let free = (id..).find(|it| !bans.contains_key(it));
        bans.insert(free.unwrap_or(id), ban);
        Ok(author.clone())
    }

    /// How many others share an author's address: those who have written lately, or else those who read.
    fn others(&self, author: &Author, readers: impl Fn(IpAddr) -> usize) -> usize {
        author.address().map_or(0, |address| {
            let there = self
                .authors
                .values()
                .filter(|it| it.address() == Some(address));
            let mut tokens: BTreeSet<_> = there.map(Author::token).collect();
            tokens.remove(&author.token());
            tokens.len().max(readers(address).saturating_sub(1))
        })
    }

    /// For each of these messages, how many others a ban of its author would hit, if that is known.
    pub fn neighbours(
        &self,
        messages: impl Iterator<Item = u64>,
        readers: impl Fn(IpAddr) -> usize,
    ) -> BTreeMap<u64, usize> {
        let count = |id| Some((id, self.others(self.authors.get(&id)?, &readers)));
        messages.filter_map(count).collect()
    }

    /// What moderators see of those who are muted or banned.
    pub fn bans(&self, now: u64, readers: impl Fn(IpAddr) -> usize) -> Value {
        let describe = |(id, ban): (&u64, &Ban)| {
            serde_json::json!({
                "id": id,
                "name": ban.author.name,
                "until_unix_ms": ban.until_unix_ms,
                "holds_for_address": ban.author.address().is_some(),
                "others": self.others(&ban.author, &readers),
            })
        };
        let bans = self.stored.bans.iter().filter(|(_, it)| it.holds(now));
        bans.map(describe).collect()
    }
}
