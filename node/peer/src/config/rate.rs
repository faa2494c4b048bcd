//! Bit rates as people write them.

use hamlet_overlay::base::rate::{UNITS, parse_bits_per_s};
use serde::{Deserialize, Serialize, de};
use std::{fmt, str::FromStr};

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
        fn a_printed_rate_is_the_same_rate(bits_per_s in 1u64..) {
            let rate = Rate { bits_per_s };
            prop_assert_eq!(rate.to_string().parse(), Ok(rate));
        }

        #[test]
        fn any_text_can_be_read(text in "\\PC{0,30}") {
            let _ = text.parse::<Rate>();
        }
    }
}
