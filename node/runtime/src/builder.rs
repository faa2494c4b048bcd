//! The options of a node, and the three ways to start one.

use crate::{founding::NewNetwork, guard, join, running::Node, start::Http, testbed::Testbed};
use hamlet_base::error::{Failure as Error, Kind};
use hamlet_peer::{
    config::{ConfigFile, Overrides, Rate, Settings, parse_address, parse_contact, parse_listener},
    storage::data::{Folder, SecretKey},
};
use std::{collections::BTreeSet, fmt, fs, net::SocketAddr, path::PathBuf};

/// Starts a [`Node`]: it [creates](Builder::create) a network, [joins](Builder::join) one, or [opens](Builder::open) a data
/// folder that has one.
///
/// What is not set here is read from `hamlet.toml` in the data folder, except for `http`; environment variables are not read.
/// Options are not stored, so set them at every start. Only the first [`join`](Builder::join) stores where the node listens.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    folder: Folder,
    overrides: Overrides,
    invitation: Option<String>,
    #[doc(hidden)]
    pub testbed: Option<Testbed>,
}

impl Node {
    /// A builder for the node of this data folder, which holds its key, its network's genesis and its state.
    pub fn builder(folder: impl Into<PathBuf>) -> Builder {
        Builder {
            folder: Folder::at(folder),
            overrides: Overrides::default(),
            invitation: None,
            testbed: None,
        }
    }
}

impl Builder {
    /// Serves the page, players, the HTTP API and `hamlet` commands at this address; port 0 picks a free port. By default there
    /// is no HTTP server, and commands do not find the node. After `hamlet leave` the node stops: subscriptions end, and calls
    /// fail. Its folder is free once it is dropped.
    pub fn http(mut self, address: impl Into<SocketAddr>) -> Builder {
        self.overrides.http = Some(address.into());
        self
    }

    /// Listens for other peers on this multiaddress, such as `/ip4/0.0.0.0/udp/4711/quic-v1`, instead of those that were chosen
    /// when the folder was created. May be repeated.
    pub fn listen(mut self, multiaddress: impl Into<String>) -> Builder {
        self.overrides.listen.push(multiaddress.into());
        self
    }

    /// Tells other peers this multiaddress, such as that of a NAT which forwards a port. May be repeated. By default they are
    /// told the reflexive address.
    pub fn external_address(mut self, multiaddress: impl Into<String>) -> Builder {
        self.overrides.address.push(multiaddress.into());
        self
    }

    /// Does not ask the router for a port mapping (PCP, NAT-PMP or UPnP).
    pub fn without_port_mapping(mut self) -> Builder {
        self.overrides.no_upnp = true;
        self
    }

    /// Limits the upload to all peers together.
    pub fn upload_limit(mut self, rate: Rate) -> Builder {
        self.overrides.upload_limit = Some(rate);
        self
    }

    /// Only receives, and relays nothing: for an uplink that is slower than the stream.
    pub fn watch_only(mut self) -> Builder {
        self.overrides.watch_only = true;
        self
    }

    /// Shows this [invitation](Node::invite) to the network. It is needed at every start.
    pub fn invitation(mut self, invitation: impl Into<String>) -> Builder {
        self.invitation = Some(invitation.into());
        self
    }

    /// The public key of the folder's peer, for which others write an invitation. Creates folder and key if they are missing.
    ///
    /// # Errors
    /// If the key cannot be read or written.
    pub fn key(&self) -> Result<String, Error> {
        let path = self.folder.key();
        if !path.exists() {
            self.folder.create()?;
            SecretKey::generate()?.write(&path)?;
        }
        Ok(SecretKey::read(&path)?.id().to_string())
    }

    /// Creates a network in the data folder, and starts its first node.
    ///
    /// # Errors
    /// If the folder has a network (the file `genesis.toml`) or a key already, the network's address would not lead to this
    /// node, or as [`open`](Builder::open). Then the folder is left as it was.
    pub async fn create(self, network: NewNetwork) -> Result<Node, Error> {
        let network = network.0;
        self.settings()?;
        if network.host.is_unspecified() {
            let text = "name the IP address at which others reach this node, which listens on all of its own anyway";
            return Err(wrong("host", text));
        }
        if network.port == 0 && !self.overrides.listen.is_empty() {
            let text = "name the address at which others reach this node too, with `NewNetwork::host` and `NewNetwork::port`";
            return Err(wrong("listen", text));
        }
        check_rate("max_rate", Some(network.max_rate))?;
        let folder = self.folder.clone();
        let before = entries(&folder);
        network.create(&folder)?;
        let started = self.open().await;
        if started.is_err()
            && let Ok(_lock) = guard::lock(&folder).await
        {
            for path in entries(&folder).difference(&before) {
                // What stays behind makes the next try fail with its name.
                let _ = fs::remove_file(path);
            }
        }
        started
    }

    /// Joins the network with this [address](Node::join_address), and creates the data folder if it is missing. The first time
    /// it waits for as long as the source is away; `tokio::time::timeout` bounds that.
    ///
    /// # Errors
    /// If the address is wrong, the folder belongs to another network, the peer is not admitted, or as [`open`](Builder::open).
    pub async fn join(mut self, address: &str) -> Result<Node, Error> {
        let contact = parse_contact(address).map_err(|error| Error::new(Kind::Input, error))?;
        let known = self.settings()?.join;
        self.overrides.join.push(contact);
        let _port = join::prepare(
            &self.folder,
            &self.overrides.join,
            &known,
            &self.overrides.listen,
        )
        .await?;
        self.open().await
    }

    /// Starts the node of a data folder that has a network: one from [`create`](Builder::create) or [`join`](Builder::join),
    /// or from `hamlet network new`.
    ///
    /// # Errors
    /// If an option or a file in the folder is wrong, or the folder or a port is in use.
    pub async fn open(self) -> Result<Node, Error> {
        let http = self.overrides.http.map_or(Http::Off, |_| Http::Served);
        let (testbed, settings) = (self.testbed.as_ref(), self.settings()?);
        let mut node = Node::start_on(testbed, &self.folder, &settings, http).await?;
        node.guard.stop_after_leaving();
        Ok(node)
    }

    /// The options, checked, over those of the folder.
    fn settings(&self) -> Result<Settings, Error> {
        check_rate("upload_limit", self.overrides.upload_limit)?;
        for address in &self.overrides.listen {
            parse_listener(address).map_err(|error| wrong("listen", error))?;
        }
        for address in &self.overrides.address {
            parse_address(address).map_err(|error| wrong("external_address", error))?;
        }
        let path = self.folder.config();
        let mut file = match path.exists() {
            true => ConfigFile::read(&path)?,
            false => ConfigFile::default(),
        };
        if let Some(text) = &self.invitation {
            file.invitation = Some(text.parse().map_err(|error| wrong("invitation", error))?);
        }
        Ok(Settings::resolve(&self.overrides, file))
    }
}

fn wrong(option: &str, error: impl fmt::Display) -> Error {
    Error::new(Kind::Input, format!("{option}: {error}"))
}

fn check_rate(option: &str, rate: Option<Rate>) -> Result<(), Error> {
    match rate {
        Some(Rate { bits_per_s: 0 }) => Err(wrong(option, "a rate is at least 1 bit/s")),
        _ => Ok(()),
    }
}

/// The files in a folder; none if it is missing.
fn entries(folder: &Folder) -> BTreeSet<PathBuf> {
    let all = fs::read_dir(folder.path()).into_iter().flatten().flatten();
    all.map(|entry| entry.path()).collect()
}
