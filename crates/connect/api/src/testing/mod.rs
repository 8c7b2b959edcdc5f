//! Runs a connector in a test, without a broker or a worker. The calls come in the order in which a worker makes them.
//!
//! Put the test into [`run`]. A [`SourceTest`] collects what the tasks poll; a [`SinkTest`] feeds a task from
//! partitions in memory. Both can crash their tasks and start them again from the committed offsets.

pub mod rules;
mod sink;
mod source;

use std::sync::{Arc, Mutex, PoisonError};

pub use sink::SinkTest;
pub use source::SourceTest;

use crate::erased::AnyConnector;
use crate::{Config, ConfigDef, ConnectorContext, Error, OffsetReader, Plugin, Properties, Result};

/// The name of a connector under test.
const NAME: &str = "test";

/// Runs a test as a worker runs a task: on this thread, with timers, sockets and `spawn_local`.
pub fn run<T>(test: impl Future<Output = T>) -> T {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a tokio runtime");
    tokio::task::LocalSet::new().block_on(&runtime, test)
}

/// A configuration from pairs.
pub fn properties(pairs: &[(&str, &str)]) -> Properties {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// Panics unless the text of a page contains [`ConfigDef::markdown`]. The message has the table to paste.
#[track_caller]
pub fn assert_documented(page: &str, config_def: &ConfigDef) {
    let table = config_def.markdown();
    assert!(page.contains(&table), "the page lacks this table:\n\n{table}");
}

/// What a connector has told its context.
#[derive(Default)]
struct Signals {
    wants_reconfiguration: bool,
    failure: Option<Error>,
}

/// A started connector.
struct Running {
    connector: Box<dyn AnyConnector>,
    config: Config,
    tasks_max: usize,
    signals: Arc<Mutex<Signals>>,
}

/// The [`validation_warnings`](crate::SourceConnector::validation_warnings) of a connector that has started.
async fn validation_warnings(plugin: &Plugin, config: &Config) -> Vec<String> {
    match plugin.source() {
        Some(class) => class.validation_warnings(config).await,
        None => plugin.sink().expect("the plugin is a connector").validation_warnings(config).await,
    }
}

impl Running {
    async fn start(
        plugin: &Plugin,
        pairs: &[(&str, &str)],
        offsets: Option<OffsetReader>,
    ) -> Result<Running> {
        let config = plugin.config_def().parse(&properties(&[&[("name", NAME)], pairs].concat()))?;
        let validation = plugin.source().map(|class| class.validate(&config));
        let validation = validation.or_else(|| plugin.sink().map(|class| class.validate(&config)));
        if let Some(error) = validation.expect("the plugin is a connector").await.into_iter().next() {
            return Err(error.into());
        }
        let signals = Arc::new(Mutex::new(Signals::default()));
        let (one, other) = (signals.clone(), signals.clone());
        let context = ConnectorContext {
            connector: NAME.into(),
            offsets,
            on_reconfiguration: Arc::new(move || lock(&one).wants_reconfiguration = true),
            on_failure: Arc::new(move |error| lock(&other).failure = Some(error)),
        };
        let mut connector = plugin.new_connector()?;
        connector.start(&config, context).await?;
        let tasks_max =
            config.originals().get("tasks.max").map_or(Ok(1), |text| text.parse()).map_err(Error::config)?;
        Ok(Running { connector, config, tasks_max, signals })
    }

    async fn task_configs(&mut self) -> Result<Vec<Properties>> {
        self.connector.task_configs(&self.config, self.tasks_max).await
    }

    /// Whether the connector has asked for new task configs since the last call, or the error that it has raised.
    fn wants_reconfiguration(&self) -> Result<bool> {
        let Signals { wants_reconfiguration, failure } = std::mem::take(&mut *lock(&self.signals));
        failure.map_or(Ok(wants_reconfiguration), Err)
    }
}

fn lock(signals: &Mutex<Signals>) -> std::sync::MutexGuard<'_, Signals> {
    signals.lock().unwrap_or_else(PoisonError::into_inner)
}
