//! Topologies, processors, stores and tasks, as an application and a runtime use them.

mod asynchronous;
mod bytes;
mod caches;
mod errors;
mod graph;
mod panics;
mod processors;
mod runner;
mod tasks;

use barnabas_streams_topology::{
    Change, Context, KeyValueStore, Outcome, Processor, Record, Sink, Source, Topology, from_fn,
};

type Text = Record<String, String>;

fn text(key: &str, value: &str, timestamp: i64) -> Text {
    Record::new(key.into(), value.into(), timestamp)
}

/// The source `source` reads `in`, the processor `p` follows, and the sink `sink` writes `out`.
fn line<P: Processor<String, String>>(supplier: impl Fn() -> P + Send + Sync + 'static) -> Topology {
    let mut topology = Topology::new();
    topology.add_source("source", Source::new::<String, String>("in")).unwrap();
    topology.add_processor("p", supplier, &["source"]).unwrap();
    topology.add_sink("sink", Sink::<String, String>::new("out"), &["p"]).unwrap();
    topology
}

/// A [`line`] whose processor is a function.
fn line_of(
    process: impl Fn(&mut Context<String, String>, Text) -> Outcome + Clone + Send + Sync + 'static,
) -> Topology {
    line(move || from_fn(process.clone()))
}

/// Counts the records of each key, as a table does. A null value deletes the count.
struct Count {
    counts: KeyValueStore<String, i64>,
    is_cached: bool,
}

impl Processor<String, String, String, Change<i64>> for Count {
    fn init(&mut self, cx: &mut Context<String, Change<i64>>) -> Outcome {
        self.is_cached = self.counts.forward_changes(cx, true)?;
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<String, Change<i64>>, record: Text) -> Outcome {
        let key = record.key.as_ref().ok_or("no key")?;
        let old = self.counts.get(cx, key)?;
        let new = record.value.as_ref().map(|_| old.unwrap_or(0) + 1);
        self.counts.put_at(cx, key, new.as_ref(), record.timestamp)?;
        if !self.is_cached {
            cx.forward(record.with_value(Some(Change { new, old, is_latest: true })))?;
        }
        Ok(())
    }
}

/// Counts the keys of `in`, and writes each change as `old>new` to `out`.
fn counting(counts: &KeyValueStore<String, i64>) -> Topology {
    let show = |cx: &mut Context<String, String>, record: Record<String, Change<i64>>| {
        let shown = record
            .value
            .as_ref()
            .map(|change| format!("{}>{}", change.old.unwrap_or(0), change.new.unwrap_or(0)));
        Ok(cx.forward(record.with_value(shown))?)
    };
    let (mut topology, store) = (Topology::new(), counts.clone());
    topology.add_source("source", Source::new::<String, String>("in")).unwrap();
    topology
        .add_processor("count", move || Count { counts: store.clone(), is_cached: false }, &["source"])
        .unwrap();
    topology.add_store(counts, &["count"]).unwrap();
    topology.add_processor("show", move || from_fn(show), &["count"]).unwrap();
    topology.add_sink("sink", Sink::<String, String>::new("out"), &["show"]).unwrap();
    topology
}
