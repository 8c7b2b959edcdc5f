//! Debezium's types in Parquet, and which connectors get them.

use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use connect_api::testing::{SinkTest, properties, run};
use connect_api::{
    AcceptedLosses, Bytes, ClusterView, Data, Decimal, Loss, Metrics, Result, SchemaBuilder, SinkConnector,
    SinkContext, SinkOffsets, Struct, TopicPartition, Type, Value,
};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;

use super::model::Model;
use crate::FolderSink;
use crate::format::{Compression, Disk, Format, ParquetFormat, RealTypes};
use crate::task::Sink;

fn time(name: &str, value: impl Into<Value>) -> Data {
    let value = value.into();
    Data::new(
        SchemaBuilder::new(value.kind().unwrap()).name(format!("io.debezium.time.{name}")).build(),
        value,
    )
}

fn numeric(digits: &str) -> Data {
    let decimal: Decimal = digits.parse().unwrap();
    let schema = SchemaBuilder::structure().name("io.debezium.data.VariableScaleDecimal");
    let schema = schema.field("scale", Type::Int32).field("value", Type::Bytes).build();
    Struct::from_values(schema, vec![decimal.scale().into(), Bytes::from(decimal.to_bytes()).into()]).into()
}

fn read_back(data: &Data, accepted: AcceptedLosses) -> Result<String> {
    let format =
        Format::Parquet(ParquetFormat { codec: Compression::None, column: "a", wraps_structs: true });
    let mut writer = format.open(data.schema.as_ref(), &Disk::default(), Some(RealTypes::new(accepted)))?;
    writer.push(data)?;
    let mut bytes = Vec::new();
    writer.finish()?.write_to(&mut bytes)?;
    Ok(first_column(bytes).remove(0))
}

fn first_column(file: Vec<u8>) -> Vec<String> {
    let reader = SerializedFileReader::new(Bytes::from(file)).unwrap();
    let rows = reader.get_row_iter(None).unwrap().map(Result::unwrap);
    let texts = rows.map(|row| match row.get_column_iter().next().unwrap().1 {
        decimal @ Field::Decimal(_) => decimal.to_string(),
        other => format!("{other:?}"),
    });
    texts.collect()
}

#[test]
fn a_number_beyond_the_decimal_type_starts_a_file_with_text() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    let row = |digits| {
        let Data { schema, value } = numeric(digits);
        let schema = SchemaBuilder::structure().field("n", schema.unwrap()).build();
        super::record(Struct::from_values(schema, vec![value]), 0)
    };
    run(async {
        let keys = [("store.url", &*url), ("format.class", "ParquetFormat"), ("flush.size", "3")];
        let mut sink = SinkTest::start::<FolderSink>(&keys).await.unwrap();
        sink.put(["1.5", "0.0033333333333333333333", "1000000000000000000", "2"].map(row)).await.unwrap();
    });
    let file = |offset: i64| {
        let name = format!("topics/t/partition=0/t+0+{offset:010}.snappy.parquet");
        first_column(std::fs::read(folder.path().join(name)).unwrap())
    };
    assert_eq!(file(0), ["1.50000000000000000000"]);
    assert_eq!(
        file(1),
        [r#"Str("0.0033333333333333333333")"#, r#"Str("1000000000000000000")"#, r#"Str("2")"#]
    );
}

#[test]
fn dates_timestamps_and_decimals_get_their_real_types() {
    for (data, expected) in [
        (time("Date", -1), "Date(-1)"),
        (time("IsoDate", "0001-01-01Z"), "Date(-719162)"),
        (time("Timestamp", 5i64), "TimestampMillis(5)"),
        (time("Timestamp", 9_223_372_036_825_200_000i64), "TimestampMillis(9223372036854775807)"),
        (time("MicroTimestamp", 5i64), "TimestampMicros(5)"),
        (time("IsoTimestamp", "1969-12-31T23:59:59.999999Z"), "TimestampMicros(-1)"),
        (time("ZonedTimestamp", "1970-01-01T01:00:00.000002+01:00"), "TimestampMicros(2)"),
        (time("ZonedTimestamp", "9999-12-31T23:59:59Z"), "TimestampMicros(253402300799000000)"),
        (time("ZonedTimestamp", "+10000-01-01T00:00:00Z"), "TimestampMicros(253402300800000000)"),
        (time("ZonedTimestamp", "-infinity"), "TimestampMicros(-9223372036854775807)"),
        (time("MicroTime", -5i64), "Long(-5)"),
        (numeric("-12.5"), "-12.50000000000000000000"),
    ] {
        assert_eq!(read_back(&data, AcceptedLosses::default()).unwrap(), expected);
    }
}

#[test]
fn a_value_that_its_real_type_would_change_is_refused() {
    for (data, can_round) in [
        (numeric("1.000000000000000000001"), true),
        (time("ZonedTimestamp", "1970-01-01T00:00:00.000000001Z"), true),
        (numeric("1000000000000000000"), false),
        (time("ZonedTimestamp", "é"), false),
    ] {
        let error = read_back(&data, AcceptedLosses::default()).unwrap_err();
        assert!(error.message().contains("parquet.debezium.types=false"), "{error}");
        assert_eq!(read_back(&data, [Loss::Rounding].into_iter().collect()).is_ok(), can_round);
    }
}

/// A group that has committed this offset.
struct Group(i64);

impl ClusterView for Group {
    fn partition_count<'a>(&'a self, _: &'a str) -> Pin<Box<dyn Future<Output = Result<usize>> + 'a>> {
        Box::pin(async { Ok(1) })
    }

    fn committed_offsets(&self) -> Pin<Box<dyn Future<Output = Result<SinkOffsets>> + '_>> {
        Box::pin(async { Ok([(TopicPartition { topic: "t".into(), partition: 0 }, self.0)].into()) })
    }
}

#[test]
fn the_offsets_at_the_first_start_choose_the_types_for_good() {
    for (offsets, expected) in [([0, 7], true), ([7, 0], false)] {
        let objects = Arc::default();
        for offset in offsets {
            let keys = [("store.url", "unused"), ("format.class", "ParquetFormat"), ("flush.size", "1")];
            let config = FolderSink::config_def().parse(&properties(&keys)).unwrap();
            let setup = crate::confluent::setup(&config, Model::new(&objects, |_| Ok(()))).unwrap();
            let target = setup.target.clone();
            let context = SinkContext::new("test".into(), 0, Metrics::default(), true)
                .with_cluster(Rc::new(Group(offset)));
            run(Sink::new(setup, &config, context).open(&[], 0)).unwrap();
            assert_eq!(objects.lock().unwrap().markers.len(), 1);
            assert_eq!(target.has_real_types(offset == 0).unwrap(), expected);
        }
    }
}
