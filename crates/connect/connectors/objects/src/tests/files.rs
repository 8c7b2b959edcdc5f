//! Which files the sink writes, and what they are called.

use std::collections::BTreeMap;
use std::sync::Arc;

use connect_api::testing::{SinkTest, run};
use connect_api::{Data, Decimal, Logical, Map, Record, Schema, SchemaBuilder, Struct, Type, Value};

use super::model::{Model, Worker};
use super::record;
use crate::format::Disk;
use crate::names::zone;
use crate::plan::Schedule;
use crate::store::{Finished, Folder, Staged, Store};
use crate::{AivenS3Sink, FolderSink};

const HOUR: i64 = 3_600_000;

/// The files without `topics/t/`, and the refused offsets.
fn written(keys: &str, log: &[Record]) -> (BTreeMap<String, String>, Vec<i64>) {
    let objects = Arc::default();
    let reported = run(async {
        let keys = format!("errors.tolerance=all {keys}");
        let mut worker = Worker::start(Model::new(&objects, |_| Ok(())), &keys, 0, 0).await.unwrap();
        worker.put(log, usize::MAX).await.unwrap();
        worker.reported
    });
    let files = std::mem::take(&mut objects.lock().unwrap().files);
    (files.into_iter().map(|(name, text)| (name.replacen("topics/t/", "", 1), text)).collect(), reported)
}

fn object(pairs: &[(&str, Value)]) -> Data {
    Data::schemaless(pairs.iter().cloned().collect::<Map>())
}

#[test]
fn partitioners_give_confluents_names() {
    // 2024-12-30T23:40:00Z is in the first week of 2025.
    let nested = object(&[("at", "2020-02-29T01:02:03+02:00".into())]).value;
    let log =
        [record(object(&[("a", "../x/y".into()), ("b", 7i64.into()), ("in", nested)]), 1_735_602_000_000)];
    let has_tzdata = !jiff::tz::db().is_definitively_empty();
    let india = if has_tzdata { "Asia/Kolkata" } else { "+05:30" };
    let timed = "partitioner.class=TimeBasedPartitioner partition.duration.ms=900000";
    for (keys, name) in [
        ("", "partition=0/t+0+0000000000.json"),
        (
            "topics.dir= file.delim=- filename.offset.zero.pad.width=2 s3.compression.type=gzip",
            "t/partition=0/t-0-00.json.gz",
        ),
        (
            "partitioner.class=FieldPartitioner partition.field.name=a,b",
            "a=..%2Fx%2Fy/b=7/t+0+0000000000.json",
        ),
        ("partitioner.class=HourlyPartitioner", "year=2024/month=12/day=30/hour=23/t+0+0000000000.json"),
        (
            &format!("partitioner.class=DailyPartitioner timezone={india}"),
            "year=2024/month=12/day=31/t+0+0000000000.json",
        ),
        (
            &format!("{timed} path.format=YYYY/xxxx'w'ww/MMM-EEEE/HHmm/ timezone=-03:30"),
            "2024/2025w01/Dec-Monday/2000/t+0+0000000000.json",
        ),
        (
            &format!("{timed} path.format=yyMMddHH timestamp.extractor=RecordField timestamp.field=in.at"),
            "20022823/t+0+0000000000.json",
        ),
        ("s3.schema.partition.affix.type=PREFIX", "schema_name=null/partition=0/t+0+0000000000.json"),
    ] {
        let (files, _) = written(&format!("flush.size=1 timestamp.extractor=Record {keys}"), &log);
        assert_eq!(files.keys().collect::<Vec<_>>(), [name]);
    }
}

#[test]
fn files_are_closed_by_count_size_and_record_time() {
    let log: Vec<_> =
        [0, 5, 10, 3, 19, 20].iter().zip(10i64..).map(|(time, number)| record(number, *time)).collect();
    for (keys, expected) in [
        ("flush.size=4", &["10\n11\n12\n13\n"][..]),
        ("rotate.size.bytes=8", &["10\n11\n12\n", "13\n14\n15\n"]),
        ("rotate.interval.ms=10 timestamp.extractor=Record", &["10\n11\n", "12\n13\n14\n"]),
    ] {
        assert_eq!(written(keys, &log).0.values().collect::<Vec<_>>(), expected, "{keys}");
    }
}

