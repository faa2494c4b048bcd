//! The peer that a flood reaches: whole, but for its sockets and its disk.

use super::{secret, signer};
use bytes::Bytes;
use hamlet_consensus::{beacon::SecretKey, check::Checker, reconfiguration::Tag};
use hamlet_overlay::{
    base::{
        identity::{Ed25519Verifier, PeerId, Signature, Signer, Statement, Verifier},
        time::{Duration, Time},
    },
    cluster::Step,
    context::segment_ops::Compute,
    io::{Cut, Input, Output},
    message::Message,
    network::{
        genesis::Network,
        view::{Epoch, View},
    },
    peer::{Peer, Setup},
    test_kit::PeerDisk,
};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// Counts what it checks.
#[derive(Default)]
struct Counting(AtomicU64);

impl Verifier for Counting {
    fn verify(&self, by: PeerId, statement: Statement<'_>, signature: &Signature) -> bool {
        self.0.fetch_add(1, Ordering::Relaxed);
        Ed25519Verifier.verify(by, statement, signature)
    }
}

pub struct Victim {
    peer: Peer,
    verifier: Arc<Counting>,
    /// The work of the node's second thread.
    checker: Checker,
    now: Time,
    wake_at: Time,
    /// The epoch that the peer takes part in, once it has said anything in it.
    epoch: Option<Tag>,
}

impl Victim {
    /// A peer that is connected with all that it wants, publishes one stream and receives another; and its epoch.
    pub fn start(network: &Network) -> Result<(Victim, Tag), &'static str> {
        let me = signer(0);
        let verifier = Arc::new(Counting::default());
        let setup = Setup {
            view: View::founding(network, me.id()).ok_or("the victim is a founder")?,
            signer: Box::new(me),
            verifier: verifier.clone(),
            work: Arc::new(Compute),
            publish_from: 0,
        };
        let mut peer = Peer::new(Time::ZERO, setup);
        let beacon = SecretKey::derive(&secret(0), network.id());
        peer.agree(&PeerDisk::default().start(beacon, None))
            .map_err(|_| "nothing is stored that could be wrong")?;
        let mut victim = Victim {
            peer,
            verifier,
            checker: Checker::default(),
            now: Time::ZERO,
            wake_at: Time::ZERO,
            epoch: None,
        };
        for link in victim.links() {
            victim.take(Input::Connected(link));
        }
        victim.take(Input::Subscribe(1));
        victim.take(Input::Publish(Cut {
            payload: Bytes::from_static(&[9; 31_250]),
            random_access: true,
            cut_unix_ms: 0,
        }));
        victim.pass(Duration::from_secs(1));
        let epoch = victim
            .epoch
            .ok_or("a member says something within a second")?;
        Ok((victim, epoch))
    }

    /// The peers that it is linked with.
    pub fn links(&self) -> Vec<PeerId> {
        self.peer.view().links(self.peer.id())
    }

    /// Its cluster and those next to it.
    pub fn around(&self) -> Arc<Epoch> {
        self.peer.view().newest().clone()
    }

    /// How many signatures it has checked.
    pub fn checks(&self) -> u64 {
        self.verifier.0.load(Ordering::Relaxed)
    }

    /// Lets time pass.
    pub fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        while self.wake_at <= until {
            self.now = self.now.max(self.wake_at);
            self.wake_at = Time::NEVER;
            self.take(Input::Wake);
        }
        self.now = until;
    }

    /// Something happens to it.
    pub fn take(&mut self, input: Input) {
        self.peer.handle(self.now, input);
        while let Some(output) = self.peer.poll() {
            match output {
                Output::WakeAt(at) => self.wake_at = at,
                Output::Agreement(Step::Check(name, check)) => {
                    let verdict = self.checker.run(&check, &*self.verifier);
                    self.peer.handle(self.now, Input::Checked(name, verdict));
                }
                Output::Agreement(Step::Send { frame, .. }) => {
                    if let Ok((Message::Agreement { epoch }, _)) = Message::decode(&frame) {
                        self.epoch = Some(epoch);
                    }
                }
                _ => {}
            }
        }
    }
}
