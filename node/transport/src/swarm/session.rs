//! A session with a neighbour: four one-way streams, a lane each way, that begin and end together.
//!
//! One side leads: it opens its two streams under a number of its own, and the other side answers with its two under the
//! same number. Every stream begins with that number. The side that takes the stream acknowledges that with one byte.
//! The session is up when all four streams are there, and ends when one of them ends.
//! So both sides begin anew together, and neither takes what was said in one session for a part of the next.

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
use hamlet_overlay::base::identity::PeerId;
use libp2p::{Stream, StreamProtocol};
use libp2p_stream::{Control, IncomingStreams};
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
    /// Begins the session, calls `up` once all streams are there, and then lets frames pass
    /// until a stream ends. Returns why it ended.
    pub async fn run(self, up: impl AsyncFnOnce()) -> FramingError {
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
        let (outgoing, incoming) = match timeout(START_TIMEOUT, begun).await {
            Ok(Ok(streams)) => streams,
            Ok(Err(error)) => return error.into(),
            Err(_) => return io::Error::from(io::ErrorKind::TimedOut).into(),
        };
        up().await;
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
    open: impl Future<Output = io::Result<Lanes<S>>>,
    take: impl Future<Output = io::Result<Lanes<S>>>,
) -> io::Result<(Lanes<S>, Lanes<S>)> {
    tokio::pin!(open, take);
    let ([mut live, mut repair], taken) = tokio::select! {
        opened = &mut open => (opened?, None),
        taken = &mut take => {
            let taken = taken?;
            (open.await?, Some(taken))
        }
    };
    if let Some(taken) = taken {
        return Ok(([live, repair], taken));
    }
    let (mut first, mut second) = ([0], [0]);
    tokio::select! {
        taken = &mut take => Ok(([live, repair], taken?)),
        _ = live.read(&mut first) => Err(io::ErrorKind::ConnectionReset.into()),
        _ = repair.read(&mut second) => Err(io::ErrorKind::ConnectionReset.into()),
    }
}

/// Opens a stream per lane, and waits until the other side has taken them.
async fn open(
    mut control: Control,
    name: libp2p::PeerId,
    [live, repair]: Protocols,
    number: u64,
) -> io::Result<Lanes<Stream>> {
    let live = open_lane(&mut control, name, live, number).await?;
    Ok([live, open_lane(&mut control, name, repair, number).await?])
}

/// Opens one stream, and again if the other side drops it unanswered.
async fn open_lane(
    control: &mut Control,
    name: libp2p::PeerId,
    protocol: StreamProtocol,
    number: u64,
) -> io::Result<Stream> {
    let mut pauses = REOPEN_AFTER_MS.into_iter().map(Duration::from_millis);
    loop {
        let stream = control.open_stream(name, protocol.clone()).await;
        let mut stream = stream.map_err(io::Error::other)?;
        match announce(&mut stream, number).await {
            Ok(()) => return Ok(stream),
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

/// Says which session a stream belongs to, and waits until the other side has taken it.
async fn announce<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    number: u64,
) -> io::Result<()> {
    stream.write_all(&number.to_le_bytes()).await?;
    stream.flush().await?;
    stream.read_exact(&mut [0]).await
}

/// Takes a stream that the other side opened, and returns the number of its session.
async fn welcome<S: AsyncRead + AsyncWrite + Unpin>(stream: &mut S) -> io::Result<u64> {
    let mut number = [0; 8];
    stream.read_exact(&mut number).await?;
    stream.write_all(&[1]).await?;
    stream.flush().await?;
    Ok(u64::from_le_bytes(number))
}

/// A stream that another peer opened.
pub struct Opened {
    /// The peer that opened it.
    pub peer: PeerId,
    pub lane: Lane,
    /// The number of its session.
    pub session: u64,
    /// The stream itself.
    pub stream: Stream,
}

/// Takes the streams that others open and hands them to `opened`, until the future is dropped. Each kind of them comes with
/// its lane. It runs in a task of its own, because libp2p-stream drops a stream that nobody waits for.
pub(crate) async fn take_all(incoming: Vec<(Lane, IncomingStreams)>, opened: mpsc::Sender<Opened>) {
    let incoming = incoming
        .into_iter()
        .map(|(lane, streams)| streams.map(move |stream| (lane, stream)));
    let mut incoming = stream::select_all(incoming);
    let mut arriving = JoinSet::new();
    // One per lane and peer: a stream opened anew replaces one that has not said its session yet.
    let mut current: BTreeMap<(PeerId, Lane), AbortHandle> = BTreeMap::new();
    loop {
        tokio::select! {
            next = incoming.next() => {
                let Some((lane, (name, mut stream))) = next else { return };
                let Some(peer) = identity::from_libp2p(&name) else { continue };
                let opened = opened.clone();
                let arrival = arriving.spawn(async move {
                    match welcome(&mut stream).await {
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
