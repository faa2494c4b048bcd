//! `hamlet member`

use super::{
    folder::{FolderArguments, NodeArguments},
    output,
};
use crate::client::RetryingClient;
use clap::{Args, Subcommand};
use hamlet_base::{
    error::{Failure, Kind},
    os::disk,
};
use hamlet_consensus::beacon;
use hamlet_overlay::{
    base::identity::{Ed25519Signer, PeerId},
    network::{
        admission::Admission,
        card::{Card, MAX_ADDRESS_BYTES, MAX_ADDRESSES},
    },
};
use hamlet_peer::{
    config::{ConfigFile, LogSettings, parse_address},
    storage::data::{Folder, Invitation, SecretKey, card, genesis},
};
use hamlet_runtime::routes::{
    cluster::Wanted,
    log::{LogEntry, What},
};
use serde::Serialize;
use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// Add peers to a cluster, or remove them, by votes of its operators
///
/// To add a peer, create its folder with `hamlet member new`, which prints its card, and run `hamlet node`. Then operators of members run
/// `hamlet member add CARD` on their nodes, which says how many votes are needed. The peer becomes a member a few seconds after the last
/// one; streams play on meanwhile.
///
/// If the network lets peers join (`hamlet network new --admit`), nobody has to vote: leave out --cluster, run `hamlet node`, and the peer
/// gets a place in a random cluster.
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    /// Create the folder of a new peer, and print the peer's card
    New(New),
    /// Print the card of an existing folder's peer
    Card(CardArguments),
    /// Vote to add a peer to this node's cluster
    Add(Add),
    /// Vote to remove a member from this node's cluster
    Remove(Remove),
}

#[derive(Args, Debug)]
pub(super) struct New {
    /// The genesis file of the network
    #[arg(long, value_name = "FILE")]
    genesis: PathBuf,
    /// Number of the cluster whose operators will add the peer; leave it out if the network lets peers join
    #[arg(long, value_name = "NUMBER")]
    cluster: Option<u64>,
    /// The invitation that `hamlet invite` printed for this peer's key, if the network needs one; you can also add it to hamlet.toml later
    #[arg(long, value_name = "INVITATION")]
    invitation: Option<Invitation>,
    /// Peer to join the network through [default: the founders]; may be repeated
    #[arg(long, value_name = "KEY@MULTIADDRESS", value_delimiter = ',')]
    join: Vec<String>,
    /// Address at which other peers reach this one; may be repeated
    #[arg(
        long,
        required = true,
        value_name = "MULTIADDRESS",
        value_parser = parse_address,
        value_delimiter = ','
    )]
    address: Vec<String>,
    /// Address of the node's page, players and commands [default: 127.0.0.1:8420]
    #[arg(long, value_name = "ADDRESS")]
    http: Option<std::net::SocketAddr>,
    #[command(flatten)]
    folder: FolderArguments,
}

#[derive(Args, Debug)]
pub(super) struct CardArguments {
    /// Address at which other peers reach this one [default: `listen` in its configuration]; may be repeated
    #[arg(long, value_name = "MULTIADDRESS", value_parser = parse_address, value_delimiter = ',')]
    address: Vec<String>,
    #[command(flatten)]
    folder: FolderArguments,
}

#[derive(Args, Debug)]
pub(super) struct Add {
    /// The new peer's card, as `hamlet member new` or `hamlet member card` prints it
    card: String,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Args, Debug)]
pub(super) struct Remove {
    /// The member's key, as `hamlet cluster show` prints it
    peer: PeerId,
    /// Do not wait until enough other members hold the records of all topics: those that only this member holds are lost
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    let (node, vote) = match command {
        Command::New(new) => return new.run(),
        Command::Card(CardArguments { address, folder }) => {
            let addresses = match address.is_empty() {
                true => folder.config()?.listen.unwrap_or_default(),
                false => address.clone(),
            };
            return print_card(&folder.folder(), addresses);
        }
        Command::Add(Add { card, node }) => (node, Wanted::Add(card.clone())),
        Command::Remove(Remove { peer, force, node }) => {
            if hand_over(&node.folder.topics(log, Duration::ZERO)?, *peer, *force).await? {
                return output::print("voted to let it go without a handover\n");
            }
            (node, Wanted::Remove(peer.to_string()))
        }
    };
    let entry = node.connect(log).await?.want(&vote).await?;
    node.write(&entry, || result(&entry))
}

