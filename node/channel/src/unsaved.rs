//! Stores the streamer's changes that the disk has refused: title, keys, switches, bans, and which shows are hidden or pinned.

use crate::streaming::Streaming;
use hamlet_base::{diagnosis::Diagnosis, tasks::blocking};
use std::{sync::Weak, time::Duration};
use tokio::time::sleep;

pub const RETRY: Duration = Duration::from_secs(2);

/// Tries until the node is gone, and reports what lags behind.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(crate) async fn retry(node: Weak<Streaming>) -> Option<()> {
    let mut trouble = None;
    loop {
        sleep(RETRY).await;
        let streaming = node.upgrade()?;
        let (channel, diagnoses) = (streaming.channel().cloned(), streaming.diagnoses().clone());
        let archives = streaming.recordings().map_or_else(Vec::new, |it| it.all());
        drop(streaming);
        if channel.is_none() && archives.is_empty() {
            continue;
        }
        let saved = blocking(move || {
            let saved = archives.iter().map(|it| it.save_decisions());
            saved.fold(channel.map_or(Ok(()), |it| it.save()), Result::and)
        });
        let now = saved.await.err().map(Diagnosis::not_stored);
        // It is raised again before it is dropped, and so not logged again.
        drop(std::mem::replace(
            &mut trouble,
            now.map(|it| diagnoses.raise(it)),
        ));
    }
}
