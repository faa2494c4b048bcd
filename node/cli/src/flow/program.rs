//! One process of a pipe.

use super::{settings::Pipe, shell::has_succeeded};
use hamlet_base::os::process::ProcessGroup;
use hamlet_broker::{framing::Framing, json::Record};
use hamlet_topics::replica::{MAX_WRITE_BYTES, WriteError};
use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Stdio,
};
use tokio::{
    io::{AsyncBufRead, AsyncWriteExt, BufReader},
    process::{ChildStdout, Command},
};

/// What programs made of a range.
#[derive(Default)]
pub struct Output {
    pub printed: Vec<Record>,
    /// Changes of their state.
    pub changes: Vec<Record>,
    pub bytes: usize,
}

/// A running process. When it is dropped it is killed, with all that it has started.
pub struct Program {
    group: ProcessGroup,
    stdout: BufReader<ChildStdout>,
    /// What ends a range, if it stays.
    marker: Option<String>,
    changes: PathBuf,
}

impl Program {
    pub fn start(pipe: &Pipe, state: &Path, changes: PathBuf) -> io::Result<Program> {
        let drawn = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
        let marker = pipe.options.stay.then(|| format!("#{drawn:020}"));
        fs::write(&changes, "")?;
        let mut command = Command::new(&pipe.command[0]);
        command
            .args(&pipe.command[1..])
            .current_dir(&pipe.folder)
            .envs([("HAMLET_STATE", state), ("HAMLET_CHANGES", &changes)])
            .envs(marker.iter().map(|marker| ("HAMLET_MARKER", marker)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut group = ProcessGroup::spawn(&mut command)?;
        let stdout = BufReader::with_capacity(
            1 << 16,
            group.child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?,
        );
        Ok(Program {
            group,
            stdout,
            marker,
            changes,
        })
    }

    /// Gives it a range. The error says what it did wrong.
    pub async fn process(&mut self, pipe: &Pipe, mut input: Vec<u8>) -> Result<Output, String> {
        let (marker, mut output) = (self.marker.as_deref().map(str::as_bytes), Output::default());
        if let Some(marker) = marker {
            pipe.options.format.frame(marker, &mut input);
        }
        let writing = async {
            if let Some(mut stdin) = self.group.child.stdin.take() {
                // If it stops reading, its exit code says whether that is a failure.
                let _ = stdin.write_all(&input).await;
                self.group.child.stdin = marker.map(|_| stdin);
            }
            Ok(())
        };
        let reading = collect(
            &mut self.stdout,
            pipe.output(),
            marker,
            &mut output.printed,
            &mut output.bytes,
        );
        let ((), is_marked) = tokio::try_join!(writing, reading)
            .map_err(|why| format!("in what the program printed, {why}"))?;
        if !is_marked {
            let status = self
                .group
                .child
                .wait()
                .await
                .map_err(|error| error.to_string())?;
            if !has_succeeded(&pipe.command, status) || marker.is_some() {
                return Err(format!("the program ended with {status}"));
            }
        }
        self.take_changes(&mut output)
            .await
            .map_err(|why| format!("in $HAMLET_CHANGES, {why}"))?;
        Ok(output)
    }

    async fn take_changes(&self, output: &mut Output) -> io::Result<()> {
        let mut file =
            BufReader::with_capacity(1 << 16, tokio::fs::File::open(&self.changes).await?);
        collect(
            &mut file,
            Framing::Keyed,
            None,
            &mut output.changes,
            &mut output.bytes,
        )
        .await
        .map_err(io::Error::other)?;
        // Who keeps the file open and does not append leaves a hole, once it was emptied.
        if output
            .changes
            .first()
            .is_some_and(|first| first.key().starts_with(&[0]))
        {
            return Err(io::Error::other(
                "lines were written behind the end; open the file for appending",
            ));
        }
        fs::write(&self.changes, "")
    }
}

/// Reads records up to the marker or the end. Returns whether it was the marker.
async fn collect(
    from: &mut (impl AsyncBufRead + Unpin),
    framing: Framing,
    marker: Option<&[u8]>,
    records: &mut Vec<Record>,
    bytes: &mut usize,
) -> Result<bool, String> {
    while let Some(next) = framing.next(from).await? {
        if marker == Some(&next) {
            return Ok(true);
        }
        let record = framing.parse(next)?;
        *bytes += record.size().map_err(|error| error.to_string())?;
        if *bytes > MAX_WRITE_BYTES {
            return Err(WriteError::TooLarge.to_string());
        }
        records.push(record);
    }
    Ok(false)
}
