//! The step between cutting and publishing in which the stream itself is lowered for nodes.

use super::lowering::Lowering;
use crate::show::{Marks, Succession};
use hamlet_media::ts::packet::PACKET_BYTES;
use hamlet_overlay::io::{Cut, Segment};
use std::sync::Arc;
use tokio::{sync::mpsc, time::Instant};

/// Passes cuts on, none larger than `most_bytes`, until either side ends.
pub(super) async fn pass(
    lowering: Option<&Arc<Lowering>>,
    most_bytes: usize,
    mut cuts: mpsc::Receiver<Cut>,
    lowered: mpsc::Sender<Cut>,
) -> Option<()> {
    let (mut run, mut came) = (lowering.map(Lowering::begin), Instant::now());
    let mut shows = Succession::default();
    loop {
        // One that has waited in the queue waits no longer for ffmpeg.
        let has_waited = !cuts.is_empty();
        let cut = cuts.recv().await?;
        came = if has_waited { came } else { Instant::now() };
        let Some(run) = &mut run else {
            lowered.send(cut).await.ok()?;
            continue;
        };
        // A pipe may pause for longer than a show lasts.
        let marks = Marks::of(&cut.payload, cut.random_access);
        if shows.next(marks, cut.cut_unix_ms, Instant::now().into_std()) {
            run.forget();
        }
        let segment = Segment {
            stream: 0,
            number: 0,
            payload: vec![cut.payload],
            random_access: cut.random_access,
            discontinuity: false,
            cut_unix_ms: cut.cut_unix_ms,
        };
        let segment = run.next(Arc::new(segment), came).await;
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
