//! A sink takes records from the worker and writes them to another system. The consumer group divides the partitions
//! among its tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{
    BARNABAS_VERSION, Config, ConfigDef, ConfigError, ConnectorContext, Properties, Result, SinkContext,
    SinkRecord, TopicPartition,
};

/// For each partition, the offset of the next record to read.
pub type SinkOffsets = BTreeMap<TopicPartition, i64>;

/// The offsets that a user wants to set. `None` deletes the partition's offset.
pub type SinkOffsetChanges = BTreeMap<TopicPartition, Option<i64>>;

/// Describes a sink and configures its tasks. One instance runs in the cluster.
pub trait SinkConnector: Default + 'static {
    /// The name that users write as `connector.class`.
    const CLASS: &'static str;
    /// The `task.class` in the config topic. A JVM worker in the same cluster loads the class of this name.
    const TASK_CLASS: &'static str = Self::CLASS;
    /// The version in `/connector-plugins` and in the status.
    const VERSION: &'static str = BARNABAS_VERSION;

    /// The type that writes.
    type Task: SinkTask;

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

    /// Checks the offsets that a user sets while the connector is stopped. An error refuses them. Returns true if the
    /// connector has checked them, and has also changed any offsets that it keeps in the other system.
    async fn alter_offsets(_config: &Config, _offsets: &SinkOffsetChanges) -> Result<bool> {
        Ok(false)
    }

    /// Starts the connector.
    async fn start(&mut self, _config: &Config, _context: ConnectorContext) -> Result<()> {
        Ok(())
    }

    /// The whole configuration of each task. The default is `tasks_max` copies of the connector's.
    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        Ok(vec![config.originals().clone(); tasks_max])
    }

    /// The last call, also after a failed start.
    async fn stop(&mut self) {}
}

/// Writes records. The worker makes one call at a time, and serves the context's requests after each.
pub trait SinkTask: Sized + 'static {
    /// Starts the task. It has no partitions yet.
    async fn start(config: Config, context: SinkContext) -> Result<Self>;

    /// The task gets these partitions. A sink that keeps its own offsets calls [`SinkContext::seek`] here.
    async fn open(&mut self, _partitions: &[TopicPartition]) -> Result<()> {
        Ok(())
    }

    /// Writes or buffers records. They are in order within a partition. After a retriable error the worker waits and
    /// gives the same records again.
    async fn put(&mut self, records: &[SinkRecord]) -> Result<()>;

    /// Makes everything that was put durable.
    async fn flush(&mut self) -> Result<()> {
        Ok(())
    }

    /// Returns the offsets that are safe to commit. `current` stands after everything that was put. Partitions that the
    /// answer leaves out are not committed. After an error the worker rewinds to the last committed offsets.
    async fn pre_commit(&mut self, current: SinkOffsets) -> Result<SinkOffsets> {
        self.flush().await?;
        Ok(current)
    }

    /// How often the worker calls [`SinkTask::tick`]. The worker asks once, after the start.
    fn tick_interval(&self) -> Option<Duration> {
        None
    }

    /// Time has passed, with or without records. A sink that rotates files by the clock does it here.
    async fn tick(&mut self) -> Result<()> {
        Ok(())
    }

    /// The task loses these partitions. `pre_commit` came first, unless the group has already given them away.
    async fn close(&mut self, _partitions: &[TopicPartition]) -> Result<()> {
        Ok(())
    }

    /// The last call, also after an error.
    async fn stop(&mut self) {}
}
