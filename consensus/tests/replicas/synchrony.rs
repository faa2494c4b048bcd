//! The rules of synchrony, one by one, and safety when Δ does not hold.

use crate::common::{
    KEYS, One,
    in_time::{BOUND, block, certificate, epoch, proposal, two, welcomed},
    signer,
};
use hamlet_consensus::{
    Epoch, Input, Message,
    block::{BlockId, SoundBlock},
    certificate::{Certificate, Claim},
    evidence::Evidence,
    identity::Signer,
    member::{Member, MemberSet},
    message::{Status, Welcome},
    test_kit::certify,
    time::Time,
    vote::{SignedVote, Vote},
};
use std::{sync::Arc, time::Duration};

/// A member of five whose greeting all have answered, its epoch, and two blocks of the first leader.
fn one_of_five(me: Member) -> (One, Arc<Epoch>, [SoundBlock; 2]) {
    let member = welcomed(me, 5);
    let epoch = member.epoch.clone();
    let (a, b) = two(&epoch);
    (member, epoch, [a, b])
}

#[test]
fn nobody_builds_past_what_is_certified() {
    let (mut member, epoch, [a, _]) = one_of_five(0);
    member.hear(3, certificate(&epoch, Claim::Notarized(a.id()), &[1, 2, 3]));
    member.hear(3, certificate(&epoch, Claim::Nullified(1), &[2, 3, 4]));
    assert_eq!(member.replica.view(), 2);
    let past = block(&epoch, 2, BlockId::start(&epoch), b"past");
    member.hear(2, proposal(&epoch, &past));
    member.wait(BOUND * 5 / 2);
    assert!(!member.voted(Vote::Notarize(past.id())) && member.voted(Vote::Nullify(2)));
}

#[test]
fn a_block_is_handed_on_to_those_who_have_not_voted() {
    let (mut member, epoch, [a, _]) = one_of_five(0);
    member.hear(1, proposal(&epoch, &a));
    member.hear_vote(2, Vote::Notarize(a.id()));
    assert!(member.handed_on(a.id()).is_none());
    member.wait(BOUND / 4);
    let (to, _) = member.handed_on(a.id()).unwrap();
    assert_eq!(to, [3, 4].into_iter().collect());
}

#[test]
fn two_blocks_of_a_leader_are_shown_to_all_and_end_its_view() {
    let (mut member, epoch, [a, b]) = one_of_five(0);
    member.hear(1, proposal(&epoch, &a));
    member.hear(2, proposal(&epoch, &b));
    assert!(member.proved());
    assert_eq!(member.replica.view(), 2);
    member.hear(3, certificate(&epoch, Claim::Notarized(a.id()), &[0, 1, 3]));
    member.wait(BOUND * 3);
    assert!(!member.voted(Vote::Finalize(a.id())));
}

#[test]
fn a_block_is_finalized_after_two_bounds_and_on_a_preference_at_once() {
    let mut slow = welcomed(0, 5);
    let epoch = slow.epoch.clone();
    let (a, _) = two(&epoch);
    let mut quick = welcomed(0, 5);
    for member in [&mut slow, &mut quick] {
        member.hear(1, proposal(&epoch, &a));
        member.hear_vote(2, Vote::Notarize(a.id()));
    }
    slow.wait(BOUND * 9 / 4 - Duration::from_millis(1));
    assert!(!slow.voted(Vote::Finalize(a.id())));
    slow.wait(Duration::from_millis(1));
    assert!(slow.voted(Vote::Finalize(a.id())) && slow.replica.view() == 2);
    quick.hear_vote(3, Vote::Notarize(a.id()));
    assert!(quick.voted(Vote::Finalize(a.id())) && quick.replica.view() == 2);
}

/// One member settled a block and two Byzantine members nullified the next view: the others left the first view before its clock
/// had run, and could build neither on its block nor past it.
#[test]
fn a_block_is_settled_by_those_who_were_moved_past_its_view() {
    let (mut member, epoch, [a, _]) = one_of_five(0);
    member.hear(1, proposal(&epoch, &a));
    member.hear_vote(2, Vote::Notarize(a.id()));
    member.hear(2, certificate(&epoch, Claim::Nullified(2), &[2, 3, 4]));
    assert_eq!(member.replica.view(), 3);
    member.wait(BOUND * 9 / 4 - Duration::from_millis(1));
    assert!(!member.voted(Vote::Finalize(a.id())));
    member.wait(Duration::from_millis(1));
    assert!(member.voted(Vote::Finalize(a.id())));
    let next = block(&epoch, 3, a.id(), b"next");
    member.hear(3, proposal(&epoch, &next));
    assert!(member.voted(Vote::Notarize(next.id())));
}

