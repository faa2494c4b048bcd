use super::*;
use bytes::Bytes;
use futures::StreamExt;
use std::{pin::pin, sync::Arc};

/// How many of four parts of 800 bit/s a player gets, if the rate is lowered to this after so many.
async fn parts_sent(is_behind: bool, lowered: u64, after: usize) -> usize {
    let folder = TempDir::new().unwrap();
    let source = Arc::new(node(&folder, 0, Some(1)));
    let viewer = source
        .admit(&source.write(wanted(None)).unwrap(), 0)
        .unwrap();
    if is_behind {
        let (mut state, now) = (source.state(), Instant::now());
        let progress = state.sessions.keep(viewer, now).unwrap();
        progress.begin(now);
        (1..=3).for_each(|s| progress.count(now + Duration::from_secs(s), 0, Duration::ZERO));
    }
    source.note_lowered(0, (after == 0).then_some(lowered));
    let parts = vec![Bytes::from_static(&[0; 10]); 4];
    let plays = Duration::from_millis(400);
    let download = Download::begin(source.clone(), viewer, false, parts, plays);
    let charged = download.bytes() / 10;
    let mut pieces = pin!(download.send());
    let before = pieces.by_ref().take(after).count().await;
    source.note_lowered(0, Some(lowered));
    let sent = before + pieces.count().await;
    assert_eq!(charged, if after == 0 { sent } else { 4 });
    sent
}

#[tokio::test]
async fn only_a_player_that_is_behind_skips_the_rest_of_a_far_higher_rate() {
    assert_eq!(parts_sent(true, 500, 0).await, 1);
    assert_eq!(parts_sent(true, 500, 2).await, 2);
    assert_eq!(parts_sent(true, 600, 0).await, 4);
    assert_eq!(parts_sent(false, 500, 0).await, 4);
}
