//! The source of a private channel and a friend's node, each in a real folder. The test carries their messages.

use crate::tickets::{Room, Setup, Tickets, Wanted, links::Link, talk::Talk};
use hamlet_base::diagnosis::Diagnoses;
use hamlet_consensus::wire;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, Signer},
    },
    network::genesis::Publisher,
};
use hamlet_peer::storage::data::{Folder, Ticket};
use std::{collections::VecDeque, time::Duration};
use tempfile::TempDir;

pub(crate) struct Pair {
    pub source: Tickets,
    pub friend: Tickets,
    /// Those of the source, and of the friend.
    pub folders: [Folder; 2],
    pub diagnoses: Diagnoses,
    pub are_connected: bool,
    talks: [Talk; 2],
    _folder: TempDir,
}

fn open(folder: &Folder, number: u8, diagnoses: &Diagnoses) -> Tickets {
    let signer = |number| Ed25519Signer::from_secret(&[number; 32]);
    let setup = Setup {
        path: folder.revoked_links(),
        network: Hash([1; 32]),
        publishers: vec![Publisher {
            stream: signer(0).id(),
            max_bits_per_s: 1_000,
        }],
        signer: signer(number),
        site: format!("http://{number}.example").parse().ok(),
        room: Room {
            viewers: Some(50),
            bits_per_s: None,
        },
    };
    let tickets = Tickets::open(setup).unwrap();
    tickets.in_folder(folder, number == 0, diagnoses)
}

impl Pair {
    pub fn new() -> Pair {
        // Syncing is quicker there.
        let folder = tempfile::tempdir_in("/dev/shm")
            .or_else(|_| tempfile::tempdir())
            .unwrap();
        let folders = ["source", "friend"].map(|it| Folder::at(folder.path().join(it)));
        folders.iter().for_each(|it| it.create().unwrap());
        let diagnoses = Diagnoses::default();
        Pair {
            source: open(&folders[0], 0, &diagnoses),
            friend: open(&folders[1], 1, &Diagnoses::default()),
            folders,
            diagnoses,
            are_connected: true,
            talks: Default::default(),
            _folder: folder,
        }
    }

    /// As after a kill, with or without `--with`. The friend notices that the connection has ended.
    pub fn restart_source(&mut self, has_friend: bool) {
        self.talks[1].look(&self.friend, Vec::new());
        self.source = open(&self.folders[0], 0, &self.diagnoses);
        self.talks[0] = Talk::default();
        self.source
            .choose(Vec::from_iter(has_friend.then(|| self.friend.me())), false);
    }

    pub fn restart_friend(&mut self) {
        self.talks[0].look(&self.source, Vec::new());
        self.friend = open(&self.folders[1], 1, &Diagnoses::default());
        self.talks[1] = Talk::default();
    }

    /// Creates a link, and returns the ticket that its page gets.
    pub fn give_link(&self, lasts: Duration) -> Ticket {
        let wanted = Wanted {
            with: Some(Vec::new()),
            ..Wanted::for_all(0, lasts)
        };
        let ticket = self.source.write_for(wanted, true).unwrap();
        let link = self.source.add_link(Link::new(ticket, false)).unwrap();
        self.source.renew(&link.ticket, true).unwrap()
    }

    /// Each node looks once, and all their messages and answers arrive.
    pub fn pass_second(&mut self) {
        let nodes = [&self.source, &self.friend];
        for first in [1, 0] {
            let connected = Vec::from_iter(self.are_connected.then(|| nodes[1 - first].me()));
            let mut mail = self.talks[first].look(nodes[first], connected);
            mail.extend(self.talks[first].announce(nodes[first]));
            let mut sent: VecDeque<_> = mail.into_iter().map(|it| (first, it)).collect();
            while let Some((from, (to, message))) = sent.pop_front() {
                let other = 1 - from;
                if self.are_connected && to.contains(&nodes[other].me()) {
                    let body = wire::encode(&message);
                    let answers = self.talks[other].hear(nodes[other], nodes[from].me(), &body);
                    sent.extend(answers.into_iter().map(|it| (other, it)));
                }
            }
        }
    }
}
