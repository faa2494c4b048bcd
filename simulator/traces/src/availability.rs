//! When peers are online.

use crate::{
    date,
    layout::{End, Layout},
    table::{self, Error, Row},
};
use std::collections::BTreeSet;

/// The longest trace, in microseconds. One that begins later has Unix times.
const YEAR: f64 = 31_536_000e6;

const EXAMPLE: &str = "write peer,from_s,to_s as in 17,2.5,60";

/// A time in which a peer is online.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Session {
    /// The peer's number, or its place in [`Availability::names`].
    pub peer: u32,
    /// When it joins.
    pub from_s: f64,
    /// When it leaves, if it does.
    pub to_s: Option<f64>,
}

/// An availability trace: a row `peer,from_s,to_s` for each session. A header may give another order, other units, or a duration.
/// Rows may also be outages, or events such as `up` and `down`; times may be dates.
#[derive(Clone, Debug, PartialEq)]
pub struct Availability {
    /// By peer, then by time. Those of one peer do not overlap. A peer that is never online has one that begins after a year.
    pub sessions: Vec<Session>,
    /// The names of the peers, sorted; empty if the trace numbers them.
    pub names: Vec<String>,
    /// What had to be assumed.
    pub warnings: Vec<String>,
    /// How the text was understood, in one line.
    pub reading: String,
}

/// What one row says, in microseconds.
struct Entry<'a> {
    peer: u32,
    from: f64,
    to: Option<f64>,
    is_online: bool,
    row: &'a Row,
}

impl Availability {
    /// Reads a trace.
    ///
    /// # Errors
    /// If a row makes no sense, or two rows of a peer overlap.
    pub fn parse(text: &str) -> Result<Availability, Error> {
        Availability::parse_columns(text, &[])
    }

    /// Reads a trace by these roles, each with the name of its column or its number from 1. The roles are `peer`, and `from` with
    /// `to` or `duration` for sessions, the same behind `offline_` for outages, or `time` for events; `state` says whether a row is
    /// online. A role may end in a unit, as `from_ms` does. Without roles the header decides.
    ///
    /// # Errors
    /// As [`Availability::parse`], and if the roles describe no trace.
    pub fn parse_columns(text: &str, columns: &[(String, String)]) -> Result<Availability, Error> {
        let (comments, mut rows) = table::rows(text)?;
        let mut warnings = Vec::new();
        let is_heading = |row: &&Row| {
            let is_word =
                |it: &String| table::is_name(it) && (row.cells.len() == 1 || !date::is_meant(it));
            row.cells.iter().all(|it| it.is_empty() || is_word(it))
        };
        let headings = rows.iter().take_while(is_heading).count();
        let header = rows.drain(..headings).next_back();
        rows.retain(|row| header.as_ref().is_none_or(|it| it.cells != row.cells));
        let above = (header.as_ref(), &comments[..]);
        let layout = match columns {
            [] => Layout::find(above, &rows, &mut warnings)?,
            _ => Layout::stated(above, columns)?,
        };
        if header.is_none() && rows.first().is_some_and(|it| it.cells == ["0", "1", "2"]) {
            warnings.push("the first line, `0,1,2`, is read as a session: if it is a header, write peer,from_s,to_s".to_owned());
        }
        if layout.start.may_count_days(&rows) {
            return Err(Error::new(
                "its times may be seconds, or a spreadsheet's serial dates: name their unit, as in from_days or from_s",
            ));
        }

        let names = names(&rows, layout.peer)?;
        let entries = rows.iter().map(|row| Entry::of(row, &layout, &names));
        let mut entries = entries.collect::<Result<Vec<_>, Error>>()?;
        let mut how = layout.describe(&rows);
        match count_from_zero(&mut entries)? {
            None => {}
            Some(first) if layout.start.has_date(first.1) => {
                how += "; time begins at the earliest date"
            }
            Some(_) if layout.start.counts_days() => how += "; time begins at the earliest",
            Some((zero_s, _)) => warnings.push(format!(
                "times are read as Unix times in seconds, and count from the earliest, {zero_s}"
            )),
        }
        entries.sort_by(|a, b| a.peer.cmp(&b.peer).then(a.from.total_cmp(&b.from)));
        let lists_sessions = entries.iter().any(|it| it.is_online);
        let (mut sessions, mut peers) = (Vec::new(), 0);
        for entries in entries.chunk_by(|a, b| a.peer == b.peer) {
            let mut spans = match layout.end {
                End::NextEvent => between_events(entries),
                _ if lists_sessions => spans(entries, true, &layout)?,
                _ => between_outages(&spans(entries, false, &layout)?),
            };
            spans.retain(|(from, to)| to.is_none_or(|to| *from < to));
            if spans.is_empty() {
                spans.push((YEAR, None));
            }
            peers += 1;
            sessions.extend(spans.into_iter().map(|(from, to)| Session {
                peer: entries[0].peer,
                from_s: from / 1e6,
                to_s: to.map(|it| it / 1e6),
            }));
        }
        let count = sessions.iter().filter(|it| it.from_s < YEAR / 1e6).count();
        Ok(Availability {
            reading: format!("{how}; peers: {peers}, sessions: {count}"),
            sessions,
            names,
            warnings,
        })
    }

