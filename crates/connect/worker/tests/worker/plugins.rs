//! A source, a sink and a transform that do what a test's config says. Tests watch them through a `Probe`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use connect_api::*;

/// What the plugins of one connector share with their test.
#[derive(Default)]
pub struct Probe {
    /// The source gives the numbers below this one.
    pub end: AtomicI64,
    /// While this is set, a poll with records or a put blocks its thread.
    pub blocks: AtomicBool,
    pub is_blocked: AtomicBool,
    /// The values that the sink has flushed.
    pub stored: Mutex<Vec<String>>,
    /// The source's offsets with their records' offsets in Kafka.
    pub acknowledged: Mutex<Vec<(i64, Option<i64>)>>,
    /// The source's tasks that are gone.
    pub dropped: AtomicI64,
}

/// Each test gives its connectors names of their own.
pub fn probe(connector: &str) -> Arc<Probe> {
    static ALL: Mutex<BTreeMap<String, Arc<Probe>>> = Mutex::new(BTreeMap::new());
    Arc::clone(ALL.lock().unwrap().entry(connector.to_owned()).or_default())
}

impl Probe {
    pub fn give(&self, end: i64) {
        self.end.store(end, Ordering::SeqCst);
    }

    fn block(&self) {
        if self.blocks.load(Ordering::SeqCst) && !self.is_blocked.swap(true, Ordering::SeqCst) {
            while self.blocks.load(Ordering::SeqCst) {
                std::thread::sleep(Duration::from_millis(2));
            }
        }
    }
}

pub fn all() -> Arc<Plugins> {
    let mut plugins = Plugins::default();
    connect_converters::register(&mut plugins);
    plugins.add_source::<Numbers>();
    plugins.add_sink::<Collector>();
    let keys = || ConfigDef::new().key(Key::string("action").one_of(&["drop", "refuse", "stumble", "panic"]));
    plugins
        .add_transform("Act", "1", keys, |config| Ok(Box::new(Act(config.string("action").to_owned(), 0))));
    plugins.add_transform("org.apache.kafka.connect.transforms.Filter", "1", ConfigDef::new, |_| {
        Ok(Box::new(Act("drop".to_owned(), 0)))
    });
    let keys = || ConfigDef::new().key(Key::list("values"));
    plugins.add_predicate("IsIn", "1", keys, |config| Ok(Box::new(IsIn(config.list("values").to_vec()))));
    plugins.add_converter("Away", "1", ConfigDef::new, |_, _| Ok(Box::new(Away)));
    plugins.add_converter("Buggy", "1", ConfigDef::new, |_, _| Ok(Box::new(Buggy)));
    plugins.add_source::<Panicking>();
    crate::health::register(&mut plugins);
    plugins.add_source::<crate::change_events::Changes>();
    Arc::new(plugins)
}

struct Buggy;

impl Converter for Buggy {
    fn encode<'a>(
        &'a mut self,
        _: &'a str,
        _: &'a mut Vec<client::Header>,
        _: &'a Data,
    ) -> Converted<'a, Option<Bytes>> {
        panic!("a bug in the converter")
    }

    fn decode<'a>(
        &'a mut self,
        _: &'a str,
        _: &'a [client::Header],
        _: Option<&'a Bytes>,
    ) -> Converted<'a, Data> {
        panic!("a bug in the converter")
    }
}

/// A source that panics at the place that the key `in` names.
#[derive(Default)]
struct Panicking;

fn panic_in(place: &str, config: &Config) {
    assert!(config.string("in") != place, "a bug in the {place} of {}", config.string("login"));
}

impl SourceConnector for Panicking {
    const CLASS: &'static str = "Panicking";
    type Task = PanickingTask;

    fn config_def() -> ConfigDef {
        ConfigDef::new().key(Key::string("in")).key(Key::password("login").default(""))
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        panic_in("validation", config);
        Vec::new()
    }

    async fn task_configs(&mut self, config: &Config, _: usize) -> Result<Vec<Properties>> {
        panic_in("connector", config);
        Ok(Vec::new())
    }
}

struct PanickingTask(Config);

impl SourceTask for PanickingTask {
    async fn start(config: Config, _: SourceContext) -> Result<PanickingTask> {
        Ok(PanickingTask(config))
    }

    /// It ignores how its spawned work ends.
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        panic_in("poll", &self.0);
        let config = self.0.clone();
        let _ = tokio::task::spawn_local(async move { panic_in("spawned task", &config) }).await;
        let config = self.0.clone();
        let _ = tokio::task::spawn_blocking(move || panic_in("blocking call", &config)).await;
        Ok(vec![Record::new("after-a-panic".into(), Data::NULL).into()])
    }
}

/// A converter whose registry is down.
struct Away;

impl Converter for Away {
    fn encode<'a>(
        &'a mut self,
        _: &'a str,
        _: &'a mut Vec<client::Header>,
        _: &'a Data,
    ) -> Converted<'a, Option<Bytes>> {
        Converted::now(Err(Error::retriable("away")))
    }

    fn decode<'a>(
        &'a mut self,
        _: &'a str,
        _: &'a [client::Header],
        _: Option<&'a Bytes>,
    ) -> Converted<'a, Data> {
        Converted::now(Err(Error::retriable("away")))
    }
}

/// Drops a record, refuses it, or fails twice and then passes it.
struct Act(String, u32);

