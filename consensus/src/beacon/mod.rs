//! Random values that the members of a cluster agree on through their log, and that nobody can choose.
//!
//! A [`Round`] is a pure function of its keys and of the contributions that the log orders. It has one value. Nobody
//! knows that before its dealings are fixed, and nobody can prevent or change it afterwards.
//!
//! ```text
//! let round = Round::new(name, keys, faults)?;          // the same at every member
//! if let Some(said) = round.contribution(me, &secret)   // after every change; into the log
//! round.take(from, said)                                // in the order of the log
//! round.value()
//! ```
//!
//! This is publicly verifiable secret sharing after Schoenmakers (CRYPTO 1999), with the proof of degree of ALBATROSS
//! (Cascudo and David, ASIACRYPT 2020), over ristretto255. One thing differs: as shares add up, members show one share
//! of the sum of all dealings instead of one of each, so it makes no difference whether a dealer is still there.
//!
//! # Why nobody can choose the value
//!
//! *There is one.* All honest members deal if it takes long, so `f + 1` valid dealings come into the log if
//! `n − f ≥ f + 1`; then all show their shares, which is enough. A sum of polynomials of degree `f` has degree `f`, and
//! any `f + 1` of its values give the value at 0.
//!
//! *Nobody knows or steers it before.* Of `f + 1` dealings one is honest. The `f` shares that colluders hold of its
//! polynomial say nothing about its secret, which looks like a random point as long as the decisional Diffie–Hellman
//! assumption holds. Honest members show nothing before the dealings are fixed. By then the colluders have fixed their
//! own, and know what they dealt, so theirs do not depend on the honest secret. A random point plus any chosen one is a
//! random point. Colluders can choose *which* honest dealings count, and whether their own do, but only without knowing
//! what comes of it. So whatever `f` colluders do, an event keeps its probability. All this holds in the random oracle
//! model, against colluders chosen before the round.
//!
//! With `f + 1` colluders the value is theirs: they read every share as it is dealt, and choose the last dealing
//! accordingly.

mod dealing;
mod group;
mod key;
mod proof;
mod round;
#[cfg(test)]
mod tests;

pub use dealing::{Dealing, Share};
pub use key::{Key, Registration, SecretKey};
pub use round::{Contribution, Impossible, Refused, Round};
