//! Seeded property tests and fuzz tests of this crate's parsers and of its Parquet columns.

use connect_api::{Bytes, Data, Map, Schema, SchemaBuilder, Struct, Type, Value};
use jiff::tz::TimeZone;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;
use platform::Random;

use crate::format::{Compression, Disk, Format, ParquetFormat};
use crate::marker::{Marker, Progress};
use crate::names::{Pattern, escape, zone};
use crate::store::Staged;
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, pick};

fn mutated(text: &str, random: &mut Random) -> String {
    String::from_utf8_lossy(&mutate_text(text, STRANGE, random)).trim_end().to_owned()
}

#[test]
fn a_marker_is_read_back_and_a_damaged_one_is_no_panic() {
    each_seed(200, |random| {
        let mut text = || (*pick(STRANGE, random)).to_owned();
        let file = Staged {
            name: text(),
            id: text(),
            parts: vec![text(), text()],
            token: Some(text()),
            bytes: random.next_u64(),
        };
        let [serial, next_offset, newest_ms, first_offset] = [(); 4].map(|()| random.next_u64() as i64);
        let progress = Progress {
            next_offset,
            newest_ms,
            refused: vec![serial],
            last_ms: Some(first_offset),
            reused_below: serial,
        };
        let marker = Marker { serial, progress, first_offset, files: vec![file] };
        assert_eq!(Marker::decode(&marker.encode()).as_ref(), Some(&marker));
        Marker::decode(&mutate(&marker.encode(), random));
    });
}

#[test]
fn record_text_stays_one_part_of_a_path_and_can_be_read_back() {
    each_seed(500, |random| {
        let parts = [".", "/", "\\", "%", "2F", "\0", "\n", "é", "a"];
        let text: String = (0..random.below(5)).map(|_| *pick(&parts, random)).collect();
        let mut escaped = String::new();
        escape(&text, &mut escaped);
        assert!(!escaped.contains(['/', '\\', '\0', '\n']) && !matches!(&*escaped, "." | ".."));
        assert_eq!(percent_encoding::percent_decode_str(&escaped).decode_utf8().unwrap(), text);
    });
}

#[test]
fn patterns_agree_with_strftime() {
    let pattern =
        Pattern::new("YYYY yy xxxx ww e DDD MM MMM MMMM dd EEE HH hh a mm ss SSS Z 'o''c'").unwrap();
    each_seed(200, |random| {
        let time = jiff::Timestamp::from_millisecond(random.below(3 << 40) as i64).unwrap();
        let time =
            time.to_zoned_datetime(zone("", pick::<&str>(&["UTC", "+05:45", "-11:00"], random)).unwrap());
        let expected =
            time.strftime("%Y %y %G %V %u %j %m %b %B %d %a %H %I %p %M %S %3f %z o'c").to_string();
        assert_eq!(pattern.format(&time), expected);
    });
}

#[test]
fn no_text_makes_a_parser_panic() {
    each_seed(300, |random| {
        let time = jiff::Timestamp::from_second(random.below(1 << 38) as i64 - (1 << 37)).unwrap();
        if let Ok(pattern) = Pattern::new(&mutated("'y'=YYYY G C K k z ZZ ZZZ SSSSS", random)) {
            pattern.format(&time.to_zoned_datetime(TimeZone::UTC));
        }
        drop(zone("", &mutated("+02:30", random)));
        let template =
            mutated("{{ topic }} {{partition:padding=true}} {{start_offset}} {{timestamp:unit=HH}}", random);
        drop(crate::aiven::template::parse(&template, &TimeZone::UTC));
    });
}

fn any_schema(depth: u32, random: &mut Random) -> Schema {
    let builder = match random.below(if depth < 3 { 6 } else { 3 }) {
        0 => SchemaBuilder::new(Type::Int64),
        1 => SchemaBuilder::new(Type::String),
        2 => SchemaBuilder::new(Type::Boolean),
        3 => SchemaBuilder::array(any_schema(depth + 1, random)),
        4 => SchemaBuilder::map(Schema::of(Type::Int64), any_schema(depth + 1, random)),
        _ => SchemaBuilder::structure()
            .field("a", any_schema(depth + 1, random))
            .field("b", any_schema(depth + 1, random)),
    };
    builder.optional_if(random.one_in(2)).build()
}

fn any_value(schema: &Schema, random: &mut Random) -> Value {
    let (count, items) = (0..random.below(3) as i64, schema.value_schema().unwrap_or(schema));
    match schema.kind() {
        _ if schema.is_optional() && random.one_in(4) => Value::Null,
        Type::Int64 => (random.next_u64() as i64).into(),
        Type::String => (*pick(STRANGE, random)).into(),
        Type::Boolean => random.one_in(2).into(),
        Type::Array => Value::Array(count.map(|_| any_value(items, random)).collect()),
        Type::Map => Value::Map(count.map(|key| (key, any_value(items, random))).collect()),
        _ => {
            let values = schema.fields().iter().map(|field| any_value(&field.schema, random)).collect();
            Struct::from_values(schema.clone(), values).into()
        }
    }
}

fn read_back(schema: &Schema, field: &Field) -> Value {
    let item = |field| read_back(schema.value_schema().unwrap_or(schema), field);
    match field {
        Field::Long(number) => (*number).into(),
        Field::Str(text) => text.as_str().into(),
        Field::Bool(value) => (*value).into(),
        Field::ListInternal(list) => Value::Array(list.elements().iter().map(item).collect()),
        Field::MapInternal(map) => {
            map.entries().iter().map(|(key, value)| (item(key), item(value))).collect::<Map>().into()
        }
        Field::Group(row) => {
            let pairs = schema.fields().iter().zip(row.get_column_iter());
            Struct::from_values(
                schema.clone(),
                pairs.map(|(own, (_, field))| read_back(&own.schema, field)).collect(),
            )
            .into()
        }
        _ => Value::Null,
    }
}

#[test]
fn nested_values_come_back_from_parquet() {
    each_seed(60, |random| {
        let schema = SchemaBuilder::structure()
            .field("a", any_schema(0, random))
            .field("b", any_schema(1, random))
            .build();
        let format =
            Format::Parquet(ParquetFormat { codec: Compression::Snappy, column: "", wraps_structs: false });
        let (mut writer, mut expected) =
            (format.open(Some(&schema), &Disk::default(), None).unwrap(), Vec::new());
        for _ in 0..12 {
            let value = any_value(&schema, random);
            writer.push(&Data::new(schema.clone(), value.clone())).unwrap();
            if random.one_in(5) {
                writer.undo()
            } else {
                expected.push(value)
            }
            if random.one_in(5) {
                writer.spill().unwrap();
            }
        }
        let mut bytes = Vec::new();
        writer.finish().unwrap().write_to(&mut bytes).unwrap();
        let reader = SerializedFileReader::new(Bytes::from(bytes)).unwrap();
        let rows =
            reader.get_row_iter(None).unwrap().map(|row| read_back(&schema, &Field::Group(row.unwrap())));
        assert_eq!(rows.collect::<Vec<_>>(), expected);
    });
}
