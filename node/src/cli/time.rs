//! Lengths of time as people write them.

use std::time::Duration;

pub(super) fn parse_time(text: &str) -> Result<Duration, &'static str> {
    const UNITS: [(&str, u64); 5] = [("min", 60), ("s", 1), ("m", 60), ("h", 3600), ("d", 86_400)];
    let text = text.trim();
    let unit = UNITS
        .iter()
        .find_map(|(name, unit)| Some((text.strip_suffix(name)?, unit)));
    let seconds =
        unit.and_then(|(number, unit)| number.trim().parse::<u64>().ok()?.checked_mul(*unit));
    seconds
        .map(Duration::from_secs)
        .ok_or("write a whole number with s, m, h or d, for example 3h")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_write_them() {
        let seconds = |text| parse_time(text).map(|time| time.as_secs()).ok();
        for (text, expected) in [
            ("90m", 5_400),
            ("90 min", 5_400),
            ("3h", 10_800),
            ("7d", 604_800),
        ] {
            assert_eq!(seconds(text), Some(expected), "{text}");
        }
        for wrong in [
            "",
            "3",
            "h",
            "-1h",
            "1.5h",
            "99999999999999999999d",
            "9999999999999999d",
        ] {
            assert_eq!(seconds(wrong), None, "{wrong}");
        }
    }
}
