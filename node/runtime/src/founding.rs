//! Creates a network: its genesis, and the data folders of its founders.

use crate::port::Port;
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::disk,
    text::{mistake::Mistake, read_text},
};
use hamlet_overlay::{
    base::hash::Hash,
    network::{
        admission::Admission,
        genesis::{Founder, Genesis, Model, Network, Parameters, Publisher},
        lineage::{ProtocolVersion, RAISED_LIMITS, TERMS},
    },
};
use hamlet_peer::{
    config::{
        DEFAULT_HTTP, Rate, addresses, all_addresses,
        network::{Admit, Tuning},
    },
    storage::data::{Folder, SecretKey, genesis},
};
use std::{
    fmt, fs,
    net::{IpAddr, Ipv4Addr},
    path::Path,
    time::Duration,
};

/// The shortest epoch of a network with topics. An append takes about a quarter of it.
const TOPICS_EPOCH_MS: u32 = 400;

/// A network to [create](crate::Builder::create). The new node is its only founder and its publisher.
#[derive(Clone, Debug)]
#[must_use]
pub struct NewNetwork(pub(crate) Founding);

/// The same with all that commands can choose.
#[derive(Clone, Debug)]
pub struct Founding {
    pub name: Option<String>,
    pub admit: Admit,
    pub no_owner: bool,
    pub host: IpAddr,
    pub port: u16,
    pub http_port: u16,
    pub max_rate: Rate,
    /// Whether its folder is marked as that of a private channel.
    pub is_private: bool,
}

impl NewNetwork {
    /// A network for video that anybody may join. Nothing limits a Sybil attack on it.
    pub fn open() -> NewNetwork {
        NewNetwork(Founding::admitting(Admit::Open))
    }

    /// A network for video that peers join with an [invitation](crate::Node::invite).
    pub fn invite_only() -> NewNetwork {
        NewNetwork(Founding::admitting(Admit::Invited))
    }

    /// A network whose operators choose its members, with `hamlet member add`. Only such a network has [topics](crate::Topic).
    pub fn closed() -> NewNetwork {
        NewNetwork(Founding::admitting(Admit::Closed))
    }

    /// Sets its name. The default is the name of the data folder.
    pub fn name(self, name: impl Into<String>) -> NewNetwork {
        NewNetwork(Founding {
            name: Some(name.into()),
            ..self.0
        })
    }

    /// Sets the IP address at which other peers reach this node. The default, 127.0.0.1, keeps the network on this machine.
    pub fn host(self, host: impl Into<IpAddr>) -> NewNetwork {
        NewNetwork(Founding {
            host: host.into(),
            ..self.0
        })
    }

    /// Sets the port for other peers, both UDP (QUIC) and TCP. By default a free one is chosen, and kept.
    pub fn port(self, port: u16) -> NewNetwork {
        NewNetwork(Founding { port, ..self.0 })
    }

    /// Sets the highest bit rate of the stream. The default is 20 Mbit/s.
    pub fn max_rate(self, max_rate: Rate) -> NewNetwork {
        NewNetwork(Founding { max_rate, ..self.0 })
    }
}

impl Founding {
    pub fn admitting(admit: Admit) -> Founding {
        Founding {
            name: None,
            admit,
            no_owner: false,
            is_private: false,
            host: Ipv4Addr::LOCALHOST.into(),
            port: 0,
            http_port: DEFAULT_HTTP.port(),
            max_rate: Rate {
                bits_per_s: Parameters::INIT_BITS_PER_S,
            },
        }
    }

