//! A panic of the application's code takes the way of an error.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use barnabas_streams_topology::*;

use crate::{Text, line, line_of};

fn check(place: &str, value: Option<&str>) {
    assert!(value != Some(place), "no {place}");
}

struct Panicking;

impl Serde<String> for Panicking {
    fn serialize(&self, _: &mut Destination, value: &String, out: &mut Vec<u8>) -> Outcome {
        check("serializer", Some(value));
        out.extend(value.bytes());
        Ok(())
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<String, BoxError> {
        let value = str::from_utf8(bytes)?;
        check("deserializer", Some(value));
        Ok(value.to_owned())
    }
}

/// The value of a record names the place that panics on it.
fn driver(handler: ErrorHandler) -> TestDriver {
    let process = |cx: &mut Context<String, String>, record: Text| {
        check("processor", record.value.as_deref());
        Ok(cx.forward(record)?)
    };
    let call = |record: Text| {
        check("call", record.value.as_deref());
        async move {
            check("future", record.value.as_deref());
            Ok(vec![record])
        }
    };
    let topic = SinkTopic::extractor(|record: &Text| {
        check("topic", record.value.as_deref());
        "out".to_owned()
    });
    let sink = Sink::with_serdes(topic, String::serde(), Arc::new(Panicking)).partitioner(|_, record, _| {
        check("partitioner", record.value.as_deref());
        None
    });
    let time = TimestampExtractor::from_value(|value: &String| {
        check("timestamp", Some(value));
        0
    });
    let source = Source::with_serdes("in", String::serde(), Arc::new(Panicking)).timestamps(time);
    let mut topology = Topology::new();
    topology.add_source("source", source).unwrap();
    topology.add_processor("p", move || from_fn(process), &["source"]).unwrap();
    topology.add_async_processor("async", 4, call, &["p"]).unwrap();
    topology.add_sink("sink", sink, &["async"]).unwrap();
    let config = TaskConfig {
        on_deserialization_error: handler.clone(),
        on_processing_error: handler.clone(),
        on_production_error: handler,
        dead_letter_topic: Some("dead".into()),
        ..TaskConfig::default()
    };
    TestDriver::with_config(&topology, "app", config, 0).unwrap()
}

fn pipe(driver: &TestDriver, value: &str) -> Result<()> {
    driver.input_topic::<String, String>("in").pipe("k", value)
}

fn values(driver: &TestDriver, topic: &str) -> Vec<String> {
    driver.output_topic::<String, String>(topic).read_values().unwrap()
}

#[test]
fn a_panic_goes_to_the_handler_of_its_stage_with_its_record() {
    for (place, stage, node) in [
        ("deserializer", Stage::Deserialization, "source"),
        ("processor", Stage::Processing, "p"),
        ("call", Stage::Processing, "async"),
        ("future", Stage::Processing, "async"),
        ("topic", Stage::Processing, "sink"),
        ("partitioner", Stage::Processing, "sink"),
        ("serializer", Stage::Serialization, "sink"),
    ] {
        let Err(Error::Failed(failed)) = pipe(&driver(ErrorHandler::Fail), place) else { panic!("{place}") };
        assert_eq!((failed.stage, &*failed.node), (stage, node));
        let text = failed.to_string();
        assert!(
            text.contains("at offset 0 of in-0") && text.contains(&format!("panicked: no {place}")),
            "{text}"
        );
        assert!(Panic::has_caused(&*failed.source));

        let driver = driver(ErrorHandler::Resume);
        pipe(&driver, place).unwrap();
        pipe(&driver, "next").unwrap();
        assert_eq!(
            (values(&driver, "dead"), values(&driver, "out")),
            (vec![place.into()], vec!["next".into()])
        );
    }
}

#[test]
fn a_timestamp_extractor_that_panics_stops_the_task_and_names_the_record() {
    let error = pipe(&driver(ErrorHandler::Resume), "timestamp").unwrap_err();
    assert_eq!(error.to_string(), "task 0_0 failed in source at offset 0 of in-0: panicked: no timestamp");
}

#[test]
fn a_handler_that_panics_is_asked_once_and_stops_the_task() {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = calls.clone();
    let handler = ErrorHandler::custom(move |_| panic!("call {}", counted.fetch_add(1, Ordering::Relaxed)));
    let error = pipe(&driver(handler), "serializer").unwrap_err();
    assert!(error.to_string().contains("no serializer"), "{error}");
    assert_eq!(calls.load(Ordering::Relaxed), 1);
}

/// Forwards the number of each call, panics in the second, and ends its schedule in the third.
struct Ticker(u32);

impl Processor<String, String> for Ticker {
    fn init(&mut self, cx: &mut Context<String, String>) -> Outcome {
        cx.schedule(Duration::from_secs(1), PunctuationType::WallClockTime);
        Ok(())
    }

    fn process(&mut self, _: &mut Context<String, String>, _: Text) -> Outcome {
        Ok(())
    }

    fn punctuate(&mut self, cx: &mut Context<String, String>, schedule: Schedule, time: i64) -> Outcome {
        self.0 += 1;
        assert!(cx.headers().is_empty() && self.0 != 2);
        if self.0 == 3 {
            cx.cancel(schedule);
        }
        Ok(cx.forward(Record::new("k".into(), self.0.to_string(), time).with_header("own", "1"))?)
    }
}

/// In Kafka, a punctuator has bypassed the handler (KAFKA-16448), has outlived its own cancel (KAFKA-6748), and has
/// shared its headers with later calls (KAFKA-9584).
#[test]
fn a_punctuator_goes_on_after_a_panic_and_ends_at_its_own_cancel() {
    let config = TaskConfig {
        on_processing_error: ErrorHandler::Resume,
        dead_letter_topic: Some("dead".into()),
        ..TaskConfig::default()
    };
    let driver = TestDriver::with_config(&line(|| Ticker(0)), "app", config, 0).unwrap();
    for _ in 0..5 {
        pipe(&driver, "not to blame").unwrap();
        driver.advance_wall_clock_time(Duration::from_secs(1)).unwrap();
    }
    assert_eq!(values(&driver, "out"), ["1", "3"]);
    let [letter] = &driver.read_raw("dead")[..] else { panic!("one call has panicked") };
    assert_eq!((&letter.key, &letter.value), (&None, &None));
}

#[test]
fn a_panic_without_a_text_is_an_error_too() {
    let driver = TestDriver::new(&line_of(|_, _| std::panic::panic_any(7))).unwrap();
    assert!(pipe(&driver, "v").unwrap_err().to_string().ends_with("panicked: no message"));
}
