//! The first steps of joining a network: gets the genesis from another peer, and creates the data folder.

use crate::port::Port;
use futures::future::join_all;
use hamlet_base::{
    error::{Failure, Kind},
    os::disk,
};
use hamlet_overlay::network::{admission::Admission, genesis::Network};
use hamlet_peer::{
    config::{addresses, all_addresses},
    storage::data::{Contact, Folder, SecretKey, genesis},
};
use hamlet_transport::swarm::{introduction, ip_towards, is_local, is_loopback, socket_of};
use serde::Serialize;
use std::{collections::BTreeMap, io, net::Ipv4Addr, path::Path, pin::pin, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// The pause between two rounds over the contacts doubles from the first to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// How long a contact may take before the log says that it is waited for, and how often the log repeats that.
const SLOW: Duration = Duration::from_secs(2);
const REMIND_EVERY: Duration = Duration::from_secs(60);
/// A peer that turns a newcomer away this often takes no visitors; a busy or restarting one does so only for a moment.
const REFUSALS: u32 = 6;

#[derive(Serialize)]
struct Configuration<'a> {
    listen: &'a [String],
    join: [String; 1],
}

/// Makes the folder ready to run in the network of these peers, and waits for them if it needs their genesis. `known` are the
/// contacts in its configuration. A port that it has chosen for the node is to be kept until that listens.
pub async fn prepare(
    folder: &Folder,
    contacts: &[Contact],
    known: &[Contact],
    listen: &[String],
) -> Result<Option<Port>, Failure> {
    match folder.genesis().exists() {
        true => {
            follow(folder, contacts).await?;
            follow_owner(folder, &[contacts, known].concat()).await?;
            Ok(None)
        }
        false if contacts.is_empty() => Ok(None),
        false => make(folder, contacts, listen).await,
    }
}

/// Gets the new genesis from one of these peers, if they belong to a recovered network that follows the folder's.
async fn follow(folder: &Folder, contacts: &[Contact]) -> Result<(), Failure> {
    let old = folder.network()?;
    let known = |network| network == old.id() || old.genesis().follows.contains(&network);
    let elsewhere = |contact: &&Contact| contact.network.is_some_and(|network| !known(network));
    // The folder's node may be running, so its key is not used.
    let Some((new, _)) = ask(contacts.iter().filter(elsewhere).collect(), None).await? else {
        return Ok(());
    };
    if !new.genesis().follows.contains(&old.id()) {
        let text = format!(
            "{} belongs to network {}, and network {} is another one; join that with another folder",
            folder.path().display(),
            old.id(),
            new.id()
        );
        return Err(Failure::new(Kind::Configuration, text));
    }
    take_up(folder, &old, &new)
}

/// Gets the new genesis from a publisher among these peers that has become the owner of a successor of the folder's network. A
/// publisher that is away holds nothing up.
async fn follow_owner(folder: &Folder, contacts: &[Contact]) -> Result<(), Failure> {
    let old = folder.network()?;
    if old.owner().is_some() || old.genesis().admission == Admission::Closed {
        return Ok(());
    }
    let publishes = |contact: &&Contact| {
        old.publishers()
            .iter()
            .any(|one| one.stream == contact.peer)
    };
    let successor = async |contact: &Contact| {
        let text = introduction::ask(contact.peer, &contact.address)
            .await
            .ok()?;
        let follows = |new: &Network| new.genesis().follows.contains(&old.id());
        let new = genesis::parse(Path::new(&contact.address), &text).ok();
        new.filter(|new| follows(new) && new.owner() == Some(contact.peer))
    };
    let sources = contacts.iter().filter(publishes);
    let sources: BTreeMap<_, _> = sources.map(|one| ((one.peer, &one.address), one)).collect();
    let answers = sources
        .into_values()
        .map(|source| timeout(SLOW, successor(source)));
    match join_all(answers)
        .await
        .into_iter()
        .find_map(|answer| answer.ok()?)
    {
        Some(new) => take_up(folder, &old, &new),
        None => Ok(()),
    }
}

/// Puts the genesis of a successor into the folder.
fn take_up(folder: &Folder, old: &Network, new: &Network) -> Result<(), Failure> {
    let _lock = folder.lock()?;
    folder.follow(old, new)?;
    tracing::info!(network = %new.id(), "the network was recovered; using its new genesis");
    Ok(())
}

/// The network of the first of these peers that answers, and that peer; `None` if the list is empty. Waits while any of them is away.
async fn ask<'a>(
    contacts: Vec<&'a Contact>,
    key: Option<&SecretKey>,
) -> Result<Option<(Network, &'a Contact)>, Failure> {
    let mut waiting: Vec<(&Contact, u32)> = contacts.into_iter().map(|one| (one, 0)).collect();
    let (mut pause, mut notice, mut failure) = (FIRST_PAUSE, Notice::default(), None);
    while !waiting.is_empty() {
        for (contact, refusals) in std::mem::take(&mut waiting) {
            let error = match genesis_text(contact, key, &mut notice).await {
                Ok(text) => return Ok(Some((network_of(contact, &text)?, contact))),
                Err(error) => error,
            };
            match error.kind() {
                io::ErrorKind::HostUnreachable | io::ErrorKind::TimedOut => {
                    notice.give(contact, &error.to_string());
                    waiting.push((contact, 0));
                }
                io::ErrorKind::ConnectionRefused if refusals < REFUSALS => {
                    waiting.push((contact, refusals + 1));
                }
                io::ErrorKind::Unsupported => {
                    let text = format!("cannot join: the peer at {} {error}", contact.address);
                    failure = Some(Failure::new(Kind::Refused, text));
                }
                _ => failure = Some(no_genesis(contact, &error)),
            }
        }
        if !waiting.is_empty() {
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(2 * pause);
        }
    }
    failure.map_or(Ok(None), Err)
}

