//! A cluster's log, for people and programs.

use hamlet_base::text::printable;
use hamlet_overlay::{
    base::identity::PeerId,
    cluster::entry::{Act, Entry, MembershipChange, Reason},
    network::evidence::Kind,
};
use serde::{Deserialize, Serialize};

/// An entry of a cluster's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// Its number, from 0 on since the cluster began.
    pub number: u64,
    /// The height at which it was decided.
    pub height: u64,
    /// The decision.
    #[serde(flatten)]
    pub what: What,
    /// The same in words, with keys shortened to eight digits.
    pub says: String,
}

/// A decision; keys of peers are in hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum What {
    /// A member's operator wrote a note.
    Note {
        /// The member.
        by: String,
        text: String,
        /// When it was written, by its writer's clock, in milliseconds since 1970.
        written_unix_ms: u64,
    },
    /// A member's operator voted to add a peer.
    Add(Vote),
    /// A member's operator voted to remove a member.
    Remove(Vote),
    /// An epoch began.
    Epoch {
        /// Its number.
        epoch: u64,
        /// The new members.
        joined: Vec<String>,
        /// The members that left.
        left: Vec<String>,
    },
    /// The cluster was too large and split.
    Split {
        /// The number of the cluster that goes on.
        old: u64,
        /// The number of the one that begins.
        new: u64,
        /// The members that went into the other cluster.
        parted: Vec<String>,
    },
    /// The cluster was too small and dissolved; its members go to other clusters.
    Dissolved,
    /// The cluster has new neighbours on a cycle.
    Moved {
        /// The cycle's number.
        cycle: u8,
    },
    /// A neighbouring cluster began an epoch.
    Neighbour {
        /// The cluster's number.
        cluster: u64,
        /// The epoch's number.
        epoch: u64,
    },
    /// A peer asked for a place.
    Asked { peer: String },
    /// A peer's walk ended in this cluster.
    Arrived { peer: String },
    /// A member leaves with this epoch.
    Leaves {
        /// The member.
        peer: String,
        /// Why.
        why: Why,
    },
    /// Evidence proves that a peer cheated: it is barred for a time.
    Barred {
        /// The key.
        peer: String,
        /// The offence.
        why: Kind,
        /// The id of the evidence.
        evidence: String,
    },
    /// A barred key may come back.
    Served {
        /// The key.
        peer: String,
    },
    /// A member lost its stored state; it takes part again from the next epoch.
    Lost {
        /// The member.
        by: String,
    },
}

/// A vote for a change of the members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The member whose operator voted.
    pub by: String,
    /// The peer to add or remove.
    pub peer: String,
    /// The votes so far.
    pub supporters: u8,
    /// The votes needed; the change comes with the next epoch.
    pub needed: u8,
}

/// Why a member leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Why {
    /// It said so.
    Said,
    /// Its lease has run out.
    LeaseOver,
    /// It was silent for too long.
    Silent,
    /// It relayed too little to most other members of its cluster.
    Withheld,
    /// Evidence proves that it cheated.
    Barred,
    /// It has moved to another cluster.
    Elsewhere,
}

impl From<Reason> for Why {
    fn from(reason: Reason) -> Why {
        match reason {
            Reason::Said => Why::Said,
            Reason::Lease => Why::LeaseOver,
            Reason::Silent => Why::Silent,
            Reason::Withheld => Why::Withheld,
            Reason::Barred => Why::Barred,
            Reason::Elsewhere => Why::Elsewhere,
        }
    }
}

impl From<&Entry> for LogEntry {
    fn from(entry: &Entry) -> LogEntry {
        let what = What::from(&entry.act);
        LogEntry {
            number: entry.number,
            height: entry.height,
            says: what.words(),
            what,
        }
    }
}

