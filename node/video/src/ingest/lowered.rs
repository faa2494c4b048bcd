//! The step between cutting and publishing in which the stream itself is lowered for nodes.

use super::lowering::Lowering;
use crate::show::{Marks, OVER, Succession};
use hamlet_media::ts::packet::PACKET_BYTES;
use hamlet_overlay::io::{Cut, Segment};
use std::sync::Arc;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

/// Passes cuts on, none larger than `most_bytes`, until either side ends.
pub(super) async fn pass(
    lowering: Option<&Arc<Lowering>>,
    most_bytes: usize,
    mut cuts: mpsc::Receiver<Cut>,
    lowered: mpsc::Sender<Cut>,
) -> Option<()> {
    let (mut show, mut shows, mut came) = (None, Succession::default(), Instant::now());
    loop {
        // One that has waited in the queue waits no longer for ffmpeg.
        let has_waited = !cuts.is_empty();
        // A pipe may pause for longer than a show lasts.
        let Ok(cut) = timeout(OVER, cuts.recv()).await else {
            show = None;
            continue;
        };
        let cut = cut?;
        came = if has_waited { came } else { Instant::now() };
        let Some(lowering) = lowering else {
            lowered.send(cut).await.ok()?;
            continue;
        };
        let marks = Marks::of(&cut.payload, cut.random_access);
        if shows.next(marks, cut.cut_unix_ms, Instant::now().into_std()) {
            show = None;
        }
        let segment = Segment {
            stream: 0,
            number: 0,
            payload: vec![cut.payload],
            random_access: cut.random_access,
            discontinuity: false,
            cut_unix_ms: cut.cut_unix_ms,
        };
        let show = show.get_or_insert_with(|| lowering.begin());
        let segment = show.next(Arc::new(segment), came).await;
        // Frames that have waited for an ffmpeg leave together.
        let most_bytes = (most_bytes / PACKET_BYTES).max(1) * PACKET_BYTES;
        let parts = segment.payload.iter();
        let parts = parts.flat_map(|all| all.chunks(most_bytes).map(|it| all.slice_ref(it)));
        let parts: Vec<_> = parts.collect();
        for (place, payload) in parts.into_iter().enumerate() {
            let cut = Cut {
                payload,
                random_access: segment.random_access && place == 0,
                cut_unix_ms: segment.cut_unix_ms,
            };
            lowered.send(cut).await.ok()?;
        }
    }
}
