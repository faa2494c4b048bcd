//! Epochs as outsiders see them, and messages that decoders refuse.

use crate::common::{KEYS, certificate, epoch, signer};
use hamlet_consensus::{
    Message, Settings, Terms,
    block::BlockId,
    certificate::Claim,
    epoch::{Epoch, EpochConfig, EpochError, EpochStart, MAX_CONTEXT_BYTES},
    hash::Hash,
    identity::Signer,
    member::Member,
    reconfiguration::{
        Chain, EpochManager, EpochTransition, Input, Leap, MAX_TRANSITIONS, Output, Parcel, Stored,
        Transfer, tag,
    },
    test_kit::Notes,
    time::Time,
    vote::Seal,
};

fn config(number: u64, members: &[Member]) -> EpochConfig {
    EpochConfig {
        cluster: Hash([2; 32]),
        number,
        terms: Terms::default(),
        members: members.iter().map(|member| signer(*member).id()).collect(),
        context: Default::default(),
    }
}

/// The end of an epoch at this height, signed by these of its members.
fn end(epoch: &Epoch, height: u64, successors: Vec<EpochConfig>, by: &[Member]) -> EpochTransition {
    let block = BlockId {
        view: 7,
        height,
        hash: Hash([height as u8; 32]),
    };
    let seal = Seal {
        block,
        outcomes: Hash::default(),
        state: Some(Hash([9; 32])),
        successors: Some(EpochConfig::hash(&successors)),
    };
    EpochTransition {
        ended: tag(epoch),
        seal: certificate(Claim::Sealed(seal), by, epoch),
        successors,
    }
}

#[test]
fn an_outsider_follows_the_chain_and_nothing_else() {
    let founding = epoch(0);
    let first = end(&founding, 5, vec![config(1, &[1, 2, 3, 4])], &[0, 1, 2]);
    let next = first.verify(&founding, &KEYS).unwrap();
    assert_eq!(next[0].number(), 1);
    let start = EpochStart {
        height: 5,
        state: Hash([9; 32]),
    };
    assert_eq!(next[0].start(), start);

    let mut few = first.clone();
    few.seal = end(&founding, 5, first.successors.clone(), &[0, 1]).seal;
    let mut others = first.clone();
    others.successors = vec![config(1, &[5, 6, 7, 8])];
    let skips = end(&founding, 5, vec![config(2, &[1, 2, 3])], &[0, 1, 2]);
    let mut elsewhere = config(1, &[1, 2, 3]);
    elsewhere.cluster = Hash([3; 32]);
    let elsewhere = end(&founding, 5, vec![elsewhere], &[0, 1, 2]);
    let none = end(&founding, 5, vec![], &[0, 1, 2]);
    let nobody = end(&founding, 5, vec![config(1, &[])], &[0, 1, 2]);
    let twice = end(&founding, 5, vec![config(1, &[1, 1])], &[0, 1, 2]);
    for wrong in [few, others, skips, elsewhere, none, nobody, twice] {
        assert_eq!(wrong.verify(&founding, &KEYS), None, "{wrong:?}");
    }
    // The end of one epoch proves that of no other.
    let later = end(&next[0], 9, vec![config(2, &[1, 2, 3])], &[0, 1, 2]);
    assert_eq!(later.verify(&founding, &KEYS), None);

    let mut chain = Chain::new(founding.clone());
    let outsider = signer(60).id();
    assert_eq!(chain.follow(outsider, &later), None);
    assert!(chain.follow(outsider, &first).is_some());
    assert!(chain.follow(outsider, &first).is_none());
    assert!(chain.knows(tag(&founding)) && chain.has_ended(tag(&founding)));
    assert_eq!(chain.after(tag(&founding), 9), Some(vec![first]));
    assert_eq!(chain.newest(), &next[0]);
}

#[test]
fn a_split_leads_each_to_its_own_part() {
    let founding = epoch(0);
    let mut other = config(0, &[2, 3]);
    other.cluster = Hash([4; 32]);
    let split = end(
        &founding,
        5,
        vec![config(1, &[0, 1]), other.clone()],
        &[0, 1, 2, 3],
    );
    for (member, cluster) in [(1, Hash([2; 32])), (3, other.cluster), (9, Hash([2; 32]))] {
        let mut chain = Chain::new(founding.clone());
        let all = chain.follow(signer(member).id(), &split).unwrap();
        assert_eq!(all.len(), 2);
        assert_eq!(chain.newest().config().cluster, cluster);
    }
    let third = vec![config(1, &[0]), other.clone(), other];
    let three = end(&founding, 5, third, &[0, 1, 2, 3]);
    assert_eq!(three.epochs(&founding), None);
}

