//! Message formats 0 and 1, against message sets that Kafka has written.

use barnabas_records::compression::compress;
use barnabas_records::legacy::{DownConverter, FIRST_EPOCH, convert_fetched, convert_produced};
use barnabas_records::{BatchBuilder, BatchOptions, Batches, Codec, Compression, Rules, validate};
use types::Offset;

const MAX: usize = 64 << 10;
const NOW: i64 = 77;

/// Offset, timestamp, key and value.
type Row = (i64, i64, Option<Vec<u8>>, Option<Vec<u8>>);

fn golden() -> Vec<(&'static str, Vec<u8>)> {
    let parse = |line: &'static str| {
        let (name, hex) = line.split_once(' ').unwrap();
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        (name, (0..hex.len()).step_by(2).map(byte).collect())
    };
    include_str!("../../golden/legacy.txt").lines().map(parse).collect()
}

fn rows(bytes: &[u8]) -> Vec<Row> {
    let mut rows = Vec::new();
    for batch in Batches::new(bytes).map(Result::unwrap) {
        batch.verify_crc().unwrap();
        for record in batch.records(&batch.data(1 << 20).unwrap()).map(Result::unwrap) {
            rows.push((
                record.offset.0,
                record.timestamp,
                record.key.map(Vec::from),
                record.value.map(Vec::from),
            ));
        }
    }
    rows
}

fn expected(offsets: [i64; 3], times: [i64; 3]) -> Vec<Row> {
    let contents = [(Some("a"), Some("one")), (None, Some("two")), (Some("c"), None)];
    (0..3)
        .map(|at| (offsets[at], times[at], contents[at].0.map(Vec::from), contents[at].1.map(Vec::from)))
        .collect()
}

/// Corrects the size and the checksum of a single message.
fn seal(message: &mut [u8]) {
    if message.len() > 16 {
        let size = message.len() as i32 - 12;
        let crc = crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32IsoHdlc, &message[16..]) as u32;
        message[8..12].copy_from_slice(&size.to_be_bytes());
        message[12..16].copy_from_slice(&crc.to_be_bytes());
    }
}

fn message(codec: Codec, content: &[u8]) -> Vec<u8> {
    let mut value = Vec::new();
    compress(Compression::new(codec), content, &mut value).unwrap();
    let length = (value.len() as i32).to_be_bytes();
    let mut message = [&[0; 16][..], &[1, codec.id()], &[0xff; 12], &length, &value].concat();
    seal(&mut message);
    message
}

#[test]
fn kafkas_messages_are_converted_and_come_back_as_the_same_bytes() {
    let all = golden();
    assert_eq!(all.len(), 12);
    for (name, bytes) in &all {
        let magic = i8::from(name.starts_with("v1"));
        let has_append_time = name.ends_with("append-time");
        let times = match (magic, has_append_time) {
            (0, _) => [-1; 3],
            (_, true) => [9000; 3],
            _ => [1000, 3000, 2000],
        };
        let batches = convert_fetched(bytes.clone().into(), FIRST_EPOCH);
        assert_eq!(rows(&batches), expected([5, 6, 9], times), "{name}");

        let codec = Batches::new(&batches).next().unwrap().unwrap().codec().unwrap();
        let (_, plain) = all.iter().find(|(other, _)| *other == name.replace(codec.name(), "none")).unwrap();
        let mut converter = DownConverter::new(magic, Offset::ZERO, MAX);
        converter.push(&batches, MAX).unwrap();
        assert_eq!(&converter.messages, plain, "{name}");

        let produced = convert_produced(bytes, NOW, MAX).unwrap();
        validate(&produced, &Rules::default()).unwrap();
        if !has_append_time {
            assert_eq!(
                rows(&produced),
                expected([0, 1, 2], if magic == 0 { [NOW; 3] } else { times }),
                "{name}"
            );
        }
    }
}

#[test]
fn bad_messages_refuse_the_whole_set() {
    let good = message(Codec::None, b"good");
    let mut flipped = good.clone();
    *flipped.last_mut().unwrap() ^= 1;
    let half_of_the_limit = message(Codec::Gzip, &message(Codec::None, &[0; MAX / 2]));
    for (what, bad, code) in [
        ("checksum", flipped.clone(), 2),
        ("inner checksum", message(Codec::Gzip, &flipped), 2),
        ("cut off", good[..30].to_vec(), 2),
        ("empty wrapper", message(Codec::Gzip, &[]), 87),
        ("nested wrapper", message(Codec::Gzip, &message(Codec::Gzip, &good)), 87),
        ("zstd", message(Codec::Zstd, &good), 76),
        ("too large together", half_of_the_limit.repeat(2), 10),
    ] {
        let refusal = convert_produced(&[good.clone(), bad].concat(), NOW, MAX).unwrap_err();
        assert_eq!(refusal.error_code(), code, "{what}");
    }
    // A reader gets the records before the damage, and the error with its next fetch.
    assert_eq!(rows(&convert_fetched([&good[..], &flipped, &good].concat().into(), FIRST_EPOCH)).len(), 1);
    assert!(Batches::new(&convert_fetched(flipped.into(), FIRST_EPOCH)).next().unwrap().is_err());
}

mod fuzz {
    use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};

    use super::*;

    #[test]
    fn any_fetch_size_gives_each_record_once() {
        each_seed(100, |random| {
            let mut log = Vec::new();
            for base in (0..40).step_by(10) {
                let compression = Compression::new(*pick(&Codec::ALL, random));
                let options = BatchOptions { compression, base_offset: Offset(base), ..Default::default() };
                let mut builder = BatchBuilder::new(options);
                for time in 0..=random.below(9) {
                    builder.append(time as i64, None, Some(&random_bytes(80, random)), &[]).unwrap();
                }
                log.extend(builder.build_vec().unwrap());
            }
            let all = rows(&log);
            let mut seen: Vec<Row> = Vec::new();
            while seen.len() < all.len() {
                let limit = random.below(600) as usize;
                let mut converter =
                    DownConverter::new(1, Offset(seen.last().map_or(0, |row| row.0 + 1)), limit);
                converter.push(&log, MAX).unwrap();
                let fits = converter.messages.len() <= limit;
                let fetched = rows(&convert_fetched(converter.messages.into(), FIRST_EPOCH));
                assert!(fetched.len() == 1 || fetched.len() > 1 && fits);
                seen.extend(fetched);
            }
            assert_eq!(seen, all);
        });
    }

    #[test]
    fn damaged_messages() {
        let all = golden();
        each_seed(1000, |random| {
            let mut bytes = mutate(&pick(&all, random).1, random);
            if random.one_in(2) {
                seal(&mut bytes);
            }
            if random.one_in(3) {
                bytes = message(*pick(&Codec::ALL, random), &bytes);
            }
            let (produced, peak) = peak_of(|| convert_produced(&bytes, NOW, MAX));
            assert!(peak <= 8 * (MAX + bytes.len()) + (2 << 20), "{peak} bytes");
            if let Ok(batch) = produced {
                assert!(!rows(&batch).is_empty());
                let _ = DownConverter::new(0, Offset::ZERO, MAX).push(&mutate(&batch, random), MAX);
            }
            convert_fetched(bytes.into(), FIRST_EPOCH);
        });
    }
}
