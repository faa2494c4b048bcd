//! A session with a neighbour: four one-way streams, a lane each way, that begin and end together.
//!
//! One side leads: it opens its two streams under a number of its own, and the other side answers with its two under the
//! same number. Every stream begins with that number. The side that takes the stream answers with one byte: the newest
//! version of messages that it understands. The session is up when all four streams are there, and ends when one of them
//! ends. So both sides begin anew together, and neither takes what was said in one session for a part of the next.

use super::{Protocols, identity};
use crate::{
    Lane,
    link::{FramingError, Inbox, Writer},
};
use futures::{
    StreamExt,
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    stream,
};
use hamlet_overlay::{
    base::identity::PeerId,
    message::{FIRST_VERSION, VERSION, Version},
};
use libp2p::{Stream, StreamProtocol};
use libp2p_stream::{Control, IncomingStreams, OpenStreamError};
use std::{collections::BTreeMap, io, time::Duration};
use tokio::{
    sync::mpsc,
    task::{AbortHandle, JoinSet},
    time::{sleep, timeout},
};

/// How long the streams of a session may take to be there.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// libp2p-stream drops a stream that arrives while another one of its protocol waits to be taken, as happens when many peers
/// connect at once. These are the pauses in milliseconds after which it is opened again.
const REOPEN_AFTER_MS: [u64; 3] = [5, 20, 50];

/// The parts of a session.
pub struct Session {
    /// The neighbour.
    pub peer: PeerId,
    /// Its libp2p name.
    pub name: libp2p::PeerId,
    /// The number that the side that leads gave.
    pub number: u64,
    /// Opens streams.
    pub control: Control,
    /// The names under which they are opened.
    pub protocols: Protocols,
    /// The streams that the neighbour opens under this number.
    pub opened: mpsc::Receiver<(Lane, Stream)>,
    /// Its writers, in the order of the lanes.
    pub writers: [Writer; Lane::ALL.len()],
    /// Takes its frames.
    pub inbox: Inbox,
}

impl Session {
    /// Begins the session, tells `up` what the neighbour understands once all streams are there, and then lets frames pass
    /// until a stream ends. Returns why it ended.
    pub async fn run(self, up: impl AsyncFnOnce(Version)) -> FramingError {
        let Session {
            peer,
            name,
            number,
            control,
            protocols,
            opened,
            writers,
            inbox,
        } = self;
        let begun = begin(open(control, name, protocols, number), take(opened));
        let ((outgoing, version), incoming) = match timeout(START_TIMEOUT, begun).await {
            Ok(Ok(streams)) => streams,
            Ok(Err(error)) => return error.into(),
            Err(_) => return io::Error::from(io::ErrorKind::TimedOut).into(),
        };
        up(version).await;
        let mut tasks = JoinSet::new();
        for (writer, stream) in writers.into_iter().zip(outgoing) {
            tasks.spawn(async move { FramingError::Io(writer.run(stream).await) });
        }
        for stream in incoming {
            let inbox = inbox.clone();
            tasks.spawn(async move {
                let ended = || io::Error::from(io::ErrorKind::UnexpectedEof).into();
                inbox.read(peer, stream).await.err().unwrap_or_else(ended)
            });
        }
        match tasks.join_next().await {
            Some(Ok(why)) => why,
            // They only ever end by themselves.
            _ => io::Error::from(io::ErrorKind::Interrupted).into(),
        }
    }
}

/// The streams of one direction, by lane.
type Lanes<S> = [S; Lane::ALL.len()];

/// Opens our streams and takes the other side's. Once ours are taken, nothing comes back on them, so if one ends meanwhile
/// the other side has given up, and this side need not wait for the time-out.
async fn begin<S: AsyncRead + Unpin>(
    open: impl Future<Output = io::Result<(Lanes<S>, Version)>>,
    take: impl Future<Output = io::Result<Lanes<S>>>,
) -> io::Result<((Lanes<S>, Version), Lanes<S>)> {
    tokio::pin!(open, take);
    let (([mut live, mut repair], version), taken) = tokio::select! {
        opened = &mut open => (opened?, None),
        taken = &mut take => {
            let taken = taken?;
            (open.await?, Some(taken))
        }
    };
    if let Some(taken) = taken {
        return Ok((([live, repair], version), taken));
    }
    let (mut first, mut second) = ([0], [0]);
    tokio::select! {
        taken = &mut take => Ok((([live, repair], version), taken?)),
        _ = live.read(&mut first) => Err(io::ErrorKind::ConnectionReset.into()),
        _ = repair.read(&mut second) => Err(io::ErrorKind::ConnectionReset.into()),
    }
}

