//! Replicas or epoch managers that talk to each other in virtual time.

use super::{Agenda, CheapKeys};
use crate::{
    Message, Replica,
    application::Application,
    identity::Verifier,
    io,
    member::MemberSet,
    reconfiguration::{self, EpochManager, Parcel},
    time::{Duration, Time},
};
use std::sync::Arc;

/// A state machine that a [`World`] drives. Its number is that of its [`CheapKeys`].
pub trait Machine: Sized {
    /// Its inputs.
    type Input;
    /// Its outputs.
    type Output;
    /// The messages between such machines.
    type Words: Clone;

    /// Takes in an input.
    fn handle(&mut self, now: Time, input: Self::Input);
    /// Its next effect. Signatures are checked at once.
    fn next(&mut self, now: Time, keys: &dyn Verifier) -> Option<Effect<Self>>;
    /// The input for the wake-up that it asked for.
    fn wake() -> Self::Input;
    /// The input for a message.
    fn hear(from: u8, words: Self::Words) -> Self::Input;
}

/// An output, sorted by what the world does with it.
pub enum Effect<M: Machine> {
    /// Send this message to these.
    Say(MemberSet, M::Words),
    /// Wake it then, instead of when it asked before.
    Wake(Time),
    /// Any other output.
    Other(M::Output),
}

/// The network and the observer of a world.
pub trait Course<M: Machine> {
    /// How long a message takes from one machine to another, by their places in the world; `None` if it is lost.
    fn carry(&mut self, now: Time, from: usize, to: usize, words: &M::Words) -> Option<Duration>;

    /// A machine sends a message.
    fn said(&mut self, _from: usize, _to: MemberSet, _words: &M::Words) {}

    /// A machine has an output that is neither a message nor a wake-up.
    fn wanted(&mut self, _by: usize, _output: M::Output) {}

    /// A machine has finished with an input.
    fn done(&mut self, _place: usize, _at: Time) {}
}

/// Machines in virtual time.
pub struct World<M: Machine, C> {
    /// The network and the observer.
    pub course: C,
    /// A clock, if the time that machines really take is to pass here too. Each then has a processor of its own.
    pub clock: Option<fn() -> Duration>,
    keys: Arc<dyn Verifier>,
    nodes: Vec<Node<M>>,
    agenda: Agenda<Happening<M::Words>>,
    now: Time,
}

/// The place of the receiver, and the message with its sender; `None` for a wake-up.
type Happening<W> = (usize, Option<(u8, W)>);

struct Node<M> {
    number: u8,
    machine: M,
    alarm: Time,
    /// When it has finished its last input.
    free_at: Time,
}

impl<M: Machine, C: Course<M>> World<M, C> {
    /// A world of these machines, each with its number. All are woken at once.
    pub fn new(
        machines: impl IntoIterator<Item = (u8, M)>,
        keys: Arc<dyn Verifier>,
        course: C,
    ) -> World<M, C> {
        let node = |(number, machine)| Node {
            number,
            machine,
            alarm: Time::NEVER,
            free_at: Time::ZERO,
        };
        let mut world = World {
            course,
            clock: None,
            keys,
            nodes: machines.into_iter().map(node).collect(),
            agenda: Agenda::default(),
            now: Time::ZERO,
        };
        for place in 0..world.nodes.len() {
            world.input(place, M::wake());
        }
        world
    }

    /// The present time.
    pub fn now(&self) -> Time {
        self.now
    }

    /// The machine at a place.
    pub fn machine(&self, place: usize) -> &M {
        &self.nodes[place].machine
    }

    /// All machines.
    pub fn machines(&self) -> impl Iterator<Item = &M> {
        self.nodes.iter().map(|node| &node.machine)
    }

    /// Gives an input to a machine, and carries out its outputs.
    pub fn input(&mut self, place: usize, input: M::Input) {
        self.input_since(self.time(), place, input);
    }

    fn time(&self) -> Duration {
        self.clock.map_or(Duration::ZERO, |clock| clock())
    }

