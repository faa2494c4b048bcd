//! What the uplink carries by a lag of all viewers, where tabs are too few to show congestion. Rates are in bytes per second.
//!
//! * **lag**: the only tab lags, if there is one, and the paths to players are saturated, if there are any → what they carry together
//!   counts for a few seconds, or until the players or a tab beside them keep up.
//! * **confirmation**: that is an overload, and of several viewers → it counts while the rate is lowered, and ages as a
//!   [measured capacity](super::uplink) does.

use super::uplink::{AGEING, TRUST};
use hamlet_overlay::base::time::{Duration, Time};

/// How long a lag counts that is not confirmed.
const COUNTS_FOR: Duration = Duration::from_secs(10);
/// The share of its peak rate that is kept at each further reading, since a burst can read far too high.
const PEAK_KEPT: f64 = 0.9;

/// How the players fare, which fetch the stream without being tabs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Players {
    /// There are none.
    #[default]
    Absent,
    /// A third of them could take more than they play, or have not shown otherwise.
    KeepUp,
    /// The paths to the others are saturated.
    Saturated {
        /// At how many addresses these are.
        addresses: usize,
        /// What all players get together.
        carried_bits_per_s: u64,
        /// At how many addresses one has fallen so far behind that it will stall.
        behind: usize,
    },
}

/// What the paths to tabs show.
#[derive(Clone, Copy)]
pub(super) enum Tabs {
    Absent,
    /// The only one that can be read lags, and carries this much.
    OneLags(f64),
    /// The same for a long queue that does not grow. That counts only beside saturated players.
    OneQueues(f64),
    /// One has no queue.
    OneIsFluent,
    Otherwise,
}

#[derive(Clone, Copy)]
struct Seen {
    first: Time,
    last: Time,
    /// The fading peak of what all viewers got.
    carried: f64,
    is_of_several: bool,
    is_confirmed: bool,
}

#[derive(Default)]
pub(super) struct CommonLag {
    pub players: Players,
    /// The upload that is planned for them.
    pub for_players: f64,
    seen: Option<Seen>,
}

impl CommonLag {
    pub fn measure(&mut self, now: Time, tabs: Tabs, is_lowered: bool) {
        // A lost packet makes a tab lag for a moment, which beside a slow player would look like a full uplink.
        let is_refuted = match self.players {
            Players::Absent => false,
            Players::KeepUp => true,
            Players::Saturated { .. } => matches!(tabs, Tabs::OneIsFluent),
        };
        self.seen.take_if(|it| match it.is_confirmed {
            true => it.last + COUNTS_FOR <= now && !is_lowered,
            false => it.last + COUNTS_FOR <= now || is_refuted,
        });
        let (players, to_players) = match self.players {
            Players::Absent => (0, 0.0),
            Players::KeepUp => return,
            Players::Saturated {
                addresses,
                carried_bits_per_s,
                ..
            } => (addresses, carried_bits_per_s as f64 / 8.0),
        };
        let (viewers, carried) = match tabs {
            Tabs::OneLags(to_tab) => (players + 1, to_players + to_tab),
            Tabs::OneQueues(to_tab) if players > 0 => (players + 1, to_players + to_tab),
            Tabs::Absent if players > 0 => (players, to_players),
            _ => return,
        };
        let is_certain = matches!(tabs, Tabs::Absent) && self.are_all_players_behind();
        let seen = self.seen.get_or_insert(Seen {
            first: now,
            last: now,
            carried,
            is_of_several: false,
            is_confirmed: false,
        });
        // Players that are behind have been measured for seconds.
        let kept = if is_certain { 0.0 } else { PEAK_KEPT };
        seen.carried = carried.max(kept * seen.carried);
        (seen.last, seen.is_of_several) = (now, viewers > 1);
        seen.is_confirmed &= seen.is_of_several;
    }

    /// The uplink has not carried those that lag.
    pub fn note_overload(&mut self) {
        if let Some(seen) = &mut self.seen {
            seen.is_confirmed |= seen.is_of_several;
        }
    }

    /// What this share of the capacity leaves for tabs, if the lag has lasted so long. It is negative if players lack upload.
    pub fn for_tabs(&self, now: Time, share: f64, lasted: Duration) -> Option<f64> {
        let seen = self
            .seen
            .filter(|it| it.is_confirmed || it.first + lasted <= it.last)?;
        let aged = (AGEING * now.since(seen.last + TRUST).as_secs_f64()).exp();
        Some(share * aged * seen.carried - self.for_players)
    }

    pub fn is_any_player_behind(&self) -> bool {
        matches!(self.players, Players::Saturated { behind: 1.., .. })
    }

    pub fn are_all_players_behind(&self) -> bool {
        matches!(self.players, Players::Saturated { addresses, behind, .. } if behind >= addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::at;

    #[test]
    fn a_burst_does_not_hide_a_lag_and_a_player_that_keeps_up_ends_it() {
        let mut lag = CommonLag::default();
        for (plan, carried) in (0..).zip([9e5].into_iter().chain([5e5; 8])) {
            lag.measure(at(250 * plan), Tabs::OneLags(carried), false);
        }
        assert_eq!(lag.for_tabs(at(2250), 1.0, Duration::ZERO), Some(5e5));
        lag.players = Players::KeepUp;
        lag.measure(at(2250), Tabs::OneLags(5e5), false);
        assert_eq!(lag.for_tabs(at(2250), 1.0, Duration::ZERO), None);
    }

    #[test]
    fn an_earlier_peak_counts_until_all_players_are_behind() {
        let mut lag = CommonLag::default();
        let capacities = [(8, 0), (4, 1), (4, 2)].map(|(mbits, behind)| {
            lag.players = Players::Saturated {
                addresses: 2,
                carried_bits_per_s: mbits * 1_000_000,
                behind,
            };
            lag.measure(at(0), Tabs::Absent, false);
            lag.for_tabs(at(0), 1.0, Duration::ZERO)
        });
        assert_eq!(capacities, [1e6, 9e5, 5e5].map(Some));
    }

    #[test]
    fn only_an_overload_of_several_viewers_counts_while_the_rate_is_lowered() {
        for (addresses, is_lowered, counts) in
            [(2, true, true), (1, true, false), (2, false, false)]
        {
            let players = Players::Saturated {
                addresses,
                carried_bits_per_s: 8_000_000,
                behind: 1,
            };
            let mut lag = CommonLag {
                players,
                ..CommonLag::default()
            };
            lag.measure(at(0), Tabs::Absent, false);
            lag.note_overload();
            lag.players = Players::KeepUp;
            lag.measure(at(20_000), Tabs::Absent, is_lowered);
            let capacity = lag.for_tabs(at(20_000), 1.0, Duration::from_secs(1));
            assert_eq!(capacity, counts.then_some(1e6), "{addresses}, {is_lowered}");
            // What a single viewer carries afterwards may be its downlink.
            lag.players = Players::Absent;
            lag.measure(at(21_000), Tabs::OneLags(1e5), true);
            lag.measure(at(31_000), Tabs::OneIsFluent, true);
            assert_eq!(lag.for_tabs(at(31_000), 1.0, Duration::ZERO), None);
        }
    }
}
