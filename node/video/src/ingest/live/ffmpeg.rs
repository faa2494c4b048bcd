//! Live sources that may need an ffmpeg: SRT, for which it listens, and RTMP and UDP, which it may convert.
//!
//! An ffmpeg that listens ends when its publisher leaves. It is started again at once, so the publisher can return at any time, also with
//! other codecs, and the stream goes on.

pub use crate::ingest::ffmpeg::FfmpegError;

use super::{Address, Encryption, Protocol, rtmp};
use crate::ingest::{
    Input,
    ffmpeg::{self, Encoding, Feed, Job, Origin},
    senders::{self, LEFT, logged, senders},
    transcoder,
};
use bytes::Bytes;
use futures::{StreamExt, stream};
use hamlet_base::{diagnosis::Diagnoses, os::sockets};
use std::{
    io,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{
    net::{TcpListener, UdpSocket},
    time::sleep,
};
use tracing::{info, warn};

/// How long to wait before ffmpeg is started again, when it ended before anything came.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));
/// How long a port may take to become free: the process that had it may be just ending.
const PORT_WAIT: Duration = Duration::from_secs(2);

/// Listens at an address; nobody has to send there yet.
pub async fn listen(program: &Path, address: &Address) -> Result<Input, FfmpegError> {
    listen_and_encode(program, address, None).await
}

/// Like [`listen`], with video and sound encoded anew if there is an `encoding`.
pub async fn listen_and_encode(
    program: &Path,
    address: &Address,
    encoding: Option<Encoding>,
) -> Result<Input, FfmpegError> {
    listen_as_node(
        program,
        address,
        encoding,
        Encryption::default(),
        Diagnoses::default(),
    )
    .await
}

/// The same with RTMPS, and a place for what goes wrong.
pub(crate) async fn listen_as_node(
    program: &Path,
    address: &Address,
    encoding: Option<Encoding>,
    encryption: Encryption,
    diagnoses: Diagnoses,
) -> Result<Input, FfmpegError> {
    if address.protocol == Protocol::Rtmp {
        return listen_for_rtmp(program, address, encoding, encryption, diagnoses).await;
    }
    let protocol = address.protocol.name();
    let known = ffmpeg::check(program, &format!("{protocol}://")).await?;
    if !known.lines().any(|line| line.trim() == protocol) {
        let program = program.to_owned();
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
        program: program.to_owned(),
        address: address.clone(),
        began,
        running: None,
        pause: PAUSES.0,
    };
    listener.running = Some((listener.start()?, false));
    // Publishers may come as soon as the log says that we wait.
    while listens && try_port().await.is_ok() && began.elapsed() < PORT_WAIT * 2 {
        sleep(PAUSES.0).await;
    }
    info!("waiting for a publisher at {address}");
    let Some(encoding) = encoding else {
        return Ok(listener.input());
    };
    let (program, raised) = (program.to_owned(), diagnoses.clone());
    let encode =
        move |input| transcoder::encode(&program, input, encoding, began.elapsed(), &raised);
    Ok(senders::join(
        senders(listener.input()).map(encode),
        diagnoses,
    ))
}

/// Listens for RTMP, and with a certificate for RTMPS on the same port.
async fn listen_for_rtmp(
    program: &Path,
    address: &Address,
    encoding: Option<Encoding>,
    encryption: Encryption,
    diagnoses: Diagnoses,
) -> Result<Input, FfmpegError> {
    if encoding.is_some() {
        ffmpeg::check(program, "--transcode").await?;
    }
    let bind = || async {
        match address.ip() {
            Some(ip) => sockets::listen((ip, address.port).into()),
            None => TcpListener::bind(host_and_port(address)).await,
        }
    };
    let listener = once_free(address, bind).await?;
    Ok(rtmp::listen(
        listener, address, program, encoding, encryption, diagnoses,
    ))
}

/// Encodes anew what was received by UDP.
pub async fn encode(
    program: &Path,
    address: Address,
    received: Input,
    encoding: Encoding,
) -> Result<Input, FfmpegError> {
    encode_as_node(program, address, received, encoding, Diagnoses::default()).await
}

pub(crate) async fn encode_as_node(
    program: &Path,
    address: Address,
    received: Input,
    encoding: Encoding,
    diagnoses: Diagnoses,
) -> Result<Input, FfmpegError> {
    ffmpeg::check(program, "--transcode").await?;
    let (program, began, raised) = (program.to_owned(), Instant::now(), diagnoses.clone());
    let encode = move |input| {
        logged(
            &address,
            transcoder::encode(&program, input, encoding, began.elapsed(), &raised),
        )
    };
    Ok(senders::join(senders(received).map(encode), diagnoses))
}

/// Binds a socket to an address, and waits a moment if that is in use.
async fn once_free<T, F: Future<Output = io::Result<T>>>(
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
        sleep(PAUSES.0).await;
    }
}

fn host_and_port(address: &Address) -> (&str, u16) {
    match address.host.trim_matches(['[', ']']) {
        "" => ("0.0.0.0", address.port),
        host => (host, address.port),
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
