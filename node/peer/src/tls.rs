//! TLS for HTTPS and RTMPS. Each shares its port with the plain protocol: the first byte of a connection tells the two apart.

use crate::config::CertificateFiles;
use hamlet_base::{
    error::{Failure, Kind},
    tasks::{blocking, spawn_vital},
};
use std::{
    fs, io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::watch,
    time::timeout,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        crypto::aws_lc_rs,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
        server::{ClientHello, ResolvesServerCert},
        sign::CertifiedKey,
    },
};

/// How often to look whether the files have changed.
const LOOK: Duration = Duration::from_secs(1);
/// How much later, if they cannot be used.
const RETRY: Duration = Duration::from_secs(60);
/// The first byte of TLS.
const HANDSHAKE: u8 = 0x16;
/// The protocol that a certificate authority names when it checks the challenge TLS-ALPN-01 (RFC 8737).
const ACME: &[u8] = b"acme-tls/1";

fn read(files: &CertificateFiles) -> Result<Arc<CertifiedKey>, Failure> {
    let wrong = |path: &PathBuf, error: &dyn std::fmt::Display| {
        let text = format!(
            "{}: {error}; name PEM files that the node may read",
            path.display()
        );
        Failure::new(Kind::Configuration, text)
    };
    let chain = CertificateDer::pem_file_iter(&files.certificate)
        .and_then(Iterator::collect::<Result<Vec<_>, _>>)
        .map_err(|error| wrong(&files.certificate, &error))?;
    if chain.is_empty() {
        return Err(wrong(
            &files.certificate,
            &"it has no certificate, so tls_cert and tls_key may be swapped",
        ));
    }
    let key = PrivateKeyDer::from_pem_file(&files.key);
    let key = key.map_err(|error| wrong(&files.key, &error))?;
    let certified = CertifiedKey::from_der(chain, key, &aws_lc_rs::default_provider());
    let certified = certified.map_err(|error| wrong(&files.certificate, &error))?;
    Ok(certified.into())
}

/// When the files were last changed.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
fn changed(files: &CertificateFiles) -> [Option<SystemTime>; 2] {
    [&files.certificate, &files.key].map(|path| fs::metadata(path).ok()?.modified().ok())
}

/// A connection, encrypted or not.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

#[derive(Debug, Default)]
struct Keys {
    own: Option<Arc<CertifiedKey>>,
    challenge: Option<Arc<CertifiedKey>>,
}

#[derive(Debug)]
struct Resolver(watch::Receiver<Keys>);

impl ResolvesServerCert for Resolver {
    /// By ALPN alone: browsers send no server name for an IP address.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        match hello.alpn().is_some_and(|named| named.eq([ACME])) {
            true => self.0.borrow().challenge.clone(),
            false => self.0.borrow().own.clone(),
        }
    }
}

/// Gives servers their [`Certificate`], and replaces or withdraws it while they run. At first it has none.
#[derive(Clone, Default)]
pub struct Keyring(watch::Sender<Keys>);

impl Keyring {
    /// # Errors
    /// If the cryptography lacks what TLS needs.
    pub fn certificate(&self) -> Result<Certificate, Failure> {
        let mut config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
            .with_safe_default_protocol_versions()
            .map_err(|error| Failure::new(Kind::Failed, error))?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(Resolver(self.0.subscribe())));
        config.alpn_protocols = vec![b"http/1.1".to_vec(), ACME.to_vec()];
        Ok(Certificate {
            keys: self.0.subscribe(),
            acceptor: Arc::new(config).into(),
        })
    }

    /// Serves the certificate in these files from now on. It blocks.
    ///
    /// # Errors
    /// If they are no certificate with its key. The one before then stays.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn load(&self, files: &CertificateFiles) -> Result<(), Failure> {
        let own = Some(read(files)?);
        self.0.send_modify(|keys| keys.own = own);
        Ok(())
    }

    pub fn withdraw(&self) {
        self.0.send_modify(|keys| *keys = Keys::default());
    }

    /// Shows this certificate to an authority that checks the challenge TLS-ALPN-01, and to nobody else.
    ///
    /// # Errors
    /// If the key cannot sign.
    pub fn set_challenge(
        &self,
        certificate: CertificateDer<'static>,
        key: &PrivateKeyDer<'_>,
    ) -> Result<(), Failure> {
        let key = aws_lc_rs::sign::any_supported_type(key);
        let key = key.map_err(|error| Failure::new(Kind::Failed, error))?;
        // `from_der` would reject the challenge's critical extension.
        let challenge = Some(CertifiedKey::new(vec![certificate], key).into());
        self.0.send_modify(|keys| keys.challenge = challenge);
        Ok(())
    }
}

/// What a server shows to its clients. It may change while the node runs.
#[derive(Clone)]
pub struct Certificate {
    keys: watch::Receiver<Keys>,
    acceptor: TlsAcceptor,
}

impl Certificate {
    /// The one in a pair of files, which are read again when they change.
    ///
    /// # Errors
    /// If the files are no certificate with its key.
    #[expect(clippy::disallowed_methods, reason = "only at the start")]
    pub fn read(files: CertificateFiles) -> Result<Certificate, Failure> {
        let (known, keyring) = (changed(&files), Keyring::default());
        keyring.load(&files)?;
        let certificate = keyring.certificate()?;
        spawn_vital("the certificate", follow(files, known, keyring));
        Ok(certificate)
    }

