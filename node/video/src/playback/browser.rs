//! A stream for browsers: fragments of MP4, and what a page is told of the stream.

use super::{
    player::{Channel, Player, Window},
    since,
    wanted::Viewers,
};
use crate::show::SILENT;
use bytes::{Bytes, BytesMut};
use futures::{FutureExt, Stream, stream};
use hamlet_media::mp4::{Audio, Fragment, Init, Remuxer, Video};
use hamlet_overlay::io::Segment;
use hamlet_peer::config::Rate;
use serde::Serialize;
use std::{
    collections::VecDeque,
    convert::Infallible,
    fmt,
    str::FromStr,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};
use tokio::{sync::watch, time::timeout};

/// How long a request for the next part waits: browsers keep few connections to a host, and each tab wants one.
const PART_WAIT: Duration = Duration::from_millis(500);
/// A later part holds what has come within this time, so that a player on a slow line plays what has arrived.
const PART_MAX: Duration = Duration::from_secs(1);
/// The remedy if browsers cannot play a stream.
const REMEDY: &str =
    "open /live.ts in VLC or mpv, or have the publisher convert it: hamlet publish --transcode";

/// A stream for browsers.
#[derive(Debug)]
pub struct Browser {
    /// When it was begun, in milliseconds since 1970; part of every [`Place`].
    begun: u64,
    segments: Channel<Segment>,
    fragments: Channel<Fragment>,
    known: watch::Sender<Known>,
    viewers: Viewers,
}

/// Knowledge of a stream.
#[derive(Clone, Debug, Default)]
struct Known {
    init: Option<Arc<Init>>,
    fps: Option<f64>,
    unsupported: Vec<String>,
    blind: bool,
    lacks_starts: bool,
    /// The stream's rate in bits per second, if frames are missing all the time and no segment is.
    broken_bits_per_s: Option<u64>,
    newest: Option<Newest>,
    ended: bool,
}

#[derive(Clone, Copy, Debug)]
struct Newest {
    cut_unix_ms: u64,
    at: Instant,
    delay_ms: Option<u64>,
}

/// The description of a stream for a page.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct About {
    /// Whether it plays, or what it waits for.
    pub state: State,
    /// The codecs as browsers know them (RFC 6381).
    pub codecs: Option<String>,
    pub video: Option<VideoFormat>,
    /// The sound.
    pub audio: Option<Audio>,
    /// How long after it was cut at the source the newest segment came here, by both clocks.
    pub delay_ms: Option<u64>,
    /// The codecs that a browser cannot play.
    pub unsupported: Option<String>,
    /// A problem of the stream with its remedy, for people.
    pub says: Option<String>,
}

/// Whether a stream plays, or what it waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Its first segment.
    WaitingForStream,
    /// A segment with which a decoder can start.
    WaitingForKeyframe,
    /// Nothing: it can be played.
    Playing,
    /// Its source, which has fallen silent.
    Silent,
    /// Nothing: browsers have no decoder for it.
    Unsupported,
    /// Nothing: the peer has stopped.
    Ended,
}

/// The format of the video.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct VideoFormat {
    /// Its size.
    #[serde(flatten)]
    pub size: Video,
    /// Frames per second.
    pub fps: Option<f64>,
}

/// A stream with video that browsers have no decoder for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the stream is {0}, which browsers do not play here; {REMEDY}")]
pub struct Unsupported(pub String);

/// How far a player has come in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    begun: u64,
    number: u64,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.begun, self.number)
    }
}

/// A text that is no [`Place`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("set `after` to the last answer's x-hamlet-place, or leave it empty at first")]
pub struct NoPlace;

impl FromStr for Place {
    type Err = NoPlace;

    fn from_str(text: &str) -> Result<Place, NoPlace> {
        let (begun, number) = text.split_once('.').ok_or(NoPlace)?;
        let read = |text: &str| text.parse().map_err(|_| NoPlace);
        Ok(Place {
            begun: read(begun)?,
            number: read(number)?,
        })
    }
}

