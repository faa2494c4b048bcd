//! Splits a live source by who sends.

use super::{Input, address::Address};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, future::ready, stream};
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis, Reason},
    tasks::vital,
};
use std::{io, task::Poll, time::Duration};
use tokio::{sync::mpsc, task::JoinSet, time::timeout};
use tracing::info;

/// In a live source, this empty piece says that its sender has left.
pub(super) const LEFT: Bytes = Bytes::new();
/// A sender that is silent for this long has left too. Slides, and an encoder that stalls, are silent for seconds.
const SILENCE: Duration = Duration::from_secs(5);
/// How long a sender that was refused counts as a fault, unless another one comes.
pub const REFUSED_FOR: Duration = Duration::from_secs(60);
/// The most pieces that wait for their reader.
const WAITING: usize = 16;

/// An input, and where to write it.
pub fn pipe() -> (mpsc::Sender<io::Result<Bytes>>, Input) {
    let (writer, mut reader) = mpsc::channel(WAITING);
    let input = stream::poll_fn(move |context| reader.poll_recv(context));
    (writer, Box::pin(input))
}

/// An input for each sender, from its first bytes until it leaves. If that input is dropped, the rest is discarded.
pub fn senders(mut input: Input) -> impl Stream<Item = Input> + Send + Unpin {
    let (senders, mut next) = mpsc::channel(1);
    let mut task = JoinSet::new();
    task.spawn(vital("a live source", async move {
        while let Some(mut piece) = input.next().await {
            if has_left(&piece) {
                continue;
            }
            let (writer, sent) = pipe();
            if senders.send(sent).await.is_err() {
                return;
            }
            while !has_left(&piece) {
                let _ = writer.send(piece).await;
                match timeout(SILENCE, input.next()).await {
                    Ok(Some(next)) => piece = next,
                    Ok(None) => return,
                    Err(_) => break,
                }
            }
        }
    }));
    stream::poll_fn(move |context| {
        let _owned = &task;
        next.poll_recv(context)
    })
}

/// One live source of these senders' inputs. An error ends only its sender's part.
pub(super) fn join(
    senders: impl Stream<Item = Input> + Send + 'static,
    diagnoses: Diagnoses,
) -> Input {
    Box::pin(senders.flat_map(move |input| {
        let diagnoses = diagnoses.clone();
        diagnoses.withdraw(Reason::EncoderRefused);
        let pieces = input.inspect_err(move |error| {
            let error = format!("the publisher's stream cannot be used: {error}");
            diagnoses.raise_for(REFUSED_FOR, Diagnosis::of(Reason::EncoderRefused, error));
        });
        pieces
            .take_while(|it| ready(it.is_ok()))
            .chain(stream::iter([Ok(LEFT)]))
    }))
}

/// Logs that the sender of this input has come to an address, and when it leaves.
pub(super) fn logged(address: &Address, input: Input) -> Input {
    info!("a publisher has come to {address}");
    let address = address.clone();
    Box::pin(input.chain(stream::poll_fn(move |_| {
        info!("the publisher has left {address}; waiting for it to return");
        Poll::Ready(None)
    })))
}

fn has_left(piece: &io::Result<Bytes>) -> bool {
    piece.as_ref().is_ok_and(Bytes::is_empty)
}