    /// Gives its peers numbers below `peers`. Those that are all below stay; otherwise they count from 0, in the same order.
    ///
    /// # Errors
    /// If it has more peers.
    pub fn fit(&mut self, peers: usize) -> Result<(), Error> {
        let mut numbers: Vec<u32> = self.sessions.iter().map(|it| it.peer).collect();
        numbers.dedup();
        if numbers.len() > peers {
            let count = numbers.len();
            return Err(Error::new(format!(
                "it has {count} peers, and the run {peers}: raise `peers`"
            )));
        }
        if let Some(last) = numbers.last().filter(|it| **it as usize >= peers) {
            self.reading += &format!("; there is no peer {last}, so they are numbered anew from 0");
            for session in &mut self.sessions {
                session.peer = numbers.partition_point(|it| *it < session.peer) as u32;
            }
        }
        Ok(())
    }
}

/// From when to when, if it ends.
type Span = (f64, Option<f64>);

/// Lets Unix times and dates count from the earliest. Returns that in seconds with its row, if there are such times.
fn count_from_zero<'a>(entries: &mut [Entry<'a>]) -> Result<Option<(f64, &'a Row)>, Error> {
    let first = entries.iter().min_by(|a, b| a.from.total_cmp(&b.from));
    let first = first
        .map(|it| (it.from, it.row))
        .filter(|(from, _)| *from > YEAR);
    let zero = first.map_or(0.0, |(from, _)| from);
    for entry in entries {
        if zero > 1000.0 * YEAR {
            return Err(entry.row.error(
                "this is too late for a Unix time in seconds: name the unit as in from_ms",
            ));
        }
        entry.from -= zero;
        entry.to = entry.to.map(|it| it - zero);
        if entry.to.unwrap_or(entry.from) > YEAR {
            return Err(entry.row.error("a trace lasts at most a year: if these are not seconds, name the unit as in from_ms"));
        }
    }
    Ok(first.map(|(from, row)| (from / 1e6, row)))
}

/// The sessions of one peer, or its outages.
fn spans(entries: &[Entry], are_online: bool, layout: &Layout) -> Result<Vec<Span>, Error> {
    let entries = entries
        .iter()
        .filter(|it| it.is_online == are_online && it.to != Some(it.from));
    for (before, entry) in entries.clone().zip(entries.clone().skip(1)) {
        if before.to.is_none_or(|it| it > entry.from) {
            return Err(entry.row.error(format!(
                "two {} of peer {} overlap, those from {} s and from {} s",
                if are_online { "sessions" } else { "outages" },
                entry.row.cell(layout.peer),
                before.from / 1e6,
                entry.from / 1e6
            )));
        }
    }
    Ok(entries.map(|it| (it.from, it.to)).collect())
}

fn between_outages(outages: &[Span]) -> Vec<Span> {
    let starts = [0.0]
        .into_iter()
        .chain(outages.iter().map_while(|(_, to)| *to));
    let ends = outages.iter().map(|(from, _)| Some(*from)).chain([None]);
    starts.zip(ends).collect()
}

