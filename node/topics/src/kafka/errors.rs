//! Error codes, and the log of refused requests.

use crate::TopicError;
use hamlet_base::{error::Kind, text::printable};
use hamlet_overlay::topic::Refusal;
use hamlet_topics::replica::WriteError;
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Clients repeat what is refused, so each client, API and code gets one warning in this time. That many are remembered.
const WARN_EVERY: Duration = Duration::from_secs(10);
const WARNINGS_MAX: usize = 64;

/// The error codes, with the names of Kafka's protocol guide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Code {
    UnknownServerError = -1,
    OffsetOutOfRange = 1,
    CorruptMessage = 2,
    UnknownTopicOrPartition = 3,
    LeaderNotAvailable = 5,
    NotLeaderOrFollower = 6,
    RequestTimedOut = 7,
    MessageTooLarge = 10,
    OffsetMetadataTooLarge = 12,
    CoordinatorLoadInProgress = 14,
    CoordinatorNotAvailable = 15,
    NotCoordinator = 16,
    InvalidTopicException = 17,
    RecordListTooLarge = 18,
    InvalidRequiredAcks = 21,
    IllegalGeneration = 22,
    InconsistentGroupProtocol = 23,
    InvalidGroupId = 24,
    UnknownMemberId = 25,
    InvalidSessionTimeout = 26,
    RebalanceInProgress = 27,
    TopicAuthorizationFailed = 29,
    GroupAuthorizationFailed = 30,
    ClusterAuthorizationFailed = 31,
    UnsupportedSaslMechanism = 33,
    IllegalSaslState = 34,
    UnsupportedVersion = 35,
    InvalidRequest = 42,
    UnsupportedForMessageFormat = 43,
    PolicyViolation = 44,
    OutOfOrderSequenceNumber = 45,
    DuplicateSequenceNumber = 46,
    InvalidProducerEpoch = 47,
    TransactionalIdAuthorizationFailed = 53,
    SaslAuthenticationFailed = 58,
    UnknownProducerId = 59,
    MemberIdRequired = 79,
    GroupMaxSizeReached = 81,
    FencedInstanceId = 82,
    InvalidRecord = 87,
}

/// Why a request, or its part for one partition, is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    pub code: Code,
    pub why: String,
}

impl Code {
    pub fn because(self, why: impl fmt::Display) -> Refused {
        Refused {
            code: self,
            why: why.to_string(),
        }
    }

    /// The refusal for an error. `self` is the code with which clients try this request again.
    pub fn unless_final(self, error: impl Into<TopicError>) -> Refused {
        let error = error.into();
        let code = match &error {
            // Java's client would split the batch and try again for ever.
            TopicError::TooLarge(WriteError::Record(_)) => Code::RecordListTooLarge,
            TopicError::TooLarge(_) => Code::MessageTooLarge,
            TopicError::Failed(failure) => match failure.kind {
                Kind::Failed => Code::UnknownServerError,
                Kind::Input => Code::InvalidRecord,
                _ => self,
            },
            TopicError::Refused(why) => match why {
                Refusal::Busy | Refusal::Copying => self,
                Refusal::Unknown => Code::UnknownTopicOrPartition,
                Refusal::Name => Code::InvalidTopicException,
                Refusal::Forbidden | Refusal::Closed(_) => Code::TopicAuthorizationFailed,
                Refusal::Repeated { .. } => Code::DuplicateSequenceNumber,
                Refusal::Fenced(_) => Code::InvalidProducerEpoch,
                Refusal::Gap(0) => Code::UnknownProducerId,
                Refusal::Gap(_) | Refusal::Epoch | Refusal::Forgotten => {
                    Code::OutOfOrderSequenceNumber
                }
                Refusal::Elsewhere(_) => Code::OffsetOutOfRange,
                _ => Code::PolicyViolation,
            },
        };
        code.because(error)
    }
}

impl From<Code> for Refused {
    fn from(code: Code) -> Refused {
        code.because("")
    }
}

pub(crate) fn no_transactions() -> Refused {
    Code::TransactionalIdAuthorizationFailed.because("Hamlet has no transactions")
}

/// Refuses every partition but the first.
pub(crate) fn only(partition: i32) -> Result<(), Refused> {
    let refused = || Code::UnknownTopicOrPartition.because("a topic has one partition, number 0");
    (partition == 0).then_some(()).ok_or_else(refused)
}

/// When each client, API and code was last warned of.
#[derive(Default)]
pub struct Warnings(Mutex<BTreeMap<(String, String, Code), Instant>>);

/// Who asks for what.
pub struct Call<'a> {
    pub client: String,
    pub api: String,
    pub version: i16,
    pub warnings: &'a Warnings,
}

impl Call<'_> {
    /// The error code of a result about a topic or a group. A refusal is logged.
    pub fn code<T>(&self, about: &str, result: &Result<T, Refused>) -> i16 {
        result.as_ref().err().map_or(0, |refused| {
            self.log(about, refused);
            refused.code as i16
        })
    }

    pub fn log(&self, about: &str, Refused { code, why }: &Refused) {
        let Call {
            client,
            api,
            version,
            ..
        } = self;
        let about = if about.is_empty() {
            String::new()
        } else {
            format!(" for {}", printable(about))
        };
        let why = if why.is_empty() {
            String::new()
        } else {
            format!(": {}", printable(why))
        };
        match self.warns(*code) {
            true => tracing::warn!(
                client,
                api,
                version,
                ?code,
                "refused a Kafka request{about}{why}"
            ),
            false => tracing::debug!(
                client,
                api,
                version,
                ?code,
                "refused a Kafka request{about}{why}"
            ),
        }
    }

    fn warns(&self, code: Code) -> bool {
        let mut warned = self
            .warnings
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        warned.retain(|_, at| at.elapsed() < WARN_EVERY);
        let key = (self.client.clone(), self.api.clone(), code);
        // These two are usual steps of a group.
        let is_news = !matches!(code, Code::MemberIdRequired | Code::RebalanceInProgress)
            && warned.len() < WARNINGS_MAX
            && !warned.contains_key(&key);
        is_news && warned.insert(key, Instant::now()).is_none()
    }
}
