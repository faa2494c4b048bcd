//! Bounds the time that a connection takes to close.
//!
//! Yamux sends what it has queued first, which takes until TCP's timeout if the other side has changed its address. Meanwhile
//! libp2p opens some of the new streams to that peer on the connection that is closing, and they fail.

use futures::FutureExt;
use libp2p::core::muxing::{
    StreamMuxer, StreamMuxerBox, StreamMuxerEvent, StreamMuxerExt, SubstreamBox,
};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};
use tokio::time::{Sleep, sleep};

const TIMEOUT: Duration = Duration::from_millis(200);

struct ClosingSoon {
    inner: StreamMuxerBox,
    deadline: Option<Pin<Box<Sleep>>>,
}

/// The same connection, which takes at most [`TIMEOUT`] to close.
pub(super) fn closing_soon<M>(muxer: M) -> StreamMuxerBox
where
    M: StreamMuxer<Substream: Send, Error: Send + Sync + 'static> + Send + 'static,
{
    StreamMuxerBox::new(ClosingSoon {
        inner: StreamMuxerBox::new(muxer),
        deadline: None,
    })
}

impl StreamMuxer for ClosingSoon {
    type Substream = SubstreamBox;
    type Error = io::Error;

    fn poll_inbound(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<SubstreamBox>> {
        self.inner.poll_inbound_unpin(cx)
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<SubstreamBox>> {
        self.inner.poll_outbound_unpin(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        self.inner.poll_unpin(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let deadline = self
            .deadline
            .get_or_insert_with(|| Box::pin(sleep(TIMEOUT)));
        match deadline.poll_unpin(cx) {
            Poll::Ready(()) => Poll::Ready(Ok(())),
            Poll::Pending => self.inner.poll_close_unpin(cx),
        }
    }
}
