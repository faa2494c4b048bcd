//! A producer sends several appends at once, over several connections, and they overtake each other. One that is early waits
//! a moment for the one before it: otherwise it would be refused after a round of agreement, and sent again.

use hamlet_overlay::topic::Producer;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

const WAIT: Duration = Duration::from_millis(250);
/// How many producers are remembered: those that appended last.
const PRODUCERS_MAX: usize = 256;

/// A topic, and a producer's id and epoch.
type Key = (String, [u8; 16], u64);

/// The number that each producer has next, and when it last put an append in line.
#[derive(Clone, Default)]
pub(super) struct Order(Arc<watch::Sender<BTreeMap<Key, (u64, Instant)>>>);

impl Order {
    /// Runs `submit`, which puts an append in line, once the append before it is in line.
    pub async fn in_turn<T>(
        &self,
        topic: &str,
        producer: Option<Producer>,
        submit: impl Future<Output = T>,
    ) -> T {
        let Some(Producer {
            id,
            epoch,
            number,
            next,
        }) = producer
        else {
            return submit.await;
        };
        let (key, mut all) = ((topic.to_owned(), id, epoch), self.0.subscribe());
        let is_due =
            |all: &BTreeMap<Key, (u64, _)>| all.get(&key).map_or(0, |(next, _)| *next) >= number;
        // The one before may have gone to another member, or be lost.
        drop(timeout(WAIT, all.wait_for(is_due)).await);
        let submitted = submit.await;
        self.0.send_modify(|all| {
            all.insert(key, (next, Instant::now()));
            if all.len() > PRODUCERS_MAX {
                let oldest = all.values().map(|(_, at)| *at).min();
                all.retain(|_, (_, at)| Some(*at) != oldest);
            }
        });
        submitted
    }
}
