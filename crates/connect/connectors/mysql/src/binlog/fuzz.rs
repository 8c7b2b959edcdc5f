//! Seeded tests of the way from packets to events, and of its memory.

use std::io::Write;

use bytes::{BufMut, Bytes};
use connect_api::Result;
use connect_db_connections::mysql::Piece;
use platform::Random;
use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};

use super::assembler::Frame;
use super::frames::{Frames, Next};
use super::{Body, Event};
use crate::gtids::Gtids;

const WRITE_ROWS: u8 = 30;
const ROWS_QUERY: u8 = 29;
const IGNORED_TABLE: u8 = 7;

fn event(kind: u8, data: &[u8], has_checksum: bool) -> Vec<u8> {
    let mut bytes = vec![0, 0, 0, 0, kind, 1, 0, 0, 0];
    bytes.put_u32_le((19 + data.len() + if has_checksum { 4 } else { 0 }) as u32);
    bytes.put_bytes(0, 6);
    bytes.put_slice(data);
    if has_checksum {
        let mut crc = flate2::Crc::new();
        crc.update(&bytes);
        bytes.put_u32_le(crc.sum());
    }
    bytes
}

fn packet(kind: u8, data: &[u8], has_checksum: bool) -> Vec<u8> {
    [vec![0], event(kind, data, has_checksum)].concat()
}

fn description(has_checksums: bool) -> Vec<u8> {
    packet(15, &[&b"\x04\08.4.0-log"[..], &[0; 80], &[has_checksums.into()]].concat(), true)
}

fn rows(table: u8, images: &[u8]) -> Vec<u8> {
    [&[table, 0, 0, 0, 0, 0, 0, 0, 2, 0, 1, 1], images].concat()
}

/// The data of a compressed transaction that has these events `times` times.
fn payload(events: &[u8], times: usize) -> Vec<u8> {
    let mut fields = vec![2, 1, 0, 3, 9, 0xfe];
    fields.put_u64_le((events.len() * times) as u64);
    fields.push(0);
    let mut encoder = zstd::Encoder::new(fields, 1).unwrap();
    for _ in 0..times {
        encoder.write_all(events).unwrap();
    }
    encoder.finish().unwrap()
}

/// Gives the packets to `Frames` in pieces of random sizes.
fn read(packets: &[Vec<u8>], random: &mut Random, mut visit: impl FnMut(Frame)) -> Result<()> {
    let mut frames = Frames::default();
    let piece_max = *pick(&[2, 50, 60_000], random);
    let is_ignored = |table| table == u64::from(IGNORED_TABLE);
    for packet in packets {
        let mut rest = &packet[..];
        let mut is_last = false;
        while !is_last {
            let bytes = rest.split_off(..rest.len().min(1 + random.below(piece_max) as usize)).unwrap();
            is_last = rest.is_empty() && (bytes.is_empty() || random.one_in(2));
            frames.push(Piece { bytes: Bytes::copy_from_slice(bytes), is_last });
            // A reader asks again each time that it has waited in vain.
            let mut waits = if random.one_in(50) { 20 } else { 1 };
            while waits > 0 {
                match frames.next(&is_ignored)? {
                    Next::Frame(frame) => visit(frame),
                    Next::NeedsPiece => waits -= 1,
                    Next::End(_) => return Ok(()),
                }
            }
        }
    }
    Ok(())
}

/// The packets of a binlog, and the type and the data of each event after the description. Skipped rows have no data.
type Binlog = (Vec<Vec<u8>>, Vec<(u8, Vec<u8>)>);

