//! The checks that every connector should pass: its output equals its input, or it says that it does not. A warning, a
//! reported record and a failure all count as saying so. Each check panics if the connector breaks its rule.

use super::{SinkTest, SourceTest};
use crate::{Data, Decimal, Record, Result, SchemaBuilder, Struct, Type, Value};

/// The system to which a sink writes. `default` makes an empty one.
pub trait Target: Default {
    /// Starts the sink. Keys are strings, and values are structs.
    async fn start(&self) -> Result<SinkTest>;
    /// All stored values as text, in any format. Equal records must give equal texts.
    async fn content(&self) -> String;
}

/// The system from which a source reads. `default` makes an empty one.
pub trait Input: Default {
    /// Starts the source, with batches of a few records.
    async fn start(&self) -> Result<SourceTest>;
    /// Adds one item for each text. If items have timestamps, these share one.
    async fn append(&self, texts: &[String]);
    /// Removes all items, so that positions begin again.
    async fn clear(&self);
}

/// Checks that a sink keeps values exactly, keeps similar names and keys apart, and orders a truncate.
pub async fn check_sink<T: Target>() -> Result<()> {
    let ordinary = || vec![record("t", "a", "first".into())];
    let content = silent_content::<T>(ordinary()).await?;
    assert!(
        content.as_ref().is_some_and(|text| text.contains("first")),
        "an ordinary record gives {content:?}"
    );
    assert_eq!(content, silent_content::<T>(ordinary()).await?, "equal records must give equal content");

    for [narrow, value, neighbor] in widened_values()? {
        let input = |value: &Data| vec![record("t", "a", narrow.clone()), record("t", "b", value.clone())];
        let content = silent_content::<T>(input(&value)).await?;
        let is_lost = content.is_some() && content == silent_content::<T>(input(&neighbor)).await?;
        assert!(!is_lost, "{:?} is silently stored like {:?}", value.value, neighbor.value);
    }

    let long = |last: char| format!("{}{last}", "t".repeat(200));
    let mut inputs = Vec::new();
    for (first, second) in [("orders", "Orders"), ("a-b", "a_b"), (&long('1'), &long('2'))] {
        inputs.push(vec![record(first, "a", "kept".into()), record(second, "a", "other".into())]);
    }
    for (first, second) in [("a", "A"), ("a", "a "), ("1", "01"), ("订单", "客户")] {
        inputs.push(vec![record("t", first, "kept".into()), record("t", second, "other".into())]);
    }
    // The row was written after the truncate, but its partition is read first.
    inputs.push(vec![change_event("c", Some("kept"), 1), change_event("t", None, 0)]);
    for input in inputs {
        let content = silent_content::<T>(input.clone()).await?;
        assert!(
            content.is_none_or(|text| text.contains("kept")),
            "the first record is silently lost: {input:?}"
        );
    }
    Ok(())
}

/// Checks that a source reads every item exactly, whatever ties and the number of tasks, and that it reports a gap.
pub async fn check_source<I: Input>() -> Result<()> {
    let items =
        |numbers: std::ops::Range<u32>| Vec::from_iter(numbers.map(|number| format!("{number:05} é😀")));
    let input = I::default();
    let mut missing = items(0..30);
    input.append(&missing).await;
    let mut source = input.start().await?;
    for (left, tasks_max) in [(23, 3), (10, 1), (0, 1)] {
        while missing.len() > left {
            let text = source.take(1).await?[0].value.value.to_string();
            missing.retain(|item| !text.contains(item));
        }
        assert!(source.warnings().is_empty(), "an ordinary read warns: {:?}", source.warnings());
        source.set_tasks_max(tasks_max);
        source.restart().await?;
    }

    source.stop_tasks().await?;
    input.append(&items(30..40)).await;
    input.clear().await;
    input.append(&items(40..45)).await;
    if source.restart().await.is_ok() {
        let warned = async {
            while source.warnings().is_empty() && source.poll().await.is_ok() {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(super::source::TAKE_TIMEOUT, warned)
            .await
            .expect("the source must report the gap");
    }
    Ok(())
}

/// What a new sink stores of these records, or `None` if it complains.
async fn silent_content<T: Target>(records: Vec<Record>) -> Result<Option<String>> {
    let target = T::default();
    let mut sink = target.start().await?;
    for record in records {
        if sink.put([record]).await.is_err() || sink.commit().await.is_err() {
            return Ok(None);
        }
    }
    // This collects the reports of the last commit.
    sink.deliver().await?;
    let is_silent = sink.warnings().is_empty() && sink.reported().is_empty();
    sink.stop().await?;
    Ok(is_silent.then_some(target.content().await))
}

/// A value that gives a column its type, and two values of a wider type that the column could not tell apart.
fn widened_values() -> Result<Vec<[Data; 3]>> {
    let decimal = |text: &str| {
        text.parse().map(|it: Decimal| Data::new(SchemaBuilder::decimal(it.scale()).build(), it))
    };
    let time = |millis| Data::new(SchemaBuilder::timestamp().build(), Value::Timestamp(millis));
    let day = Data::new(SchemaBuilder::date().build(), Value::Date(1));
    Ok(vec![
        [1.into(), i64::MAX.into(), (i64::MAX - 1).into()],
        [1.into(), decimal("19.99")?, decimal("19.98")?],
        [decimal("0.25")?, decimal("0.12345678901234567890123")?, decimal("0.12345678901234567890124")?],
        [0.5f32.into(), 0.3.into(), (0.1 + 0.2).into()],
        [1.into(), "00420".into(), "420".into()],
        [day, time(1001), time(1002)],
        ["a".into(), "😀".into(), "😁".into()],
    ])
}

fn row(data: Data) -> Struct {
    let schema =
        SchemaBuilder::structure().optional().field("v", data.schema.expect("the samples have schemas"));
    Struct::from_values(schema.build(), vec![data.value])
}

fn record(topic: &str, key: &str, value: Data) -> Record {
    Record::new(topic.into(), row(value)).with_key(key)
}

/// A record in Debezium's format.
fn change_event(operation: &str, after: Option<&str>, partition: i32) -> Record {
    let schema = SchemaBuilder::structure()
        .name("t.Envelope")
        .field("op", Type::String)
        .field("after", row("".into()).schema().clone());
    let values = vec![operation.into(), after.map(|text| row(text.into())).into()];
    let record = Record::new("t".into(), Struct::from_values(schema.build(), values));
    Record { partition: Some(partition), key: after.map_or(Data::NULL, Data::from), ..record }
}
