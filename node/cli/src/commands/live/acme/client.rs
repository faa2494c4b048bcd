//! HTTPS to the certificate authority. The ACME library does not pass on the `Retry-After` of a refusal, so it is noted here.

use super::super::https;
use axum::http::{Request, header::RETRY_AFTER};
use bytes::Bytes;
use futures::future::BoxFuture;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::sync::watch;

/// No limit of Let's Encrypt lasts longer.
const LONGEST_WAIT: Duration = Duration::from_secs(7 * 86_400);

#[derive(Clone)]
pub(super) struct Client {
    https: Arc<dyn HttpClient>,
    /// How long the last answer asked to wait, which may be not at all.
    wait: watch::Sender<Option<Duration>>,
}

impl Client {
    /// It blocks, since it reads the system's root certificates.
    pub fn new() -> Result<Client, Error> {
        let https = https::client::<BodyWrapper<Bytes>>().map_err(|it| Error::Other(it.into()))?;
        Ok(Client {
            https: Arc::new(https),
            wait: watch::Sender::new(None),
        })
    }

    /// How long the authority has asked to wait; `None` if it has not answered since the last call.
    pub fn take_wait(&self) -> Option<Duration> {
        self.wait.send_replace(None)
    }
}

impl HttpClient for Client {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let (answer, wait) = (self.https.request(request), self.wait.clone());
        Box::pin(async move {
            let answer = answer.await?;
            let named = answer
                .parts
                .headers
                .get(RETRY_AFTER)
                .and_then(|it| it.to_str().ok());
            wait.send_replace(Some(
                named
                    .and_then(|it| parse_wait(it, SystemTime::now()))
                    .unwrap_or_default(),
            ));
            Ok(answer)
        })
    }
}

/// Seconds, or a date (RFC 9110, 10.2.3).
fn parse_wait(text: &str, now: SystemTime) -> Option<Duration> {
    let until = || {
        httpdate::parse_http_date(text.trim())
            .ok()?
            .duration_since(now)
            .ok()
    };
    let wait = text
        .trim()
        .parse()
        .ok()
        .map(Duration::from_secs)
        .or_else(until)?;
    Some(wait.min(LONGEST_WAIT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_in_seconds_or_until_a_date() {
        let texts = [
            " 90",
            "Thu, 01 Jan 1970 00:02:00 GMT",
            "99999999999",
            "soon",
        ];
        let waits = texts.map(|it| Some(parse_wait(it, SystemTime::UNIX_EPOCH)?.as_secs()));
        assert_eq!(waits, [Some(90), Some(120), Some(604_800), None]);
    }
}
