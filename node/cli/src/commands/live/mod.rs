//! `hamlet live`

mod acme;
mod addresses;
mod announce;
mod checkup;
#[allow(clippy::disallowed_methods)]
pub(super) mod file;
pub(super) mod host;
mod https;
mod listen;
mod main_link;
mod on_show;
mod reach;
mod shows;

use super::{
    diagnoses, folder::FolderArguments, logs, node::ServingArguments, source::SourceArguments,
};
use crate::front::{FrontAddress, Takers};
use acme::{Challenge, Named, Store};
use axum::http::Uri;
use clap::{Arg, Args, builder::FalseyValueParser};
use futures::future::OptionFuture;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_channel::{
    channel::{Channel, Options, Switch, parse_title, tunnel::parse_tunnel},
    chat::Room,
    routes::channel,
    streaming::Streaming,
    tickets::most_viewers,
};
use hamlet_http::{Server, plain::Route, proxy::parse_network};
use hamlet_overlay::base::identity::{Ed25519Signer, PeerId};
use hamlet_peer::{
    config::{ConfigFile, LogSettings, Origin, Overrides, Rate, Settings, network::Admit},
    storage::data::{Folder, FolderError, SecretKey, genesis},
    tls::Certificate,
};
use hamlet_runtime::{
    founding::Founding,
    running::Node,
    start::Http,
    status::{Status, StreamStatus},
};
use hamlet_tabs::control::FLOOR_BITS_PER_S;
use hamlet_transport::swarm::{explain, is_local, passed::Passed};
use hamlet_video::{
    ingest::{
        ffmpeg::{Ffmpeg, FfmpegError},
        live::Encryption,
        lowering::{Lowering, Viewers},
    },
    playback::adaptive,
};
use host::Host;
use ipnet::IpNet;
use listen::WebAddress;
use main_link::MainLink;
use reach::{Layout, Reachability, Router, consent};
use shows::Shows;
use std::{
    collections::BTreeMap,
    future::pending,
    io,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{net::TcpListener, sync::watch};
use tracing::{info, warn};

/// A lower upload limit or rate, in bits per second, has most likely lost its unit.
const LEAST_UPLOAD: u64 = 100_000;

/// How long the addresses wait for the router's first answer, and `--on-show` for the https link. A later link is printed.
const PRINT_TIMEOUT: Duration = Duration::from_secs(1);
const ON_SHOW_TIMEOUT: Duration = Duration::from_secs(30);

const EXAMPLES: &str = "\
Examples:
  hamlet live --title 'Friday night'        waits for OBS, or for a browser with a camera
  hamlet live --chat --keep-shows 5         with a chat and recordings
  hamlet live --private                     only for those who have a secret link
  hamlet live --tunnel https://desk.example.net    without an open port
  hamlet live --clip                        a test video
  hamlet live film.mp4 --qualities 720p,360p --keep 2h
  hamlet live --host tv.example.org --acme --rtmp 0.0.0.0:1935     on a server";

/// What `-h` shows, in a line each: with these it fits a terminal of 80 by 24.
const FOR_STREAMERS: [(&str, &str); 13] = [
    (
        "input",
        "File or address to publish [default: OBS, or a browser's camera]",
    ),
    ("clip", "Show a test video"),
    ("qualities", "Offer these qualities, such as 720p,360p"),
    ("title", "Title of the show"),
    ("private", "Only for viewers who have a secret link"),
    ("forward_ports", "Have the router open it to the Internet"),
    ("chat", "Let viewers chat"),
    ("keep_shows", "Record, and keep this many shows"),
    ("host", "Name or IP address that viewers open"),
    ("acme", "Get a certificate, for an https link"),
    ("rtmp", "Address for OBS on another machine"),
    ("folder", "Data folder of the channel"),
    ("upload_limit", "Highest upload, such as 20Mbit"),
];

/// Leaves an option's whole text, and its environment variable, to `--help`.
fn shorten_help(option: Arg) -> Arg {
    let Some((_, short)) = FOR_STREAMERS.iter().find(|it| option.get_id() == it.0) else {
        return option.hide_short_help(true);
    };
    let mut long = option
        .get_help()
        .map(ToString::to_string)
        .unwrap_or_default();
    long.extend(
        option
            .get_env()
            .map(|it| format!("\n\n[env: {}]", it.display())),
    );
    option
        .help(short)
        .long_help(long)
        .hide_env(true)
        .help_heading(None)
}

/// Go live: run a channel, and print the link to watch it
///
/// The first time, this creates a network that anybody may join, unless it is --private. It runs the node until Ctrl-C, serves the channel's page, and
/// publishes the input. It also takes an encoder such as OBS, and a browser with a camera: whoever begins to send takes over until it stops. Between
/// shows the page says when the last one ended. The same command always gives the same addresses. Their secrets are printed only to a terminal;
/// `hamlet channel --addresses` shows them too. Behind a router, it asks once whether to open the channel to the Internet, with an https link.
///
/// Inputs are those of `hamlet publish`. The admin page that it prints has the show's health, your profile and moderation. Options can also stand in
/// hamlet.toml, below `[live]`: see `hamlet config example`.
#[derive(Args, Debug)]
#[command(after_help = "Example: hamlet live --title 'Friday night' --chat --keep-shows 5", after_long_help = EXAMPLES, mut_arg("repeat", |repeat| repeat.requires("input")), mut_args(shorten_help))]
pub(super) struct Arguments {
    #[command(flatten)]
    source: SourceArguments,
    /// Title of the show [default: the last one]
    #[arg(long, value_name = "TEXT", value_parser = parse_title, allow_hyphen_values = true)]
    title: Option<String>,
    /// Create a private channel: viewers need a secret link, and nodes an invitation. It stays private for good. See `hamlet link`
    #[arg(long)]
    private: bool,
    /// Replace the keys of OBS, the camera, the chat overlay and the admin page, and revoke the moderators' link. Viewers' links stay
    #[arg(long)]
    new_keys: bool,
    /// Open the admin page in a browser
    #[arg(long)]
    open: bool,
    /// Open the channel to the Internet without the question: ask the router to forward its ports. For HTTPS, use --acme
    #[arg(long, env = "HAMLET_FORWARD_PORTS", value_parser = FalseyValueParser::new())]
    forward_ports: bool,
    /// Let viewers chat; you moderate on the admin page
    #[arg(long)]
    chat: bool,
    /// Run this program when a show begins and when it is over, with HAMLET_EVENT (begin or end), HAMLET_TITLE, HAMLET_LINK and HAMLET_SOURCE. No shell reads it
    #[arg(long, value_name = "COMMAND", value_parser = on_show::parse_program)]
    on_show: Option<PathBuf>,
    #[command(flatten)]
    serving: ServingArguments,
    /// Never lower the bit rate. Otherwise ffmpeg encodes the video anew while the upload does not carry it to all
    #[arg(long)]
    fixed_rate: bool,
    /// Lower the bit rate no further than this; then newcomers wait [default: 400kbit]
    #[arg(long, value_name = "RATE", value_parser = parse_min_rate)]
    min_rate: Option<Rate>,
    /// Keep the page's tabs from relaying to each other, so that viewers do not learn each other's IP addresses
    #[arg(long)]
    server_only: bool,
    /// Let this node serve the channel's viewers too, while it is connected and sets --viewers. It learns their IP addresses. May be repeated
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    with: Vec<PeerId>,
    /// IP address or DNS name at which others reach this machine [default: its own IP address]
    #[arg(long, value_name = "HOST")]
    host: Option<Host>,
    /// Serve HTTPS: get and renew a certificate from Let's Encrypt, whose terms of service you thereby accept, and who publishes it. One for a DNS name in --host needs port 80. Otherwise it is for your public IP address, needs port 443 or 80 for a moment, and implies --forward-ports
    #[arg(long)]
    acme: bool,
    /// ACME directory of the certificate authority
    #[arg(long, env = "HAMLET_ACME_DIRECTORY", value_name = "URL", default_value = acme::LETS_ENCRYPT, value_parser = acme::parse_directory)]
    acme_directory: Uri,
    /// Public https address of a tunnel whose program runs on this machine, and leads to the page's port. The page is then served only on 127.0.0.1, unless --web-listen says otherwise
    #[arg(long, env = "HAMLET_TUNNEL", value_name = "URL", value_parser = parse_tunnel)]
    tunnel: Option<Origin>,
    /// Let viewers come through a friend's `hamlet front`, which prints this secret address. The channel needs no open port, and gets a certificate for the front's IP address
    #[arg(
        long,
        env = "HAMLET_FRONT",
        value_name = "ADDRESS",
        hide_env_values = true
    )]
    front: Option<FrontAddress>,
    /// Reverse proxy whose X-Forwarded-For names the viewer: an IP address, or a network such as 10.0.0.0/8. May be repeated
    #[arg(long, env = "HAMLET_TRUSTED_PROXY", value_name = "ADDRESS", value_delimiter = ',', value_parser = parse_network)]
    trusted_proxy: Vec<IpNet>,
    /// Port of the channel's page: TCP, and UDP for STUN [default: 8480; 443 with --acme for a DNS name]
    #[arg(long, value_name = "PORT")]
    web_port: Option<u16>,
    /// Serve the page only on this IP address, for example 127.0.0.1 behind a reverse proxy. STUN stays on all [default: all addresses]
    #[arg(long, env = "HAMLET_WEB_LISTEN", value_name = "ADDRESS")]
    web_listen: Option<WebAddress>,
    /// Port for viewers who run a node, both UDP and TCP. It is chosen once, when the network is created [default: 4711]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Port on 127.0.0.1 to which OBS sends
    #[arg(long, value_name = "PORT", default_value_t = 1935, value_parser = clap::value_parser!(u16).range(1..))]
    rtmp_port: u16,
    /// Address to which OBS on another machine sends, for example 0.0.0.0:1935. With a certificate it takes RTMPS, and from the Internet only that
    #[arg(long, value_name = "ADDRESS", value_parser = parse_rtmp, conflicts_with = "rtmp_port")]
    rtmp: Option<SocketAddr>,
    /// Write the addresses as JSON to this file, instead of printing them; - is standard output
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    #[command(flatten)]
    folder: FolderArguments,
    #[command(flatten, next_help_heading = "Node")]
    overrides: Overrides,
}

