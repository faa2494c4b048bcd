//! `hamlet topic produce`

use crate::{
    client::RetryingClient,
    commands::{folder::FolderArguments, output},
};
use bytes::Bytes;
use clap::Args;
use futures::FutureExt;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_broker::{
    framing::Framing,
    json::{Append, Change, Data, Producer, Record, new_mark},
};
use hamlet_overlay::topic::{Cursor, Move, Offsets};
use hamlet_peer::config::{LogSettings, parse_time};
use hamlet_topics::replica::{MAX_WRITE_BYTES, WriteError};
use std::{mem::take, path::PathBuf, pin::pin, time::Duration};
use tokio::{io::BufReader, sync::mpsc};

/// Input is read ahead in `PIECES` pieces of `PIECE_BYTES`, which go into one append. A large record makes its piece larger.
const PIECES: usize = 48;
const PIECE_BYTES: usize = 128 << 10;

/// Records, and their size.
type Piece = (Vec<Record>, usize);

/// Append the lines of standard input, and print their offsets
///
/// An offset is printed once a quorum of the members has its record on disk. Each line counts once, also if the node is restarted meanwhile.
#[derive(Args, Debug)]
pub(crate) struct Arguments {
    /// The topic's name
    name: String,
    /// Key of all records that have none
    #[arg(long, short)]
    key: Option<String>,
    /// Header of all records; may be repeated
    #[arg(long, short = 'H', value_name = "NAME=VALUE", value_parser = parse_header)]
    header: Vec<(String, Option<Data>)>,
    /// Format of the input
    #[arg(long, value_enum, default_value_t)]
    format: Framing,
    /// Write a receipt for the offsets from the first to the last, for `hamlet topic verify`
    #[arg(long, value_name = "FILE")]
    receipt: Option<PathBuf>,
    /// In a table: append all or nothing, and only if no key has changed after this offset
    #[arg(long, value_name = "OFFSET")]
    if_offset: Option<u64>,
    /// Append all or nothing, and move this cursor, only if it stands at FROM with the mark that `hamlet topic show` prints (0 at first)
    #[arg(long, value_name = "TOPIC:CURSOR:FROM:MARK:TO", value_parser = parse_move)]
    cursor: Option<Move>,
    /// How long to try again while the node is away, or too few members are up
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_time)]
    wait: Duration,
    #[command(flatten)]
    folder: FolderArguments,
}

fn parse_header(text: &str) -> Result<(String, Option<Data>), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), Some(Data(value.to_owned().into()))))
}

fn parse_move(text: &str) -> Result<Move, String> {
    const EXAMPLE: &str = "write for example orders:billing:400:7781:500";
    let [topic, name, from, mark, to] = text.split(':').collect::<Vec<_>>()[..] else {
        return Err(EXAMPLE.into());
    };
    let [from, mark, to] =
        [from, mark, to].map(|number| number.parse::<u64>().map_err(|_| EXAMPLE));
    Ok(Move {
        topic: topic.to_owned(),
        name: name.to_owned(),
        from: Some(Cursor {
            offset: from?,
            mark: mark?,
        }),
        to: Cursor {
            offset: to?,
            mark: new_mark().map_err(|failure| failure.error)?,
        },
    })
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let node = arguments.folder.topics(log, arguments.wait)?;
    let (sender, pieces) = mpsc::channel(PIECES);
    // Lines before a mistake or an interruption are still appended. A second interruption ends that too.
    let mut reading = pin!(
        async {
            tokio::select! {
                read = arguments.read(sender) => read,
                _ = signals::interrupted() => Ok(()),
            }
        }
        .fuse()
    );
    let (mut sending, mut read) = (pin!(arguments.send(&node, pieces)), None);
    let offsets = loop {
        tokio::select! {
            biased;
            result = &mut reading => read = Some(result),
            sent = &mut sending => break sent?,
            _ = signals::interrupted(), if read.is_some() => {
                let text = "interrupted; records whose offsets were not printed may be in the topic or not, which `hamlet topic consume` shows";
                return Err(Failure::new(Kind::Failed, text));
            }
        }
    };
    if let Some((path, offsets)) = arguments.receipt.as_ref().zip(offsets) {
        output::json(path, &node.receipt(&arguments.name, offsets).await?)?;
    }
    read.unwrap_or(Ok(()))
}

