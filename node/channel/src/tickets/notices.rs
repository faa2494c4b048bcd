//! Notices that revoke tickets. Whoever wrote a ticket signs first, and every other node in it signs to confirm.

use data_encoding::BASE64URL_NOPAD;
use hamlet_base::error::{Failure, Kind};
use hamlet_consensus::wire;
use hamlet_overlay::base::{
    hash::Hash,
    identity::{Ed25519Verifier, PeerId, Signature, Signer, Statement, Verifier},
};
use hamlet_peer::storage::data::Ticket;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fs, io, path::Path};

const DOMAIN: &str = "hamlet v1 ticket taken back";

/// A ticket that is revoked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    pub ticket: Ticket,
    /// The nodes that take it no more.
    signatures: BTreeMap<PeerId, Signature>,
}

impl Notice {
    /// A notice that nobody has signed yet.
    pub fn new(ticket: Ticket) -> Notice {
        Notice {
            ticket,
            signatures: BTreeMap::new(),
        }
    }

    /// Signs it, if the ticket names this node.
    pub fn sign(&mut self, network: Hash, signer: &dyn Signer) {
        if self.ticket.host(signer.id()).is_some() && !self.is_signed_by(signer.id()) {
            let signature = signer.sign(statement(network, &wire::encode(&self.ticket)));
            self.signatures.insert(signer.id(), signature);
        }
    }

    /// Takes the signatures of another copy. Returns whether all of them hold.
    pub fn merge(&mut self, network: Hash, other: &Notice) -> bool {
        let text = wire::encode(&self.ticket);
        for (&node, signature) in &other.signatures {
            if self.is_signed_by(node) {
                continue;
            }
            if self.ticket.host(node).is_none()
                || !Ed25519Verifier.verify(node, statement(network, &text), signature)
            {
                return false;
            }
            self.signatures.insert(node, *signature);
        }
        true
    }

    pub fn is_signed_by(&self, node: PeerId) -> bool {
        self.signatures.contains_key(&node)
    }

    /// The web addresses of the nodes that have not signed.
    pub fn unconfirmed(&self) -> Vec<String> {
        let hosts = self.ticket.terms.hosts.iter();
        let hosts = hosts.filter(|host| !self.signatures.keys().any(|node| host.is(*node)));
        hosts.map(|host| host.site.clone()).collect()
    }
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}

/// The notices in a file, if it is there.
pub fn read(path: &Path) -> Result<Vec<Notice>, Failure> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        text => text.map_err(|error| {
            Failure::new(Kind::Configuration, format!("{}: {error}", path.display()))
        })?,
    };
    let decode = |line: &str| wire::decode(&BASE64URL_NOPAD.decode(line.as_bytes()).ok()?).ok();
    let notices: Option<_> = text.split_whitespace().map(decode).collect();
    notices.ok_or_else(|| {
        let text = format!(
            "{} is damaged; put back a copy of it, or delete it, and revoked links work again",
            path.display()
        );
        Failure::new(Kind::Configuration, text)
    })
}

/// The content of a file with these notices.
pub fn text<'a>(notices: impl Iterator<Item = &'a Notice>) -> String {
    let lines = notices.map(|notice| BASE64URL_NOPAD.encode(&wire::encode(notice)) + "\n");
    lines.collect()
}