/// Two members began after the others had forwarded a block, and got only its certificate: they could build neither on
/// it nor past it, for ever.
#[test]
fn a_member_with_only_a_certificate_asks_for_the_proposal() {
    let (mut member, epoch, [a, _]) = one_of_five(0);
    let certified = certificate(&epoch, Claim::Notarized(a.id()), &[1, 2, 3]);
    member.hear(3, &certified);
    member.hear(2, certificate(&epoch, Claim::Nullified(2), &[2, 3, 4]));
    member.wait(BOUND * 10);
    let asks = |message: &Message| matches!(message, Message::Status(status) if status.stuck && status.view == 1);
    assert!(member.sent.iter().any(|(_, message)| asks(message)));
    member.hear(3, proposal(&epoch, &a));
    member.wait(BOUND * 2);
    assert!(member.voted(Vote::Finalize(a.id())));
}

#[test]
fn members_that_gave_up_abandon_their_block_or_support_anothers() {
    let (mut voter, mut late) = (welcomed(0, 5), welcomed(0, 5));
    let epoch = voter.epoch.clone();
    let (a, _) = two(&epoch);
    voter.hear(1, proposal(&epoch, &a));
    for member in [&mut voter, &mut late] {
        member.input(Input::Submit(vec!["wanted".into()]));
        member.wait(BOUND * 5);
    }
    assert!(voter.voted(Vote::Abandon(1)) && late.voted(Vote::Nullify(1)));
    late.hear(1, proposal(&epoch, &a));
    assert!(late.voted(Vote::Support(a.id())) && !late.voted(Vote::Notarize(a.id())));
}

#[test]
fn certificates_of_a_void_view_are_sent_to_all_and_waited_for() {
    let (mut member, epoch, [a, _]) = one_of_five(0);
    let notarized = certificate(&epoch, Claim::Notarized(a.id()), &[1, 2, 3]);
    member.hear(3, &notarized);
    member.sent.clear();
    member.hear(4, certificate(&epoch, Claim::Nullified(1), &[2, 3, 4]));
    let told = member.sent.iter().any(|(to, message)| {
        to.len() == 4 && matches!(message, Message::Certificates(both) if both.len() == 2)
    });
    assert!(told, "its block's certificate goes with the nullification");
    let next = block(&epoch, 2, a.id(), b"next");
    member.hear(2, proposal(&epoch, &next));
    member.wait(BOUND * 2 - Duration::from_millis(1));
    assert!(!member.voted(Vote::Notarize(next.id())));
    member.wait(Duration::from_millis(1));
    assert!(member.voted(Vote::Notarize(next.id())));
}

/// A member commits a block with the Byzantine members' votes.
fn commits(member: &mut One) -> (SoundBlock, Message) {
    let epoch = member.epoch.clone();
    let (a, _) = two(&epoch);
    member.hear(1, proposal(&epoch, &a));
    let finalized = certificate(&epoch, Claim::Finalized(a.id()), &[1, 3, 4]);
    member.hear(3, &finalized);
    assert_eq!(member.replica.height(), 1);
    member.sent.clear();
    (a, finalized)
}

fn shown(member: &One, to: Member, what: &Message) -> bool {
    let it = |(by, message): &(MemberSet, Message)| by.contains(to) && message == what;
    member.sent.iter().any(it)
}

