//! A network with an owner, and what can happen to its machines.

use crate::{links::Links, oracle::note_of};
use hamlet_consensus::{beacon::SecretKey, test_kit::Dice};
use hamlet_overlay::{
    base::{
        identity::{PeerId, SimulatedAuthority, SimulatedSigner},
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{
        Papers, Part, Start, Step,
        card::Card,
        command::{ClusterCommand, LogEntry},
        entry::Act,
    },
    io::Input,
    network::{
        admission::{Admission, Credential},
        genesis::{Genesis, Network, Parameters},
        lineage::{ProtocolVersion, TERMS},
        roster::{Roster, amendment::Amendment},
    },
    peer::Peer,
    test_kit::{self, BORN_UNIX_MS, PeerDisk, World},
};
use std::{
    collections::BTreeSet,
    ops::{Deref, DerefMut},
    sync::Arc,
};

/// The owner, which publishes stream 0 and invites.
pub const OWNER: PeerId = key(0);
/// How often the oracle compares peers.
pub const TICK: Duration = Duration::from_millis(500);

pub const fn key(number: u8) -> PeerId {
    PeerId([number + 1; 32])
}

pub fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

pub fn invited() -> Admission {
    Admission::Invitation { by: vec![OWNER] }
}

pub fn authority() -> SimulatedAuthority {
    SimulatedAuthority::new([7; 32])
}

pub fn signer(id: PeerId) -> SimulatedSigner {
    authority().signer(id)
}

/// A copy of the owner's disk.
pub struct Backup(Vec<Step>);

/// The network.
pub struct Show {
    world: World<Links>,
    /// How far the owner's clock is behind when it next starts.
    pub clock_behind: Duration,
    /// Peers whose disks have been replaced since they ran.
    forgetful: BTreeSet<PeerId>,
    redial_at: Time,
}

impl Deref for Show {
    type Target = World<Links>;

    fn deref(&self) -> &World<Links> {
        &self.world
    }
}

impl DerefMut for Show {
    fn deref_mut(&mut self) -> &mut World<Links> {
        &mut self.world
    }
}

impl Show {
    /// A network of this many founders, of which none runs yet. Clusters have at most eight members.
    pub fn found(rules: ProtocolVersion, admission: Admission, founders: u8) -> Show {
        let parameters = Parameters {
            g_min: 3,
            k: 3,
            epoch_ms: 2_000,
            silence_ms: Some(15_000),
            ..Parameters::for_peers(32)
        };
        let genesis = Genesis {
            rules,
            admission,
            ..test_kit::genesis((0..founders).map(key), parameters)
        };
        let mut world = World::new(
            genesis.found().unwrap(),
            Arc::new(authority()),
            Links::default(),
        );
        world.addresses = Some(BTreeSet::new());
        Show {
            world,
            clock_behind: Duration::ZERO,
            forgetful: BTreeSet::new(),
            redial_at: Time::ZERO,
        }
    }

    /// The owner founds a network alone and publishes; this many peers in all have places in its first term.
    pub fn of(admission: Admission, peers: u8) -> Show {
        let mut show = Show::found(TERMS, admission, 1);
        (0..peers).for_each(|number| show.start(key(number)));
        let now = show.now;
        show.publish(now + seconds(1), 600);
        show.run_for(seconds(8));
        assert_eq!(show.roster().members().len(), usize::from(peers));
        show
    }

    pub fn credential(&self, id: PeerId) -> Credential {
        Credential::invite(self.network.id(), &signer(OWNER), id)
    }

    fn beacon(&self, id: PeerId) -> SecretKey {
        SecretKey::derive(&id.0, self.network.id())
    }

    pub fn card(&self, id: PeerId) -> Card {
        Card::sign(
            self.network.id(),
            &signer(id),
            &self.beacon(id),
            vec!["somewhere".into()],
            7,
        )
    }

    /// Starts a peer with what is on its disk. It knows the owner's address.
    pub fn start(&mut self, id: PeerId) {
        let papers = Papers {
            card: self.card(id),
            credential: self.credential(id),
            watches: false,
        };
        let papers = (self.network.genesis().admission != Admission::Closed).then_some(papers);
        if self.network.founder(id).is_none() {
            self.waits_at.insert(id, 0);
        }
        let beacon = self.beacon(id);
        let behind = if id == OWNER {
            self.clock_behind
        } else {
            Duration::ZERO
        };
        let disk = self.disks.entry(id).or_default();
        let evidence = disk.evidence.clone();
        let start = Start {
            unix_ms: BORN_UNIX_MS - behind.as_millis() as u64,
            ..disk.start(beacon, papers)
        };
        // Segment numbers are the driver's to keep apart.
        let setup = self.setup(id, Box::new(signer(id)), self.now.as_micros() / 200_000);
        let mut peer = Peer::new(self.now, setup.unwrap());

        let has_forgotten = self.forgetful.remove(&id);
        self.course.oracle.started(&peer, has_forgotten);
        peer.agree(&start).unwrap();
        self.world.start(id, peer, Input::Wake);
        for evidence in evidence {
            self.input(
                id,
                Input::Evidence {
                    evidence: Box::new(evidence),
                    age: Duration::ZERO,
                },
            );
        }
        self.input(id, Input::Contact(OWNER));
        if id != OWNER {
            self.input(id, Input::Subscribe(0));
        }
    }

    /// A peer's machine crashes, and its disk tears.
    pub fn crash(&mut self, id: PeerId) {
        self.kill(id);
        let mut dice = Dice::new(self.events, 0);
        self.disks.entry(id).or_default().tear(&mut dice);
    }

    /// Takes a crashed peer's disk away.
    pub fn lose_disk(&mut self, id: PeerId) {
        let mut nonce = [3; 16];
        nonce[..8].copy_from_slice(&(self.events << 1).to_le_bytes());
        self.disks.entry(id).or_default().lose(nonce);
        self.forgetful.insert(id);
    }

    pub fn backup(&self) -> Backup {
        Backup(self.course.journal.clone())
    }

    /// Puts a backup in the place of the crashed owner's disk. Nothing tells the owner.
    pub fn restore(&mut self, backup: &Backup) {
        let mut disk = PeerDisk::default();
        backup
            .0
            .iter()
            .for_each(|step| disk.carry_out(step.clone()));
        self.disks.insert(OWNER, disk);
        self.course.journal.clone_from(&backup.0);
        self.forgetful.insert(OWNER);
    }

    /// Ends a partition. Connections across it have timed out, and are made anew.
    pub fn heal(&mut self) {
        let apart = std::mem::take(&mut self.course.apart);
        for &one in &apart {
            for other in self
                .linked(one)
                .into_iter()
                .filter(|other| !apart.contains(other))
            {
                self.input(one, Input::Disconnected(other));
                self.input(other, Input::Disconnected(one));
                self.input(one, Input::Connected(other));
                self.input(other, Input::Connected(one));
            }
        }
    }

    /// The running peers with which one is connected.
    pub fn linked(&self, id: PeerId) -> Vec<PeerId> {
        let mut linked = self
            .peers
            .get(&id)
            .map_or_default(|peer| peer.connected_peers());
        linked.retain(|other| self.peers.contains_key(other));
        linked
    }

    pub fn inject(&mut self, from: PeerId, to: PeerId, frame: Frame) {
        self.input(to, Input::Frame { from, frame });
    }

    /// Peers dial those again that have sent them away, as drivers do.
    fn redial(&mut self) {
        self.redial_at = self.now + seconds(5);
        let running: Vec<PeerId> = self.peers.keys().copied().collect();
        for &from in &running {
            for &to in &running {
                let is_known =
                    to == OWNER || self.addresses.iter().any(|all| all.contains(&(from, to)));
                if is_known && self.is_wanted(from, to) && !self.is_wanted(to, from) {
                    self.input(to, Input::Visitor(from));
                }
            }
        }
    }

    pub fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            if self.redial_at <= self.now {
                self.redial();
            }
            let world = &mut self.world;
            world.pass_until(end.min(world.now + TICK), |_| false);
            world
                .peers
                .values()
                .for_each(|peer| world.course.oracle.compare(peer));
        }
    }

    /// Runs until something is so, and returns whether it came to be within this time.
    pub fn run_until(&mut self, within: Duration, is_so: impl Fn(&Show) -> bool) -> bool {
        let end = self.now + within;
        while !is_so(self) && self.now < end {
            self.run_for(TICK);
        }
        is_so(self)
    }

    /// The network in the term of a peer.
    pub fn term_of(&self, id: PeerId) -> &Network {
        &self.peers[&id].view().founding
    }

    /// The owner's roster.
    pub fn roster(&self) -> Arc<Roster> {
        self.term_of(OWNER)
            .roster()
            .expect("the owner is in a term")
            .clone()
    }

    /// The owner's operator asks for a change.
    pub fn ask_for(&mut self, amendment: Amendment) {
        self.peers
            .get_mut(&OWNER)
            .unwrap()
            .amend(amendment)
            .unwrap();
        self.input(OWNER, Input::Wake);
    }

    /// The same, and the change is in force soon.
    pub fn amend(&mut self, amendment: Amendment) {
        let before = self.term_of(OWNER).term_tag();
        self.ask_for(amendment);
        assert!(self.run_until(seconds(8), |show| show.term_of(OWNER).term_tag() != before));
        self.run_for(TICK);
    }

    /// Begins a term, by banning a key that nobody has.
    pub fn begin_term(&mut self) {
        self.amend(Amendment::Ban(test_kit::id(self.events as usize)));
    }

    /// A peer writes a note that names its term.
    pub fn note(&mut self, id: PeerId) -> Option<ClusterCommand> {
        let written_unix_ms = self.now.as_micros() / 1000;
        let peer = self.peers.get_mut(&id)?;
        let command = peer.say(LogEntry::Note {
            text: note_of(peer),
            written_unix_ms,
        })?;
        self.input(id, Input::Propose(command.clone()));
        Some(command)
    }

    /// Whether a peer's log has such an entry.
    pub fn has_entry(&self, id: PeerId, is_it: impl Fn(&Act) -> bool) -> bool {
        let state = self.peers[&id].state();
        state.is_some_and(|state| state.entries().any(|entry| is_it(&entry.act)))
    }

    /// Whether a peer is a member in the owner's term.
    pub fn has_place(&self, id: PeerId) -> bool {
        let is_member = self.peers[&id]
            .standing()
            .is_some_and(|one| one.part == Part::Member);
        is_member && self.term_of(id).term_tag() == self.term_of(OWNER).term_tag()
    }

    /// Whether a peer has just played a segment of a stream.
    pub fn plays(&self, id: PeerId, stream: u16) -> bool {
        let played = self.course.oracle.played.get(&(id, stream));
        played.is_some_and(|at| self.now.since(*at) < seconds(1))
    }

    /// Within this time all honest peers are members in one term, their clusters decide, and they play the stream.
    pub fn assert_recovers(&mut self, within: Duration) {
        let mut honest: Vec<PeerId> = self.peers.keys().copied().collect();
        honest.retain(|id| !self.course.oracle.byzantine.contains(id));
        let (since_ms, end) = (self.now.as_micros() / 1000, self.now + within);
        let is_well = |show: &Show, id: PeerId| {
            let is_own_note = |act: &Act| matches!(act, Act::Note { by, written_unix_ms, .. } if *by == id && *written_unix_ms >= since_ms);
            [
                show.has_place(id),
                show.has_entry(id, is_own_note),
                id == OWNER || show.plays(id, 0),
            ]
        };
        loop {
            let all = honest.iter().map(|id| (*id, is_well(self, *id)));
            let unwell: Vec<_> = all.filter(|(_, well)| well.contains(&false)).collect();
            if unwell.is_empty() {
                return;
            }
            assert!(
                self.now < end,
                "no recovery; place, decision and stream: {unwell:?}"
            );
            for (id, _) in unwell {
                self.note(id);
            }
            self.run_for(seconds(2));
        }
    }
}
