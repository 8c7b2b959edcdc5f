//! The source's modes, offsets and checks.

use connect_api::testing::{SourceTest, run};
use connect_api::{Record, Result, SourceOffset, SourcePartition, Value};

use super::File;
use crate::source::ConfluentSource;

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, at TIMESTAMP NOT NULL);
    INSERT INTO t VALUES (-1, 1000), (2, '1970-01-01 00:00:02'), (3, 2000), (4, 2000), (5, '1970-01-01T00:00:03Z');";

async fn start(file: &File, mode: &str, more: &[(&str, &str)]) -> Result<SourceTest> {
    let config =
        [("mode", mode), ("timestamp.column.name", "at"), ("poll.interval.ms", "1"), ("batch.max.rows", "2")];
    SourceTest::start::<ConfluentSource>(&file.config(&[&config, more].concat())).await
}

fn ids(records: Vec<Record>) -> Vec<i64> {
    records
        .iter()
        .map(|record| record.value.value.as_struct().unwrap().get("id").unwrap().as_i64().unwrap())
        .collect()
}

#[test]
fn a_crash_between_equal_timestamps_loses_no_row() -> Result<()> {
    let cases: [(&str, &[i64]); 4] = [
        ("timestamp", &[2, 3, 4, 5]),
        ("timestamp+incrementing", &[4, 5]),
        ("incrementing", &[4, 5]),
        ("bulk", &[-1, 2, 3, 4, 5, -1]),
    ];
    let file = File::new(TABLE);
    run(async {
        for (mode, expected) in cases {
            let mut source = start(&file, mode, &[]).await?;
            assert_eq!(ids(source.take(3).await?), [-1, 2, 3], "{mode}");
            source.commit().await?;
            source.crash().await?;
            assert_eq!(ids(source.take(expected.len()).await?), expected, "{mode}");
        }
        Ok(())
    })
}

#[test]
fn offsets_of_old_connectors_and_initial_values_count() -> Result<()> {
    let file = File::new(TABLE);
    run(async {
        let mut source = start(&file, "timestamp", &[("timestamp.initial", "2000")]).await?;
        assert_eq!(ids(source.take(1).await?), [5]);
        let mut source = start(&file, "incrementing", &[]).await?;
        source.set_offset(SourcePartition::new([("table", "t")]), SourceOffset::number("incrementing", 3));
        source.crash().await?;
        assert_eq!(ids(source.take(1).await?), [4]);
        let mut source = start(&file, "timestamp", &[("timestamp.initial", "-1")]).await?;
        assert!(source.poll().await?.iter().all(|item| item.record.is_none()));
        source.commit().await?;
        assert!(
            source.offsets().values().next().and_then(|offset| offset.get_i64("timestamp")) > Some(1 << 40)
        );
        Ok(())
    })
}

#[test]
fn tables_are_chosen_and_divided_among_tasks() -> Result<()> {
    let names = ["a", "a.b,\"c", "a_old", "b"].map(|name| name.replace('"', "\"\""));
    let file = File::new(&names.map(|name| format!("CREATE TABLE \"{name}\" AS SELECT 1 AS id;")).concat());
    let config = [
        ("table.include.list", "a.*"),
        ("table.exclude.list", ".*_old"),
        ("tasks.max", "3"),
        ("topic.prefix", "p-"),
    ];
    run(async {
        let records = start(&file, "bulk", &[&config[..], &[("poll.interval.ms", "9999")]].concat())
            .await?
            .take(2)
            .await?;
        assert_eq!(records.iter().map(|record| &*record.topic).collect::<Vec<_>>(), ["p-a", "p-a.b,\"c"]);
        Ok(())
    })
}

#[test]
fn an_expression_gets_the_type_of_its_first_value() -> Result<()> {
    let file = File::new(TABLE);
    run(async {
        let query = [("query", "SELECT count(*) AS id, 0.5 AS half FROM t;"), ("topic.prefix", "q")];
        let record = start(&file, "bulk", &query).await?.take(1).await?.remove(0);
        assert_eq!(record.value.value.as_struct().unwrap().values(), [Value::Int64(5), Value::Float64(0.5)]);
        Ok(())
    })
}

#[test]
fn mistakes_get_advice() {
    let file =
        File::new("CREATE TABLE t (id INTEGER NOT NULL, at TIMESTAMP); INSERT INTO t VALUES (1, 'soon');");
    let cases: [(_, &[(&str, &str)], _); 6] = [
        ("incrementing", &[], "Set incrementing.column.name"),
        ("timestamp", &[], "validate.non.null=false"),
        ("bulk", &[], "the column at (TIMESTAMP) has a value that does not fit"),
        ("bulk", &[("db.timezone", "Mars/Base")], "The zone is unknown"),
        ("bulk", &[("query", "DELETE FROM t RETURNING id"), ("topic.prefix", "q")], "readonly"),
        ("bulk", &[("connection.url", "jdbc:sqlite::memory:")], "must name a file"),
    ];
    for (mode, config, advice) in cases {
        let error = run(async { start(&file, mode, config).await?.take(1).await }).unwrap_err();
        assert!(error.message().contains(advice), "{error}");
    }
}

#[test]
fn the_first_round_has_a_row_of_the_year_1() -> Result<()> {
    let file = File::new(&format!("{TABLE} INSERT INTO t VALUES (9, '0001-01-01 00:00:00')"));
    run(async {
        assert_eq!(ids(start(&file, "timestamp", &[]).await?.take(2).await?), [9, -1]);
        Ok(())
    })
}

#[test]
fn text_in_a_boolean_column_is_read_in_any_case_or_refused() -> Result<()> {
    let file = File::new("CREATE TABLE t (b BOOLEAN); INSERT INTO t VALUES ('True'), ('F'), ('yes')");
    run(async {
        let mut source = start(&file, "bulk", &[]).await?;
        for (record, truth) in source.take(2).await?.iter().zip([true, false]) {
            assert_eq!(record.value.value.as_struct().unwrap().values(), [Value::Boolean(truth)]);
        }
        assert!(source.take(1).await.unwrap_err().message().contains("the column b"));
        Ok(())
    })
}
