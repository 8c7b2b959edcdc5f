//! The sink's keys, names and failures.

use connect_api::testing::{SinkTest, run};
use connect_api::{Data, Record, Result, Schema, SchemaBuilder, Struct, Type, Value};
use rusqlite::types::Value::{Integer, Null, Text};

use super::File;
use crate::sink::{AivenSink, ConfluentSink, DebeziumSink};

fn record(id: i32, word: Option<&str>) -> Record {
    let word_schema = SchemaBuilder::new(Type::String).optional().default_value("none");
    let schema = SchemaBuilder::structure().field("id", Type::Int32).field("word", word_schema).build();
    Record::new("a.b".into(), Struct::from_values(schema, vec![id.into(), word.into()]))
}

#[test]
fn each_mode_of_the_key_makes_its_primary_key() -> Result<()> {
    let cases = [
        ("none", "", ""),
        ("kafka", "", "__connect_topic,__connect_partition,__connect_offset"),
        ("record_key", "k", "k"),
        ("record_value", "word,id", "word,id"),
        ("record_header", "", "h"),
    ];
    run(async {
        for (mode, fields, expected) in cases {
            let file = File::new("");
            let config =
                [("primary.key.mode", mode), ("primary.key.fields", fields), ("schema.evolution", "basic")];
            let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
            sink.put([record(1, Some("x")).with_key(7i64).with_header("h", 8i32)]).await?;
            let keys = "SELECT coalesce(group_concat(name ORDER BY pk), '') FROM pragma_table_info('a_b') WHERE pk > 0";
            assert_eq!(file.rows(keys), [[Text(expected.into())]]);
            assert_eq!(file.rows("SELECT id FROM a_b"), [[Integer(1)]]);
        }
        Ok(())
    })
}

#[test]
fn nulls_strings_and_names_follow_the_keys() -> Result<()> {
    let file = File::new("");
    let cases = [("x", "true", Text("none".into())), ("y", "false", Null)];
    run(async {
        for (table, replaces, expected) in cases {
            let config = [
                ("auto.create", "true"),
                ("table.name.format", table),
                ("replace.null.with.default", replaces),
            ];
            let config = [&config[..], &[("fields.whitelist", "word")]].concat();
            SinkTest::start::<ConfluentSink>(&file.config(&config)).await?.put([record(1, None)]).await?;
            assert_eq!(file.rows(&format!("SELECT * FROM {table}")), [[expected]]);
        }
        let config = file.config(&[("auto.create", "true"), ("table.name.normalize", "true")]);
        SinkTest::start::<AivenSink>(&config).await?.put([Record::new("a-b".into(), "text")]).await?;
        assert_eq!(file.rows("SELECT record_value FROM a_b"), [[Text("text".into())]]);
        Ok(())
    })
}

#[test]
fn a_record_that_would_leave_the_table_different_is_refused_until_the_user_chooses() -> Result<()> {
    let envelope = SchemaBuilder::structure().name("t.Envelope").field("op", Type::String).build();
    let change = |op: &str| Record::new("t".into(), Struct::from_values(envelope.clone(), vec![op.into()]));
    let accept = |loss| ("barnabas.accept.losses", loss);
    let keyed = "id PRIMARY KEY, word";
    let cases = [
        (keyed, change("d"), ("delete.enabled", "false")),
        (keyed, Record::new("t".into(), Data::NULL), ("delete.enabled", "false")),
        (keyed, change("t"), ("truncate.enabled", "false")),
        (keyed, record(2, Some("__debezium_unavailable_value")), accept("unavailable-value")),
        ("id PRIMARY KEY, word INTEGER", record(2, Some("007")), accept("rounding")),
        ("id, word INTEGER UNIQUE", record(2, Some("007")), accept("merged-keys")),
        ("id, word TEXT COLLATE NOCASE UNIQUE", record(2, Some("A")), accept("merged-keys")),
    ];
    run(async {
        for (columns, record, (key, value)) in cases {
            let file = File::new(&format!("CREATE TABLE t ({columns}); INSERT INTO t VALUES (1, 'a')"));
            let config = [
                ("table.name.format", "t"),
                ("insert.mode", "upsert"),
                ("primary.key.mode", "record_value"),
                ("primary.key.fields", if columns.ends_with("UNIQUE") { "word" } else { "id" }),
                (key, value),
            ];
            let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config[..4])).await?;
            let error = sink.put([record.clone()]).await.unwrap_err();
            assert!(error.message().contains(&format!("set {key}={value}")), "{error}");
            assert_eq!(file.rows("SELECT * FROM t"), [[Integer(1), Text("a".into())]]);
            let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
            sink.put([record]).await?;
            assert_eq!(sink.warnings(), [""; 0]);
        }
        Ok(())
    })
}

