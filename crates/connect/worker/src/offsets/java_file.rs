//! The offsets file of standalone workers. Kafka writes it as a `HashMap<byte[], byte[]>` in Java's serialization format.
//! This file reads and writes exactly that type.

use client::Bytes;

/// The start of the stream, the description of the class `HashMap`, and its load factor 0.75.
const HEAD: &[u8] =
    b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16\x60\xd1\x03\x00\x02\
    F\x00\x0aloadFactorI\x00\x09thresholdxp\x3f\x40\x00\x00";
/// The start of a block of eight bytes: the number of buckets, and the number of entries.
const SIZES: &[u8] = b"\x77\x08";
/// The first array describes the class `byte[]`.
const FIRST_ARRAY: &[u8] = b"ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp";
/// Later arrays refer to that description, which is the third object of the stream.
const LATER_ARRAY: &[u8] = b"uq\x00\x7e\x00\x02";
const NULL: &[u8] = b"p";
const END: &[u8] = b"x";

pub fn encode(entries: &[(Bytes, Bytes)]) -> Vec<u8> {
    let buckets = (entries.len() as u32 * 2).next_power_of_two().max(16);
    let mut file = [HEAD, &(buckets / 4 * 3).to_be_bytes(), SIZES, &buckets.to_be_bytes()].concat();
    file.extend((entries.len() as u32).to_be_bytes());
    for (index, array) in entries.iter().flat_map(|(key, value)| [key, value]).enumerate() {
        file.extend(if index == 0 { FIRST_ARRAY } else { LATER_ARRAY });
        file.extend((array.len() as u32).to_be_bytes());
        file.extend(array);
    }
    file.extend(END);
    file
}

/// The keys with their values, without the deleted ones. None if the bytes are no complete offsets file.
pub fn decode(file: &[u8]) -> Option<Vec<(Bytes, Bytes)>> {
    if file.is_empty() {
        return Some(Vec::new());
    }
    let mut rest = file.strip_prefix(HEAD)?.get(4..)?.strip_prefix(SIZES)?.get(4..)?;
    let mut entries = Vec::new();
    for _ in 0..number(&mut rest)? {
        if let (Some(key), Some(value)) = (array(&mut rest)?, array(&mut rest)?) {
            entries.push((key, value));
        }
    }
    (rest == END).then_some(entries)
}

fn number(rest: &mut &[u8]) -> Option<usize> {
    let (number, after) = rest.split_first_chunk()?;
    *rest = after;
    usize::try_from(u32::from_be_bytes(*number)).ok()
}

/// The inner None is Java's null.
fn array(rest: &mut &[u8]) -> Option<Option<Bytes>> {
    if let Some(after) = rest.strip_prefix(NULL) {
        *rest = after;
        return Some(None);
    }
    *rest = rest.strip_prefix(FIRST_ARRAY).or_else(|| rest.strip_prefix(LATER_ARRAY))?;
    let length = number(rest)?;
    Some(Some(Bytes::copy_from_slice(rest.split_off(..length)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `testdata/Offsets.java` has written the file.
    #[test]
    fn the_file_of_kafka_is_read_and_written_again() {
        let file = include_bytes!("../../testdata/offsets.bin");
        let entries = decode(file).unwrap();
        assert!(entries.contains(&(r#"["c",{"filename":"tést.txt"}]"#.into(), r#"{"position":120}"#.into())));
        assert_eq!(entries.len(), 4, "one of the five entries is deleted");
        // Without the deleted entry, the bytes are those of Kafka.
        let deleted = [LATER_ARRAY, b"\0\0\0\x19", br#"["c",{"filename":"gone"}]"#, NULL].concat();
        let at = file.windows(deleted.len()).position(|window| window == deleted).unwrap();
        let mut expected = [&file[..at], &file[at + deleted.len()..]].concat();
        expected[HEAD.len() + 13] -= 1;
        assert_eq!(encode(&entries), expected);
        assert!((1..file.len()).all(|length| decode(&file[..length]).is_none()));
    }
}
