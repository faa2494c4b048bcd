//! Logs why there is no video, while a command runs.

use hamlet_base::diagnosis::Reason;
use hamlet_runtime::status::{Status, StreamStatus};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;
use tracing::{info, warn};

/// How often the status is read. A finding is logged when two readings in a row agree.
const READ_EVERY: Duration = Duration::from_millis(1_500);

/// Logs the diagnoses of the streams that `matter` whenever they change, and when all is well again.
pub(super) async fn log(
    status: impl AsyncFn() -> Option<Status>,
    matter: impl Fn(&StreamStatus) -> bool,
) -> ! {
    let (mut logged, mut last): (Option<BTreeSet<Reason>>, _) = (None, None);
    loop {
        sleep(READ_EVERY).await;
        let Some(status) = status().await else {
            continue;
        };
        let streams = || status.streams.iter().filter(|stream| matter(stream));
        let found = || streams().filter_map(|stream| stream.diagnosis.as_ref());
        let reasons: BTreeSet<Reason> = found().map(|one| one.reason).collect();
        let is_steady = last.replace(reasons.clone()).as_ref() == Some(&reasons);
        if !is_steady || logged.as_ref() == Some(&reasons) {
            continue;
        }
        let mut known = logged.replace(reasons.clone()).unwrap_or_default();
        for diagnosis in found().filter(|one| known.insert(one.reason)) {
            warn!("{diagnosis}");
        }
        let (connected, wanted) = (status.links_connected, status.links_wanted);
        match streams().next().filter(|_| reasons.is_empty()) {
            Some(stream) if stream.own && connected == 0 => info!("sending the stream"),
            Some(stream) if stream.own => {
                info!("sending the stream to {connected} of {wanted} peers")
            }
            Some(stream) => info!("{}", stream.says),
            None => {}
        }
    }
}
