//! SRT, for which an ffmpeg listens.
//!
//! That ends when its publisher leaves. It is started again at once, so the publisher can return at any time, also with
//! other codecs, and the stream goes on.

use super::{
    Address,
    port::{PORT_WAIT, host_and_port, once_free},
};
use crate::ingest::{
    Input,
    ffmpeg::{Feed, Ffmpeg, FfmpegError},
    senders::LEFT,
};
use bytes::Bytes;
use futures::stream;
use std::{
    io,
    time::{Duration, Instant},
};
use tokio::{net::UdpSocket, time::sleep};
use tracing::{info, warn};

/// How long to wait before ffmpeg is started again, when it ended before anything came.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// Listens at an address; nobody has to send there yet.
pub async fn listen(ffmpeg: &Ffmpeg, address: &Address) -> Result<Input, FfmpegError> {
    let protocol = address.protocol.name();
    let known = ffmpeg.check(&format!("{protocol}://")).await?;
    if !known.lines().any(|line| line.trim() == protocol) {
        let program = ffmpeg.program.clone();
        return Err(FfmpegError::Protocol { protocol, program });
    }
    let began = Instant::now();
    // In the mode "caller" the other side listens.
    let listens = address.option("mode") != Some("caller");
    let try_port = || UdpSocket::bind(host_and_port(address));
    if listens {
        // ffmpeg would say less clearly that the port is taken.
        once_free(address, try_port).await?;
    }
    let mut listener = Listener {
        ffmpeg: ffmpeg.clone(),
        address: address.clone(),
        running: None,
        pause: PAUSES.0,
    };
    listener.running = Some((listener.start()?, false));
    // Publishers may come as soon as the log says that we wait.
    while listens && try_port().await.is_ok() && began.elapsed() < PORT_WAIT * 2 {
        sleep(PAUSES.0).await;
    }
    info!("waiting for a publisher at {address}");
    Ok(listener.input())
}

struct Listener {
    ffmpeg: Ffmpeg,
    address: Address,
    /// The running ffmpeg, and whether anything has come from it.
    running: Option<(Feed, bool)>,
    pause: Duration,
}

impl Listener {
    /// Everything that comes, from one publisher after the other.
    fn input(self) -> Input {
        Box::pin(stream::try_unfold(self, |mut listener| async {
            Ok(Some((listener.next().await?, listener)))
        }))
    }

    fn start(&self) -> Result<Feed, FfmpegError> {
        Feed::listen(&self.ffmpeg, &self.address)
            .map_err(|error| self.ffmpeg.missing("srt://", error))
    }

    async fn next(&mut self) -> io::Result<Bytes> {
        let (feed, passed_on) = match &mut self.running {
            Some(running) => running,
            None => {
                let feed = self.start().map_err(io::Error::other)?;
                self.running.insert((feed, false))
            }
        };
        match feed.next().await? {
            Some(bytes) => {
                if !std::mem::replace(passed_on, true) {
                    info!("a publisher has come to {}", self.address);
                }
                Ok(bytes)
            }
            None => {
                self.end().await;
                Ok(LEFT)
            }
        }
    }

    /// Logs why ffmpeg ended, and waits until it may be started again.
    async fn end(&mut self) {
        let Some((mut feed, passed_on)) = self.running.take() else {
            return;
        };
        let status = feed.end().await;
        self.pause = if passed_on {
            info!(
                "the publisher has left {}; waiting for it to return",
                self.address
            );
            PAUSES.0
        } else {
            let status = status.map_or_else(|error| error.to_string(), |status| status.to_string());
            let line = feed.last_line();
            warn!("nothing came at {} ({status}): {line}", self.address);
            (self.pause * 2).min(PAUSES.1)
        };
        sleep(self.pause).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn without_ffmpeg_the_remedy_is_named() {
        let address = "srt://127.0.0.1:1".parse().unwrap();
        let error = listen(&Ffmpeg::new("/nowhere/ffmpeg"), &address)
            .await
            .err()
            .unwrap();
        let text = error.to_string();
        assert!(
            text.contains("install ffmpeg") && text.contains("/nowhere/ffmpeg"),
            "{text}"
        );
    }

    #[tokio::test]
    async fn a_program_that_does_not_know_the_protocol_is_named() {
        let address = "srt://127.0.0.1:1".parse().unwrap();
        let error = listen(&Ffmpeg::new("true"), &address).await.err().unwrap();
        assert!(error.to_string().contains("ffmpeg -protocols"), "{error}");
    }
}
