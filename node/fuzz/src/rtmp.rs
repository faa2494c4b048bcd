//! Input from encoders that send by RTMP.

use bytes::Bytes;
use hamlet_media::{
    flv::{Remuxer, Tag},
    rtmp::Session,
    ts::packet::{PACKET_BYTES, Packet},
    ts::sps::Sps,
};
use rtmp_runtime::client::{ClientConfig, ClientSession};

/// Inputs begin after the handshake, whose bytes mean nothing.
const HANDSHAKE: [u8; 3_073] = [3; 3_073];

/// What an encoder sends to publish a few frames.
pub fn conversations() -> Vec<Vec<u8>> {
    let mut config = ClientConfig::default();
    (config.app, config.stream_key) = ("live".into(), "key".into());
    let (mut client, mut session) = (ClientSession::new(config), Session::new(None));
    let mut sent = vec![client.start()];
    while !client.is_publishing() {
        let reply = session.receive(sent.last().unwrap()).unwrap().reply;
        sent.push(client.handle_data(&reply).unwrap().0);
    }
    let media = [
        client.send_video(
            0,
            b"\x17\0\0\0\0\x01B\0\x0a\xff\xe1\0\x07gB\0\x0a\xf8A\xa2\x01\0\x04h\xce8\x80",
        ),
        client.send_audio(0, b"\xaf\0\x11\x90"),
        client.send_video(0, b"\x17\x01\0\0\x50\0\0\0\x02e\x88"),
        client.send_audio(90, b"\xaf\x01\x21\x10"),
        client.send_video(1 << 25, b"\x27\x01\0\0\0\0\0\0\x02A\x9a"),
    ];
    sent.extend(media.map(Result::unwrap));
    vec![sent.concat().split_off(HANDSHAKE.len())]
}

/// The tags of these conversations.
pub fn files() -> Vec<Vec<u8>> {
    let files: Vec<_> = conversations()
        .iter()
        .map(|it| published("key", it))
        .collect();
    assert!(files.iter().all(|it| it.len() > 100));
    files
}

fn published(key: &str, bytes: &[u8]) -> Vec<u8> {
    let mut session = Session::new(Some(key));
    let pieces = [&HANDSHAKE[..]].into_iter().chain(bytes.chunks(37));
    let received = pieces.map_while(|piece| session.receive(piece).ok());
    received
        .flat_map(|it| it.tags)
        .flat_map(Tag::into_bytes)
        .collect()
}

/// Nothing is published without the key.
pub fn session(bytes: &[u8]) {
    // A key with a slash cannot be named.
    assert!(published("un/known", bytes).is_empty());
    flv(&published("key", bytes));
}

/// Tags become whole packets, in proportion to their length.
pub fn flv(bytes: &[u8]) {
    let (mut bytes, mut remuxer) = (Bytes::copy_from_slice(bytes), Remuxer::default());
    while let Some(tag) = Tag::take(&mut bytes) {
        let packets = remuxer.push(&tag).unwrap_or_default();
        assert!(packets.len() <= 3 * tag.into_bytes().len() + 10_000);
        for packet in packets.chunks(PACKET_BYTES) {
            Sps::of(&Packet::new(packet.try_into().unwrap()).unwrap());
        }
    }
}
