//! What a front and its source say to each other: JSON, each message after its length in one byte.

use super::address::Secret;
use hamlet_base::os::sockets;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
};

/// First bytes with which neither TLS nor HTTP begins.
pub(super) const CONTROL: u8 = 0;
pub(super) const CALL: u8 = 1;

/// How long the other side may take for any one step.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// How long it may acknowledge nothing on the control connection. The probes also keep NATs open.
pub(super) const DEAD_TIMEOUT: Duration = Duration::from_secs(20);

/// Names a waiting viewer, once.
pub(super) type Token = [u8; 16];

#[derive(Serialize, Deserialize)]
pub(super) enum ToFront {
    Hello(Secret),
    /// Asks to pass on port 443 or 80 too, for a certificate authority. It closes the one before.
    Open(u16),
    Close,
}

#[derive(Serialize, Deserialize)]
pub(super) enum ToSource {
    /// With the front's own port, and its address if that is behind a NAT.
    Welcome(u16, Option<IpAddr>),
    WrongSecret,
    /// Another source is connected.
    Busy,
    Viewer(Token, SocketAddr),
    /// Whether that port is known to lead to the front now.
    Opened(bool),
}

pub(super) async fn send(
    to: &mut (impl AsyncWrite + Unpin),
    message: &impl Serialize,
) -> io::Result<()> {
    let json = serde_json::to_vec(message)?;
    let length = u8::try_from(json.len()).map_err(io::Error::other)?;
    to.write_all(&[&[length], &json[..]].concat()).await?;
    to.flush().await
}

/// If it is cancelled, the connection is of no more use.
pub(super) async fn receive<T: DeserializeOwned>(
    from: &mut (impl AsyncRead + Unpin),
) -> io::Result<T> {
    let mut json = vec![0; from.read_u8().await?.into()];
    from.read_exact(&mut json).await?;
    Ok(serde_json::from_slice(&json)?)
}

pub(super) fn configure(socket: &TcpStream, dead_timeout: Duration) -> io::Result<()> {
    sockets::tune_for_live(socket);
    socket.set_nodelay(true)?;
    sockets::set_dead_peer_timeout(socket, dead_timeout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_longest_message_fits() {
        let longest = "[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff%4294967295]:65535";
        let (from, mut bytes) = (longest.parse().unwrap(), Vec::new());
        send(&mut bytes, &ToSource::Viewer([255; 16], from))
            .await
            .unwrap();
        let read = receive(&mut &bytes[..]).await.unwrap();
        assert!(matches!(read, ToSource::Viewer([255, ..], it) if it == from));
    }
}
