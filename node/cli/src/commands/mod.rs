//! The command line.

mod addresses;
mod bench;
mod channel;
mod cluster;
mod config;
mod demo;
mod diagnoses;
mod doctor;
mod evidence;
mod flow;
mod folder;
mod front;
mod invite;
mod keygen;
mod learn;
mod leave;
mod link;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod live;
mod logs;
mod member;
mod network;
mod node;
mod output;
mod peers;
mod publish;
mod shell;
mod shows;
mod source;
mod status;
mod topic;
mod transfer;
mod watch;

use clap::{Parser, Subcommand};
use futures::future::LocalBoxFuture;
use hamlet_base::{
    error::{EXIT_CODES, Failure, Kind},
    tasks,
    text::printable,
};
use hamlet_peer::config::LogSettings;

/// Peer-to-peer live video that keeps playing while up to 30 % of the peers are Byzantine and the audience comes and goes
#[derive(Parser, Debug)]
#[command(
    name = "hamlet",
    version = hamlet_version::VERSION,
    after_help = EXIT_CODES,
    after_long_help = format!("{TRY_IT}\n\n{EXIT_CODES}"),
    disable_help_subcommand = true,
    help_template = hamlet_help::template::<Command>(EXAMPLES, &GROUPS),
    max_term_width = hamlet_help::WIDTH
)]
pub struct Cli {
    #[command(flatten)]
    log: LogSettings,
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "  \
  hamlet live --clip    prints the link to watch; without --clip it waits for OBS
  hamlet demo           runs a small network in one process, with a video";

const GROUPS: [(&str, &str); 6] = [
    (
        "Stream video",
        "live channel front shows publish watch link",
    ),
    (
        "Run a node",
        "node status doctor peers leave config folder keygen",
    ),
    (
        "Operate a network",
        "network invite member cluster evidence",
    ),
    ("Learn, and keep logs", "learn topic flow"),
    ("Try and measure", "demo bench"),
    ("Set up your shell", "completions man"),
];

const TRY_IT: &str = "\
A network on this machine, with a process for each peer:
  hamlet network new town --peers 8      create a network, with a data folder for each peer
  for peer in town/peer-*; do hamlet node --folder $peer & done
  hamlet publish --folder town/peer-0 --clip
  hamlet watch --folder town/peer-5 --play

Results go to standard output, logs to standard error. The settings of a node can also be written
into hamlet.toml in its data folder: see `hamlet config example`.";

#[derive(Subcommand, Debug)]
enum Command {
    Live(Box<live::file::CommandLine>),
    Channel(channel::Arguments),
    Front(front::Arguments),
    Shows(shows::Arguments),
    Demo(demo::Arguments),
    #[command(subcommand)]
    Network(network::Command),
    Node(node::Arguments),
    Publish(publish::Arguments),
    Watch(watch::Arguments),
    Link(link::Arguments),
    Status(status::Arguments),
    Doctor(doctor::Arguments),
    Peers(peers::Arguments),
    #[command(subcommand)]
    Cluster(cluster::Command),
    #[command(subcommand)]
    Member(member::Command),
    Invite(invite::Arguments),
    #[command(subcommand)]
    Learn(learn::Command),
    #[command(subcommand)]
    Topic(topic::Command),
    #[command(subcommand)]
    Flow(flow::Command),
    Leave(leave::Arguments),
    Keygen(keygen::Arguments),
    #[command(subcommand)]
    Folder(transfer::Command),
    #[command(subcommand)]
    Config(config::Command),
    #[command(subcommand)]
    Evidence(evidence::Command),
    #[command(subcommand)]
    Bench(bench::Command),
    Completions(shell::Completions),
    Man(shell::Manual),
}

impl Cli {
    /// Runs the command to its end.
    ///
    /// # Errors
    /// If it fails; the failure says why, and what to do, in one line that a terminal may show.
    pub async fn run(self) -> Result<(), Failure> {
        let ended = self.run_boxed().await;
        ended.map_err(|failure| Failure::new(failure.kind, printable(&failure.error)))
    }

    /// An async body is compiled in every crate that awaits it; behind this function it is compiled once.
    #[inline(never)]
    fn run_boxed(&self) -> LocalBoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let ended = tokio::select! {
                ended = self.command.run(&self.log) => ended,
                name = tasks::died() => Err(Failure::new(Kind::Failed, format!("the task for {name} has panicked, which is a bug; start again"))),
            };
            logs::flush();
            ended
        })
    }
}

impl Command {
    async fn run(&self, log: &LogSettings) -> Result<(), Failure> {
        match self {
            Command::Live(arguments) => live::run(log, arguments).await,
            Command::Channel(arguments) => channel::run(log, arguments).await,
            Command::Front(arguments) => front::run(log, arguments).await,
            Command::Shows(arguments) => shows::run(log, arguments).await,
            Command::Demo(arguments) => demo::run(log, arguments).await,
            Command::Network(arguments) => network::run(log, arguments).await,
            Command::Node(arguments) => node::run(log, arguments).await,
            Command::Publish(arguments) => publish::run(log, arguments).await,
            Command::Watch(arguments) => watch::run(log, arguments).await,
            Command::Link(arguments) => link::run(log, arguments).await,
            Command::Status(arguments) => status::run(log, arguments).await,
            Command::Doctor(arguments) => doctor::run(log, arguments).await,
            Command::Peers(arguments) => peers::run(log, arguments).await,
            Command::Cluster(arguments) => cluster::run(log, arguments).await,
            Command::Member(arguments) => member::run(log, arguments).await,
            Command::Invite(arguments) => invite::run(arguments),
            Command::Learn(arguments) => learn::run(log, arguments).await,
            Command::Topic(arguments) => topic::run(log, arguments).await,
            Command::Flow(arguments) => flow::run(log, arguments).await,
            Command::Leave(arguments) => leave::run(log, arguments).await,
            Command::Keygen(arguments) => keygen::run(arguments),
            Command::Folder(arguments) => transfer::run(arguments),
            Command::Config(arguments) => config::run(arguments),
            Command::Evidence(arguments) => evidence::run(log, arguments).await,
            Command::Bench(arguments) => bench::run(log, arguments).await,
            Command::Completions(arguments) => shell::run(arguments),
            Command::Man(arguments) => shell::manual(arguments),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent_and_explained() {
        let mut command = Cli::command();
        command.build();
        command.clone().debug_assert();
        fn check(command: &clap::Command) {
            assert!(
                command.get_about().is_some(),
                "{} has no help",
                command.get_name()
            );
            for argument in command.get_arguments() {
                assert!(
                    argument.get_help().is_some(),
                    "{} of {}",
                    argument.get_id(),
                    command.get_name()
                );
            }
            command.get_subcommands().for_each(check);
        }
        check(&command);
        assert_eq!(hamlet_help::flaws(&mut command), [""; 0]);
    }

    #[test]
    fn the_short_help_of_live_fits_one_screen() {
        let mut command = Cli::command().term_width(80);
        command.build();
        let live = command.find_subcommand_mut("live").unwrap();
        let (short, long) = (
            live.render_help().to_string(),
            live.render_long_help().to_string(),
        );
        // The prompt takes a line.
        assert!(short.lines().count() < 24, "{short}");
        assert!(
            short.contains("--private") && !short.contains("--kafka"),
            "{short}"
        );
        assert!(
            long.contains("--kafka") && long.contains("HAMLET_FOLDER"),
            "{long}"
        );
    }
}