#[test]
fn a_null_stays_null_or_is_refused_by_a_required_column() -> Result<()> {
    let file = File::new("CREATE TABLE optional (id, word); CREATE TABLE required (id, word NOT NULL)");
    run(async {
        let start = async |table| {
            SinkTest::start::<ConfluentSink>(&file.config(&[("table.name.format", table)])).await
        };
        let error = start("required").await?.put([record(1, None)]).await.unwrap_err();
        assert!(error.message().ends_with("set replace.null.with.default=true."), "{error}");
        start("optional").await?.put([record(1, None)]).await
    })?;
    assert_eq!(file.rows("SELECT word FROM optional"), [[Null]]);
    Ok(())
}

#[test]
fn a_new_row_without_its_large_value_waits_for_a_later_record_of_its_key() -> Result<()> {
    let config = [
        ("table.name.format", "t"),
        ("insert.mode", "upsert"),
        ("pk.mode", "record_key"),
        ("pk.fields", "id"),
        ("delete.enabled", "true"),
    ];
    let file = File::new("CREATE TABLE t (id PRIMARY KEY, word)");
    let lacking = |id| record(id, Some("__debezium_unavailable_value")).with_key(id);
    run(async {
        let mut sink = SinkTest::start::<ConfluentSink>(&file.config(&config)).await?;
        sink.put([lacking(1), lacking(2), lacking(3)]).await?;
        sink.put([Record::new("a.b".into(), Data::NULL).with_key(1), record(2, Some("x")).with_key(2)])
            .await?;
        sink.commit().await?;
        assert_eq!(sink.committed("a.b", 0), Some(2));
        sink.tick().await?;
        let error = sink.tick().await.unwrap_err();
        assert!(error.is_permanent() && error.message().contains("unavailable-value"), "{error}");
        assert_eq!(file.rows("SELECT id FROM t"), [[Integer(2)]]);
        Ok(())
    })
}

#[test]
fn a_crash_repeats_plain_inserts_only_if_the_user_wants_no_table_of_offsets() -> Result<()> {
    // The sink cannot write a view, so it commits after each batch instead.
    let unusable = "CREATE VIEW barnabas_offsets AS SELECT 1";
    let cases = [("", None, 1), ("", Some(("offsets.table.name", "")), 2), (unusable, None, 1)];
    run(async {
        for (statement, key, count) in cases {
            let file = File::new(&format!("CREATE TABLE \"a.b\" (id, word); {statement}"));
            let mut sink = SinkTest::start::<ConfluentSink>(&file.config(key.as_slice())).await?;
            sink.put([record(1, None)]).await?;
            sink.crash().await?;
            assert_eq!(file.rows("SELECT id FROM \"a.b\"").len(), count);
            assert_eq!(sink.warnings().len(), usize::from(statement == unusable));
        }
        Ok(())
    })
}

#[test]
fn a_sink_that_must_create_no_tables_uses_only_an_existing_or_named_table_of_offsets() -> Result<()> {
    let file = File::new("CREATE TABLE \"a.b\" (id, word)");
    let ban = ("auto.create", "false");
    let named = [ban, ("offsets.table.name", "barnabas_offsets")];
    run(async {
        for (config, has_table) in [(&named[..1], false), (&named[..], true), (&named[..1], true)] {
            let mut sink = SinkTest::start::<ConfluentSink>(&file.config(config)).await?;
            sink.put([record(1, None)]).await?;
            let tables = file.rows("SELECT name FROM sqlite_master WHERE name = 'barnabas_offsets'");
            assert_eq!(tables.len(), usize::from(has_table));
            assert_eq!(sink.warnings().concat().contains("auto.create=false"), !has_table);
        }
        Ok(())
    })
}

