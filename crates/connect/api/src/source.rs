//! A source reads another system and gives records to the worker. Its connector divides the work among tasks.

use std::collections::BTreeMap;

use crate::{
    BARNABAS_VERSION, Config, ConfigDef, ConfigError, ConnectorContext, Health, Position, Properties, Record,
    RecordMetadata, Result, SourceContext, SourceOffset, SourcePartition, SourceRecord,
};

/// The offsets that a user wants to set. `None` deletes the partition's offset.
pub type SourceOffsetChanges = BTreeMap<SourcePartition, Option<SourceOffset>>;

/// Describes a source and divides its work. One instance runs in the cluster.
pub trait SourceConnector: Default + 'static {
    /// The name that users write as `connector.class`.
    const CLASS: &'static str;
    /// The `task.class` in the config topic. A JVM worker in the same cluster loads the class of this name.
    const TASK_CLASS: &'static str = Self::CLASS;
    /// The version in `/connector-plugins` and in the status.
    const VERSION: &'static str = BARNABAS_VERSION;

    /// The type that reads.
    type Task: SourceTask;

    /// The connector's keys.
    fn config_def() -> ConfigDef;

    /// The keys of a task's configuration.
    fn task_config_def() -> ConfigDef {
        Self::config_def()
    }

    /// Checks what `config_def` cannot, such as a login. It is called only if every key is valid by itself.
    async fn validate(_config: &Config) -> Vec<ConfigError> {
        Vec::new()
    }

    /// What is valid but probably not what the user wants, such as an include list that matches nothing. It is called
    /// only if `validate` has found no error. They never refuse a configuration, and do not reach the status.
    async fn validation_warnings(_config: &Config) -> Vec<String> {
        Vec::new()
    }

    /// Connects to the other system and authenticates, because a user has asked for a test. It changes nothing there, and
    /// does not disturb running tasks. Returns a sentence on what has worked, or `None` if the connector has no test. It is
    /// called only if `validate` has found no error, and is dropped after a timeout.
    async fn test_connection(_config: &Config) -> Result<Option<String>> {
        Ok(None)
    }

    /// Whether the offsets of the tasks are exact enough for exactly-once delivery. `None`: the connector cannot tell.
    fn supports_exactly_once(_config: &Config) -> Option<bool> {
        None
    }

    /// Whether the tasks end transactions themselves, as `transaction.boundary=connector` needs.
    fn can_define_transactions(_config: &Config) -> bool {
        false
    }

    /// Checks the offsets that a user sets while the connector is stopped. An error refuses them. Returns true if the
    /// connector has checked them, and has also changed any offsets that it keeps in the other system.
    async fn alter_offsets(_config: &Config, _offsets: &SourceOffsetChanges) -> Result<bool> {
        Ok(false)
    }

    /// Comes before the start. Keep `health` to show warnings in the status of the connector itself.
    fn report_to(&mut self, _health: Health) {}

    /// Starts the connector. To watch the other system, spawn a local task that calls
    /// [`ConnectorContext::request_task_reconfiguration`].
    async fn start(&mut self, _config: &Config, _context: ConnectorContext) -> Result<()> {
        Ok(())
    }

    /// The whole configuration of each task, at most `tasks_max` of them. The default is one task with the connector's.
    async fn task_configs(&mut self, config: &Config, _tasks_max: usize) -> Result<Vec<Properties>> {
        Ok(vec![config.originals().clone()])
    }

    /// The last call, also after a failed start.
    async fn stop(&mut self) {}
}

/// The fate of one polled record.
#[derive(Clone, Copy, Debug)]
pub struct Acknowledgement<'a> {
    /// The record's position in the source.
    pub position: Option<&'a Position>,
    /// Where Kafka has the record. `None` if it had only an offset, or was filtered, skipped or aborted.
    pub metadata: Option<RecordMetadata>,
}

/// Reads records. The worker makes one call at a time.
pub trait SourceTask: Sized + 'static {
    /// Set this to get [`SourceTask::acknowledged`] called. It costs the worker some work for each record.
    const WANTS_ACKNOWLEDGEMENTS: bool = false;

    /// Starts the task. `context.offsets` tells where to resume.
    async fn start(config: Config, context: SourceContext) -> Result<Self>;

    /// The next records. If there are none, wait for up to about a second and return an empty batch: the worker makes
    /// its other calls between polls. After a retriable error it polls again.
    ///
    /// The worker drops an unfinished poll only to stop the task, and never polls after that.
    async fn poll(&mut self) -> Result<Vec<SourceRecord>>;

    /// A hash of the row that a record of the last poll is a version of. Records with the same hash go to the same
    /// partition, and so keep their order, unless they get a key or a partition. It must not change at a restart.
    fn row_hash(&self, _record: &Record) -> Option<u32> {
        None
    }

    /// Kafka has acknowledged a record, or the worker has dropped it. Records of one target partition come in order.
    fn acknowledged(&mut self, _acknowledgement: Acknowledgement<'_>) {}

    /// The worker has stored these offsets, so the other system may forget what comes before them. It is called after
    /// each commit, also if no offset has moved. An error is logged and does not fail the task.
    async fn committed(&mut self, _positions: &[Position]) -> Result<()> {
        Ok(())
    }

    /// The last call, also after an error.
    async fn stop(&mut self) {}
}
