//! Creates the network of a demonstration: keys, data folders, ports and the genesis.

use super::options::Options;
use hamlet_base::{
    error::{Failure, Kind},
    os::disk,
};
use hamlet_overlay::{
    base::{hash::Hash, set::MAX_SLOTS},
    network::{
        admission::Admission,
        genesis::{Founder, Genesis, Network, Parameters, Publisher},
        lineage::TERMS,
    },
};
use hamlet_peer::storage::data::{Folder, SecretKey, genesis};
use hamlet_transport::TransportKind;
use rand_chacha::ChaCha12Rng;
use rand_core::Rng;
use std::{
    io,
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    path::Path,
    sync::Arc,
};

/// The source's highest rate without `--rate`, in bits per second.
const DEFAULT_MAX_BITS_PER_S: u64 = 20_000_000;

/// A new network.
pub struct Founding {
    pub network: Arc<Network>,
    /// The founders' data folders; the first is the source's.
    pub founders: Vec<Folder>,
}

/// Times of a network that peers join and leave: the shortest epoch, and the silence after which a member is removed.
const EPOCH_MS: u32 = 1_000;
const SILENCE_MS: u32 = 6_000;

pub fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(
        Kind::Failed,
        format!("the demonstration cannot run: {error}"),
    )
}

/// Creates the network in subfolders of `root`.
pub fn found(
    options: &Options,
    root: &Path,
    random: &mut ChaCha12Rng,
) -> Result<Founding, Failure> {
    let count = options.founders();
    let keys: Vec<SecretKey> = (0..count).map(|_| draw_key(random)).collect();
    let mut founders: Vec<Founder> = keys
        .iter()
        .zip(free_addresses(count, options.transport)?)
        .map(|(key, address)| Founder {
            id: key.id(),
            addresses: vec![address],
        })
        .collect();
    founders.sort_by_key(|founder| founder.id);
    let mut seed = [0; 32];
    random.fill_bytes(&mut seed);
    let parameters = parameters(options);
    // Twice the rate, since segments differ in length.
    let max_bits_per_s = options
        .rate
        .map_or(DEFAULT_MAX_BITS_PER_S, |rate| {
            rate.bits_per_s.saturating_mul(2)
        })
        .min(parameters.total_bits_per_s);
    let network = Genesis {
        follows: Vec::new(),
        rules: TERMS,
        admission: match options.has_terms() {
            true => Admission::Open,
            false => Admission::Closed,
        },
        name: "demo".to_owned(),
        parameters,
        seed: Hash(seed),
        founders,
        publishers: vec![Publisher {
            stream: keys[0].id(),
            max_bits_per_s,
        }],
    }
    .found()
    .map_err(|error| Failure::new(Kind::Configuration, error))?;
    let folders = keys.into_iter().enumerate();
    let folders = folders.map(|(number, key)| make_folder(root, number, &key, &network));
    let folders = folders.collect::<Result<Vec<Folder>, Failure>>()?;
    Ok(Founding {
        network: Arc::new(network),
        founders: folders,
    })
}

/// Most members of a cluster in a growing network: so few that one can watch clusters split.
const LARGEST: usize = 12;
/// Fewest members: a smaller cluster could not tolerate a crash.
const SMALLEST: usize = 4;

fn parameters(options: &Options) -> Parameters {
    let usual = Parameters::for_peers(options.founders());
    let founders = options.founders();
    if !options.has_terms() {
        return usual;
    }
    if !options.moves() {
        let sized = match founders < SMALLEST * usual.clusters_for(founders) {
            true => Parameters::for_peers(8 * SMALLEST),
            false => usual,
        };
        // It evicts like a network of `hamlet network init`.
        return Parameters {
            silence_ms: Parameters::for_init().silence_ms,
            ..sized
        };
    }
    // If peers are only replaced, clusters split at nearly twice their size, and are large enough to tolerate a crash. There are enough slots for
    // newcomers in every cluster.
    let grows = options.most() > founders;
    let clusters = (founders / 4).clamp(1, 4);
    let g_max = match grows {
        true => LARGEST,
        false => founders.div_ceil(clusters).min(MAX_SLOTS.into()),
    };
    let g_min = match grows {
        true => SMALLEST,
        false => (founders / clusters).saturating_sub(1).max(1),
    };
    let room = match grows {
        true => 2 * g_max,
        false => (options.most() * 3 / 2).div_ceil(clusters).max(g_max),
    };
    let n = room.clamp(usual.n.into(), MAX_SLOTS.into()) as u8;
    Parameters {
        g_min: g_min as u8,
        g_max: g_max as u8,
        n,
        k: n * 2 / 5,
        epoch_ms: EPOCH_MS,
        silence_ms: Some(SILENCE_MS),
        ..usual
    }
}

pub fn draw_key(random: &mut ChaCha12Rng) -> SecretKey {
    let mut secret = [0; 32];
    random.fill_bytes(&mut secret);
    SecretKey::from_secret(secret)
}

/// Creates the data folder of a peer in `root`.
pub fn make_folder(
    root: &Path,
    number: usize,
    key: &SecretKey,
    network: &Network,
) -> Result<Folder, Failure> {
    let folder = Folder::at(root.join(format!("peer-{number}")));
    folder.create()?;
    key.write(&folder.key())?;
    disk::write(&folder.genesis(), genesis::to_text(network))
        .map_err(|error| failed(format!("{}: {error}", folder.genesis().display())))?;
    Ok(folder)
}

/// Addresses with free ports.
pub fn free_addresses(count: usize, kind: TransportKind) -> Result<Vec<String>, Failure> {
    find_addresses(count, kind)
        .map_err(|error| Failure::new(Kind::Failed, format!("no free ports on 127.0.0.1: {error}")))
}

/// Holds all ports until the last one is found, so that they differ.
fn find_addresses(count: usize, kind: TransportKind) -> io::Result<Vec<String>> {
    let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    match kind {
        TransportKind::Quic => {
            let sockets: Vec<UdpSocket> = (0..count)
                .map(|_| UdpSocket::bind(any))
                .collect::<io::Result<_>>()?;
            sockets
                .iter()
                .map(|socket| {
                    let port = socket.local_addr()?.port();
                    Ok(format!("/ip4/127.0.0.1/udp/{port}/quic-v1"))
                })
                .collect()
        }
        TransportKind::Tcp => {
            let sockets: Vec<TcpListener> = (0..count)
                .map(|_| TcpListener::bind(any))
                .collect::<io::Result<_>>()?;
            sockets
                .iter()
                .map(|socket| {
                    let port = socket.local_addr()?.port();
                    Ok(format!("/ip4/127.0.0.1/tcp/{port}"))
                })
                .collect()
        }
    }
}
