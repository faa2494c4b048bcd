//! Authentication by SASL/PLAIN (RFC 4616), with which a connection begins. The password is the node's token.

use super::{
    Gateway, api_of,
    brokers::is_probe,
    errors::{Call, Code, Refused},
    frame,
    messages::{
        Api, FindCoordinatorResponse, InitProducerIdResponse, MECHANISM, Request,
        SaslAuthenticateResponse, SaslHandshakeResponse, api_versions,
    },
    parse,
    wire::Field,
};
use hamlet_http::Token;
use std::time::Duration;
use tokio::{net::TcpStream, time::timeout};

/// How long a connection may go without the token, and how many requests it may make, of which length.
const TIMEOUT: Duration = Duration::from_secs(10);
const REQUESTS_MAX: usize = 16;
const REQUEST_BYTES_MAX: usize = 16 << 10;

const NEEDED: &str = "the gateway needs SASL/PLAIN: set security.protocol=SASL_PLAINTEXT, sasl.mechanism=PLAIN, any user name, and as the password the file `token` of the node's data folder";
const WRONG: &str = "the password is not this node's token, which is the file `token` of its data folder; all nodes of --kafka-brokers need the same token, so copy that file from one to the others and restart them";
const NOT_NOW: &str =
    "SASL comes once, at the beginning of a connection, and not at a gateway with --kafka-open";

impl Gateway {
    /// The connection, as soon as its client has shown the token.
    pub(super) async fn admit(&self, mut socket: TcpStream) -> Option<TcpStream> {
        socket.set_nodelay(true).ok()?;
        if let Some(token) = &self.token {
            timeout(TIMEOUT, self.authenticate(token, &mut socket))
                .await
                .ok()??;
        }
        Some(socket)
    }

    /// Kafka ends the connection of a client without credentials, which then tries again for minutes. Here its first
    /// requests get errors that it reports at once, and which tell nothing of topics or other brokers.
    async fn authenticate(&self, token: &Token, socket: &mut TcpStream) -> Option<()> {
        let mut has_mechanism = false;
        for _ in 0..REQUESTS_MAX {
            let frame = frame::read(socket, REQUEST_BYTES_MAX).await.transpose()?;
            let (header, request) = parse(frame);
            let (call, id) = (self.call(&header), header.correlation_id);
            let version = call.version;
            let refuse = |code: Code| call.code::<()>("", &Err(code.because(NEEDED)));
            let body = match request {
                Ok(Request::Versions(_)) => api_versions(0, version),
                Ok(Request::SaslHandshake(request)) => {
                    let chosen = match (has_mechanism, request.mechanism == MECHANISM) {
                        (true, _) => Err(not_now()),
                        (_, false) => Err(Code::UnsupportedSaslMechanism.because(NEEDED)),
                        _ => Ok(()),
                    };
                    let body = handshake(&call, &chosen).encode(version);
                    frame::write(socket, &id, &body).await.ok()?;
                    chosen.ok()?;
                    if version == 0 {
                        return exchange_bare(&call, token, socket).await;
                    }
                    has_mechanism = true;
                    continue;
                }
                Ok(Request::SaslAuthenticate(request)) => {
                    let checked = match has_mechanism {
                        true => check(token, &request.auth_bytes),
                        false => Err(not_now()),
                    };
                    let body = verdict(&call, &checked).encode(version);
                    frame::write(socket, &id, &body).await.ok()?;
                    return checked.ok();
                }
                Ok(Request::Metadata(request)) if is_probe(&call, &request) => {
                    self.broker.brokers.probed().encode(version)
                }
                // A list of all topics has no place for an error, and an empty one would be wrong.
                Ok(Request::Metadata(request)) if !request.asks_for_all(version) => {
                    let refused = || refuse(Code::TopicAuthorizationFailed);
                    self.broker.withheld(request, refused).encode(version)
                }
                Ok(Request::FindCoordinator(_)) => FindCoordinatorResponse {
                    error_code: refuse(Code::GroupAuthorizationFailed),
                    error_message: Some(NEEDED.to_owned()),
                    ..Default::default()
                }
                .encode(version),
                Ok(Request::InitProducerId(_)) => InitProducerIdResponse {
                    error_code: refuse(Code::ClusterAuthorizationFailed),
                    ..Default::default()
                }
                .encode(version),
                Err(refused) if matches!(api_of(header.api_key), Some((Api::Versions, _))) => {
                    api_versions(refused.code as i16, 0)
                }
                other => {
                    let needed = || Code::IllegalSaslState.because(NEEDED);
                    call.log("", &other.err().unwrap_or_else(needed));
                    return None;
                }
            };
            frame::write(socket, &id, &body).await.ok()?;
        }
        None
    }
}

/// After version 0 of the handshake, SASL's messages come in frames without a header, and a refusal has no words.
async fn exchange_bare(call: &Call<'_>, token: &Token, socket: &mut TcpStream) -> Option<()> {
    let message = frame::read(socket, REQUEST_BYTES_MAX).await.ok()??;
    check(token, &message)
        .inspect_err(|refused| call.log("", refused))
        .ok()?;
    frame::write_bare(socket, &[]).await.ok()
}

/// The message is an identity to act as, a user name and a password, with NUL between them. The names mean nothing here.
fn check(token: &Token, message: &[u8]) -> Result<(), Refused> {
    match message.splitn(3, |byte| *byte == 0).nth(2) {
        Some(password) if token.is(password) => Ok(()),
        _ => Err(Code::SaslAuthenticationFailed.because(WRONG)),
    }
}

pub(crate) fn not_now() -> Refused {
    Code::IllegalSaslState.because(NOT_NOW)
}

pub(crate) fn handshake(call: &Call, chosen: &Result<(), Refused>) -> SaslHandshakeResponse {
    SaslHandshakeResponse {
        error_code: call.code("", chosen),
        mechanisms: vec![MECHANISM.to_owned()],
    }
}

pub fn verdict(call: &Call, checked: &Result<(), Refused>) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse {
        error_code: call.code("", checked),
        error_message: checked.as_ref().err().map(|refused| refused.why.clone()),
        ..Default::default()
    }
}
