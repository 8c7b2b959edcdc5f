//! Decoders get mutated and random bytes. They must not panic or use much memory, and a message that they accept
//! must be encodable again. `cargo xtask fuzz` sets `FUZZ_SEEDS` and `FUZZ_FIRST` for longer runs; the same seed
//! gives the same run.

use std::collections::BTreeMap;

use barnabas_protocol::{EncodeError, Message, Reader, RequestHeader};
use bytes::Bytes;
use platform::Random;
use testkit::fuzzing::peak_of;

use crate::golden_rows::{Golden, mutate, rows};

/// The maximum memory that decoding a frame may use. This is the reader's own limit plus space for invalid UTF-8, in
/// which each bad byte is replaced by three bytes.
fn memory_max(frame: usize) -> usize {
    frame * (8 + 4) + (4 << 20) + (4 << 10)
}

fn check<M: Message>(bytes: &Bytes, version: i16) {
    let (message, peak) = peak_of(|| M::decode(&mut Reader::new(bytes.clone()), version));
    assert!(peak <= memory_max(bytes.len()), "{} v{version} took {peak} bytes for {bytes:?}", M::NAME);
    let Ok(message) = message else { return };
    let once = match message.to_bytes(version) {
        // This error is expected: decoding replaces each invalid UTF-8 byte with three bytes, which can make a string
        // too long to encode.
        Err(EncodeError::TooLong(_)) => return,
        result => result.unwrap_or_else(|error| panic!("{} v{version}: {error} for {bytes:?}", M::NAME)),
    };
    let again = M::from_bytes(once.clone(), version).map(|message| message.to_bytes(version).unwrap());
    assert_eq!(again, Ok(once), "{} v{version} for {bytes:?}", M::NAME);
}

type Check = fn(&Bytes, i16);

fn checks() -> BTreeMap<&'static str, Check> {
    let mut checks: BTreeMap<&'static str, Check> = BTreeMap::new();
    macro_rules! each {
        ($message:path) => {
            checks.insert(<$message>::NAME, check::<$message>);
        };
    }
    barnabas_protocol::every_message!(each);
    checks
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

fn seeds() -> impl Iterator<Item = u64> {
    let first = setting("FUZZ_FIRST", 1);
    first..first.saturating_add(setting("FUZZ_SEEDS", 4))
}

#[test]
fn decoders_withstand_mutated_messages() {
    let (rows, checks) = (rows(), checks());
    for seed in seeds() {
        let mut random = Random::new(seed);
        for row in &rows {
            let bytes = mutate(&row.bytes, &mut random);
            match checks.get(row.name.as_str()) {
                Some(check) => check(&bytes, row.version),
                None => header(&bytes),
            }
        }
    }
}

fn header(bytes: &Bytes) {
    let (_, peak) = peak_of(|| RequestHeader::from_frame(bytes.clone()).map(|(header, _)| header));
    assert!(peak <= memory_max(bytes.len()));
}

#[test]
fn decoders_withstand_random_bytes() {
    let (rows, checks) = (rows(), checks());
    for seed in seeds() {
        let mut random = Random::new(seed ^ 0x5eed);
        for Golden { name, version, .. } in &rows {
            let size = random.below(200);
            let bytes: Bytes = (0..size).map(|_| random.next_u64() as u8).collect();
            match checks.get(name.as_str()) {
                Some(check) => check(&bytes, *version),
                None => header(&bytes),
            }
        }
    }
}

/// A frame made of one repeated byte is the worst case for array counts, because the array at every nesting level
/// claims to fill all remaining bytes.
#[test]
fn decoders_withstand_a_megabyte_of_one_byte() {
    let (rows, checks) = (rows(), checks());
    for byte in [0x00, 0x01, 0x02, 0x7f, 0xff] {
        let frame = Bytes::from(vec![byte; 1 << 20]);
        for row in rows.iter().filter(|row| row.variant == "default") {
            if let Some(check) = checks.get(row.name.as_str()) {
                check(&frame, row.version);
            }
        }
    }
}
