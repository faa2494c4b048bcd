//! A publisher's certificate: the rate at which it may publish in a term, and how that is raised.

use hamlet_overlay::{base::identity::PeerId, network::genesis::Network};
use hamlet_peer::config::Rate;

/// The highest rate at which a key may publish, if it may.
pub fn rate(network: &Network, key: PeerId) -> Option<Rate> {
    let publisher = network.publishers().iter().find(|one| one.stream == key)?;
    let bits_per_s = publisher.max_bits_per_s;
    (bits_per_s > 0).then_some(Rate { bits_per_s })
}

/// How a key comes to a higher rate, as advice.
pub fn how_to_raise(network: &Network, key: PeerId) -> String {
    match network.owner() {
        Some(owner) if owner == key => {
            "raise the rate with `hamlet network set --rate RATE`".to_owned()
        }
        Some(_) => format!("have the owner run `hamlet network publisher add {key} --rate RATE`"),
        None => "create a network with a higher --rate".to_owned(),
    }
}
