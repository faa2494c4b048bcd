//! `channel.json`: the title, the keys, and the switches of the admin page.

use super::{parse_title, tunnel::parse_tunnel};
use data_encoding::HEXLOWER;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::base::hash::Domain;
use hamlet_peer::storage::data::{PrivateFileError, read_private};
use serde::{Deserialize, Serialize};
use std::{io, net::IpAddr, ops::Not, path::Path};

const FORMAT: u32 = 1;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Stored {
    format: u32,
    pub title: String,
    /// The stream key of RTMP, and the ticket with which a browser publishes.
    pub stream_key: String,
    pub studio_ticket: String,
    /// The key of the streamer's page. Release 0.1.0 has none.
    #[serde(default)]
    pub admin_key: String,
    /// The key that opens only the chat's moderation on that page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moderator_key: Option<String>,
    /// The switches of the admin page, while they differ from the options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chat: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recording: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offer_shows: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adaptive_rate: Option<bool>,
    /// The streamer's answer whether the router may forward the channel's ports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forwards_ports: Option<bool>,
    /// The same for a certificate for its IP address, and so for the authority's terms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepts_terms: Option<bool>,
    /// The same for a front's address. Who agrees to that has not agreed to publish their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepts_terms_at_front: Option<bool>,
    /// The IP address that its https links name, and whether it has ever had such links.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certified: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub was_certified: bool,
    /// The tunnel that was entered on the admin page, and the last one whose provider the streamer has agreed to trust.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tunnel: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trusted_tunnel: Option<String>,
    pub ended_unix_ms: Option<u64>,
}

/// A secret of so many random bytes, in hexadecimal.
pub(super) fn random_key<const BYTES: usize>() -> Result<String, Failure> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).map_err(|error| Failure::new(Kind::Failed, error))?;
    Ok(HEXLOWER.encode(&bytes))
}

impl Stored {
    /// The id of a ticket for this purpose. It outlasts a restart, so that open tabs pair with new ones.
    pub fn derive_id(&self, purpose: &str) -> u64 {
        let hash = Domain::Payload.hash_one(format!("{purpose} {}", self.studio_ticket).as_bytes());
        u64::from_be_bytes(std::array::from_fn(|at| hash.0[at]))
    }

    /// The answer about a certificate for a front's address, or else for the channel's own.
    pub fn terms(&mut self, has_front: bool) -> &mut Option<bool> {
        match has_front {
            true => &mut self.accepts_terms_at_front,
            false => &mut self.accepts_terms,
        }
    }

    pub fn replace_keys(&mut self) -> Result<(), Failure> {
        (self.stream_key, self.studio_ticket) = (random_key::<12>()?, random_key::<16>()?);
        (self.admin_key, self.moderator_key) = (random_key::<16>()?, None);
        Ok(())
    }

    /// Reads the file, or makes new keys if it is missing.
    #[expect(clippy::disallowed_methods, reason = "only at the start")]
    pub fn read(path: &Path) -> Result<Stored, Failure> {
        let text = match read_private(path) {
            Err(PrivateFileError::Io { error, .. }) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Stored {
                    format: FORMAT,
                    title: String::new(),
                    stream_key: random_key::<12>()?,
                    studio_ticket: random_key::<16>()?,
                    admin_key: String::new(),
                    moderator_key: None,
                    chat: None,
                    recording: None,
                    offer_shows: None,
                    adaptive_rate: None,
                    forwards_ports: None,
                    accepts_terms: None,
                    accepts_terms_at_front: None,
                    certified: None,
                    was_certified: false,
                    tunnel: None,
                    trusted_tunnel: None,
                    ended_unix_ms: None,
                });
            }
            text => text?,
        };
        let read = serde_json::from_str::<Stored>(text.trim_start_matches('\u{feff}'));
        let checked = read.map_err(|error| error.to_string());
        checked.and_then(Stored::checked).map_err(|error| {
            let text = format!(
                "{}: {error}; delete the file to get new keys for publishing",
                path.display()
            );
            Failure::new(Kind::Configuration, text)
        })
    }

    fn checked(self) -> Result<Stored, String> {
        let is_key =
            |key: &str| key.len() >= 16 && key.bytes().all(|it| it.is_ascii_alphanumeric());
        if self.format != FORMAT {
            return Err(format!("format {} is that of a newer version", self.format));
        }
        if !is_key(&self.stream_key)
            || !is_key(&self.studio_ticket)
            || !(self.admin_key.is_empty() || is_key(&self.admin_key))
            || !self.moderator_key.as_deref().is_none_or(is_key)
        {
            return Err("a key needs at least 16 letters and digits".to_owned());
        }
        self.tunnel.as_deref().map(parse_tunnel).transpose()?;
        Ok(Stored {
            title: parse_title(&self.title)?,
            ..self
        })
    }
}
