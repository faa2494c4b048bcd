//! The server's side of one RTMP connection, on which an encoder publishes.
//!
//! Until it has named the stream key, a client may send [`MAX_GREETING_BYTES`], and none of its media is passed on. After that,
//! `rtmp-runtime` bounds a message to 8 MiB, and the number of unfinished ones.

mod replies;

use crate::flv::{HEADER, Tag};
use bytes::Bytes;
use hamlet_overlay::base::hash::Domain;
use replies::Replies;
use rtmp_runtime::server::{ServerConfig, ServerEvent, ServerSession};

/// The most that a client may send before it has named the stream key.
pub const MAX_GREETING_BYTES: usize = 32 << 10;

/// The bytes between acknowledgements. One that reaches an encoder which has closed its socket resets the connection, and
/// the end of its stream is lost.
const WINDOW: u32 = 1 << 30;

/// Why a session has to end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The client has named another key.
    #[error("the stream key is wrong")]
    WrongKey,
    /// It has sent too much without naming one.
    #[error("no stream key was named")]
    NoKey,
    /// It breaks the protocol, or a bound.
    #[error("it is not valid RTMP: {0}")]
    Protocol(String),
}

/// What some bytes of a client lead to.
#[derive(Debug, Default)]
pub struct Received {
    /// What to send back.
    pub reply: Vec<u8>,
    /// Its audio and video.
    pub tags: Vec<Tag>,
    /// Whether it has stopped publishing.
    pub has_ended: bool,
}

/// One connection.
pub struct Session {
    server: ServerSession,
    replies: Replies,
    key: Option<String>,
    is_admitted: bool,
    greeting_bytes: usize,
    stream_id: u32,
}

impl Session {
    /// One that admits a client with this key, or with any.
    pub fn new(key: Option<&str>) -> Session {
        Session {
            server: ServerSession::new(
                ServerConfig::default()
                    .with_window_ack_size(WINDOW)
                    .with_peer_bandwidth(WINDOW),
            ),
            replies: Replies::default(),
            key: key.map(str::to_owned),
            is_admitted: false,
            greeting_bytes: 0,
            stream_id: 0,
        }
    }

    /// Whether the client has asked to publish, with the right key.
    pub fn is_admitted(&self) -> bool {
        self.is_admitted
    }

    /// Takes the client's next bytes.
    pub fn receive(&mut self, bytes: &[u8]) -> Result<Received, Error> {
        let handled = self.server.handle_data(bytes);
        let (reply, events) = handled.map_err(|error| Error::Protocol(error.to_string()))?;
        let mut received = Received {
            reply,
            ..Received::default()
        };
        let replies = self.replies.to(bytes, self.is_admitted);
        received.reply.extend(replies);
        for event in events {
            match event {
                ServerEvent::Publish {
                    app,
                    stream_key,
                    stream_id,
                } => {
                    self.stream_id = stream_id;
                    self.admit(&format!("{app}/{}", stream_key.trim()))?;
                }
                ServerEvent::Media { flv } if self.is_admitted => {
                    let start = if flv.starts_with(HEADER) {
                        HEADER.len()
                    } else {
                        0
                    };
                    let tag = Tag::take(&mut Bytes::from(flv).slice(start..));
                    received.tags.extend(tag.filter(Tag::is_media));
                }
                ServerEvent::Eof => received.has_ended = true,
                _ => {}
            }
        }
        if !self.is_admitted {
            self.greeting_bytes += bytes.len();
        }
        match self.greeting_bytes > MAX_GREETING_BYTES {
            true => Err(Error::NoKey),
            false => Ok(received),
        }
    }

    /// What to send instead of the last reply, so that the encoder shows why it may not publish.
    pub fn refusal(&self, why: &str) -> Vec<u8> {
        let status = replies::status("error", "NetStream.Publish.BadName", why);
        replies::command(self.stream_id, "onStatus", 0.0, status)
    }

