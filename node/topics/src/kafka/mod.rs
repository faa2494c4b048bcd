//! Topics by the Kafka protocol (<https://kafka.apache.org/protocol>): the 16 requests that producers, consumers and
//! groups need, in the versions before its flexible encoding.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `frame`, `wire`, `messages`, `records` | the encoding |
//! | `errors` | error codes, and the log of refused requests |
//! | `sasl` | what a connection may do until it has shown the token |
//! | `brokers`, `metadata` | who leads, and what clients are told of brokers and topics |
//! | `produce`, `fetch` | writing and reading |
//! | `coordinator`, `group`, `offsets` | consumer groups |

mod brokers;
mod coordinator;
mod errors;
mod fetch;
mod frame;
mod group;
mod messages;
mod metadata;
mod offsets;
mod produce;
mod records;
mod sasl;
mod wire;

use crate::Topics;
use brokers::Brokers;
use bytes::Bytes;
use coordinator::Coordinator;
use errors::{Call, Code, Refused, Warnings};
use fetch::Known;
use futures::{
    FutureExt,
    future::{BoxFuture, ready},
};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::Token;
use hamlet_overlay::topic::Policy;
use hamlet_peer::{config::Settings, driver::PeerHandle, storage::data::Folder};
use hamlet_topics::replica::MAX_WRITE_BYTES;
use hamlet_transport::swarm::explain;
use messages::{Api, Request, RequestHeader, api_versions};
use metadata::Broker;
use std::{collections::VecDeque, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::BufReader,
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::{AbortHandle, JoinSet},
    time::{sleep, timeout},
};
use wire::{Field, Reader};

/// How many connections there may be with the token, and again without it.
const CONNECTIONS_MAX: usize = 256;
/// How many requests of a connection wait for their responses, and how long it may be idle.
const PIPELINE: usize = 64;
const IDLE: Duration = Duration::from_secs(600);
/// The longest request without records.
const REQUEST_BYTES_MAX: usize = 64 << 10;

/// Gives the body of a response, which is empty if the client wants none; or `None` to end the connection.
type Response<'a> = BoxFuture<'a, Option<Vec<u8>>>;

struct Gateway {
    broker: Broker,
    coordinator: Coordinator,
    warnings: Warnings,
    /// The password of clients; `None` if the gateway is open.
    token: Option<Token>,
}

/// Serves Kafka's clients at an address, until what it returns is dropped. Topics that they create belong to this member.
pub async fn serve(
    address: SocketAddr,
    settings: &Settings,
    folder: &Folder,
    handle: &PeerHandle,
    topics: Topics,
) -> Result<JoinSet<()>, Failure> {
    if !address.ip().is_loopback() {
        let text = "the gateway has no TLS, so kafka takes a loopback address only, such as 127.0.0.1:9092; from elsewhere come by ssh -L";
        return Err(Failure::new(Kind::Configuration, text));
    }
    if let Err(Failure {
        kind: Kind::Refused,
        error,
    }) = topics.view()
    {
        return Err(Failure::new(Kind::Configuration, format!("kafka: {error}")));
    }
    let token = (!settings.kafka_open)
        .then(|| Token::kept(folder))
        .transpose()?;
    let taken = |error| {
        Failure::new(
            Kind::InUse,
            format!(
                "cannot serve Kafka's clients on {address}: {} (--kafka)",
                explain(&error)
            ),
        )
    };
    let listener = TcpListener::bind(address).await.map_err(taken)?;
    let address = listener.local_addr().map_err(taken)?;
    match token {
        Some(_) => {
            tracing::info!(%address, "Kafka's clients can connect by SASL/PLAIN; the password is in {}", folder.token().display())
        }
        None => {
            tracing::warn!(%address, "Kafka's clients can connect without a password, from every account on this machine (--kafka-open)")
        }
    }
    let brokers = Arc::new(Brokers::new(
        address,
        &settings.kafka_brokers,
        topics.clone(),
    ));
    let gateway = Gateway {
        coordinator: Coordinator::new(topics.clone(), brokers.clone()),
        broker: Broker {
            topics,
            brokers: brokers.clone(),
            network: handle.network().id(),
            policy: Policy {
                owner: Some(handle.id()),
                keep_ms: settings.kafka_keep.map(|keep| keep.as_millis() as u64),
                ..Policy::default()
            },
        },
        warnings: Warnings::default(),
        token,
    };
    Ok(JoinSet::from_iter([
        hamlet_base::tasks::vital("Kafka", Arc::new(gateway).accept(listener)).boxed(),
        brokers.watch().boxed(),
    ]))
}

