//! The steps to one new certificate. One that was issued is fetched and stored, not ordered again.

use super::{
    super::{host::Host, https::causes},
    challenge::{Challenge, Responder},
    client::Client,
    store::Store,
};
use hamlet_base::{
    error::{Failure, Kind},
    tasks::blocking,
};
use instant_acme::{
    Account, AuthorizationStatus, Error, Identifier, NewAccount, NewOrder, Order, OrderStatus,
    RetryPolicy, RevocationReason, RevocationRequest,
};
use std::time::{Duration, SystemTime};
use tokio::time::timeout;
use tracing::{info, warn};

const STEP_TIMEOUT: Duration = Duration::from_secs(180);
/// An authority that takes longer to greet is taken to be down.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_secs(70));
/// The least time between two orders. It grows sixfold with each failure: Let's Encrypt allows five of these an hour.
pub(super) const FIRST_PAUSE: Duration = Duration::from_secs(5);
/// The longest pause, and how often the date is looked at; timers stand still while a machine sleeps.
pub(crate) const LONGEST_PAUSE: Duration = Duration::from_secs(3600);
/// The only profile with which Let's Encrypt certifies IP addresses.
const SHORT_LIVED: &str = "shortlived";

pub(crate) enum NoCertificate {
    /// The authority has not found the challenge, for this reason.
    NotReached(String),
    Other(Failure),
}

impl From<Failure> for NoCertificate {
    fn from(failure: Failure) -> NoCertificate {
        NoCertificate::Other(failure)
    }
}

/// How far an order has come.
enum Progress {
    None,
    /// With the certificate's key.
    Finalized(Box<Order>, String),
    /// The chain and the key.
    Issued(String),
}

pub(crate) struct Issuance {
    store: Store,
    subject: Host,
    client: Option<Client>,
    account: Option<Account>,
    progress: Progress,
    backoff: Duration,
    /// Whether the authority had ever answered when the last pause began.
    pub(super) was_answered: bool,
}

/// `profiles` are those that the authority offers. It may refuse an order that names another.
fn new_order<'a>(
    identifiers: &'a [Identifier; 1],
    mut profiles: impl Iterator<Item = &'a str>,
) -> NewOrder<'a> {
    match identifiers {
        [Identifier::Ip(_)] if profiles.any(|it| it == SHORT_LIVED) => {
            NewOrder::new(identifiers).profile(SHORT_LIVED)
        }
        _ => NewOrder::new(identifiers),
    }
}

async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let done = timeout(limit, step).await;
    done.unwrap_or(Err(Error::Timeout(None)))
}

impl Issuance {
    pub fn new(store: &Store, subject: Host) -> Issuance {
        Issuance {
            store: store.clone(),
            subject,
            client: None,
            account: None,
            progress: Progress::None,
            backoff: FIRST_PAUSE,
            was_answered: false,
        }
    }

    /// Whether the steps that remain need no challenge.
    pub fn is_validated(&self) -> bool {
        !matches!(self.progress, Progress::None)
    }

    /// After a failure: how long to wait, and how much of that the authority has asked for by `Retry-After`.
    pub fn pause(&mut self) -> (Duration, Duration) {
        let asked = self.client.as_ref().and_then(Client::take_wait);
        self.was_answered |= asked.is_some();
        let (asked, own) = (asked.unwrap_or_default(), self.backoff);
        self.backoff = (6 * own).min(LONGEST_PAUSE);
        // The next attempt begins with a greeting, and with the file as it is then.
        self.account = None;
        (own.max(asked), asked)
    }

