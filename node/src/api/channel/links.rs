//! The links of a private channel, in `links.json`. Its port accepts only the tickets that are listed here.

use crate::{
    diagnosis::{Diagnoses, Raised},
    error::{Failure, Kind},
    storage::data::{Ticket, json, write_private},
    text::one_line,
    tickets::unix_s,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{path::PathBuf, sync::Arc};

const FORMAT: u32 = 1;
const MAX_LINKS: usize = 200;
const MAX_NAME_CHARS: usize = 60;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Link {
    pub name: String,
    #[serde(serialize_with = "write_ticket", deserialize_with = "read_ticket")]
    pub ticket: Ticket,
    /// Whether its tabs are kept from relaying.
    pub server_only: bool,
    /// Whether its viewers go to the nodes that serve the channel at the time, and not to those in its ticket.
    pub follows_nodes: bool,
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
pub(crate) struct Links {
    path: PathBuf,
    /// The oldest first.
    links: Vec<Link>,
    _damaged: Option<Arc<Raised>>,
}

impl Links {
    /// Reads the file. If it is damaged, no link works. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub(super) fn read(path: PathBuf, diagnoses: &Diagnoses) -> Links {
        let check = |stored: Stored| match stored.format {
            ..=FORMAT => Ok(stored),
            format => Err(format!("format {format} is that of a newer version")),
        };
        let (links, damaged) = match json::read(&path, check) {
            Ok(stored) => (stored.links, None),
            Err(why) => (Vec::new(), Some(Arc::new(diagnoses.raise(why)))),
        };
        Links {
            path,
            links,
            _damaged: damaged,
        }
    }

    /// Those that have not expired.
    pub fn valid(&self) -> impl Iterator<Item = &Link> {
        let now = unix_s();
        self.links
            .iter()
            .filter(move |it| it.ticket.terms.until_unix_s > now)
    }

    /// The link to which a ticket belongs.
    pub fn of(&self, ticket: &Ticket) -> Option<&Link> {
        self.valid().find(|it| it.ticket.name() == ticket.name())
    }

    pub fn named(&self, name: &str) -> Option<&Link> {
        let name = one_line(name).to_lowercase();
        self.valid().find(|it| it.name.to_lowercase() == name)
    }

    /// Adds a link, and returns it. Without a name it gets a number.
    pub fn add(&mut self, link: Link) -> Result<Link, Failure> {
        let mut numbered = (1..).map(|number| format!("Link {number}"));
        let name = Some(one_line(&link.name))
            .filter(|it| !it.is_empty())
            .or_else(|| numbered.find(|it| self.named(it).is_none()))
            .unwrap_or_default();
        let problem = if name.chars().count() > MAX_NAME_CHARS {
            format!("a link's name has up to {MAX_NAME_CHARS} characters")
        } else if self.named(&name).is_some() {
            format!("there is a link named \"{name}\" already; choose another name, or revoke it")
        } else if self.valid().count() >= MAX_LINKS {
            format!("a channel has up to {MAX_LINKS} links; revoke one first")
        } else {
            let link = Link { name, ..link };
            self.links.push(link.clone());
            return Ok(link);
        };
        Err(Failure::new(Kind::Input, problem))
    }

    pub fn retain(&mut self, keeps: impl Fn(&Ticket) -> bool) {
        self.links.retain(|it| keeps(&it.ticket));
    }

    /// It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub(super) fn save(&self) -> Result<(), Failure> {
        let stored = Stored {
            format: FORMAT,
            links: self.valid().cloned().collect(),
        };
        let text = serde_json::to_string_pretty(&stored)
            .map_err(|error| Failure::new(Kind::Failed, error))?;
        Ok(write_private(&self.path, &(text + "\n"), true)?)
    }
}
