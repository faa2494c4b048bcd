//! Kafka's record batches, version 2.

use super::{
    errors::{Code, Refused, no_transactions},
    wire::{Field, Reader, messages, put_var_bytes, put_varint},
};
use crate::json::producer_id;
use bytes::Bytes;
use hamlet_overlay::topic::Producer;
use hamlet_topics::{
    batch::{Record, SMALL_RECORD_BYTES},
    replica::{MAX_WRITE_BYTES, WriteError},
    topic_log::Page,
};
use std::io::Read;

const MAGIC: i8 = 2;
/// The bytes of the front that follow its length.
const AFTER_LENGTH: usize = 9;
/// Bits of the attributes.
const CODEC: i16 = 0x07;
const OF_TRANSACTIONS: i16 = 0x30;
/// Java's clients put this, and two versions, before blocks of Snappy.
const XERIAL: &[u8] = b"\x82SNAPPY\0";

messages! {
    /// The front of a batch, up to its checksum.
    struct Front {
        base_offset: i64,
        batch_length: i32,
        partition_leader_epoch: i32 = -1,
        magic: i8 = MAGIC,
        crc: u32,
    }
    /// What follows, before the records. The checksum covers both.
    struct Header {
        attributes: i16,
        last_offset_delta: i32,
        base_timestamp: i64,
        max_timestamp: i64,
        producer_id: i64 = -1,
        producer_epoch: i16 = -1,
        base_sequence: i32 = -1,
        records_count: i32,
    }
}

/// The records of one batch, and their producer if it numbers them.
pub fn decode(batch: &Bytes) -> Result<(Vec<Record>, Option<Producer>), Refused> {
    let corrupt = |why| Code::CorruptMessage.because(why);
    let mut from = Reader::new(batch.clone(), 0);
    let front: Front = from.read().ok_or_else(|| corrupt("the batch is cut off"))?;
    if front.magic != MAGIC {
        return Err(
            Code::UnsupportedForMessageFormat.because("the client is older than Kafka 0.11")
        );
    }
    if front.crc != crc32c::crc32c(&from.rest) {
        return Err(corrupt("the batch has a wrong checksum"));
    }
    let header: Header = from.read().ok_or_else(|| corrupt("the batch is cut off"))?;
    if header.attributes & OF_TRANSACTIONS != 0 {
        return Err(no_transactions());
    }
    let plain = decompress(header.attributes & CODEC, from.rest)
        .ok_or_else(|| corrupt("the batch cannot be decompressed"))?;
    if plain.len() > MAX_WRITE_BYTES {
        return Err(Code::MessageTooLarge.because(WriteError::TooLarge));
    }
    let mut from = Reader::new(plain, 0);
    let records = (0..header.records_count).map(|_| {
        record(
            &mut Reader::new(from.var_bytes()??, 0),
            header.base_timestamp,
        )
    });
    let records = records
        .collect::<Option<Vec<Record>>>()
        .filter(|_| from.rest.is_empty());
    let producer = (header.producer_id >= 0).then(|| Producer {
        id: producer_id(&header.producer_id.to_be_bytes()),
        epoch: header.producer_epoch as u64,
        number: header.base_sequence as u64,
        next: (header.base_sequence.wrapping_add(header.records_count) & i32::MAX) as u64,
    });
    Ok((
        records.ok_or_else(|| corrupt("a record is malformed"))?,
        producer,
    ))
}

fn record(from: &mut Reader, first_ms: i64) -> Option<Record> {
    let (_attributes, ms, _offset) = (from.take(1)?, from.varint()?, from.varint()?);
    let (key, value, headers) = (from.var_bytes()?, from.var_bytes()?, from.varint()?);
    // With more it is too large in any case.
    let headers = (0..headers).take(SMALL_RECORD_BYTES).map(|_| {
        Some((
            String::from_utf8(from.var_bytes()??.into()).ok()?,
            from.var_bytes()?,
        ))
    });
    Some(Record {
        key,
        value,
        headers: headers.collect::<Option<_>>()?,
        unix_ms: first_ms.checked_add(ms)?.try_into().ok(),
    })
}

