//! Starts a network anew with the peers that a running node still reaches.

use super::{arguments::Recover, create::streams};
use crate::commands::output;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{
    base::{hash::Hash, identity::PeerId},
    network::{
        admission::Admission,
        genesis::{Founder, Genesis, Network},
        lineage::TERMS,
    },
};
use hamlet_peer::{
    config::LogSettings,
    storage::data::{Contact, SecretKey},
};
use hamlet_runtime::{
    founding::{room_for, wrong},
    routes::{
        cluster::{ClusterStatus, Part},
        peers::KnownPeer,
    },
};
use hamlet_transport::swarm::dialled;
use serde::Serialize;
use std::{collections::BTreeSet, path::PathBuf};

/// Members that were silent for this many milliseconds are taken for gone.
const SILENT_MS: u64 = 15_000;

/// The result of `hamlet network recover`.
#[derive(Serialize)]
struct Recovered {
    network: String,
    follows: String,
    founders: Vec<String>,
    streams: Vec<String>,
    genesis: PathBuf,
    join: String,
    /// The owner's key, if the new network has one.
    owner: Option<String>,
}

impl Recover {
    pub(super) async fn run(&self, log: &LogSettings) -> Result<(), Failure> {
        let client = self.node.connect(log).await?;
        let folder = self.node.folder.folder();
        let old = folder.network()?;
        let me = SecretKey::read(&folder.key())?.id();
        if let Some(owner) = old.owner() {
            let text = format!(
                "this network needs no recovery: while the node of its owner is up, it deals new clusters within about a minute of a \
                 stall. The owner is peer {owner}; if that key is lost, create another network"
            );
            return Err(Failure::new(Kind::Refused, text));
        }
        match self.rules {
            Some(rules) if rules <= old.genesis().rules => {
                return Err(wrong(format!(
                    "--rules: this network has protocol version {} already",
                    old.genesis().rules
                )));
            }
            Some(_) => {}
            None => refuse_if_it_works(&client.cluster().await?)?,
        }
        let status = client.status().await?;
        let guilty = client.evidence().await?.into_iter();
        let guilty: BTreeSet<String> = guilty.map(|proof| proof.culprit).collect();
        let around = client.peers().await?;
        let around = around.iter().filter(|peer| !guilty.contains(&peer.peer));
        let mut founders: Vec<Founder> = around.filter_map(|peer| left(&old, peer)).collect();
        let listening = || status.listening.iter().map(|one| dialled(one)).collect();
        let addresses = (old.founder(me)).map_or_else(listening, |me| me.addresses.clone());
        founders.push(Founder {
            id: me,
            addresses: addresses.clone(),
        });
        founders.extend(self.founders.iter().map(|founder| Founder {
            id: founder.peer,
            addresses: vec![founder.address.clone()],
        }));
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| Failure::new(Kind::Failed, error))?;
        let mut genesis = old.anew(founders, Hash(seed));
        genesis.rules = self.rules.unwrap_or(genesis.rules);
        if self.rules >= Some(TERMS) {
            make_owner(&mut genesis, me)?;
        }
        let new = genesis.found().map_err(wrong)?;
        if new.genesis().publishers.is_empty() {
            return Err(wrong(
                "this node reaches no publisher of the network, so there would be no stream. Run this on a publisher's node, or name a \
                 publisher that is up with --founder. If none is left, create another network",
            ));
        }
        folder.follow(&old, &new)?;
        let contact = Contact {
            network: Some(new.id()),
            peer: me,
            address: addresses.into_iter().next().unwrap_or_default(),
        };
        let founders = new.genesis().founders.iter();
        let recovered = Recovered {
            network: new.id().to_string(),
            follows: old.id().to_string(),
            founders: founders.map(|founder| founder.id.to_string()).collect(),
            streams: streams(&new),
            genesis: folder.genesis(),
            join: contact.to_string(),
            owner: new.owner().map(|owner| owner.to_string()),
        };
        match &self.node.json {
            Some(path) => output::json(path, &recovered),
            None => output::print(&recovered.text(new.genesis().admission == Admission::Closed)),
        }
    }
}

impl Recovered {
    fn text(&self, closed: bool) -> String {
        let mut text = format!("network  {}\n", self.network);
        for founder in &self.founders {
            text += &format!("founder  {founder}\n");
        }
        for stream in &self.streams {
            text += &format!("stream   {stream}\n");
        }
        if let Some(owner) = &self.owner {
            return text
                + &format!(
                    "owner    {owner}\nnext     restart this node; then others restart theirs, with a program of this version or later\n\
                 others   hamlet node --folder FOLDER --join {}\n         or with the address of this node that they have\n",
                    self.join
                );
        }
        text += &format!(
            "next     restart this node; copy {} into the folders of the other founders, and restart their nodes\n",
            self.genesis.display()
        );
        if !closed {
            text += &format!(
                "others   hamlet node --folder FOLDER --join {}\n",
                self.join
            );
        }
        text
    }
}

/// Makes this peer the first publisher of a genesis, and so its owner.
fn make_owner(genesis: &mut Genesis, me: PeerId) -> Result<(), Failure> {
    if genesis.admission == Admission::Closed {
        return Err(wrong(
            "--rules: a closed network takes no owner, since a new term would lose the records of its topics; from protocol version 1 on its clusters take up newer versions by themselves",
        ));
    }
    let place = genesis.publishers.iter().position(|one| one.stream == me);
    let place = place.ok_or_else(|| {
        wrong("--rules: only a publisher can become the owner; run this on a publisher's node")
    })?;
    genesis.publishers[..=place].rotate_right(1);
    let cap = &mut genesis.parameters.total_bits_per_s;
    *cap = room_for(&genesis.publishers, true).max(*cap);
    Ok(())
}

/// A network whose clusters still decide would be torn in two.
fn refuse_if_it_works(cluster: &ClusterStatus) -> Result<(), Failure> {
    let is_up = |heard_ms: Option<u64>| heard_ms.is_some_and(|heard| heard < SILENT_MS);
    let members = cluster.members.iter();
    // A member that lost its stored state decides nothing before the next epoch.
    let decides = cluster.part != Part::Waiting;
    let up = members.filter(|one| (one.me && decides) || is_up(one.heard_ms));
    let up = up.count();
    if up < cluster.quorum {
        return Ok(());
    }
    let text = format!(
        "cluster {} still works: {up} of its {} members are up, and {} are enough. There is nothing to recover; members that are gone are \
         removed by the others, or with `hamlet member remove`",
        cluster.cluster,
        cluster.members.len(),
        cluster.quorum
    );
    Err(Failure::new(Kind::Refused, text))
}

/// A peer as a founder of the new network, if it is reached and could not join by itself.
fn left(old: &Network, peer: &KnownPeer) -> Option<Founder> {
    let id: PeerId = peer.peer.parse().ok()?;
    let has_to = old.genesis().admission == Admission::Closed || old.cluster_of(id).is_some();
    let founder = || Founder {
        id,
        addresses: peer.addresses.clone(),
    };
    (has_to && peer.connected == Some(true)).then(founder)
}
