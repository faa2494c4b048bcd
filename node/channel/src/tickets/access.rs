//! Which tickets are valid.
//!
//! * **notices**: any ticket is revoked by a notice, which its writer signs, and the other nodes in it confirm.
//! * **private channels**: a ticket of the source is valid only while it is in the source's [list](super::links). Other nodes get that list
//!   whenever they connect. They remember which sources have one, and accept none of their tickets while they are not connected.
//! * **memory first**: every change takes effect at once, and is [stored](super::files) afterwards.

use super::{
    DEFAULT_VIEWER_LIMIT, Refusal, Tickets,
    files::File,
    links::{Link, Links},
    notices::Notice,
    unix_s,
};
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{base::identity::PeerId, network::view::StreamNumber};
use hamlet_peer::storage::data::{Host, Terms, Ticket};
use std::collections::{BTreeMap, BTreeSet};

/// The most notices that are kept of one writer. Beyond that, expired ones are dropped, and other nodes' new ones are refused.
const NOTICES_MAX: usize = 4_096;

pub(super) type Name = (StreamNumber, u64);

#[derive(Default)]
pub struct Access {
    /// Those of expired tickets too, since the clock may be wrong.
    pub notices: BTreeMap<Name, Notice>,
    /// At the source of a private channel.
    pub links: Option<Links>,
    /// The first name of the streamer's own link. Each revocation moves it on by one.
    own_link: Option<Name>,
    /// The other sources that have a private channel, each with the ids of its links while it is connected.
    pub private: BTreeMap<PeerId, Option<BTreeSet<u64>>>,
    /// The files that lag behind.
    pub unsaved: BTreeSet<File>,
}

impl Access {
    fn own_link(&self) -> Option<Name> {
        let (stream, first) = self.own_link?;
        let mut names = (0..).map(|step| (stream, first.wrapping_add(step)));
        names.find(|it| !self.notices.contains_key(it))
    }

    /// The ids of the links, if this is the source of a private channel.
    pub fn ids(&self) -> Option<BTreeSet<u64>> {
        let links = self.links.as_ref()?.all();
        Some(links.map(|it| it.ticket.terms.id).collect())
    }

    /// Drops an expired notice of a writer that has the most. Returns whether there is room for another.
    fn make_room(&mut self, writer: PeerId) -> bool {
        let tickets = self.notices.values().map(|it| &it.ticket);
        let tickets: Vec<&Ticket> = tickets.filter(|it| is_writer(writer, it)).collect();
        if tickets.len() < NOTICES_MAX {
            return true;
        }
        let first = tickets.iter().min_by_key(|it| it.terms.until_unix_s);
        let expired = first.filter(|it| it.terms.until_unix_s <= unix_s());
        let name = expired.map(|it| it.name());
        name.is_some_and(|it| self.notices.remove(&it).is_some())
    }
}

/// Whether a ticket claims to be this node's.
pub(super) fn is_writer(node: PeerId, ticket: &Ticket) -> bool {
    ticket.terms.hosts.first().is_some_and(|it| it.is(node))
}

/// Why a ticket is not accepted. [`Refusal`] is exhaustive, so it cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(
        "this node cannot check links while the channel's own node is away; the video starts as soon as that is back"
    )]
    SourceAway,
}

impl Denial {
    /// Whether the same ticket may be accepted later.
    pub fn is_temporary(self) -> bool {
        matches!(
            self,
            Denial::SourceAway | Denial::Refused(Refusal::Full | Refusal::Shared)
        )
    }
}

impl Tickets {
    /// The ticket in a text, if it holds here and now.
    pub fn check(&self, text: &str) -> Result<Ticket, Refusal> {
        self.accept(text).map_err(|denial| match denial {
            Denial::Refused(refusal) => refusal,
            Denial::SourceAway => Refusal::Full,
        })
    }

    /// The same, with every reason.
    pub fn accept(&self, text: &str) -> Result<Ticket, Denial> {
        let network = self.setup.network;
        let ticket = text.parse::<Ticket>().map_err(Refusal::from)?;
        let source = self.source(ticket.terms.stream).ok_or(Refusal::Foreign)?;
        let is_offered = self.setup.room.viewers.is_some() && ticket.host(self.me()).is_some();
        if !(ticket.is_of(network, self.me()) || is_offered && ticket.is_of(network, source.stream))
        {
            return Err(Refusal::Foreign.into());
        }
        self.check_again(&ticket).map(|()| ticket)
    }

    /// Whether a ticket that was accepted is still valid.
    pub(crate) fn check_again(&self, ticket: &Ticket) -> Result<(), Denial> {
        if ticket.terms.until_unix_s <= unix_s() {
            return Err(Refusal::Ended.into());
        }
        let source = self.key_of(ticket.terms.stream);
        let source = source.filter(|it| is_writer(*it, ticket));
        let access = &self.state().access;
        if access.notices.contains_key(&ticket.name()) {
            return Err(Refusal::Revoked.into());
        }
        let is_listed = match source {
            Some(source) if source == self.me() => access.links.as_ref().is_none_or(|links| {
                links.of(ticket).is_some() || access.own_link() == Some(ticket.name())
            }),
            _ => match source.and_then(|it| access.private.get(&it)) {
                Some(ids) => (ids.as_ref().ok_or(Denial::SourceAway)?).contains(&ticket.terms.id),
                None => true,
            },
        };
        is_listed.then_some(()).ok_or(Refusal::Revoked.into())
    }

