//! One cluster that agrees in virtual time while nothing goes wrong but what was asked for: for figures.
//!
//! Links have one fixed delay. Members can be silent or behind links that lose messages. If the caller lends a clock,
//! the time that a member really takes passes in the world too, each member having a processor of its own; so latencies
//! are those of a cluster on as many machines.

use crate::random::{Purpose, Randomness};
use bytes::Bytes;
use hamlet_consensus::{
    Allowance, Epoch, Input, Message, Model, Output, Replica, Settings, Terms,
    ed25519::{Ed25519Signer, Ed25519Verifier},
    hash::Hash,
    identity::{Signer, Verifier},
    member::{Member, MemberSet},
    test_kit::{CheapKeys, Course, Effect, Ledger, Machine, World},
    time::Time,
};
use std::{mem, sync::Arc, time::Duration};

/// The members, links and settings of a cluster.
#[derive(Clone, Debug)]
pub struct Setup {
    /// How many members there are, 1 to 64.
    pub members: u8,
    /// Their assumptions.
    pub model: Model,
    /// The members that say nothing.
    pub silent: MemberSet,
    /// The delay of every link.
    pub link: Duration,
    /// Members whose links lose messages, and how many of a thousand.
    pub lossy: (MemberSet, u64),
    /// The settings of replicas.
    pub settings: Settings,
    /// Ed25519 and messages as bytes; otherwise signatures and messages cost next to nothing.
    pub real: bool,
    /// A clock, if the processor time that members really take is to pass in the world too. Then runs differ.
    pub clock: Option<fn() -> Duration>,
}

impl Setup {
    /// A cluster in which all is well. Its configured delay is somewhat more than that of its links.
    pub fn new(members: u8, link: Duration) -> Setup {
        Setup {
            members,
            model: Model::PartialSynchrony,
            silent: MemberSet::EMPTY,
            link,
            lossy: (MemberSet::EMPTY, 0),
            settings: Settings {
                delay: link * 2 + Duration::from_millis(50),
                intake: Allowance::ALL,
                ..Settings::default()
            },
            real: false,
            clock: None,
        }
    }
}

/// A member, and whether it speaks in bytes.
struct Node {
    replica: Replica<Ledger>,
    real: bool,
}

#[derive(Clone)]
enum Words {
    Message(Arc<Message>),
    Bytes(Bytes),
}

impl Machine for Node {
    type Input = Result<Input, (Member, Bytes)>;
    type Output = Output;
    type Words = Words;

    fn handle(&mut self, now: Time, input: Self::Input) {
        let input = input.unwrap_or_else(|(from, bytes)| {
            let message = Message::decode(&bytes);
            let message =
                message.unwrap_or_else(|error| panic!("a member's message is refused: {error}"));
            let message = Arc::new(message);
            Input::Message { from, message }
        });
        self.replica.handle(now, input);
    }

    fn next(&mut self, now: Time, keys: &dyn Verifier) -> Option<Effect<Self>> {
        Some(match self.replica.next(now, keys)? {
            Effect::Say(to, message) if self.real => {
                Effect::Say(to, Words::Bytes(message.encode().into()))
            }
            Effect::Say(to, message) => Effect::Say(to, Words::Message(message)),
            Effect::Wake(at) => Effect::Wake(at),
            Effect::Other(output) => Effect::Other(output),
        })
    }

    fn wake() -> Self::Input {
        Ok(Input::Wake)
    }

    fn hear(from: Member, words: Words) -> Self::Input {
        match words {
            Words::Message(message) => Ok(Input::Message { from, message }),
            Words::Bytes(bytes) => Err((from, bytes)),
        }
    }
}

/// The links, and what came of everything.
struct Links {
    link: Duration,
    lossy: (MemberSet, u64),
    /// The members by their places.
    alive: Vec<Member>,
    randomness: Randomness,
    sent_bytes: u64,
    sent_messages: u64,
    /// By place: how many commands it has just executed, and when it executed the others.
    executed: Vec<(usize, Vec<Time>)>,
}

impl Course<Node> for Links {
    fn carry(&mut self, _now: Time, from: usize, to: usize, _words: &Words) -> Option<Duration> {
        let (lossy, permille) = self.lossy;
        let bad = lossy.contains(self.alive[from]) || lossy.contains(self.alive[to]);
        self.sent_messages += 1;
        let lost = bad && self.randomness.at([self.sent_messages]) % 1000 < permille;
        (!lost).then_some(self.link)
    }

    fn said(&mut self, _from: usize, to: MemberSet, words: &Words) {
        if let Words::Bytes(bytes) = words {
            self.sent_bytes += (bytes.len() * to.len()) as u64;
        }
    }

    fn wanted(&mut self, by: usize, output: Output) {
        if let Output::Executed(_) = output {
            self.executed[by].0 += 1;
        }
    }

    fn done(&mut self, place: usize, at: Time) {
        let (new, executed) = &mut self.executed[place];
        executed.extend((0..mem::take(new)).map(|_| at));
    }
}

/// A cluster in virtual time.
pub struct Cluster(World<Node, Links>);

