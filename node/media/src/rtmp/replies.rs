//! What Adobe's and ffmpeg's servers answer before a client publishes, and `rtmp-runtime` does not. Some encoders wait for it.

use rtmp_runtime::{
    amf0::{Amf0Value, Command},
    chunk::{ChunkAssembler, ChunkWriter, Message},
    handshake::HANDSHAKE_PACKET_LEN,
    message::{ProtocolControl, UserControl, msg_type},
    server::DEFAULT_CHUNK_SIZE,
};

const HANDSHAKE_BYTES: usize = 1 + 2 * HANDSHAKE_PACKET_LEN;
const COMMAND_CHUNK_STREAM: u32 = 3;
/// The bandwidth that ffmpeg names, in kbit/s.
const BANDWIDTH: f64 = 8192.0;

/// Reads a client's commands a second time, since the library's session does not pass them on.
#[derive(Default)]
pub(super) struct Replies {
    read_bytes: usize,
    chunks: ChunkAssembler,
}

impl Replies {
    /// What to send after the library's replies to these bytes, which it has found to be valid.
    pub fn to(&mut self, bytes: &[u8]) -> Vec<u8> {
        let handshake = HANDSHAKE_BYTES.saturating_sub(self.read_bytes);
        self.read_bytes += bytes.len();
        let mut replies = Vec::new();
        // One at a time, since a message may change the size of the next chunk.
        for byte in bytes.iter().skip(handshake) {
            for message in self.chunks.push(&[*byte]).unwrap_or_default() {
                if let Ok(Some(ProtocolControl::SetChunkSize(size))) =
                    ProtocolControl::from_message(&message)
                {
                    self.chunks.set_chunk_size(size);
                }
                replies.extend(reply(&message).unwrap_or_default());
            }
        }
        replies
    }
}

fn reply(message: &Message) -> Option<Vec<u8>> {
    let body = match message.message_type_id {
        msg_type::COMMAND_AMF0 => &message.payload[..],
        msg_type::COMMAND_AMF3 => message.payload.get(1..)?,
        _ => return None,
    };
    let (asked, stream) = (Command::parse(body).ok()?, message.message_stream_id);
    Some(match &asked.name[..] {
        "connect" => [
            chunks(&UserControl::StreamBegin(0).to_message()),
            command(0, "onBWDone", 0.0, Amf0Value::Number(BANDWIDTH)),
        ]
        .concat(),
        "FCPublish" => command(
            stream,
            "onFCPublish",
            0.0,
            status("status", "NetStream.Publish.Start", ""),
        ),
        "releaseStream" | "createStream" | "publish" => return None,
        _ if asked.transaction_id == 0.0 => return None,
        _ => command(stream, "_result", asked.transaction_id, Amf0Value::Null),
    })
}

pub(super) fn status(level: &str, code: &str, description: &str) -> Amf0Value {
    let status = [
        ("level", level),
        ("code", code),
        ("description", description),
    ];
    Amf0Value::Object(
        status
            .map(|(name, text)| (name.into(), Amf0Value::String(text.into())))
            .into(),
    )
}

/// The chunks of a command with one argument.
pub(super) fn command(
    stream: u32,
    name: &str,
    transaction_id: f64,
    argument: Amf0Value,
) -> Vec<u8> {
    let command = Command {
        name: name.into(),
        transaction_id,
        arguments: vec![Amf0Value::Null, argument],
    };
    chunks(&Message {
        chunk_stream_id: COMMAND_CHUNK_STREAM,
        timestamp: 0,
        message_type_id: msg_type::COMMAND_AMF0,
        message_stream_id: stream,
        payload: command.to_body().unwrap_or_default(),
    })
}

fn chunks(message: &Message) -> Vec<u8> {
    let mut writer = ChunkWriter::new();
    writer.set_chunk_size(DEFAULT_CHUNK_SIZE);
    writer.write(message).unwrap_or_default()
}
