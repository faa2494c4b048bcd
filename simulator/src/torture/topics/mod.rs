//! Torture of topics: whole peers with their replicas, while writers retry through any member.
//!
//! Members are killed, stall, lose disks, are cut off and replaced; as many as may be faulty are Byzantine. What honest
//! members hold is checked after every step. Then all faults end, and every member must hold every record.

mod adversary;
mod cluster;
mod oracle;
mod trouble;
mod writers;

pub use hamlet_overlay::topic::Mutant;
pub use trouble::Plan;

use super::{Outcome, Violation};
use cluster::Cluster;
use hamlet_overlay::base::time::{Duration, Time};
use oracle::Oracle;
use trouble::Trouble;
use writers::Writers;

/// How long things go wrong, and how long they may take to get well.
const STORM: Duration = Duration::from_secs(15);
const CALM: Duration = Duration::from_secs(180);
const EPOCH_MS: u32 = 400;

/// Runs a schedule.
pub fn run(plan: &Plan) -> Outcome {
    let (mut cluster, mut oracle) = (
        Cluster::new(plan.seed, plan.members, plan.adversaries, EPOCH_MS),
        Oracle::default(),
    );
    let violation = live(plan, &mut cluster, &mut oracle).err();
    Outcome {
        violation,
        commands: oracle.acknowledged,
        events: cluster.world.events,
        messages: cluster.world.course.frames,
        votes: 0,
        crashes: cluster.crashes,
        micros: cluster.world.now.as_micros(),
    }
}

fn live(plan: &Plan, cluster: &mut Cluster, oracle: &mut Oracle) -> Result<(), Violation> {
    let (mut trouble, mut writers) = (Trouble::new(plan), Writers::new(plan.seed));
    loop {
        let age = cluster.world.now.since(Time::ZERO);
        trouble.act(cluster, age < STORM)?;
        writers.act(cluster, age < STORM);
        for (number, answer) in cluster.step()? {
            writers.answered(number, answer, oracle)?;
        }
        oracle.look(cluster)?;
        if age > STORM {
            match writers.unfinished().or_else(|| oracle.unfinished(cluster)) {
                None => return oracle.finish(cluster),
                Some(what) if age > STORM + CALM => return Err(Violation::Stuck(what)),
                Some(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::{
        cluster::command::LogEntry,
        test_kit::id,
        topic::{Action, Append},
    };
    use hamlet_topics::{
        batch::Record,
        replica::{Input, Packed},
    };

    #[test]
    fn what_was_acknowledged_stays_where_it_is() {
        for seed in 0..60 {
            let outcome = run(&Plan::draw(seed));
            assert_eq!(
                outcome.violation, None,
                "hamlet-lab check topics --seeds {seed}"
            );
            assert!(outcome.commands > 0, "seed {seed}");
        }
    }

    #[test]
    fn waiting_records_do_not_hold_up_agreement() {
        for members in [4, 8, 16] {
            let mut cluster = Cluster::new(0, members, 0, 4_000);
            (0..members.into()).for_each(|number| cluster.start(id(number)).unwrap());
            let mut changes = vec![Action::Create("a".into(), Box::default())];
            let items = vec![Record::of(vec![7; 256])];
            changes.resize(
                901,
                Action::Append(Append {
                    topic: "a".into(),
                    items,
                    conditions: Default::default(),
                    closes: false,
                }),
            );
            let inputs = (0..)
                .zip(changes)
                .map(|(number, action)| Input::Change(number, Packed::new(vec![action]).unwrap()));
            cluster.world.course.inputs.insert(id(0), inputs.collect());
            let mut answers = Vec::new();
            while answers.len() <= 900 {
                let entries = |cluster: &Cluster| {
                    cluster.world.peers[&id(0)].state().unwrap().entries().len()
                };
                let (said, before) = (cluster.world.now, entries(&cluster));
                cluster.say(
                    id(0),
                    LogEntry::Note {
                        text: "a".into(),
                        written_unix_ms: 0,
                    },
                );
                while entries(&cluster) == before {
                    answers.extend(cluster.step().unwrap());
                    assert!(
                        cluster.world.now.since(said).as_millis() <= 1_100,
                        "{members} members"
                    );
                }
            }
            assert!(answers.iter().all(|(_, answer)| answer.is_ok()));
        }
    }

    #[test]
    fn every_broken_rule_is_noticed() {
        for mutant in Mutant::ALL {
            let notices = |seed| mutant.during(|| run(&Plan::draw(seed))).violation.is_some();
            assert!((0..200).any(notices), "{mutant:?}");
        }
    }
}
