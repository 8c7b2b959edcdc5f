//! Sinks: the nodes that write topics.

use std::sync::Arc;

use crate::processor::Node;
use crate::record::{Parcel, RecordType, unpack};
use crate::serdes::{self, Destination};
use crate::task::{self, Route, Target};
use crate::{Data, Error, Item, Outcome, Record, Result, SerdeOf, Stage, TaskContext, is_legal_name};

type Extractor<K, V> = Arc<dyn Fn(&Record<K, V>) -> String + Send + Sync>;
type Partitioner<K, V> = Arc<dyn Fn(&str, &Record<K, V>, i32) -> Option<Vec<i32>> + Send + Sync>;

/// The topic of a sink.
#[derive(Clone)]
pub enum SinkTopic<K, V> {
    /// Always this one.
    Name(String),
    /// A function of the record. The topics must exist.
    Extractor(Extractor<K, V>),
}

impl<K, V> SinkTopic<K, V> {
    /// Chooses the topic for each record.
    pub fn extractor(extract: impl Fn(&Record<K, V>) -> String + Send + Sync + 'static) -> Self {
        SinkTopic::Extractor(Arc::new(extract))
    }
}

impl<K, V> From<&str> for SinkTopic<K, V> {
    fn from(name: &str) -> Self {
        SinkTopic::Name(name.into())
    }
}

impl<K, V> From<String> for SinkTopic<K, V> {
    fn from(name: String) -> Self {
        SinkTopic::Name(name)
    }
}

impl<K, V> From<&String> for SinkTopic<K, V> {
    fn from(name: &String) -> Self {
        SinkTopic::Name(name.clone())
    }
}

/// The definition of a sink.
#[derive(Clone)]
pub struct Sink<K, V> {
    topic: SinkTopic<K, V>,
    keys: SerdeOf<K>,
    values: SerdeOf<V>,
    partitioner: Option<Partitioner<K, V>>,
}

impl<K: Data, V: Data> Sink<K, V> {
    /// Writes with the default serdes of the types.
    pub fn new(topic: impl Into<SinkTopic<K, V>>) -> Self {
        Sink::with_serdes(topic, K::serde(), V::serde())
    }
}

impl<K: Item, V: Item> Sink<K, V> {
    /// Writes with these serdes.
    pub fn with_serdes(topic: impl Into<SinkTopic<K, V>>, keys: SerdeOf<K>, values: SerdeOf<V>) -> Self {
        Sink { topic: topic.into(), keys, values, partitioner: None }
    }

    /// Chooses partitions from the topic, the record and the number of partitions. Each one gets a copy, so an empty list
    /// drops the record. None leaves the choice to the key's hash.
    pub fn partitioner(
        self,
        choose: impl Fn(&str, &Record<K, V>, i32) -> Option<Vec<i32>> + Send + Sync + 'static,
    ) -> Self {
        Sink { partitioner: Some(Arc::new(choose)), ..self }
    }
}

/// A [`Sink`] without type parameters.
#[derive(Clone)]
#[doc(hidden)]
pub struct SinkNode {
    pub(crate) input: RecordType,
    /// None if an extractor chooses the topic.
    pub(crate) topic: Option<String>,
    /// Takes the number of the topic in the task's outbox.
    pub(crate) make: Arc<dyn Fn(usize) -> Box<dyn Node> + Send + Sync>,
}

impl<K: Item, V: Item> From<Sink<K, V>> for SinkNode {
    fn from(sink: Sink<K, V>) -> SinkNode {
        let topic = match &sink.topic {
            SinkTopic::Name(name) => Some(name.clone()),
            SinkTopic::Extractor(_) => None,
        };
        let make = move |topic| -> Box<dyn Node> {
            Box::new(Writer { sink: sink.clone(), topic, key: Vec::new(), value: Vec::new() })
        };
        SinkNode { input: RecordType::of::<K, V>(), topic, make: Arc::new(make) }
    }
}

struct Writer<K, V> {
    sink: Sink<K, V>,
    topic: usize,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl<K: Item, V: Item> Writer<K, V> {
    fn write(&mut self, cx: &mut TaskContext, mut record: Record<K, V>) -> Result<()> {
        let Sink { topic, keys, values, partitioner } = &self.sink;
        let target = match topic {
            SinkTopic::Name(_) => Target::Known(self.topic),
            SinkTopic::Extractor(extract) => chosen_topic(extract(&record))?,
        };
        check_timestamp(record.timestamp)?;
        let to =
            &mut Destination { topic: cx.outbox.topic(&target), is_key: true, headers: &mut record.headers };
        let has_key = serdes::write(&**keys, to, record.key.as_ref(), &mut self.key)?;
        to.is_key = false;
        let has_value = serdes::write(&**values, to, record.value.as_ref(), &mut self.value)?;

        let (timestamp, hashed_bytes) = (record.timestamp, keys.partitioned_length(self.key.len()));
        let (headers, route) = match partitioner.clone() {
            None => (record.headers, Route::ByKey { hashed_bytes, partitioner: None }),
            Some(choose) => {
                let headers = record.headers.clone();
                let topic = cx.outbox.topic(&target);
                let partitioner: task::Partitioner =
                    match cx.outlet.as_mut().and_then(|outlet| outlet.partitions_of(topic)) {
                        // It runs now if it can, so that its panic reaches the handler with this record.
                        Some(count) => {
                            let chosen = choose(topic, &record, count);
                            Box::new(move |_, _| chosen.clone())
                        }
                        None => Box::new(move |topic, count| choose(topic, &record, count)),
                    };
                (headers, Route::ByKey { hashed_bytes, partitioner: Some(partitioner) })
            }
        };
        let bytes = (has_key.then_some(&self.key[..]), has_value.then_some(&self.value[..]));
        cx.outbox.push(target, route, Some(timestamp), bytes, headers);
        Ok(())
    }
}

impl<K: Item, V: Item> Node for Writer<K, V> {
    fn process(&mut self, cx: &mut TaskContext, parcel: &mut dyn Parcel) -> Outcome {
        cx.limit_output()?;
        if let Err(error) = self.write(cx, unpack(parcel)) {
            cx.handle(Stage::Serialization, error.into())?;
        }
        Ok(())
    }
}

fn chosen_topic(name: String) -> Result<Target> {
    if !is_legal_name(&name) {
        let shown: String = name.chars().take(300).collect();
        return Err(Error::Usage(format!(
            "the topic extractor returned {shown:?}, which is not a legal topic name"
        )));
    }
    Ok(Target::Other(name.into()))
}

fn check_timestamp(timestamp: i64) -> Result<()> {
    if timestamp < 0 {
        return Err(Error::Usage(format!(
            "a record in a topic cannot have the negative timestamp {timestamp}"
        )));
    }
    Ok(())
}
