//! The stream that a source gives its own tabs and players: the one that it publishes, or the same [at a lower rate](crate::ingest::lowering).
//!
//! Its segments have the numbers of the stream's. Peers, recordings and `/live.ts` never get them.

use super::player::{Channel, Player, Window};
use crate::ingest::lowering::Lowering;
use hamlet_overlay::{base::identity::Ed25519Signer, io::Segment};
use std::{fmt, sync::Arc, time::Duration};

/// How a source adapts its rate.
pub struct Settings {
    pub lowering: Arc<Lowering>,
    pub floor_bits_per_s: u64,
    /// Signs the segments for tabs.
    pub signer: Ed25519Signer,
}

/// The stream for a source's own viewers.
pub struct Adaptive {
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
        hamlet_base::tasks::spawn_vital("adaptive rate", adaptive.clone().run(player));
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingest::lowering::tests::{AUDIO, VIDEO, cut, noise};
    use hamlet_media::ts::packet::Packet;
    use std::time::Instant;

    fn packets(payload: &[u8]) -> impl Iterator<Item = Packet> {
        let all = payload.as_chunks().0.iter();
        all.filter_map(|it| Packet::new(*it))
    }

    #[tokio::test]
    #[ignore = "needs ffmpeg"]
    async fn audio_that_waits_for_ffmpeg_leaves_neither_in_the_next_show_nor_after_a_withdrawal() {
        let ends: [fn(&mut Window<Segment>); 2] =
            [Window::end_show, |it| it.withdraw(Instant::now())];
        let film = noise(20).await;
        for end in ends {
            let lowering = Lowering::new("viewers", "ffmpeg".into(), Default::default());
            let settings = Settings {
                lowering: lowering.clone(),
                floor_bits_per_s: 0,
                signer: Ed25519Signer::from_secret(&[1; 32]),
            };
            let stream = Channel::default();
            let adaptive = Adaptive::begin(&stream, settings);
            let (mut player, mut number) = (Player::after(&adaptive.segments, 0), 0);
            // Returns the number of audio packets that go in, and of those that come out.
            let mut pass = async |payload: Vec<u8>, random_access| {
                let audio =
                    |payload: &[u8]| packets(payload).filter(|it| it.pid() == AUDIO).count();
                let sent = audio(&payload);
                number += 1;
                let segment = Segment {
                    stream: 0,
                    number,
                    payload: vec![payload.into()],
                    random_access,
                    discontinuity: false,
                    cut_unix_ms: 0,
                };
                stream.send_modify(|it| it.push(segment.into(), Instant::now()));
                (
                    sent,
                    audio(&player.next().await.unwrap().piece.payload.concat()),
                )
            };
            lowering.want(Some(550_000));
            let mut cuts = cut(film.clone());
            let mut first = cuts.recv().await.unwrap();
            while !first.random_access {
                first = cuts.recv().await.unwrap();
            }
            pass(first.payload.to_vec(), true).await;
            while adaptive.lowered().is_none() {
                let cut = cuts.recv().await.unwrap();
                pass(cut.payload.into(), cut.random_access).await;
            }
            // The screen stands still, and the speaker goes on.
            for _ in 0..4 {
                let cut = cuts.recv().await.unwrap();
                let others = packets(&cut.payload).filter(|it| it.pid() != VIDEO);
                pass(others.flat_map(|it| *it.bytes()).collect(), false).await;
            }
            stream.send_modify(end);
            lowering.want(None);
            let (sent, played) = pass(first.payload.into(), true).await;
            assert_eq!(played, sent);
        }
    }
}
