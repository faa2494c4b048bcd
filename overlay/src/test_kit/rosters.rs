//! Rosters that no roll call led to.

use super::id;
use crate::{
    base::identity::{PeerId, Signer},
    network::{
        genesis::{MAX_PUBLISHERS, Network, Publisher},
        roster::{Head, MAX_BARRED, MAX_MEMBERS, Member, Reason, Roster, amendment::MAX_BANNED},
    },
};

fn head(network: &Network) -> Head {
    Head {
        number: 1,
        reason: Reason::Expiry,
        first: Default::default(),
        policy: network.policy(),
        barred: Vec::new(),
    }
}

/// A roster of these members with their addresses, in this order, signed by any key.
pub fn roster(
    network: &Network,
    signer: &dyn Signer,
    unix_ms: u64,
    members: impl IntoIterator<Item = (PeerId, Vec<String>)>,
) -> Roster {
    let member = |(id, addresses)| Member {
        id,
        addresses,
        loss: 0,
    };
    let members = members.into_iter().map(member).collect();
    Roster::sign(network.id(), signer, unix_ms, head(network), members)
}

/// A roster that is at every limit at once. Each member has as many of these addresses as a roll call lets it have.
pub fn largest_roster(network: &Network, owner: &dyn Signer, addresses: &[String]) -> Roster {
    let keys = |from: usize, count: usize| (from..from + count).map(id);
    let mut head = Head {
        number: u64::MAX,
        first: (0..MAX_PUBLISHERS as u16)
            .map(|stream| (stream, u64::MAX))
            .collect(),
        barred: keys(1 << 20, MAX_BARRED).collect(),
        ..head(network)
    };
    head.policy.banned = keys(2 << 20, MAX_BANNED).collect();
    let publishers = &mut head.policy.publishers;
    let added = keys(3 << 20, MAX_PUBLISHERS - publishers.len());
    publishers.extend(added.map(|stream| Publisher {
        stream,
        max_bits_per_s: 1 << 20,
    }));
    let members = keys(0, MAX_MEMBERS).map(|id| Member::new(id, addresses, u64::MAX));
    Roster::sign(network.id(), owner, u64::MAX, head, members.collect())
}
