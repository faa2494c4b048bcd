//! Whole peers over real connections: streams pass, peers die and come back.

use crate::peers::*;
use hamlet_overlay::io;
use hamlet_peer::driver::PublishError;
use hamlet_transport::TransportKind;
use hamlet_video::playback::Playback;
use std::time::Duration;
use tokio::time::timeout;

const PEERS: usize = 8;

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_reaches_every_peer_over_either_protocol() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        // Busy processors spoil the speed tests, and peers then grant few slots of a fast stream.
        let network = found_for(500_000, PEERS, kind);
        let peers = start_all(&network).await;
        let mut readers = Vec::new();
        for peer in &peers {
            readers.push(peer.subscribe(0).await.unwrap());
        }
        // A viewer whose slots are still moving when the stream begins is a newcomer, and begins at a later keyframe.
        let (k, n) = (network.parameters().k, network.parameters().n);
        let all_have_slots = async {
            let mut before = Vec::new();
            loop {
                let mut slots = Vec::new();
                for peer in &peers[1..] {
                    let reception = &peer.receptions().await.unwrap()[&0];
                    slots.push((reception.root_shards, reception.subscribed_shards));
                }
                let roots: u8 = slots.iter().map(|it| it.0).sum();
                if slots == before && roots <= n && slots.iter().all(|it| it.0 + it.1 >= k) {
                    break;
                }
                before = slots;
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        };
        timeout(TIMEOUT, all_have_slots).await.unwrap();
        for place in 0..8 {
            let segment = peers[0].publish(cut(place)).await.unwrap();
            assert_eq!(segment, place as u64);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        for reader in &mut readers {
            for place in 0..8u64 {
                assert_eq!(next(reader, 0).await, place, "{kind:?}");
            }
        }
        let status = peers[1].status().await.unwrap();
        assert!(status.transport.connections > 0);
        assert!(status.transport.wire_sent_bytes > status.transport.sent_bytes_total());
        assert!(serde_json::to_string(&status).is_ok());
        for peer in &peers {
            peer.shutdown().await;
            assert!(peer.status().await.is_err());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_peer_comes_back_into_the_stream() {
    let network = found(PEERS, TransportKind::Quic);
    let mut peers = start_all(&network).await;
    let victim = peers.pop().unwrap();
    let mut place = 0;
    for _ in 0..4 {
        peers[0].publish(cut(place)).await.unwrap();
        place += 1;
    }
    victim.kill().await;
    assert!(victim.status().await.is_err());
    // By then no shard of these is on its way any more.
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    let returned = start(&network, PEERS - 1, 0).await;
    let mut reader = returned.subscribe(0).await.unwrap();
    linked(&returned, 0).await;
    for peer in &peers {
        linked(peer, 0).await;
    }
    // It joins in mid-stream, and from then on it misses nothing. What it may request in a second is made for segments of this length.
    let segment = Duration::from_millis(network.parameters().segment_ms.into());
    let publishing = async {
        loop {
            peers[0].publish(cut(place)).await.unwrap();
            place += 1;
            tokio::time::sleep(segment).await;
        }
    };
    let reading = async {
        let first = next(&mut reader, 0).await;
        for expected in first + 1..first + 20 {
            assert_eq!(next(&mut reader, 0).await, expected);
        }
    };
    tokio::select! {
        () = publishing => {}
        () = reading => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn publishing_is_for_those_who_may_and_within_their_rate() {
    let network = found(PEERS, TransportKind::Quic);
    let source = start(&network, 0, 17).await;
    let other = start(&network, 1, 0).await;
    assert_eq!(
        other.publish(cut(0)).await,
        Err(PublishError::Refused(io::PublishError::NotAPublisher))
    );
    // Numbers go on where they were left.
    assert_eq!(source.publish(cut(0)).await, Ok(17));
    let mut large = cut(1);
    large.payload = vec![1; 200_000].into();
    let mut refused = None;
    for _ in 0..100 {
        if let Err(error) = source.publish(large.clone()).await {
            refused = Some(error);
            break;
        }
    }
    assert!(
        matches!(
            refused,
            Some(PublishError::Refused(
                io::PublishError::OverRate { .. } | io::PublishError::Size { .. }
            ))
        ),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_without_players_is_dropped_and_can_be_played_again() {
    let network = found(PEERS, TransportKind::Quic);
    let peers = start_all(&network).await;
    let source = peers[0].clone();
    let publishing = tokio::spawn(async move {
        for place in 0..10_000 {
            source.publish(cut(place)).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    let playback = Playback::new(peers[1].clone(), Duration::from_millis(200));
    let mut before = None;
    for _ in 0..3 {
        let mut player = playback.play(0).await.unwrap();
        // Longer than a stream is received without a player.
        for _ in 0..10 {
            let played = timeout(TIMEOUT, player.next()).await.unwrap();
            let number = played.expect("the stream goes on").piece.number;
            assert!(before.is_none_or(|before| number > before), "{number}");
            before = Some(number);
        }
        assert_eq!(playback.heard().await[&0].players, 1);
        drop(player);
        let over = async {
            while !playback.heard().await.is_empty() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(TIMEOUT, over).await.expect("it ends");
    }
    publishing.abort();
}
