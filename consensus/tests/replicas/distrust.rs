//! How many signature checks Byzantine members can cause.

use crate::common::{
    KEYS,
    in_time::{certificate, epoch, two},
    signer,
};
use hamlet_consensus::{
    Input, Message, Output, Replica, Settings,
    certificate::Claim,
    check::{Check, Checker},
    identity::{PeerId, Signature, Statement, Verifier},
    member::Member,
    message::MAX_CERTIFICATES,
    replica::MAX_LIES,
    test_kit::Notes,
    time::Time,
    vote::{SignedVote, Vote},
};
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

/// Counts the signatures that it checks.
#[derive(Default)]
struct Counting(AtomicUsize);

impl Verifier for Counting {
    fn verify(&self, by: PeerId, statement: Statement<'_>, signature: &Signature) -> bool {
        self.0.fetch_add(1, Ordering::Relaxed);
        KEYS.verify(by, statement, signature)
    }

    fn verify_all(&self, claims: &[(PeerId, Statement<'_>, Signature)]) -> bool {
        self.0.fetch_add(claims.len(), Ordering::Relaxed);
        KEYS.verify_all(claims)
    }
}

/// One of seven members under synchrony, where four sign a certificate. Its driver checks signatures later.
struct Busy {
    replica: Replica<Notes>,
    checks: Vec<Check>,
    checker: Checker,
    verifier: Counting,
    now: Time,
}

impl Busy {
    fn start() -> Busy {
        let (epoch, journal, now) = (epoch(7), Notes::default(), Time::ZERO);
        let replica = Replica::new(epoch, signer(0), journal, Settings::default(), &[], now);
        Busy {
            replica: replica.unwrap(),
            checks: Vec::new(),
            checker: Checker::default(),
            verifier: Counting::default(),
            now,
        }
    }

    fn input(&mut self, input: Input) {
        self.replica.handle(self.now, input);
        while let Some(output) = self.replica.poll() {
            if let Output::Check(check) = output {
                self.checks.push(check);
            }
        }
    }

    fn hear(&mut self, from: Member, message: Message) {
        let message = Arc::new(message);
        self.input(Input::Message { from, message });
    }

    /// Carries out the waiting checks. Returns the number of signatures.
    fn check(&mut self) -> usize {
        let before = self.verifier.0.load(Ordering::Relaxed);
        while !self.checks.is_empty() {
            let check = self.checks.remove(0);
            let verdict = self.checker.run(&check, &self.verifier);
            self.input(Input::Checked(verdict));
        }
        self.verifier.0.load(Ordering::Relaxed) - before
    }
}

/// A message full of certificates with bad signatures, each for another view.
fn forged(number: u64) -> Message {
    let size = MAX_CERTIFICATES as u64;
    let views = number * size + 1..=(number + 1) * size;
    let all =
        views.map(
            |view| match certificate(&epoch(7), Claim::Nullified(view), &[1, 2, 3, 4]) {
                Message::Certificates(mut one) => {
                    one[0].signatures.swap(0, 1);
                    one.remove(0)
                }
                other => panic!("{other:?}"),
            },
        );
    Message::Certificates(all.collect())
}

#[test]
fn after_a_bad_certificate_nothing_of_its_sender_is_checked() {
    let mut member = Busy::start();
    for adversary in 4..7 {
        for number in 0..100 {
            member.hear(adversary, forged(number));
        }
    }
    // One message of each.
    assert_eq!(member.check(), 3 * 4 * MAX_CERTIFICATES);
    member.now += Duration::from_secs(3600);
    for number in 0..100 {
        member.hear(5, forged(number));
    }
    assert_eq!(member.check(), 0);
    let nullified = certificate(&epoch(7), Claim::Nullified(1), &[1, 2, 3, 4]);
    member.hear(1, nullified);
    assert_eq!((member.check(), member.replica.view()), (4, 2));
}

#[test]
fn a_repeated_message_is_checked_once() {
    let mut member = Busy::start();
    for _ in 0..50 {
        let nullified = certificate(&epoch(7), Claim::Nullified(1), &[1, 2, 3, 4]);
        member.hear(1, nullified);
    }
    assert_eq!((member.check(), member.replica.view()), (4, 2));
}

/// A vote with a bad signature costs a check when it would complete a certificate, so there is an end to these too.
#[test]
fn a_member_with_many_bad_signatures_is_ignored() {
    let mut member = Busy::start();
    let vote = Vote::Notarize(two(&epoch(7)).0.id());
    for voter in 1..4 {
        let signed = SignedVote::new(vote, &epoch(7), &*signer(voter));
        member.hear(voter, Message::Vote(signed));
    }
    let mut checked = 0;
    for number in 0..100 {
        let mut signed = SignedVote::new(vote, &epoch(7), &*signer(4));
        signed.signature.0[number % 32] ^= 1;
        member.hear(4, Message::Vote(signed));
        checked += member.check();
    }
    // The first one together with three good ones, which are then checked one by one.
    assert_eq!(checked, 4 + 4 + (MAX_LIES as usize - 1));
}
