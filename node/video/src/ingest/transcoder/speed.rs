//! Warns if ffmpeg is slower than real time.

use crate::ingest::Input;
use futures::{TryStreamExt, stream};
use hamlet_base::diagnosis::{Diagnoses, Diagnosis, Raised, Reason};
use hamlet_media::ts::{
    packet::{Framer, Item},
    program::Program,
};
use std::time::Duration;
use tokio::time::Instant;

/// Its speed is judged once the node has waited for it this long in all.
const JUDGED_AFTER: Duration = Duration::from_secs(8);
/// A longer wait may be the reader's, who has paused.
const LONGEST_WAIT: Duration = Duration::from_secs(2);
const LEAST_SPEED: f64 = 0.95;

/// Judges an ffmpeg that reads a file itself by its output, which is passed on unchanged.
pub(crate) fn warn_if_slow(output: Input) -> Input {
    let state = (
        output,
        Framer::default(),
        Program::default(),
        Speed::default(),
    );
    Box::pin(stream::try_unfold(state, |mut state| async {
        let (output, framer, program, speed) = &mut state;
        let begun = Instant::now();
        let Some(bytes) = output.try_next().await? else {
            return Ok(None);
        };
        framer.push(&bytes);
        while let Ok(Some(item)) = framer.next_item() {
            if let Item::Packet(packet) = item {
                program.observe(&packet);
            }
        }
        speed.note(begun.elapsed(), program.elapsed());
        Ok(Some((bytes, state)))
    }))
}

/// Compares how long the node waits for ffmpeg with how much of the stream ffmpeg takes meanwhile.
#[derive(Default)]
pub(super) struct Speed {
    waited: Duration,
    since: Duration,
    diagnoses: Diagnoses,
    slow: Option<Raised>,
}

impl Speed {
    pub fn new(diagnoses: Diagnoses) -> Speed {
        Speed {
            diagnoses,
            ..Speed::default()
        }
    }

    pub fn note(&mut self, waited: Duration, position: Duration) {
        self.waited += waited.min(LONGEST_WAIT);
        let taken = position - self.since;
        if self.waited.max(taken) < JUDGED_AFTER {
            return;
        }
        let speed = taken.div_duration_f64(self.waited);
        let says = format!(
            "transcoding is too slow: it runs at {:.0} % of real time, so the video falls behind",
            100.0 * speed
        );
        let remedy = "choose fewer or lower --qualities, or send smaller video or fewer frames";
        let slow = (speed < LEAST_SPEED).then(|| {
            self.diagnoses
                .raise(Diagnosis::new(Reason::Transcoding, says, remedy))
        });
        (self.waited, self.since) = (Duration::ZERO, position);
        drop(std::mem::replace(&mut self.slow, slow));
    }
}
