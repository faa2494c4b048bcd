//! The renditions that a source gives its own tabs and players. Each is the stream that it publishes, or the same
//! [at a lower rate](crate::ingest::lowering).
//!
//! Their segments have the numbers of the stream's. Peers, recordings and `/live.ts` never get them.

use super::player::{Channel, Player, Window};
use crate::{ingest::lowering::Lowering, show::OVER};
use hamlet_overlay::{base::identity::Ed25519Signer, io::Segment};
use hamlet_tabs::stream::Rendition;
use std::{fmt, sync::Arc, time::Duration};
use tokio::time::timeout;

/// How a source adapts its rate.
pub struct Settings {
    /// Those of the top rendition, and of the low one.
    pub lowerings: [Arc<Lowering>; 2],
    pub floor_bits_per_s: u64,
    /// Signs the segments for tabs.
    pub signer: Ed25519Signer,
}

/// The stream for a source's own viewers.
pub struct Adaptive {
    pub settings: Settings,
    pub(super) segments: [Channel<Segment>; 2],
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
            segments: Default::default(),
        });
        for rendition in [Rendition::Top, Rendition::Low] {
            let player = Player::new(stream, Duration::MAX, None);
            hamlet_base::tasks::spawn_vital(
                "adaptive rate",
                adaptive.clone().run(rendition, player),
            );
        }
        adaptive
    }

    pub fn lowering(&self, rendition: Rendition) -> &Arc<Lowering> {
        &self.settings.lowerings[rendition as usize]
    }

    async fn run(self: Arc<Self>, rendition: Rendition, mut player: Player) {
        let segments = &self.segments[rendition as usize];
        let mut show = None;
        loop {
            let Ok(played) = timeout(OVER, player.next()).await else {
                show = None;
                continue;
            };
            let Some(played) = played else { break };
            if player.is_anew() {
                show = None;
                segments.send_modify(Window::end_show);
            }
            let show = show.get_or_insert_with(|| self.lowering(rendition).begin());
            let segment = show.next(played.piece, played.came.into()).await;
            segments.send_modify(|it| it.push(segment, played.came));
        }
        segments.send_modify(Window::end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingest::{CLIP, ffmpeg::Ffmpeg, lowering::Viewers};
    use std::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn the_work_on_a_show_ends_with_it_and_with_a_withdrawal() {
        let ends: [fn(&mut Window<Segment>); 3] =
            [Window::end_show, |it| it.withdraw(Instant::now()), |_| {}];
        for (end, pause) in ends
            .into_iter()
            .zip([Duration::ZERO, Duration::ZERO, 2 * OVER])
        {
            let lowering = Lowering::new(
                Viewers::TabsAndPlayers,
                Ffmpeg::new("ffmpeg"),
                Default::default(),
            );
            let settings = Settings {
                lowerings: [
                    lowering.clone(),
                    Lowering::new(
                        Viewers::SlowLines,
                        Ffmpeg::new("ffmpeg"),
                        Default::default(),
                    ),
                ],
                floor_bits_per_s: 0,
                signer: Ed25519Signer::from_secret(&[1; 32]),
            };
            let stream = Channel::default();
            let mut player = Player::after(&Adaptive::begin(&stream, settings).segments[0], 0);
            for (number, payload) in (1..).zip(CLIP.chunks(188 * 100).take(16)) {
                if number == 16 {
                    assert!(lowering.own_bits_per_s().is_some());
                    stream.send_modify(end);
                    tokio::time::sleep(pause).await;
                }
                let segment = Segment {
                    stream: 0,
                    number,
                    payload: vec![payload.into()],
                    random_access: true,
                    discontinuity: false,
                    cut_unix_ms: 0,
                };
                stream.send_modify(|it| it.push(segment.into(), Instant::now()));
                player.next().await.unwrap();
            }
            assert_eq!(lowering.own_bits_per_s(), None);
        }
    }
}
