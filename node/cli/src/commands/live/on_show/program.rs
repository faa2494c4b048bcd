//! Runs the program for one event after the other.

use hamlet_base::os::process::ProcessGroup;
use std::{
    env,
    path::{self, Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use tokio::{
    process::Command,
    sync::{mpsc, watch},
    task::JoinHandle,
    time::{sleep, timeout},
};
use tracing::warn;

/// A program that runs longer is killed, with all that it has started.
const TIMEOUT: Duration = Duration::from_secs(60);
/// When the node stops, the program gets this long for each earlier event, and the node waits that long in all. Containers are
/// killed after 10 s.
const HURRIED: Duration = Duration::from_secs(2);
const STOPS_WITHIN: Duration = Duration::from_secs(8);
/// The most events that wait.
const WAITING: usize = 256;

/// Takes the path of a program, or a name from `PATH`.
pub(crate) fn parse_program(text: &str) -> Result<PathBuf, &'static str> {
    let folders = env::var_os("PATH").unwrap_or_default();
    let is_installed = |folder: PathBuf| {
        let path = folder.join(text);
        path.is_file() || path.with_extension(env::consts::EXE_EXTENSION).is_file()
    };
    if let Ok(path) = path::absolute(text)
        && path.is_file()
    {
        match is_executable(&path) {
            true => Ok(path),
            false => Err("this file is not executable; run chmod +x on it"),
        }
    } else if env::split_paths(&folders).any(is_installed) {
        Ok(text.into())
    } else {
        Err(
            "there is no such program. No shell reads this, so write the path without ~, and put arguments and pipes into a script",
        )
    }
}

#[cfg(unix)]
fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata()
        .is_ok_and(|it| it.permissions().mode() & 0o111 != 0)
}

#[cfg(not(unix))]
fn is_executable(_: &Path) -> bool {
    true
}

/// The name of an event, and its environment.
type Job = (&'static str, Vec<(&'static str, String)>);

pub(super) struct Queue {
    jobs: mpsc::Sender<Job>,
    stops: watch::Sender<bool>,
    worker: JoinHandle<()>,
}

impl Queue {
    pub fn of(program: PathBuf) -> Queue {
        let ((jobs, mut waiting), (stops, mut stopped)) =
            (mpsc::channel::<Job>(WAITING), watch::channel(false));
        let worker = tokio::spawn(async move {
            while let Some((event, variables)) = waiting.recv().await {
                let mut command = Command::new(&program);
                // Standard input may be the video, and standard output JSON.
                command
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .envs(variables);
                let name = format!("--on-show {} ({event})", program.display());
                let mut group = match ProcessGroup::spawn(&mut command) {
                    Ok(group) => group,
                    Err(error) => {
                        warn!(
                            "{name} cannot be run: {error}; a script has to begin with #!/bin/sh, and to have LF line ends"
                        );
                        continue;
                    }
                };
                let hurried = async {
                    let _ = stopped.wait_for(|it| *it).await;
                    let is_last = waiting.is_empty();
                    sleep(if is_last {
                        STOPS_WITHIN - HURRIED
                    } else {
                        HURRIED
                    })
                    .await;
                    is_last
                };
                tokio::select! {
                    ended = timeout(TIMEOUT, group.child.wait()) => match ended {
                        Ok(Ok(status)) if status.success() => {}
                        Ok(Ok(status)) => warn!("{name} has failed: {status}"),
                        Ok(Err(error)) => warn!("{name} has failed: {error}"),
                        Err(_) => warn!("{name} is killed after {} s", TIMEOUT.as_secs()),
                    },
                    is_last = hurried => if is_last {
                        warn!("{name} goes on without the node");
                        std::mem::forget(group);
                    } else {
                        warn!("{name} is killed, since the node stops");
                    },
                }
            }
        });
        Queue {
            jobs,
            stops,
            worker,
        }
    }

    pub fn push(&self, event: &'static str, variables: Vec<(&'static str, String)>) {
        if self.jobs.try_send((event, variables)).is_err() {
            warn!(
                "--on-show is not run for this {event}: {WAITING} events wait for it; let it end sooner"
            );
        }
    }

    /// Waits some seconds for the events that are left.
    pub async fn finish(self) {
        drop(self.jobs);
        self.stops.send_replace(true);
        let _ = timeout(STOPS_WITHIN + HURRIED / 4, self.worker).await;
    }
}