#[expect(clippy::disallowed_methods, reason = "only at the start")]
pub(super) async fn run(log: &LogSettings, given: &file::CommandLine) -> Result<(), Failure> {
    let arguments = given.resolve()?;
    logs::begin(log, &arguments.folder.config()?);
    let interrupted = signals::interrupted();
    refuse_running(&arguments.folder.folder())?;
    arguments.refuse_shared_port()?;
    arguments.refuse_second_site()?;
    arguments.is_private()?;
    let misnamed = arguments.folder.config_path().with_added_extension("txt");
    if misnamed.exists() {
        warn!("{} is not read; save it without .txt", misnamed.display());
    }
    let acme = arguments.acme()?;
    let (listener, address) = arguments.listen()?;
    let forwarding = watch::Sender::new(false);
    let layout = Layout::of(&arguments, address.port()).await?;
    let router = Router::new(&layout, acme.is_some());
    let passed = Passed::default();
    let http = Http::ForCommands {
        passed: passed.clone(),
        of_viewers: address,
        forwards_ports: forwarding.subscribe(),
    };
    let mut running = None;
    let new_hook = |it| on_show::Hook::new(it, &arguments.folder.folder());
    let mut hook = arguments.on_show.as_deref().map(new_hook);
    let channel = async {
        let (node, settings) = running.insert(arguments.start(http, &layout, acme.as_ref()).await?);
        let renewal = async {
            match &acme {
                Some(acme) => acme.renew(node.parts().streaming.diagnoses()).await,
                None => pending().await,
            }
        };
        tokio::select! {
            ended = arguments.serve(node, settings, (listener, passed), (&layout, &router), forwarding, hook.as_mut()) => ended,
            never = renewal => never,
            () = node.parts().left.notified() => Ok(()),
        }
    };
    let ended = tokio::select! {
        ended = channel => ended,
        interrupted = interrupted => interrupted.map_err(|error| Failure::new(Kind::Failed, error)),
    };
    let shutdown = OptionFuture::from(running.map(|(node, _)| node.shutdown()));
    tokio::join!(
        shutdown,
        OptionFuture::from(hook.map(on_show::Hook::finish))
    );
    router.close().await;
    ended
}

