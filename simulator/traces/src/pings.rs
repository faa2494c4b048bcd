//! Round-trip times between hosts.

use crate::table::{self, Error, Row};
use std::collections::BTreeMap;

/// The most hosts of a matrix.
pub const MAX_HOSTS: usize = 4096;
const MAX_MS: f64 = 60_000.0;

/// The words by which the header of a list names its columns.
const FROM: &str = "from src source";
const TIME: &str = "rtt ping round latency delay avg mean median ms";
const NO_MEAN: &str = "min max std stddev sd mdev jitter count loss";

/// A ping matrix. Its text is square or triangular, with or without the hosts' names, or a list under the header `from,to,rtt_ms`.
#[derive(Clone, Debug, PartialEq)]
pub struct Pings {
    /// The hosts' names, or else their numbers from 0.
    pub hosts: Vec<String>,
    /// A row for each host. A pair has the mean of its positive values, whatever their direction, or else the median of all pairs.
    pub round_trip_ms: Vec<Vec<f64>>,
    /// What had to be assumed.
    pub warnings: Vec<String>,
}

impl Pings {
    /// Reads a matrix.
    ///
    /// # Errors
    /// If it has another shape, more than [`MAX_HOSTS`] hosts, or a cell that is no round-trip time.
    pub fn parse(text: &str) -> Result<Pings, Error> {
        let (comments, rows) = table::rows(text)?;
        let (first, rest) = rows
            .split_first()
            .ok_or_else(|| Error::new("there are no round-trip times"))?;
        let comments = comments.iter().filter(|it| has_word(it.cell(0), FROM));
        let mut headers = [(first, rest)]
            .into_iter()
            .chain(comments.map(|it| (it, &rows[..])));
        let listed =
            headers.find_map(|(header, rows)| Some(list(header, list_columns(header)?, rows)));
        listed.unwrap_or_else(|| matrix(&rows))?.finish()
    }
}

fn has_word(name: &str, known: &str) -> bool {
    table::words(name)
        .iter()
        .any(|word| known.split(' ').any(|it| it == word))
}

/// The columns of the two hosts and of their time, if this is the header of a list.
fn list_columns(header: &Row) -> Option<[usize; 3]> {
    let from = match header.cells.len() {
        3 => 0,
        _ => header.cells.iter().position(|it| has_word(it, FROM))?,
    };
    let times = (from + 2..header.cells.len()).filter(|&it| has_word(header.cell(it), TIME));
    Some([
        from,
        from + 1,
        times.min_by_key(|&it| has_word(header.cell(it), NO_MEAN))?,
    ])
}

fn list(header: &Row, [from, to, time]: [usize; 3], rows: &[Row]) -> Result<Samples, Error> {
    let name = header.cell(time);
    // `rtt_min` is a minimum.
    let units = table::words(name)
        .into_iter()
        .filter_map(|it| table::unit_micros(&it));
    let unit_micros = units.rev().find(|it| *it <= 1e6).unwrap_or(1e3);
    let ways = if has_word(name, "one oneway owd") {
        2.0
    } else {
        1.0
    };
    let mut hosts: Vec<&str> = rows
        .iter()
        .flat_map(|it| [it.cell(from), it.cell(to)])
        .collect();
    hosts.sort_unstable_by_key(|it| (it.parse::<u64>().ok(), *it));
    hosts.dedup();
    let mut samples = Samples::new(hosts.into_iter().map(str::to_owned).collect())?;
    if header.cells.len() > from + 3 {
        samples
            .warnings
            .push(format!("times are read from the column `{name}`"));
    }
    for row in rows {
        if row.cells.len() > header.cells.len()
            || row.cell(from).is_empty()
            || row.cell(to).is_empty()
        {
            return Err(
                row.error("write two hosts and their round-trip time, as in paris,tokyo,231.5")
            );
        }
        let pair = [from, to].map(|it| samples.places[row.cell(it)]);
        samples.add(
            row,
            pair,
            row.number(time)?.map(|it| ways * it * unit_micros / 1e3),
        )?;
    }
    Ok(samples)
}

/// Among names, `NA` is North America and no missing value.
fn are_names<'a>(cells: impl Iterator<Item = &'a str>) -> bool {
    let mut others = cells.filter(|it| !it.eq_ignore_ascii_case("na")).peekable();
    others.peek().is_some() && others.all(table::is_name)
}