#[test]
fn a_quiet_file_is_closed_after_an_hour_unless_the_user_has_chosen() {
    for (keys, count) in [
        ("", 1),
        ("rotate.interval.ms=10 timestamp.extractor=Record", 1),
        ("rotate.interval.ms=7200000", 0),
        ("rotate.schedule.interval.ms=-1", 0),
        ("markers.enable=false", 0),
    ] {
        let objects = Arc::default();
        run(async {
            let mut worker = Worker::start(Model::new(&objects, |_| Ok(())), keys, 0, 0).await.unwrap();
            worker.put(&[record(1, 0)], 1).await.unwrap();
            worker.tick(HOUR - 1).await.unwrap();
            assert!(objects.lock().unwrap().files.is_empty());
            worker.tick(1).await.unwrap();
        });
        assert_eq!(objects.lock().unwrap().files.len(), count, "{keys}");
    }
}

#[test]
fn a_null_is_not_filed_under_its_default() {
    let schema = SchemaBuilder::structure()
        .field("a", SchemaBuilder::new(Type::Int64).optional().default_value(5i64))
        .build();
    let log = [record(Struct::from_values(schema, vec![Value::Null]), 0)];
    let (files, _) = written("flush.size=1 partitioner.class=FieldPartitioner partition.field.name=a", &log);
    assert_eq!(files.keys().collect::<Vec<_>>(), ["a=null/t+0+0000000000.json"]);
    assert_eq!(
        written("partitioner.class=DailyPartitioner timestamp.extractor=RecordField timestamp.field=a", &log)
            .1,
        [0]
    );
}

#[test]
fn late_records_make_few_files() {
    let log: Vec<_> =
        (0..=3000i64).map(|at| record(at, if at == 3000 { 9 * HOUR } else { at % 3 * HOUR + at })).collect();
    let keys = "flush.size=9999 partitioner.class=HourlyPartitioner timestamp.extractor=Record rotate.interval.ms=600000";
    let lines: Vec<_> = written(keys, &log).0.values().map(|text| text.lines().count()).collect();
    assert_eq!(lines, [1, 999, 1, 999, 1000]);
}

#[test]
fn the_schedule_counts_from_midnight() {
    let next = |hours, now| {
        Schedule { interval_ms: hours * HOUR, zone: zone("", "+02:00").unwrap() }.next(now).unwrap()
    };
    assert_eq!(
        [next(5, 0), next(5, 3 * HOUR), next(5, 19 * HOUR), next(48, 0)],
        [3, 8, 22, 46].map(|hours| hours * HOUR)
    );
}

#[test]
fn versions_of_a_schema_share_a_file_if_they_are_compatible() {
    let old = SchemaBuilder::structure().name("S").version(1).field("a", Type::Int32).build();
    let new =
        old.to_builder().version(2).field("b", SchemaBuilder::new(Type::Int64).default_value(9i64)).build();
    let of = |schema: &Schema| record(Struct::from_values(schema.clone(), vec![1i32.into(), 2i64.into()]), 0);
    let log = [of(&old), of(&new), of(&old), of(&new)];
    let (a, ab) = ("{\"a\":1}\n", "{\"a\":1,\"b\":2}\n");
    for (mode, expected) in [
        ("NONE", vec![a.to_owned(), ab.to_owned(), a.to_owned()]),
        ("BACKWARD", vec![a.to_owned(), [ab, "{\"a\":1,\"b\":9}\n", ab].concat()]),
        ("FORWARD", vec![a.repeat(3)]),
    ] {
        let (files, _) = written(&format!("flush.size=3 schema.compatibility={mode}"), &log);
        assert_eq!(files.into_values().collect::<Vec<_>>(), expected, "{mode}");
    }
}

