//! Requests of producers.

use super::{
    records,
    wire::{Code, NEVER, Reader, Writer, only},
};
use crate::topics::{TopicError, Topics, json::new_mark};
use bytes::Bytes;
use hamlet_overlay::topic::{Action, Append, Conditions, Refusal};

pub fn init_producer(mut from: Reader) -> Option<Writer> {
    let allowed = from
        .text()?
        .is_empty()
        .then_some(())
        .ok_or(Code::TransactionsForbidden);
    let mut to = from.answer(0);
    to.code(&allowed).i64(new_mark().ok()? as i64).i16(0);
    Some(to)
}

/// Puts the batches in line. What it returns gives the answer, which is empty if the client wants none.
pub async fn produce(
    topics: &Topics,
    mut from: Reader,
) -> Option<impl Future<Output = Option<Writer>> + use<>> {
    let (_transaction, acks, _timeout) = (from.skip_text(3)?, from.i16()?, from.i32()?);
    let mut all = Vec::new();
    for (name, partitions) in from.by_topic(Reader::bytes)? {
        let mut submitted = Vec::new();
        for (partition, batch) in partitions {
            submitted.push((partition, submit(topics, &name, partition, &batch).await));
        }
        all.push((name, submitted));
    }
    let mut to = from.answer(NEVER);
    Some(async move {
        to.count(all.len());
        for (name, partitions) in all {
            to.text(&name).count(partitions.len());
            for (partition, submitted) in partitions {
                let first = async { submitted?.await }.await;
                // Without answers, only the end of the connection tells of an error.
                (acks != 0 || first.is_ok()).then_some(())?;
                // Neither a time of the log nor its first offset.
                to.i32(partition)
                    .code(&first)
                    .i64(first.unwrap_or(-1))
                    .since(2)
                    .i64(-1)
                    .since(5)
                    .i64(-1);
            }
        }
        to.since(1).i32(0);
        Some(if acks == 0 { Writer::default() } else { to })
    })
}

async fn submit(
    topics: &Topics,
    name: &str,
    partition: i32,
    batch: &Bytes,
) -> Result<impl Future<Output = Result<i64, Code>> + use<>, Code> {
    only(partition)?;
    let (items, producer) = records::decode(batch)?;
    let append = Append {
        topic: name.to_owned(),
        items,
        conditions: Conditions {
            producer,
            ..Conditions::default()
        },
        closes: false,
    };
    let written = topics
        .submit(vec![Action::Append(append)])
        .await
        .map_err(|error| Code::of(error, Code::TimedOut))?;
    Ok(async {
        match written.await {
            Ok(offsets) => Ok(offsets.first().map_or(-1, |offsets| offsets.first as i64)),
            Err(TopicError::Refused(Refusal::Repeated {
                offsets,
                is_same: true,
                ..
            })) => Ok(offsets.first as i64),
            Err(error) => Err(Code::of(error, Code::TimedOut)),
        }
    })
}
