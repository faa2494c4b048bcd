//! `hamlet-lab simulate --report`: a run as one page.

mod clusters;
mod panels;

use super::{Run, table};
use crate::{scenario::Scenario, warning};
use hamlet_report::{card, page, plot};
use hamlet_simulator::{Figures, world::Records};
use maud::{Html, html};
use std::{io, path::Path};

/// How the stream got through.
fn result(runs: &[Run]) -> String {
    let mean = |of: &dyn Fn(&Figures) -> f64| {
        runs.iter().map(|run| of(&run.figures)).sum::<f64>() / runs.len() as f64
    };
    if mean(&|of| of.on_time_ratio).is_nan() {
        return "Nothing is scored in a run, so there is no share of segments on time.".to_owned();
    }
    // Rounded down, so that 100 % means all.
    let percent = |of: &dyn Fn(&Figures) -> f64| (mean(of) * 1e4 + 1e-6).floor() / 100.0;
    let latency = match mean(&|of| of.latency_ms.p50.unwrap_or(f64::INFINITY)) {
        ms if ms.is_finite() => format!("The median latency is {ms:.0} ms."),
        _ => "In a run, half of the segments never came.".to_owned(),
    };
    let seeds = match runs.len() {
        1 => String::new(),
        count => format!(" These are means of {count} seeds."),
    };
    format!(
        "{} % of the segments were on time, and {} % at the worst peer. {latency} Honest peers uploaded {:.2} times the stream, \
         and the source {:.2} times.{seeds}",
        percent(&|of| of.on_time_ratio),
        percent(&|of| of.on_time_ratio_worst_peer),
        mean(&|of| of.upload_ratio_mean),
        mean(&|of| of.source_upload_ratio),
    )
}

/// The cards that show records. Single events and clusters are those of the first run, which has this seed.
fn plots(records: &[&Records], seconds: f64, seed: u64) -> Html {
    let of_seeds = match records.len() {
        1 => String::new(),
        count => format!(
            " Means and ranges of {count} seeds; the vertical lines are those of seed {seed}."
        ),
    };
    let scoring = format!(
        "A viewer is scored from 10 s after it arrived; on time is within 1.5 s.{of_seeds}"
    );
    let [histogram, tail] = panels::latency(records);
    let terms = "Latency is from the cut of a segment until it is decoded. Upload: the mean and the range of the peers with each uplink.";
    html! {
        (card("Over the run", plot::grid(&panels::over_time(records, seconds), &scoring)))
        (card("Latency and upload", plot::grid(&[histogram, tail, panels::upload(records)], terms)))
        (card(&format!("The clusters in the end, seed {seed}"), clusters::svg(records[0])))
    }
}

/// The page of these runs of a scenario, which have kept their records, with the doubts about their results. It names
/// files by their paths from `folder`.
pub fn html(
    scenario: &Scenario,
    runs: &[Run],
    doubts: &[String],
    folder: &Path,
) -> io::Result<String> {
    let records: Vec<&Records> = runs.iter().filter_map(|run| run.records.as_ref()).collect();
    let mut figures = Vec::new();
    table::print(&mut figures, runs)?;
    let remarks = scenario.unlike_live().into_iter().chain(warning::printed());
    let remarks = remarks.chain(doubts.iter().cloned());
    let violations = runs.iter().flat_map(|run| &run.violations);
    let remarks = remarks.chain(violations.map(ToString::to_string));
    let remarks: Vec<String> = remarks.collect();
    let cards = html! {
        @if !runs.is_empty() {
            (card("Result", html! { p { (result(runs)) } }))
        }
        @if !remarks.is_empty() {
            (card("Notes and warnings", html! { @for remark in &remarks { p { (remark) } } }))
        }
        @if !records.is_empty() {
            (plots(&records, scenario.seconds, runs[0].figures.seed))
        }
        (card("Figures", html! { pre { (String::from_utf8_lossy(&figures)) } }))
        @if let Some(text) = scenario.record(folder) {
            (card("Scenario", html! {
                details { summary { "Save it as a file, and give that to hamlet-lab simulate." } pre { (text) } }
            }))
        }
    };
    let (peers, seconds, rate) = (
        scenario.peers,
        scenario.seconds,
        scenario.rate.bits_per_s as f64 / 1e6,
    );
    let adversaries = match runs.first().filter(|run| run.figures.byzantine > 0) {
        Some(run) => format!(
            "{} Byzantine peers: {}",
            run.figures.byzantine, run.behavior
        ),
        None => "No Byzantine peers".to_owned(),
    };
    let mut title = format!("{peers} peers stream {rate} Mbit/s for {seconds} s");
    if runs.iter().any(|run| !run.finished) {
        title.insert_str(0, "Interrupted: ");
    }
    Ok(page("simulation", &title, &adversaries, cards))
}
