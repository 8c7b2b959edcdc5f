//! How records become documents, and the keys that Confluent's class and Aiven's share.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{AcceptedLosses, Config, ConfigDef, ConfigError, Error, Key, Loss, Names, Result};

use crate::delivery::Behavior;
use crate::keys::{choice, chosen_word, count, group, list, number, secret, switch, text, word};
use crate::tombstones;

const INDEX_BYTES_MAX: usize = 255;
const ON_CONFLICT: &str = "behavior.on.version.conflict";
const INDEX_MAP: &str = "topic.index.map";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Id {
    Key,
    /// `topic+partition+offset`
    Coordinates,
    /// The server chooses.
    None,
}

pub enum Naming {
    /// Text in which `${topic}` stands for the topic.
    Pattern(String),
    /// For each topic, an index, an alias or a data stream that the user has created.
    Existing(BTreeMap<String, String>),
}

pub struct Stream {
    pub time_field: String,
    /// The first of these fields that a record has gives the time. If it has none, the record's timestamp does.
    pub time_sources: Vec<String>,
    /// The name of the index template that is created if it is missing. `${stream}` stands for the stream.
    pub template: Option<String>,
}

/// Whether a key such as `key.ignore` holds for a topic.
pub struct Topics(bool, Vec<String>);

impl Topics {
    fn read(config: &Config, key: &str) -> Topics {
        Topics(config.boolean(key), config.list(&format!("topic.{key}")).to_vec())
    }

    pub fn contains(&self, topic: &str) -> bool {
        self.0 || self.1.iter().any(|listed| listed == topic)
    }
}

pub struct Settings {
    pub naming: Naming,
    /// The indices of some topics, in place of those that `naming` gives.
    renamed: BTreeMap<String, String>,
    pub stream: Option<Stream>,
    pub ignores_key: Topics,
    /// The id in the topics of `ignores_key`.
    pub id_without_key: Id,
    /// The id in the other topics.
    pub id_with_key: Id,
    pub ignores_schema: Topics,
    pub has_compact_maps: bool,
    pub upserts: bool,
    pub version_header: Option<String>,
    /// `behavior.on.null.values`. `None` if it is unset, and its default would skip deletes.
    pub on_null: Option<String>,
    pub on_invalid: Behavior,
    pub on_malformed: Behavior,
    /// `behavior.on.version.conflict`
    pub on_conflict: String,
    /// Whether the user has set that key to something other than `fail`.
    pub accepts_conflicts: bool,
    pub accepted_losses: AcceptedLosses,
    pub actions_max: usize,
    pub bytes_max: usize,
}

impl Settings {
    /// Reads the shared keys. The rest is as for plain indices.
    pub fn new(config: &Config) -> Settings {
        Settings {
            naming: Naming::Pattern("${topic}".to_owned()),
            renamed: BTreeMap::new(),
            stream: None,
            ignores_key: Topics::read(config, "key.ignore"),
            id_without_key: Id::Coordinates,
            id_with_key: Id::Key,
            ignores_schema: Topics::read(config, "schema.ignore"),
            has_compact_maps: config.boolean("compact.map.entries"),
            upserts: false,
            version_header: None,
            on_null: Some(word(config, tombstones::KEY))
                .filter(|word| word != "ignore" || config.is_set(tombstones::KEY)),
            on_invalid: if config.boolean("drop.invalid.message") { Behavior::Warn } else { Behavior::Fail },
            on_malformed: Behavior::of(&word(config, "behavior.on.malformed.documents")),
            on_conflict: word(config, ON_CONFLICT),
            accepts_conflicts: chosen_word(config, ON_CONFLICT).is_some_and(|word| word != "fail"),
            accepted_losses: AcceptedLosses::of(config.originals()),
            actions_max: count(config, "batch.size"),
            bytes_max: count(config, "bulk.size.bytes"),
        }
    }

