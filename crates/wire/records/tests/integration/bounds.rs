//! Tests small inputs that expand to large outputs. Every codec must fail once the output exceeds the caller's limit.

use barnabas_records::compression::{CompressionError, compress, decompress};
use barnabas_records::{
    BatchBuilder, BatchOptions, Codec, Compression, RecordError, Refusal, Rules, validate,
};

const MIB: usize = 1 << 20;

fn bomb(codec: Codec) -> Vec<u8> {
    let mut builder =
        BatchBuilder::new(BatchOptions { compression: Compression::new(codec), ..Default::default() });
    builder.append(0, None, Some(&vec![0; 64 * MIB]), &[]).unwrap();
    builder.build_vec().unwrap()
}

#[test]
fn output_above_the_limit_is_an_error() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let bytes = bomb(codec);
        let batch = barnabas_records::Batch::exact(&bytes).unwrap();
        let error = batch.data(MIB).unwrap_err();
        assert!(
            matches!(error, RecordError::Compression(CompressionError::TooLarge(MIB))),
            "{codec}: {error}"
        );
        let rules = Rules { decompressed_bytes_max: MIB, batch_bytes_max: usize::MAX, ..Rules::default() };
        let refusal = validate(&bytes, &rules).unwrap_err();
        assert!(matches!(refusal, Refusal::TooLarge { .. }), "{codec}: {refusal}");
        assert_eq!(refusal.error_code(), 10);
        let rules = Rules { decompressed_bytes_max: 65 * MIB, ..rules };
        assert!(validate(&bytes, &rules).is_ok(), "{codec}");
    }
}

#[test]
fn a_record_above_its_limit_is_refused_before_it_is_decompressed() {
    let rules = Rules { decompressed_bytes_max: 8 * MIB, batch_bytes_max: usize::MAX, ..Rules::default() };
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let refusal = barnabas_records::validate_limited(&bomb(codec), &rules, Some(1000)).unwrap_err();
        assert_eq!(
            refusal.to_string(),
            "a decompressed record has 67108873 bytes, but at most 1000 are allowed",
            "{codec}"
        );
    }
}

#[test]
fn a_search_decompresses_only_up_to_its_record() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let mut builder =
            BatchBuilder::new(BatchOptions { compression: Compression::new(codec), ..Default::default() });
        for timestamp in 100..140 {
            builder.append(timestamp, None, Some(&vec![0; MIB / 10]), &[]).unwrap();
        }
        let bytes = builder.build_vec().unwrap();
        let batch = barnabas_records::Batch::exact(&bytes).unwrap();
        let find = |bytes_max, least| batch.find_record(bytes_max, |_, timestamp| timestamp >= least);
        assert_eq!(find(MIB, 102).unwrap(), Some((types::Offset(2), 102)), "{codec}");
        assert!(find(MIB, 139).is_err(), "{codec}");
        assert_eq!(find(5 * MIB, 140).unwrap(), None, "{codec}");
    }
}

#[test]
fn output_of_exactly_the_limit_is_allowed() {
    for codec in Codec::ALL {
        for size in [0, 1, 16 * 1024, 32 * 1024, 64 * 1024, 100_000] {
            let input: Vec<u8> = (0..size).map(|i| (i / 7) as u8).collect();
            let mut out = Vec::new();
            compress(Compression::new(codec), &input, &mut out).unwrap();
            assert_eq!(decompress(codec, &out, size).unwrap(), input, "{codec} {size}");
            if size > 0 && codec != Codec::None {
                let error = decompress(codec, &out, size - 1).unwrap_err();
                assert!(matches!(error, CompressionError::TooLarge(_)), "{codec} {size} {error}");
            }
        }
    }
}

#[test]
fn every_level_is_read_back() {
    let input: Vec<u8> = (0..200_000u32).flat_map(|i| (i / 3).to_le_bytes()).collect();
    let zstd = [-131072, -7, -1, 0, 1, 3, 9, 19];
    let levels = (1..=9).map(|level| (Codec::Gzip, level));
    let levels = levels.chain([(Codec::Gzip, -1)]).chain((1..=17).map(|level| (Codec::Lz4, level)));
    for (codec, level) in levels.chain(zstd.map(|level| (Codec::Zstd, level))) {
        let compression = Compression::with_level(codec, level).unwrap();
        let mut out = Vec::new();
        compress(compression, &input, &mut out).unwrap();
        assert_eq!(decompress(codec, &out, input.len()).unwrap(), input, "{codec} {level}");
    }
    for (codec, level) in [(Codec::Gzip, 0), (Codec::Gzip, 10), (Codec::Lz4, 18), (Codec::Zstd, 23)] {
        assert_eq!(Compression::with_level(codec, level), None);
    }
}
