//! The stream's segments. Their payloads are tiny, and stand for real ones in proportion.
//!
//! Encoding anew is modelled by its delays, and meets its rate exactly.

use super::Audience;
use hamlet_overlay::{
    base::{
        coding::Coder,
        digest::{Digest, Header, SegmentNumber},
        hash::{Domain, Hash},
        identity::{PeerId, SimulatedAuthority},
        time::{Duration, Time},
    },
    network::genesis::Parameters,
};
use hamlet_tabs::{
    coded::Coded,
    control::{Encoder, FLOOR_BITS_PER_S, Plan},
    stream::{Rendition, Stream},
};
use std::collections::BTreeMap;

const NETWORK: Hash = Hash([1; 32]);
const SOURCE: PeerId = PeerId([2; 32]);
/// The payloads of a segment with a keyframe, and of another.
const PAYLOAD_BYTES: [u64; 2] = [256, 80];
/// They are so many times as long if the rate adapts, so that a low one still fills its shards.
const FINE: u64 = 24;
/// The time from the choice of a rate until the first segment has it, and between the keyframes of such a rate.
pub(crate) const ENCODER_START: Duration = Duration::from_millis(1750);
const ENCODED_KEYFRAMES: Duration = Duration::from_secs(2);
/// What encoding anew adds to the latency.
const ENCODING: Duration = Duration::from_millis(370);

pub(super) struct Published {
    pub coded: Coded,
    pub payload: Vec<u8>,
    /// The rate at which it was encoded anew.
    pub lowered: Option<u64>,
    pub is_keyframe: bool,
    /// When the node got it.
    came: Time,
}

impl Published {
    /// How much older its frames are than its cut says.
    pub fn delay(&self) -> Duration {
        self.lowered.map_or(Duration::ZERO, |_| ENCODING)
    }
}

pub(super) struct Source {
    pub parameters: Parameters,
    pub authority: SimulatedAuthority,
    pub stream: Stream,
    coder: Coder,
    /// One segment in so many has a keyframe.
    keyframe_every: u64,
    bits_per_s: u64,
    scale: u64,
    encodings: [Encoding; 2],
    /// The segments of the top rendition, or of the stream; and those of the low one.
    pub published: Vec<Published>,
    low: BTreeMap<SegmentNumber, Published>,
}

