//! Records to a file without ever delaying playback.

use crate::{
    error::{Failure, Kind},
    os::disk::truncate,
};
use bytes::Bytes;
use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    fs::{File, OpenOptions},
    io::AsyncWriteExt,
    sync::mpsc::{self, error::TrySendError},
    task::JoinHandle,
    time::Instant,
};
use tracing::{info, warn};

/// Segments that may wait for the disk: some seconds of the stream.
const WAITING: usize = 64;
/// How long to wait after the disk refused a write.
const RETRY: Duration = Duration::from_secs(2);

/// A file for a stream. Its old contents stay until the first segment comes.
pub struct StreamFile {
    path: PathBuf,
    file: File,
    append: bool,
}

impl StreamFile {
    pub async fn open(path: &Path, append: bool) -> Result<StreamFile, Failure> {
        // Writes go to the end, wherever that is after a part of a segment was taken back.
        let file = OpenOptions::new()
            .create(true)
            .append(true)
            .open(path)
            .await;
        let file = file.map_err(|error| {
            let text = format!("cannot write to {}: {error}", path.display());
            Failure::new(Kind::Failed, text)
        })?;
        Ok(StreamFile {
            path: path.to_owned(),
            file,
            append,
        })
    }

    /// The file, ready for the first segment, and its length.
    pub async fn begin(self) -> io::Result<(File, u64)> {
        let StreamFile { path, file, append } = self;
        let metadata = file.metadata().await?;
        match (metadata.len(), append) {
            // Devices and pipes have no length.
            (0, _) => {}
            (bytes, true) => info!(bytes, "appending to {}", path.display()),
            (bytes, false) => {
                warn!(
                    bytes,
                    "replacing the contents of {}; --append keeps them",
                    path.display()
                );
                truncate(&path, 0).await?;
                return Ok((file, 0));
            }
        }
        Ok((file, metadata.len()))
    }
}

/// A recording, written by a task of its own.
pub struct Recording {
    path: PathBuf,
    segments: mpsc::Sender<(bool, Vec<Bytes>)>,
    task: JoinHandle<Kept>,
    /// Whether the disk was too slow for some of them.
    slow: bool,
}

/// How much was written, and why not all, if not.
#[derive(Debug, Default)]
struct Kept {
    bytes: u64,
    problem: Option<io::Error>,
}

impl Recording {
    pub async fn begin(path: &Path, append: bool) -> Result<Recording, Failure> {
        let file = StreamFile::open(path, append).await?;
        let (segments, receiver) = mpsc::channel(WAITING);
        info!("recording to {}", path.display());
        Ok(Recording {
            path: path.to_owned(),
            segments,
            task: tokio::spawn(keep(file, receiver)),
            slow: false,
        })
    }

    /// Records a segment; never waits for the disk.
    pub fn write(&mut self, random_access: bool, payload: &[Bytes]) {
        let segment = (random_access, payload.to_vec());
        if let Err(TrySendError::Full(_)) = self.segments.try_send(segment)
            && !std::mem::replace(&mut self.slow, true)
        {
            let path = self.path.display();
            warn!("the disk is too slow for the recording to {path}, which is incomplete now");
        }
    }

    /// Writes what is left. Returns the number of bytes written, and why it is not everything, if not.
    pub async fn finish(self) -> (u64, Result<(), Failure>) {
        drop(self.segments);
        let kept = self.task.await.unwrap_or_else(|error| Kept {
            bytes: 0,
            problem: Some(io::Error::other(error)),
        });
        let why = match (kept.problem, self.slow) {
            (None, false) => return (kept.bytes, Ok(())),
            (Some(error), _) => error.to_string(),
            (None, true) => "the disk was too slow".to_owned(),
        };
        let path = self.path.display();
        let text = format!("the recording to {path} is incomplete: {why}");
        (kept.bytes, Err(Failure::new(Kind::Failed, text)))
    }
}

/// Writes segments to a file until there are no more. After a failed write it resumes with a segment where a decoder can start.
async fn keep(file: StreamFile, mut segments: mpsc::Receiver<(bool, Vec<Bytes>)>) -> Kept {
    let mut kept = Kept::default();
    let Some(mut next) = segments.recv().await else {
        return kept;
    };
    let path = file.path.clone();
    let (mut file, mut end) = match file.begin().await {
        Ok(begun) => begun,
        Err(error) => {
            warn!("cannot record to {}: {error}", path.display());
            kept.problem = Some(error);
            return kept;
        }
    };
    let mut full_since: Option<Instant> = None;
    loop {
        let (random_access, payload) = next;
        if full_since.is_none_or(|since| random_access && since.elapsed() >= RETRY) {
            match write(&mut file, &payload).await {
                Ok(bytes) => {
                    if full_since.take().is_some() {
                        info!("recording to {} again", path.display());
                    }
                    kept.bytes += bytes;
                    end += bytes;
                }
                Err(error) => {
                    // Drops the half segment. A device or a pipe has nothing to drop.
                    if file.metadata().await.is_ok_and(|it| it.len() > end) {
                        let _ = truncate(&path, end).await;
                    }
                    if full_since.replace(Instant::now()).is_none() {
                        warn!(
                            "cannot record to {} now: {error}; playing goes on",
                            path.display()
                        );
                    }
                    kept.problem = Some(error);
                }
            }
        }
        match segments.recv().await {
            Some(segment) => next = segment,
            None => return kept,
        }
    }
}

async fn write(file: &mut File, payload: &[Bytes]) -> io::Result<u64> {
    let mut bytes = 0;
    for piece in payload {
        file.write_all(piece).await?;
        bytes += piece.len() as u64;
    }
    file.flush().await?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn record(
        path: &Path,
        append: bool,
        pieces: &[&'static str],
    ) -> (u64, Result<(), Failure>) {
        let mut recording = Recording::begin(path, append).await.unwrap();
        for piece in pieces {
            recording.write(true, &[Bytes::from(*piece)]);
        }
        recording.finish().await
    }

    #[tokio::test]
    async fn what_is_played_is_kept_and_replaced_only_by_something() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("recording.ts");
        let there = || std::fs::read_to_string(&path).unwrap();
        assert_eq!(record(&path, false, &["one ", "two"]).await, (7, Ok(())));
        assert_eq!(there(), "one two");
        assert_eq!(record(&path, false, &[]).await, (0, Ok(())));
        assert_eq!(there(), "one two");
        assert_eq!(record(&path, true, &[" three"]).await, (6, Ok(())));
        assert_eq!(there(), "one two three");
        assert_eq!(record(&path, false, &["four"]).await, (4, Ok(())));
        assert_eq!(there(), "four");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_full_disk_does_not_hold_up_the_playing() {
        let mut recording = Recording::begin(Path::new("/dev/full"), false)
            .await
            .unwrap();
        for _ in 0..1000 {
            // Returns at once, whatever the disk does.
            recording.write(true, &[Bytes::from_static(&[0; 10_000])]);
            tokio::task::yield_now().await;
        }
        let (bytes, ended) = recording.finish().await;
        let text = ended.unwrap_err().error;
        assert!(
            bytes == 0 && text.contains("/dev/full") && text.contains("No space left"),
            "{text}"
        );
    }
}