fn matrix(rows: &[Row]) -> Result<Samples, Error> {
    let (first, rest) = (&rows[0], &rows[1..]);
    // Hosts may be named by numbers: the same stand above the columns and before the rows, or they count the columns.
    let repeats = |skipped| {
        rest.len() > 1
            && first
                .cells
                .iter()
                .skip(skipped)
                .map(String::as_str)
                .eq(rest.iter().map(|it| it.cell(0)))
    };
    let has_zeros = rest
        .iter()
        .enumerate()
        .all(|(at, it)| it.number(at + 1) == Ok(Some(0.0)));
    let has_corner = (first.cell(0).is_empty() && has_zeros) || table::is_name(first.cell(0));
    let are_numbered = repeats(0) || (has_corner && repeats(1));
    let counts = first
        .cells
        .iter()
        .cloned()
        .eq((0..rest.len()).map(|it| it.to_string()));
    let has_header =
        are_numbered || counts || are_names(first.cells[1..].iter().map(String::as_str));
    let rows = if has_header { rest } else { rows };
    let has_labels = are_numbered || are_names(rows.iter().map(|it| it.cell(0)));

    let (hosts, skipped) = (rows.len(), usize::from(has_labels));
    let shape = |row: &Row, columns: usize| {
        row.error(format!("{columns} columns do not fit {hosts} rows: give a square matrix, or a list under the header from,to,rtt_ms"))
    };
    let mut samples = Samples::new(match (has_header, first.cells.len().checked_sub(hosts)) {
        (true, Some(corner)) if corner <= skipped => first.cells[corner..].to_vec(),
        (true, _) => return Err(shape(first, first.cells.len() - skipped)),
        _ if has_labels => rows.iter().map(|it| it.cell(0).to_owned()).collect(),
        _ => (0..hosts).map(|it| it.to_string()).collect(),
    })?;
    // A symmetric matrix whose first cell is empty looks the same.
    if are_numbered && first.cell(0).is_empty() && first.number(1).is_ok_and(|it| it > Some(1.0)) {
        samples.warnings.push("the first row and column are read as names: if they are times, write 0 in the first cell".to_owned());
    }
    let width = |row: &Row| row.cells.len() - skipped;
    if let Some(widest) = rows
        .iter()
        .max_by_key(|it| width(it))
        .filter(|it| !(hosts - skipped..=hosts).contains(&width(it)))
    {
        return Err(shape(widest, width(widest)));
    }
    // The rows of an upper triangle may begin at the diagonal.
    let is_upper = rows.windows(2).all(|it| width(&it[0]) == width(&it[1]) + 1);
    for (mut from, row) in rows.iter().enumerate() {
        if has_labels {
            let unknown = || row.error(format!("the header has no host `{}`", row.cell(0)));
            from = *samples.places.get(row.cell(0)).ok_or_else(unknown)?;
        }
        let first = if is_upper { hosts - width(row) } else { 0 };
        for column in 0..width(row) {
            samples.add(row, [from, first + column], row.number(skipped + column)?)?;
        }
    }
    Ok(samples)
}

struct Samples {
    hosts: Vec<String>,
    places: BTreeMap<String, usize>,
    /// The sum and the number of each pair's samples, as a lower triangle.
    sums: Vec<Vec<(f64, u32)>>,
    warnings: Vec<String>,
}

impl Samples {
    fn new(hosts: Vec<String>) -> Result<Samples, Error> {
        if hosts.len() > MAX_HOSTS {
            return Err(Error::new(format!(
                "{} hosts are more than {MAX_HOSTS}; a list of pairs needs the header from,to,rtt_ms",
                hosts.len()
            )));
        }
        let mut places = BTreeMap::new();
        for (place, host) in hosts.iter().enumerate() {
            if places.insert(host.clone(), place).is_some() {
                return Err(Error::new(format!("two hosts are named `{host}`")));
            }
        }
        let sums = (1..=hosts.len()).map(|it| vec![(0.0, 0); it]).collect();
        Ok(Samples {
            hosts,
            places,
            sums,
            warnings: Vec::new(),
        })
    }

    fn add(&mut self, row: &Row, [a, b]: [usize; 2], ms: Option<f64>) -> Result<(), Error> {
        let Some(ms) = ms.filter(|it| *it > 0.0) else {
            return Ok(());
        };
        if ms > MAX_MS {
            return Err(row.error(format!(
                "a round trip of {ms} ms is over a minute: give milliseconds"
            )));
        }
        let (sum, count) = &mut self.sums[a.max(b)][a.min(b)];
        (*sum, *count) = (*sum + ms, *count + 1);
        Ok(())
    }

    fn mean(&self, a: usize, b: usize) -> Option<f64> {
        let (sum, count) = self.sums[a.max(b)][a.min(b)];
        (count > 0).then(|| sum / f64::from(count))
    }

