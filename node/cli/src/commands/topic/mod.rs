//! `hamlet topic`

mod consume;
mod create;
mod get;
mod pattern;
mod produce;
mod resume;
mod show;
mod verify;

use clap::Subcommand;
use hamlet_base::error::Failure;
use hamlet_peer::config::LogSettings;

/// Create, write and read Byzantine fault-tolerant logs
///
/// A topic lives in the cluster where it is created, and every member there stores it. It needs a closed network.
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    Create(create::Arguments),
    Produce(produce::Arguments),
    Consume(consume::Arguments),
    Get(get::Arguments),
    Pipe(super::flow::OnePipe),
    /// List the topics of this node's cluster
    List(super::folder::NodeArguments),
    /// Show a topic's settings, offsets and cursors
    Show(show::Named),
    /// Vote to delete a topic; its owner, if it has one, needs no other votes
    Delete(show::Named),
    Cursor(show::SetCursor),
    Verify(verify::Arguments),
    /// Continue a topic whose cluster lost its quorum, after `hamlet network recover`
    ///
    /// Copies the records that this member holds of the network before to the same offsets, and names the last root that a quorum signed
    /// there. Run it at the member that holds most; if it is interrupted, run it there again.
    Continue(show::Named),
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    match command {
        Command::Create(arguments) => create::run(log, arguments).await,
        Command::Produce(arguments) => produce::run(log, arguments).await,
        Command::Consume(arguments) => consume::run(log, arguments).await,
        Command::Get(arguments) => get::run(log, arguments).await,
        Command::Pipe(pipe) => pipe.run(log).await,
        Command::List(node) => show::list(log, node).await,
        Command::Show(named) => show::show(log, named).await,
        Command::Delete(named) => show::delete(log, named).await,
        Command::Cursor(arguments) => show::set_cursor(log, arguments).await,
        Command::Verify(arguments) => verify::run(arguments),
        Command::Continue(named) => resume::run(log, named).await,
    }
}