impl Arguments {
    async fn read(&self, to: mpsc::Sender<Piece>) -> Result<(), Failure> {
        let mut input = BufReader::with_capacity(PIECES * PIECE_BYTES, tokio::io::stdin());
        let is_one_change = self.if_offset.is_some() || self.cursor.is_some();
        let (mut piece, mut bytes, mut result) = (Vec::new(), 0, Ok(()));
        for number in 1u64.. {
            let mut next = pin!(self.format.next(&mut input));
            let ready = tokio::task::unconstrained(next.as_mut()).now_or_never();
            // Nothing waits for input that has not come.
            if !is_one_change && !piece.is_empty() && (ready.is_none() || bytes >= PIECE_BYTES) {
                let _ = to.send((take(&mut piece), take(&mut bytes))).await;
            }
            let next = match ready {
                Some(next) => next,
                None => next.await,
            };
            let Some(next) = next.transpose() else { break };
            match next.and_then(|line| self.record(line, number == 1, &mut bytes)) {
                Ok(record) => piece.extend(record),
                Err(why) => {
                    let lost = if is_one_change {
                        "nothing"
                    } else {
                        "nothing from there on"
                    };
                    result = Err(Failure::new(
                        Kind::Input,
                        format!("line {number}: {why} ({lost} is appended)"),
                    ));
                    break;
                }
            }
        }
        if is_one_change && result.is_ok() || !is_one_change && !piece.is_empty() {
            // If nobody takes it, sending has failed and says so.
            let _ = to.send((piece, bytes)).await;
        }
        result
    }

    /// The record of a line, whose size is added to `bytes`.
    fn record(
        &self,
        mut line: Bytes,
        is_first: bool,
        bytes: &mut usize,
    ) -> Result<Option<Record>, String> {
        match line[..] {
            _ if !is_first || self.format == Framing::Lengths => {}
            [0xef, 0xbb, 0xbf, ..] => line = line.slice(3..),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
                return Err("the input is UTF-16; save it as UTF-8".to_owned());
            }
            _ => {}
        }
        if line.is_empty() && matches!(self.format, Framing::Keyed | Framing::Json) {
            return Ok(None);
        }
        let mut record = self.format.parse(line)?;
        record.key = record.key.or_else(|| Some(Data(self.key.clone()?.into())));
        record.headers.extend(self.header.iter().cloned());
        *bytes += record.size().map_err(|error| error.to_string())?;
        (*bytes <= MAX_WRITE_BYTES)
            .then_some(Some(record))
            .ok_or_else(|| WriteError::TooLarge.to_string())
    }

    /// Appends what is read. Returns the offsets from the first to the last.
    async fn send(
        &self,
        node: &RetryingClient,
        mut pieces: mpsc::Receiver<Piece>,
    ) -> Result<Option<Offsets>, Failure> {
        let mut all = None::<Offsets>;
        let id = format!("{} {}", new_mark()?, new_mark()?);
        while let Some((mut records, mut bytes)) = pieces.recv().await {
            while bytes < PIECES * PIECE_BYTES
                && let Ok((more, size)) = pieces.try_recv()
            {
                records.extend(more);
                bytes += size;
            }
            // One append is under way at a time, so each can begin an epoch: the topic may forget this producer in a pause.
            let producer = Some(Producer {
                id: id.clone(),
                epoch: all.map_or(0, |all| all.next),
                number: 0,
            });
            let append = Append {
                producer,
                if_offset: self.if_offset,
                ..Append::to(&self.name, records)
            };
            // A member may not have heard of a new topic yet.
            let known = node
                .topics()
                .await?
                .topics
                .into_iter()
                .find(|topic| topic.name == self.name);
            let end = known.map_or(0, |topic| topic.end);
            let mut change = Change {
                appends: vec![append],
                cursor: self.cursor.clone(),
            };
            let once = RetryingClient {
                timeout: Duration::ZERO,
                ..node.clone()
            };
            let done = match once.change(&change).await {
                Err(failure) if matches!(failure.kind, Kind::Unreachable | Kind::Disk) => {
                    change.appends[0].first_sent_at = Some(end);
                    node.change(&change).await?
                }
                done => done?,
            };
            for offsets in done
                .offsets
                .into_iter()
                .filter(|offsets| offsets.first < offsets.next)
            {
                all.get_or_insert(offsets).next = offsets.next;
                let lines: String = (offsets.first..offsets.next)
                    .map(|offset| format!("{offset}\n"))
                    .collect();
                // Appending goes on even if nobody reads them.
                let _ = output::data(lines.as_bytes())?;
            }
        }
        Ok(all)
    }
}