impl Cluster {
    /// A cluster that begins.
    pub fn new(setup: Setup) -> Cluster {
        let keys = CheapKeys::new(1);
        let signer = |member: Member| -> Arc<dyn Signer> {
            if setup.real {
                Arc::new(Ed25519Signer::from_secret(&[member + 1; 32]))
            } else {
                Arc::new(keys.signer(member))
            }
        };
        let members = (0..setup.members)
            .map(|member| signer(member).id())
            .collect();
        let terms = Terms {
            model: setup.model,
            ..Terms::default()
        };
        let epoch = Epoch::new(Hash([1; 32]), Hash([2; 32]), 0, terms, members);
        let epoch =
            Arc::new(epoch.unwrap_or_else(|error| panic!("an impossible cluster: {error}")));
        let node = |member: Member| {
            let (epoch, ledger) = (epoch.clone(), Ledger::default());
            let settings = setup.settings;
            let replica = Replica::new(epoch, signer(member), ledger, settings, &[], Time::ZERO);
            let replica = replica.unwrap_or_else(|error| panic!("cannot start: {error}"));
            let real = setup.real;
            (member, Node { replica, real })
        };
        let alive: Vec<Member> = epoch.all().without(setup.silent).iter().collect();
        let verifier: Arc<dyn Verifier> = match setup.real {
            true => Arc::new(Ed25519Verifier),
            false => Arc::new(keys),
        };
        let links = Links {
            link: setup.link,
            lossy: setup.lossy,
            executed: vec![Default::default(); alive.len()],
            randomness: Randomness::new(1, Purpose::Loss),
            sent_bytes: 0,
            sent_messages: 0,
            alive: alive.clone(),
        };
        let mut world = World::new(alive.into_iter().map(node), verifier, links);
        world.clock = setup.clock;
        Cluster(world)
    }

    /// The members that are not silent.
    pub fn alive(&self) -> Vec<Member> {
        self.0.course.alive.clone()
    }

    /// Virtual time since the beginning.
    pub fn now(&self) -> Duration {
        self.0.now().since(Time::ZERO)
    }

    /// Messages that were sent, to each receiver.
    pub fn sent_messages(&self) -> u64 {
        self.0.course.sent_messages
    }

    /// Bytes that were sent, to each receiver; only known if the cluster is real.
    pub fn sent_bytes(&self) -> u64 {
        self.0.course.sent_bytes
    }

    /// The greatest height that somebody executed.
    pub fn height(&self) -> u64 {
        let heights = self.0.machines().map(|node| node.replica.height());
        heights.max().unwrap_or(0)
    }

    fn place(&self, member: Member) -> Option<usize> {
        let mut alive = self.0.course.alive.iter();
        alive.position(|other| *other == member)
    }

    /// The view that a member is in.
    pub fn view(&self, member: Member) -> Option<u64> {
        let place = self.place(member)?;
        Some(self.0.machine(place).replica.view())
    }

    /// How many commands every member has executed.
    pub fn executed(&self) -> usize {
        let executed = self.0.course.executed.iter();
        executed.map(|(_, times)| times.len()).min().unwrap_or(0)
    }

    /// When the first and the last member executed a command, by its place in the log from 0.
    pub fn executed_at(&self, place: usize) -> Option<(Duration, Duration)> {
        let executed = self.0.course.executed.iter();
        let times: Option<Vec<Time>> = executed.map(|(_, all)| all.get(place).copied()).collect();
        let times = times?;
        let (first, last) = (times.iter().min()?, times.iter().max()?);
        Some((first.since(Time::ZERO), last.since(Time::ZERO)))
    }

    /// Has a member submit commands now.
    pub fn submit(&mut self, member: Member, payloads: Vec<Vec<u8>>) {
        let payloads = payloads.into_iter().map(Bytes::from).collect();
        if let Some(place) = self.place(member) {
            self.0.input(place, Ok(Input::Submit(payloads)));
        }
    }

    /// Lets this much time pass, or less if `enough` says so.
    pub fn run(&mut self, time: Duration, enough: impl Fn(&Cluster) -> bool) {
        let until = self.0.now() + time;
        while !enough(self) && self.0.step(until) {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Submits commands one after the other, each to the leader or to the member after it, and returns how long each
    /// took, in units of the link's delay, until all had executed it.
    fn latencies(setup: Setup, count: usize, beside: u64) -> Vec<f64> {
        let (link, members) = (setup.link, u64::from(setup.members));
        let mut cluster = Cluster::new(setup);
        cluster.run(link * 20, |_| false);
        let mut all = Vec::new();
        for place in 0..count {
            let began = cluster.now();
            let view = cluster.view(0).expect("member 0 is never silent");
            let member = ((view + beside) % members) as Member;
            cluster.submit(member, vec![(place as u64).to_le_bytes().to_vec()]);
            cluster.run(link * 2000, |cluster| cluster.executed() > place);
            let (_, last) = cluster.executed_at(place).expect("it is executed");
            all.push((last - began).as_secs_f64() / link.as_secs_f64());
            cluster.run(link * 3, |_| false);
        }
        all
    }

    fn mean(all: &[f64]) -> f64 {
        all.iter().sum::<f64>() / all.len() as f64
    }

    #[test]
    fn from_the_leader_to_everybody_it_takes_two_delays_and_three_if_some_are_silent() {
        let link = Duration::from_millis(20);
        assert_eq!(latencies(Setup::new(7, link), 14, 0), [2.0; 14]);
        let one_more = latencies(Setup::new(7, link), 14, 1);
        assert_eq!(one_more, [3.0; 14], "a delay more to reach the leader");
        let mut setup = Setup::new(7, link);
        setup.silent = MemberSet::one(6).union(MemberSet::one(5));
        assert_eq!(
            latencies(setup, 4, 0),
            [3.0; 4],
            "before a silent one leads"
        );
    }

    /// arXiv 2405.20488: 1 % of loss at 5 of 100 members raised one protocol's latency tenfold.
    #[test]
    fn slow_links_of_a_few_do_not_slow_everybody_down() {
        let link = Duration::from_millis(20);
        let well = mean(&latencies(Setup::new(20, link), 200, 1));
        let mut setup = Setup::new(20, link);
        setup.lossy = (MemberSet::one(3), 10);
        let lossy = mean(&latencies(setup, 200, 1));
        assert!(lossy < 1.5 * well, "{lossy:.2} delays instead of {well:.2}");
    }
}
