//! The qualities that a stream has now, and their rates.

use super::player::{Channel, Piece, Player, Window};
use crate::quality::{self, Quality, Rendition};
use futures::FutureExt;
use hamlet_media::ts::sps::Sps;
use hamlet_overlay::io::Segment;
use serde::Serialize;
use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::task::unconstrained;

/// Rates are those of this much of the stream.
const WINDOW_MS: u64 = 4_000;
const WINDOW_SEGMENTS: usize = 128;
/// How long a segment lasts until there are two.
const USUAL_MS: u64 = 250;

/// A quality, as players are told of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Offered {
    pub quality: Quality,
    pub bits_per_s: u64,
    #[serde(skip)]
    pub sps: Option<Sps>,
}

#[derive(Debug, Default)]
pub(super) struct Qualities {
    /// The lowest first.
    numbers: Vec<Quality>,
    sps: Vec<Option<Sps>>,
    /// When the last segments were cut, and the lengths of their renditions.
    recent: VecDeque<(u64, Vec<u32>)>,
}

impl Qualities {
    /// Takes the next segment.
    pub fn note(&mut self, cut_unix_ms: u64, payload: &[u8]) {
        let renditions = Rendition::all(payload);
        let numbers: Vec<Quality> = renditions.iter().map(|it| it.program.quality).collect();
        if numbers != self.numbers {
            *self = Qualities {
                sps: vec![None; numbers.len()],
                numbers,
                recent: VecDeque::new(),
            };
        }
        for (sps, rendition) in self.sps.iter_mut().zip(&renditions) {
            *sps = rendition.program.sps(payload).or(*sps);
        }
        self.recent
            .retain(|(cut, _)| cut.abs_diff(cut_unix_ms) < WINDOW_MS);
        self.recent.truncate(WINDOW_SEGMENTS);
        let lengths = renditions.iter().map(|it| it.claim.signed.header.length);
        self.recent.push_front((cut_unix_ms, lengths.collect()));
    }

    pub fn choose(&self, wanted: Option<Quality>) -> Option<Quality> {
        quality::choose(&self.numbers, wanted)
    }

    pub fn offered(&self) -> Vec<Offered> {
        let ends = self.recent.front().zip(self.recent.back());
        let lasts_ms = ends.map_or(0, |(new, old)| new.0.abs_diff(old.0)) + USUAL_MS;
        let offered = self.numbers.iter().enumerate().map(|(place, &quality)| {
            let bytes: u64 = self.recent.iter().map(|it| u64::from(it.1[place])).sum();
            let bits_per_s = bytes * 8_000 / lasts_ms;
            Offered {
                quality,
                bits_per_s,
                sps: self.sps[place],
            }
        });
        offered.collect()
    }
}

/// The pieces that `convert` makes of a stream's segments, from the oldest on. They end when it does not take a new segment,
/// whose qualities have changed.
pub(super) fn derive<T: Piece + Send + Sync + 'static, F>(
    segments: &Channel<Segment>,
    mut convert: impl FnMut(Arc<Segment>) -> Option<F> + Send + 'static,
) -> Channel<T>
where
    F: Future<Output = Option<T>> + Send,
{
    let (pieces, begun) = (Channel::default(), Instant::now());
    let (channel, mut player) = (pieces.clone(), Player::new(segments, Duration::MAX, None));
    hamlet_base::tasks::spawn_vital("tabs", async move {
        // What is there at first appears at once, or a player would begin with the oldest.
        let (mut ready, mut next) = (Vec::new(), player.next().await);
        while let Some(played) = next {
            match convert(played.piece) {
                Some(converting) => ready.extend(converting.await.map(|it| (it, played.came))),
                None if played.came > begun => break,
                None => {}
            }
            next = unconstrained(player.next()).now_or_never().flatten();
            if next.is_none() {
                let ready = ready.drain(..);
                pieces.send_modify(|window| {
                    ready.for_each(|(it, came)| window.push(Arc::new(it), came))
                });
                next = player.next().await;
            }
        }
        pieces.send_modify(Window::end);
    });
    channel
}
