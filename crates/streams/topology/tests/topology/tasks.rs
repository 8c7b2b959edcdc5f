//! A task as a runtime sees it: the choice of records, commits, restoring, partitions and queries.

use barnabas_streams_topology::{
    Context, Error, Input, KeyValueStore, Partitions, ProducerRecord, Queries, Record, Sink, Source, State,
    StateOptions, Task, TaskConfig, Topology, Windowed, from_fn,
};
use base64::Engine;

use crate::runner::{active, add, commit, consumed, drain, in_memory, partition, process, standby, start};
use crate::{Text, counting, line_of};
use testkit::fuzzing::{each_seed, mutate, peak_of};

fn merging(max_task_idle_ms: i64) -> Task {
    let mut topology = Topology::new();
    topology.add_source("source", Source::new::<String, String>(["left", "right"])).unwrap();
    topology.add_sink("sink", Sink::<String, String>::new("out"), &["source"]).unwrap();
    let mut task = standby(&topology, TaskConfig { max_task_idle_ms, ..TaskConfig::default() }, &in_memory());
    start(&mut task, &["left", "right"]);
    add(&mut task, "left", 0, "l=1@10 l=2@40 l=3@5");
    task
}

#[test]
fn the_head_with_the_lowest_time_goes_first_and_lag_is_awaited() {
    let mut task = merging(0);
    assert_eq!(process(&mut task, 0), "");
    add(&mut task, "right", 0, "r=1@20");
    task.set_position(&partition("right"), 1, Some(5));
    assert_eq!(process(&mut task, 0), "l=1@10 r=1@20");
    task.set_position(&partition("right"), 6, Some(0));
    assert_eq!(process(&mut task, 0), "l=2@40 l=3@5");
    assert_eq!((task.stream_time(), task.metrics().enforced), (40, 2));
    assert_eq!(commit(&mut task, 0).0.iter().map(|commit| commit.offset).collect::<Vec<_>>(), [3, 6]);
    assert!(!task.needs_commit());
}

#[test]
fn an_empty_input_is_awaited_for_the_idle_time() {
    assert_eq!(process(&mut merging(-1), 0), "l=1@10 l=2@40 l=3@5");
    let mut task = merging(100);
    task.set_position(&partition("right"), 0, Some(0));
    assert_eq!((process(&mut task, 1000), process(&mut task, 1099)), Default::default());
    assert_eq!(task.next_deadline(), Some(1100));
    assert_eq!(process(&mut task, 1100), "l=1@10 l=2@40 l=3@5");
}

#[test]
fn times_survive_in_the_metadata_of_offsets() {
    let topology = line_of(|cx, record| {
        let saved = cx.saved_time("s").unwrap_or(0);
        cx.save_time("s", saved.saturating_add(1));
        let shown = format!("{saved},{}", cx.stream_time());
        Ok(cx.forward(record.with_value(Some(shown)))?)
    });
    let mut task = active(&topology, &in_memory());
    add(&mut task, "in", 0, "k=v@100 k=v@7");
    task.process(0, 1).unwrap();
    let commit = commit(&mut task, 0).0.remove(0);
    let bytes = base64::engine::general_purpose::STANDARD.decode(&commit.metadata).unwrap();
    assert_eq!((commit.offset, commit.leader_epoch), (1, Some(3)));
    assert_eq!(
        bytes,
        [&[2][..], &100_i64.to_be_bytes(), &[0, 0, 0, 1, 0, 0, 0, 1, b's'], &1_i64.to_be_bytes()].concat()
    );

    let resume = |metadata: String| {
        let mut task = standby(&topology, TaskConfig::default(), &in_memory());
        task.start(vec![Input { partition: partition("in"), committed: Some((1, metadata)) }], 0).unwrap();
        add(&mut task, "in", 1, "k=v@7");
        process(&mut task, 0)
    };
    assert_eq!(resume(commit.metadata), "k=1,100@7");
    assert_eq!(resume("AQAAAAAAAABk".into()), "k=0,100@7");
    assert_eq!(resume(String::new()), "k=0,7@7");
    each_seed(100, |random| {
        assert!(
            resume(base64::engine::general_purpose::STANDARD.encode(mutate(&bytes, random))).ends_with("@7")
        );
    });
}

#[test]
fn a_store_reaches_the_disk_only_with_a_confirmed_commit() {
    let (directory, counts, key) =
        (tempfile::tempdir().unwrap(), KeyValueStore::persistent("counts"), "k".to_owned());
    let state = State::open(directory.path(), "app", StateOptions::default()).unwrap();
    let mut task = active(&counting(&counts), &state);
    add(&mut task, "in", 0, "k=v@1 k=v@2");
    task.process(0, 1).unwrap();
    commit(&mut task, 1);
    task.process(0, 1).unwrap();
    let logged = drain(&mut task).remove(0);
    assert!(task.committed(|_| Some(2)).is_err() && task.stop().is_err());
    task.prepare_commit(0).unwrap();
    assert_eq!(counts.get(&state.query(), &key).unwrap(), Some(2));
    drop(task);

    let mut task = standby(&counting(&counts), TaskConfig::default(), &state);
    let changelog = task.changelogs().remove(0);
    assert_eq!((&*changelog.partition.topic, changelog.next_offset), ("app-counts-changelog", Some(1)));
    assert!(matches!(counts.get(&state.query(), &key), Err(Error::NotAvailable(_))));
    assert_eq!(counts.get(&state.query().with_standbys(), &key).unwrap(), Some(1));
    task.restore(&changelog.partition, &[consumed(1, &logged)], 3).unwrap();
    for (offset, expected) in [(2, "k=2>3@3"), (3, "k=3>4@3")] {
        start(&mut task, &["in"]);
        add(&mut task, "in", offset, "k=v@3");
        assert_eq!(process(&mut task, 0), expected);
        commit(&mut task, offset + 2);
        task.stop().unwrap();
    }
    assert_eq!(task.changelogs()[0].next_offset, Some(5));
}