#[test]
fn a_record_is_in_all_of_its_files_or_in_none() {
    let log = [
        record("a", 0).with_key("1").with_header("h", 5i32),
        record("refused", 0).with_key(Data::new(Schema::of(Type::String), 2i32)),
        record(Data::NULL, 0).with_key("3"),
        record("d", 0).with_key("4"),
    ];
    let keys = "flush.size=3 store.kafka.keys=true keys.format.class=ByteArrayFormat behavior.on.null.values=write \
                store.kafka.headers=true headers.format.class=JsonFormat filename.offset.zero.pad.width=0";
    let expected = [
        ("partition=0/t+0+0.headers.json", "[{\"key\":\"h\",\"value\":\"5\"}]\n[]\n"),
        ("partition=0/t+0+0.json", "\"a\"\n\"d\"\n"),
        ("partition=0/t+0+0.keys.bin", "1\n4\n"),
        ("tombstone/t+0+2.headers.json", "[]\n"),
        ("tombstone/t+0+2.keys.bin", "3\n"),
    ];
    assert_eq!(
        written(keys, &log),
        (expected.map(|(name, text)| (name.into(), text.into())).into(), vec![1])
    );
}

#[test]
fn a_record_without_a_key_has_no_file_of_keys() {
    let log = [record("a", 0).with_key("1"), record("truncate", 0), record(Data::NULL, 0), record("b", 0)];
    let keys = "flush.size=2 store.kafka.keys=true keys.format.class=ByteArrayFormat behavior.on.null.values=write \
                filename.offset.zero.pad.width=0";
    let expected = [
        ("partition=0/t+0+0.json", "\"a\"\n"),
        ("partition=0/t+0+0.keys.bin", "1\n"),
        ("partition=0/t+0+1.json", "\"truncate\"\n\"b\"\n"),
    ];
    assert_eq!(written(keys, &log), (expected.map(|(name, text)| (name.into(), text.into())).into(), vec![]));
}

#[test]
fn tombstones_and_values_can_have_one_folder() {
    let value = record(object(&[("op", "d".into())]), 0);
    let log =
        [record(Data::NULL, 0), value, record(Data::NULL, 0)].map(|it| it.with_key(Data::schemaless("k")));
    let keys = "flush.size=2 store.kafka.keys=true keys.format.class=JsonFormat behavior.on.null.values=write \
                partitioner.class=FieldPartitioner partition.field.name=op tombstone.encoded.partition=op=d \
                filename.offset.zero.pad.width=0";
    let expected = [
        ("op=d/t+0+0.keys.json", "\"k\"\n"),
        ("op=d/t+0+1.json", "{\"op\":\"d\"}\n"),
        ("op=d/t+0+1.keys.json", "\"k\"\n"),
    ];
    assert_eq!(written(keys, &log).0, expected.map(|(name, text)| (name.into(), text.into())).into());
}

#[test]
fn parquet_refuses_a_logical_name_on_the_wrong_type() {
    let time = SchemaBuilder::structure().name(Logical::Timestamp.name()).field("a", Type::String);
    let amount = SchemaBuilder::new(Type::Int32).name(Logical::Decimal.name()).parameter("scale", "0");
    let log = [
        record(Data::new(time.build(), Value::Timestamp(1000)), 0),
        record(
            Data::new(
                amount.parameter("connect.decimal.precision", "5").build(),
                Decimal::new(7, 0).unwrap(),
            ),
            0,
        ),
    ];
    assert_eq!(written("flush.size=1 format.class=ParquetFormat", &log), (BTreeMap::new(), vec![0, 1]));
}

#[test]
fn a_key_that_names_a_folder_does_not_stop_the_task() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    let pairs =
        [("aws.s3.endpoint", &*url), ("file.name.template", "d/{{key}}"), ("errors.tolerance", "all")];
    run(async {
        let mut sink = SinkTest::start::<AivenS3Sink>(&pairs).await.unwrap();
        sink.put(["", "_barnabas", "_barn"].map(|key| record("v", 0).with_key(key))).await.unwrap();
        sink.commit().await.unwrap();
        assert_eq!(sink.committed("t", 0), Some(3));
    });
    assert!(folder.path().join("d/_barn").is_file());
}