impl Arguments {
    fn host(&self) -> Host {
        self.host.clone().unwrap_or_else(Host::this)
    }

    /// The port for peers, if the network is still to be created.
    fn new_peer_port(&self) -> u16 {
        self.port.unwrap_or(4711)
    }

    /// Whether the folder's channel is private, or the new one is to be.
    #[expect(clippy::disallowed_methods, reason = "only at the start")]
    fn is_private(&self) -> Result<bool, Failure> {
        let folder = self.folder.folder();
        if !folder.genesis().exists() {
            return Ok(self.private);
        }
        let is_private = genesis::is_private(&folder.genesis())?;
        if self.private && !is_private {
            let text = format!(
                "the network in {} was created without --private, and cannot be made private: its viewers' nodes and tickets would stay valid. Create a private channel in a new folder: hamlet live --private --folder FOLDER",
                folder.path().display()
            );
            return Err(Failure::new(Kind::Configuration, text));
        }
        Ok(is_private)
    }

    fn settings(&self) -> Result<Settings, Failure> {
        Ok(Settings::resolve(&self.overrides, self.folder.config()?))
    }

    fn acme_store(&self) -> Store {
        Store::of(&self.folder.folder(), &self.acme_directory)
    }

    /// What keeps the certificate for a DNS name, if there is to be one.
    fn acme(&self) -> Result<Option<Named>, Failure> {
        let settings = self.settings()?;
        self.check_acme(&settings)?;
        let Some(name) = self.acme_name() else {
            return Ok(None);
        };
        let site = settings
            .site
            .unwrap_or(self.host().site(self.web_port(), true)?);
        Named::start(self.acme_store(), name, site).map(Some)
    }

