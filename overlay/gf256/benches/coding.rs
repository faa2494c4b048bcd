//! The gain from vector instructions: this crate's code beside that of `reed-solomon-erasure`, which reads tables.
//!
//! The shards are those of a segment of 31,250 bytes: 1 Mbit/s, four segments a second.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use hamlet_gf256::interpolate;
use reed_solomon_erasure::galois_8::ReedSolomon;

const SEGMENT_BYTES: usize = 31_250;

fn coding(criterion: &mut Criterion) {
    for (k, n) in [(4, 8), (8, 16), (16, 32), (32, 64)] {
        let code = ReedSolomon::new(k, n - k).expect("a code");
        let len = SEGMENT_BYTES.div_ceil(k);
        let payload: Vec<u8> = (0..k * len).map(|place| (place * 31 / 7) as u8).collect();
        let data: Vec<Vec<u8>> = payload.chunks(len).map(<[u8]>::to_vec).collect();
        let mut parity = vec![vec![0; len]; n - k];
        let mut group = criterion.benchmark_group(format!("segment, {k} of {n}"));
        group.throughput(Throughput::Bytes(SEGMENT_BYTES as u64));
        let known: Vec<_> = (0..).zip(data.iter().map(Vec::as_slice)).collect();
        group.bench_function("encode, vectors", |bencher| {
            bencher.iter(|| {
                interpolate(
                    &known,
                    (k as u8..).zip(parity.iter_mut().map(Vec::as_mut_slice)),
                )
            });
        });
        group.bench_function("encode, tables", |bencher| {
            bencher.iter(|| code.encode_sep(&data, &mut parity));
        });

        let pieces = data.into_iter().chain(parity).enumerate();
        let mut shards: Vec<(Vec<u8>, bool)> = pieces
            .map(|(number, shard)| (shard, number >= k / 4))
            .collect();
        let (lost, present) = shards.split_at_mut(k / 4);
        let known: Vec<_> = (k as u8 / 4..)
            .zip(present[..k].iter().map(|it| &it.0[..]))
            .collect();
        group.bench_function("decode a quarter, vectors", |bencher| {
            bencher
                .iter(|| interpolate(&known, (0..).zip(lost.iter_mut().map(|it| &mut it.0[..]))));
        });
        group.bench_function("decode a quarter, tables", |bencher| {
            bencher.iter(|| code.reconstruct_data(&mut shards));
        });
        group.finish();
    }
}

criterion_group!(benches, coding);
criterion_main!(benches);
