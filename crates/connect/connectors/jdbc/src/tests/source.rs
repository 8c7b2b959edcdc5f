//! The source's modes, offsets and checks.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use connect_api::testing::{SourceTest, run};
use connect_api::{Record, Result, SourceOffset, SourcePartition, Value};
use testkit::fuzzing::{each_seed, pick};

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
        assert!(source.offsets().values().find_map(|offset| offset.get_i64("timestamp")) > Some(1 << 40));
        Ok(())
    })
}

#[test]
fn tables_are_chosen_and_divided_among_tasks() -> Result<()> {
    let names = ["a", "a.b,\"c", "a_old", "b", "barnabas_offsets"].map(|name| name.replace('"', "\"\""));
    let file = File::new(&names.map(|name| format!("CREATE TABLE \"{name}\" AS SELECT 1 AS id;")).concat());
    let config = [
        ("table.include.list", "a.*,bar.*"),
        ("table.exclude.list", ".*_old"),
        ("tasks.max", "3"),
        ("topic.prefix", "p-"),
    ];
    run(async {
        let records = start(&file, "bulk", &[&config[..], &[("poll.interval.ms", "9999")]].concat())
            .await?
            .poll()
            .await?;
        let topics: Vec<&str> =
            records.iter().flat_map(|item| &item.record).map(|record| &*record.topic).collect();
        assert_eq!(topics, ["p-a", "p-a.b,\"c"]);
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

/// Polls until the task fails for good.
async fn refusal(source: &mut SourceTest) -> String {
    let error = source.take(usize::MAX).await.unwrap_err();
    assert!(error.is_permanent(), "{error}");
    error.message().to_owned()
}

#[test]
fn no_limit_batch_or_restart_splits_equal_values_or_causes_a_warning() {
    each_seed(12, |random| {
        let rows: Vec<String> =
            (0..20).map(|id| format!("({id}, {}, {})", random.below(4), random.below(4))).collect();
        let table = "CREATE TABLE t (id INTEGER, n INTEGER NOT NULL, at TIMESTAMP NOT NULL)";
        let file = File::new(&format!("{table}; INSERT INTO t VALUES {}", rows.join(",")));
        let mode = *pick(&["timestamp", "incrementing", "timestamp+incrementing"], random);
        let suffix = *pick(&["LIMIT 1", " limit  3; ", "FETCH FIRST 4 ROWS ONLY"], random);
        let delay = *pick(&["0", "5"], random);
        let config = [
            ("query.suffix", suffix),
            ("incrementing.column.name", "n"),
            ("timestamp.delay.interval.ms", delay),
        ];
        run(async {
            let mut source = start(&file, mode, &config).await.unwrap();
            let mut seen = BTreeSet::new();
            while seen.len() < rows.len() {
                seen.extend(ids(source.take(1).await.unwrap()));
                assert_eq!(source.warnings(), [""; 0]);
                if random.one_in(8) {
                    source.restart().await.unwrap();
                }
            }
        });
    });
}

#[test]
fn a_number_is_read_only_after_the_delay_and_before_the_next_poll() -> Result<()> {
    let file = File::new(TABLE);
    let config = [("timestamp.delay.interval.ms", "300"), ("poll.interval.ms", "999999")];
    run(async {
        let mut source = start(&file, "incrementing", &config).await?;
        let started = Instant::now();
        source.take(1).await?;
        assert!(started.elapsed() >= Duration::from_millis(300));
        Ok(())
    })
}

#[test]
fn rows_behind_a_stored_offset_fail_the_task_in_a_large_table() -> Result<()> {
    let file = File::new(
        "CREATE TABLE t (id INTEGER PRIMARY KEY);
         WITH n (id) AS (SELECT 2 UNION ALL SELECT id + 2 FROM n LIMIT 11000) INSERT INTO t SELECT * FROM n",
    );
    run(async {
        let mut source = start(&file, "incrementing", &[("incrementing.initial", "21998")]).await?;
        source.take(1).await?;
        source.restart().await?;
        source.poll().await?;
        assert_eq!(source.warnings(), [""; 0]);
        file.connection.execute_batch("INSERT INTO t VALUES (21001), (21003), (22001)").unwrap();
        assert!(refusal(&mut source).await.contains("behind the offset in id: at least 2."));
        Ok(())
    })
}

#[test]
fn deleting_the_newest_row_fails_the_task_only_if_its_number_comes_again() -> Result<()> {
    run(async {
        for (key, fails) in [("PRIMARY KEY", true), ("PRIMARY KEY AUTOINCREMENT", false)] {
            let file = File::new(&TABLE.replace("PRIMARY KEY", key));
            let mut source = start(&file, "incrementing", &[]).await?;
            source.take(5).await?;
            file.connection.execute_batch("DELETE FROM t WHERE id = 5").unwrap();
            source.restart().await?;
            source.poll().await?;
            assert_eq!(source.poll().await.is_err(), fails);
        }
        Ok(())
    })
}

#[test]
fn a_value_that_would_change_stops_the_task_until_the_user_accepts_that() -> Result<()> {
    let accept = |loss| ("barnabas.accept.losses", loss);
    let millis = ("timestamp.granularity", "connect_logical");
    let cases = [
        ("TIMESTAMP", "'2020-01-01 10:00:00.123'", "'2020-01-01 10:00:00.1234'", millis),
        ("TIME", "'10:00:00.123'", "'10:00:00.1234'", millis),
        ("DECIMAL(20, 2)", "19.99", "12345678901234.56", accept("rounding")),
        ("DATE", "'2020-01-01'", "'2020-01-01 10:00'", accept("wrong-type")),
        ("DATE", "'1582-10-04'", "'1582-10-05'", accept("invalid-date")),
        ("BOOLEAN", "1", "2", accept("wrong-type")),
        ("TEXT", "'é'", "x'e9'", accept("invalid-text")),
    ];
    run(async {
        for (kind, kept, changed, (key, value)) in cases {
            let file = File::new(&format!(
                "CREATE TABLE t (id INTEGER PRIMARY KEY, v {kind}); INSERT INTO t (v) VALUES ({kept}), ({changed})"
            ));
            let mut source = start(&file, "incrementing", &[]).await?;
            source.take(1).await?;
            let error = refusal(&mut source).await;
            assert!(error.contains("column v") && error.contains(&format!("set {key}={value}")), "{error}");
            let mut source = start(&file, "incrementing", &[(key, value)]).await?;
            source.take(2).await?;
            assert_eq!(source.warnings(), [""; 0]);
        }
        Ok(())
    })
}

#[test]
fn only_a_source_that_has_begun_with_an_offset_goes_on_cutting_times() -> Result<()> {
    let file = File::new(&format!("{TABLE} INSERT INTO t VALUES (6, '2020-01-01 10:00:00.1234')"));
    run(async {
        let mut source = start(&file, "incrementing", &[]).await?;
        source.set_offset(SourcePartition::new([("table", "t")]), SourceOffset::number("incrementing", 5));
        source.crash().await?;
        assert_eq!(ids(source.take(1).await?), [6]);
        assert!(source.warnings().concat().contains("cut to milliseconds"));
        // A source that has begun without an offset stays exact.
        let mut source = start(&file, "incrementing", &[]).await?;
        source.take(1).await?;
        source.restart().await?;
        assert!(refusal(&mut source).await.contains("cut to milliseconds"));
        Ok(())
    })
}

#[test]
fn rows_with_nulls_are_skipped_only_if_the_user_accepts_that() -> Result<()> {
    let file =
        File::new("CREATE TABLE t (id INTEGER, at TIMESTAMP); INSERT INTO t VALUES (NULL, NULL), (1, 1000)");
    run(async {
        for mode in ["timestamp", "incrementing"] {
            let column = ("incrementing.column.name", "id");
            let mut source = start(&file, mode, &[column, ("validate.non.null", "false")]).await?;
            assert_eq!(ids(source.take(1).await?), [1]);
            assert_eq!(source.warnings(), [""; 0]);
            let query = [column, ("query", "SELECT * FROM t"), ("topic.prefix", "q")];
            assert!(refusal(&mut start(&file, mode, &query).await?).await.contains("missing-rows"));
        }
        Ok(())
    })
}

#[test]
fn a_row_with_an_invalid_time_and_a_new_column_with_values_stop_the_task() -> Result<()> {
    let cases = [
        ("INSERT INTO t VALUES (2, 'soon')", "missing-rows"),
        ("ALTER TABLE t ADD empty INTEGER; ALTER TABLE t ADD n INTEGER DEFAULT 7", "the new column n."),
    ];
    run(async {
        for (change, words) in cases {
            let file = File::new("CREATE TABLE t (id INTEGER, at TIMESTAMP); INSERT INTO t VALUES (1, 1000)");
            let mut source = start(&file, "timestamp", &[("validate.non.null", "false")]).await?;
            source.take(1).await?;
            file.connection.execute_batch(change).unwrap();
            assert!(refusal(&mut source).await.contains(words));
            source.restart().await?;
            assert!(refusal(&mut source).await.contains(words));
        }
        Ok(())
    })
}

#[test]
fn a_timestamp_column_that_hides_the_others_is_reported() -> Result<()> {
    let file = File::new(&format!("{TABLE} ALTER TABLE t ADD updated TIMESTAMP"));
    run(async {
        for (columns, warns) in [("at,updated", true), ("updated,at", false)] {
            let mut source = start(&file, "timestamp", &[("timestamp.column.name", columns)]).await?;
            source.take(1).await?;
            assert_eq!(source.warnings().concat().contains("is always at"), warns);
        }
        Ok(())
    })
}
