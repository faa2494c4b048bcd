//! The options of a new network.

use crate::commands::folder::NodeArguments;
use clap::Args;
use hamlet_overlay::network::{
    genesis::Parameters,
    lineage::{NEWEST_PROTOCOL, ProtocolVersion},
};
use hamlet_peer::{
    config::{
        Rate,
        network::{Admit, Tuning},
        parse_contact,
    },
    storage::data::Contact,
};
use std::{
    net::{IpAddr, Ipv4Addr},
    path::PathBuf,
    str::FromStr,
};

/// The options of `new` and `init`.
#[derive(Args, Clone, Debug)]
pub struct Basics {
    /// Folder to create
    pub path: PathBuf,
    /// Name of the network [default: the folder's name]
    #[arg(long)]
    pub name: Option<String>,
    /// Port for other peers, both UDP (QUIC) and TCP
    #[arg(long, default_value_t = 4711)]
    pub port: u16,
    /// Port of the page, players and commands, on 127.0.0.1
    #[arg(long, default_value_t = 8420, value_name = "PORT")]
    pub http_port: u16,
    /// Highest bit rate of a stream [default: 20Mbit for `init`, 4Mbit for `new`]
    #[arg(long, value_name = "RATE")]
    pub rate: Option<Rate>,
    /// Give the network no owner: its clusters then admit peers by themselves, and publishers and rates are fixed. A closed network never has one
    #[arg(long)]
    pub no_owner: bool,
    /// Write the result as JSON to this file; - is standard output
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
}

/// Create a network of several peers at once
///
/// Writes the genesis, which describes the network, and a data folder for each peer. Run each with `hamlet node --folder`, on this machine
/// or, after copying the folder, on another. Peers are numbered from 0.
///
/// With one --host, the peers' ports count up from --port. With several, the peers are spread over the hosts, and the ports count up on
/// each of them.
#[derive(Args, Debug)]
pub struct New {
    /// Number of peers to create
    #[arg(long, default_value_t = 8, value_name = "COUNT")]
    pub peers: usize,
    /// IP address at which peers reach each other; may be repeated
    #[arg(long = "host", value_name = "ADDRESS", default_values_t = [IpAddr::V4(Ipv4Addr::LOCALHOST)], value_parser = parse_host, value_delimiter = ',')]
    pub hosts: Vec<IpAddr>,
    /// Peer that may publish, by its number, and its highest rate if that is not --rate; may be repeated
    #[arg(
        long = "publisher",
        value_name = "PEER[=RATE]",
        default_value = "0",
        value_delimiter = ','
    )]
    pub publishers: Vec<Publisher>,
    /// Add a peer that has a key already (`hamlet keygen`), at this address; may be repeated
    #[arg(long = "founder", value_name = "KEY@MULTIADDRESS", value_parser = parse_contact)]
    pub founders: Vec<Contact>,
    /// Who may join later: only peers that operators add (closed), peers that a publisher invites (invited), peers that spend about 2^BITS
    /// hashes on their key (work:BITS), or anybody, Sybil attacks included (open)
    #[arg(long, value_name = "WHO", default_value = "closed")]
    pub admit: Admit,
    #[command(flatten)]
    pub basics: Basics,
    #[command(flatten)]
    pub tuning: Tuning,
}

/// Create a network with one peer, which others can join
///
/// Writes the data folder of that peer, which publishes, and prints the stream's address, with which others join. The peer owns the network: its
/// node deals the viewers into clusters for one term after the other, and can add publishers, change rates and ban keys.
#[derive(Args, Debug)]
pub struct Init {
    /// IP address at which other peers reach this one
    #[arg(long, value_name = "ADDRESS", default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST), value_parser = parse_host)]
    pub host: IpAddr,
    /// Who may join: peers that this one invites (invited), peers that spend about 2^BITS hashes on their key (work:BITS), or anybody, Sybil
    /// attacks included (open)
    #[arg(long, value_name = "WHO", default_value = "invited", value_parser = parse_admitting)]
    pub admit: Admit,
    #[command(flatten)]
    pub basics: Basics,
}

/// Start a network without an owner anew, or give it one
///
/// A network with an owner recovers by itself. With --rules 2 a publisher becomes the owner of its network, and the address that it gave out
/// still leads there.
///
/// Without an owner, a cluster that has lost its quorum for good cannot decide anything: its log and its topics stop, and its members cannot change. Video
/// needs no quorum, so this does not help against missing video; see `hamlet doctor`.
///
/// Run this on one of the peers that are left, best on the publisher's, while its node is running.
///
/// It puts a new genesis into the folder, for a network of this peer and the founders that it still reaches. (If operators add the peers of
/// your network, it takes all peers that it reaches; otherwise the others join by themselves.) Restart the node to use it. Streams keep
/// their names, and invitations stay valid.
#[derive(Args, Debug)]
pub struct Recover {
    /// Include a peer that is up, though this one cannot reach it; may be repeated
    #[arg(long = "founder", value_name = "KEY@MULTIADDRESS", value_parser = parse_contact)]
    pub founders: Vec<Contact>,
    /// Move a working network to this protocol version; with 2 this node's publisher becomes its owner
    #[arg(long, value_name = "VERSION", value_parser = clap::value_parser!(ProtocolVersion).range(1..=i64::from(NEWEST_PROTOCOL)))]
    pub rules: Option<ProtocolVersion>,
    #[command(flatten)]
    pub node: NodeArguments,
}

impl Init {
    /// The highest rate of the stream.
    pub fn rate(&self) -> Rate {
        self.basics.rate.unwrap_or(Rate {
            bits_per_s: Parameters::INIT_BITS_PER_S,
        })
    }
}

fn parse_host(text: &str) -> Result<IpAddr, String> {
    let address = text.trim_start_matches('[').trim_end_matches(']').parse();
    address.map_err(|_| {
        format!(
            "write an IP address, which `getent ahosts {text}` prints; in the address that you give out, /dns4/{text} can then stand in its place"
        )
    })
}

fn parse_admitting(text: &str) -> Result<Admit, &'static str> {
    match text.parse()? {
        Admit::Closed => Err(
            "then nobody could join; write invited, work:BITS or open. For topics, `hamlet network new --peers 1` makes a closed network",
        ),
        admit => Ok(admit),
    }
}

/// A peer that may publish.
#[derive(Clone, Copy, Debug)]
pub struct Publisher {
    pub peer: usize,
    pub rate: Option<Rate>,
}

impl FromStr for Publisher {
    type Err = String;

    fn from_str(text: &str) -> Result<Publisher, String> {
        let (peer, rate) = match text.split_once('=') {
            None => (text, None),
            Some((peer, rate)) => (peer, Some(rate)),
        };
        Ok(Publisher {
            peer: peer
                .parse()
                .map_err(|_| "write the number of a peer, for example 0 or 0=2Mbit".to_owned())?,
            rate: rate
                .map(|rate| rate.parse().map_err(|error| format!("{error}")))
                .transpose()?,
        })
    }
}
