//! The messages of a round: their count, their loss, and a list of them for whoever times them.

use super::Arena;
use crate::{model::Model, random};
use rand_chacha::ChaCha8Rng;

pub(super) const AGE_BYTES: u64 = 4;

/// A message. A server has the number after the last peer's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The sender.
    pub from: u32,
    /// The receiver.
    pub to: u32,
    /// Its size.
    pub bytes: u64,
    /// False if it is lost, or its receiver is offline when it sets out.
    pub arrives: bool,
}

impl Arena {
    /// The messages that were sent in the last round, if the [options](super::Options::lists_transfers) ask for them.
    pub fn transfers(&self) -> &[Transfer] {
        &self.transfers
    }

    /// The size of a whole model as a peer sends it, with its age.
    pub(super) fn message_bytes(&self) -> u64 {
        self.options.bytes(self.settings.learner.parameters()) as u64 + AGE_BYTES
    }

    /// The same as a server sends it.
    pub(super) fn download_bytes(&self) -> u64 {
        4 * self.settings.learner.parameters() as u64 + AGE_BYTES
    }

    /// Counts a message with so many bytes beside its age. False if it is lost.
    pub(super) fn transmit(
        &mut self,
        (from, to): (u32, u32),
        bytes: usize,
        rng: &mut ChaCha8Rng,
    ) -> bool {
        let is_lost = self.settings.drop > 0.0 && random::chance(rng, self.settings.drop);
        let bytes = bytes as u64 + AGE_BYTES;
        self.traffic.messages += 1;
        self.traffic.bytes += bytes;
        self.tally.sent += 1;
        self.tally.lost += u64::from(is_lost);
        let is_timed = self
            .options
            .clock
            .as_ref()
            .is_some_and(|it| !it.is_asynchronous);
        if self.options.lists_transfers || is_timed {
            let arrives = !is_lost && (to == self.server() || self.is_online(to));
            self.transfers.push(Transfer {
                from,
                to,
                bytes,
                arrives,
            });
        }
        !is_lost
    }
}
