//! Counts lost, duplicated and moved records while servers fail and writers fail over.

use super::servers::{Outcome, Rows, Servers, Writer, percentiles, retry};
use bytes::Bytes;
use futures::future::join_all;
use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};

/// The figures that have to be 0.
pub const HARM: [&str; 3] = [
    "faults_lost_records",
    "faults_doubled_records",
    "faults_moved_records",
];
/// After this time without an answer a writer goes to the next server.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);

struct Acknowledged {
    value: Bytes,
    offset: u64,
    sent: Instant,
    at: Instant,
}

pub async fn measure(servers: &Servers) -> Outcome<Rows> {
    let (all, is_over) = (RefCell::new(Vec::new()), Cell::new(false));
    let writers = (0..servers.count).map(async |id| {
        let (mut writer, mut sent) = (Writer::new(id, id), Instant::now());
        while !is_over.get() {
            let value = Bytes::from(format!("{id} {}", writer.number));
            match timeout(
                SHORT_TIMEOUT,
                writer.append(servers, std::slice::from_ref(&value)),
            )
            .await
            {
                Ok(Ok(offset)) => {
                    all.borrow_mut().push(Acknowledged {
                        value,
                        offset,
                        sent,
                        at: Instant::now(),
                    });
                    sent = Instant::now() + PAUSE;
                }
                _ => writer.server = (writer.server + 1) % servers.count,
            }
            sleep(PAUSE).await;
        }
    });
    let end = || {
        all.borrow()
            .iter()
            .map(|one| one.offset + 1)
            .max()
            .unwrap_or(0)
    };
    let (_, stuck) = tokio::join!(join_all(writers), async {
        let stuck = strike(servers, end).await;
        is_over.set(true);
        stuck
    });
    let (stuck, end, all, mut harm) = (stuck?, end(), all.take(), [0; 3]);
    for server in 0..servers.count {
        // Records that it lacks by then count as lost.
        let _ = servers.level(server, end).await;
        let counted = count_harm(&all, retry(async || servers.read(server).await).await?);
        harm = std::array::from_fn(|kind| harm[kind].max(counted[kind]));
    }
    let pauses = all
        .windows(2)
        .map(|pair| (pair[1].at - pair[0].at).as_secs_f64());
    let times: Vec<Duration> = all.iter().map(|one| one.at - one.sent).collect();
    let rows = [
        ("faults_acknowledged_records", all.len() as f64),
        (
            "faults_without_service_s",
            pauses
                .filter(|pause| *pause > 1.0)
                .fold(0.0, |sum, pause| sum + pause),
        ),
        (
            "faults_append_longest_s",
            times.iter().max().map_or(0.0, Duration::as_secs_f64),
        ),
        ("faults_not_level_in_a_minute", stuck.into()),
    ];
    let rows = rows
        .into_iter()
        .chain(HARM.into_iter().zip(harm.map(f64::from)));
    Ok(rows
        .map(|(name, figure)| (name.to_owned(), figure))
        .chain(percentiles("faults_append", times))
        .collect())
}

/// One fault after the other, each as soon as the last server is level again. Returns how often one did not get so.
async fn strike(servers: &Servers, end: impl Fn() -> u64) -> Outcome<u32> {
    let mut stuck = 0;
    for (server, loses_disk) in (0..servers.count)
        .map(|server| (server, false))
        .chain([(1, true)])
    {
        servers.kill(server).await?;
        if loses_disk {
            servers.wipe(server)?;
        }
        sleep(Duration::from_secs(3)).await;
        servers.run(server)?;
        stuck += u32::from(servers.level(server, end()).await.is_err());
    }
    let (stopped, full): ([&[&str]; 2], [&[&str]; 2]) = (
        [&["-STOP"], &["-CONT"]],
        [&["--fsize=0:", "--pid"], &["--fsize=unlimited:", "--pid"]],
    );
    for (server, program, [begin, finish], seconds) in
        [(0, "kill", stopped, 30), (1, "prlimit", full, 10)]
    {
        servers.apply(server, program, begin).await?;
        sleep(Duration::from_secs(seconds)).await;
        servers.apply(server, program, finish).await?;
        stuck += u32::from(servers.level(server, end()).await.is_err());
    }
    Ok(stuck)
}

/// How many acknowledged records a log has lost, doubled and moved.
fn count_harm(all: &[Acknowledged], log: BTreeMap<u64, Vec<u8>>) -> [u32; 3] {
    let (mut places, mut harm) = (BTreeMap::<_, Vec<u64>>::new(), [0; 3]);
    for (offset, value) in log {
        places.entry(value).or_default().push(offset);
    }
    for one in all {
        match places.get(&one.value[..]) {
            None => harm[0] += 1,
            Some(offsets) if offsets.len() > 1 => harm[1] += 1,
            Some(offsets) => harm[2] += u32::from(offsets[0] != one.offset),
        }
    }
    harm
}
