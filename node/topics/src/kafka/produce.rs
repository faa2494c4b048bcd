//! Requests of producers.

use super::{
    errors::{Call, Code, Refused, no_transactions, only},
    messages::{
        InitProducerIdRequest, InitProducerIdResponse, PartitionProduceData,
        PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse,
    },
    metadata::Broker,
    records,
};
use crate::{TopicError, json::new_mark};
use hamlet_overlay::topic::{Action, Append, Conditions, Refusal};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The timeout of a request that names none.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn init_producer(
    call: &Call,
    request: &InitProducerIdRequest,
) -> InitProducerIdResponse {
    let id = match request.transactional_id.as_deref().unwrap_or_default() {
        "" => new_mark().map_err(|error| Code::UnknownServerError.because(error)),
        _ => Err(no_transactions()),
    };
    InitProducerIdResponse {
        error_code: call.code("", &id),
        producer_id: id.map_or(-1, |id| id as i64),
        ..Default::default()
    }
}

/// Puts the batches in line. What it returns gives the response.
pub async fn produce<'a>(
    broker: &'a Broker,
    call: Call<'a>,
    request: ProduceRequest,
) -> impl Future<Output = ProduceResponse> + 'a {
    let timeout = u64::try_from(request.timeout_ms).ok().filter(|ms| *ms > 0);
    let deadline = Instant::now() + timeout.map_or(TIMEOUT, Duration::from_millis);
    let mut topics = Vec::new();
    for topic in request.topic_data {
        let mut partitions = Vec::new();
        for data in &topic.partition_data {
            let submitted = match request.acks {
                -1..=1 => submit(broker, &topic.name, data).await,
                _ => Err(Code::InvalidRequiredAcks.into()),
            };
            partitions.push((data.index, submitted));
        }
        topics.push((topic.name, partitions));
    }
    async move {
        let mut response = ProduceResponse::default();
        for (name, partitions) in topics {
            let mut partition_responses = Vec::new();
            for (index, submitted) in partitions {
                let late = |_| {
                    Err(Code::RequestTimedOut
                        .because("the cluster has not decided within the request's timeout"))
                };
                let base = timeout_at(deadline, async { submitted?.await })
                    .await
                    .unwrap_or_else(late);
                // By this a producer that the topic has forgotten knows whether it may go on.
                let first = broker
                    .topics
                    .view()
                    .ok()
                    .and_then(|view| Some(view.topic_log(&name).ok()?.offsets.first));
                partition_responses.push(PartitionProduceResponse {
                    index,
                    error_code: call.code(&name, &base),
                    base_offset: base.unwrap_or(-1),
                    log_start_offset: first.map_or(-1, |first| first as i64),
                    ..Default::default()
                });
            }
            response.responses.push(TopicProduceResponse {
                name,
                partition_responses,
            });
        }
        response
    }
}

/// What it returns gives the offset of the first record.
async fn submit(
    broker: &Broker,
    name: &str,
    data: &PartitionProduceData,
) -> Result<impl Future<Output = Result<i64, Refused>> + use<>, Refused> {
    only(data.index)?;
    broker.brokers.view(Code::NotLeaderOrFollower)?;
    let (items, producer) = records::decode(&data.records)?;
    let append = Append {
        topic: name.to_owned(),
        items,
        conditions: Conditions {
            producer,
            ..Conditions::default()
        },
        closes: false,
    };
    let written = broker.topics.submit(vec![Action::Append(append)]).await;
    let written = written.map_err(|error| Code::NotLeaderOrFollower.unless_final(error))?;
    Ok(async move {
        match written.await {
            Ok(offsets) => Ok(offsets.first().map_or(-1, |offsets| offsets.first as i64)),
            Err(TopicError::Refused(Refusal::Repeated {
                offsets,
                is_same: true,
                ..
            })) => Ok(offsets.first as i64),
            // Sequence numbers wrap at 2^31, so this is a gap; clients take a duplicate for delivered.
            Err(TopicError::Refused(Refusal::Repeated { last, .. }))
                if producer.is_some_and(|new| last.saturating_sub(new.number) > 1 << 30) =>
            {
                Err(Code::OutOfOrderSequenceNumber.into())
            }
            Err(error) => Err(Code::RequestTimedOut.unless_final(error)),
        }
    })
}
