//! Consumers' requests for records and offsets.

use super::{
    errors::{Call, Code, Refused, only},
    messages::{
        FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse, ListOffsetsPartition,
        ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
        ListOffsetsTopicResponse, PartitionData,
    },
    metadata::Broker,
    records,
};
use crate::{TopicError, View};
use hamlet_overlay::topic::Offsets;
use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    time::Duration,
};
use tokio::time::Instant;

/// About the most bytes in a response, and the longest wait for any in milliseconds.
const RESPONSE_BYTES: i32 = 4 << 20;
const WAIT_MS_MAX: i32 = 30_000;
/// How long an offset may lie beyond the end: its reader may come from a member that was a moment ahead.
const AHEAD: Duration = Duration::from_secs(3);
/// The first version whose clients read batches of version 2.
const WITH_BATCHES: i16 = 4;
/// Times that stand for the ends of a topic.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const RETRY: Code = Code::NotLeaderOrFollower;

/// The ids of the topics that a connection has read, by name.
#[derive(Default)]
pub struct Known(Mutex<BTreeMap<String, u64>>);

fn refused(error: impl Into<TopicError>) -> Refused {
    RETRY.unless_final(error)
}

/// Records of one topic.
struct Read {
    /// The offsets that the topic has, and the one after these records.
    offsets: Offsets,
    next: u64,
    batch: Vec<u8>,
}

pub(crate) async fn fetch(
    broker: &Broker,
    call: &Call<'_>,
    known: &Known,
    request: &FetchRequest,
) -> FetchResponse {
    let came = Instant::now();
    let deadline = came + Duration::from_millis(request.max_wait_ms.clamp(0, WAIT_MS_MAX) as u64);
    let most = request.max_bytes.clamp(1, RESPONSE_BYTES) as usize;
    loop {
        let (mut response, mut bytes, mut is_due) =
            (FetchResponse::default(), 0, Instant::now() >= deadline);
        let mut ends = Vec::new();
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for asked in &topic.partitions {
                let read = match call.version {
                    WITH_BATCHES.. => {
                        read(
                            broker,
                            known,
                            &topic.topic,
                            asked,
                            (most.saturating_sub(bytes), came),
                        )
                        .await
                    }
                    _ => {
                        Err(Code::UnsupportedVersion.because("the client is older than Kafka 0.11"))
                    }
                };
                let mut data = PartitionData {
                    partition_index: asked.partition,
                    error_code: call.code(&topic.topic, &read),
                    ..Default::default()
                };
                // After an error the offsets stay unknown: librdkafka would believe them.
                is_due |= read.is_err();
                if let Ok(Read {
                    offsets,
                    next,
                    batch,
                }) = read
                {
                    is_due |= !batch.is_empty() && next < offsets.next;
                    bytes += batch.len();
                    ends.push((&topic.topic, next));
                    (data.high_watermark, data.last_stable_offset) =
                        (offsets.next as i64, offsets.next as i64);
                    (data.log_start_offset, data.records) = (offsets.first as i64, batch.into());
                }
                partitions.push(data);
            }
            response.responses.push(FetchableTopicResponse {
                topic: topic.topic.clone(),
                partitions,
            });
        }
        if is_due || bytes >= most.min(request.min_bytes.max(0) as usize) {
            return response;
        }
        let has_more = |view: &View| {
            let has_more = |&(name, next): &(&String, u64)| {
                view.topic_log(name).map_or(true, |topic_log| {
                    topic_log.offsets.next > next && topic_log.is_whole()
                })
            };
            ends.iter().any(has_more)
        };
        // Each partition tells of errors itself.
        let _ = broker
            .topics
            .wait(deadline.saturating_duration_since(Instant::now()), has_more)
            .await;
    }
}