    /// The key is the last part of the path, wherever an encoder divides that into application and stream name.
    fn admit(&mut self, path: &str) -> Result<(), Error> {
        let named = path
            .rsplit('/')
            .find(|it| !it.is_empty())
            .unwrap_or_default();
        // The time that it takes to compare hashes tells nothing of the key.
        let hash = |text: &str| Domain::Payload.hash_one(text.as_bytes());
        self.is_admitted = self.key.as_ref().is_none_or(|key| hash(key) == hash(named));
        self.is_admitted.then_some(()).ok_or(Error::WrongKey)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rtmp_runtime::client::{ClientConfig, ClientSession};

    /// Lets a client talk for this many round trips; four take it to publishing.
    fn greet(session: &mut Session, app: &str, name: &str, trips: usize) -> Result<(), Error> {
        let mut config = ClientConfig::default();
        (config.app, config.stream_key) = (app.into(), name.into());
        let mut client = ClientSession::new(config);
        let mut sent = client.start();
        for _ in 0..trips {
            sent = client
                .handle_data(&session.receive(&sent)?.reply)
                .unwrap()
                .0;
        }
        Ok(())
    }

    fn send_frame(session: &mut Session) -> Result<usize, Error> {
        let chunk = [4, 0, 0, 0, 0, 0, 2, 9, 1, 0, 0, 0, 0x17, 1];
        Ok(session.receive(&chunk)?.tags.len())
    }

    #[test]
    fn only_the_key_admits_however_it_was_entered() {
        for (key, app, name, is_admitted) in [
            (Some("key"), "live", "key", true),
            (Some("key"), "live/", " key\n", true),
            (Some("key"), "live/key", "", true),
            (Some("key"), "live", "", false),
            (Some("key"), "live", "monkey", false),
            (None, "live", "any", true),
        ] {
            let mut session = Session::new(key);
            let greeted = greet(&mut session, app, name, 4);
            assert_eq!(
                greeted.err(),
                (!is_admitted).then_some(Error::WrongKey),
                "{app} {name}"
            );
            assert_eq!(
                send_frame(&mut session),
                Ok(is_admitted.into()),
                "{app} {name}"
            );
        }
    }

    #[test]
    fn what_encoders_wait_for_is_answered() {
        let mut session = Session::new(Some("key"));
        greet(&mut session, "live", "key", 2).unwrap();
        for (asked, answer) in [("FCPublish", "onFCPublish"), ("_checkbw", "_result")] {
            let asked = replies::command(0, asked, 7.0, rtmp_runtime::amf0::Amf0Value::Null);
            let reply = session.receive(&asked).unwrap().reply;
            assert!(
                String::from_utf8_lossy(&reply).contains(answer),
                "{reply:?}"
            );
        }
    }

    #[test]
    fn a_ping_request_is_answered_before_and_between_frames() {
        use rtmp_runtime::{
            chunk::{ChunkWriter, Message},
            message::{ProtocolControl, UserControl, msg_type},
        };
        let pong = |time| ChunkWriter::new().write(&UserControl::PingResponse(time).to_message());
        // A frame that looks like pings.
        let ping = ChunkWriter::new().write(&UserControl::PingRequest(99).to_message());
        let frame = Message {
            chunk_stream_id: 6,
            timestamp: 0,
            message_type_id: msg_type::VIDEO,
            message_stream_id: 1,
            payload: [vec![0x17, 1], ping.unwrap().repeat(500)].concat(),
        };
        for (trips, at_once) in [(3, 50_000), (4, 50_000), (4, 1_400), (4, 7)] {
            let mut session = Session::new(Some("key"));
            greet(&mut session, "live", "key", trips).unwrap();
            let (mut writer, mut sent) = (ChunkWriter::new(), Vec::new());
            for size in [4_096, 128, 60_000] {
                let resize = ProtocolControl::SetChunkSize(size).to_message();
                sent.extend(writer.write(&resize).unwrap());
                writer.set_chunk_size(size);
                for message in [&frame, &UserControl::PingRequest(size).to_message()] {
                    sent.extend(writer.write(message).unwrap());
                }
            }
            let replies = sent.chunks(at_once);
            let replies = replies.flat_map(|it| session.receive(it).unwrap().reply);
            let pongs = [4_096, 128, 60_000].map(|it| pong(it).unwrap());
            assert_eq!(Vec::from_iter(replies), pongs.concat(), "{trips} {at_once}");
        }
    }

    #[test]
    fn media_without_a_key_is_dropped_and_soon_refused() {
        let mut session = Session::new(Some("key"));
        greet(&mut session, "live", "key", 3).unwrap();
        let mut results = (0..MAX_GREETING_BYTES / 10).map(|_| send_frame(&mut session));
        assert_eq!(results.find(|it| *it != Ok(0)), Some(Err(Error::NoKey)));
    }
}
