//! A peer's store stays small, however many epochs its cluster went through.

use hamlet_consensus::{
    Application, Epoch, Settings, Terms,
    application::BadSnapshot,
    ed25519::{Ed25519Signer, Ed25519Verifier},
    epoch::EpochConfig,
    hash::{Domain, Hash},
    identity::Signer,
    reconfiguration::{EpochManager, Input, Leap, MAX_CHAIN, Output, Transfer, tag},
    test_kit::{Effect, Machine, Stores},
    time::Time,
};
use std::sync::Arc;

/// Every command ends the epoch.
#[derive(Clone)]
struct Restless {
    config: EpochConfig,
    is_over: bool,
}

impl Application for Restless {
    fn execute(&mut self, _height: u64, _command: &[u8]) -> Vec<u8> {
        self.is_over = true;
        Vec::new()
    }

    fn snapshot(&self) -> Vec<u8> {
        vec![1]
    }

    fn restore(&mut self, _snapshot: &[u8]) -> Result<(), BadSnapshot> {
        Ok(())
    }

    fn successors(&self) -> Vec<EpochConfig> {
        let next = EpochConfig {
            number: self.config.number + 1,
            ..self.config.clone()
        };
        self.is_over.then_some(next).into_iter().collect()
    }

    fn begin(&mut self, epoch: &Epoch) {
        (self.config, self.is_over) = (epoch.config().clone(), false);
    }
}

fn signer() -> Arc<Ed25519Signer> {
    Arc::new(Ed25519Signer::from_secret(&[1; 32]))
}

fn founding() -> Arc<Epoch> {
    let members = vec![signer().id()];
    let epoch = Epoch::new(Hash([1; 32]), Hash([2; 32]), 0, Terms::default(), members);
    Arc::new(epoch.unwrap())
}

fn start(disk: &Stores) -> EpochManager<Restless> {
    let founding = founding();
    let application = Restless {
        config: founding.config().clone(),
        is_over: false,
    };
    let (settings, stored, now) = (Settings::default(), disk.load(), Time::ZERO);
    EpochManager::start(founding, signer(), application, settings, &stored, now).unwrap()
}

fn drive(peer: &mut EpochManager<Restless>, disk: &mut Stores, input: Input) {
    peer.handle(Time::ZERO, input);
    while let Some(wish) = peer.next(Time::ZERO, &Ed25519Verifier) {
        if let Effect::Other(Output::Write(write)) = wish {
            disk.write(write);
        }
    }
}

/// The numbers of the epochs that a peer knows.
fn known(peer: &EpochManager<Restless>) -> Vec<u64> {
    let configs = peer.chain().configs();
    configs.map(|config| config.number).collect()
}

#[test]
fn few_past_epochs_are_stored_and_a_restart_loses_none() {
    let mut disk = Stores::default();
    let mut peer = start(&disk);
    let mut longest = 0;
    for epoch in 0..2500 {
        assert_eq!(peer.newest().number(), epoch);
        drive(&mut peer, &mut disk, Input::Submit(vec!["on".into()]));
        longest = longest.max(disk.links.len());
        if epoch % 300 == 299 {
            let knew = known(&peer);
            peer = start(&disk);
            drive(&mut peer, &mut disk, Input::Wake);
            assert_eq!(known(&peer), knew);
        }
    }
    assert!(longest <= MAX_CHAIN + 1, "{longest} links were stored");
}

#[test]
fn stored_and_sent_epochs_have_the_bytes_of_the_first_release() {
    let mut disk = Stores::default();
    let mut peer = start(&disk);
    let mut pinned = Vec::new();
    let mut pin = |what, bytes: &[&[u8]]| {
        let hash = Domain::Piece.hash(&bytes.concat());
        pinned.push((what, format!("{hash:?}")));
    };
    drive(&mut peer, &mut disk, Input::Submit(vec!["on".into()]));
    let stored = disk.load();
    let records = stored.stores.iter().flat_map(|store| &store.records);
    pin("link", &[&stored.links[0]]);
    pin("opening", &[&stored.stores[0].opening]);
    pin(
        "records",
        &records.map(|record| &record[..]).collect::<Vec<_>>(),
    );
    let (ended, end) = peer.chain().last_transition().unwrap();
    let transitions = Transfer::Transitions(vec![end.clone()]);
    let leap = Leap::to(ended, end.clone(), Hash([2; 32]));
    let leap = Transfer::Leap(tag(ended), Box::new(leap));
    pin("transitions", &[&transitions.encode()]);
    pin("leap", &[&leap.encode()]);
    // Store until the steps are shortened.
    let mut longest = 0;
    while disk.links.len() >= longest {
        longest = disk.links.len();
        drive(&mut peer, &mut disk, Input::Submit(vec!["on".into()]));
    }
    let links = &disk.links;
    pin(
        "links",
        &links.iter().map(|link| &link[..]).collect::<Vec<_>>(),
    );
    let released = [
        ("link", "8b838487425f"),
        ("opening", "79bd0a1a88af"),
        ("records", "efce4b28b234"),
        ("transitions", "8a9fd2d72308"),
        ("leap", "8168cfc895ce"),
        ("links", "6a1583f00b98"),
    ];
    assert_eq!(pinned, released.map(|(what, hash)| (what, hash.into())));
}