#[test]
fn a_store_on_its_source_topic_has_the_input_offset_and_logs_nothing() {
    let mut topology = counting(&KeyValueStore::in_memory("counts"));
    let mut task = active(topology.use_source_as_changelog("counts", "in").unwrap(), &in_memory());
    add(&mut task, "in", 40, "k=v@1 k=v@2");
    task.process(0, 1).unwrap();
    assert!(drain(&mut task).iter().all(|record| &*record.topic == "out"));
    commit(&mut task, 99);
    let changelog = task.changelogs().remove(0);
    assert_eq!(
        (changelog.partition, changelog.next_offset, changelog.is_source),
        (partition("in"), Some(41), true)
    );
}

#[test]
fn too_many_uncommitted_writes_ask_for_a_commit() {
    let directory = tempfile::tempdir().unwrap();
    let state =
        State::open(directory.path(), "app", StateOptions { uncommitted_bytes: 1000, ..Default::default() })
            .unwrap();
    let mut task = active(&counting(&KeyValueStore::persistent("counts")), &state);
    (0..100).for_each(|offset| add(&mut task, "in", offset, &format!("{offset}=v@1")));
    assert!(task.process(0, 100).unwrap() < 20 && task.wants_commit());
    commit(&mut task, 1);
    assert!(!task.wants_commit());
}

#[test]
fn another_thread_queries_while_the_task_runs() {
    let (state, counts) = (in_memory(), KeyValueStore::in_memory("counts").cached());
    let mut task = active(&counting(&counts), &state);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for offset in 0..500 {
                add(&mut task, "in", offset, "k=v@1");
                process(&mut task, 0);
            }
        });
        let mut last = None;
        while last != Some(500) {
            let count = counts.get(&state.query().partition(0), &"k".into()).unwrap();
            assert!(std::mem::replace(&mut last, count) <= count);
        }
    });
    assert!(matches!(counts.get(&state.query().partition(1), &"k".into()), Err(Error::NotAvailable(_))));
    let mut rows = counts.all(&state.query());
    drop(task);
    assert!(rows.next().unwrap().unwrap_err().to_string().contains("is closed") && rows.next().is_none());
}

#[test]
fn sinks_choose_partitions() {
    let window = |cx: &mut Context<Windowed<String>, String>, record: Text| {
        let key =
            record.key.clone().filter(|key| !key.is_empty()).map(|key| Windowed { key, start: 5, end: 6 });
        Ok(cx.forward(record.with_key(key))?)
    };
    let choose = |_: &str, record: &Record<Windowed<String>, String>, _| {
        Some(record.value.as_ref()?.split(',').filter_map(|number| number.parse().ok()).collect())
    };
    let mut topology = Topology::new();
    topology.add_source("source", Source::new::<String, String>("in")).unwrap();
    topology.add_processor("window", move || from_fn(window), &["source"]).unwrap();
    topology.add_sink("sink", Sink::new("out").partitioner(choose), &["window"]).unwrap();
    let mut task = active(&topology, &in_memory());
    add(&mut task, "in", 0, "hello@1 @1 k=3@1 k=2,1@1 k=@1 k=12@1");
    task.process(0, 10).unwrap();

    let mut chosen = Vec::new();
    let refused = task.drain_output(|output| output.partitions(12).map(|partitions| chosen.push(partitions)));
    use Partitions::{Any, One, Several};
    assert_eq!(chosen, [One(9), Any, One(3), Several(vec![1, 2]), Several(vec![])]);
    assert!(refused.unwrap_err().to_string().contains("chose partition 12"));
    assert_eq!(drain(&mut task).len(), 1);
}

#[test]
fn a_record_of_numbers_passes_nodes_a_store_and_a_sink_without_an_allocation() {
    let sums = KeyValueStore::<i64, i64>::in_memory("sums").cached();
    let store = sums.clone();
    let sum = move |cx: &mut Context<i64, i64>, record: Record<i64, i64>| {
        let sum = store.get(cx, &1)?.unwrap_or(0) + 1;
        store.put(cx, &1, &sum)?;
        Ok(cx.forward(record.with_value(Some(sum)))?)
    };
    let mut topology = Topology::new();
    topology.add_source("source", Source::new::<i64, i64>("in")).unwrap();
    topology
        .add_processor("sum", move || from_fn(sum.clone()), &["source"])
        .unwrap()
        .add_store(sums, &["sum"])
        .unwrap();
    for name in ["one", "two"] {
        topology.add_sink(name, Sink::<i64, i64>::new("out"), &["sum"]).unwrap();
    }
    let mut task = active(&topology, &in_memory());
    let record = ProducerRecord {
        topic: "in".into(),
        value: Some(vec![0; 8].into()),
        timestamp: Some(1),
        ..Default::default()
    };
    task.add_records(&partition("in"), (0..200).map(|offset| consumed(offset, &record)));
    task.process(0, 100).unwrap();
    drain(&mut task);
    assert_eq!(peak_of(|| task.process(0, 100).unwrap()), (100, 0));
}
