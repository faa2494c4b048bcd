//! The settings of a node: command line over environment over file over default.

// Comments here are help texts, in which URLs are examples.
#![allow(rustdoc::bare_urls)]

use super::{
    Allowance, ConfigFile, HostName, LogFormat, Origin, Rate, Visitors, file::check_level,
    parse_address, parse_contact, parse_listener,
};
use crate::{
    config::uri::StreamUri,
    driver::RELAY_BITS_PER_S,
    storage::data::{Contact, Invitation},
};
use clap::{Args, builder::FalseyValueParser};
use hamlet_base::error::{Failure, Kind};
use hamlet_transport::TransportKind;
use std::{
    net::{Ipv4Addr, SocketAddr, SocketAddrV4},
    path::PathBuf,
};

/// The default address of a node's page, players and commands.
pub const DEFAULT_HTTP: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 8420));
/// The default log level.
pub const DEFAULT_LOG: &str = "info";

/// Settings on the command line and in the environment; both override the file.
#[derive(Args, Clone, Debug, Default)]
pub struct Overrides {
    /// Address to listen on for other peers [default: this peer's addresses in the genesis]; may be repeated
    #[arg(
        long,
        env = "HAMLET_LISTEN",
        value_name = "MULTIADDRESS",
        value_parser = parse_listener,
        value_delimiter = ','
    )]
    pub listen: Vec<String>,
    /// Address that others are to reach this peer at, such as that of a NAT which forwards a port; may be repeated
    /// [default: where others see it]
    #[arg(
        long,
        env = "HAMLET_ADDRESS",
        value_name = "MULTIADDRESS",
        value_parser = parse_address,
        value_delimiter = ','
    )]
    pub address: Vec<String>,
    /// Protocol to try first with peers that offer both: quic or tcp [default: quic]
    #[arg(long, env = "HAMLET_PREFER", value_name = "PROTOCOL", value_parser = parse_protocol)]
    pub prefer: Option<TransportKind>,
    /// Address of the page, players and commands; port 0 picks a free port. Unless it is a loopback address, every request needs the token in
    /// the file `token` of the data folder [default: 127.0.0.1:8420]
    #[arg(long, env = "HAMLET_HTTP", value_name = "ADDRESS", value_parser = parse_http)]
    pub http: Option<SocketAddr>,
    /// Ask for that token on a loopback address too. Networks with invitations, topics and nodes behind a reverse proxy always do
    #[arg(long, env = "HAMLET_REQUIRE_TOKEN", value_parser = FalseyValueParser::new())]
    pub require_token: bool,
    /// Accept tokens, the admin key and the links of a private channel over plain HTTP from the Internet, where others can read them; and plain RTMP too
    #[arg(long, env = "HAMLET_PLAIN_HTTP", value_parser = FalseyValueParser::new())]
    pub plain_http: bool,
    /// Host name under which a reverse proxy serves the node, for example tv.example.org; may be repeated
    #[arg(
        long,
        env = "HAMLET_ALLOW_HOST",
        value_name = "HOST",
        value_delimiter = ','
    )]
    pub allow_host: Vec<HostName>,
    /// Web site whose pages may embed the player and read streams, for example https://my.site; may be repeated
    #[arg(
        long,
        env = "HAMLET_ALLOW_ORIGIN",
        value_name = "SITE",
        value_delimiter = ','
    )]
    pub allow_origin: Vec<Origin>,
    /// Number of the cluster whose operators add this peer, in networks that peers cannot join by themselves
    #[arg(long, env = "HAMLET_CLUSTER", value_name = "NUMBER")]
    pub cluster: Option<u64>,
    /// Peer to join the network through: the stream's address that `hamlet live` or `hamlet network init` printed, KEY@MULTIADDRESS, or a multiaddress
    /// with /p2p/; may be repeated. If it is away, the node waits for it
    #[arg(
        long,
        env = "HAMLET_JOIN",
        value_name = "CONTACT",
        value_parser = parse_contact,
        value_delimiter = ','
    )]
    pub join: Vec<Contact>,
    /// Receive this stream from the start, so that players need not wait for it; may be repeated
    #[arg(long, env = "HAMLET_PLAY", value_name = "URI", value_delimiter = ',')]
    pub play: Vec<StreamUri>,
    /// Only watch, and relay nothing: for peers whose upload is slower than the stream. Such a peer gets the upload that others have to spare
    #[arg(long, env = "HAMLET_WATCH_ONLY", value_parser = FalseyValueParser::new())]
    pub watch_only: bool,
    /// Highest upload to all peers and viewers together, for example 20Mbit [default: unlimited]
    #[arg(long, env = "HAMLET_UPLOAD_LIMIT", value_name = "RATE")]
    pub upload_limit: Option<Rate>,
    /// Highest rate that is relayed between peers that NAT keeps apart, for example 5Mbit, or off [default: 2Mbit]
    #[arg(long, env = "HAMLET_RELAY", value_name = "RATE")]
    pub relay: Option<Allowance>,
    /// Viewer limit for links, within the upload limit. Sources that are connected with this node name it in their links [default for `live`: what the uplink carries]
    #[arg(long, env = "HAMLET_VIEWERS", value_name = "NUMBER")]
    pub viewers: Option<u16>,
    /// Web address at which browsers reach this node, for example https://tv.example.org or https://example.org/tv [default: the first of --allow-host, or --http]
    #[arg(long, env = "HAMLET_SITE", value_name = "SITE", value_parser = Origin::with_path)]
    pub site: Option<Origin>,
    /// Loopback address at which Kafka's clients read and write topics, for example 127.0.0.1:9092. They need SASL/PLAIN, with the data folder's file `token` as the password
    #[arg(long, env = "HAMLET_KAFKA", value_name = "ADDRESS", value_parser = parse_http)]
    pub kafka: Option<SocketAddr>,
    /// Let Kafka's clients in without a password: every account on this machine can then read and write topics
    #[arg(long, env = "HAMLET_KAFKA_OPEN", value_parser = FalseyValueParser::new())]
    pub kafka_open: bool,
    /// Such addresses of all nodes that stand in for each other, the same at each, as their tokens have to be; clients use the lowest that has a quorum
    #[arg(long, env = "HAMLET_KAFKA_BROKERS", value_name = "ADDRESSES", value_parser = parse_http, value_delimiter = ',')]
    pub kafka_brokers: Vec<SocketAddr>,
    /// How long topics keep their records if Kafka's clients create them, for example 7d [default: for ever]
    #[arg(long, env = "HAMLET_KAFKA_KEEP", value_name = "TIME", value_parser = super::time::parse_retention)]
    pub kafka_keep: Option<std::time::Duration>,
    /// Certificate with which the page and links are served by HTTPS, as a PEM file; read again when it changes
    #[arg(long, env = "HAMLET_TLS_CERT", value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,
    /// Private key of that certificate
    #[arg(long, env = "HAMLET_TLS_KEY", value_name = "FILE")]
    pub tls_key: Option<PathBuf>,
    /// Do not ask the router to forward the ports on which the peer listens
    #[arg(long, env = "HAMLET_NO_UPNP", value_parser = FalseyValueParser::new())]
    pub no_upnp: bool,
}

