//! Hole punching and relaying over the connections that two peers have with a third one, the *relay*. It needs no further port,
//! and any of these connections may be TCP.
//!
//! 1. One peer opens a stream to the relay and names the other; the relay opens a stream to that one.
//! 2. The relay tells each from which address it sees the other, and both dial at once. That opens NATs which let in only whom
//!    their hosts have written to.
//! 3. The relay joins the two streams to a *circuit*. If hole punching fails, the peers run Noise and Yamux over it.

mod gate;
mod places;
mod transport;

pub(crate) use {
    gate::Gate,
    places::{Place, Places},
    transport::Circuits,
};

use crate::swarm::identity;
use futures::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, io::BufReader};
use hamlet_overlay::base::{
    identity::PeerId,
    wire::{Frame, decode, encode},
};
use libp2p::{Stream, StreamProtocol};
use libp2p_stream::Control;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{io, net::SocketAddr, time::Duration};
use tokio::{
    sync::{mpsc, oneshot},
    time::{sleep, timeout},
};

pub(crate) const PROTOCOL: StreamProtocol = StreamProtocol::new("/hamlet/4/circuit");
/// How long a request or an answer may take.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long hole punching gets before the circuit is used.
const PUNCHING: Duration = Duration::from_millis(1500);
/// libp2p-stream drops a stream that arrives while another one waits to be taken. It is opened again after these pauses, in
/// milliseconds.
const REOPEN_AFTER_MS: [u64; 5] = [5, 20, 50, 100, 200];
/// How much is forwarded at once.
const CHUNK_BYTES: usize = 4096;

/// One end of a circuit.
pub(crate) type End = BufReader<Stream>;