impl From<&Act> for What {
    fn from(act: &Act) -> What {
        let key = PeerId::to_string;
        let keys = |peers: &[PeerId]| peers.iter().map(key).collect();
        match act {
            Act::Note {
                by,
                text,
                written_unix_ms,
            } => What::Note {
                by: key(by),
                text: text.clone(),
                written_unix_ms: *written_unix_ms,
            },
            &Act::Wanted {
                by,
                wish: wish @ (MembershipChange::Add(peer) | MembershipChange::Remove(peer)),
                supporters,
                needed,
            } => {
                let vote = Vote {
                    by: key(&by),
                    peer: key(&peer),
                    supporters,
                    needed,
                };
                match wish {
                    MembershipChange::Add(_) => What::Add(vote),
                    MembershipChange::Remove(_) => What::Remove(vote),
                }
            }
            Act::Began {
                epoch,
                joined,
                left,
            } => What::Epoch {
                epoch: *epoch,
                joined: keys(joined),
                left: keys(left),
            },
            Act::Split { old, new, parted } => What::Split {
                old: *old,
                new: *new,
                parted: keys(parted),
            },
            Act::Dissolved => What::Dissolved,
            &Act::Moved { cycle } => What::Moved { cycle },
            &Act::Neighbour { cluster, epoch } => What::Neighbour { cluster, epoch },
            Act::Asked { peer } => What::Asked { peer: key(peer) },
            Act::Arrived { peer } => What::Arrived { peer: key(peer) },
            &Act::Leaves { peer, why } => What::Leaves {
                peer: key(&peer),
                why: why.into(),
            },
            Act::Barred {
                peer,
                why,
                evidence,
            } => What::Barred {
                peer: key(peer),
                why: *why,
                evidence: evidence.to_string(),
            },
            Act::Served { peer } => What::Served { peer: key(peer) },
            Act::Lost { by } => What::Lost { by: key(by) },
        }
    }
}

impl LogEntry {
    /// The entry as a line of text; escapes keep notes from looking like other entries.
    pub fn line(&self) -> String {
        format!("{:>6}  {}\n", self.number, printable(&self.says))
    }
}

impl What {
    fn words(&self) -> String {
        let short = |key: &String| key.get(..8).unwrap_or(key).to_owned();
        let list = |keys: &[String]| keys.iter().map(short).collect::<Vec<_>>().join(", ");
        let voted = |verb, vote: &Vote| {
            let (by, peer) = (short(&vote.by), short(&vote.peer));
            let stands = match (vote.supporters, vote.needed) {
                (votes, needed) if votes < needed => format!(" ({votes} of {needed} votes)"),
                _ => ": done with the next epoch".to_owned(),
            };
            format!("{by}  votes to {verb} {peer}{stands}")
        };
        match self {
            What::Note { by, text, .. } => format!("{}  {text}", short(by)),
            What::Add(vote) => voted("add", vote),
            What::Remove(vote) => voted("remove", vote),
            What::Epoch {
                epoch,
                joined,
                left,
            } => {
                let mut text = format!("epoch {epoch} begins");
                if !joined.is_empty() {
                    text += &format!(", with {}", list(joined));
                }
                if !left.is_empty() {
                    text += &format!(", without {}", list(left));
                }
                text
            }
            What::Split { old, new, parted } => {
                let parted = list(parted);
                format!("cluster {old} split off cluster {new}; {parted} went into the other one")
            }
            What::Dissolved => {
                "the cluster was too small and dissolved; its members go to other clusters".into()
            }
            What::Moved { cycle } => format!("the cluster has new neighbours on cycle {cycle}"),
            What::Neighbour { cluster, epoch } => {
                format!("neighbouring cluster {cluster} is in epoch {epoch}")
            }
            What::Asked { peer } => format!("{} asks for a place", short(peer)),
            What::Arrived { peer } => format!("{} gets a place here", short(peer)),
            What::Leaves { peer, why } => {
                let why = match why {
                    Why::Said => "leaves",
                    Why::LeaseOver => "moves on: its lease is over",
                    Why::Silent => "is removed: it is silent",
                    Why::Withheld => "is removed: it relays too little",
                    Why::Barred => "is removed: it provably cheated",
                    Why::Elsewhere => "is removed: it is in another cluster",
                };
                format!("{} {why}", short(peer))
            }
            What::Barred {
                peer,
                why,
                evidence,
            } => {
                let (peer, evidence) = (short(peer), short(evidence));
                format!("{peer} is barred: {why} (evidence {evidence})")
            }
            What::Served { peer } => format!("{} is no longer barred", short(peer)),
            What::Lost { by } => {
                let by = short(by);
                format!("{by} lost its stored state, and takes part again from the next epoch")
            }
        }
    }
}
