//! Records to a file without ever delaying playback.

use bytes::Bytes;
use hamlet_base::{
    error::{Failure, Kind},
    os::{disk::truncate, permissions::open_private},
    tasks::blocking,
};
use std::{
    fs::OpenOptions,
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    fs::File,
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

/// What becomes of the contents that a file has already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Existing {
    Refuse,
    Append,
    Overwrite,
}

/// A file for a stream. Its old contents stay until the first segment comes.
pub struct StreamFile {
    path: PathBuf,
    file: File,
    existing: Existing,
}

impl StreamFile {
    pub async fn open(path: &Path, existing: Existing) -> Result<StreamFile, Failure> {
        // Writes go to the end, wherever that is after a part of a segment was taken back.
        let name = path.to_owned();
        let open = move || open_private(OpenOptions::new().create(true).append(true), &name);
        let opened = async {
            let file = StreamFile {
                path: path.to_owned(),
                file: blocking(open).await?.into(),
                existing,
            };
            file.old_bytes().await.map(|_| file)
        };
        opened.await.map_err(|error| {
            let text = format!("cannot write to {}: {error}", path.display());
            Failure::new(Kind::Failed, text)
        })
    }

    /// Its length, if it may have one. Devices and pipes have none.
    async fn old_bytes(&self) -> io::Result<u64> {
        match (self.file.metadata().await?.len(), self.existing) {
            (1.., Existing::Refuse) => Err(io::Error::new(
                io::ErrorKind::AlreadyExists,
                "it is not empty; name another file, or add --append or --overwrite",
            )),
            (bytes, _) => Ok(bytes),
        }
    }

    /// The file, ready for the first segment, and its length.
    pub async fn begin(self) -> io::Result<(File, u64)> {
        let (bytes, path) = (self.old_bytes().await?, self.path.display());
        match (bytes, self.existing) {
            (0, _) => {}
            (_, Existing::Overwrite) => {
                info!(bytes, "overwriting {path}");
                truncate(&self.path, 0).await?;
                return Ok((self.file, 0));
            }
            _ => info!(bytes, "appending to {path}"),
        }
        Ok((self.file, bytes))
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
    pub async fn begin(path: &Path, existing: Existing) -> Result<Recording, Failure> {
        let file = StreamFile::open(path, existing).await?;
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

    /// Writes what is left. Returns the number of bytes written, and why it is not the whole stream, if not.
    pub async fn finish(self, has_missed: bool) -> (u64, Result<(), Failure>) {
        drop(self.segments);
        let kept = self.task.await.unwrap_or_else(|error| Kept {
            bytes: 0,
            problem: Some(io::Error::other(error)),
        });
        let why = match kept.problem {
            Some(error) => error.to_string(),
            None if self.slow => "the disk was too slow".to_owned(),
            None if has_missed => "segments did not arrive, and the log says where".to_owned(),
            None => return (kept.bytes, Ok(())),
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
    use super::{Existing::*, *};

    async fn record(
        path: &Path,
        existing: Existing,
        pieces: &[&'static str],
    ) -> (u64, Result<(), Failure>) {
        let mut recording = Recording::begin(path, existing).await.unwrap();
        for piece in pieces {
            recording.write(true, &[Bytes::from(*piece)]);
        }
        recording.finish(false).await
    }

    #[tokio::test]
    async fn a_recording_is_replaced_only_on_request_and_only_by_something() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("recording.ts");
        let there = || std::fs::read_to_string(&path).unwrap();
        assert_eq!(record(&path, Refuse, &["one ", "two"]).await, (7, Ok(())));
        assert_eq!(there(), "one two");
        assert!(Recording::begin(&path, Refuse).await.is_err());
        assert_eq!(record(&path, Overwrite, &[]).await, (0, Ok(())));
        assert_eq!(there(), "one two");
        assert_eq!(record(&path, Append, &[" three"]).await, (6, Ok(())));
        assert_eq!(there(), "one two three");
        assert_eq!(record(&path, Overwrite, &["four"]).await, (4, Ok(())));
        assert_eq!(there(), "four");
    }

    #[tokio::test]
    async fn a_recording_that_was_made_during_the_wait_is_kept_too() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("recording.ts");
        let mut waiting = Recording::begin(&path, Refuse).await.unwrap();
        assert_eq!(record(&path, Refuse, &["first"]).await, (5, Ok(())));
        waiting.write(true, &[Bytes::from("second")]);
        assert!(waiting.finish(false).await.1.is_err());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "first");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_full_disk_does_not_hold_up_the_playing() {
        let mut recording = Recording::begin(Path::new("/dev/full"), Refuse)
            .await
            .unwrap();
        for _ in 0..1000 {
            // Returns at once, whatever the disk does.
            recording.write(true, &[Bytes::from_static(&[0; 10_000])]);
            tokio::task::yield_now().await;
        }
        let (bytes, ended) = recording.finish(false).await;
        let text = ended.unwrap_err().error;
        assert!(
            bytes == 0 && text.contains("/dev/full") && text.contains("No space left"),
            "{text}"
        );
    }
}
