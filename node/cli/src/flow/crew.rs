//! The processes of a pipe, and their initial state, which holds only committed changes.

use super::{
    program::{Output, Program},
    settings::Pipe,
};
use futures::future::try_join_all;
use hamlet_base::{
    error::{Failure, Kind},
    os::permissions::restrict,
};
use hamlet_broker::{framing::Framing, json::Record};
use hamlet_topics::replica::{MAX_WRITE_BYTES, WriteError};
use std::{
    collections::BTreeMap,
    fs,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    io,
};
use tempfile::TempDir;
use tokio::time::timeout;

/// A table as keyed lines, by key; an empty line deletes its key.
pub type Lines = Vec<(Vec<u8>, Vec<u8>)>;

pub struct Crew<'a> {
    pipe: &'a Pipe,
    programs: Vec<Program>,
    state: BTreeMap<Vec<u8>, Vec<u8>>,
    files: TempDir,
}

/// Records of a table as lines.
pub fn lines<'a>(records: impl IntoIterator<Item = &'a Record>) -> Result<Lines, String> {
    let line = |record: &Record| {
        let mut line = Vec::new();
        if record.key.is_none()
            || record.value.is_some() && Framing::Keyed.write(record, &mut line).is_err()
        {
            return Err("each record of its state needs a key, and has to fit a line".to_owned());
        }
        Ok((record.key().to_vec(), line))
    };
    records.into_iter().map(line).collect()
}

impl<'a> Crew<'a> {
    pub fn new(pipe: &'a Pipe) -> Result<Crew<'a>, Failure> {
        let files = TempDir::with_prefix("hamlet-pipe-")
            .and_then(|it| restrict(it.path()).map(|_| it))
            .map_err(|error| Failure::new(Kind::Disk, error))?;
        Ok(Crew {
            pipe,
            programs: Vec::new(),
            state: BTreeMap::new(),
            files,
        })
    }

    /// These changes of the state have counted.
    pub fn keep(&mut self, changes: Lines) {
        for (key, line) in changes {
            match line.is_empty() {
                true => self.state.remove(&key),
                false => self.state.insert(key, line),
            };
        }
    }

    /// Has a range processed. The inner error is the program's or the records' fault; then all processes are killed.
    pub async fn process(
        &mut self,
        records: &[Record],
    ) -> Result<Result<(Output, Lines), String>, Failure> {
        if self.programs.is_empty() {
            let failed = |error| {
                Failure::new(
                    Kind::Failed,
                    format!("{} cannot be run: {error}", self.pipe.command[0].display()),
                )
            };
            self.programs = self.start().map_err(failed)?;
        }
        let (longest, stays) = (self.pipe.timeout(), self.pipe.options.stay);
        let made = timeout(longest, self.work(records))
            .await
            .unwrap_or_else(|_| {
                let what = if stays {
                    "print and flush the marker"
                } else {
                    "end"
                };
                Err(format!(
                    "the program did not {what} within the timeout of {longest:?}"
                ))
            });
        if made.is_err() || !stays {
            self.dismiss();
        }
        Ok(made)
    }

    /// Kills the processes, with all that they remember.
    pub fn dismiss(&mut self) {
        self.programs.clear();
    }

    fn start(&self) -> io::Result<Vec<Program>> {
        let state = self.files.path().join("state");
        fs::write(
            &state,
            self.state.values().flatten().copied().collect::<Vec<u8>>(),
        )?;
        let start = |number| {
            Program::start(
                self.pipe,
                &state,
                self.files.path().join(format!("changes-{number}")),
            )
        };
        (0..self.pipe.processes()).map(start).collect()
    }

    async fn work(&mut self, records: &[Record]) -> Result<(Output, Lines), String> {
        let (pipe, mut all) = (self.pipe, Output::default());
        let shares = self.deal(records)?.into_iter().zip(&mut self.programs);
        for output in
            try_join_all(shares.map(|(input, program)| program.process(pipe, input))).await?
        {
            all.printed.extend(output.printed);
            all.changes.extend(output.changes);
            all.bytes += output.bytes;
        }
        if all.bytes > MAX_WRITE_BYTES {
            return Err(WriteError::TooLarge.to_string());
        }
        if pipe.options.state.is_none() && !all.changes.is_empty() {
            return Err(
                "the program keeps something, and the pipe has no state; name a table for it"
                    .to_owned(),
            );
        }
        let kept = lines(
            all.printed
                .iter()
                .filter(|_| pipe.prints_state())
                .chain(&all.changes),
        )?;
        Ok((all, kept))
    }

    /// The input of each process. Records without keys are dealt in runs, which keeps their order.
    fn deal(&self, records: &[Record]) -> Result<Vec<Vec<u8>>, String> {
        let (options, count) = (&self.pipe.options, self.programs.len());
        let mut inputs = vec![Vec::new(); count];
        for (place, record) in records.iter().enumerate() {
            let field = |field| {
                record
                    .value()
                    .split(|byte| *byte == b'\t')
                    .nth(field)
                    .ok_or_else(|| {
                        format!("the record has no field {field}; fields are separated by tabs")
                    })
            };
            let process = match options
                .key
                .map(field)
                .transpose()?
                .or(record.key.as_ref().map(|key| &key.0[..]))
            {
                Some(key) => {
                    BuildHasherDefault::<DefaultHasher>::new().hash_one(key) as usize % count
                }
                None if count > 1 && options.state.is_some() => {
                    return Err(
                        "several processes with state need a key; name its field".to_owned()
                    );
                }
                None => place * count / records.len(),
            };
            options.format.write(record, &mut inputs[process])?;
        }
        Ok(inputs)
    }
}
