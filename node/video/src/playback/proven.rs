//! A stream for tabs that verify it: each segment as its signed header and its shards with their Merkle paths.

use super::{
    adaptive::Adaptive,
    player::{Channel, Piece},
    qualities::derive,
};
use crate::quality::{Quality, Rendition, sign_leaves};
use hamlet_overlay::{base::coding::Coder, io::Segment};
use hamlet_peer::driver::PeerHandle;
use hamlet_tabs::{
    coded::Coded,
    stream::{self, Stream},
};
use std::{future::ready, sync::Arc};

/// A segment as tabs get it.
#[derive(Debug)]
pub struct Proven {
    pub coded: Coded,
    /// The length of its payload.
    pub bytes: usize,
    pub random_access: bool,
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

/// Proves the segments of one quality, or of a stream that has none.
pub(super) fn begin(
    segments: &Channel<Segment>,
    handle: PeerHandle,
    quality: Option<Quality>,
) -> Channel<Proven> {
    let parameters = *handle.network().parameters();
    let coder = Coder::new(parameters.k, parameters.n).ok().map(Arc::new);
    derive(segments, move |segment| {
        let (whole, handle, coder) = (segment.payload.concat(), handle.clone(), coder.clone()?);
        let rendition = match quality {
            Some(quality) => Some(Rendition::of(&whole, quality)?),
            None if Rendition::all(&whole).is_empty() => None,
            None => return None,
        };
        Some(async move {
            let (claim, payload) = match rendition {
                Some(it) => (it.claim, it.program.rendition(&whole)),
                // The peer forgets segments sooner than players do.
                None => (
                    handle.claim(segment.stream, segment.number).await.ok()??,
                    whole.into(),
                ),
            };
            Some(Proven {
                coded: Coded::new(claim, &payload, &coder),
                bytes: payload.len(),
                random_access: segment.random_access,
            })
        })
    })
}

/// Signs and proves the segments that a source gives its own tabs.
pub(super) fn begin_adaptive(
    adaptive: Arc<Adaptive>,
    rendition: stream::Rendition,
    handle: &PeerHandle,
) -> Channel<Proven> {
    let network = handle.network();
    let (k, n) = (network.parameters().k, network.parameters().n);
    let stream = Stream::new(network.id(), handle.id(), k, n).in_quality(Some(rendition.quality()));
    let (coder, source) = (Coder::new(k, n).ok(), adaptive.clone());
    derive(&adaptive.segments[rendition as usize], move |segment| {
        let payload = segment.payload.concat();
        let coder = coder
            .as_ref()
            .filter(|_| Rendition::all(&payload).is_empty())?;
        let sign =
            |leaves| sign_leaves(&segment, &payload, leaves, stream, &source.settings.signer);
        Some(ready(Some(Proven {
            coded: Coded::signed(&payload, coder, sign),
            bytes: payload.len(),
            random_access: segment.random_access,
        })))
    })
}
