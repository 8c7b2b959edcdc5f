//! Generates records from an Avro schema, with the keys and the annotations of Confluent's `kafka-connect-datagen`.
//! A record depends only on the seed, the task and its number, so a restarted task repeats exactly what it had not committed.

mod annotations;
mod maker;
mod pattern;
pub(crate) mod plan;
pub(crate) mod quickstart;

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use connect_api::{
    Config, ConfigDef, ConfigError, Data, Error, Key, Properties, Record, Result, Schema, SourceConnector,
    SourceContext, SourceOffset, SourcePartition, SourceRecord, SourceTask, Type, Value,
};
use platform::Random;
use tokio::time::{Instant, sleep_until};

use plan::Plan;

const TASK_ID: &str = "task.id";
const GENERATION: &str = "task.generation";
const ITERATION: &str = "current.iteration";
const SEED: &str = "random.seed";
const SOURCES: [&str; 3] = ["quickstart", "schema.string", "schema.filename"];
/// The size of a poll without an interval, in the units of [`Plan::size_max`].
const POLL_SIZE: u64 = 1 << 18;

/// Writes made-up records to a topic.
#[derive(Default)]
pub struct DatagenSource;

impl SourceConnector for DatagenSource {
    const CLASS: &'static str = "io.confluent.kafka.connect.datagen.DatagenConnector";
    const TASK_CLASS: &'static str = "io.confluent.kafka.connect.datagen.DatagenTask";
    type Task = DatagenTask;

    fn config_def() -> ConfigDef {
        let text = |name, doc: &str| Key::string(name).default("").high().doc(doc);
        let names = quickstart::ALL.map(|quickstart| quickstart.name);
        let interval = "The maximum interval between two records, in milliseconds.";
        ConfigDef::new()
            .key(Key::string("kafka.topic").non_empty().high().doc("The topic for the records."))
            .key(
                text("quickstart", &format!("A built-in schema: `{}`.", names.join("`, `"))).recommend(names),
            )
            .key(text("schema.string", "An Avro schema of a record."))
            .key(text("schema.filename", "A file with such a schema."))
            .key(text("schema.keyfield", "The field that becomes the key."))
            .key(Key::long("max.interval").default(500).between(0, 86_400_000).high().doc(interval))
            .key(
                Key::int("iterations")
                    .default(-1)
                    .high()
                    .doc("The number of records of each task. Below 1: no end."),
            )
            .key(Key::long(SEED).optional().low().doc("The same seed gives the same records."))
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        Generator::of(config).err().into_iter().collect()
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        let of_task = |task: usize| {
            let mut properties = config.originals().clone();
            properties.insert(TASK_ID.into(), task.to_string());
            properties
        };
        Ok((0..tasks_max).map(of_task).collect())
    }
}

struct Generator {
    plan: Plan,
    /// The index of the key's field.
    key: Option<usize>,
}

impl Generator {
    fn of(config: &Config) -> Result<Generator, ConfigError> {
        let [source] = Vec::from_iter(SOURCES.into_iter().filter(|key| !config.string(key).is_empty()))[..]
        else {
            return Err(ConfigError::about(
                SOURCES[0],
                format!("Set exactly one of {}.", SOURCES.join(", ")),
            ));
        };
        let (given, failed) = (config.string(source), |why: Error| ConfigError::about(source, why.message()));
        let (text, key) = match source {
            "quickstart" => {
                quickstart::find(given).map(|found| (found.schema.into(), found.key)).map_err(failed)?
            }
            "schema.filename" => (crate::read_text(source, given).map_err(failed)?, ""),
            _ => (given.to_owned(), ""),
        };
        let plan = Plan::of(&text).map_err(failed)?;
        let key = Some(config.string("schema.keyfield")).filter(|name| !name.is_empty()).unwrap_or(key);
        let field = plan.schema.field(key).map(|field| field.index);
        if field.is_none() && !key.is_empty() {
            return Err(ConfigError::invalid("schema.keyfield", key, "the schema has no such field"));
        }
        Ok(Generator { plan, key: field })
    }

    fn record(&self, topic: &Arc<str>, iteration: i64, random: &mut Random) -> Record {
        let value = self.plan.maker.make(iteration, random);
        let key = match (self.key, &value) {
            (Some(index), Value::Struct(value)) => {
                Data::new(value.schema().fields()[index].schema.clone(), value.values()[index].clone())
            }
            _ => Data::new(Schema::optional(Type::String), Value::Null),
        };
        Record::new(topic.clone(), Data::new(self.plan.schema.clone(), value)).with_key(key)
    }
}

pub struct DatagenTask {
    generator: Generator,
    topic: Arc<str>,
    partition: SourcePartition,
    /// The members of an offset that do not change.
    offset: SourceOffset,
    task: i64,
    generation: i64,
    seed: i64,
    iteration: i64,
    iterations: i64,
    interval_ms_max: u64,
    next_at: Instant,
}

impl SourceTask for DatagenTask {
    async fn start(config: Config, context: SourceContext) -> Result<DatagenTask> {
        let partition = SourcePartition::new([(TASK_ID, context.task)]);
        let stored = context.offsets.get(&partition).await?;
        let stored = |name| stored.as_ref()?.get_i64(name);
        let any = || SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_micros() as i64);
        let seed = stored(SEED).or(config.optional_integer(SEED)).unwrap_or_else(any);
        let generation = stored(GENERATION).unwrap_or(0);
        Ok(DatagenTask {
            generator: Generator::of(&config)?,
            topic: config.string("kafka.topic").into(),
            offset: SourceOffset::new([(GENERATION, generation.saturating_add(1)), (SEED, seed)]),
            task: context.task.into(),
            iteration: stored(ITERATION).unwrap_or(0).max(0),
            iterations: Some(config.integer("iterations")).filter(|&count| count > 0).unwrap_or(i64::MAX),
            interval_ms_max: config.integer("max.interval") as u64,
            next_at: Instant::now(),
            partition,
            generation,
            seed,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let deadline = Instant::now() + Duration::from_secs(1);
        if self.iteration >= self.iterations || self.next_at > deadline {
            sleep_until(deadline).await;
            return Ok(Vec::new());
        }
        let mut count = (POLL_SIZE / self.generator.plan.size_max.max(256)).max(1) as i64;
        if self.interval_ms_max > 0 {
            sleep_until(self.next_at).await;
            count = 1;
        }
        Ok((0..count.min(self.iterations - self.iteration)).map(|_| self.next()).collect())
    }
}

impl DatagenTask {
    fn next(&mut self) -> SourceRecord {
        let of_task = Random::new(self.seed as u64).next_u64() ^ (self.task as u64) << 48;
        let mut random = Random::new(of_task.wrapping_add(self.iteration as u64));
        let record = self.generator.record(&self.topic, self.iteration, &mut random);
        let record = record.with_header(GENERATION, self.generation).with_header(TASK_ID, self.task);
        let record = record.with_header(ITERATION, self.iteration);
        self.iteration += 1;
        self.next_at = Instant::now() + Duration::from_millis(random.below(self.interval_ms_max));
        record.at(&self.partition, self.offset.with_number(ITERATION, self.iteration))
    }
}
