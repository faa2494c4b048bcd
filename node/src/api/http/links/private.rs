//! The named links of a private channel.

use crate::{
    api::{
        channel::{Channel, links::Link},
        service::Service,
    },
    error::Failure,
    storage::data::Ticket,
    tasks::blocking,
    tickets::{LONGEST, Wanted},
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
        let channel = service.own_channel()?;
        let relays = channel.relays && !link.server_only;
        let site = match link.follows_nodes {
            true => super::public_site(service)?,
            false => link.ticket.terms.hosts[0].site.clone(),
        };
        let fragment = super::fragment(service, &link.ticket, relays)?;
        Ok(Listed {
            name: link.name.clone(),
            link: format!("{site}/#{fragment}"),
            until_unix_s: link.ticket.terms.until_unix_s,
            server_only: !relays,
        })
    }
}

/// The links that work, the oldest first.
pub(crate) fn list(service: &Service) -> Result<Vec<Listed>, Failure> {
    let links: Vec<Link> = service.own_channel()?.links()?.valid().cloned().collect();
    links.iter().map(|it| Listed::of(service, it)).collect()
}

/// The link that `hamlet live` prints, which is created if it is missing. Links that can never work again are dropped.
#[expect(clippy::disallowed_methods, reason = "only at the start")]
pub(crate) async fn main_link(service: &Service) -> Result<Listed, Failure> {
    const NAME: &str = "Main link";
    let (channel, tickets) = (service.own_channel()?, super::tickets(service)?);
    let holds = |ticket: &Ticket| tickets.is_own_and_valid(ticket);
    if !channel.links()?.valid().all(|it| holds(&it.ticket)) {
        channel.change_links(|it| {
            it.retain(holds);
            Ok(())
        })?;
    }
    let known = channel.links()?.named(NAME).cloned();
    let link = match known {
        Some(link) => link,
        None => {
            create(
                service,
                NAME.to_owned(),
                Wanted::for_all(channel.stream(), LONGEST),
                false,
            )
            .await?
        }
    };
    Listed::of(service, &link)
}

/// Creates a link. An empty name is replaced by a number.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(crate) async fn create(
    service: &Service,
    name: String,
    mut wanted: Wanted,
    server_only: bool,
) -> Result<Link, Failure> {
    let (channel, tickets) = (service.own_channel()?.clone(), super::tickets(service)?);
    let follows_nodes = wanted.viewers.is_none() && wanted.site.is_none() && wanted.with.is_none();
    // The page learns of the other nodes later, which keeps the link short.
    wanted.with.get_or_insert_with(|| match follows_nodes {
        true => Vec::new(),
        false => tickets.serving(),
    });
    let ticket = match server_only {
        true => tickets.write_for(wanted, false)?,
        false => tickets.write_as(channel.new_link_id()?, wanted, channel.relays)?,
    };
    let link = Link {
        name,
        ticket,
        server_only,
        follows_nodes,
    };
    blocking(move || channel.change_links(|it| it.add(link))).await
}

/// Revokes a link here and at the channel's other nodes. Returns the ticket whose revocation these confirm. It blocks.
#[expect(clippy::disallowed_methods, reason = "it is listed itself")]
pub(crate) fn revoke(service: &Service, channel: &Channel, link: &Link) -> Result<Ticket, Failure> {
    let tickets = super::tickets(service)?;
    let ticket = tickets.with_chosen_nodes(&link.ticket);
    tickets.take_back(&ticket)?;
    channel.change_links(|it| {
        it.retain(|other| other.name() != ticket.name());
        Ok(())
    })?;
    Ok(ticket)
}
