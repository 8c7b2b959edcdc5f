//! Seeded round trips of random schemas and values, and damaged records for every reader.

use connect_api::{Bytes, Data, Decimal, Logical, Map, Schema, SchemaBuilder, Struct, Type, Value};
use connect_converters::avro::{Avro, Settings};
use platform::Random;

use crate::registry::{foreign, foreign_cases};
use crate::{Subject, kafka, notation};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};

/// Protobuf cannot tell an absent collection from an empty one, and has no collection or null inside an array.
fn random_schema(depth: u64, is_item: bool, random: &mut Random) -> Schema {
    let builder = match random.below(if depth == 0 {
        13
    } else if is_item {
        16
    } else {
        20
    }) {
        primitive @ 0..9 => SchemaBuilder::new(Type::ALL[primitive as usize]),
        9 => SchemaBuilder::decimal(random.below(8) as i32),
        10 => SchemaBuilder::date(),
        11 => SchemaBuilder::time(),
        12 => SchemaBuilder::timestamp(),
        13..16 => random_struct(depth - 1, random),
        16 | 17 => return SchemaBuilder::array(random_schema(depth - 1, true, random)).build(),
        _ => {
            let keys = Schema::of(*pick(&[Type::String, Type::Int32], random));
            return SchemaBuilder::map(keys, random_schema(depth - 1, true, random))
                .name(format!("map{}", random.next_u64()))
                .build();
        }
    };
    builder.optional_if(!is_item && random.one_in(2)).build()
}

fn random_struct(depth: u64, random: &mut Random) -> SchemaBuilder {
    (0..=random.below(5)).fold(SchemaBuilder::structure(), |builder, index| {
        builder.field(format!("f{index}"), random_schema(depth, false, random))
    })
}

fn random_value(schema: &Schema, random: &mut Random) -> Value {
    let number = random.next_u64() as i64 >> random.below(64);
    let count = 0..random.below(4);
    let item = |random: &mut Random| random_value(schema.value_schema().unwrap(), random);
    match (schema.logical(), schema.kind()) {
        _ if schema.is_optional() && random.one_in(3) => Value::Null,
        (Some(Logical::Decimal), _) => {
            Decimal::new(i128::from(number) << random.below(64), schema.scale().unwrap()).unwrap().into()
        }
        (Some(Logical::Date), _) => Value::Date((number % 700_000) as i32),
        (Some(Logical::Time), _) => Value::Time(number.rem_euclid(86_400_000) as i32),
        (Some(Logical::Timestamp), _) => Value::Timestamp(number),
        (_, Type::Int8) => (number as i8).into(),
        (_, Type::Int16) => (number as i16).into(),
        (_, Type::Int32) => (number as i32).into(),
        (_, Type::Int64) => number.into(),
        (_, Type::Float32) => {
            Some(f32::from_bits(random.next_u64() as u32)).filter(|one| one.is_normal()).unwrap_or(0.0).into()
        }
        (_, Type::Float64) => {
            Some(f64::from_bits(random.next_u64())).filter(|one| one.is_normal()).unwrap_or(0.0).into()
        }
        (_, Type::Boolean) => random.one_in(2).into(),
        (_, Type::String) => (0..random.below(40))
            .map(|_| *pick(&["a", "bcdefghi", "\"", "\\", "\n", "\0", "é", "€", "😀"], random))
            .collect::<String>()
            .into(),
        (_, Type::Bytes) => Bytes::from(random_bytes(20, random)).into(),
        (_, Type::Array) => Value::Array(count.map(|_| item(random)).collect()),
        (_, Type::Map) => {
            let mut map: Map =
                count.map(|_| (random_value(schema.key_schema().unwrap(), random), item(random))).collect();
            map.sort_as_java();
            map.into()
        }
        (_, Type::Struct) => Struct::from_values(
            schema.clone(),
            schema.fields().iter().map(|field| random_value(&field.schema, random)).collect(),
        )
        .into(),
    }
}

fn random_data(random: &mut Random) -> Data {
    let schema = random_struct(3, random).version(1).build();
    Data::new(schema.clone(), random_value(&schema, random))
}

#[test]
fn json_and_avro_give_back_schema_and_value() {
    each_seed(100, |random| {
        let data = random_data(random);
        let format = *pick(&["BASE64", "NUMERIC"], random);
        assert_eq!(Subject::new("Json", "t", &[("decimal.format", format)]).round_trip(&data), data);
        let (avro, mut bytes) =
            (Avro::from_connect(data.schema.as_ref(), Settings::default()).unwrap(), Vec::new());
        avro.encode(&data.value, &mut bytes).unwrap();
        assert_eq!(Data::new(avro.schema().cloned(), avro.decode(&bytes.clone().into()).unwrap()), data);
        for _ in 0..10 {
            let _ = avro.decode(&mutate(&bytes, random).into());
        }
    });
}

#[test]
fn protobuf_and_json_schema_give_back_the_value() {
    each_seed(8, |random| {
        let (data, topic) = (random_data(random), random.next_u64());
        let nullables = *pick(&["optional.for.nullables", "wrapper.for.nullables"], random);
        let read = Subject::new("Protobuf", &format!("p{topic}"), &[(nullables, "true")]).round_trip(&data);
        assert_eq!(notation::value(&read.value), notation::value(&data.value));
        assert_eq!(Subject::new("JsonSchema", &format!("j{topic}"), &[]).round_trip(&data), data);
    });
}

