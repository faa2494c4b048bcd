//! When peers are online.

use crate::table::{self, Error, Row};
use std::collections::BTreeSet;

/// The longest trace. One that begins later has Unix times.
const YEAR_S: f64 = 31_536_000.0;

/// The words by which a header names its columns.
const PEER: &str = "peer node host viewer user client device";
const START: &str = "from start begin join joined arrival arrive login online up on";
const END: &str = "to end stop until leave left departure depart logout offline down off";
const DURATION: &str = "duration dur length uptime lifetime";
/// Further words in the name of a column of times that say nothing about its unit.
const FILLERS: &str = "time timestamp t ts at in session unix";

const EXAMPLE: &str = "write peer,from_s,to_s as in 17,2.5,60";

/// A time in which a peer is online.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Session {
    /// The peer's number, or its place in [`Availability::names`].
    pub peer: u32,
    /// When it joins.
    pub from_s: f64,
    /// When it leaves, if it does.
    pub to_s: Option<f64>,
}

/// An availability trace: a row `peer,from_s,to_s` for each session. A header may give another order, other units, or a duration.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Availability {
    /// By peer, then by time. Those of one peer do not overlap.
    pub sessions: Vec<Session>,
    /// The names of the peers, sorted; empty if the trace numbers them.
    pub names: Vec<String>,
    /// What had to be assumed.
    pub warnings: Vec<String>,
}

impl Availability {
    /// Reads a trace.
    ///
    /// # Errors
    /// If a row is no session, or two sessions of a peer overlap.
    pub fn parse(text: &str) -> Result<Availability, Error> {
        let (comments, mut rows) = table::rows(text)?;
        let mut warnings = Vec::new();
        let is_heading = |row: &&Row| {
            row.cells
                .iter()
                .all(|it| it.is_empty() || table::is_name(it))
        };
        let headings = rows.iter().take_while(is_heading).count();
        let header = rows.drain(..headings).next_back();
        rows.retain(|row| header.as_ref().is_none_or(|it| it.cells != row.cells));
        let columns = Columns::find(header.as_ref(), &comments, &mut warnings);
        if header.is_none() && rows.first().is_some_and(|it| it.cells == ["0", "1", "2"]) {
            warnings.push("the first line, `0,1,2`, is read as a session: if it is a header, write peer,from_s,to_s".to_owned());
        }

        let names = names(&rows, columns.peer)?;
        let sessions = rows
            .iter()
            .map(|row| Ok((columns.session(row, &names)?, row)));
        let mut sessions = sessions.collect::<Result<Vec<_>, Error>>()?;
        let first_s = sessions.iter().map(|(it, _)| it.from_s).reduce(f64::min);
        let zero_s = first_s.filter(|it| *it > YEAR_S).unwrap_or(0.0);
        if zero_s > 0.0 {
            warnings.push(format!(
                "times are read as Unix times in seconds, and count from the earliest, {zero_s}"
            ));
        }
        for (session, row) in &mut sessions {
            if zero_s > 1000.0 * YEAR_S {
                return Err(row.error(
                    "this is too late for a Unix time in seconds: name the unit as in from_ms",
                ));
            }
            session.from_s -= zero_s;
            session.to_s = session.to_s.map(|it| it - zero_s);
            if session.to_s.unwrap_or(session.from_s) > YEAR_S {
                return Err(row.error("a trace lasts at most a year: if these are not seconds, name the unit as in from_ms"));
            }
        }
        sessions.sort_by(|(a, _), (b, _)| a.peer.cmp(&b.peer).then(a.from_s.total_cmp(&b.from_s)));
        for ((before, _), (session, row)) in sessions.iter().zip(sessions.iter().skip(1)) {
            if before.peer == session.peer && before.to_s.is_none_or(|it| it > session.from_s) {
                return Err(row.error(format!(
                    "two sessions of peer {} overlap, those from {} and from {}",
                    row.cell(columns.peer),
                    before.from_s + zero_s,
                    session.from_s + zero_s
                )));
            }
        }
        let sessions = sessions.into_iter().map(|(it, _)| it).collect();
        Ok(Availability {
            sessions,
            names,
            warnings,
        })
    }
}

/// The peers' names, unless the first has a number.
fn names(rows: &[Row], column: usize) -> Result<Vec<String>, Error> {
    let is_named = |row: &Row| table::is_name(row.cell(column));
    if !rows.first().is_some_and(is_named) {
        return Ok(Vec::new());
    }
    if let Some(row) = rows.iter().find(|it| !is_named(it)) {
        return Err(row.error(format!(
            "this peer has no name like `{}`: name all peers, or number all",
            rows[0].cell(column)
        )));
    }
    let names: BTreeSet<&str> = rows.iter().map(|it| it.cell(column)).collect();
    Ok(names.into_iter().map(str::to_owned).collect())
}

