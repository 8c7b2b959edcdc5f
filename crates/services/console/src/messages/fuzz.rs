//! Seeded tests of the walk through batches, the filters and the parsers of requests.

use std::ops::ControlFlow;
use std::time::Duration;

use platform::Random;
use record_view::{Conditions, Decoder, Filter, Matching};
use records::{BatchBuilder, BatchOptions, Codec, Compression, RecordHeader};
use serde_json::json;

use super::draft::Draft;
use super::events::{Cursor, Output};
use super::export::Export;
use super::scan::{Keep, Scan, Selection};
use super::walk::{Entry, Fetched, Walk};
use super::workers::Caller;
use testkit::fuzzing::{STRANGE, each_seed, mutate, peak_of, pick, random_bytes};

const NO_HURRY: Duration = Duration::from_secs(3600);

const TOPICS: [&str; 4] = ["t", "__consumer_offsets", "__transaction_state", "__share_group_state"];
const SAMPLES: [&[u8]; 3] = [
    br#"{"a": [1, {"b": "\u4f60\ud83d\ude00"}], "c": 1e999}"#,
    b"\0\x01\0\x01g\0\x01t\0\0\0\x02",
    b"\xff\xfek\0:\0v\0\r\0\n\0",
];

fn sample(random: &mut Random) -> Vec<u8> {
    let sample = pick(&SAMPLES, random);
    if random.one_in(3) { sample.to_vec() } else { mutate(sample, random) }
}

fn batch(codec: Codec, values: &[Vec<u8>]) -> Vec<u8> {
    let mut builder =
        BatchBuilder::new(BatchOptions { compression: Compression::new(codec), ..Default::default() });
    for value in values {
        let header = RecordHeader { key: b"h", value: value.get(..4) };
        builder.append(1, value.get(..12), Some(value), &[header]).unwrap();
    }
    builder.build_vec().unwrap()
}

fn fetched(bytes: Vec<u8>) -> Fetched {
    Fetched { bytes: bytes.into(), ..Fetched::default() }
}

fn selection(topic: &str, conditions: &Conditions<'_>) -> Option<Selection> {
    let decoder = Decoder::new(topic, Default::default(), Default::default());
    Some(Selection {
        filter: Filter::new(conditions).ok()?,
        decoder,
        output: Output::Events,
        export: Export::Messages,
        times: Default::default(),
        has_outlines: true,
        is_check: false,
        allows_undecoded: false,
    })
}

#[test]
fn a_walk_finds_exactly_the_records_of_its_offsets() {
    each_seed(25, |random| {
        let size_max = *pick(&[10, 300, 90_000], random);
        let values: Vec<Vec<u8>> = (0..=random.below(12)).map(|_| random_bytes(size_max, random)).collect();
        let fetched = fetched(batch(*pick(&Codec::ALL, random), &values));
        let offsets = random.below(4) as i64..(4 + random.below(12)) as i64;
        let mut walk = Walk {
            offsets: offsets.clone(),
            times: Default::default(),
            record_bytes_max: 50_000,
            bytes_max: usize::MAX,
            bytes: 0,
            caller: Caller::default(),
        };
        let mut seen = Vec::new();
        walk.run(&fetched, &mut |found| {
            let value = &values[found.offset as usize];
            match found.entry {
                Entry::Record(record) => assert_eq!(record.value, Some(&value[..])),
                Entry::TooLarge(size) => assert!(size > 50_000 && size - value.len() < 50),
                Entry::Damaged(reason) => panic!("{reason}"),
            }
            seen.push(found.offset);
            ControlFlow::Continue(())
        });
        assert_eq!(seen, offsets.filter(|offset| *offset < values.len() as i64).collect::<Vec<_>>());
    });
}

