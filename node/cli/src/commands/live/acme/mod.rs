//! Gets certificates by ACME (RFC 8555): for a DNS name, and for an IP address (RFC 8738).

mod challenge;
mod client;
mod issuance;
mod named;
mod store;

pub(super) use challenge::{Challenge, Responder};
pub(super) use issuance::{Issuance, LONGEST_PAUSE, NoCertificate};
pub(super) use named::Named;
pub(super) use store::{Store, Stored};

use axum::http::Uri;

pub(super) const LETS_ENCRYPT: &str = instant_acme::LetsEncrypt::Production.url();

pub(super) fn parse_directory(text: &str) -> Result<Uri, &'static str> {
    let uri = text
        .trim()
        .parse::<Uri>()
        .ok()
        .filter(|it| it.scheme_str() == Some("https"));
    uri.ok_or("write the https:// address of the certificate authority's ACME directory")
}
