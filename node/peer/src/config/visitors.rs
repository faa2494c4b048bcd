//! Who may send requests to a node, besides programs on its machine and its own page.

use axum::http::{Uri, uri::Authority};
use hamlet_transport::swarm::is_local;
use std::{
    fmt,
    net::{IpAddr, Ipv4Addr},
    str::FromStr,
};

/// Who may send requests to a node, besides programs on its machine and its own page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Visitors {
    /// Whether requests need the token on a loopback address too.
    pub require_token: bool,
    /// Whether secrets are accepted that have crossed the Internet unencrypted.
    pub plain_http: bool,
    /// Host names of the node, besides its address.
    pub hosts: Vec<HostName>,
    /// Sites whose pages may read streams.
    pub origins: Vec<Origin>,
}

/// A host name of a node, with a port or for all ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostName(Authority);

impl HostName {
    /// Whether a request's `Host` names this.
    pub fn is(&self, host: &str) -> bool {
        let Ok(host) = host.parse::<Authority>() else {
            return false;
        };
        let port = self.0.port_u16();
        self.0.host().eq_ignore_ascii_case(host.host())
            && (port.is_none() || port == host.port_u16())
    }

    pub fn has_port(&self) -> bool {
        self.0.port().is_some()
    }
}

impl fmt::Display for HostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for HostName {
    type Err = String;

    fn from_str(text: &str) -> Result<HostName, String> {
        let host = text.trim().parse::<Authority>().ok();
        let host = host.filter(|host| !host.as_str().contains('@'));
        host.map(HostName).ok_or_else(|| {
            format!(
                "invalid host name {text:?}: expected the name alone, for example tv.example.org"
            )
        })
    }
}

/// The longest name of a host, with scheme and port.
const SITE_BYTES_MAX: usize = 270;

/// A web site as browsers name it: scheme, host, and port if it is not the usual one. A node's own site may have a path too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin(String);

impl Origin {
    /// Reads a node's site, with the path under which a reverse proxy may serve it.
    pub fn with_path(text: &str) -> Result<Origin, String> {
        let text = text.trim().trim_end_matches('/');
        let (origin, path) = Origin::split_path(text);
        let wrong = |_| {
            format!(
                "invalid site {text:?}: expected for example https://my.site or https://my.site/tv"
            )
        };
        let site = origin.parse::<Origin>().map_err(wrong)?.0 + path;
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "/-._~%".contains(it);
        match path.chars().all(is_plain) && site.len() <= SITE_BYTES_MAX {
            true => Ok(Origin(site)),
            false => Err(format!(
                "invalid path {path:?}: expected a plain one, as in https://example.org/tv"
            )),
        }
    }

    /// Divides a site into origin and path.
    pub fn split_path(site: &str) -> (&str, &str) {
        let slash = site.match_indices('/').nth(2).map(|(at, _)| at);
        site.split_at(slash.unwrap_or(site.len()))
    }

    /// Whether only its own machine reaches it.
    pub fn is_loopback(&self) -> bool {
        self.ip().is_some_and(|ip| ip.is_loopback())
    }

    /// Whether requests to it may cross the Internet unencrypted.
    pub fn is_exposed(&self) -> bool {
        !self.is_secure() && !self.ip().is_some_and(is_local)
    }

    /// Its IP address, if that takes no DNS.
    fn ip(&self) -> Option<IpAddr> {
        let uri = self.0.parse::<Uri>().ok()?;
        match uri.host()?.trim_matches(['[', ']']) {
            "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
            host => host.parse().ok(),
        }
    }

    /// Whether it speaks HTTPS.
    pub fn is_secure(&self) -> bool {
        self.0.starts_with("https:")
    }

    /// Whether a browser's `Origin` names this site.
    pub fn is(&self, origin: &str) -> bool {
        self.0.eq_ignore_ascii_case(origin)
    }
}

impl FromStr for Origin {
    type Err = String;

    fn from_str(text: &str) -> Result<Origin, String> {
        let origin = || {
            let uri = text.trim().parse::<Uri>().ok()?;
            let usual = match uri.scheme_str()? {
                "https" => 443,
                "http" => 80,
                _ => return None,
            };
            let port = uri.port_u16().filter(|port| *port != usual);
            let port = port.map_or(String::new(), |port| format!(":{port}"));
            let site = format!("{}://{}{port}", uri.scheme_str()?, uri.host()?);
            let alone = matches!(uri.path_and_query()?.as_str(), "" | "/")
                && !uri.authority()?.as_str().contains('@');
            (alone && site.len() <= SITE_BYTES_MAX).then_some(Origin(site))
        };
        origin().ok_or_else(|| {
            format!(
                "invalid site {text:?}: expected a scheme and a host alone, for example https://my.site"
            )
        })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sites_are_known_as_browsers_name_them() {
        let is = |written: &str, sent: &str| written.parse::<Origin>().unwrap().is(sent);
        assert!(is("https://my.site", "https://my.site"));
        assert!(is("HTTPS://My.Site:443/", "https://my.site"));
        assert!(is("http://my.site:8080", "http://my.site:8080"));
        assert!(!is("https://my.site", "http://my.site"));
        assert!(!is("https://my.site", "https://my.site.evil.example"));
        assert!(!is("https://my.site", "null"));
        for wrong in [
            "*",
            "null",
            "my.site",
            "https://",
            "https://my.site/page",
            "file:///x",
            "https://a@my.site",
            "",
        ] {
            let error = wrong.parse::<Origin>().unwrap_err();
            assert!(error.contains("https://my.site"), "{wrong}: {error}");
        }
    }

    #[test]
    fn a_nodes_own_site_may_have_a_plain_path() {
        let read = |text| Origin::with_path(text).map(|it| it.0).ok();
        assert_eq!(
            read(" https://my.site:443/a/tv/").unwrap(),
            "https://my.site/a/tv"
        );
        assert_eq!(read("http://my.site/").unwrap(), "http://my.site");
        assert_eq!(read("https://my.site/tv?x").or(read("my.site/tv")), None);
    }

    #[test]
    fn a_host_without_a_port_is_meant_at_all_ports() {
        let is = |written: &str, sent: &str| written.parse::<HostName>().unwrap().is(sent);
        assert!(is("tv.example.org", "tv.example.org"));
        assert!(is("tv.example.org", "TV.example.org:8443"));
        assert!(is("tv.example.org:8443", "tv.example.org:8443"));
        assert!(!is("tv.example.org:8443", "tv.example.org"));
        assert!(!is("tv.example.org", "tv.example.org.evil.example"));
        assert!(!is("tv.example.org", ""));
        for wrong in ["", "https://tv.example.org", "a@b", "tv example"] {
            assert!(wrong.parse::<HostName>().is_err(), "{wrong}");
        }
    }
}
