//! Durations as people write them, such as `90s`, `1.5h` or `200 ms`. All options and settings use this parser.

use super::time::Duration;
use std::ops::RangeInclusive;

const MILLISECOND: Duration = Duration::from_millis(1);
/// The unit of an option that counts seconds.
pub const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
/// Only lower case counts: `5M` could be megabytes.
const UNITS: [(&str, Duration); 6] = [
    ("ms", MILLISECOND),
    ("s", SECOND),
    ("m", MINUTE),
    ("min", MINUTE),
    ("h", Duration::from_secs(3_600)),
    ("d", Duration::from_secs(86_400)),
];

/// Parses a number and its unit. A bare number is in `default_unit`, and is invalid without one.
pub fn parse(text: &str, default_unit: Option<Duration>) -> Option<Duration> {
    let text = text.trim();
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit = match &text[number.len()..] {
        "" => default_unit?,
        name => UNITS.iter().find(|(it, _)| *it == name)?.1,
    };
    let number = number.trim_end();
    let duration = match number.parse::<u64>() {
        Ok(whole) => Duration::from_millis(whole.checked_mul(unit.as_millis() as u64)?),
        Err(_) => {
            Duration::try_from_secs_f64(number.parse::<f64>().ok()? * unit.as_secs_f64()).ok()?
        }
    };
    Some(duration).filter(|it| it.as_millis() <= u64::MAX.into())
}

/// A parser for an option that counts whole milliseconds within a range.
pub fn milliseconds<T: TryFrom<u64>>(
    range: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| count(text, (MILLISECOND, "milliseconds"), &range)
}

/// The same for seconds.
pub fn seconds<T: TryFrom<u64>>(
    range: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| count(text, (SECOND, "seconds"), &range)
}

/// The same for minutes.
pub fn minutes<T: TryFrom<u64>>(
    range: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| count(text, (MINUTE, "minutes"), &range)
}

fn count<T: TryFrom<u64>>(
    text: &str,
    (unit, name): (Duration, &str),
    range: &RangeInclusive<u64>,
) -> Result<T, String> {
    let whole = |duration: Duration| {
        // A decimal fraction may be off by a nanosecond.
        let (micros, unit) = ((duration.as_nanos() + 500) / 1000, unit.as_micros());
        micros
            .is_multiple_of(unit)
            .then_some((micros / unit) as u64)
    };
    let count = text
        .parse()
        .ok()
        .or_else(|| parse(text, Some(unit)).and_then(whole));
    let count = count.filter(|it| range.contains(it));
    count.and_then(|it| it.try_into().ok()).ok_or_else(|| {
        let limits = match *range.end() {
            u64::MAX => String::new(),
            end => format!(" from {} to {end}", range.start()),
        };
        format!("expected a whole number of {name}{limits}, or such a duration with a unit: ms, s, m, h or d")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn durations_are_read_as_people_write_them() {
        let ms = |text| parse(text, None).map(|it| it.as_millis());
        for (text, expected) in [
            ("90m", 5_400_000),
            (" 90 min", 5_400_000),
            ("1.5h", 5_400_000),
            (".25s", 250),
            ("7d", 604_800_000),
        ] {
            assert_eq!(ms(text), Some(expected), "{text}");
        }
        for wrong in [
            "",
            "3",
            "h",
            "-1h",
            "1,5h",
            "5M",
            "1h30m",
            "inf s",
            "NaN",
            "9999999999999999d",
            "99999999999999999999d",
        ] {
            assert_eq!(ms(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn an_option_counts_whole_units_within_its_range() {
        let read = seconds::<u16>(5..=600);
        assert_eq!(
            ["90", "1.5m", "0.1min", "5000ms"].map(|it| read(it).unwrap()),
            [90, 90, 6, 5]
        );
        for wrong in ["4", "5.5", "11m", "5001ms", "five"] {
            assert!(
                read(wrong).unwrap_err().contains("seconds from 5 to 600"),
                "{wrong}"
            );
        }
    }

    proptest! {
        #[test]
        fn tenths_of_a_unit_are_exact_and_no_text_panics(tenths in 0..100_000u64, text in ".{0,12}") {
            let written = format!("{}.{}m", tenths / 10, tenths % 10);
            prop_assert_eq!(seconds::<u64>(0..=u64::MAX)(&written), Ok(6 * tenths));
            let _ = parse(&text, Some(SECOND));
        }
    }
}
