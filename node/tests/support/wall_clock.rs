//! Time in seconds since the Unix epoch, which tests share with browsers.

use std::{
    ops::Range,
    thread::sleep,
    time::{Duration, UNIX_EPOCH},
};

pub type Window = Range<f64>;

pub fn now() -> f64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs_f64()
}

pub fn sleep_until(time: f64) {
    sleep(Duration::from_secs_f64((time - now()).max(0.0)));
}

/// Begins `after_s` from now.
pub fn window(after_s: f64, length_s: f64) -> Window {
    let start = now() + after_s;
    start..start + length_s
}

/// From an earlier time until now.
pub fn since(start: f64) -> Window {
    start..now()
}
