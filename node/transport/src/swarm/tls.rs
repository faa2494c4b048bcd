//! libp2p's TLS for QUIC, with the cipher that this processor computes fastest.
//!
//! libp2p always chooses ChaCha20, which takes several times as long as AES does in hardware. Its configuration cannot be given
//! another order of ciphers, so the client's is put together again from its parts.

use libp2p::{identity::Keypair, tls};
use quinn::{
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
    rustls::{
        self, CipherSuite, DigitallySignedStruct, Error, SignatureScheme,
        client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        pki_types::{CertificateDer, ServerName, UnixTime},
    },
};
use std::{io, sync::Arc};

fn has_aes_instructions() -> bool {
    cfg_select! {
        target_arch = "x86_64" => is_x86_feature_detected!("aes"),
        target_arch = "aarch64" => std::arch::is_aarch64_feature_detected!("aes"),
        _ => false,
    }
}

pub(super) fn client(keypair: &Keypair) -> io::Result<QuicClientConfig> {
    QuicClientConfig::try_from(client_with(keypair, has_aes_instructions())?)
        .map_err(io::Error::other)
}

pub(super) fn server(keypair: &Keypair) -> io::Result<QuicServerConfig> {
    QuicServerConfig::try_from(server_with(keypair, has_aes_instructions())?)
        .map_err(io::Error::other)
}

fn client_with(keypair: &Keypair, has_aes: bool) -> io::Result<rustls::ClientConfig> {
    let usual = tls::make_client_config(keypair, None).map_err(io::Error::other)?;
    let mut provider = (**usual.crypto_provider()).clone();
    (provider.cipher_suites)
        .sort_by_key(|it| has_aes && it.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    let schemes = provider.signature_verification_algorithms;
    let mut config = rustls::ClientConfig::builder_with_provider(provider.into())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyPeer(schemes.supported_schemes())))
        .with_client_cert_resolver(usual.client_auth_cert_resolver);
    config.alpn_protocols = usual.alpn_protocols;
    Ok(config)
}

fn server_with(keypair: &Keypair, has_aes: bool) -> io::Result<rustls::ServerConfig> {
    let mut config = tls::make_server_config(keypair).map_err(io::Error::other)?;
    config.ignore_client_order = !has_aes;
    Ok(config)
}

/// Accepts a server that holds the key of a libp2p certificate. The swarm checks that this names the peer that it has dialled.
#[derive(Debug)]
struct AnyPeer(Vec<SignatureScheme>);

impl ServerCertVerifier for AnyPeer {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer,
        intermediates: &[CertificateDer],
        _: &ServerName,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !intermediates.is_empty() {
            return Err(Error::General("a peer has a single certificate".into()));
        }
        tls::certificate::parse(certificate)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("QUIC needs TLS 1.3".into()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = tls::certificate::parse(certificate)?;
        certificate.verify_signature(signed.scheme, message, signed.signature())?;
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::{
        ClientConnection, Connection, ServerConnection,
        sign::{CertifiedKey, SingleCertAndKey},
    };

    /// The cipher on which the two agree.
    fn handshake(
        client: rustls::ClientConfig,
        server: rustls::ServerConfig,
    ) -> Result<CipherSuite, Error> {
        let name = "hamlet".try_into().unwrap();
        let mut from = Connection::from(ClientConnection::new(client.into(), name)?);
        let mut to = Connection::from(ServerConnection::new(server.into())?);
        while from.is_handshaking() || to.is_handshaking() {
            let mut flight = Vec::new();
            from.write_tls(&mut flight).unwrap();
            let mut unread = &flight[..];
            while !unread.is_empty() {
                to.read_tls(&mut unread).unwrap();
                to.process_new_packets()?;
            }
            (from, to) = (to, from);
        }
        Ok(from.negotiated_cipher_suite().unwrap().suite())
    }

    #[test]
    fn aes_is_chosen_only_if_both_processors_have_it() {
        let [one, other] = [(); 2].map(|()| Keypair::generate_ed25519());
        for (client, server) in [(true, true), (true, false), (false, true), (false, false)] {
            let expected = match client && server {
                true => CipherSuite::TLS13_AES_128_GCM_SHA256,
                false => CipherSuite::TLS13_CHACHA20_POLY1305_SHA256,
            };
            let (client, server) = (client_with(&one, client), server_with(&other, server));
            assert_eq!(handshake(client.unwrap(), server.unwrap()), Ok(expected));
        }
    }

    #[test]
    fn a_server_needs_an_intact_certificate_and_its_key() {
        let keypair = Keypair::generate_ed25519();
        let [(certificate, key), (_, other_key)] =
            [(); 2].map(|()| tls::certificate::generate(&keypair).unwrap());
        let mut damaged = certificate.to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        for (chain, key, is_accepted) in [
            (vec![certificate.clone()], &key, true),
            (vec![certificate.clone()], &other_key, false),
            (vec![damaged.into()], &key, false),
            (vec![certificate; 2], &key, false),
        ] {
            let mut server = server_with(&keypair, true).unwrap();
            let keys = server.crypto_provider().key_provider;
            let key = CertifiedKey::new(chain, keys.load_private_key(key.clone_key()).unwrap());
            server.cert_resolver = Arc::new(SingleCertAndKey::from(key));
            let client = client_with(&Keypair::generate_ed25519(), true).unwrap();
            assert_eq!(handshake(client, server).is_ok(), is_accepted);
        }
    }
}
