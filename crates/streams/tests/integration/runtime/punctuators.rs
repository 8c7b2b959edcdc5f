//! A punctuator that writes much more than `buffer.memory` in one call.

use std::sync::Arc;
use std::time::Duration;

use barnabas_streams::{
    Context, Outcome, Processor, PunctuationType, Record, Schedule, StreamsBuilder, Topology,
};

use super::failures::fence;
use super::setup::*;

const RECORDS: usize = 1000;

/// After an input record, forwards 10 MB in one call, and calls the hook before each record.
struct Flood(Arc<dyn Fn() + Send + Sync>);

impl Processor<String, String> for Flood {
    fn process(&mut self, cx: &mut Context<String, String>, _: Record<String, String>) -> Outcome {
        cx.schedule(Duration::from_secs(1), PunctuationType::StreamTime);
        Ok(())
    }

    fn punctuate(&mut self, cx: &mut Context<String, String>, schedule: Schedule, time: i64) -> Outcome {
        cx.cancel(schedule);
        for number in 0..RECORDS {
            (self.0)();
            cx.forward(Record::new("k".into(), format!("{number:<10000}"), time))?;
        }
        Ok(())
    }
}

fn flood(hook: impl Fn() + Send + Sync + 'static) -> Topology {
    let hook: Arc<dyn Fn() + Send + Sync> = Arc::new(hook);
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("input").process(move || Flood(hook.clone()), &[]).to("output");
    builder.build().unwrap()
}

fn check_output(setup: &Setup) {
    let records = setup.read("output", RECORDS);
    let texts = records.iter().map(|record| str::from_utf8(record.value.as_deref().unwrap()).unwrap());
    assert!(texts.map(|text| text.trim().parse::<usize>().unwrap()).eq(0..RECORDS));
}

#[test]
fn the_output_reaches_the_broker_before_the_call_returns() {
    let setup = Setup::new();
    let (hook, arrived, release) = trap(RECORDS - 1);
    let config = setup.config("only", "classic", "at_least_once").set("buffer.memory", 1 << 20);
    let _streams = start(&flood(hook), &config);
    setup.write("input", &[("k", "go")]);
    arrived.recv_timeout(TIMEOUT).unwrap();
    // The task holds at most 1 MiB, and a batch is still open.
    setup.read("output", RECORDS - 120);
    drop(release);
    check_output(&setup);
}

#[test]
fn a_producer_that_is_fenced_during_the_call_writes_each_record_once() {
    let setup = Setup::new();
    let (hook, arrived, release) = trap(200);
    let config = setup.config("only", "classic", EXACTLY_ONCE).set("buffer.memory", 1 << 20);
    let streams = start(&flood(hook), &config.set("transaction.timeout.ms", 120_000));
    setup.write("input", &[("k", "go")]);
    arrived.recv_timeout(TIMEOUT).unwrap();
    let wanted = [(partition_of_k("output"), client::LATEST)];
    until("records in the transaction", || {
        let end = client::list_offsets(&setup.cluster, client::IsolationLevel::ReadUncommitted, &wanted);
        setup.runtime.block_on(end).into_values().any(|listed| listed.is_ok_and(|listed| listed.offset > 0))
    });
    fence(&setup, &streams);
    drop(release);
    check_output(&setup);
    until("the failure in the metrics", || streams.metrics().threads[0].failed_commits > 0);
    streams.close().unwrap();
}
