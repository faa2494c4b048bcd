//! A ticket: whoever has it may watch one stream at some nodes until it ends. It stands behind the `#` of a link.

use data_encoding::BASE64URL_NOPAD;
use hamlet_consensus::wire;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Verifier, PeerId, Signature, Signer, Statement, Verifier},
    },
    network::view::StreamNumber,
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

const DOMAIN: &str = "hamlet v1 ticket";
/// The first byte, which tells this kind of ticket from later ones.
const KIND: u8 = 1;
/// The longest text of a ticket.
const TEXT_BYTES_MAX: usize = 4096;

/// A ticket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// What it allows.
    pub terms: Terms,
    signature: Signature,
}

/// What a ticket allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// Tells it from others of its stream.
    pub id: u64,
    /// The stream that it shows.
    pub stream: StreamNumber,
    /// When it ends, in seconds since 1970.
    pub until_unix_s: u32,
    /// The nodes at which it holds; the first one wrote it.
    pub hosts: Vec<Host>,
}

/// A node that shows the stream of a ticket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// The beginning of its key: links have to be short.
    key: [u8; 10],
    /// How many may watch there at once.
    pub viewer_limit: u16,
    /// Its web address.
    pub site: String,
}

impl Host {
    /// The node with this key.
    pub fn new(node: PeerId, viewer_limit: u16, site: String) -> Host {
        let key = std::array::from_fn(|place| node.0[place]);
        Host {
            key,
            viewer_limit,
            site,
        }
    }

    /// Whether it is the node with this key.
    pub fn is(&self, node: PeerId) -> bool {
        node.0.starts_with(&self.key)
    }
}

impl Ticket {
    /// The most nodes in a ticket: with more, phones no longer read its QR code from a terminal.
    pub const HOSTS_MAX: usize = 8;

    /// Writes a ticket.
    pub fn sign(network: Hash, signer: &dyn Signer, terms: Terms) -> Ticket {
        let signature = signer.sign(statement(network, &wire::encode(&terms)));
        Ticket { terms, signature }
    }

    /// Whether the node with this key wrote it.
    pub fn is_of(&self, network: Hash, node: PeerId) -> bool {
        let (hosts, text) = (&self.terms.hosts, wire::encode(&self.terms));
        hosts.first().is_some_and(|host| host.is(node))
            && hosts.len() <= Ticket::HOSTS_MAX
            && text.len() <= TEXT_BYTES_MAX
            && Ed25519Verifier.verify(node, statement(network, &text), &self.signature)
    }

    /// Tells it from all others that a node takes.
    pub fn name(&self) -> (StreamNumber, u64) {
        (self.terms.stream, self.terms.id)
    }

    /// What it says of the node with this key.
    pub fn host(&self, node: PeerId) -> Option<&Host> {
        self.terms.hosts.iter().find(|host| host.is(node))
    }
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE64URL_NOPAD.encode(&wire::encode(&(KIND, self))))
    }
}

/// A text that is no ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this link is incomplete: open the whole link, or ask for a new one")]
pub struct NoTicket;

/// People may give the whole link, with the end of the sentence in which it stood.
impl FromStr for Ticket {
    type Err = NoTicket;

    fn from_str(text: &str) -> Result<Ticket, NoTicket> {
        let text = text.trim().trim_end_matches(['.', ',', '!', ')', '>']);
        let text = text.rsplit_once('#').map_or(text, |(_, ticket)| ticket);
        // What follows a dot is for the page.
        let text = text.split_once('.').map_or(text, |(ticket, _)| ticket);
        if text.len() > TEXT_BYTES_MAX {
            return Err(NoTicket);
        }
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes());
        match wire::decode(&bytes.map_err(|_| NoTicket)?) {
            Ok((KIND, ticket)) => Ok(ticket),
            _ => Err(NoTicket),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::base::identity::Ed25519Signer;

    const NETWORK: Hash = Hash([7; 32]);

    #[test]
    fn a_ticket_holds_only_as_it_was_written() {
        let [node, other] = [1, 2].map(|secret| Ed25519Signer::from_secret(&[secret; 32]));
        let host = |node: &Ed25519Signer| Host::new(node.id(), 50, "https://a.example".into());
        let terms = Terms {
            id: 9,
            stream: 1,
            until_unix_s: 1_800_000_000,
            hosts: vec![host(&node), host(&other)],
        };
        let ticket = Ticket::sign(NETWORK, &node, terms);
        assert!(ticket.is_of(NETWORK, node.id()));
        assert!(!ticket.is_of(NETWORK, other.id()) && !ticket.is_of(Hash([8; 32]), node.id()));
        let link = format!(" <https://tv.example.org/w#{ticket}>.\n");
        assert_eq!(link.parse(), Ok(ticket.clone()));
        assert_eq!(link.replace('>', ".AQID>").parse(), Ok(ticket.clone()));
        let text = ticket.to_string();
        for place in 0..text.len() {
            assert_eq!(text[..place].parse::<Ticket>(), Err(NoTicket));
            for letter in ["A", "_"] {
                let changed = [&text[..place], letter, &text[place + 1..]].concat();
                let holds = (changed.parse()).is_ok_and(|it: Ticket| it.is_of(NETWORK, node.id()));
                assert_eq!(holds, changed == text, "{changed}");
            }
        }
    }
}
