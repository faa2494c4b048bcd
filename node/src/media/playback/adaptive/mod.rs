//! The stream that a source gives its own tabs and players: the encoder's, or the same with its video encoded anew at a lower rate.
//!
//! Its segments have the numbers of the stream's. Peers, recordings and `/live.ts` never get them.
//!
//! * **change**: another rate is wanted → an ffmpeg catches up from the last keyframe, and takes over at a keyframe of its own.
//! * **return**: the stream itself is wanted → it takes over at its next keyframe.
//! * **failure**: ffmpeg is missing, ends or is too slow → the stream itself goes on, and a diagnosis says why.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `original` | what is known of the stream's video, and its segments since the last keyframe |
//! | `encoder` | an ffmpeg for one rate, and its frames |
//! | `splicer` | which frames go into which segment |
//! | `output` | a segment's packets, with unbroken continuity counters |

mod encoder;
mod original;
mod output;
mod splicer;
#[cfg(test)]
mod tests;

use super::{
    arrivals::Arrivals,
    player::{Channel, Player, Window},
};
use crate::diagnosis::{Diagnoses, Diagnosis, Reason};
use encoder::{Encoder, Failure};
use hamlet_overlay::{base::identity::Ed25519Signer, io::Segment};
use original::Original;
use splicer::Splicer;
use std::{
    fmt,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};
use tracing::info;

/// A segment waits this long for ffmpeg. Frames that take longer go into the next.
const ENCODING: Duration = Duration::from_millis(120);
/// After a failure ffmpeg is not tried for this long.
const REST: Duration = Duration::from_secs(60);

/// How a source adapts its rate.
pub(crate) struct Settings {
    pub ffmpeg: PathBuf,
    pub floor_bits_per_s: u64,
    /// Signs the segments for tabs.
    pub signer: Ed25519Signer,
    pub diagnoses: Diagnoses,
}

/// In bits per second; `None` stands for the stream itself.
#[derive(Default)]
struct Rates {
    wanted: Option<u64>,
    sent: Option<u64>,
}

/// The stream for a source's own viewers.
pub(crate) struct Adaptive {
    pub settings: Settings,
    pub(super) segments: Channel<Segment>,
    rates: Mutex<Rates>,
}

impl fmt::Debug for Adaptive {
    /// Leaves the secret out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adaptive").finish_non_exhaustive()
    }
}

impl Adaptive {
    pub(super) fn begin(
        stream: &Channel<Segment>,
        arrivals: Arrivals,
        settings: Settings,
    ) -> Arc<Adaptive> {
        let adaptive = Arc::new(Adaptive {
            settings,
            segments: Channel::default(),
            rates: Mutex::default(),
        });
        let player = Player::new(stream, Duration::MAX, None);
        crate::tasks::spawn_vital("adaptive rate", adaptive.clone().run(player, arrivals));
        adaptive
    }

    /// Asks for a rate in bits per second, or for the stream itself. Returns whether that is news.
    pub fn want(&self, bits_per_s: Option<u64>) -> bool {
        std::mem::replace(&mut self.rates().wanted, bits_per_s) != bits_per_s
    }

    /// The rate of the newest segment, if that was encoded anew.
    pub fn lowered(&self) -> Option<u64> {
        self.rates().sent
    }

    fn rates(&self) -> MutexGuard<'_, Rates> {
        self.rates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run(self: Arc<Self>, mut player: Player, arrivals: Arrivals) {
        let (mut original, mut splicer) = (Original::default(), Splicer::default());
        let mut rests_until = Instant::now();
        while let Some(played) = player.next().await {
            if !original.follows_with(&played.piece) {
                splicer.stop();
            }
            let wanted = self
                .rates()
                .wanted
                .filter(|_| rests_until <= Instant::now());
            let fed = splicer.feed(&played.piece);
            let mut result = fed.and_then(|()| self.steer(&mut splicer, &original, wanted));
            if splicer.is_encoding() {
                sleep_until(Instant::from_std(played.came) + ENCODING).await;
                result = result.and_then(|()| splicer.collect(&original));
            }
            if let Err(failure) = result {
                splicer.stop();
                rests_until = Instant::now() + REST;
                let says = format!(
                    "some viewers may have to wait, since the bit rate cannot be lowered for them: {failure}"
                );
                let diagnosis = Diagnosis::new(Reason::Transcoding, says, failure.remedy());
                self.settings.diagnoses.raise_for(REST, diagnosis);
            }
            let segment = splicer.cut(played.piece, &original);
            self.note_sent(splicer.rate());
            self.segments.send_modify(|window| {
                // It may have been withdrawn while it waited.
                if arrivals.withdrawn() < Some(segment.number) {
                    window.push(segment, played.came);
                }
            });
        }
        self.segments.send_modify(Window::end);
    }

    fn steer(
        &self,
        splicer: &mut Splicer,
        original: &Original,
        wanted: Option<u64>,
    ) -> Result<(), Failure> {
        if let Some(rate) = splicer.aim_at(wanted)
            && let Some(encoder) = Encoder::start(&self.settings.ffmpeg, rate, original)?
        {
            splicer.prepare(encoder);
        }
        Ok(())
    }

    fn note_sent(&self, rate: Option<u64>) {
        if std::mem::replace(&mut self.rates().sent, rate) != rate {
            match rate {
                Some(rate) => info!(
                    "viewers get {} kbit/s now, which the upload carries to all",
                    rate / 1000
                ),
                None => info!("viewers get the encoder's own stream again"),
            }
        }
    }
}