    /// Refuses an upsert, named in `key`, that cannot work.
    pub fn check_upsert(&self, key: &str) -> Result<(), ConfigError> {
        let reason = match self.upserts {
            true if self.stream.is_some() => "A data stream only appends documents",
            true if self.id_without_key == Id::None => "An upsert needs the id of its document",
            _ => return Ok(()),
        };
        Err(ConfigError::about(key, format!("{reason}. Set {key}=insert.")))
    }

    /// Call it when `naming` and `stream` are set.
    pub fn read_index_map(&mut self, config: &Config) -> Result<(), ConfigError> {
        self.renamed = pairs(config, INDEX_MAP)?;
        if !self.renamed.is_empty() && (self.stream.is_some() || matches!(self.naming, Naming::Existing(_))) {
            let text = format!(
                "{INDEX_MAP} names only plain indices. Remove it when you use data streams and existing resources."
            );
            return Err(ConfigError::about(INDEX_MAP, text));
        }
        Ok(())
    }

    /// Lets the listed topics claim their indices, because two tasks would each see only one of two topics. Returns the
    /// collisions.
    pub fn claim_listed(&self, config: &Config, indices: &mut Names) -> Vec<String> {
        let topics = listed_topics(config).into_iter().flatten();
        topics
            .filter_map(|topic| self.collision(indices, topic, &self.index_of(topic).unwrap_or_default()))
            .map(|error| error.to_string())
            .collect()
    }

    /// About an old key, and topics that a key names and the sink does not read.
    pub fn notes(&self, config: &Config) -> Vec<String> {
        let mut warnings = Vec::new();
        if !self.renamed.is_empty() {
            warnings.push(format!(
                "{INDEX_MAP} is an old key. It works, and the transform RegexRouter replaces it."
            ));
        }
        let Some(read) = listed_topics(config) else { return warnings };
        let renamed: Vec<String> = self.renamed.keys().cloned().collect();
        for (key, topics) in [
            (INDEX_MAP, &renamed),
            ("topic.key.ignore", &self.ignores_key.1),
            ("topic.schema.ignore", &self.ignores_schema.1),
        ] {
            for topic in topics.iter().filter(|topic| !read.contains(topic.as_str())) {
                warnings.push(format!(
                    "{key} has {topic:?}, which is not in topics, so that entry has no effect."
                ));
            }
        }
        warnings
    }

    /// The refusal if another topic has the same index only because of [`index_name`], and both have keys as ids.
    pub fn collision(&self, indices: &mut Names, topic: &str, index: &str) -> Option<Error> {
        let is_derived = matches!(&self.naming, Naming::Pattern(pattern) if pattern.contains("${topic}"));
        if !is_derived
            || self.accepted_losses.contains(Loss::NameCollision)
            || self.id_of(topic) != Id::Key
            || self.renamed.contains_key(topic)
        {
            return None;
        }
        let other = indices.claim(index, topic)?;
        Some(Loss::NameCollision.refusal(
            format_args!("The topics {other} and {topic} share the index '{index}', where documents with the same id replace each other"),
            "give them different names with the transform RegexRouter",
        ))
    }

    pub fn index_of(&self, topic: &str) -> Result<String> {
        if let Some(index) = self.renamed.get(topic) {
            return Ok(index_name(index));
        }
        match &self.naming {
            Naming::Pattern(pattern) => Ok(index_name(&pattern.replace("${topic}", topic))),
            Naming::Existing(names) => names.get(topic).cloned().ok_or_else(|| {
                Error::failed(format_args!(
                    "The mapping of topics to resources lacks the topic '{topic}'. Add it."
                ))
            }),
        }
    }
}

/// The topics of the sink's records, if the config tells them.
fn listed_topics(config: &Config) -> Option<BTreeSet<&str>> {
    let topics = config.originals().get("topics")?.trim();
    // A transform may give a record any topic.
    (!topics.is_empty() && !config.is_set("transforms")).then(|| topics.split(',').map(str::trim).collect())
}

