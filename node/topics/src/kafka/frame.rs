//! Framing: each request and response is prefixed with its length.

use super::wire::Field;
use bytes::Bytes;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The next one; `None` at the end of the connection. Fails if it has more than `limit` bytes.
pub async fn read(
    from: &mut (impl AsyncRead + Unpin),
    limit: usize,
) -> Result<Option<Bytes>, String> {
    let Ok(length) = from.read_u32().await else {
        return Ok(None);
    };
    if length as usize > limit {
        return Err(format!(
            "it has {length} bytes, and may have {limit}; the gateway takes neither TLS nor HTTP"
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
    write_bare(to, &[&header.encode(0), body]).await
}

/// Writes one frame of these parts.
pub(crate) async fn write_bare(
    to: &mut (impl AsyncWrite + Unpin),
    parts: &[&[u8]],
) -> io::Result<()> {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    let length = (length as u32).to_be_bytes();
    to.write_all(&[&[&length[..]], parts].concat().concat())
        .await
}
