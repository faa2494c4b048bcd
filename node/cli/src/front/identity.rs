//! `front.json`: the certificate by which a source knows its front, and the secret by which the front knows its source.

use super::address::{Fingerprint, FrontAddress, Secret, fingerprint};
use hamlet_base::error::{Failure, Kind};
use hamlet_peer::storage::data::{read_private, write_private};
use serde::{Deserialize, Serialize};
use std::{path::Path, sync::Arc};
use tokio_rustls::{
    TlsAcceptor, TlsConnector,
    rustls::{
        self, CertificateError, ClientConfig, DigitallySignedStruct, ServerConfig, SignatureScheme,
        client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        crypto::{self, WebPkiSupportedAlgorithms, aws_lc_rs},
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
        version::TLS13,
    },
};

#[derive(Serialize, Deserialize)]
struct Stored {
    /// The certificate and its key.
    pem: String,
    secret: Secret,
}

pub(crate) struct Identity {
    fingerprint: Fingerprint,
    secret: Secret,
    pub(super) acceptor: TlsAcceptor,
}

impl Stored {
    fn new() -> Result<Stored, Failure> {
        let made = rcgen::generate_simple_self_signed([]);
        let made = made.map_err(|error| Failure::new(Kind::Failed, error))?;
        let mut secret = Secret::default();
        getrandom::fill(&mut secret).map_err(|error| Failure::new(Kind::Failed, error))?;
        let pem = made.cert.pem() + &made.signing_key.serialize_pem();
        Ok(Stored { pem, secret })
    }
}

impl Identity {
    /// Reads the file, or creates it. It blocks.
    pub fn open(path: &Path) -> Result<Identity, Failure> {
        if !path.exists() {
            let text = serde_json::to_string(&Stored::new()?);
            let text = text.map_err(|error| Failure::new(Kind::Failed, error))?;
            write_private(path, &text, false)?;
        }
        Identity::parse(&read_private(path)?).map_err(|error| {
            let text = format!(
                "{}: {error}; delete the file, and give the streamer the new address",
                path.display()
            );
            Failure::new(Kind::Configuration, text)
        })
    }

    fn parse(text: &str) -> Result<Identity, Box<dyn std::error::Error>> {
        let Stored { pem, secret } = serde_json::from_str(text)?;
        let certificate = CertificateDer::from_pem_slice(pem.as_bytes())?;
        let key = PrivateKeyDer::from_pem_slice(pem.as_bytes())?;
        let fingerprint = fingerprint(&certificate);
        let config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
            .with_protocol_versions(&[&TLS13])?
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)?;
        Ok(Identity {
            fingerprint,
            secret,
            acceptor: Arc::new(config).into(),
        })
    }

    /// `at` is the host and port at which others reach the front.
    pub fn address(&self, at: String) -> FrontAddress {
        FrontAddress {
            at,
            fingerprint: self.fingerprint,
            secret: self.secret,
        }
    }

    /// The time that it takes to compare hashes tells nothing of the secret.
    pub(super) fn admits(&self, secret: &Secret) -> bool {
        fingerprint(secret) == fingerprint(&self.secret)
    }
}

/// Accepts only the certificate with this fingerprint.
pub(super) fn connector(fingerprint: Fingerprint) -> Result<TlsConnector, rustls::Error> {
    let provider = aws_lc_rs::default_provider();
    let pinned = Pinned(fingerprint, provider.signature_verification_algorithms);
    let config = ClientConfig::builder_with_provider(provider.into())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(pinned))
        .with_no_client_auth();
    Ok(Arc::new(config).into())
}

#[derive(Debug)]
struct Pinned(Fingerprint, WebPkiSupportedAlgorithms);

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        match fingerprint(certificate) == self.0 {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls12_signature(message, certificate, signed, &self.1)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls13_signature(message, certificate, signed, &self.1)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.1.supported_schemes()
    }
}
