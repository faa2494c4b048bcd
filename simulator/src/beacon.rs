//! Colluders who want a cluster's beacon to be what suits them, and try.
//!
//! A network as bad as it can be for the others: colluders hear everything before they speak, and it is they who order the log.
//! They want a value whose lowest bit is 0, as half of all values are; so an honest beacon suits them half of the time.

use hamlet_consensus::{
    beacon::{Contribution, Key, Refused, Round, SecretKey},
    hash::Hash,
    member::Member,
};

/// How many ways to complete what is ordered colluders try at most.
const TRIALS: usize = 64;

/// A cluster and the colluders among its members.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    /// How many members there are.
    pub members: u8,
    /// How many may be faulty, as everybody believes.
    pub faults: usize,
    /// How many are: the last ones.
    pub colluders: usize,
}

/// One beacon after the other of the same members.
pub struct Game {
    setup: Setup,
    secrets: Vec<SecretKey>,
    keys: Vec<Key>,
    rounds: u64,
}

impl Game {
    /// A game whose keys follow from a seed.
    pub fn new(setup: Setup, seed: u64) -> Game {
        let secret = |member: u8| {
            let mut bytes = [member + 1; 32];
            bytes[..8].copy_from_slice(&seed.to_le_bytes());
            SecretKey::derive(&bytes, Hash::default())
        };
        let secrets: Vec<SecretKey> = (0..setup.members).map(secret).collect();
        Game {
            setup,
            keys: secrets.iter().map(SecretKey::key).collect(),
            secrets,
            rounds: 0,
        }
    }

    fn name(&mut self) -> Hash {
        self.rounds += 1;
        let mut name = [0; 32];
        name[..8].copy_from_slice(&self.rounds.to_le_bytes());
        Hash(name)
    }

    fn honest(&self) -> std::ops::Range<Member> {
        0..self.setup.members - self.setup.colluders as Member
    }

    fn colluders(&self) -> std::ops::Range<Member> {
        self.honest().end..self.setup.members
    }

    fn contribution(&self, round: &Round, member: Member) -> Option<Contribution> {
        round.contribution(member, &self.secrets[usize::from(member)])
    }

    /// One beacon; its value. Colluders deal first, look at all dealings of the others, and choose the one
    /// that completes the set so that the value suits them, as far as they can tell. Then they show false shares, and no others.
    ///
    /// # Panics
    /// If the beacon does not come although enough are honest.
    pub fn play(&mut self) -> Hash {
        let name = self.name();
        let (keys, faults) = (self.keys.clone(), self.setup.faults);
        let mut round = Round::new(name, keys, faults).unwrap_or_else(|error| panic!("{error}"));
        // An honest one is left out of this, or the set would be theirs alone.
        for dealer in self.colluders().take(faults) {
            self.say(&mut round, dealer, None);
        }
        let (last, missing) = (self.honest(), faults - round.dealers().len());
        for dealer in last.clone().take(missing) {
            self.say(&mut round, dealer, None);
        }
        let complete = (last.skip(missing).take(TRIALS)).map(|dealer| {
            let mut fixed = round.clone();
            self.say(&mut fixed, dealer, None);
            fixed
        });
        let best = first_or_last(complete, |fixed| suits(self.guess(fixed)));
        let mut round = best.unwrap_or(round);
        let stolen = self
            .honest()
            .next()
            .and_then(|honest| self.contribution(&round, honest));
        for colluder in self.colluders() {
            self.say(&mut round, colluder, stolen.as_ref());
        }
        for honest in self.honest() {
            self.say(&mut round, honest, None);
        }
        (round.value()).unwrap_or_else(|| panic!("the others are enough"))
    }

    /// Has a member put something into the log: what it ought to, or this.
    fn say(&self, round: &mut Round, member: Member, instead: Option<&Contribution>) {
        let own = self.contribution(round, member);
        let taken = match (instead, &own) {
            (Some(lie), _) => {
                assert_eq!(round.take(member, lie), Err(Refused::Unproved));
                return;
            }
            (None, Some(own)) => round.take(member, own),
            (None, None) => return,
        };
        taken.unwrap_or_else(|refused| panic!("an honest contribution is refused: {refused}"));
    }

    /// The colluders' guess from dealings: the value, if their keys suffice to read it; otherwise a hash of everything that
    /// they can read.
    fn guess(&self, fixed: &Round) -> Hash {
        let mut read = fixed.clone();
        let mut hasher = blake3::Hasher::new();
        for colluder in self.colluders() {
            if let Some(share) = self.contribution(&read, colluder) {
                hasher.update(&share.encode());
                self.say(&mut read, colluder, None);
            }
        }
        read.value()
            .unwrap_or_else(|| Hash(*hasher.finalize().as_bytes()))
    }
}

/// The first that is wanted, or else the last.
fn first_or_last<T>(all: impl Iterator<Item = T>, wanted: impl Fn(&T) -> bool) -> Option<T> {
    let mut last = None;
    for one in all {
        if wanted(&one) {
            return Some(one);
        }
        last = Some(one);
    }
    last
}

/// Whether a value is what colluders want.
pub fn suits(value: Hash) -> bool {
    value.0[0] & 1 == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(setup: Setup, rounds: u32) -> f64 {
        let mut game = Game::new(setup, 1);
        let suited = (0..rounds).filter(|_| suits(game.play())).count();
        suited as f64 / f64::from(rounds)
    }

    /// Four standard deviations around a half.
    fn is_fair(share: f64, rounds: u32) -> bool {
        (share - 0.5).abs() < 4.0 * 0.5 / f64::from(rounds).sqrt()
    }

    #[test]
    fn colluders_choose_nothing() {
        let setup = Setup {
            members: 7,
            faults: 2,
            colluders: 2,
        };
        let dealt = share(setup, 80);
        assert!(is_fair(dealt, 80), "{dealt}");
    }

    /// The bound is tight, and the colluder worth its name: with one key more than may be faulty it wins.
    #[test]
    fn with_one_more_colluders_read_what_is_dealt_and_choose() {
        let setup = Setup {
            members: 7,
            faults: 2,
            colluders: 3,
        };
        let dealt = share(setup, 40);
        assert!(
            dealt > 0.85,
            "four dealings to choose among, and only {dealt}"
        );
    }
}