impl Gateway {
    /// Connections without the token keep nobody out: the oldest of them makes room for a new one.
    async fn accept(self: Arc<Self>, listener: TcpListener) {
        let (mut strangers, mut connections) = (JoinSet::new(), JoinSet::new());
        let mut by_age = VecDeque::<AbortHandle>::new();
        loop {
            let has_room = connections.len() < CONNECTIONS_MAX;
            tokio::select! {
                Some(admitted) = strangers.join_next(), if has_room => if let Ok(Some(socket)) = admitted {
                    connections.spawn(self.clone().converse(socket));
                },
                came = listener.accept(), if has_room => match came {
                    Ok((socket, _)) => {
                        by_age.retain(|stranger| !stranger.is_finished());
                        if by_age.len() >= CONNECTIONS_MAX && let Some(oldest) = by_age.pop_front() {
                            oldest.abort();
                        }
                        let gateway = self.clone();
                        by_age.push_back(strangers.spawn(async move { gateway.admit(socket).await }));
                    }
                    // The system has no more files for the moment.
                    Err(_) => sleep(Duration::from_millis(100)).await,
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    /// Answers requests in their order. One that is malformed or was not offered ends the connection, as with Kafka.
    async fn converse(self: Arc<Self>, mut socket: TcpStream) -> Option<()> {
        let (gateway, known) = (&*self, &Known::default());
        let ((from, mut to), (sender, mut responses)) = (socket.split(), mpsc::channel(PIPELINE));
        let reading = async move {
            let mut from = BufReader::new(from);
            while let Ok(frame) = timeout(IDLE, frame::read(&mut from, MAX_WRITE_BYTES)).await
                && let Some(frame) = frame.transpose()
                && let Some(response) = gateway.take(known, frame).await
                && sender.send(response).await.is_ok()
            {}
            drop(sender);
            std::future::pending().await
        };
        let writing = async {
            loop {
                let (correlation_id, response): (i32, Response) = responses.recv().await?;
                let body = response.await?;
                if !body.is_empty() {
                    frame::write(&mut to, &correlation_id, &body).await.ok()?;
                }
            }
        };
        tokio::select! {
            never = reading => never,
            ended = writing => ended,
        }
    }

    /// The correlation id of a request, and its response.
    async fn take<'a>(
        &'a self,
        known: &'a Known,
        frame: Result<Bytes, String>,
    ) -> Option<(i32, Response<'a>)> {
        let (header, request) = parse(frame);
        let call = self.call(&header);
        let response = match request {
            Ok(request) => self.begin(call, known, request).await,
            // The client learns from this which versions to use.
            Err(refused) if matches!(api_of(header.api_key), Some((Api::Versions, _))) => {
                ready(Some(api_versions(refused.code as i16, 0))).boxed()
            }
            Err(refused) => {
                call.log("", &refused);
                return None;
            }
        };
        Some((header.correlation_id, response))
    }

    fn call(&self, header: &RequestHeader) -> Call<'_> {
        let api = api_of(header.api_key);
        Call {
            client: header.client_id.clone(),
            api: api.map_or_else(|| header.api_key.to_string(), |(api, _)| format!("{api:?}")),
            version: header.api_version,
            warnings: &self.warnings,
        }
    }

    /// Records and commits are put in line at once, so that many share a write; heartbeats count at once.
    async fn begin<'a>(
        &'a self,
        call: Call<'a>,
        known: &'a Known,
        request: Request,
    ) -> Response<'a> {
        fn later<'a>(
            version: i16,
            response: impl Future<Output = impl Field> + Send + 'a,
        ) -> Response<'a> {
            response
                .map(move |response| Some(response.encode(version)))
                .boxed()
        }
        let (
            Gateway {
                broker,
                coordinator,
                ..
            },
            version,
        ) = (self, call.version);
        match request {
            Request::Versions(_) => ready(Some(api_versions(0, version))).boxed(),
            Request::SaslHandshake(_) => later(
                version,
                ready(sasl::handshake(&call, &Err(sasl::not_now()))),
            ),
            Request::SaslAuthenticate(_) => {
                later(version, ready(sasl::verdict(&call, &Err(sasl::not_now()))))
            }
            Request::Produce(request) if request.acks == 0 => {
                let response = produce::produce(broker, call, request).await;
                // Without a response, only the end of the connection tells of an error.
                response
                    .map(|response| {
                        let mut all = response
                            .responses
                            .iter()
                            .flat_map(|topic| &topic.partition_responses);
                        all.all(|one| one.error_code == 0).then(Vec::new)
                    })
                    .boxed()
            }
            Request::Produce(request) => {
                later(version, produce::produce(broker, call, request).await)
            }
            Request::InitProducerId(request) => {
                later(version, ready(produce::init_producer(&call, &request)))
            }
            Request::Fetch(request) => later(version, async move {
                fetch::fetch(broker, &call, known, &request).await
            }),
            Request::ListOffsets(request) => later(version, async move {
                fetch::list_offsets(broker, &call, request).await
            }),
            Request::Metadata(request) => async move {
                Some(
                    broker
                        .metadata(&call, request, self.token.as_ref())
                        .await?
                        .encode(version),
                )
            }
            .boxed(),
            Request::DescribeConfigs(request) => {
                later(
                    version,
                    async move { broker.describe_configs(&call, request) },
                )
            }
            Request::FindCoordinator(request) => {
                later(
                    version,
                    async move { broker.find_coordinator(&call, &request) },
                )
            }
            Request::JoinGroup(request) => {
                later(
                    version,
                    async move { coordinator.join(&call, request).await },
                )
            }
            Request::SyncGroup(request) => {
                later(
                    version,
                    async move { coordinator.sync(&call, request).await },
                )
            }
            Request::Heartbeat(request) => {
                later(version, ready(coordinator.heartbeat(&call, &request)))
            }
            Request::LeaveGroup(request) => {
                later(version, async move { coordinator.leave(&call, request) })
            }
            Request::OffsetCommit(request) => later(version, coordinator.commit(call, request)),
            Request::OffsetFetch(request) => later(version, async move {
                coordinator.committed(&call, request).await
            }),
        }
    }
}

