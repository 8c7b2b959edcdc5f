//! Reads a Redis stream in a consumer group. The task acknowledges an entry only after Kafka has its record.
//!
//! Redis lists the entries that a consumer has got and not acknowledged. Whenever that list is longer than the task knows,
//! the task reads it before anything new. That covers a crash, a lost answer, a zombie task and claimed entries.
//!
//! The offset of a poll's last record names the poll's entries. A new task acknowledges them first, so with exactly-once
//! delivery a crash between Kafka's commit and `XACK` doubles nothing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use connect_api::{
    Acknowledgement, Config, ConfigDef, ConfigError, Error, Health, Key, OffsetReader, Position, Properties,
    Record, Result, Schema, SchemaBuilder, SourceConnector, SourceContext, SourceOffset, SourceOffsetChanges,
    SourcePartition, SourceRecord, SourceTask, Struct, Type,
};
use redis::{Pipeline, Value};
use tokio::time::Instant;

use super::client::{Client, checked, items, text};
use super::server::{self, Server};
use super::stream::{self, Entry, Id};
use crate::keys;

/// How often a task that has read everything asks whether the stream was trimmed past it.
const TRIMMING_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// In a task's configuration: the number of tasks. Older releases did not set it.
const TASK_COUNT: &str = "task.count";

/// Redis' own source for streams.
#[derive(Default)]
pub struct StreamSource;

impl SourceConnector for StreamSource {
    const CLASS: &'static str = "com.redis.kafka.connect.RedisStreamSourceConnector";
    const TASK_CLASS: &'static str = "com.redis.kafka.connect.source.RedisStreamSourceTask";
    type Task = Reader;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &server::own_keys())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        match config.string("redis.stream.offset") {
            offset if offset != "$" && Id::parse(offset).is_none() => {
                vec![ConfigError::invalid(
                    "redis.stream.offset",
                    offset,
                    "It must be an id such as 0-0, or $.",
                )]
            }
            _ => keys::errors(&Self::config_def(), Server::of_own(config)),
        }
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        Client::test(Server::of_own(config)?).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        Server::of_own(config).map(|server| server.endpoint.tls_warnings()).unwrap_or_default()
    }

    /// A task could claim entries that another task has committed and not acknowledged.
    fn supports_exactly_once(config: &Config) -> Option<bool> {
        let is = |name: &str, default: &str| {
            config.originals().get(name).is_none_or(|value| value.trim().eq_ignore_ascii_case(default))
        };
        let is_alone = is("tasks.max", "1") || config.integer("redis.stream.claim.idle") == 0;
        Some(is_alone && is("transaction.boundary", "poll") && is("redis.stream.delivery", "at-least-once"))
    }

    async fn alter_offsets(_: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        match offsets.values().all(Option::is_none) {
            true => Ok(false),
            false => Err(Error::config(
                "The consumer group in Redis holds the position. Move it with XGROUP SETID.",
            )),
        }
    }

    /// Tasks with one consumer name would read each other's entries again.
    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        let count =
            if config.string("redis.stream.consumer.name").contains("${task}") { tasks_max } else { 1 };
        let mut task = config.originals().clone();
        task.insert(TASK_COUNT.to_owned(), count.to_string());
        Ok(vec![task; count])
    }
}

