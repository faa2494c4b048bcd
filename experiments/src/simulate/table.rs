//! The results as a table to read.

use super::{learning::Learned, results::Run};
use hamlet_simulator::figures::{Joins, Period};
use std::{
    collections::BTreeMap,
    io::{self, Write},
};

/// Keeps each line of a table on a line of code.
macro_rules! table {
    ($($line:tt,)*) => { [$($line),*] };
}

/// A line: its name, the digits behind the point, whether a higher value is the worse one, and the value, if the run has one.
type Line = (&'static str, usize, bool, fn(&Run) -> Option<f64>);

const LINES: [Line; 29] = table! {
    ("delivered", 5, false, |run| Some(run.figures.delivered_ratio)),
    ("on time", 5, false, |run| Some(run.figures.on_time_ratio)),
    ("  from 3 s after arrival", 5, false, |run| Some(run.figures.on_time_ratio_from_3s)),
    ("  in the worst 10 s", 5, false, |run| run.figures.on_time_ratio_worst_period),
    ("  at the worst peer", 5, false, |run| Some(run.figures.on_time_ratio_worst_peer)),
    ("repaired", 5, true, |run| Some(run.figures.repaired_ratio)),
    ("latency p50, ms", 0, true, |run| Some(infinite(run.figures.latency_ms.p50))),
    ("latency p99, ms", 0, true, |run| Some(infinite(run.figures.latency_ms.p99))),
    ("latency max, ms", 0, true, |run| Some(infinite(run.figures.latency_ms.max))),
    ("upload over stream", 3, true, |run| Some(run.figures.upload_ratio_mean)),
    ("  owed shards", 3, true, |run| Some(run.figures.live_ratio)),
    ("  digests", 3, true, |run| Some(run.figures.digest_ratio)),
    ("  notices", 3, true, |run| Some(run.figures.notice_ratio)),
    ("  pulled", 3, true, |run| Some(run.figures.pull_ratio + run.figures.backlog_ratio)),
    ("  control", 3, true, |run| Some(run.figures.control_ratio)),
    ("upload of the busiest", 3, true, |run| Some(run.figures.upload_ratio_max)),
    ("shards from partners", 3, false, |run| run.drawn_shards_ratio),
    ("captured clusters", 3, true, |run| Some(run.figures.captured_cluster_share)),
    ("clusters over bound", 3, true, |run| Some(run.figures.over_bound_cluster_share)),
    ("stalled clusters", 3, true, |run| run.figures.stalled_cluster_share),
    ("in a deciding cluster", 3, false, |run| run.figures.deciding_place_ratio),
    ("upload of the source", 3, true, |run| Some(run.figures.source_upload_ratio)),
    ("bit rate, Mbit/s", 2, false, |run| Some(run.played_bits_per_s_mean? / 1e6)),
    ("honest supply, Mbit/s", 1, false, |run| Some(run.honest_supply_bits_per_s? / 1e6)),
    ("  demand, Mbit/s", 1, true, |run| run.honest_supply_bits_per_s.map(|_| run.honest_demand_bits_per_s / 1e6)),
    ("churn per minute", 3, true, |run| Some(run.churn_per_minute).filter(|it| *it > 0.0)),
    ("  measured", 3, true, |run| (run.churn_per_minute > 0.0).then_some(run.measured_churn_per_minute)),
    ("invariants broken", 0, true, |run| Some(run.figures.invariant_violations as f64)),
    ("simulation speed", 2, false, |run| Some(run.sim_seconds_per_wall_second)),
};

/// A line about newcomers: what it says, with how many digits, and its value if a run has a sample.
type JoinLine = (&'static str, usize, fn(&Joins) -> Option<f64>);

/// Those that there are, where membership is dynamic; a higher value is the worse one. The last is about adversaries.
const JOINS: [JoinLine; 7] = table! {
    ("ms to playing, p50", 0, |joins| wait(joins.newcomers, joins.playing_ms_p50)),
    ("ms to playing, p99", 0, |joins| wait(joins.newcomers, joins.playing_ms_p99)),
    ("ms to a place, p50", 0, |joins| wait(joins.place_counted, joins.place_ms_p50)),
    ("ms to a place, p90", 0, |joins| wait(joins.place_counted, joins.place_ms_p90)),
    ("ms to a place, p99", 0, |joins| wait(joins.place_counted, joins.place_ms_p99)),
    ("without a place", 4, |joins| Some(1.0 - joins.placed_ratio)),
    ("s to eviction, p50", 1, |joins| Some(infinite(joins.byzantine_half_out_s))),
};

/// How long some peers have waited, which is infinite if they still do.
fn wait(peers: usize, ms: Option<f64>) -> Option<f64> {
    (peers > 0).then(|| infinite(ms))
}

fn infinite(ms: Option<f64>) -> f64 {
    ms.unwrap_or(f64::INFINITY)
}

/// The least share of control that a kind of it takes to be shown.
const SHOWN_SHARE: f64 = 0.01;

/// Writes what control consists of, over the stream like it, the largest first.
fn print_control(to: &mut impl Write, runs: &[Run]) -> io::Result<()> {
    let mut kinds = BTreeMap::new();
    for run in runs {
        for (kind, bytes) in &run.figures.control_bytes_by_kind {
            *kinds.entry(*kind).or_insert(0) += bytes;
        }
    }
    let all = kinds.values().sum::<u64>().max(1) as f64;
    let mean = runs
        .iter()
        .map(|run| run.figures.control_ratio)
        .sum::<f64>()
        / runs.len() as f64;
    let mut kinds: Vec<(&str, f64)> = kinds
        .into_iter()
        .map(|(kind, bytes)| (kind, bytes as f64 / all))
        .filter(|(_, share)| *share >= SHOWN_SHARE)
        .collect();
    kinds.sort_by(|a, b| b.1.total_cmp(&a.1));
    for (kind, share) in kinds {
        let name = format!("control, {kind}");
        writeln!(to, "{name:<24}{:>12.5}", mean * share)?;
    }
    Ok(())
}

/// Writes how well the peers learned, the mean of all runs.
fn print_learning(to: &mut impl Write, runs: &[Run]) -> io::Result<()> {
    let all: Vec<&Learned> = runs
        .iter()
        .filter_map(|run| run.learning.as_ref())
        .collect();
    let Some(first) = all.first() else {
        return Ok(());
    };
    let mean =
        |of: fn(&Learned) -> f64| all.iter().map(|one| of(one)).sum::<f64>() / all.len() as f64;
    let place = |error: Option<f64>| error.unwrap_or(f64::NAN);
    let models = runs
        .iter()
        .map(|run| run.figures.learning_ratio)
        .sum::<f64>()
        / runs.len() as f64;
    let title = format!("learned in {} rounds", first.rounds);
    writeln!(to, "{title:<24}{:>12}{:>16}", "everybody", "people like me")?;
    let lines: [(&str, [f64; 2]); 3] = [
        (
            "  error, peers online",
            [
                mean(|one| one.everybody_error),
                mean(|one| one.like_me_error),
            ],
        ),
        (
            "  error, all peers",
            [
                mean(|one| one.everybody_error_all),
                mean(|one| one.like_me_error_all),
            ],
        ),
        (
            "  learned in one place",
            [
                place(first.one_place_error),
                place(first.one_place_like_me_error),
            ],
        ),
    ];
    for (name, [everybody, like_me]) in lines {
        writeln!(to, "{name:<24}{everybody:>12.4}{like_me:>16.4}")?;
    }
    let worst = runs.iter().filter_map(|run| {
        let learned = run.learning.as_ref()?;
        Some((
            learned.worst_peer_error,
            learned.worst_peer?,
            run.figures.seed,
        ))
    });
    if let Some((error, peer, seed)) = worst.max_by(|a, b| a.0.total_cmp(&b.0)) {
        writeln!(
            to,
            "{:<36}{error:>16.4}   peer {peer}, seed {seed}",
            "  at the worst peer"
        )?;
    }
    writeln!(to, "{:<24}{models:>12.3}", "  models over stream")
}

/// A column of the periods: its head, the digits behind the point, and the value, if the period has one.
type Column = (&'static str, usize, fn(&Period) -> Option<f64>);

const COLUMNS: [Column; 7] = table! {
    ("on time", 5, |period| period.on_time_ratio),
    ("from 3 s", 5, |period| period.on_time_ratio_from_3s),
    ("p99, ms", 0, |period| period.on_time_ratio.map(|_| infinite(period.latency_ms_p99))),
    ("upload", 3, |period| period.on_time_ratio_from_3s.map(|_| period.upload_ratio_mean)),
    ("over bound", 3, |period| Some(period.over_bound_cluster_share)),
    ("stalled", 3, |period| period.stalled_cluster_share),
    ("deciding", 3, |period| period.deciding_place_ratio),
};

/// Writes how the runs went on, the mean of all, where it can be seen at all. The period with least on time is marked.
fn print_course(to: &mut impl Write, runs: &[Run]) -> io::Result<()> {
    let periods = runs.iter().map(|run| run.figures.course.len()).min();
    let Some(periods) = periods.filter(|periods| *periods > 1) else {
        return Ok(());
    };
    let mean = |number: usize, of: fn(&Period) -> Option<f64>| {
        let all = runs
            .iter()
            .filter_map(|run| of(&run.figures.course[number]));
        let count = all.clone().count();
        (count > 0).then(|| all.sum::<f64>() / count as f64)
    };
    let on_time = (0..periods)
        .filter_map(|number| Some((number, mean(number, |period| period.on_time_ratio)?)));
    let late = on_time.filter(|(_, ratio)| *ratio < 1.0);
    let worst = late
        .min_by(|a, b| a.1.total_cmp(&b.1))
        .map(|(number, _)| number);
    let has_values = |(_, _, of): &Column| (0..periods).any(|number| mean(number, *of).is_some());
    let columns: Vec<Column> = COLUMNS.into_iter().filter(has_values).collect();
    write!(to, "{:<12}", "from second")?;
    for (head, ..) in &columns {
        write!(to, "{head:>12}")?;
    }
    writeln!(to)?;
    for (number, period) in runs[0].figures.course[..periods].iter().enumerate() {
        write!(to, "{:<12}", period.from_s)?;
        for &(_, digits, of) in &columns {
            match mean(number, of) {
                Some(value) => write!(to, "{value:>12.digits$}")?,
                None => write!(to, "{:>12}", "–")?,
            }
        }
        let mark = if worst == Some(number) {
            "   worst"
        } else {
            ""
        };
        writeln!(to, "{mark}")?;
    }
    Ok(())
}

/// Writes the table.
pub fn print(mut to: impl Write, runs: &[Run]) -> io::Result<()> {
    let Some(first) = runs.first() else {
        return writeln!(to, "no world came far enough for results");
    };
    let of = &first.figures;
    writeln!(
        to,
        "{} peers ({} Byzantine: {}) in {} cluster{} of {} to {}, h = {}, n = {}, k = {}; {} segments, {} bytes",
        of.peers,
        of.byzantine,
        first.behavior,
        of.clusters,
        if of.clusters == 1 { "" } else { "s" },
        of.g_min,
        of.g_max,
        of.h,
        of.n,
        of.k,
        of.segments_published,
        of.stream_bytes,
    )?;
    if runs.len() > 1 {
        writeln!(
            to,
            "{:<24}{:>12}{:>12}   of {} seeds",
            "",
            "mean",
            "worst",
            runs.len()
        )?;
    }
    for (name, digits, higher_is_worse, value) in LINES {
        let values = runs
            .iter()
            .filter_map(|run| Some((run.figures.seed, value(run).filter(|it| !it.is_nan())?)));
        let badness = |value: f64| if higher_is_worse { value } else { -value };
        let worst = values
            .clone()
            .max_by(|a, b| badness(a.1).total_cmp(&badness(b.1)));
        let Some((seed, worst)) = worst else { continue };
        let mean = values.clone().map(|(_, value)| value).sum::<f64>() / values.count() as f64;
        write!(to, "{name:<24}{mean:>12.digits$}")?;
        if runs.len() > 1 {
            write!(to, "{worst:>12.digits$}   seed {seed}")?;
        }
        writeln!(to)?;
    }
    let joins: Vec<(u64, &Joins)> = (runs.iter())
        .filter_map(|run| Some((run.figures.seed, run.figures.joins.as_ref()?)))
        .collect();
    let about_all = JOINS.len() - usize::from(of.byzantine == 0);
    for (name, digits, value) in JOINS.into_iter().take(about_all) {
        let of = joins
            .iter()
            .filter_map(|(seed, joins)| Some((*seed, value(joins)?)));
        let worst = of.clone().max_by(|a, b| a.1.total_cmp(&b.1));
        let Some((seed, worst)) = worst else { continue };
        let mean = of.clone().map(|(_, value)| value).sum::<f64>() / of.count() as f64;
        write!(to, "{name:<24}{mean:>12.digits$}")?;
        if joins.len() > 1 {
            write!(to, "{worst:>12.digits$}   seed {seed}")?;
        }
        writeln!(to)?;
    }
    print_learning(&mut to, runs)?;
    print_course(&mut to, runs)?;
    print_control(&mut to, runs)?;
    let mut refused = BTreeMap::new();
    for (why, count) in runs.iter().flat_map(|run| &run.figures.refused) {
        *refused.entry(why).or_insert(0) += count;
    }
    for (why, count) in refused {
        writeln!(to, "{:<24}{count:>12}", format!("refused, {why:?}"))?;
    }
    if let [only] = runs {
        for cluster in &only.figures.worst_clusters {
            let name = format!("on time in cluster {}", cluster.cluster);
            let (ratio, byzantine, members) =
                (cluster.on_time_ratio, cluster.byzantine, cluster.members);
            writeln!(
                to,
                "{name:<24}{ratio:>12.5}   {byzantine} of {members} Byzantine"
            )?;
        }
        writeln!(to, "{:<24}{:>12}", "events", only.figures.events)?;
        writeln!(to, "{:<24}{}", "trace", only.figures.trace_hash)?;
    }
    if runs.iter().any(|run| !run.figures.bytes_identical) {
        writeln!(
            to,
            "NOT IDENTICAL: something was handed out that the source did not cut"
        )?;
    }
    Ok(())
}
