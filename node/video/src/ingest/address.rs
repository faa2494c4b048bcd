//! The addresses of live sources, which others send to this node.

use hamlet_transport::swarm::is_local;
use std::{fmt, net::IpAddr, ops::RangeInclusive, str::FromStr};

/// The address that a live source sends to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    pub protocol: Protocol,
    /// A name or an address of this host; empty for all of them.
    pub host: String,
    pub port: u16,
    /// The rest: the names of application and stream, and options.
    pub rest: String,
}

/// The protocol of a live source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// MPEG-TS in datagrams, to one host or to a group.
    Udp,
    /// Secure Reliable Transport.
    Srt,
    /// Real-Time Messaging Protocol.
    Rtmp,
}

impl Protocol {
    /// Its name in addresses and in ffmpeg.
    pub fn name(self) -> &'static str {
        match self {
            Protocol::Udp => "udp",
            Protocol::Srt => "srt",
            Protocol::Rtmp => "rtmp",
        }
    }
}

/// An address that no source can send to.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// Its protocol is not supported.
    #[error(
        "{0}:// cannot be read; udp://, srt:// and rtmp:// can, and everything else that ffmpeg reads: ffmpeg -i URL -c copy -f mpegts - | hamlet publish -"
    )]
    Protocol(String),
    /// Not well formed.
    #[error(
        "invalid address to listen on {0:?}: expected for example rtmp://127.0.0.1:1935/live/stream, srt://127.0.0.1:9000 or udp://127.0.0.1:5004"
    )]
    Form(String),
    /// A passphrase that SRT does not take.
    #[error("an SRT passphrase has between 10 and 79 characters, and this one has {0}")]
    Passphrase(usize),
    /// RTMP that others reach, without a stream key.
    #[error(
        "{0} has no stream key, so anybody who reaches it could publish as you; end it with /live/KEY, and give the encoder that key"
    )]
    NoKey(Address),
    /// SRT that the Internet may reach, without a passphrase.
    #[error(
        "{0} has no passphrase, so anybody who reaches it could publish as you; add ?passphrase=SECRET (10 to 79 characters), or listen on this machine's address in the LAN"
    )]
    NoPassphrase(Address),
}

/// How long an SRT passphrase is, in bytes.
const PASSPHRASE: RangeInclusive<usize> = 10..=79;

impl Address {
    /// Reads a text that is an address or a file's name.
    ///
    /// # Errors
    /// If it is an address that cannot be listened on.
    pub fn read(text: &str) -> Option<Result<Address, AddressError>> {
        text.contains("://").then(|| text.parse())
    }

    /// The whole address, with its secrets. `Display` hides them.
    pub fn url(&self) -> String {
        let Address {
            protocol,
            host,
            port,
            rest,
        } = self;
        format!("{}://{host}:{port}{rest}", protocol.name())
    }

    /// The value of one of its options.
    pub fn option(&self, name: &str) -> Option<&str> {
        let (_, options) = self.rest.split_once('?')?;
        options
            .split('&')
            .find_map(|option| option.strip_prefix(name)?.strip_prefix('='))
    }

    /// The secret that publishers need: the stream key of RTMP, the passphrase of SRT.
    pub fn secret(&self) -> Option<&str> {
        match self.protocol {
            Protocol::Udp => None,
            Protocol::Srt => self.option("passphrase"),
            Protocol::Rtmp => {
                let (_, key) = self.rest.strip_prefix('/')?.rsplit_once('/')?;
                Some(key)
            }
        }
        .filter(|secret| !secret.is_empty())
    }