pub fn own_keys() -> ConfigDef {
    let text = |name, default, doc| Key::string(name).default(default).non_empty().doc(doc);
    let keys = [
        Key::string("redis.stream.name").non_empty().high().doc("The stream. It is made if it does not exist."),
        text("topic", "${stream}", "The topic. `${stream}` stands for the stream's name.").high(),
        text("redis.stream.offset", "0-0", "The id after which a new consumer group begins. `$` is the stream's end."),
        text("redis.stream.consumer.group", "kafka-consumer-group", "The consumer group in Redis."),
        text("redis.stream.consumer.name", "consumer-${task}", "A task's name in the group. Without `${task}` only one task runs."),
        text("redis.stream.delivery", "at-least-once", "With `at-most-once`, Redis forgets an entry's delivery at once.")
            .one_of(&["at-least-once", "at-most-once"]),
        Key::long("redis.stream.claim.idle").default(60_000).between(0, i32::MAX.into()).low().doc(
            "The milliseconds after which a task takes over the entries that another consumer has not acknowledged. 0 is never.",
        ),
        Key::long("redis.stream.block").default(100).at_least(0).low().doc(
            "How many milliseconds a poll waits for an entry. 0 and more than 1000 are 1000.",
        ),
        Key::int("batch.size").default(500).between(1, 10_000).low().doc("The most entries in one poll."),
    ];
    keys.into_iter().fold(ConfigDef::new(), ConfigDef::key)
}

fn partition(stream: &str, group: &str, consumer: &str) -> SourcePartition {
    SourcePartition::new([("stream", stream), ("group", group), ("consumer", consumer)])
}

pub struct Reader {
    client: Client,
    config: Config,
    /// The stream and the group, with which most commands begin.
    group: [String; 2],
    consumer: String,
    has_group: bool,
    acknowledges: bool,
    /// The id after which the task goes on reading its pending entries. `None` while it reads new ones.
    rereading: Option<Id>,
    /// The entries whose records are on their way to Kafka.
    in_flight: BTreeSet<Id>,
    /// The entries that are in Kafka and not acknowledged.
    written: Vec<Id>,
    /// When the task looks for idle entries next, and from which id on.
    claim: (Instant, String),
    topic: Arc<str>,
    partition: SourcePartition,
    schema: Schema,
    /// The last read has reached the end of the stream.
    is_at_end: bool,
    trimming_checked_at: Instant,
    /// The last known result of [`stream::skipped_count`].
    skipped: Option<i64>,
    health: Health,
}

impl SourceTask for Reader {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<Reader> {
        let (stream, group) =
            (config.string("redis.stream.name"), config.string("redis.stream.consumer.group"));
        let consumer =
            config.string("redis.stream.consumer.name").replace("${task}", &context.task.to_string());
        let body = SchemaBuilder::map(Schema::of(Type::String), Schema::of(Type::String));
        let schema = SchemaBuilder::structure().name("com.redis.kafka.connect.stream.Value");
        let server = Server::of_own(&config)?;
        keys::note(server.endpoint.tls_warnings(), context.health());
        let mut task = Reader {
            client: Client::open(server).await?,
            group: [stream.to_owned(), group.to_owned()],
            has_group: false,
            acknowledges: config.string("redis.stream.delivery") == "at-least-once",
            rereading: Some(Id::default()),
            in_flight: BTreeSet::new(),
            written: Vec::new(),
            claim: (Instant::now(), "0-0".to_owned()),
            topic: config.string("topic").replace("${stream}", stream).into(),
            partition: partition(stream, group, &consumer),
            schema: schema
                .field("id", Type::String)
                .field("body", body)
                .field("stream", Type::String)
                .build(),
            consumer,
            config,
            is_at_end: false,
            trimming_checked_at: Instant::now(),
            skipped: None,
            health: context.health().clone(),
        };
        let stored = context.offsets.get(&task.partition).await?;
        task.make_group(stored.is_some()).await?;
        task.find_written(stored).await?;
        if context.task == 0 && task.acknowledges {
            task.adopt_removed_tasks(&context.offsets).await?;
        }
        Ok(task)
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        // Redis may have lost the group with its data.
        self.read().await.inspect_err(|_| self.has_group = false)
    }

    fn acknowledged(&mut self, acknowledgement: Acknowledgement<'_>) {
        let id =
            acknowledgement.position.and_then(|position| Id::parse(position.offset.get("offset")?.as_str()?));
        self.written.extend(id.filter(|id| self.in_flight.remove(id)));
    }

