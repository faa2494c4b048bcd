//! A stream for tabs that verify it: each segment as its signed header and its shards with their Merkle paths.

use super::player::{Channel, Piece, Player, Window};
use crate::driver::PeerHandle;
use hamlet_overlay::{base::coding::Coder, io::Segment};
use hamlet_tabs::coded::Coded;
use std::{sync::Arc, time::Duration};

/// A segment as tabs get it.
#[derive(Debug)]
pub(crate) struct Proven {
    pub coded: Coded,
    /// The length of its payload.
    pub bytes: usize,
    random_access: bool,
}

impl Piece for Proven {
    fn number(&self) -> u64 {
        self.coded.number
    }

    fn len(&self) -> usize {
        self.bytes
    }

    fn random_access(&self) -> bool {
        self.random_access
    }

    fn discontinuity(&self) -> bool {
        false
    }
}

/// Proves the segments of a stream from the oldest on, until it ends.
pub(super) fn begin(segments: &Channel<Segment>, handle: PeerHandle) -> Channel<Proven> {
    let (proven, mut player) = (
        Channel::default(),
        Player::new(segments, Duration::MAX, None),
    );
    let channel = proven.clone();
    let parameters = *handle.network().parameters();
    tokio::spawn(async move {
        let coder = Coder::new(parameters.k, parameters.n);
        while let (Some(played), Ok(coder)) = (player.next().await, &coder) {
            let segment = played.piece;
            // The peer forgets segments sooner than players do.
            if let Ok(Some(claim)) = handle.claim(segment.stream, segment.number).await {
                let next = Arc::new(Proven {
                    coded: Coded::new(claim, &segment.payload.concat(), coder),
                    bytes: segment.len(),
                    random_access: segment.random_access,
                });
                proven.send_modify(|window| window.push(next, played.came));
            }
        }
        proven.send_modify(Window::end);
    });
    channel
}