/// Says what topics mean for a member that is to go, and votes to release it if that is wanted. Returns whether that was
/// the only vote left.
async fn hand_over(node: &RetryingClient, peer: PeerId, force: bool) -> Result<bool, Failure> {
    let Some(overview) = node
        .topics()
        .await
        .ok()
        .filter(|overview| !overview.topics.is_empty())
    else {
        return Ok(false);
    };
    if !force {
        tracing::info!(
            "it stays until a quorum of the others holds all records: see `hamlet topic list`"
        );
        return Ok(false);
    }
    let (own, others): (Vec<_>, Vec<_>) = overview
        .members
        .iter()
        .partition(|member| member.peer == peer.to_string());
    let level = others
        .iter()
        .filter(|member| member.behind_batches == 0)
        .count();
    let lacking = others
        .iter()
        .map(|member| member.behind_batches)
        .min()
        .unwrap_or(0);
    tracing::warn!(
        "{level} of the other {} members say that they hold all records; up to {lacking} batches may be lost, and more if one of them fails or is Byzantine",
        others.len()
    );
    node.release(peer).await?;
    Ok(own.iter().any(|member| member.parting))
}

/// How the vote stands.
fn result(entry: &LogEntry) -> String {
    let (What::Add(vote) | What::Remove(vote)) = &entry.what else {
        return entry.line();
    };
    let (votes, needed) = (vote.supporters, vote.needed);
    match needed.saturating_sub(votes) {
        0 => format!("{votes} of {needed} votes: done with the next epoch\n"),
        more => {
            format!(
                "{votes} of {needed} votes; run the same command on the nodes of {more} more members\n"
            )
        }
    }
}

/// The configuration of a new peer.
#[derive(Serialize)]
struct Configuration<'a> {
    listen: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    invitation: Option<String>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    join: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    http: Option<std::net::SocketAddr>,
}

impl New {
    fn run(&self) -> Result<(), Failure> {
        let network = genesis::read(&self.genesis)?;
        let clusters = network.clusters().len() as u64;
        let problem = match self.cluster {
            Some(cluster) if cluster >= clusters => Some(format!(
                "there is no cluster {cluster}: clusters are numbered from 0 to {}",
                clusters - 1
            )),
            None if network.genesis().admission == Admission::Closed => Some(
                "peers cannot join this network by themselves: name with --cluster the cluster whose operators will add this one".to_owned(),
            ),
            _ => None,
        };
        if let Some(problem) = problem {
            return Err(Failure::new(Kind::Configuration, problem));
        }
        let folder = self.folder.folder();
        folder.create()?;
        let text = toml::to_string(&Configuration {
            listen: &self.address,
            cluster: self.cluster,
            invitation: self.invitation.map(|invitation| invitation.to_string()),
            join: &self.join,
            http: self.http,
        });
        // Our own types all have a form in TOML.
        let text = text.unwrap_or_default();
        if let Err(mistake) = ConfigFile::parse(&folder.config(), &text) {
            return Err(Failure::new(Kind::Configuration, mistake));
        }
        check(&self.address)?;
        let is_known = folder.network().is_ok_and(|it| it.id() == network.id());
        let in_the_way = [Some(folder.config()), (!is_known).then(|| folder.genesis())];
        if !folder.key().exists()
            && let Some(path) = in_the_way.iter().flatten().find(|it| it.exists())
        {
            let text = format!(
                "{} is there already; move it away, or name another folder with --folder",
                path.display()
            );
            return Err(Failure::new(Kind::Configuration, text));
        }
        // First, since it is never replaced.
        SecretKey::generate()?.write(&folder.key())?;
        write(&folder.config(), &text)?;
        if !is_known {
            write(&folder.genesis(), &genesis::to_text(&network))?;
        }
        print_card(&folder, self.address.clone())
    }
}

fn check(addresses: &[String]) -> Result<(), Failure> {
    let long = addresses
        .iter()
        .find(|address| address.len() > MAX_ADDRESS_BYTES);
    let problem = match (addresses.len(), long) {
        (0, _) => "a card needs an address: name with --address where other peers reach this one"
            .to_owned(),
        (count, _) if count > MAX_ADDRESSES => {
            format!("a card holds at most {MAX_ADDRESSES} addresses, not {count}")
        }
        (_, Some(long)) => {
            format!("{long:?} is longer than the {MAX_ADDRESS_BYTES} bytes of an address")
        }
        _ => return Ok(()),
    };
    Err(Failure::new(Kind::Configuration, problem))
}

fn print_card(folder: &Folder, addresses: Vec<String>) -> Result<(), Failure> {
    check(&addresses)?;
    let network = folder.network()?;
    let key = SecretKey::read(&folder.key())?;
    let signer = Ed25519Signer::from_secret(&key.secret());
    let beacon = beacon::SecretKey::derive(&key.secret(), network.id());
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now = now.map_or(0, |now| now.as_millis() as u64);
    let card = Card::sign(network.id(), &signer, &beacon, addresses, now);
    output::print(&format!("{}\n", card::to_text(&card)))
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    disk::write(path, text)
        .map_err(|error| Failure::new(Kind::Failed, format!("{}: {error}", path.display())))
}