#[test]
fn damaged_records_of_kafkas_converters_end_without_a_panic() {
    let inputs: Vec<Bytes> =
        kafka::FIXTURE.lines().filter_map(|line| notation::unescape(line.strip_prefix("< ")?)).collect();
    let mut converters = [
        "json.JsonConverter",
        "json.JsonConverter schemas.enable=false decimal.format=NUMERIC",
        "storage.SimpleHeaderConverter",
        "storage.StringConverter converter.encoding=UTF-16",
    ]
    .map(kafka::converter);
    each_seed(300, |random| {
        let bytes = Bytes::from(mutate(pick::<Bytes>(&inputs, random), random));
        for index in 0..converters.len() {
            let Ok(data) = converters[index].decode_header("t", "h", Some(&bytes)) else { continue };
            converters.iter_mut().for_each(|writer| drop(writer.encode_header("t", "h", &data)));
        }
    });
}

#[test]
fn damaged_records_with_a_schema_id_end_without_a_panic() {
    let mut cases = foreign_cases().map(|(name, definition, value)| {
        let topic = format!("fuzz-{name}");
        (Subject::new(name, &topic, &[]), foreign(&topic, &definition, &value))
    });
    each_seed(100, |random| {
        for (subject, record) in &mut cases {
            let _ = subject.decode([&record[..5], &mutate(&record[5..], random)].concat());
        }
    });
}

#[test]
fn small_records_cannot_take_much_memory_or_stack() {
    let fields: Vec<String> =
        (0..3000).map(|index| format!(r#"{{"field":"f{index}","type":"int8","optional":true}}"#)).collect();
    let wide = format!(r#"{{"type":"array","items":{{"type":"struct","fields":[{}]}}}}"#, fields.join(","));
    let mut subject = Subject::new("Json", "t", &[("schema.content", &wide)]);
    let (result, peak) = peak_of(|| subject.decode(format!("[{}{{}}]", "{},".repeat(5000))));
    assert!(result.unwrap_err().message().contains("too large") && peak < 32 << 20, "{peak}");
    let empty_records = Avro::parse(
        r#"{"type":"array","items":{"type":"record","name":"E","fields":[]}}"#,
        Settings::default(),
    );
    assert!(
        empty_records
            .unwrap()
            .decode(&Bytes::from_static(b"\xfe\xff\xff\xff\xff\xff\x7f"))
            .unwrap_err()
            .message()
            .contains("too large")
    );
    let deep = Bytes::from("[".repeat(100_000));
    assert!(subject.decode(deep.clone()).unwrap_err().message().contains("levels"));
    let header = kafka::converter("storage.SimpleHeaderConverter").decode_header("t", "h", Some(&deep));
    assert_eq!(header.unwrap().schema, Some(Schema::of(Type::String)));
    assert!("1e999999999".parse::<Decimal>().is_err());
}

#[test]
fn a_number_keeps_its_value_in_plain_json_and_its_digits_in_a_json_schema() {
    let mut subject = Subject::new("Json", "t", &[("schemas.enable", "false")]);
    each_seed(500, |random| {
        let mut digits = || (u128::from(random.next_u64()).pow(2) >> random.below(128)).to_string();
        let forms = [digits(), format!("-{}.{}", digits(), digits()), format!("0.00{}", digits())];
        let text = format!("{}{}", pick(&forms, random), pick(&["", "", "e3", "E-9", "e-400"], random));
        let number: Decimal = text.parse().unwrap();
        let data = subject.decode(text.clone()).unwrap();
        let written = subject.encode(&data).unwrap().unwrap();
        let written: Decimal = str::from_utf8(&written).unwrap().parse().unwrap();
        let digits = number.to_big().digits() as usize;
        let is_printed =
            digits <= 17 && format!("{:.*e}", digits - 1, written.to_f64()).parse() == Ok(number.clone());
        assert!(is_printed || written.to_big() == number.to_big(), "{text}");
        let double = random.next_u64() as f64 / 1e17;
        assert_eq!(subject.decode(format!("{double:.16e}")).unwrap().value, double.into());
        let schema = schemas::Schema::parse(schemas::Format::Json, &format!(r#"{{"const":{text}}}"#), &[]);
        assert_eq!(schema.unwrap().canonical(), format!(r#"{{"const":{number}}}"#));
    });
}

#[test]
fn a_header_is_written_with_the_values_that_were_read() {
    let mut converter = kafka::converter("storage.SimpleHeaderConverter");
    let parts = ["0", "1", "42", ".", "-", ":", ",", "e", "[", "]", "\"", "null", "true", "1969-12-31"];
    each_seed(2000, |random| {
        let text = Bytes::from((0..random.below(6)).map(|_| *pick(&parts, random)).collect::<String>());
        let data = converter.decode_header("t", "h", Some(&text)).unwrap();
        let words = |bytes: &[u8]| {
            let words =
                str::from_utf8(bytes).unwrap().split(['[', ']', ',', '"']).filter(|word| !word.is_empty());
            let value =
                |word: &str| word.parse().map(|number: Decimal| number.to_big()).map_err(|_| word.to_owned());
            words.map(value).collect::<Vec<_>>()
        };
        assert_eq!(words(&converter.encode_header("t", "h", &data).unwrap().unwrap()), words(&text));
    });
}
