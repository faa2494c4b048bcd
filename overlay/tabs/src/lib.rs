//! Browser tabs that verify a stream and relay it to each other.
//!
//! Each tab has a connection to one node. A segment's data shards form up to eight *stripes*, and some parity shards a ninth.
//! Each stripe travels down a tree of its own, as in SplitStream: the node feeds a few *roots*, and every other tab gets the
//! stripe from a *relay*. What is late comes from the node or, while the node's uplink is scarce, from the tab's relays.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`stream`] | what identifies a stream, and its stripes |
//! | [`message`] | what a node and its tabs say to each other |
//! | [`coded`] | a segment with the proofs of its shards |
//! | [`tab`] | a tab: it verifies, plays, forwards, repairs, and measures its uplink |
//! | [`replay`] | stored segments, which a tab requests from its node |
//! | [`planner`] | one audience at a node: it pairs relays with receivers, and says which shards the node sends |
//! | [`hub`] | a node: it measures the paths to all its tabs, serves them, and drops what is stale |
//! | [`control`] | a node's uplink: its capacity, the rates of the renditions, and who is served |
//! | [`balance`] | a channel: at which of its nodes a tab begins |
//! | [`chat`] | the signature on the streamer's chat messages |
//!
//! All are state machines without IO. The browser, the node and the simulator drive the same ones.
//!
//! # Why it is safe
//!
//! A tab plays a payload only if its hash is in a header that the source of its link has signed. It forwards a shard
//! only if its Merkle path leads to that header's root. Neither rests on the node or on other tabs.
//!
//! # Why it is live
//!
//! The node sends a stripe until the tab has confirmed that a relay delivers it, and afterwards whatever the tab requests.
//! So other tabs can delay a segment by [`tab::REPAIR_AFTER`] and a round trip, and no tab costs the node more than one stream.
//! If the uplink cannot carry that for all, the tabs that cost most wait until they have relays, and the others play on.
//! A relay that has decoded a segment forwards its stripe even if its own relay has failed, so a fault does not spread down a tree.

pub mod balance;
pub mod chat;
pub mod coded;
pub mod control;
pub mod hub;
pub mod message;
pub mod planner;
mod rate;
pub mod replay;
pub mod stream;
pub mod tab;

#[cfg(test)]
mod tests;