    async fn committed(&mut self, _: &[Position]) -> Result<()> {
        self.acknowledge().await
    }
}

impl Reader {
    async fn make_group(&mut self, has_existed: bool) -> Result<()> {
        let mut commands = Pipeline::new();
        commands
            .cmd("XGROUP")
            .arg("CREATE")
            .arg(&self.group)
            .arg(self.config.string("redis.stream.offset"))
            .arg("MKSTREAM");
        match self.client.run(&commands, Duration::ZERO).await?.pop().unwrap_or_default() {
            Value::ServerError(error) if error.code() == "BUSYGROUP" => {}
            answer => {
                checked(answer).inspect_err(|_| self.client.disconnect())?;
                if has_existed {
                    let text = "has lost the consumer group, so the task begins again at redis.stream.offset. Entries \
                                may be missing or duplicated. If Redis has lost its data, set appendonly yes";
                    self.report_gap("group", text);
                }
            }
        }
        self.has_group = true;
        // After a failover, the counts are those of another server.
        self.skipped = None;
        Ok(())
    }

    /// Finds the pending entries among those that the stored offset names.
    async fn find_written(&mut self, stored: Option<SourceOffset>) -> Result<()> {
        let written = stored.and_then(|offset| offset.get("written"));
        let runs = written.and_then(|runs| stream::parse_runs(runs.as_str()?)).unwrap_or_default();
        let mut commands = Pipeline::new();
        for (first, last) in runs {
            commands
                .cmd("XPENDING")
                .arg(&self.group)
                .arg(first.to_string())
                .arg(last.to_string())
                .arg(i32::MAX);
        }
        let answers = self.client.ask_all(&commands, Duration::ZERO).await?;
        self.written.extend(answers.into_iter().flat_map(stream::pending_ids));
        Ok(())
    }

    /// Takes over the pending entries of tasks that no longer exist, except those that their offsets show in Kafka.
    async fn adopt_removed_tasks(&mut self, offsets: &OffsetReader) -> Result<()> {
        let count = self.config.originals().get(TASK_COUNT).and_then(|count| count.parse::<u32>().ok());
        let Some(count) = count else { return Ok(()) };
        let mut summary = redis::cmd("XPENDING");
        summary.arg(&self.group);
        for (consumer, _) in stream::pending_counts(self.client.ask(summary).await?) {
            let pattern = self.config.string("redis.stream.consumer.name");
            if stream::task_of(&consumer, pattern).is_some_and(|task| task >= count) {
                let stored = offsets.get(&partition(&self.group[0], &self.group[1], &consumer)).await?;
                self.find_written(stored).await?;
                self.acknowledge().await?;
                self.adopt(&consumer).await?;
            }
        }
        Ok(())
    }

    async fn adopt(&mut self, consumer: &str) -> Result<()> {
        let mut list = redis::cmd("XPENDING");
        list.arg(&self.group).arg("-").arg("+").arg(i32::MAX).arg(consumer);
        let pending: Vec<Id> = stream::pending_ids(self.client.ask(list).await?).collect();
        if pending.is_empty() {
            return Ok(());
        }
        let ids: Vec<String> = pending.iter().map(Id::to_string).collect();
        let mut claim = Pipeline::new();
        claim.cmd("XCLAIM").arg(&self.group).arg(&self.consumer).arg(0).arg(ids).arg("JUSTID");
        match checked(self.client.run(&claim, Duration::ZERO).await?.pop().unwrap_or_default()) {
            Ok(answer) => {
                // Since version 7, Redis leaves out the entries that were deleted.
                let claimed: BTreeSet<Id> = items(answer).filter_map(|id| Id::parse(&text(id)?)).collect();
                if let Some(id) = pending.into_iter().find(|id| !claimed.contains(id)) {
                    self.warn_of_deleted(id);
                }
            }
            // The user may lack the permission. XAUTOCLAIM then takes the entries later.
            Err(_) if self.config.integer("redis.stream.claim.idle") > 0 => {}
            Err(error) => {
                let text = format_args!(
                    "The pending entries of the removed task {consumer} are not read. Allow XCLAIM, and restart the task. {error}"
                );
                self.health.warn("adoption", text);
            }
        }
        Ok(())
    }

