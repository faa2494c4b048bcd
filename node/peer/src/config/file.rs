//! The configuration file.

use super::{
    Allowance, Origin, Rate, Visitors, parse_address, parse_contact, parse_listener,
    time::parse_retention,
};
use crate::{
    config::uri::{ParseStreamUriError, StreamUri},
    storage::data::{Contact, Invitation},
};
use hamlet_base::text::{mistake::Mistake, read_text};
use hamlet_transport::TransportKind;
use serde::{Deserialize, Serialize};
use std::{
    io,
    net::SocketAddr,
    path::{Path, PathBuf},
};
use toml::Spanned;
use tracing_subscriber::EnvFilter;

/// An example with every setting, explained, and its default.
pub const EXAMPLE: &str = include_str!("example.toml");

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum LogFormat {
    /// Lines for people
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

/// The contents of a configuration file; settings that it leaves out are `None`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConfigFile {
    /// Addresses to listen on, as multiaddresses.
    pub listen: Option<Vec<String>>,
    /// The addresses that others are told.
    pub addresses: Vec<String>,
    /// The protocol that is tried first.
    pub prefer: Option<TransportKind>,
    /// The address of the page, players and commands.
    pub http: Option<SocketAddr>,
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
    pub watch_only: Option<bool>,
    /// The highest upload to all peers together.
    pub upload_limit: Option<Rate>,
    /// The most that is forwarded between peers that cannot reach each other.
    pub relay: Option<Allowance>,
    /// Whether the router is asked to forward the ports.
    pub upnp: Option<bool>,
    /// How many may watch here by links.
    pub viewers: Option<u16>,
    /// The web address at which others reach the node.
    pub site: Option<Origin>,
    /// The address for Kafka's clients.
    pub kafka: Option<SocketAddr>,
    /// Whether they need no password.
    pub kafka_open: Option<bool>,
    /// Those of nodes that stand in for this one.
    pub kafka_brokers: Vec<SocketAddr>,
    /// The retention of topics that Kafka's clients create.
    pub kafka_keep: Option<std::time::Duration>,
    /// The certificate for HTTPS.
    pub tls_cert: Option<PathBuf>,
    /// Its key.
    pub tls_key: Option<PathBuf>,
    /// How much is logged.
    pub log_level: Option<String>,
    /// The format of log lines.
    pub log_format: Option<LogFormat>,
}

/// A configuration file that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// It cannot be read.
    #[error("{}: {error}; `hamlet config example` prints an example", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// Something in it is wrong.
    #[error("{0}; see `hamlet config example`")]
    Mistake(#[from] Mistake),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    listen: Option<Vec<Spanned<String>>>,
    prefer: Option<TransportKind>,
    http: Option<SocketAddr>,
    address: Option<Vec<Spanned<String>>>,
    #[serde(default)]
    require_token: Switch,
    #[serde(default)]
    plain_http: Switch,
    allow_host: Option<Vec<Spanned<String>>>,
    allow_origin: Option<Vec<Spanned<String>>>,
    cluster: Option<u64>,
    invitation: Option<Spanned<String>>,
    join: Option<Vec<Spanned<String>>>,
    play: Option<Vec<Spanned<String>>>,
    watch_only: Option<Switch>,
    upload_limit: Option<Rate>,
    relay: Option<Allowance>,
    upnp: Option<Switch>,
    kafka: Option<SocketAddr>,
    kafka_open: Option<Switch>,
    #[serde(default)]
    kafka_brokers: Vec<SocketAddr>,
    kafka_keep: Option<Spanned<String>>,
    viewers: Option<u16>,
    site: Option<Spanned<String>>,
    tls_cert: Option<PathBuf>,
    tls_key: Option<PathBuf>,
    log: Option<LogTable>,
    /// `hamlet live` reads it.
    #[serde(rename = "live")]
    _live: Option<serde::de::IgnoredAny>,
}

/// `true` or `false`; people put quotes around them too.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(try_from = "Written")]
struct Switch(bool);

#[derive(Deserialize)]
#[serde(untagged, expecting = "write true or false")]
enum Written {
    Bare(bool),
    Quoted(String),
}

