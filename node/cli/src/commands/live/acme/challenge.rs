//! Proves to the authority that this machine is at an address.

use axum::{Router, extract::Path, http::StatusCode, routing::get};
use hamlet_base::error::{Failure, Kind};
use hamlet_peer::tls::Keyring;
use instant_acme::{ChallengeType, KeyAuthorization};
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use tokio::sync::watch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Challenge {
    /// TLS-ALPN-01 (RFC 8737).
    Tls,
    /// HTTP-01.
    Http,
}

impl Challenge {
    /// The only one at which an authority looks for it.
    pub const fn port(self) -> u16 {
        match self {
            Challenge::Tls => 443,
            Challenge::Http => 80,
        }
    }

    pub(super) fn kind(self) -> ChallengeType {
        match self {
            Challenge::Tls => ChallengeType::TlsAlpn01,
            Challenge::Http => ChallengeType::Http01,
        }
    }
}

/// Answers the last challenge at each server that has its routes and its keyring's certificate.
#[derive(Default)]
pub(crate) struct Responder {
    /// The key authorization: the challenge's token, a dot, and the thumbprint of the account's key.
    authorization: watch::Sender<String>,
    pub keyring: Keyring,
}

impl Responder {
    pub fn routes(&self) -> Router {
        let current = self.authorization.subscribe();
        let answer = move |Path(token): Path<String>| async move {
            let current = current.borrow().clone();
            let is_asked = current.split_once('.').is_some_and(|(own, _)| own == token);
            is_asked.then_some(current).ok_or(StatusCode::NOT_FOUND)
        };
        Router::new().route("/.well-known/acme-challenge/{token}", get(answer))
    }

    pub(super) fn prepare(
        &self,
        challenge: Challenge,
        subject: &str,
        authorization: &KeyAuthorization,
    ) -> Result<(), Failure> {
        if challenge == Challenge::Http {
            self.authorization
                .send_replace(authorization.as_str().to_owned());
            return Ok(());
        }
        let make = || {
            let mut parameters = CertificateParams::new([subject.to_owned()])?;
            let proof = CustomExtension::new_acme_identifier(authorization.digest().as_ref());
            parameters.custom_extensions.push(proof);
            let key = KeyPair::generate()?;
            Ok::<_, rcgen::Error>((parameters.self_signed(&key)?, key))
        };
        let (certificate, key) = make().map_err(|error| Failure::new(Kind::Failed, error))?;
        self.keyring.set_challenge(certificate.into(), &key.into())
    }
}
