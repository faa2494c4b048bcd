//! Creates a network: keys, genesis and data folders.

use super::arguments::{Init, New};
use crate::commands::output;
use hamlet_base::error::{Failure, Kind, kind_of};
use hamlet_overlay::network::genesis::{Founder, Network, Publisher};
use hamlet_peer::{
    config::{Rate, addresses, network::Admit, uri::StreamUri},
    storage::data::{Contact, Folder, SecretKey, genesis},
};
use hamlet_runtime::founding::{Draft, Founding, Peer, refuse_existing, wrong};
use hamlet_transport::swarm::{is_local, outbound_ips};
use serde::Serialize;
use std::{fmt, fs, path::PathBuf};

/// The highest rate of a stream that `network new` allows by default.
const NEW_RATE: Rate = Rate {
    bits_per_s: 4_000_000,
};

/// The page of a peer's node, for browsers on its host.
fn page(peer: &Peer) -> String {
    format!("http://127.0.0.1:{}/", peer.http_port)
}

/// The result of `hamlet network new`.
#[derive(Serialize)]
pub(super) struct Created {
    network: String,
    streams: Vec<String>,
    genesis: PathBuf,
    folders: Vec<PathBuf>,
    pages: Vec<String>,
    may_fail: MayFail,
}

impl New {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let peers = self.peers()?;
        let network = self.network(&peers)?;
        let created = self.write(&peers, &network)?;
        if let Some(path) = &self.basics.json {
            return output::json(path, &created);
        }
        let mut text = format!("network  {}\n", created.network);
        for uri in uris(&network) {
            let stream = uri.address(&network).unwrap_or_else(|| uri.to_string());
            text += &format!("stream   {stream}\n");
        }
        text += &format!("genesis  {}\n", created.genesis.display());
        text += &format!("faults   {}\n", created.may_fail);
        for (folder, page) in created.folders.iter().zip(&created.pages) {
            let folder = folder.display();
            text += &format!("run      hamlet node --folder {folder}\npage     {page}\n");
        }
        output::print(&text)
    }

    /// The founders that get a data folder.
    pub(super) fn peers(&self) -> Result<Vec<Peer>, Failure> {
        let hosts = self.hosts.len();
        let keys = (0..self.peers).map(|_| SecretKey::generate());
        let mut keys = keys.collect::<Result<Vec<_>, _>>()?;
        // A genesis lists its founders in this order, so folder and page give a peer the same number.
        keys.sort_by_cached_key(SecretKey::id);
        let peers = keys.into_iter().enumerate().map(|(number, key)| {
            let port = |first: u16| {
                let port = u16::try_from(number / hosts).ok();
                port.and_then(|port| first.checked_add(port))
                    .ok_or_else(|| wrong("there are not enough ports; begin with a lower one, or name more hosts"))
            };
            Ok(Peer {
                key,
                host: self.hosts[number % hosts],
                port: port(self.basics.port)?,
                http_port: port(self.basics.http_port)?,
            })
        });
        peers.collect()
    }

    /// The network of these founders and of those that have a key already.
    pub(super) fn network(&self, peers: &[Peer]) -> Result<Network, Failure> {
        let publishers = self.publishers.iter().map(|publisher| {
            let peer = peers.get(publisher.peer).ok_or_else(|| {
                wrong(format!(
                    "--publisher {}: peers are numbered from 0 to {}",
                    publisher.peer,
                    peers.len().saturating_sub(1)
                ))
            })?;
            Ok(Publisher {
                stream: peer.key.id(),
                max_bits_per_s: publisher
                    .rate
                    .or(self.basics.rate)
                    .unwrap_or(NEW_RATE)
                    .bits_per_s,
            })
        });
        let publishers = publishers.collect::<Result<Vec<_>, Failure>>()?;
        let own = peers.iter().map(Peer::founder);
        let others = self.founders.iter().map(|founder| Founder {
            id: founder.peer,
            addresses: vec![founder.address.clone()],
        });
        let draft = Draft {
            name: self.basics.name.clone(),
            admit: self.admit,
            no_owner: self.basics.no_owner,
            tuning: &self.tuning,
        };
        let genesis = draft.genesis(&self.basics.path, own.chain(others).collect(), publishers)?;
        genesis.found().map_err(wrong)
    }

    /// Writes the genesis and the folders of these founders.
    pub(super) fn write(&self, peers: &[Peer], network: &Network) -> Result<Created, Failure> {
        let top = Folder::at(&self.basics.path);
        refuse_existing(&top)?;
        top.create()?;
        let genesis = genesis::to_text(network);
        // It is for passing on, to other users and containers too.
        fs::write(top.genesis(), &genesis).map_err(|error| {
            let text = format!("{}: {error}", top.genesis().display());
            Failure::new(kind_of(&error, Kind::Configuration), text)
        })?;
        let digits = (peers.len().max(1) - 1).max(1).ilog10() as usize + 1;
        let mut folders = Vec::new();
        for (number, peer) in peers.iter().enumerate() {
            let folder = Folder::at(top.path().join(format!("peer-{number:0digits$}")));
            refuse_existing(&folder)?;
            peer.write(&folder, number, &genesis)?;
            folders.push(folder.path().to_owned());
        }
        Ok(Created {
            network: network.id().to_string(),
            streams: streams(network),
            genesis: top.genesis(),
            folders,
            pages: peers.iter().map(page).collect(),
            may_fail: MayFail::of(network),
        })
    }
}

