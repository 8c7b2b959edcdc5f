//! Connectors and tasks as the worker holds them: behind `dyn`, with boxed futures. Authors of plugins never see these.
//! Each method is documented on the trait that it wraps.

use std::marker::PhantomData;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use crate::{
    Acknowledgement, Config, ConfigError, ConnectorContext, Health, Position, Properties, Record, Result,
    SinkConnector, SinkContext, SinkOffsetChanges, SinkOffsets, SinkRecord, SinkTask, SourceConnector,
    SourceContext, SourceOffsetChanges, SourceRecord, SourceTask, TopicPartition,
};

/// A call that is under way.
pub type Call<'a, T> = LocalBoxFuture<'a, Result<T>>;

/// The type of a [`SourceConnector`]: what needs no running instance.
pub trait SourceClass: Send + Sync {
    /// The `task.class` in task configs.
    fn task_class(&self) -> &'static str;
    /// A connector that is not started.
    fn new_connector(&self) -> Box<dyn AnyConnector>;
    /// Parses a task's configuration and starts the task.
    fn start_task(
        &self,
        config: &Properties,
        context: SourceContext,
    ) -> Call<'static, Box<dyn AnySourceTask>>;
    /// [`SourceConnector::validate`]
    fn validate<'a>(&self, config: &'a Config) -> LocalBoxFuture<'a, Vec<ConfigError>>;
    /// [`SourceConnector::validation_warnings`]
    fn validation_warnings<'a>(&self, _config: &'a Config) -> LocalBoxFuture<'a, Vec<String>> {
        Box::pin(async { Vec::new() })
    }
    /// [`SourceConnector::supports_exactly_once`]
    fn supports_exactly_once(&self, config: &Config) -> Option<bool>;
    /// [`SourceConnector::can_define_transactions`]
    fn can_define_transactions(&self, config: &Config) -> bool;
    /// [`SourceConnector::test_connection`]
    fn test_connection<'a>(&self, _config: &'a Config) -> Call<'a, Option<String>> {
        Box::pin(async { Ok(None) })
    }
    /// [`SourceConnector::alter_offsets`]
    fn alter_offsets<'a>(&self, config: &'a Config, offsets: &'a SourceOffsetChanges) -> Call<'a, bool>;
}

/// The type of a [`SinkConnector`]: what needs no running instance.
pub trait SinkClass: Send + Sync {
    /// The `task.class` in task configs.
    fn task_class(&self) -> &'static str;
    /// A connector that is not started.
    fn new_connector(&self) -> Box<dyn AnyConnector>;
    /// Parses a task's configuration and starts the task.
    fn start_task(&self, config: &Properties, context: SinkContext) -> Call<'static, Box<dyn AnySinkTask>>;
    /// [`SinkConnector::validate`]
    fn validate<'a>(&self, config: &'a Config) -> LocalBoxFuture<'a, Vec<ConfigError>>;
    /// [`SinkConnector::validation_warnings`]
    fn validation_warnings<'a>(&self, _config: &'a Config) -> LocalBoxFuture<'a, Vec<String>> {
        Box::pin(async { Vec::new() })
    }
    /// [`SinkConnector::test_connection`]
    fn test_connection<'a>(&self, _config: &'a Config) -> Call<'a, Option<String>> {
        Box::pin(async { Ok(None) })
    }
    /// [`SinkConnector::alter_offsets`]
    fn alter_offsets<'a>(&self, config: &'a Config, offsets: &'a SinkOffsetChanges) -> Call<'a, bool>;
}

/// An instance of a [`SourceConnector`] or a [`SinkConnector`].
pub trait AnyConnector {
    /// [`SourceConnector::report_to`]
    fn report_to(&mut self, _health: Health) {}
    /// [`SourceConnector::start`]
    fn start<'a>(&'a mut self, config: &'a Config, context: ConnectorContext) -> Call<'a, ()>;
    /// [`SourceConnector::task_configs`]. The worker adds `task.class`, and a sink's topics.
    fn task_configs<'a>(&'a mut self, config: &'a Config, tasks_max: usize) -> Call<'a, Vec<Properties>>;
    /// [`SourceConnector::stop`]
    fn stop(&mut self) -> LocalBoxFuture<'_, ()>;
}