async fn read(
    broker: &Broker,
    known: &Known,
    name: &str,
    asked: &FetchPartition,
    (room, came): (usize, Instant),
) -> Result<Read, Refused> {
    only(asked.partition)?;
    let (offset, bytes) = (
        asked.fetch_offset as u64,
        room.min(asked.partition_max_bytes.max(1) as usize),
    );
    let (id, first) = (broker.brokers.view(RETRY)?.topic_log(name))
        .map(|topic_log| (topic_log.id, topic_log.offsets.first))
        .map_err(refused)?;
    let before = known
        .0
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(name.to_owned(), id);
    if before.is_some_and(|before| before != id) && offset != first {
        return Err(Code::OffsetOutOfRange.because("the topic was deleted and created again"));
    }
    let view = broker
        .topics
        .wait(AHEAD.saturating_sub(came.elapsed()), |view| {
            view.topic_log(name)
                .map_or(true, |topic_log| view.end(topic_log) >= offset)
        });
    let view = view.await.map_err(refused)?;
    view.check_current().map_err(refused)?;
    let topic_log = view.topic_log(name).map_err(refused)?;
    let offsets = Offsets {
        next: view.end(topic_log),
        ..topic_log.offsets
    };
    if !(offsets.first..=offsets.next).contains(&offset) {
        let why = format!(
            "offset {} is outside {}..{}",
            asked.fetch_offset, offsets.first, offsets.next
        );
        return Err(Code::OffsetOutOfRange.because(why));
    }
    let read = view.read(name, move |topic_log, store| {
        let page = topic_log.read(store, offset, usize::MAX, bytes)?;
        Ok(Read {
            offsets,
            next: page.next,
            batch: records::encode(&page),
        })
    });
    match read.await.map_err(refused)? {
        read if read.batch.is_empty() && read.next < offsets.next && !topic_log.is_whole() => {
            Err(RETRY.because("this member is fetching records that it lacks"))
        }
        read => Ok(read),
    }
}

pub(crate) async fn list_offsets(
    broker: &Broker,
    call: &Call<'_>,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    let mut response = ListOffsetsResponse::default();
    for topic in request.topics {
        let mut partitions = Vec::new();
        for asked in &topic.partitions {
            let found = offset_at(broker, &topic.name, asked).await;
            let error_code = call.code(&topic.name, &found);
            let found = found
                .ok()
                .flatten()
                .map(|(timestamp, offset)| (timestamp, offset as i64));
            let (timestamp, offset) = found.unwrap_or((-1, -1));
            partitions.push(ListOffsetsPartitionResponse {
                partition_index: asked.partition_index,
                error_code,
                old_style_offsets: found.iter().map(|(_, offset)| *offset).collect(),
                timestamp,
                offset,
                ..Default::default()
            });
        }
        response.topics.push(ListOffsetsTopicResponse {
            name: topic.name,
            partitions,
        });
    }
    response
}

/// The timestamp and offset of the first record whose timestamp is this one or later. Producers set them in any order, so it
/// reads from the beginning.
async fn offset_at(
    broker: &Broker,
    name: &str,
    asked: &ListOffsetsPartition,
) -> Result<Option<(i64, u64)>, Refused> {
    only(asked.partition_index)?;
    let view = broker.brokers.view(RETRY)?;
    let topic_log = view.topic_log(name).map_err(refused)?;
    let (mut next, end) = (topic_log.offsets.first, view.end(topic_log));
    drop(view);
    let time = match asked.timestamp {
        LATEST => return Ok(Some((-1, end))),
        EARLIEST => return Ok(Some((-1, next))),
        time => time.max(0) as u64,
    };
    while next < end {
        let view = broker
            .topics
            .wait_for(name, AHEAD, |topic_log| topic_log.offsets.next > next)
            .await
            .map_err(refused)?;
        let page = view.read(name, move |topic_log, store| {
            topic_log.read(store, next, usize::MAX, RESPONSE_BYTES as usize)
        });
        let page = page.await.map_err(refused)?;
        let mut times = page
            .records
            .iter()
            .filter_map(|(offset, record)| Some((record.unix_ms?, *offset)));
        if let Some((at, offset)) = times.find(|(at, _)| *at >= time) {
            return Ok(Some((at as i64, offset)));
        }
        if std::mem::replace(&mut next, page.next) == page.next {
            return Err(RETRY.because("this member is still fetching the topic"));
        }
    }
    Ok(None)
}
