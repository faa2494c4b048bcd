//! Real-time targets. A busy machine can miss them, so a test only prints them. A benchmark of `.ci/long` runs the same test
//! alone, with a release build and beside a control, and names a file for the verdicts in `HAMLET_BENCHMARK`.
//!
//! The control runs no code of Hamlet. It is a thread that has to wake on time, on processors that have time to spare.

use super::wall_clock::{Window, now};
use serde_json::json;
use std::{
    env,
    fmt::Display,
    fs::{self, File},
    io::Write,
    path::PathBuf,
    sync::{Mutex, Once},
    thread,
    time::Duration,
};

const PERIOD: Duration = Duration::from_millis(20);
/// The control fails if it has not run for longer than this.
const MAX_PAUSE_S: f64 = 0.2;
/// It also fails if the processors were idle for less than this share of any [`STRETCH_S`].
const MIN_IDLE: f64 = 0.1;
const STRETCH_S: f64 = 2.0;

static SAMPLES: Mutex<Vec<Sample>> = Mutex::new(Vec::new());

/// The processors' ticks since the machine started. Time that a hypervisor steals is not idle.
#[derive(Clone, Copy)]
struct Sample {
    at: f64,
    idle: f64,
    all: f64,
}

impl Sample {
    fn take() -> Sample {
        let stat = fs::read_to_string("/proc/stat").unwrap();
        let mut fields = stat.split_whitespace().skip(1);
        let ticks = [(); 8].map(|()| fields.next().unwrap().parse::<f64>().unwrap());
        let [_, _, _, idle, iowait, ..] = ticks;
        Sample {
            at: now(),
            idle: idle + iowait,
            all: ticks.iter().sum(),
        }
    }
}

fn report() -> Option<PathBuf> {
    env::var_os("HAMLET_BENCHMARK").map(PathBuf::from)
}

/// In a benchmark, starts the control unless it runs already.
pub(super) fn start_control() {
    static STARTED: Once = Once::new();
    if report().is_some() {
        STARTED.call_once(|| {
            thread::spawn(|| {
                loop {
                    SAMPLES.lock().unwrap().push(Sample::take());
                    thread::sleep(PERIOD);
                }
            });
        });
    }
}

/// Why the control has failed in a window, if it has.
fn control_failure(samples: &[Sample], window: &Window) -> Option<String> {
    // Ticks are too coarse for less than a stretch.
    let start = window.start.min(window.end - STRETCH_S);
    let first = samples.partition_point(|it| it.at <= start);
    let last = samples.partition_point(|it| it.at < window.end);
    let samples = &samples[first.saturating_sub(1)..samples.len().min(last + 1)];
    let pauses = samples.array_windows().map(|[from, to]| to.at - from.at);
    let pause = pauses.fold(0.0, f64::max);
    if pause > MAX_PAUSE_S {
        return Some(format!("the machine paused for {pause:.2} s"));
    }
    // The control may be younger than a stretch.
    let stretches = samples.iter().enumerate().map_while(|(index, from)| {
        let end = samples.partition_point(|it| it.at < from.at + STRETCH_S);
        let to = samples.get(end).or(samples.last().filter(|_| index == 0))?;
        Some((to.idle - from.idle) / (to.all - from.all))
    });
    let idle = stretches.fold(1.0, f64::min);
    (idle < MIN_IDLE).then(|| format!("the processors were {:.0} % idle", 100.0 * idle))
}

fn verdict(is_met: bool, control_failure: Option<&str>) -> &'static str {
    match (control_failure, is_met) {
        (Some(_), _) => "inconclusive",
        (None, true) => "met",
        (None, false) => "FAULT",
    }
}

/// States a figure that was measured in this window, with its target, and whether that is met.
pub fn target(measured: &Window, is_met: bool, figure: impl Display) {
    let outcome = if is_met { "met" } else { "missed" };
    let Some(report) = report() else {
        return println!("{figure}: {outcome}");
    };
    let mut samples = SAMPLES.lock().unwrap();
    assert!(!samples.is_empty(), "the control has not started");
    samples.push(Sample::take());
    let failure = control_failure(&samples, measured);
    let verdict = verdict(is_met, failure.as_deref());
    match &failure {
        Some(why) => println!("{figure}: {verdict}, since {why} ({outcome})"),
        None => println!("{figure}: {verdict}"),
    }
    let line = json!({
        "test": thread::current().name(),
        "figure": figure.to_string(),
        "measured_s": measured.end - measured.start,
        "is_met": is_met,
        "control_failure": failure,
        "verdict": verdict,
    });
    let report = File::options().create(true).append(true).open(report);
    writeln!(report.unwrap(), "{line}").unwrap();
}

/// The [`target`] for how long something has taken that has just ended.
pub fn within(limit: Duration, took: Duration, what: impl Display) {
    let end = now();
    target(
        &(end - took.as_secs_f64()..end),
        took <= limit,
        format!("{what} after {took:.2?} (at most {limit:?})"),
    );
}

#[test]
fn a_miss_is_a_fault_only_if_the_machine_kept_up_meanwhile() {
    // Half idle for a minute, but saturated from 20 to 23 s, and paused from 40 to 41 s.
    let tenths = (0..600).filter(|tenth| !(401..410).contains(tenth));
    let samples: Vec<Sample> = tenths
        .map(|tenth| Sample {
            at: f64::from(tenth) / 10.0,
            idle: f64::from(10 * (tenth - (tenth - 200).clamp(0, 30))),
            all: f64::from(20 * tenth),
        })
        .collect();
    for (window, expected) in [
        (0.0..19.0, "FAULT"),
        (0.0..30.0, "inconclusive"),
        (22.0..22.5, "inconclusive"),
        (24.0..24.05, "FAULT"),
        (5.0..20.5, "FAULT"),
        (25.0..39.0, "FAULT"),
        (40.3..40.6, "inconclusive"),
        (42.0..60.0, "FAULT"),
    ] {
        let failure = control_failure(&samples, &window);
        assert_eq!(verdict(false, failure.as_deref()), expected, "{window:?}");
    }
    assert_eq!(verdict(true, None), "met");
}