/// One of 200,000 schedules broke agreement. A block was committed with Byzantine votes, and a member that had not seen
/// that passed over its view, also with Byzantine votes. Members that had executed the block did not tell it.
#[test]
fn a_member_that_passes_over_an_executed_view_gets_the_commit() {
    let mut member = welcomed(0, 5);
    let (_, finalized) = commits(&mut member);
    let epoch = member.epoch.clone();
    let passed = certificate(&epoch, Claim::Nullified(1), &[2, 3, 4]);
    member.hear(2, &passed);
    assert!(shown(&member, 2, &finalized));

    // The certificate binds a member even without the block.
    let mut other = welcomed(2, 5);
    other.hear(3, &passed);
    other.wait(BOUND * 3 / 2);
    other.hear(0, &finalized);
    other.wait(BOUND / 2);
    let past = block(&epoch, 3, BlockId::start(&epoch), b"past");
    other.hear(3, certificate(&epoch, Claim::Nullified(2), &[1, 3, 4]));
    other.hear(3, proposal(&epoch, &past));
    other.wait(BOUND * 4);
    assert!(!other.voted(Vote::Notarize(past.id())) && !other.voted(Vote::Support(past.id())));
}

#[test]
fn a_member_that_settles_another_block_of_an_executed_view_gets_the_commit() {
    let mut member = welcomed(0, 5);
    let (_, finalized) = commits(&mut member);
    let epoch = member.epoch.clone();
    let (_, b) = two(&epoch);
    member.hear(2, proposal(&epoch, &b));
    assert!(shown(&member, 2, &finalized));
    member.sent.clear();
    member.hear(2, proposal(&epoch, &b));
    assert!(!shown(&member, 2, &finalized), "not again at once");
}

#[test]
fn a_leader_waits_for_what_others_know_once_views_ran_out() {
    let mut member = welcomed(3, 5);
    let epoch = member.epoch.clone();
    member.input(Input::Submit(vec!["wanted".into()]));
    // More views time out than faulty leaders can cause.
    for view in 1..=7 {
        member.wait(BOUND * 20);
        member.hear(4, certificate(&epoch, Claim::Nullified(view), &[0, 2, 4]));
    }
    member.sent.clear();
    assert_eq!(member.epoch.leader(member.replica.view()), 3);
    member.wait(BOUND * 4 - Duration::from_millis(1));
    let proposed = |member: &One| {
        (member.sent.iter()).any(|(_, message)| matches!(message, Message::Proposal(_)))
    };
    assert!(!proposed(&member));
    member.wait(Duration::from_millis(1));
    assert!(proposed(&member));
}

#[test]
fn too_few_answers_raise_the_alarm_and_proposals_are_answered() {
    let (mut member, epoch, [a, _]) = one_of_five(0);
    member.hear(1, proposal(&epoch, &a));
    let answered = |(to, message): &(MemberSet, Message)| {
        matches!(message, Message::Status(_)) && *to == MemberSet::one(1)
    };
    assert!(member.sent.iter().any(answered));
    member.wait(BOUND * 9 / 4 - Duration::from_millis(1));
    assert!(member.alarms.is_empty());
    member.wait(Duration::from_millis(1));
    assert_eq!(member.alarms, [[2, 3, 4].into_iter().collect()]);
}

#[test]
fn a_restarted_member_contradicts_nothing() {
    let (mut member, epoch, [a, b]) = one_of_five(0);
    member.hear(1, proposal(&epoch, &a));
    assert!(member.voted(Vote::Notarize(a.id())));
    let mut member = member.restart();
    member.hear(1, proposal(&epoch, &b));
    member.hear(2, certificate(&epoch, Claim::Notarized(b.id()), &[1, 2, 3]));
    member.wait(BOUND * 10);
    assert!(!member.voted(Vote::Notarize(b.id())));
    assert!(!member.voted(Vote::Finalize(b.id())));
}

/// A leader sends its block again to a member that is new to its view.
#[test]
fn a_late_member_gets_the_block() {
    let mut leader = welcomed(1, 5);
    leader.input(Input::Submit(vec!["wanted".into()]));
    leader.sent.clear();
    let stuck = Message::Status(Status {
        view: 1,
        height: 0,
        stuck: true,
    });
    leader.hear(0, &stuck);
    let block = |(to, message): &(MemberSet, Message)| {
        to.contains(0) && matches!(message, Message::Proposal(_))
    };
    assert!(leader.sent.iter().any(block));
}