/// The names of a network's streams.
pub(super) fn streams(network: &Network) -> Vec<String> {
    uris(network).map(|uri| uri.to_string()).collect()
}

fn uris(network: &Network) -> impl Iterator<Item = StreamUri> {
    let numbers = 0..network.genesis().publishers.len() as u16;
    numbers.filter_map(|stream| StreamUri::of(network, stream))
}

/// The result of `hamlet network init`.
#[derive(Serialize)]
struct Begun {
    network: String,
    stream: String,
    join: String,
    /// The same for viewers that have IPv6 alone, if this host has a public IPv6 address beside the one that was named.
    join_ipv6: Option<String>,
    max_bits_per_s: u64,
    folder: PathBuf,
    page: String,
    may_fail: MayFail,
}

impl Init {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let folder = Folder::at(&self.basics.path);
        let (basics, rate) = (&self.basics, self.rate());
        let new = Founding {
            name: basics.name.clone(),
            admit: self.admit,
            no_owner: basics.no_owner,
            host: self.host,
            port: basics.port,
            http_port: basics.http_port,
            max_rate: rate,
            is_private: false,
        };
        let (peer, network) = new.create(&folder)?;
        let contact = Contact {
            network: Some(network.id()),
            peer: peer.key.id(),
            address: addresses(peer.host, peer.port).swap_remove(0),
        };
        let [_, ipv6] = outbound_ips();
        let ipv6 = ipv6.filter(|ip| !is_local(*ip) && peer.host.is_ipv4() && !is_local(peer.host));
        let ipv6 = ipv6.map(|ip| Contact {
            address: addresses(ip, peer.port).swap_remove(0),
            ..contact.clone()
        });
        let begun = Begun {
            network: network.id().to_string(),
            stream: streams(&network).swap_remove(0),
            join: contact.to_string(),
            join_ipv6: ipv6.map(|contact| contact.to_string()),
            max_bits_per_s: rate.bits_per_s,
            folder: folder.path().to_owned(),
            page: page(&peer),
            may_fail: MayFail::of(&network),
        };
        if let Some(path) = &self.basics.json {
            return output::json(path, &begun);
        }
        let path = folder.path().display();
        let admits = match self.admit {
            Admit::Invited => format!("peers invited with `hamlet invite KEY --folder {path}`"),
            Admit::Work(bits) => format!("peers that spend about 2^{bits} hashes on their key"),
            Admit::Open | Admit::Closed => "anybody".to_owned(),
        };
        let Begun {
            network,
            join,
            join_ipv6,
            page,
            may_fail,
            ..
        } = begun;
        let ipv6 = join_ipv6.map_or_else(String::new, |join| {
            format!("ipv6     for viewers without IPv4: {join}\n")
        });
        output::print(&format!(
            "network  {network}\nstream   {join}\nrate     up to {rate} (--rate)\n\
             run      hamlet node --folder {path}\npage     {page}\n\
             join     hamlet node --folder FOLDER --join {join}\n{ipv6}admits   {admits}\nfaults   {may_fail}\n\
             topics   need a closed network: hamlet network new FOLDER --peers 1\n"
        ))
    }
}