#[test]
fn damaged_batches_and_strange_conditions_do_no_harm() {
    each_seed(300, |random| {
        let values: Vec<Vec<u8>> = (0..=random.below(5)).map(|_| sample(random)).collect();
        let mut bytes = mutate(&batch(*pick(&Codec::ALL, random), &values), random);
        if let Some(crc) = bytes.get(21..).map(records::crc32c) {
            bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        }
        let field = String::from_utf8_lossy(&mutate(br#"$.a[*]["b"]"#, random)).into_owned();
        let conditions = Conditions {
            anywhere: pick::<&str>(STRANGE, random),
            field: if random.one_in(2) { &field } else { "" },
            matching: *pick(&[Matching::Contains, Matching::Equals, Matching::Regex], random),
            ..Conditions::default()
        };
        let Some(selection) = selection(pick::<&str>(&TOPICS, random), &conditions) else { return };
        let mut scan = Scan::new(0, 0..i64::MAX, Keep::Last(3));
        scan.walk(&fetched(bytes), &selection, &Caller::default(), NO_HURRY);
        assert!(scan.lines.len() <= 3 && scan.lines.iter().is_sorted_by(|a, b| a.offset < b.offset));
    });
}

#[test]
fn a_scan_holds_little_of_a_batch_that_unpacks_to_much() {
    let values = [3 << 20, 20 << 20, 3 << 20, 3 << 20, 10].map(|size| vec![b'a'; size]);
    let selection = selection("t", &Conditions::default()).unwrap();
    for codec in [Codec::Lz4, Codec::Zstd] {
        let (fetched, mut scan) = (fetched(batch(codec, &values)), Scan::new(0, 0..5, Keep::First(10)));
        let ((), peak) = peak_of(|| scan.walk(&fetched, &selection, &Caller::default(), NO_HURRY));
        assert!(peak < 7 << 20, "{codec}: {peak}");
        let has_problem =
            scan.lines.iter().map(|line| String::from_utf8_lossy(&line.bytes).contains("problem"));
        assert_eq!(has_problem.collect::<Vec<_>>(), [false, true, false, false, false]);
    }
}

#[test]
fn a_scan_stops_inside_a_batch_when_its_time_is_over_or_its_caller_has_gone() {
    let selection = selection("t", &Conditions::default()).unwrap();
    for codec in Codec::ALL {
        let fetched = fetched(batch(codec, &vec![vec![b'a'; 100]; 2000]));
        let caller = Caller::default();
        let mut scan = Scan::new(0, 0..2000, Keep::Last(1));
        let mut steps = 0;
        while !scan.offsets.is_empty() {
            scan.walk(&fetched, &selection, &caller, Duration::ZERO);
            steps += 1;
        }
        assert!(steps > 1, "{codec}");
        assert_eq!((scan.records, scan.lines[0].offset), (2000, 1999), "{codec}");

        drop(caller.wait());
        let mut scan = Scan::new(0, 0..2000, Keep::Last(1));
        scan.walk(&fetched, &selection, &caller, NO_HURRY);
        assert_eq!(scan.records, 0, "{codec}");
    }
}

#[test]
fn drafts_and_cursors_are_read_or_refused() {
    each_seed(500, |random| {
        let hex = record_view::hex(&sample(random), usize::MAX);
        let separator = pick(STRANGE, random);
        let draft =
            json!({ "value": hex, "value_encoding": "hex", "each_line": true, "key_separator": separator });
        let draft = draft.to_string().into_bytes();
        let draft = if random.one_in(2) { mutate(&draft, random) } else { draft };
        let target = record_files::Target::new(1, Default::default());
        let warnings = record_files::Warnings::new(drop);
        let records =
            |draft: Draft| draft.records("t", target, Default::default(), warnings, &Caller::default());
        if let Ok(Ok((records, _))) = serde_json::from_slice(&draft).map(records) {
            assert!(!records.is_empty());
        }
        if let Ok(cursor) = String::from_utf8_lossy(&mutate(b"0:15,1:20", random)).parse::<Cursor>() {
            assert_eq!(cursor.to_string().parse::<Cursor>().unwrap(), cursor);
        }
    });
}