#[test]
fn aivens_class_writes_at_each_commit() {
    let all = "format.output.fields=key,value,offset,timestamp,headers";
    let line = r#"{"key":"..","value":"v0","offset":0,"timestamp":"1970-01-01T00:00:01.500Z","headers":[{"key":"h","value":"x"}]}"#;
    for (keys, name, expected) in [
        (all, "t-0-0", "Li4=,djA=,0,1500,aA==:eA==;\nLi4=,djE=,1,0,"),
        (&format!("{all} format.output.type=jsonl file.max.records=1"), "t-0-0", line),
        (
            "format.output.type=json format.output.envelope=false aws.s3.prefix=p/",
            "p/t-0-00000000000000000000",
            "[\n\"v0\",\n\"v1\"\n]",
        ),
        ("file.name.template={{key}}/{{timestamp:unit=yyyy}} timestamp.source=event", "%2E%2E/1970", "djE="),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let keys =
            format!("aws.s3.endpoint=file://{} file.compression.type=none {keys}", folder.path().display());
        run(async {
            let pairs: Vec<_> = keys.split(' ').filter_map(|pair| pair.split_once('=')).collect();
            let mut sink = SinkTest::start::<AivenS3Sink>(&pairs).await.unwrap();
            sink.put([
                record("v0", 1500).with_key("..").with_header("h", "x"),
                record("v1", 0).with_key(".."),
            ])
            .await
            .unwrap();
            sink.commit().await.unwrap();
            assert_eq!(sink.committed("t", 0), Some(2));
        });
        assert_eq!(std::fs::read_to_string(folder.path().join(name)).unwrap(), expected);
    }
}

#[test]
fn a_folder_keeps_the_rules_of_a_store() {
    let root = tempfile::tempdir().unwrap();
    let url = format!("file://{}/in", root.path().display());
    let folder = Folder::new("store.url", &url).unwrap();
    assert!(folder.replace("m/a", None, b"1").unwrap() && !folder.replace("m/a", None, b"2").unwrap());
    let old = folder.read("m/a").unwrap();
    assert!(
        folder.replace("m/a", old.as_ref(), b"3").unwrap()
            && !folder.replace("m/a", old.as_ref(), b"4").unwrap()
    );
    let pairs = [("store.url", &*url), ("flush.size", "1"), ("format.class", "JsonFormat")];
    let config = <FolderSink as connect_api::SinkConnector>::config_def()
        .parse(&connect_api::testing::properties(&pairs));
    let setup = <FolderSink as crate::task::Dialect>::setup(&config.unwrap()).unwrap();
    let body = setup.plan.outputs[0].format.open(None, &Disk::default(), None).unwrap().finish().unwrap();
    let file = Finished {
        name: "d/f".into(),
        body,
        first_offset: 0,
        last_offset: 0,
        records: 0,
        has_offset_in_name: true,
    };
    let [kept, dropped] = [(); 2].map(|()| folder.stage("m/a", &file).unwrap());
    assert_eq!(folder.leftovers("m/a").len(), 2);
    folder.discard(&dropped);
    assert!(!folder.publish(&dropped).unwrap());
    assert!(folder.publish(&Staged { name: "../out".into(), ..kept.clone() }).is_err());
    assert!(folder.publish(&kept).unwrap() && folder.publish(&kept).unwrap());
    // A file of the same name and size is not the one that was staged.
    let older = std::fs::File::open(root.path().join("in/d/f")).unwrap();
    older.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert!(!folder.publish(&kept).unwrap() && folder.has("d/f").unwrap() && !folder.has("d/g").unwrap());
    assert!(root.path().join("in/d/f").is_file() && folder.leftovers("m/a").is_empty());
}