    /// Whether there is one now.
    pub fn is_there(&self) -> bool {
        self.keys.borrow().own.is_some()
    }

    /// The acceptor for a new connection.
    pub fn acceptor(&self) -> TlsAcceptor {
        self.acceptor.clone()
    }
}

/// Reads the files again whenever they have changed, for as long as the certificate is used.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
async fn follow(files: CertificateFiles, mut known: [Option<SystemTime>; 2], keyring: Keyring) {
    let mut failed: Option<(_, Instant)> = None;
    while timeout(LOOK, keyring.0.closed()).await.is_err() {
        let (looked, again) = (files.clone(), files.clone());
        let now = blocking(move || changed(&looked)).await;
        if now == known || failed.is_some_and(|(then, at)| then == now && at.elapsed() < RETRY) {
            continue;
        }
        let keyring = keyring.clone();
        match blocking(move || keyring.load(&again)).await {
            Ok(()) => {
                known = now;
                tracing::info!(certificate = %files.certificate.display(), "a new certificate");
            }
            // One of the two may still be written.
            Err(error) => {
                tracing::warn!("the certificate before stays in use: {error}");
                failed = Some((now, Instant::now()));
            }
        }
    }
}

/// Waits for a client's first byte, which stays unread.
pub async fn begins_handshake(socket: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    socket.peek(&mut first).await?;
    Ok(first == [HANDSHAKE])
}

/// Performs the handshake if the client begins one. Returns the connection, and whether it is encrypted.
pub async fn handshake(
    socket: TcpStream,
    acceptor: TlsAcceptor,
) -> io::Result<(Box<dyn Stream>, bool)> {
    match begins_handshake(&socket).await? {
        true => Ok((Box::new(acceptor.accept(socket).await?), true)),
        false => Ok((Box::new(socket), false)),
    }
}

/// A certificate and a client for tests.
#[cfg(any(test, feature = "test-kit"))]
#[allow(clippy::disallowed_methods)]
pub mod test_kit {
    use super::*;
    use std::net::SocketAddr;
    use tokio_rustls::{
        TlsConnector,
        rustls::{ClientConfig, RootCertStore},
    };

    /// Writes a new certificate for this machine, and gives it.
    pub fn renew(files: &CertificateFiles) -> CertificateDer<'static> {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        fs::write(&files.certificate, made.cert.pem()).unwrap();
        fs::write(&files.key, made.signing_key.serialize_pem()).unwrap();
        made.cert.der().clone()
    }

    /// Connects as a browser that trusts only this certificate.
    pub async fn connect(
        at: SocketAddr,
        trusted: CertificateDer<'static>,
    ) -> io::Result<impl Stream> {
        let mut roots = RootCertStore::empty();
        roots.add(trusted).unwrap();
        let provider = Arc::new(aws_lc_rs::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let socket = TcpStream::connect(at).await?;
        let name = "localhost".try_into().unwrap();
        TlsConnector::from(Arc::new(config))
            .connect(name, socket)
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::{test_kit::*, *};
    use std::net::SocketAddr;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    async fn hears(at: SocketAddr, trusted: CertificateDer<'static>) -> io::Result<String> {
        let mut stream = connect(at, trusted).await?;
        let mut heard = String::new();
        stream.read_to_string(&mut heard).await?;
        Ok(heard)
    }

    #[tokio::test]
    async fn browsers_and_commands_share_a_port_and_certificates_are_renewed() {
        let folder = tempfile::tempdir().unwrap();
        let files = CertificateFiles {
            certificate: folder.path().join("cert.pem"),
            key: folder.path().join("key.pem"),
        };
        let first = renew(&files);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut secured = Certificate::read(files.clone()).unwrap();
        let at = listener.local_addr().unwrap();
        let serve = async |secured: &mut Certificate| {
            let (socket, _) = listener.accept().await.unwrap();
            let stream = handshake(socket, secured.acceptor()).await;
            let (mut stream, _) = stream.unwrap();
            stream.write_all(b"hello").await.unwrap();
            stream.shutdown().await.unwrap();
        };
        let (heard, ()) = tokio::join!(hears(at, first.clone()), serve(&mut secured));
        assert_eq!(heard.unwrap(), "hello");
        let plain = async {
            let mut socket = TcpStream::connect(at).await.unwrap();
            socket.write_all(b"GET").await.unwrap();
            let mut heard = String::new();
            socket.read_to_string(&mut heard).await.unwrap();
            heard
        };
        let (heard, ()) = tokio::join!(plain, serve(&mut secured));
        assert_eq!(heard, "hello");
        // Half a certificate changes nothing, a whole one does.
        fs::write(&files.key, "half").unwrap();
        tokio::time::sleep(2 * LOOK).await;
        let (heard, ()) = tokio::join!(hears(at, first), serve(&mut secured));
        assert_eq!(heard.unwrap(), "hello");
        let second = renew(&files);
        secured.keys.changed().await.unwrap();
        let (heard, ()) = tokio::join!(hears(at, second), serve(&mut secured));
        assert_eq!(heard.unwrap(), "hello");
        let key = folder.path().join("nothing");
        assert!(Certificate::read(CertificateFiles { key, ..files }).is_err());
    }
}