/// How many peers may fail while all clusters can still decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct MayFail {
    clusters: usize,
    /// The members of the smallest cluster, which tolerates the fewest faults.
    members: usize,
    /// How many of them may lie.
    lying: usize,
    /// How many of them may be down, if nobody lies.
    down: usize,
}

impl MayFail {
    fn of(network: &Network) -> MayFail {
        let sizes = network.clusters().iter().map(|one| one.members().len());
        let members = sizes.min().unwrap_or_default();
        let model = network.parameters().fault_model.kind();
        MayFail {
            clusters: network.clusters().len(),
            members,
            lying: model.faults(members),
            down: members - model.quorum(members),
        }
    }
}

impl fmt::Display for MayFail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.clusters, self.members) {
            (1, 1) => write!(f, "1 peer: ")?,
            (1, members) => write!(f, "{members} peers: ")?,
            (clusters, members) => {
                write!(
                    f,
                    "in each of {clusters} clusters of {members} or more peers, "
                )?;
            }
        }
        match (self.lying, self.down) {
            (0, 0) => write!(f, "none may fail; with 4 peers, 1 may"),
            (0, down) => write!(
                f,
                "{down} may be down, none may be Byzantine; with 4 peers, 1 may"
            ),
            (lying, down) if lying == down => write!(f, "{down} may fail"),
            (lying, down) => write!(f, "{down} may be down, or {lying} Byzantine"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use hamlet_peer::config::ConfigFile;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        new: New,
    }

    fn parse(path: &str, words: &str) -> New {
        Line::parse_from(["new", path].into_iter().chain(words.split_whitespace())).new
    }

    fn make(words: &str) -> Result<(tempfile::TempDir, Network), Failure> {
        let temporary = tempfile::tempdir().unwrap();
        let new = parse(temporary.path().join("town").to_str().unwrap(), words);
        let peers = new.peers()?;
        let network = new.network(&peers)?;
        new.write(&peers, &network)?;
        Ok((temporary, network))
    }

    #[test]
    fn every_folder_can_be_run() {
        let words = "--peers 12 --host 127.0.0.1 --publisher 3,5=1Mbit";
        let (temporary, network) = make(words).unwrap();
        assert_eq!(network.genesis().name, "town");
        assert_eq!(network.genesis().publishers[1].max_bits_per_s, 1_000_000);
        for number in 0..12 {
            let folder = Folder::at(temporary.path().join(format!("town/peer-{number:02}")));
            let key = folder.lock().unwrap().key().unwrap();
            assert_eq!(folder.network().unwrap().id(), network.id());
            assert!(network.cluster_of(key.id()).is_some());
            let config = ConfigFile::read(&folder.config()).unwrap();
            assert_eq!(config.http.unwrap().port(), 8420 + number);
            let publishes = network.genesis().publishers[0].stream == key.id();
            assert_eq!(publishes, number == 3);
        }
    }

    #[test]
    fn peers_are_spread_over_hosts_and_founders_bring_their_keys() {
        let founder = format!("{}@/ip4/192.0.2.9/tcp/1", "ab".repeat(32));
        let words = format!("--peers 5 --host 192.0.2.1,192.0.2.2 --founder {founder}");
        let (temporary, network) = make(&words).unwrap();
        let founders = &network.genesis().founders;
        assert_eq!(founders.len(), 6);
        let at = |address: &str| founders.iter().any(|f| f.addresses[0] == address);
        assert!(at("/ip4/192.0.2.1/udp/4713/quic-v1") && at("/ip4/192.0.2.2/udp/4712/quic-v1"));
        assert!(at("/ip4/192.0.2.9/tcp/1"));
        let config = ConfigFile::read(&temporary.path().join("town/peer-4/hamlet.toml")).unwrap();
        assert_eq!(config.listen.unwrap()[0], "/ip4/0.0.0.0/udp/4713/quic-v1");
    }

    fn network(words: &str) -> Network {
        let new = parse("town", words);
        new.network(&new.peers().unwrap()).unwrap()
    }

    #[test]
    fn clusters_tolerate_faults_wherever_there_are_enough_peers() {
        for (words, clusters, smallest) in [
            ("--peers 1", 1, 1),
            ("--peers 6", 1, 6),
            ("--peers 8", 1, 8),
            ("--peers 13", 1, 13),
            ("--peers 14", 2, 7),
            ("--peers 27", 3, 9),
            ("--peers 28", 4, 7),
            ("--peers 128", 4, 32),
            ("--peers 129", 5, 25),
            ("--peers 12 --cluster-max 4", 3, 4),
            ("--peers 12 --shards 8", 2, 6),
            ("--peers 30 --admit open", 1, 30),
        ] {
            let network = network(words);
            let sizes = network.clusters().iter().map(|one| one.members().len());
            let found = (sizes.len(), sizes.min());
            assert_eq!(found, (clusters, Some(smallest)), "{words}");
            let parameters = network.parameters();
            let has_room = parameters.n > parameters.g_max || parameters.g_max > 16;
            assert!(has_room || words.contains("--shards"), "{words}");
        }
        let grows = *network("--admit open").parameters();
        assert_eq!(
            (grows.g_min, grows.g_max, grows.n, grows.k),
            (4, 32, 40, 16)
        );
    }

    #[test]
    fn a_network_has_an_owner_with_room_to_amend_it_unless_it_is_closed_or_wants_none() {
        for (words, rules, has_owner, mbit) in [
            ("--rate 40Mbit", 3, false, 100),
            ("--no-owner", 3, false, 100),
            ("--admit open", 2, true, 100),
            ("--admit invited --rate 40Mbit", 2, true, 200),
            ("--admit open --no-owner --rate 40Mbit", 1, false, 100),
        ] {
            let network = network(words);
            let cap = network.parameters().total_bits_per_s / 1_000_000;
            let found = (network.genesis().rules, network.owner().is_some(), cap);
            assert_eq!(found, (rules, has_owner, mbit), "{words}");
        }
    }

    #[test]
    fn it_is_said_how_many_peers_may_fail() {
        for (words, says) in [
            ("--peers 1", "1 peer: none may fail; with 4 peers, 1 may"),
            ("--peers 2", "2 peers: none may fail; with 4 peers, 1 may"),
            (
                "--peers 3",
                "3 peers: 1 may be down, none may be Byzantine; with 4 peers, 1 may",
            ),
            ("--peers 5", "5 peers: 1 may fail"),
            ("--peers 6", "6 peers: 2 may be down, or 1 Byzantine"),
            ("--peers 8 --synchrony-ms 500", "8 peers: 3 may fail"),
            (
                "--peers 14",
                "in each of 2 clusters of 7 or more peers, 2 may fail",
            ),
        ] {
            assert_eq!(MayFail::of(&network(words)).to_string(), says);
        }
    }

    #[test]
    fn what_cannot_be_is_refused() {
        for (words, why) in [
            ("--publisher 8", "numbered from 0 to 7"),
            ("--cluster-min 9", "g_min"),
            ("--name a\u{1b}b", "one line"),
            ("--port 65530", "ports"),
            ("--total-rate 1Mbit", "4000000"),
        ] {
            let error = make(words).unwrap_err().error;
            assert!(error.contains(why), "{words}: {error}");
        }
        let (temporary, _) = make("").unwrap();
        let new = parse(temporary.path().join("town").to_str().unwrap(), "");
        assert!(new.run().is_err());
    }
}
