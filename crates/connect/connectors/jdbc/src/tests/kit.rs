//! The test kit's rules, on SQLite.

use connect_api::Result;
use connect_api::testing::rules::{Input, Target, check_sink, check_source};
use connect_api::testing::{SinkTest, SourceTest, run};
use rusqlite::types::Value;

use super::File;
use crate::sink::DebeziumSink;
use crate::source::ConfluentSource;

impl Default for File {
    fn default() -> File {
        File::new("CREATE TABLE input (id INTEGER PRIMARY KEY, v TEXT)")
    }
}

impl Input for File {
    async fn start(&self) -> Result<SourceTest> {
        let config = [("mode", "incrementing"), ("poll.interval.ms", "1"), ("batch.max.rows", "4")];
        SourceTest::start::<ConfluentSource>(&self.config(&config)).await
    }

    async fn append(&self, texts: &[String]) {
        for text in texts {
            self.connection.execute("INSERT INTO input (v) VALUES (?)", [text]).unwrap();
        }
    }

    async fn clear(&self) {
        self.connection.execute_batch("DELETE FROM input").unwrap();
    }
}

impl Target for File {
    async fn start(&self) -> Result<SinkTest> {
        let config = [
            ("insert.mode", "upsert"),
            ("primary.key.mode", "record_key"),
            ("primary.key.fields", "id"),
            ("schema.evolution", "basic"),
            ("truncate.enabled", "true"),
        ];
        SinkTest::start::<DebeziumSink>(&self.config(&config)).await
    }

    async fn content(&self) -> String {
        let mut rows = Vec::new();
        for table in self.rows("SELECT name FROM sqlite_master WHERE type = 'table'") {
            let Value::Text(name) = &table[0] else { unreachable!() };
            rows.extend(self.rows(&format!("SELECT * FROM \"{name}\"")));
        }
        format!("{rows:?}")
    }
}

#[test]
fn the_source_and_the_sink_follow_the_rules() -> Result<()> {
    run(check_source::<File>())?;
    run(check_sink::<File>())
}