    /// Otherwise the second would blame another program.
    fn refuse_shared_port(&self) -> Result<(), Failure> {
        let ports = [
            ("--web-port", Some(self.web_port())),
            ("--port", self.port),
            ("--http", Some(self.settings()?.http.port())),
            (
                "RTMP",
                (!self.source.clip && self.source.input.is_none())
                    .then(|| self.rtmp.map_or(self.rtmp_port, |it| it.port())),
            ),
            ("--acme", self.acme_name().map(|_| Challenge::Http.port())),
        ];
        let mut taken = BTreeMap::new();
        for (option, port) in ports {
            if let Some(port @ 1..) = port
                && let Some(other) = taken.insert(port, option)
            {
                return Err(Failure::new(
                    Kind::InUse,
                    format!("{other} and {option} both have port {port}; each needs its own"),
                ));
            }
        }
        Ok(())
    }

    /// The parser does not see the node's settings in the file.
    fn refuse_second_site(&self) -> Result<(), Failure> {
        let settings = self.settings()?;
        if self.tunnel.is_some()
            && (self.acme || settings.site.is_some() || settings.tls_cert.is_some())
        {
            let text = "a tunnel is the channel's site, and has its own certificate; leave out tunnel, or else acme, site and tls_cert (on the command line or in hamlet.toml)";
            return Err(Failure::new(Kind::Configuration, text));
        }
        let has_proxy = self.tunnel.is_some() || !self.trusted_proxy.is_empty();
        if self.front.is_some()
            && (has_proxy || settings.site.is_some() || settings.tls_cert.is_some())
        {
            let text = "a front is the channel's site, and its address is certified; leave out front, or else tunnel, trusted_proxy, site and tls_cert (on the command line or in hamlet.toml)";
            return Err(Failure::new(Kind::Configuration, text));
        }
        Ok(())
    }

