//! Replays what Kafka's own classes have answered, record by record. The head of the fixture explains its format.

use connect_api::{
    Data, HeaderConverter, PluginKind, Properties, Result, Schema, SchemaBuilder, Type, values,
};

use crate::PLUGINS;
use crate::notation::{self, escape, unescape};

pub const FIXTURE: &str = include_str!("../../testdata/kafka.txt");

/// Where Kafka loses a value: the end of the input, and the end of our answer.
const CORRECTED: &[(&str, &str)] = &[
    ("1e400", "1E+400"),
    ("9223372036854775808", "9223372036854775808"),
    ("123456789012345678901234567890", "123456789012345678901234567890"),
    (":0}", "1970-01-01"),
    (":-1}", "1969-12-31"),
    (":-1}", "1969-12-31T23:59:59.999Z"),
    (":-141427}", "1582-10-15"),
    (":-141428}", "1582-10-04"),
    (":-719164}", "0001-01-01"),
    (":-800000}", "0222-09-08"),
    ("1500-01-01", "1500-01-01"),
    ("}}", r#""size":null,"unit":"g"}"#),
];

/// The converter with the settings that give Kafka's results.
pub fn converter(line: &str) -> Box<dyn HeaderConverter> {
    let mut words = line.split(' ');
    let class = format!("org.apache.kafka.connect.{}", words.next().unwrap());
    let mut config: Properties = words
        .map(|word| word.split_once('=').unwrap())
        .map(|(name, value)| (name.into(), value.into()))
        .collect();
    if class.ends_with("JsonConverter") {
        config.entry("replace.null.with.default".into()).or_insert("true".into());
    }
    let mut converter =
        PLUGINS.find(PluginKind::HeaderConverter, &class).unwrap().new_header_converter(&config).unwrap();
    converter.set_health(crate::accepting());
    converter
}

fn write(writer: &str, data: &Data) -> Result<String> {
    let target: Schema = match writer {
        "Boolean" => Type::Boolean.into(),
        "Byte" => Type::Int8.into(),
        "Short" => Type::Int16.into(),
        "Integer" => Type::Int32.into(),
        "Long" => Type::Int64.into(),
        "Float" => Type::Float32.into(),
        "Double" => Type::Float64.into(),
        "String" => Type::String.into(),
        "List" => Type::Array.into(),
        "Map" => Type::Map.into(),
        "Decimal" => SchemaBuilder::decimal(2).into(),
        "Date" => SchemaBuilder::date().into(),
        "Time" => SchemaBuilder::time().into(),
        "Timestamp" => SchemaBuilder::timestamp().into(),
        _ => return converter(writer).encode_header("t", "h", data).map(|bytes| escape(bytes.as_ref())),
    };
    values::convert(&data.value, &target).map(|value| notation::value(&value))
}

/// An error may say more than Kafka's, but begins like it. Java 17 prints some floats with a digit too many.
fn agrees(ours: &Result<String>, kafkas: &str) -> bool {
    let float = |text: &str| text.strip_prefix("Float:")?.parse::<f32>().ok();
    match ours {
        Ok(text) => text == kafkas || (float(text).is_some() && float(text) == float(kafkas)),
        Err(error) => {
            kafkas.strip_prefix("error:").is_some_and(|message| error.message().starts_with(message.trim()))
        }
    }
}

#[test]
fn every_record_is_converted_as_kafka_does() {
    let mut corrected = 0;
    let mut reads_headers = false;
    let (mut reader, mut writers) = (converter("storage.StringConverter"), Vec::new());
    let (mut input, mut answers, mut compared, mut differences) = ("", Vec::new().into_iter(), 0, Vec::new());
    for line in FIXTURE.lines() {
        if let Some(line) = line.strip_prefix("read ") {
            reader = converter(line);
            reads_headers = line.contains("SimpleHeader");
        } else if let Some(line) = line.strip_prefix("write") {
            writers = line.split('|').map(str::trim).filter(|writer| !writer.is_empty()).collect();
        } else if let Some(line) = line.strip_prefix('<') {
            input = line.trim();
            let read = match unescape(input) {
                // The converter takes only those of these guesses that lose nothing.
                Some(bytes) if reads_headers => Ok(values::parse(&String::from_utf8_lossy(&bytes))),
                bytes => reader.decode_header("t", "h", bytes.as_ref()),
            };
            let written = read.iter().flat_map(|data| writers.iter().map(|writer| write(writer, data)));
            answers = [read.clone().map(|data| notation::data(&data))]
                .into_iter()
                .chain(written)
                .collect::<Vec<_>>()
                .into_iter();
        } else if let Some((kafkas, ours)) = line.strip_prefix("  ").zip(answers.next()) {
            compared += 1;
            if agrees(&ours, &kafkas[2..]) {
                continue;
            }
            let answer = ours.as_deref().unwrap_or_default();
            if CORRECTED.iter().any(|(read, written)| input.ends_with(read) && answer.ends_with(written)) {
                corrected += 1;
            } else {
                differences.push(format!("{input}\n  Kafka {kafkas}\n  here    {ours:?}"));
            }
        }
    }
    assert!(
        differences.is_empty(),
        "{} of {compared} differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
    assert_eq!(corrected, 21);
    assert_eq!(compared, FIXTURE.lines().filter(|line| line.starts_with("  ")).count());
}