    async fn acknowledge(&mut self) -> Result<()> {
        if !self.written.is_empty() {
            let mut command = redis::cmd("XACK");
            command.arg(&self.group).arg(self.written.iter().map(Id::to_string).collect::<Vec<_>>());
            self.client.ask(command).await?;
            self.written.clear();
        }
        Ok(())
    }

    /// Moves idle entries of other consumers to this one's pending list.
    async fn claim(&mut self) -> Result<()> {
        let idle = keys::milliseconds(&self.config, "redis.stream.claim.idle");
        if idle.is_zero() || !self.acknowledges || Instant::now() < self.claim.0 {
            return Ok(());
        }
        let mut command = redis::cmd("XAUTOCLAIM");
        command.arg(&self.group).arg(&self.consumer).arg(idle.as_millis() as u64).arg(&self.claim.1);
        command.arg("COUNT").arg(self.config.integer("batch.size")).arg("JUSTID");
        let mut answer = items(self.client.ask(command).await?);
        let cursor = answer.next().and_then(text).unwrap_or_else(|| "0-0".to_owned());
        // Since version 7, Redis takes deleted entries off the pending list, and names them only here.
        let deleted = answer.nth(1).into_iter().flat_map(items).filter_map(|id| Id::parse(&text(id)?));
        for id in deleted.filter(|id| !self.in_flight.contains(id)) {
            self.warn_of_deleted(id);
        }
        self.claim = (Instant::now() + if cursor == "0-0" { idle / 4 } else { Duration::ZERO }, cursor);
        Ok(())
    }

    async fn read(&mut self) -> Result<Vec<SourceRecord>> {
        if !self.has_group {
            self.make_group(true).await?;
        }
        self.acknowledge().await?;
        self.claim().await?;
        self.check_trimming().await?;
        let (mut entries, pending) = self.fetch().await?;
        self.is_at_end =
            self.rereading.is_none() && (entries.len() as i64) < self.config.integer("batch.size");
        let runs: Vec<(Id, Id)> = if self.rereading.is_some() {
            self.rereading = entries.last().map(|entry| entry.id);
            entries.retain(|entry| !self.in_flight.contains(&entry.id));
            entries.iter().map(|entry| (entry.id, entry.id)).collect()
        } else if pending > self.in_flight.len() + entries.len() {
            self.rereading = Some(Id::default());
            return Ok(Vec::new());
        } else {
            entries.first().zip(entries.last()).map(|(first, last)| (first.id, last.id)).into_iter().collect()
        };
        entries.iter().try_for_each(|entry| self.check_losses(entry))?;
        let last = entries.last().map(|entry| entry.id);
        let record = |entry: Entry| {
            let written = (Some(entry.id) == last).then(|| stream::runs_text(&runs));
            self.record(entry, written)
        };
        Ok(entries.into_iter().map(record).collect())
    }

