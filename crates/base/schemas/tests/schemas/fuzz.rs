//! Random schemas and values. Other libraries check the results: `apache-avro` reads Avro, and `jsonschema` validates JSON.

use base64::prelude::{BASE64_STANDARD, Engine};
use platform::Random;
use schemas::wire::Framed;
use schemas::{Format, Level, Policy, Schema};
use serde_json::{Value, json};

use crate::tables::{FORMATS, changes};
use crate::{fidelity, parse, texts};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};

/// Replaces a few words by others of the same text, or changes bytes.
fn change(text: &str, random: &mut Random) -> String {
    if random.one_in(4) {
        return String::from_utf8_lossy(&mutate(text.as_bytes(), random)).into_owned();
    }
    let mut pieces: Vec<&str> = text
        .as_bytes()
        .chunk_by(|left, right| left.is_ascii_alphanumeric() == right.is_ascii_alphanumeric())
        .map(|piece| str::from_utf8(piece).unwrap())
        .collect();
    for _ in 0..=random.below(2) {
        let (from, to) =
            (random.below(pieces.len() as u64) as usize, random.below(pieces.len() as u64) as usize);
        pieces[to] = pieces[from - from % 2 + to % 2 - usize::from(from - from % 2 + to % 2 >= pieces.len())];
    }
    pieces.concat()
}

fn exercise(format: Format, text: &str, original: &Schema, random: &mut Random) {
    let Ok(schema) = Schema::parse(format, text, &[]) else { return };
    _ = (schema.validate(), schema.formatted("resolved"), schema.formatted("serialized"));
    for write in [Schema::canonical, Schema::normalized] {
        let written = write(&schema);
        let again =
            Schema::parse(format, &written, &[]).unwrap_or_else(|error| panic!("{error}: {text}\n{written}"));
        assert_eq!(write(&again), written, "{text}");
    }
    _ = Level::Full.check(Policy::Strict, &schema, &[original]);
    for _ in 0..5 {
        _ = schema.decode(&random_bytes(12, random), &[]);
        _ = schema.encode(&any_json(2, random), &[]);
        _ = schema.decode_readable(&random_bytes(12, random), &[]);
        _ = schema.encode_readable(&any_json(2, random).to_string(), &[]);
    }
    _ = schema.example(&[]);
}

#[test]
fn changed_editions_never_panic() {
    let original = Schema::parse(Format::Protobuf, crate::values::EDITION, &[]).unwrap();
    each_seed(300, |random| {
        exercise(Format::Protobuf, &change(crate::values::EDITION, random), &original, random)
    });
}

#[test]
fn changed_schemas_never_panic_and_their_stored_text_is_stable() {
    let tables = FORMATS.map(changes);
    each_seed(600, |random| {
        let format = *pick(&FORMATS, random);
        let mut text = pick(&tables[format as usize], random).1.clone();
        if format == Format::Protobuf && random.one_in(2) {
            text = (*pick(&[texts::PROTO2, texts::OPTIONS, texts::PROTO3], random)).to_owned();
        }
        let original = parse(format, &text);
        if format == Format::Protobuf && random.one_in(5) {
            text = format!("syntax = 'proto3'; {}", pick(&fidelity::FLAWED, random).0);
        }
        let changed = match original.formatted("serialized").unwrap().filter(|_| random.one_in(3)) {
            Some(descriptor) => {
                BASE64_STANDARD.encode(mutate(&BASE64_STANDARD.decode(descriptor).unwrap(), random))
            }
            None => change(&text, random),
        };
        let ((), peak) = peak_of(|| exercise(format, &changed, &original, random));
        assert!(peak < 64 << 20, "{peak} bytes for {changed}");
        _ = Framed::read(None, &mutate(b"\0\0\0\0\x01\x04\x02\x00", random))
            .map(|framed| framed.payload(format));
    });
}

fn any_json(depth: u32, random: &mut Random) -> Value {
    match random.below(if depth == 0 { 4 } else { 7 }) {
        0 => pick(&[json!(null), json!(true), json!(0.5), json!(5.25)], random).clone(),
        1 | 2 => json!(random.below(9) as i64 - 2),
        3 => json!(pick(&["", "a", "b", "c", "abcd", "bbbbbb"], random)),
        4 => (0..random.below(4)).map(|_| any_json(depth - 1, random)).collect(),
        _ => (0..random.below(3))
            .map(|_| (*pick(&["a", "b", "c", "s_b", "next"], random), any_json(depth - 1, random)))
            .collect(),
    }
}

/// A schema without defaults, patterns and `oneOf`, for which Confluent's rules allow more than can be read.
fn json_schema(depth: u32, random: &mut Random) -> Value {
    let inner = |random: &mut Random| json_schema(depth - 1, random);
    match random.below(if depth == 0 { 5 } else { 9 }) {
        0 => json!(random.one_in(2)),
        1 => json!({"type": pick(&["integer", "number"], random), "maximum": random.below(6)}),
        2 => {
            json!({"type": pick(&[json!("string"), json!(["string", "null"])], random), "maxLength": random.below(6)})
        }
        3 => json!({"enum": [any_json(0, random), "z"]}),
        4 => json!({"type": pick(&["string", "number", "object", "array"], random)}),
        5 => json!({"type": "array", "items": [inner(random)], "additionalItems": inner(random)}),
        6 => json!({*pick(&["anyOf", "allOf"], random): [inner(random), inner(random)]}),
        7 => json!({"not": inner(random)}),
        _ => {
            let (name, required) = (pick(&["a", "b"], random), &["a"][..random.below(2) as usize]);
            json!({"type": "object", "properties": {*name: inner(random)}, "required": required, "additionalProperties": inner(random)})
        }
    }
}

