//! `--on-show`: a program that runs when a show begins and when it is over.

mod events;
mod program;

pub(super) use program::parse_program;

use events::{Announced, Event, Show};
use hamlet_base::{os::clock::now_unix_ms, tasks::blocking};
use hamlet_channel::{routes::links::private::link_to_watch, streaming::Streaming};
use hamlet_peer::storage::data::{Folder, read_private, write_private};
use hamlet_video::show::{Phase, SILENT, Source};
use program::Queue;
use std::{
    future::pending,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{sync::watch, time::sleep};
use tracing::warn;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How often a show that goes on is noted on the disk.
const NOTE_EVERY_MS: u64 = 5_000;

pub(super) struct Hook {
    queue: Queue,
    path: PathBuf,
    announced: Announced,
    link: String,
    noted_unix_ms: u64,
}

impl Hook {
    /// Goes on with the show that was last announced in this folder.
    #[expect(clippy::disallowed_methods, reason = "only at the start")]
    pub fn new(program: &Path, folder: &Folder) -> Hook {
        let path = folder.path().join("on-show.json");
        let read = || serde_json::from_str(&read_private(&path).ok()?).ok();
        let last = read();
        if last.is_none() && path.exists() {
            warn!(
                "{} cannot be read, so --on-show counts shows from 1 again",
                path.display()
            );
        }
        Hook {
            queue: Queue::of(program.to_owned()),
            announced: Announced::after(last),
            path,
            link: String::new(),
            noted_unix_ms: 0,
        }
    }

    /// Ends the last show, and waits some seconds for the program.
    pub async fn finish(mut self) {
        let events = self.announced.stop();
        self.announce(events).await;
        self.queue.finish().await;
    }

    async fn announce(&mut self, events: impl IntoIterator<Item = (Event, Show)>) {
        let mut is_due = false;
        for (event, show) in events {
            self.queue
                .push(event.name(), show.variables(event, &self.link));
            is_due = true;
        }
        let Some(show) = self.announced.last() else {
            return;
        };
        if is_due || !show.has_ended && show.last_unix_ms >= self.noted_unix_ms + NOTE_EVERY_MS {
            self.noted_unix_ms = show.last_unix_ms;
            let (path, text) = (self.path.clone(), serde_json::json!(show).to_string());
            #[expect(clippy::disallowed_methods, reason = "off the runtime")]
            let written = blocking(move || write_private(&path, &text, true)).await;
            if let (Err(error), true) = (written, is_due) {
                warn!("--on-show may announce this show again after a restart: {error}");
            }
        }
    }
}

/// Follows the [shows](hamlet_video::show) of the channel, whose `source` is on the air.
pub(super) async fn follow(
    hook: Option<&mut Hook>,
    streaming: &Streaming,
    source: watch::Receiver<Option<Source>>,
) -> ! {
    let Some((hook, channel)) = hook.zip(streaming.channel()) else {
        pending().await
    };
    loop {
        let (status, source) = (channel.status(), *source.borrow());
        // The channel counts a pause from its last segment, which may have come after the last look. It says when a show is over.
        if status.phase == Some(Phase::Interrupted) && hook.announced.live().is_none() {
            sleep(LOOK_EVERY).await;
            continue;
        }
        let live = source.filter(|_| status.phase == Some(Phase::Live));
        let events = hook.announced.look(now_unix_ms(), live, &status.title);
        let archive = streaming.archive(channel.stream());
        if let Some(show) = hook.announced.live().filter(|it| it.recording.is_none())
            && let Some(archive) = archive.filter(|it| it.is_recording())
        {
            // The recording of the show before may get a last segment.
            let begun_unix_ms = show.begun_unix_ms + SILENT.as_millis() as u64;
            let newest = archive.shows().into_iter().next();
            show.recording = newest
                .filter(|it| it.to_unix_ms > begun_unix_ms)
                .map(|it| it.number);
        }
        if !events.is_empty() || hook.link.is_empty() {
            hook.link = link_to_watch(streaming).unwrap_or_default();
        }
        hook.announce(events).await;
        sleep(LOOK_EVERY).await;
    }
}