/// The first message on a stream. Each message follows one byte of length.
#[derive(Debug, Serialize, Deserialize)]
enum Request {
    /// To the relay. A peer that has a circuit already wants only hole punching.
    Connect { peer: PeerId, circuit: bool },
    /// From the relay: this peer, whose datagrams come from there, wants to connect.
    Incoming {
        peer: PeerId,
        seen: Option<SocketAddr>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    /// The other peer dials now. The relay adds where its datagrams come from.
    Accepted(Option<SocketAddr>),
    Refused,
}

/// A peer that dials this one now.
#[derive(Clone, Copy)]
pub(crate) struct Punch {
    pub relay: PeerId,
    pub peer: PeerId,
    pub seen: Option<SocketAddr>,
}

/// Two peers that this one relays between.
pub(crate) struct Pair {
    /// The libp2p name of the one that is asked for.
    pub name: libp2p::PeerId,
    /// Where the datagrams of the asker come from, and those of the other.
    pub seen: [Option<SocketAddr>; 2],
    pub place: Place,
    pub gate: Gate,
}

/// What the swarm's task is told. It refuses a request by dropping the sender of the answer.
pub(crate) enum Event {
    /// A peer wants this one as its relay to another.
    Asked {
        by: PeerId,
        peer: PeerId,
        circuit: bool,
        answer: oneshot::Sender<Pair>,
    },
    /// Another peer has asked a relay for this one.
    Called(Punch, oneshot::Sender<()>),
    /// The peer that this one asked for has accepted.
    Accepted(Punch),
    /// Hole punching has had its time. The side that asked begins the handshake.
    Ready {
        punch: Punch,
        end: End,
        has_asked: bool,
    },
}

/// Asks these peers, one after the other, to be the relay to another one.
pub(crate) async fn ask(
    mut control: Control,
    relays: Vec<PeerId>,
    (peer, circuit): (PeerId, bool),
    events: mpsc::Sender<Event>,
) -> Option<()> {
    for relay in relays {
        let name = identity::to_libp2p(relay)?;
        let asked = request(&mut control, name, &Request::Connect { peer, circuit }).await;
        let Some((Answer::Accepted(seen), stream)) = asked else {
            continue;
        };
        let punch = Punch { relay, peer, seen };
        events.send(Event::Accepted(punch)).await.ok()?;
        circuit.then_some(())?;
        sleep(PUNCHING).await;
        let ready = Event::Ready {
            punch,
            end: BufReader::new(stream),
            has_asked: true,
        };
        return events.send(ready).await.ok();
    }
    None
}

/// Serves a stream that a peer has opened.
pub(crate) async fn serve(
    mut control: Control,
    from: PeerId,
    mut stream: Stream,
    events: mpsc::Sender<Event>,
) -> Option<()> {
    match timeout(TIMEOUT, read(&mut stream)).await.ok()?.ok()? {
        Request::Connect { peer, circuit } => {
            let (answer, answered) = oneshot::channel();
            events
                .send(Event::Asked {
                    by: from,
                    peer,
                    circuit,
                    answer,
                })
                .await
                .ok()?;
            let Ok(Pair {
                name,
                seen,
                place,
                gate,
            }) = answered.await
            else {
                return write(&mut stream, &Answer::Refused).await.ok();
            };
            let incoming = Request::Incoming {
                peer: from,
                seen: seen[0],
            };
            let Some((Answer::Accepted(_), other)) = request(&mut control, name, &incoming).await
            else {
                return write(&mut stream, &Answer::Refused).await.ok();
            };
            write(&mut stream, &Answer::Accepted(seen[1])).await.ok()?;
            circuit.then_some(())?;
            let ((from_one, to_one), (from_other, to_other)) = (stream.split(), other.split());
            tokio::select! {
                _ = forward(from_one, to_other, &gate) => None,
                _ = forward(from_other, to_one, &gate) => None,
                () = place.lost() => None,
            }
        }
        Request::Incoming { peer, seen } => {
            let (answer, answered) = oneshot::channel();
            let punch = Punch {
                relay: from,
                peer,
                seen,
            };
            events.send(Event::Called(punch, answer)).await.ok()?;
            if answered.await.is_err() {
                return write(&mut stream, &Answer::Refused).await.ok();
            }
            write(&mut stream, &Answer::Accepted(None)).await.ok()?;
            // If hole punching succeeds, the stream ends without another byte.
            let mut end = BufReader::new(stream);
            timeout(PUNCHING + TIMEOUT, end.fill_buf())
                .await
                .ok()?
                .ok()?
                .first()?;
            events
                .send(Event::Ready {
                    punch,
                    end,
                    has_asked: false,
                })
                .await
                .ok()
        }
    }
}

/// Sends a request on a new stream. Returns the answer, and that stream.
async fn request(
    control: &mut Control,
    name: libp2p::PeerId,
    request: &Request,
) -> Option<(Answer, Stream)> {
    let answer = async {
        let mut pauses = REOPEN_AFTER_MS.into_iter().map(Duration::from_millis);
        loop {
            let mut stream = control.open_stream(name, PROTOCOL).await.ok()?;
            if write(&mut stream, request).await.is_ok()
                && let Ok(answer) = read(&mut stream).await
            {
                return Some((answer, stream));
            }
            sleep(pauses.next()?).await;
        }
    };
    timeout(TIMEOUT, answer).await.ok()?
}

/// Copies one direction of a circuit until it ends.
async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    gate: &Gate,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let bytes = from.read(&mut chunk).await?;
        if bytes == 0 {
            return Ok(());
        }
        gate.pass(bytes).await;
        to.write_all(&chunk[..bytes]).await?;
        to.flush().await?;
    }
}

async fn write(stream: &mut Stream, message: &impl Serialize) -> io::Result<()> {
    let bytes = encode(message);
    let length = u8::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&[length], &bytes[..]].concat()).await?;
    stream.flush().await
}

async fn read<T: DeserializeOwned>(stream: &mut Stream) -> io::Result<T> {
    let mut length = [0];
    stream.read_exact(&mut length).await?;
    let mut bytes = vec![0; length[0].into()];
    stream.read_exact(&mut bytes).await?;
    match decode(&Frame::received(bytes.into())) {
        Ok((message, rest)) if rest.is_empty() => Ok(message),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}
