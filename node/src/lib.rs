//! Peer-to-peer live video, and Byzantine fault-tolerant logs, inside your program.
//!
//! A [`Node`] is a peer of a Hamlet network. Its source signs a stream, and the audience carries it: segments are erasure-coded
//! and pushed along pseudorandom relays, so the stream keeps playing while up to 30 % of the peers are Byzantine. Peers connect
//! over QUIC or TCP, through NAT. The library needs a tokio runtime, and logs through `tracing`.
//!
//! The `hamlet` program is behind the default feature `app`. Leave it out with `default-features = false`.
//!
//! # Publishing and receiving
//!
//! Each node has a **data folder** with its key, its network's genesis and its state. A [`Builder`] creates a network there, joins
//! one, or opens the folder again.
//!
//! ```
//! use hamlet_node::{NewNetwork, Node};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let (one, another) = (tempfile::tempdir()?, tempfile::tempdir()?);
//! let source = Node::builder(one.path()).create(NewNetwork::open()).await?;
//! let publisher = source.publisher();
//! tokio::spawn(async move { publisher.publish_clip().await });
//!
//! // This address is all that a viewer needs.
//! let address = source.join_address()?;
//! let viewer = Node::builder(another.path()).join(&address).await?;
//! let mut subscription = viewer.subscribe().await?;
//! let segment = subscription.next().await.expect("the node runs");
//! assert_eq!(segment.payload[0], 0x47, "it is MPEG-TS");
//!
//! viewer.shutdown().await;
//! source.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! This network stays on one machine. For others to reach it, name the source's address and port with [`NewNetwork::host`] and
//! [`NewNetwork::port`]; viewers need no open port. A [`Publisher`] also takes files, encoders such as OBS, and any bytes. A
//! stream is live: a [`Subscription`] begins near the newest segment, and skips what came too late.
//!
//! Nodes of this library and of the `hamlet` program work together, and can run each other's data folders. With
//! [`Builder::http`] a node also serves its page and players, and takes commands such as `hamlet status`.
//!
//! # Topics
//!
//! In a closed network the members of a cluster replicate logs. A [`Topic`] loses and reorders nothing that it has acknowledged,
//! while fewer than a third of the members are Byzantine. `hamlet network new town --peers 4` writes the folders of four members
//! for [`Builder::open`]; this network has one.
//!
//! ```
//! use hamlet_node::{NewNetwork, NewTopic, Node, Record};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let temporary = tempfile::tempdir()?;
//! let folder = temporary.path();
//! let node = Node::builder(folder).create(NewNetwork::closed()).await?;
//! let orders = node.create_topic("orders", NewTopic::log()).await?;
//! let offsets = orders.append([Record::new("tea"), Record::new("milk")]).await?;
//! assert_eq!(offsets, 0..2);
//!
//! // Dropping a node stops it, and its folder can be opened again.
//! drop(node);
//! let node = Node::builder(folder).open().await?;
//! let records = node.topic("orders").await?.read(1).await?;
//! assert_eq!(records[0].value, Some("milk".into()));
//! # node.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! # Errors
//!
//! Everything fails with [`Error`]: a message that says what happened and what to do, and in its field `kind` an [`ErrorKind`]
//! to match on. The compiler calls these types `Failure` and `Kind`. Messages are shared with the `hamlet` program, and name its
//! commands and options: `network init` and `network new` are [`Builder::create`] here, `node --join` is [`Builder::join`], and
//! `--format bytes` is [`Publisher::publish_reader`].

#[doc(inline)]
pub use {
    hamlet_base::error::{Failure as Error, Kind as ErrorKind},
    hamlet_peer::config::Rate,
    hamlet_runtime::{
        Builder, NewNetwork, NewTopic, Node, Publisher, Record, Segment, Subscription, Topic,
    },
    hamlet_video::ingest::{Format, Published, Summary as SourceSummary},
};
