//! Durations in settings. They need a unit.

use hamlet_overlay::base::duration;
use std::time::Duration;

/// Parses a duration with a unit.
///
/// # Errors
/// If the text is not a duration.
pub fn parse_time(text: &str) -> Result<Duration, &'static str> {
    duration::parse(text, None).ok_or("expected a number with ms, s, m, h or d, for example 1.5h")
}

/// How long records are kept.
pub(super) fn parse_retention(text: &str) -> Result<Duration, &'static str> {
    Some(parse_time(text)?)
        .filter(|time| !time.is_zero())
        .ok_or("expected a duration above 0, for example 7d")
}