/// The files of a certificate, as those who issue certificates write them (PEM).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The certificate, and those that vouch for it.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

/// The settings of a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// Addresses to listen on, as multiaddresses; `None` for those in the genesis.
    pub listen: Option<Vec<String>>,
    /// The addresses that others are told.
    pub addresses: Vec<String>,
    /// The protocol that is tried first.
    pub prefer: TransportKind,
    /// The address of the page, players and commands.
    pub http: SocketAddr,
    /// Who may send requests there.
    pub visitors: Visitors,
    /// The cluster whose operators add this peer, if it is not a founder.
    pub cluster: Option<u64>,
    /// The peer's invitation, if the network needs one.
    pub invitation: Option<Invitation>,
    /// Peers to join the network through.
    pub join: Vec<Contact>,
    /// Streams to receive from the start.
    pub play: Vec<StreamUri>,
    /// Whether the peer only watches.
    pub watch_only: bool,
    /// The highest upload to all peers together.
    pub upload_limit: Option<Rate>,
    /// The most that is forwarded between peers that cannot reach each other.
    pub relay: Allowance,
    /// Whether the router is asked to forward the ports.
    pub upnp: bool,
    /// How many may watch here by links.
    pub viewers: Option<u16>,
    /// The web address at which others reach the node.
    pub site: Option<Origin>,
    /// The address for Kafka's clients.
    pub kafka: Option<SocketAddr>,
    /// Whether they need no password.
    pub kafka_open: bool,
    /// Those of nodes that stand in for this one.
    pub kafka_brokers: Vec<SocketAddr>,
    /// The retention of topics that Kafka's clients create.
    pub kafka_keep: Option<std::time::Duration>,
    /// The certificate for HTTPS.
    pub tls_cert: Option<PathBuf>,
    /// Its key.
    pub tls_key: Option<PathBuf>,
}

