//! HTTP requests straight to the gateway: no proxy, no redirects, and bounded in time and size.

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, StatusCode, Uri, client::conn::http1, header, http::request};
use hyper_util::rt::TokioIo;
use std::{
    io,
    net::{Ipv4Addr, SocketAddrV4},
    time::Duration,
};
use tokio::{net::TcpStream, time::timeout};

/// How long a request may take, from connecting to the end of the answer.
const TIMEOUT: Duration = Duration::from_secs(3);
const MAX_ANSWER_BYTES: usize = 256 << 10;

/// An `http://` URL on the gateway.
pub(super) struct Url {
    server: SocketAddrV4,
    path: String,
}

impl Url {
    /// `None` unless the text is such a URL.
    pub(super) fn on(gateway: Ipv4Addr, text: &str) -> Option<Url> {
        let uri: Uri = text.parse().ok()?;
        if uri.scheme_str()? != "http" || uri.host()?.parse() != Ok(gateway) {
            return None;
        }
        Some(Url {
            server: SocketAddrV4::new(gateway, uri.port_u16().unwrap_or(80)),
            path: uri.path_and_query()?.to_string(),
        })
    }

    /// The target of a reference in the document at this URL. Gateways mean a relative path to begin at the root.
    pub(super) fn join(&self, reference: &str) -> Option<Url> {
        if reference.contains("://") {
            return Url::on(*self.server.ip(), reference);
        }
        Some(Url {
            server: self.server,
            path: format!("/{}", reference.trim_start_matches('/')),
        })
    }

    pub(super) async fn get(&self) -> io::Result<String> {
        match self.send(Request::get(&self.path), String::new()).await? {
            (status, text) if status.is_success() => Ok(text),
            (status, _) => Err(io::Error::other(format!("{}: {status}", self.path))),
        }
    }

    /// Posts a SOAP envelope. A fault comes with an error status, and a body that explains it.
    pub(super) async fn post(&self, action: &str, xml: String) -> io::Result<(StatusCode, String)> {
        let request = Request::post(&self.path)
            .header(header::CONTENT_TYPE, "text/xml; charset=\"utf-8\"")
            .header("soapaction", action);
        self.send(request, xml).await
    }

    async fn send(&self, head: request::Builder, body: String) -> io::Result<(StatusCode, String)> {
        let request = head
            .header(header::HOST, self.server.to_string())
            .header(header::CONNECTION, "close")
            .body(Full::new(Bytes::from(body)))
            .map_err(io::Error::other)?;
        timeout(TIMEOUT, exchange(self.server, request)).await?
    }
}

async fn exchange(
    server: SocketAddrV4,
    request: Request<Full<Bytes>>,
) -> io::Result<(StatusCode, String)> {
    let socket = TokioIo::new(TcpStream::connect(server).await?);
    let mut client = http1::Builder::new();
    // Some gateways do not know header names in lower case.
    let handshake = client.title_case_headers(true).handshake(socket).await;
    let (mut sender, connection) = handshake.map_err(io::Error::other)?;
    let answer = async {
        let response = sender.send_request(request).await;
        let (head, body) = response.map_err(io::Error::other)?.into_parts();
        let body = Limited::new(body, MAX_ANSWER_BYTES).collect().await;
        let body = body.map_err(io::Error::other)?.to_bytes();
        Ok((head.status, String::from_utf8_lossy(&body).into_owned()))
    };
    tokio::select! {
        answer = answer => answer,
        Err(error) = connection => Err(io::Error::other(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_stay_on_the_gateway() {
        let gateway = Ipv4Addr::new(192, 168, 1, 1);
        let base = Url::on(gateway, "http://192.168.1.1:5000/root.xml").unwrap();
        let join = |text| {
            base.join(text)
                .map(|url| format!("{}{}", url.server, url.path))
        };
        assert_eq!(join("ctl?a").unwrap(), "192.168.1.1:5000/ctl?a");
        assert_eq!(join("/ctl").unwrap(), "192.168.1.1:5000/ctl");
        assert_eq!(join("http://192.168.1.1/c").unwrap(), "192.168.1.1:80/c");
        assert_eq!(join("http://192.168.1.2/c"), None);
        assert_eq!(join("http://gateway.example/c"), None);
        assert_eq!(join("https://192.168.1.1/c"), None);
    }
}