#[test]
fn the_dates_of_debezium_are_gregorian_or_stay_numbers() -> Result<()> {
    let file = File::new("CREATE TABLE t (connect DATE, day DATE, stamp TIMESTAMP, number INTEGER)");
    let named = |kind, name: &str| SchemaBuilder::new(kind).name(format!("io.debezium.time.{name}"));
    let schema = SchemaBuilder::structure()
        .field("connect", SchemaBuilder::date())
        .field("day", named(Type::Int32, "Date"))
        .field("stamp", named(Type::Int64, "Timestamp"))
        .field("number", named(Type::Int32, "Date"));
    let values = vec![
        Value::Date(-719_164),
        Value::Int32(-719_162),
        Value::Int64(-719_162 * 86_400_000),
        Value::Int32(10),
    ];
    let record = Record::new("t".into(), Struct::from_values(schema.build(), values));
    run(async { SinkTest::start::<ConfluentSink>(&file.config(&[])).await?.put([record]).await })?;
    let day = Text("0001-01-01".into());
    assert_eq!(
        file.rows("SELECT * FROM t"),
        [[day.clone(), day, Text("0001-01-01 00:00:00".into()), Integer(10)]]
    );
    Ok(())
}

#[test]
fn an_upsert_of_confluents_class_keeps_a_value_that_debezium_does_not_know() -> Result<()> {
    let file = File::new("");
    let config = [("auto.create", "true"), ("table.name.format", "t"), ("insert.mode", "upsert")];
    let config = file.config(&[&config[..], &[("pk.mode", "record_value"), ("pk.fields", "id")]].concat());
    let records = [record(1, Some("large")), record(1, Some("__debezium_unavailable_value"))];
    run(async { SinkTest::start::<ConfluentSink>(&config).await?.put(records).await })?;
    assert_eq!(file.rows("SELECT word FROM t"), [[Text("large".into())]]);
    Ok(())
}

#[test]
fn a_table_of_the_original_gets_milliseconds() -> Result<()> {
    let file = File::new("CREATE TABLE t (old NUMERIC, new TIMESTAMP)");
    let schema = SchemaBuilder::structure()
        .field("old", SchemaBuilder::timestamp())
        .field("new", SchemaBuilder::timestamp());
    let row = Struct::from_values(schema.build(), vec![Value::Timestamp(1500); 2]);
    let config = file.config(&[("db.timezone", "UTC+2")]);
    run(async {
        SinkTest::start::<ConfluentSink>(&config).await?.put([Record::new("t".into(), row)]).await
    })?;
    assert_eq!(file.rows("SELECT * FROM t"), [[Integer(1500), Text("1970-01-01 02:00:01.5".into())]]);
    Ok(())
}

#[test]
fn without_tolerance_a_refused_record_leaves_nothing_of_its_batch() {
    let cases = [
        (record(1, None), "UNIQUE constraint failed"),
        (Record::new("a.b".into(), Data::NULL), "delete.enabled=true"),
        (Record::new("a.b".into(), Data::schemaless(1i32)), "schemas.enable=true"),
        (Record::new("other".into(), "text"), "auto.create=true"),
    ];
    for (bad, advice) in cases {
        let file = File::new("CREATE TABLE \"a.b\" (id INTEGER PRIMARY KEY, word TEXT)");
        let config = file.config(&[("auto.evolve", "true")]);
        let error =
            run(async { SinkTest::start::<ConfluentSink>(&config).await?.put([record(1, None), bad]).await })
                .unwrap_err();
        assert!(error.message().contains(advice) && error.message().contains("offset"), "{error}");
        assert_eq!(file.rows("SELECT count(*) FROM \"a.b\""), [[Integer(0)]]);
    }
}

#[test]
fn a_locked_database_is_tried_again_as_often_as_allowed() -> Result<()> {
    let file = File::new("CREATE TABLE t (id, word); BEGIN IMMEDIATE");
    let config = file.config(&[
        ("table.name.format", "t"),
        ("connection.busy_timeout", "1"),
        ("max.retries", "1"),
        ("offsets.table.name", ""),
    ]);
    run(async {
        let mut sink = SinkTest::start::<ConfluentSink>(&config).await?;
        assert!(sink.put([record(1, None)]).await.unwrap_err().is_retriable());
        assert!(!sink.deliver().await.unwrap_err().is_retriable());
        file.connection.execute_batch("COMMIT").unwrap();
        sink.crash().await?;
        sink.deliver().await
    })?;
    assert_eq!(file.rows("SELECT id FROM t"), [[Integer(1)]]);
    Ok(())
}