/// The API of a key, and its newest version.
fn api_of(key: i16) -> Option<(Api, i16)> {
    Api::ALL.iter().copied().find(|(api, _)| *api as i16 == key)
}

/// The header of a request, and the request. Without a header, API and version are -1.
fn parse(frame: Result<Bytes, String>) -> (RequestHeader, Result<Request, Refused>) {
    let no_header = RequestHeader {
        api_key: -1,
        api_version: -1,
        ..Default::default()
    };
    let frame = match frame {
        Ok(frame) => frame,
        Err(why) => return (no_header, Err(Code::InvalidRequest.because(why))),
    };
    let mut from = Reader::new(frame, 0);
    let header: Option<RequestHeader> = from.read();
    let mut request = || {
        let header = header
            .as_ref()
            .ok_or_else(|| Code::InvalidRequest.because("its header is malformed"))?;
        let unknown = || Code::UnsupportedVersion.because("Hamlet does not implement this API");
        let (api, newest) = api_of(header.api_key).ok_or_else(unknown)?;
        if !(0..=newest).contains(&header.api_version) {
            return Err(
                Code::UnsupportedVersion.because(format!("the newest version here is {newest}"))
            );
        }
        if api != Api::Produce && from.rest.len() > REQUEST_BYTES_MAX {
            return Err(
                Code::InvalidRequest.because(format!("it has more than {REQUEST_BYTES_MAX} bytes"))
            );
        }
        from.version = header.api_version;
        api.read(&mut from)
            .ok_or_else(|| Code::InvalidRequest.because("it is malformed, or has too many entries"))
    };
    let request = request();
    (header.unwrap_or(no_header), request)
}

/// For fuzzing: reads a request and its record batches. Returns how many records it has.
pub fn count_records(frame: &[u8]) -> Option<usize> {
    let Request::Produce(request) = parse(Ok(Bytes::copy_from_slice(frame))).1.ok()? else {
        return Some(0);
    };
    let batches = request
        .topic_data
        .iter()
        .flat_map(|topic| &topic.partition_data);
    batches
        .map(|data| Some(records::decode(&data.records).ok()?.0.len()))
        .sum()
}
