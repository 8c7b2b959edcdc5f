//! What only Barnabas' own workers tell of each task: rates, the numbers of errors, and the last record that has failed.

use barnabas_schema_client::escape;
use gateway::TargetConnect;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// The figures of a task, since it has started on its worker.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Figures {
    pub connector: String,
    pub task: i32,
    pub records_out: u64,
    pub records_out_rate: f64,
    pub errors: u64,
    pub dead_letters: u64,
    pub restarts: u64,
    pub last_failure: Option<FailedRecord>,
}

/// The last record that a task could not process.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(default)]
pub struct FailedRecord {
    pub task: i32,
    time_ms: i64,
    /// Such as `VALUE_CONVERTER`.
    stage: String,
    pub error: String,
    /// The place of a sink's record.
    topic: Option<String>,
    partition: Option<i32>,
    offset: Option<i64>,
    /// The place of a source's record, as JSON.
    #[serde(deserialize_with = "json_text")]
    source_partition: Option<String>,
    #[serde(deserialize_with = "json_text")]
    source_offset: Option<String>,
    /// The start of the key, if the connector has `errors.log.include.messages=true`.
    key: Option<String>,
    value: Option<String>,
}

/// JSON stays text, so that its numbers keep all digits in a browser.
fn json_text<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(Option::<Value>::deserialize(deserializer)?.map(|json| json.to_string()))
}

/// The figures of the tasks of one connector or of all, sorted by connector. Java's workers tell none.
pub async fn read(connect: &TargetConnect, connector: Option<&str>) -> Vec<Figures> {
    #[derive(Default, Deserialize)]
    struct Metrics {
        tasks: Vec<Figures>,
    }
    let query = connector.map(|name| format!("?connector={}", escape(name))).unwrap_or_default();
    let Metrics { mut tasks } = connect.get(&format!("/barnabas/metrics{query}")).await.unwrap_or_default();
    tasks.sort_by(|a, b| a.connector.cmp(&b.connector));
    tasks
}
