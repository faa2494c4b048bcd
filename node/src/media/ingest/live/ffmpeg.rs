//! Live sources that come through an ffmpeg: SRT and RTMP, for which it listens, and UDP that is encoded anew.
//!
//! ffmpeg ends when its publisher leaves. It is started again at once, so the publisher can return at any time, also with
//! other codecs, and the stream goes on.

pub use crate::media::ingest::ffmpeg::FfmpegError;

use super::{Address, Protocol};
use crate::media::ingest::{
    Input,
    ffmpeg::{self, Encoding, Feed, Job, Origin},
    senders::{self, LEFT, logged, senders},
    transcoder,
};
use bytes::Bytes;
use futures::{StreamExt, stream};
use std::{
    io,
    net::{SocketAddr, TcpListener, UdpSocket},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{net::lookup_host, time::sleep};
use tracing::{info, warn};

/// How long to wait before ffmpeg is started again, when it ended before anything came.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));
/// How long a port may take to become free: the process that had it may be just ending.
const PORT_WAIT: Duration = Duration::from_secs(2);

/// Listens at an address; nobody has to send there yet.
pub async fn listen(program: &Path, address: &Address) -> Result<Input, FfmpegError> {
    listen_and_encode(program, address, None).await
}

/// Like [`listen`], with pictures and sound encoded anew if there is an `encoding`.
pub async fn listen_and_encode(
    program: &Path,
    address: &Address,
    encoding: Option<Encoding>,
) -> Result<Input, FfmpegError> {
    let protocol = address.protocol.name();
    let known = ffmpeg::check(program, &format!("{protocol}://")).await?;
    if !known.lines().any(|line| line.trim() == protocol) {
        let program = program.to_owned();
        return Err(FfmpegError::Protocol { protocol, program });
    }
    let began = Instant::now();
    // In the mode "caller" the other side listens.
    let listens = address.option("mode") != Some("caller");
    while listens && let Err(error) = try_port(address).await {
        if error.kind() != io::ErrorKind::AddrInUse || began.elapsed() > PORT_WAIT {
            let address = address.clone();
            return Err(FfmpegError::Listen { address, error });
        }
        sleep(PAUSES.0).await;
    }
    let mut listener = Listener {
        program: program.to_owned(),
        address: address.clone(),
        began,
        running: None,
        pause: PAUSES.0,
    };
    listener.running = Some((listener.start()?, false));
    // Publishers may come as soon as the log says that we wait.
    while listens && try_port(address).await.is_ok() && began.elapsed() < PORT_WAIT * 2 {
        sleep(PAUSES.0).await;
    }
    info!("waiting for a publisher at {address}");
    let Some(encoding) = encoding else {
        return Ok(listener.input());
    };
    let program = program.to_owned();
    let encode = move |input| transcoder::encode(&program, input, encoding);
    Ok(senders::join(senders(listener.input()).map(encode)))
}

/// Encodes anew what was received by UDP.
pub async fn encode(
    program: &Path,
    address: Address,
    received: Input,
    encoding: Encoding,
) -> Result<Input, FfmpegError> {
    ffmpeg::check(program, "--transcode").await?;
    let program = program.to_owned();
    let encode = move |input| logged(&address, transcoder::encode(&program, input, encoding));
    Ok(senders::join(senders(received).map(encode)))
}

/// Fails if the port is taken, which ffmpeg would say less clearly.
async fn try_port(address: &Address) -> io::Result<()> {
    let host = match address.host.trim_matches(['[', ']']) {
        "" => "0.0.0.0",
        host => host,
    };
    let found: Vec<SocketAddr> = lookup_host((host, address.port)).await?.collect();
    match address.protocol {
        Protocol::Rtmp => TcpListener::bind(&found[..]).map(drop),
        Protocol::Srt | Protocol::Udp => UdpSocket::bind(&found[..]).map(drop),
    }
}

struct Listener {
    program: PathBuf,
    address: Address,
    began: Instant,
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
        let job = Job {
            origin: Origin::Address(self.address.clone()),
            encoding: None,
            from: self.began.elapsed(),
        };
        Feed::start(&self.program, job)
    }

    async fn next(&mut self) -> io::Result<Bytes> {
        let (feed, passed_on) = match &mut self.running {
            Some(running) => running,
            None => {
                let feed = self.start().map_err(io::Error::other)?;
                self.running.insert((feed, false))
            }
        };
        let bytes = feed.next().await?;
        match bytes.filter(|_| !feed.is_refusing()) {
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
        } else if feed.is_refusing() {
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
        let address = "rtmp://127.0.0.1:1/live/key".parse().unwrap();
        let error = listen(Path::new("/nowhere/ffmpeg"), &address)
            .await
            .err()
            .unwrap();
        let text = error.to_string();
        assert!(
            text.contains("apt install ffmpeg") && text.contains("/nowhere/ffmpeg"),
            "{text}"
        );
    }

    #[tokio::test]
    async fn a_program_that_does_not_know_the_protocol_is_named() {
        let address = "srt://127.0.0.1:1".parse().unwrap();
        let error = listen(Path::new("true"), &address).await.err().unwrap();
        assert!(error.to_string().contains("ffmpeg -protocols"), "{error}");
    }
}