fn binlog(random: &mut Random) -> Binlog {
    let has_checksums = random.one_in(2);
    let mut packets = vec![description(has_checksums)];
    let mut expected = Vec::new();
    for _ in 0..3 {
        let is_compressed = random.one_in(2);
        let mut inner = Vec::new();
        expected.extend(is_compressed.then(|| (40, Vec::new())));
        for _ in 0..=random.below(3) {
            let (kind, data) = match random.below(3) {
                0 => (*pick(&[ROWS_QUERY, 33, 34, 42], random), random_bytes(60, random)),
                1 => (WRITE_ROWS, rows(1, &random_bytes(400, random))),
                _ => (WRITE_ROWS, rows(IGNORED_TABLE, &[5; 200])),
            };
            if is_compressed {
                inner.extend(event(kind, &data, false));
            } else {
                packets.push(packet(kind, &data, has_checksums));
            }
            let is_skipped = kind == WRITE_ROWS && data[0] == IGNORED_TABLE;
            expected.push((kind, if is_skipped { Vec::new() } else { data }));
        }
        packets.extend(is_compressed.then(|| packet(40, &payload(&inner, 1), has_checksums)));
    }
    (packets, expected)
}

#[test]
fn events_survive_compression_and_any_cut_into_pieces() {
    each_seed(100, |random| {
        let (packets, expected) = binlog(random);
        let mut found = Vec::new();
        let visit = |frame: Frame| {
            found.push((frame.header.kind, if frame.is_skipped { Vec::new() } else { frame.data.to_vec() }));
        };
        read(&packets, random, visit).unwrap();
        assert_eq!(found[1..], expected);
    });
}

#[test]
fn an_unknown_event_is_skipped_only_if_it_is_ignorable() {
    each_seed(1, |random| {
        let mut ignorable = packet(100, b"Aurora's own", false);
        ignorable[1 + 17] = 0x80;
        let packets = [description(false), ignorable, packet(100, b"other", false)];
        let mut bodies = Vec::new();
        read(&packets, random, |frame| bodies.push(Event::of(frame).body)).unwrap();
        assert!(matches!(bodies[..], [Ok(Body::Format), Ok(Body::Other), Err(_)]));
    });
}

#[test]
fn a_changed_bit_in_a_row_is_an_error() {
    each_seed(50, |random| {
        let mut damaged = packet(WRITE_ROWS, &rows(1, &[5; 40]), true);
        damaged[32 + random.below(40) as usize] ^= 1 << random.below(8);
        let error = read(&[description(true), damaged], random, drop).unwrap_err();
        assert!(error.is_permanent() && error.message().contains("checksum"), "{error}");
    });
}

#[test]
fn a_compressed_transaction_with_a_changed_bit_does_not_commit() {
    const COMMIT: u8 = 16;
    each_seed(200, |random| {
        let row = event(WRITE_ROWS, &rows(1, &random_bytes(400, random)), false);
        let mut damaged = packet(40, &payload(&[row, event(COMMIT, &[0; 8], false)].concat(), 1), true);
        let at = 20 + random.below(damaged.len() as u64 - 20) as usize;
        damaged[at] ^= 1 << random.below(8);
        let mut last = 0;
        let outcome = read(&[description(true), damaged], random, |frame| last = frame.header.kind);
        assert!(outcome.is_err() && last != COMMIT, "byte {at}: {outcome:?}");
    });
}

#[test]
fn a_packet_of_the_wrong_size_is_an_error() {
    each_seed(100, |random| {
        let (mut packets, _) = binlog(random);
        let index = random.below(packets.len() as u64) as usize;
        let expected = if random.one_in(2) {
            let size = random.below(packets[index].len() as u64) as usize;
            packets[index].truncate(size);
            "shorter than its event"
        } else {
            packets[index].push(0);
            "longer than its event"
        };
        let error = read(&packets, random, drop).unwrap_err();
        assert!(error.message().contains(expected), "{error}");
    });
}

#[test]
fn damaged_packets_take_little_memory() {
    each_seed(500, |random| {
        let (mut packets, _) = binlog(random);
        let index = random.below(packets.len() as u64) as usize;
        packets[index] = mutate(&packets[index], random);
        let (_, peak) = peak_of(|| read(&packets, random, |frame| drop(Event::of(frame))));
        assert!(peak < 1 << 20, "{peak}");
    });
}