    /// Whether this node is the source of a stream, and its channel is private.
    pub fn is_private(&self, stream: StreamNumber) -> bool {
        self.key_of(stream) == Some(self.me()) && self.state().access.links.is_some()
    }

    /// Reads the links of this node's private channel.
    pub fn links<T>(&self, read: impl FnOnce(&Links) -> T) -> Result<T, Failure> {
        let links = self.state().access.links.as_ref().map(read);
        links.ok_or_else(not_private)
    }

    /// Makes a link of this node's private channel valid, and returns it with its name.
    pub(crate) fn add_link(&self, link: Link) -> Result<Link, Failure> {
        let access = &mut self.state().access;
        let link = access.links.as_mut().ok_or_else(not_private)?.add(link)?;
        access.unsaved.insert(File::Links);
        self.changed.send_replace(());
        Ok(link)
    }

    /// Gives the streamer's own tools a link, which is not listed and does not expire. The same id always gives the same link.
    pub fn set_own_link(&self, stream: StreamNumber, id: u64) {
        self.state().access.own_link = Some((stream, id));
    }

    /// Its ticket, which only this node accepts.
    pub(crate) fn own_ticket(&self) -> Option<Ticket> {
        let (stream, id) = self.state().access.own_link()?;
        let site = self.site().ok()?.to_string();
        let terms = Terms {
            id,
            stream,
            until_unix_s: u32::MAX,
            hosts: vec![Host::new(self.me(), DEFAULT_VIEWER_LIMIT, site)],
        };
        Some(Ticket::sign(self.setup.network, &self.setup.signer, terms))
    }

    /// Revokes a ticket for good, and tells the other nodes in it.
    /// That is stored by [`Tickets::save`]. It fails only for another node's ticket.
    pub fn revoke(&self, ticket: &Ticket) -> Result<(), Failure> {
        if !ticket.is_of(self.setup.network, self.me()) {
            let text = "another node gave this link out: revoke it there";
            return Err(Failure::new(Kind::Refused, text));
        }
        let is_listed = self.links(|it| it.of(ticket).is_some()).unwrap_or(false);
        let ticket = match is_listed {
            true => self.with_chosen_nodes(ticket),
            false => ticket.clone(),
        };
        let name = ticket.name();
        let mut notice = Notice::new(ticket);
        notice.sign(self.setup.network, &self.setup.signer);
        let access = &mut self.state().access;
        access.make_room(self.me());
        access.notices.entry(name).or_insert(notice);
        access.unsaved.insert(File::Notices);
        if let Some(links) = access.links.as_mut().filter(|_| is_listed) {
            links.retain(|it| it.name() != name);
            access.unsaved.insert(File::Links);
        }
        self.changed.send_replace(());
        Ok(())
    }

    /// The web addresses of the nodes that may still take a ticket that was revoked.
    pub fn unconfirmed(&self, ticket: &Ticket) -> Vec<String> {
        let notice = self
            .notice(ticket.name())
            .filter(|_| ticket.terms.until_unix_s > unix_s());
        notice.map_or_else(Vec::new, |notice| notice.unconfirmed())
    }

    pub(super) fn notice(&self, name: Name) -> Option<Notice> {
        self.state().access.notices.get(&name).cloned()
    }

    /// Takes a source's notice, if it holds. Returns all that is known of it, and whether any of that is new.
    pub(super) fn hear(&self, told: &Notice) -> Option<(Notice, bool)> {
        let (network, ticket) = (self.setup.network, &told.ticket);
        let source = self.source(ticket.terms.stream)?.stream;
        let before = self.notice(ticket.name());
        let mut notice = before
            .clone()
            .unwrap_or_else(|| Notice::new(ticket.clone()));
        let holds = told.is_signed_by(source)
            && (before.is_some() || ticket.is_of(network, source))
            && notice.merge(network, told);
        if !holds {
            return None;
        }
        notice.sign(network, &self.setup.signer);
        let is_news = before.as_ref() != Some(&notice);
        if is_news {
            let access = &mut self.state().access;
            if before.is_none() && !access.make_room(source) {
                return None;
            }
            access.notices.insert(ticket.name(), notice.clone());
            if notice.is_signed_by(self.me()) {
                access.unsaved.insert(File::Notices);
                self.changed.send_replace(());
            }
        }
        Some((notice, is_news))
    }

    /// Takes the ids of a source's links; `None` if it has no list.
    pub(super) fn hear_links(&self, source: PeerId, ids: Option<BTreeSet<u64>>) {
        let access = &mut self.state().access;
        let has_changed = match ids {
            Some(ids) => access.private.insert(source, Some(ids)).is_none(),
            None => access.private.remove(&source).is_some(),
        };
        if has_changed {
            access.unsaved.insert(File::PrivateSources);
            self.changed.send_replace(());
        }
    }

    /// The key of a stream's source, also while the stream is removed.
    fn key_of(&self, stream: StreamNumber) -> Option<PeerId> {
        Some(self.publishers().get(usize::from(stream))?.stream)
    }
}

fn not_private() -> Failure {
    let text = "only a private channel (`hamlet live --private`) names and lists its links";
    Failure::new(Kind::Refused, text)
}