    /// Refuses one at which strangers could publish. UDP has no secret, and chooses its senders itself.
    pub(super) fn require_secret(&self) -> Result<(), AddressError> {
        let is_at = |is_near: fn(IpAddr) -> bool| {
            self.host.eq_ignore_ascii_case("localhost") || self.ip().is_some_and(is_near)
        };
        // In its other modes SRT names the other side.
        let listens = !matches!(self.option("mode"), Some("caller" | "rendezvous"));
        match self.protocol {
            _ if self.secret().is_some() => Ok(()),
            Protocol::Rtmp if !is_at(|ip| ip.is_loopback()) => {
                Err(AddressError::NoKey(self.clone()))
            }
            Protocol::Srt if listens && !is_at(|ip| !ip.is_unspecified() && is_local(ip)) => {
                Err(AddressError::NoPassphrase(self.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Hides the secret in a text about this address.
    pub fn mask(&self, text: &str) -> String {
        match self.secret() {
            Some(secret) => text
                .replace(&self.url(), &self.to_string())
                .replace(secret, "***"),
            None => text.to_owned(),
        }
    }

    /// The IP address, if it is not a name.
    pub fn ip(&self) -> Option<IpAddr> {
        let host = self
            .host
            .strip_prefix('[')
            .and_then(|host| host.strip_suffix(']'));
        host.unwrap_or(&self.host).parse().ok()
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Address, AddressError> {
        // The part behind the host may hold a secret.
        let shown = text.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
        let shown = shown.split('?').next().unwrap_or_default();
        let form = || AddressError::Form(shown.to_owned());
        let (scheme, rest) = text.split_once("://").ok_or_else(form)?;
        let protocol = match scheme.to_ascii_lowercase().as_str() {
            "udp" => Protocol::Udp,
            "srt" => Protocol::Srt,
            "rtmp" => Protocol::Rtmp,
            _ => return Err(AddressError::Protocol(scheme.to_owned())),
        };
        let end = rest.find(['/', '?']).unwrap_or(rest.len());
        let (authority, rest) = rest.split_at(end);
        // As in VLC, udp://@:1234 means everything that arrives at the port.
        let authority = authority.strip_prefix('@').unwrap_or(authority);
        let (host, port) = match (authority.rsplit_once(':'), protocol) {
            (Some((host, port)), _) if !port.contains(']') => {
                (host, port.parse().map_err(|_| form())?)
            }
            (_, Protocol::Rtmp) => (authority, 1935),
            _ => return Err(form()),
        };
        let host_is_right = host
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || ".-_:[]".contains(char));
        // Whitespace and control characters would get into ffmpeg's arguments.
        let rest_is_right = rest.chars().all(|char| char.is_ascii_graphic());
        if port == 0 || !host_is_right || !rest_is_right {
            return Err(form());
        }
        let address = Address {
            protocol,
            host: host.to_owned(),
            port,
            rest: rest.to_owned(),
        };
        if let Some(passphrase) = address.option("passphrase") {
            // An escape such as %20 is one byte.
            let length = passphrase
                .len()
                .saturating_sub(2 * passphrase.matches('%').count());
            if protocol == Protocol::Srt && !PASSPHRASE.contains(&length) {
                return Err(AddressError::Passphrase(length));
            }
        }
        Ok(address)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let url = self.url();
        match (self.protocol, self.secret()) {
            (_, None) => f.write_str(&url),
            // The key is the end.
            (Protocol::Rtmp, Some(key)) => write!(f, "{}***", &url[..url.len() - key.len()]),
            (_, Some(phrase)) => {
                f.write_str(&url.replace(&format!("passphrase={phrase}"), "passphrase=***"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(text: &str) -> Result<(Protocol, String, u16, String), AddressError> {
        let address: Address = text.parse()?;
        Ok((address.protocol, address.host, address.port, address.rest))
    }

    #[test]
    fn addresses_are_read_as_encoders_have_them() {
        let rtmp = read("rtmp://127.0.0.1/live/key").unwrap();
        assert_eq!(
            rtmp,
            (Protocol::Rtmp, "127.0.0.1".into(), 1935, "/live/key".into())
        );
        let srt = read("srt://[::1]:9000?latency=200000").unwrap();
        assert_eq!(
            srt,
            (
                Protocol::Srt,
                "[::1]".into(),
                9000,
                "?latency=200000".into()
            )
        );
        let udp = read("udp://@239.1.1.1:5004").unwrap();
        assert_eq!(
            udp,
            (Protocol::Udp, "239.1.1.1".into(), 5004, String::new())
        );
        assert_eq!(read("udp://@:5004").unwrap().1, "");
        assert!(
            "srt://[::1]:9000"
                .parse::<Address>()
                .unwrap()
                .ip()
                .is_some()
        );
    }

    #[test]
    fn invalid_addresses_are_named() {
        assert!(matches!(read("http://a/b"), Err(AddressError::Protocol(_))));
        for wrong in [
            "srt://a",
            "udp://a:0",
            "udp://a:99999",
            "rtmp://a b/c",
            "rtmp://a/b c",
            "udp://a:x",
        ] {
            assert!(matches!(read(wrong), Err(AddressError::Form(_))), "{wrong}");
        }
        assert_eq!(Address::read("clips/a.ts"), None);
        for secret in ["srt://h?passphrase=secret", "rtmp://h:x/live/secret"] {
            let error = read(secret).unwrap_err().to_string();
            assert!(
                error.contains("//h") && !error.contains("secret"),
                "{error}"
            );
        }
    }

    #[test]
    fn secrets_are_not_shown() {
        for (address, shown) in [
            (
                "srt://h:9000?passphrase=long-enough&latency=9",
                "srt://h:9000?passphrase=***&latency=9",
            ),
            ("rtmp://live/live/live", "rtmp://live:1935/live/***"),
            // Here publishers may use any key.
            ("rtmp://h/live", "rtmp://h:1935/live"),
        ] {
            let address: Address = address.parse().unwrap();
            assert_eq!(address.to_string(), shown);
        }
    }

    #[test]
    fn an_address_that_strangers_reach_needs_a_secret() {
        let is_taken = |text: &str| text.parse::<Address>().unwrap().require_secret().is_ok();
        for open in [
            "rtmp://0.0.0.0/live",
            "rtmp://192.168.1.2/live/",
            "rtmp://tv.example",
            "srt://:9000",
            "srt://0.0.0.0:9000",
            "srt://[::]:9000?mode=listener",
            "srt://203.0.113.7:9000",
        ] {
            assert!(!is_taken(open), "{open}");
        }
        for safe in [
            "rtmp://0.0.0.0/live/KEY",
            "rtmp://localhost/live",
            "rtmp://[::1]/live",
            "srt://:9000?passphrase=long-enough",
            "srt://127.0.0.1:9000",
            "srt://192.168.1.2:9000",
            "srt://203.0.113.7:9000?mode=caller",
        ] {
            assert!(is_taken(safe), "{safe}");
        }
    }

    #[test]
    fn passphrases_have_the_length_that_srt_takes() {
        let read = |phrase: &str| read(&format!("srt://h:9000?passphrase={phrase}")).err();
        assert_eq!(read("short"), Some(AddressError::Passphrase(5)));
        assert_eq!(read(&"x".repeat(80)), Some(AddressError::Passphrase(80)));
        assert_eq!(read("ten%20%20chars"), None);
        assert_eq!(read("%41%41%41%41"), Some(AddressError::Passphrase(4)));
    }

    proptest! {
        #[test]
        fn a_printed_address_is_the_same_address(text in "(udp|srt|rtmp)://[@a-z0-9.:/?=\\[\\]]{0,40}") {
            if let Ok(address) = text.parse::<Address>() {
                prop_assert_eq!(address.url().parse(), Ok(address));
            }
        }
    }
}
