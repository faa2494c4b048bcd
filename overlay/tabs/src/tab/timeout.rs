//! How long a tab waits for its relays. It follows their delay, so that repairs on a fast network leave the player's buffer full.

use super::REPAIR_AFTER;
use hamlet_overlay::base::time::Duration;

/// What it waits beyond twice the delay of the slowest relay.
const MARGIN: Duration = Duration::from_millis(300);

/// While the node's uplink is scarce, trees are deep and differ in depth. It then waits a little longer than the slowest relay takes.
const SCARCE_MARGIN: Duration = Duration::from_millis(150);

#[derive(Default)]
pub(super) struct Timeout {
    /// The longest recent time from a header to a relay's shard.
    slowest: Duration,
}

impl Timeout {
    /// The time from a segment's header to its deadline.
    pub fn get(&self, is_scarce: bool) -> Duration {
        match is_scarce {
            true => (self.slowest + SCARCE_MARGIN).max(MARGIN),
            false => REPAIR_AFTER.min(self.slowest * 2 + MARGIN),
        }
    }

    /// A relay's shard has come this long after its header.
    pub fn measure(&mut self, delay: Duration) {
        self.slowest = self.slowest.max(delay.min(REPAIR_AFTER));
    }

    /// A segment begins. A delay counts half after about twenty.
    pub fn decay(&mut self) {
        self.slowest = self.slowest * 31 / 32;
    }
}
