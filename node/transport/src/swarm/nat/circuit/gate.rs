//! Limits what a relay forwards, and counts it.

use crate::{
    Lane,
    cap::Bucket,
    counters::{Counters, add},
};
use std::sync::Arc;

#[derive(Clone)]
pub(crate) struct Gate {
    /// The rate for all circuits together.
    pub rate: Arc<Bucket>,
    /// What this peer may upload at all.
    pub cap: Arc<Bucket>,
    pub counters: Arc<Counters>,
}

impl Gate {
    /// Waits until these bytes of a circuit may leave. Circuits take turns.
    pub async fn pass(&self, bytes: usize) {
        self.rate.turn(Lane::Live).await.spend(bytes);
        self.cap.turn(Lane::Live).await.spend(bytes);
        add(&self.counters.relayed_bytes, bytes as u64);
    }
}
