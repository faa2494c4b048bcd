//! The cycles that link the clusters, and how they change.
//!
//! Nobody holds a whole cycle. On each one a cluster has a [link](Link) to the cluster before it and to the one after
//! it, and follows their epochs. Only a cluster itself announces its [changes](Change), each bound to one of its
//! epochs: it splits, it leaves, another cluster now lies after it, or it moves to the place where it was taken in. A
//! link names the epoch up to which it has followed a cluster. Each later change moves the link on, to a cluster in
//! between or to the one beyond. So changes at the same time fit together, in whatever order others hear of them.

use serde::{Deserialize, Serialize};

/// The place of a cluster on one cycle: its two sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Place<T = u64> {
    /// The cluster before it.
    pub before: T,
    /// The cluster after it.
    pub after: T,
}

/// One side of a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Side {
    /// Towards the cluster before.
    Before,
    /// Towards the cluster after.
    After,
}

impl Side {
    pub(super) fn other(self) -> Side {
        match self {
            Side::Before => Side::After,
            Side::After => Side::Before,
        }
    }

    /// The side that a set of cycles names for this one: before, if the cycle is in the set.
    fn of(cycles: u8, cycle: usize) -> Side {
        match is_among(cycles, cycle) {
            true => Side::Before,
            false => Side::After,
        }
    }
}

/// Whether a cycle is in a set of cycles, which has a bit for each.
pub(super) fn is_among(cycles: u8, cycle: usize) -> bool {
    cycles.checked_shr(cycle as u32).unwrap_or(0) & 1 == 1
}

impl<T> Place<T> {
    /// The cluster on this side.
    pub fn on(&self, side: Side) -> &T {
        match side {
            Side::Before => &self.before,
            Side::After => &self.after,
        }
    }

    pub(super) fn on_mut(&mut self, side: Side) -> &mut T {
        match side {
            Side::Before => &mut self.before,
            Side::After => &mut self.after,
        }
    }
}

/// A link to the cluster on one side of a place, as far as it has been followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Link {
    /// The cluster.
    pub cluster: u64,
    /// The newest of its epochs that the link has followed.
    pub epoch: u64,
    /// Whether it leads to the place where the cluster was taken in, not to the one where it began. For a while the
    /// cluster has both.
    pub moved: bool,
}

/// How a cluster splits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// The cluster that continues.
    pub old: u64,
    /// The new cluster.
    pub new: u64,
    /// The cycles on which the new one lies before the old one, not after it.
    pub before: u8,
    /// The cycles on which the old one has moved.
    pub moved: u8,
    /// For each cycle the cluster on one side of the old one, which is to take the new one in on another
    /// cycle. It is the old cluster itself if that was alone there.
    pub hosts: Vec<Host>,
}

/// A neighbour of a cluster that splits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// The side.
    pub side: Side,
    /// The cluster there.
    pub link: Link,
}

impl Split {
    /// On which side of the old cluster the new one lies.
    pub(super) fn side(&self, cycle: usize) -> Side {
        Side::of(self.before, cycle)
    }
}

/// The cycle on which a cluster takes in its neighbour's offspring if they were neighbours on `cycle`. It is another
/// one, so that clusters that began side by side do not stay together.
pub(super) fn guests_go_to(cycle: usize, cycles: usize) -> usize {
    (cycle + 1) % cycles.max(1)
}

/// A change that a cluster makes with one of its epochs. It may make several, in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// It splits.
    Splits(Split),
    /// It leaves every cycle.
    Leaves {
        /// Its places until then.
        places: Vec<Place<Link>>,
        /// Its share of the network.
        share: u64,
    },
    /// It answers a new cluster whose host it is.
    Takes {
        /// The new cluster, at its place here.
        guest: Link,
        /// The cycle of that place.
        cycle: u8,
        /// Whether this cluster has moved on that cycle.
        moved: bool,
        /// The cluster that lay after this one; the guest goes in between. `None` if it is not taken in.
        beyond: Option<Link>,
    },
    /// It moves to the place where it was taken in.
    Moves {
        /// The cycle.
        cycle: u8,
        /// Its place until then.
        from: Place<Link>,
    },
}

impl Change {
    /// The clusters that it names, apart from a new one.
    pub fn links(&self) -> Vec<Link> {
        let of = |place: &Place<Link>| [place.before, place.after];
        match self {
            Change::Splits(_) | Change::Takes { beyond: None, .. } => Vec::new(),
            Change::Leaves { places, .. } => places.iter().flat_map(of).collect(),
            Change::Moves { from, .. } => of(from).to_vec(),
            Change::Takes {
                guest,
                beyond: Some(beyond),
                ..
            } => vec![*guest, *beyond],
        }
    }
}

impl Link {
    /// Where the link leads after the next epoch of its cluster, which makes these changes.
    #[must_use]
    pub fn next(self, cycle: usize, side: Side, changes: &[Change]) -> Link {
        let mut led = changes
            .iter()
            .filter_map(|change| self.led(cycle, side, change));
        led.next().unwrap_or(Link {
            epoch: self.epoch.saturating_add(1),
            ..self
        })
    }

    /// Where one change moves the link, if it does.
    fn led(self, cycle: usize, side: Side, change: &Change) -> Option<Link> {
        match change {
            // The new cluster lies in between.
            Change::Splits(split) => {
                let is_between =
                    split.side(cycle) == side.other() && is_among(split.moved, cycle) == self.moved;
                is_between.then_some(Link {
                    cluster: split.new,
                    epoch: 0,
                    moved: false,
                })
            }
            Change::Leaves { places, .. } => places.get(cycle).map(|place| *place.on(side)),
            Change::Takes {
                guest,
                cycle: on,
                moved,
                beyond,
            } => {
                let is_between =
                    usize::from(*on) == cycle && side == Side::Before && *moved == self.moved;
                (is_between && beyond.is_some()).then_some(*guest)
            }
            Change::Moves { cycle: on, from } => {
                let is_gone = usize::from(*on) == cycle && !self.moved;
                is_gone.then_some(*from.on(side))
            }
        }
    }

    /// The new cluster that splits off with the next epoch, and its future host, if that is at this end of the link.
    pub(super) fn guest(self, cycle: usize, side: Side, changes: &[Change]) -> Option<(u64, Host)> {
        for change in changes {
            if let Change::Splits(split) = change {
                let host = split.hosts.get(cycle)?;
                let is_here =
                    host.side == side.other() && is_among(split.moved, cycle) == self.moved;
                return is_here.then_some((split.new, *host));
            }
            if self.led(cycle, side, change).is_some() {
                return None;
            }
        }
        None
    }
}
