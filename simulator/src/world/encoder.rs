//! A source that adapts its bit rate. Encoding anew is modelled by its start, meets its rate exactly, and keeps the keyframes.

use crate::tabs::source::ENCODER_START;
use hamlet_overlay::base::time::Time;
use hamlet_tabs::control::{FLOOR_BITS_PER_S, StreamRateControl};

pub(super) struct Encoder {
    control: StreamRateControl,
    /// The rate that is wanted, and since when.
    wanted: (Option<u64>, Time),
    sent: Option<u64>,
}

impl Default for Encoder {
    fn default() -> Encoder {
        Encoder {
            control: StreamRateControl::new(FLOOR_BITS_PER_S),
            wanted: (None, Time::ZERO),
            sent: None,
        }
    }
}

impl Encoder {
    /// The rate of the next segment, if that is lower than the stream's own.
    pub fn update(&mut self, now: Time, carried_percent: Option<u8>, own: u64) -> Option<u64> {
        let wanted = self.control.update(now, carried_percent, own, self.sent);
        if wanted != self.wanted.0 {
            self.wanted = (wanted, now);
        }
        if self.wanted.1 + ENCODER_START <= now {
            self.sent = wanted;
        }
        self.sent
    }
}
