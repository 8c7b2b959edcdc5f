//! A source whose tasks count upwards, and which shows the tests how many copies of a task run.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use connect_api::{
    Config, ConfigDef, Error, Health, Properties, Record, Result, SourceConnector, SourceContext,
    SourceOffset, SourcePartition, SourceRecord, SourceTask,
};

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Copies {
    pub started: u32,
    pub running: u32,
}

static COPIES: Mutex<BTreeMap<(String, u32), Copies>> = Mutex::new(BTreeMap::new());

pub fn copies(connector: &str, task: u32) -> Copies {
    COPIES.lock().unwrap().get(&(connector.to_owned(), task)).copied().unwrap_or_default()
}

/// What a connector's tasks meet.
#[derive(Clone, Copy, PartialEq)]
pub enum Trouble {
    None,
    OutageAtStart,
    Outage,
    Permanent,
}

static TROUBLES: Mutex<BTreeMap<String, Trouble>> = Mutex::new(BTreeMap::new());

pub fn set_trouble(connector: &str, trouble: Trouble) {
    TROUBLES.lock().unwrap().insert(connector.to_owned(), trouble);
}

fn trouble(connector: &str) -> Trouble {
    TROUBLES.lock().unwrap().get(connector).copied().unwrap_or(Trouble::None)
}

static HEALTHS: Mutex<BTreeMap<(String, u32), Health>> = Mutex::new(BTreeMap::new());

/// Lets a test warn for the latest run of a task.
pub fn health(connector: &str, task: u32) -> Health {
    HEALTHS.lock().unwrap()[&(connector.to_owned(), task)].clone()
}

#[derive(Default)]
pub struct Counter;

impl SourceConnector for Counter {
    const CLASS: &'static str = "Counter";
    type Task = CounterTask;

    fn config_def() -> ConfigDef {
        ConfigDef::new()
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        Ok(vec![config.originals().clone(); tasks_max])
    }
}

/// Writes `<task> <number>` to the topic that has the connector's name.
pub struct CounterTask {
    id: (String, u32),
    partition: SourcePartition,
    last: i64,
}

impl SourceTask for CounterTask {
    async fn start(_: Config, context: SourceContext) -> Result<CounterTask> {
        let partition = SourcePartition::new([("task", context.task)]);
        let last =
            context.offsets.get(&partition).await?.and_then(|offset| offset.get_i64("last")).unwrap_or(0);
        let id = (context.connector.to_string(), context.task);
        while trouble(&id.0) == Trouble::OutageAtStart {
            context.health().retrying("the server is starting");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        context.health().recovered();
        if trouble(&id.0) == Trouble::Outage {
            context.health().warn("version", "the server is old");
        }
        HEALTHS.lock().unwrap().insert(id.clone(), context.health().clone());
        let mut all = COPIES.lock().unwrap();
        let copies = all.entry(id.clone()).or_default();
        *copies = Copies { started: copies.started + 1, running: copies.running + 1 };
        Ok(CounterTask { id, partition, last })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        tokio::time::sleep(Duration::from_millis(100)).await;
        match trouble(&self.id.0) {
            Trouble::None | Trouble::OutageAtStart => {}
            Trouble::Outage => return Err(Error::retriable("the server is away")),
            Trouble::Permanent => return Err(Error::failed("the log has a gap").permanent()),
        }
        self.last += 1;
        let record = Record::new(self.id.0.as_str().into(), format!("{} {}", self.id.1, self.last).as_str());
        Ok(vec![record.at(&self.partition, SourceOffset::number("last", self.last))])
    }
}

impl Drop for CounterTask {
    fn drop(&mut self) {
        COPIES.lock().unwrap().entry(self.id.clone()).or_default().running -= 1;
    }
}
