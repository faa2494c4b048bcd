//! A running pipe. Output, state and cursor are committed atomically, and only if the cursor is where this pipe found or
//! left it. So any number of copies may run: one that loses the race discards its output and stands by.

use super::{
    blame::{Blame, Verdict},
    crew::{Crew, Lines, lines},
    program::Output,
    settings::Pipe,
};
use crate::client::RetryingClient;
use hamlet_base::error::{Failure, Kind};
use hamlet_broker::{
    json::{Append, Change, Data, Record, Settings, new_mark},
    routes::pipes::Report,
};
use hamlet_overlay::topic::{Cursor, Move};
use hamlet_topics::replica::MAX_WRITE_BYTES;
use std::{cell::RefCell, time::Duration};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{info, warn};

/// How long one request waits for records.
const POLL: Duration = Duration::from_secs(10);
/// A standby goes on once there was work for so long, and the cursor has not moved.
const TAKE_OVER: Duration = Duration::from_secs(3);
const LOOK: Duration = Duration::from_millis(200);
/// How often a program has to fail on one record before that is blamed.
const STRIKES: u32 = 3;
/// The records of the first range. Later ones grow while their output fits a change.
const FIRST_RANGE: u64 = 4_096;
const REPORT: Duration = Duration::from_secs(1);

struct Run<'a> {
    node: &'a RetryingClient,
    pipe: &'a Pipe,
    /// Its rates count up until they are told.
    report: RefCell<Report>,
}

/// Creates the topics to which a pipe appends, unless they are there.
pub async fn prepare(node: &RetryingClient, pipe: &Pipe) -> Result<(), Failure> {
    node.topic(&pipe.from).await?;
    for name in pipe.written() {
        if node.topic(name).await.is_err() {
            node.create(
                name,
                &Settings {
                    table: pipe.options.state.as_ref() == Some(name),
                    ..Settings::default()
                },
            )
            .await?;
            info!("created the topic {name}");
        }
    }
    Ok(())
}

/// Runs a pipe for good, or until it has reached the end of its input.
pub async fn run(node: &RetryingClient, pipe: &Pipe, drains: bool) -> Result<(), Failure> {
    let report = Report {
        from: pipe.from.clone(),
        to: pipe.to.clone(),
        cursor: pipe.cursor.clone(),
        ..Report::default()
    };
    let run = Run {
        node,
        pipe,
        report: report.into(),
    };
    let working = async {
        while !run.lead(drains).await? {
            run.stand_by(drains).await?;
        }
        Ok(())
    };
    tokio::select! {
        result = working => result.map_err(|why: Failure| Failure::new(why.kind, format!("pipe {}: {why}", pipe.cursor))),
        never = run.tell() => never,
    }
}