/// A started [`SourceTask`].
pub trait AnySourceTask {
    /// [`SourceTask::WANTS_ACKNOWLEDGEMENTS`]
    fn wants_acknowledgements(&self) -> bool;
    /// [`SourceTask::poll`]
    fn poll(&mut self) -> Call<'_, Vec<SourceRecord>>;
    /// [`SourceTask::row_hash`]
    fn row_hash(&self, _record: &Record) -> Option<u32> {
        None
    }
    /// [`SourceTask::acknowledged`]
    fn acknowledged(&mut self, acknowledgement: Acknowledgement<'_>);
    /// [`SourceTask::committed`]
    fn committed<'a>(&'a mut self, positions: &'a [Position]) -> Call<'a, ()>;
    /// [`SourceTask::stop`]
    fn stop(&mut self) -> LocalBoxFuture<'_, ()>;
}

/// A started [`SinkTask`].
pub trait AnySinkTask {
    /// [`SinkTask::open`]
    fn open<'a>(&'a mut self, partitions: &'a [TopicPartition]) -> Call<'a, ()>;
    /// [`SinkTask::put`]
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> Call<'a, ()>;
    /// [`SinkTask::pre_commit`]
    fn pre_commit(&mut self, current: SinkOffsets) -> Call<'_, SinkOffsets>;
    /// [`SinkTask::tick_interval`]
    fn tick_interval(&self) -> Option<Duration>;
    /// [`SinkTask::tick`]
    fn tick(&mut self) -> Call<'_, ()>;
    /// [`SinkTask::close`]
    fn close<'a>(&'a mut self, partitions: &'a [TopicPartition]) -> Call<'a, ()>;
    /// [`SinkTask::stop`]
    fn stop(&mut self) -> LocalBoxFuture<'_, ()>;
}

pub(crate) struct Class<C>(pub PhantomData<fn() -> C>);

/// A source's connector or task.
struct Source<T>(T);

/// A sink's connector or task.
struct Sink<T>(T);

impl<C: SourceConnector> SourceClass for Class<C> {
    fn task_class(&self) -> &'static str {
        C::TASK_CLASS
    }

    fn new_connector(&self) -> Box<dyn AnyConnector> {
        Box::new(Source(C::default()))
    }

    fn start_task(
        &self,
        config: &Properties,
        context: SourceContext,
    ) -> Call<'static, Box<dyn AnySourceTask>> {
        let config = C::task_config_def().parse(config);
        Box::pin(async {
            Ok(Box::new(Source(C::Task::start(config?, context).await?)) as Box<dyn AnySourceTask>)
        })
    }

    fn validate<'a>(&self, config: &'a Config) -> LocalBoxFuture<'a, Vec<ConfigError>> {
        Box::pin(C::validate(config))
    }

    fn validation_warnings<'a>(&self, config: &'a Config) -> LocalBoxFuture<'a, Vec<String>> {
        Box::pin(C::validation_warnings(config))
    }

    fn test_connection<'a>(&self, config: &'a Config) -> Call<'a, Option<String>> {
        Box::pin(C::test_connection(config))
    }

    fn supports_exactly_once(&self, config: &Config) -> Option<bool> {
        C::supports_exactly_once(config)
    }

    fn can_define_transactions(&self, config: &Config) -> bool {
        C::can_define_transactions(config)
    }

    fn alter_offsets<'a>(&self, config: &'a Config, offsets: &'a SourceOffsetChanges) -> Call<'a, bool> {
        Box::pin(C::alter_offsets(config, offsets))
    }
}