    /// The DNS name for which a certificate is to be ordered.
    fn acme_name(&self) -> Option<&str> {
        match &self.host {
            Some(Host::Name(name)) if self.acme && self.front.is_none() => Some(name),
            _ => None,
        }
    }

    /// Refuses `--acme` beside options with which it cannot work.
    fn check_acme(&self, settings: &Settings) -> Result<(), Failure> {
        let has_certificate = settings.certificate()?.is_some();
        let is_indirect = settings.site.is_some()
            || !self.trusted_proxy.is_empty()
            || self.web_ip().is_some_and(|it| it.is_loopback());
        let problem = match &self.host {
            _ if !self.acme => return Ok(()),
            _ if has_certificate => {
                "acme (on the command line or in hamlet.toml) gets a certificate of its own; leave it out, or tls_cert and tls_key"
            }
            _ if self.front.is_some() => return Ok(()),
            Some(Host::Name(_)) => return Ok(()),
            Some(Host::Ip(ip)) if is_local(*ip) => {
                "--acme certifies only a DNS name or a public IP address; name one with --host, or leave --host out"
            }
            _ if is_indirect => {
                "--acme certifies the IP address at which viewers reach this node directly; leave it out behind a reverse proxy, or name a DNS name with --host"
            }
            _ => return Ok(()),
        };
        Err(Failure::new(Kind::Configuration, problem))
    }

    /// Creates the network if the folder has none, and starts its node.
    #[expect(clippy::disallowed_methods, reason = "only at the start")]
    async fn start(
        &self,
        http: Http,
        layout: &Layout,
        acme: Option<&Named>,
    ) -> Result<(Node, Settings), Failure> {
        let (folder, host) = (self.folder.folder(), self.host());
        // First, since it fails on a wrong DNS record, which the genesis would keep.
        let certificate = match acme {
            Some(acme) => Some(acme.certificate().await?),
            None => None,
        };
        if !folder.genesis().exists() {
            let port = self.new_peer_port();
            // The network keeps it for good.
            let any = (Ipv4Addr::UNSPECIFIED, port);
            let free = UdpSocket::bind(any).and_then(|_| std::net::TcpListener::bind(any));
            free.map_err(|error| cannot_listen(&error, port, "--port"))?;
            let admit = if self.private {
                Admit::Invited
            } else {
                Admit::Open
            };
            let network = Founding {
                is_private: self.private,
                host: host.ip().await?,
                port,
                ..Founding::admitting(admit)
            };
            network.create(&folder)?;
            let path = folder.path().display();
            match self.private {
                true => info!("created a private channel in {path}"),
                false => {
                    info!("created a public channel in {path}: anybody who reaches it can watch")
                }
            }
        }
        let port = addresses::peer_port(&folder, self.port)?;
        let mut settings = self.settings()?;
        if let Some(file) = certificate {
            (settings.tls_cert, settings.tls_key) = (Some(file.clone()), Some(file));
        }
        // Creating the network has written its listeners there, whatever --config names.
        if settings.listen.is_none() && self.folder.config_path() != folder.config() {
            settings.listen = ConfigFile::read(&folder.config())
                .ok()
                .and_then(|it| it.listen);
        }
        let is_limited = settings.viewers.is_some();
        settings.viewers.get_or_insert_with(most_viewers);
        if let Some(limit) = settings
            .upload_limit
            .filter(|it| it.bits_per_s < LEAST_UPLOAD)
        {
            warn!(
                "an upload limit of {limit}/s is too low for any viewer; write its unit, for example 20Mbit"
            );
        }
        self.warn_of_bypass(&settings);
        settings.site = Some(layout.site.clone());
        if settings.addresses.is_empty() {
            settings.addresses.extend(self.front_multiaddress());
        }
        if settings.addresses.is_empty() && self.host.is_some() {
            settings.addresses = host.multiaddresses(port).into();
        }
        let node = Node::start(&folder, &settings, http).await?;
        if !is_limited {
            node.parts().streaming.tickets().follow_load();
        }
        Ok((node, settings))
    }

