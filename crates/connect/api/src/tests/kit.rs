//! The test kit with a sink that buffers, fails and reports. The example of the crate `connect` tests it with a source.

use std::cell::RefCell;

use crate::testing::{SinkTest, rules, run};
use crate::{
    Config, ConfigDef, Error, Record, Result, SinkConnector, SinkContext, SinkRecord, SinkTask,
    TopicPartition,
};

thread_local! {
    /// The other system, and whether it is down.
    static STORE: RefCell<(Vec<String>, bool)> = RefCell::default();
}

#[derive(Default)]
struct Store;

impl SinkConnector for Store {
    const CLASS: &str = "test.StoreConnector";
    type Task = Storing;

    fn config_def() -> ConfigDef {
        ConfigDef::new()
    }

    async fn validation_warnings(_: &Config) -> Vec<String> {
        vec!["the store is small".to_owned()]
    }
}

struct Storing {
    context: SinkContext,
    buffer: Vec<String>,
}

impl SinkTask for Storing {
    async fn start(_: Config, context: SinkContext) -> Result<Storing> {
        Ok(Storing { context, buffer: Vec::new() })
    }

    async fn open(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        partitions
            .iter()
            .filter(|one| &*one.topic == "late")
            .for_each(|one| self.context.seek(one.clone(), 1));
        Ok(())
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        if STORE.with_borrow(|store| store.1) {
            return Err(Error::retriable("down"));
        }
        for record in records {
            let value = &record.record.value.value;
            if value.as_struct().is_some() {
                self.buffer.push(value.to_string());
                continue;
            }
            match value.as_str() {
                Some(text) => self.buffer.push(text.to_owned()),
                None => {
                    self.context.health().warn("text", "a record had no text");
                    self.context.report(record, Error::data("no text"))?;
                }
            }
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<()> {
        STORE.with_borrow_mut(|store| store.0.append(&mut self.buffer));
        Ok(())
    }

    async fn tick(&mut self) -> Result<()> {
        self.context.request_commit();
        Ok(())
    }
}

#[test]
fn a_sink_gets_again_what_was_not_committed() -> Result<()> {
    let text = |topic: &str, text: &str| Record::new(topic.into(), text);
    run(async {
        let mut sink = SinkTest::start::<Store>(&[]).await?;
        sink.put([text("t", "a"), Record::new("t".into(), 5)]).await?;
        sink.tick().await?;
        assert_eq!((sink.committed("t", 0), sink.reported()[0].0.origin.offset), (Some(2), 1));
        sink.put([text("t", "b")]).await?;
        assert_eq!(sink.warnings(), ["a record had no text"]);
        sink.crash().await?;
        assert_eq!((sink.warnings().len(), sink.retry()), (0, None));
        assert_eq!(sink.validation_warnings().await, ["the store is small"]);
        STORE.with_borrow_mut(|store| store.1 = true);
        assert!(sink.put([text("late", "skipped"), text("late", "c")]).await.unwrap_err().is_retriable());
        STORE.with_borrow_mut(|store| store.1 = false);
        sink.deliver().await?;
        sink.stop().await?;
        assert_eq!(STORE.take().0, ["a", "b", "c"]);
        Ok(())
    })
}

impl rules::Target for Store {
    async fn start(&self) -> Result<SinkTest> {
        SinkTest::start::<Store>(&[]).await
    }

    async fn content(&self) -> String {
        STORE.take().0.concat()
    }
}

/// The text of a struct has no milliseconds.
#[test]
#[should_panic = "Timestamp(1001) is silently stored like Timestamp(1002)"]
fn the_rules_find_a_silent_loss() {
    run(rules::check_sink::<Store>()).unwrap();
}
