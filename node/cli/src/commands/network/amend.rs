//! The owner's commands: publishers, rates and bans of a running network.

use crate::commands::folder::NodeArguments;
use clap::{Args, Subcommand};
use hamlet_base::error::Failure;
use hamlet_overlay::base::identity::PeerId;
use hamlet_peer::config::{LogSettings, Rate};
use hamlet_runtime::routes::amendments::{Amended, Change};

/// Commands that run beside the owner's node, and wait until a term with the change has begun.
#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Add or remove a publisher, at the network's owner
    #[command(subcommand)]
    Publisher(Publishers),
    /// Set the highest rate of the owner's stream, at the network's owner
    ///
    /// It takes effect within seconds, also for a stream that is being published.
    Set {
        /// Highest bit rate of the stream, for example 30Mbit
        #[arg(long, value_name = "RATE")]
        rate: Rate,
        #[command(flatten)]
        node: NodeArguments,
    },
    /// Keep a key out of the network, at the network's owner
    ///
    /// Within seconds the peer loses its place, its streams and its right to publish, and within a minute its connections. Where anybody may join, it can come back with
    /// another key.
    Ban(Key),
    /// Lift a ban, at the network's owner
    Unban(Key),
}

#[derive(Subcommand, Debug)]
pub(crate) enum Publishers {
    /// Let a key publish a stream of its own, or change its rate
    ///
    /// It takes effect within seconds. The peer joins as viewers do, with an invitation if the network needs one, and runs
    /// `hamlet publish`.
    Add {
        #[command(flatten)]
        peer: Key,
        /// Highest bit rate of its stream, for example 8Mbit
        #[arg(long, value_name = "RATE")]
        rate: Rate,
    },
    /// Let a key publish no more; it stays in the network
    Remove(Key),
}

#[derive(Args, Debug)]
pub(crate) struct Key {
    /// Public key of the peer, which `hamlet keygen --show` prints there
    key: PeerId,
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    let (change, node) = match command {
        Command::Publisher(Publishers::Add { peer, rate }) => {
            let (key, max_bits_per_s) = (peer.key.to_string(), rate.bits_per_s);
            (
                Change::AddPublisher {
                    key,
                    max_bits_per_s,
                },
                &peer.node,
            )
        }
        Command::Publisher(Publishers::Remove(Key { key, node })) => {
            (Change::RemovePublisher(key.to_string()), node)
        }
        Command::Set { rate, node } => (Change::MaxBitsPerS(rate.bits_per_s), node),
        Command::Ban(Key { key, node }) => (Change::Ban(key.to_string()), node),
        Command::Unban(Key { key, node }) => (Change::Unban(key.to_string()), node),
    };
    let amended = node.connect(log).await?.amend(&change).await?;
    node.write(&amended, || text(&amended))
}

fn text(amended: &Amended) -> String {
    let mut text = match amended.changed {
        true => format!("term     {} has begun\n", amended.term.number),
        false => format!(
            "term     {} goes on: nothing had to change\n",
            amended.term.number
        ),
    };
    for stream in &amended.streams {
        let rate = Rate {
            bits_per_s: stream.max_bits_per_s,
        };
        text += &format!("stream   {}, up to {rate}\n", stream.uri);
    }
    for key in &amended.banned {
        text += &format!("banned   {key}\n");
    }
    text
}