    fn signer(&self) -> Result<Ed25519Signer, Failure> {
        let key = SecretKey::read(&self.folder.folder().key())?;
        Ok(Ed25519Signer::from_secret(&key.secret()))
    }

    fn chat(&self, streaming: &Streaming) -> Result<Room, Failure> {
        let (folder, number) = (self.folder.folder(), addresses::own_stream(streaming)?);
        let stream = streaming.stream_for_tabs(number);
        let stream =
            stream.ok_or_else(|| Failure::new(Kind::Refused, "there is no such stream"))?;
        Ok(Room::open(
            folder.chat(),
            (stream, self.signer()?),
            streaming.chats().of(number),
            streaming.diagnoses(),
        ))
    }

    /// Runs the channel until a source that was named fails.
    #[expect(
        clippy::disallowed_methods,
        reason = "at the start, or off the runtime"
    )]
    async fn serve(
        &self,
        node: &Node,
        settings: &Settings,
        (listener, passed): (TcpListener, Passed),
        (layout, router): (&Layout, &Router),
        forwarding: watch::Sender<bool>,
        hook: Option<&mut on_show::Hook>,
    ) -> Result<(), Failure> {
        let (folder, streaming) = (self.folder.folder(), &node.parts().streaming);
        let stream = addresses::own_stream(streaming)?;
        if !self.source.has_qualities() {
            let (ffmpeg, diagnoses) = (Ffmpeg::new(&self.source.ffmpeg), streaming.diagnoses());
            let probed = ffmpeg.clone();
            tokio::spawn(async move {
                // A channel can do without ffmpeg until the rate has to be lowered.
                if let Err(error @ FfmpegError::NoEncoder(_)) = probed.probe("").await {
                    warn!("the bit rate cannot be lowered: {error}");
                }
            });
            let lowering = |viewers| Lowering::new(viewers, ffmpeg.clone(), diagnoses.clone());
            streaming.publisher().lower_by(lowering(Viewers::Nodes));
            let settings = adaptive::Settings {
                lowerings: [Viewers::TabsAndPlayers, Viewers::SlowLines].map(lowering),
                floor_bits_per_s: self.min_rate.map_or(FLOOR_BITS_PER_S, |it| it.bits_per_s),
                signer: self.signer()?,
            };
            streaming.adapt(stream, settings).await?;
        }
        let options = Options {
            is_private: self.is_private()?,
            relays: !self.server_only,
            chat: self.chat,
            recording: self.serving.retention().is_set(),
            offer_shows: self.serving.offer_shows,
            fixed_rate: self.fixed_rate,
            new_keys: self.new_keys,
            forward_ports: self.forward_ports || layout.must_certify && !layout.has_front,
            accepts_terms: layout.must_certify,
            has_front: layout.has_front,
        };
        let (channel, recordings) = Channel::open(
            &folder,
            stream,
            options,
            forwarding,
            self.chat(streaming)?,
            streaming.diagnoses(),
        )?;
        let channel = streaming.open_channel(channel);
        let tickets = streaming.tickets();
        let reach = Reachability::new(layout, router, streaming, self)?;
        tickets.choose(self.with.clone(), layout.needs_https);
        if channel.is_private() {
            tickets.set_own_link(stream, channel.own_link_id());
        }
        if let Some(title) = &self.title {
            // It is a valid title. If the disk refuses it, that becomes a diagnosis.
            let _ = channel.set_title(title);
        }
        if channel.is_on(Switch::Chat) {
            info!("the chat is on; moderate it on the admin page");
        } else if self.chat {
            info!("the chat is off; the admin page switches it on");
        }
        self.serving.apply(streaming, &folder).await?;
        // The first viewer need not wait for it.
        streaming.playback().receive(stream).await?;
        streaming.publisher().prepare();
        let certificate = match settings.certificate()? {
            Some(files) => Some(Certificate::read(files)?),
            None if layout.may_certify => Some(reach.responder.keyring.certificate()?),
            None => None,
        };
        let is_guarded = layout.has_certificate || layout.must_certify || channel.is_private();
        let encryption = Encryption {
            certificate: certificate.clone(),
            is_required: is_guarded && !settings.visitors.plain_http,
        };
        let shows = Shows::open(self, node, channel, recordings, encryption).await?;
        let (routes, sites) = (
            channel::routes(streaming.clone()),
            &settings.visitors.origins,
        );
        let route = Route {
            proxies: reach.tunnel.proxies(),
            proxy_encrypts: settings.site.as_ref().is_some_and(|it| it.is_secure()),
            allows_plain_http: settings.visitors.plain_http,
            serves_lan_plainly: layout.may_certify,
        };
        let challenges = reach.responder.routes().merge(reach.tunnel.routes());
        let server =
            Server::open_for_viewers(listener, certificate, sites, route, routes, challenges)?;
        let (main_link, encoder) = (MainLink::of(streaming), shows.encoder().cloned());
        let note_addresses =
            || self.note_addresses(streaming, settings, layout.web_port, encoder.as_ref());
        note_addresses()?;
        if self.open {
            addresses::open_admin_page(channel)?;
        }
        let announced = async {
            reach.settled(PRINT_TIMEOUT).await;
            let (mut outcome, mut printed) = (reach.outcome(), None);
            note_addresses()?;
            self.announce(streaming, &mut printed).await?;
            let again = async {
                while outcome.changed().await.is_ok() {
                    let announced = async {
                        note_addresses()?;
                        self.announce(streaming, &mut printed).await
                    };
                    if let Err(failure) = announced.await {
                        warn!("{failure}");
                    }
                }
            };
            let may_read = self.source.input.as_deref() != Some(Path::new("-"));
            tokio::select! {
                () = again => Ok(()),
                never = consent::ask(channel, may_read) => never,
            }
        };
        let takers = Takers {
            pages: server.passed(),
            peers: passed.sender(),
        };
        let status = async || Status::of(node.parts(), "").await.ok();
        let on_air = shows.on_air();
        let on_show = async {
            reach.settled(ON_SHOW_TIMEOUT).await;
            on_show::follow(hook, streaming, on_air).await
        };
        tokio::select! {
            failed = announced => failed,
            failure = shows.publish() => Err(failure),
            never = diagnoses::log(status, matters) => never,
            failure = reach.run(takers) => Err(failure),
            never = on_show => never,
            never = main_link.renew(streaming) => never,
            never = checkup::run(streaming, channel) => never,
            never = checkup::watch_disk(&folder, channel) => never,
        }
    }
}

