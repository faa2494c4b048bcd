//! Gets and renews a channel's certificate by ACME (RFC 8555), with the HTTP-01 challenge.

use crate::{
    api::http::Server,
    config::Origin,
    error::{Failure, Kind, kind_of},
    os::{permissions::create_private_folder, sockets::listen_everywhere},
    storage::data::{Folder, read_private, write_private},
};
use axum::{
    Router,
    extract::Path as Token,
    http::{StatusCode, Uri},
    response::Redirect,
    routing::get,
};
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Identifier, NewAccount, NewOrder, OrderStatus,
    RetryPolicy,
};
use std::{
    convert::Infallible,
    error::Error,
    fs, io, iter,
    path::PathBuf,
    time::{Duration, SystemTime},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tokio_rustls::rustls::crypto::ring;
use tracing::{info, warn};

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

impl Acme {
    pub fn start(
        folder: &Folder,
        name: &str,
        directory: &Uri,
        site: Origin,
    ) -> Result<Acme, Failure> {
        // The client needs a default, and libp2p brings a second provider. One that is set stays.
        let _ = ring::default_provider().install_default();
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
            .fallback(move || async move { Redirect::temporary(&format!("{site}/")) });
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

    /// The file with the certificate and its key. Orders one unless it is there.
    pub async fn certificate(&self) -> Result<PathBuf, Failure> {
        if self.renewal_time().is_none() {
            self.order().await?;
        }
        Ok(self.file())
    }

    /// Replaces that file in time. Servers read it again for new connections.
    pub async fn renew(&self) -> Infallible {
        let mut pause = FIRST_PAUSE;
        loop {
            if let Some(Ok(left)) = self
                .renewal_time()
                .map(|at| at.duration_since(SystemTime::now()))
            {
                sleep(left.min(LONGEST_PAUSE)).await;
                pause = FIRST_PAUSE;
                continue;
            }
            if let Err(failure) = self.order().await {
                warn!("{failure}. The old one stays in use; trying again in {pause:?}");
            }
            sleep(pause).await;
            pause = (6 * pause).min(LONGEST_PAUSE);
        }
    }

    fn file(&self) -> PathBuf {
        self.folder.join(format!("{}.pem", self.name))
    }

    /// When two thirds of the stored certificate's lifetime have passed.
    fn renewal_time(&self) -> Option<SystemTime> {
        let (_, pem) = x509_parser::pem::parse_x509_pem(&fs::read(self.file()).ok()?).ok()?;
        let validity = pem.parse_x509().ok()?.validity().clone();
        let [from, until] = [validity.not_before, validity.not_after].map(|it| it.to_datetime());
        Some((until - (until - from) / 3_u8).into())
    }

    async fn order(&self) -> Result<(), Failure> {
        info!(
            "ordering a certificate for {} from {}",
            self.name, self.directory
        );
        let order = async {
            self.issue(&self.account().await?)
                .await
                .map_err(|error| self.explain(&error))
        };
        let issued = timeout(ORDER_TIMEOUT, order).await;
        let pem = issued.map_err(|_| self.explain(&instant_acme::Error::Timeout(None)))??;
        write_private(&self.file(), &pem, true)?;
        info!("the certificate for {} is stored", self.name);
        Ok(())
    }

    async fn account(&self) -> Result<Account, Failure> {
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
        let builder = Account::builder().map_err(explain)?;
        if path.exists() {
            let credentials = serde_json::from_str(&read_private(&path)?).map_err(damaged)?;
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
        write_private(
            &path,
            &serde_json::to_string(&credentials).map_err(damaged)?,
            true,
        )?;
        Ok(account)
    }

    /// A new certificate chain and its key, as PEM.
    async fn issue(&self, account: &Account) -> Result<String, instant_acme::Error> {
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
        Ok(format!(
            "{}\n{key}",
            order.poll_certificate(&POLLING).await?
        ))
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
            Some("serverInternal" | "badNonce") => {
                (Kind::Unreachable, "try again later".to_owned())
            }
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
