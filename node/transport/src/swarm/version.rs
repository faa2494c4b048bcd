//! The one version of the wire, and the peers that run another.
//!
//! The version is part of the protocol names, so peers of two versions connect, and then take none of each other's streams. Both
//! list their protocol names to the other (libp2p's identify), whichever has dialled. That tells another version from another network.

use crate::{Lane, counters::OtherVersion};
use hamlet_overlay::base::{hash::Hash, identity::PeerId};
use libp2p::{Multiaddr, StreamProtocol};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// Raise it with every change to what peers say to each other.
const VERSION: u32 = 4;
/// What to do about a peer of another version.
pub const UPGRADE: &str = "upgrade all nodes together";
/// The most peers that are remembered.
const PEERS: usize = 64;
/// How long one is remembered after its connection has ended. One that keeps dialling returns sooner.
const GONE: Duration = Duration::from_secs(120);
/// The log names at most so many in that time.
const LOGGED: (usize, Duration) = (8, Duration::from_secs(600));

/// The protocol names of a network, by lane.
pub type Protocols = [StreamProtocol; Lane::ALL.len()];

/// Each has the version, the network, and what travels on the stream.
pub fn protocol_names(network: Hash) -> Protocols {
    ["live", "repair"].map(|lane| {
        StreamProtocol::try_from_owned(format!("/hamlet/{VERSION}/{network}/{lane}"))
            .expect("the name begins with a slash")
    })
}

/// The version and the network in the name of a live lane.
fn parse(name: &StreamProtocol) -> Option<(u32, &str)> {
    let middle = name
        .as_ref()
        .strip_prefix("/hamlet/")?
        .strip_suffix("/live")?;
    let (version, network) = middle.split_once('/')?;
    Some((version.parse().ok()?, network))
}

/// Whether a peer that takes these protocols is newer than this one, if it has another version. With `own`, only the names of
/// that network count.
pub(super) fn is_newer(spoken: &[StreamProtocol], own: Option<&Protocols>) -> Option<bool> {
    let own = own.and_then(|names| parse(&names[Lane::Live as usize]));
    let version = own.map_or(VERSION, |(version, _)| version);
    let theirs = (spoken.iter().filter_map(parse))
        .filter(|(_, network)| own.is_none_or(|(_, own)| own == *network))
        .map(|(version, _)| version);
    let newest = theirs.clone().max()?;
    (!theirs.clone().any(|it| it == version)).then_some(newest > version)
}

/// What to say of such a peer.
pub(super) fn explain(is_newer: bool) -> String {
    let age = if is_newer { "a newer" } else { "an older" };
    format!("runs another version of Hamlet, {age} one than this node; {UPGRADE}")
}

/// The peers of this network that have lately shown another version, with when they were last connected.
#[derive(Default)]
pub(super) struct OtherVersions {
    peers: BTreeMap<PeerId, (OtherVersion, Instant)>,
    /// When the log has lately named one.
    logged: Vec<Instant>,
}

impl OtherVersions {
    /// Takes note of a peer, and logs it if it is new. Visitors cannot crowd out the peers that are wanted.
    pub fn note(&mut self, other: OtherVersion, address: Option<&Multiaddr>) {
        let now = Instant::now();
        let is_new = self.peers.insert(other.peer, (other, now)).is_none();
        let all = self.peers.values();
        let least = all.min_by_key(|(one, at)| (one.is_wanted, *at));
        if let Some(&(least, _)) = least.filter(|_| self.peers.len() > PEERS) {
            self.forget(least.peer);
        }
        self.logged.retain(|at| now < *at + LOGGED.1);
        if is_new && self.logged.len() < LOGGED.0 {
            self.logged.push(now);
            let at = address.map(|it| format!(" at {it}")).unwrap_or_default();
            tracing::warn!("peer {}{at} {}", other.peer, explain(other.is_newer));
        }
    }

    pub fn forget(&mut self, peer: PeerId) {
        self.peers.remove(&peer);
    }

    /// Forgets those that are gone, and returns the others.
    pub fn list(&mut self, is_connected: impl Fn(PeerId) -> bool) -> Vec<OtherVersion> {
        self.peers.retain(|&peer, (_, at)| {
            if is_connected(peer) {
                *at = Instant::now();
            }
            at.elapsed() < GONE
        });
        self.peers.values().map(|(one, _)| *one).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_visitors_fills_neither_memory_nor_log_and_hides_no_wanted_peer() {
        let other = |number: u8| OtherVersion {
            peer: PeerId([number; 32]),
            is_newer: false,
            is_wanted: number == 0,
        };
        let mut all = OtherVersions::default();
        (0..5).for_each(|_| all.note(other(0), None));
        assert_eq!(all.logged.len(), 1);
        tokio::time::advance(Duration::from_secs(1)).await;
        (1..=255).for_each(|number| all.note(other(number), None));
        assert_eq!(all.logged.len(), LOGGED.0);
        assert_eq!(all.list(|_| false).len(), PEERS);

        tokio::time::advance(LOGGED.1).await;
        assert_eq!(all.list(|peer| peer == other(0).peer), [other(0)]);
        all.note(other(1), None);
        assert_eq!(all.logged.len(), 1);
        tokio::time::advance(GONE).await;
        assert_eq!(all.list(|_| false), []);
    }
}
