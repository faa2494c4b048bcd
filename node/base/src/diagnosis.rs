//! What is wrong at a node, and what to do about it.

use serde::{Deserialize, Serialize};
use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};
use tokio::time::Instant;

/// Why a stream does not play, or what else is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    /// The reason, for programs.
    pub reason: Reason,
    /// The reason, for people.
    pub says: String,
    /// What to do about it.
    pub remedy: String,
}

/// The reasons for no video, and for other faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// No peer is reachable.
    NoPeer,
    /// The source should be connected, and is not.
    SourceAway,
    /// The source does not publish, or is away without this peer knowing it.
    NotPublishing,
    /// The stream exceeds its certified rate, so its source drops segments.
    OverRate,
    /// Peers have the stream, but no upload to spare; or the source has none for viewers that depend on it.
    NoUpload,
    /// Segments are announced, but too few of their shards arrive.
    TooFewShards,
    /// At the source: its uplink is too slow for the stream.
    SlowUplink,
    /// At the source: no peer is connected.
    NobodyConnected,
    /// Segments are announced, but none yet where a decoder can start.
    NoKeyframe,
    /// The source broke the rules, which ends its stream for good.
    Ended,
    /// The network's owner has removed the stream's publisher.
    Removed,
    /// The network's owner has banned this peer's key.
    Banned,
    /// Peers of the network run another version of Hamlet.
    OtherVersion,

    /// Browsers cannot play the stream, or its audio.
    Unplayable,
    /// Newcomers wait long for a keyframe.
    RareKeyframes,
    /// An encoder was refused, or its stream cannot be read.
    EncoderRefused,
    /// The node's ffmpeg fails, or is too slow.
    Transcoding,
    /// The stream's rate is too high for many viewers.
    HighRate,
    /// The node has no room for more viewers.
    Full,
    /// The video of many viewers stalls.
    Rebuffering,
    /// A node of `--with` does not serve the channel.
    EdgeAway,
    /// The show is not recorded.
    NotRecording,
    /// The recording waits for the disk.
    SlowDisk,
    /// A recording exceeds the upload limit.
    SlowReplay,
    /// The disk takes no more segment numbers.
    NoNumbers,
    /// A file of the channel cannot be read.
    DamagedFile,
    /// The certificate for HTTPS is not renewed.
    Certificate,
    /// A change is in effect, but the disk has not taken it.
    NotStored,
    /// A private channel lacks the link that `hamlet live` prints.
    NoLink,
    /// One that only a newer version knows.
    #[serde(other)]
    Other,
}

impl Reason {
    /// All that this version gives for a stream.
    pub const ALL: [Reason; 13] = [
        Reason::NoPeer,
        Reason::SourceAway,
        Reason::NotPublishing,
        Reason::OverRate,
        Reason::NoUpload,
        Reason::TooFewShards,
        Reason::SlowUplink,
        Reason::NobodyConnected,
        Reason::NoKeyframe,
        Reason::Ended,
        Reason::Removed,
        Reason::Banned,
        Reason::OtherVersion,
    ];

    pub fn because(self, says: impl Into<String>, remedy: &str) -> Option<Diagnosis> {
        Some(Diagnosis::new(self, says, remedy))
    }

    /// Whether it is no fault at a channel, which may well be without a show or viewers.
    pub fn is_idle(self) -> bool {
        matches!(self, Reason::NotPublishing | Reason::NobodyConnected)
    }
}

impl Diagnosis {
    pub fn new(reason: Reason, says: impl Into<String>, remedy: impl Into<String>) -> Diagnosis {
        Diagnosis {
            reason,
            says: says.into(),
            remedy: remedy.into(),
        }
    }

    /// That of a change that could not be written.
    pub fn not_stored(error: impl fmt::Display) -> Diagnosis {
        Diagnosis::new(
            Reason::NotStored,
            format!(
                "a change is in effect, but is not stored, and a restart would undo it: {error}"
            ),
            "make room on that disk, or check it. The node keeps trying",
        )
    }

    /// That of an error which names its remedy after the last semicolon.
    pub fn of(reason: Reason, error: impl fmt::Display) -> Diagnosis {
        let text = error.to_string();
        let (says, remedy) = text
            .rsplit_once("; ")
            .unwrap_or((&text, "the log may say more"));
        Diagnosis::new(reason, says, remedy)
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.says, self.remedy)
    }
}

/// The diagnoses that the parts of a node have raised. Each is logged when it appears.
#[derive(Clone, Debug, Default)]
pub struct Diagnoses(Arc<Mutex<Vec<Entry>>>);

/// A diagnosis holds until this is dropped.
#[derive(Clone, Debug)]
#[must_use]
pub struct Raised(Arc<()>);

#[derive(Debug)]
struct Entry {
    diagnosis: Diagnosis,
    holder: Weak<()>,
    until: Instant,
}

impl Diagnoses {
    /// Raises one for as long as the result is kept. One with the same reason and remedy is replaced.
    pub fn raise(&self, diagnosis: Diagnosis) -> Raised {
        self.raise_until(Instant::now(), diagnosis)
    }

    pub fn raise_for(&self, time: Duration, diagnosis: Diagnosis) {
        drop(self.raise_until(Instant::now() + time, diagnosis));
    }

    fn raise_until(&self, until: Instant, diagnosis: Diagnosis) -> Raised {
        let mut entries = self.entries();
        let is_same = |it: &&mut Entry| {
            (it.diagnosis.reason, &it.diagnosis.remedy) == (diagnosis.reason, &diagnosis.remedy)
        };
        let known = entries.iter_mut().find(is_same);
        let raised = Raised(
            known
                .as_ref()
                .and_then(|it| it.holder.upgrade())
                .unwrap_or_default(),
        );
        let entry = Entry {
            diagnosis,
            holder: Arc::downgrade(&raised.0),
            until,
        };
        match known {
            Some(known) => *known = entry,
            None => {
                tracing::warn!("{}", entry.diagnosis);
                entries.push(entry);
            }
        }
        raised
    }

    pub fn withdraw(&self, reason: Reason) {
        self.entries().retain(|it| it.diagnosis.reason != reason);
    }

    pub fn list(&self) -> Vec<Diagnosis> {
        self.entries()
            .iter()
            .map(|it| it.diagnosis.clone())
            .collect()
    }

    fn entries(&self) -> MutexGuard<'_, Vec<Entry>> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|it| it.holder.strong_count() > 0 || Instant::now() < it.until);
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_keep_their_names_and_unknown_ones_are_read() {
        let read: Vec<Reason> = serde_json::from_str(r#"["no_peer","slow_disk","newer"]"#).unwrap();
        assert_eq!(read, [Reason::NoPeer, Reason::SlowDisk, Reason::Other]);
        assert_eq!(
            serde_json::to_string(&read).unwrap(),
            r#"["no_peer","slow_disk","other"]"#
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_diagnosis_is_listed_once_for_as_long_as_it_holds() {
        let (all, second) = (Diagnoses::default(), Duration::from_secs(1));
        let says = || all.list().into_iter().map(|it| it.says).collect::<String>();
        let [first, again] =
            ["a", "b"].map(|it| all.raise(Diagnosis::new(Reason::SlowDisk, it, "")));
        all.raise_for(second, Diagnosis::new(Reason::RareKeyframes, "c", ""));
        drop(again);
        assert_eq!(says(), "bc");
        tokio::time::advance(second).await;
        assert_eq!(says(), "b");
        drop(first);
        assert_eq!(says(), "");
    }
}
