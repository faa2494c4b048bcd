//! A closed network whose nodes all run.

use super::streams::ask;
use crate::support::town::{Process, Town, run, wait};
use data_encoding::BASE64;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use std::{
    io::{Seek, Write},
    path::PathBuf,
    process::Command,
};

pub struct ReplicaSet {
    pub nodes: Vec<Option<Process>>,
    pub town: Town,
}

/// These numbers, a line each.
pub fn lines(numbers: std::ops::Range<u64>) -> String {
    numbers.map(|number| format!("{number}\n")).collect()
}

/// So many lines of 1,000 bytes that hardly compress.
pub fn ballast(count: usize) -> String {
    let mut random = ChaCha8Rng::seed_from_u64(count as u64);
    let mut line = |_| {
        let mut bytes = [0; 750];
        random.fill_bytes(&mut bytes);
        BASE64.encode(&bytes) + "\n"
    };
    (0..count).map(&mut line).collect()
}

impl ReplicaSet {
    /// With topics that are created by these words.
    pub fn new(peers: usize, topics: &[&str]) -> ReplicaSet {
        ReplicaSet::of(Town::found(peers, &[]), peers, topics)
    }

    /// The same in a network that is there.
    pub fn of(town: Town, peers: usize, topics: &[&str]) -> ReplicaSet {
        let replicas = ReplicaSet {
            nodes: (0..peers).map(|peer| Some(town.node(peer))).collect(),
            town,
        };
        for peer in 0..peers {
            replicas.writable(peer);
        }
        for words in topics {
            replicas.ok(0, &format!("topic create {words}"), "");
        }
        for peer in 0..peers {
            replicas.until(peer, "topic list", |out| out.lines().count() > topics.len());
        }
        replicas
    }

    pub fn writable(&self, peer: usize) {
        wait("a quorum", || {
            self.town
                .ask(peer, &["topic", "list"])
                .filter(|list| list["writable"] == true)
        });
    }

    /// A command beside a node, in the temporary folder.
    pub fn command(&self, peer: usize, words: &str) -> Command {
        let mut command = self.town.hamlet(&words.split(' ').collect::<Vec<_>>());
        command
            .env("HAMLET_FOLDER", self.town.peer(peer))
            .env("PATH", "/usr/bin:/bin")
            .env("TMPDIR", self.town.path(""))
            .current_dir(self.town.path(""));
        command
    }

    pub fn run(&self, peer: usize, words: &str, input: impl AsRef<[u8]>) -> (i32, String, String) {
        let (mut command, mut file) = (self.command(peer, words), tempfile::tempfile().unwrap());
        file.write_all(input.as_ref())
            .and_then(|()| file.rewind())
            .unwrap();
        command.stdin(file);
        run(command)
    }

    #[track_caller]
    pub fn ok(&self, peer: usize, words: &str, input: impl AsRef<[u8]>) -> String {
        let (code, out, error) = self.run(peer, words, input);
        assert_eq!(code, 0, "{words}: {error}");
        out
    }

    #[track_caller]
    pub fn fails(&self, peer: usize, words: &str, input: impl AsRef<[u8]>, code: i32, says: &str) {
        let ended = self.run(peer, words, input);
        assert!(
            ended.0 == code && ended.2.contains(says),
            "{words}: {ended:?}"
        );
    }

    /// Waits until a command prints something.
    pub fn until(&self, peer: usize, words: &str, is_so: impl Fn(&str) -> bool) {
        wait(words, || {
            Some(self.run(peer, words, "")).filter(|(code, out, _)| *code == 0 && is_so(out))
        });
    }

    /// The file in which a member keeps the topics.
    pub fn file(&self, peer: usize) -> PathBuf {
        self.town
            .peer(peer)
            .join(format!("topics-{}.redb", &self.town.uri(0)[7..15]))
    }

    /// The status with which a member answers a producer's append over Durable Streams.
    pub fn append(&self, peer: usize, topic: &str, id: &str, epoch: u64, number: u64) -> u16 {
        let headers = format!(
            "content-type: text/plain\r\nproducer-id: {id}\r\nproducer-epoch: {epoch}\r\nproducer-seq: {number}\r\n"
        );
        let (head, _) = ask(self, peer, ("POST", topic), &headers, id).unwrap();
        head[9..12].parse().unwrap()
    }

    /// Lets so many producers append one record each.
    pub fn others(&self, peer: usize, topic: &str, count: usize) {
        std::thread::scope(|scope| {
            for lane in 0..25 {
                scope.spawn(move || {
                    for other in (lane..count).step_by(25) {
                        assert_eq!(
                            self.append(peer, topic, &format!("other-{other}"), 0, 0),
                            200
                        );
                    }
                });
            }
        });
    }

    /// Kills a node, and starts it again.
    pub fn restart(&mut self, peer: usize) {
        self.nodes[peer] = None;
        self.nodes[peer] = Some(self.town.node(peer));
    }
}
