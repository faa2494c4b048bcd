//! Tells newcomers the genesis, where visitors may come: they need to know only one peer of the network. The genesis proves
//! itself, since its hash is the network's name.

use super::{
    SwarmConfig,
    build::{self, BehaviourEvent},
    identity, names, protocol_names, version,
    wire::Silence,
    with_tcp,
};
use crate::LinkShape;
use futures::{AsyncReadExt, AsyncWriteExt, StreamExt};
use hamlet_overlay::base::{
    hash::Hash,
    identity::{Ed25519Signer, PeerId, Signer},
};
use libp2p::{
    StreamProtocol, identify,
    swarm::{DialError, SwarmEvent, dial_opts::DialOpts},
};
use libp2p_stream::IncomingStreams;
use std::{collections::BTreeMap, io, num::NonZeroU8, sync::Arc, time::Duration};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

/// The protocol under which it is asked for. It is the same in all versions.
pub const PROTOCOL: StreamProtocol = StreamProtocol::new("/hamlet/1/genesis");
/// The longest genesis that is taken: some thousands of founders.
const BYTES_MAX: u64 = 4 << 20;
/// How long it may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How many are told at once; others hear nothing and ask again.
const AT_ONCE: usize = 128;
/// How long they wait before that.
const AGAIN: Duration = Duration::from_millis(50);

/// Tells the genesis to everybody who asks, until the future is dropped.
pub(crate) async fn tell_all(mut incoming: IncomingStreams, genesis: Arc<str>) {
    let mut telling = JoinSet::new();
    while let Some((_, mut stream)) = incoming.next().await {
        while telling.try_join_next().is_some() {}
        if telling.len() == AT_ONCE {
            continue;
        }
        let genesis = genesis.clone();
        telling.spawn(timeout(TIMEOUT, async move {
            stream.write_all(genesis.as_bytes()).await?;
            stream.close().await
        }));
    }
}

/// Asks a peer that can be reached at this address for the genesis of its network, under a key for this question only.
///
/// # Errors
/// As [`ask_as`].
pub async fn ask(peer: PeerId, address: &str) -> io::Result<String> {
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).map_err(io::Error::other)?;
    ask_as(secret, peer, address).await
}

/// Asks under the key with this secret, which no running node may have. A newcomer that asks under its own key counts as one
/// visitor, not two.
///
/// # Errors
/// [`HostUnreachable`](io::ErrorKind::HostUnreachable) or [`TimedOut`](io::ErrorKind::TimedOut) if the peer is away,
/// [`ConnectionRefused`](io::ErrorKind::ConnectionRefused) if it is there and does not tell,
/// [`Unsupported`](io::ErrorKind::Unsupported) if it runs another version, and other kinds where asking again does not help.
pub async fn ask_as(secret: [u8; 32], peer: PeerId, address: &str) -> io::Result<String> {
    match timeout(TIMEOUT, fetch(secret, peer, address)).await {
        Ok(answer) => answer,
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}

async fn fetch(secret: [u8; 32], peer: PeerId, address: &str) -> io::Result<String> {
    let both = with_tcp(address)
        .into_iter()
        .filter_map(|one| one.parse().ok());
    let address = build::parse(address).map_err(io::Error::other)?;
    let config = SwarmConfig {
        me: Ed25519Signer::from_secret(&secret).id(),
        secret,
        seed: secret,
        protocols: protocol_names(Hash([0; 32])),
        listen: Vec::new(),
        addresses: BTreeMap::new(),
        upload_bits_per_s: None,
        relay_bits_per_s: None,
        asks_router: None,
        passed: Default::default(),
        prefer: build::kind(&address),
        shape: LinkShape::default(),
        visitors: Some("".into()),
        metrics: None,
    };
    let (mut swarm, ..) =
        build::build(&config, &Arc::default(), &Silence::default()).map_err(io::Error::other)?;
    let addresses = names::look_up(both.collect()).await;
    if addresses.is_empty() {
        return Err(io::Error::new(
            io::ErrorKind::HostUnreachable,
            "no host has this name",
        ));
    }
    let name = identity::to_libp2p(peer).ok_or(io::ErrorKind::InvalidInput)?;
    let options = DialOpts::peer_id(name)
        .addresses(addresses)
        .override_dial_concurrency_factor(NonZeroU8::MAX)
        .build();
    swarm.dial(options).map_err(io::Error::other)?;
    loop {
        match swarm.select_next_some().await {
            SwarmEvent::ConnectionEstablished { .. } => break,
            SwarmEvent::OutgoingConnectionError {
                error: DialError::WrongPeerId { .. } | DialError::LocalPeerId { .. },
                ..
            } => {
                let why = "a peer with another key answers there";
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
            SwarmEvent::OutgoingConnectionError { error, .. } => {
                tracing::debug!(%peer, %error, "a dial failed");
                return Err(io::Error::new(
                    io::ErrorKind::HostUnreachable,
                    "nothing answers there",
                ));
            }
            _ => {}
        }
    }
    let mut control = swarm.behaviour().streams.new_control();
    let answer = async {
        loop {
            let stream = control.open_stream(name, PROTOCOL).await;
            let mut text = String::new();
            let stream = stream.map_err(io::Error::other)?;
            stream.take(BYTES_MAX).read_to_string(&mut text).await?;
            if !text.is_empty() {
                return Ok(text);
            }
            // It is telling others.
            sleep(AGAIN).await;
        }
    };
    // The swarm goes on until there is an answer, and the peer has said which protocols it takes.
    let (mut answer, mut answered, mut spoken) = (std::pin::pin!(answer), None, None);
    let (answer, spoken): (io::Result<String>, Vec<_>) = loop {
        tokio::select! {
            answer = &mut answer, if answered.is_none() => answered = Some(answer),
            event = swarm.select_next_some() => match event {
                SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Received { info, .. })) => {
                    spoken = Some(info.protocols);
                }
                SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Error { .. }))
                | SwarmEvent::ConnectionClosed { .. } => _ = spoken.get_or_insert_default(),
                _ => {}
            }
        }
        match (answered, spoken) {
            (Some(answer), Some(spoken)) => break (answer, spoken),
            so_far => (answered, spoken) = so_far,
        }
    };
    // The other side must not take this connection for that of the node, which comes next under the same key.
    let _ = swarm.disconnect_peer_id(name);
    while swarm.is_connected(&name) {
        swarm.select_next_some().await;
    }
    if let Some(is_newer) = version::is_newer(&spoken, None) {
        let why = version::explain(is_newer);
        return Err(io::Error::new(io::ErrorKind::Unsupported, why));
    }
    answer.map_err(|error| io::Error::new(io::ErrorKind::ConnectionRefused, error))
}
