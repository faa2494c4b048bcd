//! Requests about topics. All are idempotent, so they can be retried across a restart of the node.

use super::{Client, json, not_running, whole};
use bytes::Bytes;
use hamlet_base::error::{Failure, Kind};
use hamlet_broker::{
    json::{Change, Done, Keys, Origin, Overview, Page, Record, Settings, Topic},
    receipt::ReceiptFile,
    routes::pipes::Report,
};
use hamlet_http::access::Access;
use hamlet_overlay::{
    base::identity::PeerId,
    topic::{Cursor, Offsets},
};
use hamlet_peer::storage::data::Folder;
use hyper::{Method, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const AGAIN: Duration = Duration::from_millis(200);

/// A client that asks again while the node is away, or its cluster has no quorum.
#[derive(Clone, Debug)]
pub struct RetryingClient {
    /// The node's data folder.
    pub folder: Folder,
    /// How long it keeps retrying.
    pub timeout: Duration,
}

/// Text as part of an address.
fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

impl RetryingClient {
    /// All topics.
    pub async fn topics(&self) -> Result<Overview, Failure> {
        self.ask(Method::GET, "/api/v1/topics", Bytes::new()).await
    }

    /// One topic.
    pub async fn topic(&self, name: &str) -> Result<Topic, Failure> {
        self.get(name, "").await
    }

    /// The end of a topic as its cluster has agreed on it, once the node holds all before that.
    pub async fn level(&self, name: &str) -> Result<u64, Failure> {
        self.retrying(|| async {
            let topic = self.topic(name).await?;
            let behind = || {
                Failure::new(
                    Kind::Unreachable,
                    format!("this peer has not caught up with {name}"),
                )
            };
            (topic.cursors.is_some() && topic.held >= topic.end)
                .then_some(topic.end)
                .ok_or_else(behind)
        })
        .await
    }

    /// Where a cursor of a topic stands.
    pub async fn cursor(&self, name: &str, cursor: &str) -> Result<Cursor, Failure> {
        self.retrying(|| async {
            let unknown = || {
                Failure::new(
                    Kind::Unreachable,
                    "this peer is not a member now, and knows no cursors",
                )
            };
            Ok(self
                .topic(name)
                .await?
                .cursors
                .ok_or_else(unknown)?
                .remove(cursor)
                .unwrap_or_default())
        })
        .await
    }

    /// Creates a topic, unless it is there with these settings.
    pub async fn create(&self, name: &str, settings: &Settings) -> Result<Topic, Failure> {
        self.about(Method::PUT, name, "", json(settings)).await
    }

    /// Deletes a topic, or votes for that.
    pub async fn delete(&self, name: &str) -> Result<Overview, Failure> {
        self.about(Method::DELETE, name, "", Bytes::new()).await
    }

    /// Votes to let a member go without a handover.
    pub async fn release(&self, member: PeerId) -> Result<Overview, Failure> {
        self.ask(
            Method::POST,
            "/api/v1/cluster/release",
            json(&member.to_string()),
        )
        .await
    }

    /// Makes a change. It needs a producer, an offset or a cursor, so that it counts once.
    pub async fn change(&self, change: &Change) -> Result<Done, Failure> {
        self.ask(Method::POST, "/api/v1/topics", json(change)).await
    }

    /// Records from an offset on; it waits up to `wait` for the first.
    pub async fn records(
        &self,
        name: &str,
        offset: u64,
        count: u64,
        wait: Duration,
    ) -> Result<Page, Failure> {
        self.get(
            name,
            &format!(
                "/records?offset={offset}&count={count}&wait_ms={}",
                wait.as_millis()
            ),
        )
        .await
    }

    /// The offset of the first record that was appended at this time or later.
    pub async fn offset_at(&self, name: &str, unix_ms: u64) -> Result<u64, Failure> {
        Ok(self
            .get::<Page>(name, &format!("/records?unix_ms={unix_ms}&count=0"))
            .await?
            .next)
    }

    /// Hands over the newest records of a table's keys in `from..to`, some at a time, while they are wanted.
    pub async fn keys(
        &self,
        name: &str,
        from: &str,
        to: Option<&str>,
        mut take: impl FnMut(Vec<Record>) -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        let to = to.map_or(String::new(), |to| format!("&to={}", escaped(to)));
        let mut start = format!("from={}", escaped(from));
        loop {
            let keys: Keys = self.get(name, &format!("/keys?{start}{to}")).await?;
            match (take(keys.records)?, keys.page) {
                (true, Some(page)) => start = format!("page={page}"),
                _ => return Ok(()),
            }
        }
    }

    /// A receipt for these offsets.
    pub async fn receipt(
        &self,
        name: &str,
        Offsets { first, next }: Offsets,
    ) -> Result<ReceiptFile, Failure> {
        let path = |first| format!("/receipt?first={first}&next={next}");
        let mut receipt: ReceiptFile = self.get(name, &path(first)).await?;
        while receipt.offsets.next < next {
            receipt.extend(self.get(name, &path(receipt.offsets.next)).await?);
        }
        Ok(receipt)
    }

    /// The records from which one was made, if a cursor moved with it.
    pub async fn origin(&self, name: &str, offset: u64) -> Result<Option<Origin>, Failure> {
        self.get(name, &format!("/origin?offset={offset}")).await
    }

    /// The pipes that run beside the node.
    pub async fn pipes(&self) -> Result<Vec<Report>, Failure> {
        self.ask(Method::GET, "/api/v1/pipes", Bytes::new()).await
    }

    /// Tells the node how a pipe does.
    pub async fn report(&self, report: &Report) -> Result<(), Failure> {
        self.ask(Method::POST, "/api/v1/pipes", json(report)).await
    }

    async fn get<T: DeserializeOwned>(&self, name: &str, rest: &str) -> Result<T, Failure> {
        self.about(Method::GET, name, rest, Bytes::new()).await
    }

    async fn about<T: DeserializeOwned>(
        &self,
        method: Method,
        name: &str,
        rest: &str,
        body: Bytes,
    ) -> Result<T, Failure> {
        let answer = self
            .ask(
                method,
                &format!("/api/v1/topics/{}{rest}", escaped(name)),
                body,
            )
            .await;
        answer.map_err(|failure| Failure::new(failure.kind, format!("topic {name}: {failure}")))
    }

    async fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<T, Failure> {
        self.retrying(|| async {
            let access = Access::read(&self.folder)?.ok_or_else(|| not_running(&self.folder))?;
            let client = Client {
                access,
                folder: self.folder.clone(),
            };
            match client
                .ask(method.clone(), path, whole(body.clone()))
                .await?
            {
                // The token was that of the node before.
                response if response.status() == StatusCode::UNAUTHORIZED => {
                    Err(not_running(&self.folder))
                }
                response => client.json(response).await,
            }
        })
        .await
    }

    async fn retrying<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let (begun, mut told) = (Instant::now(), false);
        loop {
            match attempt().await {
                Err(failure)
                    if matches!(failure.kind, Kind::Unreachable | Kind::Disk)
                        && begun.elapsed() < self.timeout =>
                {
                    if !std::mem::replace(&mut told, true) {
                        tracing::warn!("{failure}; trying again");
                    }
                    sleep(AGAIN).await;
                }
                result => return result,
            }
        }
    }
}