    /// Redis trims a stream without regard to its groups, and the next read passes over the gap.
    async fn check_trimming(&mut self) -> Result<()> {
        if self.is_at_end && self.trimming_checked_at.elapsed() < TRIMMING_CHECK_INTERVAL {
            return Ok(());
        }
        self.trimming_checked_at = Instant::now();
        let [stream, group] = &self.group;
        let mut commands = Pipeline::new();
        commands.cmd("XINFO").arg("STREAM").arg(stream).cmd("XINFO").arg("GROUPS").arg(stream);
        // An answer that is an error shows no gap: the user may lack the right to ask.
        let mut answers = self.client.run(&commands, Duration::ZERO).await?;
        let groups = answers.pop().unwrap_or_default();
        let info = answers.pop().unwrap_or_default();
        // A burst can be trimmed between two checks. Then only the counts show it.
        let skipped = stream::skipped_count(&info, groups.clone(), group);
        let has_skipped = self.skipped.is_some() && skipped > self.skipped;
        self.skipped = skipped.or(self.skipped);
        let text = "was trimmed past entries that the task had not read. Let it keep more entries";
        if has_skipped {
            self.report_gap("trimmed", text);
        } else if stream::is_trimmed_past(&info, groups, group, self.skipped.unwrap_or(0)) {
            self.health.report_open_gap("trimmed", format_args!("The Redis stream {stream:?} {text}."));
        }
        Ok(())
    }

    fn warn_of_deleted(&self, id: Id) {
        self.report_gap(
            "deleted",
            &format!("has lost the entry {id} before it was in Kafka. Let it keep more entries"),
        );
    }

    fn report_gap(&self, key: &str, text: &str) {
        self.health.report_gap(key, format_args!("The Redis stream {:?} {text}.", self.group[0]));
    }

    /// The next entries, and how many entries of this consumer are then pending.
    async fn fetch(&mut self) -> Result<(Vec<Entry>, usize)> {
        let wish = keys::limit(keys::milliseconds(&self.config, "redis.stream.block"));
        // The worker reports Kafka's answers only between polls.
        let block = wish.min(Duration::from_millis(if self.in_flight.is_empty() { 1000 } else { 100 }));
        let ([stream, group], mut commands) = (&self.group, Pipeline::new());
        commands.cmd("XREADGROUP").arg("GROUP").arg(group).arg(&self.consumer);
        commands
            .arg("COUNT")
            .arg(self.config.integer("batch.size"))
            .arg("BLOCK")
            .arg(block.as_millis() as u64);
        commands.arg((!self.acknowledges).then_some("NOACK")).arg("STREAMS").arg(stream);
        commands.arg(self.rereading.map_or(">".to_owned(), |id| id.to_string()));
        if self.acknowledges {
            commands.cmd("XPENDING").arg(&self.group);
        }
        let mut answers = self.client.ask_all(&commands, block).await?.into_iter();
        let entries = stream::entries(answers.next().unwrap_or_default());
        Ok((entries, stream::pending_count(answers.next().unwrap_or_default(), &self.consumer)))
    }

    /// After a refusal the poll's entries stay pending, so the next task reads them again.
    fn check_losses(&self, entry: &Entry) -> Result<()> {
        for (loss, fault) in &entry.losses {
            let what =
                format_args!("The entry {} of the Redis stream {:?} has {fault}", entry.id, self.group[0]);
            let keep = "replace it with one that has distinct fields, and binary values as Base64";
            match self.health.check_loss(*loss, what, keep) {
                Ok(()) => {}
                Err(error) if self.acknowledges => return Err(error.permanent()),
                // With `at-most-once`, a failure would lose all entries of the poll.
                Err(error) => self.health.count_loss("altered", 1, error),
            }
        }
        Ok(())
    }

    fn record(&mut self, Entry { id, body, .. }: Entry, written: Option<String>) -> SourceRecord {
        if self.acknowledges || self.rereading.is_some() {
            self.in_flight.insert(id);
        }
        let offset = SourceOffset::new(
            [("offset", id.to_string())].into_iter().chain(written.map(|runs| ("written", runs))),
        );
        let Some(body) = body else {
            self.warn_of_deleted(id);
            return SourceRecord::offset_only(&self.partition, offset);
        };
        let values = vec![id.to_string().into(), body.into(), self.group[0].as_str().into()];
        let value = Struct::from_values(self.schema.clone(), values);
        Record::new(Arc::clone(&self.topic), value).with_key(id.to_string()).at(&self.partition, offset)
    }
}
