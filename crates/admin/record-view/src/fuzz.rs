//! Seeded tests of the decoders, the fields and the counts.

use barnabas_schema_client::{Definition, Registry};
use platform::Random;
use serde_json::json;
use testkit::fuzzing::{STRANGE, each_seed, mutate, peak_of, pick};

use crate::{Counts, Decoder, Field, Fields, Format, Formats, Notice, Place, Record, Schemas, encoding};

const FORMATS: [Format; 14] = {
    use Format::*;
    [
        Auto, Text, Json, Hex, Msgpack, Int16, Int32, Int64, Float32, Float64, Internal, Avro, Protobuf,
        JsonSchema,
    ]
};
const TOPICS: [&str; 4] = ["t", "__consumer_offsets", "__transaction_state", "__share_group_state"];
const SAMPLES: [&[u8]; 6] = [
    br#"{"a": [1, {"b": "\u4f60\ud83d\ude00"}], "c": 1e999}"#,
    b"\x83\xa1a\x92\x01\xcb\x40\x04\0\0\0\0\0\0\x01\xc4\x01\xff\xa1c\xdc\0\x01\xd4\x01\x02",
    b"\0\x01\0\x01g\0\x01t\0\0\0\x02",
    b"\0\x03\0\0\0\0\0\0\0\x07\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\x01",
    b"\0\0\0\x02tx",
    b"\xff\xfek\0:\0v\0\r\0\n\0",
];

fn sample(random: &mut Random) -> Vec<u8> {
    let sample = pick(&SAMPLES, random);
    if random.one_in(3) { sample.to_vec() } else { mutate(sample, random) }
}

#[test]
fn any_bytes_decode_and_a_cut_text_is_the_start_of_the_whole() {
    each_seed(2000, |random| {
        let key = sample(random);
        let bytes = sample(random);
        let decoder = Decoder::new(
            pick::<&str>(&TOPICS, random),
            Formats {
                key: *pick(&FORMATS, random),
                value: *pick(&FORMATS, random),
                encoding: encoding(pick::<&str>(&["", "", "gbk", "utf-16"], random)).unwrap(),
            },
            Default::default(),
        );
        let id = random.one_in(4).then_some(&key[..]);
        let place =
            *pick(&[Place::Key { id, value: &key }, Place::Value { key: &key, id }, Place::Header], random);
        let (whole, peak) = peak_of(|| decoder.decode(&bytes, place, usize::MAX));
        assert!(peak < 64 << 10, "{peak}");
        if matches!(whole.format, Format::Json | Format::Msgpack | Format::Internal) {
            serde_json::from_str::<serde::de::IgnoredAny>(&whole.text).unwrap();
        }
        serde_json::from_str::<serde::de::IgnoredAny>(&whole.json()).unwrap();
        let size = random.below(30) as usize;
        let cut = decoder.decode(&bytes, place, size);
        assert_eq!((cut.format, cut.text.len() > size), (whole.format, whole.text.len() > size));
        assert!(cut.text.bytes().take(size).eq(whole.text.bytes().take(size)));
    });
}

#[test]
fn numbers_and_windowed_keys_never_fail_and_are_never_silently_decoded() {
    let registry = Registry::in_memory();
    let schema = Definition::new(barnabas_schema_client::Format::Avro, r#""long""#);
    registry.register("t-value", &schema, false).unwrap();
    let decoder = Decoder::new("t", Formats::default(), Schemas::new(Some(registry), true));
    each_seed(2000, |random| {
        let bits = 20 + random.below(36);
        let long = random.below(1 << bits).to_be_bytes();
        let time = (1_700_000_000_000 + random.below(1 << 36)).to_be_bytes();
        let key =
            [&long[*pick(&[0, 4], random)..], &time.repeat(2)[..*pick(&[0, 8, 12, 16], random)]].concat();
        let decoded = decoder.decode(&key, Place::Key { id: None, value: &[] }, usize::MAX);
        assert!(decoded.schema.is_none() || decoded.doubt.is_some(), "{key:?}");
        assert!(
            decoder
                .take_notices()
                .iter()
                .all(|notice| matches!(notice, Notice::Doubt(_) | Notice::PossibleSchema(_))),
            "{key:?}"
        );
    });
}

#[test]
fn any_quoted_name_finds_its_field_and_groups_add_up() {
    let decoder = Decoder::new("t", Formats::default(), Default::default());
    each_seed(500, |random| {
        let name = format!("{}.", pick(STRANGE, random));
        let value = json!({ name.clone(): 7 }).to_string();
        let mut record = Record::default();
        record.value = Some(value.as_bytes());
        let field = Field::parse(&format!("_value[{}]", json!(name))).unwrap();
        assert_eq!(Fields::new(record, &decoder).json(&field), "7");

        let path = mutate(br#"_value.a[1]["b"]"#, random);
        let Ok(mut counts) = Counts::new(&[&String::from_utf8_lossy(&path)], None) else { return };
        let values: Vec<_> = (0..5).map(|_| sample(random)).collect();
        for value in &values {
            record.value = Some(value);
            counts.add(record, &decoder).unwrap();
        }
        assert_eq!(counts.groups().unwrap().iter().map(|(_, count)| count).sum::<u64>(), 5);
    });
}
