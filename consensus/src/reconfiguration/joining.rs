//! **Start-state fetch**: a new member downloads the initial state of its epoch from one peer at a time. It trusts none of
//! them: every piece is verified against the transition.

use super::transition::{Tag, tag};
use crate::{
    epoch::Epoch,
    hash::{Domain, Hash},
    identity::PeerId,
    log::state_root,
    message::MAX_PIECES,
    mutant::Mutant,
    reconfiguration::message::Transfer,
    time::Time,
};
use bytes::Bytes;
use std::{sync::Arc, time::Duration};

/// A state that is being fetched.
#[derive(Clone, Debug)]
pub(super) struct Joining {
    pub epoch: Arc<Epoch>,
    /// Peers that may have it: members of the epoch before, and of this one.
    candidates: Vec<PeerId>,
    /// Counts the peers asked so far.
    turn: usize,
    asked: Option<Time>,
    /// Questions since the last answer in time.
    vain: usize,
    pieces: Vec<Hash>,
    bytes: Vec<u8>,
    count: usize,
}

impl Joining {
    pub fn new(epoch: Arc<Epoch>, before: &Epoch, me: PeerId, told_by: Option<PeerId>) -> Joining {
        let old = before.members().iter();
        let old = old.filter(|_| !epoch.mutants.has(Mutant::FetchFromNewOnly));
        let new = epoch.members().iter();
        let mut candidates: Vec<PeerId> = old.chain(new).copied().collect();
        candidates.sort();
        candidates.dedup();
        candidates.retain(|peer| *peer != me);
        // The peer that told of the transition mostly has the state. Otherwise newcomers begin with different peers.
        let first = told_by.and_then(|by| candidates.iter().position(|peer| *peer == by));
        Joining {
            turn: first.unwrap_or(usize::from(me.0[0])),
            candidates,
            asked: None,
            vain: 0,
            pieces: Vec::new(),
            bytes: Vec::new(),
            count: 0,
            epoch,
        }
    }

    fn name(&self) -> Tag {
        tag(&self.epoch)
    }

    fn candidate(&self) -> Option<PeerId> {
        let place = self.turn.checked_rem(self.candidates.len())?;
        self.candidates.get(place).copied()
    }

    /// When the next request is due. The timeout doubles once all peers were asked in vain. Late responses to earlier
    /// requests still count.
    pub fn due(&self, timeout: Duration) -> Time {
        let rounds = self.vain.checked_div(self.candidates.len()).unwrap_or(0);
        let timeout = timeout * (1 << rounds.min(6));
        self.asked.map_or(Time::ZERO, |asked| asked + timeout)
    }

    /// If the last request has timed out, the request to send to the next peer.
    pub fn ask(&mut self, now: Time, timeout: Duration) -> Option<(PeerId, Transfer)> {
        if now < self.due(timeout) {
            return None;
        }
        if self.asked.is_some() {
            self.turn = self.turn.wrapping_add(1);
            self.vain += 1;
        }
        self.question(now)
    }

    fn question(&mut self, now: Time) -> Option<(PeerId, Transfer)> {
        self.asked = Some(now);
        let question = match self.pieces.is_empty() {
            true => Transfer::FetchStart(self.name()),
            false => Transfer::FetchPiece(self.name(), self.count as u32),
        };
        self.candidate().map(|peer| (peer, question))
    }

    /// Handles the hashes of the pieces. Returns the next request if they are valid.
    pub fn on_pieces(
        &mut self,
        now: Time,
        from: PeerId,
        pieces: Vec<Hash>,
    ) -> Option<(PeerId, Transfer)> {
        let start = self.epoch.start();
        let right =
            state_root(&pieces) == start.state || self.epoch.mutants.has(Mutant::TrustStart);
        let bounded = (1..=MAX_PIECES).contains(&pieces.len());
        let expected = self.candidates.contains(&from) && self.pieces.is_empty();
        if !expected || !right || !bounded {
            return None;
        }
        self.pieces = pieces;
        self.vain = 0;
        self.question(now)
    }

    /// Handles a piece. If it is valid, returns the next request, or the whole state after the last piece.
    pub fn on_piece(&mut self, now: Time, from: PeerId, index: u32, bytes: &Bytes) -> Progress {
        let expected = self.pieces.get(self.count);
        let right = expected == Some(&Domain::Piece.hash(bytes))
            || expected.is_some() && self.epoch.mutants.has(Mutant::TrustStart);
        if !self.candidates.contains(&from) || index as usize != self.count || !right {
            return Progress::None;
        }
        self.bytes.extend_from_slice(bytes);
        self.count += 1;
        self.vain = 0;
        if self.count < self.pieces.len() {
            return self.question(now).map_or(Progress::None, Progress::Ask);
        }
        Progress::Done(std::mem::take(&mut self.bytes).into())
    }
}

/// The result of a piece.
pub(super) enum Progress {
    None,
    Ask((PeerId, Transfer)),
    Done(Bytes),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::epoch::{EpochConfig, EpochStart, Terms};

    /// On links slower than the time that an answer gets, every answer comes after the next peer was asked.
    #[test]
    fn an_answer_that_comes_late_is_as_good() {
        let state = Bytes::from_static(b"state");
        let pieces = vec![Domain::Piece.hash(&state)];
        let found = |number, start| {
            let config = EpochConfig {
                cluster: Hash([2; 32]),
                number,
                terms: Terms::default(),
                members: (0..4).map(|member| PeerId([member; 32])).collect(),
                context: Bytes::new(),
            };
            config.found(Hash([1; 32]), start).unwrap()
        };
        let start = EpochStart {
            height: 1,
            state: state_root(&pieces),
        };
        let (before, epoch) = (found(0, EpochStart::default()), found(1, start));
        let mut joining = Joining::new(Arc::new(epoch), &before, PeerId([0; 32]), None);
        let timeout = Duration::from_secs(1);
        let (first, _) = joining.ask(Time::ZERO, timeout).unwrap();
        let late = Time::ZERO + timeout;
        let (second, _) = joining.ask(late, timeout).unwrap();
        assert_ne!(first, second);
        assert!(joining.on_pieces(late, first, pieces).is_some());
        let done = joining.on_piece(late, first, 0, &state);
        assert!(matches!(done, Progress::Done(all) if all == state));
    }
}