/// Otherwise others would repeat their votes to a newcomer only after a time-out.
#[test]
fn a_late_member_says_so_at_once() {
    let founding = epoch(0);
    let (settings, stored) = (Settings::default(), Stored::default());
    let start = EpochManager::start(
        founding,
        signer(0),
        Notes::default(),
        settings,
        &stored,
        Time::ZERO,
    );
    let mut member = start.unwrap();
    let outputs = std::iter::from_fn(|| member.poll());
    let says_so = |output: Output| match output {
        Output::Send(_, Parcel::Agreement(_, message)) => {
            matches!(&*message, Message::Status(status) if status.stuck)
        }
        _ => false,
    };
    assert!(outputs.into_iter().any(says_so));
}

/// Once their clusters have split, neither peer tells the other of its own.
#[test]
fn peers_of_split_clusters_stop_telling_each_other_of_their_epochs() {
    let founding = epoch(0);
    let there = |number| {
        let mut config = config(number, &[2, 3]);
        config.cluster = Hash([4; 32]);
        config
    };
    let successors = vec![config(1, &[0, 1]), there(0)];
    let split = end(&founding, 5, successors, &[0, 1, 2, 3]);
    let parts = split.epochs(&founding).unwrap();
    let nexts = [
        end(&parts[0], 9, vec![config(2, &[0, 1])], &[0, 1]),
        end(&parts[1], 9, vec![there(1)], &[2, 3]),
    ];
    let members = [1, 3].map(|member| signer(member).id());
    let mut peers = [1, 3].map(|member| {
        let (settings, stored) = (Settings::default(), Stored::default());
        let (founding, me, journal) = (founding.clone(), signer(member), Notes::default());
        EpochManager::start(founding, me, journal, settings, &stored, Time::ZERO).unwrap()
    });
    // Passes messages between them until both are silent.
    let mut talk = |mut said: Vec<(usize, usize, Transfer)>| {
        let mut count = 0;
        while let Some((from, to, transfer)) = said.pop() {
            count += 1;
            let (from, parcel) = (members[from], Parcel::Transfer(transfer));
            peers[to].handle(Time::ZERO, Input::Parcel { from, parcel });
            while let Some(output) = peers[to].poll() {
                match output {
                    Output::Check(name, check) => {
                        let verdict = check.run(&KEYS);
                        peers[to].handle(Time::ZERO, Input::Checked(name, verdict));
                    }
                    Output::Send(all, Parcel::Transfer(transfer))
                        if all.contains(&members[1 - to]) =>
                    {
                        said.push((to, 1 - to, transfer));
                    }
                    _ => {}
                }
            }
        }
        count
    };
    for (peer, next) in nexts.into_iter().enumerate() {
        let transitions = Transfer::Transitions(vec![split.clone(), next]);
        talk(vec![(1 - peer, peer, transitions)]);
    }
    // At first they wait for proof that the other's cluster has begun.
    for _ in 0..3 {
        let again = Transfer::Transitions(vec![split.clone()]);
        assert!(talk(vec![(0, 1, again)]) <= 2);
    }
}

#[test]
fn epochs_that_begin_differently_are_different() {
    let found = |state| {
        let start = EpochStart {
            height: 5,
            state: Hash([state; 32]),
        };
        config(1, &[0, 1]).found(Hash([1; 32]), start).unwrap()
    };
    assert_ne!(found(1).id(), found(2).id());
    let mut bound = config(1, &[0, 1]);
    bound.context = vec![0; MAX_CONTEXT_BYTES + 1].into();
    let refused = bound.found(Hash([1; 32]), EpochStart::default());
    assert_eq!(refused, Err(EpochError::Context(MAX_CONTEXT_BYTES + 1)));
}

#[test]
fn transfers_survive_the_wire_and_damaged_ones_are_refused() {
    let founding = epoch(0);
    let transition = end(&founding, 5, vec![config(1, &[1, 2])], &[0, 1, 2]);
    let seal = Box::new(transition.seal.clone());
    let leap = Box::new(Leap::to(&founding, transition.clone(), Hash([4; 32])));
    let all = [
        Transfer::Transitions(vec![transition.clone(); MAX_TRANSITIONS]),
        Transfer::Leap(3, leap),
        Transfer::Follow(3),
        Transfer::FetchStart(4),
        Transfer::Pieces(4, vec![Hash([1; 32]); 3]),
        Transfer::FetchPiece(4, 1),
        Transfer::Piece(4, 1, b"piece".as_slice().into()),
        Transfer::Established(4, seal),
    ];
    for transfer in all {
        let bytes = transfer.encode();
        assert_eq!(Transfer::decode(&bytes), Ok(transfer));
        for length in 0..bytes.len().min(200) {
            assert!(Transfer::decode(&bytes[..length]).is_err());
        }
    }
    let many = Transfer::Transitions(vec![transition; MAX_TRANSITIONS + 1]);
    assert!(Transfer::decode(&many.encode()).is_err());
}
