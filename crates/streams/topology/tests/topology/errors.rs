//! Error handlers and dead letters.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use barnabas_streams_topology::{
    Bytes, Context, Error, ErrorHandler, KeyValueStore, Record, Response, SessionStore, Sink, Source, Stage,
    TaskConfig, TestDriver, TimestampExtractor, Topology, from_fn,
};

use crate::{line_of, text};

/// Numbers pass two processors. The second refuses 1, and gives 2 a time that no topic takes.
fn driver(config: TaskConfig) -> TestDriver {
    let swallow = |cx: &mut Context<String, i32>, record| {
        let _ = cx.forward(record);
        Ok(())
    };
    let refuse = |cx: &mut Context<String, i32>, record: Record<String, i32>| match record.value {
        Some(1) => Err("one is refused".into()),
        Some(2) => Ok(cx.forward(record.with_timestamp(-5))?),
        _ => Ok(cx.forward(record)?),
    };
    let mut topology = Topology::new();
    topology.add_source("source", Source::new::<String, i32>("in")).unwrap();
    topology.add_processor("swallow", move || from_fn(swallow), &["source"]).unwrap();
    topology.add_processor("refuse", move || from_fn(refuse), &["swallow"]).unwrap();
    topology.add_sink("sink", Sink::<String, i32>::new("out"), &["refuse"]).unwrap();
    TestDriver::with_config(
        &topology,
        "app",
        TaskConfig { dead_letter_topic: Some("dead".into()), ..config },
        0,
    )
    .unwrap()
}

const CASES: [(&[u8], Stage, &str); 3] = [
    (b"x", Stage::Deserialization, "source"),
    (&[0, 0, 0, 1], Stage::Processing, "refuse"),
    (&[0, 0, 0, 2], Stage::Serialization, "sink"),
];

fn pipe(driver: &TestDriver, value: &'static [u8]) -> Result<(), Error> {
    let record = Record::new("k".to_owned(), Bytes::from(value), 7).with_header("own", "1");
    driver.input_topic("in").pipe_record(record)
}

#[test]
fn by_default_the_task_fails_for_good_and_sends_its_dead_letter() {
    for (value, stage, node) in CASES {
        let driver = driver(TaskConfig::default());
        let Err(Error::Failed(failed)) = pipe(&driver, value) else { panic!("{stage:?}") };
        assert_eq!((failed.stage, &*failed.node), (stage, node));
        assert!(failed.to_string().contains("at offset 0 of in-0"), "{failed}");
        assert_eq!(failed.to_string().contains("To skip such records"), stage == Stage::Deserialization);

        let [letter] = &driver.read_raw("dead")[..] else { panic!("{stage:?}") };
        assert_eq!((letter.key.as_deref(), letter.value.as_deref()), (Some(&b"k"[..]), Some(value)));
        let names = letter.headers.iter().map(|header| header.key.trim_start_matches("__streams.errors."));
        assert!(names.eq(["own", "exception", "message", "stacktrace", "topic", "partition", "offset"]));
        assert!(pipe(&driver, &[0, 0, 0, 3]).is_err() && driver.read_raw("out").is_empty());
    }
}

#[test]
fn each_stage_has_its_handler() {
    for (value, stage, _) in CASES {
        let handler = |own| if stage == own { ErrorHandler::Resume } else { ErrorHandler::Fail };
        let driver = driver(TaskConfig {
            on_deserialization_error: handler(Stage::Deserialization),
            on_processing_error: handler(Stage::Processing),
            on_production_error: handler(Stage::Serialization),
            ..TaskConfig::default()
        });
        pipe(&driver, value).unwrap();
        pipe(&driver, &[0, 0, 0, 3]).unwrap();
        assert_eq!(driver.output_topic::<String, i32>("out").read_values().unwrap(), [3]);
        assert_eq!((driver.read_raw("dead").len(), driver.metrics().dropped), (1, 1));
    }
}

#[test]
fn a_handler_sees_an_error_once() {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = calls.clone();
    let on_processing_error = ErrorHandler::custom(move |failure| {
        counted.fetch_add(1, Ordering::Relaxed);
        Response::fail().with_dead_letter(failure.dead_letter("own"))
    });
    let driver = driver(TaskConfig { on_processing_error, ..TaskConfig::default() });
    assert!(pipe(&driver, &[0, 0, 0, 1]).is_err());
    assert_eq!((calls.load(Ordering::Relaxed), driver.produced_topic_names()), (1, vec!["own".to_owned()]));
}

#[test]
fn extractors_decide_about_negative_timestamps() {
    for (timestamps, expected) in [
        (TimestampExtractor::FailOnInvalid, None),
        (TimestampExtractor::from_value(|number: &i64| *number), None),
        (TimestampExtractor::LogAndSkip, Some(vec![5])),
        (TimestampExtractor::UsePartitionTime, Some(vec![5, 5])),
        (TimestampExtractor::WallClock, Some(vec![99, 99])),
        (TimestampExtractor::from_raw(|_, partition_time| partition_time + 2), Some(vec![1, 3])),
    ] {
        let topology = line_of(|cx, record| Ok(cx.forward(record)?));
        let driver =
            TestDriver::with_config(&topology, "app", TaskConfig { timestamps, ..Default::default() }, 99)
                .unwrap();
        let piped = [5, -1]
            .into_iter()
            .try_for_each(|time| driver.input_topic("in").pipe_record(text("k", "v", time)));
        let times = driver.read_raw("out").iter().filter_map(|record| record.timestamp).collect();
        assert_eq!(piped.ok().map(|()| times), expected);
    }
}

#[test]
fn a_store_must_be_connected_and_of_the_right_kind() {
    let mut topology = line_of(|cx, record| {
        let name = record.key.unwrap();
        Ok(SessionStore::<String, String>::named(&name).remove(cx, &name, 0, 0)?)
    });
    topology.add_store(KeyValueStore::<String, String>::in_memory("connected"), &["p"]).unwrap();
    topology.add_store(KeyValueStore::<String, String>::in_memory("loose"), &[]).unwrap();
    for (name, expected) in
        [("loose", "is not connected to p"), ("connected", "is a key-value store, not a session store")]
    {
        let error =
            TestDriver::new(&topology).unwrap().input_topic("in").pipe_record(text(name, "", 0)).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn the_handler_decides_for_a_global_store_only_if_that_is_enabled() {
    let mut topology = Topology::new();
    let refuse = |_: &mut Context<String, String>, _: Record<String, String>| Err("refused".into());
    let (store, source) =
        (KeyValueStore::<String, String>::in_memory("all"), Source::new::<String, String>("in"));
    let node = barnabas_streams_topology::ProcessorNode::new(move || from_fn(refuse));
    topology.add_global_store(store, "source", source, "fill", node).unwrap();
    for handles_global_errors in [false, true] {
        let config = TaskConfig {
            on_processing_error: ErrorHandler::Resume,
            handles_global_errors,
            ..Default::default()
        };
        let driver = TestDriver::with_config(&topology, "app", config, 0).unwrap();
        assert_eq!(driver.input_topic::<String, String>("in").pipe("k", "v").is_ok(), handles_global_errors);
    }
}
