//! The named links of a private channel.

use crate::{
    streaming::Streaming,
    tickets::{
        COMMON_AUDIENCE, LONGEST, Wanted, audience_of,
        links::{Link, MAIN_LINK},
        random_id,
    },
};
use hamlet_base::error::Failure;
use hamlet_peer::config::Origin;
use serde::{Deserialize, Serialize};

/// A link as the streamer sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Listed {
    pub name: String,
    pub link: String,
    pub until_unix_s: u32,
    pub server_only: bool,
    #[serde(default)]
    pub across_links: bool,
}

/// Whom a link's tabs relay to, and so show their IP addresses.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Relaying {
    /// To nobody, instead of to those of the same link.
    #[serde(default)]
    pub server_only: bool,
    /// Also to those of all other links that have this.
    #[serde(default)]
    pub across_links: bool,
}

impl Listed {
    pub fn of(streaming: &Streaming, link: &Link) -> Result<Listed, Failure> {
        let relays = relays(streaming) && !link.server_only;
        let named = &link.ticket.terms.hosts[0].site;
        let page = match streaming.channel() {
            Some(_) if link.follows_nodes => super::public_site(streaming)? + "/",
            Some(_) => format!("{named}/"),
            // A plain node in the channel's folder has only the page of links.
            None => format!("{}/w", streaming.tickets().site()?),
        };
        let fragment = super::fragment(streaming, &link.ticket, relays)?;
        Ok(Listed {
            name: link.name.clone(),
            link: format!("{page}#{fragment}"),
            until_unix_s: link.ticket.terms.until_unix_s,
            server_only: !relays,
            across_links: relays && audience_of(link.ticket.terms.id) == COMMON_AUDIENCE,
        })
    }
}

/// Whether this start lets tabs relay.
fn relays(streaming: &Streaming) -> bool {
    streaming.channel().is_none_or(|it| it.relays)
}

/// The links that work, the oldest first.
pub(crate) fn list(streaming: &Streaming) -> Result<Vec<Listed>, Failure> {
    let links: Vec<Link> = streaming
        .tickets()
        .links(|it| it.valid().cloned().collect())?;
    links.iter().map(|it| Listed::of(streaming, it)).collect()
}

/// The fragment of the link with which the streamer's own tools open a private channel.
pub(crate) fn own_fragment(streaming: &Streaming) -> Option<String> {
    super::fragment(streaming, &streaming.tickets().own_ticket()?, false).ok()
}

/// The fragment under which the streamer opens the channel's page: that of a listed link, which may be passed on, if there is any.
pub(crate) fn page_fragment(streaming: &Streaming) -> Option<String> {
    let longest = list(streaming)
        .ok()?
        .into_iter()
        .max_by_key(|it| it.until_unix_s);
    let listed = longest.and_then(|it| Some(it.link.split_once('#')?.1.to_owned()));
    listed.or_else(|| own_fragment(streaming))
}

/// The link that `hamlet live` prints, which is created if it is missing or has expired.
pub fn main_link(streaming: &Streaming) -> Result<Link, Failure> {
    let known = streaming
        .tickets()
        .links(|it| it.named(MAIN_LINK).cloned())?;
    let wanted = Wanted::for_all(streaming.own_channel()?.stream(), LONGEST);
    known.map_or_else(
        || create(streaming, MAIN_LINK.to_owned(), wanted, Relaying::default()),
        Ok,
    )
}

/// The channel's page; for a private channel with the secret of its main link, unless that is revoked.
pub fn link_to_watch(streaming: &Streaming) -> Result<String, Failure> {
    match streaming.tickets().links(|it| it.named(MAIN_LINK).cloned()) {
        Ok(Some(link)) => Ok(Listed::of(streaming, &link)?.link),
        _ => Ok(super::public_site(streaming)? + "/"),
    }
}

/// Revokes every link, and creates one of the same name, expiry and kind in its place, for this site.
/// [`Tickets::save`](crate::tickets::Tickets::save) stores that.
pub fn replace_all(streaming: &Streaming, site: &Origin) -> Result<(), Failure> {
    let tickets = streaming.tickets();
    let links: Vec<Link> = tickets.links(|it| it.valid().cloned().collect())?;
    links.iter().try_for_each(|it| tickets.revoke(&it.ticket))?;
    for link in links {
        let id = random_id(audience_of(link.ticket.terms.id) == COMMON_AUDIENCE)?;
        let ticket = tickets.reissued(&link.ticket, id, site);
        tickets.add_link(Link { ticket, ..link })?;
    }
    Ok(())
}

/// Creates a link. An empty name is replaced by a number.
pub(crate) fn create(
    streaming: &Streaming,
    name: String,
    mut wanted: Wanted,
    relaying: Relaying,
) -> Result<Link, Failure> {
    let tickets = streaming.tickets();
    let follows_nodes = wanted.viewers.is_none() && wanted.site.is_none() && wanted.with.is_none();
    // The page learns of the other nodes later, which keeps the link short.
    wanted.with.get_or_insert_with(|| match follows_nodes {
        true => Vec::new(),
        false => tickets.serving(),
    });
    let server_only = relaying.server_only;
    let id = random_id(relaying.across_links && !server_only)?;
    let ticket = tickets.write_as(id, wanted, relays(streaming) && !server_only)?;
    tickets.add_link(Link {
        name,
        ticket,
        server_only,
        follows_nodes,
    })
}
