//! The certificate for a DNS name, by the challenge HTTP-01. The channel does not start without it.

use super::{
    super::host::Host,
    challenge::{Challenge, Responder},
    issuance::{FIRST_PAUSE, Issuance, LONGEST_PAUSE, NoCertificate},
    store::{Store, Stored},
};
use axum::{http::Uri, response::Redirect};
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis, Reason},
    error::{Failure, Kind},
    os::sockets::listen_everywhere,
};
use hamlet_http::Server;
use hamlet_peer::config::Origin;
use std::{io, path::PathBuf, time::SystemTime};
use tokio::time::sleep;
use tracing::info;

const CHALLENGE_PORT: u16 = Challenge::Http.port();

/// Answers challenges, and redirects all other requests to the channel, until it is dropped.
pub(crate) struct Named {
    name: Host,
    store: Store,
    responder: Responder,
    _server: Server,
}

/// The address at a site of what a request to port 80 asks for.
fn at_site(site: &Origin, asked: &Uri) -> String {
    let path = asked.path_and_query().map(|it| it.as_str());
    let path = path.filter(|it| it.starts_with('/'));
    format!("{site}{}", path.unwrap_or("/"))
}

impl Named {
    pub fn start(store: Store, name: &str, site: Origin) -> Result<Named, Failure> {
        let responder = Responder::default();
        let routes = responder
            .routes()
            .fallback(move |uri: Uri| async move { Redirect::temporary(&at_site(&site, &uri)) });
        let server =
            listen_everywhere(CHALLENGE_PORT).and_then(|it| Server::open_public(it, None, routes));
        Ok(Named {
            name: Host::Name(name.trim_end_matches('.').to_owned()),
            store,
            responder,
            _server: server.map_err(cannot_listen)?,
        })
    }

    /// The file with the certificate and its key. Orders one unless it is there, and gives up if the authority refuses or cannot be reached.
    pub async fn certificate(&self) -> Result<PathBuf, Failure> {
        if self.store.read(&self.name).await?.is_none() {
            let is_final = |failure: &Failure, was_answered: bool| {
                failure.kind == Kind::Configuration || !was_answered
            };
            self.obtain(&Diagnoses::default(), is_final).await?;
        }
        Ok(self.store.file(&self.name))
    }

    /// Replaces that file after two thirds of its lifetime. Servers read it again for new connections.
    pub async fn renew(&self, diagnoses: &Diagnoses) -> ! {
        let mut is_new = false;
        loop {
            let pause = match self.store.read(&self.name).await {
                Ok(Some(Stored { from, lifetime, .. })) => {
                    match (from + lifetime / 3 * 2).duration_since(SystemTime::now()) {
                        Ok(left) => Some(left.min(LONGEST_PAUSE)),
                        // This machine's clock is ahead.
                        Err(_) => is_new.then_some(lifetime / 3 * 2),
                    }
                }
                Ok(None) => is_new.then_some(LONGEST_PAUSE),
                Err(failure) => {
                    diagnoses.raise_for(LONGEST_PAUSE, Diagnosis::of(Reason::Certificate, failure));
                    Some(LONGEST_PAUSE)
                }
            };
            is_new = pause.is_none();
            if is_new && let Err(failure) = self.obtain(diagnoses, |_, _| false).await {
                diagnoses.raise_for(LONGEST_PAUSE, Diagnosis::of(Reason::Certificate, failure));
            }
            sleep(pause.unwrap_or(FIRST_PAUSE)).await;
        }
    }

    /// Tries until a new certificate is stored, or until an order fails for good. `is_final` learns whether the authority has ever answered.
    async fn obtain(
        &self,
        diagnoses: &Diagnoses,
        is_final: impl Fn(&Failure, bool) -> bool,
    ) -> Result<(), Failure> {
        let (name, mut raised) = (&self.name, None);
        let mut issuance = Issuance::new(&self.store, name.clone());
        while let Err(why) = issuance.advance(Challenge::Http, &self.responder).await {
            let failure = match why {
                NoCertificate::Other(failure) => failure,
                NoCertificate::NotReached(cause) => Failure::new(
                    Kind::Configuration,
                    format!(
                        "no new certificate for {name}: {cause}; all DNS records of {name} have to lead to this machine, with TCP port {CHALLENGE_PORT} open"
                    ),
                ),
            };
            let (pause, _) = issuance.pause();
            if !issuance.is_validated() && is_final(&failure, issuance.was_answered) {
                return Err(failure);
            }
            drop(raised.replace(diagnoses.raise(Diagnosis::of(Reason::Certificate, failure))));
            info!("trying again for a certificate in {} s", pause.as_secs());
            sleep(pause).await;
        }
        Ok(())
    }
}

fn cannot_listen(error: io::Error) -> Failure {
    let (kind, remedy) = match error.kind() {
        io::ErrorKind::AddrInUse => (
            Kind::InUse,
            "stop the web server there, or make it a reverse proxy and leave --acme out",
        ),
        _ => (
            Kind::Configuration,
            "run the package's service hamlet-live, or grant CAP_NET_BIND_SERVICE",
        ),
    };
    Failure::new(
        kind,
        format!("--acme needs port {CHALLENGE_PORT}: {error}; {remedy}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_80_redirects_to_the_same_path_and_query() {
        let site = "https://tv.example".parse().unwrap();
        for (asked, rest) in [
            ("/embed?show=3", "/embed?show=3"),
            ("http://other.example//x", "//x"),
            ("*", "/"),
        ] {
            let address = at_site(&site, &asked.parse().unwrap());
            assert_eq!(address, format!("https://tv.example{rest}"));
        }
    }
}
