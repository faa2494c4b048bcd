//! The application under torture: it counts commands and chains their hashes, and some commands change the members.

use bytes::Bytes;
use hamlet_consensus::{
    Epoch,
    application::{Application, BadSnapshot},
    epoch::{EpochConfig, Height},
    hash::Hash,
    test_kit::{CheapKeys, Ledger},
};
use serde::{Deserialize, Serialize};

/// A command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ClusterCommand {
    /// Something to be remembered.
    Note(u64),
    /// The members after this epoch of this cluster, and what else becomes of it.
    Change(Hash, u64, Vec<u8>, Fate),
}

/// The fate of a cluster at the end of an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fate {
    /// It goes on.
    Alone,
    /// One of these members splits from it.
    Split(Vec<u8>),
}

impl ClusterCommand {
    pub fn encode(&self) -> Bytes {
        hamlet_consensus::wire::encode(self).into()
    }
}

/// Counts and chains commands, whatever epoch they are in.
#[derive(Clone, Debug)]
pub(crate) struct Society {
    ledger: Ledger,
    epoch: EpochConfig,
    successors: Vec<EpochConfig>,
    /// The notes, in order.
    notes: Vec<u64>,
}

impl Society {
    pub fn new(founding: &Epoch, ballast: usize) -> Society {
        Society {
            ledger: Ledger {
                ballast,
                ..Ledger::default()
            },
            epoch: founding.config().clone(),
            successors: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// The notes, in order.
    pub fn notes(&self) -> &[u64] {
        &self.notes
    }

    /// The cluster, how many commands it executed, and what they were.
    pub fn state(&self) -> (Hash, u64, [u8; 16]) {
        (self.epoch.cluster, self.ledger.count, self.ledger.digest)
    }

    /// Ends this epoch.
    fn end(&mut self, stay: Vec<u8>, fate: Fate) {
        let config = |cluster, number, members: Vec<u8>| EpochConfig {
            cluster,
            number,
            terms: self.epoch.terms,
            members: members.into_iter().map(CheapKeys::id).collect(),
            context: Bytes::new(),
        };
        self.successors = vec![config(self.epoch.cluster, self.epoch.number + 1, stay)];
        match fate {
            Fate::Alone => {}
            Fate::Split(members) => {
                let name = [&self.epoch.cluster.0[..], &self.ledger.digest].concat();
                let name = Hash(*blake3::hash(&name).as_bytes());
                self.successors.push(config(name, 0, members));
            }
        }
    }
}

impl Application for Society {
    fn execute(&mut self, height: Height, command: &[u8]) -> Vec<u8> {
        let answer = self.ledger.execute(height, command);
        match hamlet_consensus::wire::decode(command) {
            Ok(ClusterCommand::Note(note)) => self.notes.push(note),
            Ok(ClusterCommand::Change(cluster, number, stay, fate)) => {
                self.successors.clear();
                if (cluster, number) == (self.epoch.cluster, self.epoch.number) {
                    self.end(stay, fate);
                }
            }
            Err(_) => {}
        }
        answer
    }

    fn snapshot(&self) -> Vec<u8> {
        // Byzantine members draw their choices from epoch ids, which cover this. Without the zero, recorded schedules would
        // change.
        let society = (&self.epoch, &self.successors, 0u8, &self.notes);
        let successors = hamlet_consensus::wire::encode(&society);
        let mut bytes = (successors.len() as u64).to_le_bytes().to_vec();
        bytes.extend(successors);
        bytes.extend(self.ledger.snapshot());
        bytes
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), BadSnapshot> {
        let (length, rest) = snapshot.split_first_chunk::<8>().ok_or(BadSnapshot)?;
        let length = u64::from_le_bytes(*length) as usize;
        let (society, ledger) = rest.split_at_checked(length).ok_or(BadSnapshot)?;
        let Ok((epoch, successors, 0u8, notes)) = hamlet_consensus::wire::decode(society) else {
            return Err(BadSnapshot);
        };
        self.ledger.restore(ledger)?;
        (self.epoch, self.successors, self.notes) = (epoch, successors, notes);
        Ok(())
    }

    fn successors(&self) -> Vec<EpochConfig> {
        self.successors.clone()
    }

    fn begin(&mut self, epoch: &Epoch) {
        self.epoch = epoch.config().clone();
        self.successors.clear();
    }
}
