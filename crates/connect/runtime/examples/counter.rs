//! A worker with a source of its own, which counts, and goes on where it stopped.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use connect::api::{
    Config, ConfigDef, Key, Record, Result, SourceConnector, SourceContext, SourceOffset, SourcePartition,
    SourceRecord, SourceTask,
};

#[derive(Default)]
pub struct Counter;

impl SourceConnector for Counter {
    const CLASS: &str = "com.example.CounterConnector";
    type Task = Counting;

    fn config_def() -> ConfigDef {
        ConfigDef::new()
            .key(Key::string("topic").non_empty().high().doc("The topic of the numbers."))
            .key(Key::long("pause.ms").default(1000).between(1, 1000).doc("The time between two numbers."))
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }
}

pub struct Counting {
    topic: Arc<str>,
    pause: Duration,
    partition: SourcePartition,
    last: i64,
}

impl SourceTask for Counting {
    async fn start(config: Config, context: SourceContext) -> Result<Counting> {
        let partition = SourcePartition::new([("topic", config.string("topic"))]);
        let stored = context.offsets.get(&partition).await?;
        Ok(Counting {
            topic: config.string("topic").into(),
            pause: Duration::from_millis(config.integer("pause.ms").unsigned_abs()),
            partition,
            last: stored.and_then(|offset| offset.get_i64("last")).unwrap_or(0),
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        tokio::time::sleep(self.pause).await;
        self.last += 1;
        let record = Record::new(self.topic.clone(), self.last);
        Ok(vec![record.at(&self.partition, SourceOffset::number("last", self.last))])
    }
}

fn main() -> ExitCode {
    connect::main(|plugins| plugins.add_source::<Counter>())
}
