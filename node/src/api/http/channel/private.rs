//! A private channel: the gate of its port, and the creation and revocation of its links.

use super::admin::{Role, role};
use crate::{
    api::{
        channel::{Channel, links::Link},
        http::{
            api::{Refused, refused, with_status},
            links, page,
        },
        service::Service,
    },
    error::{Failure, Kind},
    storage::data::Ticket,
    tasks::blocking,
    tickets::{LONGEST, Refusal, Wanted},
};
use axum::{
    extract::{Query, Request, State},
    http::{Method, StatusCode},
    middleware::Next,
    response::Response,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Pages that are the same for every channel.
const PAGES: [&str; 4] = ["/admin", "/chat", "/embed", "/studio"];
/// Routes that check a key of their own.
const WITH_KEY: [&str; 3] = ["/admin.json", "/download", "/studio.ws"];

#[derive(Deserialize)]
struct Shown {
    ticket: String,
}

/// Middleware that refuses every other request to a private channel, unless it has the ticket of a link or the streamer's key.
/// Handlers find the [`Link`] among the request's extensions.
pub(super) async fn gate(
    State(service): State<Arc<Service>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Refused> {
    let (channel, path) = (service.own_channel()?, request.uri().path());
    let is_static = matches!(*request.method(), Method::GET | Method::HEAD)
        && (page::is_file(path) || PAGES.contains(&path));
    let is_streamer =
        path == "/picture" && role(channel, request.headers()) == Some(Role::Streamer);
    if !channel.is_private() || is_static || WITH_KEY.contains(&path) || is_streamer {
        return Ok(next.run(request).await);
    }
    let Query(Shown { ticket }) = Query::try_from_uri(request.uri()).map_err(|_| {
        let text = "This channel is private. Open the whole link that you were given.";
        with_status(StatusCode::FORBIDDEN, Kind::Refused, text)
    })?;
    let ticket = links::tickets(&service)?.check(&ticket).map_err(refused)?;
    let link = channel.links()?.of(&ticket).cloned();
    let link = link.ok_or_else(|| refused(Refusal::TakenBack))?;
    request.extensions_mut().insert(link);
    Ok(next.run(request).await)
}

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
        let fragment = links::fragment(service, &link.ticket, relays)?;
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

/// The link that `hamlet live` prints, which is created if it is missing. Links from before a recovery of the network are dropped.
#[expect(clippy::disallowed_methods, reason = "only at the start")]
pub(crate) async fn main_link(service: &Service) -> Result<Listed, Failure> {
    const NAME: &str = "Main link";
    let (channel, tickets) = (service.own_channel()?, links::tickets(service)?);
    let holds = |ticket: &Ticket| tickets.check(&ticket.to_string()).is_ok();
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
    let (channel, tickets) = (service.own_channel()?.clone(), links::tickets(service)?);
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
    let tickets = links::tickets(service)?;
    let ticket = tickets.with_chosen_nodes(&link.ticket);
    tickets.take_back(&ticket)?;
    channel.change_links(|it| {
        it.retain(|other| other.name() != ticket.name());
        Ok(())
    })?;
    Ok(ticket)
}
