//! How fast a log is while nothing fails.

use super::servers::{LOG, Outcome, Rows, Servers, Writer, percentiles, retry};
use bytes::Bytes;
use data_encoding::BASE64;
use futures::future::try_join_all;
use hamlet_broker::json::{Append, Change, Data, Record, Settings};
use hamlet_overlay::topic::Offsets;
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};
use std::time::{Duration, Instant};

const LASTS: Duration = Duration::from_secs(8);

/// Text that LZ4 does not make shorter.
fn values(count: usize, bytes: usize) -> Vec<Bytes> {
    let (mut random, mut raw) = (ChaCha12Rng::seed_from_u64(0), vec![0; bytes / 4 * 3]);
    let value = |_| {
        random.fill_bytes(&mut raw);
        BASE64.encode(&raw).into()
    };
    (0..count).map(value).collect()
}

/// Each writer appends these records again and again. Returns the records a second, and how long appends took.
async fn write(
    servers: &Servers,
    writers: impl Iterator<Item = Writer>,
    values: &[Bytes],
) -> Outcome<(f64, Vec<Duration>)> {
    let begun = Instant::now();
    let writers = writers.map(async |mut writer| {
        let mut times = Vec::new();
        while begun.elapsed() < LASTS {
            let sent = Instant::now();
            retry(async || writer.append(servers, values).await).await?;
            times.push(sent.elapsed());
        }
        Outcome::Ok(times)
    });
    let times = try_join_all(writers).await?.concat();
    Ok((
        (times.len() * values.len()) as f64 / begun.elapsed().as_secs_f64(),
        times,
    ))
}

pub async fn measure(servers: &Servers) -> Outcome<Rows> {
    let small = values(500, 256);
    let (one, times) = write(servers, (0..1).map(|id| Writer::new(id, 0)), &small).await?;
    let (all, _) = write(
        servers,
        (0..4).map(|server| Writer::new(10 + server, server)),
        &small,
    )
    .await?;
    let mut rows = vec![
        ("one_writer_records_per_s", one),
        ("all_write_records_per_s", all),
    ];
    if servers.nats.is_none() {
        rows.extend(catch_up_and_read(servers).await?);
    }
    for (name, ids) in [
        ("large_1_in_flight_mb_per_s", 20..21),
        ("large_16_in_flight_mb_per_s", 30..46),
    ] {
        let (records, _) = write(
            servers,
            ids.map(|id| Writer::new(id, 0)),
            &values(125, 8_000),
        )
        .await?;
        rows.push((name, records / 125.0));
    }
    Ok(rows
        .into_iter()
        .map(|(name, figure)| (name.to_owned(), figure))
        .chain(percentiles("one_writer", times))
        .collect())
}

async fn catch_up_and_read(servers: &Servers) -> Outcome<[(&'static str, f64); 3]> {
    servers.kill(3).await?;
    let (mut writer, values, mut next) = (Writer::new(1, 0), values(10_000, 256), 0);
    for _ in 0..10 {
        next = writer.append(servers, &values).await? + 1;
    }
    let begun = Instant::now();
    servers.run(3)?;
    servers.level(3, next).await?;
    let level = begun.elapsed().as_secs_f64();

    let begun = Instant::now();
    let bytes: usize = servers.read(3).await?.values().map(Vec::len).sum();
    let read = bytes as f64 / 1e6 / begun.elapsed().as_secs_f64();

    let node = servers.node(0);
    let receipt = node
        .receipt(
            LOG,
            Offsets {
                first: next - 100_000,
                next,
            },
        )
        .await?;
    let begun = Instant::now();
    receipt.verify(&node.folder.network()?)?;
    let verified = begun.elapsed().as_secs_f64() * 1e3;
    Ok([
        ("level_after_100000_records_s", level),
        ("read_mb_per_s", read),
        ("verify_100000_records_ms", verified),
    ])
}

pub async fn table(servers: &Servers, keys: u64) -> Outcome<Rows> {
    const AT_ONCE: usize = 100_000;
    let (node, key) = (servers.node(0), |number| format!("key-{number:010}"));
    node.create(
        "table",
        &Settings {
            table: true,
            ..Settings::default()
        },
    )
    .await?;
    for first in (0..keys).step_by(AT_ONCE) {
        let records = (first..keys).take(AT_ONCE).map(|number| Record {
            key: Some(Data(key(number).into())),
            ..Record::of(number.to_string())
        });
        node.change(&Change {
            appends: vec![Append::to("table", records.collect())],
            cursor: None,
        })
        .await?;
    }
    let (mut random, mut times) = (ChaCha12Rng::seed_from_u64(0), Vec::new());
    for _ in 0..2_000 {
        let (number, begun, mut found) = (random.next_u64() % keys, Instant::now(), Vec::new());
        node.keys("table", &key(number), Some(&key(number + 1)), |records| {
            found = records;
            Ok(false)
        })
        .await?;
        times.push(begun.elapsed());
        found
            .pop()
            .filter(|record| record.offset == number)
            .ok_or("a key is missing")?;
    }
    Ok(percentiles("get", times))
}
