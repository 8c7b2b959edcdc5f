//! Finds tables that share a topic by accident. A topic is never renamed, because its consumers know the name.

use std::collections::BTreeMap;

use crate::settings::text;
use crate::{Family, Settings, TableId, heartbeat, listing};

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
        if collisions.is_empty() {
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
