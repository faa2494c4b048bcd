//! Gets and renews a channel's certificate by ACME (RFC 8555), with the HTTP-01 challenge.
//!
//! All orders share one back-off, which honours `Retry-After`. A certificate that was issued is fetched and stored, not ordered again.

mod client;

use axum::{
    Router,
    extract::Path as Token,
    http::{StatusCode, Uri},
    response::Redirect,
    routing::get,
};
use client::Client;
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis, Reason},
    error::{Failure, Kind, kind_of},
    os::{permissions::create_private_folder, sockets::listen_everywhere},
    tasks::blocking,
};
use hamlet_http::Server;
use hamlet_peer::{
    config::Origin,
    storage::data::{Folder, read_private, write_private},
};
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Identifier, NewAccount, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use std::{
    error::Error,
    fs, io, iter,
    path::PathBuf,
    time::{Duration, SystemTime},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use tracing::info;

pub(super) const LETS_ENCRYPT: &str = instant_acme::LetsEncrypt::Production.url();
pub(super) const CHALLENGE_PORT: u16 = 80;
const ORDER_TIMEOUT: Duration = Duration::from_secs(180);
const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_secs(70));
/// The least time between two orders. It grows sixfold with each failure: Let's Encrypt allows five of these an hour.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
/// The longest pause, and how often the date is looked at; timers stand still while a machine sleeps.
const LONGEST_PAUSE: Duration = Duration::from_secs(3600);

pub(super) fn parse_directory(text: &str) -> Result<Uri, &'static str> {
    let uri = text
        .trim()
        .parse::<Uri>()
        .ok()
        .filter(|it| it.scheme_str() == Some("https"));
    uri.ok_or("write the https:// address of the certificate authority's ACME directory")
}

/// Answers challenges, and redirects all other requests to the channel, until it is dropped.
pub(super) struct Acme {
    name: String,
    directory: String,
    /// Has the account and the certificates of this directory alone.
    folder: PathBuf,
    /// The key authorization of the last challenge: its token, a dot, and the thumbprint of the account's key.
    authorization: watch::Sender<String>,
    _server: Server,
}

/// How far an order has come.
enum Progress {
    None,
    /// With the certificate's key.
    Finalized(Box<Order>, String),
    /// The chain and the key.
    Issued(String),
}

/// The address at a site of what a request to port 80 asks for.
fn at_site(site: &Origin, asked: &Uri) -> String {
    let path = asked.path_and_query().map(|it| it.as_str());
    let path = path.filter(|it| it.starts_with('/'));
    format!("{site}{}", path.unwrap_or("/"))
}

impl Acme {
    pub fn start(
        folder: &Folder,
        name: &str,
        directory: &Uri,
        site: Origin,
    ) -> Result<Acme, Failure> {
        let directory = directory.to_string();
        let plain =
            directory["https://".len()..].replace(|it: char| !it.is_ascii_alphanumeric(), "-");
        let folder = folder.path().join("acme").join(plain);
        create_private_folder(&folder).map_err(|error| {
            Failure::new(
                kind_of(&error, Kind::Configuration),
                format!("{}: {error}", folder.display()),
            )
        })?;
        let (authorization, current) = watch::channel(String::new());
        let answer = move |Token(token): Token<String>| async move {
            let current = current.borrow().clone();
            let is_asked = current.split_once('.').is_some_and(|(own, _)| own == token);
            is_asked.then_some(current).ok_or(StatusCode::NOT_FOUND)
        };
        let routes = Router::new()
            .route("/.well-known/acme-challenge/{token}", get(answer))
            .fallback(move |uri: Uri| async move { Redirect::temporary(&at_site(&site, &uri)) });
        let server =
            listen_everywhere(CHALLENGE_PORT).and_then(|it| Server::open_public(it, routes));
        Ok(Acme {
            name: name.trim_end_matches('.').to_owned(),
            directory,
            folder,
            authorization,
            _server: server.map_err(cannot_listen)?,
        })
    }

