//! `hamlet leave`

use super::folder::NodeArguments;
use clap::Args;
use hamlet_base::error::Failure;
use hamlet_peer::config::LogSettings;

/// Leave the network and stop the node
///
/// Tells the peer's cluster that it is going, so that nobody waits for it. It can come back: its data folder keeps the key, and
/// `hamlet node` gets it a new place. To stop only for a moment, press Ctrl-C instead.
#[derive(Args, Debug)]
pub(super) struct Arguments {
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let left = arguments.node.connect(log).await?.leave().await?;
    arguments.node.write(&left, || match left.epoch {
        0 => format!(
            "left cluster {}; the next term begins without this peer\n",
            left.cluster
        ),
        epoch => format!(
            "left cluster {}, which goes on without this peer from epoch {epoch}\n",
            left.cluster
        ),
    })
}
