//! Finds tables that share a topic by accident. A topic is never renamed, because its consumers know the name.

use std::collections::BTreeMap;

use connect_api::{Loss, Result};

use crate::settings::text;
use crate::{Consent, Coverage, Family, Settings, Table, TableId, heartbeat, listing};

/// The offset's member with the owners of the topics in whose names characters are replaced.
const OWNERS: &str = "barnabas.topics";

/// The table that has first written to each topic.
#[derive(Default)]
pub(crate) struct TopicOwners(BTreeMap<String, String>);

impl TopicOwners {
    /// Refuses a table whose topic has the records of another one.
    pub fn claim(&mut self, settings: &Settings, table: &Table, coverage: &mut Coverage) -> Result<()> {
        let topic = table.topic().to_string();
        let name = table.id().quoted();
        let stored = coverage.member(OWNERS).unwrap_or_default();
        let mut stored: BTreeMap<String, String> = serde_json::from_str(stored).unwrap_or_default();
        let owner =
            self.0.entry(topic.clone()).or_insert_with(|| stored.get(&topic).unwrap_or(&name).clone());
        // The owner may have left the filters since.
        if *owner != name && TableId::parse(owner).is_some_and(|owner| settings.captures(&owner)) {
            return settings.check(
                Consent::Listed(Loss::NameCollision),
                format_args!("{owner} and {name} share the topic {topic}, so their rows would replace each other"),
                "capture one of them with another connector, or set \
                 topic.naming.strategy=io.debezium.schema.DefaultUnicodeTopicNamingStrategy and take a new snapshot",
            );
        }
        owner.clone_from(&name);
        // Other names rarely collide, and all of them would make the offset large.
        if !topic.contains(&table.id().name) || !topic.contains(&table.id().namespace) {
            stored.insert(topic, name);
            coverage.set_member(OWNERS, Some(&serde_json::json!(stored).to_string()));
        }
        Ok(())
    }
}

impl Settings {
    /// A warning if two of these tables, or a table and the connector's other records, get the same topic. Tables that
    /// are not captured do not count.
    pub fn shared_topics<'a>(&self, tables: impl IntoIterator<Item = &'a TableId>) -> Option<String> {
        let captured = tables.into_iter().filter(|table| self.captures(table));
        let topics = captured.map(|table| (self.table_topic(table).to_string(), table.quoted()));
        // With this strategy, a schema's name alone is its subject in the registry.
        let names_subjects =
            self.config.originals().values().any(|value| value.ends_with(".RecordNameStrategy"));
        let mut by_topic = BTreeMap::new();
        let mut by_schema = BTreeMap::new();
        let mut collisions = Vec::new();
        for (topic, content) in self.other_topics() {
            by_topic.insert(topic.replace('.', "_"), (topic, content.to_owned()));
        }
        for (topic, table) in topics {
            let same_schema = by_schema.insert(self.schema_name(&topic), table.clone());
            let same_topic = by_topic.insert(topic.replace('.', "_"), (topic.clone(), table.clone()));
            collisions.push(match (same_topic, same_schema) {
                (Some((same, other)), _) if same == topic => format!("{other} and {table} share the topic {topic}"),
                (Some((similar, other)), _) => {
                    format!("{other} and {table} need the topics {similar} and {topic}, of which Kafka allows only one")
                }
                (None, Some(other)) if names_subjects => format!("{other} and {table} share the names of their schemas"),
                (None, _) => continue,
            });
        }
        if collisions.is_empty() || self.accepts(Loss::NameCollision) {
            return None;
        }
        Some(format!(
            "Names collide: {}. Compaction or a sink may replace the rows of one table with those of another. Capture \
             one of them with another connector, or set \
             topic.naming.strategy=io.debezium.schema.DefaultUnicodeTopicNamingStrategy and take a new snapshot. That \
             strategy also renames topics with an underscore, and names are still cut to 249 characters.",
            listing(&collisions)
        ))
    }

    /// The topics that the connector uses beside those of tables, and their content.
    fn other_topics(&self) -> Vec<(String, &'static str)> {
        let config = &self.config;
        let mut topics = Vec::new();
        if config.integer("heartbeat.interval.ms") > 0 {
            topics.push((heartbeat::topic(self), "the heartbeats"));
        }
        if config.boolean("provide.transaction.metadata") {
            topics.push((
                self.topic(config.string("topic.transaction")).to_string(),
                "the transaction metadata",
            ));
        }
        let mut keys = vec![
            ("notification.sink.topic.name", "the notifications"),
            ("signal.kafka.topic", "the signals"),
        ];
        if self.family == Family::MySql {
            keys.push(("schema.history.internal.kafka.topic", "the schema history"));
        }
        for (key, content) in keys {
            topics.extend(text(config, key).map(|topic| (topic.to_owned(), content)));
        }
        topics
    }
}
