//! A peer and where to reach it, as text: `KEY@MULTIADDRESS`; with its network, `hamlet:NETWORK/KEY@MULTIADDRESS`; or a multiaddress
//! that ends with the peer's libp2p name.

use hamlet_overlay::base::{
    hash::{Hash, unhex},
    identity::PeerId,
};
use hamlet_transport::swarm::identity;
use libp2p::{Multiaddr, multiaddr::Protocol};
use std::{fmt, str::FromStr};

/// A peer and where to reach it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// The network that it belongs to, if that was said.
    pub network: Option<Hash>,
    pub peer: PeerId,
    /// Its address, a multiaddress.
    pub address: String,
}

const FORMS: &str = "write KEY@MULTIADDRESS, for example 17…ab@/ip4/192.0.2.7/udp/4711/quic-v1, or the hamlet:NETWORK/KEY@MULTIADDRESS \
                     that `hamlet live` or `hamlet network init` printed";

const NO_PLACE: &str = "this names a stream, but not where to reach it; ask for its whole address, hamlet:NETWORK/KEY@MULTIADDRESS, which \
                        `hamlet status` and the page show at its source";

impl FromStr for Contact {
    type Err = String;

    fn from_str(text: &str) -> Result<Contact, String> {
        let (network, rest) = match text.trim().strip_prefix("hamlet:") {
            None => (None, text.trim()),
            Some(uri) => {
                let (network, rest) = uri.split_once('/').ok_or(FORMS)?;
                (Some(Hash(unhex(network).ok_or(FORMS)?)), rest)
            }
        };
        let address = |text: &str| {
            text.parse::<Multiaddr>()
                .map_err(|error| format!("invalid multiaddress {text:?}: {error}"))
        };
        if let Some((key, place)) = rest.split_once('@') {
            address(place)?;
            return Ok(Contact {
                network,
                peer: key.parse::<PeerId>().map_err(|error| error.to_string())?,
                address: place.to_owned(),
            });
        }
        if network.is_some() && rest.parse::<PeerId>().is_ok() {
            return Err(NO_PLACE.to_owned());
        }
        let mut place = rest.parse::<Multiaddr>().map_err(|_| FORMS)?;
        let Some(Protocol::P2p(name)) = place.pop() else {
            return Err(FORMS.to_owned());
        };
        Ok(Contact {
            network,
            peer: identity::from_libp2p(&name).ok_or(FORMS)?,
            address: place.to_string(),
        })
    }
}

impl fmt::Display for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(network) = self.network {
            write!(f, "hamlet:{network}/")?;
        }
        write!(f, "{}@{}", self.peer, self.address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::base::identity::{Ed25519Signer, Signer};

    #[test]
    fn all_forms_name_the_same_peer() {
        let peer = Ed25519Signer::from_secret(&[7; 32]).id();
        let address = "/ip4/192.0.2.7/udp/4711/quic-v1".to_owned();
        let contact = Contact {
            network: None,
            peer,
            address: address.clone(),
        };
        let name = identity::to_libp2p(peer).unwrap();
        assert_eq!(contact.to_string().parse(), Ok(contact.clone()));
        assert_eq!(format!("{address}/p2p/{name}").parse(), Ok(contact.clone()));
        let uri = Contact {
            network: Some(Hash([9; 32])),
            ..contact
        };
        assert_eq!(uri.to_string().parse(), Ok(uri));
        let stream = format!("hamlet:{}/{peer}", Hash([9; 32]));
        assert_eq!(stream.parse::<Contact>(), Err(NO_PLACE.to_owned()));
        for wrong in ["", "hamlet:", "hamlet:00/1", &address, "192.0.2.7:4711"] {
            let error = wrong.parse::<Contact>().unwrap_err();
            assert!(error.contains("KEY@MULTIADDRESS"), "{wrong}: {error}");
        }
    }
}
