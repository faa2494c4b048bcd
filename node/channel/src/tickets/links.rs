//! The links of a private channel, in `links.json`. Its source accepts only the tickets that are listed here.
//!
//! An expired link stays in the list, since the clock may be wrong.

use super::unix_s;
use hamlet_base::{
    diagnosis::{Diagnoses, Raised},
    error::{Failure, Kind},
    text::one_line,
};
use hamlet_peer::storage::data::{Ticket, json};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::path::Path;

const FORMAT: u32 = 1;
/// The most valid links beside the main one, and the most links in all.
const MAX_LINKS: usize = 200;
const MAX_LISTED: usize = 1_000;
const MAX_NAME_CHARS: usize = 60;
/// The name of the link that `hamlet live` prints.
pub(crate) const MAIN_LINK: &str = "Main link";

#[derive(Clone, Serialize, Deserialize)]
pub struct Link {
    pub name: String,
    #[serde(serialize_with = "write_ticket", deserialize_with = "read_ticket")]
    pub ticket: Ticket,
    /// Whether its tabs are kept from relaying.
    pub server_only: bool,
    /// Whether its viewers go to the nodes that serve the channel at the time, and not to those in its ticket.
    pub follows_nodes: bool,
}

impl Link {
    /// An unnamed link whose viewers go to the nodes in its ticket.
    pub fn new(ticket: Ticket, server_only: bool) -> Link {
        Link {
            name: String::new(),
            ticket,
            server_only,
            follows_nodes: false,
        }
    }

    fn has_name(&self, name: &str) -> bool {
        self.name.to_lowercase() == one_line(name).to_lowercase()
    }
}

fn write_ticket<S: Serializer>(ticket: &Ticket, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(ticket)
}

fn read_ticket<'de, D: Deserializer<'de>>(from: D) -> Result<Ticket, D::Error> {
    String::deserialize(from)?
        .parse()
        .map_err(de::Error::custom)
}

#[derive(Default, Serialize, Deserialize)]
struct Stored {
    format: u32,
    links: Vec<Link>,
}

#[derive(Clone)]
pub struct Links {
    /// The oldest first.
    links: Vec<Link>,
    _damaged: Option<Raised>,
}

impl Links {
    /// Reads the file. If it is damaged, no link works. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub(super) fn read(path: &Path, diagnoses: &Diagnoses) -> Links {
        let check = |stored: Stored| match stored.format {
            ..=FORMAT => Ok(stored),
            format => Err(format!("format {format} is that of a newer version")),
        };
        let (links, damaged) = match json::read(path, check) {
            Ok(stored) => (stored.links, None),
            Err(why) => (Vec::new(), Some(diagnoses.raise(why))),
        };
        Links {
            links,
            _damaged: damaged,
        }
    }

    /// Expired ones too.
    pub(super) fn all(&self) -> impl Iterator<Item = &Link> {
        self.links.iter()
    }

    /// Those that have not expired.
    pub fn valid(&self) -> impl Iterator<Item = &Link> {
        let now = unix_s();
        self.all()
            .filter(move |it| it.ticket.terms.until_unix_s > now)
    }

    /// The link to which a ticket belongs, even if it has expired.
    pub fn of(&self, ticket: &Ticket) -> Option<&Link> {
        self.all().find(|it| it.ticket.name() == ticket.name())
    }

    /// The oldest valid link of this name.
    pub fn named(&self, name: &str) -> Option<&Link> {
        self.valid().find(|it| it.has_name(name))
    }

    /// The tickets of all links that have had this name.
    pub fn tickets_named(&self, name: &str) -> Vec<Ticket> {
        let named = self.all().filter(|it| it.has_name(name));
        named.map(|it| it.ticket.clone()).collect()
    }

    /// Adds a link, and returns it. Without a name it gets a number.
    pub(super) fn add(&mut self, link: Link) -> Result<Link, Failure> {
        let mut numbered = (1..).map(|number| format!("Link {number}"));
        let name = Some(one_line(&link.name))
            .filter(|it| !it.is_empty())
            .or_else(|| numbered.find(|it| self.named(it).is_none()))
            .unwrap_or_default();
        let others = self.valid().filter(|it| !it.has_name(MAIN_LINK)).count();
        let problem = if name.chars().count() > MAX_NAME_CHARS {
            format!("a link's name has up to {MAX_NAME_CHARS} characters")
        } else if self.named(&name).is_some() {
            format!("there is a link named \"{name}\" already; choose another name, or revoke it")
        } else if others >= MAX_LINKS && name != MAIN_LINK {
            format!("a channel has up to {MAX_LINKS} links; revoke one first")
        } else {
            self.make_room();
            let link = Link { name, ..link };
            self.links.push(link.clone());
            return Ok(link);
        };
        Err(Failure::new(Kind::Input, problem))
    }

    /// In a full list, forgets the link that has expired first.
    fn make_room(&mut self) {
        let places = 0..self.links.len();
        let first = places.min_by_key(|it| self.links[*it].ticket.terms.until_unix_s);
        if let Some(first) = first.filter(|_| self.links.len() >= MAX_LISTED) {
            self.links.remove(first);
        }
    }

    pub(super) fn retain(&mut self, keeps: impl Fn(&Ticket) -> bool) {
        self.links.retain(|it| keeps(&it.ticket));
    }

    /// The content of the file.
    pub(super) fn text(&self) -> String {
        let stored = Stored {
            format: FORMAT,
            links: self.links.clone(),
        };
        serde_json::to_string_pretty(&stored).unwrap_or_default() + "\n"
    }
}
