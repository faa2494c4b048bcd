//! The start and the end of a source: the peers that wait for it are to get both.

use hamlet_overlay::{base::identity::PeerId, message::Receipt};
use hamlet_peer::driver::{PeerHandle, Stopped};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// After the last connection was made: how long its peer may take to say what it wants, and how long a missing one is waited for.
const SETTLE: Duration = Duration::from_millis(400);
const STRAGGLERS: Duration = Duration::from_millis(1_500);

/// Waits until a peer that has just started is connected with those that it knows, or with all that answer.
pub async fn connected(handle: &PeerHandle) -> Result<(), Stopped> {
    let (mut most, mut since) = (0, Instant::now());
    loop {
        let links = handle.status().await?.links;
        let count = links.iter().filter(|it| it.connected).count();
        if count > most {
            (most, since) = (count, Instant::now());
        }
        let wait = match count == links.len() {
            true => SETTLE,
            false => STRAGGLERS,
        };
        if most > 0 && since.elapsed() >= wait {
            return Ok(());
        }
        sleep(LOOK_EVERY).await;
    }
}

/// What the peers have of a source's last segment. One that disconnects before it has answered stays pending.
#[derive(Default)]
pub(super) struct Receipts(BTreeMap<PeerId, Receipt>);

impl Receipts {
    /// Collects them until none is pending. It is cancel safe.
    pub async fn collect(&mut self, handle: &PeerHandle) {
        while let Ok(receipts) = handle.end_stream().await {
            self.0.extend(receipts);
            if self.count(&[Receipt::Pending]) == 0 {
                return;
            }
            sleep(LOOK_EVERY).await;
        }
    }

    pub fn with_end(&self) -> u64 {
        self.count(&[Receipt::Played, Receipt::Relayed])
    }

    pub fn without_end(&self) -> u64 {
        self.count(&[Receipt::Pending, Receipt::Missed])
    }

    fn count(&self, kinds: &[Receipt]) -> u64 {
        self.0.values().filter(|it| kinds.contains(it)).count() as u64
    }
}