impl TryFrom<Written> for Switch {
    type Error = &'static str;

    fn try_from(written: Written) -> Result<Switch, &'static str> {
        match written {
            Written::Bare(on) => Ok(Switch(on)),
            Written::Quoted(text) => (text.trim().to_ascii_lowercase().parse().map(Switch))
                .map_err(|_| "write true or false"),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LogTable {
    level: Option<Spanned<String>>,
    format: Option<LogFormat>,
}

impl ConfigFile {
    /// Reads and checks a configuration file.
    ///
    /// # Errors
    /// If it cannot be read or has a mistake.
    pub fn read(path: &Path) -> Result<ConfigFile, ConfigError> {
        let text = read_text(path).map_err(|error| ConfigError::Read {
            path: path.to_owned(),
            error,
        })?;
        Ok(ConfigFile::parse(path, &text)?)
    }

    /// Checks the text of a configuration file; `path` is for messages.
    ///
    /// # Errors
    /// If it has a mistake.
    pub fn parse(path: &Path, text: &str) -> Result<ConfigFile, Mistake> {
        let table: Table =
            toml::from_str(text).map_err(|error| Mistake::in_toml(path, text, &error))?;
        let at = |at: usize, problem: String| Mistake::at(path, text, at, problem);
        // Every entry of a list, or the first mistake in one.
        fn all<T>(
            texts: Option<Vec<Spanned<String>>>,
            parse: impl Fn(&str) -> Result<T, String>,
            at: impl Fn(usize, String) -> Mistake,
        ) -> Result<Vec<T>, Mistake> {
            let entry = |text: Spanned<String>| {
                parse(text.get_ref()).map_err(|problem| at(text.span().start, problem))
            };
            texts.into_iter().flatten().map(entry).collect()
        }
        let uri = |text: &str| {
            text.parse()
                .map_err(|error: ParseStreamUriError| error.to_string())
        };
        let invitation = table.invitation.map(|text| {
            let parsed = text.get_ref().parse::<Invitation>();
            parsed.map_err(|problem| at(text.span().start, problem))
        });
        let log = table.log.unwrap_or(LogTable {
            level: None,
            format: None,
        });
        let log_level = log.level.map(|level| {
            check_level(level.get_ref()).map_err(|problem| at(level.span().start, problem))?;
            Ok(level.into_inner())
        });
        Ok(ConfigFile {
            listen: match table.listen {
                None => None,
                listen => Some(all(listen, parse_listener, at)?),
            },
            prefer: table.prefer,
            http: table.http,
            visitors: Visitors {
                require_token: table.require_token.0,
                plain_http: table.plain_http.0,
                hosts: all(table.allow_host, str::parse, at)?,
                origins: all(table.allow_origin, str::parse, at)?,
            },
            cluster: table.cluster,
            invitation: invitation.transpose()?,
            addresses: all(table.address, parse_address, at)?,
            join: all(table.join, parse_contact, at)?,
            play: all(table.play, uri, at)?,
            watch_only: table.watch_only.map(|Switch(on)| on),
            upload_limit: table.upload_limit,
            relay: table.relay,
            kafka: table.kafka,
            kafka_open: table.kafka_open.map(|Switch(on)| on),
            kafka_brokers: table.kafka_brokers,
            kafka_keep: all(
                table.kafka_keep.map(|keep| vec![keep]),
                |text| parse_retention(text).map_err(str::to_owned),
                at,
            )?
            .pop(),
            viewers: table.viewers,
            site: all(table.site.map(|site| vec![site]), Origin::with_path, at)?.pop(),
            tls_cert: table.tls_cert,
            tls_key: table.tls_key,
            upnp: table.upnp.map(|Switch(on)| on),
            log_level: log_level.transpose()?,
            log_format: log.format,
        })
    }
}

/// Checks a log level.
pub(crate) fn check_level(level: &str) -> Result<(), String> {
    EnvFilter::builder()
        .parse(level)
        .map(drop)
        .map_err(|error| {
            format!(
                "invalid log level {level:?} ({error}): expected error, warn, info, debug or trace"
            )
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<ConfigFile, String> {
        ConfigFile::parse(Path::new("hamlet.toml"), text).map_err(|error| error.to_string())
    }

    #[test]
    fn the_example_is_right_and_states_the_defaults() {
        let config = parse(EXAMPLE).unwrap();
        assert_eq!(config.http, Some(crate::config::DEFAULT_HTTP));
        assert_eq!(config.prefer, Some(TransportKind::default()));
        assert_eq!(config.log_format, Some(LogFormat::default()));
        assert_eq!(
            config.log_level.as_deref(),
            Some(crate::config::DEFAULT_LOG)
        );
        // The settings in comments are right as well.
        let uri = format!("hamlet:{}/{}", "0".repeat(64), "1".repeat(64));
        let invitation = format!("hamlet-invitation-1:{}", "0".repeat(192));
        let all: String = EXAMPLE
            .replace("hamlet:NETWORK/KEY", &uri)
            .replace("hamlet-invitation-1:…", &invitation)
            .replace("KEY@", &format!("{}@", "2".repeat(64)))
            .lines()
            .map(|line| match line.strip_prefix("# ") {
                Some(setting) if setting.contains(" = ") => format!("{setting}\n"),
                _ => format!("{line}\n"),
            })
            .collect();
        let config = parse(&all).unwrap();
        assert_eq!(config.listen.unwrap().len(), 2);
        assert_eq!(
            (config.play.len(), config.upload_limit.is_some()),
            (1, true)
        );
    }

    #[test]
    fn a_switch_may_be_quoted_and_lines_may_end_as_on_windows() {
        for (text, on) in [
            ("watch_only = true\r\nprefer = \"tcp\"\r\n", true),
            ("watch_only = \"true\"", true),
            ("watch_only = \"False\"", false),
        ] {
            assert_eq!(parse(text).unwrap().watch_only, Some(on), "{text}");
        }
    }

    #[test]
    fn mistakes_name_line_and_remedy() {
        for (text, place, remedy) in [
            ("prefer = \"quic\"\nlissten = []", ":2:1:", "listen"),
            ("http = \"0.0.0.0\"", ":1:8:", "socket address"),
            ("listen = [\"10.0.0.1:80\"]", ":1:11:", "/ip4/"),
            ("play = [\"hamlet:1/2\"]", ":1:9:", "hamlet:NETWORK/KEY"),
            ("upload_limit = \"fast\"", ":1:16:", "Mbit"),
            ("\n[log]\nlevel = \"hamlet=loud\"", ":3:9:", "debug"),
            ("[log]\nformat = \"xml\"", ":2:10:", "json"),
            ("prefer = ", ":1:", ""),
            ("prefer = “quic”", ":1:", "“ is a typographic quote"),
            ("http = \"127.0.0.1:1”\n", ":1:", "” is a typographic quote"),
            ("prefer\u{a0}= \"quic\"", ":1:", "no-break space"),
            (
                "\nPrefer = \"quic\"",
                ":2:1:",
                "`Prefer` is written `prefer`",
            ),
            ("upload-limit = \"1Mbit\"", ":1:1:", "`upload_limit`"),
            ("prefer = \"QUIC\"", ":1:10:", "`quic`"),
            ("[Log]\nlevel = \"info\"", ":1:", "`log`"),
            ("prefer = \"\"", ":1:10:", "expected `quic` or `tcp`"),
            ("watch_only = \"perhaps\"", ":1:14:", "write true or false"),
            (
                "listen = [\"/dns4/a.example/tcp/1\"]",
                ":1:11:",
                "--address",
            ),
            (
                "join = [\"KEY@/dnsaddr/a.example\"]",
                ":1:9:",
                "/dns4/a.example/udp",
            ),
            ("allow_origin = [\"*\"]", ":1:17:", "https://my.site"),
        ] {
            let text = text.replace("KEY", &"1".repeat(64));
            let error = parse(&text).unwrap_err();
            assert!(
                error.contains(place) && error.contains(remedy),
                "{text}: {error}"
            );
        }
    }
}