/// A peer whose first event is a departure has been online from the start. An event that changes nothing is left out.
fn between_events(events: &[Entry]) -> Vec<Span> {
    let mut since = events.first().filter(|it| !it.is_online).map(|_| 0.0);
    let mut sessions = Vec::new();
    for event in events {
        match event.is_online {
            true => since = since.or(Some(event.from)),
            false => sessions.extend(since.take().map(|from| (from, Some(event.from)))),
        }
    }
    sessions.extend(since.map(|from| (from, None)));
    sessions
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

impl<'a> Entry<'a> {
    fn of(row: &'a Row, layout: &Layout, names: &[String]) -> Result<Entry<'a>, Error> {
        let wrong = |fault: &str| row.error(format!("{fault}: {EXAMPLE}"));
        if row.cells.len() > layout.width {
            return Err(wrong(&format!(
                "there are more than {} columns",
                layout.width
            )));
        }
        let peer = match names.binary_search_by_key(&row.cell(layout.peer), String::as_str) {
            Ok(place) => Some(place as f64),
            Err(_) => row.number(layout.peer)?,
        };
        let peer = peer
            .filter(|it| f64::from(*it as u32) == *it)
            .ok_or_else(|| wrong("a peer needs a name, or a whole number from 0"))?;
        let from = (layout.start.micros(row)?)
            .filter(|it| *it >= 0.0 && it.is_finite())
            .ok_or_else(|| wrong("a row needs a start of 0 or more"))?;
        let to = match &layout.end {
            End::At(end) => end.micros(row)?,
            End::After(duration) if duration.has_date(row) => {
                return Err(wrong("a duration is a number"));
            }
            End::After(duration) => duration.micros(row)?.map(|it| from + it),
            End::NextEvent => None,
        };
        // Archives that list both states have rows without a length.
        if to.is_some_and(|to| to < from || (to == from && layout.state.is_none())) {
            return Err(row.error(
                "a row has to end after its start; durations need the header peer,from_s,duration_s, and outages \
                 peer,offline_from_s,offline_to_s",
            ));
        }
        let is_online = match &layout.state {
            Some(state) => state.is_online(row)?,
            None => !layout.has_outages,
        };
        Ok(Entry {
            peer: peer as u32,
            from,
            to,
            is_online,
            row,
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
            ("0 0 1,5\n1 6,0 18,0\n1\t30,0", 0),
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

    /// The sessions of a trace whose columns have these roles.
    fn read(text: &str, roles: &str) -> Result<Vec<(u32, f64, Option<f64>)>, Error> {
        let roles = roles.split_whitespace().filter_map(|it| it.split_once('='));
        let roles: Vec<_> = roles
            .map(|(role, name)| (role.to_owned(), name.to_owned()))
            .collect();
        let sessions = Availability::parse_columns(text, &roles)?.sessions;
        Ok(sessions
            .iter()
            .map(|it| (it.peer, it.from_s, it.to_s))
            .collect())
    }

    #[test]
    fn outages_events_and_dates_give_the_sessions_that_they_mean() {
        let expected = vec![(0, 0.0, Some(10.0)), (0, 30.0, None), (1, 5.0, None)];
        let outages = [
            "offline_from,offline_to",
            "down_since,down_until",
            "outage_start,outage_end",
            "start,end_of_outage",
            "failed_at,recovered_at",
            "left,returned",
        ];
        let outages = outages.map(|header| format!("peer,{header}\n0,10,30\n1,0,5"));
        let others = [
            "peer,offline_start,offline_duration\n0,10,20\n1,0,5",
            "peer,start,downtime_ms\n0,10,20000\n1,0,5000",
            "peer,start,end,status\n0,10,30,down\n1,0,5,down",
            "peer,online_from,offline_from\n0,0,10\n0,30\n1,5",
            "# event_id node_id event_type event_start_time event_stop_time event_end_reason\n\
             0 0 1 0 10 NULL\n1 0 0 10 30 NULL\n2 0 1 30 30 NULL\n3 0 1 30 NULL NULL\n0 1 0 0 5 NULL\n1 1 1 5 NULL NULL",
            "0,10,down\n1,5,up\n0,30,up\n1,7,up",
            "time_ms;event;user\n0;JOIN;a\n5000;join;b\n10000;leave;a\n30000;join;a",
            "peer,t,offline\n0,0,0\n1,0,1\n1,5,0\n0,10,1\n0,20,1\n0,30,0",
            "a,2024-02-29 23:59:55,2024-03-01 00:00:05\na,2024-03-01T01:00:25+01:00,NaT\nb,2024-03-01,",
            "2024-03-01 12:00:00,a,up\n2024-03-01 12:00:05,b,up\n2024-03-01 12:00:10,a,down\n2024-03-01 12:00:30,a,up",
        ];
        for text in outages.iter().map(String::as_str).chain(others) {
            assert_eq!(read(text, ""), Ok(expected.clone()), "{text}");
        }
        for (text, roles) in [
            (
                "x,wer,von,bis\n9,0,10,30\n9,1,0,5",
                "peer=wer offline_from=von offline_to=4",
            ),
            ("0,0,10000\n30,0\n5,1", "peer=2 from=1 duration_ms=3"),
            ("n,w,z\n0,10,0\n0,30,1\n1,5,1", "peer=n time=w state=z"),
        ] {
            assert_eq!(read(text, roles), Ok(expected.clone()), "{text}");
        }
        assert_eq!(
            read("peer,offline_from,offline_to\n3,0,", ""),
            Ok(vec![(3, YEAR / 1e6, None)])
        );
    }

    #[test]
    fn how_a_session_ended_does_not_make_it_an_outage() {
        for (column, first, second) in [
            ("reason", "logout", "crash"),
            ("reason", "down", "offline"),
            ("status", "logout", "crash"),
            ("exit_state", "down", "dead"),
            ("crashed", "true", "true"),
        ] {
            let text = format!("peer,start,end,{column}\n0,0,15,{first}\n0,19,45,{second}");
            let sessions = vec![(0, 0.0, Some(15.0)), (0, 19.0, Some(45.0))];
            assert_eq!(read(&text, ""), Ok(sessions), "{text}");
            let said = Availability::parse(&text).unwrap().warnings.concat();
            assert!(said.contains(&format!("`{column}` is not read")), "{said}");
        }
    }

    #[test]
    fn serial_dates_need_their_unit() {
        let rows = "0,45352.5,45352.75\n1,45353,45353.125";
        let parse = |header| Availability::parse(&format!("{header}\n{rows}"));
        assert!(parse("peer,from,to").is_err_and(|it| it.to_string().contains("serial dates")));
        for header in ["peer,from_s,to_s", "peer,from_days,to_days"] {
            assert!(parse(header).unwrap().warnings.is_empty());
        }
        let sessions = vec![(0, 0.0, Some(21_600.0)), (1, 43_200.0, Some(54_000.0))];
        assert_eq!(read(rows, "peer=1 from_days=2 to_days=3"), Ok(sessions));
    }

    #[test]
    fn what_could_be_misread_is_refused_with_its_cause() {
        for (text, roles, cause) in [
            (
                "outage_id,node,start,end\n1,0,5,9",
                "",
                "`outage_id` suggests",
            ),
            ("peer,down_at,up_at\n0,5,9", "", "offline_from_s"),
            ("peer,time,state\n0,1,up\n0,2,down\n0,3,idle", "", "`idle`"),
            (
                "a,03/01/2024 10:00,03/02/2024 10:00",
                "",
                "`03/01/2024 10:00`",
            ),
            ("a,10:00:00,11:00:00", "", "`10:00:00`"),
            ("wer,von,bis,status\n0,1,2,up", "", "which columns"),
            (
                "a,b,c\n0,1,2",
                "peer=a from=b to=d",
                "no column `d` for to: write `a`, `b`, `c`",
            ),
            (
                "a,b,c\n0,1,2",
                "peer=a from=b offline_to=c",
                "describe a trace",
            ),
        ] {
            let error = read(text, roles).unwrap_err();
            assert!(error.message.contains(cause), "{text}: {error}");
        }
    }

    #[test]
    fn numbers_that_fit_stay_and_the_reading_says_what_became_of_others() {
        let fitted = |peers| {
            let mut trace =
                Availability::parse("user,offline_from,offline_to_ms\n10231,0,5\n7,0,9")?;
            trace.fit(peers)?;
            let numbers: Vec<u32> = trace.sessions.iter().map(|it| it.peer).collect();
            Ok::<_, Error>((numbers, trace.reading))
        };
        let reading = "the peer in `user` is offline from `offline_from` in seconds to `offline_to_ms`; peers: 2, sessions: 2";
        assert_eq!(fitted(10232), Ok((vec![7, 10231], reading.to_owned())));
        let (numbers, reading) = fitted(10231).unwrap();
        assert!(numbers == [0, 1] && reading.ends_with("numbered anew from 0"));
        assert!(fitted(1).unwrap_err().message.contains("it has 2 peers"));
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
            ("\"1,2,3", "quotation mark"),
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
