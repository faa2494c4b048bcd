//! The gate of a channel's port: it keeps secrets off plain HTTP, and strangers out of a private channel.

use super::admin::{Role, role};
use crate::{
    routes::refusal::refused,
    streaming::Streaming,
    tickets::{Refusal, links::Link},
};
use axum::{
    extract::{Query, Request, State},
    http::{Method, StatusCode},
    middleware::Next,
    response::Response,
};
use hamlet_base::error::Kind;
use hamlet_http::{
    answer::{Refused, with_status},
    plain::{self, Exposed},
};
use serde::Deserialize;
use std::sync::Arc;

/// Pages that are the same for every channel.
const PAGES: [&str; 4] = ["/admin", "/chat", "/embed", "/studio"];
/// Routes that check a key of their own.
const WITH_KEY: [&str; 4] = ["/admin.json", "/admin.key", "/download", "/studio.ws"];

#[derive(Deserialize)]
struct Shown {
    ticket: String,
}

/// Middleware that refuses every other request to a private channel, unless it has the ticket of a link or the streamer's key.
/// Handlers find the `Link` among the request's extensions.
pub(super) async fn admit(
    State(streaming): State<Arc<Streaming>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Refused> {
    let (channel, path) = (streaming.own_channel()?, request.uri().path());
    let shown = role(channel, request.headers());
    if request.extensions().get::<Exposed>().is_some() {
        if shown == Some(Role::Streamer) || matches!(path, "/admin.key" | "/studio.ws") {
            return Err(plain::refusal("The streamer's key"));
        }
        // Without its page a browser sends no ticket. The page that says so needs its scripts.
        let is_script = hamlet_web::is_file(path) && !matches!(path, "/" | "/w");
        if channel.is_private() && !is_script {
            return Err(plain::refusal_of_link());
        }
    }
    let is_static = matches!(*request.method(), Method::GET | Method::HEAD)
        && (hamlet_web::is_file(path) || PAGES.contains(&path));
    let is_streamer = path == "/picture" && shown == Some(Role::Streamer);
    if !channel.is_private() || is_static || WITH_KEY.contains(&path) || is_streamer {
        return Ok(next.run(request).await);
    }
    let Query(Shown { ticket }) = Query::try_from_uri(request.uri()).map_err(|_| {
        let text = "This channel is private. Open the whole link that you were given.";
        with_status(StatusCode::FORBIDDEN, Kind::Refused, text)
    })?;
    let tickets = streaming.tickets();
    let ticket = tickets.accept(&ticket).map_err(refused)?;
    if ticket.terms.stream != channel.stream() {
        return Err(refused(Refusal::Foreign));
    }
    let listed = tickets.links(|it| it.of(&ticket).cloned())?;
    // The streamer's own link is not listed.
    let mut link = listed.unwrap_or_else(|| Link::new(ticket.clone(), true));
    if ticket.terms.until_unix_s < link.ticket.terms.until_unix_s {
        // A brief ticket gets none that lasts longer.
        link.ticket = tickets.shortened(&link.ticket, ticket.terms.until_unix_s);
    }
    request.extensions_mut().insert(link);
    Ok(next.run(request).await)
}
