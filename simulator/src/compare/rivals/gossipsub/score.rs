//! The peer score of gossipsub 1.1. The specification leaves its weights to the application; these suit one steady stream.

use hamlet_overlay::base::time::{Duration, Time};

/// Below this score a peer gets no gossip, and its gossip is ignored.
pub const GOSSIP_THRESHOLD: f64 = -10.0;
/// Below this score everything from a peer is ignored.
pub const GRAYLIST_THRESHOLD: f64 = -80.0;
/// A mesh whose median score is below this is improved by opportunistic grafting.
pub const OPPORTUNISTIC_THRESHOLD: f64 = 5.0;

/// For how long a peer is in the mesh before it has to deliver.
const ACTIVATION: Duration = Duration::from_secs(5);
/// The decaying count of deliveries that a mesh peer has to keep up.
const DELIVERIES_EXPECTED: f64 = 1.0;
/// The most deliveries that are remembered.
const DELIVERIES_CAP: f64 = 40.0;
/// The shares of deliveries and of penalties that remain after a second.
const DECAY: (f64, f64) = (0.9, 0.99);

/// The counters that one peer keeps of another, with their names in the specification.
#[derive(Default)]
pub struct Score {
    /// P1: since when it is in the mesh, if it is.
    pub in_mesh_since: Option<Time>,
    /// P2.
    first_deliveries: f64,
    /// P3.
    mesh_deliveries: f64,
    /// P3b.
    mesh_failures: f64,
    /// P4.
    pub invalid_messages: f64,
    /// P7: broken promises of IHAVE.
    pub misbehaviour: f64,
}

impl Score {
    /// The score; P3 and P3b count only if deliveries are `expected`.
    pub fn value(&self, now: Time, expected: bool) -> f64 {
        let in_mesh = self
            .in_mesh_since
            .map_or(0.0, |since| now.since(since).as_secs_f64());
        let deficit = match expected {
            true => self.deficit(now).powi(2) + self.mesh_failures,
            false => 0.0,
        };
        (0.01 * in_mesh).min(1.0) + self.first_deliveries
            - 5.0 * deficit
            - 100.0 * self.invalid_messages.powi(2)
            - 10.0 * self.misbehaviour.powi(2)
    }

    fn deficit(&self, now: Time) -> f64 {
        match self.in_mesh_since {
            Some(since) if now.since(since) >= ACTIVATION => {
                (DELIVERIES_EXPECTED - self.mesh_deliveries).max(0.0)
            }
            _ => 0.0,
        }
    }

    /// It delivered a valid message, first or as a duplicate.
    pub fn delivered(&mut self, is_first: bool) {
        if is_first {
            self.first_deliveries = (self.first_deliveries + 1.0).min(DELIVERIES_CAP);
        }
        if self.in_mesh_since.is_some() {
            self.mesh_deliveries = (self.mesh_deliveries + 1.0).min(DELIVERIES_CAP);
        }
    }

    /// It leaves the mesh, and a deficit sticks to it.
    pub fn pruned(&mut self, now: Time) {
        self.mesh_failures += self.deficit(now).powi(2);
        self.in_mesh_since = None;
    }

    pub fn decay(&mut self, elapsed: Duration) {
        let remains = |each_second: f64| libm::pow(each_second, elapsed.as_secs_f64());
        let (deliveries, penalties) = (remains(DECAY.0), remains(DECAY.1));
        self.first_deliveries *= deliveries;
        self.mesh_deliveries *= deliveries;
        for penalty in [
            &mut self.mesh_failures,
            &mut self.invalid_messages,
            &mut self.misbehaviour,
        ] {
            *penalty = Some(*penalty * penalties)
                .filter(|left| *left > 0.01)
                .unwrap_or(0.0);
        }
    }

    /// Forgives what it has not delivered: there was nothing to deliver.
    pub fn excuse(&mut self) {
        self.mesh_deliveries = self.mesh_deliveries.max(2.0 * DELIVERIES_EXPECTED);
    }
}