/// A part of a stream, as MP4 of its own.
#[derive(Clone, Debug)]
pub struct Part {
    /// The codecs as browsers know them (RFC 6381).
    pub codecs: String,
    /// The place at which the next part begins.
    pub place: Place,
    /// Fragments, and before them what a player needs first, unless it has that.
    pub bytes: Bytes,
}

/// Why there is no part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoPart {
    /// Nothing has come yet.
    #[error("nothing of this stream has come yet with which a browser can go on; ask again")]
    Yet,
    /// It does not go on from the place that was named.
    #[error("the stream's format has changed; start again without `after`")]
    Anew,
    /// There is no decoder for it.
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
}

impl Browser {
    pub(super) fn begin(segments: &Channel<Segment>, viewers: &Viewers) -> Arc<Browser> {
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let browser = Arc::new(Browser {
            begun: since_1970.map_or(0, |since| since.as_millis() as u64),
            segments: segments.clone(),
            fragments: Channel::default(),
            known: watch::Sender::default(),
            viewers: viewers.clone(),
        });
        // From the oldest on, so that the sound is known before the first player asks.
        let player = Player::new(segments, Duration::MAX, None);
        hamlet_base::tasks::spawn_vital(
            "MP4",
            remux(player, browser.fragments.clone(), browser.known.clone()),
        );
        browser
    }

    pub(super) fn withdraw(&self, until: Instant) {
        self.fragments.send_modify(|it| it.withdraw(until));
    }

    /// When its source cut the newest segment, in milliseconds since 1970.
    pub fn newest_unix_ms(&self) -> Option<u64> {
        self.known.borrow().newest.map(|newest| newest.cut_unix_ms)
    }

    /// Describes the stream, whose certificate allows this rate, for a page.
    pub fn about(&self, max_bits_per_s: u64) -> About {
        let known = self.known.borrow().clone();
        // Players that have begun go on, but no other can begin. The pieces that are kept may have another format.
        let begins = known.init.is_some() && self.fragments.borrow().has_start();
        let closed = known.lacks_starts && !begins;
        let state = match &known {
            _ if known.ended => State::Ended,
            _ if known.blind => State::Unsupported,
            _ if closed => State::WaitingForKeyframe,
            Known { init: Some(_), .. } => match known.newest {
                Some(newest) if newest.at.elapsed() > SILENT => State::Silent,
                _ => State::Playing,
            },
            _ if self.segments.borrow().is_empty() => State::WaitingForStream,
            _ => State::WaitingForKeyframe,
        };
        let init = known.init.as_ref();
        let excess = known.broken_bits_per_s;
        let unsupported = (!known.unsupported.is_empty()).then(|| known.unsupported.join(" and "));
        let says = if known.blind {
            unsupported
                .clone()
                .map(|name| Unsupported(name).to_string())
        } else if closed {
            Some(format!(
                "browsers cannot begin with this stream, since its encoder makes no closed groups of pictures; {REMEDY}"
            ))
        } else if excess.is_some_and(|rate| is_full(rate, max_bits_per_s)) {
            Some(format!(
                "the stream exceeds the {} of its certificate, so its source leaves parts of it out; it has to encode at a lower rate",
                Rate {
                    bits_per_s: max_bits_per_s
                }
            ))
        } else {
            None
        };
        About {
            state,
            codecs: init.map(|init| init.codecs.clone()),
            video: init.and_then(|init| init.video).map(|size| VideoFormat {
                size,
                fps: known.fps,
            }),
            audio: init.and_then(|init| init.audio),
            delay_ms: known.newest.and_then(|newest| newest.delay_ms),
            unsupported,
            says,
        }
    }

