//! The stream that a source gives its own tabs and players: the one that it publishes, or the same [at a lower rate](crate::media::ingest::lowering).
//!
//! Its segments have the numbers of the stream's. Peers, recordings and `/live.ts` never get them.

use super::player::{Channel, Player, Window};
use crate::media::ingest::lowering::Lowering;
use hamlet_overlay::{base::identity::Ed25519Signer, io::Segment};
use std::{fmt, sync::Arc, time::Duration};

/// How a source adapts its rate.
pub(crate) struct Settings {
    pub lowering: Arc<Lowering>,
    pub floor_bits_per_s: u64,
    /// Signs the segments for tabs.
    pub signer: Ed25519Signer,
}

/// The stream for a source's own viewers.
pub(crate) struct Adaptive {
    pub settings: Settings,
    pub(super) segments: Channel<Segment>,
}

impl fmt::Debug for Adaptive {
    /// Leaves the secret out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adaptive").finish_non_exhaustive()
    }
}

impl Adaptive {
    pub(super) fn begin(stream: &Channel<Segment>, settings: Settings) -> Arc<Adaptive> {
        let adaptive = Arc::new(Adaptive {
            settings,
            segments: Channel::default(),
        });
        let player = Player::new(stream, Duration::MAX, None);
        crate::tasks::spawn_vital("adaptive rate", adaptive.clone().run(player));
        adaptive
    }

    /// The rate of the newest segment, if that was encoded anew.
    pub fn lowered(&self) -> Option<u64> {
        self.settings.lowering.lowered()
    }

    async fn run(self: Arc<Self>, mut player: Player) {
        let mut lowering = self.settings.lowering.begin();
        while let Some(played) = player.next().await {
            if player.is_anew() {
                lowering.forget();
                self.segments.send_modify(Window::end_show);
            }
            let segment = lowering.next(played.piece, played.came.into()).await;
            self.segments
                .send_modify(|it| it.push(segment, played.came));
        }
        self.segments.send_modify(Window::end);
    }
}