impl Run<'_> {
    /// Processes range after range. Returns whether the input is at its end; if not, another has moved the cursor.
    async fn lead(&self, drains: bool) -> Result<bool, Failure> {
        let Run { node, pipe, .. } = self;
        // The cursor first: if the state is newer, nothing that is made of it counts.
        let mut cursor = self.cursor().await?;
        let mut crew = self.load().await?;
        let mut offset = if cursor == Cursor::default() {
            node.topic(&pipe.from).await?.first
        } else {
            cursor.offset
        };
        let (mut count, mut strikes, every) = (FIRST_RANGE, 0, pipe.options.every);
        let (mut blame, mut topic_id) = (Blame::default(), None);
        loop {
            let begun = Instant::now();
            let page = node
                .records(
                    &pipe.from,
                    offset,
                    count,
                    if every.is_some() || drains {
                        Duration::ZERO
                    } else {
                        POLL
                    },
                )
                .await?;
            page.check_topic(&pipe.from, &mut topic_id)?;
            let taken = page.records.len() as u64;
            if taken > 0 || every.is_some() {
                let (appends, kept) = match crew.process(&page.records).await? {
                    Ok((output, kept)) => {
                        blame.took(&page.records);
                        let fitting =
                            taken * MAX_WRITE_BYTES as u64 / 2 / output.bytes.max(1) as u64;
                        count = if taken == count {
                            fitting.clamp(1, 4 * taken)
                        } else {
                            count
                        };
                        (self.appends(output), kept)
                    }
                    Err(why) if taken > 1 || strikes + 1 < STRIKES => {
                        warn!(
                            pipe = pipe.cursor,
                            offset,
                            records = taken,
                            "{why}; trying again"
                        );
                        self.report.borrow_mut().restarts += 1;
                        (count, strikes) = ((taken / 8).max(1), strikes + u32::from(taken <= 1));
                        continue;
                    }
                    Err(why) => match self
                        .give_up(&mut crew, &mut blame, page.records.first(), why)
                        .await?
                    {
                        Some(appends) => (appends, Lines::new()),
                        None => continue,
                    },
                };
                if (taken > 0 || !appends.is_empty())
                    && !self.commit(&mut cursor, page.next, appends).await?
                {
                    return Ok(false);
                }
                crew.keep(kept);
                self.report.borrow_mut().in_per_s += taken;
                (offset, strikes) = (page.next, 0);
            }
            match every {
                _ if page.next >= page.end
                    && (drains || page.closed)
                    && page.next >= node.level(&pipe.from).await? =>
                {
                    return Ok(true);
                }
                Some(every) if page.next >= page.end => sleep_until(begun + every).await,
                _ if taken == 0 && page.next < page.end => sleep(LOOK).await,
                _ => {}
            }
        }
    }

    async fn cursor(&self) -> Result<Cursor, Failure> {
        self.node.cursor(&self.pipe.from, &self.pipe.cursor).await
    }

    async fn load(&self) -> Result<Crew<'_>, Failure> {
        let mut crew = Crew::new(self.pipe)?;
        if let Some(table) = &self.pipe.options.state {
            self.node.level(table).await?;
            let take = |records: Vec<Record>| {
                crew.keep(lines(&records).map_err(|why| Failure::new(Kind::Input, why))?);
                Ok(true)
            };
            self.node.keys(table, "", None, take).await?;
        }
        Ok(crew)
    }

    fn appends(&self, output: Output) -> Vec<Append> {
        let changes = self
            .pipe
            .options
            .state
            .as_ref()
            .map(|table| Append::to(table, output.changes));
        let appends = [Append::to(&self.pipe.to, output.printed)]
            .into_iter()
            .chain(changes);
        appends
            .filter(|append| !append.records.is_empty())
            .collect()
    }

    /// What to append instead of the output of a record on which the program fails, if the pipe may go on. `None` if the
    /// record is to be tried again.
    async fn give_up(
        &self,
        crew: &mut Crew<'_>,
        blame: &mut Blame,
        record: Option<&Record>,
        why: String,
    ) -> Result<Option<Vec<Append>>, Failure> {
        let Pipe { from, options, .. } = self.pipe;
        let place = record.map_or("without input".to_owned(), |record| {
            format!("at offset {} of {from}", record.offset)
        });
        let failed = |remedy| Failure::new(Kind::Input, format!("{place}: {why}; {remedy}"));
        // A program that fails on anything must not have all records skipped.
        let works = crew.process(&[]).await?.is_ok();
        crew.dismiss();
        let record = record.filter(|_| works).ok_or_else(|| {
            failed(
                "it fails without any record too, so mend it (after a command that may exit with 1, such as grep, write `|| [ $? = 1 ]`)",
            )
        })?;
        if !options.skip && options.dead_letters.is_none() {
            return Err(failed(
                "mend the program, or go on with --skip or --dead-letters",
            ));
        }
        match blame.judge(crew).await? {
            Verdict::Record => {}
            Verdict::Again(pause) => {
                warn!(
                    pipe = self.pipe.cursor,
                    "{place}: {why}; trying again in {pause:?}"
                );
                sleep(pause).await;
                return Ok(None);
            }
            Verdict::Outage => {
                return Err(failed(
                    "for ten minutes it has also failed on a record that it took before, so nothing is skipped",
                ));
            }
        }
        warn!(
            pipe = self.pipe.cursor,
            "{}",
            failed("the record is left out")
        );
        let mut letter = record.clone();
        letter.headers.push((
            "error".to_owned(),
            Some(Data(format!("{place}: {why}").into())),
        ));
        if letter.size().is_err() {
            letter.headers.pop();
        }
        let letters = options
            .dead_letters
            .as_ref()
            .map(|topic| Append::to(topic, vec![letter]));
        Ok(Some(letters.into_iter().collect()))
    }

    /// Appends, and moves the cursor. Returns whether that counted.
    async fn commit(
        &self,
        cursor: &mut Cursor,
        offset: u64,
        appends: Vec<Append>,
    ) -> Result<bool, Failure> {
        let to = Cursor {
            offset,
            mark: new_mark()?,
        };
        let printed = appends
            .iter()
            .find(|append| append.topic == self.pipe.to)
            .map_or(0, |append| append.records.len());
        let wish = Move {
            topic: self.pipe.from.clone(),
            name: self.pipe.cursor.clone(),
            from: Some(*cursor),
            to,
        };
        if let Err(failure) = self
            .node
            .change(&Change {
                appends,
                cursor: Some(wish),
            })
            .await
        {
            return if self.cursor().await? == *cursor {
                Err(failure)
            } else {
                Ok(false)
            };
        }
        *cursor = to;
        self.report.borrow_mut().out_per_s += printed as u64;
        Ok(true)
    }

    /// Waits until nobody else does the work.
    async fn stand_by(&self, drains: bool) -> Result<(), Failure> {
        info!(
            pipe = self.pipe.cursor,
            "another copy has moved the cursor; this one stands by"
        );
        self.report.borrow_mut().standby = true;
        let (mut seen, mut since, every) = (None, Instant::now(), self.pipe.options.every);
        while since.elapsed() < TAKE_OVER + every.unwrap_or_default() {
            sleep(LOOK).await;
            let (cursor, topic) = (
                self.cursor().await?,
                self.node.topic(&self.pipe.from).await?,
            );
            let has_work = cursor.offset < topic.end || every.is_some() || drains || topic.closed;
            if seen.replace(cursor) != Some(cursor) || !has_work {
                since = Instant::now();
            }
        }
        info!(
            pipe = self.pipe.cursor,
            "the cursor stands still; this copy goes on"
        );
        let mut report = self.report.borrow_mut();
        (report.standby, report.restarts) = (false, report.restarts + 1);
        Ok(())
    }

    /// Tells the node how the pipe does, for its page and for `hamlet flow show`.
    async fn tell(&self) -> ! {
        let node = RetryingClient {
            timeout: Duration::ZERO,
            ..self.node.clone()
        };
        let mut last = Instant::now();
        loop {
            sleep(REPORT).await;
            let seconds = std::mem::replace(&mut last, Instant::now())
                .elapsed()
                .as_secs_f64();
            let counted = self.report.replace_with(|report| Report {
                in_per_s: 0,
                out_per_s: 0,
                ..report.clone()
            });
            let [in_per_s, out_per_s] = [counted.in_per_s, counted.out_per_s]
                .map(|count| (count as f64 / seconds).round() as u64);
            // If the node is away, the pipe itself says so.
            let _ = node
                .report(&Report {
                    in_per_s,
                    out_per_s,
                    ..counted
                })
                .await;
        }
    }
}