    /// The stream from a place on, for about a second; without a place, from where a decoder can start this far `behind` the
    /// newest. For players that ask again and again, each under a number of its own.
    ///
    /// # Errors
    /// If nothing comes for a moment, browsers have no decoder for it, or it does not go on from there.
    pub async fn part(
        &self,
        after: Option<Place>,
        behind: Duration,
        player: Option<u64>,
    ) -> Result<Part, NoPart> {
        if let Some(player) = player {
            self.viewers.visit(player, Instant::now());
        }
        {
            let known = self.known.borrow();
            if known.blind {
                return Err(Unsupported(known.unsupported.join(" and ")).into());
            }
        }
        if after.is_some_and(|after| after.begun != self.begun) {
            return Err(NoPart::Anew);
        }
        let mut fragments = match after {
            Some(after) => Player::after(&self.fragments, after.number),
            None => Player::new(&self.fragments, behind, None),
        };
        let before = after.and_then(|after| self.fragments.borrow().get(after.number).cloned());
        let mut init = before.map(|before| before.init.clone());
        let first = timeout(PART_WAIT, fragments.next()).await;
        let mut next = first.map_err(|_| NoPart::Yet)?;
        let (mut bytes, mut number) = (BytesMut::new(), None);
        let until = next
            .as_ref()
            .filter(|_| after.is_some())
            .map(|first| first.came + PART_MAX);
        while let Some(fragment) = next.map(|played| played.piece) {
            if init
                .as_ref()
                .is_some_and(|init| init.codecs != fragment.init.codecs)
            {
                break;
            }
            if init
                .as_ref()
                .is_none_or(|init| init.bytes != fragment.init.bytes)
            {
                bytes.extend_from_slice(&fragment.init.bytes);
            }
            bytes.extend_from_slice(&fragment.bytes);
            init = Some(fragment.init.clone());
            number = Some(fragment.number);
            next = fragments.next().now_or_never().flatten();
            next.take_if(|next| until.is_some_and(|until| next.came >= until));
        }
        let (Some(init), Some(number)) = (init, number) else {
            return Err(NoPart::Anew);
        };
        Ok(Part {
            codecs: init.codecs.clone(),
            place: Place {
                begun: self.begun,
                number,
            },
            bytes: bytes.freeze(),
        })
    }

    /// The stream from a point where a decoder can start, once there is one; `None` if it has ended. A player that plays
    /// this far `behind` the newest gets what it needs for that at once.
    ///
    /// # Errors
    /// If browsers have no decoder for it.
    pub async fn play(&self, behind: Duration) -> Result<Option<Playing>, Unsupported> {
        let viewer = Some(self.viewers.enter());
        let mut player = Player::new(&self.fragments, behind, viewer);
        let mut known = self.known.subscribe();
        let unsupported = async {
            loop {
                let name = {
                    let known = known.borrow_and_update();
                    known.blind.then(|| known.unsupported.join(" and "))
                };
                match name {
                    Some(name) => return name,
                    None if known.changed().await.is_ok() => {}
                    None => std::future::pending().await,
                }
            }
        };
        tokio::select! {
            biased;
            name = unsupported => Err(Unsupported(name)),
            first = player.next() => Ok(first.map(|first| Playing {
                player,
                first: first.piece,
            })),
        }
    }
}

/// A stream that a browser plays.
#[derive(Debug)]
pub struct Playing {
    player: Player<Fragment>,
    first: Arc<Fragment>,
}

impl Playing {
    /// The codecs as browsers know them (RFC 6381).
    pub fn codecs(&self) -> &str {
        &self.first.init.codecs
    }

    /// Its bytes, until it ends or goes on in other codecs.
    pub fn bytes(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        let Playing { player, first } = self;
        let init = first.init.clone();
        let begin = [Ok(init.bytes.clone()), Ok(first.bytes.clone())];
        let rest = stream::unfold((player, init), |(mut player, mut init)| async move {
            let next = player.next().await?.piece;
            if next.init.codecs != init.codecs {
                return None;
            }
            let bytes = match next.init.bytes == init.bytes {
                true => next.bytes.clone(),
                false => [next.init.bytes.as_ref(), &next.bytes].concat().into(),
            };
            init = next.init.clone();
            Some((Ok(bytes), (player, init)))
        });
        futures::StreamExt::chain(stream::iter(begin), rest)
    }
}

