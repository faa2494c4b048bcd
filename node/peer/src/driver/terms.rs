//! The term that a running peer is in, and its owner's amendments.

use super::handle::{PeerHandle, Request, Stopped, Terms};
use hamlet_overlay::network::{
    genesis::Network,
    roster::amendment::{AmendError, Amendment},
};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// How long a peer that has just started may take to get the newest roster, and how long one that runs.
const FIRST_ROSTER: Duration = Duration::from_secs(10);
const NEXT_ROSTER: Duration = Duration::from_secs(2);

impl PeerHandle {
    /// The network in the term that the peer is in. Without an owner that is the network of the genesis.
    pub fn network(&self) -> Arc<Network> {
        self.terms.borrow().clone()
    }

    /// The network in this term and all later ones.
    pub fn terms(&self) -> Terms {
        self.terms.clone()
    }

    /// The network in the first term that is `wanted`, if that roster may be on its way; else in the present term.
    pub async fn network_once(&self, wanted: impl Fn(&Network) -> bool) -> Arc<Network> {
        if self.network().owner().is_some_and(|owner| owner != self.me) {
            let running = self.now().since(self.started);
            let time = FIRST_ROSTER.saturating_sub(running).max(NEXT_ROSTER);
            // The caller finds out what is missing.
            drop(timeout(time, self.terms().wait_for(|network| wanted(network))).await);
        }
        self.network()
    }

    /// Amends the network. Unless that changes nothing, returns the terms from now on: the next one that the owner
    /// signs has the amendment.
    pub async fn amend(
        &self,
        amendment: Amendment,
    ) -> Result<Result<Option<Terms>, AmendError>, Stopped> {
        self.ask(|answer| Request::Amend(amendment, answer)).await
    }
}
