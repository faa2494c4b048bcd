//! The cost of floods to the peer that they reach.

mod kinds;
mod victim;

use super::finish;
use crate::Outcome;
use clap::Args;
use cpu_time::ThreadTime;
use hamlet_overlay::{
    base::{
        identity::{Ed25519Signer, PeerId, Signer},
        time::Duration,
        wire::Frame,
    },
    io::Input,
    network::{
        admission::Admission,
        genesis::{Genesis, GenesisError, Network, Parameters, Publisher},
    },
    test_kit,
};
use hamlet_runner::table::columns;
use kinds::{FLOODS, Flood, From, Scene};
use serde::Serialize;
use std::path::PathBuf;
use victim::Victim;

/// At this rate floods come, in bits per second.
const RATE: u64 = 100_000_000;
const FOUNDERS: u64 = 32;
/// The number of a peer that is no founder.
const STRANGER: u64 = 999;

/// Measures what floods cost the peer that receives them, for each byte sent.
///
/// One peer sends messages that look useful as fast as a line of 100 Mbit/s carries them, with true or false signatures: a member
/// of its cluster, a member of a neighbouring cluster, or a stranger that waits for a place. The time is that of the receiver's processor,
/// signature checks included, transport excluded.
///
/// Example:
///   hamlet-lab bench floods --json -
#[derive(Args)]
#[command(verbatim_doc_comment)]
pub struct Arguments {
    /// Messages of each flood.
    #[arg(long, value_name = "COUNT", default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    messages: u64,
    /// Write the figures as JSON, `-` for the standard output.
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

/// The cost of a flood.
#[derive(Serialize)]
struct Row {
    flood: &'static str,
    from: &'static str,
    messages: u64,
    sent_bytes: u64,
    signature_checks: u64,
    cpu_us_per_message: f64,
    cpu_ns_per_byte: f64,
    /// Of one processor, while the flood lasts.
    cpu_ratio: f64,
}

fn secret(number: u64) -> [u8; 32] {
    let mut secret = [7; 32];
    secret[..8].copy_from_slice(&number.to_le_bytes());
    secret
}

fn signer(number: u64) -> Ed25519Signer {
    Ed25519Signer::from_secret(&secret(number))
}

/// Four clusters of eight. The first two peers publish; the first is the victim.
fn network() -> Result<Network, GenesisError> {
    let publisher = |number| Publisher {
        stream: signer(number).id(),
        max_bits_per_s: 1_000_000,
    };
    let mut founders: Vec<PeerId> = (0..FOUNDERS).map(|number| signer(number).id()).collect();
    founders.sort_unstable();
    let parameters = Parameters {
        n: 32,
        k: 16,
        ..Parameters::for_peers(FOUNDERS as usize)
    };
    let genesis = Genesis {
        admission: Admission::Open,
        publishers: vec![publisher(0), publisher(1)],
        ..test_kit::genesis(founders, parameters)
    };
    genesis.found()
}

/// Runs the benchmark.
pub fn run(arguments: Arguments) -> Outcome {
    let network = network()?;
    let rows = FLOODS.iter();
    let rows = rows.map(|flood| measure(&network, flood, arguments.messages));
    let rows: Vec<Row> = rows.collect::<Result<_, _>>()?;
    finish(arguments.json.as_deref(), &rows, &[columns(&rows)?])
}

fn measure(network: &Network, flood: &Flood, messages: u64) -> Result<Row, &'static str> {
    let (mut victim, epoch) = Victim::start(network)?;
    let around = victim.around();
    let own = &around.own;
    let is_cluster_member = |peer: &PeerId| own.place(*peer).is_some();
    let mut links = victim.links().into_iter();
    let (from, name) = match flood.from {
        From::ClusterMember => (links.find(is_cluster_member), "cluster member"),
        From::Neighbour => (links.find(|peer| !is_cluster_member(peer)), "neighbour"),
        From::Stranger => (Some(signer(STRANGER).id()), "stranger"),
    };
    let from = from.ok_or("the victim has no such neighbour")?;
    let sender = (0..=STRANGER).map(signer).find(|one| one.id() == from);
    let scene = Scene {
        network: network.clone(),
        cluster: own.id,
        epoch,
        home: around.cluster_of(from).map_or(own.id, |cluster| cluster.id),
        sender: sender.ok_or("all founders have keys")?,
    };
    if flood.from == From::Stranger {
        victim.take(Input::Visitor(from));
    }
    let frames: Vec<Frame> = (0..messages)
        .map(|number| (flood.message)(&scene, number))
        .map(|frame| Frame::received([frame.head, frame.body].concat().into()))
        .collect();
    let bytes = |frame: &Frame| frame.head.len() as u64;
    let sent_bytes: u64 = frames.iter().map(bytes).sum();
    let before = victim.checks();
    let begun = ThreadTime::now();
    for frame in frames {
        victim.pass(Duration::from_nanos(bytes(&frame) * 8_000_000_000 / RATE));
        victim.take(Input::Frame { from, frame });
    }
    let took = begun.elapsed().as_secs_f64();
    Ok(Row {
        flood: flood.name,
        from: name,
        messages,
        sent_bytes,
        signature_checks: victim.checks() - before,
        cpu_us_per_message: took * 1e6 / messages as f64,
        cpu_ns_per_byte: took * 1e9 / sent_bytes as f64,
        cpu_ratio: took * RATE as f64 / 8.0 / sent_bytes as f64,
    })
}