async fn remux(
    mut player: Player<Segment>,
    fragments: Channel<Fragment>,
    known: watch::Sender<Known>,
) {
    let (mut remuxer, mut excess) = (Remuxer::default(), Excess::default());
    while let Some(played) = player.next().await {
        if player.is_anew() {
            remuxer.forget();
        }
        for fragment in remuxer.push(&played.piece, played.gap) {
            fragments.send_modify(|window| window.push(Arc::new(fragment), played.came));
        }
        let (unsupported, blind) = remuxer.unsupported();
        let broken = remuxer.broken && !played.gap;
        let segment = &played.piece;
        let broken_bits_per_s = excess.note(segment.cut_unix_ms, segment.len(), broken);
        known.send_replace(Known {
            init: remuxer.init().cloned(),
            fps: remuxer.fps(),
            unsupported: unsupported.to_vec(),
            blind,
            lacks_starts: remuxer.lacks_starts(),
            broken_bits_per_s,
            newest: Some(Newest {
                cut_unix_ms: segment.cut_unix_ms,
                at: played.came,
                delay_ms: since(segment.cut_unix_ms).map(|delay| delay.as_millis() as u64),
            }),
            ended: false,
        });
    }
    fragments.send_modify(Window::end);
    known.send_modify(|known| known.ended = true);
}

/// How much of the stream [`Excess`] looks at.
const LOOKED_AT: Duration = Duration::from_secs(10);
/// No network makes more segments in that time.
const SEGMENTS_MAX: usize = 256;
/// This many breaks in that time are no accident.
const BREAKS: usize = 3;
/// The share of the allowed rate that such a stream has at least.
const FULL: f64 = 0.75;

/// Finds out whether a source drops parts of its stream because it exceeds the rate of its certificate.
///
/// A publisher numbers only the segments that it gives out. So these are whole and in order, frames are missing between
/// them, and their rate is about what is allowed. This looks at the newest ones.
#[derive(Debug, Default)]
struct Excess(VecDeque<Seen>);

#[derive(Debug)]
struct Seen {
    cut_unix_ms: u64,
    bytes: usize,
    broken: bool,
}

impl Excess {
    /// Takes note of a segment; it is `broken` if frames are missing before or in it, though no segment is. Returns the
    /// stream's rate in bits per second if that happens all the time.
    fn note(&mut self, cut_unix_ms: u64, bytes: usize, broken: bool) -> Option<u64> {
        self.0.push_back(Seen {
            cut_unix_ms,
            bytes,
            broken,
        });
        let first = |seen: &VecDeque<Seen>| seen.front().map_or(0, |first| first.cut_unix_ms);
        let looked_at = LOOKED_AT.as_millis() as u64;
        while cut_unix_ms.saturating_sub(first(&self.0)) > looked_at || self.0.len() > SEGMENTS_MAX
        {
            self.0.pop_front();
        }
        let lasts = cut_unix_ms.saturating_sub(first(&self.0)).max(1000);
        let bytes: usize = self.0.iter().map(|seen| seen.bytes).sum();
        let breaks = self.0.iter().filter(|seen| seen.broken).count();
        (breaks >= BREAKS).then_some(bytes as u64 * 8 * 1000 / lasts)
    }
}

/// Whether a stream of this rate fills what its certificate allows.
fn is_full(bits_per_s: u64, max_bits_per_s: u64) -> bool {
    bits_per_s as f64 >= FULL * max_bits_per_s as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_told_while_frames_are_missing_all_the_time() {
        let mut excess = Excess::default();
        let note =
            |excess: &mut Excess, number: u64, broken| excess.note(number * 250, 100_000, broken);
        assert_eq!((0..80).find_map(|at| note(&mut excess, at, at == 20)), None);
        let told = (80..120).filter_map(|at| note(&mut excess, at, at % 4 == 0));
        let told: Vec<u64> = told.collect();
        assert!(
            told.len() > 30 && told.iter().all(|&rate| is_full(rate, 4_000_000)),
            "{told:?}"
        );
        assert!(!is_full(told[0], 8_000_000));
    }
}
