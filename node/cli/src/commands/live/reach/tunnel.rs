//! Checks that a tunnel leads to this channel, by fetching a random value from it at the tunnel's address.

use super::super::https::{self, causes};
use axum::{
    Router,
    extract::ConnectInfo,
    http::{HeaderMap, Uri},
    routing::get,
};
use bytes::Bytes;
use hamlet_base::{
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_channel::channel::Channel;
use hamlet_http::{
    answer::NO_STORE,
    proxy::{FORWARDED_FOR, TrustedProxies},
};
use hamlet_peer::config::Origin;
use http_body_util::{BodyExt, Empty, Limited};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

const PATH: &str = "/.well-known/hamlet-tunnel";
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER_BYTES: usize = 256;
/// How soon the check is repeated after it has failed, and after it has passed.
const RETRY: Duration = Duration::from_secs(5);
const RECHECK: Duration = Duration::from_secs(30);

/// What the checks of a tunnel have found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Checked {
    pub site: Origin,
    pub has_worked: bool,
    /// Why the last one has failed; after the last semicolon, what to do.
    pub failure: Option<String>,
}

/// How a check's request has arrived.
#[derive(Serialize, Deserialize)]
struct Arrival {
    value: u64,
    from: IpAddr,
    names_client: bool,
}

pub(crate) struct Tunnel {
    /// It tells this run from whatever else may answer, and is no secret.
    value: u64,
    web_port: u16,
    trusted_proxies: Vec<IpNet>,
    /// Whether the channel has a tunnel that it may use.
    is_used: watch::Sender<bool>,
    pub(super) checked: watch::Sender<Option<Checked>>,
}

impl Tunnel {
    pub(super) fn new(web_port: u16, trusted_proxies: Vec<IpNet>) -> Result<Tunnel, Failure> {
        Ok(Tunnel {
            value: getrandom::u64().map_err(|error| Failure::new(Kind::Failed, error))?,
            web_port,
            trusted_proxies,
            is_used: watch::Sender::new(false),
            checked: watch::Sender::new(None),
        })
    }

    /// The proxies that the options name, and the tunnel's program while there is one.
    pub fn proxies(&self) -> TrustedProxies {
        TrustedProxies::new(self.trusted_proxies.clone()).with_tunnel(self.is_used.subscribe())
    }

    pub fn routes(&self) -> Router {
        let value = self.value;
        let answer = move |ConnectInfo(from): ConnectInfo<SocketAddr>, headers: HeaderMap| async move {
            let arrival = Arrival {
                value,
                from: from.ip().to_canonical(),
                names_client: headers.contains_key(FORWARDED_FOR),
            };
            ([NO_STORE], axum::Json(arrival))
        };
        Router::new().route(PATH, get(answer))
    }

    /// Keeps checking the channel's tunnel, and begins anew at each answer of the streamer.
    pub(super) async fn follow(&self, channel: &Channel) -> ! {
        let mut answers = channel.answers();
        loop {
            let site = channel.tunnel().and_then(|(site, may)| may.then_some(site));
            self.is_used.send_replace(site.is_some());
            let keep_checking = async {
                let Some(site) = site else {
                    self.checked.send_replace(None);
                    return std::future::pending().await;
                };
                loop {
                    let failure = self.check(&site).await.err();
                    let pause = if failure.is_some() { RETRY } else { RECHECK };
                    self.checked.send_modify(|last| {
                        let had_worked = last
                            .take()
                            .is_some_and(|it| it.site == site && it.has_worked);
                        *last = Some(Checked {
                            site: site.clone(),
                            has_worked: had_worked || failure.is_none(),
                            failure,
                        });
                    });
                    sleep(pause).await;
                }
            };
            tokio::select! {
                () = keep_checking => {}
                Ok(()) = answers.changed() => {}
            }
        }
    }

    async fn check(&self, site: &Origin) -> Result<(), String> {
        let fetched = timeout(TIMEOUT, fetch(site)).await;
        let arrival = fetched
            .unwrap_or_else(|_| Err("it does not answer".to_owned()))
            .and_then(|it| match it.value == self.value {
                true => Ok(it),
                false => Err("another channel answers".to_owned()),
            });
        let Arrival { from, names_client, .. } = arrival.map_err(|cause| {
            format!(
                "{site} does not lead to this channel ({cause}); check that address, start the tunnel's program, and point it at http://127.0.0.1:{}",
                self.web_port
            )
        })?;
        // Otherwise all viewers would count as one, who is in the streamer's own network.
        match (self.proxies().trusts(from), names_client) {
            (true, true) => Ok(()),
            (true, false) => Err(format!(
                "{site} does not say who its viewers are; use a tunnel for HTTP, which adds X-Forwarded-For, and not one for plain TCP"
            )),
            (false, _) => Err(format!(
                "the program of {site} connects from {from}; point it at 127.0.0.1, or add --trusted-proxy {from}"
            )),
        }
    }
}

async fn fetch(site: &Origin) -> Result<Arrival, String> {
    let client = blocking(https::client::<Empty<Bytes>>).await;
    let address = format!("{site}{PATH}").parse::<Uri>();
    let answer = (client.map_err(|it| causes(&it))?).get(address.map_err(|it| causes(&it))?);
    let answer = answer.await.map_err(|it| causes(&it))?;
    if !answer.status().is_success() {
        return Err(format!("it answers {}", answer.status()));
    }
    let body = Limited::new(answer.into_body(), MAX_ANSWER_BYTES)
        .collect()
        .await;
    let arrival = body
        .ok()
        .and_then(|it| serde_json::from_slice(&it.to_bytes()).ok());
    arrival.ok_or_else(|| "something else answers".to_owned())
}
