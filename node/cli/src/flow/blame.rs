//! Whether a program fails because of a record, or because something that it needs is away. Only records may be skipped.
//!
//! The last record that the program took tells them apart: if it fails on that too, the pipe waits. Before there is one, the
//! pipe waits for some seconds, and twice as long for each further record.

use super::crew::Crew;
use hamlet_base::error::Failure;
use hamlet_broker::json::Record;
use std::time::Duration;

const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
const FIRST_WAIT: Duration = Duration::from_secs(7);
/// After an outage of this length the pipe ends.
const LONGEST_OUTAGE: Duration = Duration::from_secs(600);

pub enum Verdict {
    Record,
    /// Try the record again after this pause.
    Again(Duration),
    Outage,
}

#[derive(Default)]
pub struct Blame {
    good: Option<Record>,
    /// Whether the program took that again since it failed on the present record.
    is_up: bool,
    /// How long the pipe has waited with the present record, and how many it skipped before any was good.
    waited: Duration,
    skipped: u32,
}

impl Blame {
    /// The program has taken these records.
    pub fn took(&mut self, records: &[Record]) {
        if let Some(last) = records.last() {
            *self = Blame {
                good: Some(last.clone()),
                ..Blame::default()
            };
        }
    }

    /// The program has failed on a single record once more.
    pub async fn judge(&mut self, crew: &mut Crew<'_>) -> Result<Verdict, Failure> {
        let is_guilty = match &self.good {
            Some(good) => {
                let is_up = crew.process(std::slice::from_ref(good)).await?.is_ok();
                crew.dismiss();
                // Once may be the end of an outage.
                match (std::mem::replace(&mut self.is_up, is_up), is_up) {
                    (false, true) => return Ok(Verdict::Again(Duration::ZERO)),
                    (_, false) if self.waited >= LONGEST_OUTAGE => return Ok(Verdict::Outage),
                    (_, is_up) => is_up,
                }
            }
            None => self.waited >= FIRST_WAIT * (1 << self.skipped.min(6)),
        };
        if is_guilty {
            (self.is_up, self.waited, self.skipped) =
                (false, Duration::ZERO, self.skipped.saturating_add(1));
            return Ok(Verdict::Record);
        }
        let pause = (self.waited + FIRST_PAUSE).min(LONGEST_PAUSE);
        self.waited += pause;
        Ok(Verdict::Again(pause))
    }
}
