//! `hamlet topic continue`

use super::show::{self, Named};
use hamlet_base::error::{Failure, Kind};
use hamlet_broker::{
    Disk, failure_of_store,
    json::{Append, Change, Producer, Record},
};
use hamlet_overlay::{
    base::hash::Hash,
    topic::{Earlier, Policy},
};
use hamlet_peer::{config::LogSettings, storage::data::Folder};
use hamlet_topics::{
    batch,
    replica::MAX_WRITE_BYTES,
    store::{Read, StoreError, Stored},
    topic_log::TopicLog,
};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn run(log: &LogSettings, Named { name, node }: &Named) -> Result<(), Failure> {
    let client = node.folder.topics(log, TIMEOUT)?;
    let (network, disk, topic_log) = find(&client.folder, name)?;
    let checkpoint = topic_log
        .certified
        .as_ref()
        .map(|certified| &certified.checkpoint);
    let continues = Some(Earlier {
        generation: topic_log
            .policy
            .continues
            .map_or(1, |earlier| earlier.generation.saturating_add(1)),
        network,
        root: checkpoint.map(|it| it.root).unwrap_or_default(),
        certified: checkpoint.map_or(0, |it| it.next),
        copied: topic_log.offsets,
    });
    let mut next = client
        .create(
            name,
            &(&Policy {
                continues,
                ..topic_log.policy.clone()
            })
                .into(),
        )
        .await?
        .end;
    while next < topic_log.offsets.next {
        let records = disk
            .read()
            .and_then(|it| records(&topic_log, &it, next))
            .map_err(failure_of_store)?;
        let producer = Some(Producer {
            id: network.to_string(),
            epoch: next,
            number: 0,
        });
        let append = Append {
            at: Some(next),
            producer,
            ..Append::to(name, records)
        };
        next += append.records.len() as u64;
        client
            .change(&Change {
                appends: vec![append],
                cursor: None,
            })
            .await?;
        tracing::info!("copied up to offset {next} of {}", topic_log.offsets.next);
    }
    let topic = client.topic(name).await?;
    node.write(&topic, || show::text(&topic))
}

/// The newest earlier network of which the folder has this topic.
fn find(folder: &Folder, name: &str) -> Result<(Hash, Disk, TopicLog), Failure> {
    for &network in folder
        .network()?
        .genesis()
        .follows
        .iter()
        .filter(|it| folder.topics(**it).exists())
    {
        let disk = Disk::open(&folder.topics(network)).map_err(failure_of_store)?;
        let all = disk.read().and_then(|it| TopicLog::all(&it));
        let mut topic_logs = all.map_err(failure_of_store)?.into_iter();
        if let Some(topic_log) =
            topic_logs.find(|topic_log| topic_log.name == name && topic_log.is_whole())
        {
            return Ok((network, disk, topic_log));
        }
    }
    let text = format!(
        "{} holds no topic {name} of an earlier network; run `hamlet network recover` first, or try another member",
        folder.path().display()
    );
    Err(Failure::new(Kind::Refused, text))
}

/// The records for one append. Those whose values a table has dropped keep their offsets, with their keys alone.
fn records(topic_log: &TopicLog, store: &dyn Read, from: u64) -> Stored<Vec<Record>> {
    let (mut records, mut bytes, mut next) = (Vec::new(), 0, from);
    while let Some(leaf) = topic_log
        .leaf_at(store, next)?
        .filter(|_| bytes < MAX_WRITE_BYTES / 2)
    {
        let batch = topic_log.batch(store, &leaf)?;
        let (entries, keys) = batch
            .entries()
            .zip(batch.keys())
            .ok_or(StoreError::Damaged)?;
        let all = entries.into_iter().zip(keys).map(|(record, key)| {
            record.unwrap_or(batch::Record {
                key,
                ..Default::default()
            })
        });
        let all = (leaf.first..).zip(all).map(Record::from);
        records.extend(all.filter(|it| it.offset >= from).map(|it| Record {
            unix_ms: it.unix_ms.or(Some(leaf.unix_ms)),
            ..it
        }));
        (bytes, next) = (bytes + leaf.batch.bytes as usize, leaf.next());
    }
    Ok(records)
}
