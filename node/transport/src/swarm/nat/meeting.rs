//! The first version of hole punching, for peers that do not support [circuits](super::circuit).
//!
//! Two peers that cannot reach each other directly ask a peer that both are connected to. It tells each the other's
//! observed address and a port of its own ([`relay`](super::relay)), and both dial at the same moment. This opens NATs that
//! admit only addresses their hosts have sent to; behind other NATs the two connect through the relay.

use futures::{AsyncReadExt, AsyncWriteExt};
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
    time::timeout,
};

/// The protocol under which peers talk about it.
pub const PROTOCOL: StreamProtocol = StreamProtocol::new("/hamlet/1/meeting");
/// The longest message.
const MAX_BYTES: u64 = 256;
/// How long one message may take, and how long a peer may take to bring two together.
const TIMEOUT: Duration = Duration::from_secs(3);

/// What one peer needs to know to meet another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meeting {
    /// The other one.
    pub peer: PeerId,
    /// Where it writes from, by QUIC.
    pub seen: Option<SocketAddr>,
    /// The port of whoever brings them together, behind which the other one is.
    pub relay: u16,
}

/// The one message on a stream.
#[derive(Debug, Serialize, Deserialize)]
enum Message {
    /// Bring me together with this peer. The answer is the meeting.
    Ask(PeerId),
    /// Another peer asked for a meeting with you.
    Come(Meeting),
}

/// What the swarm's task hears.
pub enum Heard {
    /// A peer wants to meet another one.
    Wanted {
        /// Who asks.
        by: PeerId,
        /// Whom it wants to meet.
        peer: PeerId,
        /// Takes the meeting; dropped if there is none.
        answer: oneshot::Sender<Meeting>,
    },
    /// This peer brings us together with another one.
    Invited(PeerId, Meeting),
}

/// Serves a stream that a peer has opened.
pub async fn serve(from: PeerId, stream: Stream, heard: mpsc::Sender<Heard>) -> Option<()> {
    timeout(TIMEOUT, take(from, stream, heard)).await.ok()?.ok()
}

async fn take(from: PeerId, mut stream: Stream, heard: mpsc::Sender<Heard>) -> io::Result<()> {
    let gone = |_| io::Error::from(io::ErrorKind::BrokenPipe);
    match read(&mut stream).await? {
        Message::Ask(peer) => {
            let (answer, answered) = oneshot::channel();
            let by = from;
            let wanted = Heard::Wanted { by, peer, answer };
            heard
                .send(wanted)
                .await
                .map_err(|_| io::ErrorKind::BrokenPipe)?;
            write(&mut stream, &answered.await.map_err(gone)?).await
        }
        Message::Come(meeting) => {
            let invited = Heard::Invited(from, meeting);
            (heard.send(invited).await).map_err(|_| io::ErrorKind::BrokenPipe.into())
        }
    }
}

/// Asks a peer to bring us together with another one.
pub async fn ask(control: &mut Control, name: libp2p::PeerId, wanted: PeerId) -> Option<Meeting> {
    let answer = async {
        let mut stream = control.open_stream(name, PROTOCOL).await.ok()?;
        write(&mut stream, &Message::Ask(wanted)).await.ok()?;
        read::<Meeting>(&mut stream).await.ok()
    };
    timeout(TIMEOUT, answer)
        .await
        .ok()?
        .filter(|meeting| meeting.peer == wanted)
}

/// Tells a peer that another one wants to meet it. Fails if it does not understand that.
pub async fn invite(mut control: Control, name: libp2p::PeerId, to: Meeting) -> io::Result<()> {
    let said = async {
        let stream = control.open_stream(name, PROTOCOL).await;
        write(&mut stream.map_err(io::Error::other)?, &Message::Come(to)).await
    };
    timeout(TIMEOUT, said).await?
}

async fn write(stream: &mut Stream, message: &impl Serialize) -> io::Result<()> {
    stream.write_all(&encode(message)).await?;
    stream.close().await
}

async fn read<T: DeserializeOwned>(stream: &mut Stream) -> io::Result<T> {
    let mut bytes = Vec::new();
    stream.take(MAX_BYTES).read_to_end(&mut bytes).await?;
    match decode(&Frame::received(bytes.into())) {
        Ok((message, rest)) if rest.is_empty() => Ok(message),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}
