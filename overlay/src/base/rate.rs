//! Bit rates as people write them.

use serde::{Deserialize, Serialize, de};
use std::{fmt, str::FromStr};

/// Far above any line, and low enough for sums and products of rates.
const MAX_BITS_PER_S: u64 = 1_000_000_000_000_000;

/// The units of bit rates, the greatest first, with their bits per second.
const UNITS: [(&str, u64); 4] = [
    ("Gbit", 1_000_000_000),
    ("Mbit", 1_000_000),
    ("kbit", 1_000),
    ("bit", 1),
];

/// A bit rate. Written as a number with a unit, `400kbit` or `1.5Mbit`, or as plain bits per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate {
    /// Bits per second, at least one.
    pub bits_per_s: u64,
}

/// A text that is not a rate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid bit rate {0:?}: expected a number above 0 with bit, kbit, Mbit or Gbit, for example 400kbit or 1.5Mbit"
)]
pub struct ParseRateError(String);

impl FromStr for Rate {
    type Err = ParseRateError;

    fn from_str(text: &str) -> Result<Rate, ParseRateError> {
        let rate = parse_bits_per_s(text).map(|bits_per_s| Rate { bits_per_s });
        rate.ok_or_else(|| ParseRateError(text.to_owned()))
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bits = self.bits_per_s;
        let (name, unit) = UNITS
            .into_iter()
            .find(|(_, unit)| bits >= *unit)
            .unwrap_or(("bit", 1));
        let (whole, fraction) = (bits / unit, bits % unit);
        if fraction == 0 {
            return write!(f, "{whole}{name}");
        }
        let digits = unit.ilog10() as usize;
        let fraction = format!("{fraction:0digits$}");
        write!(f, "{whole}.{}{name}", fraction.trim_end_matches('0'))
    }
}

impl Serialize for Rate {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A rate in a file, with a unit or without.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a rate, for example \"4Mbit\"")]
enum Written {
    Text(String),
    Number(u64),
}

impl Written {
    fn text(self) -> String {
        match self {
            Written::Text(text) => text,
            Written::Number(number) => number.to_string(),
        }
    }
}

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Rate, D::Error> {
        let text = Written::deserialize(deserializer)?.text();
        text.parse().map_err(de::Error::custom)
    }
}

/// A rate, or nothing at all, which is written `off`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Allowance {
    /// The rate.
    pub rate: Option<Rate>,
}

impl FromStr for Allowance {
    type Err = ParseRateError;

    fn from_str(text: &str) -> Result<Allowance, ParseRateError> {
        let is_nothing = |nothing: &&str| text.trim().eq_ignore_ascii_case(nothing);
        let rate = match ["off", "none", "0"].iter().any(is_nothing) {
            true => None,
            false => Some(text.parse()?),
        };
        Ok(Allowance { rate })
    }
}

impl<'de> Deserialize<'de> for Allowance {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Allowance, D::Error> {
        let text = Written::deserialize(deserializer)?.text();
        text.parse().map_err(de::Error::custom)
    }
}

/// The bits per second of a number with an optional unit, such as `400kbit`, `1.5 Mbit/s` or `2e6`, rounded to a whole number.
/// `None` if the text is no rate, or that number is 0 or too high.
fn parse_bits_per_s(text: &str) -> Option<u64> {
    let lower = text.trim().to_ascii_lowercase();
    let lower = lower.strip_suffix("/s").unwrap_or(&lower);
    let with_unit =
        |(name, unit): &(&str, u64)| Some((lower.strip_suffix(&name.to_ascii_lowercase())?, *unit));
    let (number, unit) = UNITS.iter().find_map(with_unit).unwrap_or((lower, 1));
    let number = number.trim_end();
    let bits = exactly(number, unit).or_else(|| {
        let bits = (number.parse::<f64>().ok()? * unit as f64).round();
        (bits < u64::MAX as f64).then_some(bits as u64)
    });
    bits.filter(|bits| (1..=MAX_BITS_PER_S).contains(bits))
}

/// A plain decimal number times a unit, without the errors of floating point.
fn exactly(number: &str, unit: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let scale = 10u128.checked_pow(fraction.len().try_into().ok()?)?;
    let bits = digits.checked_mul(unit.into())?.checked_add(scale / 2)? / scale;
    bits.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn rates_are_read_as_people_write_them() {
        let bits = |text: &str| text.parse::<Rate>().map(|rate| rate.bits_per_s).ok();
        assert_eq!(bits("400kbit"), Some(400_000));
        assert_eq!(bits("1.5 Mbit/s"), Some(1_500_000));
        assert_eq!(bits("2gbit"), Some(2_000_000_000));
        assert_eq!(bits("64000"), Some(64_000));
        assert_eq!(bits("1e6"), Some(1_000_000));
        assert_eq!(bits(".5Mbit"), Some(500_000));
        for wrong in [
            "",
            "0",
            "fast",
            "-1Mbit",
            "1.Mbit2",
            "99999999999Gbit",
            "inf",
            "nan",
            "Mbit",
            "1MB",
            "1000001Gbit",
        ] {
            assert_eq!(bits(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn an_allowance_may_be_nothing() {
        for nothing in ["off", "Off ", "0"] {
            assert_eq!(nothing.parse(), Ok(Allowance { rate: None }));
        }
        let some = "2Mbit".parse::<Allowance>().unwrap();
        assert_eq!(some.rate, "2Mbit".parse().ok());
        assert!("no".parse::<Allowance>().is_err());
    }

    proptest! {
        #[test]
        fn a_printed_rate_is_the_same_rate(bits_per_s in 1..=MAX_BITS_PER_S) {
            let rate = Rate { bits_per_s };
            prop_assert_eq!(rate.to_string().parse(), Ok(rate));
        }

        #[test]
        fn any_text_can_be_read(text in "\\PC{0,30}") {
            let _ = text.parse::<Rate>();
        }
    }
}
