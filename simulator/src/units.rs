//! Quantities as people write them, on the command line and in scenarios: `1Mbit`, `20..100`.

pub use hamlet_overlay::base::rate::{ParseRateError, Rate};

use hamlet_overlay::base::duration;
use serde::{
    Deserialize, Deserializer,
    de::{self, MapAccess, Visitor, value::MapAccessDeserializer},
};
use std::{
    fmt::{self, Display},
    marker::PhantomData,
    ops::RangeInclusive,
    str::FromStr,
    time::Duration,
};

/// Reads a value that a scenario may write out, as a table with all its fields, or spell as on the command line.
///
/// # Errors
/// Neither makes sense.
pub fn spelled<'de, D, T>(from: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + FromStr<Err: Display>,
{
    from.deserialize_any(Spelled(PhantomData))
}

struct Spelled<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de> + FromStr<Err: Display>> Visitor<'de> for Spelled<T> {
    type Value = T;

    fn expecting(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("a number, a text as on the command line, or a table")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map))
    }
}

/// Has files hold a type as the text that it is parsed from.
macro_rules! as_text {
    ($type:ty) => {
        impl From<$type> for String {
            fn from(value: $type) -> String {
                value.to_string()
            }
        }

        impl TryFrom<String> for $type {
            type Error = <$type as std::str::FromStr>::Err;

            fn try_from(text: String) -> Result<$type, Self::Error> {
                text.parse()
            }
        }
    };
}
pub(crate) use as_text;

/// A range of milliseconds, as in `20..100`, or one number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Milliseconds(pub RangeInclusive<Duration>);

/// An invalid range of milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid latency range `{0}`: expected the lowest and the highest in milliseconds, as in 20..100, or one number"
)]
pub struct ParseMillisecondsError(String);

impl FromStr for Milliseconds {
    type Err = ParseMillisecondsError;

    fn from_str(text: &str) -> Result<Milliseconds, ParseMillisecondsError> {
        let (low, high) = text.split_once("..").unwrap_or((text, text));
        let time = |part: &str| {
            duration::parse(part, Some(Duration::from_millis(1))).filter(|it| it.as_secs() <= 3600)
        };
        match (time(low), time(high)) {
            (Some(low), Some(high)) if low <= high => Ok(Milliseconds(low..=high)),
            _ => Err(ParseMillisecondsError(text.to_owned())),
        }
    }
}

/// A share, from 0 to 1.
pub fn share(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("a share is a number from 0 to 1, as 0.3".to_owned()),
    }
}

/// A share of the peers that leave in a minute, from 0 to 60: at most all in a second.
pub fn rate_of_leaving(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(share) if (0.0..=60.0).contains(&share) => Ok(share),
        _ => Err("the share of the peers that leave in a minute, as 0.3".to_owned()),
    }
}

/// A time in seconds, more than none and at most a day.
pub fn seconds(text: &str) -> Result<Duration, String> {
    let time = duration::parse(text, Some(duration::SECOND));
    time.filter(|it| !it.is_zero() && *it <= Duration::from_secs(86_400))
        .ok_or_else(|| {
            "expected a number of seconds above 0, at most 86400, or such a duration as 1.5h"
                .to_owned()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stretches_of_milliseconds_are_read() {
        let ms = Duration::from_millis;
        assert_eq!("20..100".parse(), Ok(Milliseconds(ms(20)..=ms(100))));
        assert_eq!("5ms".parse(), Ok(Milliseconds(ms(5)..=ms(5))));
        for wrong in ["", "100..20", "-1..5", "a..b", "1..2..3"] {
            assert!(wrong.parse::<Milliseconds>().is_err(), "{wrong}");
        }
    }
}
