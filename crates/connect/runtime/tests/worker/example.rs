//! The example of `docs/connect/write-a-connector.md`, in the test kit and in a worker.

#[path = "../../examples/counter.rs"]
#[allow(dead_code, reason = "the test starts the worker in place of `main`")]
mod counter;

use connect::api::testing::{self, SourceTest};
use connect::api::{Decimal, Record, Result, SchemaBuilder, Struct, Type};
use connect::{Mode, Options};
use counter::Counter;
use serde_json::json;
use testkit::{TestNode, wait_until};

use crate::support::{Worker, properties};

#[test]
fn the_guide_has_the_example() {
    let example = include_str!("../../examples/counter.rs");
    assert!(example.lines().count() <= 60);
    assert!(include_str!("../../../../../docs/connect/write-a-connector.md").contains(example));
}

#[test]
fn the_counter_resumes_at_its_last_commit() -> Result<()> {
    testing::run(async {
        let mut source = SourceTest::start::<Counter>(&[("topic", "numbers"), ("pause.ms", "1")]).await?;
        source.take(2).await?;
        source.commit().await?;
        source.take(1).await?;
        source.crash().await?;
        assert_eq!(source.take(1).await?[0].value, 3i64.into());
        source.stop().await
    })
}

#[test]
fn the_guide_builds_a_struct() -> Result<()> {
    let schema = SchemaBuilder::structure()
        .name("shop.Sale")
        .field("id", Type::Int64)
        .field("price", SchemaBuilder::decimal(2).optional())
        .build();
    let sale = Struct::new(schema).with("id", 7i64)?.with("price", "12.50".parse::<Decimal>()?)?;
    let record = Record::new("sales".into(), sale).with_key(7i64).with_header("till", "north");
    assert_eq!(record.value.value.to_string(), "Struct{id=7,price=12.50}");
    assert_eq!(record.header("till"), Some(&"north".into()));
    Ok(())
}

#[test]
fn a_worker_runs_the_counter() {
    let node = TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]);
    let folder = tempfile::tempdir().unwrap();
    let mut options = Options::new(Mode::Distributed, properties(node.properties(), ""));
    options.plugins.add_source::<Counter>();
    let worker = Worker::start(options);
    let (file, converter) = (folder.path().join("out"), "LongConverter");
    let source = json!({"connector.class": "Counter", "topic": "numbers", "pause.ms": 5, "value.converter": converter});
    let sink = json!({"connector.class": "FileStreamSink", "topics": "numbers", "file": file, "value.converter": converter});
    worker.expect(201, &format!("PUT /connectors/in/config {source}"));
    worker.wait_for("GET /connectors/in/offsets", "\"last\"", 1);
    worker.expect(201, &format!("PUT /connectors/out/config {sink}"));
    wait_until(|| {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        if text.starts_with("1\n2\n3\n") { Ok(()) } else { Err(text) }
    });
}