    /// Writes the data folder of its founder.
    pub fn create(self, folder: &Folder) -> Result<(Peer, Network), Failure> {
        refuse_existing(folder)?;
        if folder.key().exists() {
            let path = folder.path().display();
            return Err(wrong(format!(
                "{path} has a key already, and a new network gets a new one; name another folder"
            )));
        }
        let here = match self.host.is_loopback() {
            true => self.host,
            false => Ipv4Addr::UNSPECIFIED.into(),
        };
        let port = match self.port {
            0 => Port::choose(here)
                .map(|it| it.number)
                .map_err(|error| wrong(format!("found no free port on {here}: {error}")))?,
            port => port,
        };
        let peer = Peer {
            key: SecretKey::generate()?,
            host: self.host,
            port,
            http_port: self.http_port,
        };
        let publisher = Publisher {
            stream: peer.key.id(),
            max_bits_per_s: self.max_rate.bits_per_s,
        };
        let draft = Draft {
            name: self.name,
            admit: self.admit,
            no_owner: self.no_owner,
            tuning: &Tuning::default(),
        };
        let mut genesis = draft.genesis(folder.path(), vec![peer.founder()], vec![publisher])?;
        if self.admit != Admit::Closed {
            genesis.parameters = Parameters {
                total_bits_per_s: genesis.parameters.total_bits_per_s,
                ..Parameters::for_init()
            };
        }
        let network = genesis.found().map_err(wrong)?;
        let text = genesis::to_marked_text(&network, self.is_private);
        peer.write(folder, 0, &text).map_err(|mut failure| {
            // Neither key nor genesis was there before, and the next attempt would refuse them.
            for path in [folder.genesis(), folder.unused(), folder.key()] {
                let _ = fs::remove_file(path);
            }
            if failure.kind == Kind::Disk {
                failure.error += "; make room on that disk, and try again";
            }
            failure
        })?;
        Ok((peer, network))
    }
}

pub fn wrong(error: impl fmt::Display) -> Failure {
    Failure::new(Kind::Configuration, error)
}

/// A founder that gets a data folder.
pub struct Peer {
    pub key: SecretKey,
    pub host: IpAddr,
    pub port: u16,
    pub http_port: u16,
}

impl Peer {
    pub fn founder(&self) -> Founder {
        Founder {
            id: self.key.id(),
            addresses: addresses(self.host, self.port),
        }
    }

    pub fn write(&self, folder: &Folder, number: usize, genesis: &str) -> Result<(), Failure> {
        folder.create()?;
        add_settings(&folder.config(), &self.config(number))?;
        self.key.write(&folder.key())?;
        write(&folder.genesis(), genesis)
    }

    /// Beyond this machine it listens on all addresses, since its public one may be that of a NAT.
    fn config(&self, number: usize) -> String {
        let listen = match self.host.is_loopback() {
            true => String::new(),
            false => format!("listen = {:?}\n", all_addresses(self.port)),
        };
        format!(
            "# The configuration of peer {number}; `hamlet config example` explains every setting.\n{listen}http = \"127.0.0.1:{}\"\n",
            self.http_port
        )
    }
}

/// Writes these lines before those that a configuration file has already, except for the settings that it has.
fn add_settings(path: &Path, lines: &str) -> Result<(), Failure> {
    let old = match path.exists() {
        true => read_text(path).map_err(|error| wrong(format!("{}: {error}", path.display())))?,
        false => String::new(),
    };
    let set: toml::Table = old
        .parse()
        .map_err(|error| Mistake::in_toml(path, &old, &error))?;
    let is_new = |line: &&str| {
        line.split_once(" = ")
            .is_none_or(|(key, _)| !set.contains_key(key))
    };
    write(
        path,
        &(lines
            .split_inclusive('\n')
            .filter(is_new)
            .collect::<String>()
            + &old),
    )
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    disk::write(path, text).map_err(|error| {
        let kind = kind_of(&error, Kind::Configuration);
        Failure::new(kind, format!("{}: {error}", path.display()))
    })
}

pub fn refuse_existing(folder: &Folder) -> Result<(), Failure> {
    let path = folder.path().display();
    match folder.genesis().exists() {
        true => Err(wrong(format!(
            "{path} has a network already; name another folder"
        ))),
        false => Ok(()),
    }
}

/// The choices from which a genesis follows.
pub struct Draft<'a> {
    pub name: Option<String>,
    pub admit: Admit,
    pub no_owner: bool,
    pub tuning: &'a Tuning,
}