/// Whether a stream's diagnosis is logged.
fn matters(stream: &StreamStatus) -> bool {
    stream.own
        && !stream
            .diagnosis
            .as_ref()
            .is_some_and(|it| it.reason.is_idle())
}

fn refuse_running(folder: &Folder) -> Result<(), Failure> {
    let Err(FolderError::InUse(path)) = folder.lock() else {
        return Ok(());
    };
    let text = format!(
        "{}: a node runs in this folder already; stop it first, change its title with `hamlet channel --title`, or name another --folder",
        path.display()
    );
    Err(Failure::new(Kind::InUse, text))
}

fn parse_min_rate(text: &str) -> Result<Rate, String> {
    match text.parse::<Rate>().map_err(|it| it.to_string())? {
        rate if rate.bits_per_s < LEAST_UPLOAD => {
            Err("that is too low for video; write its unit, as in 600kbit".to_owned())
        }
        rate => Ok(rate),
    }
}

fn parse_rtmp(text: &str) -> Result<SocketAddr, &'static str> {
    let address = text
        .trim()
        .parse::<SocketAddr>()
        .ok()
        .filter(|it| it.port() > 0);
    address.ok_or("write an IP address of this machine and a port; 0.0.0.0:1935 listens on all")
}

fn cannot_listen(error: &io::Error, port: u16, option: &str) -> Failure {
    let kind = match error.kind() {
        io::ErrorKind::AddrInUse => Kind::InUse,
        _ => Kind::Configuration,
    };
    Failure::new(
        kind,
        format!(
            "cannot listen on port {port}: {} ({option})",
            explain(error)
        ),
    )
}
