//! `--on-show`: a program that runs when a show begins and when it is over.

use hamlet_channel::{routes::links::private::link_to_watch, streaming::Streaming};
use hamlet_video::show::{Phase, Source};
use std::{
    env,
    future::pending,
    path::{self, Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::warn;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A program that runs longer is killed.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Takes the path of a program, or a name from `PATH`.
pub(super) fn parse_program(text: &str) -> Result<PathBuf, &'static str> {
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

/// A show that has begun. It is over when this is dropped.
struct Show<'a> {
    program: &'a Path,
    streaming: &'a Streaming,
    source: Source,
    title: String,
}

impl Show<'_> {
    fn command(&self, event: &str) -> Command {
        let source = match self.source {
            Source::Input => "input",
            Source::Loop => "loop",
            Source::Encoder => "encoder",
            Source::Browser => "browser",
        };
        let mut command = Command::new(self.program);
        // Standard input may be the video, and standard output JSON.
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command.envs([
            ("HAMLET_EVENT", event),
            ("HAMLET_SOURCE", source),
            ("HAMLET_TITLE", &self.title),
            (
                "HAMLET_LINK",
                &link_to_watch(self.streaming).unwrap_or_default(),
            ),
        ]);
        command
    }

    /// Starts the program, and does not wait for it. If the node ends meanwhile, the program goes on.
    fn notify(&self, event: &'static str) {
        let started = tokio::process::Command::from(self.command(event)).spawn();
        let name = format!("--on-show {} ({event})", self.program.display());
        let mut child = match started {
            Ok(child) => child,
            Err(error) => {
                return warn!(
                    "{name} cannot be run: {error}; a script has to begin with #!/bin/sh, and to have LF line ends"
                );
            }
        };
        tokio::spawn(async move {
            match timeout(TIMEOUT, child.wait()).await {
                Ok(Ok(status)) if status.success() => {}
                Ok(Ok(status)) => warn!("{name} has failed: {status}"),
                Ok(Err(error)) => warn!("{name} has failed: {error}"),
                Err(_) => {
                    warn!("{name} is killed after {} s", TIMEOUT.as_secs());
                    let _ = child.kill().await;
                }
            }
        });
    }
}

impl Drop for Show<'_> {
    fn drop(&mut self) {
        self.notify("end");
    }
}

/// Follows the [shows](hamlet_video::show) of the channel, whose `source` is on the air. Dropping this ends the last.
pub(super) async fn follow(
    program: Option<&Path>,
    streaming: &Streaming,
    source: watch::Receiver<Option<Source>>,
) -> ! {
    let Some((program, channel)) = program.zip(streaming.channel()) else {
        pending().await
    };
    let (mut show, mut was_live) = (None::<Show>, false);
    loop {
        sleep(LOOK_EVERY).await;
        let (status, source) = (channel.status(), *source.borrow());
        let live = source.filter(|_| status.phase == Some(Phase::Live));
        let is_another = |it: &Show| {
            live.is_some_and(|source| source != it.source || !was_live && it.title != status.title)
        };
        drop(show.take_if(|it| status.phase == Some(Phase::Over) || is_another(it)));
        was_live = live.is_some();
        match (&mut show, live) {
            (Some(show), Some(_)) => show.title = status.title,
            (None, Some(source)) => {
                let begun = Show {
                    program,
                    streaming,
                    source,
                    title: status.title,
                };
                show.insert(begun).notify("begin");
            }
            (_, None) => {}
        }
    }
}
