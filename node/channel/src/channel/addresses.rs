//! The addresses of a channel with their secrets: what `hamlet live` and `hamlet channel --addresses` print.

use super::{Channel, Sources};
use hamlet_peer::config::Origin;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Addresses {
    pub watch: String,
    pub playlist: String,
    pub join: String,
    #[serde(flatten)]
    pub sources: Sources,
    /// The streamer's page.
    pub admin: String,
    /// The page's address on the Internet, if the router forwards one.
    pub forwarded: Option<String>,
    /// Its address in the LAN, if the LAN may not reach `watch`.
    pub lan: Option<String>,
    /// Who can reach the channel, and what to do next.
    pub outside: String,
    /// When the link of a private channel expires.
    pub link_until_unix_s: Option<u32>,
    pub private: bool,
    /// What limits a link that has no HTTPS.
    pub caution: Option<String>,
}

impl Addresses {
    /// `link` has the fragment of a private channel's main link, and when that expires.
    pub fn of(channel: &Channel, site: &Origin, link: Option<(&str, u32)>) -> Addresses {
        let setup = channel.setup().clone();
        let (secret, link_until_unix_s) = link.unzip();
        let fragment = secret.map(|it| format!("#{it}")).unwrap_or_default();
        let ticket = secret.and_then(|it| it.split('.').next());
        let query = ticket.map(|it| format!("?ticket={it}")).unwrap_or_default();
        Addresses {
            watch: format!("{site}/{fragment}"),
            playlist: format!("{site}/hls/live.m3u8{query}"),
            join: setup.join,
            sources: setup.sources,
            admin: format!("{}/admin#{}", setup.own_site, channel.admin_key()),
            forwarded: setup.forwarded.map(|it| format!("{it}/{fragment}")),
            lan: setup.lan.map(|it| format!("{it}/{fragment}")),
            outside: setup.reach.to_string(),
            link_until_unix_s,
            private: channel.is_private(),
            caution: setup.caution.map(str::to_owned),
        }
    }
}
