//! Twins: two instances of one replica under one key, and every schedule of partitions (Bano, Sonnino, Chursin,
//! Perelman, Li, Ching, Malkhi, "Twins: BFT Systems Made Robust", OPODIS 2021).
//!
//! A twin that is cut off from its other half equivocates, forgets what it said and votes twice, all without a line of
//! adversarial code. A [`Scenario`] is a number: it says which members have twins, and for each of a few phases who
//! can talk to whom. So all scenarios of a size can be tried, one after the other. After the phases everybody hears
//! everybody, and what honest members wanted must get done.

use super::{
    oracle::{Oracle, Violation},
    plan::Plan,
    world::Outcome,
};
use hamlet_consensus::{
    Epoch, Input, Message, Model, Output, Replica, Settings, Terms,
    command::{COMMAND_WINDOW, Command, CommandId},
    hash::Hash,
    member::MemberSet,
    test_kit::{CheapKeys, Course, Ledger, World},
    time::Time,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The length of a phase, in microseconds: two time-outs of a view.
const PHASE: u64 = 120_000;
/// The delay of a message, in microseconds.
const DELAY: u64 = 10_000;
/// Δ, where delays are bounded.
const BOUND: Duration = Duration::from_micros(2 * DELAY);
/// How long after the last phase everything must be done, in microseconds.
const TIMEOUT: u64 = 60_000_000;

/// All scenarios of a size.
#[derive(Clone, Copy, Debug)]
pub struct Scenarios {
    /// How many members there are, 3 to 7; as many of them have twins as may be Byzantine.
    pub members: u8,
    /// Whether delays are bounded. Then the partitions are between members and twins alone.
    pub in_time: bool,
    /// How many phases there are, each with a partition of its own.
    pub phases: u32,
}

/// One scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    members: u8,
    in_time: bool,
    /// The members that have twins.
    twins: BTreeSet<u8>,
    /// For each phase, the instances on one side, as bits: those below `members` are the members, those above it their
    /// twins, in order.
    sides: Vec<u64>,
}

impl Scenarios {
    fn twins(self) -> u8 {
        model(self.in_time).kind().faults(self.members.into()) as u8
    }

    /// How many partitions of the instances into two sides there are.
    fn partitions(self) -> u64 {
        1 << (self.members + self.twins() - 1)
    }

    /// How many scenarios there are: the first member with a twin (and so which views twins lead), and a partition for
    /// each phase.
    pub fn count(self) -> u64 {
        self.partitions()
            .saturating_pow(self.phases)
            .saturating_mul(self.members.into())
    }

    /// One of them.
    pub fn get(self, mut number: u64) -> Scenario {
        let first = (number % u64::from(self.members)) as u8;
        number /= u64::from(self.members);
        let mut side = || {
            let side = number % self.partitions();
            number /= self.partitions();
            side
        };
        Scenario {
            members: self.members,
            in_time: self.in_time,
            twins: (0..self.twins())
                .map(|twin| (first + twin) % self.members)
                .collect(),
            sides: (0..self.phases).map(|_| side()).collect(),
        }
    }
}

fn model(in_time: bool) -> Model {
    match in_time {
        true => Model::Synchrony { bound: BOUND },
        false => Model::PartialSynchrony,
    }
}

/// The links between instances, and what came of everything.
struct Links {
    scenario: Scenario,
    /// The members that the instances are of: first each member, then the twins.
    members: Vec<u8>,
    oracle: Oracle,
    messages: u64,
    events: u64,
}

impl Links {
    fn is_honest(&self, at: usize) -> bool {
        !self.scenario.twins.contains(&self.members[at])
    }
}

impl Course<Replica<Ledger>> for Links {
    fn carry(&mut self, now: Time, from: usize, to: usize, _: &Arc<Message>) -> Option<Duration> {
        let side = (self.scenario.sides).get((now.as_micros() / PHASE) as usize);
        let in_time = self.scenario.in_time && self.is_honest(from) && self.is_honest(to);
        let hears = in_time || side.is_none_or(|side| side >> from & 1 == side >> to & 1);
        self.messages += u64::from(hears);
        hears.then_some(Duration::from_micros(DELAY))
    }

    fn said(&mut self, from: usize, _to: MemberSet, message: &Arc<Message>) {
        if self.is_honest(from) {
            self.oracle.sent(self.members[from], message);
        }
    }

    fn wanted(&mut self, by: usize, output: Output) {
        let member = self.members[by];
        if !self.is_honest(by) {
            return;
        }
        match output {
            Output::Executed(outcome) => self.oracle.executed(member, &outcome),
            Output::Evidence(evidence) => self.oracle.evidence(&evidence),
            Output::Asynchrony { view, absent } => {
                let text = format!("member {member} misses {absent:?} in view {view}");
                self.oracle.blame(Violation::Alarm(text));
            }
            Output::Forked(certificate) => {
                let text = format!("member {member} sees a fork: {:?}", certificate.claim);
                self.oracle.blame(Violation::Agreement(text));
            }
            _ => {}
        }
    }