    /// Logs in at the authority. The first time that creates an account, and so accepts its terms.
    pub async fn connect(&mut self) -> Result<Account, NoCertificate> {
        if let Some(account) = &self.account {
            return Ok(account.clone());
        }
        let client = match self.client.clone() {
            Some(client) => client,
            None => blocking(Client::new)
                .await
                .map_err(|it| self.explain(&it))?,
        };
        let builder = Account::builder_with_http(Box::new(self.client.insert(client).clone()));
        if let Some(credentials) = self.store.account().await? {
            let account = within(CONNECT_TIMEOUT, builder.from_credentials(credentials)).await;
            let account = account.map_err(|it| self.explain(&it))?;
            return Ok(self.account.insert(account).clone());
        }
        let new = NewAccount {
            contact: &[],
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let created = builder.create(&new, self.store.directory.clone(), None);
        let created = within(CONNECT_TIMEOUT, created).await;
        let (account, credentials) = created.map_err(|it| self.explain(&it))?;
        let text = serde_json::to_string(&credentials);
        let text = text.map_err(|error| Failure::new(Kind::Failed, error))?;
        self.store.write(self.store.account_file(), text).await?;
        Ok(self.account.insert(account).clone())
    }

    /// Revokes and deletes the stored certificate if it is for another IP address, as Let's Encrypt's terms demand.
    pub async fn retire_former(&mut self) -> Result<(), NoCertificate> {
        let stored = self.store.read(&self.subject).await?;
        let former = stored.and_then(|it| Some((it.address?, it)));
        let Some((address, stored)) = former.filter(|it| Host::Ip(it.0) != self.subject) else {
            return Ok(());
        };
        if stored.from + stored.lifetime > SystemTime::now() {
            let (account, certificate) = (self.connect().await?, stored.der.into());
            let request = RevocationRequest {
                certificate: &certificate,
                reason: Some(RevocationReason::CessationOfOperation),
            };
            let revoked = within(STEP_TIMEOUT, account.revoke(&request)).await;
            match revoked.map_err(|error| (self.explain(&error), error)) {
                Ok(()) => info!("the certificate for {address} is revoked"),
                Err((NoCertificate::Other(it), _)) if it.kind == Kind::Unreachable => {
                    return Err(it.into());
                }
                Err((_, error)) => warn!("the certificate for {address} is not revoked: {error}"),
            }
        }
        Ok(self.store.remove(&self.subject).await?)
    }

    /// Does the steps that remain, until the certificate is stored.
    pub async fn advance(
        &mut self,
        challenge: Challenge,
        responder: &Responder,
    ) -> Result<(), NoCertificate> {
        loop {
            self.progress = match &mut self.progress {
                Progress::None => {
                    let (subject, directory) = (&self.subject, &self.store.directory);
                    info!("ordering a certificate for {subject} from {directory}");
                    let account = self.connect().await?;
                    let ordered = within(STEP_TIMEOUT, self.order(&account, challenge, responder));
                    ordered.await.map_err(|error| self.explain(&error))?
                }
                Progress::Finalized(order, key) => {
                    match within(STEP_TIMEOUT, order.poll_certificate(&POLLING)).await {
                        Ok(chain) => Progress::Issued(format!("{chain}\n{key}")),
                        Err(error) => {
                            let is_invalid = order.state().status == OrderStatus::Invalid;
                            let why = self.explain(&error);
                            let may_pass = matches!(&why, NoCertificate::Other(it) if it.kind == Kind::Unreachable);
                            if is_invalid || !may_pass {
                                self.progress = Progress::None;
                            }
                            return Err(why);
                        }
                    }
                }
                Progress::Issued(pem) => {
                    let file = self.store.file(&self.subject);
                    self.store.write(file, pem.clone()).await?;
                    info!("the certificate for {} is stored", self.subject);
                    return Ok(());
                }
            };
        }
    }

    /// Orders a certificate, and answers its challenge.
    async fn order(
        &self,
        account: &Account,
        challenge: Challenge,
        responder: &Responder,
    ) -> Result<Progress, Error> {
        let (identifier, subject) = match &self.subject {
            Host::Name(name) => (Identifier::Dns(name.clone()), name.clone()),
            Host::Ip(ip) => (Identifier::Ip(*ip), ip.to_string()),
        };
        let identifiers = [identifier];
        let wanted = new_order(&identifiers, account.profiles().map(|it| it.name));
        let mut order = account.new_order(&wanted).await?;
        let mut authorizations = order.authorizations();
        if let Some(mut it) = authorizations.next().await.transpose()?
            && it.status == AuthorizationStatus::Pending
        {
            let offered = it.challenge(challenge.kind());
            let mut offered = offered.ok_or("it does not offer the challenge")?;
            responder
                .prepare(challenge, &subject, &offered.key_authorization())
                .map_err(|it| Error::Other(it.error.into()))?;
            offered.set_ready().await?;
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
    fn explain(&self, error: &Error) -> NoCertificate {
        let causes = causes(error);
        let problem = match error {
            Error::Api(problem) => problem.r#type.as_deref(),
            _ => None,
        };
        let (kind, remedy) = match problem.and_then(|it| it.rsplit(':').next()) {
            None => (
                Kind::Unreachable,
                format!(
                    "check that this machine reaches and trusts {} (SSL_CERT_FILE names other root certificates)",
                    self.store.directory
                ),
            ),
            Some("serverInternal" | "badNonce" | "rateLimited") => (
                Kind::Unreachable,
                "the node waits, and tries again".to_owned(),
            ),
            Some("accountDoesNotExist") => (
                Kind::Configuration,
                format!("delete {}", self.store.account_file().display()),
            ),
            Some("connection" | "dns" | "incorrectResponse" | "tls" | "unauthorized") => {
                return NoCertificate::NotReached(causes);
            }
            Some(_) => (
                Kind::Configuration,
                "remove that cause, or use --tls-cert and --tls-key".to_owned(),
            ),
        };
        let text = format!(
            "no new certificate for {}: {causes}; {remedy}",
            self.subject
        );
        Failure::new(kind, text).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_order_for_an_address_names_the_short_lived_profile_where_it_is_offered() {
        let profile = |identifier: &Identifier, offered: &[&str]| {
            let identifiers = [identifier.clone()];
            let order = new_order(&identifiers, offered.iter().copied());
            serde_json::to_value(order).unwrap()["profile"].take()
        };
        let address = Identifier::Ip([203, 0, 113, 1].into());
        let offered = ["classic", "shortlived", "tlsserver"];
        assert_eq!(profile(&address, &offered), "shortlived");
        assert!(profile(&address, &[]).is_null());
        assert!(profile(&Identifier::Dns("tv.example".to_owned()), &offered).is_null());
    }
}