#[test]
fn each_form_of_the_placeholder_keeps_the_column() -> Result<()> {
    let default = "__debezium_unavailable_value";
    let uuids = Value::Array(vec!["b68a35a7-17ad-35b3-af2a-ae46edb4545a".into()]);
    let cases = [
        ("hex:3f21", Schema::of(Type::String), Value::from("?!")),
        ("x", Schema::of(Type::String), r#"{"x":"x"}"#.into()),
        (default, SchemaBuilder::array(Schema::of(Type::String)).build(), uuids),
    ];
    run(async {
        for (placeholder, schema, value) in cases {
            let file = File::new("CREATE TABLE t (id PRIMARY KEY, large); INSERT INTO t VALUES (1, 'kept')");
            let config = file.config(&[
                ("insert.mode", "upsert"),
                ("primary.key.mode", "record_value"),
                ("primary.key.fields", "id"),
                ("unavailable.value.placeholder", placeholder),
            ]);
            let schema = SchemaBuilder::structure().field("id", Type::Int32).field("large", schema).build();
            let record = Record::new("t".into(), Struct::from_values(schema, vec![1i32.into(), value]));
            SinkTest::start::<DebeziumSink>(&config).await?.put([record]).await?;
            assert_eq!(file.rows("SELECT large FROM t"), [[Text("kept".into())]], "{placeholder}");
        }
        Ok(())
    })
}

#[test]
fn stored_offsets_skip_a_replay_but_not_a_recreated_topic() -> Result<()> {
    let file = File::new("CREATE TABLE t (id, word)");
    let config = file.config(&[("table.name.format", "t"), ("offsets.table.name", "offsets")]);
    for ids in [&[2, 3, 1][..], &[2, 3], &[4], &[4, 5]] {
        let records = ids.iter().map(|&id| Record { timestamp: Some(id.into()), ..record(id, Some("x")) });
        run(async { SinkTest::start::<ConfluentSink>(&config).await?.put(records).await })?;
    }
    assert_eq!(file.rows("SELECT id FROM t").concat(), [2, 3, 1, 4, 5].map(Integer));
    Ok(())
}

/// A change of the table `t` in this schema.
fn change(topic: &str, schema: &str, op: &str) -> Record {
    let names = SchemaBuilder::structure().field("schema", Type::String).field("table", Type::String).build();
    let row = SchemaBuilder::structure().field("id", Type::Int32).build();
    let envelope = SchemaBuilder::structure()
        .name("t.Envelope")
        .field("op", Type::String)
        .field("source", names.clone())
        .field("after", row.clone());
    let source = Struct::from_values(names, vec![schema.into(), "t".into()]);
    let after = Struct::from_values(row, vec![1i32.into()]);
    Record::new(
        topic.into(),
        Struct::from_values(envelope.build(), vec![op.into(), source.into(), after.into()]),
    )
}

#[test]
fn topics_that_share_a_table_by_accident_are_refused() -> Result<()> {
    let cases = [
        ("${topic}", "a_t", true),
        ("${topic}", "A.t", true),
        ("${source.table}", "b.t", true),
        ("${topic}", "b.t", false),
        ("${source.table}", "a.t", false),
        ("all", "b.t", false),
    ];
    run(async {
        for (format, topic, is_refused) in cases {
            let file = File::new("");
            let config = file.config(&[("collection.name.format", format), ("schema.evolution", "basic")]);
            let mut sink = SinkTest::start::<DebeziumSink>(&config).await?;
            let error = sink.put([change("a.t", "a", "c"), change(topic, "b", "c")]).await.err();
            let refusal =
                error.filter(|error| error.is_permanent() && error.message().contains("both go to"));
            assert_eq!(refusal.is_some(), is_refused, "{format} {topic}");
        }
        Ok(())
    })
}

#[test]
fn a_truncate_is_refused_if_anything_else_feeds_its_table() -> Result<()> {
    let cases = [
        ("a", change("a", "x", "c"), None),
        ("a", Record { partition: Some(1), ..change("a", "x", "c") }, Some("several partitions")),
        ("a", change("a", "y", "c"), Some("the tables y.t and x.t")),
        ("a,idle", change("a", "x", "c"), Some("the topics a and idle")),
    ];
    run(async {
        for (topics, first, cause) in cases {
            let file = File::new("CREATE TABLE t (id)");
            let config = [("collection.name.format", "t"), ("truncate.enabled", "true"), ("topics", topics)];
            let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
            sink.put([first]).await?;
            let outcome = sink.put([change("a", "x", "t")]).await;
            match cause {
                Some(cause) => assert!(outcome.unwrap_err().message().contains(cause), "{cause}"),
                None => outcome?,
            }
            assert_eq!(file.rows("SELECT id FROM t").is_empty(), cause.is_none());
        }
        let file = File::new("CREATE TABLE a (id, __dbz__physicaltableidentifier)");
        let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&[("truncate.enabled", "true")])).await?;
        assert!(sink.put([change("a", "x", "t")]).await.unwrap_err().is_permanent());
        Ok(())
    })
}

