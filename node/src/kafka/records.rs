//! Kafka's record batches, version 2.

use super::wire::{Code, Reader, Writer};
use crate::topics::json::producer_id;
use bytes::Bytes;
use hamlet_overlay::topic::Producer;
use hamlet_topics::{
    batch::{MAX_RECORD_BYTES, Record},
    keeper::MAX_WRITE_BYTES,
    shelf::Page,
};
use std::io::Read;

const MAGIC: u8 = 2;
/// Where the version stands, the checksum after it, and where what that covers begins.
const MAGIC_AT: usize = 16;
const CHECKED_AT: usize = 21;
/// Bits of the attributes.
const CODEC: i16 = 0x07;
const OF_TRANSACTIONS: i16 = 0x30;
/// Java's clients put this, and two versions, before blocks of Snappy.
const XERIAL: &[u8] = b"\x82SNAPPY\0";

/// The records of one batch, and their producer if it numbers them.
pub fn decode(batch: &Bytes) -> Result<(Vec<Record>, Option<Producer>), Code> {
    let (head, checked) = batch
        .split_at_checked(CHECKED_AT)
        .ok_or(Code::CorruptMessage)?;
    if head[MAGIC_AT] != MAGIC {
        return Err(Code::UnsupportedFormat);
    }
    if head[MAGIC_AT + 1..] != crc32c::crc32c(checked).to_be_bytes() {
        return Err(Code::CorruptMessage);
    }
    let mut from = Reader::new(batch.slice(CHECKED_AT..));
    let mut fields = || {
        Some((
            from.i16()?,
            from.i32()?,
            from.i64()?,
            from.i64()?,
            from.i64()?,
            from.i16()?,
            from.i32()?,
            from.i32()?,
        ))
    };
    let (attributes, _last_offset, first_ms, _last_ms, id, epoch, number, count) =
        fields().ok_or(Code::CorruptMessage)?;
    if attributes & OF_TRANSACTIONS != 0 {
        return Err(Code::TransactionsForbidden);
    }
    let plain = decompress(attributes & CODEC, from.rest).ok_or(Code::CorruptMessage)?;
    if plain.len() > MAX_WRITE_BYTES {
        return Err(Code::TooLarge);
    }
    let mut from = Reader::new(plain);
    let records: Option<Vec<Record>> = (0..count)
        .map(|_| record(&mut Reader::new(from.var_bytes()??), first_ms))
        .collect();
    let producer = (id >= 0).then(|| Producer {
        id: producer_id(&id.to_be_bytes()),
        epoch: epoch as u64,
        number: number as u64,
        next: (number.wrapping_add(count) & i32::MAX) as u64,
    });
    Ok((
        records
            .filter(|_| from.rest.is_empty())
            .ok_or(Code::CorruptMessage)?,
        producer,
    ))
}

fn record(from: &mut Reader, first_ms: i64) -> Option<Record> {
    let (_attributes, ms, _offset) = (from.take(1)?, from.varint()?, from.varint()?);
    let (key, value, headers) = (from.var_bytes()?, from.var_bytes()?, from.varint()?);
    // With more it is too large in any case.
    let headers = (0..headers).take(MAX_RECORD_BYTES).map(|_| {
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
    let (has_blocks, mut from, mut plain) =
        (packed.starts_with(XERIAL), Reader::new(packed), Vec::new());
    from.take(if has_blocks { XERIAL.len() + 8 } else { 0 })?;
    while !from.rest.is_empty() && plain.len() <= MAX_WRITE_BYTES {
        let block = if has_blocks {
            from.bytes()?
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
    let [mut batch, mut checked, mut one]: [Writer; 3] = Default::default();
    checked
        .i16(0)
        .i32((page.next - 1 - first) as i32)
        .i64(first_ms)
        .i64(last_ms);
    // No producer, no epoch, no number.
    checked.i64(-1).i16(-1).i32(-1).count(page.records.len());
    for (offset, record) in &page.records {
        one.written.clear();
        one.raw(&[0])
            .varint(ms(record) - first_ms)
            .varint((offset - first) as i64);
        one.var_bytes(record.key.as_deref())
            .var_bytes(record.value.as_deref())
            .varint(record.headers.len() as i64);
        for (name, value) in &record.headers {
            one.var_bytes(Some(name.as_bytes()))
                .var_bytes(value.as_deref());
        }
        checked.var_bytes(Some(&one.written));
    }
    let (no_leader_epoch, checksum) = (
        (-1i32).to_be_bytes(),
        crc32c::crc32c(&checked.written).to_be_bytes(),
    );
    batch
        .i64(first as i64)
        .bytes(&[&no_leader_epoch[..], &[MAGIC], &checksum, &checked.written].concat());
    batch.written
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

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
            prop_assert_eq!(decode(&batch.clone().into()), Err(Code::CorruptMessage));
            let checksum = crc32c::crc32c(&batch[CHECKED_AT..]).to_be_bytes();
            batch[MAGIC_AT + 1..CHECKED_AT].copy_from_slice(&checksum);
            prop_assert!(!decode(&batch.into()).is_ok_and(|(records, _)| records.len() > 2));
        }
    }
}
