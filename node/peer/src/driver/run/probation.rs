//! A member whose journal is a copy. The copy may be a backup that lacks later votes, so the member abstains as after a lost disk, and
//! its cluster takes it back with the next epoch.
//!
//! That needs a quorum without it. There is none if its cluster is small or short of members, or if the folders of all were moved. But then the
//! cluster cannot have gone on since the member's last vote either. So if a quorum has been connected for some seconds, and nobody is
//! further than the copy, the member goes on from the copy.

use super::Driver;
use crate::driver::outage::Outage;
use hamlet_overlay::cluster::{AgreementStatus, Part};
use hamlet_transport::Transport;

/// How many looks, a second apart, have to find a quorum connected. A member says every second in which view it is, and is asked in turn which
/// epochs have followed.
const LOOKS: u32 = 4;

/// Where a copied journal ends, and what has been seen of the cluster since.
#[derive(Debug)]
pub(crate) struct Probation {
    term: u64,
    cluster: u64,
    epoch: u64,
    view: u64,
    looks: u32,
}

impl Probation {
    /// For a member that would have this status if it trusted its journal.
    pub fn new(term: u64, copy: &AgreementStatus) -> Probation {
        Probation {
            term,
            cluster: copy.cluster,
            epoch: copy.epoch,
            view: copy.view,
            looks: 0,
        }
    }

    /// Whether the cluster is further than this member's last vote can have brought it: to the next view, or the first of the next epoch.
    fn is_outdated(&self, epoch: u64, view: u64) -> bool {
        (epoch, view) > (self.epoch + 1, 1) || epoch == self.epoch && view > self.view + 1
    }
}

impl<T: Transport> Driver<T> {
    /// Ends the probation, if it can be decided. It is called every second.
    pub(super) fn review_probation(&mut self) {
        let peer = &self.made.peer;
        let Some(mut probation) = self.made.probation.take() else {
            return;
        };
        let is_waiting = |it: &AgreementStatus| {
            it.part == Part::Waiting
                && it.cluster == probation.cluster
                && peer.view().founding.term_tag() == probation.term
        };
        let Some(status) = peer.standing().filter(is_waiting) else {
            return;
        };
        if probation.is_outdated(status.epoch, peer.view_of_others().unwrap_or(0)) {
            return tracing::info!(
                "the cluster has gone on since this copy of the journal was made; this peer votes again from the next epoch on"
            );
        }
        let others = status.members.iter();
        let connected = others.filter(|(it, _)| self.connected.contains(it)).count();
        probation.looks += u32::from(connected + 1 >= status.quorum);
        if probation.looks < LOOKS && status.members.len() > 1 {
            self.made.probation = Some(probation);
            return;
        }
        tracing::info!("no member is further than this copy of the journal, so it is used");
        self.made.peer.leave_agreement();
        let path = self.origin.config.journal.clone();
        let both = path.zip(self.made.worker.take());
        self.outage = both.map(|(path, worker)| Outage::to_trust(path, worker));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_outdated_once_the_cluster_has_finished_a_view_after_it() {
        let copy = Probation {
            term: 0,
            cluster: 0,
            epoch: 5,
            view: 70,
            looks: 0,
        };
        for (epoch, view) in [(4, 900), (5, 0), (5, 71), (6, 0), (6, 1)] {
            assert!(!copy.is_outdated(epoch, view), "{epoch} {view}");
        }
        for (epoch, view) in [(5, 72), (6, 2), (7, 0)] {
            assert!(copy.is_outdated(epoch, view), "{epoch} {view}");
        }
    }
}