    /// The file with the certificate and its key. Orders one unless it is there, and gives up if the authority refuses or cannot be reached.
    pub async fn certificate(&self) -> Result<PathBuf, Failure> {
        if self.validity().await?.is_none() {
            let is_final = |failure: &Failure, was_answered: bool| {
                failure.kind == Kind::Configuration || !was_answered
            };
            self.obtain(&Diagnoses::default(), is_final).await?;
        }
        Ok(self.file())
    }

    /// Replaces that file after two thirds of its lifetime. Servers read it again for new connections.
    pub async fn renew(&self, diagnoses: &Diagnoses) -> ! {
        let mut is_new = false;
        loop {
            let pause = match self.validity().await {
                Ok(Some((from, lifetime))) => {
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

    fn file(&self) -> PathBuf {
        self.folder.join(format!("{}.pem", self.name))
    }

    /// From when and how long the stored certificate is valid; `None` if it is missing or damaged.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn validity(&self) -> Result<Option<(SystemTime, Duration)>, Failure> {
        let path = self.file();
        let bytes = match blocking(move || fs::read(path)).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| {
                let text = format!(
                    "{}: {error}; let the node read it, or delete it",
                    self.file().display()
                );
                Failure::new(kind_of(&error, Kind::Configuration), text)
            })?,
        };
        let read = || {
            let (_, pem) = x509_parser::pem::parse_x509_pem(&bytes).ok()?;
            let validity = pem.parse_x509().ok()?.validity().clone();
            let [from, until] =
                [validity.not_before, validity.not_after].map(|it| it.to_datetime());
            Some((from.into(), (until - from).try_into().ok()?))
        };
        Ok(read())
    }

    /// Tries until a new certificate is stored, or until an order fails for good. `is_final` learns whether the authority has ever answered.
    async fn obtain(
        &self,
        diagnoses: &Diagnoses,
        is_final: impl Fn(&Failure, bool) -> bool,
    ) -> Result<(), Failure> {
        let client = blocking(Client::new)
            .await
            .map_err(|error| self.explain(&error))?;
        let (mut progress, mut backoff, mut was_answered, mut raised) =
            (Progress::None, FIRST_PAUSE, false, None);
        while let Err(failure) = self.advance(&client, &mut progress).await {
            let asked = client.take_wait();
            was_answered |= asked.is_some();
            if matches!(progress, Progress::None) && is_final(&failure, was_answered) {
                return Err(failure);
            }
            let pause = backoff.max(asked.unwrap_or_default());
            drop(raised.replace(diagnoses.raise(Diagnosis::of(Reason::Certificate, failure))));
            info!("trying again for a certificate in {} s", pause.as_secs());
            sleep(pause).await;
            backoff = (6 * backoff).min(LONGEST_PAUSE);
        }
        info!("the certificate for {} is stored", self.name);
        Ok(())
    }

    /// Does the steps that remain.
    async fn advance(&self, client: &Client, progress: &mut Progress) -> Result<(), Failure> {
        let timed_out = |_| self.explain(&instant_acme::Error::Timeout(None));
        loop {
            *progress = match progress {
                Progress::None => {
                    info!(
                        "ordering a certificate for {} from {}",
                        self.name, self.directory
                    );
                    let order = async {
                        self.order(&self.account(client).await?)
                            .await
                            .map_err(|error| self.explain(&error))
                    };
                    timeout(ORDER_TIMEOUT, order).await.map_err(timed_out)??
                }
                Progress::Finalized(order, key) => {
                    match timeout(ORDER_TIMEOUT, order.poll_certificate(&POLLING))
                        .await
                        .map_err(timed_out)?
                    {
                        Ok(chain) => Progress::Issued(format!("{chain}\n{key}")),
                        Err(error) => {
                            let failure = self.explain(&error);
                            if failure.kind == Kind::Configuration
                                || order.state().status == OrderStatus::Invalid
                            {
                                *progress = Progress::None;
                            }
                            return Err(failure);
                        }
                    }
                }
                Progress::Issued(pem) => return store(self.file(), pem.clone()).await,
            };
        }
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn account(&self, client: &Client) -> Result<Account, Failure> {
        let (path, explain) = (self.folder.join("account.json"), |error| {
            self.explain(&error)
        });
        let damaged = |error| {
            Failure::new(
                Kind::Configuration,
                format!(
                    "{}: {error}; delete it to get a new account",
                    path.display()
                ),
            )
        };
        let (builder, stored) = (
            Account::builder_with_http(Box::new(client.clone())),
            path.clone(),
        );
        if let Some(text) = blocking(move || stored.exists().then(|| read_private(&stored))).await {
            let credentials = serde_json::from_str(&text?).map_err(damaged)?;
            return builder.from_credentials(credentials).await.map_err(explain);
        }
        let new = NewAccount {
            contact: &[],
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let (account, credentials) = builder
            .create(&new, self.directory.clone(), None)
            .await
            .map_err(explain)?;
        store(
            path.clone(),
            serde_json::to_string(&credentials).map_err(damaged)?,
        )
        .await?;
        Ok(account)
    }

    /// Orders a certificate, and answers its challenge.
    async fn order(&self, account: &Account) -> Result<Progress, instant_acme::Error> {
        let mut order = account
            .new_order(&NewOrder::new(&[Identifier::Dns(self.name.clone())]))
            .await?;
        let mut authorizations = order.authorizations();
        if let Some(mut it) = authorizations.next().await.transpose()?
            && it.status == AuthorizationStatus::Pending
        {
            let mut challenge = it
                .challenge(ChallengeType::Http01)
                .ok_or("it offers no HTTP-01 challenge")?;
            self.authorization
                .send_replace(challenge.key_authorization().as_str().to_owned());
            challenge.set_ready().await?;
        }
        if order.poll_ready(&POLLING).await? != OrderStatus::Ready {
            let mut authorizations = order.authorizations();
            let mut failed = authorizations
                .next()
                .await
                .ok_or("the order is invalid")??;
            let problem = failed
                .refresh()
                .await?
                .challenges
                .iter()
                .find_map(|it| it.error.clone());
            return Err(problem.ok_or("the order is invalid")?.into());
        }
        let key = order.finalize().await?;
        Ok(Progress::Finalized(order.into(), key))
    }

    /// A refusal is a failure of the configuration, so that a service does not restart into the authority's rate limits.
    fn explain(&self, error: &instant_acme::Error) -> Failure {
        let Acme {
            name, directory, ..
        } = self;
        let causes = iter::successors(Some(error as &dyn Error), |it| (*it).source());
        let causes = causes
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(": ");
        let problem = match error {
            instant_acme::Error::Api(problem) => problem.r#type.as_deref(),
            _ => None,
        };
        let (kind, remedy) = match problem.and_then(|it| it.rsplit(':').next()) {
            None => (
                Kind::Unreachable,
                format!(
                    "check that this machine reaches and trusts {directory}; SSL_CERT_FILE names other root certificates"
                ),
            ),
            Some("serverInternal" | "badNonce" | "rateLimited") => (
                Kind::Unreachable,
                "the node waits, and tries again".to_owned(),
            ),
            Some("accountDoesNotExist") => (
                Kind::Configuration,
                format!("delete account.json in {}", self.folder.display()),
            ),
            Some("connection" | "dns" | "incorrectResponse" | "tls" | "unauthorized") => (
                Kind::Configuration,
                format!(
                    "all DNS records of {name} have to lead to this machine, with TCP port {CHALLENGE_PORT} open"
                ),
            ),
            Some(_) => (
                Kind::Configuration,
                "remove that cause, or use --tls-cert and --tls-key".to_owned(),
            ),
        };
        Failure::new(
            kind,
            format!("no new certificate for {name}: {causes}; {remedy}"),
        )
    }
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
async fn store(path: PathBuf, text: String) -> Result<(), Failure> {
    Ok(blocking(move || write_private(&path, &text, true)).await?)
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
