//! `hamlet-lab check`: looks for a schedule that breaks a promise.

mod explore;

use crate::{Outcome, interrupt, seeds::SeedRange};
use clap::{Args, Subcommand, ValueEnum};
use explore::explore;
use hamlet_consensus::mutant::Mutants;
use hamlet_runner::schedules::Schedules;
use hamlet_simulator::torture::{self, cycles, members, reconfiguration, topics, twins::Scenarios};
use serde::Serialize;
use std::process::ExitCode;

/// Search fault schedules for violated invariants.
///
/// Every seed is one schedule, the same on every machine. The exit status is 1 if an invariant is violated; the command that
/// replays the schedule is printed then. A single seed also prints what its schedule is.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    part: Part,
}

#[derive(Subcommand)]
enum Part {
    /// Checks agreement inside one cluster.
    ///
    /// Clusters have 1 to 32 members, and as many of them may be Byzantine as the fault model allows. Messages are delayed, lost and
    /// duplicated, the network is partitioned, members crash with torn disks, and clocks drift. The promises: agreement,
    /// total order, integrity, sound certificates, no evidence against honest members, recovery, progress once the network is
    /// stable, and silence when there is nothing to do.
    ///
    /// Examples:
    ///   hamlet-lab check consensus --seeds 0..100000
    ///   hamlet-lab check consensus --seeds 4711
    #[command(verbatim_doc_comment)]
    Consensus(Agreement),
    /// Checks clusters whose members change.
    ///
    /// Of 3 to 12 peers, members are added, removed and replaced, sometimes all at once, and clusters split. Peers crash in the
    /// middle of a transition, and in every epoch there may be as many Byzantine members as the fault model allows. The promises: one log for
    /// each cluster over all epochs, one membership for each epoch, every command executed once, sound certificates, no evidence against
    /// honest peers, and recovery. Once the network is stable, all peers learn of the newest epoch, its members begin it, and nobody
    /// serves an older one.
    ///
    /// Examples:
    ///   hamlet-lab check reconfiguration --seeds 0..99999
    ///   hamlet-lab check reconfiguration --model synchrony --seeds 0..99999
    #[command(verbatim_doc_comment)]
    Reconfiguration(Agreement),
    /// Checks clusters of whole peers whose members change while a stream plays.
    ///
    /// There are 1 to 4 clusters of 4 to 7 founders. Operators add, remove and replace members; members crash, and their disks are torn
    /// or lost; some are silent; links delay and lose messages. The promises: one log for each cluster, one membership for each
    /// epoch, no evidence against honest peers, and recovery. If only the membership changes, nobody misses a segment. Once the network
    /// is stable, all members have the same log and view, neighbours know of it, and the stream plays.
    ///
    /// Example:
    ///   hamlet-lab check members --seeds 0..999
    #[command(verbatim_doc_comment, mut_arg("seeds", |seeds| seeds.default_value("0..199")))]
    Members(Schedules),
    /// Checks topics on a cluster of whole peers.
    ///
    /// There are 4 to 7 founders. Members are killed, stall, lose disks, are cut off and replaced, and lie about records, while writers
    /// retry through any of them. The promises: what was acknowledged is there, once, at its offset, at every honest member; no reader ever
    /// sees anything else there; all forget alike; receipts verify. "Commands" are acknowledged records here.
    ///
    /// Examples:
    ///   hamlet-lab check topics --seeds 0..9999
    ///   hamlet-lab check topics --mutants
    #[command(verbatim_doc_comment, mut_arg("seeds", |seeds| seeds.default_value("0..199")))]
    Topics(Topics),
    /// Checks the cycles that link the clusters.
    ///
    /// Up to 40 clusters on 1 to 4 cycles split and leave at the same time, 1,000 changes in each schedule, and hear of each other's changes
    /// after any delay. After every change, the logs of all clusters together must describe cycles that visit every cluster once and are the same in both
    /// directions. In the end, when all have heard everything, each cluster must know its place in them. "Commands" are changes here, and
    /// "messages" are epochs that one cluster hears of another.
    ///
    /// Example:
    ///   hamlet-lab check cycles --seeds 0..1049
    #[command(verbatim_doc_comment, mut_arg("seeds", |seeds| seeds.default_value("0..1049")))]
    Cycles(Schedules),
    /// Checks agreement while members run twice under one key.
    ///
    /// As many members have a twin as may be Byzantine. Twins equivocate, forget and contradict themselves, without any
    /// adversarial code (Bano and others, OPODIS 2021). A scenario says which members have twins, and how the network is partitioned in each
    /// phase; afterwards everybody hears everybody, and all commands must be executed.
    ///
    /// Examples:
    ///   hamlet-lab check twins                              (4 members, 3 phases: 16,384 scenarios)
    ///   hamlet-lab check twins --members 7 --phases 2 --seeds 0..99999
    ///   hamlet-lab check twins --model synchrony --members 3
    #[command(verbatim_doc_comment, mut_arg("seeds", |seeds| seeds.default_value("all")))]
    Twins(Twins),
}