/// Forged evidence ends no view.
#[test]
fn a_view_ends_only_by_signatures_of_its_leader() {
    let (mut member, epoch, [a, b]) = one_of_five(0);
    let signed = |by: Member, block: &SoundBlock| {
        SignedVote::new(Vote::Notarize(block.id()), &epoch, &*signer(by))
    };
    let evidence = |culprit: Member, by: Member| {
        Message::Evidence(Box::new(Evidence {
            culprit: signer(culprit).id(),
            first: signed(by, &a),
            second: signed(by, &b),
        }))
    };
    member.hear(3, evidence(1, 3));
    member.hear(4, evidence(2, 2));
    assert_eq!(member.replica.view(), 1);
    member.hear(2, evidence(1, 1));
    assert_eq!(member.replica.view(), 2);
}

/// The answer of a member that has voted up to this view, with its proof.
fn welcome(spoken: u64, shown: Option<Message>) -> Message {
    let certificates = match shown {
        Some(Message::Certificates(certificates)) => certificates,
        _ => Vec::new(),
    };
    Message::Welcome(Box::new(Welcome {
        spoken,
        certificates,
        proofs: Vec::new(),
    }))
}

#[test]
fn a_new_member_listens_first_and_votes_only_where_nobody_has() {
    let begin = || One::wake(epoch(5), 0, Vec::new(), Time::ZERO);
    let epoch = begin().epoch;
    let (a, _) = two(&epoch);
    let next = |view| block(&epoch, view, BlockId::start(&epoch), b"next");
    let passed = |view| certificate(&epoch, Claim::Nullified(view), &[1, 2, 3]);
    let greets =
        |(to, message): &(MemberSet, Message)| *message == Message::Greeting && to.len() == 4;

    // After 2Δ of silence the first view's block is as good as any.
    let mut alone = begin();
    assert_eq!(alone.sent.iter().filter(|sent| greets(sent)).count(), 1);
    alone.hear(1, proposal(&epoch, &a));
    alone.hear(
        1,
        certificate(&epoch, Claim::Preferred(a.id()), &[1, 2, 3, 4]),
    );
    assert!(!alone.voted(Vote::Finalize(a.id())));
    let mut alone = begin();
    alone.hear(1, proposal(&epoch, &a));
    alone.wait(BOUND * 2 - Duration::from_millis(1));
    assert!(!alone.voted(Vote::Notarize(a.id())));
    alone.wait(Duration::from_millis(1));
    assert!(alone.voted(Vote::Notarize(a.id())));

    // One member voted in the second view, and proves that it could. Once all have answered, the wait is over.
    let mut late = begin();
    for other in 1..4 {
        late.hear(other, welcome(0, None));
    }
    late.hear(4, welcome(2, Some(passed(1))));
    late.hear(2, proposal(&epoch, &next(2)));
    late.wait(BOUND * 5 / 2);
    assert!(!late.voted(Vote::Notarize(next(2).id())), "missed");
    late.hear(4, passed(2));
    late.hear(3, proposal(&epoch, &next(3)));
    late.wait(BOUND * 2);
    assert!(late.voted(Vote::Notarize(next(3).id())));

    // A claim counts only as far as its proof.
    let mut fooled = begin();
    fooled.hear(4, welcome(u64::MAX, Some(passed(1))));
    fooled.wait(BOUND * 2);
    fooled.hear(4, passed(2));
    fooled.hear(3, proposal(&epoch, &next(3)));
    fooled.wait(BOUND * 2);
    assert!(fooled.voted(Vote::Notarize(next(3).id())));
}

#[test]
fn a_greeting_is_answered_with_the_views_voted_in() {
    let mut member = welcomed(0, 5);
    let epoch = member.epoch.clone();
    let answer = |member: &mut One| {
        member.sent.clear();
        member.hear(4, Message::Greeting);
        let answers = member
            .sent
            .iter()
            .filter_map(|(to, message)| match message {
                Message::Welcome(welcome) if *to == MemberSet::one(4) => Some((**welcome).clone()),
                _ => None,
            });
        answers.last().unwrap()
    };
    assert_eq!(answer(&mut member).spoken, 0);
    let (a, b) = two(&epoch);
    member.hear(1, proposal(&epoch, &a));
    assert_eq!(answer(&mut member).spoken, 1);
    // The proof against the leader takes this member to the second view, and it sends that proof.
    member.hear(1, proposal(&epoch, &b));
    let told = answer(&mut member);
    assert_eq!((told.spoken, told.proofs.len()), (1, 1));
    member.hear(3, certificate(&epoch, Claim::Nullified(2), &[1, 2, 3]));
    let told = answer(&mut member);
    assert_eq!(
        (told.spoken, told.certificates.len(), told.proofs.len()),
        (2, 1, 0)
    );
}

