//! The options of operators that read or write a topic.

use std::sync::Arc;

use streams_topology::{OffsetReset, Record, TimestampExtractor};

use super::{Choice, constructors, named};

pub(crate) type Partitioner<K, V> = Arc<dyn Fn(&str, &Record<K, V>, i32) -> Option<Vec<i32>> + Send + Sync>;

/// How a stream or a table reads its topic.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let consumed = Consumed::<String, i64>::new().timestamps(TimestampExtractor::from_value(|time: &i64| *time));
/// builder.stream_with("logins", consumed).to("timed-logins");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct Consumed<K, V> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) timestamps: Option<TimestampExtractor>,
    pub(crate) offset_reset: Option<OffsetReset>,
}

constructors!(Consumed, keys: K, values: V);

impl<K, V> Consumed<K, V> {
    fn of(keys: Choice<K>, values: Choice<V>) -> Self {
        Consumed { keys, values, timestamps: None, offset_reset: None }
    }

    /// Sets where the timestamp of a record comes from.
    pub fn timestamps(self, extractor: TimestampExtractor) -> Self {
        Consumed { timestamps: Some(extractor), ..self }
    }

    /// Sets where reading starts in a partition without a committed offset.
    pub fn offset_reset(self, reset: OffsetReset) -> Self {
        Consumed { offset_reset: Some(reset), ..self }
    }
}

/// How a stream is written to a topic.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let as_json = Produced::with(String::serde(), serdes::json::<i64>());
/// builder.stream::<String, i64>("counts").to_with("readable-counts", as_json);
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct Produced<K, V> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) partitioner: Option<Partitioner<K, V>>,
}

constructors!(Produced, keys: K, values: V);

impl<K, V> Produced<K, V> {
    fn of(keys: Choice<K>, values: Choice<V>) -> Self {
        Produced { keys, values, partitioner: None }
    }

    /// Chooses the partitions of a record from the topic, the record and the number of partitions. `None` leaves the
    /// choice to the hash of the key.
    pub fn partitioner(
        self,
        partitioner: impl Fn(&str, &Record<K, V>, i32) -> Option<Vec<i32>> + Send + Sync + 'static,
    ) -> Self {
        Produced { partitioner: Some(Arc::new(partitioner)), ..self }
    }
}

/// The internal topic of `repartition_with`.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// builder.stream::<String, String>("in").repartition_with(Repartitioned::named("by-key")).to("out");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct Repartitioned<K, V> {
    pub(crate) produced: Produced<K, V>,
    pub(crate) name: Option<String>,
    pub(crate) partitions: Option<i32>,
}

constructors!(Repartitioned, keys: K, values: V);
named!(Repartitioned, K, V);

impl<K, V> Repartitioned<K, V> {
    fn of(keys: Choice<K>, values: Choice<V>) -> Self {
        Repartitioned { produced: Produced::of(keys, values), name: None, partitions: None }
    }

    /// Names the topic `<application id>-<name>-repartition`.
    pub fn name(self, name: &str) -> Self {
        Repartitioned { name: Some(name.to_owned()), ..self }
    }

    /// Sets the number of partitions, which otherwise follows the topics upstream.
    pub fn partitions(self, count: i32) -> Self {
        Repartitioned { partitions: Some(count), ..self }
    }

    /// Chooses the partitions of a record, as [`Produced::partitioner`] does.
    pub fn partitioner(
        self,
        partitioner: impl Fn(&str, &Record<K, V>, i32) -> Option<Vec<i32>> + Send + Sync + 'static,
    ) -> Self {
        Repartitioned { produced: self.produced.partitioner(partitioner), ..self }
    }
}

/// The internal topic of a grouping.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let words = builder.stream::<String, String>("words");
/// words.group_by_with(|_, word| word.clone(), Grouped::named("by-word")).count();
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct Grouped<K, V> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) name: Option<String>,
}

constructors!(Grouped, keys: K, values: V);
named!(Grouped, K, V);

impl<K, V> Grouped<K, V> {
    fn of(keys: Choice<K>, values: Choice<V>) -> Self {
        Grouped { keys, values, name: None }
    }

    /// Names the topic `<application id>-<name>-repartition`, and the node that selects the key.
    pub fn name(self, name: &str) -> Self {
        Grouped { name: Some(name.to_owned()), ..self }
    }
}
