//! The protocol's types and error codes. Nothing is allocated by a length that a client claims.

use crate::{failure::Kind, topics::TopicError};
use bytes::{Buf, Bytes};
use hamlet_overlay::topic::Refusal;

/// The most entries in the arrays of one request.
const ENTRIES_MAX: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    Unknown = -1,
    None = 0,
    OffsetOutOfRange = 1,
    CorruptMessage = 2,
    UnknownTopic = 3,
    NotLeader = 6,
    TimedOut = 7,
    TooLarge = 10,
    CoordinatorLoading = 14,
    NotCoordinator = 16,
    InvalidTopic = 17,
    IllegalGeneration = 22,
    InconsistentProtocol = 23,
    InvalidGroup = 24,
    UnknownMember = 25,
    InvalidSessionTimeout = 26,
    Rebalancing = 27,
    TopicForbidden = 29,
    UnsupportedVersion = 35,
    UnsupportedFormat = 43,
    PolicyViolation = 44,
    OutOfOrder = 45,
    Duplicate = 46,
    InvalidProducerEpoch = 47,
    TransactionsForbidden = 53,
    UnknownProducer = 59,
    GroupFull = 81,
}

impl Code {
    /// The code of an error; `passing` is the one with which clients try this request again.
    pub fn of(error: impl Into<TopicError>, passing: Code) -> Code {
        match error.into() {
            TopicError::TooLarge(_) => Code::TooLarge,
            TopicError::Failed(failure)
                if matches!(failure.kind, Kind::Unreachable | Kind::Disk) =>
            {
                passing
            }
            TopicError::Failed(_) => Code::Unknown,
            TopicError::Refused(why) => match why {
                Refusal::Busy | Refusal::Copying => passing,
                Refusal::Unknown => Code::UnknownTopic,
                Refusal::Name => Code::InvalidTopic,
                Refusal::Forbidden | Refusal::Closed(_) => Code::TopicForbidden,
                Refusal::Repeated { .. } => Code::Duplicate,
                Refusal::Fenced(_) => Code::InvalidProducerEpoch,
                Refusal::Gap(0) => Code::UnknownProducer,
                Refusal::Gap(_) | Refusal::Epoch => Code::OutOfOrder,
                Refusal::Elsewhere(_) => Code::OffsetOutOfRange,
                _ => Code::PolicyViolation,
            },
        }
    }
}

/// Something for each of some partitions of some topics.
pub type ByTopic<T> = Vec<(String, Vec<(i32, T)>)>;

/// Reads a request of a version; `None` means that it is malformed.
pub struct Reader {
    pub rest: Bytes,
    pub version: i16,
    entries: usize,
}

impl Reader {
    pub fn new(rest: Bytes) -> Reader {
        Reader {
            rest,
            version: 0,
            entries: 0,
        }
    }

    pub fn i16(&mut self) -> Option<i16> {
        self.rest.try_get_i16().ok()
    }

    pub fn i32(&mut self) -> Option<i32> {
        self.rest.try_get_i32().ok()
    }

    pub fn i64(&mut self) -> Option<i64> {
        self.rest.try_get_i64().ok()
    }

    pub fn varint(&mut self) -> Option<i64> {
        let mut zigzag = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.rest.try_get_u8().ok()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        None
    }

    pub fn take(&mut self, length: usize) -> Option<Bytes> {
        (length <= self.rest.len()).then(|| self.rest.split_to(length))
    }

    /// Passes over a field that is there from a version on.
    pub fn skip(&mut self, since: i16, length: usize) -> Option<()> {
        self.take(if self.version >= since { length } else { 0 })
            .map(drop)
    }

    pub fn skip_text(&mut self, since: i16) -> Option<()> {
        if self.version >= since {
            self.text().map(drop)
        } else {
            Some(())
        }
    }

    /// A string; null reads as an empty one.
    pub fn text(&mut self) -> Option<String> {
        let length = self.i16()?.max(0);
        String::from_utf8(self.take(length as usize)?.into()).ok()
    }

