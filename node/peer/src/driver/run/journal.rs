//! Hands a peer's writes to its journal, and goes on without agreement when the disk fails.

use super::{Driver, SOON};
use crate::{
    driver::{Opened, outage::Outage},
    storage::journal::{Done, Job},
};
use hamlet_overlay::{
    io::Input,
    network::view::{SegmentNumber, StreamNumber},
};
use hamlet_transport::{Parcel, Transport};

impl<T: Transport> Driver<T> {
    /// Handles a result of the agreement thread.
    pub(super) fn carried_out(&mut self, done: Done) {
        match done {
            Done::Send { .. } if !self.votes => {}
            Done::Send { to, frame, class } => {
                let parcel = Parcel {
                    frame,
                    class,
                    stream: None,
                    segment: SegmentNumber::MAX,
                };
                self.transport.send(&to, parcel);
            }
            Done::Checked(name, verdict) => self.input(Input::Checked(name, verdict)),
            Done::Failed(error) => self.leave_agreement(&error),
        }
    }

    /// Hands a job to the agreement thread, if there is one.
    pub(super) fn hand_over(&mut self, job: Job) {
        let Some(worker) = &mut self.made.worker else {
            return;
        };
        if let Err(stuck) = worker.carry_out(job) {
            match worker.failure() {
                Some(error) => self.leave_agreement(&error),
                None => self.leave_agreement(&stuck),
            }
        }
    }

    /// Takes the peer out of agreement: it may say nothing there that is not on disk first.
    fn leave_agreement(&mut self, why: &dyn std::error::Error) {
        tracing::error!(
            "this peer takes no part in its cluster's agreement until its journal can be written again: {why}"
        );
        self.made.peer.leave_agreement();
        self.made.worker = None;
        let now = self.clock.now();
        let soon = self.returned.is_some_and(|at| now.since(at) < SOON);
        let path = self.origin.config.journal.clone();
        self.outage = path.map(|path| Outage::begin(why.to_string(), path, soon));
    }

    /// Begins the peer anew, as in a new process, now that the journal can be used again.
    pub(super) fn begin_anew(&mut self, opened: Opened) {
        self.outage = None;
        self.returned = Some(self.clock.now());
        self.made = match self.origin.make_anew(opened, self.publish_from) {
            Ok(made) => made,
            Err(error) => return self.leave_agreement(&error),
        };
        tracing::info!("this peer takes part in its cluster's agreement again");
        self.tell_term();
        self.connected.clear();
        self.reach.forget_told();
        self.made.peer.measure_uplink(self.uplink.measured);
        for peer in std::mem::take(&mut self.wanted) {
            self.transport.release(peer);
        }
        let readers: Vec<StreamNumber> = self.readers.keys().copied().collect();
        for stream in readers {
            self.input(Input::Subscribe(stream));
        }
        self.drain(self.clock.now());
    }
}
