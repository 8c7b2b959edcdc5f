//! What the keys of any of the sinks ask for.

use std::cell::RefCell;
use std::time::Duration;

use connect_api::{Config, ConfigError, Error, Health};

use super::placeholder::Placeholder;
use super::render::Renderer;
use super::routes::Routes;
use crate::calendar::Calendar;
use crate::database::{Address, Dialect, TableName};
use crate::keys;

#[derive(Clone, Copy, PartialEq)]
pub enum Mode {
    Insert,
    Upsert,
    Update,
}

#[derive(Clone, Copy, PartialEq)]
pub enum KeyMode {
    None,
    Kafka,
    RecordKey,
    RecordValue,
    RecordHeader,
}

pub struct Settings {
    /// For the keys that only one of the originals has.
    pub config: Config,
    pub is_debezium: bool,
    pub address: Address,
    pub dialect: Dialect,
    pub calendar: Calendar,
    pub mode: Mode,
    pub key_mode: KeyMode,
    pub key_fields: Vec<String>,
    pub deletes: bool,
    pub truncates: bool,
    pub creates: bool,
    pub evolves: bool,
    pub widens: bool,
    pub table_format: String,
    /// Names become lower case, as PostgreSQL makes them without quotes.
    pub folds_names: bool,
    pub replaces_null: bool,
    /// The value of a column that a change event does not know.
    pub placeholder: Option<Placeholder>,
    /// The table of the [ledger](super::ledger).
    pub offsets_table: Option<String>,
    /// A refused record does not fail the task.
    pub tolerates: bool,
    pub rows_max: usize,
    pub retries: i64,
    pub retry_delay: Duration,
    pub health: Health,
    /// It outlasts the connections of the task.
    pub routes: RefCell<Routes>,
}

impl Settings {
    pub fn new(config: &Config, is_debezium: bool) -> Result<Settings, ConfigError> {
        let either =
            |confluent: &'static str, debezium: &'static str| if is_debezium { debezium } else { confluent };
        let renamed = |old: &'static str, new: &'static str| {
            if config.is_set(old) && !config.is_set(new) { old } else { new }
        };
        let address = Address::new(config, either("connection.user", "connection.username"))?;
        let evolves =
            if is_debezium { is(config, "schema.evolution", "basic") } else { config.boolean("auto.evolve") };
        let quotes = match is_debezium {
            true => config.boolean("quote.identifiers"),
            false => is(config, "quote.sql.identifiers", "always") && config.boolean("sql.quote.identifiers"),
        };
        let format_key = either("table.name.format", renamed("table.name.format", "collection.name.format"));
        // Confluent's class gets Debezium's rows through `ExtractNewRecordState`. A plain insert has no value to keep.
        let keeps_values = is_debezium || mode(config) != Mode::Insert;
        let settings = Settings {
            config: config.clone(),
            is_debezium,
            dialect: address.dialect(),
            calendar: match is_debezium {
                true => keys::calendar(config, renamed("database.time_zone", "use.time.zone"), false)?,
                false => keys::shared_calendar(config)?,
            },
            mode: mode(config),
            key_mode: key_mode(config.string(either("pk.mode", "primary.key.mode"))),
            key_fields: config.list(either("pk.fields", "primary.key.fields")).to_vec(),
            deletes: config.boolean("delete.enabled"),
            truncates: is_debezium && config.boolean("truncate.enabled"),
            creates: if is_debezium { evolves } else { config.boolean("auto.create") },
            evolves,
            widens: evolves && config.boolean("auto.widen"),
            table_format: config.string(format_key).to_owned(),
            folds_names: !quotes && address.dialect() == Dialect::Postgres,
            replaces_null: !is_debezium && config.boolean("replace.null.with.default"),
            placeholder: keeps_values.then(|| Placeholder::new(config, is_debezium)).transpose()?,
            offsets_table: offsets_table(config).map(str::to_owned),
            tolerates: config
                .originals()
                .get("errors.tolerance")
                .is_some_and(|value| value.trim().eq_ignore_ascii_case("all")),
            rows_max: config.integer("batch.size").max(1) as usize,
            retries: config.integer(either("max.retries", "flush.max.retries")),
            retry_delay: keys::duration(config, either("retry.backoff.ms", "flush.retry.delay.ms")),
            address,
            health: Health::default(),
            routes: RefCell::default(),
        };
        settings.check(either("pk.mode", "primary.key.mode"))?;
        Ok(settings)
    }

    fn check(&self, key_mode: &str) -> Result<(), ConfigError> {
        let has = |key| !self.config.list(key).is_empty();
        let (key, problem) = if self.deletes && self.key_mode != KeyMode::RecordKey {
            ("delete.enabled", format!("Deletes need {key_mode}=record_key"))
        } else if self.mode != Mode::Insert && self.key_mode == KeyMode::None {
            ("insert.mode", format!("Upserts and updates need a primary key. Set {key_mode}"))
        } else if self.key_mode == KeyMode::Kafka
            && !self.is_debezium
            && ![0, 3].contains(&self.key_fields.len())
        {
            (
                "pk.fields",
                "With pk.mode=kafka, name three columns: for the topic, the partition and the offset"
                    .to_owned(),
            )
        } else if self.is_debezium && has("field.include.list") && has("field.exclude.list") {
            ("field.include.list", "Set either field.include.list or field.exclude.list".to_owned())
        } else if !self.is_debezium
            && !self.config.list("topics.to.tables.mapping").iter().all(|pair| pair.contains(':'))
        {
            ("topics.to.tables.mapping", "Write each pair as topic:table".to_owned())
        } else {
            return Ok(());
        };
        Err(ConfigError::about(key, problem))
    }