    /// Bytes; null reads as none.
    pub fn bytes(&mut self) -> Option<Bytes> {
        let length = self.i32()?.max(0);
        self.take(length as usize)
    }

    /// Bytes after a varint, or null.
    pub fn var_bytes(&mut self) -> Option<Option<Bytes>> {
        usize::try_from(self.varint()?).map_or(Some(None), |length| self.take(length).map(Some))
    }

    /// Whether the array that follows is null; it reads as an empty one.
    pub fn is_null(&self) -> bool {
        self.rest.starts_with(&[0xff; 4])
    }

    pub fn array<T>(&mut self, mut entry: impl FnMut(&mut Reader) -> Option<T>) -> Option<Vec<T>> {
        let count = self.i32()?.max(0) as usize;
        self.entries = Some(self.entries + count).filter(|entries| *entries <= ENTRIES_MAX)?;
        (0..count).map(|_| entry(self)).collect()
    }

    pub fn by_topic<T>(
        &mut self,
        mut entry: impl FnMut(&mut Reader) -> Option<T>,
    ) -> Option<ByTopic<T>> {
        self.array(|topic| {
            Some((
                topic.text()?,
                topic.array(|it| Some((it.i32()?, entry(it)?)))?,
            ))
        })
    }

    /// The beginning of the answer, which from a version on says that the client is not throttled.
    pub fn answer(&self, throttles_since: i16) -> Writer {
        let mut writer = Writer {
            version: self.version,
            ..Writer::default()
        };
        writer.since(throttles_since).i32(0);
        writer
    }
}

/// For answers that never begin with a throttle time.
pub const NEVER: i16 = i16::MAX;

/// Writes an answer of a version.
#[derive(Default)]
pub struct Writer {
    pub written: Vec<u8>,
    version: i16,
    skips: bool,
}

impl Writer {
    /// The next field is there from this version on.
    pub fn since(&mut self, version: i16) -> &mut Writer {
        self.skips = self.version < version;
        self
    }

    pub fn raw(&mut self, bytes: &[u8]) -> &mut Writer {
        if !std::mem::take(&mut self.skips) {
            self.written.extend_from_slice(bytes);
        }
        self
    }

    pub fn i16(&mut self, number: i16) -> &mut Writer {
        self.raw(&number.to_be_bytes())
    }

    pub fn i32(&mut self, number: i32) -> &mut Writer {
        self.raw(&number.to_be_bytes())
    }

    pub fn i64(&mut self, number: i64) -> &mut Writer {
        self.raw(&number.to_be_bytes())
    }

    pub fn varint(&mut self, number: i64) -> &mut Writer {
        let mut zigzag = (number << 1 ^ number >> 63) as u64;
        while zigzag >= 0x80 {
            self.written.push(zigzag as u8 | 0x80);
            zigzag >>= 7;
        }
        self.raw(&[zigzag as u8])
    }

    pub fn code<T>(&mut self, result: &Result<T, Code>) -> &mut Writer {
        self.i16(*result.as_ref().err().unwrap_or(&Code::None) as i16)
    }

    pub fn count(&mut self, entries: usize) -> &mut Writer {
        self.i32(entries as i32)
    }

    pub fn text(&mut self, text: &str) -> &mut Writer {
        self.raw(&[&(text.len() as i16).to_be_bytes(), text.as_bytes()].concat())
    }

    pub fn no_text(&mut self) -> &mut Writer {
        self.i16(-1)
    }

    pub fn bytes(&mut self, bytes: &[u8]) -> &mut Writer {
        self.count(bytes.len()).raw(bytes)
    }

    pub fn var_bytes(&mut self, bytes: Option<&[u8]>) -> &mut Writer {
        self.varint(bytes.map_or(-1, |bytes| bytes.len() as i64))
            .raw(bytes.unwrap_or_default())
    }
}

/// A topic has one partition.
pub fn only(partition: i32) -> Result<(), Code> {
    (partition == 0).then_some(()).ok_or(Code::UnknownTopic)
}