impl Transform for Act {
    fn apply(&mut self, _: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        self.1 += 1;
        match self.0.as_str() {
            "drop" => Ok(Outcome::Drop),
            "panic" => panic!("a bug in the transform"),
            "refuse" => Err(Error::data("refused")),
            _ if self.1 <= 2 => Err(Error::retriable("stumbled")),
            _ => Ok(Outcome::Keep),
        }
    }
}

struct IsIn(Vec<String>);

impl Predicate for IsIn {
    fn test(&mut self, record: &Record) -> Result<bool> {
        Ok(self.0.contains(&record.value.value.to_string()))
    }
}

#[derive(Default)]
struct Numbers;

impl SourceConnector for Numbers {
    const CLASS: &'static str = "Numbers";
    type Task = NumbersTask;

    fn config_def() -> ConfigDef {
        let keys = [
            Key::list("topic"),
            Key::password("login").optional(),
            Key::int("large").default(-1),
            Key::int("keyless").default(-1),
            Key::string("hazard").optional(),
            Key::int("abort").default(-1),
            Key::int("tasks").default(1),
        ];
        keys.into_iter().fold(ConfigDef::new(), ConfigDef::key)
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }

    fn can_define_transactions(_: &Config) -> bool {
        true
    }

    async fn task_configs(&mut self, config: &Config, _: usize) -> Result<Vec<Properties>> {
        let mut task = config.originals().clone();
        task.extend(config.optional_string("login").map(|login| ("copy".to_owned(), format!("<{login}>"))));
        Ok(vec![task; config.integer("tasks") as usize])
    }
}

struct NumbersTask {
    config: Config,
    probe: Arc<Probe>,
    partition: SourcePartition,
    next: i64,
}

impl SourceTask for NumbersTask {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<NumbersTask> {
        if let Some(login) = config.optional_string("login") {
            return Err(Error::failed(format!("the login {login} is wrong")));
        }
        if let Some(hazard) = config.optional_string("hazard") {
            context.health().forbid_restart(hazard);
        }
        let partition = SourcePartition::new([("of", "numbers")]);
        let next =
            context.offsets.get(&partition).await?.and_then(|offset| offset.get_i64("next")).unwrap_or(0);
        Ok(NumbersTask { config, probe: probe(&context.connector), partition, next })
    }

    /// A poll has up to seven records, and a transaction has five.
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let numbers = self.next..self.probe.end.load(Ordering::SeqCst).min(self.next + 7).max(self.next);
        self.next = numbers.end;
        if !numbers.is_empty() {
            self.probe.block();
        }
        let (topics, is) = (self.config.list("topic"), |key, number| self.config.integer(key) == number);
        let record = |number: i64| {
            let value = if is("large", number) { "x".repeat(3000) } else { number.to_string() };
            let record =
                Record::new(topics[number as usize % topics.len()].as_str().into(), Data::schemaless(value));
            let record = if is("keyless", number) { record } else { record.with_key(Data::schemaless("k")) };
            let end = if is("abort", number) { TransactionEnd::Abort } else { TransactionEnd::Commit };
            let record = record.at(&self.partition, SourceOffset::number("next", number + 1));
            SourceRecord { transaction_end: (number % 5 == 4).then_some(end), ..record }
        };
        Ok(numbers.map(record).collect())
    }

    fn acknowledged(&mut self, one: Acknowledgement<'_>) {
        let number = one.position.unwrap().offset.get_i64("next").unwrap() - 1;
        self.probe.acknowledged.lock().unwrap().push((number, one.metadata.map(|metadata| metadata.offset)));
    }
}

impl Drop for NumbersTask {
    fn drop(&mut self) {
        self.probe.dropped.fetch_add(1, Ordering::SeqCst);
    }
}

#[derive(Default)]
struct Collector;

impl SinkConnector for Collector {
    const CLASS: &'static str = "Collector";
    type Task = CollectorTask;

    /// Each key names the value at which its event occurs.
    fn config_def() -> ConfigDef {
        ["report", "retry", "lose"]
            .into_iter()
            .fold(ConfigDef::new(), |all, name| all.key(Key::string(name).default("")))
    }
}

struct CollectorTask {
    config: Config,
    context: SinkContext,
    buffer: Vec<String>,
    occurred: BTreeSet<&'static str>,
}

impl CollectorTask {
    fn occurs_once(&mut self, key: &'static str, values: &[String]) -> bool {
        values.iter().any(|value| value == self.config.string(key)) && self.occurred.insert(key)
    }
}

impl SinkTask for CollectorTask {
    async fn start(config: Config, context: SinkContext) -> Result<CollectorTask> {
        Ok(CollectorTask { config, context, buffer: Vec::new(), occurred: BTreeSet::new() })
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        probe(&self.context.connector).block();
        let values: Vec<String> = records.iter().map(|one| one.record.value.value.to_string()).collect();
        if self.occurs_once("retry", &values) {
            self.context.retry_after(Duration::from_millis(20));
            return Err(Error::retriable("busy"));
        }
        for (record, value) in records.iter().zip(values) {
            match value == self.config.string("report") {
                true => self.context.report(record, Error::data("not wanted"))?,
                false => self.buffer.push(value),
            }
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<()> {
        let buffer = std::mem::take(&mut self.buffer);
        if self.occurs_once("lose", &buffer) {
            return Err(Error::failed("lost"));
        }
        probe(&self.context.connector).stored.lock().unwrap().extend(buffer);
        Ok(())
    }
}