/// Opens a stream per lane under the newest names that the other side takes, and waits until it has taken them. Returns
/// them and what it understands.
async fn open(
    mut control: Control,
    name: libp2p::PeerId,
    protocols: Protocols,
    number: u64,
) -> io::Result<(Lanes<Stream>, Version)> {
    let mut unsupported = io::Error::from(io::ErrorKind::Unsupported);
    for (version, [live, repair]) in protocols {
        let opened = match open_lane(&mut control, name, live, number, version).await {
            Ok(live) => open_lane(&mut control, name, repair, number, version)
                .await
                .map(|repair| (live, repair)),
            Err(error) => Err(error),
        };
        match opened {
            Ok(((live, version), (repair, _))) => return Ok(([live, repair], version)),
            Err(error @ OpenStreamError::UnsupportedProtocol(_)) => {
                unsupported = io::Error::other(error);
            }
            Err(error) => return Err(io::Error::other(error)),
        }
    }
    Err(unsupported)
}

/// Opens one stream, and again if the other side drops it unanswered.
async fn open_lane(
    control: &mut Control,
    name: libp2p::PeerId,
    protocol: StreamProtocol,
    number: u64,
    version: Version,
) -> Result<(Stream, Version), OpenStreamError> {
    let mut pauses = REOPEN_AFTER_MS.into_iter().map(Duration::from_millis);
    loop {
        let mut stream = control.open_stream(name, protocol.clone()).await?;
        match announce(&mut stream, number, version).await {
            Ok(understands) => return Ok((stream, understands)),
            Err(error) => sleep(pauses.next().ok_or(error)?).await,
        }
    }
}

/// Waits until the other side has opened a stream per lane.
async fn take(mut opened: mpsc::Receiver<(Lane, Stream)>) -> io::Result<[Stream; Lane::ALL.len()]> {
    let mut lanes = [None, None];
    loop {
        let (lane, stream) = opened.recv().await.ok_or(io::ErrorKind::BrokenPipe)?;
        lanes[lane as usize] = Some(stream);
        lanes = match lanes {
            [Some(live), Some(repair)] => return Ok([live, repair]),
            some => some,
        };
    }
}

/// Says which session a stream belongs to, waits until the other side has taken it, and returns what that understands.
async fn announce<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    number: u64,
    version: Version,
) -> io::Result<Version> {
    stream.write_all(&number.to_le_bytes()).await?;
    stream.flush().await?;
    let mut sign = [0];
    stream.read_exact(&mut sign).await?;
    let [understands] = sign;
    let fits = match version {
        FIRST_VERSION => understands == FIRST_VERSION,
        _ => understands >= version,
    };
    fits.then_some(understands)
        .ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// Takes a stream that the other side opened under a name of this version, and returns the number of its session.
async fn welcome<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    version: Version,
) -> io::Result<u64> {
    let mut number = [0; 8];
    stream.read_exact(&mut number).await?;
    let understands = match version {
        FIRST_VERSION => FIRST_VERSION,
        _ => VERSION,
    };
    stream.write_all(&[understands]).await?;
    stream.flush().await?;
    Ok(u64::from_le_bytes(number))
}

/// A stream that another peer opened.
pub struct Opened {
    /// The peer that opened it.
    pub peer: PeerId,
    /// Its lane.
    pub lane: Lane,
    /// The number of its session.
    pub session: u64,
    /// The stream itself.
    pub stream: Stream,
}

/// Takes the streams that others open and hands them to `opened`, until the future is dropped. Each kind of them comes with
/// its lane and the version of its name. It runs in a task of its own, because libp2p-stream drops a stream that nobody
/// waits for.
pub async fn take_all(
    incoming: Vec<(Lane, Version, IncomingStreams)>,
    opened: mpsc::Sender<Opened>,
) {
    let incoming = incoming
        .into_iter()
        .map(|(lane, version, streams)| streams.map(move |stream| (lane, version, stream)));
    let mut incoming = stream::select_all(incoming);
    let mut arriving = JoinSet::new();
    // One per lane and peer: a stream opened anew replaces one that has not said its session yet.
    let mut current: BTreeMap<(PeerId, Lane), AbortHandle> = BTreeMap::new();
    loop {
        tokio::select! {
            next = incoming.next() => {
                let Some((lane, version, (name, mut stream))) = next else { return };
                let Some(peer) = identity::from_libp2p(&name) else { continue };
                let opened = opened.clone();
                let arrival = arriving.spawn(async move {
                    match welcome(&mut stream, version).await {
                        // The swarm's task is gone only when all ends.
                        Ok(session) => drop(opened.send(Opened { peer, lane, session, stream }).await),
                        Err(error) => tracing::trace!(%peer, %error, "a stream broke at its beginning"),
                    }
                });
                if let Some(before) = current.insert((peer, lane), arrival) {
                    before.abort();
                }
            }
            Some(_) = arriving.join_next() => current.retain(|_, arrival| !arrival.is_finished()),
        }
    }
}
