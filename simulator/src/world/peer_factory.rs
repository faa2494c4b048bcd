//! Where peers come from: their keys, and how each starts.

use crate::{
    memo::{Checked, Memo},
    publisher::Publishing,
    random::{Purpose, Randomness},
    settings::{Settings, Signatures},
};
use hamlet_consensus::{beacon::SecretKey, replica::StartError};
use hamlet_overlay::{
    base::{
        identity::{Ed25519Signer, Ed25519Verifier, PeerId, Signer, SimulatedAuthority, Verifier},
        time::Time,
    },
    cluster::{Papers, card::Card},
    context::segment_ops::{Compute, SegmentOps},
    network::{
        admission::Credential,
        genesis::Network,
        view::{SegmentNumber, View},
    },
    peer::{Peer, Setup},
    test_kit::{BORN_UNIX_MS, PeerDisk},
};
use std::sync::Arc;

/// The addresses of a peer behind NAT.
const ADDRESSES: [&str; 4] = [
    "/ip4/203.0.113.100/udp/47110/quic-v1",
    "/ip4/203.0.113.100/tcp/47110",
    "/ip4/192.168.178.20/udp/47110/quic-v1",
    "/ip4/192.168.178.20/tcp/47110",
];

/// The keys of all peers, from which each can be started again.
pub(super) struct Keys {
    kind: Kind,
    secrets: Randomness,
    /// By index: the identity, and the secret of a key that has one.
    all: Vec<(PeerId, [u8; 32])>,
}

enum Kind {
    Ed25519,
    Simulated(SimulatedAuthority),
}

impl Keys {
    pub fn new(settings: &Settings) -> Keys {
        let kind = match settings.signatures {
            Signatures::Ed25519 => Kind::Ed25519,
            Signatures::Simulated => {
                let authority = Randomness::new(settings.seed, Purpose::Authority).bytes(0);
                Kind::Simulated(SimulatedAuthority::new(authority))
            }
        };
        let mut keys = Keys {
            kind,
            secrets: Randomness::new(settings.seed, Purpose::Key),
            all: Vec::new(),
        };
        keys.add(settings.peers);
        keys.all.sort_unstable();
        keys
    }

    /// Adds the keys of more peers.
    pub fn add(&mut self, more: usize) {
        let first = self.all.len() as u64;
        for peer in first..first + more as u64 {
            let secret = self.secrets.bytes(peer);
            let id = match self.kind {
                Kind::Ed25519 => Ed25519Signer::from_secret(&secret).id(),
                Kind::Simulated(_) => PeerId(secret),
            };
            self.all.push((id, secret));
        }
    }

    pub fn ids(&self) -> Vec<PeerId> {
        self.all.iter().map(|&(id, _)| id).collect()
    }

    fn signer(&self, peer: usize) -> Box<dyn Signer> {
        let (id, secret) = self.all[peer];
        match &self.kind {
            Kind::Ed25519 => Box::new(Ed25519Signer::from_secret(&secret)),
            Kind::Simulated(authority) => Box::new(authority.signer(id)),
        }
    }

    /// The verifier of signatures: it checks each anew, or remembers those that were right.
    fn verifier(&self, anew: bool) -> Arc<dyn Verifier> {
        match &self.kind {
            Kind::Ed25519 if anew => Arc::new(Ed25519Verifier),
            Kind::Ed25519 => Arc::new(Checked::new(Ed25519Verifier)),
            Kind::Simulated(authority) if anew => Arc::new(authority.clone()),
            Kind::Simulated(authority) => Arc::new(Checked::new(authority.clone())),
        }
    }
}

/// Where the peers of a region come from: at the founding, and when they start again.
pub(super) struct PeerFactory {
    keys: Arc<Keys>,
    verifier: Arc<dyn Verifier>,
    /// The operations that compute for them, and their memory, if they have one.
    pub work: Arc<dyn SegmentOps>,
    pub memo: Option<Arc<Memo>>,
    /// The source that exceeds its rate, if one does.
    over_rate: Option<usize>,
}

impl PeerFactory {
    /// Where the peers of a region come from, in a world whose sources are these.
    pub fn new(settings: &Settings, keys: &Arc<Keys>, sources: &[usize]) -> PeerFactory {
        let exceeds = matches!(settings.source.behavior, Publishing::OverRate(_));
        let memo = (!settings.verify_all).then(|| Arc::new(Memo::default()));
        let work = memo.clone().map(|memo| -> Arc<dyn SegmentOps> { memo });
        PeerFactory {
            verifier: keys.verifier(settings.verify_all),
            keys: keys.clone(),
            work: work.unwrap_or_else(|| Arc::new(Compute)),
            memo,
            over_rate: exceeds.then_some(sources[0]),
        }
    }

    /// A peer's first knowledge of the network. An over-rate source believes that it may.
    fn view(&self, network: &Network, peer: usize, id: PeerId) -> Option<View> {
        let mut view = View::founding(network, id)?;
        if Some(peer) == self.over_rate {
            for publisher in view.publishers.iter_mut().filter(|own| own.stream == id) {
                publisher.max_bits_per_s = u64::MAX / 16;
            }
        }
        Some(view)
    }

    /// The verifier of signatures.
    pub fn verifier(&self) -> &dyn Verifier {
        &*self.verifier
    }

    /// The peer of this index, just started by its own clock with what is on its disk, in a network whose
    /// members agree.
    pub fn agreeing(
        &self,
        network: &Network,
        peer: usize,
        now: Time,
        publish_from: SegmentNumber,
        disk: &PeerDisk,
    ) -> Result<Peer, StartError> {
        let (id, secret) = self.keys.all[peer];
        let network = &disk
            .network(network, &*self.verifier)
            .ok_or(StartError::NotAMember)?;
        // Whichever founders a newcomer asks: they are spread like this over everybody who comes, as the node does it.
        let asked = u64::from(id.0[0]) % network.clusters().len() as u64;
        let view = match (disk.home(), self.view(network, peer, id)) {
            (None, Some(view)) => Some(view),
            (Some(home), _) => View::on_the_way(network, home),
            (None, None) => View::outside(network, asked),
        };
        let signer = self.keys.signer(peer);
        let beacon = SecretKey::derive(&secret, network.id());
        // Rosters carry everybody's addresses, so there they are as long as real ones.
        let somewhere = match network.owner() {
            Some(_) => ADDRESSES.map(String::from).to_vec(),
            None => vec!["somewhere".to_owned()],
        };
        let papers = Papers {
            card: Card::sign(network.id(), &*signer, &beacon, somewhere, BORN_UNIX_MS),
            credential: Credential::Key,
            watches: false,
        };
        let setup = Setup {
            view: view.ok_or(StartError::NotAMember)?,
            signer,
            verifier: self.verifier.clone(),
            work: self.work.clone(),
            publish_from,
        };
        let mut peer = Peer::new(now, setup);
        peer.agree(&disk.start(beacon, Some(papers)))?;
        Ok(peer)
    }

    /// The peer of this index, just started by its own clock; `None` if it has no place in the network.
    pub fn peer(
        &self,
        network: &Network,
        peer: usize,
        now: Time,
        publish_from: SegmentNumber,
    ) -> Option<Peer> {
        let signer = self.keys.signer(peer);
        let setup = Setup {
            view: self.view(network, peer, signer.id())?,
            signer,
            verifier: self.verifier.clone(),
            work: self.work.clone(),
            publish_from,
        };
        Some(Peer::new(now, setup))
    }
}
