//! Proxies log addresses, so pages show their ticket in a header. Players can only put it into the query, where all routes look for it.
//!
//! A script can set only one header of a WebSocket, the list of its subprotocols. There the ticket follows `hamlet.ticket`.

use axum::{
    extract::Request,
    http::{HeaderMap, HeaderValue, StatusCode, Uri, header},
    middleware::Next,
    response::Response,
};

const SUBPROTOCOL: &str = "hamlet.ticket";

fn in_subprotocols(headers: &HeaderMap) -> Option<&str> {
    let list = headers.get(header::SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()?;
    Some(
        list.strip_prefix(SUBPROTOCOL)?
            .trim_start_matches([',', ' ']),
    )
}

/// The request's address with the ticket of its headers, if they have one.
fn with_ticket(request: &Request) -> Option<Uri> {
    let (headers, uri) = (request.headers(), request.uri());
    let named = headers
        .get("x-hamlet-ticket")
        .and_then(|it| it.to_str().ok());
    let is_plain = |it: u8| it.is_ascii_alphanumeric() || b"-_.".contains(&it);
    let ticket = named.or(in_subprotocols(headers))?;
    let ticket = Some(ticket).filter(|it| it.bytes().all(is_plain))?;
    let rest = uri.query().map(|it| format!("&{it}")).unwrap_or_default();
    format!("{}?ticket={ticket}{rest}", uri.path()).parse().ok()
}

/// The middleware. It goes outside the guard.
pub(super) async fn take(mut request: Request, next: Next) -> Response {
    let is_subprotocol = in_subprotocols(request.headers()).is_some();
    if let Some(uri) = with_ticket(&request) {
        *request.uri_mut() = uri;
    }
    let mut response = next.run(request).await;
    if is_subprotocol && response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let chosen = HeaderValue::from_static(SUBPROTOCOL);
        let headers = response.headers_mut();
        headers.insert(header::SEC_WEBSOCKET_PROTOCOL, chosen);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_gives_the_query_a_ticket_and_nothing_else() {
        for (name, value, query) in [
            ("x-hamlet-ticket", "A-b_1", Some("ticket=A-b_1&player=1")),
            (
                "sec-websocket-protocol",
                "hamlet.ticket, Ab",
                Some("ticket=Ab&player=1"),
            ),
            ("sec-websocket-protocol", "hamlet.studio, Ab", None),
            ("x-hamlet-ticket", "A&token=1", None),
        ] {
            let request = Request::get("/live.ws?player=1").header(name, value);
            let uri = with_ticket(&request.body(Default::default()).unwrap());
            assert_eq!(uri.as_ref().and_then(Uri::query), query, "{value}");
        }
    }
}
