//! Publishing a stream.

use hamlet_base::error::{Failure as Error, Kind};
use hamlet_peer::{config::Rate, driver::Stopped};
use hamlet_video::ingest::{self, Format, Input, Published, source};
use std::{
    path::Path,
    sync::{Arc, Weak},
};
use tokio::{io::AsyncRead, task::JoinSet};

/// Cuts a source into segments, signs them, and pushes them into the network.
///
/// A node has one stream, so one source is published at a time. Each method runs until its source ends, the node stops, or its
/// future is dropped; the port of an encoder is free a moment after that. Segments over the stream's highest bit rate are dropped, and counted in [`Published`].
///
/// A stream is live, so publishing does not wait for subscribers, and one that has joined within the last seconds can miss the
/// beginning. At the end each method waits up to 15 s until the connected peers have the last segment, and counts those that lack it in
/// [`Published`]. Data that has to arrive belongs in a [topic](crate::Topic).
///
/// All methods fail if the source is broken, the node is publishing already, it stops, or it is no publisher of its network. A node
/// that has just started first waits up to 20 s for the owner's list of publishers.
#[derive(Clone, Debug)]
pub struct Publisher(pub(crate) Weak<ingest::Publisher>);

impl Publisher {
    /// Publishes a source as `hamlet publish` names it: a video file, or an address to listen on for an encoder (`udp://`, `srt://`
    /// or `rtmp://`). SRT, containers other than MPEG-TS, and files that browsers cannot play need ffmpeg. Any other file is for
    /// [`publish_reader`](Publisher::publish_reader) with [`Format::Bytes`].
    pub async fn publish_source(&self, name: impl AsRef<Path>) -> Result<Published, Error> {
        let allowed = self.allowed_rate(None).await?;
        let (input, format) = source::open(name.as_ref(), source::FFMPEG.as_ref(), allowed).await?;
        self.publish_at(input, format, None).await
    }

    /// Publishes what a reader yields: MPEG-TS, or with [`Format::Bytes`] anything. With one end of `tokio::io::duplex`, the
    /// program writes the stream into the other.
    ///
    /// Segments do not follow the boundaries of writes, and a trickle of bytes is collected for up to 2 s.
    ///
    /// ```no_run
    /// # async fn example(node: hamlet_node::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// use tokio::io::AsyncWriteExt;
    ///
    /// let ((mut writer, reader), publisher) = (tokio::io::duplex(64 << 10), node.publisher());
    /// tokio::spawn(async move { publisher.publish_reader(reader, hamlet_node::Format::Bytes).await });
    /// writer.write_all(b"any bytes").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn publish_reader(
        &self,
        reader: impl AsyncRead + Send + Unpin + 'static,
        format: Format,
    ) -> Result<Published, Error> {
        self.publish_at(source::read(reader), format, None).await
    }

    /// Publishes the bundled test video, in an endless loop.
    pub async fn publish_clip(&self) -> Result<Published, Error> {
        self.publish_at(source::clip(), Format::Ts, None).await
    }

    fn upgrade(&self) -> Result<Arc<ingest::Publisher>, Stopped> {
        self.0.upgrade().ok_or(Stopped)
    }

    /// Works with the node's publisher in a task of its own, so that a caller who stops polling does not hold up the node's end.
    async fn in_task<T: Send + 'static, F>(
        &self,
        work: impl FnOnce(Arc<ingest::Publisher>) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let mut task = JoinSet::new();
        task.spawn(work(self.upgrade()?));
        let ended = task.join_next().await.ok_or(Stopped)?;
        ended.map_err(|error| Error::new(Kind::Failed, error))
    }

    /// The highest rate at which this node may publish, if it may. Waits a moment for a roster that allows the one `asked` for.
    #[doc(hidden)]
    pub async fn allowed_rate(&self, asked: Option<Rate>) -> Result<Option<Rate>, Error> {
        self.in_task(async move |publisher| publisher.max_rate(asked).await)
            .await
    }

    /// Publishes an input, padded or slowed to a rate if there is one.
    #[doc(hidden)]
    pub async fn publish_at(
        &self,
        input: Input,
        format: Format,
        rate: Option<Rate>,
    ) -> Result<Published, Error> {
        Ok(self
            .in_task(async move |publisher| publisher.publish(input, format, rate).await)
            .await??)
    }

    /// The same for a channel: it does not wait for the peers' receipts.
    #[doc(hidden)]
    pub async fn publish_show(
        &self,
        input: Input,
        format: Format,
        rate: Option<Rate>,
    ) -> Result<Published, Error> {
        Ok(self
            .in_task(async move |publisher| publisher.publish_show(input, format, rate).await)
            .await??)
    }
}