/// Members that were not there when all were told are told once more.
#[test]
fn a_late_member_gets_the_certificates_of_a_void_view() {
    let mut member = One::wake(epoch(5), 0, Vec::new(), Time::ZERO);
    let epoch = member.epoch.clone();
    let (a, _) = two(&epoch);
    let notarized = certificate(&epoch, Claim::Notarized(a.id()), &[1, 2, 3]);
    let passed = certificate(&epoch, Claim::Nullified(1), &[2, 3, 4]);
    member.hear(3, &notarized);
    member.hear(3, &passed);
    member.sent.clear();
    member.hear(3, &passed);
    assert!(!shown(&member, 3, &notarized), "it was there");
    member.hear(2, &passed);
    assert!(shown(&member, 2, &notarized));
    member.sent.clear();
    member.hear(2, &passed);
    assert!(!shown(&member, 2, &notarized), "once is enough");
}

/// Three members. Member 1 leads view 1, sends a different block to each of the others, and helps both.
struct Split {
    epoch: Arc<Epoch>,
    honest: [One; 2],
    blocks: [SoundBlock; 2],
}

impl Split {
    fn begin() -> Split {
        let epoch = epoch(3);
        let (a, b) = two(&epoch);
        let mut honest = [welcomed(0, 3), welcomed(2, 3)];
        honest[0].hear(1, proposal(&epoch, &a));
        honest[1].hear(1, proposal(&epoch, &b));
        Split {
            epoch,
            honest,
            blocks: [a, b],
        }
    }

    fn wait(&mut self, time: Duration) {
        self.honest.iter_mut().for_each(|member| member.wait(time));
    }

    /// Each honest member gets all that the other has sent.
    fn meet(&mut self) {
        let [first, second] = &mut self.honest;
        let (to_second, to_first) = (first.sent.clone(), second.sent.clone());
        for (_, message) in &to_first {
            first.hear(2, message);
        }
        for (_, message) in &to_second {
            second.hear(0, message);
        }
    }

    /// The commit certificate that the Byzantine member can make with a member's `Finalize`.
    fn commit(&self, at: usize) -> Option<Certificate> {
        let (member, block) = (&self.honest[at], self.blocks[at].id());
        let both: MemberSet = [member.replica.me(), 1].into_iter().collect();
        let certificate = certify(Claim::Finalized(block), &self.epoch, both, |member| {
            KEYS.signer(member)
        });
        let voted = member.voted(Vote::Finalize(block));
        (voted && certificate.verify(&self.epoch, &KEYS)).then_some(certificate)
    }
}

/// A partition longer than 2Δ, with one of three members Byzantine (`f = 1 ≥ n/3`): outsiders can be shown two
/// contradictory commit certificates. When the members meet again both notice.
#[test]
fn a_partition_longer_than_the_bound_splits_the_log() {
    let mut split = Split::begin();
    split.wait(BOUND * 5 / 2);
    let commits = [split.commit(0), split.commit(1)].map(Option::unwrap);
    assert_ne!(commits[0].claim.commits(), commits[1].claim.commits());
    assert_eq!(
        commits[0].claim.commits().unwrap().height,
        commits[1].claim.commits().unwrap().height
    );
    for (member, commit) in split.honest.iter_mut().zip(commits) {
        assert!(
            member.alarms.is_empty(),
            "so far the other may have crashed"
        );
        member.hear(1, Message::Certificates(vec![commit]));
        assert_eq!(member.replica.height(), 1);
    }
    split.meet();
    for member in &split.honest {
        let other = 2 - member.replica.me();
        assert_eq!(
            member.alarms,
            [MemberSet::one(other)],
            "too many for one epoch"
        );
    }
}

/// The same leader while Δ holds: nothing is committed, and nobody raises the alarm.
#[test]
fn while_the_bound_holds_the_same_leader_commits_nothing() {
    let mut split = Split::begin();
    for _ in 0..4 {
        split.wait(BOUND - Duration::from_millis(1));
        split.meet();
    }
    assert!(split.commit(0).is_none() && split.commit(1).is_none());
    for member in &split.honest {
        assert!(member.proved() && member.alarms.is_empty());
    }
}
