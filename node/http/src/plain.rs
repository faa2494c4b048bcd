//! Plain HTTP across the Internet, where everybody on the path reads a secret. Routes that take one refuse such requests.

use crate::{
    answer::{Refused, with_status},
    proxy::{TrustedProxies, is_forwarded},
};
use axum::{
    extract::{ConnectInfo, Request, State},
    http::{HeaderMap, StatusCode, header, uri::Authority},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use hamlet_base::error::Kind;
use hamlet_transport::swarm::is_local;
use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

/// Marks a request that has come by TLS.
#[derive(Clone, Copy)]
pub(super) struct Encrypted;

/// Marks a plain request from another host to a server that has a certificate.
#[derive(Clone, Copy)]
pub(super) struct Upgradable;

/// Marks a request that has crossed the Internet unencrypted, unless `--plain-http` allows that.
#[derive(Clone, Copy)]
pub struct Exposed;

/// What a server knows of the way on which requests come.
pub struct Route {
    pub proxies: TrustedProxies,
    /// Whether a reverse proxy that does not say is taken to speak HTTPS.
    pub proxy_encrypts: bool,
    pub allows_plain_http: bool,
    /// Whether the certificate names only the public address of a NAT, which its LAN may not reach. Plain HTTP within the LAN is then not redirected.
    pub serves_lan_plainly: bool,
}

impl Route {
    /// Whether a request on a plain connection from this address has crossed the Internet unencrypted.
    fn is_exposed(&self, peer: IpAddr, headers: &HeaderMap) -> bool {
        let is_trusted = self.proxies.trusts(peer);
        let is_proxied = is_trusted || is_local(peer) && is_forwarded(headers);
        let is_encrypted = match headers.get("x-forwarded-proto") {
            Some(scheme) => scheme.as_bytes().starts_with(b"https"),
            None => self.proxy_encrypts || self.proxies.has_tunnel(),
        };
        let is_outside = match is_proxied && !is_trusted {
            true => true,
            false => !is_local(self.proxies.client(peer, headers)),
        };
        // A NAT or a container's engine may hide the client behind an address of its own.
        let named = host(headers).and_then(|it| it.host().trim_matches(['[', ']']).parse().ok());
        !(is_proxied && is_encrypted) && (is_outside || named.is_some_and(|ip| !is_local(ip)))
    }
}

fn host(headers: &HeaderMap) -> Option<Authority> {
    headers.get(header::HOST)?.to_str().ok()?.parse().ok()
}

/// Middleware that marks what is [`Exposed`]. It goes outside all that names the client past a proxy.
pub(super) async fn mark(
    State(route): State<Arc<Route>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    mut request: Request,
) -> Request {
    let is_plain = request.extensions().get::<Encrypted>().is_none();
    if is_plain && !route.allows_plain_http && route.is_exposed(from.ip(), request.headers()) {
        request.extensions_mut().insert(Exposed);
    }
    request
}

/// The answer to the owner, who has sent a secret of this name.
pub fn refusal(secret: &str) -> Refused {
    let text = format!(
        "{secret} is refused over plain HTTP from the Internet, where others can read it. Use HTTPS, or an SSH tunnel to localhost; --plain-http allows it"
    );
    with_status(StatusCode::FORBIDDEN, Kind::Refused, text)
}

/// The answer to a viewer of a private channel.
pub fn refusal_of_link() -> Refused {
    let text = "This channel is private, and this link is not encrypted. Ask the streamer for a link that begins with https.";
    with_status(StatusCode::FORBIDDEN, Kind::Refused, text)
}

/// Middleware that sends what is [`Upgradable`] to the same address with HTTPS.
pub(super) async fn redirect(
    State(route): State<Arc<Route>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    if request.extensions().get::<Upgradable>().is_none()
        || route.serves_lan_plainly && !route.is_exposed(from.ip(), request.headers())
    {
        return next.run(request).await;
    }
    let path = request.uri().path_and_query().map_or("/", |it| it.as_str());
    match host(request.headers()) {
        Some(host) => Redirect::temporary(&format!("https://{host}{path}")).into_response(),
        None => StatusCode::BAD_REQUEST.into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_has_crossed_the_internet_unencrypted_is_exposed() {
        let (far, lan, proxy) = ("203.0.113.9", "192.168.1.9", "10.0.0.1");
        let for_far = "x-forwarded-for: 203.0.113.9";
        for (peer, headers, proxy_encrypts, is_exposed) in [
            ("127.0.0.1", "host: localhost:8480", false, false),
            (lan, "host: 192.168.1.2:8480", false, false),
            (lan, "host: desk.local:8480", false, false),
            (lan, "host: 203.0.113.1:8480", true, true),
            (lan, "host: [2001:db8::1]:8480", true, true),
            (far, "host: 192.168.1.2:8480", true, true),
            (far, "x-forwarded-proto: https", true, true),
            (far, "x-forwarded-for: 192.168.1.9", true, true),
            (proxy, for_far, true, false),
            (proxy, for_far, false, true),
            (proxy, "x-forwarded-for: 192.168.1.9", false, false),
            (
                proxy,
                "x-forwarded-for: 203.0.113.9\nx-forwarded-proto: http",
                true,
                true,
            ),
            ("127.0.0.1", for_far, false, true),
            ("127.0.0.1", "x-forwarded-proto: https", false, false),
        ] {
            let route = Route {
                proxies: TrustedProxies::new(vec!["10.0.0.1/32".parse().unwrap()]),
                proxy_encrypts,
                allows_plain_http: false,
                serves_lan_plainly: false,
            };
            let lines = headers.lines().filter_map(|it| it.split_once(": "));
            let map = lines.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
            let found = route.is_exposed(peer.parse().unwrap(), &map.collect());
            assert_eq!(found, is_exposed, "{peer} {headers} {proxy_encrypts}");
        }
    }
}