impl Settings {
    /// The files for HTTPS, if it is wanted.
    ///
    /// # Errors
    /// If one of the two is missing.
    pub fn certificate(&self) -> Result<Option<CertificateFiles>, Failure> {
        match (&self.tls_cert, &self.tls_key) {
            (None, None) => Ok(None),
            (Some(certificate), Some(key)) => Ok(Some(CertificateFiles {
                certificate: certificate.clone(),
                key: key.clone(),
            })),
            _ => {
                let text = "tls_cert and tls_key belong together: name both files";
                Err(Failure::new(Kind::Configuration, text))
            }
        }
    }

    /// Combines overrides, file and defaults, in this order.
    pub fn resolve(overrides: &Overrides, file: ConfigFile) -> Settings {
        fn given<T: Clone>(list: &[T]) -> Option<Vec<T>> {
            (!list.is_empty()).then(|| list.to_vec())
        }
        Settings {
            listen: given(&overrides.listen).or(match file.join.is_empty() {
                true => file.listen,
                false => file.listen.map(super::listeners::of_joined),
            }),
            addresses: given(&overrides.address).unwrap_or(file.addresses),
            prefer: overrides.prefer.or(file.prefer).unwrap_or_default(),
            http: overrides.http.or(file.http).unwrap_or(DEFAULT_HTTP),
            visitors: Visitors {
                require_token: overrides.require_token || file.visitors.require_token,
                plain_http: overrides.plain_http || file.visitors.plain_http,
                hosts: given(&overrides.allow_host).unwrap_or(file.visitors.hosts),
                origins: given(&overrides.allow_origin).unwrap_or(file.visitors.origins),
            },
            cluster: overrides.cluster.or(file.cluster),
            invitation: file.invitation,
            join: given(&overrides.join).unwrap_or(file.join),
            play: given(&overrides.play).unwrap_or(file.play),
            watch_only: overrides.watch_only || file.watch_only.unwrap_or_default(),
            upload_limit: overrides.upload_limit.or(file.upload_limit),
            kafka_keep: overrides.kafka_keep.or(file.kafka_keep),
            kafka: overrides.kafka.or(file.kafka),
            kafka_open: overrides.kafka_open || file.kafka_open.unwrap_or_default(),
            kafka_brokers: given(&overrides.kafka_brokers).unwrap_or(file.kafka_brokers),
            viewers: overrides.viewers.or(file.viewers),
            site: overrides.site.clone().or(file.site),
            tls_cert: overrides.tls_cert.clone().or(file.tls_cert),
            tls_key: overrides.tls_key.clone().or(file.tls_key),
            upnp: !overrides.no_upnp && file.upnp.unwrap_or(true),
            relay: (overrides.relay.or(file.relay)).unwrap_or(Allowance {
                rate: Some(Rate {
                    bits_per_s: RELAY_BITS_PER_S,
                }),
            }),
        }
    }
}

/// Log settings on the command line and in the environment.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Logs")]
pub struct LogSettings {
    /// How much to log on standard error: error, warn, info, debug or trace, also for single modules [default: info]
    #[arg(long, env = "HAMLET_LOG", value_name = "LEVEL", global = true, hide_short_help = true, value_parser = parse_level)]
    pub log: Option<String>,
    /// Format of log lines [default: text]
    #[arg(
        long,
        env = "HAMLET_LOG_FORMAT",
        value_name = "FORMAT",
        global = true,
        hide_short_help = true
    )]
    pub log_format: Option<LogFormat>,
}

/// Reads the name of a protocol between peers.
///
/// # Errors
/// If there is none of this name.
pub fn parse_protocol(text: &str) -> Result<TransportKind, &'static str> {
    match text {
        "quic" => Ok(TransportKind::Quic),
        "tcp" => Ok(TransportKind::Tcp),
        _ => Err("write quic or tcp"),
    }
}

fn parse_http(text: &str) -> Result<SocketAddr, String> {
    text.parse()
        .map_err(|_| "write an address and a port, for example 127.0.0.1:8420".to_owned())
}

fn parse_level(text: &str) -> Result<String, String> {
    check_level(text).map(|()| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn overrides_go_before_the_file_and_the_file_before_defaults() {
        let text = "http = \"127.0.0.1:1\"\nprefer = \"tcp\"";
        let file = ConfigFile::parse(Path::new("f"), text).unwrap();
        let overrides = Overrides {
            http: Some("127.0.0.1:2".parse().unwrap()),
            ..Overrides::default()
        };
        let settings = Settings::resolve(&overrides, file);
        assert_eq!(settings.http.port(), 2);
        assert_eq!(settings.prefer, TransportKind::Tcp);
        assert_eq!(settings.upload_limit, None);
        let settings = Settings::resolve(&Overrides::default(), ConfigFile::default());
        assert_eq!(settings.http, DEFAULT_HTTP);
    }
}
