//! A new task goes on from nothing but changelogs and committed offsets, as it does when it takes over from a Java
//! program. The interop test shows that those changelogs have Java's bytes.

use std::collections::BTreeMap;
use std::sync::Arc;

use streams_topology::*;

use crate::interop::{inputs, line};
use crate::program::build;

/// Programs with one subtopology, which together have every kind of store.
pub const PROGRAMS: [&str; 10] = [
    "stream:a groupByKey aggregate,deletes toStream to:out",
    "stream:a groupByKey tumbling:20,advance=10,grace=15 aggregate suppress toStream to:out",
    "stream:a groupByKey tumbling:20,grace=15 final count toStream to:out",
    "stream:a groupByKey sliding:15,grace=5 final aggregate toStream to:out",
    "stream:a groupByKey session:6,grace=5 final aggregate toStream to:out",
    "table:a suppress:100,bytes=200 toStream to:out",
    "stream:a table:b suppress:25 leftJoin to:out",
    "stream:a stream:b outerJoin:8,grace=10 to:out",
    "stream:a table:b,store=v,versioned=60 join,grace=15 to:out",
    "table:a table:b outerJoin,store=j toStream to:out",
];

/// The number of partitions among which the output chooses.
pub const PARTITIONS: i32 = 1000;

/// What Kafka keeps between two runs.
#[derive(Default)]
pub struct Kafka {
    pub topics: BTreeMap<Arc<str>, Vec<ProducerRecord>>,
    committed: BTreeMap<Arc<str>, (i64, String)>,
}

impl Kafka {
    fn append(&mut self, record: ProducerRecord) {
        self.topics.entry(record.topic.clone()).or_default().push(record);
    }

    fn read(&self, topic: &str, from: usize) -> Vec<ConsumerRecord> {
        let records = self.topics.get(topic).into_iter().flatten().cloned().zip(0..).skip(from);
        let read = |(ProducerRecord { topic, timestamp, key, value, headers, .. }, offset)| {
            let (timestamp, timestamp_type) = (timestamp.unwrap_or(0), client::TimestampType::CreateTime);
            ConsumerRecord {
                topic,
                partition: 0,
                offset,
                timestamp,
                timestamp_type,
                leader_epoch: None,
                key,
                value,
                headers,
            }
        };
        records.map(read).collect()
    }

    fn start(&self, plan: &Arc<Plan>) -> Result<Task> {
        let config = Arc::new(TaskConfig { max_task_idle_ms: -1, ..TaskConfig::default() });
        let mut task = Task::new(
            plan,
            TaskId { subtopology: 0, partition: 0 },
            &config,
            &State::in_memory(StateOptions::default()),
        )?;
        for Changelog { partition, .. } in task.changelogs() {
            let records = self.read(&partition.topic, 0);
            task.restore(&partition, &records, records.len() as i64)?;
        }
        let input = |topic: &String| Input {
            partition: TopicPartition { topic: topic.as_str().into(), partition: 0 },
            committed: self.committed.get(topic.as_str()).cloned(),
        };
        task.start(plan.subtopologies()[0].source_topics.iter().map(input).collect(), 0)?;
        Ok(task)
    }

    /// Starts a task, and lets it process the records. It commits after every `batch` of them and after the last.
    pub fn run(&mut self, plan: &Arc<Plan>, records: &[ProducerRecord], batch: usize) -> Result<()> {
        let mut task = self.start(plan)?;
        for (record, count) in records.iter().zip(1..) {
            self.append(record.clone());
            let (topic, now) = (record.topic.clone(), record.timestamp.unwrap() * 1000);
            task.add_records(
                &TopicPartition { topic: topic.clone(), partition: 0 },
                self.read(&topic, self.topics[&topic].len() - 1),
            );
            task.process(now, 1)?;
            if count % batch != 0 && count < records.len() {
                continue;
            }
            let commits = task.prepare_commit(now)?.unwrap();
            task.drain_output(|output| {
                let partition = match output.partitions(PARTITIONS)? {
                    Partitions::One(partition) => Some(partition),
                    _ => None,
                };
                self.append(ProducerRecord { partition, ..output.to_record() });
                Ok::<_, Error>(())
            })?;
            self.committed.extend(
                commits.into_iter().map(|commit| (commit.partition.topic, (commit.offset, commit.metadata))),
            );
            task.committed(|_| None)?;
        }
        Ok(())
    }
}

/// The inputs of the interop test with rising timestamps, because a processor forgets its stream time in a restart, as on
/// the JVM.
pub fn ordered_inputs(program: &str) -> Vec<ProducerRecord> {
    let timed = |((record, _), step): ((ProducerRecord, _), i64)| ProducerRecord {
        timestamp: Some(step * 3),
        ..record
    };
    inputs(program).into_iter().zip(0..).map(timed).collect()
}

/// The results of a program whose task is replaced after every `length` records, and commits after every `batch`.
fn results(program: &str, length: usize, batch: usize) -> Vec<String> {
    let (plan, mut kafka) = (build(program).unwrap().plan("app").unwrap(), Kafka::default());
    let mut records = ordered_inputs(program);
    let (topic, key, value) = ("a".into(), Some("a".into()), Some("closes all windows".into()));
    records.push(ProducerRecord {
        topic,
        partition: None,
        timestamp: Some(9000),
        key,
        value,
        headers: Vec::new(),
    });
    records.chunks(length).for_each(|records| kafka.run(&plan, records, batch).unwrap());
    let mut results = kafka.topics.remove("out").unwrap();
    if program.contains("outerJoin:") {
        // A new task looks for records without a partner at once, and they get the headers of the record that it has
        // then.
        results.sort_by_key(|record| (record.timestamp, record.key.clone(), record.value.clone()));
        results.iter_mut().for_each(|record| record.headers.clear());
    }
    results.iter().map(line).collect()
}

#[test]
fn restarts_change_no_result() {
    for program in PROGRAMS {
        let once = results(program, usize::MAX, 1);
        assert!(once.len() > 10, "{program}");
        assert_eq!(results(program, 7, 1), once, "{program}");
    }
}

#[test]
fn a_suppression_sends_the_same_however_often_it_commits() {
    for program in [
        "table:a,nocache suppress:20,records=3 toStream to:out",
        "stream:a table:b,nocache suppress:25 leftJoin to:out",
    ] {
        assert_eq!(results(program, 25, 10), results(program, usize::MAX, 1), "{program}");
    }
}