/// Whether every word in the name of a column of times is known, so that none can be a unit that was overlooked.
fn is_understood(name: &str) -> bool {
    let is_known = |word: &str| {
        [START, END, DURATION, FILLERS]
            .iter()
            .any(|all| all.split(' ').any(|it| it == word))
    };
    table::words(name)
        .iter()
        .all(|it| is_known(it) || table::unit_micros(it).is_some())
}

/// A column of times.
struct Times {
    column: usize,
    unit_micros: f64,
}

impl Times {
    fn micros(&self, row: &Row) -> Result<Option<f64>, Error> {
        Ok(row
            .number(self.column)?
            .map(|it| (it * self.unit_micros).round()))
    }
}

struct Columns {
    peer: usize,
    start: Times,
    end: Times,
    ends_by_duration: bool,
    count: usize,
}

impl Columns {
    const USUAL: Columns = Columns {
        peer: 0,
        start: Times {
            column: 1,
            unit_micros: 1e6,
        },
        end: Times {
            column: 2,
            unit_micros: 1e6,
        },
        ends_by_duration: false,
        count: 3,
    };

    /// Those that the header or a comment names, or else the usual ones. Whatever is a guess gets a warning.
    fn find(header: Option<&Row>, comments: &[Row], warnings: &mut Vec<String>) -> Columns {
        for header in header.map_or(comments, std::slice::from_ref) {
            let certain = Columns::named(header, is_understood);
            let is_guess =
                certain.is_none() || header.cells.iter().filter(|it| !it.is_empty()).count() > 3;
            let Some(columns) = certain.or_else(|| Columns::named(header, |_| true)) else {
                continue;
            };
            warnings.extend(is_guess.then(|| columns.describe(header)));
            return columns;
        }
        warnings.extend(header.map(|it| {
            format!(
                "the header `{}` is read as peer,from_s,to_s",
                it.cells.join(",")
            )
        }));
        Columns::USUAL
    }

    fn describe(&self, header: &Row) -> String {
        let [start, end] = [&self.start, &self.end].map(|it| {
            let name = header.cell(it.column);
            format!(
                "`{name}`{}",
                table::unit_micros(name).map_or(" in seconds", |_| "")
            )
        });
        let kind = if self.ends_by_duration {
            "duration"
        } else {
            "end"
        };
        format!(
            "`{}` is read as the peer, {start} as the start, and {end} as the {kind}",
            header.cell(self.peer)
        )
    }

    /// Those of a header that names a start, and an end or a duration.
    fn named(header: &Row, may_be_time: fn(&str) -> bool) -> Option<Columns> {
        let mut free: Vec<usize> = (0..header.cells.len())
            .filter(|&it| !header.cell(it).is_empty())
            .collect();
        let mut take = |known: &str, fits: fn(&str) -> bool| {
            let has = |name: &str, word: &str| {
                fits(name) && table::words(name).iter().any(|it| it == word)
            };
            let place = known
                .split(' ')
                .find_map(|word| free.iter().position(|&it| has(header.cell(it), word)))?;
            Some(free.remove(place))
        };
        let [duration, end, start] = [DURATION, END, START].map(|it| take(it, may_be_time));
        let times = |column| Times {
            column,
            unit_micros: table::unit_micros(header.cell(column)).unwrap_or(1e6),
        };
        Some(Columns {
            peer: take(PEER, |_| true)
                .or_else(|| take("id name", |_| true))
                .or(free.first().copied())?,
            start: times(start?),
            end: times(end.or(duration)?),
            ends_by_duration: end.is_none(),
            count: header.cells.len(),
        })
    }

