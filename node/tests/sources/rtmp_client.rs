//! From an encoder over RTMP to a viewer, without any other program than `hamlet`.

use crate::support::{live::Live, town::wait};
use hamlet_media::ts::packet::{PACKET_BYTES, Packet};
use rtmp_runtime::client::{ClientConfig, ClientSession};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    thread::sleep,
    time::Duration,
};

/// The body of an FLV tag with the parameter sets of H.264.
const CONFIGURATION: &[u8] =
    b"\x17\0\0\0\0\x01B\0\x0a\xff\xe1\0\x07gB\0\x0a\xf8A\xa2\x01\0\x04h\xce8\x80";
const FRAME_MS: u32 = 40;
const KEYFRAME_INTERVAL: u32 = 25;
const MARK: &[u8] = b"frame ";

/// A NAL unit that names its number. Nothing on the way decodes it.
fn frame(number: u32) -> Vec<u8> {
    let kind = match number % KEYFRAME_INTERVAL {
        0 => b"\x65\x88",
        _ => b"\x41\x9a",
    };
    let filling = (0..2_000 + number % 300).map(|place| (place * number) as u8 | 0x80);
    let head = [kind, MARK, format!("{number:06}").as_bytes()].concat();
    head.into_iter().chain(filling).collect()
}

struct Encoder {
    socket: TcpStream,
    session: ClientSession,
}

impl Encoder {
    fn connect(live: &Live) -> Encoder {
        let server: Vec<&str> = live.address("encoder_server").split('/').collect();
        let mut config = ClientConfig::default();
        (config.app, config.stream_key) = (server[3].into(), live.address("encoder_key").into());
        let mut socket = wait("the RTMP port", || TcpStream::connect(server[2]).ok());
        let (mut session, mut reply) = (ClientSession::new(config), [0; 4096]);
        socket.write_all(&session.start()).unwrap();
        while !session.is_publishing() {
            let length = socket.read(&mut reply).unwrap();
            assert_ne!(length, 0, "the node has refused the encoder");
            let (next, _) = session.handle_data(&reply[..length]).unwrap();
            socket.write_all(&next).unwrap();
        }
        let configuration = session.send_video(0, CONFIGURATION).unwrap();
        socket.write_all(&configuration).unwrap();
        Encoder { socket, session }
    }

    fn send(&mut self, number: u32) {
        let unit = frame(number);
        let head = [if unit[0] == 0x65 { 0x17 } else { 0x27 }, 1, 0, 0, 0];
        let body = [&head[..], &(unit.len() as u32).to_be_bytes(), &unit].concat();
        let chunks = self.session.send_video(number * FRAME_MS, &body);
        self.socket.write_all(&chunks.unwrap()).unwrap();
    }
}

/// The numbers of the frames in a transport stream, which have to be unchanged. The last one may be incomplete, and is left out.
fn frames_in(stream: &[u8]) -> Vec<u32> {
    let mut frames: Vec<Vec<u8>> = Vec::new();
    let mut video = None;
    for bytes in stream.as_chunks::<PACKET_BYTES>().0 {
        let packet = Packet::new(*bytes).unwrap();
        if let Some(start) = packet.pes_payload() {
            video = Some(packet.pid());
            frames.push(start.to_vec());
        } else if video == Some(packet.pid()) {
            let rest = packet.payload().unwrap_or_default();
            frames.last_mut().unwrap().extend(rest);
        }
    }
    frames.pop();
    let number = |bytes: &Vec<u8>| {
        let at = bytes.windows(MARK.len()).position(|it| it == MARK).unwrap();
        let digits = str::from_utf8(&bytes[at + MARK.len()..][..6]).unwrap();
        let number = digits.parse().unwrap();
        assert!(bytes.ends_with(&frame(number)), "frame {number} is changed");
        number
    };
    frames.iter().map(number).collect()
}

#[test]
fn frames_that_come_by_rtmp_reach_a_viewer_unchanged_and_in_order() {
    let live = Live::new(&[]);
    let file = live.town.path("watched.ts");
    let words = ["watch", live.address("join"), "-o", file.to_str().unwrap()];
    let _viewer = live.town.start("viewer", live.at_viewer("viewer", &words));
    let (mut encoder, mut numbers) = (Encoder::connect(&live), 0..);
    let got = wait("four seconds of video without a gap", || {
        for number in numbers.by_ref().take(10) {
            encoder.send(number);
            sleep(Duration::from_millis(FRAME_MS.into()));
        }
        let got = frames_in(&fs::read(&file).ok()?);
        let mut runs = got.chunk_by(|one, next| one + 1 == *next);
        runs.any(|run| run.len() >= 100).then(|| got.clone())
    });
    assert_eq!(got[0] % KEYFRAME_INTERVAL, 0, "{got:?}");
    assert!(got.is_sorted_by(|one, next| one < next), "{got:?}");
}