    fn done(&mut self, _place: usize, _at: Time) {
        self.events += 1;
    }
}

/// Carries out a scenario.
pub fn run(scenario: &Scenario) -> Outcome {
    let mut world = begin(scenario);
    let phase = Duration::from_micros(PHASE);
    let mut due = BTreeSet::new();
    // Everybody wants something in every phase, so that leaders propose and twins propose different blocks.
    for number in 0..scenario.sides.len() as u64 {
        for at in 0..world.course.members.len() {
            let payload = [number.to_le_bytes(), (at as u64).to_le_bytes()].concat();
            let payload: bytes::Bytes = payload.into();
            if world.course.is_honest(at) {
                let command = Command {
                    expires: world.machine(at).height() + COMMAND_WINDOW,
                    payload: payload.clone(),
                };
                due.insert(command.id());
            }
            world.input(at, Input::Submit(vec![payload]));
        }
        pass(&mut world, phase);
    }
    let end = world.now() + Duration::from_micros(TIMEOUT);
    while world.course.oracle.violation().is_none() && !is_done(&world.course, &due) {
        if world.now() >= end {
            let text = format!("{} commands not executed", due.len());
            world.course.oracle.blame(Violation::Stuck(text));
        }
        pass(&mut world, phase);
    }
    let (micros, links) = (world.now().as_micros(), world.course);
    Outcome {
        violation: links.oracle.violation().cloned(),
        commands: links.oracle.length(),
        events: links.events,
        messages: links.messages,
        votes: links.oracle.votes(),
        crashes: 0,
        micros,
    }
}

/// Lets time pass, unless a promise is broken.
fn pass(world: &mut World<Replica<Ledger>, Links>, time: Duration) {
    world.pass_until(time, |world| world.course.oracle.violation().is_some());
}

/// Whether all commands are executed, by all that are honest.
fn is_done(links: &Links, due: &BTreeSet<CommandId>) -> bool {
    let length = links.oracle.length();
    let mut honest = (0..links.members.len()).filter(|at| links.is_honest(*at));
    due.iter().all(|id| links.oracle.has_executed(id))
        && honest.all(|at| links.oracle.count(links.members[at]) == length)
}

fn begin(scenario: &Scenario) -> World<Replica<Ledger>, Links> {
    let keys = CheapKeys::new(0);
    let members = (0..scenario.members).map(CheapKeys::id).collect();
    let terms = Terms {
        model: model(scenario.in_time),
        ..Terms::default()
    };
    let epoch = Epoch::new(Hash([1; 32]), Hash([2; 32]), 0, terms, members);
    let epoch = Arc::new(epoch.unwrap_or_else(|error| panic!("an impossible epoch: {error}")));
    let plan = Plan {
        members: scenario.members,
        byzantine: (scenario.twins.iter())
            .map(|twin| (*twin, Vec::new()))
            .collect(),
        ..Plan::draw(0)
    };
    let settings = Settings {
        delay: BOUND,
        timeout_max: Duration::from_secs(3),
        beat: Duration::from_secs(1),
        block_interval: Duration::ZERO,
        ..Settings::default()
    };
    let members: Vec<u8> = (0..scenario.members)
        .chain(scenario.twins.iter().copied())
        .collect();
    let start = |member: &u8| {
        let signer = Arc::new(keys.signer(*member));
        let (epoch, ledger) = (epoch.clone(), Ledger::default());
        let replica = Replica::new(epoch, signer, ledger, settings, &[], Time::ZERO);
        let replica = replica.unwrap_or_else(|error| panic!("cannot start: {error}"));
        (*member, replica)
    };
    let instances: Vec<_> = members.iter().map(start).collect();
    let links = Links {
        oracle: Oracle::new(&plan, epoch.clone(), keys),
        scenario: scenario.clone(),
        members,
        messages: 0,
        events: 0,
    };
    World::new(instances, Arc::new(keys), links)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_promise_is_broken_by_twins() {
        let two = Scenarios {
            members: 4,
            in_time: false,
            phases: 2,
        };
        assert_eq!(two.count(), 1024);
        for number in 0..two.count() {
            assert_eq!(run(&two.get(number)).violation, None, "scenario {number}");
        }
        let seven = Scenarios {
            members: 7,
            in_time: false,
            phases: 2,
        };
        for number in (0..seven.count()).step_by(9973) {
            assert_eq!(
                run(&seven.get(number)).violation,
                None,
                "scenario {number} of seven"
            );
        }
    }

    #[test]
    fn no_promise_is_broken_by_twins_under_synchrony() {
        for (members, phases, step) in [(3, 3, 5), (5, 2, 97)] {
            let all = Scenarios {
                members,
                in_time: true,
                phases,
            };
            for number in (0..all.count()).step_by(step) {
                let outcome = run(&all.get(number));
                assert_eq!(outcome.violation, None, "scenario {number} of {members}");
            }
        }
    }
}