#[derive(Clone, Copy, Default)]
struct Encoding {
    /// The rate that is wanted, and since when.
    wanted: (Option<u64>, Time),
    /// The rate at which it encodes anew, and since which segment.
    lowered: Option<(u64, SegmentNumber)>,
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
            stream: Stream::new(NETWORK, SOURCE, parameters.k, parameters.n)
                .in_quality(audience.adapts().then_some(Rendition::Top.quality())),
            coder: Coder::new(parameters.k, parameters.n).expect("the default code exists"),
            keyframe_every: (segments.round() as u64).max(1),
            bits_per_s: audience.bits_per_s,
            scale: if audience.adapts() { FINE } else { 1 },
            encodings: Default::default(),
            low: BTreeMap::new(),
            published: Vec::new(),
        }
    }

    pub fn cut_at(&self, number: SegmentNumber) -> Time {
        Time::ZERO + self.parameters.segment() * number as u32
    }

    /// The real bytes for which so many of a payload stand.
    pub fn real_bytes(&self, bytes: usize) -> u64 {
        let group_ms = u64::from(self.parameters.segment_ms) * self.keyframe_every;
        bytes as u64 * (self.bits_per_s / 8 * group_ms / 1000)
            / (self.scale * group_bytes(self.keyframe_every))
    }

    /// Has it encode anew at the rates of a plan.
    pub fn want(&mut self, now: Time, plan: &Plan) {
        for (encoding, rate) in self
            .encodings
            .iter_mut()
            .zip([plan.top_bits_per_s, plan.low_bits_per_s])
        {
            if encoding.wanted.0 != rate {
                encoding.wanted = (rate, now);
            }
        }
    }

    /// Its rates, if they adapt.
    pub fn encoder(&self) -> Option<Encoder> {
        let [top_bits_per_s, low_bits_per_s] =
            self.encodings.map(|it| it.lowered.map(|(rate, _)| rate));
        (self.scale == FINE).then_some(Encoder {
            own_bits_per_s: self.bits_per_s,
            floor_bits_per_s: FLOOR_BITS_PER_S,
            top_bits_per_s,
            low_bits_per_s,
            has_failed: false,
        })
    }

    /// That of the top rendition, or of the stream.
    pub fn rate(&self) -> u64 {
        self.encodings[0].lowered.map_or(self.bits_per_s, |it| it.0)
    }

    pub fn segment(&self, rendition: Rendition, number: SegmentNumber) -> Option<&Published> {
        match rendition {
            Rendition::Top => self.published.get(number as usize),
            Rendition::Low => self.low.get(&number),
        }
    }

    pub fn stream_of(&self, rendition: Rendition) -> Stream {
        match rendition {
            Rendition::Top => self.stream,
            Rendition::Low => self.stream.in_quality(Some(rendition.quality())),
        }
    }

    /// Whether the next segment has a keyframe, and the length of its payload.
    fn shape(&mut self, now: Time, rendition: Rendition, number: SegmentNumber) -> (bool, u64) {
        let has_own_keyframe = number.is_multiple_of(self.keyframe_every);
        let Encoding { wanted, lowered } = &mut self.encodings[rendition as usize];
        match *wanted {
            (None, _) if has_own_keyframe => *lowered = None,
            (Some(rate), since)
                if Some(rate) != lowered.map(|it| it.0) && since + ENCODER_START <= now =>
            {
                *lowered = Some((rate, number));
            }
            _ => {}
        }
        let bytes = |is_keyframe: bool| self.scale * PAYLOAD_BYTES[usize::from(!is_keyframe)];
        let Some((rate, first)) = *lowered else {
            return (has_own_keyframe, bytes(has_own_keyframe));
        };
        let every = ENCODED_KEYFRAMES.div_duration_f64(self.parameters.segment()) as u64;
        let is_keyframe = (number - first).is_multiple_of(every);
        let mean = |segments| group_bytes(segments) as f64 / segments as f64;
        let share = rate as f64 / self.bits_per_s as f64 * mean(self.keyframe_every) / mean(every);
        let shard = share * bytes(is_keyframe) as f64 / f64::from(self.parameters.k);
        (
            is_keyframe,
            (shard.round() as u64).max(1) * u64::from(self.parameters.k),
        )
    }

    /// The node gets the next segment. Returns its number.
    pub fn publish(&mut self, now: Time) -> SegmentNumber {
        let number = self.published.len() as u64;
        let [top, low] = [Rendition::Top, Rendition::Low].map(|it| self.encode(now, it, number));
        self.published.extend(top);
        self.low.extend(low.map(|it| (number, it)));
        number
    }

    fn encode(
        &mut self,
        now: Time,
        rendition: Rendition,
        number: SegmentNumber,
    ) -> Option<Published> {
        let (is_keyframe, bytes) = self.shape(now, rendition, number);
        let lowered = self.encodings[rendition as usize].lowered.map(|it| it.0);
        if rendition == Rendition::Low && lowered.is_none() {
            return None;
        }
        let payload = (number | (rendition as u64) << 63)
            .to_le_bytes()
            .repeat(bytes as usize / 8);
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
        let signer = self.authority.signer(SOURCE);
        let sign = |leaves| {
            Digest::sign(header, leaves, self.stream_of(rendition).domain(), &signer).claim()
        };
        Some(Published {
            coded: Coded::signed(&payload, &self.coder, sign),
            payload,
            lowered,
            is_keyframe,
            came: now,
        })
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