    fn finish(self) -> Result<Pings, Error> {
        let hosts = 0..self.hosts.len();
        let pairs = hosts.clone().flat_map(|a| (0..a).map(move |b| (a, b)));
        let mut known: Vec<f64> = pairs.clone().filter_map(|(a, b)| self.mean(a, b)).collect();
        known.sort_unstable_by(f64::total_cmp);
        let median = *known
            .get(known.len() / 2)
            .ok_or_else(|| Error::new("no two hosts have a round-trip time"))?;
        let (pairs, mut warnings) = (pairs.count(), self.warnings.clone());
        if known.len() < pairs {
            warnings.push(format!(
                "{} of {pairs} pairs have no round-trip time, and get the median, {median:.1} ms",
                pairs - known.len()
            ));
        }
        if !(1.0..2000.0).contains(&median) {
            warnings.push(format!(
                "the median round trip is {median} ms: check that the unit is milliseconds"
            ));
        }
        if hosts.clone().all(|it| self.mean(it, it).is_some())
            && hosts.clone().any(|it| self.mean(it, it) >= Some(median))
        {
            warnings.push("hosts are as far from themselves as from others: check that the diagonal is not left out".to_owned());
        }
        let ms = |a, b| self.mean(a, b).unwrap_or(if a == b { 0.0 } else { median });
        Ok(Pings {
            round_trip_ms: hosts
                .clone()
                .map(|a| hosts.clone().map(|b| ms(a, b)).collect())
                .collect(),
            hosts: self.hosts,
            warnings,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    #[test]
    fn every_way_to_save_a_matrix_gives_the_same_round_trips() {
        for (text, hosts) in [
            ("0 9 20.5\n11 0 30\n20.5 30 0", "012"),
            (",10,20.5\n10,,30\n20.5,30,", "012"),
            ("0,10,20.5\n0,0,30\n-1,NaN,0", "012"),
            ("0\n10\t0\n20.5\t30\t0", "012"),
            ("0 10 20.5\n0 30\n0", "012"),
            (",0,1,2\n0,0,10,20.5\n1,10,0,30\n2,20.5,30,0", "012"),
            ("0,1,2\n0,10,20.5\n10,0,30\n20.5,30,0", "012"),
            (
                "host;a;b;c\r\nc;20,5;30;0\r\na;0;10;20,5\r\nb;10;0;30\r\n",
                "abc",
            ),
            ("a,b,c\n0,10,20.5\n10,0,30\n20.5,30,0", "abc"),
            (",NA,b,c\nNA,0,10,20.5\nb,10,0,30\nc,20.5,30,0", "NAbc"),
            ("a b c\n1 0 10 20.5\n2 10 0 30\n3 20.5 30 0", "abc"),
            ("# from,to,rtt_ms\n0,1,10\n0,2,20.5\n1,2,30", "012"),
            (",from,to,one_way_ms\n0,a,b,5\n1,a,c,10.25\n2,b,c,15", "abc"),
            ("a\nb,10\nc,20.5,30", "abc"),
            (",a,b,c\na,,10,20.5\nb,,,30\nc,,,", "abc"),
            (
                "\"a\" \"b\" \"c\"\n\"a\" 0 10 20.5\n\"b\" 10 0 30\n\"c\" 20.5 30 0",
                "abc",
            ),
            (
                "src,dst,rtt_us\n10,9,30000\n8,9,9000\n8,9,11000\n8,10,20500",
                "8910",
            ),
        ] {
            let pings = Pings::parse(text).unwrap_or_else(|it| panic!("{text}: {it}"));
            assert_eq!(
                pings.round_trip_ms,
                [[0.0, 10.0, 20.5], [10.0, 0.0, 30.0], [20.5, 30.0, 0.0]],
                "{text}"
            );
            assert_eq!(
                (&pings.hosts.concat()[..], pings.warnings),
                (hosts, vec![]),
                "{text}"
            );
        }
    }

    #[test]
    fn faults_and_assumptions_are_named() {
        for (text, cause) in [
            ("0,1,10\n0,2,20\n1,2,30\n1,3,40\n2,3,50", "from,to,rtt_ms"),
            ("0,10,20\n10,0,30", "3 columns do not fit 2 rows"),
            (",a,b\na,0,1\nc,1,0", "line 3: the header has no host `c`"),
            ("a,a\n0,1\n1,0", "two hosts are named `a`"),
            ("0,10\n1O,0", "line 2: `1O`"),
            ("0 150000\n150000 0", "give milliseconds"),
            ("0 0.15\n0.15 0", "unit is milliseconds"),
            (",40,20\n40,0,30\n20,30,0", "read as names"),
            ("from,to,rtt_std,rtt_ms\na,b,3,40", "column `rtt_ms`"),
            ("10\n20 30", "diagonal"),
            ("0 10 0\n10 0 30\n0 30 0", "1 of 3 pairs"),
        ] {
            let said =
                Pings::parse(text).map_or_else(|it| it.to_string(), |it| it.warnings.concat());
            assert!(said.contains(cause), "{text}: {said}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 5000, ..ProptestConfig::default() })]

        #[test]
        fn whatever_is_read_is_square_and_symmetric(text in "(a,b,rtt\n)?(([0-9ab\"-]?,){0,4}\n){0,4}") {
            let ms = Pings::parse(&text).map_or(Vec::new(), |it| it.round_trip_ms);
            for (a, row) in ms.iter().enumerate() {
                prop_assert!(row.iter().eq(ms.iter().map(|it| &it[a])));
            }
        }
    }
}
