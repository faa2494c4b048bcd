//! The path to one viewer, which is a tab or a player, and what all paths show together. Rates are in bytes per second.

use super::{Encoder, Player};
use crate::stream::Rendition;
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::BTreeMap;

/// A path with a shorter queue has none to speak of.
pub(crate) const FLUENT: Duration = Duration::from_millis(40);

/// A player's path is saturated if it carries less than this multiple of what is played. Pacing allows more than that.
pub(super) const PLAYER_HEADROOM: f64 = 1.1;

/// A tab has found its relays after this time, if there are any.
pub(super) const PAIRS_WITHIN: Duration = Duration::from_secs(6);

/// What is measured of a path.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Reading {
    pub(crate) queue: Duration,
    /// Whether it carries less than it is offered, and whether it carries at least no more.
    pub(crate) lags: bool,
    pub(crate) is_saturated: bool,
    /// Whether it surely crosses the uplink, and has been without a queue for a while.
    pub(crate) is_fluent: bool,
    /// What it carries; never more than was sent, whatever the viewer claims.
    pub(crate) bytes_per_s: f64,
    /// The rate of a player's downloads while they run.
    pub(crate) fetches: Option<f64>,
}

/// What the controller decides for a viewer.
#[derive(Clone, Copy, Default)]
pub(crate) struct Place {
    /// Whether it gets only the stripes of which it is a root.
    pub waits: bool,
    /// Whether what is queued for it is dropped.
    pub yields: bool,
    /// Where it belongs, if its rate adapts.
    pub rendition: Option<Rendition>,
    pub padding: f64,
    /// Whether it is to run a [helper](super::helpers).
    pub helps: bool,
    /// What its line carries, if that holds it back.
    pub line: Option<f64>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Path {
    /// `None` for a player.
    pub tab: Option<u64>,
    /// The number of a player that can be moved.
    pub player: Option<u64>,
    /// Stands for its public address.
    pub address: Option<u64>,
    pub joined: Time,
    pub reading: Option<Reading>,
    /// What it carries while it is too new to be read.
    pub unread: f64,
    /// Whether it is a tab's that crosses the uplink, and whose viewer does not save data.
    pub takes_padding: bool,
    /// What its line carries, if the tab has just said so or the player lags.
    pub report: Option<f64>,
    /// Whether it is a player's whose downloads are too slow for the top rendition.
    pub fetches_slowly: bool,
    /// The rendition that it gets, and the one that its viewer has chosen.
    pub rendition: Option<Rendition>,
    pub pinned: Option<Rendition>,
    pub is_helper: bool,
    /// The rate of the best rendition or quality, if there is a choice.
    pub best: Option<f64>,
    /// The rate of its stream, and the shares of that which the node sends while it is served and while it waits.
    pub stream: f64,
    pub served_share: f64,
    pub root_share: f64,
    /// Since when it has lacked relays.
    pub lacks_since: Option<Time>,
    /// Whether it plays without the node, and whether it does so in an audience that needs no headers from the node.
    pub is_carried: bool,
    pub is_among_many: bool,
    /// Whether it cannot count on relays, and whether it rejects some that serve others.
    pub needs_node: bool,
    pub rejects_relays: bool,
    /// The upload that it gives to other tabs.
    pub offered: f64,
    pub place: Place,
}

impl Path {
    pub(super) fn of_player(player: &Player, encoder: Option<Encoder>) -> Path {
        let rendition = if player.is_low {
            Rendition::Low
        } else {
            Rendition::Top
        };
        let needed = encoder.map(|it| PLAYER_HEADROOM * it.top() as f64 / 8.0);
        let fetches = player.reading.and_then(|it| it.fetches);
        Path {
            player: player.number,
            address: player.address,
            reading: player.reading,
            report: player.reading.filter(|it| it.lags).map(|it| it.bytes_per_s),
            fetches_slowly: fetches.is_some() && fetches < needed,
            rendition: encoder.and(Some(rendition)),
            best: encoder.map(|it| it.own_bits_per_s as f64 / 8.0),
            stream: player.bits_per_s as f64 / 8.0,
            served_share: 1.0,
            needs_node: true,
            place: Place {
                waits: player.waits,
                ..Place::default()
            },
            ..Path::default()
        }
    }

    /// What serving it adds to its cost.
    pub fn extra(&self) -> f64 {
        self.stream * (self.served_share - self.root_share)
    }

    pub fn cost(&self) -> f64 {
        self.stream
            * if self.place.waits {
                self.root_share
            } else {
                self.served_share
            }
    }

    /// Whether it lacks relays, and may still be about to find them.
    pub fn is_pairing(&self, now: Time) -> bool {
        self.lacks_since.is_some_and(|it| now < it + PAIRS_WITHIN)
    }

    pub fn starves(&self) -> bool {
        self.place.waits && !self.is_carried
    }
}

/// Returns how often the address of a path is among these.
pub(super) fn neighbours(addresses: Vec<Option<u64>>) -> impl Fn(&Path) -> f64 {
    let mut counts: BTreeMap<u64, f64> = BTreeMap::new();
    for address in addresses.into_iter().flatten() {
        *counts.entry(address).or_default() += 1.0;
    }
    move |path| *path.address.and_then(|it| counts.get(&it)).unwrap_or(&1.0)
}

/// The number of addresses that are held back by this measure, if that shows a bottleneck which these paths share. Most have to be,
/// so neither one bad line nor a minority's false reports show one.
pub(super) fn held_back<'a>(
    paths: impl Iterator<Item = &'a Path> + Clone,
    is_held: impl Fn(&Reading) -> bool,
) -> Option<f64> {
    let paths = paths.filter(|it| it.reading.is_some());
    let neighbours = neighbours(paths.clone().map(|it| it.address).collect());
    let sum = |of: &dyn Fn(&Reading) -> f64| -> f64 {
        let votes = paths
            .clone()
            .filter_map(|it| Some(of(&it.reading?) / neighbours(it)));
        votes.sum()
    };
    let (all, held) = (sum(&|_| 1.0), sum(&|it| is_held(it).into()));
    // Under fair queuing, a congested uplink delays only the paths that want more than their share.
    let share = sum(&|it| it.bytes_per_s * f64::from(is_held(it))) / held;
    let faster = sum(&|it| (it.is_fluent && it.bytes_per_s > share).into());
    (2.0 * held > all && 3.0 * faster < all).then_some(held)
}
