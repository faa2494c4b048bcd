//! Framing: each request and response is prefixed with its length.

use super::wire::Field;
use bytes::Bytes;
use hamlet_topics::replica::MAX_WRITE_BYTES;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The next one; `None` at the end of the connection. Fails if it is too long.
pub async fn read(from: &mut (impl AsyncRead + Unpin)) -> Result<Option<Bytes>, String> {
    let Ok(length) = from.read_u32().await else {
        return Ok(None);
    };
    if length as usize > MAX_WRITE_BYTES {
        return Err(format!(
            "it has {length} bytes, and may have {MAX_WRITE_BYTES}; the gateway takes neither TLS nor HTTP"
        ));
    }
    let mut bytes = Vec::new();
    let read = from.take(length.into()).read_to_end(&mut bytes).await;
    Ok(read
        .is_ok_and(|read| read == length as usize)
        .then(|| bytes.into()))
}

pub async fn write(
    to: &mut (impl AsyncWrite + Unpin),
    header: &impl Field,
    body: &[u8],
) -> io::Result<()> {
    let header = header.encode(0);
    let length = ((header.len() + body.len()) as u32).to_be_bytes();
    to.write_all(&[&length[..], &header, body].concat()).await
}
