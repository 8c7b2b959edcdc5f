//! Damaged records in internal topics, and extreme timestamps, end in an error or a result, never in a panic.

use platform::Random;
use streams_topology::{ProducerRecord, TestDriver};

use crate::program::build;
use crate::restart::{Kafka, PROGRAMS, ordered_inputs};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick};

const MEMORY_MAX: usize = 16 << 20;

fn damage(record: &mut ProducerRecord, random: &mut Random) {
    let part = if random.one_in(4) { &mut record.key } else { &mut record.value };
    *part = part.as_ref().filter(|_| !random.one_in(10)).map(|bytes| mutate(bytes, random).into());
}

#[test]
fn damaged_changelogs() {
    each_seed(40, |random| {
        let program = pick(&PROGRAMS, random);
        let (plan, records, mut kafka) =
            (build(program).unwrap().plan("app").unwrap(), ordered_inputs(program), Kafka::default());
        kafka.run(&plan, &records[..15], 1).unwrap();
        for record in
            kafka.topics.values_mut().flatten().filter(|record| record.topic.ends_with("-changelog"))
        {
            if random.one_in(4) {
                damage(record, random);
            }
        }
        assert!(peak_of(|| kafka.run(&plan, &records[15..30], 1).is_ok()).1 < MEMORY_MAX);
    });
}

#[test]
fn damaged_subscriptions_responses_and_changes() {
    const PROGRAM: &str = "table:a table:b foreignLeftJoin groupBy aggregate toStream to:out";
    let topology = build(PROGRAM).unwrap();
    let driver = TestDriver::new(&topology).unwrap();
    ordered_inputs(PROGRAM).into_iter().for_each(|record| driver.pipe_raw(record).unwrap());
    let topics = driver
        .produced_topic_names()
        .into_iter()
        .filter(|topic| topic.ends_with("-topic") || topic.ends_with("-repartition"));
    let records: Vec<_> = topics.flat_map(|topic| driver.read_raw(&topic)).collect();
    each_seed(100, |random| {
        let mut record = pick(&records, random).clone();
        damage(&mut record, random);
        assert!(peak_of(|| TestDriver::new(&topology).unwrap().pipe_raw(record).is_ok()).1 < MEMORY_MAX);
    });
}

#[test]
fn extreme_timestamps() {
    each_seed(40, |random| {
        let program = pick(&PROGRAMS, random);
        let driver = TestDriver::new(&build(program).unwrap()).unwrap();
        for record in ordered_inputs(program).into_iter().take(15) {
            let (distance, is_late) = (random.below(30) as i64, random.one_in(2));
            let timestamp = Some(if is_late { i64::MAX - distance } else { distance });
            driver.pipe_raw(ProducerRecord { timestamp, ..record }).unwrap();
        }
    });
}
