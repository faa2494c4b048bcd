//! What a source has to know of its front.

use axum::http::uri::Authority;
use data_encoding::BASE64URL_NOPAD;
use hamlet_overlay::base::hash::Domain;
use std::{fmt, str::FromStr};

pub(super) type Secret = [u8; 16];
pub(super) type Fingerprint = [u8; 32];

/// `HOST:PORT/KEYS`. It is a secret.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct FrontAddress {
    /// Host and port.
    pub at: String,
    pub(super) fingerprint: Fingerprint,
    pub(super) secret: Secret,
}

pub(super) fn fingerprint(bytes: &[u8]) -> Fingerprint {
    Domain::Payload.hash_one(bytes).0
}

impl FromStr for FrontAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<FrontAddress, &'static str> {
        let read = || {
            let (at, keys) = text.trim().split_once('/')?;
            let at = at.parse::<Authority>().ok();
            let at = at.filter(|it| it.port_u16() > Some(0) && !it.as_str().contains('@'))?;
            let keys = BASE64URL_NOPAD.decode(keys.as_bytes()).ok()?;
            let (fingerprint, secret) = keys.split_first_chunk()?;
            Some(FrontAddress {
                at: at.to_string(),
                fingerprint: *fingerprint,
                secret: secret.try_into().ok()?,
            })
        };
        read().ok_or("write the whole address that `hamlet front` prints: a host, a port, a slash and 64 characters")
    }
}

impl fmt::Display for FrontAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = [&self.fingerprint[..], &self.secret].concat();
        write!(f, "{}/{}", self.at, BASE64URL_NOPAD.encode(&keys))
    }
}

impl fmt::Debug for FrontAddress {
    /// Leaves the secret out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_address_is_read() {
        for at in ["203.0.113.5:8480", "[2001:db8::1]:8480", "ann.example:9"] {
            let address = FrontAddress {
                at: at.to_owned(),
                fingerprint: [0xfb; 32],
                secret: [2; 16],
            };
            let text = address.to_string();
            assert_eq!(format!(" {text}\n").parse(), Ok(address));
            let without_port = text.replace(":8480/", "/").replace(":9/", "/");
            for wrong in [&text[..text.len() - 4], &without_port, at, ""] {
                assert!(wrong.parse::<FrontAddress>().is_err(), "{wrong}");
            }
        }
    }
}