/// When the log last said that a contact is waited for.
#[derive(Default)]
struct Notice(Option<Instant>);

impl Notice {
    fn give(&mut self, contact: &Contact, why: &str) {
        if self.0.is_none_or(|at| at.elapsed() >= REMIND_EVERY) {
            self.0 = Some(Instant::now());
            let hint = match socket_of(&contact.address).map(|at| at.ip()) {
                Some(ip) if is_local(ip) && !ip.is_loopback() => {
                    " A private address like this one works only within the source's own network."
                }
                _ => "",
            };
            tracing::warn!(
                "waiting for the source or peer at {} ({why}); joining goes on once its node runs and its port is open, by UDP or TCP (`hamlet doctor` there says how).{hint} Press Ctrl-C to give up",
                contact.address
            );
        }
    }
}

async fn genesis_text(
    contact: &Contact,
    key: Option<&SecretKey>,
    notice: &mut Notice,
) -> io::Result<String> {
    let Contact { peer, address, .. } = contact;
    let mut asking = pin!(async {
        match key {
            Some(key) => introduction::ask_as(key.secret(), *peer, address).await,
            None => introduction::ask(*peer, address).await,
        }
    });
    if let Ok(answer) = timeout(SLOW, &mut asking).await {
        return answer;
    }
    notice.give(contact, "no answer yet");
    asking.await
}

fn no_genesis(contact: &Contact, error: &io::Error) -> Failure {
    let text = format!(
        "cannot get the genesis from peer {} at {} ({error}); check that the address is the current one, and that the network lets \
         peers join (`hamlet network init`, or `hamlet network new --admit`)",
        contact.peer, contact.address
    );
    Failure::new(Kind::Unreachable, text)
}

/// The network of a genesis that came from this peer: the one that its address names, or a successor that the peer itself owns.
fn network_of(contact: &Contact, text: &str) -> Result<Network, Failure> {
    let address = &contact.address;
    let network = genesis::parse(Path::new(address), text)?;
    let is_owner = network.owner() == Some(contact.peer);
    let is_meant =
        |named| named == network.id() || is_owner && network.genesis().follows.contains(&named);
    if !contact.network.is_none_or(is_meant) {
        let text = format!(
            "the peer at {address} belongs to network {}, not to the one you named",
            network.id()
        );
        return Err(Failure::new(Kind::Configuration, text));
    }
    Ok(network)
}

/// Gets the genesis from one of these peers, and creates what is missing of the folder.
async fn make(
    folder: &Folder,
    contacts: &[Contact],
    listen: &[String],
) -> Result<Option<Port>, Failure> {
    let key = match folder.key().exists() {
        true => SecretKey::read(&folder.key())?,
        false => SecretKey::generate()?,
    };
    let Some((network, contact)) = ask(contacts.iter().collect(), Some(&key)).await? else {
        return Ok(None);
    };
    tracing::info!(network = %network.id(), name = network.genesis().name, "joining");
    folder.create()?;
    if !folder.key().exists() {
        key.write(&folder.key())?;
    }
    let mut chosen = None;
    if !folder.config().exists() {
        if listen.is_empty() {
            chosen = Some(free_addresses(&network).map_err(|error| {
                let text =
                    format!("found no address to listen on ({error}); name one with --listen");
                Failure::new(Kind::Configuration, text)
            })?);
        }
        let contact = Contact {
            network: None,
            ..contact.clone()
        };
        let config = Configuration {
            listen: chosen.as_ref().map_or(listen, |(found, _)| found),
            join: [contact.to_string()],
        };
        // Our own types all have a form in TOML.
        write(
            &folder.config(),
            &toml::to_string(&config).unwrap_or_default(),
        )?;
    }
    // Last, so that the next try begins anew if anything fails.
    write(&folder.genesis(), &genesis::to_text(&network))?;
    Ok(chosen.map(|(_, port)| port))
}

/// All addresses of this machine, with a port that is free for both protocols. A network that lies on one machine stays there.
fn free_addresses(network: &Network) -> io::Result<(Vec<String>, Port)> {
    let founders = network.genesis().founders.iter();
    let mut there = founders.flat_map(|founder| &founder.addresses);
    let inside = there
        .clone()
        .next()
        .filter(|_| there.all(|one| is_loopback(one)));
    let inside = inside
        .and_then(|address| socket_of(address))
        .map(ip_towards)
        .transpose()?;
    let here = inside.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    let port = Port::choose(here)?;
    let found = match inside {
        Some(here) => addresses(here, port.number),
        None => all_addresses(port.number),
    };
    Ok((found, port))
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    disk::write(path, text)
        .map_err(|error| Failure::new(Kind::Failed, format!("{}: {error}", path.display())))
}