    fn input_since(&mut self, began: Duration, place: usize, input: M::Input) {
        let node = &mut self.nodes[place];
        let start = self.now.max(node.free_at);
        node.machine.handle(start, input);
        let (mut said, mut alarm) = (Vec::new(), None);
        while let Some(wish) = node.machine.next(start, &*self.keys) {
            match wish {
                Effect::Say(to, words) => {
                    self.course.said(place, to, &words);
                    said.push((to, words));
                }
                Effect::Wake(at) => alarm = Some(at),
                Effect::Other(output) => self.course.wanted(place, output),
            }
        }
        let from = node.number;
        let done = start + self.clock.map_or(Duration::ZERO, |clock| clock() - began);
        node.free_at = done;
        self.course.done(place, done);
        node.alarm = alarm.unwrap_or(node.alarm);
        for (to, words) in said {
            for (other, node) in self.nodes.iter().enumerate() {
                if to.contains(node.number)
                    && let Some(delay) = self.course.carry(done, place, other, &words)
                {
                    let heard = (other, Some((from, words.clone())));
                    self.agenda.enter((done + delay).as_micros(), heard);
                }
            }
        }
        if let Some(at) = alarm.filter(|at| *at < Time::NEVER) {
            self.agenda.enter(at.max(done).as_micros(), (place, None));
        }
    }

    /// Lets the next event happen if it comes by this time. Otherwise only time passes.
    pub fn step(&mut self, until: Time) -> bool {
        let next = self.agenda.next_at().map(Time::from_micros);
        let next = next.filter(|at| *at <= until);
        let Some((at, (place, heard))) = next.and_then(|_| self.agenda.take()) else {
            self.now = until;
            return false;
        };
        self.now = Time::from_micros(at);
        let (began, alarm) = (self.time(), &mut self.nodes[place].alarm);
        if let Some((from, words)) = heard {
            self.input_since(began, place, M::hear(from, words));
        } else if *alarm <= self.now {
            *alarm = Time::NEVER;
            self.input_since(began, place, M::wake());
        }
        true
    }

    /// Lets time pass.
    pub fn pass(&mut self, time: Duration) {
        self.pass_until(time, |_| false);
    }

    /// Lets time pass until `enough` holds, at most this long. Whether it holds.
    pub fn pass_until(&mut self, time: Duration, enough: impl Fn(&Self) -> bool) -> bool {
        let until = self.now + time;
        while !enough(self) {
            if !self.step(until) {
                return enough(self);
            }
        }
        true
    }
}

impl<A: Application> Machine for Replica<A> {
    type Input = io::Input;
    type Output = io::Output;
    type Words = Arc<Message>;

    fn handle(&mut self, now: Time, input: io::Input) {
        Replica::handle(self, now, input);
    }

    fn next(&mut self, now: Time, keys: &dyn Verifier) -> Option<Effect<Self>> {
        loop {
            return Some(match self.poll()? {
                io::Output::Check(check) => {
                    self.handle(now, io::Input::Checked(check.run(keys)));
                    continue;
                }
                io::Output::Send { to, message } => Effect::Say(to, message),
                io::Output::WakeAt(at) => Effect::Wake(at),
                other => Effect::Other(other),
            });
        }
    }

    fn wake() -> io::Input {
        io::Input::Wake
    }

    fn hear(from: u8, message: Arc<Message>) -> io::Input {
        io::Input::Message { from, message }
    }
}

impl<A: Application + Clone> Machine for EpochManager<A> {
    type Input = reconfiguration::Input;
    type Output = reconfiguration::Output;
    type Words = Parcel;

    fn handle(&mut self, now: Time, input: reconfiguration::Input) {
        EpochManager::handle(self, now, input);
    }

    fn next(&mut self, now: Time, keys: &dyn Verifier) -> Option<Effect<Self>> {
        loop {
            return Some(match self.poll()? {
                reconfiguration::Output::Check(name, check) => {
                    self.handle(now, reconfiguration::Input::Checked(name, check.run(keys)));
                    continue;
                }
                reconfiguration::Output::Send(to, parcel) => {
                    Effect::Say(to.iter().map(|to| to.0[0]).collect(), parcel)
                }
                reconfiguration::Output::WakeAt(at) => Effect::Wake(at),
                other => Effect::Other(other),
            });
        }
    }

    fn wake() -> reconfiguration::Input {
        reconfiguration::Input::Wake
    }

    fn hear(from: u8, parcel: Parcel) -> reconfiguration::Input {
        let from = CheapKeys::id(from);
        reconfiguration::Input::Parcel { from, parcel }
    }
}
