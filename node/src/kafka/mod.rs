//! Topics by the Kafka protocol (<https://kafka.apache.org/protocol>): the 13 requests that producers, consumers and
//! groups need, in the versions before its flexible encoding.

mod brokers;
mod coordinator;
mod fetch;
mod group;
mod metadata;
mod produce;
mod records;
mod wire;

use crate::{
    failure::{Failure, Kind},
    service::Service,
    transport::swarm::explain,
};
use brokers::Brokers;
use coordinator::Coordinator;
use futures::{FutureExt, future::BoxFuture};
use hamlet_topics::keeper::MAX_WRITE_BYTES;
use metadata::Broker;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout},
};
use wire::{Code, NEVER, Reader, Writer};

const CONNECTIONS_MAX: usize = 256;
/// How many requests of a connection wait for their answers, and how long it may be idle.
const PIPELINE: usize = 64;
const IDLE: Duration = Duration::from_secs(600);
/// The longest request without records.
const REQUEST_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Copy, PartialEq)]
enum Api {
    Produce = 0,
    Fetch = 1,
    ListOffsets = 2,
    Metadata = 3,
    OffsetCommit = 8,
    OffsetFetch = 9,
    FindCoordinator = 10,
    JoinGroup = 11,
    Heartbeat = 12,
    LeaveGroup = 13,
    SyncGroup = 14,
    Versions = 18,
    InitProducerId = 22,
}

/// Each with its newest version. All ranges begin at 0: otherwise older librdkafka switches features off.
const APIS: [(Api, i16); 13] = [
    (Api::Produce, 7),
    (Api::Fetch, 11),
    (Api::ListOffsets, 5),
    (Api::Metadata, 8),
    (Api::OffsetCommit, 7),
    (Api::OffsetFetch, 5),
    (Api::FindCoordinator, 2),
    (Api::JoinGroup, 5),
    (Api::Heartbeat, 3),
    (Api::LeaveGroup, 3),
    (Api::SyncGroup, 3),
    (Api::Versions, 3),
    (Api::InitProducerId, 1),
];

struct Gateway {
    broker: Broker,
    coordinator: Coordinator,
}

/// Serves Kafka's clients at an address, until what it returns is dropped.
pub async fn serve(
    address: SocketAddr,
    others: &[SocketAddr],
    service: &Service,
) -> Result<JoinSet<()>, Failure> {
    if !address.ip().is_loopback() {
        let text = "Kafka's clients bring no token, so kafka takes a loopback address only, such as 127.0.0.1:9092; from elsewhere come by ssh -L";
        return Err(Failure::new(Kind::Configuration, text));
    }
    let topics = service.topics().clone();
    if let Err(Failure {
        kind: Kind::Refused,
        error,
    }) = topics.view()
    {
        return Err(Failure::new(Kind::Configuration, format!("kafka: {error}")));
    }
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
    tracing::info!(%address, "Kafka's clients can connect");
    let brokers = Arc::new(Brokers::new(address, others));
    let gateway = Gateway {
        coordinator: Coordinator::new(topics.clone(), brokers.clone()),
        broker: Broker {
            topics,
            brokers: brokers.clone(),
            network: service.network().id(),
            me: service.handle().id(),
        },
    };
    Ok(JoinSet::from_iter([
        Arc::new(gateway).accept(listener).boxed(),
        brokers.watch().boxed(),
    ]))
}

impl Gateway {
    async fn accept(self: Arc<Self>, listener: TcpListener) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                came = listener.accept(), if connections.len() < CONNECTIONS_MAX => match came {
                    Ok((socket, _)) => drop(connections.spawn(self.clone().converse(socket))),
                    // The system has no more files for the moment.
                    Err(_) => sleep(Duration::from_millis(100)).await,
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    /// Answers requests in their order. One that is malformed or was not offered ends the connection, as with Kafka.
    async fn converse(self: Arc<Self>, mut socket: TcpStream) -> Option<()> {
        socket.set_nodelay(true).ok()?;
        let ((from, mut to), (sender, mut answers), gateway) =
            (socket.split(), mpsc::channel(PIPELINE), &*self);
        let reading = async move {
            let mut from = BufReader::new(from);
            while let Ok(Some(request)) = timeout(IDLE, request(&mut from)).await
                && let Some(answer) = gateway.begin(request).await
                && sender.send(answer).await.is_ok()
            {}
            drop(sender);
            std::future::pending().await
        };
        let writing = async {
            loop {
                let (id, answer) = answers.recv().await?;
                let (body, mut frame) = (answer.await?.written, Writer::default());
                if !body.is_empty() {
                    to.write_all(&frame.count(4 + body.len()).i32(id).raw(&body).written)
                        .await
                        .ok()?;
                }
            }
        };
        tokio::select! {
            never = reading => never,
            ended = writing => ended,
        }
    }

    /// The id of a request, and what gives its answer. Records are put in line at once, so that many share a write.
    async fn begin(&self, mut from: Reader) -> Option<(i32, BoxFuture<'_, Option<Writer>>)> {
        let (key, version, id, _client) = (from.i16()?, from.i16()?, from.i32()?, from.text()?);
        let (api, newest) = APIS.into_iter().find(|(api, _)| *api as i16 == key)?;
        let (
            Gateway {
                broker,
                coordinator,
            },
            is_offered,
        ) = (self, (0..=newest).contains(&version));
        from.version = if is_offered { version } else { 0 };
        let answer = match api {
            _ if api != Api::Produce && from.rest.len() > REQUEST_BYTES_MAX => return None,
            Api::Versions => async move { Some(versions(&from, is_offered)) }.boxed(),
            _ if !is_offered => return None,
            Api::Produce => produce::produce(&broker.topics, from).await?.boxed(),
            Api::InitProducerId => async { produce::init_producer(from) }.boxed(),
            Api::Fetch => fetch::fetch(&broker.topics, from).boxed(),
            Api::ListOffsets => fetch::list_offsets(&broker.topics, from).boxed(),
            Api::Metadata => broker.metadata(from).boxed(),
            Api::FindCoordinator => async { broker.find_coordinator(from) }.boxed(),
            Api::JoinGroup => coordinator.join(from).boxed(),
            Api::SyncGroup => coordinator.sync(from).boxed(),
            Api::Heartbeat => async { coordinator.heartbeat(from) }.boxed(),
            Api::LeaveGroup => async { coordinator.leave(from) }.boxed(),
            Api::OffsetCommit => coordinator.commit(from).boxed(),
            Api::OffsetFetch => coordinator.committed(from).boxed(),
        };
        Some((id, answer))
    }
}

async fn request(from: &mut (impl AsyncRead + Unpin)) -> Option<Reader> {
    let length = from
        .read_u32()
        .await
        .ok()
        .filter(|length| *length as usize <= MAX_WRITE_BYTES)?;
    let mut bytes = Vec::new();
    let read = from
        .take(length.into())
        .read_to_end(&mut bytes)
        .await
        .ok()?;
    (read == length as usize).then(|| Reader::new(bytes.into()))
}

/// Version 3 counts entries in one byte, from 1, and ends each part with no tagged fields.
fn versions(from: &Reader, is_offered: bool) -> Writer {
    let mut to = from.answer(NEVER);
    to.code(&is_offered.then_some(()).ok_or(Code::UnsupportedVersion));
    match from.version {
        3 => to.raw(&[APIS.len() as u8 + 1]),
        _ => to.count(APIS.len()),
    };
    for (api, newest) in APIS {
        to.i16(api as i16).i16(0).i16(newest).since(3).raw(&[0]);
    }
    to.since(1).i32(0).since(3).raw(&[0]);
    to
}
