//! The stream's segments. Their payloads are tiny, and stand for real ones in proportion.

use super::Audience;
use hamlet_overlay::{
    base::{
        coding::Coder,
        digest::{Digest, Header, SegmentNumber, leaf},
        hash::{Domain, Hash},
        identity::{PeerId, SimulatedAuthority},
        time::{Duration, Time},
    },
    network::genesis::Parameters,
};
use hamlet_tabs::{coded::Coded, stream::Stream};

const NETWORK: Hash = Hash([1; 32]);
const SOURCE: PeerId = PeerId([2; 32]);
/// The payloads of a segment with a keyframe, and of another.
const PAYLOAD_BYTES: [u64; 2] = [256, 80];

pub(super) struct Published {
    pub coded: Coded,
    pub payload: Vec<u8>,
    is_keyframe: bool,
    /// When the node got it.
    came: Time,
}

pub(super) struct Source {
    pub parameters: Parameters,
    pub authority: SimulatedAuthority,
    pub stream: Stream,
    coder: Coder,
    /// One segment in so many has a keyframe.
    keyframe_every: u64,
    bits_per_s: u64,
    pub published: Vec<Published>,
}

/// The bytes of so many payloads, of which the first has a keyframe.
fn group_bytes(segments: u64) -> u64 {
    PAYLOAD_BYTES[0] + (segments - 1) * PAYLOAD_BYTES[1]
}

impl Source {
    pub fn new(audience: &Audience) -> Source {
        let parameters = Parameters::for_init();
        let segments = audience.keyframes.div_duration_f64(parameters.segment());
        Source {
            parameters,
            authority: SimulatedAuthority::new([3; 32]),
            stream: Stream::new(NETWORK, SOURCE, parameters.k, parameters.n),
            coder: Coder::new(parameters.k, parameters.n).expect("the default code exists"),
            keyframe_every: (segments.round() as u64).max(1),
            bits_per_s: audience.bits_per_s,
            published: Vec::new(),
        }
    }

    pub fn cut_at(&self, number: SegmentNumber) -> Time {
        Time::ZERO + self.parameters.segment() * number as u32
    }

    /// The real bytes for which so many of a payload stand.
    pub fn real_bytes(&self, bytes: usize) -> u64 {
        let group_ms = u64::from(self.parameters.segment_ms) * self.keyframe_every;
        bytes as u64 * (self.bits_per_s / 8 * group_ms / 1000) / group_bytes(self.keyframe_every)
    }

    /// The node gets the next segment. Returns its number.
    pub fn publish(&mut self, now: Time) -> SegmentNumber {
        let number = self.published.len() as u64;
        let is_keyframe = number.is_multiple_of(self.keyframe_every);
        let bytes = PAYLOAD_BYTES[usize::from(!is_keyframe)];
        let payload = number.to_le_bytes().repeat(bytes as usize / 8);
        let header = Header {
            stream: 0,
            segment: number,
            length: payload.len() as u32,
            parity: 0,
            random_access: is_keyframe,
            cut_unix_ms: self.cut_at(number).as_micros() / 1000,
            payload: Domain::Payload.hash_one(&payload),
            previous: None,
        };
        let shards = self.coder.encode(&payload);
        let leaves = shards.iter().map(|it| leaf(it)).collect();
        let signer = self.authority.signer(SOURCE);
        let digest = Digest::sign(header, leaves, self.stream.domain(), &signer);
        self.published.push(Published {
            coded: Coded::new(digest.claim(), &payload, &self.coder),
            payload,
            is_keyframe,
            came: now,
        });
        number
    }

    /// The first segment of a newcomer that would play this far behind, and may get so much of the past.
    pub fn start(&self, now: Time, behind: Duration, backlog: Duration) -> SegmentNumber {
        let keyframe = |behind| {
            let is_start = |it: &Published| it.is_keyframe && now.since(it.came) >= behind;
            let found = self.published.iter().rposition(is_start);
            found.filter(|it| now.since(self.published[*it].came) <= backlog)
        };
        let start = keyframe(behind).or_else(|| keyframe(Duration::ZERO));
        start.unwrap_or(self.published.len()) as u64
    }
}