/// The records' bytes; it stops once they are more than a change holds.
fn decompress(codec: i16, packed: Bytes) -> Option<Bytes> {
    let mut plain = Vec::new();
    let reader: Box<dyn Read> = match codec {
        0 => return Some(packed),
        1 => Box::new(flate2::read::MultiGzDecoder::new(&packed[..])),
        2 => return unsnap(packed),
        3 => Box::new(lz4_flex::frame::FrameDecoder::new(&packed[..])),
        4 => Box::new(ruzstd::decoding::StreamingDecoder::new(&packed[..]).ok()?),
        _ => return None,
    };
    reader
        .take(MAX_WRITE_BYTES as u64 + 1)
        .read_to_end(&mut plain)
        .ok()?;
    Some(plain.into())
}

fn unsnap(packed: Bytes) -> Option<Bytes> {
    let (has_blocks, mut from, mut plain) = (
        packed.starts_with(XERIAL),
        Reader::new(packed, 0),
        Vec::new(),
    );
    from.take(if has_blocks { XERIAL.len() + 8 } else { 0 })?;
    while !from.rest.is_empty() && plain.len() <= MAX_WRITE_BYTES {
        let block = if has_blocks {
            from.read()?
        } else {
            std::mem::take(&mut from.rest)
        };
        snap::raw::decompress_len(&block)
            .ok()
            .filter(|length| *length <= MAX_WRITE_BYTES)?;
        plain.extend(snap::raw::Decoder::new().decompress_vec(&block).ok()?);
    }
    Some(plain.into())
}

/// Records as one batch; nothing if there are none.
pub fn encode(page: &Page) -> Vec<u8> {
    let ms = |record: &Record| {
        record
            .unix_ms
            .and_then(|ms| i64::try_from(ms).ok())
            .unwrap_or(0)
    };
    let Some((first, first_ms)) = page
        .records
        .first()
        .map(|(offset, record)| (*offset, ms(record)))
    else {
        return Vec::new();
    };
    let last_ms = page
        .records
        .iter()
        .map(|(_, record)| ms(record))
        .fold(first_ms, i64::max);
    let header = Header {
        last_offset_delta: (page.next - 1 - first) as i32,
        base_timestamp: first_ms,
        max_timestamp: last_ms,
        records_count: page.records.len() as i32,
        ..Header::default()
    };
    let (mut checked, mut one) = (header.encode(0), Vec::new());
    for (offset, record) in &page.records {
        let attributes = 0;
        one.clear();
        one.push(attributes);
        put_varint(&mut one, ms(record) - first_ms);
        put_varint(&mut one, (offset - first) as i64);
        put_var_bytes(&mut one, record.key.as_deref());
        put_var_bytes(&mut one, record.value.as_deref());
        put_varint(&mut one, record.headers.len() as i64);
        for (name, value) in &record.headers {
            put_var_bytes(&mut one, Some(name.as_bytes()));
            put_var_bytes(&mut one, value.as_deref());
        }
        put_var_bytes(&mut checked, Some(&one));
    }
    let front = Front {
        base_offset: first as i64,
        batch_length: (AFTER_LENGTH + checked.len()) as i32,
        crc: crc32c::crc32c(&checked),
        ..Front::default()
    };
    [front.encode(0), checked].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

    /// Where the checksum stands, and where what it covers begins.
    const CRC_AT: usize = 17;
    const CHECKED_AT: usize = 21;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn batches_are_read_as_written_and_no_damage_is_fatal(
            parts in vec(any::<(Option<Vec<u8>>, Vec<String>, u32)>(), 1..3),
            place in CHECKED_AT..68,
            change in 1..=255u8,
        ) {
            let records = parts.into_iter().map(|(value, names, ms)| Record {
                key: None,
                value: value.map(Bytes::from),
                headers: names.into_iter().map(|name| (name, None)).collect(),
                unix_ms: Some(ms.into()),
            });
            let records: Vec<Record> = records.collect();
            let mut batch = encode(&Page { records: (7..).zip(records.clone()).collect(), next: 9 });
            prop_assert_eq!(decode(&batch.clone().into()), Ok((records, None)));
            batch[place] ^= change;
            prop_assert_eq!(decode(&batch.clone().into()).unwrap_err().code, Code::CorruptMessage);
            let checksum = crc32c::crc32c(&batch[CHECKED_AT..]).to_be_bytes();
            batch[CRC_AT..CHECKED_AT].copy_from_slice(&checksum);
            prop_assert!(!decode(&batch.into()).is_ok_and(|(records, _)| records.len() > 2));
        }
    }
}