#[test]
fn json_that_backward_allows_is_valid() {
    let mut read = 0;
    each_seed(300, |random| {
        let texts: Vec<Value> = (0..6).map(|_| json_schema(random.below(3) as u32, random)).collect();
        let schemas: Vec<Schema> = texts.iter().map(|text| parse(Format::Json, &text.to_string())).collect();
        let values: Vec<Value> = (0..10).map(|_| any_json(2, random)).collect();
        for (old, new) in
            (0..6).flat_map(|old| (0..6).map(move |new| (old, new))).filter(|(old, new)| old != new)
        {
            if Level::Backward.check(Policy::Strict, &schemas[new], &[&schemas[old]]).is_ok() {
                for value in values.iter().filter(|value| schemas[old].encode(value, &[]).is_ok()) {
                    assert!(
                        schemas[new].encode(value, &[]).is_ok(),
                        "{} -> {}: {value}",
                        texts[old],
                        texts[new]
                    );
                    read += 1;
                }
            }
        }
    });
    assert!(read > 0);
}

#[test]
fn json_is_valid_exactly_if_the_library_says_so() {
    let table = changes(Format::Json);
    each_seed(300, |random| {
        let mut text: Value = serde_json::from_str(&pick(&table, random).0).unwrap();
        if random.one_in(2) {
            text = json!({"if": json_schema(1, random), "then": json_schema(2, random), "else": {"oneOf": [json_schema(2, random), json_schema(1, random)]}});
        }
        let draft = if text.get("$schema").is_some() {
            jsonschema::Draft::Draft202012
        } else {
            jsonschema::Draft::Draft7
        };
        let (ours, theirs) = (
            parse(Format::Json, &text.to_string()),
            jsonschema::options().offline().with_draft(draft).build(&text).unwrap(),
        );
        for value in (0..20).map(|_| any_json(2, random)) {
            assert_eq!(ours.encode(&value, &[]).is_ok(), theirs.is_valid(&value), "{text}: {value}");
        }
    });
}

/// A record with some of the fields a, b and c, and a value for it.
fn avro_record(random: &mut Random) -> (String, Value) {
    let types = [
        (json!("int"), json!(-7)),
        (json!("long"), json!(1_i64 << 40)),
        (json!("double"), json!(0.5)),
        (json!("string"), json!("é")),
        (json!(["null", "long"]), json!(null)),
        (json!(["long", "string"]), json!(3)),
        (json!({"type": "array", "items": "int"}), json!([1, 2])),
        (json!({"type": "array", "items": "long"}), json!([1_i64 << 40])),
        (json!({"type": "map", "values": "boolean"}), json!({"k": true})),
    ];
    let (mut fields, mut value) = (Vec::new(), json!({}));
    for name in ["a", "b", "c"] {
        let (kind, example) = pick(&types, random);
        match random.below(3) {
            0 => continue,
            1 => fields.push(json!({"name": name, "type": kind})),
            _ => fields.push(json!({"name": name, "type": kind, "default": example})),
        }
        value[name] = example.clone();
    }
    (json!({"type": "record", "name": "R", "fields": fields}).to_string(), value)
}

#[test]
fn avro_that_backward_allows_is_read_by_the_library() {
    let mut read = 0;
    each_seed(600, |random| {
        let ((old_text, value), (new_text, _)) = (avro_record(random), avro_record(random));
        let (old, new) = (parse(Format::Avro, &old_text), parse(Format::Avro, &new_text));
        let bytes = old.encode(&value, &[]).unwrap();
        assert_eq!(old.decode_plain(&bytes, &[]).unwrap(), value);
        _ = old.decode(&mutate(&bytes, random), &[]);
        _ = old.decode_as(&new, &mutate(&bytes, random), &[]);
        if Level::Backward.check(Policy::Strict, &new, &[&old]).is_ok() {
            let [writer, reader] =
                [&old_text, &new_text].map(|text| apache_avro::Schema::parse_str(text).unwrap());
            let library = apache_avro::reader::datum::GenericDatumReader::builder(&writer)
                .reader_schema(&reader)
                .build()
                .unwrap();
            let resolved = library
                .read_value(&mut bytes.as_slice())
                .unwrap_or_else(|error| panic!("{old_text} -> {new_text}: {error}"));
            let ours = old.decode_as(&new, &bytes, &[]).unwrap();
            assert_eq!(ours, Value::try_from(resolved).unwrap(), "{old_text} -> {new_text}");
            read += 1;
        }
    });
    assert!(read > 0);
}

#[test]
fn protobuf_that_backward_allows_is_decoded() {
    let types = [
        ("int32", json!(-1)),
        ("uint64", json!("7")),
        ("sint32", json!(-1)),
        ("fixed32", json!(1)),
        ("double", json!(0.5)),
        ("string", json!("text")),
        ("bytes", json!("YQ==")),
        ("M", json!({})),
        ("map<string, int32>", json!({"k": 1})),
    ];
    let mut read = 0;
    each_seed(200, |random| {
        let [(old, value), (new, _)] = [(); 2].map(|()| {
            let (kind, example) = pick(&types, random);
            (
                parse(
                    Format::Protobuf,
                    &format!("syntax = 'proto3'; message M {{ {kind} a = {}; }}", 1 + random.below(2)),
                ),
                json!({"a": example}),
            )
        });
        let bytes = old.encode(&value, &[]).unwrap();
        _ = old.decode(&mutate(&bytes, random), &[]);
        if Level::Backward.check(Policy::Strict, &new, &[&old]).is_ok() {
            new.decode(&bytes, &[]).unwrap();
            read += 1;
        }
    });
    assert!(read > 0);
}
