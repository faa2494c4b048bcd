//! What the viewers of one rendition need of the node's uplink. Rates are in bytes per second.
//!
//! No viewer counts for more than one stream, whatever it reports.

use super::path::{PAIRS_WITHIN, Path, neighbours};
use crate::stream::Rendition;
use hamlet_overlay::base::time::Time;

/// The shares of what relays offer that a new rate counts on, and that the present one may take.
const USABLE: f64 = 0.7;
const MOST_USED: f64 = 0.9;
/// The streams that the node sends to roots, and as repairs.
const FOR_ROOTS: f64 = 1.4;
/// A relay learns what it can give by giving, and offers eight streams at most. So at a higher rate it offers this much more.
const GROWTH: f64 = 1.2;
/// The tabs at one address count for no more than all others, but those of a household always do.
const HOUSEHOLD: f64 = 3.0;
/// Newcomers, and tabs without relays, count once they are this share of the audience. Fewer wait for relays, or get the low rendition.
pub(crate) const CROWD: f64 = 0.1;
/// The node serves the newcomers of a smaller audience at once. In a larger one they wait for relays that have room, so that
/// nobody's rate falls for them.
const FEW: f64 = 28.0;

/// Viewers and streams, which may be fractions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Demand {
    /// All viewers, with those that load the page; and whether any gets nothing.
    pub viewers: f64,
    pub starves: bool,
    /// The streams that no relay supplies after the time to find relays, and before it.
    pub unsupplied: f64,
    pub coming: f64,
    players: f64,
    /// What relays offer, at the rate that they have.
    pub offered: f64,
    stream: f64,
}

impl Demand {
    /// That of the viewers that belong in a rendition, and of so many that load the page.
    pub fn of(now: Time, paths: &[Path], rendition: Rendition, loading: usize) -> Demand {
        let paths = paths
            .iter()
            .filter(|it| it.place.rendition == Some(rendition));
        let (all, neighbours) = (
            paths.clone().count() as f64,
            neighbours(paths.clone().map(|it| it.address).collect()),
        );
        let mut demand = Demand {
            viewers: loading as f64,
            coming: loading as f64,
            ..Demand::default()
        };
        for path in paths {
            // Behind a proxy that names no viewers all have one address, and nobody else could be harmed.
            let weight = match all - neighbours(path) {
                others @ 1.0.. if path.tab.is_some() => {
                    (others.max(HOUSEHOLD) / neighbours(path)).min(1.0)
                }
                _ => 1.0,
            };
            demand.viewers += weight;
            demand.offered += path.offered;
            demand.stream = demand.stream.max(path.stream);
            let lacks = weight * (path.served_share - path.root_share);
            demand.starves |= path.starves();
            match path.is_pairing(now) {
                _ if path.is_carried || path.rejects_relays => {}
                _ if path.tab.is_none() => demand.players += 1.0,
                _ if path.starves() && path.joined + PAIRS_WITHIN <= now => {
                    demand.unsupplied += weight
                }
                true => demand.coming += lacks,
                false => demand.unsupplied += lacks,
            }
        }
        demand
    }

    pub fn has_crowd(&self) -> bool {
        self.coming > 2.5 && self.coming >= CROWD * self.viewers
    }

    /// What the node has to send at the present rate.
    pub fn at_present(&self, bits_per_s: u64) -> f64 {
        self.on_node(bits_per_s, 0.0, MOST_USED)
    }

    /// What is planned for a new one, if so many more viewers come.
    pub fn planned(&self, bits_per_s: u64, more: f64) -> f64 {
        self.on_node(bits_per_s, more, USABLE)
    }

    fn on_node(&self, bits_per_s: u64, more: f64, used: f64) -> f64 {
        let (rate, all, coming) = (
            bits_per_s as f64 / 8.0,
            self.viewers + more,
            more + if self.has_crowd() { self.coming } else { 0.0 },
        );
        let relayed = used * self.offered * (rate / self.stream).clamp(1.0, GROWTH) / rate;
        let unsupplied = if self.unsupplied >= CROWD * self.viewers {
            self.unsupplied
        } else {
            0.0
        };
        let at_once = coming * (FEW / self.viewers).powi(2).min(1.0);
        rate * (all - relayed).max(all.min(FOR_ROOTS + self.players + unsupplied + at_once))
    }
}
