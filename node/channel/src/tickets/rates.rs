//! The rates of streams, by which viewer limits are planned. A certificate only bounds a rate: it may allow thirty times what
//! is sent.

use hamlet_overlay::network::view::StreamNumber;
use std::collections::BTreeMap;

/// What is assumed of a stream that was not measured yet, in bits per second.
const ASSUMED: u64 = 1_000_000;
/// What a viewer may always take if the certificate allows it, so that a sudden rise of the rate cuts nobody off.
const ALWAYS_ALLOWED: u64 = 4_000_000;
/// With each measurement a peak fades by one part in this many: by half in 44 measurements.
const FADING: u64 = 64;
/// The same for the pace after the rate was lowered: players fetch earlier segments for some seconds.
const PACE_FADING: u64 = 8;

/// The rate of a stream for one viewer, in bits per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    /// What it is expected to take.
    pub planned: u64,
    /// The rate of the whole stream.
    pub whole: u64,
    /// Above this it counts as several viewers.
    pub allowed: u64,
}

impl Share {
    /// That of a stream with this measured and this certified rate.
    pub fn of(measured: u64, certified: u64) -> Share {
        Share {
            planned: measured.min(certified),
            whole: measured.min(certified),
            allowed: (measured.saturating_mul(2).max(ALWAYS_ALLOWED)).min(certified),
        }
    }

    /// That of a tab, whose upload the hub plans.
    pub fn of_tab(self) -> Share {
        Share { planned: 0, ..self }
    }
}

/// The recent peaks of the measured rates, and the shares of the streams that viewers get at a lower rate.
#[derive(Default)]
pub struct Rates(BTreeMap<StreamNumber, u64>, BTreeMap<StreamNumber, Share>);

impl Rates {
    /// Takes a measurement; 0 if nothing of the stream comes.
    pub fn measure(&mut self, stream: StreamNumber, bits_per_s: u64) {
        if let Some(share) = self.1.get_mut(&stream) {
            share.whole = share.planned.max(share.whole - share.whole / PACE_FADING);
        }
        let peak = self.0.entry(stream).or_default();
        *peak = bits_per_s.max(*peak - peak.div_ceil(FADING));
        if bits_per_s == 0 && *peak < ASSUMED {
            self.0.remove(&stream);
        }
    }

    /// The share of a viewer of a stream with this certified rate.
    pub fn share(&self, stream: StreamNumber, certified: u64) -> Share {
        let own = Share::of(self.own(stream), certified);
        self.1.get(&stream).map_or(own, |lowered| Share {
            planned: own.planned.min(lowered.planned),
            whole: own.whole.min(lowered.whole),
            ..own
        })
    }

    /// The rate of a stream as it is published.
    pub fn own(&self, stream: StreamNumber) -> u64 {
        self.0.get(&stream).copied().unwrap_or(ASSUMED)
    }

    /// Viewers get a stream at this rate from now on, or at its own.
    pub fn lower(&mut self, stream: StreamNumber, bits_per_s: Option<u64>) {
        let before = self.share(stream, u64::MAX);
        match bits_per_s {
            Some(planned) => self.1.insert(
                stream,
                Share {
                    planned,
                    whole: before.whole.max(planned),
                    ..before
                },
            ),
            None => self.1.remove(&stream),
        };
    }

    /// The upload that other peers are owed: about one and a half times the streams.
    pub fn owed(&self) -> u64 {
        let owed = self.0.values().map(|rate| (rate / 2).saturating_mul(3));
        owed.fold(0, u64::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_rate_frees_upload_at_once_and_slows_players_later() {
        let mut rates = Rates::default();
        let mut after = |lowered, measurements| {
            rates.measure(0, 6_000_000);
            rates.lower(0, lowered);
            (0..measurements).for_each(|_| rates.measure(0, 6_000_000));
            let share = rates.share(0, 20_000_000);
            [share.planned, share.whole, rates.owed()].map(|it| it / 1_000_000)
        };
        assert_eq!(after(Some(1_000_000), 0), [1, 6, 9]);
        assert_eq!(after(Some(1_000_000), 15), [1, 1, 9]);
        assert_eq!(after(None, 0), [6, 6, 9]);
    }

    #[test]
    fn plans_follow_a_rise_at_once_and_a_fall_slowly() {
        let mut rates = Rates::default();
        let planned = |rates: &Rates| rates.share(0, 20_000_000).planned;
        assert_eq!((planned(&rates), rates.owed()), (ASSUMED, 0));
        assert_eq!(rates.share(0, 1_000).allowed, 1_000);
        rates.measure(0, 6_000_000);
        assert_eq!((planned(&rates), rates.owed()), (6_000_000, 9_000_000));
        rates.measure(0, 600_000);
        assert!(planned(&rates) > 5_000_000);
        (0..200).for_each(|_| rates.measure(0, 600_000));
        assert_eq!(planned(&rates), 600_000);
        rates.measure(0, 0);
        assert_eq!((planned(&rates), rates.owed()), (ASSUMED, 0));
    }
}
