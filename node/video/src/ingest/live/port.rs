//! The port of an address to listen on.

use super::Address;
use crate::ingest::ffmpeg::FfmpegError;
use std::{
    io,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// How long a port may take to become free, since the process that had it may be just ending; and how often it is tried.
pub(super) const PORT_WAIT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);

/// Binds a socket to an address, and waits a moment if that is in use.
pub(super) async fn once_free<T, F: Future<Output = io::Result<T>>>(
    address: &Address,
    bind: impl Fn() -> F,
) -> Result<T, FfmpegError> {
    let began = Instant::now();
    loop {
        match bind().await {
            Ok(socket) => return Ok(socket),
            Err(error)
                if error.kind() == io::ErrorKind::AddrInUse && began.elapsed() < PORT_WAIT => {}
            Err(error) => {
                return Err(FfmpegError::Listen {
                    address: address.clone(),
                    error,
                });
            }
        }
        sleep(PAUSE).await;
    }
}

pub(super) fn host_and_port(address: &Address) -> (&str, u16) {
    match address.host.trim_matches(['[', ']']) {
        "" => ("0.0.0.0", address.port),
        host => (host, address.port),
    }
}
