//! Seeded properties of the parsers. `cargo xtask fuzz` runs them with many more seeds.

use std::io::Cursor;

use barnabas_schema_client::{Format, Schema};
use bytes::Bytes;
use client::{Header, ProducerRecord};
use serde_json::Value;
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, peak_of, pick, random_bytes};

use crate::tests::{AVRO, Setup};
use crate::{Edit, Warnings};

fn json_of(record: &ProducerRecord) -> Value {
    serde_json::from_slice(record.value.as_ref().unwrap()).unwrap()
}

#[test]
fn any_record_comes_back_from_a_reformatted_dump() {
    let setup = Setup::default().with("keep_partitions", true);
    each_seed(200, |random| {
        let mut bytes = || match random.below(4) {
            0 => None,
            1 => Some(Bytes::from(random_bytes(6, random))),
            2 => Some(Bytes::from(*pick(
                &["", "base64:", "base64:AA==", "null", "{ \"a\": 1.50 }\r\n"],
                random,
            ))),
            _ => Some(Bytes::from(*pick(STRANGE, random))),
        };
        let record = ProducerRecord {
            key: bytes(),
            value: bytes(),
            headers: ["b", "", "b"].map(|name| Header { key: name.to_owned(), value: bytes() }).into(),
            partition: Some(random.below(3) as i32),
            timestamp: Some(random.below(1 << 62) as i64),
            ..ProducerRecord::to("t")
        };
        let line = setup.dump(&record);
        for file in [format!("[\n{:#}]", line.parse::<Value>().unwrap()), line] {
            assert_eq!(format!("{:?}", setup.read(file).unwrap().0), format!("[{record:?}]"));
        }
    });
}

#[test]
fn tables_of_another_writer_keep_all_rows_and_cells() {
    each_seed(200, |random| {
        let names = &["a", "b", "c"][..=random.below(3) as usize];
        let delimiter = if names.len() == 1 { b',' } else { *pick(b",;\t|", random) };
        let mut writer = ::csv::WriterBuilder::new().delimiter(delimiter).from_writer(Vec::new());
        writer.write_record(names).unwrap();
        let mut expected = Vec::new();
        for _ in 0..random.below(6) {
            let mut piece =
                || *pick(&["", "x", "é", "\"", ",", ";", "|", "\t", "\n", "\r", " ", "\\"], random);
            let cells: Vec<String> =
                names.iter().map(|_| [piece(), "y", piece(), piece()].concat()).collect();
            writer.write_record(&cells).unwrap();
            expected.push(Value::from_iter(names.iter().copied().zip(cells)));
        }
        let file = String::from_utf8(writer.into_inner().unwrap()).unwrap();
        // With tabs that are not named, backslashes may be MySQL's escapes.
        let named = (delimiter == b'\t').then_some("\t");
        let (records, _) =
            Setup::of("csv").with("header_line", 1).with("delimiter", named).read(&file).unwrap();
        assert_eq!(records.iter().map(json_of).collect::<Vec<_>>(), expected, "{file:?}");
    });
}

#[test]
fn damaged_json_gives_an_error_or_the_values_of_the_file() {
    each_seed(200, |random| {
        let bytes = mutate_text("[{\"a\": \"é \\\" b\"}, 1,\n [true, null]]", STRANGE, random);
        let outcome = Setup::of("json").read(&bytes);
        if let Ok(Value::Array(items)) = serde_json::from_slice(&bytes) {
            assert_eq!(outcome.unwrap().0.iter().map(json_of).collect::<Vec<_>>(), items);
        }
    });
}

#[test]
fn damaged_files_give_an_error_or_records_that_fit_the_schema() {
    let setup = Setup::of("csv").schema("t-value", Format::Avro, AVRO);
    let table =
        "sep=;\r\nn;s;l;at;f\r\n1.0;\"é\n\"\"\";[];1767225600.5;1.2345678e3\r\n2;b;;2026/1/1 0:00 +01;\r\n";
    let dump = setup.dump(&setup.read(table).unwrap().0[0]);
    each_seed(300, |random| {
        let (format, text) =
            *pick(&[("csv", table), ("csv", &table[7..]), ("mysql", table), ("dump", dump.as_str())], random);
        let bytes = if random.one_in(2) {
            mutate(text.as_bytes(), random)
        } else {
            mutate_text(text, STRANGE, random)
        };
        let local = setup.with("decimal_separator", ".").with("date_order", "dmy");
        let setup = if format == "csv" && random.one_in(2) { &local } else { &setup };
        for record in setup.with("format", format).read(bytes).unwrap_or_default().0 {
            assert!(record.value.is_none() || setup.dump(&record).contains("fingerprint"));
        }
    });
}

#[test]
fn an_edit_of_any_protobuf_message_keeps_the_other_bytes() {
    let text =
        "syntax = 'proto2'; message M { optional string s = 1; repeated M list = 2; map<int32, M> by = 3;
        optional group G = 4 { optional M m = 5; } optional sint64 n = 6; }";
    let schema = Schema::parse(Format::Protobuf, text, &[]).unwrap();
    let sample =
        b"\x0a\x01a\x12\x05\x0a\x01b\x48\x01\x1a\x06\x08\x00\x12\x02\x48\x02\x23\x2a\x02\x48\x03\x24\x48\x04";
    each_seed(500, |random| {
        let original = mutate(sample, random);
        let Ok(mut value) = schema.decode_readable(&original, &[]) else { return };
        let edit = |value: &Value| {
            Edit { schema: &schema, message: &[], original: &original, json: &value.to_string() }
                .encode(&Warnings::new(drop))
                .ok()
        };
        assert_eq!(edit(&value).as_ref(), Some(&original));
        // The decoder accepts a map with a wrong wire type, whose edit is refused.
        let may_refuse = original.iter().any(|byte| matches!(byte, 0x18 | 0x19 | 0x1b..=0x1d));
        if value.get("n").is_none() {
            value["n"] = 1.into();
            let expected = [&original[..], b"\x30\x02"].concat();
            assert!(edit(&value).map_or(may_refuse, |bytes| bytes == expected), "{original:02x?}");
        }
        if let Some(inner) = value.pointer_mut(pick::<&str>(&["/list/0", "/by/0", "/g/m"], random)) {
            inner["s"] = "edited".into();
            let is_right = |bytes: Vec<u8>| schema.decode_readable(&bytes, &[]).unwrap() == value;
            assert!(edit(&value).map_or(may_refuse, is_right), "{original:02x?}");
        }
    });
}

#[test]
fn memory_does_not_grow_with_the_file() {
    let cell = format!("\"{}\"", "x".repeat(100));
    for (format, file) in [
        ("csv", format!("a\n{}", format!("{cell}\n").repeat(5000))),
        ("json", format!("[{}1]", format!("{cell},").repeat(5000))),
    ] {
        let import = Setup::of(format).import(Warnings::new(drop));
        let (_, peak) = peak_of(|| import.read_file(&mut Cursor::new(&file), &mut |_| Ok(())).unwrap());
        assert!((1..file.len() / 2).contains(&peak), "{format}: {peak}");
    }
}
