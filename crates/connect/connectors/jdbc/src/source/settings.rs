//! The source's configuration, checked as a whole.

use std::num::NonZeroU64;

use connect_api::{Config, ConfigError, Regex};

use super::values::{Granularity, NumericMapping, Rules};
use crate::database::{Address, TableName};
use crate::keys;

pub struct Settings {
    pub config: Config,
    pub address: Address,
    pub query: Option<String>,
    pub uses_timestamp: bool,
    pub uses_incrementing: bool,
    pub rules: Rules,
    pub included: Vec<Regex>,
    pub excluded: Vec<Regex>,
    incrementing_columns: Vec<(Regex, Vec<String>)>,
    timestamp_columns: Vec<(Regex, Vec<String>)>,
}

impl Settings {
    pub fn new(config: &Config) -> Result<Settings, ConfigError> {
        let patterns =
            |key| config.list(key).iter().map(|item| regex(key, item)).collect::<Result<Vec<_>, _>>();
        let query = keys::text(config, "query.masked").or(keys::text(config, "query"));
        let address = Address::new(config, "connection.user")?;
        let rules = Rules {
            money_scale: Default::default(),
            dialect: address.dialect(),
            calendar: keys::shared_calendar(config)?,
            numeric: numeric_mapping(config),
            granularity: granularity(config),
        };
        let settings = Settings {
            config: config.clone(),
            address,
            query: query.map(|query| query.trim_end_matches([';', ' ', '\n']).to_owned()),
            uses_timestamp: config.string("mode").starts_with("timestamp"),
            uses_incrementing: config.string("mode").ends_with("incrementing"),
            rules,
            included: patterns("table.include.list")?,
            excluded: patterns("table.exclude.list")?,
            incrementing_columns: mapping(config, "incrementing.column.mapping")?,
            timestamp_columns: mapping(config, "timestamp.columns.mapping")?,
        };
        settings.check()?;
        Ok(settings)
    }

    fn check(&self) -> Result<(), ConfigError> {
        let has = |key: &str| !self.config.list(key).is_empty();
        let filters = ["table.whitelist", "table.blacklist", "table.include.list", "table.exclude.list"];
        if let Some(filter) = filters.into_iter().find(|key| self.query.is_some() && has(key)) {
            return Err(ConfigError::about("query", format!("query may not be combined with {filter}")));
        }
        if has("table.whitelist") && has("table.blacklist") {
            return Err(ConfigError::about(
                "table.whitelist",
                "table.whitelist and table.blacklist are exclusive",
            ));
        }
        if self.query.is_some() && self.config.string("topic.prefix").is_empty() {
            return Err(ConfigError::about("topic.prefix", "With a query, topic.prefix must name the topic"));
        }
        if self.uses_timestamp && !has("timestamp.column.name") && self.timestamp_columns.is_empty() {
            return Err(ConfigError::about("timestamp.column.name", "This mode needs timestamp.column.name"));
        }
        Ok(())
    }

    pub fn is_bulk(&self) -> bool {
        !self.uses_timestamp && !self.uses_incrementing
    }

    /// Java's default, if the user has set it, asks for rows at once, and accepts that late ones are missed.
    pub fn accepts_late_rows(&self) -> bool {
        let key = "timestamp.delay.interval.ms";
        self.config.is_set(key) && self.config.integer(key) == 0
    }

    /// Whether the user has chosen the types of times. A time of day then has Connect's type, as in Java.
    pub fn has_granularity(&self) -> bool {
        self.config.is_set("timestamp.granularity")
    }

    /// Whether the user has asked for Connect's types of milliseconds.
    pub fn accepts_cut_times(&self) -> bool {
        self.has_granularity() && matches!(self.rules.granularity, Granularity::Logical)
    }

