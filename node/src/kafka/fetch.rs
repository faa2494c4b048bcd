//! Requests of readers.

use super::{
    records,
    wire::{Code, Reader, Writer, only},
};
use crate::topics::{TopicError, Topics, View};
use hamlet_overlay::topic::{Offsets, Standing};
use std::time::Duration;

/// About the most bytes in an answer, and the longest wait for any in milliseconds.
const ANSWER_BYTES: i32 = 4 << 20;
const WAIT_MS_MAX: i32 = 30_000;
/// How long an offset may lie beyond the end: its reader may come from a member that was a moment ahead.
const AHEAD: Duration = Duration::from_secs(3);
/// The first version whose clients read batches of version 2.
const WITH_BATCHES: i16 = 4;
/// Times that stand for the ends of a topic.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

fn code(error: impl Into<TopicError>) -> Code {
    Code::of(error, Code::NotLeader)
}

pub async fn fetch(topics: &Topics, mut from: Reader) -> Option<Writer> {
    let (_replica, wait_ms, _least) = (from.i32()?, from.i32()?, from.i32()?);
    let mut left = if from.version >= 3 {
        from.i32()?.clamp(1, ANSWER_BYTES)
    } else {
        ANSWER_BYTES
    };
    let (_isolation, _session) = (from.skip(4, 1)?, from.skip(7, 8)?);
    let asked = from.by_topic(|it| {
        let (_leader_epoch, offset, _first, bytes) =
            (it.skip(9, 4)?, it.i64()?, it.skip(5, 8)?, it.i32()?);
        Some((offset as u64, bytes.max(1)))
    })?;
    let has_more = |view: &View| {
        let mut wanted = asked
            .iter()
            .flat_map(|(name, all)| all.iter().map(move |(_, (offset, _))| (name, *offset)));
        wanted.any(|(name, offset)| {
            view.shelf(name)
                .is_ok_and(|shelf| shelf.offsets.next > offset && shelf.is_whole())
        })
    };
    // Each partition tells of errors itself.
    let _ = topics
        .wait(
            Duration::from_millis(wait_ms.clamp(0, WAIT_MS_MAX) as u64),
            has_more,
        )
        .await;
    let mut to = from.answer(1);
    // No session.
    to.since(7).code(&Ok(())).since(7).i32(0).count(asked.len());
    for (name, partitions) in asked {
        to.text(&name).count(partitions.len());
        for (partition, (offset, bytes)) in partitions {
            let read = match only(partition) {
                _ if from.version < WITH_BATCHES => Err(Code::UnsupportedVersion),
                Ok(()) => read(topics, &name, offset, bytes.min(left).max(0) as usize).await,
                Err(code) => Err(code),
            };
            to.i32(partition).code(&read);
            let (Offsets { first, next }, batch) = read.unwrap_or_default();
            to.i64(next as i64)
                .since(4)
                .i64(next as i64)
                .since(5)
                .i64(first as i64);
            // No aborted transactions, and no better replica.
            to.since(4).count(0).since(11).i32(-1).bytes(&batch);
            left -= batch.len() as i32;
        }
    }
    Some(to)
}

async fn read(
    topics: &Topics,
    name: &str,
    offset: u64,
    bytes: usize,
) -> Result<(Offsets, Vec<u8>), Code> {
    let view = topics
        .wait_for(name, AHEAD, |shelf| shelf.offsets.next >= offset)
        .await
        .map_err(code)?;
    let shelf = view.shelf(name).map_err(code)?;
    let offsets = Offsets {
        next: view.end(shelf),
        ..shelf.offsets
    };
    if offset > offsets.next && !view.standing.as_ref().is_some_and(Standing::has_quorum) {
        return Err(Code::NotLeader);
    }
    if !(offsets.first..=offsets.next).contains(&offset) {
        return Err(Code::OffsetOutOfRange);
    }
    let batch = view.read(name, move |shelf, store| {
        Ok(records::encode(&shelf.read(
            store,
            offset,
            usize::MAX,
            bytes,
        )?))
    });
    Ok((offsets, batch.await.map_err(code)?))
}

pub async fn list_offsets(topics: &Topics, mut from: Reader) -> Option<Writer> {
    let (_replica, _isolation) = (from.i32()?, from.skip(2, 1)?);
    let asked = from.by_topic(|it| {
        let (_leader_epoch, time, _most) = (
            it.skip(4, 4)?,
            it.i64()?,
            it.take(if it.version == 0 { 4 } else { 0 })?,
        );
        Some(time)
    })?;
    let mut to = from.answer(2);
    to.count(asked.len());
    for (name, partitions) in asked {
        to.text(&name).count(partitions.len());
        for (partition, time) in partitions {
            let found = only(partition).and(offset_at(topics, &name, time).await.map_err(code));
            let (time, offset) = found.unwrap_or((-1, -1));
            to.i32(partition).code(&found);
            if from.version == 0 {
                to.count(1);
            }
            to.since(1).i64(time).i64(offset).since(4).i32(-1);
        }
    }
    Some(to)
}

/// The time and offset of the first record that was appended at this time or later.
async fn offset_at(topics: &Topics, name: &str, time: i64) -> Result<(i64, i64), TopicError> {
    let view = topics.view()?;
    match time {
        LATEST => Ok((-1, view.end(view.shelf(name)?) as i64)),
        EARLIEST => Ok((-1, view.shelf(name)?.offsets.first as i64)),
        _ => {
            let leaf = view.read(name, move |shelf, store| {
                shelf.leaf_at(store, shelf.offset_at(store, time as u64)?)
            });
            Ok(leaf
                .await?
                .map_or((-1, -1), |leaf| (leaf.unix_ms as i64, leaf.first as i64)))
        }
    }
}
