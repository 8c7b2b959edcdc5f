//! The Processor API in the test driver.

use std::time::Duration;

use barnabas_streams_topology::{
    Context, FixedKeyContext, FixedKeyProcessor, FixedKeyRecord, KeyValueStore, Outcome, Processor,
    ProcessorNode, PunctuationType, Record, Schedule, Sink, SinkTopic, Source, TestDriver,
    TimestampExtractor, Topics, Topology, from_fn,
};

use crate::{Text, line, line_of, text};

#[test]
fn each_child_gets_its_own_record_unless_one_is_named() {
    let mut topology = line_of(|cx, record| {
        let at = cx.metadata().unwrap().clone();
        cx.forward(record.clone().with_header("from", format!("{}-{}", at.topic, at.offset)))?;
        assert!(cx.headers().is_empty() && cx.forward_to("nobody", record.clone()).is_err());
        Ok(cx.forward_to("second", record.with_timestamp(9))?)
    });
    topology.add_sink("second", Sink::<String, String>::new("copies"), &["p"]).unwrap();
    let driver = TestDriver::new(&topology).unwrap();
    driver.input_topic::<String, String>("in").pipe_value("v").unwrap();

    let record = text("", "v", 0).with_key(None::<String>);
    let marked = record.clone().with_header("from", "in-0");
    assert_eq!(
        driver.output_topic("copies").read_records().unwrap(),
        [marked.clone(), record.with_timestamp(9)]
    );
    assert_eq!(driver.output_topic("out").read_records().unwrap(), [marked]);
    assert!(driver.input_topic::<String, String>("unknown").pipe("k", "v").is_err());
}

/// Forwards a record at each punctuation, until the time 1000.
struct Ticks(PunctuationType);

impl Processor<String, String> for Ticks {
    fn init(&mut self, cx: &mut Context<String, String>) -> Outcome {
        cx.schedule(Duration::from_millis(10), self.0);
        Ok(())
    }

    fn process(&mut self, _: &mut Context<String, String>, _: Text) -> Outcome {
        Ok(())
    }

    fn punctuate(&mut self, cx: &mut Context<String, String>, schedule: Schedule, timestamp: i64) -> Outcome {
        assert!(cx.metadata().is_none());
        if timestamp >= 1000 {
            cx.cancel(schedule);
        }
        Ok(cx.forward(text("tick", "", timestamp))?)
    }
}

fn ticks(kind: PunctuationType, times: &[i64]) -> Vec<i64> {
    let driver = TestDriver::new(&line(move || Ticks(kind))).unwrap();
    for time in times {
        match kind {
            PunctuationType::StreamTime => driver.input_topic("in").pipe_record(text("k", "v", *time)),
            _ => driver
                .advance_wall_clock_time(Duration::from_millis((time - driver.wall_clock_time()) as u64)),
        }
        .unwrap();
    }
    let records = driver.output_topic::<String, String>("out").read_records().unwrap();
    records.iter().map(|record| record.timestamp).collect()
}

#[test]
fn punctuators_keep_their_grid_and_run_once_for_missed_times() {
    assert_eq!(ticks(PunctuationType::StreamTime, &[5, 7, 47, 3, 50, 1000, 2000]), [5, 47, 50, 1000]);
    assert_eq!(ticks(PunctuationType::WallClockTime, &[5, 10, 47, 49, 50, 1000, 2000]), [10, 47, 50, 1000]);
    assert_eq!(ticks(PunctuationType::StreamTime, &[i64::MAX]), [i64::MAX]);
}

struct Length;

impl FixedKeyProcessor<String, String, i64> for Length {
    fn process(
        &mut self,
        cx: &mut FixedKeyContext<String, i64>,
        record: FixedKeyRecord<String, String>,
    ) -> Outcome {
        let length = record.value.as_ref().map(|value| value.len() as i64);
        Ok(cx.forward(record.with_value(length))?)
    }
}

#[test]
fn records_pass_patterns_internal_topics_and_extractors() -> Outcome {
    let timestamps = TimestampExtractor::from_value(|value: &String| value.parse().unwrap_or(-1));
    let by_key =
        SinkTopic::extractor(|record: &Record<String, i64>| format!("out-{}", record.key.as_ref().unwrap()));
    let mut topology = Topology::new();
    topology
        .add_source(
            "source",
            Source::new::<String, String>(Topics::Pattern("in-.*".into())).timestamps(timestamps),
        )?
        .add_fixed_key_processor("length", || Length, &["source"])?
        .add_sink("write", Sink::<String, i64>::new("between"), &["length"])?
        .add_internal_topic("between", None)?
        .add_source("read", Source::new::<String, i64>("between"))?
        .add_sink("sink", Sink::<String, i64>::new(by_key), &["read"])?;
    let driver = TestDriver::new(&topology)?;
    driver.input_topic::<String, String>("in-1").pipe("a", "500")?;
    driver.input_topic::<String, String>("in-2").pipe("b", "no time")?;

    assert_eq!(driver.produced_topic_names(), ["app-between", "out-a"]);
    assert_eq!(driver.output_topic("out-a").read_record()?, Record::new("a".to_owned(), 3_i64, 500));
    assert_eq!(driver.metrics().dropped, 1);
    Ok(())
}

#[test]
fn a_global_store_is_read_everywhere_and_written_only_from_its_topic() -> Outcome {
    let names = || KeyValueStore::<String, String>::persistent("names");
    let mut topology = line_of(move |cx, record| {
        let key = record.key.clone().unwrap();
        assert!(names().delete(cx, &key).unwrap_err().to_string().contains("is global"));
        Ok(cx.forward(record.with_value(names().get(cx, &key)?))?)
    });
    let fill = move |cx: &mut Context<(), ()>, record: Text| {
        Ok(names().put_at(cx, &record.key.unwrap(), record.value.as_ref(), record.timestamp)?)
    };
    let source = Source::new::<String, String>("names");
    topology.add_global_store(names(), "from", source, "fill", ProcessorNode::new(move || from_fn(fill)))?;
    let driver = TestDriver::new(&topology)?;
    driver.input_topic::<String, String>("names").pipe("1", "Ada")?;
    driver.input_topic::<String, String>("in").pipe("1", "?")?;

    assert_eq!(driver.output_topic::<String, String>("out").read_values()?, ["Ada"]);
    assert_eq!(driver.produced_topic_names(), ["out"]);
    Ok(())
}

#[test]
fn a_processor_may_delete_while_it_iterates() -> Outcome {
    let store = || KeyValueStore::<i32, String>::in_memory("rows");
    let mut topology = line_of(move |cx, _| {
        for row in store().range(cx, 10..200).backward() {
            let (number, row) = row?;
            store().delete(cx, &number)?;
            cx.forward(text("k", &row.value, number.into()))?;
        }
        Ok(())
    });
    let driver = TestDriver::new(topology.add_store(store(), &["p"])?)?;
    driver
        .with_context(|cx| (0..300).try_for_each(|number| store().put(cx, &number, &number.to_string())))?;
    driver.input_topic::<String, String>("in").pipe("k", "v")?;

    let values = driver.output_topic::<String, String>("out").read_values()?;
    assert!(values.into_iter().eq((10..200).rev().map(|number| number.to_string())));
    assert_eq!(store().all(&driver).count(), 110);
    Ok(())
}