    /// Whether the sink stores its offsets in the database although the user has named no table for that.
    pub fn has_default_ledger(&self) -> bool {
        self.offsets_table.is_some() && !self.config.is_set("offsets.table.name")
    }

    /// The setting with which the user has forbidden new tables.
    pub fn ban_on_tables(&self) -> Option<String> {
        let key = if self.is_debezium { "schema.evolution" } else { "auto.create" };
        let value = self.config.originals().get(key)?;
        (!self.creates).then(|| format!("{key}={value}"))
    }

    /// For a refusal that a restarted task might not repeat, because it has not seen the table's other topics.
    pub fn without_restart(&self, error: Error) -> Error {
        if self.tolerates { error } else { error.permanent() }
    }

    pub fn fold(&self, name: &str) -> String {
        if self.folds_names { name.to_ascii_lowercase() } else { name.to_owned() }
    }

    /// PostgreSQL cuts a name after 63 bytes.
    pub fn stored_name(&self, name: &str) -> String {
        let end = if self.dialect == Dialect::Postgres { name.floor_char_boundary(63) } else { name.len() };
        self.fold(&name[..end])
    }

    pub fn renderer(&self) -> Renderer<'_> {
        Renderer { dialect: self.dialect, calendar: &self.calendar }
    }

    /// The setting that lets the sink change tables.
    pub fn evolution_setting(&self) -> &'static str {
        if self.is_debezium { "schema.evolution=basic" } else { "auto.evolve=true" }
    }

    pub fn mapped_table(&self, topic: &str) -> Option<&str> {
        if self.is_debezium {
            return None;
        }
        let mut pairs =
            self.config.list("topics.to.tables.mapping").iter().filter_map(|pair| pair.split_once(':'));
        pairs.find(|pair| pair.0.trim() == topic).map(|(_, table)| table.trim())
    }

    /// The table that a text names. A catalog before the schema is left out, since it can only be the URL's.
    pub fn table_name(&self, text: &str) -> TableName {
        let text = self.fold(text);
        if self.dialect == Dialect::Sqlite {
            return TableName(vec![text]);
        }
        let mut parts: Vec<String> =
            text.rsplit('.').take(2).map(|part| part.trim_matches(['"', '`']).to_owned()).collect();
        parts.reverse();
        TableName(parts)
    }

    /// The text that names a topic's table. It may still have `${source.…}`.
    pub fn table_of_topic(&self, topic: &str) -> String {
        if let Some(table) = self.mapped_table(topic) {
            return table.to_owned();
        }
        let config = &self.config;
        let is_replaced: fn(char) -> bool = if self.is_debezium {
            let keeps_dots = config.string("collection.naming.strategy").contains("Passthrough");
            if keeps_dots { |_| false } else { |character| character == '.' }
        } else if config.boolean("table.name.normalize") {
            |character| !character.is_ascii_alphanumeric()
        } else {
            |_| false
        };
        self.table_format.replace("${topic}", &topic.replace(is_replaced, "_"))
    }

    /// Whether a field of a record's value becomes a column.
    pub fn writes_field(&self, topic: &str, field: &str) -> bool {
        let names = |item: &String| item.split_once(':').map_or(item == field, |pair| pair == (topic, field));
        let (included, excluded) = match self.is_debezium {
            true => (self.config.list("field.include.list"), self.config.list("field.exclude.list")),
            false => (self.config.list("fields.whitelist"), &[][..]),
        };
        (included.is_empty() || included.iter().any(names)) && !excluded.iter().any(names)
    }
}

fn is(config: &Config, key: &str, value: &str) -> bool {
    config.string(key).eq_ignore_ascii_case(value)
}

fn mode(config: &Config) -> Mode {
    match config.string("insert.mode").to_ascii_lowercase().as_str() {
        "upsert" => Mode::Upsert,
        "update" => Mode::Update,
        _ => Mode::Insert,
    }
}

/// A replay of upserts and updates leads to the same rows, so only plain inserts need the table by default.
fn offsets_table(config: &Config) -> Option<&str> {
    if config.is_set("offsets.table.name") {
        return keys::text(config, "offsets.table.name");
    }
    (mode(config) == Mode::Insert).then_some(keys::OFFSETS_TABLE)
}

fn key_mode(text: &str) -> KeyMode {
    match text.to_ascii_lowercase().as_str() {
        "kafka" => KeyMode::Kafka,
        "record_key" => KeyMode::RecordKey,
        "record_value" => KeyMode::RecordValue,
        "record_header" => KeyMode::RecordHeader,
        _ => KeyMode::None,
    }
}
