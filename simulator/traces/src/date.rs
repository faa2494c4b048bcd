//! Dates with their time of day, as logs and spreadsheets write them.

/// Whether a cell begins like a date or a time of day, readable or not.
pub(crate) fn is_meant(cell: &str) -> bool {
    let first = cell.split([' ', 'T']).next().unwrap_or_default();
    let has_parts = |mark: char, counts: &[usize]| {
        counts.contains(&first.split(mark).count())
            && first.split(mark).all(|it| whole(it).is_some())
    };
    ['-', '/', '.'].iter().any(|mark| has_parts(*mark, &[3])) || has_parts(':', &[2, 3])
}

/// The microseconds since 1970 of `2024-03-01`, `2024/03/01` or `01.03.2024`. A time such as `17:05` or `17:05:09.25` may follow,
/// and an offset such as `Z` or `+01:00`; without one it is UTC. `03/01/2024` is ambiguous, and has none.
pub(crate) fn unix_micros(cell: &str) -> Option<f64> {
    let (date, time) = cell.split_once([' ', 'T']).unwrap_or((cell, "0:0"));
    let (year, month, day) = match date.split(['-', '/', '.']).collect::<Vec<_>>()[..] {
        [year, month, day] if year.len() == 4 => (year, month, day),
        [day, month, year] if year.len() == 4 && date.contains('.') => (year, month, day),
        _ => return None,
    };
    let days = days(whole(year)?, whole(month)?, whole(day)?)?;
    let time = time.trim_end_matches("UTC").trim_end_matches('Z');
    let (time, offset) = time.split_at(time.find(['+', '-']).unwrap_or(time.len()));
    let (hour, minute, second) = match time.trim().split(':').collect::<Vec<_>>()[..] {
        [hour, minute] => (whole(hour)?, whole(minute)?, 0.0),
        [hour, minute, second] => (
            whole(hour)?,
            whole(minute)?,
            second.replace(',', ".").parse().ok()?,
        ),
        _ => return None,
    };
    let minutes = (days * 24 + hour) * 60 + minute - offset_minutes(offset.trim())?;
    let is_time = hour <= 24 && minute < 60 && (0.0..61.0).contains(&second);
    is_time.then(|| minutes as f64 * 60e6 + f64::round(second * 1e6))
}

fn whole(text: &str) -> Option<i64> {
    let is_plain = text.len() <= 4 && text.bytes().all(|it| it.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain)
}

fn offset_minutes(offset: &str) -> Option<i64> {
    let Some((sign, digits)) = offset.split_at_checked(1) else {
        return Some(0);
    };
    let digits = digits.replace(':', "");
    let minutes = match (digits.len(), whole(&digits)?) {
        (2, hours) => 60 * hours,
        (4, both) => 60 * (both / 100) + both % 100,
        _ => return None,
    };
    Some(if sign == "-" { -minutes } else { minutes })
}

/// The days since 1970, if there is such a day.
fn days(year: i64, month: i64, day: i64) -> Option<i64> {
    let leap_days = |year: i64| year / 4 - year / 100 + year / 400;
    let february = 28 + leap_days(year) - leap_days(year - 1);
    let lengths = [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let month = usize::try_from(month - 1).ok()?;
    let before: i64 = lengths.iter().take(month).sum();
    (1..=*lengths.get(month)?)
        .contains(&day)
        .then(|| 365 * (year - 1970) + leap_days(year - 1) - leap_days(1969) + before + day - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_the_same_however_it_is_written() {
        for cell in [
            "2024-03-01 17:05",
            "2024/3/1 17:05:00",
            "01.03.2024 17:05:00,000",
            "2024-03-01T17:05:00Z",
            "2024-03-01 17:05:00 UTC",
            "2024-03-01T18:35:00.0+01:30",
            "2024-02-29 23:05:00 -1800",
        ] {
            assert!(is_meant(cell), "{cell}");
            assert_eq!(unix_micros(cell), Some(1_709_312_700e6), "{cell}");
        }
        for cell in [
            "03/01/2024",
            "2023-02-29",
            "2024-13-01",
            "2024-03-01 5:05 PM",
            "17:05",
        ] {
            assert!(is_meant(cell) && unix_micros(cell).is_none(), "{cell}");
        }
    }
}