#[test]
fn the_memory_does_not_grow_with_a_compressed_transaction() {
    each_seed(1, |random| {
        for (table, event_bytes, count) in
            [(1, 8 << 10, 100), (1, 8 << 10, 10_000), (IGNORED_TABLE, 20 << 20, 4)]
        {
            let one = event(WRITE_ROWS, &rows(table, &vec![b'x'; event_bytes]), false);
            let packets = [description(true), packet(40, &payload(&one, count), true)];
            let mut frames = 0;
            let ((), peak) = peak_of(|| read(&packets, random, |_| frames += 1).unwrap());
            assert_eq!(frames, 2 + count);
            assert!(peak < 512 << 10, "{count} events of {event_bytes} bytes: {peak}");
        }
    });
}

#[test]
fn a_compressed_transaction_that_lacks_its_end_is_an_error() {
    each_seed(1, |random| {
        let one = event(ROWS_QUERY, b"text", false);
        let whole = payload(&one, 3);
        for data in [payload(&one[..one.len() - 1], 1), whole[..whole.len() - 5].to_vec()] {
            let error = read(&[description(false), packet(40, &data, false)], random, drop).unwrap_err();
            assert!(error.message().contains("does not unpack to its events"), "{error}");
        }
    });
}

#[test]
fn a_rotate_loses_its_checksum_only_if_it_has_one() {
    each_seed(2, |random| {
        let data = b"\x04\0\0\0\0\0\0\0binlog.000001";
        let rotates = [packet(4, data, true), packet(4, data, false)];
        let packets = [&rotates[..], &[description(true)], &rotates].concat();
        let mut found = Vec::new();
        read(&packets, random, |frame| found.extend((frame.header.kind == 4).then_some(frame.data))).unwrap();
        assert_eq!(found, [&data[..]; 4]);
    });
}

#[test]
fn an_event_has_a_limit_for_its_rows() {
    let images = |count: usize| {
        // Each further row is one byte, which says that its column is null.
        let (map, rows) = crate::tests::events(&[1], &[&[0][..], &vec![1; count - 1]].concat());
        let (map, rows) = crate::tests::parse_events(map, 23, rows).unwrap();
        rows.images(&map.layout().unwrap()).map(|images| images.len())
    };
    assert_eq!(images(1000).unwrap(), 1000);
    assert!(images(1 << 24).unwrap_err().message().contains("more than 1048576 rows"));
}

#[test]
fn gtids_are_read_and_written_in_the_forms_of_mysql() {
    const UUID: &str = "01010101-0101-0101-0101-010101010101";
    let check = |kind: u8, parts: &[&[u8]], expected: &str| {
        let Ok(Body::Gtid { gtid, commit_time_us }) = Body::parse(kind, 1, parts.concat().into()) else {
            panic!("{expected} is not read");
        };
        let gtid = gtid.map(|gtid| gtid.to_string().replace(UUID, "u"));
        assert_eq!(format!("{gtid:?} {commit_time_us:?}"), expected);
    };
    let start = [&[0][..], &[1; 16], &5u64.to_le_bytes()].concat();
    check(33, &[&start], r#"Some("u:5") None"#);
    check(34, &[&start, &[2; 17], &[9, 0, 0, 0, 0, 0, 0]], "None Some(9)");
    check(33, &[&start, &[2; 17], &[9, 0, 0, 0, 0, 0, 0x80, 8, 0, 0, 0, 0, 0, 0]], r#"Some("u:5") Some(8)"#);
    check(
        42,
        &[&[2, 64, 0, 0, 0, 2], &[2; 16], b"\x04\x14\x06\x04ab\x0c\x01\x04"],
        r#"Some("u:ab:5") Some(256)"#,
    );

    let encoded = |text: &str| Gtids::parse(&text.replace('u', UUID)).unwrap().encode();
    let run = [1u64, 2, 4].map(u64::to_le_bytes).concat();
    assert_eq!(encoded("u:2-3").unwrap(), [&1u64.to_le_bytes()[..], &[1; 16], &run].concat());
    assert_eq!(
        encoded("u:ab:2-3").unwrap(),
        [&[1, 1, 0, 0, 0, 0, 0, 1][..], &[1; 16], b"\x04ab", &run].concat()
    );
    assert!(encoded("0-1-2").is_err());
}
