//! Raises the diagnoses of a channel that come from its figures, and keeps its free disk space up to date.

use hamlet_base::{
    diagnosis::{Diagnosis, Raised, Reason},
    os::disk,
    tasks::blocking,
};
use hamlet_channel::{channel::Channel, routes::channel::health, streaming::Streaming};
use hamlet_peer::storage::data::Folder;
use std::time::Duration;
use tokio::time::sleep;
use tracing::info;

const LOOK_EVERY: Duration = Duration::from_secs(5);

pub(super) async fn run(streaming: &Streaming, channel: &Channel) -> ! {
    let (mut serving, mut raised) = (Vec::new(), Vec::<Raised>::new());
    loop {
        sleep(LOOK_EVERY).await;
        let mut found = health(streaming, channel)
            .await
            .map(|it| it.diagnoses())
            .unwrap_or_default();
        let before = std::mem::take(&mut serving);
        for (node, site) in streaming.tickets().chosen() {
            match site {
                Ok(site) if !before.contains(&node) => {
                    info!("{node} serves the channel too, at {site}")
                }
                Ok(_) => {}
                Err(why) => {
                    found.push(Diagnosis::new(
                        Reason::EdgeAway,
                        format!("{node} does not serve the channel: {why}"),
                        format!("check the node {node:.8}, or leave it out of --with"),
                    ));
                    continue;
                }
            }
            serving.push(node);
        }
        let now = found
            .into_iter()
            .map(|it| streaming.diagnoses().raise(it))
            .collect();
        drop(std::mem::replace(&mut raised, now));
    }
}

pub(super) async fn watch_disk(folder: &Folder, channel: &Channel) -> ! {
    loop {
        let path = folder.path().to_owned();
        let space = blocking(move || disk::space(path)).await;
        channel.setup().free_bytes = space.ok().map(|it| it.available_space());
        sleep(LOOK_EVERY).await;
    }
}