#[test]
fn the_sink_refuses_to_cut_nanoseconds_and_to_respell_a_key_of_sqlite() -> Result<()> {
    let file = File::new("");
    let config = [("schema.evolution", "basic"), ("primary.key.mode", "record_value")];
    let record = |name: &str, value: i64| {
        let field = SchemaBuilder::new(Type::Int64).name(format!("io.debezium.time.{name}"));
        let schema = SchemaBuilder::structure().field("at", field).build();
        Record::new("t".into(), Struct::from_values(schema, vec![value.into()]))
    };
    run(async {
        let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
        let error = sink.put([record("NanoTimestamp", 2001)]).await.unwrap_err();
        assert!(error.message().contains("last fractional digits"), "{error}");
        let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
        sink.put([record("NanoTimestamp", 1000)]).await?;
        assert!(
            sink.put([record("Date", 0)]).await.unwrap_err().message().contains("the key at has changed")
        );
        Ok(())
    })
}

#[test]
fn only_a_delete_among_several_topics_is_reported() -> Result<()> {
    let config = [
        ("collection.name.format", "t"),
        ("schema.evolution", "basic"),
        ("delete.enabled", "true"),
        ("primary.key.mode", "record_key"),
        ("primary.key.fields", "id"),
    ];
    run(async {
        for (second, expected) in [
            (change("a", "x", "d"), None),
            (change("b", "x", "d"), Some("no common order")),
            (record(2, Some("x")), None),
        ] {
            let file = File::new("");
            let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
            sink.put([change("a", "x", "c").with_key(1), second.with_key(2)]).await?;
            let warnings = sink.warnings().concat();
            assert!(expected.map_or(warnings.is_empty(), |part| warnings.contains(part)), "{warnings}");
        }
        Ok(())
    })
}

#[test]
fn an_update_without_a_key_is_refused_until_the_user_chooses() -> Result<()> {
    let whole_row = [("insert.mode", "upsert"), ("primary.key.mode", "record_value")];
    let cases: [(&[(&str, &str)], _); 4] = [
        (&[], Some("set insert.mode=insert.")),
        (&whole_row, Some("skipped-changes")),
        (&[("insert.mode", "insert")], None),
        (&[("primary.key.mode", "kafka")], None),
    ];
    run(async {
        for (keys, refusal) in cases {
            let file = File::new("");
            let config = file.config(&[keys, &[("schema.evolution", "basic")]].concat());
            let mut sink = SinkTest::start::<DebeziumSink>(&config).await?;
            sink.put([change("a", "x", "c")]).await?;
            let outcome = sink.put([change("a", "x", "u")]).await;
            match refusal {
                Some(words) => assert!(outcome.unwrap_err().message().contains(words), "{words}"),
                None => outcome?,
            }
            assert_eq!(file.rows("SELECT id FROM a").len(), if refusal.is_some() { 1 } else { 2 });
        }
        Ok(())
    })
}

#[test]
fn a_changed_row_loses_only_the_value_that_its_own_table_has_dropped() -> Result<()> {
    let row = |name: &str, field: &str, id: i32| {
        let schema = SchemaBuilder::structure().name(name).field("id", Type::Int32).field(field, Type::Int32);
        Record::new("t".into(), Struct::from_values(schema.build(), vec![id.into(), 7i32.into()]))
    };
    let cases = [
        ("s.t.Value", "s.t.Value", Null),
        ("t", "t", Null),
        ("s.t.Value", "s.other.Value", Integer(7)),
        ("Event", "Event", Integer(7)),
    ];
    let config = [
        ("insert.mode", "upsert"),
        ("primary.key.mode", "record_value"),
        ("primary.key.fields", "id"),
        ("schema.evolution", "basic"),
    ];
    run(async {
        for (first, second, expected) in cases {
            let file = File::new("");
            let mut sink = SinkTest::start::<DebeziumSink>(&file.config(&config)).await?;
            sink.put([row(first, "old", 1), row(first, "old", 2)]).await?;
            sink.commit().await?;
            file.connection.execute_batch("ALTER TABLE t ADD own; UPDATE t SET own = 5").unwrap();
            sink.crash().await?;
            sink.put([row(second, "new", 1)]).await?;
            let rows = file.rows("SELECT old, new, own FROM t ORDER BY id");
            assert_eq!(
                rows,
                [[expected, Integer(7), Integer(5)], [Integer(7), Null, Integer(5)]],
                "{second}"
            );
        }
        Ok(())
    })
}