impl<C: SinkConnector> SinkClass for Class<C> {
    fn task_class(&self) -> &'static str {
        C::TASK_CLASS
    }

    fn new_connector(&self) -> Box<dyn AnyConnector> {
        Box::new(Sink(C::default()))
    }

    fn start_task(&self, config: &Properties, context: SinkContext) -> Call<'static, Box<dyn AnySinkTask>> {
        let config = C::task_config_def().parse(config);
        Box::pin(async {
            Ok(Box::new(Sink(C::Task::start(config?, context).await?)) as Box<dyn AnySinkTask>)
        })
    }

    fn validate<'a>(&self, config: &'a Config) -> LocalBoxFuture<'a, Vec<ConfigError>> {
        Box::pin(C::validate(config))
    }

    fn validation_warnings<'a>(&self, config: &'a Config) -> LocalBoxFuture<'a, Vec<String>> {
        Box::pin(C::validation_warnings(config))
    }

    fn test_connection<'a>(&self, config: &'a Config) -> Call<'a, Option<String>> {
        Box::pin(C::test_connection(config))
    }

    fn alter_offsets<'a>(&self, config: &'a Config, offsets: &'a SinkOffsetChanges) -> Call<'a, bool> {
        Box::pin(C::alter_offsets(config, offsets))
    }
}

impl<C: SourceConnector> AnyConnector for Source<C> {
    fn report_to(&mut self, health: Health) {
        self.0.report_to(health);
    }

    fn start<'a>(&'a mut self, config: &'a Config, context: ConnectorContext) -> Call<'a, ()> {
        Box::pin(self.0.start(config, context))
    }

    fn task_configs<'a>(&'a mut self, config: &'a Config, tasks_max: usize) -> Call<'a, Vec<Properties>> {
        Box::pin(self.0.task_configs(config, tasks_max))
    }

    fn stop(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.0.stop())
    }
}

impl<C: SinkConnector> AnyConnector for Sink<C> {
    fn start<'a>(&'a mut self, config: &'a Config, context: ConnectorContext) -> Call<'a, ()> {
        Box::pin(self.0.start(config, context))
    }

    fn task_configs<'a>(&'a mut self, config: &'a Config, tasks_max: usize) -> Call<'a, Vec<Properties>> {
        Box::pin(self.0.task_configs(config, tasks_max))
    }

    fn stop(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.0.stop())
    }
}

impl<T: SourceTask> AnySourceTask for Source<T> {
    fn wants_acknowledgements(&self) -> bool {
        T::WANTS_ACKNOWLEDGEMENTS
    }

    fn poll(&mut self) -> Call<'_, Vec<SourceRecord>> {
        Box::pin(self.0.poll())
    }

    fn row_hash(&self, record: &Record) -> Option<u32> {
        self.0.row_hash(record)
    }

    fn acknowledged(&mut self, acknowledgement: Acknowledgement<'_>) {
        self.0.acknowledged(acknowledgement);
    }

    fn committed<'a>(&'a mut self, positions: &'a [Position]) -> Call<'a, ()> {
        Box::pin(self.0.committed(positions))
    }

    fn stop(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.0.stop())
    }
}

impl<T: SinkTask> AnySinkTask for Sink<T> {
    fn open<'a>(&'a mut self, partitions: &'a [TopicPartition]) -> Call<'a, ()> {
        Box::pin(self.0.open(partitions))
    }

    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> Call<'a, ()> {
        Box::pin(self.0.put(records))
    }

    fn pre_commit(&mut self, current: SinkOffsets) -> Call<'_, SinkOffsets> {
        Box::pin(self.0.pre_commit(current))
    }

    fn tick_interval(&self) -> Option<Duration> {
        self.0.tick_interval()
    }

    fn tick(&mut self) -> Call<'_, ()> {
        Box::pin(self.0.tick())
    }

    fn close<'a>(&'a mut self, partitions: &'a [TopicPartition]) -> Call<'a, ()> {
        Box::pin(self.0.close(partitions))
    }

    fn stop(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.0.stop())
    }
}
