//! Adds to each segment of a transport stream what its source has to say: its title, its origin, and the signed headers of its qualities.

use crate::{
    quality::{MAX_QUALITIES, Program, Rendition, sign},
    show::Origin,
};
use hamlet_media::ts::{
    packet::{PACKET_BYTES, Packet},
    program::Tables,
    trailer::About,
};
use hamlet_overlay::{
    base::{coding::Coder, digest::SegmentNumber, identity::Signer},
    io::{Cut, Segment},
    network::{genesis::Network, view::StreamNumber},
};
use hamlet_tabs::stream::Stream;

/// The most that is added to a segment.
pub(super) const MAX_BYTES: usize = (2 + MAX_QUALITIES) * PACKET_BYTES;

pub(super) struct Trailers<'a> {
    signer: &'a (dyn Signer + Sync),
    number: StreamNumber,
    stream: Stream,
    coder: Coder,
    tables: Tables,
    /// The continuity counters of the two PIDs.
    counters: [u8; 2],
}

impl<'a> Trailers<'a> {
    /// `None` unless the signer is a publisher of the network.
    pub fn new(network: &Network, signer: &'a (dyn Signer + Sync)) -> Option<Trailers<'a>> {
        let (source, code) = (signer.id(), network.parameters());
        let mut publishers = (0..).zip(network.publishers());
        Some(Trailers {
            signer,
            number: publishers.find(|(_, it)| it.stream == source)?.0,
            stream: Stream::new(network.id(), source, code.k, code.n),
            coder: Coder::new(code.k, code.n).ok()?,
            tables: Tables::default(),
            counters: [0; 2],
        })
    }

    /// Adds the trailer to a cut. Its renditions are signed under a number that the source has never used.
    pub fn add(
        &mut self,
        cut: &mut Cut,
        number: SegmentNumber,
        about: Option<&About>,
        origin: Option<Origin>,
    ) {
        let packets = cut.payload.as_chunks().0.iter();
        for packet in packets.filter_map(|bytes| Packet::new(*bytes)) {
            self.tables.observe(&packet);
        }
        let programs = Program::all(&self.tables);
        if programs.is_empty() && about.is_none() {
            return;
        }
        let mut payload = cut.payload.to_vec();
        if let Some(about) = about {
            payload.extend(origin.into_iter().flat_map(|it| it.packet(self.count(0))));
            payload.extend(about.packet(self.count(0)));
        }
        for program in programs {
            let rendition = self.sign(program, &payload, cut, number);
            payload.extend(rendition.packet(self.count(1)));
        }
        cut.payload = payload.into();
    }

    fn count(&mut self, pid: usize) -> u8 {
        self.counters[pid] = self.counters[pid].wrapping_add(1);
        self.counters[pid]
    }

    fn sign(&self, program: Program, payload: &[u8], cut: &Cut, number: u64) -> Rendition {
        let segment = Segment {
            stream: self.number,
            number,
            payload: vec![program.rendition(payload)],
            random_access: cut.random_access,
            discontinuity: false,
            cut_unix_ms: cut.cut_unix_ms,
        };
        let stream = self.stream.in_quality(Some(program.quality));
        let claim = sign(&segment, stream, &self.coder, self.signer);
        Rendition { program, claim }
    }
}
