//! The URI of a stream: `hamlet:NETWORK/KEY`, both in hexadecimal. Its *address* adds where its source is reached,
//! `hamlet:NETWORK/KEY@MULTIADDRESS`: that is all that a viewer needs, and it is taken wherever a URI is.

use hamlet_overlay::{
    base::{
        hash::{Hash, unhex},
        identity::PeerId,
    },
    network::{admission::Admission, genesis::Network, view::StreamNumber},
};
use libp2p::Multiaddr;
use std::{fmt, str::FromStr};

/// A stream of a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamUri {
    /// The network's identity.
    pub network: Hash,
    /// The key of the stream's source.
    pub stream: PeerId,
}

/// A text that is not the URI of a stream.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid stream {0:?}: expected hamlet:NETWORK/KEY, with 64 hexadecimal digits each; `hamlet status` shows a node's streams"
)]
pub struct ParseStreamUriError(String);

/// A stream that is not one of this network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WrongStream {
    /// It belongs to another network.
    #[error(
        "the stream belongs to network {asked}, but this node to network {here}; use a node of that network"
    )]
    Network {
        /// The network of the stream.
        asked: Hash,
        /// The network at hand.
        here: Hash,
    },
    /// Nobody may publish it.
    #[error("nobody publishes with key {key} in this network; its streams are: {known}")]
    Key {
        /// The key that was asked for.
        key: PeerId,
        /// The streams of the network.
        known: String,
    },
    /// None was named, and the network has several.
    #[error("name a stream; the network has {}", .0)]
    Choose(String),
}

impl FromStr for StreamUri {
    type Err = ParseStreamUriError;

    fn from_str(text: &str) -> Result<StreamUri, ParseStreamUriError> {
        let parse = || {
            let (network, stream) = text.trim().strip_prefix("hamlet:")?.split_once('/')?;
            let stream = match stream.split_once('@') {
                Some((key, place)) => place.parse::<Multiaddr>().ok().map(|_| key)?,
                None => stream,
            };
            Some(StreamUri {
                network: Hash(unhex(network)?),
                stream: stream.parse().ok()?,
            })
        };
        // An error does not repeat a long input in full.
        parse().ok_or_else(|| ParseStreamUriError(text.chars().take(160).collect()))
    }
}

impl fmt::Display for StreamUri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "hamlet:{}/{}", self.network, self.stream)
    }
}

impl StreamUri {
    /// The URI of the stream with this number.
    pub fn of(network: &Network, stream: StreamNumber) -> Option<StreamUri> {
        let publisher = network.publishers().get(usize::from(stream))?;
        Some(StreamUri {
            network: network.id(),
            stream: publisher.stream,
        })
    }

    /// The address to give out for this stream; `None` if nobody can join the network, or the genesis does not say where the source is.
    pub fn address(&self, network: &Network) -> Option<String> {
        let place = network.founder(self.stream)?.addresses.first()?;
        (network.genesis().admission != Admission::Closed).then(|| format!("{self}@{place}"))
    }

    /// The stream's number in this network, or in the recovered one that follows it.
    ///
    /// # Errors
    /// If it belongs to another network, or nobody may publish it.
    pub fn find(&self, network: &Network) -> Result<StreamNumber, WrongStream> {
        if self.network != network.id() && !network.genesis().follows.contains(&self.network) {
            return Err(WrongStream::Network {
                asked: self.network,
                here: network.id(),
            });
        }
        network
            .publishers()
            .iter()
            .position(|publisher| publisher.stream == self.stream)
            .map(|place| place as StreamNumber)
            .ok_or_else(|| WrongStream::Key {
                key: self.stream,
                known: list(network),
            })
    }

    /// Checks that this network has the stream, or has an owner who may add it.
    ///
    /// # Errors
    /// If it belongs to another network, or nobody can ever publish it.
    pub fn check(&self, network: &Network) -> Result<(), WrongStream> {
        match self.find(network) {
            Err(WrongStream::Key { .. }) if network.owner().is_some() => Ok(()),
            found => found.map(drop),
        }
    }
}

/// The stream of this URI, or else the only one of the genesis or of the term. So players that name no stream play on when
/// the owner adds one.
///
/// # Errors
/// If the network does not have it, or has several and none is named.
pub fn choose(uri: Option<StreamUri>, network: &Network) -> Result<StreamNumber, WrongStream> {
    let streams: Vec<StreamNumber> = certified(network).collect();
    match (uri, &streams[..]) {
        (Some(uri), _) => uri.find(network),
        (None, &[only]) => Ok(only),
        (None, [] | [0, ..]) if network.genesis().publishers.len() == 1 => Ok(0),
        (None, _) => Err(WrongStream::Choose(list(network))),
    }
}

/// The streams whose publishers have not been removed.
pub fn certified(network: &Network) -> impl Iterator<Item = StreamNumber> {
    let all = (0..).zip(network.publishers());
    all.filter_map(|(stream, publisher)| (publisher.max_bits_per_s > 0).then_some(stream))
}

fn list(network: &Network) -> String {
    let uris = certified(network)
        .filter_map(|stream| StreamUri::of(network, stream))
        .map(|uri| uri.to_string());
    let uris: Vec<String> = uris.collect();
    match uris.is_empty() {
        true => "no streams: it has no publisher".into(),
        false => uris.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::network::genesis::{Founder, Genesis, Parameters, Publisher};
    use proptest::prelude::*;

    fn network(publishers: &[u8]) -> Network {
        Genesis {
            follows: Vec::new(),
            rules: 0,
            admission: Default::default(),
            name: String::new(),
            parameters: Parameters::for_peers(4),
            seed: Hash([0; 32]),
            founders: (0..4)
                .map(|peer| Founder {
                    id: PeerId([peer; 32]),
                    addresses: Vec::new(),
                })
                .collect(),
            publishers: publishers
                .iter()
                .map(|&peer| Publisher {
                    stream: PeerId([peer; 32]),
                    max_bits_per_s: 1000,
                })
                .collect(),
        }
        .found()
        .unwrap()
    }

    #[test]
    fn streams_are_found_by_network_and_key() {
        let network = network(&[2, 1]);
        let uri = StreamUri::of(&network, 1).unwrap();
        assert_eq!(uri.to_string().parse(), Ok(uri));
        assert_eq!(format!("{uri}@/ip4/192.0.2.1/tcp/1").parse(), Ok(uri));
        assert!(format!("{uri}@nowhere").parse::<StreamUri>().is_err());
        assert_eq!(uri.find(&network), Ok(1));
        let elsewhere = StreamUri {
            network: Hash([7; 32]),
            ..uri
        };
        assert!(matches!(
            elsewhere.find(&network),
            Err(WrongStream::Network { .. })
        ));
        let unknown = StreamUri {
            stream: PeerId([3; 32]),
            ..uri
        };
        let error = unknown.find(&network).unwrap_err().to_string();
        assert!(error.contains(&uri.to_string()), "{error}");
    }

    #[test]
    fn the_only_stream_need_not_be_named() {
        assert_eq!(choose(None, &network(&[1])), Ok(0));
        assert!(matches!(
            choose(None, &network(&[1, 2])),
            Err(WrongStream::Choose(_))
        ));
        let error = choose(None, &network(&[])).unwrap_err().to_string();
        assert!(error.contains("no streams"), "{error}");
    }

    proptest! {
        #[test]
        fn only_what_is_printed_is_parsed(text in "(hamlet:)?[0-9a-fx/]{0,140}") {
            if let Ok(uri) = text.parse::<StreamUri>() {
                prop_assert_eq!(uri.to_string(), text.to_lowercase());
            }
        }
    }
}