    fn session(&self, row: &Row, names: &[String]) -> Result<Session, Error> {
        let wrong = |fault: &str| row.error(format!("{fault}: {EXAMPLE}"));
        if row.cells.len() > self.count {
            return Err(wrong(&format!(
                "there are more than {} columns",
                self.count
            )));
        }
        let peer = match names.binary_search_by_key(&row.cell(self.peer), String::as_str) {
            Ok(place) => Some(place as f64),
            Err(_) => row.number(self.peer)?,
        };
        let peer = peer
            .filter(|it| f64::from(*it as u32) == *it)
            .ok_or_else(|| wrong("a peer needs a name, or a whole number from 0"))?;
        let from = self
            .start
            .micros(row)?
            .filter(|it| *it >= 0.0 && it.is_finite())
            .ok_or_else(|| wrong("a session needs a start of 0 or more"))?;
        let to = self
            .end
            .micros(row)?
            .map(|it| if self.ends_by_duration { from + it } else { it });
        if to.is_some_and(|to| to <= from) {
            return Err(row.error("a session has to end after its start; durations need the header peer,from_s,duration_s"));
        }
        Ok(Session {
            peer: peer as u32,
            from_s: from / 1e6,
            to_s: to.map(|it| it / 1e6),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    #[test]
    fn every_way_to_save_a_trace_gives_the_same_sessions() {
        let expected = [(0, 0.0, Some(1.5)), (1, 6.0, Some(18.0)), (1, 30.0, None)];
        let expected = expected.map(|(peer, from_s, to_s)| Session { peer, from_s, to_s });
        for (text, warnings) in [
            ("1,30,\n# one more\n\n0, 0 ,1.5\n1,6,18", 0),
            ("1,\t30\n0,\t0,\t1.5\n1,\t6,\t18", 0),
            (
                "peer,start,duration\n0,0,1.5\n1,6,12\npeer,start,duration\n1,30,",
                0,
            ),
            (
                "\u{feff}sep=;\r\nSessions;;\r\nPeer;From;To\r\n0;0;1,500\r\n1;6;18\r\n1;30;\r\n;;\r\n",
                0,
            ),
            (
                "endMs\tnode id\tStart (min)\r1500\ta\t0\r18000\tb\t0.1\r\tb\t0.5",
                0,
            ),
            (
                "\"\",\"id\",\"join\",\"leave\"\n\"1\",\"a, b\",0,1.5\n\"2\",\"c\",6,18\n\"3\",\"c\",30,NA",
                0,
            ),
            (
                "# peer start duration\n0.0e+00  0 1.5\n1.0e+00  6 12\n1.0e+00 30 inf",
                0,
            ),
            ("peer0,0,1.5\npeer1,6,18\npeer1,30", 0),
            (
                "# peer start_mins end_msec\n# from Monday to Friday\n0,0,1500\n1,0.1,18000\n1,0.5",
                0,
            ),
            (
                "peer from to\n\"1\" 0 0 1.5\n\"2\" 1 6 18\n\"3\" 1 30 NA",
                0,
            ),
            ("0;0.000;1.500\n1;6.000;18.000\n1;30.000", 0),
            (
                "session_id,viewer,start,duration,down_kbps\n7,0,0,1.5,900\n8,1,6,12,900\n9,1,30,,900",
                1,
            ),
            ("peer,start_ticks,end_ticks\n0,0,1.5\n1,6,18\n1,30", 1),
            ("peer,von,bis\n0,0,1.5\n1,6,18\n1,30", 1),
            (
                "0,1700000000,1700000001.5\n1,1700000006,1700000018\n1,1700000030",
                1,
            ),
        ] {
            let trace = Availability::parse(text).unwrap_or_else(|it| panic!("{text}: {it}"));
            assert_eq!(
                (&trace.sessions[..], trace.warnings.len()),
                (&expected[..], warnings),
                "{text}"
            );
        }
    }

    #[test]
    fn a_fault_is_named_with_its_line() {
        for (row, cause) in [
            ("x,1,2", "`x` in column 1"),
            ("#DIV/0!,1,2", "`#DIV/0!`"),
            ("1.5,1,2", "whole number"),
            ("1", "needs a start"),
            ("1,-2,4", "needs a start"),
            ("1,nan,4", "needs a start"),
            ("1,2,1", "duration_s"),
            ("1,2,3,4", "more than 3 columns"),
            ("1,2,\"3,500\"", "ambiguous"),
            ("1,2,1e9", "from_ms"),
            ("1,0.5,6", "overlap"),
        ] {
            let error = Availability::parse(&format!("1,0,1\n{row}")).unwrap_err();
            assert!(
                error.line == Some(2) && error.message.contains(cause),
                "{row}: {error}"
            );
        }
    }

    #[test]
    fn what_is_ambiguous_is_named() {
        for (text, cause) in [
            ("0,1,2\n1,0,2", "if it is a header"),
            ("1;0;2.000", "ambiguous"),
            ("1,1700000000000,1700000002000", "from_ms"),
        ] {
            let said =
                Availability::parse(text).map_or_else(|it| it.message, |it| it.warnings.concat());
            assert!(said.contains(cause), "{text}: {said}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, ..ProptestConfig::default() })]

        #[test]
        fn whatever_is_read_has_sessions_in_order(text in "(peer,start,length\n)?([0-2],[0-9],[0-9]{0,2}\n){0,4}[0-9eé\",;.# \t\r\n-]{0,6}") {
            let sessions = Availability::parse(&text).map_or(Vec::new(), |it| it.sessions);
            let times = sessions.iter().flat_map(|it| [(it.peer, it.from_s), (it.peer, it.to_s.unwrap_or(f64::INFINITY))]);
            prop_assert!(times.is_sorted());
        }
    }
}
