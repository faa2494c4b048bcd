//! Retention limits, as people write them.

use super::time::parse_time;
use std::time::Duration;

/// A limit on what is kept.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Keep {
    Time(Duration),
    Bytes(u64),
}

pub fn parse_keep(text: &str) -> Result<Keep, &'static str> {
    const UNITS: [(&str, u64); 7] = [
        ("kb", 1_000),
        ("mb", 1_000_000),
        ("gb", 1_000_000_000),
        ("kib", 1 << 10),
        ("mib", 1 << 20),
        ("gib", 1 << 30),
        ("b", 1),
    ];
    let lower = text.trim().to_ascii_lowercase();
    let bytes = UNITS.iter().find_map(|(name, unit)| {
        lower
            .strip_suffix(name)?
            .trim()
            .parse::<u64>()
            .ok()?
            .checked_mul(*unit)
    });
    let keep = bytes
        .map(Keep::Bytes)
        .or(parse_time(text).ok().map(Keep::Time));
    let keep = keep.filter(|keep| !matches!(*keep, Keep::Bytes(0) | Keep::Time(Duration::ZERO)));
    keep.ok_or("expected a duration above 0 such as 1.5h (s, m, h or d), or a whole number with kB, MB or GB")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_not_taken_for_times() {
        assert_eq!(parse_keep("5 MB"), Ok(Keep::Bytes(5_000_000)));
        assert_eq!(parse_keep("5m"), Ok(Keep::Time(Duration::from_secs(300))));
        assert_eq!(
            parse_keep("1.5h"),
            Ok(Keep::Time(Duration::from_secs(5400)))
        );
        for unclear in ["5M", "5", "0d", "1.5GB", "-1"] {
            assert!(parse_keep(unclear).is_err(), "{unclear}");
        }
    }
}