/// The name that both originals make of a topic.
pub fn index_name(topic: &str) -> String {
    let mut name = topic.to_lowercase().replace(':', "_");
    name.truncate(name.floor_char_boundary(INDEX_BYTES_MAX));
    match name.strip_prefix(['-', '_', '+']).unwrap_or(&name) {
        "." => "dot".to_owned(),
        ".." => "dotdot".to_owned(),
        name => name.to_owned(),
    }
}

/// Reads the `topic:resource` pairs in `key`. They are needed unless `usage_key` has its default.
pub fn existing(
    config: &Config,
    usage_key: &str,
    is_used: bool,
    key: &str,
) -> Result<Option<Naming>, ConfigError> {
    let names = pairs(config, key)?;
    if is_used == names.is_empty() {
        return Err(ConfigError::about(key, format!("Set both {usage_key} and {key}, or neither.")));
    }
    Ok(is_used.then_some(Naming::Existing(names)))
}

fn pairs(config: &Config, key: &str) -> Result<BTreeMap<String, String>, ConfigError> {
    let mut names = BTreeMap::new();
    for item in config.list(key) {
        let pair = item.split_once(':').map(|(topic, name)| (topic.trim(), name.trim()));
        let pair = pair.filter(|(topic, name)| !topic.is_empty() && !["", ".", ".."].contains(name));
        if pair.is_none_or(|(topic, name)| names.insert(topic.to_owned(), name.to_owned()).is_some()) {
            return Err(ConfigError::invalid(key, item, "write topic:resource, once for each topic"));
        }
    }
    Ok(names)
}

pub fn connection_keys() -> ConfigDef {
    let keys = vec![
        Key::list("connection.url")
            .items(&[], false)
            .high()
            .doc("The nodes. The task moves to the next when one fails."),
        text("connection.username", "The user for basic authentication."),
        secret("connection.password", "The password of that user."),
        secret("connection.api.key", "An API key in its encoded form, instead of a user."),
        switch("connection.compression", false, "Compresses requests with gzip."),
        number("connection.timeout.ms", 1000, 1, "The timeout for a connection."),
        number("read.timeout.ms", 3000, 1, "The read timeout."),
        number("max.connection.idle.time.ms", 60_000, -1, "How long an unused connection is kept."),
        number("batch.size", 2000, 1, "The most records in one request."),
        number(
            "bulk.size.bytes",
            5 << 20,
            -1,
            "The most bytes in a request of several records. -1 is no limit.",
        ),
        number(
            "max.retries",
            5,
            0,
            "How often a request without any success is retried before the task fails.",
        ),
        number("retry.backoff.ms", 100, 0, "The initial backoff before a retry. It doubles, up to a minute."),
    ];
    group(ConfigDef::new(), "Connection", keys).without_effect(
        &["linger.ms", "max.in.flight.requests", "max.buffered.records", "flush.synchronously"],
        "A task writes each poll at once, one request at a time.",
    )
}

pub fn document_keys(definition: ConfigDef) -> ConfigDef {
    let keys = vec![
        switch("key.ignore", false, "Makes the id `topic+partition+offset` instead of the record's key.")
            .high(),
        list("topic.key.ignore", "The topics for which `key.ignore` is true."),
        list(INDEX_MAP, "`topic:index` for the topics whose index has another name. An old key."),
        switch("schema.ignore", false, "Creates no mapping from the schema."),
        list("topic.schema.ignore", "The topics for which `schema.ignore` is true."),
        switch(
            "compact.map.entries",
            true,
            "Writes a map with string keys as an object, not as a list of entries.",
        ),
        switch("drop.invalid.message", false, "Skips a record that has no usable key, version or value."),
        choice(
            "behavior.on.malformed.documents",
            &["fail", "warn", "ignore", "report"],
            "For a document that the server refuses: `fail`, `warn`, `ignore` or `report`.",
        ),
    ];
    group(definition, "Documents", keys)
        .without_effect(&["type.name"], "Indices have had no types since Elasticsearch 7.")
}