impl Draft<'_> {
    /// A genesis with a fresh seed. Without a name it takes that of its folder.
    pub fn genesis(
        &self,
        folder: &Path,
        mut founders: Vec<Founder>,
        publishers: Vec<Publisher>,
    ) -> Result<Genesis, Failure> {
        founders.sort_by_key(|founder| founder.id);
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| Failure::new(Kind::Failed, error))?;
        let name = self.name.clone().unwrap_or_else(|| {
            let last = folder.file_name().unwrap_or_default();
            last.to_string_lossy().into_owned()
        });
        if name.contains(char::is_control) {
            return Err(wrong("--name: write one line of plain text"));
        }
        Ok(Genesis {
            follows: Vec::new(),
            rules: self.rules(),
            admission: match self.admit {
                Admit::Closed => Admission::Closed,
                Admit::Invited => Admission::Invitation {
                    by: publishers.iter().map(|one| one.stream).collect(),
                },
                Admit::Work(bits) => Admission::Work { bits },
                Admit::Open => Admission::Open,
            },
            name,
            parameters: self.parameters(founders.len(), &publishers),
            seed: Hash(seed),
            founders,
            publishers,
        })
    }

    /// The newest protocol version by which such a network gains anything.
    fn rules(&self) -> ProtocolVersion {
        match self.admit {
            Admit::Closed => RAISED_LIMITS,
            _ if self.no_owner => TERMS - 1,
            _ => TERMS,
        }
    }

    fn parameters(&self, founders: usize, publishers: &[Publisher]) -> Parameters {
        let usual = Parameters::for_peers(founders);
        let tuning = self.tuning;
        let closed = self.admit == Admit::Closed;
        // Sizes that were not chosen follow from the others, so that clusters tolerate faults wherever there are enough peers.
        let largest = if closed { cluster_size(founders) } else { 32 };
        let g_max = (tuning.g_max).unwrap_or(largest.min(tuning.n.unwrap_or(u8::MAX)));
        let n = tuning.n.unwrap_or(match closed {
            true => slots(g_max),
            // Clusters grow until they split: slots are left for those who come meanwhile.
            false => g_max.saturating_add(g_max / 4),
        });
        // Fewer than four members tolerate no fault.
        let g_min = if closed {
            g_max.div_ceil(2)
        } else {
            g_max.min(4)
        };
        let k = if closed { n / 2 } else { (n / 5 * 2).max(1) };
        let has_owner = !closed && !self.no_owner;
        let ms = |minutes: u16| u32::from(minutes) * 60_000;
        Parameters {
            fault_model: tuning
                .synchrony_ms
                .map_or(usual.fault_model, |bound| Model::Synchrony {
                    bound: Duration::from_millis(bound),
                }),
            g_min: tuning.g_min.unwrap_or(g_min),
            g_max,
            h: tuning.h.unwrap_or(usual.h),
            n,
            k: tuning.k.unwrap_or(k),
            segment_ms: tuning.segment_ms.unwrap_or(usual.segment_ms),
            epoch_ms: tuning.epoch_ms.unwrap_or(if closed {
                TOPICS_EPOCH_MS
            } else {
                usual.epoch_ms
            }),
            lease_ms: tuning.lease_minutes.map(ms),
            silence_ms: tuning
                .silence_seconds
                .or((!closed).then_some(30))
                .map(|seconds| u32::from(seconds) * 1_000),
            bar_ms: tuning.bar_minutes.map_or(usual.bar_ms, ms),
            total_bits_per_s: tuning.total_rate.map_or(
                usual.total_bits_per_s.max(room_for(publishers, has_owner)),
                |rate| rate.bits_per_s,
            ),
        }
    }
}

/// The least cap on the rates of all streams together. It is for good, so an owner gets room to add publishers and raise rates.
pub fn room_for(publishers: &[Publisher], has_owner: bool) -> u64 {
    let rates = publishers.iter().map(|one| one.max_bits_per_s);
    let sum = rates.fold(0, u64::saturating_add);
    sum.saturating_mul(if has_owner { 5 } else { 1 })
}

/// Members of the largest cluster of a closed network: each cluster tolerates two faults, and there are more than four clusters only
/// where they would have more than 32 members.
fn cluster_size(founders: usize) -> u8 {
    let clusters = (founders / 7).clamp(1, 4).max(founders.div_ceil(32));
    founders.div_ceil(clusters).max(1) as u8
}

/// Slots of a cluster to which operators add members: the same number for everybody, and where there are few members, room for as many
/// again.
fn slots(g_max: u8) -> u8 {
    let each = if g_max > 16 { 1 } else { 2 };
    g_max.saturating_mul(each.max(8u8.div_ceil(g_max.max(1))))
}
