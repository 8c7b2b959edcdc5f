//! Stores and serdes against what Kafka Streams 4.3.1 wrote and answered.

use std::time::Duration;

use barnabas_streams_topology::{
    Bytes, Data, Json, KeyValueStore, Origin, ProducerRecord, Put, Result, Session, SessionStore, StoreSpec,
    TaskContext, TestDriver, Version, VersionedStore, WindowStore, Windowed, serdes,
};

use crate::{line_of, text};
use testkit::fuzzing::{each_seed, random_bytes};

fn hex(bytes: Option<&Bytes>) -> String {
    bytes.map_or("null".into(), |bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// The changelog after a record `k=v` with one header, at each of the times 100 and 200.
fn changelog(spec: StoreSpec, write: fn(&mut TaskContext, &String, i64) -> Result<()>) -> Vec<String> {
    let mut topology =
        line_of(move |cx, record| Ok(write(cx, record.key.as_ref().unwrap(), record.timestamp)?));
    let driver = TestDriver::new(topology.add_store(spec, &["p"]).unwrap()).unwrap();
    for time in [100, 200] {
        driver.input_topic("in").pipe_record(text("k", "v", time).with_header("hk", "7")).unwrap();
    }
    let show = |record: &ProducerRecord| {
        let (key, value) = (hex(record.key.as_ref()), hex(record.value.as_ref()));
        format!("{} {key} {value} {}", record.timestamp.unwrap(), record.headers.len())
    };
    driver.read_raw("app-s-changelog").iter().map(show).collect()
}

#[test]
fn changelogs_have_the_golden_bytes() {
    let minute = Duration::from_secs(60);
    for is_cached in [false, true] {
        let spec = |store: &dyn AsRef<StoreSpec>| StoreSpec { is_cached, ..store.as_ref().clone() };
        let counts = changelog(spec(&KeyValueStore::<String, i64>::persistent("s")), |cx, key, time| {
            KeyValueStore::named("s").put(cx, key, &(time / 100))
        });
        assert_eq!(counts, ["100 6b 0000000000000001 0", "200 6b 0000000000000002 0"]);

        let windows = WindowStore::<String, i64>::persistent("s", minute, minute);
        let counts =
            changelog(spec(&windows), |cx, key, time| WindowStore::named("s").put(cx, key, &(time / 100), 0));
        assert_eq!(counts[0], "100 6b000000000000000000000000 0000000000000001 0");

        let joins = StoreSpec { logs_headers: true, ..spec(&windows.keeping_duplicates()) };
        let joins = changelog(joins, |cx, key, _| WindowStore::named("s").put(cx, key, &"v".to_owned(), 100));
        assert_eq!(joins, ["100 6b000000000000006400000001 76 1", "200 6b000000000000006400000002 76 1"]);

        let sessions =
            changelog(spec(&SessionStore::<String, i64>::persistent("s", minute)), |cx, key, time| {
                let sessions = SessionStore::named("s");
                if time > 100 {
                    sessions.remove(cx, key, 100, 100)?;
                }
                sessions.put(cx, key, 100, time, &(time / 100))
            });
        let merged = [
            "200 6b00000000000000640000000000000064 null 0",
            "200 6b00000000000000c80000000000000064 0000000000000002 0",
        ];
        assert_eq!(sessions[1..], merged);

        let versions =
            changelog(spec(&VersionedStore::<String, String>::persistent("s", minute)), |cx, key, time| {
                VersionedStore::named("s").put(cx, key, (time == 100).then_some(key), 300 - time).map(drop)
            });
        assert_eq!(versions, ["200 6b 6b 0", "100 6b null 0"]);
    }
}

/// Makes the calls of one line of `stores.txt`, and shows the answers as `Capture.java` does.
fn answers(cx: &mut TaskContext, call: &str) -> Result<String> {
    let words: Vec<_> = call.split(' ').collect();
    let (key, value) = (&words[0].to_owned(), Some(words[1].to_owned()).filter(|value| value != "null"));
    let [time, asked, length] = [2, 3, 4].map(|word| words[word].parse().unwrap());

    let versions = VersionedStore::named("v");
    let mut shown = vec![match versions.put(cx, key, value.as_ref(), time)? {
        Put::Latest => "latest".into(),
        Put::Refused => "refused".into(),
        Put::ValidTo(end) => format!("until-{end}"),
    }];
    let show = |found: Option<Version<String>>| {
        found.map_or("null".into(), |found| format!("{}@{}", found.value, found.timestamp))
    };
    shown.extend([show(versions.get(cx, key)?), show(versions.get_as_of(cx, key, asked)?), "|".into()]);

    let windows = WindowStore::named("w");
    windows.put_at(cx, key, value.as_ref(), time, 0)?;
    shown.push(windows.get(cx, key, asked)?.unwrap_or("null".into()));
    for row in windows.fetch(cx, key, asked, asked + 6) {
        shown.push(row.map(|(window, row)| format!("{}@{}", row.value, window.start))?);
    }
    shown.push("|".into());

    let sessions = SessionStore::named("s");
    match value {
        Some(value) => sessions.put(cx, key, time - length, time, &value)?,
        None => sessions.remove(cx, key, time - length, time)?,
    }
    for row in sessions.find_sessions(cx, key, asked, asked + 3) {
        shown.push(row.map(|(session, value)| format!("{value}@{}-{}", session.start, session.end))?);
    }
    Ok(shown.join(" "))
}

#[test]
fn random_calls_get_the_answers_of_the_jvm() {
    let (mut topology, retention) = (line_of(|_, _| Ok(())), Duration::from_millis(30));
    topology.add_store(VersionedStore::<String, String>::persistent("v", retention), &["p"]).unwrap();
    topology
        .add_store(WindowStore::<String, String>::persistent("w", retention / 6, retention), &["p"])
        .unwrap();
    topology.add_store(SessionStore::<String, String>::persistent("s", retention), &["p"]).unwrap();
    let driver = TestDriver::new(&topology).unwrap();
    for line in include_str!("../../testdata/stores.txt").lines() {
        let (call, expected) = line.split_once(" => ").unwrap();
        assert_eq!(driver.with_context(|cx| answers(cx, call)).unwrap(), expected, "{call}");
    }
}

fn check<T: Data + PartialEq + std::fmt::Debug>(
    value: T,
    reader: barnabas_streams_topology::SerdeOf<T>,
    expected: &str,
) {
    let mut topology = barnabas_streams_topology::Topology::new();
    topology.add_source("source", barnabas_streams_topology::Source::new::<Bytes, ()>("in")).unwrap();
    topology.add_sink("sink", barnabas_streams_topology::Sink::<Bytes, ()>::new("out"), &["source"]).unwrap();
    let driver = TestDriver::new(&topology).unwrap();
    (0..2).for_each(|_| driver.input_topic::<T, ()>("in").pipe(value.clone(), ()).unwrap());
    assert_eq!(
        driver.output_topic_with("out", reader, <()>::serde()).read_record().unwrap().key,
        Some(value)
    );
    assert_eq!(hex(driver.read_raw("out")[0].key.as_ref()), expected);
}

#[test]
fn serdes_write_the_bytes_of_the_jvm() {
    let key = || String::from("k");
    check(-2_i16, Data::serde(), "fffe");
    check(258_i32, Data::serde(), "00000102");
    check(1.5_f64, Data::serde(), "3ff8000000000000");
    check(true, Data::serde(), "01");
    check(String::from("é"), Data::serde(), "c3a9");
    check(String::new(), Data::serde(), "");
    check(None::<i64>, Data::serde(), "null");
    check(Json(vec![1, 2]), Data::serde(), "5b312c325d");
    check(
        Windowed { key: key(), start: 1, end: 11 },
        serdes::windowed(Data::serde(), 10),
        "6b0000000000000001",
    );
    check(Session { key: key(), start: 100, end: 200 }, Data::serde(), "6b00000000000000c80000000000000064");
}

#[test]
fn serdes_take_only_bytes_of_the_right_length() {
    each_seed(300, |random| {
        let (bytes, from) = (&random_bytes(24, random), &Origin { topic: "t", is_key: true, headers: &[] });
        assert_eq!(Session::<i32>::serde().deserialize(from, bytes).is_ok(), bytes.len() == 20);
        assert_eq!(
            serdes::windowed(Bytes::serde(), i64::MAX).deserialize(from, bytes).is_ok(),
            bytes.len() >= 8
        );
        assert!(Windowed::<String>::serde().deserialize(from, bytes).is_err());
    });
}