#[derive(Args)]
struct Agreement {
    #[command(flatten)]
    schedules: Schedules,
    /// The members' assumptions about the network
    #[arg(long, value_enum, default_value_t = Model::PartialSynchrony)]
    model: Model,
    /// Break each rule in turn, and show the first schedule that notices
    #[cfg(feature = "mutants")]
    #[arg(long)]
    mutants: bool,
}

#[derive(Args)]
struct Topics {
    #[command(flatten)]
    schedules: Schedules,
    /// Break each rule in turn, and show the first schedule that notices
    #[arg(long, conflicts_with = "json")]
    mutants: bool,
}

#[derive(Args)]
struct Twins {
    #[command(flatten)]
    schedules: Schedules,
    /// Members of the cluster
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u8).range(3..=7))]
    members: u8,
    /// The members' assumptions about the network; under synchrony only twins are ever cut off
    #[arg(long, value_enum, default_value_t = Model::PartialSynchrony)]
    model: Model,
    /// Phases, each with a partition of its own
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=6))]
    phases: u32,
}

/// The members' assumptions about the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Model {
    /// Less than a third of the members are faulty; messages may take any time
    PartialSynchrony,
    /// Less than half of the members are faulty; messages arrive within a known time
    Synchrony,
}

impl Model {
    /// The options that choose it.
    fn option(self) -> &'static str {
        match self {
            Model::PartialSynchrony => "--model partial-synchrony",
            Model::Synchrony => "--model synchrony",
        }
    }
}

/// Checks the part asked for.
pub fn run(arguments: Arguments) -> Outcome {
    interrupt::listen()?;
    match arguments.part {
        Part::Consensus(agreement) => {
            let draw = [torture::Plan::draw, torture::Plan::draw_in_time];
            agreement.run("consensus", draw, torture::run_with)
        }
        Part::Reconfiguration(agreement) => {
            let draw = [
                reconfiguration::Plan::draw,
                reconfiguration::Plan::draw_in_time,
            ];
            agreement.run("reconfiguration", draw, reconfiguration::run_with)
        }
        Part::Members(schedules) => {
            if let Some(seed) = schedules.seeds.only() {
                println!("{:#?}", members::Plan::draw(seed));
            }
            let run = |seed| members::run(&members::Plan::draw(seed));
            explore(&schedules, run).tell(&schedules, "members")
        }
        Part::Cycles(schedules) => explore(&schedules, cycles::run).tell(&schedules, "cycles"),
        Part::Topics(topics) => topics.run(),
        Part::Twins(twins) => twins.run(),
    }
}

impl Agreement {
    /// Runs plans, which are drawn for either model.
    fn run<P: Serialize>(
        self,
        part: &str,
        draw: [fn(u64) -> P; 2],
        run: fn(&P, Mutants) -> torture::Outcome,
    ) -> Outcome {
        let (schedules, draw) = (&self.schedules, draw[self.model as usize]);
        #[cfg(feature = "mutants")]
        if self.mutants {
            let run = |seed, mutant| run(&draw(seed), Mutants::one(mutant));
            return explore::break_rules(schedules, part, self.model == Model::Synchrony, run);
        }
        if let Some(seed) = schedules.seeds.only() {
            print!("{}", toml::to_string(&draw(seed))?);
        }
        let tally = explore(schedules, |seed| run(&draw(seed), Mutants::default()));
        tally.tell(schedules, &format!("{part} {}", self.model.option()))
    }
}

impl Topics {
    fn run(self) -> Outcome {
        let (schedules, run) = (&self.schedules, |seed| {
            topics::run(&topics::Plan::draw(seed))
        });
        if let Some(seed) = schedules.seeds.only() {
            println!("{:#?}", topics::Plan::draw(seed));
        }
        if !self.mutants {
            return explore(schedules, run).tell(schedules, "topics");
        }
        let mut code = ExitCode::SUCCESS;
        for mutant in topics::Mutant::ALL {
            match explore(schedules, |seed| mutant.during(|| run(seed)))
                .violations
                .first()
            {
                Some(broken) => println!("{mutant:?}: seed {}: {}", broken.seed, broken.detail),
                None => {
                    println!("{mutant:?}: not noticed");
                    code = ExitCode::FAILURE;
                }
            }
        }
        Ok(code)
    }
}

impl Twins {
    fn run(mut self) -> Outcome {
        let (members, phases) = (self.members, self.phases);
        let scenarios = Scenarios {
            members,
            in_time: self.model == Model::Synchrony,
            phases,
        };
        let (seeds, last) = (&mut self.schedules.seeds, scenarios.count() - 1);
        if *seeds == SeedRange::ALL {
            seeds.last = last;
        }
        if seeds.last > last {
            let problem =
                format!("{members} members in {phases} phases have scenarios 0 to {last}");
            return Err(problem.into());
        }
        if let Some(number) = seeds.only() {
            println!("{:#?}", scenarios.get(number));
        }
        let run = |number| torture::twins::run(&scenarios.get(number));
        let model = self.model.option();
        let part = format!("twins {model} --members {members} --phases {phases}");
        explore(&self.schedules, run).tell(&self.schedules, &part)
    }
}