    /// Whether the driver's parameter asks for null in place of MySQL's zero dates.
    pub fn accepts_zero_dates(&self) -> bool {
        let name = "zeroDateTimeBehavior";
        let in_url = self.config.string("connection.url").split_once(name).map(|(_, rest)| rest);
        let in_key = self.config.originals().get(&format!("connection.{name}")).map(String::as_str);
        let value = in_key.or(in_url).unwrap_or_default().trim_start_matches('=');
        value.to_ascii_lowercase().starts_with("convert")
    }

    /// The query for all rows of the table, or the user's query.
    pub fn base_query(&self, table: Option<&TableName>) -> String {
        match table {
            Some(table) => format!("SELECT * FROM {}", table.quoted(self.address.dialect())),
            None => self.query.clone().unwrap_or_default(),
        }
    }

    /// `None` asks for the column that the database numbers.
    pub fn incrementing_column(&self, table: Option<&TableName>) -> Option<&str> {
        let mapped = mapped(&self.incrementing_columns, table).and_then(<[_]>::first);
        mapped.map(String::as_str).or(keys::text(&self.config, "incrementing.column.name"))
    }

    pub fn timestamp_columns(&self, table: Option<&TableName>) -> &[String] {
        mapped(&self.timestamp_columns, table).unwrap_or(self.config.list("timestamp.column.name"))
    }
}

/// Whether the pattern matches the table's name, with or without its first parts.
pub fn matches(pattern: &Regex, table: &TableName) -> bool {
    table.spellings().any(|name| pattern.matches(&name.to_string()).unwrap_or(false))
}

/// The number of rows, if the suffix of the queries is nothing but a limit.
pub fn row_limit(suffix: &str) -> Option<NonZeroU64> {
    let suffix = suffix.trim_end().trim_end_matches(';').to_ascii_lowercase();
    match suffix.split_whitespace().collect::<Vec<_>>()[..] {
        ["limit", rows] | ["fetch", "first" | "next", rows, "row" | "rows", "only"] => rows.parse().ok(),
        _ => None,
    }
}

fn mapped<'a>(mapping: &'a [(Regex, Vec<String>)], table: Option<&TableName>) -> Option<&'a [String]> {
    let entry = mapping.iter().find(|(pattern, _)| table.is_none_or(|table| matches(pattern, table)));
    entry.map(|(_, columns)| columns.as_slice())
}

fn regex(key: &str, pattern: &str) -> Result<Regex, ConfigError> {
    Regex::new(pattern).map_err(|why| ConfigError::invalid(key, pattern, why))
}

fn mapping(config: &Config, key: &str) -> Result<Vec<(Regex, Vec<String>)>, ConfigError> {
    let entry = |item: &String| {
        let wrong = || ConfigError::invalid(key, item, "Write a regular expression, a colon, and the column");
        let (pattern, columns) = item.rsplit_once(':').ok_or_else(wrong)?;
        let columns = columns.trim_matches(['[', ']', ' ']).split('|').map(|column| column.trim().to_owned());
        Ok((regex(key, pattern.trim())?, columns.collect()))
    };
    config.list(key).iter().map(entry).collect()
}

fn numeric_mapping(config: &Config) -> NumericMapping {
    match config.string("numeric.mapping").to_ascii_lowercase().as_str() {
        "precision_only" => NumericMapping::PrecisionOnly,
        "best_fit" => NumericMapping::BestFit,
        "best_fit_eager_double" => NumericMapping::EagerDouble,
        _ if !config.is_set("numeric.mapping") && config.boolean("numeric.precision.mapping") => {
            NumericMapping::PrecisionOnly
        }
        _ => NumericMapping::None,
    }
}

fn granularity(config: &Config) -> Granularity {
    let name = config.string("timestamp.granularity").to_ascii_lowercase();
    let per_micro = if name.starts_with("nanos") { 1000 } else { 1 };
    match name.split_once('_').unwrap_or_default().1 {
        "long" => Granularity::Long { per_micro },
        "string" => Granularity::Digits { per_micro },
        "iso_datetime_string" => Granularity::Iso { has_nanos: per_micro > 1 },
        _ => Granularity::Logical,
    }
}
