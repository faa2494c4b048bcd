//! A member's part in its cluster's topics, as a state machine without IO. The cluster agrees on
//! [names](hamlet_overlay::topic); this crate stores, moves and proves the records behind them.
//!
//! | module | content |
//! | --- | --- |
//! | [`batch`] | records, and the batches in which they travel and are stored |
//! | [`store`] | what a driver has to provide: ordered keys and values |
//! | [`proof`] | excerpts of a topic, and receipts that verify offline |
//! | [`topic_log`] | one topic in a store: leaves, batches, the index of a table |
//! | [`message`] | messages between replicas |
//! | [`replica`] | the state machine: writes, attests, fetches what it lacks, certifies roots |

pub mod batch;
pub mod message;
pub mod proof;
pub mod replica;
pub mod store;
pub mod topic_log;
