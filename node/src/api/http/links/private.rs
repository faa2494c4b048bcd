//! The named links of a private channel.

use crate::{
    api::service::Service,
    error::{Failure, Kind},
    tickets::{
        LONGEST, Wanted, id_in_audience,
        links::{Link, MAIN_LINK},
    },
};
use serde::{Deserialize, Serialize};

/// A link as the streamer sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub name: String,
    pub link: String,
    pub until_unix_s: u32,
    pub server_only: bool,
}

impl Listed {
    pub(crate) fn of(service: &Service, link: &Link) -> Result<Listed, Failure> {
        let relays = relays(service) && !link.server_only;
        let named = &link.ticket.terms.hosts[0].site;
        let page = match service.channel() {
            Some(_) if link.follows_nodes => super::public_site(service)? + "/",
            Some(_) => format!("{named}/"),
            // A plain node in the channel's folder has only the page of links.
            None => format!("{}/w", super::tickets(service)?.site()?),
        };
        let fragment = super::fragment(service, &link.ticket, relays)?;
        Ok(Listed {
            name: link.name.clone(),
            link: format!("{page}#{fragment}"),
            until_unix_s: link.ticket.terms.until_unix_s,
            server_only: !relays,
        })
    }
}

/// Whether this start lets tabs relay.
fn relays(service: &Service) -> bool {
    service.channel().is_none_or(|it| it.relays)
}

/// The links that work, the oldest first.
pub(crate) fn list(service: &Service) -> Result<Vec<Listed>, Failure> {
    let links: Vec<Link> = super::tickets(service)?.links(|it| it.valid().cloned().collect())?;
    links.iter().map(|it| Listed::of(service, it)).collect()
}

/// The fragment of the link with which the streamer's own tools open a private channel.
pub(crate) fn own_fragment(service: &Service) -> Option<String> {
    super::fragment(service, &service.tickets()?.own_ticket()?, false).ok()
}

/// The link that `hamlet live` prints, which is created if it is missing or has expired.
pub(crate) fn main_link(service: &Service) -> Result<Link, Failure> {
    let known = super::tickets(service)?.links(|it| it.named(MAIN_LINK).cloned())?;
    let wanted = Wanted::for_all(service.own_channel()?.stream(), LONGEST);
    known.map_or_else(|| create(service, MAIN_LINK.to_owned(), wanted, false), Ok)
}

/// The channel's page; for a private channel with the secret of its main link, unless that is revoked.
pub(crate) fn link_to_watch(service: &Service) -> Result<String, Failure> {
    match super::tickets(service)?.links(|it| it.named(MAIN_LINK).cloned()) {
        Ok(Some(link)) => Ok(Listed::of(service, &link)?.link),
        _ => Ok(super::public_site(service)? + "/"),
    }
}

/// Creates a link. An empty name is replaced by a number.
pub(crate) fn create(
    service: &Service,
    name: String,
    mut wanted: Wanted,
    server_only: bool,
) -> Result<Link, Failure> {
    let tickets = super::tickets(service)?;
    let follows_nodes = wanted.viewers.is_none() && wanted.site.is_none() && wanted.with.is_none();
    // The page learns of the other nodes later, which keeps the link short.
    wanted.with.get_or_insert_with(|| match follows_nodes {
        true => Vec::new(),
        false => tickets.serving(),
    });
    let random = getrandom::u64().map_err(|error| Failure::new(Kind::Failed, error))?;
    let id = match tickets.links(|it| it.audience())? {
        Some(audience) if !server_only => id_in_audience(audience)?,
        _ => random,
    };
    let ticket = tickets.write_as(id, wanted, relays(service) && !server_only)?;
    tickets.add_link(Link {
        name,
        ticket,
        server_only,
        follows_nodes,
    })
}
