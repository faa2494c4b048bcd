//! The qualities in a stream.
//!
//! Each is a program of the transport stream, so a player that knows nothing of them plays the first. Its number is the height
//! of its frames. The *rendition* of a segment is that program's packets alone, and the source puts a signed header for each
//! rendition into the segment's trailer. So every node can cut renditions out, and a tab verifies the one that it plays.

use bytes::Bytes;
use hamlet_consensus::wire;
use hamlet_media::ts::{
    packet::{PACKET_BYTES, packets},
    program::{PAT_PID, Tables},
    sps::Sps,
    trailer::{self, ABOUT_PID, QUALITY_PID},
};
use hamlet_overlay::{
    base::{
        coding::Coder,
        digest::{Claim, Digest, Hashes, Header, leaf},
        hash::Domain,
        identity::Signer,
    },
    io::Segment,
};
use hamlet_tabs::stream::Stream;
pub use hamlet_tabs::stream::{AUDIO, Quality};
use mpeg2ts_reader::mpegts_crc::sum32;
use serde::{Deserialize, Serialize};

/// The id of a transport stream whose programs are qualities.
pub(crate) const TRANSPORT_STREAM_ID: u16 = u16::from_be_bytes(*b"HQ");
/// The most qualities, with that one.
pub(crate) const MAX_QUALITIES: usize = 5;

/// The program of a quality.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Program {
    pub quality: Quality,
    table_pid: u16,
    stream_pids: [Option<u16>; 2],
}

impl Program {
    /// The qualities in a stream with these tables.
    pub fn all(tables: &Tables) -> Vec<Program> {
        let has_qualities = tables.transport_stream_id() == TRANSPORT_STREAM_ID;
        let programs = tables.programs().filter(|_| has_qualities);
        let programs = programs.map(|(quality, table_pid, streams)| Program {
            quality,
            table_pid,
            stream_pids: [0, 1].map(|place| streams.get(place).map(|it| it.pid)),
        });
        programs.take(MAX_QUALITIES).collect()
    }

    /// Its packets in a payload, with an association table that lists it alone.
    pub fn rendition(&self, payload: &[u8]) -> Bytes {
        let mut rendition = Vec::with_capacity(payload.len());
        for packet in packets(payload) {
            let pid = packet.pid();
            if pid == PAT_PID {
                rendition.extend(self.association_table(packet.continuity()));
            } else if [self.table_pid, ABOUT_PID].contains(&pid)
                || self.stream_pids.contains(&Some(pid))
            {
                rendition.extend_from_slice(packet.bytes());
            }
        }
        rendition.into()
    }

    /// What its video declares at the first keyframe in a payload.
    pub fn sps(&self, payload: &[u8]) -> Option<Sps> {
        let video = self.stream_pids[0].filter(|_| self.quality != AUDIO)?;
        packets(payload)
            .filter(|it| it.pid() == video)
            .find_map(|it| Sps::of(&it))
    }

    /// ISO/IEC 13818-1, 2.4.4.3.
    fn association_table(&self, continuity: u8) -> Vec<u8> {
        let mut section = vec![0x00, 0xb0, 13, 0x00, 0x01, 0xc1, 0, 0];
        section.extend(self.quality.to_be_bytes());
        section.extend((0xe000 | self.table_pid).to_be_bytes());
        section.extend(sum32(&section).to_be_bytes());
        let mut packet = [&[0x47, 0x40, 0x00, 0x10 | continuity, 0], &section[..]].concat();
        packet.resize(PACKET_BYTES, 0xff);
        packet
    }
}

/// A trailer's entry for one quality.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Rendition {
    pub program: Program,
    /// The signed header of what [`Program::rendition`] cuts out.
    pub claim: Claim,
}

impl Rendition {
    /// Those of a payload, the lowest first.
    pub fn all(payload: &[u8]) -> Vec<Rendition> {
        let entries = trailer::entries(payload, QUALITY_PID).take(MAX_QUALITIES);
        let mut all: Vec<Rendition> = entries.filter_map(|it| wire::decode(it).ok()).collect();
        all.sort_by_key(|it| it.program.quality);
        all
    }

    /// That of one quality.
    pub fn of(payload: &[u8], quality: Quality) -> Option<Rendition> {
        let mut all = Rendition::all(payload).into_iter();
        all.find(|it| it.program.quality == quality)
    }

    pub fn packet(&self, continuity: u8) -> Vec<u8> {
        trailer::packet(QUALITY_PID, continuity, &wire::encode(self))
    }
}

/// The header of a segment in the quality of this stream.
pub(crate) fn sign(segment: &Segment, stream: Stream, coder: &Coder, signer: &dyn Signer) -> Claim {
    let bytes = segment.payload.concat();
    let shards = coder.encode(&bytes);
    let leaves = shards.iter().map(|shard| leaf(shard)).collect();
    sign_leaves(segment, &bytes, leaves, stream, signer)
}

/// The same for a segment whose payload is joined and coded already.
pub(crate) fn sign_leaves(
    segment: &Segment,
    bytes: &[u8],
    leaves: Hashes,
    stream: Stream,
    signer: &dyn Signer,
) -> Claim {
    let header = Header {
        stream: segment.stream,
        segment: segment.number,
        length: bytes.len() as u32,
        parity: 0,
        random_access: segment.random_access,
        cut_unix_ms: segment.cut_unix_ms,
        payload: Domain::Payload.hash_one(bytes),
        previous: None,
    };
    Digest::sign(header, leaves, stream.domain(), signer).claim()
}

/// The `wanted` one of these ascending qualities, or else the lowest with video; `None` if there are none.
pub fn choose(offered: &[Quality], wanted: Option<Quality>) -> Option<Quality> {
    let lowest = || offered.iter().copied().find(|it| *it != AUDIO);
    wanted
        .filter(|it| offered.contains(it))
        .or_else(lowest)
        .or(offered.first().copied())
}
